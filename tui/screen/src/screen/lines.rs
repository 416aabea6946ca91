//! The lines of the Story view, which lists all key events in order. Each stretch of setup or routine events is collapsed into one
//! line until the user expands it.

use tribunal::ids::Step;
use tribunal::trace::fold::{Folded, Part};

use super::{Model, Recording};

/// A line of the Story view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoryLine<'a> {
    Beat(Step),
    Folded(&'a Folded),
}

impl StoryLine<'_> {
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
    /// Returns the index of the last [`Part`] that starts at or before `step`, or 0 if there is none.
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
    pub fn line_at(&self, step: Step) -> Option<StoryLine<'_>> {
        match self.recording.parts.get(self.recording.part_at(step))? {
            // While an unanswered guide question hides later events, the last visible step may not belong to any `Part`.
            Part::Shown(beat) => {
                Some(StoryLine::Beat(self.recording.beat_before(step.next()).map_or(*beat, |here| here.max(*beat))))
            }
            Part::Folded(folded) if !self.is_open(folded) => Some(StoryLine::Folded(folded)),
            Part::Folded(folded) => {
                let here = self.recording.beat_before(step.next()).filter(|beat| *beat >= folded.first);
                Some(StoryLine::Beat(here.unwrap_or(folded.first).min(folded.last)))
            }
        }
    }

    #[must_use]
    pub fn line_after(&self, line: StoryLine<'_>) -> Option<StoryLine<'_>> {
        let last = match line {
            StoryLine::Beat(step) => step,
            StoryLine::Folded(folded) => folded.last,
        };
        self.recording.beat_after(last).and_then(|beat| self.line_at(beat))
    }

    #[must_use]
    pub fn line_before(&self, line: StoryLine<'_>) -> Option<StoryLine<'_>> {
        self.recording.beat_before(line.step()).and_then(|beat| self.line_at(beat))
    }

    fn is_open(&self, folded: &Folded) -> bool {
        self.unfolds_all || self.unfolded.contains(&folded.first)
    }
}
