//! Tests that a run repeats on every host, and that only a new revision changes it.

mod determinism;
mod revision;
