//! The story of an event: what happens here, why, and what comes next.
//!
//! *What* comes from the event and the state of the cluster before and after it; *why* is the chain of causes in the trace; *next* is
//! the next beat of the run.
//!
//! Called by: the screen, `explain`.

mod group;
mod quorum;
mod storage;
mod what;

use crate::trace::cause;
use crate::trace::course::Course;
use crate::trace::find;
use crate::trace::trace::event_at;
use tribunal_model::event::{Event, EventText, Fact, Names, NetworkFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::Duration;

/// What, why and next of one event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Story {
    /// What happens, in a sentence or three.
    pub what: String,
    /// The causes, the nearest first. A message appears as its sending, not as its arrival.
    pub why: Vec<Link>,
    /// The next beat.
    pub next: Option<Link>,
}

/// Another event, as seen from the event of the story.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub step: Step,
    /// The time between the two events.
    pub apart: Duration,
    pub process: ProcessId,
    /// Process and text: `b2 fetch orders-0 at 7 to b1`.
    pub words: String,
}

/// The most causes of a story; `explain` prints them all.
const CAUSES: usize = 4;

/// The story of the event at a step. Empty when there is no such step.
#[must_use]
pub fn story(events: &[Event], names: &Names, course: &Course, step: Step) -> Story {
    let Some(event) = event_at(events, step) else { return Story::default() };
    let before = step.0.checked_sub(1).map(|earlier| course.view_at(events, Step(earlier))).unwrap_or_default();
    let mut after = before.clone();
    after.apply(event);
    let link = |other: Step| {
        let other = event_at(events, other)?;
        let apart = if other.step < step { event.at.since(other.at) } else { other.at.since(event.at) };
        let EventText { words, .. } = other.text(names, events);
        let words = if other.process == ProcessId::World { words } else { format!("{} {words}", names.process(other.process)) };
        Some(Link { step: other.step, apart, process: other.process, words })
    };
    let is_arrival = |step: &Step| {
        matches!(event_at(events, *step).map(|event| &event.fact), Some(Fact::Network(NetworkFact::MessageDelivered { .. })))
    };
    let causes = cause::why(events, step).into_iter().skip(1).filter(|step| !is_arrival(step));
    Story {
        what: what::sentences(event, names, events, &before, &after),
        why: causes.take(CAUSES).filter_map(link).collect(),
        next: find::next(events, step, Event::is_beat).and_then(link),
    }
}
