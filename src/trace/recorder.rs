//! The recorder, which computes a rolling hash of all events in a run and optionally retains the
//! events.
//!
//! Invariant: the hash is the xxh64 of the canonical encoding of all events, in order. The hash
//! does not depend on source locations, event texts or the build, so two runs are identical exactly
//! when their hashes are equal.
//!
//! The hash ends at the first `RunEnded`, so it does not depend on whether a trace includes the
//! recovery phase.
//!
//! The recorder handles every event, so its performance affects every run.

use std::panic::Location;
use tribunal_model::sorted::SortedMap;

use xxhash_rust::xxh64::Xxh64;

use super::trace::{Source, Trace, is_run_end};
use tribunal_model::event::{Event, Fact, WorldFact};
use tribunal_model::internal::source_path;

/// The number of events between two hash checkpoints. The checkpoints make it possible to compare
/// runs without retaining their events.
pub const CHECKPOINT_EVENTS: u64 = 1_000;

/// The approximate number of encoded bytes to hash in one chunk.
const HASH_CHUNK_BYTES: usize = 4_096;

#[derive(Clone)]
pub struct Recorder {
    hasher: Xxh64,
    pending: Vec<u8>,
    count: u64,
    has_ended: bool,
    checkpoints: Vec<u64>,
    retained: Option<RetainedEvents>,
}

#[derive(Clone, Default)]
struct RetainedEvents {
    events: Vec<Event>,
    lines: Vec<&'static Location<'static>>,
}

impl Recorder {
    /// Creates a recorder, which retains the events if `keep` is true.
    #[must_use]
    pub fn new(keep: bool) -> Self {
        Self {
            hasher: Xxh64::new(0),
            pending: Vec::with_capacity(2 * HASH_CHUNK_BYTES),
            count: 0,
            has_ended: false,
            checkpoints: Vec::new(),
            retained: keep.then(RetainedEvents::default),
        }
    }

    /// Stores the next event and the source location that emitted it.
    pub fn observe(&mut self, event: &Event, line: &'static Location<'static>) {
        assert_eq!(
            u64::from(event.step.0),
            self.count,
            "trace steps must be consecutive, starting at 0"
        );
        if !self.has_ended && is_hashed(event) {
            event.put(&mut self.pending);
            self.has_ended = is_run_end(event);
        }
        self.count += 1;
        // Hashing many events in one call is faster and produces the same hash.
        if self.pending.len() >= HASH_CHUNK_BYTES {
            self.hash_pending();
        }
        // Hash any pending events first so that the checkpoint includes them.
        if self.count.is_multiple_of(CHECKPOINT_EVENTS) {
            self.hash_pending();
            self.checkpoints.push(self.hasher.digest());
        }
        if let Some(retained) = &mut self.retained {
            retained.events.push(event.clone());
            retained.lines.push(line);
        }
    }

    /// Returns the hash of all events so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        let mut hasher = self.hasher.clone();
        hasher.update(&self.pending);
        hasher.digest()
    }

    /// Returns the hash checkpoints, which are taken every [`CHECKPOINT_EVENTS`] events.
    #[must_use]
    pub fn checkpoints(&self) -> &[u64] {
        &self.checkpoints
    }

    #[must_use]
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the events so far, or an empty slice if the recorder does not retain events.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        self.retained.as_ref().map_or(&[], |retained| &retained.events)
    }

    /// Returns the recorded trace. The trace has no events if the recorder did not retain them.
    #[must_use]
    pub fn into_trace(self) -> Trace {
        let hash = self.hash();
        let retained = self.retained.unwrap_or_default();
        let (sources, source_indexes) = source_table(&retained.lines);
        Trace {
            events: retained.events,
            sources,
            source_of: source_indexes,
            checkpoints: self.checkpoints,
            hash,
            written_by: super::revision::writer(),
        }
    }

    fn hash_pending(&mut self) {
        self.hasher.update(&self.pending);
        self.pending.clear();
    }
}

/// The first event repeats the scenario's text and the program's version. The hash omits it, so that
/// editing a description does not change the hash.
pub(crate) fn is_hashed(event: &Event) -> bool {
    !matches!(event.fact, Fact::World(WorldFact::RunStarted { .. }))
}

/// Returns the distinct source locations in order of first use, and each event's index into that
/// list.
///
/// One source line can have several `Location` values in a program, so locations are compared by
/// file name and line number. Caching the result by `Location` address avoids millions of file name
/// comparisons.
fn source_table(lines: &[&'static Location<'static>]) -> (Vec<Source>, Vec<u16>) {
    let mut sources: Vec<Source> = Vec::new();
    let mut by_address: SortedMap<usize, u16> = SortedMap::new();
    let mut source_indexes = Vec::with_capacity(lines.len());
    for line in lines {
        let index = *by_address.entry(std::ptr::from_ref(*line).addr()).or_insert_with(|| {
            let source = Source { file: source_path(line), line: line.line() };
            let existing = sources.iter().position(|other| *other == source);
            let index = existing.unwrap_or_else(|| {
                sources.push(source);
                sources.len() - 1
            });
            u16::try_from(index).unwrap_or(u16::MAX)
        });
        source_indexes.push(index);
    }
    (sources, source_indexes)
}
