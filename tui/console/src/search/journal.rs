//! The format that the results files of `explore`, `explore --exhaustive` and `test` share.
//!
//! A journal has one JSON value on each line. The first value is a header that describes the
//! search, and the search appends an entry whenever it has results. A search can be killed at any
//! time, so the last line may be incomplete. A reader ignores such a line, and a resumed search
//! removes it. Any other invalid line is an error.
//!
//! Tests: `tui/tests/program/search/results_files.rs`.

use std::fmt::Display;
use std::fs::{File, TryLockError};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tribunal_files::{compress, decode, is_gzip_name, read_bytes, with_line_feeds};

use crate::files::update;
use crate::problem::Problem;

/// The maximum size of a journal, after decompression.
const BYTES_MAX: u64 = 2 << 30;

/// A journal that is open for appending. The file is locked, so that a second search cannot write
/// to it.
pub(super) struct Journal {
    path: PathBuf,
    file: File,
}

impl Journal {
    /// Creates a journal with `header`, or resumes an existing one.
    ///
    /// If the file has content, `resume` must check its header and read all of its entries. If
    /// `resume` returns an error, the file stays unchanged.
    pub fn open(
        path: &Path,
        header: &impl Serialize,
        resume: impl FnOnce(&mut JournalReader<'_>) -> Result<(), Problem>,
    ) -> Result<Self, Problem> {
        let io_error = |error| Problem::cannot_write(path, error);
        let mut journal = Self::lock(path)?;
        if !path.is_file() || journal.file.metadata().map_err(io_error)?.len() == 0 {
            journal.append(header)?;
            return Ok(journal);
        }
        let mut reader = JournalReader::new(journal.file.try_clone().map_err(io_error)?, path)?;
        resume(&mut reader)?;
        if !reader.can_be_continued {
            // The rewritten file is another file, so it needs a new lock.
            update(path, &reader.complete_lines()).map_err(io_error)?;
            journal = Self::lock(path)?;
        }
        journal.file.seek(SeekFrom::End(0)).map_err(io_error)?;
        Ok(journal)
    }

    pub fn append(&mut self, entry: &impl Serialize) -> Result<(), Problem> {
        let json = serde_json::to_string(entry)
            .map_err(|error| Problem::cannot_write(&self.path, io::Error::from(error)))?;
        self.append_json(&json)
    }

    /// Appends an entry that is already formatted as one line of JSON.
    pub fn append_json(&mut self, json: &str) -> Result<(), Problem> {
        let io_error = |error| Problem::cannot_write(&self.path, error);
        let mut line = format!("{json}\n").into_bytes();
        if is_gzip_name(&self.path) {
            let plain = std::mem::take(&mut line);
            compress(plain.as_slice(), &mut line).map_err(io_error)?;
        }
        self.file.write_all(&line).map_err(io_error)
    }

    /// Opens or creates the file and locks it.
    fn lock(path: &Path) -> Result<Self, Problem> {
        // A pipe or a device has no earlier results, and reading from it could block forever.
        let is_regular = path.is_file() || !path.exists();
        let file = File::options()
            .read(is_regular)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)
            .map_err(|error| Problem::cannot_write(path, error))?;
        // Some network file systems do not support locks, and a search must still work there.
        if is_regular && matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
            let message = format!("another search is writing to {}", path.display());
            let help = "wait for that search to finish, or give each search a separate file and \
                        combine them with `tribunal merge`";
            return Err(Problem::with_help(message, help));
        }
        Ok(Self { path: path.to_owned(), file })
    }
}

/// Reads the header and then the entries of a journal.
pub(super) struct JournalReader<'a> {
    path: &'a Path,
    text: String,
    /// The number of bytes of `text` that have been read.
    position: usize,
    /// Whether the file consists of complete lines in plain UTF-8.
    can_be_continued: bool,
    /// The number of the line that was read last, starting at 1.
    line_number: u64,
    incomplete_bytes: usize,
}

impl<'a> JournalReader<'a> {
    pub fn open(path: &'a Path) -> Result<Self, Problem> {
        Self::new(File::open(path).map_err(|error| Problem::cannot_read(path, error))?, path)
    }

    fn new(file: File, path: &'a Path) -> Result<Self, Problem> {
        let io_error = |error| Problem::cannot_read(path, error);
        let length = file.metadata().map_err(io_error)?.len();
        let mut bytes = read_bytes(file, BYTES_MAX).map_err(io_error)?;
        // A search can be killed in the middle of a character.
        if let Err(error) = str::from_utf8(&bytes)
            && error.error_len().is_none()
        {
            bytes.truncate(error.valid_up_to());
        }
        let text = with_line_feeds(&decode(&bytes).map_err(io_error)?).into_owned();
        let is_plain = text.len() as u64 == length && text.as_bytes() == bytes;
        let can_be_continued = is_plain && text.ends_with('\n') && !is_gzip_name(path);
        Ok(Self { path, text, position: 0, can_be_continued, line_number: 0, incomplete_bytes: 0 })
    }

    /// Returns the text without an incomplete last line.
    fn complete_lines(&self) -> String {
        let end = self.text.len() - self.incomplete_bytes;
        format!("{}\n", self.text[..end].trim_end())
    }

    pub fn path(&self) -> &'a Path {
        self.path
    }

    /// Reads the header. Returns `None` if the file does not begin with a header of this type.
    pub fn header<H: DeserializeOwned>(&mut self) -> Option<H> {
        serde_json::from_str(self.next_line()?.trim()).ok()
    }

    /// Reads one entry with `parse`. Returns `None` after the last complete entry.
    pub fn next_entry<T, E: Display>(
        &mut self,
        parse: impl FnOnce(&str) -> Result<T, E>,
    ) -> Result<Option<T>, Problem> {
        let Some(line) = self.next_line() else { return Ok(None) };
        let (length, is_complete) = (line.len(), line.ends_with('\n'));
        match parse(line) {
            Ok(entry) => Ok(Some(entry)),
            Err(_) if !is_complete => {
                self.incomplete_bytes = length;
                Ok(None)
            }
            Err(reason) => Err(self.damaged(reason)),
        }
    }

    /// Returns the length in UTF-8 of an incomplete last line, or zero if none has been read.
    pub fn incomplete_bytes(&self) -> u64 {
        self.incomplete_bytes as u64
    }

    /// Returns an error for the line that was read last.
    pub fn damaged(&self, reason: impl Display) -> Problem {
        let name = self.path.display();
        Problem::new(format!("line {} of {name} is damaged: {reason}", self.line_number))
    }

    /// Returns the next line that is not blank, including its line ending.
    fn next_line(&mut self) -> Option<&str> {
        self.text[self.position..].split_inclusive('\n').find(|line| {
            self.position += line.len();
            self.line_number += 1;
            !line.trim().is_empty()
        })
    }
}
