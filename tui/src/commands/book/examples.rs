//! `tribunal book --files`: writes the files that the book's commands name, for readers without the repository.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use tribunal::book::FILES;
use tribunal_tui::files::quoted;

use crate::commands::problem::Problem;
use crate::commands::{ExitVerdict, output};

/// Writes them below the folder, at their paths in the repository.
pub(super) fn write(folder: &Path) -> Result<ExitVerdict, Problem> {
    let shown = |path: &Path| quoted(&path.display().to_string()).to_string();
    let mut written = 0;
    for (name, bytes) in FILES {
        let path = folder.join(name);
        let is_new = write_new(&path, bytes).map_err(|error| Problem::new(format!("cannot write {}: {error}", shown(&path))))?;
        written += usize::from(is_new);
    }
    let kept = FILES.len() - written;
    output::line(&format!("The files of the book are below {}: {written} written, {kept} left as they were.", shown(folder)))?;
    Ok(ExitVerdict::Met)
}

/// Returns whether the file is new. One that is there stays: the reader may have changed it.
fn write_new(path: &Path, bytes: &[u8]) -> io::Result<bool> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    match File::create_new(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        // Half a file would be taken for the reader's own next time.
        file => file?.write_all(bytes).map(|()| true).inspect_err(|_| drop(fs::remove_file(path))),
    }
}
