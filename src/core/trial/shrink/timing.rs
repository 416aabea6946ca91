//! The passes that make a scenario short and its times round.

use super::edits::records::{self, Values};
use super::edits::timeline::{self};
use super::passes::ScenarioReducer;
use crate::config::Profile;
use crate::scenario::{Scenario, ScenarioFile};
use crate::time::{Duration, Instant};

/// The lengths in milliseconds to which a gap is shortened.
const ROUND_LENGTHS: [u64; 20] = [
    100, 200, 500, 1_000, 2_000, 5_000, 10_000, 15_000, 20_000, 30_000, 60_000, 120_000, 300_000,
    600_000, 1_800_000, 3_600_000, 7_200_000, 21_600_000, 43_200_000, 86_400_000,
];
/// The units in milliseconds to which a gap is rounded if it cannot be shortened.
const ROUNDING_UNITS: [u64; 6] = [3_600_000, 60_000, 1_000, 100, 10, 1];
/// The number of points up to which every gap is edited. Beyond it, only the long gaps are.
const POINTS_MAX: usize = 16;

/// The times in which a scenario is naturally written.
#[derive(Clone, Copy)]
pub(super) struct Pace {
    /// The usual gap between two points.
    unit: Duration,
    /// The time by which the cluster has started and its consumer groups have formed.
    ready: Duration,
    /// The time that the run must continue after its last point.
    tail: Duration,
}

impl Pace {
    /// Without a recovery phase, a test could fail only because its run ends before the clients have
    /// caught up. Such a run keeps the time that it had after its last fault.
    pub fn new(scenario: &Scenario, has_recovery_phase: bool) -> Self {
        let (unit, ready) = match scenario.profile {
            Profile::Kafka => (Duration::from_secs(1), Duration::from_secs(5)),
            Profile::Fast => (Duration::from_millis(100), Duration::from_secs(1)),
        };
        let ends = scenario
            .faults
            .iter()
            .filter_map(|fault| Some(fault.when.time()?.plus(fault.lasts.unwrap_or_default())));
        let quiet = Instant(scenario.duration.0).since(ends.max().unwrap_or_default());
        let tail = if has_recovery_phase { unit } else { quiet.max(unit) };
        Self { unit, ready, tail }
    }

    /// Returns a round time soon after the last event that explains the harm.
    fn after_harm(self, reducer: &ScenarioReducer<'_>) -> Option<Duration> {
        let last = reducer.evidence.run.explanation.times.last()?;
        Some(Duration((last.0 + 1).next_multiple_of(self.unit.0)))
    }

    /// Returns the scenario without what follows the harm, if that scenario is shorter.
    pub fn until_harm(self, reducer: &ScenarioReducer<'_>) -> Option<ScenarioFile> {
        let cut = self.after_harm(reducer)?;
        let is_shorter = cut.plus(self.tail) < reducer.best.duration.0;
        is_shorter.then(|| timeline::ending_at(&reducer.best, cut, self.tail))
    }

    /// Extends a run whose harm only the recovery phase shows. If the harm needs the records that the
    /// phase sends, the scenario sends them itself.
    pub fn include_harm(self, reducer: &mut ScenarioReducer<'_>) {
        let explanation = reducer.evidence.run.explanation.clone();
        let Some(end) = self.after_harm(reducer).filter(|_| explanation.needs_recovery) else {
            return;
        };
        let Some(scenario) = reducer.criterion.scenario(&reducer.best) else { return };
        let recovery = Instant(scenario.duration.0)..Instant(end.0);
        let probes =
            Vec::from_iter(explanation.sends.iter().filter(|send| recovery.contains(&send.at)));
        let duration = end.max(scenario.duration).plus(self.unit).into();
        let longer = ScenarioFile { duration, ..reducer.best.clone() };
        let with_probes = records::listed(&longer, &scenario, &probes, Values::Short);
        for candidate in [longer].into_iter().chain(with_probes) {
            let before = reducer.snapshot();
            if reducer.accept_first([candidate]).is_some() {
                if !reducer.evidence.run.explanation.needs_recovery {
                    return;
                }
                reducer.restore(before);
            }
        }
    }

