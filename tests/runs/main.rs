//! End-to-end tests of scenario runs, covering the scenario format, the output and the guarantees.
//!
//! All of these tests share one binary, because cargo links each test binary separately and runs
//! the binaries sequentially.

mod clients;
mod cluster;
mod diagnosis;
mod faults;
mod forks;
mod history;
mod idle_time;
mod parity;
mod properties;
mod readme;
mod releases;
mod replay;
mod reports;
mod scenarios;
mod search;
mod source_structure;
mod verdicts;
