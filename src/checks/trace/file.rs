//! Trace files: what `--trace` writes and `watch`, `explain`, `check` and `diff` read.
//!
//! The body of the file ([`sealed`]): source lines, then events with the index of their line.
//!
//! Invariant: reading never panics, whatever the bytes.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use flate2::read::GzDecoder;
use thiserror::Error;
use xxhash_rust::xxh64::Xxh64;

use super::recorder::CHECKPOINT_EVENTS;
use super::sealed::{self, Kind, SealedFile, Unsealed};
use super::trace::{Source, Trace};
use super::{FORMAT, PROGRAM};
use tribunal_model::error::StorageError;
use tribunal_model::event::Event;
use tribunal_model::event::canonical::Field;

pub(super) const KIND: Kind = Kind { magic: b"TRIBUNAL", format: FORMAT };
/// The first bytes of what gzip has packed.
const PACKED: &[u8] = &[0x1f, 0x8b];
/// The longest trace that is unpacked: a small file can hold any number of equal bytes.
const UNPACKED_MAX: u64 = 1 << 30;

/// Why a trace cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum TraceError {
    /// The file cannot be read.
    #[error("{path}: cannot be read: {why}")]
    Unreadable {
        path: String,
        /// The error of the operating system.
        why: String,
    },
    /// The file does not begin as a trace does.
    #[error("{path}: not a trace: it does not begin with `TRIBUNAL`")]
    NotATrace { path: String },
    /// The file is a trace of another format.
    #[error(
        "{path}: a trace of format {format}, written by tribunal {written_by}; this is tribunal {PROGRAM}, which reads format {FORMAT}"
    )]
    OtherFormat { path: String, format: u32, written_by: String },
    /// The file ends before the trace does.
    #[error("{path}: truncated: {has} bytes of {wants}")]
    Truncated {
        path: String,
        /// Its length in bytes.
        has: u64,
        /// The expected length in bytes.
        wants: u64,
    },
    /// The trace has no end: the run was not recorded to its end.
    #[error("{path}: truncated: after {events} events there is no RunEnded")]
    Unfinished {
        path: String,
        /// The number of events in it.
        events: usize,
    },
    /// The checksum or the encoding is wrong.
    #[error("{path}: damaged: {why}")]
    Damaged { path: String, why: String },
    /// The file cannot be written; no part of it was left behind.
    #[error("{path}: cannot be written: {why}")]
    Unwritable {
        path: String,
        /// The error of the operating system.
        why: String,
    },
}

impl Trace {
    /// Writes the trace, first under a temporary name. For a link its target is written. Anything but a plain file (a device, a
    /// pipe) is refused, since a rename would put a file in its place. Errors: [`TraceError::Unwritable`].
    pub fn write(&self, path: &Path) -> Result<(), TraceError> {
        self.write_to(path).map_err(|why| unwritable(path, &why))
    }

    /// Reads a trace, also one packed by gzip. Errors: any [`TraceError`] but `Unwritable`.
    pub fn read(path: &Path) -> Result<Self, TraceError> {
        let shown = path.display().to_string();
        let mut bytes = Vec::new();
        File::open(path)
            .and_then(|mut file| file.read_to_end(&mut bytes))
            .map_err(|why| TraceError::Unreadable { path: shown.clone(), why: why.to_string() })?;
        Self::from_file_bytes(&bytes, &shown)
    }

    /// As [`Trace::from_bytes`], but they may be packed by gzip. Errors: as [`Trace::read`].
    pub fn from_file_bytes(bytes: &[u8], path: &str) -> Result<Self, TraceError> {
        if !bytes.starts_with(PACKED) {
            return Self::from_bytes(bytes, path);
        }
        let bytes = unpacked(bytes).map_err(|why| TraceError::Damaged { path: path.to_owned(), why })?;
        Self::from_bytes(&bytes, path)
    }

