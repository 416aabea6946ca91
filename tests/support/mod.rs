//! Shared helpers for the state machine tests, such as an in-memory disk and a `Context` that uses that disk. The tests of the
//! `tribunal` binary also use the `traces` and `verdict_rules` modules.

#![allow(clippy::new_without_default, reason = "a test says what it begins with")]

mod bench;
pub mod cluster;
pub mod desk;
mod disk;
mod files;
pub mod fixtures;
pub mod groups;
mod laws;
pub mod quorum;
mod runs;
mod server;
pub mod traces;
pub mod verdict_rules;

pub use bench::Bench;
pub use cluster::{Answer, Cluster, Letter};
pub use disk::{TestDisk, empty_disk};
pub use files::files_below;
pub use laws::cases;
pub use runs::{run_text, valid};
pub use server::Server;
