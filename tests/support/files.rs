//! Lists the files of the repository.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the sorted paths of the files with the given extension in a directory and its
/// subdirectories.
pub fn files_below(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).expect("the directory exists") {
        let path = entry.expect("the directory entry is readable").path();
        if path.is_dir() && !path.is_symlink() {
            found.extend(files_below(&path, extension));
        } else if path.extension().is_some_and(|actual| actual == extension) {
            found.push(path);
        }
    }
    found.sort();
    found
}
