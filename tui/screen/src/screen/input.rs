//! Checks for terminal input without waiting for it.

use std::io;
use std::time::Duration;

/// With its `use-dev-tty` feature, crossterm reports no input for a timeout of zero.
const SHORTEST_WAIT: Duration = Duration::from_micros(200);

/// Returns whether an event can be read without blocking. Returns an error if terminal I/O fails.
pub fn has_pending_input() -> io::Result<bool> {
    crossterm::event::poll(SHORTEST_WAIT)
}
