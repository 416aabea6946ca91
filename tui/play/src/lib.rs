//! The playground: a running cluster that the user changes by hand and can rewind.
//!
//! ```text
//! key, click ──▶ Message ──▶ Playground ──▶ Display ──┬─▶ terminal
//!                               │  ▲                  └─▶ web page
//!                        Action ▼  │ events
//!                        Plan ──▶ Session
//! ```
//!
//! * `action` and `setting` define what the user can do, and `menu` lists what is possible in a
//!   `cluster_state`.
//! * `plan` is the scenario that results from the actions so far, and `edit` adds an action to it.
//! * `session` runs the plan and keeps checkpoints. `remote` takes its place for a served cluster.
//! * `playground` handles the messages of both front ends. `playback` moves its cursor, and
//!   `challenge` grades the run.
//! * `journal` stores a session as its actions, from which a browser restores it.
//! * `waiting` finds the times that playback passes quickly.
//! * `picture`, `display` and `explanation` produce what both front ends show.
//!
//! Invariant: the scenario that [`Playground::save`] returns produces the same events as the
//! session, apart from the first event, which contains the scenario's text.
//!
//! This crate is a part of the program and has no stable API.

mod action;
mod challenge;
mod cluster_state;
mod display;
mod edit;
mod explanation;
#[doc(hidden)]
pub mod internal;
mod journal;
mod menu;
mod picture;
mod plan;
mod playback;
mod playground;
mod remote;
mod session;
mod setting;
#[cfg(not(target_family = "wasm"))]
pub mod terminal;
#[cfg(test)]
mod tests;
mod waiting;

pub use action::Action;
pub use display::{Caption, Display, Severity, TimelineMarker};
pub use journal::Journal;
pub use menu::{Choice, Menu, MenuId};
pub use playground::{Effect, Message, Playground, SavedSession};
pub use setting::Setting;
