//! Analyzes what happened in a run and whether Kafka's guarantees held.
//!
//! [`trace`] records events and presents them as text, views and causal chains. [`check`] evaluates the events against each
//! guarantee. [`marks`] reports the coverage points that the run reached. The only input to these three modules is the run's
//! events.
//!
//! Programs import these modules from the `tribunal` crate.

pub mod check;
pub mod marks;
pub mod trace;
