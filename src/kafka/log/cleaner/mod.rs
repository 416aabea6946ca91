//! Log compaction, which retains the latest record for each key and removes the older records.
//!
//! A compacted log has a clean part, which has already been compacted, followed by a dirty part.
//! When enough of the log is dirty, the cleaner reads the dirty part and builds a map from each key
//! to its latest offset. The cleaner then copies the segments, omits every record that a later
//! record has superseded, and swaps the copies into the log. Compaction never changes a record's
//! offset, so it leaves gaps between offsets.
//!
//! ```text
//!   clean (below first_dirty)   │ dirty, cleanable       │ too recent or uncommitted   │ active segment
//!   one record per key          │ read into the map      │ cleaned later               │ never cleaned
//! ```
//!
//! A record with a null value is a tombstone, which deletes its key. The cleaner retains a
//! tombstone for `delete.retention.ms` after first cleaning it, so that consumers have time to see
//! the deletion. The end of that period is called the delete horizon.
//!
//! Each broker cleans its replicas independently, one step at a time (`broker/cleaner`). If a crash
//! interrupts a swap, log recovery completes the swap.
//!
//! Invariant: a consumer that reads from any offset to the end of the log sees the same latest
//! value for each key as it would have seen before compaction. There are no gaps between segments,
//! because the cleaner retains at least the header of each segment's last batch.
//!
//! Source: Kafka's `LogCleaner`, `Cleaner`, `LogCleanerManager`; KIP-58 (minimum lag), KIP-354
//! (maximum lag), KIP-534 (delete horizon).
//!
//! Kafka differs: Kafka also cleans one group of segments at a time, but on a thread that runs
//! concurrently with other work. Kafka retains an empty batch header only at the end of a whole
//! cleaning pass, not at the end of each segment. Kafka therefore cannot distinguish a cleaned
//! segment from a segment that has lost its last batches.
//!
//! Not modeled: multiple cleaner threads, throttling and producer expiration.
//!
//! | file | content |
//! |---|---|
//! | `candidate` | choosing whether to clean a log, and which range |
//! | `map` | the latest offset of each key in the dirty part |
//! | `group` | grouping adjacent segments that are merged into one segment |
//! | [`job`] | the steps of a cleaning pass: building the offset map, then cleaning one segment group per step |
//! | `run` | choosing the records and batches to retain |
//! | `swap` | recovering from a crash during a segment swap |
//!
//! Tests: golden scripts in `tests/machines/golden/cleaner`, `tests/machines/log_cleanup.rs`;
//! property tests in `tests/machines/properties/cleaner.rs`; comparisons with Apache Kafka in
//! `tests/machines/cleaning_vectors.rs`.

mod candidate;
mod group;
mod job;
mod map;
mod run;
mod swap;

use tribunal_model::config::{Switch, TombstoneClock};

pub use candidate::Candidate;
pub use job::{Cleaning, Progress};
pub use run::{WhyDropped, why_dropped};

pub(super) use swap::finish_swaps;

/// The configuration of a broker's log cleaner.
#[derive(Clone, Copy, Debug)]
pub struct CleanerRules {
    /// The number of keys that the offset map can hold: `log.cleaner.dedupe.buffer.size` times
    /// `log.cleaner.io.buffer.load.factor`, divided by 24 bytes per key.
    pub map_keys: u64,
    /// The size of the cleaner's write buffer in bytes (`log.cleaner.io.buffer.size`).
    pub buffer_bytes: u64,
    /// The `cleaner-partial-map` variant.
    pub partial_map: Switch,
    /// The `cleaner-keeps-horizons` variant.
    pub keeps_horizons: Switch,
    /// The `cleaner-keeps-epochs` variant.
    pub keeps_epochs: Switch,
    /// The `tombstone-clock` variant.
    pub tombstone_clock: TombstoneClock,
    /// The function that decides which records to remove. The default is [`why_dropped`], but an
    /// experiment can supply a different function.
    pub why_dropped: WhyDropped,
}
