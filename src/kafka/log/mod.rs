//! The log of a replica: record batches in segments on a disk, two sparse indexes per segment, and the leader-epoch cache.
//!
//! | file | content |
//! |---|---|
//! | `partition_log` | the log itself: append as leader or follower |
//! | `reading` · `flushing` | reading by offset and by timestamp; flushing to disk |
//! | `location` | the folder of a log, and whether folders are flushed |
//! | `fence` | no more writes after a disk failure |
//! | `validator` | the checks of a producer's batch before a leader appends it |
//! | `segment` | one segment: its log file, the positions of its batches, its two indexes |
//! | `index` | the sparse indexes: offset to position, timestamp to offset |
//! | `producers` · `producer_snapshot` | the newest batches of each idempotent producer, and their file (KIP-98) |
//! | `transactions` | markers, and the last stable offset |
//! | `epochs` | the start offsets of leader epochs, and the end offset of one (KIP-279) |
//! | `truncation` | truncating the log, starting anew at another offset |
//! | `start` | advancing the log start offset; deleting the whole log |
//! | `retention` · `removal` | deleting old segments; their files, which are deleted later |
//! | [`cleaner`] | compaction: keeping the newest record of each key |
//! | `recovery` · `scan` | loading a log at a start: what is trusted, truncated, rejected |
//! | [`checkpoint`] | small files that are replaced atomically |
//! | [`dump`] | the content of a disk, file by file, for people |
//!
//! Invariant: the disk has what was appended, byte for byte. Memory has only positions and numbers, which can be rebuilt from the
//! disk. Segments follow each other without a gap; within a segment offsets may be missing.
//!
//! Called by: replica (partitions), raft (the metadata log), broker (checkpoints).
//!
//! Not modelled: the transaction index, which follows from the markers.
//!
//! Tests: situations in `tests/machines/golden/log`, `tests/machines/golden/recovery`, `tests/machines/golden/retention`; laws in
//! `tests/machines/properties/log.rs`, `tests/machines/properties/recovery.rs`, `tests/machines/properties/checkpoint.rs`.

mod aborted;
pub mod checkpoint;
pub mod cleaner;
pub mod dump;
mod epochs;
mod fence;
mod flushing;
mod index;
mod known;
mod location;
mod partition_log;
mod probe;
mod producer_snapshot;
mod producers;
mod reading;
mod recovery;
mod removal;
mod retention;
mod scan;
mod segment;
mod start;
mod transactions;
mod truncation;
mod validator;

pub(crate) use aborted::misreported;
pub use cleaner::{Candidate, CleanerRules, Cleaning, Progress, WhyDropped, why_dropped};
pub use epochs::{EndOffsetFor, EpochCache, EpochEntry, end_offset_for};
pub use known::{Known, LoadError};
pub use location::LogLocation;
pub use partition_log::{Appended, PartitionLog};
pub use retention::RetentionView;
pub use start::finish_deletion;
pub use transactions::TransactionEnd;

/// The old name of [`LogLocation`].
#[deprecated(note = "renamed to `LogLocation`")]
pub type LogPlace = LogLocation;
