//! The shell, which controls a simulated cluster with text commands.
//!
//! * [`prompt`] parses and executes the commands, and `input` and `edit` read them.
//! * `served` connects the shell and the control port to a served cluster, and `pair` runs two such
//!   clusters.
//! * `test` is the command line of `tribunal test`, whose runner is in `tribunal-serve`.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable
//! API.

pub mod dump;
#[cfg(not(target_family = "wasm"))]
pub mod edit;
mod former_names;
#[cfg(not(target_family = "wasm"))]
pub mod input;
#[cfg(not(target_family = "wasm"))]
pub mod pair;
pub mod prompt;
#[cfg(not(target_family = "wasm"))]
pub mod served;
#[cfg(not(target_family = "wasm"))]
pub mod test;
