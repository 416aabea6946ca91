//! The in-flight window of a share partition: the delivery state of each offset from the start
//! offset to the last acquired record.
//!
//! ```text
//!               fetch                accept
//! Available ───────────▶ Acquired ───────────▶ Acknowledged
//!     ▲                   │    │
//!     └───────────────────┘    └─────────────▶ Archived
//!   release, lock expiry,        reject, or a release at the delivery count limit
//!   or the session closes
//! ```
//!
//! An acknowledgment is *pending* until the share coordinator has stored it. A record with a
//! pending acknowledgment stays acquired, so a failed write needs no more than to drop the pending
//! state. An expired lock takes effect without waiting for the write.
//!
//! Invariant: the spans are contiguous and begin at the start offset, and the start offset passes
//! only terminal or deleted records.
//!
//! Source: Kafka's `SharePartition` and `InFlightState`.

use tribunal_model::config::ShareGroupConfig;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{MemberId, SettleReason};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{AcknowledgeType, AcknowledgmentBatch, RecordState, StateBatch};
use tribunal_model::time::Instant;

#[derive(Clone, Debug)]
pub(super) struct Window {
    pub(super) start: Offset,
    pub(super) spans: Vec<Span>,
}

/// A range of offsets whose records have the same state.
#[derive(Clone, Debug)]
pub(super) struct Span {
    pub(super) first: Offset,
    pub(super) end: Offset,
    pub(super) state: RecordState,
    pub(super) deliveries: u16,
    /// The first offset and the end of the records that were first acquired together (Kafka's
    /// `InFlightBatch`). These records are also redelivered together.
    pub(super) batch: (Offset, Offset),
    pub(super) lock: Option<Lock>,
    pending: Option<PendingAck>,
}

#[derive(Clone, Debug)]
pub(super) struct Lock {
    pub(super) member: MemberId,
    pub(super) expires_at: Instant,
}

/// An acknowledgment that is waiting for the write with the ID `write`.
#[derive(Clone, Copy, Debug)]
struct PendingAck {
    write: u64,
    to: RecordState,
    reason: SettleReason,
}

/// A change of state that has taken effect.
#[derive(Clone, Debug)]
pub(super) struct StateChange {
    /// The member that held the records, or an empty string.
    pub(super) member: MemberId,
    pub(super) reason: SettleReason,
    pub(super) batch: StateBatch,
}

impl Span {
    pub(super) fn new(first: Offset, end: Offset, state: RecordState, deliveries: u16) -> Self {
        Self { first, end, state, deliveries, batch: (first, end), lock: None, pending: None }
    }

    pub(super) fn last(&self) -> Offset {
        self.end.previous().expect("a span is never empty")
    }

    fn as_batch(&self, state: RecordState) -> StateBatch {
        StateBatch { first: self.first, last: self.last(), state, delivery_count: self.deliveries }
    }

    /// Returns the lock, unless the records have a pending acknowledgment.
    fn active_lock(&self) -> Option<&Lock> {
        self.lock.as_ref().filter(|_| self.pending.is_none())
    }

    fn is_held_by(&self, member: &MemberId) -> bool {
        self.active_lock().is_some_and(|lock| lock.member == *member)
    }

    fn released_state(&self, config: &ShareGroupConfig) -> RecordState {
        if self.deliveries >= config.delivery_limit {
            RecordState::Archived
        } else {
            RecordState::Available
        }
    }

    pub(super) fn settle(&mut self, to: RecordState, reason: SettleReason) -> StateChange {
        assert!(!self.state.is_terminal(), "an acknowledged or archived record must not change");
        assert!(
            to != RecordState::Acknowledged || self.lock.is_some(),
            "only an acquired record can be acknowledged"
        );
        (self.state, self.pending) = (to, None);
        StateChange {
            member: self.lock.take().map(|lock| lock.member).unwrap_or_default(),
            reason,
            batch: self.as_batch(to),
        }
    }
}

