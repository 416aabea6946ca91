//! A producer that belongs to a service (a user program in the simulation). The service receives a
//! reply when each send completes and when each transactional call returns.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::topic::{HeldRecord, ProducerTopic};
use super::{SENDS_PER_CLIENT, notify, reply};
use crate::client::producer::Producer;
use crate::client::sender::Completion;
use crate::client::setup::ProducerSetup;
use tribunal_model::context::{
    ClientCall, ClientNotice, ClientReply, Context, Input, LibrdkafkaSettings, Machine, NewRecord,
    SentReply,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ProducerState, TransactionCall};
use tribunal_model::ids::SendId;
use tribunal_model::time::{Duration, Instant, Timestamp};

#[derive(Clone, Debug)]
pub(super) struct ServiceProducer {
    client: u8,
    producer: Producer,
    /// The settings from [`ClientCall::Configure`], if the service has made that call.
    settings: Option<LibrdkafkaSettings>,
    /// The topics that the service has sent to, in the same order as in the producer's metadata.
    topics: Vec<ProducerTopic>,
    sends: u32,
    /// The pending sends, each with its call ID and CreateTime timestamp.
    unfinished: SortedMap<SendId, (u32, Timestamp)>,
    /// The flush calls that are waiting for all sends to complete.
    flushes: Vec<u32>,
    /// The ID of the pending transactional call.
    transaction: Option<u32>,
    /// The transaction state in the last notice to the service.
    reported_state: Option<ProducerState>,
    is_closed: bool,
}

impl ServiceProducer {
    pub(super) fn new(setup: Arc<ProducerSetup>, client: u8) -> Self {
        Self {
            client,
            producer: Producer::for_service(setup, client),
            settings: None,
            topics: Vec::new(),
            sends: 0,
            unfinished: SortedMap::new(),
            flushes: Vec::new(),
            transaction: None,
            reported_state: None,
            is_closed: false,
        }
    }

    pub(super) fn configure(&mut self, settings: &LibrdkafkaSettings) {
        self.settings = Some(*settings);
        self.producer.sticky_linger = settings.sticky_linger;
    }

    pub(super) fn handle_call(&mut self, call_id: u32, call: ClientCall, cx: &mut Context<'_>) {
        match call {
            ClientCall::Send { topic, record } => self.send(call_id, &topic, record, false, cx),
            ClientCall::SendUnpartitioned { topic, record } => {
                self.send(call_id, &topic, record, true, cx);
            }
            ClientCall::SetPartition(topic, partition) => {
                self.topic(&topic).set_partition(partition);
            }
            ClientCall::Purge { queued, in_flight } => {
                self.purge(queued, in_flight, cx);
                reply(self.client, call_id, ClientReply::Done(None), cx);
            }
            ClientCall::Flush => self.flushes.push(call_id),
            ClientCall::CountUnsent => {
                let count = u32::try_from(self.unfinished.len()).unwrap_or(u32::MAX);
                reply(self.client, call_id, ClientReply::Count(count), cx);
            }
            ClientCall::Transact(call, offsets) => {
                self.transaction = Some(call_id);
                self.producer.sender.call(call, offsets.map(|offsets| *offsets), cx);
            }
            ClientCall::Close => self.is_closed = true,
            _ => {
                reply(self.client, call_id, ClientReply::Done(Some(ErrorCode::InvalidRequest)), cx);
            }
        }
    }

    fn topic(&mut self, name: &str) -> &mut ProducerTopic {
        let index = self.producer.sender.topic_index(name);
        if index == self.topics.len() {
            self.topics.push(ProducerTopic::new(name, index));
        }
        self.topics.get_mut(index).expect("only this method adds topics to the metadata")
    }

