//! The report of a single run.

pub mod diagnosis;
pub mod printer;
pub mod region_latency;
pub mod report;

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::region_latency as distances;
