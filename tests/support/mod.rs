//! Shared helpers for the state machine tests, such as an in-memory disk and a `Context` that uses
//! that disk. The tests of the `tribunal` binary also use the `traces` and `verdict_rules` modules.

#![allow(clippy::new_without_default, reason = "a test says what it begins with")]

pub mod client_harness;
pub mod cluster;
mod disk;
mod files;
pub mod fixtures;
pub mod generated;
pub mod groups;
mod harness;
mod proptest_config;
pub mod quorum;
mod repairs;
mod runs;
mod sampling;
mod server;
mod tools;
pub mod traces;
pub mod verdict_rules;
mod waiting;

pub use cluster::{Cluster, Envelope, ReceivedResponse};
pub use disk::{TestDisk, empty_disk};
pub use files::files_below;
pub use harness::Harness;
pub use proptest_config::cases;
pub use repairs::{test_settings, with_repair, with_server_settings};
pub use runs::{parse_valid, run_text};
pub use sampling::{first_or_all, is_thorough, quick_or, sample};
pub use server::Server;
pub use tools::{report_skipped, skips_without};
pub use waiting::{TIMEOUT, wait_for};

/// Returns the names of the violated checks that fail a run.
#[must_use]
pub fn violated_checks(outcome: &tribunal::Outcome) -> Vec<&'static str> {
    let failures = outcome.verdict.failures().into_iter();
    failures.filter(|failure| failure.is_violated_check()).map(|failure| failure.check).collect()
}
