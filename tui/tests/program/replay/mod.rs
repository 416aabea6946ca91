//! Tests that the program repeats a run from a printed command, and reports its revision.

mod fingerprints;
mod options;
mod released;
mod requirements;
mod revision;
mod same_finding;
