//! The producer's sender, which transmits ready batches to the partition leaders, retries failed
//! batches and reports the outcome of every send.
//!
//! A Produce request contains at most one batch per partition. The sender keeps at most
//! `max.in.flight.requests.per.connection` requests in flight to each broker.
//!
//! Invariant: every send completes exactly once. A send is reported as failed only if the broker
//! rejected every attempt before appending the batch. If a response was lost or does not rule out
//! an append, the outcome is reported as unknown.
//!
//! Source: Kafka's `Sender`; KIP-91, KIP-951.
//!
//! The [`outcome`] module handles Produce responses, and the [`producer_id`] module manages an
//! idempotent producer's ID and epoch. The [`load`] module reports the load of each partition to
//! the partitioner.
//!
//! Tests: golden scripts in `tests/machines/golden/client`; property tests in
//! `tests/machines/properties/producer.rs`; transaction tests in
//! `tests/runs/parity/transaction_parity.rs` and `tests/runs/clients/rejected_batch.rs`.

mod load;
mod outcome;
mod producer_id;
mod transaction;
mod waits;

use super::timers;
use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::accumulator::{Accumulator, BatchAppend, BufferExhausted, Readiness};
use super::backoff::Backoff;
use super::batch::{BatchKey, PartitionedRecord, ProducerBatch};
use super::connection::{ClientTimer, Connections};
use super::metadata::{Metadata, MetadataSetup};
use super::queue_id::QueueId;
use super::sequences::Sequences;
use super::setup::ProducerSetup;
use super::transaction::{TransactionManager, TransactionRequest};
use tribunal_model::context::{ClockJump, Context, IdleSkip, NewRecord};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Acks, ClientFact, ProducerFacts};
use tribunal_model::ids::{
    BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId, SendId, Sequence, Step, TopicId,
    TopicPartition,
};
use tribunal_model::protocol::{
    LeaderIdAndEpoch, MetadataRequest, MetadataResponse, ProducePartition, ProduceRequest, Response,
};
use tribunal_model::time::{CausalContext, Instant, Timers, Timestamp};

pub(super) use outcome::is_stale_metadata;
use transaction::SenderTransactions;

/// The result of a send, as reported to the application.
#[derive(Clone, Copy, Debug)]
pub(super) struct Completion {
    pub(super) send: SendId,
    /// The record's partition, or `None` if the send failed before a partition was chosen.
    pub(super) partition: Option<PartitionIndex>,
    /// The record's offset or the send's error. The offset is `None` with `acks=0`.
    pub(super) result: Result<Option<Offset>, ErrorCode>,
    /// The timestamp that the leader assigned, if the topic uses LogAppendTime.
    pub(super) log_append_time: Option<Timestamp>,
}

/// An in-flight request from the producer.
#[derive(Clone, Debug)]
enum ProducerRequest {
    Metadata,
    /// An empty Metadata request, which stands for the ApiVersions request on a new connection.
    Handshake,
    ProducerId,
    Produce(Vec<SentBatch>),
    /// A FindCoordinator request made on behalf of the given transactional request.
    FindCoordinator(TransactionRequest),
    Transaction(TransactionRequest),
}

/// A batch in an in-flight Produce request.
#[derive(Clone, Copy, Debug)]
struct SentBatch {
    queue: QueueId,
    key: BatchKey,
    /// The batch's producer fields and record count, which are copied here because the response can
    /// arrive after the batch has expired.
    sequences: Option<(ProducerFacts, u32)>,
}

/// The part of a producer that sends batches to the brokers.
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
    waits: load::BrokerWaits,
    /// The completed sends, or `None` if the application does not need send results.
    completions: Option<Vec<Completion>>,
    /// The sequence number state, if the producer is idempotent.
    sequences: Option<Sequences>,
    id_request: producer_id::ProducerIdRequest,
    /// The transaction state, if the producer is transactional.
    transactions: Option<SenderTransactions>,
    /// Whether the sender behaves like librdkafka where that library differs from the Java client.
    is_librdkafka: bool,
}

