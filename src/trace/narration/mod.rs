//! Turns events into English.
//!
//! Each event has one base sentence. The sentence is declared with the event, so adding an event
//! takes only one table entry ([`Event::text`](tribunal_model::event::Event::text)). This module
//! builds all event descriptions other than the base sentence. Commands and views only select and
//! lay out these descriptions.
//!
//! | form | example | used by |
//! |---|---|---|
//! | [`label`] | `truncate 2 → 1` | the Messages view |
//! | [`line`](mod@line) | the base sentence with its time, process, step and cause | `run --long`, `explain`, `diff` |
//! | [`timeline`] | `truncates offset 1 of orders-0 to match the new leader` | `run` |
//! | [`explanation`] | a few sentences about an event, its causes and the next key event | the terminal UI |
//! | [`record_history`] | the history of one record | `--follow` |
//!
//! All plurals come from [`counted`].

#[doc(hidden)]
pub mod explanation;
#[doc(hidden)]
#[doc(hidden)]
pub mod label;
pub mod line;
#[doc(hidden)]
pub mod record_history;
pub mod timeline;

pub use tribunal_model::event::{counted, plural};

#[doc(hidden)]
pub use tribunal_model::internal::join_names;

/// Converts the first letter to uppercase, for the start of a sentence.
#[must_use]
#[doc(hidden)]
pub fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().into_iter().flat_map(char::to_uppercase).chain(characters).collect()
}
