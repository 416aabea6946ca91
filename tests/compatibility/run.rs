//! Runs `program.rs`, which was written for the first release. That file is never edited, so it
//! uses paths that are now deprecated.
#![allow(deprecated, reason = "old paths keep working, and this is the program that uses them")]

mod constructors;
mod program;
