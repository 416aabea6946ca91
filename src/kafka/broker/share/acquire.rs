//! Selects the records that a ShareFetch request acquires from the batches that the leader has
//! read.
//!
//! New records are acquired in whole batches, unless the member sets a strict record limit
//! (KIP-1206). Records that were acquired together are also redelivered together. One record that
//! crashes its consumer would therefore use up the deliveries of its whole batch, so the leader
//! *throttles* redelivery. Once a batch has used half of its deliveries, each redelivery contains
//! half as many records as the previous one, and the last delivery of a record contains only that
//! record.
//!
//! Source: Kafka's `SharePartition.acquire`.

use super::window::{Lock, Span, StateChange, Window};
use tribunal_model::config::ShareGroupConfig;
use tribunal_model::event::SettleReason;
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{AcquiredRecords, RecordState};

/// The offsets of a record batch in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogBatch {
    pub(super) first: Offset,
    pub(super) end: Offset,
    /// Whether the batch belongs to an aborted transaction that the group must skip.
    pub(super) is_aborted: bool,
}

/// One attempt to acquire records, and its result.
pub(super) struct Acquisition<'a> {
    pub(super) lock: Lock,
    pub(super) max_records: u64,
    pub(super) batch_size: u64,
    pub(super) is_record_limit: bool,
    pub(super) config: &'a ShareGroupConfig,
    /// The batches that the leader has read, in offset order.
    pub(super) log: &'a [LogBatch],
    pub(super) acquired: Vec<AcquiredRecords>,
    /// The offsets that were archived without being delivered.
    pub(super) skipped: Vec<StateChange>,
}

