//! The sending half of a producer: sends ready batches to the partitions' leaders, retries them, and reports the outcome of every
//! send.
//!
//! A Produce request has at most one batch per partition. A broker has at most `max.in.flight.requests.per.connection` requests
//! in flight.
//!
//! Invariant: every send ends exactly once. It is reported as failed only if every attempt was rejected before an append; if an
//! answer was lost, or does not exclude an append, the outcome is unknown.
//!
//! Source: Kafka's `Sender`; KIP-91, KIP-951. Called by: producer. The outcomes of attempts are in [`outcome`], the identity of an
//! idempotent producer in [`identity`].
//!
//! Tests: situations in `tests/machines/golden/client`; laws in `tests/machines/properties/producer.rs`; transactions in
//! `tests/runs/transactions_as_kafka.rs`, `tests/runs/refused_batch.rs`.

mod identity;
mod outcome;
mod transaction;

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::accumulator::{Accumulator, BatchAppend, BufferExhausted, Readiness};
use super::backoff::Backoff;
use super::batch::{BatchKey, PartitionedRecord, ProducerBatch};
use super::connection::{ClientTimer, Connections};
use super::metadata::{Metadata, MetadataSetup};
use super::partitioner::CandidatePartition;
use super::queue_id::QueueId;
use super::sequences::Sequences;
use super::setup::ProducerSetup;
use super::transaction::{TransactionManager, TransactionRequest};
use tribunal_model::context::{Context, NewRecord};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Acks, ClientFact, ProducerFacts};
use tribunal_model::ids::{BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId, SendId, Step, TopicId, TopicPartition};
use tribunal_model::protocol::{LeaderIdAndEpoch, MetadataResponse, ProducePartition, ProduceRequest, Response};
use tribunal_model::time::{Instant, Timers, Timestamp, Trail};

pub(super) use outcome::is_stale_metadata;
use transaction::SenderTransactions;

/// How a send has ended, for an application that needs to know.
#[derive(Clone, Copy, Debug)]
pub(super) struct Completion {
    pub(super) send: SendId,
    /// `None` if the record never got one.
    pub(super) partition: Option<PartitionIndex>,
    /// The record's offset, which is not known with `acks=0`.
    pub(super) result: Result<Option<Offset>, ErrorCode>,
}

/// A request in flight.
#[derive(Clone, Debug)]
enum ProducerRequest {
    Metadata,
    ProducerId,
    Produce(Vec<SentBatch>),
    /// For this request.
    FindCoordinator(TransactionRequest),
    Transaction(TransactionRequest),
}

/// A batch in a request.
#[derive(Clone, Copy, Debug)]
struct SentBatch {
    queue: QueueId,
    key: BatchKey,
    /// Its producer fields and the number of its records: the answer may come after the batch was given up.
    sequences: Option<(ProducerFacts, u32)>,
}

/// The sending half of a producer.
#[derive(Clone, Debug)]
pub(super) struct Sender {
    setup: Arc<ProducerSetup>,
    backoff: Backoff,
    metadata: Metadata,
    connections: Connections<ProducerRequest>,
    timers: Timers<ClientTimer>,
    accumulator: Accumulator,
    ready: SortedSet<QueueId>,
    first_to_drain: u32,
    /// The sends that have ended; `None` if no application needs them.
    completions: Option<Vec<Completion>>,
    /// Of an idempotent producer.
    sequences: Option<Sequences>,
    id_request: identity::ProducerIdRequest,
    /// Of a transactional producer.
    transactions: Option<SenderTransactions>,
}

impl Sender {
    pub(super) fn new(setup: Arc<ProducerSetup>) -> Self {
        let config = &setup.config;
        let transactional_id = config.transactional_id.clone();
        let backoff = Backoff { initial: config.retry_backoff, max: config.retry_backoff_max };
        let metadata = Metadata::new(MetadataSetup {
            bootstrap: setup.bootstrap.clone(),
            // A service names its topics later.
            topics: Some(setup.topic.clone()).filter(|topic| !topic.is_empty()).into_iter().collect(),
            max_age: config.metadata_max_age,
            backoff,
            may_create: true,
            tracks_topic_ids: true,
            is_busy_without_topic: false,
        });
        Self {
            backoff,
            metadata,
            connections: Connections::new(config.request_timeout, backoff),
            timers: Timers::default(),
            accumulator: Accumulator::new(config),
            ready: SortedSet::new(),
            first_to_drain: 0,
            completions: None,
            sequences: match &transactional_id {
                Some(_) => Some(Sequences::of_transactions()),
                None => config.enable_idempotence.then(Sequences::default),
            },
            transactions: transactional_id
                .map(|id| SenderTransactions::new(TransactionManager::new(id, setup.variants.transactions))),
            id_request: identity::ProducerIdRequest::default(),
            setup,
        }
    }