impl Window {
    /// Verifies that the spans cover the window and that their locks match their states.
    pub(super) fn assert_invariants(&self) {
        let mut next = self.start;
        for span in &self.spans {
            assert!(span.first == next, "a span must start where the previous one ends");
            assert!(span.first < span.end, "a span must not be empty");
            if span.lock.is_some() {
                assert!(span.state == RecordState::Acquired, "only acquired records have a lock");
                assert!(span.deliveries > 0, "an acquisition must count as a delivery");
            } else {
                assert!(span.pending.is_none(), "records stay locked until their state is stored");
            }
            next = span.end;
        }
    }

    /// Rebuilds a window from the stored state. An offset that no batch covers was either never
    /// delivered, or was still locked when the previous leader stopped. In both cases, the delivery
    /// count starts again at zero.
    pub(super) fn load(start: Offset, batches: &[StateBatch]) -> Self {
        let mut window = Self { start, spans: Vec::new() };
        for batch in batches.iter().filter(|batch| batch.last >= start) {
            window.extend_to(batch.first);
            window.spans.push(Span::new(
                window.end(),
                batch.last.next(),
                batch.state,
                batch.delivery_count,
            ));
        }
        window
    }

    pub(super) fn end(&self) -> Offset {
        self.spans.last().map_or(self.start, |span| span.end)
    }

    /// Adds undelivered offsets to the window until it ends at `end`.
    pub(super) fn extend_to(&mut self, end: Offset) {
        if self.end() < end {
            self.spans.push(Span::new(self.end(), end, RecordState::Available, 0));
        }
    }

    /// Returns the offset from which the next fetch reads, or `None` if the window is full and no
    /// record in it is available.
    pub(super) fn next_fetch_offset(&self, config: &ShareGroupConfig) -> Option<Offset> {
        let available = self
            .spans
            .iter()
            .find(|span| span.state == RecordState::Available)
            .map(|span| span.first);
        available
            .or_else(|| Some(self.end()).filter(|end| end.since(self.start) < config.max_locks))
    }

    /// Splits the span that contains `at`, and returns the index of the first span that begins at
    /// or after `at`.
    pub(super) fn split(&mut self, at: Offset) -> usize {
        let index = self.spans.partition_point(|span| span.end <= at);
        let Some(span) = self.spans.get_mut(index).filter(|span| span.first < at) else {
            return index;
        };
        let rest = Span { first: at, ..span.clone() };
        span.end = at;
        self.spans.insert(index + 1, rest);
        index + 1
    }

    /// Returns the spans that cover exactly the part of `first..end` that is in the window.
    pub(super) fn range(&mut self, first: Offset, end: Offset) -> &mut [Span] {
        let indexes = self.split(first)..self.split(end);
        self.spans.get_mut(indexes).unwrap_or_default()
    }

    /// Marks a member's acknowledgments as pending and applies its renewals. `lock` is the lock
    /// that a renewal sets. Returns the renewed ranges as pairs of first and last offset.
    ///
    /// Returns INVALID_RECORD_STATE if the member does not hold one of the records, or
    /// INVALID_REQUEST if an offset is beyond the window. After an error, the window is partly
    /// updated and the caller must discard it.
    pub(super) fn acknowledge(
        &mut self,
        lock: &Lock,
        batches: &[AcknowledgmentBatch],
        write: u64,
        config: &ShareGroupConfig,
    ) -> Result<Vec<(Offset, Offset)>, ErrorCode> {
        let mut renewed = Vec::new();
        for batch in batches {
            // Retention may have deleted the records while the member was processing them.
            if batch.last < self.start {
                continue;
            }
            if batch.last >= self.end() {
                return Err(if self.spans.is_empty() {
                    ErrorCode::InvalidRecordState
                } else {
                    ErrorCode::InvalidRequest
                });
            }
            for (first, end, kind) in ranges_by_type(batch) {
                for span in self.range(first, end) {
                    if !span.is_held_by(&lock.member) {
                        return Err(ErrorCode::InvalidRecordState);
                    }
                    let (to, reason) = match kind {
                        AcknowledgeType::Accept => {
                            (RecordState::Acknowledged, SettleReason::Accepted)
                        }
                        AcknowledgeType::Release => {
                            (span.released_state(config), SettleReason::Released)
                        }
                        AcknowledgeType::Reject => (RecordState::Archived, SettleReason::Rejected),
                        AcknowledgeType::Gap => (RecordState::Archived, SettleReason::Gap),
                        AcknowledgeType::Renew if config.may_renew => {
                            span.lock = Some(lock.clone());
                            renewed.push((span.first, span.last()));
                            continue;
                        }
                        AcknowledgeType::Renew => return Err(ErrorCode::InvalidRecordState),
                    };
                    span.pending = Some(PendingAck { write, to, reason });
                }
            }
        }
        Ok(renewed)
    }

