//! Divides a producer's wait into the parts that the state machines report.
//!
//! The run is replayed up to the end of the last wait, and asked for its reasons on the way.
//!
//! Invariant: the parts add up to the wait. If the replay has other events than the run, no wait
//! gets any part.
//!
//! Tests: `tests/runs/diagnosis/recorded_waits.rs`.

use std::cmp::Reverse;

use tribunal_model::internal::{Wait, WaitAnnotation, WaitReason};
use tribunal_sim::internal::write_wait;

use super::Incident;
use super::run::Run;
use super::waits::Period;
use crate::error::ErrorCode;
use crate::event::event_at;
use crate::ids::{ProcessId, TopicPartition};
use crate::sim::world::World;
use crate::sorted::StableSort;
use crate::time::{Duration, Instant};

/// The longest time between two reports, apart from those after the producer's own turns.
const INTERVAL: Duration = Duration::from_millis(1);

/// A wait of a producer's records for one partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct StalledWrite {
    pub producer: ProcessId,
    pub partition: TopicPartition,
}

/// The time that a wait spent with one reason.
#[derive(Clone, Debug)]
pub(super) struct Part {
    /// The producer's own reason, or `None` if it reported none.
    pub reason: Option<WaitReason>,
    pub length: Duration,
    /// The number of attempts that ended with `request.timeout.ms` after this reason.
    pub timeouts: u32,
    /// The waits of the other processes during this part, with the longest first.
    pub origins: Vec<Origin>,
}

#[derive(Clone, Debug)]
pub(super) struct Origin {
    pub chain: Vec<Wait>,
    pub first_seen: Instant,
    pub length: Duration,
}

struct Recording {
    write: StalledWrite,
    period: Period,
    annotations: Vec<WaitAnnotation>,
}

/// Returns the parts of each incident that is a stalled write, with the incident's index.
pub(super) fn parts(run: &Run<'_>, seed: u64, incidents: &[Incident]) -> Vec<(usize, Vec<Part>)> {
    let stalls = incidents.iter().enumerate().filter_map(|(index, incident)| {
        let (write, period) = (incident.stalled_write?, incident.period);
        Some((index, Recording { write, period, annotations: Vec::new() }))
    });
    let (indexes, mut recordings): (Vec<usize>, Vec<Recording>) = stalls.unzip();
    if recordings.is_empty() || !replay(run, seed, &mut recordings) {
        return Vec::new();
    }
    indexes.into_iter().zip(recordings.iter().map(Recording::parts)).collect()
}

/// Fills the recordings, and returns whether the replay had the events of the run.
fn replay(run: &Run<'_>, seed: u64, recordings: &mut [Recording]) -> bool {
    let end = recordings.iter().map(|it| it.period.to).max().unwrap_or_default();
    let mut world = World::new(run.scenario, seed, &[], true);
    let (mut is_same, mut due) = (true, Instant::ZERO);
    while is_same && let Some(mut turn) = world.begin_by(end) {
        let process = turn.process();
        world.step(&mut turn);
        world.end(turn);
        world.drain(&mut |event, _| {
            let original = event_at(run.events, event.step).filter(|_| event.at > Instant::ZERO);
            is_same &= original.is_none_or(|it| it.at == event.at && it.fact == event.fact);
        });
        let now = world.now();
        let is_due = now >= due;
        if is_due {
            due = now.plus(INTERVAL);
        }
        for Recording { write, period, annotations } in recordings.iter_mut() {
            if (period.from..=period.to).contains(&now) && (is_due || process == write.producer) {
                let new = write_wait(&world, write.producer, write.partition);
                let is_known =
                    |it: &WaitAnnotation| it.chain == new.chain && it.failures == new.failures;
                if !annotations.last().is_some_and(is_known) {
                    annotations.push(new);
                }
            }
        }
    }
    // The replay has no recovery phase, so nothing is known after the scripted part.
    for Recording { period, annotations, .. } in recordings {
        let at = world.now().clamp(period.from, period.to);
        annotations.push(WaitAnnotation { at, chain: Vec::new(), failures: None });
    }
    is_same
}

impl Recording {
    /// Returns the parts, with the longest first.
    fn parts(&self) -> Vec<Part> {
        let mut parts = Vec::<Part>::new();
        let unknown = WaitAnnotation { at: self.period.from, chain: Vec::new(), failures: None };
        let starts = std::iter::once(&unknown).chain(&self.annotations);
        for (start, next) in starts.zip(self.annotations.iter().map(Some).chain([None])) {
            let length = next.map_or(self.period.to, |next| next.at).since(start.at);
            let reason = start.chain.first().map(|(_, reason)| *reason);
            let new = || Part { reason, length: Duration::ZERO, timeouts: 0, origins: Vec::new() };
            let part = find_or_push(&mut parts, |it| it.reason == reason, new);
            part.length = part.length.plus(length);
            let failure = next.and_then(|it| it.failures).filter(|it| Some(*it) != start.failures);
            part.timeouts += u32::from(matches!(failure, Some((_, ErrorCode::RequestTimedOut))));
            if let Some(chain) = start.chain.get(1..).filter(|chain| !chain.is_empty()) {
                let (first_seen, empty) = (start.at, Duration::ZERO);
                let new = || Origin { chain: chain.to_vec(), first_seen, length: empty };
                let origin = find_or_push(&mut part.origins, |it| it.chain == chain, new);
                origin.length = origin.length.plus(length);
            }
        }
        parts.retain(|part| part.length > Duration::ZERO);
        parts.stable_sort_by_key(|part| Reverse(part.length));
        for part in &mut parts {
            part.origins.stable_sort_by_key(|origin| Reverse(origin.length));
        }
        parts
    }
}

fn find_or_push<T>(
    list: &mut Vec<T>,
    is_wanted: impl Fn(&T) -> bool,
    new: impl FnOnce() -> T,
) -> &mut T {
    let index = list.iter().position(is_wanted).unwrap_or_else(|| {
        list.push(new());
        list.len() - 1
    });
    list.get_mut(index).expect("the item was found or added")
}
