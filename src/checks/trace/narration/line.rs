//! One line for every event: time, process, mark, text, step and cause. `run`, `explain`, golden tests, the screen and the book
//! print the same line.
//!
//! ```text
//!  2.031s  b1  ⇐ fetch orders-0 at 7 from b3                            (#409)
//!  2.031s  b1  · advances high watermark orders-0 6 → 7                          (#412 because #409)
//! ```

use crate::trace::cause;
use tribunal_model::event::{Event, EventText, Names};

pub use tribunal_model::event::Mark;

/// The line of an event. `events` are the run's events from step 0, as far as they are kept.
#[must_use]
pub fn line(event: &Event, names: &Names, events: &[Event]) -> String {
    let EventText { mark, words } = event.text(names, events);
    let because = match cause::cause_of(event) {
        Some(cause) => format!("({} because {cause})", event.step),
        None => format!("({})", event.step),
    };
    let (time, process) = (event.at.to_string(), names.process(event.process));
    format!("{time:>8}  {process:<4} {} {words:<58} {because}", mark.sign())
}

/// The text of an event.
#[deprecated(note = "renamed to `event::EventText`")]
pub type Told = EventText;

/// The text of an event.
#[deprecated(note = "renamed to `Event::text`")]
#[must_use]
pub fn told(event: &Event, names: &Names, events: &[Event]) -> EventText {
    event.text(names, events)
}

/// Whether an event is a beat.
#[deprecated(note = "renamed to `Event::is_beat`")]
#[must_use]
pub fn is_beat(event: &Event) -> bool {
    event.is_beat()
}
