//! Implements `poll`. A poll first advances the group protocol and then returns up to
//! `max.poll.records` records from one or more partitions.
//!
//! Fetched records wait in a per-partition buffer. Polls drain the partitions in the order in which
//! their fetch responses arrived. A partition that is paused or pending revocation is skipped but
//! keeps its place in the queue.
//!
//! Invariant: a position advances when records are polled, not when they are fetched, so a
//! committed position covers only records that a poll has returned.
//!
//! Source: Kafka's `KafkaConsumer.poll` and `FetchCollector`.

use std::sync::Arc;

use super::KafkaConsumer;
use crate::client::membership::ProtocolMember;
use crate::client::position::{AssignedPartition, Buffer, RecordBody};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, PollFacts};
use tribunal_model::time::CausalContext;

/// The records that a poll returned for one partition.
#[derive(Clone, Debug)]
pub(in crate::client) struct PolledPartition {
    /// The consumer's local ID for the partition.
    pub(in crate::client) local_id: u32,
    pub(in crate::client) topic: String,
    pub(in crate::client) poll: Arc<PollFacts>,
    /// The record values and headers, or an empty list if the application does not need them.
    pub(in crate::client) bodies: Vec<RecordBody>,
    /// The poll event. The trace links the processing of these records to the poll that returned
    /// them.
    pub(in crate::client) poll_context: CausalContext,
}

impl KafkaConsumer {
    /// Buffers fetched records until they are polled.
    pub(super) fn buffer_records(&mut self, local_id: u32, buffer: Buffer, cx: &mut Context<'_>) {
        let Some(assigned) = self.assigned.get_mut(&local_id) else { return };
        if !buffer.records.is_empty() {
            assigned.buffer = Some(buffer);
            self.ready.push_back(local_id);
            return;
        }
        // The response contains only control batches or a corrupt batch, so it has no records for
        // the application. Advance the position past the decoded batches anyway, or the consumer
        // would fetch them forever.
        if buffer.end.0 > assigned.offset() {
            assigned.advance(buffer.end.0, buffer.end.1);
        }
        if buffer.is_corrupt {
            self.handle_partition_error(local_id, ErrorCode::CorruptMessage, None, cx);
        }
    }

    /// Advances any rebalance and performs the auto-commit during a poll.
    pub(in crate::client) fn poll_group(&mut self, cx: &mut Context<'_>) {
        match self.group.as_ref().map(|group| &group.member) {
            None => return,
            Some(ProtocolMember::Classic(_)) => self.poll_classic(cx),
            Some(ProtocolMember::Consumer(_)) => self.poll_consumer_protocol(cx),
        }
        self.auto_commit(cx);
    }

    /// Returns up to `max` buffered records to the application.
    pub(in crate::client) fn poll_records(
        &mut self,
        max: usize,
        cx: &mut Context<'_>,
    ) -> Vec<PolledPartition> {
        self.poll_records_where(|_| true, max, cx)
    }

    /// Like [`KafkaConsumer::poll_records`], but returns only the records of the partitions whose
    /// local IDs match `predicate`.
    pub(super) fn poll_records_where(
        &mut self,
        predicate: impl Fn(u32) -> bool,
        max: usize,
        cx: &mut Context<'_>,
    ) -> Vec<PolledPartition> {
        let mut remaining = max;
        let mut returned = Vec::new();
        let mut corrupt = Vec::new();
        let mut skipped = Vec::new();
        while remaining > 0 {
            let Some(local_id) = self.ready.pop_front() else { break };
            // Skip a partition that was unassigned or repositioned after it was queued.
            let Some(assigned) =
                self.assigned.get_mut(&local_id).filter(|assigned| assigned.buffer.is_some())
            else {
                continue;
            };
            if assigned.is_suspended() || !predicate(local_id) {
                skipped.push(local_id);
                continue;
            }
            let Some(TakenRecords { poll, bodies, arrival }) = take_records(assigned, remaining)
            else {
                continue;
            };
            remaining -= poll.records.len();
            cx.resume(arrival);
            let cause = cx.emit(ClientFact::PollReturned { poll: Arc::clone(&poll) });
            let poll_context = CausalContext { cause, ..arrival };
            cx.resume(poll_context);
            let topic = if self.keeps_values {
                self.metadata.name(assigned.topic).unwrap_or_default().to_owned()
            } else {
                String::new()
            };
            returned.push(PolledPartition { local_id, topic, poll, bodies, poll_context });
            match &assigned.buffer {
                // A partition's remaining records are returned before those of other partitions, in
                // the next poll if necessary (`FetchBuffer.nextInLineFetch`).
                Some(buffer) if !buffer.records.is_empty() => self.ready.push_front(local_id),
                Some(buffer) => {
                    corrupt.extend(buffer.is_corrupt.then_some(local_id));
                    assigned.buffer = None;
                }
                None => {}
            }
        }
        // Kafka differs: Kafka's consumer moves paused partitions to the end of the queue
        // (`FetchCollector.collectFetch`).
        for local_id in skipped.into_iter().rev() {
            self.ready.push_front(local_id);
        }
        // Report corruption after the loop, so that the records before the corrupt batch are
        // returned first and are not lost.
        for local_id in corrupt {
            self.handle_partition_error(local_id, ErrorCode::CorruptMessage, None, cx);
        }
        returned
    }
}

/// The records that a poll takes from one partition.
struct TakenRecords {
    poll: Arc<PollFacts>,
    bodies: Vec<RecordBody>,
    arrival: CausalContext,
}

/// Takes up to `max` records from a partition's buffer and advances the position. The buffer is
/// kept even after its last record is taken, because the consumer may still need to report that the
/// next batch is corrupt.
fn take_records(assigned: &mut AssignedPartition, max: usize) -> Option<TakenRecords> {
    let buffer = assigned.buffer.as_mut()?;
    let count = max.min(buffer.records.len());
    let records: Vec<_> = buffer.records.drain(..count).collect();
    let bodies: Vec<_> = buffer.bodies.drain(..count.min(buffer.bodies.len())).collect();
    let last = records.last()?;
    // The buffer's end offset can be more than one past its last record because of control batches
    // or compaction.
    let (position, epoch) = if buffer.records.is_empty() {
        buffer.end
    } else {
        (last.offset.next(), last.leader_epoch)
    };
    let Buffer { partition, high_watermark, arrival, .. } = *buffer;
    assigned.advance(position, epoch);
    Some(TakenRecords {
        poll: Arc::new(PollFacts { partition, records, position, high_watermark }),
        bodies,
        arrival,
    })
}
