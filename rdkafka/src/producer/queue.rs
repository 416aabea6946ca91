//! A producer's queue, which holds each record from `send` until its delivery report has been
//! served.

use std::collections::{BTreeMap, VecDeque};

use tribunal::BrokerId;
use tribunal::context::{ClientCall, ClientNotice, ClientReply, NewRecord, SentReply};
use tribunal::error::ErrorCode;
use tribunal::event::ProducerState;
use tribunal::ids::PartitionIndex;

use crate::client::{Link, Report, index, raw};
use crate::config::Config;
use crate::error::RDKafkaErrorCode;
use crate::message::{OwnedMessage, Timestamp};
use crate::statistics::Statistics;

/// The number of bytes that librdkafka adds to a record's key, value and headers when it checks
/// `message.max.bytes`.
const RECORD_OVERHEAD: usize = 36;
/// The offset in the report for a record that has no offset.
const NO_OFFSET: i64 = -1_001;

/// The leader of each partition of a topic.
pub(super) type Leaders = Vec<Option<BrokerId>>;

/// A record whose delivery has not completed.
struct PendingRecord<D> {
    topic: String,
    record: NewRecord,
    opaque: D,
}

/// An event that is ready for the next poll.
pub(super) enum Event<D> {
    Delivery(Option<RDKafkaErrorCode>, OwnedMessage, D),
    Report(Report),
}

pub(super) struct Queue<D> {
    max_record_bytes: usize,
    /// The values of `queue.buffering.max.messages` and `queue.buffering.max.kbytes`, the latter in
    /// bytes.
    limits: (usize, usize),
    reports_only_errors: bool,
    /// The number of records and of value bytes that count toward `limits`.
    used: (usize, usize),
    /// The number of records and bytes that were delivered.
    delivered: (usize, usize),
    /// The outstanding records, by call number.
    outstanding: BTreeMap<u32, PendingRecord<D>>,
    /// The call numbers of the records that the custom partitioner will receive once their topic is
    /// known.
    unpartitioned: Vec<u32>,
    events: VecDeque<Event<D>>,
    topics: BTreeMap<String, Result<Leaders, RDKafkaErrorCode>>,
    /// The state of a transactional producer, and the error that caused it.
    pub(super) transaction: Option<(ProducerState, Option<RDKafkaErrorCode>)>,
}

/// A record that the custom partitioner has yet to receive.
pub(super) struct UnpartitionedRecord {
    pub(super) topic: String,
    pub(super) key: Option<bytes::Bytes>,
    pub(super) leaders: Leaders,
}

fn value_bytes(record: &NewRecord) -> usize {
    record.value.as_ref().map_or(0, bytes::Bytes::len)
}

/// Converts a partition from the application. No topic has the partition that results from a
/// negative number.
pub(super) fn partition_index(partition: i32) -> PartitionIndex {
    PartitionIndex(u32::try_from(partition).unwrap_or(u32::MAX))
}

/// Converts the error of a transaction, or of a record in a transaction.
pub(super) fn transaction_code(code: ErrorCode) -> RDKafkaErrorCode {
    match RDKafkaErrorCode::from_simulated(code) {
        RDKafkaErrorCode::RequestTimedOut => RDKafkaErrorCode::OperationTimedOut,
        RDKafkaErrorCode::ProducerFenced | RDKafkaErrorCode::InvalidProducerEpoch => {
            RDKafkaErrorCode::Fenced
        }
        // The call is not allowed in the current transaction state.
        RDKafkaErrorCode::InvalidTransactionalState => RDKafkaErrorCode::State,
        code => code,
    }
}

impl<D> Queue<D> {
    pub(super) fn new(config: &Config) -> Self {
        let size = |key| usize::try_from(config.number(key)).unwrap_or(usize::MAX);
        let records = Some(size("queue.buffering.max.messages"))
            .filter(|records| *records > 0)
            .unwrap_or(usize::MAX);
        Self {
            max_record_bytes: size("message.max.bytes"),
            limits: (records, size("queue.buffering.max.kbytes").saturating_mul(1_024)),
            reports_only_errors: config.is_on("delivery.report.only.error"),
            used: (0, 0),
            delivered: (0, 0),
            outstanding: BTreeMap::new(),
            unpartitioned: Vec::new(),
            events: VecDeque::new(),
            topics: BTreeMap::new(),
            transaction: config
                .is_set("transactional.id")
                .then_some((ProducerState::Uninitialized, None)),
        }
    }

