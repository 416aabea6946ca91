//! The two error types: [`ErrorCode`] for protocol responses, and [`StorageError`] for errors
//! within a process. Bugs in Tribunal itself are caught by assertions rather than reported as error
//! values.

use thiserror::Error;

mod table;

pub use table::ErrorCode;

impl ErrorCode {
    /// Returns Kafka's numeric code for the error.
    #[must_use]
    pub fn number(self) -> i16 {
        self as i16
    }

    /// Returns the error with the given numeric code, or `None` if the code is not modeled.
    #[must_use]
    pub fn from_number(number: i16) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.number() == number)
    }
}

/// An error from a disk operation or a decoder.
///
/// The message texts are stored in events, so changing a message changes the trace hash of each run
/// that reports it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StorageError {
    /// The file does not exist.
    #[error("no such file: {0}")]
    NoSuchFile(String),
    /// A read extended past the end of the file.
    #[error("read past the end of {file}: requested {wanted} bytes at position {at}")]
    ShortRead {
        /// The path of the file.
        file: String,
        /// The position at which the read started.
        at: u64,
        /// The number of bytes requested.
        wanted: u64,
    },
    /// The device reported an I/O error.
    #[error("I/O error on {0}")]
    Io(String),
    /// The disk is full.
    #[error("no space left on device")]
    DiskFull,
    /// The log rejects all writes because an earlier write failed.
    #[error("the log of {0} is fenced because an earlier write failed")]
    Fenced(String),
    /// The data is corrupt.
    #[error("corrupt {what}: {why}")]
    Corrupt {
        /// The structure that was being decoded.
        what: &'static str,
        /// A description of the corruption.
        why: String,
    },
    /// The data ended in the middle of the named structure.
    #[error("truncated {0}")]
    Truncated(&'static str),
}
