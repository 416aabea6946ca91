//! A share consumer's sessions with the partition leaders, in which it fetches and acknowledges
//! records.
//!
//! An acknowledgment must go to the broker that delivered the record, because only that broker
//! holds the lock. If the session with that broker has ended, the acknowledgment fails and the
//! record is delivered again.
//!
//! Invariant: each session has at most one request in flight.

use std::sync::Arc;

use super::application::{Delivery, deliveries};
use super::{ShareConsumer, ShareRequest};
use crate::client::backoff::RetryKind;
use crate::client::connection::ClientTimer;
use tribunal_model::config::AcquireMode;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ShareFact;
use tribunal_model::ids::{BrokerId, Offset, TopicPartition};
use tribunal_model::protocol::{
    AcknowledgeType, AcknowledgmentBatch, PartitionAcknowledgments, Request, SHARE_FINAL_EPOCH,
    SHARE_INITIAL_EPOCH, ShareAcknowledgeRequest, ShareFetchRequest, SharePartitionResult,
};
use tribunal_model::sorted::{SortedMap, SortedSet};

type Acknowledgments = SortedMap<TopicPartition, Vec<AcknowledgmentBatch>>;

#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// The epoch of the next request, or of the request in flight.
    epoch: i32,
    /// The partitions that the broker has in the session.
    partitions: SortedSet<TopicPartition>,
    /// The acknowledgments that have not been sent yet.
    unsent: SortedMap<TopicPartition, SortedMap<Offset, AcknowledgeType>>,
    /// The acknowledgments in the request in flight, or `None` if no request is in flight.
    in_flight: Option<Acknowledgments>,
}

impl Session {
    /// Removes the unsent acknowledgments, and converts them into batches of consecutive offsets
    /// with the same type.
    fn take_acknowledgments(&mut self) -> Acknowledgments {
        let batches = |offsets: SortedMap<Offset, AcknowledgeType>| {
            let mut batches: Vec<AcknowledgmentBatch> = Vec::new();
            for (offset, kind) in offsets {
                match batches
                    .last_mut()
                    .filter(|batch| batch.last.next() == offset && batch.types == [kind])
                {
                    Some(batch) => batch.last = offset,
                    None => batches.push(AcknowledgmentBatch {
                        first: offset,
                        last: offset,
                        types: vec![kind],
                    }),
                }
            }
            batches
        };
        let taken = std::mem::take(&mut self.unsent)
            .into_iter()
            .map(|(partition, offsets)| (partition, batches(offsets)));
        self.in_flight.insert(taken.collect()).clone()
    }
}

/// Returns the timer that delays the next fetch from a broker after an error.
fn backoff_timer(broker: BrokerId) -> ClientTimer {
    ClientTimer::Partition(u32::from(broker.0))
}

impl ShareConsumer {
    /// Queues acknowledgments for the records that `broker` has delivered.
    pub(super) fn acknowledge(
        &mut self,
        broker: BrokerId,
        acknowledged: Vec<(TopicPartition, Offset, AcknowledgeType)>,
        cx: &mut Context<'_>,
    ) {
        let Some(session) =
            self.sessions.get_mut(&broker).filter(|session| session.epoch > SHARE_INITIAL_EPOCH)
        else {
            let partitions = acknowledged.into_iter().map(|(partition, ..)| partition).collect();
            return self.report_unacknowledged(&partitions, ErrorCode::ShareSessionNotFound, cx);
        };
        for (partition, offset, kind) in acknowledged {
            session.unsent.entry(partition).or_default().insert(offset, kind);
        }
    }

    fn report_unacknowledged(
        &self,
        partitions: &SortedSet<TopicPartition>,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        for partition in partitions.iter().copied() {
            cx.emit(ShareFact::ShareAcknowledgmentFailed {
                group: self.share.group.clone(),
                partition,
                code,
            });
        }
    }

    /// Reports the accepted and rejected records of each partition for which `results` has no
    /// error.
    fn report_acknowledged(
        &self,
        sent: Acknowledgments,
        results: &[SharePartitionResult],
        cx: &mut Context<'_>,
    ) {
        for (partition, batches) in sent {
            let is_final = |batch: &&AcknowledgmentBatch| {
                matches!(batch.types[..], [AcknowledgeType::Accept | AcknowledgeType::Reject])
            };
            let ranges: Vec<_> =
                batches.iter().filter(is_final).map(|batch| (batch.first, batch.last)).collect();
            let has_failed = results
                .iter()
                .any(|result| result.partition == partition && result.acknowledge_error.is_some());
            if !has_failed && !ranges.is_empty() {
                cx.emit(ShareFact::ShareAcknowledgmentSucceeded {
                    group: self.share.group.clone(),
                    partition,
                    ranges: Arc::new(ranges),
                });
            }
        }
    }

    /// Forgets a session that the broker no longer has. The next fetch opens a new session.
    pub(super) fn end_session(&mut self, broker: BrokerId, code: ErrorCode, cx: &mut Context<'_>) {
        let Some(session) = self.sessions.remove(&broker) else { return };
        let in_flight = session.in_flight.unwrap_or_default();
        self.report_unacknowledged(
            &session.unsent.into_keys().chain(in_flight.into_keys()).collect(),
            code,
            cx,
        );
    }

