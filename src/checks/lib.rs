//! Analyzes what happened in a run and whether Kafka's guarantees held.
//!
//! [`check`] evaluates a run against each guarantee, and [`coverage`] reports the coverage points
//! that the run reached. The only input to both modules is the run's events.
//!
//! Programs import these modules from the `tribunal` crate.

pub mod check;
pub mod coverage;
#[doc(hidden)]
pub mod internal;

#[doc(hidden)]
pub use tribunal_trace as trace;
