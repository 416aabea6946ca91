//! Describes faults in sentences.
//!
//! A trace identifies a fault only by a short notation, such as
//! `1.284s crash leader(orders-0), restart after 1200ms`. The notation is part of the trace hash,
//! so it is a stable storage format. This module matches the decoded action against the patterns
//! in `fault_declarations`, and therefore also works for saved traces and for random faults.
//!
//! Tests: `tests/runs/faults/sentences.rs`.

mod pattern;
mod sentence;
mod templates;

use tribunal_model::event::{Event, EventText, Fact, FaultFact, Names, NetworkFact};
use tribunal_model::internal::FaultNotation;
use tribunal_model::time::Duration;

use self::pattern::match_action;
pub(super) use self::sentence::abbreviated;
use self::sentence::{duration, fill, subject, to_milliseconds, translate};
use self::templates::TRIGGERS;

/// The parts of a sentence about one fault.
#[derive(Clone, Debug)]
pub struct FaultSentence {
    /// A phrase such as `At 1.284s` or `After b1 is fenced`.
    start: Option<String>,
    /// A clause such as `b3 crashes`.
    pub(super) action: String,
    is_plural: bool,
    pub(super) stops_process: bool,
    pub(super) is_flapping: bool,
    duration: Option<String>,
}

impl FaultSentence {
    /// Decodes the notation of a fault. `target` is the process that the fault selected, if that
    /// process is known.
    #[must_use]
    pub fn new(notation: &str, target: Option<&str>) -> Self {
        let notation = FaultNotation::decode(notation);
        let matched = match_action(notation.action);
        let subject = subject(&matched.values, target);
        Self {
            start: start(&notation),
            action: fill(matched.sentence, &matched.values, &subject),
            is_plural: subject.is_plural,
            stops_process: matched.stops_process,
            is_flapping: matched.values.get("flap").is_some(),
            duration: notation.duration.map(duration),
        }
    }

    /// Replaces the planned duration with the time that the fault actually lasted.
    pub(super) fn set_duration(&mut self, actual: Duration) {
        self.duration = self.duration.take().map(|_| duration(&actual.to_string()));
    }

    /// Returns the action with its duration, such as `b3 crashes and restarts 1.2 s later`.
    #[must_use]
    pub fn clause(&self) -> String {
        let (action, verb) = (&self.action, if self.is_plural { "restart" } else { "restarts" });
        match &self.duration {
            Some(time) if self.stops_process => format!("{action} and {verb} {time} later"),
            Some(time) => format!("{action} for {time}"),
            None => action.clone(),
        }
    }

    /// Returns the whole sentence, which begins with the time or the trigger of the fault.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("{}, {}.", self.start.as_deref().unwrap_or("During the run"), self.clause())
    }
}

/// Like [`Event::text`], but describes any fault that the event mentions in words.
#[must_use]
pub fn event_text(event: &Event, names: &Names, events: &[Event]) -> EventText {
    let (fault, target) = match event.fact {
        Fact::Fault(
            FaultFact::FaultStruck { fault, target } | FaultFact::FaultHealed { fault, target },
        ) => (fault, target),
        Fact::Fault(
            FaultFact::FaultSpared { fault, .. }
            | FaultFact::FaultMissed { fault }
            | FaultFact::FaultDrawn { fault, .. },
        )
        | Fact::Network(
            NetworkFact::MessageDropped { fault: Some(fault), .. }
            | NetworkFact::MessageHeld { fault: Some(fault), .. }
            | NetworkFact::RequestRefused { fault, .. },
        ) => (fault, None),
        _ => return event.text(names, events),
    };
    let sentence = FaultSentence::new(
        &names.fault(fault),
        target.map(|target| names.process(target)).as_deref(),
    );
    let words = match event.fact {
        Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultDrawn { .. }) => {
            sentence.clause()
        }
        Fact::Fault(FaultFact::FaultHealed { .. }) => {
            format!("the fault ends ({})", sentence.action)
        }
        Fact::Fault(FaultFact::FaultMissed { .. }) => {
            "a fault is skipped, because it has no eligible target".to_owned()
        }
        _ => {
            let mut names = names.clone();
            names.set_fault(fault, sentence.action);
            return event.text(&names, events);
        }
    };
    EventText { words, ..event.text(names, events) }
}

/// Describes the time or the trigger of a fault.
fn start(notation: &FaultNotation<'_>) -> Option<String> {
    let Some(trigger) = notation.trigger else {
        return notation.time.map(|time| format!("At {}", to_milliseconds(time)));
    };
    let trigger = translate(TRIGGERS, trigger).unwrap_or_else(|| trigger.to_owned());
    Some(match notation.time {
        Some(delay) => format!("{} after {trigger}", duration(delay)),
        None => format!("After {trigger}"),
    })
}
