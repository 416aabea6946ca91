//! Waits for something that happens in real time, such as the response of a served cluster.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "other processes run in real time"
)]

use std::time::{Duration, Instant};

/// The limit for each wait. Even on a slow, busy machine, only a hang exceeds this limit.
pub const TIMEOUT: Duration = Duration::from_secs(180);

/// Calls `attempt` until it returns a value. Panics with `description` after [`TIMEOUT`].
#[track_caller]
pub fn wait_for<T>(description: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = attempt() {
            return value;
        }
        assert!(started.elapsed() < TIMEOUT, "timed out waiting for {description}");
        std::thread::sleep(Duration::from_millis(10));
    }
}
