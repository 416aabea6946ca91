//! Applies a leader's responses to the local follower replicas.
//!
//! Depending on the response, a follower appends records, truncates its log, backs off or waits for
//! newer metadata.
//!
//! Invariant: a response changes a log only if the replica is still a follower in the epoch of the
//! request and the log still ends at the fetch offset.

use super::{NextAction, PartitionRequest, RequestKind, leader_offsets};
use crate::broker::Broker;
use crate::replica::Partition;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{CorrelationId, ProcessId, Step, TopicPartition};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{
    DivergingEpoch, EndOffset, FetchResponse, FetchedPartition, ListOffsetsResponse, ListedOffset,
    OffsetForLeaderEpochResponse, Response,
};
use tribunal_model::time::Instant;

/// The result of applying the response for one partition.
#[derive(Clone, Copy, Debug)]
struct ApplyResult {
    next_action: NextAction,
    /// The event that reported the new high watermark, if the high watermark changed.
    high_watermark: Option<Step>,
}

impl ApplyResult {
    fn new(next_action: NextAction) -> Self {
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
        let Some(fetcher) = self.replicator.fetcher_for(from) else { return };
        // Accept only the response to the in-flight request. A late response to an abandoned
        // request must not be applied, because the log may have changed since.
        let Some(in_flight) =
            fetcher.in_flight.take_if(|request| request.correlation == correlation)
        else {
            return;
        };
        let requested = &in_flight.requested;
        match (in_flight.kind, response) {
            (RequestKind::Fetch, Response::Fetch(body)) => {
                self.apply_batches(from, requested, &body, cx);
                cx.reuse_fetch_response(body);
            }
            (RequestKind::EndOfEpoch, Response::OffsetForLeaderEpoch(body)) => {
                self.apply_epoch_ends(from, requested, &body, cx);
            }
            (RequestKind::LeaderEnd, Response::ListOffsets(body)) => {
                self.apply_list_offsets(from, requested, &body, apply_leader_end, cx);
            }
            (RequestKind::LeaderStart, Response::ListOffsets(body)) => {
                self.apply_list_offsets(from, requested, &body, apply_leader_start, cx);
            }
            (kind, other) => {
                panic!("unexpected {:?} response to a request of kind {kind:?}", other.api())
            }
        }
        if let Some(fetcher) = self.replicator.fetcher_for(from) {
            fetcher.spare_requested = in_flight.requested;
        }
        self.request_next(from, cx);
    }

    fn apply_batches(
        &mut self,
        from: ProcessId,
        requested: &[PartitionRequest],
        response: &FetchResponse,
        cx: &mut Context<'_>,
    ) {
        if response.error.is_some() {
            self.handle_fetcher_disconnect(from, cx);
            return;
        }
        for (item, partition_data) in requested.iter().zip(&response.partitions) {
            assert!(
                item.partition == partition_data.partition,
                "a response must list partitions in request order"
            );
            if item.is_healthy
                && self
                    .core
                    .partitions
                    .offsets(item.partition)
                    .is_some_and(|offsets| offsets.is_unchanged_by(partition_data))
            {
                continue;
            }
            if self.replicator.fetcher_for(from).is_some_and(|it| it.is_omitted(partition_data)) {
                continue;
            }
            self.apply_if_current(from, item, cx, |replica, cx| {
                apply_fetched(replica, partition_data, cx)
            });
            let throttle_end = self.throttled_until(partition_data, cx);
            if let Some((fetcher, deadline)) = self.replicator.fetcher_for(from).zip(throttle_end) {
                fetcher.delay_partition(partition_data.partition, deadline);
            }
        }
        let served = response
            .partitions
            .iter()
            .filter(|partition_data| !partition_data.batches.is_empty())
            .map(|partition_data| partition_data.partition);
        if let Some(fetcher) = self.replicator.fetcher_for(from) {
            fetcher.move_to_end(served.clone());
        }
        for partition in served {
            self.periodic_tasks.flush_rolled_soon(partition, &self.core, cx);
        }
    }

