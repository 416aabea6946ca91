//! The container format shared by trace files and session files. A file consists of a magic number,
//! a format version, the program version, the body length, the body and a checksum of the body.
//!
//! Invariant: the body of a file is not used until its checksum has been verified.

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, SeekFrom, Write as _};

use tribunal_files::PendingFile;
use xxhash_rust::xxh64::{Xxh64, xxh64};

use tribunal_model::event::canonical::{Field as _, take_bytes};

/// The length of the checksum that follows the body.
pub const CHECKSUM_BYTES: usize = 8;

/// The magic number and format version at the start of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kind {
    pub magic: &'static [u8; 8],
    pub format: u32,
}

/// The reason why a file's body cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ContainerError {
    /// The magic number does not match.
    OtherKind,
    OtherFormat {
        format: u32,
        written_by: String,
    },
    /// The file is too short. Both lengths are in bytes.
    Truncated {
        has: u64,
        wants: u64,
    },
    Damaged(String),
}

/// A file that is being written.
pub struct ContainerWriter {
    out: BufWriter<File>,
    pending: PendingFile,
    length_position: u64,
    length: u64,
    checksum: Xxh64,
}

impl ContainerWriter {
    /// Writes the header. The file gets its name only if [`ContainerWriter::finish`] is called.
    pub fn new(pending: PendingFile, kind: Kind, written_by: &str) -> io::Result<Self> {
        let mut header = kind.magic.to_vec();
        kind.format.put(&mut header);
        written_by.to_owned().put(&mut header);
        let mut out = BufWriter::with_capacity(1 << 18, pending.file().try_clone()?);
        out.write_all(&header)?;
        out.write_all(&0_u64.to_le_bytes())?;
        let length_position = header.len() as u64;
        Ok(Self { out, pending, length_position, length: 0, checksum: Xxh64::new(0) })
    }

    /// Appends bytes to the body.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.length += bytes.len() as u64;
        self.checksum.update(bytes);
        self.out.write_all(bytes)
    }

    /// Returns the number of body bytes written so far.
    #[must_use]
    pub fn length(&self) -> u64 {
        self.length
    }

    /// Completes the file and renames it to its final name.
    pub fn finish(mut self) -> io::Result<()> {
        self.out.write_all(&self.checksum.digest().to_le_bytes())?;
        self.out.seek(SeekFrom::Start(self.length_position))?;
        self.out.write_all(&self.length.to_le_bytes())?;
        self.out.flush()?;
        self.pending.finish()
    }
}

/// Returns a file's body, together with the program version that wrote the file. Returns an error
/// if the file is truncated, damaged or of a different kind or format.
pub fn body(bytes: &[u8], kind: Kind) -> Result<(String, &[u8]), ContainerError> {
    let mut input = bytes;
    if take_bytes(&mut input, kind.magic.len()).ok() != Some(kind.magic) {
        return Err(ContainerError::OtherKind);
    }
    let actual_len = bytes.len() as u64;
    let too_short = || ContainerError::Truncated { has: actual_len, wants: actual_len + 1 };
    let format = u32::take(&mut input).map_err(|_| too_short())?;
    let written_by = String::take(&mut input).map_err(|_| too_short())?;
    // Check the format version first, because another format may have a different header.
    if format != kind.format {
        return Err(ContainerError::OtherFormat { format, written_by });
    }
    let length = u64::take(&mut input).map_err(|_| too_short())?;
    let expected_len = (actual_len - input.len() as u64)
        .saturating_add(length)
        .saturating_add(CHECKSUM_BYTES as u64);
    if actual_len < expected_len {
        return Err(ContainerError::Truncated { has: actual_len, wants: expected_len });
    }
    if actual_len > expected_len {
        return Err(ContainerError::Damaged(format!(
            "{} unexpected bytes after the checksum",
            actual_len - expected_len
        )));
    }
    let body = usize::try_from(length)
        .ok()
        .and_then(|length| take_bytes(&mut input, length).ok())
        .ok_or_else(too_short)?;
    let checksum = u64::take(&mut input).map_err(|_| too_short())?;
    if xxh64(body, 0) != checksum {
        return Err(ContainerError::Damaged("the checksum does not match".to_owned()));
    }
    Ok((written_by, body))
}
