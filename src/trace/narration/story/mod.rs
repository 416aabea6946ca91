//! Explains an event by describing what happens, why it happens and what comes next.
//!
//! The description is derived from the event and the state of the cluster before and after the event. The causes come from the
//! trace, and the next step is the run's next key event.

mod group;
mod quorum;
mod storage;
mod what;

use crate::cause;
use crate::course::Course;
use crate::find;
use crate::trace::event_at;
use tribunal_model::event::{Event, EventText, Fact, Names, NetworkFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::Duration;

/// The explanation of one event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Story {
    /// A description of the event, in a few sentences.
    pub what: String,
    /// The event's causes, starting with the most direct. A message is represented by its send event rather than its arrival event.
    pub why: Vec<Link>,
    /// The next key event.
    pub next: Option<Link>,
}

/// A reference from the explained event to a related event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub step: Step,
    /// The time between the two events.
    pub apart: Duration,
    pub process: ProcessId,
    /// The related event's process and text, such as `b2 sends a Fetch request to b1 (orders-0, offset 7)`.
    pub words: String,
}

/// The maximum number of causes in an explanation. The `explain` command prints the full chain.
const CAUSES: usize = 4;

/// Returns the explanation of the event at `step`. The explanation is empty if the step does not exist.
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
