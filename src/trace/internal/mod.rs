//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

/// Like [`writer`](crate::revision::writer), for a run with the rules of `revision`.
#[must_use]
pub fn writer_at(revision: u32) -> String {
    format!("{}{}{revision}", crate::PROGRAM, crate::revision::SEPARATOR)
}

mod command_line;
mod run_reference;

pub use command_line::{CommandLine, quoted};
pub use run_reference::{InvalidOption, RunReference, Verb, parse_seed, parse_setting};
