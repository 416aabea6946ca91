//! The terminal UI.
//!
//! * [`screen`] contains the model, messages, key bindings and event loop.
//! * [`flow`] computes the diagram of producers, partitions and consumers that the terminal and the
//!   animations draw.
//! * [`panes`] contains the pure functions that draw the model into a buffer.
//! * [`narrate`](mod@narrate) prints a run as plain text and reads the answers to its questions
//!   from an input stream.
//! * [`export`] converts a rendered buffer to plain text, ANSI text or SVG, and `clip` selects the
//!   frames of a recording.
//! * `home` is the menu that the program shows when it is run without a command.
//! * `launch` builds a model from a command's options and opens it.
//!
//! Invariant: only `launch`, `home::terminal` and `screen::terminal` access a terminal or a clock.
//! The same recording, keys and size always produce the same frame.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable
//! API.

#[cfg(not(target_family = "wasm"))]
pub mod clip;
pub mod export;
pub mod flow;
#[cfg(not(target_family = "wasm"))]
pub mod home;
#[doc(hidden)]
pub mod internal;
#[cfg(not(target_family = "wasm"))]
pub mod launch;
pub mod narrate;
pub mod panes;
#[doc(hidden)]
pub mod rules;
pub mod screen;
