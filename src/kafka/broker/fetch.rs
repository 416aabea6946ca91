//! Handles Fetch requests from consumers and followers.
//!
//! Consumers fetch to read records, and followers fetch to replicate them. A follower's fetch also acknowledges every record below
//! its fetch offset. If too little data is available, the request waits until `min_bytes` bytes have accumulated or `max_wait` has
//! elapsed. The broker responds immediately if there is an error, if the logs have diverged, or if it redirects a consumer to a
//! follower in the consumer's rack (KIP-392).
//!
//! Invariant: a follower's fetch counts as an acknowledgment when it arrives, and is not counted again when a delayed response is
//! sent. An immediate response carries the high watermark from *before* the acknowledgment, so a follower sees the effect of its
//! own progress one fetch later.
//!
//! Source: KIP-74, KIP-320, KIP-392, KIP-595, KIP-903; Kafka's `ReplicaManager.fetchMessages`, `DelayedFetch`.

use super::Broker;
use super::refusal::{emit_refusal, leader_hint};
use crate::handler::Handler;
use crate::replica::{Found, ParkedFetch, Partition, Reader};
use tribunal_model::config::{IsolationLevel, ReplicaSelector};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ReplicaFact};
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{FetchPartition, FetchRequest, FetchResponse, FetchedPartition};
use tribunal_model::time::Duration;

/// The space that remains in a fetch response.
#[derive(Clone, Copy, Debug)]
struct Budget {
    left: u32,
    /// Whether the next batch may exceed the size limits. The first batch in a response is always sent, because otherwise a
    /// consumer could never get past an oversized batch (KIP-74).
    may_exceed: bool,
}

/// A fetch response, together with the information that determines whether to send it immediately.
pub(super) struct FetchedAnswer {
    pub(super) answer: FetchResponse,
    bytes: u64,
    is_urgent: bool,
}

impl Handler<FetchRequest> for Broker {
    /// Reads the requested partitions, records a follower's acknowledgment, and then either responds or delays the request.
    fn handle(&mut self, request: FetchRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let reading = self.read(&request, true, cx);
        let is_satisfied = reading.bytes >= u64::from(request.min_bytes) || reading.is_urgent;
        if is_satisfied || request.max_wait == Duration::ZERO || request.partitions.is_empty() {
            cx.reply(reply_to, reading.answer.into());
        } else {
            self.purgatory.park_fetch(ParkedFetch { reply_to, request }, &mut self.core.partitions, cx);
        }
    }
}

impl Broker {
    /// Builds the response to a delayed fetch from the current state of the logs.
    pub(super) fn read_again(&mut self, request: &FetchRequest, cx: &mut Context<'_>) -> FetchedAnswer {
        self.read(request, false, cx)
    }

    /// Returns whether a delayed fetch can be completed after a change to `partition`.
    pub(super) fn is_worth_answering(&mut self, request: &FetchRequest, partition: TopicPartition, cx: &mut Context<'_>) -> bool {
        let Some(item) = request.partitions.iter().find(|item| item.partition == partition) else { return false };
        // If the replica is gone or its epoch has changed, respond immediately instead of waiting for the timeout.
        let Some(replica) = self.core.partitions.get(partition) else { return true };
        let reader = reader_of(request);
        if replica.check_reader(item.current_leader_epoch, reader).is_err() {
            return true;
        }
        let end = if is_committed(request) { replica.last_stable_offset() } else { replica.readable_end(reader) };
        // With a minimum of one byte, any record satisfies the request, so there is no need to read the log.
        if end <= item.fetch_offset || request.min_bytes <= 1 {
            return end > item.fetch_offset;
        }
        let reading = self.read(request, false, cx);
        reading.is_urgent || reading.bytes >= u64::from(request.min_bytes)
    }

    fn read(&mut self, request: &FetchRequest, counts: bool, cx: &mut Context<'_>) -> FetchedAnswer {
        let mut budget = Budget { left: request.max_bytes, may_exceed: true };
        let mut partitions = Vec::with_capacity(request.partitions.len());
        let (mut bytes, mut is_urgent) = (0, false);
        // A fetch with a stale broker epoch may have to be rejected (KIP-903), so it is always processed in full.
        let follower = request.replica.filter(|from| self.core.members.unfenced_epoch(from.broker) <= from.epoch);
        let fetched_at = counts.then(|| cx.mono());
        for item in &request.partitions {
            if let Some(idle) = follower.and_then(|from| self.core.partitions.fetch_idle(from, item, fetched_at)) {
                let found = Found { high_watermark: idle.high_watermark, log_start_offset: idle.log_start, ..Found::default() };
                partitions.push(fetched(item.partition, found));
                continue;
            }
            if request.rack.is_some() {
                // The choice of a read replica depends on the followers' fetch times.
                self.core.partitions.apply_fetch_times(item.partition);
            }
            // Read before recording the follower's progress, so that the response carries the high watermark from before this
            // fetch, as in `Partition.fetchRecords`.
            let found = self.read_one(item, request, budget, cx);
            let found = if counts { found.and_then(|found| self.acknowledge(item, request, found, cx)) } else { found };
            let part = match found {
                Ok(found) => {
                    let size = found.batches.iter().map(|batch| u32::try_from(batch.len()).unwrap_or(u32::MAX)).sum::<u32>();
                    bytes += u64::from(size);
                    budget = Budget { left: budget.left.saturating_sub(size), may_exceed: budget.may_exceed && size == 0 };
                    // Waiting would not help, because the client must first truncate its log or fetch from another broker.
                    is_urgent |= found.diverging.is_some() || found.preferred.is_some();
                    fetched(item.partition, found)
                }
                Err(code) => {
                    is_urgent = true;
                    emit_refusal(ApiKey::Fetch, item.partition, code, cx);
                    FetchedPartition::refused(item.partition, code, leader_hint(&self.core.image, item.partition, code))
                }
            };
            partitions.push(part);
        }
        FetchedAnswer { answer: FetchResponse { error: None, partitions }, bytes, is_urgent }
    }

