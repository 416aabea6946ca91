//! Runs `program.rs`, a program of the first release. It is never edited, and so uses paths that are deprecated by now.
#![allow(deprecated, reason = "old paths keep working, and this is the program that uses them")]

mod former_names;
mod program;
