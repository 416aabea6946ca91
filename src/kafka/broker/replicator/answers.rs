//! Applies a leader's responses to the local follower replicas.
//!
//! Depending on the response, a follower appends records, truncates its log, backs off or waits for newer metadata.
//!
//! Invariant: a response changes a log only if the replica is still a follower in the epoch of the request and the log still ends
//! at the fetch offset.

use super::{NextAction, PartitionRequest, RequestKind};
use crate::broker::Broker;
use crate::replica::{LeaderOffsets, Partition};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{CorrelationId, ProcessId, Step, TopicPartition};
use tribunal_model::protocol::{
    DivergingEpoch, EndOffset, FetchResponse, FetchedPartition, ListOffsetsResponse, ListedOffset, OffsetForLeaderEpochResponse,
    Response,
};
use tribunal_model::time::Instant;

/// The result of applying the response for one partition.
#[derive(Clone, Copy, Debug)]
struct Applied {
    next_action: NextAction,
    /// The event that reported the new high watermark, if the high watermark changed.
    high_watermark: Option<Step>,
}

impl Applied {
    fn then(next_action: NextAction) -> Self {
        Self { next_action, high_watermark: None }
    }
}

impl Broker {
    pub(in crate::broker) fn handle_replication_response(
        &mut self,
        from: ProcessId,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        let Some(fetcher) = self.replicator.of(from) else { return };
        // Accept only the response to the in-flight request. A late response to an abandoned request must not be applied, because
        // the log may have changed since.
        let Some(in_flight) = fetcher.in_flight.take_if(|request| request.correlation == correlation) else { return };
        let requested = &in_flight.requested;
        match (in_flight.kind, response) {
            (RequestKind::Batches, Response::Fetch(answer)) => self.apply_batches(from, requested, &answer, cx),
            (RequestKind::EndOfEpoch, Response::OffsetForLeaderEpoch(answer)) => {
                self.apply_epoch_ends(from, requested, &answer, cx);
            }
            (RequestKind::LeaderEnd, Response::ListOffsets(answer)) => {
                self.apply_listed(from, requested, &answer, apply_leader_end, cx);
            }
            (RequestKind::LeaderStart, Response::ListOffsets(answer)) => {
                self.apply_listed(from, requested, &answer, apply_leader_start, cx);
            }
            (kind, other) => panic!("unexpected {:?} response to a request of kind {kind:?}", other.api()),
        }
        self.request_next(from, cx);
    }

    fn apply_batches(&mut self, from: ProcessId, requested: &[PartitionRequest], answer: &FetchResponse, cx: &mut Context<'_>) {
        if answer.error.is_some() {
            self.handle_fetcher_disconnect(from, cx);
            return;
        }
        for (item, part) in requested.iter().zip(&answer.partitions) {
            assert!(item.partition == part.partition, "a response must list partitions in request order");
            if item.is_healthy && self.core.partitions.offsets(item.partition).is_some_and(|offsets| offsets.is_unchanged_by(part))
            {
                continue;
            }
            self.with_answer(from, item, cx, |replica, cx| apply_fetched(replica, part, cx));
            let held_until = self.throttled_until(part, cx);
            if let Some((fetcher, until)) = self.replicator.of(from).zip(held_until) {
                fetcher.hold_back(part.partition, until);
            }
        }
        let served = answer.partitions.iter().filter(|part| !part.batches.is_empty()).map(|part| part.partition);
        if let Some(fetcher) = self.replicator.of(from) {
            fetcher.note_served(served.clone());
        }
        for partition in served {
            self.upkeep.flush_rolled_soon(partition, &self.core, cx);
        }
    }

    /// Returns the time at which a throttled replica may fetch again, or `None` if the replica does not have to wait.
    fn throttled_until(&mut self, part: &FetchedPartition, cx: &Context<'_>) -> Option<Instant> {
        let (me, rate) = (self.core.setup.me, self.core.setup.config.follower_throttled_rate);
        let TopicPartition { partition: index, .. } = part.partition;
        let is_listed = self.core.partitions.get(part.partition)?.log().config().throttled_followers.has(index, me);
        // Never throttle an in-sync replica, because it would fall out of the ISR.
        let is_in_sync = || self.core.image.partition(part.partition).is_some_and(|facts| facts.isr.contains(me));
        if !is_listed || part.batches.is_empty() || is_in_sync() {
            return None;
        }
        let bytes = part.batches.iter().map(|batch| batch.len() as u64).sum();
        self.replicator.throttle.note(bytes, rate, cx.mono())
    }

    fn apply_epoch_ends(
        &mut self,
        from: ProcessId,
        requested: &[PartitionRequest],
        answer: &OffsetForLeaderEpochResponse,
        cx: &mut Context<'_>,
    ) {
        for (item, part) in requested.iter().zip(&answer.partitions) {
            assert!(item.partition == part.partition, "a response must list partitions in request order");
            self.with_answer(from, item, cx, |replica, cx| apply_epoch_end(replica, part, cx));
        }
    }