    /// Returns the number of records whose delivery reports have not been served.
    pub(super) fn len(&self) -> usize {
        self.used.0
    }

    pub(super) fn leaders(&self, topic: &str) -> Option<&Leaders> {
        self.topics.get(topic)?.as_ref().ok()
    }

    /// Returns the error with which `send` rejects a record, if any.
    pub(super) fn rejection(&self, topic: &str, record: &NewRecord) -> Option<RDKafkaErrorCode> {
        let length = |part: &Option<bytes::Bytes>| part.as_ref().map_or(0, bytes::Bytes::len);
        let headers: usize =
            record.headers.iter().map(|(key, value)| key.len() + length(value) + 2).sum();
        let has_no_partition = |leaders: &Leaders| {
            record.partition.is_some_and(|partition| u64::from(partition.0) >= leaders.len() as u64)
        };
        match self.topics.get(topic) {
            _ if self
                .transaction
                .is_some_and(|(state, _)| state != ProducerState::InTransaction) =>
            {
                Some(RDKafkaErrorCode::State)
            }
            _ if length(&record.key) + value_bytes(record) + headers + RECORD_OVERHEAD
                > self.max_record_bytes =>
            {
                Some(RDKafkaErrorCode::MessageSizeTooLarge)
            }
            _ if self.used.0 >= self.limits.0
                || self.used.1 + value_bytes(record) > self.limits.1 =>
            {
                Some(RDKafkaErrorCode::QueueFull)
            }
            Some(Err(RDKafkaErrorCode::UnknownTopicOrPartition)) => {
                Some(RDKafkaErrorCode::UnknownTopic)
            }
            Some(Err(code)) => Some(*code),
            Some(Ok(leaders)) if has_no_partition(leaders) => {
                Some(RDKafkaErrorCode::UnknownPartition)
            }
            Some(Ok(_)) | None => None,
        }
    }

    /// Passes a record to the simulated producer. If `needs_partitioner` is true, the record waits
    /// for the custom partitioner.
    pub(super) fn push(
        &mut self,
        link: &Link,
        topic: &str,
        record: NewRecord,
        opaque: D,
        needs_partitioner: bool,
    ) {
        let (name, sent) = (topic.to_owned(), record.clone());
        let call = if needs_partitioner {
            ClientCall::SendUnpartitioned { topic: name, record: sent }
        } else {
            ClientCall::Send { topic: name, record: sent }
        };
        let number = link.kafka.post(call);
        self.unpartitioned.extend(needs_partitioner.then_some(number));
        self.used = (self.used.0 + 1, self.used.1 + value_bytes(&record));
        self.outstanding.insert(number, PendingRecord { topic: topic.to_owned(), record, opaque });
    }

    /// Processes the simulated producer's replies and notices. Returns the records that the custom
    /// partitioner must receive now.
    pub(super) fn drain_replies(&mut self, link: &Link) -> Vec<UnpartitionedRecord> {
        let mut ready = Vec::new();
        while let Some((number, reply)) = link.kafka.pop_mailbox() {
            let ClientReply::Notice(notice) = reply else {
                self.complete(number, reply);
                continue;
            };
            match *notice {
                ClientNotice::Disconnected(disconnection) => {
                    self.events
                        .extend(link.on_disconnect(disconnection).into_iter().map(Event::Report));
                }
                ClientNotice::Topic(topic, leaders) => {
                    self.topics.insert(topic, leaders.map_err(RDKafkaErrorCode::from_simulated));
                    ready.extend(self.take_unpartitioned());
                }
                ClientNotice::Transaction(state, code) => {
                    let code = code.map(transaction_code);
                    self.transaction = Some((state, code));
                    self.events.extend(
                        code.filter(|_| state == ProducerState::FatalError)
                            .and_then(|code| link.fail(code))
                            .map(Event::Report),
                    );
                }
                ClientNotice::Statistics(_) => {
                    self.events.push_back(Event::Report(Report::Statistics(self.statistics(link))));
                }
                _ => {}
            }
        }
        ready
    }

