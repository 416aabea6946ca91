//! Helpers for writing files and quoting shell arguments.

mod paths;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

pub use tribunal_core::escape::quoted;

pub use paths::{CommandPaths, OutputKind, PathError, keep_copy};

/// Replaces a file atomically by first writing to a temporary file in the same directory. If an
/// error occurs, the old file is unchanged. A session file is never replaced.
pub fn replace(file: &Path, text: &str) -> io::Result<()> {
    if tribunal_core::live::replay::is_session_file(file) {
        return Err(io::Error::other("the file is a recorded session"));
    }
    let old = fs::metadata(file).ok();
    if old.as_ref().is_some_and(|old| !old.is_file() && !old.is_dir()) {
        // A terminal, pipe or device cannot be replaced, so write to it directly.
        return fs::write(file, text);
    }
    // Replace the target of a symbolic link, not the link itself.
    let file = fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    if old.as_ref().is_some_and(fs::Metadata::is_dir) {
        return Err(io::Error::from(io::ErrorKind::IsADirectory));
    }
    let temporary = temp_path(&file);
    let written = File::create(&temporary).and_then(|mut new| {
        new.write_all(text.as_bytes())?;
        if let Some(old) = &old {
            new.set_permissions(old.permissions())?;
        }
        new.sync_all()?;
        fs::rename(&temporary, &file)
    });
    written.inspect_err(|_| {
        let _ = fs::remove_file(&temporary);
    })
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
        match whole::create_new(Path::new(&file), text) {
            Ok(()) => return Ok(file),
            Err(_) if is_reusable(Path::new(&file)) => return Ok(file),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::from(io::ErrorKind::AlreadyExists))
}

pub(crate) mod whole {
    use super::*;

    /// Creates a file that must not exist yet. After an error there is no file, because one that is
    /// cut off would look like one that the user has edited.
    pub fn create_new(file: &Path, text: &str) -> io::Result<()> {
        let mut new = File::create_new(file)?;
        let written = new.write_all(text.as_bytes()).and_then(|()| new.sync_all());
        written.inspect_err(|_| _ = fs::remove_file(file))
    }
}

/// Returns a temporary path that is unique to this process. The path is in the same directory as
/// `file`, because a file cannot be renamed across file systems.
fn temp_path(file: &Path) -> PathBuf {
    file.with_file_name(format!(".tribunal-{}.tmp", std::process::id()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaces_file_atomically() {
        let directory = std::env::temp_dir().join(format!("tribunal-save-{}", std::process::id()));
        fs::create_dir_all(&directory).expect("the test directory can be created");
        let file = directory.join("session.toml");
        replace(&file, "old").expect("a new file can be created");
        replace(&file, "new").expect("an existing file can be replaced");
        assert_eq!(fs::read_to_string(&file).expect("the file is readable"), "new");
        assert!(replace(&directory, "text").is_err(), "a directory cannot be replaced by a file");
        // Prevent the temporary file from being created by making a directory with the same name.
        fs::create_dir(temp_path(&file)).expect("the temporary path is unused");
        assert!(replace(&file, "newer").is_err());
        assert_eq!(fs::read_to_string(&file).expect("the file is readable"), "new");
        fs::remove_dir_all(&directory).expect("the test directory can be removed");
    }
}
