//! Reads and writes trace files. The `--trace` option writes a trace file. The `watch`, `explain`,
//! `check` and `diff` commands read trace files.
//!
//! The file's body (see [`container`]) contains a table of source locations, followed by the
//! events, each with an index into that table. The table also holds the
//! [`attachments`].
//!
//! Invariant: reading never panics, regardless of the file's contents.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use thiserror::Error;
use tribunal_files::{PendingFile, read_bytes};
use xxhash_rust::xxh64::Xxh64;

use super::attachments;
use super::container::{self, ContainerError, ContainerWriter, Kind};
use super::privacy::Values;
use super::recorder::{CHECKPOINT_EVENTS, is_hashed};
use super::trace::{Source, Trace, is_run_end};
use super::{FORMAT, PROGRAM};
use tribunal_model::error::StorageError;
use tribunal_model::event::Event;
use tribunal_model::event::canonical::Field;

pub const MAGIC: &[u8; 8] = b"TRIBUNAL";
const KIND: Kind = Kind { magic: MAGIC, format: FORMAT };
/// The kind of output that a trace is.
const OUTPUT: tribunal_files::Kind = tribunal_files::Kind::Binary(MAGIC);
/// The maximum size of a trace, after decompression.
const BYTES_MAX: u64 = 4 << 30;

/// Where and how a trace is saved.
#[derive(Clone, Copy, Debug)]
pub struct TraceFile<'a> {
    pub path: &'a Path,
    /// Whether the trace has the values and headers of the records.
    pub values: Values,
    is_private: bool,
}

impl<'a> TraceFile<'a> {
    /// Describes a trace that the user has named, which keeps everything.
    #[must_use]
    pub fn named(path: &'a Path) -> Self {
        Self { path, values: Values::Shown, is_private: false }
    }

    /// Describes a trace that the user has not asked for. Only its owner can read it, and Git
    /// ignores its directory.
    #[must_use]
    pub fn private(path: &'a Path, values: Values) -> Self {
        Self { path, values, is_private: true }
    }

    pub(super) fn create(self, written_by: &str) -> io::Result<ContainerWriter> {
        let pending = if self.is_private {
            self.path.parent().map_or(Ok(()), tribunal_files::prepare_trace_directory)?;
            PendingFile::create_private(self.path, OUTPUT)?
        } else {
            PendingFile::create(self.path, OUTPUT)?
        };
        ContainerWriter::new(pending, KIND, written_by)
    }
}

/// Returns an error if `path` exists and is not a trace. A request that can come from any local
/// process must not displace another file, even with a copy.
pub fn check_replaceable(path: &Path) -> Result<(), TraceError> {
    if OUTPUT.can_replace(path) {
        return Ok(());
    }
    Err(write_error(path, &io::Error::other("it exists and is not a trace; choose another name")))
}

/// An error that occurs while reading or writing a trace.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TraceError {
    /// The file cannot be read.
    #[error("{path}: cannot read the file: {why}")]
    Unreadable {
        path: String,
        /// The operating system's error message.
        why: String,
    },
    /// The file does not start with the trace magic number.
    #[error("{path}: not a trace file (expected the file to start with `TRIBUNAL`)")]
    NotATrace { path: String },
    /// The trace uses an unsupported format version.
    #[error(
        "{path}: the trace uses format {format} and was written by tribunal {written_by}, but \
         this is tribunal {PROGRAM}, which reads format {FORMAT}"
    )]
    OtherFormat { path: String, format: u32, written_by: String },
    /// The file is shorter than its header specifies.
    #[error("{path}: the file is truncated (found {has} bytes, expected {wants})")]
    Truncated {
        path: String,
        /// The actual length in bytes.
        has: u64,
        /// The expected length in bytes.
        wants: u64,
    },
    /// The trace has no `RunEnded` event, because recording stopped before the run ended.
    #[error(
        "{path}: the trace is truncated (it stops after {events} events without a RunEnded event)"
    )]
    Unfinished {
        path: String,
        /// The number of events in the trace.
        events: usize,
    },
    /// The checksum does not match, or the encoding is invalid.
    #[error("{path}: the file is damaged: {why}")]
    Damaged { path: String, why: String },
    /// The file cannot be written. No partial file is left behind.
    #[error("{path}: cannot write the file: {why}")]
    Unwritable {
        path: String,
        /// The operating system's error message.
        why: String,
    },
}

impl Trace {
    /// Writes the trace atomically, and compresses it if the name ends in `.gz`. If `path` is a
    /// symbolic link, the link's target is written. An existing file that is not a trace is kept
    /// as `NAME.1`.
    ///
    /// Returns [`TraceError::Unwritable`] if writing fails, or if `path` is a device, a pipe or
    /// another special file that the rename would replace.
    pub fn write(&self, path: &Path) -> Result<(), TraceError> {
        self.write_to(path).map_err(|reason| write_error(path, &reason))
    }

    /// Like [`Trace::write`], but accepts any type of path.
    pub fn to_file(&self, path: impl AsRef<Path>) -> Result<(), TraceError> {
        self.write(path.as_ref())
    }

