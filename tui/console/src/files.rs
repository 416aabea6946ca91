//! Helpers for naming output files and quoting shell arguments.

mod paths;

use std::fs;
use std::io;
use std::path::Path;

pub use tribunal_core::escape::quoted;
pub use tribunal_files::{Kind, create_new, create_private_directory};

use crate::problem::Problem;
pub use paths::{CommandPaths, OutputKind, PathError};

/// Writes the output of a command.
pub fn write(path: &Path, kind: Kind, text: &str) -> Result<(), Problem> {
    tribunal_files::write(path, kind, text).map_err(|error| Problem::cannot_write(path, error))
}

/// Saves the next version of a file that the caller has read or owns.
pub fn update(path: &Path, text: &str) -> io::Result<()> {
    tribunal_files::write(path, Kind::Update, text)
}

/// Creates `NAME.toml` in the current directory and returns the file name. If that file exists, the
/// function tries `NAME-2.toml`, `NAME-3.toml` and so on.
pub fn create(name: &str, text: &str) -> io::Result<String> {
    create_unless(name, text, |_| false)
}

/// Like [`create`], but returns an existing file if it already contains `text`.
pub fn create_or_reuse(name: &str, text: &str) -> io::Result<String> {
    create_unless(name, text, |file| {
        file.is_file() && fs::read_to_string(file).is_ok_and(|existing| existing == text)
    })
}

fn create_unless(
    name: &str,
    text: &str,
    is_reusable: impl Fn(&Path) -> bool,
) -> io::Result<String> {
    for number in 1..1_000_u32 {
        let file =
            if number == 1 { format!("{name}.toml") } else { format!("{name}-{number}.toml") };
        match create_new(Path::new(&file), text) {
            Ok(()) => return Ok(file),
            Err(_) if is_reusable(Path::new(&file)) => return Ok(file),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::from(io::ErrorKind::AlreadyExists))
}