    /// A sender whose application needs to know how its sends end.
    pub(super) fn of_application(self) -> Self {
        Self { connections: self.connections.for_writing(), completions: Some(Vec::new()), ..self }
    }

    /// The sender of one of the clients of a service.
    pub(super) fn of_service(self, client: u8) -> Self {
        Self { connections: self.connections.of_service(client), completions: Some(Vec::new()), ..self }
    }

    /// Whether the application needs to know how its sends end.
    pub(super) fn reports_completions(&self) -> bool {
        self.completions.is_some()
    }

    /// The sends that have ended since the last call.
    pub(super) fn take_completions(&mut self) -> Vec<Completion> {
        self.completions.as_mut().map(std::mem::take).unwrap_or_default()
    }

    pub(super) fn note_completion(&mut self, completion: Completion) {
        self.completions.iter_mut().for_each(|completions| completions.push(completion));
    }

    /// The timers of the whole producer.
    pub(super) fn timers(&mut self) -> &mut Timers<ClientTimer> {
        &mut self.timers
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    /// The index of a topic in the metadata.
    pub(super) fn topic_index(&mut self, name: &str) -> usize {
        self.metadata.topic_index(name)
    }

    /// A topic's id and number of partitions; `None` before they are known, and while the topic is deleted.
    pub(super) fn topic(&self, topic: usize) -> Option<(TopicId, u32)> {
        if self.metadata.is_deleted(topic) {
            // Records for a deleted topic wait for a new one of the same name.
            return None;
        }
        let count = self.partition_count(topic);
        self.metadata.topic(topic).filter(|_| count > 0).map(|id| (id, count))
    }

    fn partition_count(&self, topic: usize) -> u32 {
        u32::try_from(self.metadata.partition_count(topic)).expect("partition counts fit 32 bits")
    }

    pub(super) fn topic_refusal(&self, topic: usize) -> Option<ErrorCode> {
        self.metadata.refusal(topic)
    }

    /// The partitions with a leader, or all if none has one, with the lengths of their queues.
    pub(super) fn candidates(&self, topic: usize, partitions: u32) -> Vec<CandidatePartition> {
        let candidate =
            |partition| CandidatePartition { partition, queued: self.accumulator.queued(QueueId::new(topic, partition)) };
        let all = || (0..partitions).map(PartitionIndex);
        let led: Vec<_> = all().filter(|partition| self.metadata.leader(topic, *partition).is_some()).map(candidate).collect();
        if led.is_empty() { all().map(candidate).collect() } else { led }
    }

    pub(super) fn request_metadata(&mut self) {
        self.metadata.request_update();
    }

    pub(super) fn needs_batch(&mut self, queue: QueueId, record: &NewRecord, timestamp: Timestamp) -> bool {
        self.accumulator.needs_batch(queue, record, timestamp)
    }

    /// Adds a record to the accumulator. Errors: [`BufferExhausted`].
    pub(super) fn append(&mut self, partitioned: &PartitionedRecord<'_>, cx: &Context<'_>) -> Result<BatchAppend, BufferExhausted> {
        self.accumulator.append(partitioned, cx.mono())
    }

    /// A record was added, which the event `invoked` reported: it is the cause of sending a new batch.
    pub(super) fn note_appended(&mut self, queue: QueueId, appended: BatchAppend, invoked: Step, cx: &Context<'_>) {
        if let Some(batch) = appended.new_batch.and_then(|key| self.accumulator.batch(key)) {
            batch.trail = Trail { cause: invoked, ..cx.trail() };
            self.update_delivery_timer();
        }
        self.note_in_transaction(queue);
        if appended.new_batch.is_some() || appended.all_batches_full {
            self.update_readiness(queue, cx);
        }
    }

    /// Notes whether a send waits for memory: then batches do not wait for `linger.ms`.
    pub(super) fn set_exhausted(&mut self, is_exhausted: bool, cx: &Context<'_>) {
        if self.accumulator.set_exhausted(is_exhausted) {
            self.update_all_readiness(cx);
        }
    }

    /// Sends all ready batches, and requests metadata if necessary. To be called at the end of every turn.
    pub(super) fn send_ready(&mut self, cx: &mut Context<'_>) {
        let turn = cx.trail();
        self.settle_sequences(cx);
        self.settle_transaction(cx);
        if self.transactions.is_some() {
            // An error of the transaction may have stopped partitions that were ready before.
            for queue in self.ready.iter().copied().collect::<Vec<_>>() {
                self.update_readiness(queue, cx);
            }
        }
        while let Some(broker) = self.next_broker() {
            self.drain_to(broker, cx);
        }
        cx.resume(turn);
        self.metadata.refresh_if_due(ProducerRequest::Metadata, &mut self.connections, &mut self.timers, cx);
    }

    /// Handles a timer of the sender.
    pub(super) fn handle_due(&mut self, timer: ClientTimer, cx: &mut Context<'_>) {
        match timer {
            ClientTimer::Request(broker) => {
                cx.close(ProcessId::Broker(broker), self.connections.purpose());
                self.handle_lost(broker, ErrorCode::RequestTimedOut, cx);
            }
            ClientTimer::Reconnect(broker) => self.connections.reconnect(broker),
            ClientTimer::Partition(number) => self.update_readiness(QueueId::from_number(number), cx),
            ClientTimer::Delivery => self.expire(cx),
            ClientTimer::ProducerId => self.id_request = identity::ProducerIdRequest::Needed,
            ClientTimer::Call => self.time_out_call(cx),
            // `send_ready` asks for metadata; waiting sends are the producer's own; admins alone retry commands.
            _ => {}
        }
    }

    pub(super) fn handle_response(&mut self, from: BrokerId, correlation: CorrelationId, response: Response, cx: &mut Context<'_>) {
        let Some(sent_request) = self.connections.answered(from, correlation, &mut self.timers, cx) else { return };
        match (sent_request, response) {
            (ProducerRequest::Metadata, Response::Metadata(response)) => self.apply_metadata(from, &response, cx),
            (ProducerRequest::ProducerId, Response::InitProducerId(response)) => self.apply_identity(response, cx),
            (ProducerRequest::Produce(batches), Response::Produce(response)) => self.apply_produced(from, &batches, &response, cx),
            (ProducerRequest::FindCoordinator(due), Response::FindCoordinator(response)) => {
                self.apply_transaction_coordinator(due, &response, cx);
            }
            (ProducerRequest::Transaction(due), response) => self.apply_transaction(from, due, &response, cx),
            (sent_request, response) => unreachable!("{from} answered {sent_request:?} with {}", response.api() as u8),
        }
    }

    /// No connection to a broker came about, and its requests have not left. Kafka sends a batch only when there is a connection, so
    /// its batches go back to their places, and this was no attempt.
    pub(super) fn handle_unconnected(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        self.metadata.request_update();
        self.take_back(broker, cx);
    }

    fn take_back(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        // The newest first: each goes back to the front of its queue.
        for sent_request in self.connections.lost(broker, &mut self.timers, cx).into_iter().rev() {
            let ProducerRequest::Produce(batches) = sent_request else {
                self.handle_lost_request(broker, sent_request, ErrorCode::NetworkException, cx);
                continue;
            };
            for SentBatch { queue, key, .. } in batches {
                self.accumulator.unmute(queue);
                if let Some(batch) = self.accumulator.batch(key) {
                    batch.attempts = batch.attempts.saturating_sub(1);
                    self.accumulator.reenqueue(key);
                }
                self.update_readiness(queue, cx);
            }
        }
    }

    /// The connection to a broker was closed, by the broker or because a request timed out.
    pub(super) fn handle_lost(&mut self, broker: BrokerId, code: ErrorCode, cx: &mut Context<'_>) {
        // The broker may be gone, and its partitions may have other leaders.
        self.metadata.request_update();
        for sent_request in self.connections.lost(broker, &mut self.timers, cx) {
            self.handle_lost_request(broker, sent_request, code, cx);
        }
    }

    fn handle_lost_request(&mut self, broker: BrokerId, sent_request: ProducerRequest, code: ErrorCode, cx: &mut Context<'_>) {
        match sent_request {
            ProducerRequest::Metadata => self.metadata.lost(cx),
            ProducerRequest::ProducerId => self.id_request = identity::ProducerIdRequest::Needed,
            ProducerRequest::FindCoordinator(_) | ProducerRequest::Transaction(_) => self.handle_lost_transaction(broker, cx),
            ProducerRequest::Produce(batches) => {
                for SentBatch { queue, key, .. } in batches {
                    // An attempt that was lost does not block the partition any more: the batch is at the front of the queue again.
                    self.accumulator.unmute(queue);
                    if let Some(batch) = self.accumulator.batch(key) {
                        batch.note_no_response(code);
                        self.retry_or_give_up(key, code, cx);
                    }
                    self.update_readiness(queue, cx);
                }
            }
        }
    }

    fn apply_metadata(&mut self, from: BrokerId, response: &MetadataResponse, cx: &mut Context<'_>) {
        self.metadata.apply(from, response, cx);
        self.take_back_unsent(cx);
        self.update_all_readiness(cx);
    }

    /// Batches that wait for a connection to a broker go to the new leader if there is one, before those that come after them.
    fn take_back_unsent(&mut self, cx: &mut Context<'_>) {
        for broker in self.connections.in_use() {
            let has_moved = |sent: &SentBatch| self.known_leader(sent.queue).is_some_and(|known| known.leader != broker);
            let waits_in_vain = |request: &ProducerRequest| match request {
                ProducerRequest::Produce(batches) => batches.iter().any(has_moved),
                _ => false,
            };
            let purpose = self.connections.purpose();
            if cx.is_connecting(ProcessId::Broker(broker), purpose) && self.connections.sent_to(broker).any(waits_in_vain) {
                cx.close(ProcessId::Broker(broker), purpose);
                self.take_back(broker, cx);
            }
        }
    }

    /// A broker that leads a ready partition, is available, and may have another request in flight.
    fn next_broker(&mut self) -> Option<BrokerId> {
        let max_in_flight = usize::try_from(self.setup.config.max_in_flight).unwrap_or(usize::MAX);
        for queue in &self.ready {
            match self.metadata.leader(queue.topic(), queue.partition()) {
                // Ready batches without a leader keep asking for metadata until there is one.
                None => self.metadata.request_update(),
                Some(known) => {
                    let broker = known.leader;
                    if self.connections.is_available(broker) && self.connections.in_flight(broker) < max_in_flight {
                        return Some(broker);
                    }
                }
            }
        }
        None
    }

    /// Sends one request with the first batch of each partition that the broker leads, ready or not: a batch that still waits for
    /// `linger.ms` costs no request of its own. Each request starts with another partition, so that `max.request.size` does not
    /// starve any.
    fn drain_to(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        let count = (0..self.metadata.topic_count()).map(|topic| self.partition_count(topic)).sum::<u32>();
        let first = self.first_to_drain % count.max(1);
        self.first_to_drain = first + 1;
        let mut drained = Vec::new();
        let mut room = u64::from(self.setup.config.max_request_size);
        for nth in (first..count).chain(0..first) {
            let queue = self.nth_queue(nth);
            let Some(known) = self.known_leader(queue).filter(|known| known.leader == broker) else { continue };
            if !self.may_send(queue) {
                continue;
            }
            // A first batch that is larger than `max.request.size` is sent alone. Otherwise it would never be sent
            // (`RecordAccumulator.drainBatchesForOneNode`).
            let max_bytes = if drained.is_empty() { None } else { Some(room) };
            // Kafka differs: it ends the request at the first batch that does not fit, and begins the next request with it; here
            // a smaller batch of a later partition may still be added.
            let Some(key) = self.accumulator.drain_first(queue, Some(known.epoch), cx.mono(), max_bytes) else { continue };
            let batch = self.accumulator.batch(key).expect("a drained batch is not finished");
            batch.tried_epoch = Some(known.epoch);
            batch.is_transactional = self.transactions.is_some();
            if let Some(sequences) = &mut self.sequences {
                sequences.number(queue, key, batch);
            }
            room = room.saturating_sub(batch.size());
            drained.push((queue, key));
            self.update_readiness(queue, cx);
        }
        assert!(!drained.is_empty(), "a broker is drained because it leads a ready partition");
        self.send_produce(broker, drained, cx);
    }

    /// The queues of all topics, one after the other.
    fn nth_queue(&self, nth: u32) -> QueueId {
        let (mut topic, mut rest) = (0, nth);
        while rest >= self.partition_count(topic) {
            rest -= self.partition_count(topic);
            topic += 1;
        }
        QueueId::new(topic, PartitionIndex(rest))
    }

    fn known_leader(&self, queue: QueueId) -> Option<LeaderIdAndEpoch> {
        self.metadata.leader(queue.topic(), queue.partition())
    }

    fn send_produce(&mut self, broker: BrokerId, drained: Vec<(QueueId, BatchKey)>, cx: &mut Context<'_>) {
        let acks = self.setup.config.acks;
        let mut partitions = Vec::with_capacity(drained.len());
        for (queue, key) in &drained {
            let topic = self.metadata.topic(queue.topic());
            let batch = self.accumulator.batch(*key).expect("a drained batch is not finished");
            cx.resume(batch.trail);
            if let Some(to) = topic.map(|topic| TopicPartition::new(topic, batch.partition.partition)) {
                move_to_topic(batch, to, cx);
            }
            batch.retry_at = None;
            batch.attempts += 1;
            batch.is_renumbered = false;
            partitions.push(ProducePartition { partition: batch.partition, batch: batch.close() });
            if let (Some(code), Some(first)) =
                (batch.last_error.filter(|_| batch.attempts > 1 || batch.is_split), batch.sends.first())
            {
                let records = u32::try_from(batch.sends.len()).unwrap_or(u32::MAX);
                cx.emit(ClientFact::SendRetried { partition: batch.partition, first: first.send, records, code });
            }
        }
        if let Some(first) = drained.first().and_then(|(_, key)| self.accumulator.batch(*key)) {
            cx.resume(first.trail);
        }
        let transactional_id = self.transactions.as_ref().map(|transactions| transactions.manager.id.clone());
        let request = ProduceRequest {
            transactional_id,
            adds_own_partitions: false,
            acks,
            timeout: self.setup.config.request_timeout,
            partitions,
        };
        // With acks=0 there is no answer, so a record counts as sent when it is written to the connection, whatever becomes of
        // it.
        if acks != Acks::None {
            let sent = drained.into_iter().map(|(queue, key)| self.sent_batch(queue, key)).collect();
            self.connections.send(broker, request.into(), ProducerRequest::Produce(sent), &mut self.timers, cx);
            return;
        }
        self.connections.send_unanswered(broker, request.into(), cx);
        for (queue, key) in drained {
            self.accumulator.unmute(queue);
            self.acknowledge(key, None, None, cx);
            self.update_readiness(queue, cx);
        }
    }

    /// Updates whether a partition is ready, or when it will be.
    fn update_readiness(&mut self, queue: QueueId, cx: &Context<'_>) {
        let readiness = if self.may_send(queue) {
            let epoch = self.known_leader(queue).map(|known| known.epoch);
            self.accumulator.readiness(queue, epoch, cx.mono())
        } else {
            Readiness::Idle
        };
        match readiness {
            Readiness::Ready => {
                self.ready.insert(queue);
                self.timers.cancel(ClientTimer::Partition(queue.number()));
            }
            Readiness::At(at, trail) => {
                self.ready.remove(&queue);
                self.timers.set(ClientTimer::Partition(queue.number()), at, trail);
            }
            Readiness::Idle => {
                self.ready.remove(&queue);
                self.timers.cancel(ClientTimer::Partition(queue.number()));
            }
        }
    }

    fn update_all_readiness(&mut self, cx: &Context<'_>) {
        for queue in self.accumulator.waiting_queues() {
            self.update_readiness(queue, cx);
        }
    }

    /// Sets the delivery timer for the oldest batch.
    fn update_delivery_timer(&mut self) {
        match self.accumulator.oldest() {
            None => self.timers.cancel(ClientTimer::Delivery),
            Some((key, trail)) => {
                let at = key.created.plus(self.setup.config.delivery_timeout);
                if self.timers.due(&ClientTimer::Delivery) != Some(at) {
                    self.timers.set(ClientTimer::Delivery, at, trail);
                }
            }
        }
    }
}

/// Batches are queued by topic name and sent to the topic that has this name now: the id is looked up when a request is built
/// (KIP-516). So records that were queued for a deleted topic go to its successor.
fn move_to_topic(batch: &mut ProducerBatch, to: TopicPartition, cx: &mut Context<'_>) {
    let from = std::mem::replace(&mut batch.partition, to);
    if from == to {
        return;
    }
    for sent in &batch.sends {
        cx.emit(ClientFact::SendMoved { from, to, send: sent.send, digest: sent.digest });
    }
}
