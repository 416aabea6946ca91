//! What the other crates of Tribunal have in common: basic types, configuration, records, requests, events, and [`context`], the
//! interface between a state machine and its world.
//!
//! Programs import these modules from the crate `tribunal`.

pub mod choice;
pub mod config;
pub mod context;
pub mod error;
pub mod event;
pub mod files;
pub mod ids;
pub mod pattern;
pub mod protocol;
pub mod record;
pub mod security;
pub mod sorted;
pub mod time;