    /// Returns the assigned partitions by leader, and requests new metadata if a leader is unknown.
    fn partitions_by_leader(&mut self) -> SortedMap<BrokerId, SortedSet<TopicPartition>> {
        let mut by_leader: SortedMap<BrokerId, SortedSet<TopicPartition>> = SortedMap::new();
        for partition in self.membership.assignment.iter().copied() {
            let topic = (0..self.metadata.topic_count())
                .find(|index| self.metadata.topic(*index) == Some(partition.topic));
            match topic.and_then(|topic| self.metadata.leader(topic, partition.partition)) {
                Some(leader) => drop(by_leader.entry(leader.leader).or_default().insert(partition)),
                None if self.metadata.is_waiting() => {}
                None => self.metadata.request_update(),
            }
        }
        by_leader
    }

    pub(super) fn send_session_requests(&mut self, cx: &mut Context<'_>) {
        let is_polling = !self.application.is_busy() && !self.is_closing;
        let mut by_leader = if is_polling { self.partitions_by_leader() } else { SortedMap::new() };
        let brokers: SortedSet<BrokerId> =
            self.sessions.keys().chain(by_leader.keys()).copied().collect();
        for broker in brokers.iter().copied() {
            let session = self.sessions.get(&broker);
            if !self.connections.is_available(broker)
                || session.is_some_and(|session| session.in_flight.is_some())
            {
                continue;
            }
            let has_acknowledgments = session.is_some_and(|session| !session.unsent.is_empty());
            let to_fetch = by_leader
                .remove(&broker)
                .filter(|_| self.timers.due(&backoff_timer(broker)).is_none());
            let request = match to_fetch {
                Some(to_fetch) => self.fetch_request(broker, to_fetch),
                None if has_acknowledgments || self.is_closing_sessions() => {
                    self.acknowledge_request(broker)
                }
                None => continue,
            };
            self.connections.send(broker, request, ShareRequest::Session, &mut self.timers, cx);
        }
    }

    fn fetch_request(&mut self, broker: BrokerId, to_fetch: SortedSet<TopicPartition>) -> Request {
        let (session, config) = (self.sessions.entry(broker).or_default(), &self.setup.config);
        let mut partitions = session.take_acknowledgments();
        // A partition with acknowledgments is added to the session, so it must be removed again
        // unless it is still wanted.
        let in_session: SortedSet<TopicPartition> =
            session.partitions.iter().chain(partitions.keys()).copied().collect();
        for partition in to_fetch.difference(&in_session) {
            partitions.insert(*partition, Vec::new());
        }
        let forgotten = in_session.difference(&to_fetch).copied().collect();
        session.partitions = to_fetch;
        ShareFetchRequest {
            group: self.share.group.clone(),
            member: self.membership.member.clone(),
            session_epoch: session.epoch,
            max_wait: config.fetch_max_wait,
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes.max(1),
            max_records: config.max_poll_records,
            batch_size: config.max_poll_records,
            is_record_limit: config.share_acquire_mode == AcquireMode::RecordLimit,
            is_renewal: false,
            partitions: partitions
                .into_iter()
                .map(|(partition, batches)| PartitionAcknowledgments { partition, batches })
                .collect(),
            forgotten,
        }
        .into()
    }

    fn acknowledge_request(&mut self, broker: BrokerId) -> Request {
        let is_closing = self.is_closing_sessions();
        let session = self.sessions.entry(broker).or_default();
        if is_closing {
            session.epoch = SHARE_FINAL_EPOCH;
        }
        let partitions = session.take_acknowledgments();
        let is_renewal =
            partitions.values().flatten().any(|batch| batch.types == [AcknowledgeType::Renew]);
        let partitions = partitions
            .into_iter()
            .map(|(partition, batches)| PartitionAcknowledgments { partition, batches })
            .collect();
        let (group, member) = (self.share.group.clone(), self.membership.member.clone());
        ShareAcknowledgeRequest {
            group,
            member,
            session_epoch: session.epoch,
            is_renewal,
            partitions,
        }
        .into()
    }

    /// Handles a ShareFetch or ShareAcknowledge response.
    pub(super) fn handle_session_response(
        &mut self,
        from: BrokerId,
        error: Option<ErrorCode>,
        results: Vec<SharePartitionResult>,
        cx: &mut Context<'_>,
    ) {
        let Some(session) = self.sessions.get_mut(&from) else { return };
        let mut has_error = error.is_some();
        let sent = session.in_flight.take_if(|_| error.is_none()).unwrap_or_default();
        match error {
            Some(code) => self.end_session(from, code, cx),
            None if session.epoch == SHARE_FINAL_EPOCH => drop(self.sessions.remove(&from)),
            None => session.epoch = session.epoch.checked_add(1).unwrap_or(1),
        }
        self.report_acknowledged(sent, &results, cx);
        let mut records: Vec<Delivery> = Vec::new();
        for result in results {
            if let Some(code) = result.acknowledge_error {
                cx.emit(ShareFact::ShareAcknowledgmentFailed {
                    group: self.share.group.clone(),
                    partition: result.partition,
                    code,
                });
            }
            if result.error.is_some() {
                has_error = true;
                if !result
                    .current_leader
                    .is_some_and(|leader| self.metadata.advance_leader(result.partition, leader))
                {
                    self.metadata.request_update();
                }
            }
            records.extend(deliveries(&result, &self.setup));
        }
        if has_error {
            let delay = self.backoff.delay_after(1, RetryKind::Partition(u32::from(from.0)), cx);
            self.timers.set(backoff_timer(from), cx.mono().plus(delay), cx.causal_context());
        }
        self.application.buffer(from, records, cx);
    }
}
