//! Detects the death of the parent process, so that a killed test runner leaves no cluster behind.

#![allow(
    clippy::disallowed_methods,
    reason = "the thread waits for the operating system, outside the simulation"
)]

use std::time::Duration;

/// The time that the program gets to finish its files after the parent's death.
const GRACE: Duration = Duration::from_secs(3);

/// Asks the program to stop when the parent process has exited, and ends the program if it does not
/// stop soon afterward.
pub(super) fn watch() {
    let wait = waiter();
    std::thread::spawn(move || {
        wait();
        tribunal_console::shutdown::request();
        std::thread::sleep(GRACE);
        std::process::exit(130);
    });
}

/// Returns a function that blocks until the parent has exited.
///
/// Linux can send a signal instead (`PR_SET_PDEATHSIG`), but it does so when the parent's spawning
/// *thread* ends, which happens in the thread pools of test runners.
#[cfg(unix)]
fn waiter() -> impl FnOnce() + Send {
    let parent = std::os::unix::process::parent_id();
    move || {
        // The operating system gives an orphan a new parent.
        while std::os::unix::process::parent_id() == parent {
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

/// Returns a function that blocks until the end of standard input, which the parent must keep open
/// as a pipe.
#[cfg(not(unix))]
fn waiter() -> impl FnOnce() + Send {
    || drop(std::io::copy(&mut std::io::stdin(), &mut std::io::sink()))
}