impl Acquisition<'_> {
    /// Acquires records, starting at the fetch offset `from`.
    pub(super) fn run(&mut self, window: &mut Window, from: Offset) {
        let (Some(first), Some(last)) = (self.log.first(), self.log.last()) else { return };
        let capacity = self.config.max_locks.saturating_sub(window.end().since(window.start));
        // A full window can still redeliver its own records.
        let (mut remaining, limit) = if capacity > 0 {
            (self.max_records.min(capacity), last.end)
        } else {
            (self.max_records, last.end.min(window.end()))
        };
        let mut offset = from.max(first.first);
        self.skip_compacted(window, from, offset);
        let mut has_records = false;
        while offset < limit && remaining > 0 {
            let index = window.split(offset);
            let (acquired_count, next) = match window.spans.get(index) {
                Some(span) if span.state != RecordState::Available => (0, span.end),
                Some(span) if span.deliveries > 0 => {
                    let end = span.batch.1.min(limit);
                    let is_throttled =
                        window.range(offset, end).iter().any(|span| self.throttle(span).is_some());
                    // Throttled records are delivered without any other records.
                    if is_throttled && has_records {
                        return;
                    }
                    let acquired_count = self.redeliver(window, offset, end, remaining);
                    if is_throttled {
                        return;
                    }
                    (acquired_count, end)
                }
                span => {
                    let end = span.map_or(limit, |span| span.end.min(limit));
                    self.deliver_new(window, offset, end, remaining)
                }
            };
            has_records |= acquired_count > 0;
            (remaining, offset) = (remaining.saturating_sub(acquired_count), next);
        }
    }

    /// Archives the offsets in `first..end`, for which the log has no batch.
    fn skip_compacted(&mut self, window: &mut Window, first: Offset, end: Offset) {
        if first < end {
            window.extend_to(end);
            let available = window
                .range(first, end)
                .iter_mut()
                .filter(|span| span.state == RecordState::Available);
            self.skipped.extend(
                available.map(|span| span.settle(RecordState::Archived, SettleReason::Gap)),
            );
        }
    }

    /// Acquires undelivered records in `first..limit`. Returns their number and the offset at which
    /// to continue.
    fn deliver_new(
        &mut self,
        window: &mut Window,
        first: Offset,
        limit: Offset,
        remaining: u64,
    ) -> (u64, Offset) {
        let desired_end = first.plus(remaining).min(limit);
        let last_batch =
            self.log.iter().find(|batch| batch.first < desired_end && desired_end <= batch.end);
        let end = last_batch.map_or(desired_end, |batch| batch.end.min(limit));
        let acquired_end = if self.is_record_limit { desired_end } else { end };
        window.extend_to(end);
        let (log, mut from) = (self.log, first);
        let boundaries =
            log.iter().map(|batch| batch.first).filter(|offset| first < *offset && *offset < end);
        for to in boundaries.chain([end]) {
            if to == end || (!self.is_record_limit && to.since(from) >= self.batch_size) {
                window.range(from, to).iter_mut().for_each(|span| span.batch = (from, to));
                self.lock_range(window, from, to.min(acquired_end));
                from = to;
            }
        }
        (acquired_end.since(first), end)
    }

    /// Acquires the available records in `first..end`, which belong to one in-flight batch. Returns
    /// their number.
    fn redeliver(
        &mut self,
        window: &mut Window,
        first: Offset,
        end: Offset,
        remaining: u64,
    ) -> u64 {
        let available: Vec<Span> = window
            .range(first, end)
            .iter()
            .filter(|span| span.state == RecordState::Available)
            .cloned()
            .collect();
        let mut max_count = if self.is_record_limit { remaining } else { u64::MAX };
        let (mut acquired_count, mut is_throttled) = (0, false);
        for span in available {
            let limit = self.config.delivery_limit;
            let is_last_delivery =
                self.config.throttles && limit > 2 && span.deliveries + 1 == limit;
            if is_last_delivery && acquired_count > 0 {
                break;
            }
            if let Some(allowed) = self.throttle(&span).filter(|_| !is_throttled) {
                is_throttled = true;
                // Kafka stops when the count equals the allowance, so an allowance that was already
                // passed has no effect.
                max_count =
                    if allowed > acquired_count { max_count.min(allowed) } else { max_count };
            }
            let count = if is_last_delivery {
                1
            } else {
                span.end.since(span.first).min(max_count - acquired_count)
            };
            self.lock_range(window, span.first, span.first.plus(count));
            acquired_count += count;
            if is_last_delivery || acquired_count >= max_count {
                break;
            }
        }
        acquired_count
    }

    /// Returns the maximum size of a span's next delivery, or `None` if the span is not throttled.
    fn throttle(&self, span: &Span) -> Option<u64> {
        let threshold = self.config.delivery_limit.div_ceil(2).max(2);
        let excess = span
            .deliveries
            .checked_sub(threshold)
            .filter(|_| self.config.throttles && span.state == RecordState::Available)?;
        Some(
            span.batch.1.since(span.batch.0).checked_shr(u32::from(excess) + 1).unwrap_or(0).max(1),
        )
    }

    /// Locks the records in `first..end`, except for aborted records, which are archived.
    fn lock_range(&mut self, window: &mut Window, first: Offset, end: Offset) {
        let overlapping =
            self.log.iter().skip(self.log.partition_point(|batch| batch.end <= first));
        for batch in
            overlapping.take_while(|batch| batch.first < end).filter(|batch| batch.is_aborted)
        {
            let aborted = window.range(batch.first.max(first), batch.end.min(end));
            self.skipped.extend(
                aborted
                    .iter_mut()
                    .map(|span| span.settle(RecordState::Archived, SettleReason::Aborted)),
            );
        }
        for span in
            window.range(first, end).iter_mut().filter(|span| span.state == RecordState::Available)
        {
            (span.state, span.lock) = (RecordState::Acquired, Some(self.lock.clone()));
            span.deliveries = span.deliveries.saturating_add(1);
            let is_continued = |previous: &&mut AcquiredRecords| {
                previous.last.next() == span.first
                    && previous.delivery_count == span.deliveries
                    && span.batch.0 < span.first
            };
            match self.acquired.last_mut().filter(is_continued) {
                Some(previous) => previous.last = span.last(),
                None => {
                    self.acquired.push(AcquiredRecords {
                        first: span.first,
                        last: span.last(),
                        delivery_count: span.deliveries,
                    });
                }
            }
        }
    }
}
