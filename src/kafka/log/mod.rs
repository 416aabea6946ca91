//! The on-disk log of one partition replica.
//!
//! A log is a sequence of record batches, in which every record has a unique, increasing offset.
//! The leader validates each batch from a producer, assigns offsets, writes its leader epoch into
//! the batch and appends it. A follower appends the batches that it fetches without changing them.
//! If a follower's log has diverged from the leader's log, the follower uses the leader epoch cache
//! to find the divergence point and truncates its log there.
//!
//! The batches are stored in segment files, each named after its base offset. Only the last
//! segment, called the active segment, accepts appends. When the active segment becomes too large
//! or too old, the log rolls: it closes that segment and creates a new one. Each segment has two
//! sparse indexes, for lookups by offset and by timestamp. Retention deletes whole segments from
//! the start of the log, and compaction removes records that a later record with the same key has
//! superseded.
//!
//! An append does not flush data to disk, so a power failure can lose the end of a log. The
//! recovery point is the offset below which all data has been flushed. After an unclean shutdown,
//! the broker verifies the segments from the recovery point onward and truncates the log at the
//! first invalid batch.
//!
//! The log also tracks the recent batches and the open transaction of each producer. The leader
//! uses this producer state to detect duplicates and to compute the last stable offset. The
//! metadata log in the `raft` module uses the same implementation.
//!
//! Invariant: the disk contains exactly the bytes that were appended. The in-memory state consists
//! only of batch positions and other metadata that can be rebuilt from the files. There are no gaps
//! between segments, but offsets may be missing within a segment.
//!
//! Not modeled: the transaction index, because its content can be derived from the transaction
//! markers.
//!
//! | file | content |
//! |---|---|
//! | `partition_log` | the log type, and appending as a leader or follower |
//! | `reading` · `flushing` | reading by offset and by timestamp; flushing to disk |
//! | `location` | the partition directory, and directory flushes |
//! | `fence` | rejecting writes after a disk failure |
//! | `invariants` | assertions about the offsets, segments and epochs of a log |
//! | `validator` | validating a producer's batch before the leader appends it |
//! | `segment` | one segment with its log file, batch positions and two indexes |
//! | `index` | the sparse offset index and time index |
//! | `producers` · `producer_snapshot` | the latest batches of each idempotent producer, and their snapshot file (KIP-98) |
//! | `transactions` | transaction markers and the last stable offset |
//! | `epochs` | the start and end offsets of leader epochs (KIP-279) |
//! | `truncation` | truncating the log, or resetting it to a new offset |
//! | `start` | advancing the log start offset; deleting the whole log |
//! | `retention` · `removal` | removing old segments; deleting their files after a delay |
//! | [`cleaner`] | log compaction |
//! | `recovery` · `scan` | loading, verifying and repairing a log at startup |
//! | [`checkpoint`] | small files that are replaced atomically |
//! | [`dump`] | decoding the files on a disk for display |
//!
//! Tests: golden scripts in `tests/machines/golden/log`, `tests/machines/golden/recovery`,
//! `tests/machines/golden/retention`; property tests in `tests/machines/properties/log.rs`,
//! `tests/machines/properties/recovery.rs`, `tests/machines/properties/checkpoint.rs`.

mod aborted;
pub mod checkpoint;
pub mod cleaner;
pub mod dump;
mod epochs;
mod fence;
mod flushing;
mod index;
mod invariants;
mod load_types;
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

pub(crate) use aborted::find_misreported_batch;
pub use cleaner::{Candidate, CleanerRules, Cleaning, Progress, WhyDropped, why_dropped};
pub use epochs::{EndOffsetFor, EpochCache, EpochEntry, end_offset_for};
pub use load_types::{LoadError, LoadState};
pub use location::LogLocation;
pub use partition_log::{Appended, PartitionLog};
pub use retention::RetentionView;
pub use start::finish_deletion;
pub use transactions::TransactionEnd;