    /// Gives each gap between two points the shortest round length that the failure allows.
    pub fn round_times(self, reducer: &mut ScenarioReducer<'_>) {
        reducer.accept_first(self.until_harm(reducer));
        let keys = reducer.best.clone();
        let count = timeline::points(&keys).len();
        if count > POINTS_MAX {
            let units = [100, 10, 1].map(Duration::from_millis);
            reducer.accept_first(units.map(|unit| timeline::with_round_points(&keys, unit)));
        } else {
            reducer.accept_first([timeline::with_round_gaps(&keys, self.unit)]);
        }
        for index in 0..count {
            let points = timeline::points(&reducer.best);
            let Some(&point) = points.get(index) else { break };
            let previous = index.checked_sub(1).and_then(|before| points.get(before).copied());
            let shortest = match previous {
                None => self.ready,
                Some(_) if index + 1 == points.len() => self.tail,
                Some(_) => self.unit,
            };
            let gap = Gap { start: previous.unwrap_or_default(), end: point };
            if count <= POINTS_MAX || gap.length() > shortest.plus(shortest) {
                gap.shorten(reducer, shortest);
            }
        }
        self.align_first_fault(reducer);
    }

    /// Moves everything a little later, so that a record which must be sent just before a fault has
    /// the odd time, rather than the fault and all that follows it.
    fn align_first_fault(self, reducer: &mut ScenarioReducer<'_>) {
        let keys = &reducer.best;
        let fault = timeline::fault_starts(keys).into_iter().min();
        if let Some((fault, &first)) = fault.zip(timeline::points(keys).first()) {
            let distance = Duration(fault.0.next_multiple_of(self.unit.0) - fault.0);
            reducer.accept_first([timeline::with_point(keys, first, first.plus(distance))]);
        }
    }
}

/// The time between two consecutive points.
#[derive(Clone, Copy)]
struct Gap {
    start: Duration,
    end: Duration,
}

impl Gap {
    fn length(self) -> Duration {
        Duration(self.end.0 - self.start.0)
    }

    fn shorten(self, reducer: &mut ScenarioReducer<'_>, shortest: Duration) {
        let keys = reducer.best.clone();
        let resized =
            |length: Duration| timeline::with_point(&keys, self.end, self.start.plus(length));
        if self.length() == shortest || reducer.accept_first([resized(shortest)]).is_some() {
            return;
        }
        // A failure that survives one length usually survives every longer one.
        let lengths = ROUND_LENGTHS.map(Duration::from_millis).into_iter();
        let mut lengths =
            Vec::from_iter(lengths.filter(|length| shortest < *length && *length < self.length()));
        let mut is_shortened = false;
        while let Some(&middle) = lengths.get(lengths.len() / 2) {
            let is_accepted = reducer.accept_first([resized(middle)]).is_some();
            lengths.retain(|length| if is_accepted { *length < middle } else { *length > middle });
            is_shortened |= is_accepted;
        }
        if !is_shortened {
            reducer.accept_first(self.rounded_lengths().into_iter().map(resized));
        }
    }

    /// Returns the neighboring multiples of each unit that is coarser than the length's own.
    fn rounded_lengths(self) -> Vec<Duration> {
        let length = self.length().0;
        let units = ROUNDING_UNITS.map(|millis| Duration::from_millis(millis).0).into_iter();
        let units = units.filter(|unit| *unit <= (length / 2).max(1_000));
        let mut lengths = Vec::new();
        for unit in units.take_while(|unit| !length.is_multiple_of(*unit)) {
            lengths.extend([length / unit * unit, length.next_multiple_of(unit)]);
        }
        lengths.into_iter().filter(|length| *length > 0).map(Duration).collect()
    }
}
