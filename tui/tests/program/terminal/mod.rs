//! Tests the terminal UI in a real pseudo-terminal.

mod binary;
mod event_loop;
mod home;
pub(crate) mod play;
