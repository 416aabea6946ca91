//! Log compaction: keeps the newest record of each key. Offsets never change.
//!
//! ```text
//!   clean (below first_dirty)   │ dirty, cleanable       │ not yet: young, uncommitted │ active segment
//!   one record of each key      │ read into the map      │                             │ never touched
//! ```
//!
//! | file | content |
//! |---|---|
//! | `candidate` | whether a log should be cleaned, and which part |
//! | `map` | the newest offset of each key in the dirty part |
//! | `group` | which segments are cleaned into one |
//! | [`job`] | one cleaning in steps: first the map, then one run of segments per step |
//! | `run` | which records and batches are kept |
//! | `swap` | replacing the old segments by the new one, so that a crash leaves one or the other |
//!
//! Invariant: a consumer that reads from any offset to the end sees the same latest value of each key as before. Segments still
//! follow each other without a gap, because the last batch of each is kept, if only as a header.
//!
//! Source: Kafka's `LogCleaner`, `Cleaner`, `LogCleanerManager`; KIP-58 (min lag), KIP-354 (max lag), KIP-534 (delete horizon).
//!
//! Called by: `broker/cleaner`, step by step, on each replica by itself; recovery, which completes the swaps that a crash
//! interrupted.
//!
//! Kafka differs: a run is one step of a thread there, too, while other threads work; and only the last batch of a whole cleaning
//! is kept as a header, so that a lost end of a segment looks like a cleaned one.
//!
//! Not modelled: several cleaner threads, throttling; a producer never expires.
//!
//! Tests: situations in `tests/machines/golden/cleaner`, `tests/machines/log_keeping.rs`; laws in
//! `tests/machines/properties/cleaner.rs`; against Apache Kafka in `tests/machines/cleaning_vectors.rs`.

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

/// The configuration of a broker's cleaner.
#[derive(Clone, Copy, Debug)]
pub struct CleanerRules {
    /// How many keys its map can hold: `log.cleaner.dedupe.buffer.size` times `log.cleaner.io.buffer.load.factor`, at 24 bytes
    /// per key.
    pub map_keys: u64,
    /// The size of its write buffer (`log.cleaner.io.buffer.size`).
    pub buffer_bytes: u64,
    /// Variant `cleaner-partial-map`.
    pub partial_map: Switch,
    /// Variant `cleaner-keeps-horizons`.
    pub keeps_horizons: Switch,
    /// Variant `cleaner-keeps-epochs`.
    pub keeps_epochs: Switch,
    /// Variant `tombstone-clock`.
    pub tombstone_clock: TombstoneClock,
    /// Which records it drops: [`why_dropped`], except in an experiment.
    pub why_dropped: WhyDropped,
}
