//! Tests that a run repeats on every host, and that only a new edition or revision changes it.

mod by_revision;
mod determinism;
mod edition_differences;
mod revision;