    /// Returns the time at which a throttled replica may fetch again, or `None` if the replica does
    /// not have to wait.
    fn throttled_until(
        &mut self,
        partition_data: &FetchedPartition,
        cx: &Context<'_>,
    ) -> Option<Instant> {
        let (broker_id, rate) =
            (self.core.setup.me, self.core.setup.config.follower_throttled_rate);
        let TopicPartition { partition: index, .. } = partition_data.partition;
        let is_throttled = self
            .core
            .partitions
            .get(partition_data.partition)?
            .log()
            .config()
            .throttled_followers
            .contains(index, broker_id);
        // Never throttle an in-sync replica, because it would fall out of the ISR.
        let is_in_sync = || {
            self.core
                .image
                .partition(partition_data.partition)
                .is_some_and(|partition_state| partition_state.isr.contains(broker_id))
        };
        if !is_throttled || partition_data.batches.is_empty() || is_in_sync() {
            return None;
        }
        let bytes = partition_data.batches.iter().map(|batch| batch.len() as u64).sum();
        self.replicator.throttle.record(bytes, rate, cx.mono())
    }

    fn apply_epoch_ends(
        &mut self,
        from: ProcessId,
        requested: &[PartitionRequest],
        response: &OffsetForLeaderEpochResponse,
        cx: &mut Context<'_>,
    ) {
        for (item, partition_data) in requested.iter().zip(&response.partitions) {
            assert!(
                item.partition == partition_data.partition,
                "a response must list partitions in request order"
            );
            self.apply_if_current(from, item, cx, |replica, cx| {
                apply_epoch_end(replica, partition_data, cx)
            });
        }
    }