impl Sender {
    pub(super) fn new(setup: Arc<ProducerSetup>) -> Self {
        let config = &setup.config;
        let transactional_id = config.transactional_id.clone();
        let backoff = Backoff { initial: config.retry_backoff, max: config.retry_backoff_max };
        let metadata = Metadata::new(MetadataSetup {
            bootstrap: setup.bootstrap.clone(),
            // A service's producer starts without a topic and adds topics as it sends records.
            topics: Some(setup.topic.clone())
                .filter(|topic| !topic.is_empty())
                .into_iter()
                .collect(),
            max_age: config.metadata_max_age,
            backoff,
            allows_auto_create: true,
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
            waits: load::BrokerWaits::new(),
            completions: None,
            is_librdkafka: false,
            sequences: match &transactional_id {
                Some(_) => Some(Sequences::transactional()),
                None => config
                    .enable_idempotence
                    .then(|| Sequences::starting_at(Sequence(config.first_sequence))),
            },
            transactions: transactional_id.map(|id| {
                SenderTransactions::new(TransactionManager::new(id, setup.variants.transactions))
            }),
            id_request: producer_id::ProducerIdRequest::default(),
            setup,
        }
    }

    /// Configures the sender to write the output records of a consumer application and to report
    /// the result of each send.
    pub(super) fn for_application(self) -> Self {
        Self {
            connections: self.connections.for_output_producer(),
            completions: Some(Vec::new()),
            ..self
        }
    }

    /// Configures the sender for one of a service's clients.
    pub(super) fn for_service(self, client: u8) -> Self {
        Self {
            connections: self.connections.for_service(client),
            completions: Some(Vec::new()),
            is_librdkafka: true,
            ..self
        }
    }

    /// Returns whether the application needs the result of each send.
    pub(super) fn reports_completions(&self) -> bool {
        self.completions.is_some()
    }

    /// Returns the sends that have completed since the last call.
    pub(super) fn take_completions(&mut self) -> Vec<Completion> {
        self.completions.as_mut().map(std::mem::take).unwrap_or_default()
    }

    pub(super) fn record_completion(&mut self, completion: Completion) {
        self.completions.iter_mut().for_each(|completions| completions.push(completion));
    }

    /// Returns the timers, which the sender shares with the rest of the producer.
    pub(super) fn timers(&mut self) -> &mut Timers<ClientTimer> {
        &mut self.timers
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    /// Returns the index of a topic in the metadata.
    pub(super) fn topic_index(&mut self, name: &str) -> usize {
        self.metadata.topic_index(name)
    }

    /// Returns a topic's ID and partition count, or `None` if the topic is unknown or deleted.
    pub(super) fn topic(&self, topic: usize) -> Option<(TopicId, u32)> {
        if self.metadata.is_deleted(topic) {
            // If a topic has been deleted, its records wait until the topic is recreated.
            return None;
        }
        let count = self.partition_count(topic);
        self.metadata.topic(topic).filter(|_| count > 0).map(|id| (id, count))
    }

    fn partition_count(&self, topic: usize) -> u32 {
        u32::try_from(self.metadata.partition_count(topic))
            .expect("a partition count fits in 32 bits")
    }

    /// Returns the producer's metadata cache.
    pub(super) fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    pub(super) fn leader(&self, topic: usize, partition: PartitionIndex) -> Option<BrokerId> {
        self.metadata.leader(topic, partition).map(|leader_and_epoch| leader_and_epoch.leader)
    }

    /// Returns whether the producer uses the request versions from before KIP-890, as librdkafka
    /// does.
    fn uses_old_versions(&self) -> bool {
        self.connections.purpose().service_client().is_some()
    }

    pub(super) fn topic_error(&self, topic: usize) -> Option<ErrorCode> {
        self.metadata.topic_error(topic)
    }

    pub(super) fn request_metadata(&mut self) {
        self.metadata.request_update();
    }

    pub(super) fn needs_batch(
        &mut self,
        queue: QueueId,
        record: &NewRecord,
        timestamp: Timestamp,
    ) -> bool {
        self.accumulator.needs_batch(queue, record, timestamp)
    }

    /// Appends a record to the accumulator. Returns [`BufferExhausted`] if there is not enough
    /// memory.
    pub(super) fn append(
        &mut self,
        partitioned: &PartitionedRecord<'_>,
        cx: &Context<'_>,
    ) -> Result<BatchAppend, BufferExhausted> {
        self.accumulator.append(partitioned, cx.mono())
    }

    /// Updates timers and readiness after a record was appended. If the record started a new batch,
    /// the event `invoked` is recorded as the cause of sending that batch.
    pub(super) fn on_append(
        &mut self,
        queue: QueueId,
        appended: BatchAppend,
        invoked: Step,
        cx: &Context<'_>,
    ) {
        if let Some(batch) = appended.new_batch.and_then(|key| self.accumulator.batch(key)) {
            batch.causal_context = CausalContext { cause: invoked, ..cx.causal_context() };
            self.update_delivery_timer();
        }
        self.add_to_transaction(queue);
        if appended.new_batch.is_some() || appended.all_batches_full {
            self.update_readiness(queue, cx);
        }
    }

    /// Sets whether a send is waiting for memory. While buffer memory is exhausted, the sender
    /// ignores `linger.ms`.
    pub(super) fn set_exhausted(&mut self, is_exhausted: bool, cx: &Context<'_>) {
        if self.accumulator.set_exhausted(is_exhausted) {
            self.update_all_readiness(cx);
        }
    }

    /// Sends all ready batches and refreshes the metadata if necessary. The producer must call this
    /// method at the end of every `step` call.
    pub(super) fn send_ready(&mut self, cx: &mut Context<'_>) {
        if self.sleeps_in_poll(cx) && self.connections.has_overdue_request(cx.mono()) {
            // The request timer fires immediately, and that step sends the ready batches.
            self.wake_up(cx);
            return;
        }
        let saved_context = cx.causal_context();
        self.ensure_producer_epoch(cx);
        self.send_transaction_request(cx);
        if self.transactions.is_some() {
            // A transaction error may have blocked partitions that were previously ready.
            for queue in self.ready.iter().copied().collect::<Vec<_>>() {
                self.update_readiness(queue, cx);
            }
        }
        while let Some(broker) = self.next_broker() {
            if self.needs_handshake(broker) {
                let request = MetadataRequest { topics: Vec::new(), all: false, may_create: false };
                let tag = ProducerRequest::Handshake;
                self.connections.send(broker, request.into(), tag, &mut self.timers, cx);
                continue;
            }
            self.record_drained(broker, cx);
            self.drain_to(broker, cx);
        }
        self.record_blocked(cx);
        cx.resume(saved_context);
        self.metadata.refresh_if_due(
            ProducerRequest::Metadata,
            &mut self.connections,
            &mut self.timers,
            cx,
        );
        if self.sleeps_in_poll(cx) {
            let poll_end = cx.mono().plus(self.setup.config.request_timeout);
            self.connections.reset_request_timers(Some(poll_end), &mut self.timers, cx);
        }
    }

    /// Returns whether the sender detects request timeouts only when it wakes up. Kafka's
    /// `NetworkClient.poll` sleeps for up to `request.timeout.ms`, regardless of the deadlines of
    /// the requests in flight.
    ///
    /// Kafka differs: a transactional producer, an application's output producer and every producer
    /// in the `fast` profile detect a timeout on time.
    fn sleeps_in_poll(&self, cx: &Context<'_>) -> bool {
        cx.has_kafka_timing() && self.transactions.is_none() && !self.reports_completions()
    }

    /// Restores the request timers that `send_ready` postponed, so that overdue requests time out.
    pub(super) fn wake_up(&mut self, cx: &Context<'_>) {
        if self.sleeps_in_poll(cx) {
            self.connections.reset_request_timers(None, &mut self.timers, cx);
        }
    }

    /// Handles an expired sender timer.
    pub(super) fn handle_timer(&mut self, timer: ClientTimer, cx: &mut Context<'_>) {
        match timer {
            ClientTimer::Request(broker) => {
                let (server, purpose) = (ProcessId::Broker(broker), self.connections.purpose());
                // A request that is still waiting for its connection does not count as an attempt
                // (`Sender.sendProducerData`).
                let is_unsent = cx.is_connecting(server, purpose);
                cx.close(server, purpose);
                if is_unsent {
                    self.handle_connect_failure(broker, cx);
                } else {
                    self.handle_disconnect(broker, ErrorCode::RequestTimedOut, cx);
                }
            }
            ClientTimer::Reconnect(broker) => self.connections.reconnect(broker),
            ClientTimer::Partition(number) => {
                self.update_readiness(QueueId::from_number(number), cx);
            }
            ClientTimer::Delivery => {
                // After a pause or a clock jump, a record can both time out and be stored.
                if !self.is_librdkafka && !self.ready.is_empty() {
                    self.send_ready(cx);
                }
                self.expire(cx);
            }
            ClientTimer::ProducerId => self.id_request = producer_id::ProducerIdRequest::Needed,
            ClientTimer::Call => self.time_out_call(cx),
            // The sender ignores the other timers. `send_ready` handles the metadata timer, the
            // producer handles the timer for blocked sends, and only admin clients use the command
            // retry timer.
            _ => {}
        }
    }

    pub(super) fn handle_response(
        &mut self,
        from: BrokerId,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        let Some(sent_request) =
            self.connections.complete_request(from, correlation, &mut self.timers, cx)
        else {
            return;
        };
        match (sent_request, response) {
            (ProducerRequest::Metadata, Response::Metadata(response)) => {
                self.apply_metadata(from, &response, cx);
            }
            (ProducerRequest::Handshake, _) => {}
            (ProducerRequest::ProducerId, Response::InitProducerId(response)) => {
                self.handle_init_producer_id_response(response, cx);
            }
            (ProducerRequest::Produce(batches), Response::Produce(response)) => {
                self.handle_produce_response(from, &batches, &response, cx);
            }
            (
                ProducerRequest::FindCoordinator(txn_request),
                Response::FindCoordinator(response),
            ) => {
                self.apply_transaction_coordinator(txn_request, &response, cx);
            }
            (ProducerRequest::Transaction(txn_request), response) => {
                self.handle_transaction_response(from, txn_request, &response, cx);
            }
            (sent_request, response) => unreachable!(
                "{from} responded to {sent_request:?} with API {}",
                response.api() as u8
            ),
        }
    }

    /// Handles a failed connection attempt, which means that the requests queued for the broker
    /// were never transmitted. Kafka sends batches only over an established connection, so the
    /// batches return to their queues without using up a retry.
    pub(super) fn handle_connect_failure(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        self.metadata.request_update();
        self.reenqueue_for_broker(broker, cx);
    }

    fn reenqueue_for_broker(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        // Process the newest request first, because each batch returns to the front of its queue.
        for sent_request in
            self.connections.disconnected(broker, &mut self.timers, cx).into_iter().rev()
        {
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
                if let Some(sequences) = &mut self.sequences {
                    sequences.release_unsent(queue, key, &mut self.accumulator);
                }
                self.update_readiness(queue, cx);
            }
        }
    }

    /// Handles a connection that was closed by the broker or by a request timeout.
    pub(super) fn handle_disconnect(
        &mut self,
        broker: BrokerId,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        // The broker may be down, and its partitions may have new leaders.
        self.metadata.request_update();
        for sent_request in self.connections.disconnected(broker, &mut self.timers, cx) {
            self.handle_lost_request(broker, sent_request, code, cx);
        }
    }

    fn handle_lost_request(
        &mut self,
        broker: BrokerId,
        sent_request: ProducerRequest,
        code: ErrorCode,
        cx: &mut Context<'_>,
    ) {
        match sent_request {
            ProducerRequest::Metadata => self.metadata.handle_lost_request(cx),
            ProducerRequest::Handshake => {}
            ProducerRequest::ProducerId => self.id_request = producer_id::ProducerIdRequest::Needed,
            ProducerRequest::FindCoordinator(_) | ProducerRequest::Transaction(_) => {
                self.handle_lost_transaction(broker, cx);
            }
            ProducerRequest::Produce(batches) => {
                for SentBatch { queue, key, .. } in batches {
                    // Unmute the partition, because the lost request is no longer in flight and a
                    // retried batch returns to the front of the queue.
                    self.accumulator.unmute(queue);
                    if let Some(batch) = self.accumulator.batch(key) {
                        batch.mark_response_lost(code);
                        self.retry_or_fail(key, code, cx);
                    }
                    self.update_readiness(queue, cx);
                }
            }
        }
    }

    fn apply_metadata(
        &mut self,
        from: BrokerId,
        response: &MetadataResponse,
        cx: &mut Context<'_>,
    ) {
        self.metadata.apply(from, response, cx);
        self.reenqueue_unsent(cx);
        self.update_all_readiness(cx);
    }

    /// Re-enqueues batches that are still waiting for a connection to a former leader, so that they
    /// reach the new leader ahead of later batches.
    fn reenqueue_unsent(&mut self, cx: &mut Context<'_>) {
        for broker in self.connections.in_use() {
            let has_moved = |sent: &SentBatch| {
                self.known_leader(sent.queue)
                    .is_some_and(|leader_and_epoch| leader_and_epoch.leader != broker)
            };
            let targets_old_leader = |request: &ProducerRequest| match request {
                ProducerRequest::Produce(batches) => batches.iter().any(has_moved),
                _ => false,
            };
            let purpose = self.connections.purpose();
            if cx.is_connecting(ProcessId::Broker(broker), purpose)
                && self.connections.sent_to(broker).any(targets_old_leader)
            {
                cx.close(ProcessId::Broker(broker), purpose);
                self.reenqueue_for_broker(broker, cx);
            }
        }
    }

    /// Returns whether a broker must respond before it receives a batch. Kafka's producer always
    /// waits for that response, but the wait matters only if a lost request can cost a record.
    fn needs_handshake(&self, broker: BrokerId) -> bool {
        let config = &self.setup.config;
        // Source: `NetworkClient.isReady`.
        (config.acks == Acks::None || config.retries < i32::MAX.cast_unsigned())
            && self.connections.has_failed(broker)
    }

    /// Returns an available broker that leads a ready partition and is below its limit of in-flight
    /// requests.
    fn next_broker(&mut self) -> Option<BrokerId> {
        let max_in_flight = usize::try_from(self.setup.config.max_in_flight).unwrap_or(usize::MAX);
        for queue in &self.ready {
            match self.metadata.leader(queue.topic(), queue.partition()) {
                // Keep refreshing the metadata while a ready batch has no leader.
                None => self.metadata.request_update(),
                Some(leader_and_epoch) => {
                    let broker = leader_and_epoch.leader;
                    let limit = if self.needs_handshake(broker) { 1 } else { max_in_flight };
                    if self.connections.is_available(broker)
                        && self.connections.in_flight(broker) < limit
                    {
                        return Some(broker);
                    }
                }
            }
        }
        None
    }

    /// Sends one Produce request that contains the first batch of each partition led by the broker.
    /// The request also includes batches whose `linger.ms` has not elapsed, because adding them
    /// costs no extra round trip. Each request starts with a different partition, so that
    /// `max.request.size` cannot starve any partition.
    fn drain_to(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        let count =
            (0..self.metadata.topic_count()).map(|topic| self.partition_count(topic)).sum::<u32>();
        let first = self.first_to_drain % count.max(1);
        self.first_to_drain = first + 1;
        let mut drained = Vec::new();
        let mut remaining_bytes = u64::from(self.setup.config.max_request_size);
        for nth in (first..count).chain(0..first) {
            let queue = self.nth_queue(nth);
            let Some(leader_and_epoch) = self
                .known_leader(queue)
                .filter(|leader_and_epoch| leader_and_epoch.leader == broker)
            else {
                continue;
            };
            if !self.may_send(queue) {
                continue;
            }
            // If the first batch exceeds `max.request.size`, it is sent alone, because it could
            // otherwise never be sent (`RecordAccumulator.drainBatchesForOneNode`).
            let max_bytes = if drained.is_empty() { None } else { Some(remaining_bytes) };
            // Kafka differs: Kafka's producer ends the request at the first batch that does not fit
            // and starts the next request with that batch. The simulator may still add a smaller
            // batch from a later partition.
            let Some(key) = self.accumulator.drain_first(
                queue,
                Some(leader_and_epoch.epoch),
                cx.mono(),
                max_bytes,
            ) else {
                continue;
            };
            let batch = self.accumulator.batch(key).expect("a drained batch is unfinished");
            batch.last_attempt_epoch = Some(leader_and_epoch.epoch);
            batch.is_transactional = self.transactions.is_some();
            if let Some(sequences) = &mut self.sequences {
                sequences.assign_sequences(queue, key, batch);
            }
            remaining_bytes = remaining_bytes.saturating_sub(batch.size());
            drained.push((queue, key));
            self.update_readiness(queue, cx);
        }
        if drained.is_empty() {
            let has_resumed = self.resume_waiting(cx);
            assert!(has_resumed, "a drained broker leads at least one ready partition");
            return;
        }
        self.send_produce(broker, drained, cx);
    }

    /// Sets a timer for each ready partition that must wait again, and returns whether there was
    /// one. Kafka measures a backoff with the wall clock, so a backward jump resumes a backoff that
    /// had ended (`RecordAccumulator.shouldBackoff`).
    #[cold]
    fn resume_waiting(&mut self, cx: &Context<'_>) -> bool {
        let mut has_resumed = false;
        for queue in self.ready.iter().copied().collect::<Vec<_>>() {
            let epoch = self.known_leader(queue).map(|leader_and_epoch| leader_and_epoch.epoch);
            if let Readiness::At(..) = self.accumulator.readiness(queue, epoch, cx.mono()) {
                self.update_readiness(queue, cx);
                has_resumed = true;
            }
        }
        has_resumed
    }

    /// Returns the queue at index `nth`, counting through the partitions of all topics in order.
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

    fn send_produce(
        &mut self,
        broker: BrokerId,
        drained: Vec<(QueueId, BatchKey)>,
        cx: &mut Context<'_>,
    ) {
        let acks = self.setup.config.acks;
        let mut partitions = Vec::with_capacity(drained.len());
        for (queue, key) in &drained {
            let topic = self.metadata.topic(queue.topic());
            let batch = self.accumulator.batch(*key).expect("a drained batch is unfinished");
            cx.resume(batch.causal_context);
            if let Some(to) =
                topic.map(|topic| TopicPartition::new(topic, batch.partition.partition))
            {
                move_to_topic(batch, to, cx);
            }
            batch.retry_at = None;
            batch.attempts += 1;
            batch.is_renumbered = false;
            partitions.push(ProducePartition { partition: batch.partition, batch: batch.close() });
            if let (Some(code), Some(first)) = (
                batch.last_error.filter(|_| batch.attempts > 1 || batch.is_split),
                batch.sends.first(),
            ) {
                let records = u32::try_from(batch.sends.len()).unwrap_or(u32::MAX);
                cx.emit(ClientFact::SendRetried {
                    partition: batch.partition,
                    first: first.send,
                    records,
                    code,
                });
            }
        }
        if let Some(first) = drained.first().and_then(|(_, key)| self.accumulator.batch(*key)) {
            cx.resume(first.causal_context);
        }
        let transactional_id =
            self.transactions.as_ref().map(|transactions| transactions.manager.id.clone());
        let request = ProduceRequest {
            transactional_id,
            adds_own_partitions: self.uses_old_versions() && self.transactions.is_some(),
            acks,
            timeout: self.setup.config.request_timeout,
            partitions,
        };
        // With `acks=0` the broker sends no response, so a send succeeds as soon as the request is
        // written to the connection, even if the broker never receives it.
        if acks != Acks::None {
            let sent =
                drained.into_iter().map(|(queue, key)| self.sent_batch(queue, key)).collect();
            self.connections.send(
                broker,
                request.into(),
                ProducerRequest::Produce(sent),
                &mut self.timers,
                cx,
            );
            return;
        }
        self.connections.send_without_response(broker, request.into(), cx);
        for (queue, key) in drained {
            self.accumulator.unmute(queue);
            self.acknowledge(key, None, None, None, cx);
            self.update_readiness(queue, cx);
        }
    }

    /// Recomputes whether a partition is ready to send, and sets a timer if it will become ready
    /// later.
    fn update_readiness(&mut self, queue: QueueId, cx: &Context<'_>) {
        let readiness = if self.may_send(queue) {
            let epoch = self.known_leader(queue).map(|leader_and_epoch| leader_and_epoch.epoch);
            self.accumulator.readiness(queue, epoch, cx.mono())
        } else {
            Readiness::Idle
        };
        match readiness {
            Readiness::Ready => {
                self.ready.insert(queue);
                self.timers.cancel(ClientTimer::Partition(queue.number()));
            }
            Readiness::At(at, causal_context) => {
                self.ready.remove(&queue);
                self.timers.set(ClientTimer::Partition(queue.number()), at, causal_context);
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
            Some((key, causal_context)) => {
                let at = self.accumulator.expiry(key, self.setup.config.delivery_timeout);
                if self.timers.due(&ClientTimer::Delivery) != Some(at) {
                    self.timers.set(ClientTimer::Delivery, at, causal_context);
                }
            }
        }
    }

    pub(crate) fn apply_jump(&mut self, jump: ClockJump) {
        timers::apply_jump(&mut self.timers, jump);
        self.metadata.apply_jump(jump);
        self.connections.apply_jump(jump);
        self.accumulator.apply_jump(jump);
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        self.metadata.skip_idle(&mut self.timers, skip);
        self.connections.skip_idle(|_| false, skip);
    }
}

/// Updates a batch with the current ID of its topic. Batches are queued by topic name, and the
/// topic ID is looked up when the request is built (KIP-516). Records queued for a deleted topic
/// therefore go to the recreated topic.
fn move_to_topic(batch: &mut ProducerBatch, to: TopicPartition, cx: &mut Context<'_>) {
    let from = std::mem::replace(&mut batch.partition, to);
    if from == to {
        return;
    }
    for sent in &batch.sends {
        cx.emit(ClientFact::SendMoved { from, to, send: sent.send, digest: sent.digest });
    }
}