    fn read_one(
        &self,
        item: &FetchPartition,
        request: &FetchRequest,
        budget: Budget,
        cx: &mut Context<'_>,
    ) -> Result<Found, ErrorCode> {
        let replica = self.core.partitions.get(item.partition).ok_or_else(|| self.absence(item.partition))?;
        let max_bytes = item.partition_max_bytes.min(budget.left);
        if let Some(found) = self.send_elsewhere(item, request, replica, cx)? {
            return Ok(found);
        }
        let reader = reader_of(request);
        let mut found = if is_committed(request) {
            replica.read_committed(item, reader, max_bytes, cx)?
        } else {
            replica.read(item, reader, max_bytes, cx)?
        };
        let is_too_large = found.batches.first().is_some_and(|first| first.len() as u64 > u64::from(max_bytes));
        // Only the first batch in the whole response may exceed the limits. Any other oversized batch must wait until its partition
        // comes first in a request (KIP-74).
        if is_too_large && !budget.may_exceed {
            found.batches.clear();
        }
        Ok(found)
    }

    /// Returns a result that redirects the consumer to its preferred read replica, or `None` if this broker should serve the fetch.
    fn send_elsewhere(
        &self,
        item: &FetchPartition,
        request: &FetchRequest,
        replica: &Partition,
        cx: &mut Context<'_>,
    ) -> Result<Option<Found>, ErrorCode> {
        // Never redirect a follower, because only a fetch from the leader counts as an acknowledgment.
        let Some(rack) = request.rack.as_ref().filter(|_| request.replica.is_none()) else { return Ok(None) };
        if self.core.setup.config.replica_selector != ReplicaSelector::RackAware {
            return Ok(None);
        }
        // Check the epoch first, so that a consumer with stale metadata gets an error rather than a redirect from a former leader.
        replica.check_reader(item.current_leader_epoch, Reader::ConsumerWithRack)?;
        let (partition, offset) = (item.partition, item.fetch_offset);
        let Some(preferred) = replica.preferred_read_replica(rack, offset, &self.core.members) else { return Ok(None) };
        cx.emit(ReplicaFact::ReadReplicaChosen { partition, replica: preferred, offset });
        let (high_watermark, log_start_offset) = (replica.high_watermark(), replica.log().start_offset());
        Ok(Some(Found { high_watermark, log_start_offset, preferred: Some(preferred), ..Found::default() }))
    }

    /// Treats a follower's fetch as an acknowledgment of every record below the fetch offset, unless the follower's log has
    /// diverged.
    fn acknowledge(
        &mut self,
        item: &FetchPartition,
        request: &FetchRequest,
        found: Found,
        cx: &mut Context<'_>,
    ) -> Result<Found, ErrorCode> {
        let Some(from) = request.replica.filter(|_| found.diverging.is_none()) else { return Ok(found) };
        let replica = self.core.partitions.get_mut(item.partition).expect("the replica was just read");
        let progress = replica.record_fetch(from, item, &self.core.members, cx)?;
        if progress.log_start_moved {
            self.release_deleted(item.partition, cx.latest(), cx);
        }
        if let Some(proposal) = progress.proposal {
            self.submit_proposal(proposal, cx);
        }
        if let Some(moved) = progress.high_watermark {
            self.release_committed(item.partition, moved, cx);
        }
        Ok(found)
    }
}

/// Returns whether the request comes from a `read_committed` consumer.
fn is_committed(request: &FetchRequest) -> bool {
    request.replica.is_none() && request.isolation == IsolationLevel::ReadCommitted
}

fn reader_of(request: &FetchRequest) -> Reader {
    match (&request.replica, &request.rack) {
        (Some(_), _) => Reader::Replica,
        (None, Some(_)) => Reader::ConsumerWithRack,
        (None, None) => Reader::Consumer,
    }
}

fn fetched(partition: TopicPartition, found: Found) -> FetchedPartition {
    FetchedPartition {
        partition,
        error: None,
        high_watermark: found.high_watermark,
        log_start_offset: found.log_start_offset,
        diverging_epoch: found.diverging,
        current_leader: None,
        snapshot: None,
        preferred_read_replica: found.preferred,
        batches: found.batches,
        aborted: found.aborted,
    }
}
