//! Handles Fetch requests from consumers and followers.
//!
//! Consumers fetch to read records, and followers fetch to replicate them. A follower's fetch also
//! acknowledges every record below its fetch offset. If too little data is available, the request
//! waits until `min_bytes` bytes have accumulated or `max_wait` has elapsed. The broker responds
//! immediately if there is an error, if the logs have diverged, or if it redirects a consumer to a
//! follower in the consumer's rack (KIP-392).
//!
//! Invariant: a follower's fetch counts as an acknowledgment when it arrives, and is not counted
//! again when a delayed response is sent. An immediate response carries the high watermark from
//! *before* the acknowledgment, so a follower sees the effect of its own progress one fetch later.
//!
//! Source: KIP-74, KIP-320, KIP-392, KIP-595, KIP-903; Kafka's `ReplicaManager.fetchMessages`,
//! `DelayedFetch`.

use super::Broker;
use super::partition_errors::{emit_rejection, leader_hint};
use crate::handler::Handler;
use crate::replica::recorded::LeaderInput;
use crate::replica::{DelayedFetch, FetchOrigin, Partition, ReadResult};
use tribunal_model::config::{IsolationLevel, ReplicaSelector};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ReplicaFact};
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::Timer;
use tribunal_model::protocol::{
    FetchPartition, FetchRequest, FetchResponse, FetchedPartition, ReplicaState,
};
use tribunal_model::time::Duration;

/// The space that remains in a fetch response.
#[derive(Clone, Copy, Debug)]
struct Budget {
    remaining: u32,
    /// Whether the next batch may exceed the size limits. The first batch in a response is always
    /// sent, because otherwise a consumer could never get past an oversized batch (KIP-74).
    may_exceed: bool,
}

/// A fetch response, together with the information that determines whether to send it immediately.
struct FetchResult {
    response: FetchResponse,
    bytes: u64,
    is_urgent: bool,
}

impl Handler<FetchRequest> for Broker {
    /// Reads the requested partitions, records a follower's acknowledgment, and then either
    /// responds or delays the request.
    fn handle(&mut self, request: FetchRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        if let Some(follower) = request.replica {
            let timeout = self.core.setup.config.replica_lag_time_max;
            cx.note_timer(|| Timer::ReplicaFetch(follower.broker), Some(timeout));
        }
        let fetch_result = self.read(&request, true, cx);
        let is_satisfied =
            fetch_result.bytes >= u64::from(request.min_bytes) || fetch_result.is_urgent;
        if is_satisfied || request.max_wait == Duration::ZERO || request.partitions.is_empty() {
            cx.reply(reply_to, fetch_result.response.into());
            cx.reuse_fetch_request(request);
        } else {
            cx.reuse_fetch_response(fetch_result.response);
            self.purgatory.delay_fetch(
                DelayedFetch { reply_to, request },
                &mut self.core.partitions,
                cx,
            );
        }
    }
}

impl Broker {
    /// Builds the response to a delayed fetch from the current state of the logs.
    pub(super) fn read_delayed_fetch(
        &mut self,
        request: FetchRequest,
        cx: &mut Context<'_>,
    ) -> FetchResponse {
        let response = self.read(&request, false, cx).response;
        cx.reuse_fetch_request(request);
        response
    }

    /// Returns whether a delayed fetch can be completed after a change to `partition`.
    pub(super) fn can_complete_fetch(
        &mut self,
        request: &FetchRequest,
        partition: TopicPartition,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(item) = request.partitions.iter().find(|item| item.partition == partition) else {
            return false;
        };
        // If the replica is gone or its epoch has changed, respond immediately instead of waiting
        // for the timeout.
        let Some(replica) = self.core.partitions.get(partition) else { return true };
        let origin = fetch_origin(request);
        if replica.check_fetch_origin(item.current_leader_epoch, origin).is_err() {
            return true;
        }
        let end = if is_read_committed(request) {
            replica.last_stable_offset()
        } else {
            replica.readable_end(origin)
        };
        // With a minimum of one byte, any record satisfies the request, so there is no need to read
        // the log.
        if end <= item.fetch_offset || request.min_bytes <= 1 {
            return end > item.fetch_offset;
        }
        let fetch_result = self.read(request, false, cx);
        fetch_result.is_urgent || fetch_result.bytes >= u64::from(request.min_bytes)
    }