    /// Reads a trace from the bytes of a file called `path`. Errors: as [`Trace::read`].
    pub fn from_bytes(bytes: &[u8], path: &str) -> Result<Self, TraceError> {
        let damaged = |why: String| TraceError::Damaged { path: path.to_owned(), why };
        let (written_by, body) = sealed::body(bytes, KIND).map_err(|error| match error {
            Unsealed::OtherKind => TraceError::NotATrace { path: path.to_owned() },
            Unsealed::OtherFormat { format, written_by } => TraceError::OtherFormat { path: path.to_owned(), format, written_by },
            Unsealed::Truncated { has, wants } => TraceError::Truncated { path: path.to_owned(), has, wants },
            Unsealed::Damaged(why) => damaged(why),
        })?;
        let trace = Self::from_body(body, written_by).map_err(|(at, why)| damaged(format!("event {at}: {why}")))?;
        if trace.is_whole() { Ok(trace) } else { Err(TraceError::Unfinished { path: path.to_owned(), events: trace.events.len() }) }
    }

    fn write_to(&self, path: &Path) -> io::Result<()> {
        let mut file = SealedFile::create(path, KIND, &self.written_by)?;
        let mut bytes = Vec::new();
        let table: Vec<(String, u32)> = self.sources.iter().map(|source| (source.file.clone(), source.line)).collect();
        table.put(&mut bytes);
        (self.events.len() as u64).put(&mut bytes);
        for (event, source) in self.events.iter().zip(self.source_of.iter().chain(std::iter::repeat(&u16::MAX))) {
            event.put(&mut bytes);
            source.put(&mut bytes);
            // A long run is written in pieces, not copied as a whole into memory.
            if bytes.len() >= 1 << 16 {
                file.write(&bytes)?;
                bytes.clear();
            }
        }
        file.write(&bytes)?;
        file.finish()
    }

    /// Reads the part between head and checksum. Errors: the number of the first bad event, and what is wrong with it.
    fn from_body(mut body: &[u8], written_by: String) -> Result<Self, (usize, StorageError)> {
        let head = |fault: StorageError| (0, fault);
        let table: Vec<(String, u32)> = Vec::take(&mut body).map_err(head)?;
        let count = u64::take(&mut body).map_err(head)?;
        let sources = table.into_iter().map(|(file, line)| Source { file, line }).collect();
        let (mut events, mut source_of, mut checkpoints) = (Vec::new(), Vec::new(), Vec::new());
        let mut hasher = Xxh64::new(0);
        for index in 0..count {
            let at = events.len();
            let before = body;
            let event = Event::take(&mut body).map_err(|fault| (at, fault))?;
            let used = before.len() - body.len();
            // Without the source line that follows: the hash must not depend on the build that recorded the run.
            hasher.update(before.get(..used).unwrap_or_default());
            if u64::from(event.step.0) != index {
                let why = format!("it says step {}", event.step.0);
                return Err((at, StorageError::Corrupt { what: "step", why }));
            }
            events.push(event);
            source_of.push(u16::take(&mut body).map_err(|fault| (at, fault))?);
            if (index + 1).is_multiple_of(CHECKPOINT_EVENTS) {
                checkpoints.push(hasher.digest());
            }
        }
        if !body.is_empty() {
            return Err((
                events.len(),
                StorageError::Corrupt { what: "body", why: format!("{} bytes after the last event", body.len()) },
            ));
        }
        Ok(Self { events, sources, source_of, checkpoints, hash: hasher.digest(), written_by })
    }
}

/// Errors: what is wrong with the packed bytes.
fn unpacked(bytes: &[u8]) -> Result<Vec<u8>, String> {
    let mut unpacked = Vec::new();
    let mut input = GzDecoder::new(bytes).take(UNPACKED_MAX + 1);
    input.read_to_end(&mut unpacked).map_err(|why| format!("it cannot be unpacked: {why}"))?;
    if unpacked.len() as u64 > UNPACKED_MAX {
        return Err("it is longer than 1 GiB; unpack it with gunzip".to_owned());
    }
    Ok(unpacked)
}

/// The error for a trace that cannot be written.
pub(super) fn unwritable(path: &Path, why: &io::Error) -> TraceError {
    TraceError::Unwritable { path: path.display().to_string(), why: why.to_string() }
}
