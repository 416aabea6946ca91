//! The inputs and the text output that the commands share.
//!
//! * `source` loads the scenario or trace that a command operates on.
//! * `output` and `problem` print lines and errors, and [`files`] checks and writes output files.
//! * `run`, `search` and `museum` contain the reports of the commands with those subjects.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable
//! API.

pub mod catalog;
#[cfg(not(target_family = "wasm"))]
mod example;
#[cfg(not(target_family = "wasm"))]
pub mod examples;
pub mod files;
#[cfg(not(target_family = "wasm"))]
pub mod fingerprint;
#[cfg(not(target_family = "wasm"))]
pub mod guarantees;
#[cfg(not(target_family = "wasm"))]
pub mod history;
#[doc(hidden)]
pub mod incidents;
#[doc(hidden)]
pub mod internal;
#[cfg(not(target_family = "wasm"))]
pub mod json;
#[doc(hidden)]
pub mod lab_trace;
pub mod markup;
#[doc(hidden)]
pub mod memory;
#[cfg(not(target_family = "wasm"))]
pub mod museum;
#[cfg(not(target_family = "wasm"))]
pub mod output;
#[cfg(not(target_family = "wasm"))]
pub mod perfetto;
#[cfg(not(target_family = "wasm"))]
pub mod point_of_no_return;
pub mod position;
#[cfg(not(target_family = "wasm"))]
pub mod problem;
#[cfg(not(target_family = "wasm"))]
pub mod progress;
pub mod remote;
#[cfg(not(target_family = "wasm"))]
mod replay;
#[cfg(not(target_family = "wasm"))]
pub mod run;
#[cfg(not(target_family = "wasm"))]
pub mod search;
#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
pub mod shutdown;
#[cfg(not(target_family = "wasm"))]
pub mod source;
#[cfg(not(target_family = "wasm"))]
pub mod stopwatch;
pub mod text;
#[cfg(not(target_family = "wasm"))]
pub mod verdict;