    fn read(
        &mut self,
        request: &FetchRequest,
        updates_follower: bool,
        cx: &mut Context<'_>,
    ) -> FetchResult {
        let mut budget = Budget { remaining: request.max_bytes, may_exceed: true };
        let mut partitions = cx.fetch_response_list();
        partitions.reserve(request.partitions.len());
        let (mut bytes, mut is_urgent) = (0, false);
        // A fetch with a stale broker epoch may have to be rejected (KIP-903), so it is always
        // processed in full.
        let follower = request.replica.filter(|fetching_replica| {
            self.core.members.unfenced_epoch(fetching_replica.broker) <= fetching_replica.epoch
        });
        let fetched_at = updates_follower.then(|| cx.mono());
        for item in &request.partitions {
            if let Some(idle) = follower.and_then(|fetching_replica| {
                self.core.partitions.fetch_idle(fetching_replica, item, fetched_at)
            }) {
                if let Some(from) = follower.filter(|_| updates_follower && cx.is_recording()) {
                    self.record_idle_fetch(from, item, cx);
                }
                let read_result = ReadResult {
                    high_watermark: idle.high_watermark,
                    log_start_offset: idle.log_start,
                    ..ReadResult::default()
                };
                partitions.push(partition_response(item.partition, read_result));
                continue;
            }
            if request.rack.is_some() {
                // The choice of a read replica depends on the followers' fetch times.
                self.core.partitions.apply_fetch_times(item.partition);
            }
            // Read before recording the follower's progress, so that the response carries the high
            // watermark from before this fetch, as in `Partition.fetchRecords`.
            let mut read_result = self.read_partition(item, request, budget, cx);
            if updates_follower
                && let Ok(found) = &read_result
                && let Err(code) = self.record_follower_fetch(item, request, found, cx)
            {
                read_result = Err(code);
            }
            let partition_data = match read_result {
                Ok(read_result) => {
                    let size = read_result
                        .batches
                        .iter()
                        .map(|batch| u32::try_from(batch.len()).unwrap_or(u32::MAX))
                        .sum::<u32>();
                    bytes += u64::from(size);
                    budget = Budget {
                        remaining: budget.remaining.saturating_sub(size),
                        may_exceed: budget.may_exceed && size == 0,
                    };
                    // Waiting would not help, because the client must first truncate its log or
                    // fetch from another broker.
                    is_urgent |= read_result.diverging.is_some() || read_result.preferred.is_some();
                    partition_response(item.partition, read_result)
                }
                Err(code) => {
                    is_urgent = true;
                    emit_rejection(ApiKey::Fetch, item.partition, code, cx);
                    FetchedPartition::from_error(
                        item.partition,
                        code,
                        leader_hint(&self.core.image, item.partition, code),
                    )
                }
            };
            partitions.push(partition_data);
        }
        FetchResult { response: FetchResponse { error: None, partitions }, bytes, is_urgent }
    }

    fn read_partition(
        &self,
        item: &FetchPartition,
        request: &FetchRequest,
        budget: Budget,
        cx: &mut Context<'_>,
    ) -> Result<ReadResult, ErrorCode> {
        let replica = self
            .core
            .partitions
            .get(item.partition)
            .ok_or_else(|| self.missing_replica_error(item.partition))?;
        let max_bytes = item.partition_max_bytes.min(budget.remaining);
        if let Some(read_result) = self.redirect_to_preferred_replica(item, request, replica, cx)? {
            return Ok(read_result);
        }
        let origin = fetch_origin(request);
        let mut read_result = if is_read_committed(request) {
            replica.read_committed(item, origin, max_bytes, cx)?
        } else {
            replica.read(item, origin, max_bytes, cx)?
        };
        let is_too_large = read_result
            .batches
            .first()
            .is_some_and(|first| first.len() as u64 > u64::from(max_bytes));
        // Only the first batch in the whole response may exceed the limits. Any other oversized
        // batch must wait until its partition comes first in a request (KIP-74).
        if is_too_large && !budget.may_exceed {
            read_result.batches.clear();
        }
        Ok(read_result)
    }

