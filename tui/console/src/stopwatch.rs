//! Measures wall-clock time, for reporting the program's speed.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "wall-clock measurements do not affect any run"
)]

use std::time::Instant;

use tribunal_core::time::Duration;

pub struct Stopwatch(Instant);

impl Stopwatch {
    pub fn start() -> Self {
        Self(Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        Duration(u64::try_from(self.0.elapsed().as_micros()).unwrap_or(u64::MAX))
    }
}
