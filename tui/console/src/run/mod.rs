//! The report of a single run.

pub mod diagnosis;
pub mod printer;
pub mod region_latency;
pub mod report;

crate::former_names::aliases!(run);
