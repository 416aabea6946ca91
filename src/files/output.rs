//! Writes an output file without losing what the user had under that name.
//!
//! The content goes to a temporary file, which is renamed when it is complete. A reader therefore
//! sees either the old file or the new one. Unless the old file is known to be a generated file of
//! the same kind, it is first copied to `NAME.1`, `NAME.2` and so on.
//!
//! A generated text looks the same after a user has edited it. An extended attribute therefore
//! holds its kind and its digest. On a file system without such attributes, the copy is always made.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;
use xxhash_rust::xxh64::xxh64;

use crate::gzip::{compress, is_gzip_name, starts_with};

const ATTRIBUTE: &str = "user.tribunal.generated";

/// The kind of an output, which decides whether it may replace an existing file without a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A file that users edit or cannot produce again, such as a scenario, Markdown or a session.
    /// The previous file is always kept.
    Document,
    /// A text that can be generated again, such as `metrics`. It replaces an unedited text of the
    /// same kind.
    Generated(&'static str),
    /// A binary file. It replaces a file with the same magic number.
    Binary(&'static [u8]),
    /// The next version of a file that the caller has read or owns, such as a student's progress.
    Update,
}

impl Kind {
    /// Returns whether writing this kind of output to `path` would discard nothing of the user's.
    #[must_use]
    pub fn can_replace(self, path: &Path) -> bool {
        match self {
            _ if path.symlink_metadata().is_err() => true,
            Self::Update => true,
            Self::Document => false,
            Self::Binary(magic) => starts_with(path, magic),
            Self::Generated(kind) => xattr::get(path, ATTRIBUTE)
                .ok()
                .flatten()
                .is_some_and(|stored| mark(kind, path).is_ok_and(|mark| mark == stored)),
        }
    }
}

fn mark(kind: &str, path: &Path) -> io::Result<Vec<u8>> {
    Ok(format!("{kind} {:016x}", xxh64(&fs::read(path)?, 0)).into_bytes())
}

/// An output that is being written. If it is dropped, the file under its name stays unchanged.
#[derive(Debug)]
pub struct PendingFile {
    /// The name as the user gave it.
    name: PathBuf,
    /// The file to replace, which is the target of a symbolic link and not the link itself.
    target: PathBuf,
    kind: Kind,
    temporary: NamedTempFile,
}

impl PendingFile {
    /// Starts a file that gets the permissions of the file that it replaces. Returns an error if
    /// `path` is a directory, a device or a pipe, or if its directory cannot be written.
    pub fn create(path: &Path, kind: Kind) -> io::Result<Self> {
        let file = Self::with_mode(path, kind, 0o666)?;
        if let Ok(old) = fs::metadata(&file.target) {
            file.temporary.as_file().set_permissions(old.permissions())?;
        }
        Ok(file)
    }

    /// Like [`PendingFile::create`], for a file that only its owner can read.
    pub fn create_private(path: &Path, kind: Kind) -> io::Result<Self> {
        Self::with_mode(path, kind, 0o600)
    }

    fn with_mode(path: &Path, kind: Kind, mode: u32) -> io::Result<Self> {
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        match fs::metadata(&target) {
            Ok(old) if old.is_dir() => return Err(ErrorKind::IsADirectory.into()),
            Ok(old) if !old.is_file() => return Err(io::Error::other("not a regular file")),
            _ => {}
        }
        let temporary = temporary_beside(&target, mode)?;
        Ok(Self { name: path.to_owned(), target, kind, temporary })
    }

    /// Returns the temporary file, to which the content is written.
    pub fn file(&self) -> &File {
        self.temporary.as_file()
    }

    /// Gives the content its name, and prints a note if the previous file is kept as a copy.
    pub fn finish(mut self) -> io::Result<()> {
        if is_gzip_name(&self.name) {
            let compressed = temporary_beside(&self.target, 0o600)?;
            compressed.as_file().set_permissions(self.file().metadata()?.permissions())?;
            self.file().rewind()?;
            compress(self.file(), compressed.as_file())?;
            self.temporary = compressed;
        }
        if let Kind::Generated(kind) = self.kind {
            // Without the mark, the next output only keeps a copy that it did not need.
            let path = self.temporary.path();
            drop(xattr::set(path, ATTRIBUTE, &mark(kind, path)?));
        }
        // Otherwise, a power failure could leave an empty file under the final name.
        self.file().sync_all()?;
        if !self.kind.can_replace(&self.target) {
            self.keep_copy()?;
        }
        self.temporary.persist(&self.target).map(drop).map_err(|failure| failure.error)
    }

    /// Copies the previous file to the first unused name, unless its content survives anyway.
    fn keep_copy(&self) -> io::Result<()> {
        let is_empty = fs::metadata(&self.target).map_or(true, |old| old.len() == 0);
        if is_empty || has_same_content(&self.target, self.temporary.path())? {
            return Ok(());
        }
        let mut number = 1_u64;
        let copy = loop {
            let copy = self.name.with_added_extension(number.to_string());
            if copy.symlink_metadata().is_err() {
                break copy;
            }
            if has_same_content(&self.target, &copy)? {
                return Ok(());
            }
            number += 1;
        };
        fs::copy(&self.target, &copy).map_err(|error| {
            drop(fs::remove_file(&copy));
            io::Error::new(
                error.kind(),
                format!("cannot keep a copy of the previous file: {error}"),
            )
        })?;
        let name = copy.to_string_lossy().replace(char::is_control, "?");
        drop(writeln!(io::stderr(), "note: the previous file is kept as {name}"));
        Ok(())
    }
}

/// Creates a temporary file in the directory of `target`, because a file cannot be renamed across
/// file systems.
#[cfg_attr(not(unix), allow(unused_variables, reason = "only Unix has modes"))]
fn temporary_beside(target: &Path, mode: u32) -> io::Result<NamedTempFile> {
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, mode);
    options.read(true).write(true).create_new(true);
    let directory = target.parent().unwrap_or(Path::new("."));
    tempfile::Builder::new().prefix(".tribunal-").make_in(directory, |path| options.open(path))
}

