//! The `tribunal` binary, which provides the command-line interface and the terminal UI.
//!
//! The exit status is 0 if the run passes, 1 if it fails, 2 if the input is invalid and 3 if the run
//! has no verdict. The status is 141 if the output pipe was closed before there was a verdict.

mod commands;

use std::process::ExitCode;

use tribunal_allocator as _;

fn main() -> ExitCode {
    commands::run()
}
