//! Runs the scenarios that tests define inline.

use tribunal::trial::Outcome;
use tribunal::{Scenario, Trial};

/// Parses a scenario that must be valid.
#[track_caller]
pub fn parse_valid(text: &str) -> Scenario {
    Scenario::read(text, "test.toml").unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Runs a scenario that must be valid, and keeps the trace.
#[track_caller]
pub fn run_text(text: &str, seed: u64) -> Outcome {
    Trial::new(&parse_valid(text)).run(seed)
}
