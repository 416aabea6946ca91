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
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tribunal_core::encoding::{Decoded, decode};

use crate::files::replace;
use crate::problem::Problem;

/// The maximum length of a line in bytes. The limit is high enough for one second of results, even
/// if every run reports a failure message of a few hundred characters.
const LINE_MAX: u64 = 64 << 20;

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
        let incomplete_bytes = reader.incomplete_bytes;
        let is_utf16 = reader.input.into_inner().is_utf16();
        if is_utf16 {
            // The conversion replaces the file, so the new file needs a new lock.
            journal.convert_to_utf8().map_err(io_error)?;
            journal = Self::lock(path)?;
        }
        journal.end_last_line(incomplete_bytes).map_err(io_error)?;
        Ok(journal)
    }

    pub fn append(&mut self, entry: &impl Serialize) -> Result<(), Problem> {
        let json = serde_json::to_string(entry)
            .map_err(|error| Problem::cannot_write(&self.path, io::Error::from(error)))?;
        self.append_json(&json)
    }

    /// Appends an entry that is already formatted as one line of JSON.
    pub fn append_json(&mut self, json: &str) -> Result<(), Problem> {
        self.file
            .write_all(format!("{json}\n").as_bytes())
            .map_err(|error| Problem::cannot_write(&self.path, error))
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

    fn convert_to_utf8(mut self) -> io::Result<()> {
        self.file.rewind()?;
        let text = io::read_to_string(decode(self.file)?)?;
        replace(&self.path, &text)
    }

    /// Positions the file at the start of a new line after its last complete line.
    fn end_last_line(&mut self, incomplete_bytes: u64) -> io::Result<()> {
        let file = &mut self.file;
        file.set_len(file.metadata()?.len().saturating_sub(incomplete_bytes))?;
        let mut last = [0];
        file.seek(SeekFrom::End(-1))?;
        file.read_exact(&mut last)?;
        if last == *b"\n" { Ok(()) } else { file.write_all(b"\n") }
    }
}

/// Reads the header and then the entries of a journal in UTF-8 or UTF-16.
pub(super) struct JournalReader<'a> {
    path: &'a Path,
    input: BufReader<Decoded<File>>,
    /// The number of the line that was read last, starting at 1.
    line_number: u64,
    incomplete_bytes: u64,
}

impl<'a> JournalReader<'a> {
    pub fn open(path: &'a Path) -> Result<Self, Problem> {
        Self::new(File::open(path).map_err(|error| Problem::cannot_read(path, error))?, path)
    }

    fn new(file: File, path: &'a Path) -> Result<Self, Problem> {
        let input = decode(file).map_err(|error| Problem::cannot_read(path, error))?;
        Ok(Self { path, input: BufReader::new(input), line_number: 0, incomplete_bytes: 0 })
    }

    pub fn path(&self) -> &'a Path {
        self.path
    }

    /// Reads the header. Returns `None` if the file does not begin with a header of this type.
    pub fn header<H: DeserializeOwned>(&mut self) -> Result<Option<H>, Problem> {
        let Some(line) = self.next_line()? else { return Ok(None) };
        Ok(serde_json::from_str(String::from_utf8_lossy(&line).trim()).ok())
    }

    /// Reads one entry with `parse`. Returns `None` after the last complete entry.
    pub fn next_entry<T, E: Display>(
        &mut self,
        parse: impl FnOnce(&[u8]) -> Result<T, E>,
    ) -> Result<Option<T>, Problem> {
        let Some(line) = self.next_line()? else { return Ok(None) };
        let length = line.len() as u64;
        match parse(&line) {
            Ok(entry) => Ok(Some(entry)),
            Err(_) if !line.ends_with(b"\n") && length < LINE_MAX => {
                self.incomplete_bytes = length;
                Ok(None)
            }
            Err(reason) => Err(self.damaged(reason)),
        }
    }

    /// Returns the length in UTF-8 of an incomplete last line, or zero if none has been read.
    pub fn incomplete_bytes(&self) -> u64 {
        self.incomplete_bytes
    }

    /// Returns an error for the line that was read last.
    pub fn damaged(&self, reason: impl Display) -> Problem {
        let name = self.path.display();
        Problem::new(format!("line {} of {name} is damaged: {reason}", self.line_number))
    }

    /// Returns the next line that is not blank, including its line ending.
    fn next_line(&mut self) -> Result<Option<Vec<u8>>, Problem> {
        loop {
            let mut line = Vec::new();
            let read = self.input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line);
            if read.map_err(|error| Problem::cannot_read(self.path, error))? == 0 {
                return Ok(None);
            }
            self.line_number += 1;
            if !String::from_utf8_lossy(&line).trim().is_empty() {
                return Ok(Some(line));
            }
        }
    }
}
