//! Opens the files that earlier releases wrote, and compares the results with the facts that those
//! releases reported. `tests/data/released/README.md` describes the files.

#![allow(clippy::indexing_slicing, reason = "a missing JSON key fails the test")]

mod browser;
mod course;
mod earlier;
mod facts;
mod recordings;
mod scenarios;
mod stored;
