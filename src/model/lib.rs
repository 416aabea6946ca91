//! Definitions shared by all Tribunal crates: basic types, configuration, records, requests,
//! events, and [`context`], the interface between a state machine and the simulator.
//!
//! Applications import these modules through the `tribunal` crate.

pub mod choice;
pub mod config;
pub mod context;
#[doc(hidden)]
pub mod decimal;
pub mod error;
pub mod event;
pub mod expect;
pub mod files;
pub mod ids;
#[doc(hidden)]
pub mod internal;
mod notes;
pub mod pattern;
pub mod plan;
pub mod protocol;
pub mod record;
mod repair;
pub mod security;
pub mod sorted;
pub mod time;
#[doc(hidden)]
pub mod units;
