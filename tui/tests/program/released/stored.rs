//! Finds the stored files, and runs the program on copies of them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::directory::Directory;
use crate::support::process::combined_output;

/// A stored file, with the facts that its release reported.
pub(super) struct StoredFile {
    pub name: String,
    pub path: PathBuf,
    pub facts: Value,
}

impl StoredFile {
    pub fn text(&self) -> String {
        fs::read_to_string(&self.path).expect("the file is text")
    }

    /// Returns a temporary directory that contains a copy of the file.
    pub fn copy(&self) -> Directory {
        copy_of(&self.path)
    }
}

/// Returns the full path of a file or a directory below `tests/data/released`.
pub(super) fn released(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/released").join(path)
}

/// Returns the files that the `facts.json` of a directory lists.
pub(super) fn stored_files(directory: &str) -> Vec<StoredFile> {
    let directory = released(directory);
    let text = fs::read_to_string(directory.join("facts.json")).expect("the facts exist");
    let listed: BTreeMap<String, Value> = serde_json::from_str(&text).expect("the facts are JSON");
    assert!(!listed.is_empty(), "{} lists no file", directory.display());
    let mut files = Vec::new();
    for (name, facts) in listed {
        files.push(StoredFile { path: directory.join(&name), name, facts });
    }
    files
}

/// Returns a temporary directory that contains a copy of a file.
pub(super) fn copy_of(path: &Path) -> Directory {
    let directory = Directory::empty();
    let name = path.file_name().expect("the path names a file");
    fs::copy(path, directory.0.path().join(name)).expect("the file exists");
    directory
}

/// Runs a command line that prints one JSON value. Returns the exit status and that value.
#[track_caller]
pub(super) fn run_json(directory: &Directory, line: &str) -> (Option<i32>, Value) {
    let output = directory.command(line).output().expect("the program starts");
    match serde_json::from_slice(&output.stdout) {
        Ok(json) => (output.status.code(), json),
        Err(error) => panic!("`{line}` printed no JSON ({error}): {}", combined_output(&output)),
    }
}
