//! Remembers recent log end offsets so that `converges` can compare logs that keep growing.
//!
//! Invariant: at most one value is sampled per second and only the last two samples are kept, so an
//! event costs one comparison.

use tribunal_model::ids::Offset;
use tribunal_model::time::{Duration, Instant};

/// When a log is still growing, replicas are compared against a log end offset that is at least
/// this old.
const WINDOW: Duration = Duration::from_secs(1);
const TWO_WINDOWS: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct RecentLogEnds {
    window_start: Instant,
    recent: Offset,
    older: Offset,
}

impl RecentLogEnds {
    /// Notes that the log ended at `end` just before an append at time `at`.
    pub(in crate::check) fn on_append(&mut self, at: Instant, end: Offset) {
        if at.since(self.window_start) >= WINDOW {
            *self = Self { window_start: at, recent: end, older: self.recent };
        }
    }

    /// Returns an end offset that the log had reached at least one second ago. `end` is the current
    /// log end offset.
    pub(in crate::check) fn delayed_end(&self, now: Instant, end: Offset) -> Offset {
        let elapsed = now.since(self.window_start);
        if elapsed < WINDOW {
            self.older
        } else if elapsed < TWO_WINDOWS {
            self.recent
        } else {
            end
        }
    }
}
