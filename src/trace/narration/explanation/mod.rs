//! Explains an event by describing what happens, why it happens and what comes next.
//!
//! The description is derived from the event and the state of the cluster before and after the
//! event. The causes come from the trace, and the next step is the run's next key event.

mod description;
mod group;
mod quorum;
mod storage;

use crate::cause;
use crate::cursor::Cursor;
use crate::find;
use crate::trace::event_at;
use tribunal_model::event::{Event, EventText, Fact, Names, NetworkFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::Duration;

/// The explanation of one event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventExplanation {
    /// A description of the event, in a few sentences.
    pub what: String,
    /// The event's causes, starting with the most direct. A message is represented by its send
    /// event rather than its arrival event.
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
    /// The related event's process and text, such as
    /// `b2 sends a Fetch request to b1 (orders-0, offset 7)`.
    pub words: String,
}

/// The maximum number of causes in an explanation. The `explain` command prints the full chain.
const CAUSES_MAX: usize = 4;

/// Returns the explanation of the event at `step`. The explanation is empty if the step does not
/// exist.
#[must_use]
pub fn explain(events: &[Event], names: &Names, cursor: &Cursor, step: Step) -> EventExplanation {
    let Some(event) = event_at(events, step) else { return EventExplanation::default() };
    let before = step
        .0
        .checked_sub(1)
        .map(|earlier| cursor.view_at(events, Step(earlier)))
        .unwrap_or_default();
    let mut after = before.clone();
    after.apply(event);
    let link = |other: Step| {
        let other = event_at(events, other)?;
        let elapsed =
            if other.step < step { event.at.since(other.at) } else { other.at.since(event.at) };
        let EventText { words: description, .. } = other.text(names, events);
        let description = if other.process == ProcessId::World {
            description
        } else {
            format!("{} {description}", names.process(other.process))
        };
        Some(Link { step: other.step, apart: elapsed, process: other.process, words: description })
    };
    let is_arrival = |step: &Step| {
        matches!(
            event_at(events, *step).map(|event| &event.fact),
            Some(Fact::Network(NetworkFact::MessageDelivered { .. }))
        )
    };
    let causes =
        cause::causal_chain(events, step).into_iter().skip(1).filter(|step| !is_arrival(step));
    EventExplanation {
        what: description::describe(event, names, events, &before, &after),
        why: causes.take(CAUSES_MAX).filter_map(link).collect(),
        next: find::next(events, step, Event::is_key_event).and_then(link),
    }
}