    /// Marks the release of all records that a member holds as pending.
    pub(super) fn release_all(&mut self, member: &MemberId, write: u64, config: &ShareGroupConfig) {
        for span in self.spans.iter_mut().filter(|span| span.is_held_by(member)) {
            span.pending = Some(PendingAck {
                write,
                to: span.released_state(config),
                reason: SettleReason::SessionClosed,
            });
        }
    }

    /// Returns the states that a write must store, each with its reason.
    pub(super) fn pending(&self, write: u64) -> Vec<(SettleReason, StateBatch)> {
        let pending_for_write = |span: &Span| {
            span.pending
                .filter(|pending| pending.write == write)
                .map(|ack| (ack.reason, span.as_batch(ack.to)))
        };
        self.spans.iter().filter_map(pending_for_write).collect()
    }

    /// Applies the pending states of a write that the share coordinator has stored.
    pub(super) fn commit(&mut self, write: u64) -> Vec<StateChange> {
        let settle = |span: &mut Span| {
            span.pending
                .filter(|pending| pending.write == write)
                .map(|ack| span.settle(ack.to, ack.reason))
        };
        self.spans.iter_mut().filter_map(settle).collect()
    }

    /// Discards the pending states of a failed write. The members keep their locks.
    pub(super) fn roll_back(&mut self, write: u64) {
        for span in &mut self.spans {
            span.pending.take_if(|pending| pending.write == write);
        }
    }

    /// Releases the records whose locks have expired.
    pub(super) fn expire(&mut self, now: Instant, config: &ShareGroupConfig) -> Vec<StateChange> {
        let expired = self
            .spans
            .iter_mut()
            .filter(|span| span.active_lock().is_some_and(|lock| lock.expires_at <= now));
        expired
            .map(|span| span.settle(span.released_state(config), SettleReason::LockExpired))
            .collect()
    }

    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.spans.iter().filter_map(Span::active_lock).map(|lock| lock.expires_at).min()
    }

    /// Returns the number of offsets in the window that are terminal, or that will be terminal when
    /// the pending writes succeed.
    pub(super) fn delivery_complete(&self) -> u64 {
        let is_complete =
            |span: &&Span| span.pending.map_or(span.state, |pending| pending.to).is_terminal();
        self.spans.iter().filter(is_complete).map(|span| span.end.since(span.first)).sum()
    }

    /// Returns the first offset that is not terminal, which is the highest valid start offset.
    pub(super) fn first_non_terminal(&self) -> Offset {
        self.spans
            .iter()
            .find(|span| !span.state.is_terminal())
            .map_or(self.end(), |span| span.first)
    }

    /// Moves the start offset forward and drops the state of all earlier offsets.
    pub(super) fn advance_to(&mut self, start: Offset) {
        assert!(
            start >= self.start,
            "the start offset of a loaded share-partition must not decrease"
        );
        let index = self.split(start);
        self.spans.drain(..index);
        self.start = start;
    }
}

/// Splits a batch into ranges of equal type, each given by its first offset and its end.
fn ranges_by_type(batch: &AcknowledgmentBatch) -> Vec<(Offset, Offset, AcknowledgeType)> {
    if let [kind] = batch.types.as_slice() {
        return vec![(batch.first, batch.last.next(), *kind)];
    }
    let mut end = batch.first;
    let run = |types: &[AcknowledgeType]| {
        let first = end;
        end = first.plus(types.len() as u64);
        Some((first, end, *types.first()?))
    };
    batch.types.chunk_by(|left, right| left == right).filter_map(run).collect()
}
