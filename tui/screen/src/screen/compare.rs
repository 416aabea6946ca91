//! Aligns two runs on one timeline by pairing each visible step with its counterpart in the other
//! run.
//!
//! Invariant: the rows are sorted by time, and the steps of each run keep their original order.

use tribunal_core::event::{Event, Fact, ReplicaFact, WorldFact};
use tribunal_core::ids::Step;
use tribunal_core::sorted::{SortedSet, StableSort};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::fold::Part;
use tribunal_core::trace::narration::label;

use super::{Model, Recording};

/// A step matches an equivalent step in the other run if their times differ by at most `1 / SHIFT`
/// of the run's duration. The tolerance is needed because changing a setting or a fault delays
/// later events by a few milliseconds.
const TOLERANCE_DIVISOR: u64 = 100;

/// A step that occurs in one run, or a pair of matching steps from both runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ComparedRow {
    pub at: Instant,
    /// The step in the original run and the step in the changed run.
    pub steps: [Option<Step>; 2],
}

impl ComparedRow {
    #[must_use]
    pub fn is_in_both(&self) -> bool {
        self.steps.iter().all(Option::is_some)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunComparison {
    pub rows: Vec<ComparedRow>,
    /// The index of the first row that occurs in only one run, or the index of the last row if
    /// every row occurs in both runs.
    pub first: usize,
}

impl RunComparison {
    /// Returns whether the runs differ in any visible step. Runs with no visible difference can
    /// still differ in routine events and timing.
    #[must_use]
    pub fn has_difference(&self) -> bool {
        self.rows.get(self.first).is_some_and(|row| !row.is_in_both())
    }

    /// Compares the original run with the changed run.
    #[must_use]
    pub fn new(original: &Recording, changed: &Recording) -> Self {
        let tolerance = Duration(original.end().max(changed.end()).0 / TOLERANCE_DIVISOR);
        let mut rows = Vec::new();
        let mut matched = SortedSet::new();
        for step in visible_steps(original) {
            let Some(event) = original.trace.event(step) else { continue };
            let other = counterpart((original, event), changed, tolerance, &matched);
            matched.extend(other);
            rows.push(ComparedRow { at: event.at, steps: [Some(step), other] });
        }
        let matched_before = matched;
        let mut matched: SortedSet<Step> = rows.iter().filter_map(|row| row.steps[0]).collect();
        for step in visible_steps(changed).filter(|step| !matched_before.contains(step)) {
            let Some(event) = changed.trace.event(step) else { continue };
            let other = counterpart((changed, event), original, tolerance, &matched);
            matched.extend(other);
            rows.push(ComparedRow { at: event.at, steps: [other, Some(step)] });
        }
        rows.stable_sort_by_key(|row| (row.at, row.steps));
        let first =
            rows.iter().position(|row| !row.is_in_both()).unwrap_or(rows.len().saturating_sub(1));
        Self { rows, first }
    }
}

/// Returns the steps that are visible by default. See [`Recording::parts`].
fn visible_steps(recording: &Recording) -> impl Iterator<Item = Step> {
    let visible = recording
        .parts
        .iter()
        .filter_map(|part| if let Part::Shown(step) = part { Some(*step) } else { None });
    // Skip `ProduceCommitted`, which occurs only with `acks=all` and would be the first difference
    // whenever `acks` is changed.
    let is_match =
        |event: &Event| !matches!(event.fact, Fact::Replica(ReplicaFact::ProduceCommitted { .. }));
    visible.filter(move |step| recording.trace.event(*step).is_some_and(is_match))
}

/// Returns the closest step in the other run that has the same text and is not in `matched`.
fn counterpart(
    (recording, event): (&Recording, &Event),
    other: &Recording,
    tolerance: Duration,
    matched: &SortedSet<Step>,
) -> Option<Step> {
    let time = |step: Step| other.trace.event(step).map_or(Instant::ZERO, |event| event.at);
    let distance = |step: Step| time(step).0.abs_diff(event.at.0);
    let key_events = &other.beats;
    let near =
        key_events.partition_point(|key_event| time(*key_event).0 + tolerance.0 < event.at.0);
    let text = normalized_text(recording, event);
    let is_same = |step: &Step| {
        let Some(found) = other.trace.event(*step).filter(|_| !matched.contains(step)) else {
            return false;
        };
        // Compare the cheap fields first, because formatting the text is slow.
        (found.process, found.fact.tag()) == (event.process, event.fact.tag())
            && normalized_text(other, found) == text
    };
    let candidates = key_events
        .get(near..)
        .unwrap_or(&[])
        .iter()
        .copied()
        .take_while(|key_event| time(*key_event).0 <= event.at.0 + tolerance.0);
    candidates.filter(is_same).min_by_key(|step| distance(*step))
}

/// Returns the text of an event without incidental details, such as the `acks` setting of a send or
/// the number of bytes on a replaced disk.
#[must_use]
pub fn normalized_text(recording: &Recording, event: &Event) -> String {
    match &event.fact {
        Fact::World(WorldFact::RunEnded { .. }) => return "the run ends".to_owned(),
        Fact::World(WorldFact::DiskReplaced { .. }) => return "has its disk replaced".to_owned(),
        _ => {}
    }
    label::without_acks(event, &recording.names, recording.events())
}

impl Model {
    /// Returns the index of the row before or after the cursor. The cursor may be at a step that
    /// has no row in the comparison.
    pub(super) fn next_row(&self, delta: isize) -> Option<usize> {
        let is_between = self.compared_row().is_none();
        // If the cursor is between two rows, `compared` already refers to the previous row.
        if is_between && delta < 0 {
            Some(self.compared)
        } else {
            self.compared.checked_add_signed(delta)
        }
    }

    /// Moves both runs to a row of the comparison. Returns `false` if the row does not exist.
    pub(super) fn move_to_row(&mut self, index: usize) -> bool {
        let Some(row) =
            self.fork.as_ref().and_then(|fork| fork.comparison.rows.get(index)).copied()
        else {
            return false;
        };
        self.set_cursor(row.steps[1].unwrap_or_else(|| self.recording.trace.step_at(row.at)));
        self.move_original_to_row(index);
        true
    }

    /// Moves the original run to a row's step, or to the row's time if the step occurs only in the
    /// changed run.
    fn move_original_to_row(&mut self, index: usize) {
        let (Some(fork), Some(other)) = (&self.fork, &mut self.other) else { return };
        let Some(row) = fork.comparison.rows.get(index) else { return };
        other.move_to(row.steps[0].unwrap_or_else(|| other.recording.trace.step_at(row.at)));
        self.compared = index;
    }

    /// Moves the original run to the point that corresponds to `step` in the changed run.
    pub(super) fn follow_step(&mut self, step: Step) {
        let Some(fork) = &self.fork else { return };
        match fork.comparison.rows.iter().position(|row| row.steps[1] == Some(step)) {
            Some(index) => self.move_original_to_row(index),
            None => {
                let now = self.view.at();
                self.compared =
                    fork.comparison.rows.partition_point(|row| row.at <= now).saturating_sub(1);
                if let Some(other) = &mut self.other {
                    other.move_to(other.recording.trace.step_at(now));
                }
            }
        }
    }

    /// Returns the model of the original run if only that run has the event at the cursor, or
    /// `self` otherwise.
    #[must_use]
    pub fn model_with_event(&self) -> &Self {
        let row = self.compared_row();
        self.other
            .as_deref()
            .filter(|_| row.is_some_and(|row| row.steps[1].is_none()))
            .unwrap_or(self)
    }

    /// Returns the comparison row at the cursor, or `None` if there is only one run or the cursor
    /// is between two rows.
    #[must_use]
    pub fn compared_row(&self) -> Option<ComparedRow> {
        let row = self.fork.as_ref()?.comparison.rows.get(self.compared).copied()?;
        let is_current = match row.steps {
            [_, Some(step)] => step == self.cursor(),
            [Some(step), None] => self.other.as_ref().is_some_and(|other| other.cursor() == step),
            [None, None] => false,
        };
        is_current.then_some(row)
    }
}
