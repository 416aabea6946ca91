//! `tribunal book --files` writes the files that the book's commands use, for readers who do not
//! have the repository.

use std::fs::{self};
use std::io::{self};
use std::path::Path;

use crate::files::quoted;
use tribunal_core::scenario::BOOK_FILES as FILES;

use crate::output;
use crate::problem::{ExitVerdict, Problem};

/// Writes the example files under `directory`, using their paths in the repository.
pub fn write(directory: &Path) -> Result<ExitVerdict, Problem> {
    let display = |path: &Path| quoted(&path.display().to_string()).to_string();
    let mut written = 0;
    for (name, bytes) in FILES {
        let path = directory.join(name);
        let is_new = write_new(&path, bytes)
            .map_err(|error| Problem::new(format!("cannot write {}: {error}", display(&path))))?;
        written += usize::from(is_new);
    }
    let skipped = FILES.len() - written;
    output::line(&format!(
        "The book's example files are in {}: {written} written, {skipped} already present and \
         left unchanged.",
        display(directory)
    ))?;
    Ok(ExitVerdict::Met)
}

/// Creates the file and returns `true`, or returns `false` if it already exists. An existing file
/// is never overwritten, because the reader may have edited it.
fn write_new(path: &Path, bytes: &[u8]) -> io::Result<bool> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    match crate::files::create_new(path, bytes) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        created => created.map(|()| true),
    }
}
