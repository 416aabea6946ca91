//! Checks a command's output paths before the command starts its work.
//!
//! A command declares the files that it reads and then the files that it writes. An output is
//! rejected if it cannot be written, or if it is the same file as an input, another output or a
//! redirected standard stream. Paths are compared by the file that they refer to, so symbolic
//! links, hard links and different spellings of a path do not hide a conflict.
//!
//! Invariant: a check never changes an existing file and leaves no file behind.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use thiserror::Error;
use tribunal_core::sorted::SortedMap;
use tribunal_files::{Kind, PendingFile};

/// The maximum length of a chain of symbolic links, as on Linux.
const LINKS_MAX: usize = 40;

/// The way in which a command writes an output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputKind {
    /// Text that replaces a file or is written to a device or pipe.
    Text,
    /// A trace or a session, which requires a regular file.
    Recording,
    /// Text that is appended to a file or is written to a device or pipe.
    Appended,
    /// A file whose writer creates the directory and reports its own errors, so only conflicts are
    /// checked.
    Managed,
}

/// The reason why an output path is rejected.
#[derive(Debug, Error)]
pub enum PathError {
    #[error("{option} would overwrite {}, which is {owner}", path.display())]
    Conflict { option: &'static str, path: PathBuf, owner: String },
    #[error("cannot write {}: {why}", path.display())]
    Unwritable { path: PathBuf, why: io::Error },
}

/// Identifies a regular file, which may not exist yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FileId {
    #[cfg(unix)]
    Inode { device: u64, inode: u64 },
    /// An absolute path without symbolic links.
    Path(PathBuf),
}

/// The files that one command reads and writes.
#[derive(Clone, Debug, Default)]
pub struct CommandPaths {
    /// A description of each file's role, such as `an input of this command`.
    owners: SortedMap<FileId, String>,
}

impl CommandPaths {
    /// Declares the inputs of a command that prints a report. Names that are not files, such as
    /// built-in scenarios, are ignored.
    #[must_use]
    pub fn reading(inputs: impl IntoIterator<Item = impl AsRef<Path>>) -> Self {
        let paths = Self::silently_reading(inputs);
        #[cfg(unix)]
        let paths = paths
            .with_stream(io::stdout(), "standard output")
            .with_stream(io::stderr(), "standard error");
        paths
    }

    /// Like [`Self::reading`], for a command that prints nothing if it has an output file.
    #[must_use]
    pub fn silently_reading(inputs: impl IntoIterator<Item = impl AsRef<Path>>) -> Self {
        let files = inputs
            .into_iter()
            .filter(|path| path.as_ref().is_file())
            .filter_map(|path| FileId::from_path(path.as_ref()));
        let paths = Self {
            owners: files.map(|file| (file, "an input of this command".to_owned())).collect(),
        };
        #[cfg(unix)]
        let paths = paths.with_stream(io::stdin(), "standard input");
        paths
    }

    /// Protects the file to which the shell has redirected a standard stream.
    #[cfg(unix)]
    fn with_stream(mut self, stream: impl std::os::fd::AsFd, name: &str) -> Self {
        let metadata =
            stream.as_fd().try_clone_to_owned().and_then(|stream| File::from(stream).metadata());
        if let Some(file) = metadata.ok().filter(fs::Metadata::is_file) {
            self.owners
                .entry(FileId::from_metadata(&file))
                .or_insert_with(|| format!("the {name} of this command"));
        }
        self
    }

    /// Checks and declares the outputs of a command-line option.
    pub fn writing(
        mut self,
        option: &'static str,
        outputs: impl IntoIterator<Item = impl AsRef<Path>>,
        kind: OutputKind,
    ) -> Result<Self, PathError> {
        for path in outputs {
            let path = path.as_ref();
            self.check_unused(option, path)?;
            check_writable(path, kind)
                .map_err(|reason| PathError::Unwritable { path: path.to_owned(), why: reason })?;
            self.owners.extend(
                FileId::from_path(path).map(|file| (file, format!("also written by {option}"))),
            );
        }
        Ok(self)
    }

