//! Writes to standard output and standard error, which the reading process may close at any time.

use std::borrow::Cow;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};

pub use tribunal_core::escape::shown;
use tribunal_core::trace::keys::one_line;

use crate::problem::{ExitVerdict, Problem};
use serde::Serialize;

/// Whether output to a closed pipe is discarded instead of ending the command.
static DISCARDS_OUTPUT: AtomicBool = AtomicBool::new(false);
/// Whether any output has been discarded.
static IS_CLOSED: AtomicBool = AtomicBool::new(false);

/// Makes the command continue after its output pipe is closed, so that it writes its files and
/// exits with the status of its verdict.
pub fn continue_after_closed_pipe() {
    DISCARDS_OUTPUT.store(true, Ordering::Relaxed);
}

/// Returns whether output has been discarded because the pipe is closed. A command should then
/// start no further runs.
pub fn is_closed() -> bool {
    IS_CLOSED.load(Ordering::Relaxed)
}

/// Converts the result of a write to standard output. Every write by a command that has a verdict
/// must pass through this function.
pub fn check_write(result: io::Result<()>) -> Result<(), Problem> {
    match result.map_err(Problem::from) {
        Err(Problem::ClosedPipe) if DISCARDS_OUTPUT.load(Ordering::Relaxed) => {
            IS_CLOSED.store(true, Ordering::Relaxed);
            Ok(())
        }
        // The terminal may be gone, and the command must still save its files.
        Err(_) if crate::shutdown::is_requested() => Ok(()),
        result => result,
    }
}

/// Returns the verdict of a command that stopped early because its output pipe was closed. A
/// failure is final, but a command that has not failed yet has no verdict.
pub fn early_exit_verdict(has_failed: bool) -> Result<ExitVerdict, Problem> {
    if has_failed { Ok(ExitVerdict::NotMet) } else { Err(Problem::ClosedPipe) }
}

/// Prints a note to standard error. Unlike `eprintln!`, this function does not panic if standard
/// error is closed.
pub fn note(text: &str) {
    let _ = writeln!(io::stderr(), "{}", shown(text));
}

/// Prints `text` as the entire output of a successful command.
pub fn print(text: &str) -> Result<ExitVerdict, Problem> {
    line(text)?;
    Ok(ExitVerdict::Met)
}

pub fn line(text: &str) -> Result<(), Problem> {
    let mut out = io::stdout().lock();
    check_write(writeln!(out, "{}", shown(text.trim_end())).and_then(|()| out.flush()))
}

/// Prints a value as one line of JSON.
pub fn json(value: &impl Serialize) -> Result<(), Problem> {
    line(&serde_json::to_string(value).map_err(|error| Problem::new(error.to_string()))?)
}

/// Escapes control characters and line breaks, so that a record key cannot imitate a line of the
/// verdict.
pub fn escape_line(text: &str) -> Cow<'_, str> {
    one_line(text)
}
