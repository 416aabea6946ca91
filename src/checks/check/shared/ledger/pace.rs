//! The log end offset a while ago, for logs that keep growing.
//!
//! Invariant: one value a second is kept, and the one before it: an event costs a comparison.
//!
//! Called by: the ledger, and `converges`, which compares logs.

use tribunal_model::ids::Offset;
use tribunal_model::time::{Duration, Instant};

/// The age of the value that a growing log is compared with.
const WHILE: Duration = Duration::from_secs(1);
const TWO_WHILES: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct CommitPace {
    since: Instant,
    recent: Offset,
    older: Offset,
}

impl CommitPace {
    /// The log grows from this end at this moment.
    pub(in crate::check) fn note(&mut self, at: Instant, end: Offset) {
        if at.since(self.since) >= WHILE {
            *self = Self { since: at, recent: end, older: self.recent };
        }
    }

    /// An end that it had reached at least a second ago, if its end is this one now.
    pub(in crate::check) fn settled_end(&self, now: Instant, end: Offset) -> Offset {
        let quiet = now.since(self.since);
        if quiet < WHILE {
            self.older
        } else if quiet < TWO_WHILES {
            self.recent
        } else {
            end
        }
    }
}