    /// Checks that files can be written to a directory, which the command creates if necessary. The
    /// command must pass each file to [`Self::check_unused`] once the file's name is known.
    pub fn writing_into(self, directory: Option<&Path>) -> Result<Self, PathError> {
        let Some(directory) = directory else { return Ok(self) };
        let existing = directory
            .ancestors()
            .find(|path| path.symlink_metadata().is_ok())
            .unwrap_or(Path::new("."));
        check_directory(existing)
            .map_err(|reason| PathError::Unwritable { path: directory.to_owned(), why: reason })?;
        Ok(self)
    }

    /// Returns an error if `path` refers to one of the declared files.
    pub fn check_unused(&self, option: &'static str, path: &Path) -> Result<(), PathError> {
        match FileId::from_path(path).and_then(|file| self.owners.get(&file)) {
            Some(owner) => {
                Err(PathError::Conflict { option, path: path.to_owned(), owner: owner.clone() })
            }
            None => Ok(()),
        }
    }
}

impl FileId {
    /// Returns `None` for a device, a pipe or a directory, because writing never replaces those.
    fn from_path(path: &Path) -> Option<Self> {
        match fs::metadata(path) {
            Ok(metadata) if !metadata.is_file() => None,
            #[cfg(unix)]
            Ok(metadata) => Some(Self::from_metadata(&metadata)),
            _ => Some(Self::Path(resolve_path(path))),
        }
    }

    #[cfg(unix)]
    fn from_metadata(metadata: &fs::Metadata) -> Self {
        use std::os::unix::fs::MetadataExt as _;
        Self::Inode { device: metadata.dev(), inode: metadata.ino() }
    }
}

/// Like [`fs::canonicalize`], but also accepts a path that does not exist yet and a symbolic link
/// to such a path.
fn resolve_path(path: &Path) -> PathBuf {
    let mut path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    for _ in 0..LINKS_MAX {
        let Ok(target) = fs::read_link(&path) else { break };
        path.pop();
        path.push(target);
    }
    let existing = path
        .ancestors()
        .find_map(|start| Some((fs::canonicalize(start).ok()?, path.strip_prefix(start).ok()?)));
    existing.map_or_else(
        || path.clone(),
        |(start, rest)| start.components().chain(rest.components()).collect(),
    )
}

fn check_writable(path: &Path, kind: OutputKind) -> io::Result<()> {
    if kind == OutputKind::Managed {
        return Ok(());
    }
    match fs::metadata(path) {
        Ok(metadata) if metadata.is_dir() => {
            return Err(io::Error::other("this path is a directory"));
        }
        Ok(metadata) if !metadata.is_file() && kind == OutputKind::Recording => {
            return Err(io::Error::other("not a regular file"));
        }
        // Opening a named pipe would block until another process reads from it.
        Ok(metadata) if !metadata.is_file() => return Ok(()),
        // Renaming a new file over the old one would succeed even though the old file is protected.
        Ok(metadata) if metadata.permissions().readonly() => {
            return Err(io::Error::other("the file is read-only"));
        }
        Ok(_) if kind == OutputKind::Appended => return Ok(()),
        Ok(_) => drop(File::options().append(true).open(path)?),
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        Err(_) if path.to_string_lossy().ends_with(std::path::is_separator) => {
            return Err(io::Error::other("this path names a directory"));
        }
        Err(_) => {}
    }
    resolve_path(path).parent().map_or(Ok(()), check_directory)
}

/// Checks that a file can be created in a directory.
fn check_directory(directory: &Path) -> io::Result<()> {
    if !directory.exists() {
        return Err(io::Error::other(format!(
            "the directory {} does not exist",
            directory.display()
        )));
    }
    PendingFile::create(&directory.join(".tribunal-probe"), Kind::Update).map(drop)
}
