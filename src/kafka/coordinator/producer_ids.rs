//! A broker's pool of unused producer IDs, which the controller allocates in blocks (KIP-730).
//!
//! Invariant: each producer ID is issued at most once. When a broker stops, the unused IDs in its
//! block are discarded.

use std::ops::Range;

use tribunal_model::error::ErrorCode;
use tribunal_model::ids::ProducerId;

#[derive(Clone, Debug, Default)]
pub struct ProducerIds {
    free: Range<u64>,
}

impl ProducerIds {
    /// Returns the next unused producer ID. If the block is exhausted, returns
    /// COORDINATOR_LOAD_IN_PROGRESS so that the producer retries.
    pub fn take(&mut self) -> Result<ProducerId, ErrorCode> {
        self.free.next().map(ProducerId).ok_or(ErrorCode::CoordinatorLoadInProgress)
    }

    #[must_use]
    pub fn is_exhausted(&self) -> bool {
        self.free.is_empty()
    }

    /// Replaces the pool with a new block of `count` IDs starting at `first`.
    pub fn refill(&mut self, first: ProducerId, count: u32) {
        self.free = first.0..first.0 + u64::from(count);
    }
}
