//! The parts of the `tribunal` binary that other programs and tests can use.
//!
//! * [`screen`] contains the model, messages, key bindings and event loop of the terminal UI.
//! * [`flow`] computes the diagram of producers, partitions and consumers that the terminal and the animations draw.
//! * [`panes`] contains the pure functions that draw the model into a buffer.
//! * [`narrate`](mod@narrate) prints a run as plain text and reads the answers to its questions from an input stream.
//! * [`prompt`] is the shell, which controls a simulated cluster with text commands.
//! * [`learn`] contains the course exercises and their grader.
//! * [`page`] provides the same UI in a browser.
//! * [`site`] renders the book as web pages.
//! * [`export`] converts a rendered buffer to plain text, ANSI text or SVG.
//!
//! Invariant: only `screen::terminal` accesses a terminal or a clock. The same recording, keys and size always produce the same
//! frame.

#[doc(hidden)]
pub mod dump;
pub mod export;
#[doc(hidden)]
pub mod files;
pub mod flow;
pub mod learn;
mod markup;
pub mod narrate;
pub mod page;
pub mod panes;
pub mod prompt;
pub mod scene;
pub mod screen;
pub mod site;
pub mod stories;
