//! Holds the records of a service's producer until their topic is known.
//!
//! In librdkafka a send never blocks. A record waits in a queue for the topic's metadata, and then
//! fails immediately if its partition does not exist. If the topic does not exist, its records fail
//! after `topic.metadata.propagation.max.ms`.
//!
//! Invariant: a topic's records reach the producer in the order in which the service sent them.
//!
//! Source: librdkafka's `rd_kafka_msg_partitioner` and `rd_kafka_topic_set_notexists`.

use std::collections::VecDeque;

use crate::client::producer::Producer;
use crate::client::sender::Sender;
use tribunal_model::context::{ClientNotice, Context, NewRecord};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{BrokerId, PartitionIndex, SendId};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug)]
pub(super) struct HeldRecord {
    pub(super) send: SendId,
    pub(super) record: NewRecord,
    pub(super) deadline: Instant,
    /// Whether the record is waiting for the service's custom partitioner.
    pub(super) needs_partition: bool,
}

#[derive(Clone, Debug)]
pub(super) struct ProducerTopic {
    name: String,
    /// The topic's index in the producer's metadata.
    index: usize,
    held: VecDeque<HeldRecord>,
    /// The leader of each partition, or the error with which sends fail. The value is `None` while
    /// sends must wait.
    cached_leaders: Option<Result<Vec<Option<BrokerId>>, ErrorCode>>,
    /// The version of the metadata that `cached_leaders` is based on.
    version: u32,
    /// The time at which a Metadata response first reported that the topic does not exist.
    missing_since: Option<Instant>,
}

impl ProducerTopic {
    pub(super) fn new(name: &str, index: usize) -> Self {
        Self {
            name: name.to_owned(),
            index,
            held: VecDeque::new(),
            cached_leaders: None,
            version: 0,
            missing_since: None,
        }
    }

    pub(super) fn hold(&mut self, record: HeldRecord) {
        self.held.push_back(record);
    }

    /// Gives a partition to the oldest record that is waiting for the custom partitioner.
    pub(super) fn set_partition(&mut self, partition: PartitionIndex) {
        if let Some(held) = self.held.iter_mut().find(|held| held.needs_partition) {
            (held.record.partition, held.needs_partition) = (Some(partition), false);
        }
    }

    /// Applies new metadata. Returns a notice for the service if the topic has changed.
    pub(super) fn apply_metadata(
        &mut self,
        sender: &Sender,
        propagation: Option<Duration>,
        now: Instant,
    ) -> Option<ClientNotice> {
        let metadata = sender.metadata();
        if std::mem::replace(&mut self.version, metadata.version()) == metadata.version() {
            return None;
        }
        self.missing_since =
            self.missing_since.or(Some(now)).filter(|_| metadata.is_deleted(self.index));
        let is_missing = self
            .missing_since
            .zip(propagation)
            .is_some_and(|(since, propagation)| now.since(since) >= propagation);
        let error = metadata
            .topic_error(self.index)
            .or(is_missing.then_some(ErrorCode::UnknownTopicOrPartition));
        let leaders = |count| {
            (0..count)
                .map(|partition| sender.leader(self.index, PartitionIndex(partition)))
                .collect()
        };
        let cached_leaders = error
            .map(Err)
            .or_else(|| sender.topic(self.index).map(|(_, count)| Ok(leaders(count))));
        if cached_leaders == self.cached_leaders {
            return None;
        }
        self.cached_leaders = cached_leaders;
        Some(ClientNotice::Topic(self.name.clone(), self.cached_leaders.clone()?))
    }

    /// Passes the records that no longer have to wait to the producer, and fails those that cannot
    /// be sent.
    pub(super) fn release(&mut self, producer: &mut Producer, cx: &mut Context<'_>) {
        while let Some(first) = self.held.front() {
            let error = match &self.cached_leaders {
                Some(Err(code)) => Some(*code),
                Some(Ok(leaders)) if !first.needs_partition => {
                    let is_unknown = first
                        .record
                        .partition
                        .is_some_and(|partition| u64::from(partition.0) >= leaders.len() as u64);
                    is_unknown.then_some(ErrorCode::UnknownTopicOrPartition)
                }
                _ if first.deadline <= cx.mono() => Some(ErrorCode::RequestTimedOut),
                _ => return,
            };
            let Some(HeldRecord { send, record, .. }) = self.held.pop_front() else { return };
            match error {
                Some(code) => producer.fail_send(send, code, cx),
                None => producer.send_to(self.index, send, record, cx),
            }
        }
    }

    pub(super) fn fail_all(
        &mut self,
        producer: &mut Producer,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        self.held.drain(..).for_each(|held| producer.fail_send(held.send, code, cx));
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.held.front().map(|held| held.deadline)
    }
}
