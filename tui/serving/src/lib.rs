//! The command lines of `tribunal serve` and `tribunal test`.
//!
//! * `served` connects the shell and the control port to a served cluster, and `pair` runs two such
//!   clusters.
//! * `test` is the command line of `tribunal test`, whose runner is in `tribunal-serve`.

#[cfg(not(target_family = "wasm"))]
pub mod pair;
#[cfg(not(target_family = "wasm"))]
pub mod served;
#[cfg(not(target_family = "wasm"))]
pub mod test;

pub use tribunal_prompt::{dump, prompt};
#[cfg(not(target_family = "wasm"))]
pub use tribunal_prompt::{edit, input};