    fn apply_list_offsets(
        &mut self,
        from: ProcessId,
        requested: &[PartitionRequest],
        response: &ListOffsetsResponse,
        apply: fn(&mut Partition, &ListedOffset, &mut Context<'_>) -> ApplyResult,
        cx: &mut Context<'_>,
    ) {
        for (item, partition_data) in requested.iter().zip(&response.partitions) {
            assert!(
                item.partition == partition_data.partition,
                "a response must list partitions in request order"
            );
            self.apply_if_current(from, item, cx, |replica, cx| apply(replica, partition_data, cx));
        }
    }

    /// Applies the response for one partition if the response is still valid. Stops fetching the
    /// partition if the disk fails.
    fn apply_if_current(
        &mut self,
        from: ProcessId,
        requested: &PartitionRequest,
        cx: &mut Context<'_>,
        apply: impl FnOnce(&mut Partition, &mut Context<'_>) -> ApplyResult,
    ) {
        let Some(fetcher) =
            self.replicator.fetcher_for(from).filter(|fetcher| fetcher.is_current(requested))
        else {
            return;
        };
        let Some(replica) = self.core.partitions.get_mut(requested.partition) else { return };
        // The log may have been truncated while the request was in flight (KAFKA-7786).
        if replica.log().end_offset() != requested.fetch_offset {
            return;
        }
        assert!(!replica.is_leader(), "a leader must not apply a response from another replica");
        assert!(
            replica.epoch() == Some(requested.epoch),
            "a follower must not apply a response from an earlier leader epoch"
        );
        let applied = apply(replica, cx);
        // A failed disk stays offline until the broker restarts, so there is no point in retrying.
        let next_action = if replica.is_offline() { NextAction::Wait } else { applied.next_action };
        let backoff_until = cx.mono().plus(self.core.setup.config.replica_fetch_backoff);
        fetcher.set_next_action(requested.partition, next_action, backoff_until);
        if let Some(hw_advanced) = applied.high_watermark {
            self.complete_after_commit(requested.partition, hw_advanced, cx);
        }
    }
}

/// Applies the Fetch response for one partition.
fn apply_fetched(
    replica: &mut Partition,
    partition_data: &FetchedPartition,
    cx: &mut Context<'_>,
) -> ApplyResult {
    if let Some(code) = partition_data.error {
        return ApplyResult::new(action_after_error(code));
    }
    // Ignore the rest of the response, because the high watermark and the log start offset apply
    // only to a log that matches the leader's log (`AbstractFetcherThread.processFetchRequest`).
    if let Some(diverging) = partition_data.diverging_epoch {
        replica.truncate_to_divergence(diverging, cx);
        let is_cached = !cx.is_repaired(Repair::RepeatLeaderOffsets);
        return ApplyResult::new(NextAction::Truncated(
            is_cached.then(|| leader_offsets(partition_data)),
        ));
    }
    match replica.append_fetched(&partition_data.batches, leader_offsets(partition_data), cx) {
        Ok(high_watermark) => {
            ApplyResult { next_action: NextAction::Request(RequestKind::Fetch), high_watermark }
        }
        // The batches may have been corrupted in transit, so fetch them again.
        Err(_) => ApplyResult::new(NextAction::BackOff),
    }
}

/// Truncates the log based on an OffsetForLeaderEpoch response, which the older truncation
/// protocols use.
fn apply_epoch_end(
    replica: &mut Partition,
    partition_data: &EndOffset,
    cx: &mut Context<'_>,
) -> ApplyResult {
    if let Some(code) = partition_data.error {
        return ApplyResult::new(action_after_error(code));
    }
    let epoch_end = partition_data.leader_epoch.zip(partition_data.end_offset);
    let epoch_end = epoch_end.map(|(epoch, end_offset)| DivergingEpoch { epoch, end_offset });
    let is_aligned = replica.truncate_to_end_of_epoch(epoch_end, cx);
    // After a truncation, the logs may still diverge in an older epoch, so check that epoch next
    // (KIP-279).
    ApplyResult::new(NextAction::Request(if is_aligned {
        RequestKind::Fetch
    } else {
        RequestKind::EndOfEpoch
    }))
}

/// Applies the leader's log end offset after an out-of-range fetch. If the follower is ahead of the
/// leader, it truncates its log. Otherwise, the follower requests the leader's log start offset.
fn apply_leader_end(
    replica: &mut Partition,
    partition_data: &ListedOffset,
    cx: &mut Context<'_>,
) -> ApplyResult {
    ApplyResult::new(match (partition_data.error, partition_data.offset) {
        // A follower can be ahead of the leader after an unclean leader election. The two logs may
        // also differ below the leader's log end offset, but Kafka accepts that risk
        // (`AbstractFetcherThread.fetchOffsetAndTruncate`).
        (None, Some(leader_end)) if leader_end < replica.log().end_offset() => {
            replica.truncate_to_leader_end(leader_end, cx);
            NextAction::Request(RequestKind::Fetch)
        }
        (None, Some(_)) => NextAction::Request(RequestKind::LeaderStart),
        (None, None) => NextAction::BackOff,
        (Some(code), _) => action_after_error(code),
    })
}

/// Applies the leader's log start offset. If the follower's log ends before that offset, the
/// follower deletes its records and restarts its log there.
fn apply_leader_start(
    replica: &mut Partition,
    partition_data: &ListedOffset,
    cx: &mut Context<'_>,
) -> ApplyResult {
    ApplyResult::new(match (partition_data.error, partition_data.offset) {
        (None, Some(leader_start)) => {
            // The leader has deleted the records that this follower needs next. Keeping the old
            // records would leave a gap in the log, so delete them all.
            if leader_start > replica.log().end_offset() {
                replica.restart_at(leader_start, cx);
            }
            NextAction::Request(RequestKind::Fetch)
        }
        (None, None) => NextAction::BackOff,
        (Some(code), _) => action_after_error(code),
    })
}

/// Decides how a follower reacts to an error. If its epoch was fenced, the follower waits for newer
/// metadata. If its fetch offset was out of range, the follower requests the leader's offsets. Any
/// other error causes a retry after a backoff.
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