    /// Like [`Trace::read`], but accepts any type of path.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Self, TraceError> {
        Self::read(path.as_ref())
    }

    /// Reads a trace file, which may be compressed with gzip. On failure, the error can be any
    /// [`TraceError`] variant except `Unwritable`.
    pub fn read(path: &Path) -> Result<Self, TraceError> {
        let path_text = path.display().to_string();
        let file = File::open(path).map_err(|reason| read_error(&path_text, &reason))?;
        Self::from_reader(file, &path_text)
    }

    /// Like [`Trace::from_bytes`], but also accepts gzip-compressed bytes. Returns the same errors
    /// as [`Trace::read`].
    pub fn from_file_bytes(bytes: &[u8], path: &str) -> Result<Self, TraceError> {
        Self::from_reader(bytes, path)
    }

    fn from_reader(input: impl Read, path: &str) -> Result<Self, TraceError> {
        let bytes = read_bytes(input, BYTES_MAX).map_err(|reason| read_error(path, &reason))?;
        Self::from_bytes(&bytes, path)
    }

    /// Decodes a trace from bytes, using `path` in error messages. Returns the same errors as
    /// [`Trace::read`].
    pub fn from_bytes(bytes: &[u8], path: &str) -> Result<Self, TraceError> {
        let damaged = |reason: String| TraceError::Damaged { path: path.to_owned(), why: reason };
        let (written_by, body) = container::body(bytes, KIND).map_err(|error| match error {
            ContainerError::OtherKind => TraceError::NotATrace { path: path.to_owned() },
            ContainerError::OtherFormat { format, written_by } => {
                TraceError::OtherFormat { path: path.to_owned(), format, written_by }
            }
            ContainerError::Truncated { has, wants } => {
                TraceError::Truncated { path: path.to_owned(), has, wants }
            }
            ContainerError::Damaged(reason) => damaged(reason),
        })?;
        let mut trace = Self::from_body(body, written_by)
            .map_err(|(event_index, reason)| damaged(format!("event {event_index}: {reason}")))?;
        attachments::verify(&trace).map_err(damaged)?;
        attachments::error_list::apply(&mut trace)
            .map_err(|error| damaged(format!("its list of errors cannot be read: {error}")))?;
        attachments::untagged::convert_final_read(&mut trace);
        if trace.is_complete() {
            Ok(trace)
        } else {
            Err(TraceError::Unfinished { path: path.to_owned(), events: trace.events.len() })
        }
    }

    fn write_to(&self, path: &Path) -> io::Result<()> {
        let mut file = TraceFile::named(path).create(&self.written_by)?;
        let mut bytes = Vec::new();
        let table: Vec<(String, u32)> =
            self.sources.iter().map(|source| (source.file.clone(), source.line)).collect();
        table.put(&mut bytes);
        (self.events.len() as u64).put(&mut bytes);
        for (event, source) in
            self.events.iter().zip(self.source_of.iter().chain(std::iter::repeat(&u16::MAX)))
        {
            event.put(&mut bytes);
            source.put(&mut bytes);
            // Write in chunks so that a long run is never copied into memory all at once.
            if bytes.len() >= 1 << 16 {
                file.write(&bytes)?;
                bytes.clear();
            }
        }
        file.write(&bytes)?;
        file.finish()
    }

    /// Decodes the body, which lies between the header and the checksum. On failure, returns the
    /// index of the first invalid event and the reason why that event is invalid.
    fn from_body(mut body: &[u8], written_by: String) -> Result<Self, (usize, StorageError)> {
        let header_error = |error: StorageError| (0, error);
        let table: Vec<(String, u32)> = Vec::take(&mut body).map_err(header_error)?;
        let count = u64::take(&mut body).map_err(header_error)?;
        let sources = table.into_iter().map(|(file, line)| Source { file, line }).collect();
        let (mut events, mut source_indexes, mut checkpoints) =
            (Vec::new(), Vec::new(), Vec::new());
        let mut hasher = Xxh64::new(0);
        let mut has_ended = false;
        for index in 0..count {
            let event_index = events.len();
            let before = body;
            let event = Event::take(&mut body).map_err(|error| (event_index, error))?;
            let used = before.len() - body.len();
            // The hash must not depend on the build that recorded the run, so do not hash the
            // source location index that follows each event.
            if !has_ended && is_hashed(&event) {
                hasher.update(before.get(..used).unwrap_or_default());
                has_ended = is_run_end(&event);
            }
            if u64::from(event.step.0) != index {
                let reason = format!("the event is labeled as step {}", event.step.0);
                return Err((event_index, StorageError::Corrupt { what: "step", why: reason }));
            }
            events.push(event);
            source_indexes.push(u16::take(&mut body).map_err(|error| (event_index, error))?);
            if (index + 1).is_multiple_of(CHECKPOINT_EVENTS) {
                checkpoints.push(hasher.digest());
            }
        }
        if !body.is_empty() {
            return Err((
                events.len(),
                StorageError::Corrupt {
                    what: "body",
                    why: format!("{} unexpected bytes after the last event", body.len()),
                },
            ));
        }
        Ok(Self {
            events,
            sources,
            source_of: source_indexes,
            checkpoints,
            hash: hasher.digest(),
            written_by,
        })
    }
}

fn read_error(path: &str, reason: &io::Error) -> TraceError {
    let path = path.to_owned();
    match reason.kind() {
        ErrorKind::InvalidInput | ErrorKind::InvalidData | ErrorKind::UnexpectedEof => {
            TraceError::Damaged { path, why: format!("decompression failed: {reason}") }
        }
        _ => TraceError::Unreadable { path, why: reason.to_string() },
    }
}

/// Creates the error for a trace that cannot be written.
pub(super) fn write_error(path: &Path, reason: &io::Error) -> TraceError {
    TraceError::Unwritable { path: path.display().to_string(), why: reason.to_string() }
}