    fn send(
        &mut self,
        call_id: u32,
        topic: &str,
        record: NewRecord,
        needs_partition: bool,
        cx: &mut Context<'_>,
    ) {
        let timestamp = record.timestamp.unwrap_or(cx.wall());
        // A transactional producer immediately rejects a record if no transaction is open or the
        // transaction has failed.
        if self.producer.is_transactional()
            && !self.producer.sender.call(TransactionCall::Send, None, cx)
        {
            let code = self
                .producer
                .sender
                .take_completed_call()
                .and_then(|(_, code)| code)
                .unwrap_or(ErrorCode::InvalidTxnState);
            let sent = SentReply { partition: None, result: Err(code), timestamp };
            return reply(self.client, call_id, ClientReply::Sent(sent), cx);
        }
        self.producer.sender.take_completed_call();
        self.sends += 1;
        let send = SendId(u32::from(self.client) * SENDS_PER_CLIENT + self.sends);
        self.unfinished.insert(send, (call_id, timestamp));
        // librdkafka checks the timeouts of the records that have no partition yet once per second.
        let deadline = Instant(
            cx.mono()
                .plus(self.producer.setup.config.max_block)
                .0
                .next_multiple_of(Duration::from_secs(1).0),
        );
        let record = NewRecord { timestamp: Some(timestamp), ..record };
        self.topic(topic).hold(HeldRecord { send, record, deadline, needs_partition });
    }

    fn purge(&mut self, queued: bool, in_flight: bool, cx: &mut Context<'_>) {
        if queued {
            self.topics.iter_mut().for_each(|topic| {
                topic.fail_all(&mut self.producer, ErrorCode::OperationNotAttempted, cx);
            });
            self.producer.fail_waiting(ErrorCode::OperationNotAttempted, cx);
        }
        for was_in_flight in
            [queued.then_some(false), in_flight.then_some(true)].into_iter().flatten()
        {
            self.producer.sender.purge(was_in_flight, cx);
            for Completion { send, .. } in self.producer.take_completions() {
                let Some((call_id, _)) = self.unfinished.remove(&send) else { continue };
                reply(self.client, call_id, ClientReply::Purged { was_in_flight }, cx);
            }
        }
    }

    /// Sends pending records and replies to completed calls. Returns whether the producer has
    /// closed.
    pub(super) fn make_progress(&mut self, cx: &mut Context<'_>) -> bool {
        let settings = self.settings.unwrap_or_default();
        for topic in &mut self.topics {
            if let Some(notification) =
                topic.apply_metadata(&self.producer.sender, settings.topic_propagation, cx.mono())
            {
                notify(self.client, notification, cx);
            }
            topic.release(&mut self.producer, cx);
        }
        self.producer.is_flushing = !self.flushes.is_empty();
        if self.has_brokers() {
            self.producer.make_progress(cx);
        }
        // The state comes first, so that the service knows whether the errors that follow are
        // fatal.
        if let Some(state) = self.producer.sender.transaction_state()
            && self.reported_state.replace(state) != Some(state)
        {
            notify(
                self.client,
                ClientNotice::Transaction(state, self.producer.sender.transaction_error()),
                cx,
            );
        }
        for Completion { send, partition, result, log_append_time } in
            self.producer.take_completions()
        {
            let Some((call_id, timestamp)) = self.unfinished.remove(&send) else { continue };
            let sent = |timestamp| ClientReply::Sent(SentReply { partition, result, timestamp });
            let appended = log_append_time.filter(|_| self.settings.is_some());
            reply(
                self.client,
                call_id,
                appended
                    .map_or(sent(timestamp), |at| ClientReply::LogAppendTime(Box::new(sent(at)))),
                cx,
            );
        }
        if let Some((_, code)) = self.producer.sender.take_completed_call()
            && let Some(call_id) = self.transaction.take()
        {
            reply(self.client, call_id, ClientReply::Done(code), cx);
        }
        if self.unfinished.is_empty() {
            for call_id in std::mem::take(&mut self.flushes) {
                reply(self.client, call_id, ClientReply::Done(None), cx);
            }
        }
        self.is_closed
    }

    pub(super) fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        if self.has_brokers() {
            self.producer.step(input, cx);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.topics
            .iter()
            .filter_map(ProducerTopic::next_deadline)
            .chain(self.producer.next_deadline().filter(|_| self.has_brokers()))
            .min()
    }

    fn has_brokers(&self) -> bool {
        self.settings.is_none_or(|settings| !settings.has_no_brokers)
    }
}