    fn apply_listed(
        &mut self,
        from: ProcessId,
        requested: &[PartitionRequest],
        answer: &ListOffsetsResponse,
        apply: fn(&mut Partition, &ListedOffset, &mut Context<'_>) -> Applied,
        cx: &mut Context<'_>,
    ) {
        for (item, part) in requested.iter().zip(&answer.partitions) {
            assert!(item.partition == part.partition, "a response must list partitions in request order");
            self.with_answer(from, item, cx, |replica, cx| apply(replica, part, cx));
        }
    }

    /// Applies the response for one partition if the response is still valid. Stops fetching the partition if the disk fails.
    fn with_answer(
        &mut self,
        from: ProcessId,
        requested: &PartitionRequest,
        cx: &mut Context<'_>,
        apply: impl FnOnce(&mut Partition, &mut Context<'_>) -> Applied,
    ) {
        let Some(fetcher) = self.replicator.of(from).filter(|fetcher| fetcher.is_current(requested)) else { return };
        let Some(replica) = self.core.partitions.get_mut(requested.partition) else { return };
        // The log may have been truncated while the request was in flight (KAFKA-7786).
        if replica.log().end_offset() != requested.from {
            return;
        }
        let applied = apply(replica, cx);
        // A failed disk stays offline until the broker restarts, so there is no point in retrying.
        let next_action = if replica.is_offline() { NextAction::Wait } else { applied.next_action };
        let backs_off_until = cx.mono().plus(self.core.setup.config.replica_fetch_backoff);
        fetcher.set_next_action(requested.partition, next_action, backs_off_until);
        if let Some(moved) = applied.high_watermark {
            self.release_committed(requested.partition, moved, cx);
        }
    }
}

/// Applies the Fetch response for one partition.
fn apply_fetched(replica: &mut Partition, part: &FetchedPartition, cx: &mut Context<'_>) -> Applied {
    if let Some(code) = part.error {
        return Applied::then(action_after_error(code));
    }
    // Ignore the rest of the response, because the high watermark and the log start offset apply only to a log that matches the
    // leader's log (`AbstractFetcherThread.processFetchRequest`).
    if let Some(diverging) = part.diverging_epoch {
        replica.truncate_to_divergence(diverging, cx);
        return Applied::then(NextAction::Truncated);
    }
    let leaders = LeaderOffsets { high_watermark: part.high_watermark, log_start: part.log_start_offset };
    match replica.append_fetched(&part.batches, leaders, cx) {
        Ok(high_watermark) => Applied { next_action: NextAction::Request(RequestKind::Batches), high_watermark },
        // The batches may have been corrupted in transit, so fetch them again.
        Err(_) => Applied::then(NextAction::BackOff),
    }
}

/// Truncates the log based on an OffsetForLeaderEpoch response, which the older truncation protocols use.
fn apply_epoch_end(replica: &mut Partition, part: &EndOffset, cx: &mut Context<'_>) -> Applied {
    if let Some(code) = part.error {
        return Applied::then(action_after_error(code));
    }
    let known = part.leader_epoch.zip(part.end_offset);
    let known = known.map(|(epoch, end_offset)| DivergingEpoch { epoch, end_offset });
    let is_aligned = replica.truncate_to_end_of_epoch(known, cx);
    // After a truncation, the logs may still diverge in an older epoch, so check that epoch next (KIP-279).
    Applied::then(NextAction::Request(if is_aligned { RequestKind::Batches } else { RequestKind::EndOfEpoch }))
}

/// Applies the leader's log end offset after an out-of-range fetch. If the follower is ahead of the leader, it truncates its log.
/// Otherwise, the follower requests the leader's log start offset.
fn apply_leader_end(replica: &mut Partition, part: &ListedOffset, cx: &mut Context<'_>) -> Applied {
    Applied::then(match (part.error, part.offset) {
        // A follower can be ahead of the leader after an unclean leader election. The two logs may also differ below the leader's
        // log end offset, but Kafka accepts that risk (`AbstractFetcherThread.fetchOffsetAndTruncate`).
        (None, Some(leader_end)) if leader_end < replica.log().end_offset() => {
            replica.truncate_to_leader_end(leader_end, cx);
            NextAction::Request(RequestKind::Batches)
        }
        (None, Some(_)) => NextAction::Request(RequestKind::LeaderStart),
        (None, None) => NextAction::BackOff,
        (Some(code), _) => action_after_error(code),
    })
}

/// Applies the leader's log start offset. If the follower's log ends before that offset, the follower deletes its records and
/// restarts its log there.
fn apply_leader_start(replica: &mut Partition, part: &ListedOffset, cx: &mut Context<'_>) -> Applied {
    Applied::then(match (part.error, part.offset) {
        (None, Some(leader_start)) => {
            // The leader has deleted the records that this follower needs next. Keeping the old records would leave a gap in the
            // log, so delete them all.
            if leader_start > replica.log().end_offset() {
                replica.restart_at(leader_start, cx);
            }
            NextAction::Request(RequestKind::Batches)
        }
        (None, None) => NextAction::BackOff,
        (Some(code), _) => action_after_error(code),
    })
}

/// Decides how a follower reacts to an error. If its epoch was fenced, the follower waits for newer metadata. If its fetch offset
/// was out of range, the follower requests the leader's offsets. Any other error causes a retry after a backoff.
fn action_after_error(code: ErrorCode) -> NextAction {
    // The leader has a newer epoch, so wait until this broker's metadata catches up.
    if code == ErrorCode::FencedLeaderEpoch {
        NextAction::Wait
    } else if code == ErrorCode::OffsetOutOfRange {
        NextAction::Request(RequestKind::LeaderEnd)
    } else {
        NextAction::BackOff
    }
}
