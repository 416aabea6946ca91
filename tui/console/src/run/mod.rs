//! The report of a single run.

pub mod distances;
pub mod printer;
pub mod report;
