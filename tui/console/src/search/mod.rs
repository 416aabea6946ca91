//! Searches with many seeds.
//!
//! `run` executes a search, and `report` formats the results as text. `results` formats them as
//! JSON, including the lines of the files that `tribunal merge` combines. `file` writes and resumes
//! those files, and `combined` adds up their lines. `exhaustive` does the same for a search of
//! every schedule of faults.
//! `application` does the same for the runs of an application under `tribunal test`. `commands`
//! builds the commands that replay runs. `failures` orders the failures, `diagnosis` explains the
//! first one, and `layout` arranges them in the report. `find` searches for one particular failure.
//! `journal` reads, locks and appends to all kinds of results files.

pub mod application;
mod cases;
pub mod combined;
pub mod commands;
pub mod diagnosis;
pub mod exhaustive;
pub(crate) mod failures;
pub mod file;
mod find;
mod host_comparison;
mod journal;
pub mod json;
pub(crate) mod layout;
pub mod missing;
pub(crate) mod repairs;
pub mod report;
pub mod rerun;
pub mod results;
pub mod run;