fn has_same_content(path: &Path, other: &Path) -> io::Result<bool> {
    let length =
        |path: &Path| fs::metadata(path).ok().filter(fs::Metadata::is_file).map(|file| file.len());
    Ok(length(path) == length(other) && fs::read(path)? == fs::read(other)?)
}

/// Writes a whole output. After an error, the previous file is unchanged.
pub fn write(path: &Path, kind: Kind, content: impl AsRef<[u8]>) -> io::Result<()> {
    // A terminal, a pipe or a device cannot be replaced, and has no content to lose.
    if fs::metadata(path).is_ok_and(|old| !old.is_file() && !old.is_dir()) {
        return fs::write(path, content);
    }
    let pending = PendingFile::create(path, kind)?;
    pending.file().write_all(content.as_ref())?;
    pending.finish()
}

/// Creates a file, or fails with [`ErrorKind::AlreadyExists`]. After an error there is no file,
/// because one that is cut off would look like one that the user has edited.
pub fn create_new(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    // The empty file reserves the name.
    File::create_new(path)?;
    write(path, Kind::Document, content).inspect_err(|_| drop(fs::remove_file(path)))
}

/// Only Unix has extended attributes, so no file has a mark on other systems.
#[cfg(not(unix))]
mod xattr {
    use super::{ErrorKind, Path, io};

    pub fn get(_: &Path, _: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(None)
    }

    pub fn set(_: &Path, _: &str, _: &[u8]) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read_text;

    /// Returns the contents of a directory's files, in the order of their names.
    fn contents(directory: &Path) -> io::Result<Vec<String>> {
        let mut paths = fs::read_dir(directory)?.collect::<io::Result<Vec<_>>>()?;
        paths.sort_unstable_by_key(fs::DirEntry::path);
        paths.iter().map(|entry| read_text(File::open(entry.path())?, 100)).collect()
    }

    #[test]
    fn document_keeps_each_earlier_version_once() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        for text in ["one", "one", "two", "one", "three"] {
            write(&directory.path().join("a.toml"), Kind::Document, text)?;
        }
        assert_eq!(contents(directory.path())?, ["three", "one", "two"]);
        Ok(())
    }

    #[test]
    fn generated_text_replaces_only_its_unedited_kind() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("a.csv");
        write(&path, Kind::Generated("metrics"), "first")?;
        let has_mark = xattr::get(&path, ATTRIBUTE).is_ok_and(|mark| mark.is_some());
        assert_eq!(Kind::Generated("metrics").can_replace(&path), has_mark);
        assert!(!Kind::Generated("export").can_replace(&path));
        fs::write(&path, "edited")?;
        write(&path, Kind::Generated("metrics"), "second")?;
        assert_eq!(contents(directory.path())?, ["second", "edited"]);
        Ok(())
    }

    #[test]
    fn binary_file_replaces_its_kind_also_if_compressed() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("a.gz");
        fs::write(&path, "notes")?;
        write(&path, Kind::Binary(b"MAGIC"), "MAGIC 1")?;
        write(&path, Kind::Binary(b"MAGIC"), "MAGIC 2")?;
        assert_eq!(contents(directory.path())?, ["MAGIC 2", "notes"]);
        assert!(fs::read(&path)?.starts_with(&[0x1f, 0x8b]));
        Ok(())
    }

    #[test]
    fn unfinished_file_changes_nothing() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("a");
        create_new(&path, "old")?;
        PendingFile::create(&path, Kind::Update)?.file().write_all(b"new")?;
        assert!(create_new(&path, "new").is_err());
        assert!(write(directory.path(), Kind::Update, "new").is_err());
        assert_eq!(contents(directory.path())?, ["old"]);
        Ok(())
    }
}
