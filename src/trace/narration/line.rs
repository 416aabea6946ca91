//! Formats an event as one line with its time, process, symbol, text, step and cause. `run`,
//! `explain`, the golden tests, the terminal UI and the book all print the same line.
//!
//! ```text
//!  2.031s  b1   ⇐ receives a Fetch request from b3 (orders-0, offset 7)      (#409)
//!  2.031s  b1   · advances the high watermark of orders-0 from 6 to 7        (#412 because #409)
//! ```

use crate::cause;
use tribunal_model::event::{Event, EventText, Names};

pub use tribunal_model::event::Symbol;

/// Formats an event as one line. `events` holds the run's retained events, starting at step 0.
#[must_use]
pub fn line(event: &Event, names: &Names, events: &[Event]) -> String {
    let EventText { mark, words } = event.text(names, events);
    let cause_text = match cause::cause_of(event) {
        Some(cause) => format!("({} because {cause})", event.step),
        None => format!("({})", event.step),
    };
    let (time, process) = (event.at.to_string(), names.process(event.process));
    format!("{time:>8}  {process:<4} {} {words:<58} {cause_text}", mark.as_char())
}