    /// Returns a result that redirects the consumer to its preferred read replica, or `None` if
    /// this broker should serve the fetch.
    fn redirect_to_preferred_replica(
        &self,
        item: &FetchPartition,
        request: &FetchRequest,
        replica: &Partition,
        cx: &mut Context<'_>,
    ) -> Result<Option<ReadResult>, ErrorCode> {
        // Never redirect a follower, because only a fetch from the leader counts as an
        // acknowledgment.
        let Some(rack) = request.rack.as_ref().filter(|_| request.replica.is_none()) else {
            return Ok(None);
        };
        if self.core.setup.config.replica_selector != ReplicaSelector::RackAware {
            return Ok(None);
        }
        // Check the epoch first, so that a consumer with stale metadata gets an error rather than a
        // redirect from a former leader.
        replica.check_fetch_origin(item.current_leader_epoch, FetchOrigin::ConsumerWithRack)?;
        let (partition, offset) = (item.partition, item.fetch_offset);
        let Some(preferred) = replica.preferred_read_replica(rack, offset, &self.core.members)
        else {
            return Ok(None);
        };
        cx.emit(ReplicaFact::ReadReplicaChosen { partition, replica: preferred, offset });
        let (high_watermark, log_start_offset) =
            (replica.high_watermark(), replica.log().start_offset());
        Ok(Some(ReadResult {
            high_watermark,
            log_start_offset,
            preferred: Some(preferred),
            ..ReadResult::default()
        }))
    }

    #[cold]
    fn record_idle_fetch(&self, from: ReplicaState, item: &FetchPartition, cx: &mut Context<'_>) {
        let replica = self.core.partitions.get(item.partition).expect("an idle replica exists");
        let input = || LeaderInput::Fetch { from, offset: item.fetch_offset, error: None };
        replica.record_input(input, &self.core.members, cx);
    }

    /// Treats a follower's fetch as an acknowledgment of every record below the fetch offset,
    /// unless the follower's log has diverged.
    fn record_follower_fetch(
        &mut self,
        item: &FetchPartition,
        request: &FetchRequest,
        read_result: &ReadResult,
        cx: &mut Context<'_>,
    ) -> Result<(), ErrorCode> {
        let Some(fetching_replica) = request.replica.filter(|_| read_result.diverging.is_none())
        else {
            return Ok(());
        };
        let replica =
            self.core.partitions.get_mut(item.partition).expect("the replica was just read");
        let progress = replica.record_fetch(fetching_replica, item, &self.core.members, cx);
        let input = || LeaderInput::Fetch {
            from: fetching_replica,
            offset: item.fetch_offset,
            error: progress.as_ref().err().copied(),
        };
        replica.record_input(input, &self.core.members, cx);
        let progress = progress?;
        if progress.log_start_moved {
            self.complete_after_delete(item.partition, cx.latest(), cx);
        }
        if let Some(proposal) = progress.proposal {
            self.submit_proposal(proposal, cx);
        }
        if let Some(hw_advanced) = progress.high_watermark {
            self.complete_after_commit(item.partition, hw_advanced, cx);
        }
        Ok(())
    }
}

/// Returns whether the request comes from a `read_committed` consumer.
fn is_read_committed(request: &FetchRequest) -> bool {
    request.replica.is_none() && request.isolation == IsolationLevel::ReadCommitted
}

fn fetch_origin(request: &FetchRequest) -> FetchOrigin {
    match (&request.replica, &request.rack) {
        (Some(_), _) => FetchOrigin::Replica,
        (None, Some(_)) => FetchOrigin::ConsumerWithRack,
        (None, None) => FetchOrigin::Consumer,
    }
}

fn partition_response(partition: TopicPartition, read_result: ReadResult) -> FetchedPartition {
    FetchedPartition {
        partition,
        error: None,
        high_watermark: read_result.high_watermark,
        log_start_offset: read_result.log_start_offset,
        diverging_epoch: read_result.diverging,
        current_leader: None,
        snapshot: None,
        preferred_read_replica: read_result.preferred,
        batches: read_result.batches,
        aborted: read_result.aborted,
    }
}
