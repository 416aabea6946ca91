//! The reports and the results files of searches with many seeds.

pub mod combined;
pub mod file;
pub mod missing;
pub mod report;
pub mod results;
