//! The lines of the Story view, which lists all key events in order. Each stretch of setup or
//! routine events is collapsed into one line until the user expands it.

use tribunal_core::ids::Step;
use tribunal_core::trace::fold::{CollapsedEvents, Part};

use super::{Model, Recording};

/// A line of the Story view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NarrativeLine<'a> {
    Beat(Step),
    Folded(&'a CollapsedEvents),
}

impl NarrativeLine<'_> {
    /// Returns the step at which the line starts.
    #[must_use]
    pub fn step(self) -> Step {
        match self {
            Self::Beat(step) => step,
            Self::Folded(folded) => folded.first,
        }
    }
}

impl Recording {
    /// Returns the index of the last [`Part`] that starts at or before `step`, or 0 if there is
    /// none.
    fn part_at(&self, step: Step) -> usize {
        self.parts.partition_point(|part| first(part) <= step).saturating_sub(1)
    }
}

fn first(part: &Part) -> Step {
    match part {
        Part::Shown(step) => *step,
        Part::Folded(folded) => folded.first,
    }
}

impl Model {
    /// Returns the line that contains a step, or `None` if the run has no key events.
    #[must_use]
    pub fn line_at(&self, step: Step) -> Option<NarrativeLine<'_>> {
        match self.recording.parts.get(self.recording.part_at(step))? {
            // While an unanswered guide question hides later events, the last visible step may not
            // belong to any `Part`.
            Part::Shown(key_event) => Some(NarrativeLine::Beat(
                self.recording
                    .key_event_before(step.next())
                    .map_or(*key_event, |current| current.max(*key_event)),
            )),
            Part::Folded(folded) if !self.is_expanded(folded) => {
                Some(NarrativeLine::Folded(folded))
            }
            Part::Folded(folded) => {
                let current = self
                    .recording
                    .key_event_before(step.next())
                    .filter(|key_event| *key_event >= folded.first);
                Some(NarrativeLine::Beat(current.unwrap_or(folded.first).min(folded.last)))
            }
        }
    }

    #[must_use]
    pub fn line_after(&self, line: NarrativeLine<'_>) -> Option<NarrativeLine<'_>> {
        let last = match line {
            NarrativeLine::Beat(step) => step,
            NarrativeLine::Folded(folded) => folded.last,
        };
        self.recording.key_event_after(last).and_then(|key_event| self.line_at(key_event))
    }

    #[must_use]
    pub fn line_before(&self, line: NarrativeLine<'_>) -> Option<NarrativeLine<'_>> {
        self.recording.key_event_before(line.step()).and_then(|key_event| self.line_at(key_event))
    }

    fn is_expanded(&self, folded: &CollapsedEvents) -> bool {
        self.unfolds_all || self.unfolded.contains(&folded.first)
    }
}