    fn take_unpartitioned(&mut self) -> Vec<UnpartitionedRecord> {
        let mut ready = Vec::new();
        for number in std::mem::take(&mut self.unpartitioned) {
            let Some(PendingRecord { topic, record, .. }) = self.outstanding.get(&number) else {
                continue;
            };
            match self.leaders(topic) {
                Some(leaders) => {
                    ready.push(UnpartitionedRecord {
                        topic: topic.clone(),
                        key: record.key.clone(),
                        leaders: leaders.clone(),
                    });
                }
                None => self.unpartitioned.push(number),
            }
        }
        ready
    }

    fn complete(&mut self, number: u32, reply: ClientReply) {
        let Some(PendingRecord { topic, record, opaque }) = self.outstanding.remove(&number) else {
            return;
        };
        let created = Timestamp::CreateTime(record.timestamp.unwrap_or_default().0);
        let (reply, is_appended) = if let ClientReply::LogAppendTime(inner) = reply {
            (*inner, true)
        } else {
            (reply, false)
        };
        let (partition, result, timestamp) = match reply {
            ClientReply::Sent(SentReply { partition, result, timestamp }) => {
                let result = result.map_err(|code| match RDKafkaErrorCode::from_simulated(code) {
                    // The producer stopped retrying after `message.timeout.ms`.
                    RDKafkaErrorCode::RequestTimedOut | RDKafkaErrorCode::NetworkException => {
                        RDKafkaErrorCode::MessageTimedOut
                    }
                    RDKafkaErrorCode::UnknownTopicOrPartition
                        if partition.is_none() && self.leaders(&topic).is_some() =>
                    {
                        RDKafkaErrorCode::UnknownPartition
                    }
                    code => code,
                });
                (
                    partition,
                    result,
                    if is_appended { Timestamp::LogAppendTime(timestamp.0) } else { created },
                )
            }
            ClientReply::Purged { was_in_flight: true } => {
                (None, Err(RDKafkaErrorCode::PurgeInflight), created)
            }
            ClientReply::Purged { was_in_flight: false } => {
                (None, Err(RDKafkaErrorCode::PurgeQueue), created)
            }
            other => unreachable!("unexpected reply to a send: {other:?}"),
        };
        let bytes = value_bytes(&record);
        if result.is_ok() {
            self.delivered = (self.delivered.0 + 1, self.delivered.1 + bytes);
            if self.reports_only_errors {
                return self.release(bytes);
            }
        }
        let partition = partition.or(record.partition).map_or(-1, index);
        // There is no offset if the producer uses `acks=0` or if the send failed.
        let message = OwnedMessage::from_produced(
            topic,
            record,
            timestamp,
            partition,
            result.ok().flatten().map_or(NO_OFFSET, raw),
        );
        self.events.push_back(Event::Delivery(result.err(), message, opaque));
    }

    fn release(&mut self, bytes: usize) {
        self.used = (self.used.0 - 1, self.used.1 - bytes);
    }

    /// Takes the next event. The record of a delivery report no longer counts toward the limits of
    /// the queue.
    pub(super) fn pop(&mut self) -> Option<Event<D>> {
        let event = self.events.pop_front()?;
        if let Event::Delivery(_, message, _) = &event {
            self.release(crate::Message::payload(message).map_or(0, <[u8]>::len));
        }
        Some(event)
    }

    fn statistics(&self, link: &Link) -> Box<Statistics> {
        let mut statistics = link.statistics();
        let signed = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        (statistics.msg_cnt, statistics.msg_size) = (self.used.0 as u64, self.used.1 as u64);
        (statistics.msg_max, statistics.msg_size_max) =
            (self.limits.0 as u64, self.limits.1 as u64);
        (statistics.txmsgs, statistics.txmsg_bytes) =
            (signed(self.delivered.0), signed(self.delivered.1));
        statistics.replyq = signed(self.events.len());
        for (topic, leaders) in &self.topics {
            for (partition, leader) in (0..).zip(leaders.iter().flatten()) {
                statistics.partition(topic, partition, *leader);
            }
        }
        statistics
    }
}
