//! The shell, which controls a simulated cluster with text commands.
//!
//! [`prompt`] parses and executes the commands, and `input` and `edit` read them.
//!
//! This crate is a part of the program. Only the items that `tribunal-tui` re-exports are a stable
//! API.

pub mod dump;
#[cfg(not(target_family = "wasm"))]
pub mod edit;
#[cfg(not(target_family = "wasm"))]
pub mod input;
pub mod prompt;
