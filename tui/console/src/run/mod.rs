//! The report of a single run.

pub mod diagnosis;
pub(crate) mod page;
pub mod printer;
pub mod region_latency;
pub mod report;

pub(crate) mod incident_report;
pub(crate) mod run_report;
