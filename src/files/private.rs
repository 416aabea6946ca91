//! Creates the directories for files that the user has not asked for.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use crate::output::create_new;

/// The name of the directory in which `tribunal test` and the test kits save traces by default.
const DEFAULT_NAME: &str = "tribunal-traces";

/// Creates a directory that only its owner can read and that Git ignores, or converts an existing
/// one.
pub fn create_private_directory(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    // A directory that belongs to another user, such as a container's volume, keeps its mode.
    #[cfg(unix)]
    drop(fs::set_permissions(directory, std::os::unix::fs::PermissionsExt::from_mode(0o700)));
    match create_new(&directory.join(".gitignore"), "*\n") {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

/// Like [`create_private_directory`], but leaves a directory unchanged if it holds the user's own
/// files, which Git must not ignore.
pub fn prepare_trace_directory(directory: &Path) -> io::Result<()> {
    let is_trace = |path: &Path| path.extension().is_some_and(|extension| extension == "trace");
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    if directory.ends_with(DEFAULT_NAME) || entries.all(|entry| is_trace(&entry.path())) {
        create_private_directory(directory)?;
    }
    Ok(())
}
