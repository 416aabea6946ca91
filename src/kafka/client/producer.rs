//! The Kafka producer, which accepts records from the application, chooses their partitions and
//! passes them to the sender.
//!
//! A send first waits for topic metadata and buffer memory. If that wait exceeds `max.block.ms`,
//! the send fails with a SendRefused event. Otherwise the producer chooses a partition, emits
//! SendInvoked and appends the record to the accumulator. The sender later transmits the record in
//! a Produce request and reports the outcome as SendAcknowledged, SendUnknown or SendFailed.
//!
//! Invariant: records enter the accumulator in the order in which the application sent them. Every
//! send completes exactly once.
//!
//! Kafka differs: Kafka's `send()` blocks the calling thread until the topic is known. In the
//! simulator, the application does not block. Each send keeps its original timestamp and has a
//! separate `max.block.ms` deadline.
//!
//! This module does not model producer interceptors.

use std::collections::VecDeque;
use std::sync::Arc;

use super::batch::{BatchedSend, PartitionedRecord, record_size_bound};
use super::calls::TransactionalApplication;
use super::connection::{ClientTimer, broker};
use super::partitioner::PartitionChooser;
use super::queue_id::QueueId;
use super::sender::{Completion, Sender};
pub use super::setup::ProducerSetup;
use crate::waits::ProducerWaits;
use tribunal_model::context::{
    Command, Context, IdleSkip, Input, JumpDetector, Machine, Message, NewRecord,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, SentRecord};
use tribunal_model::ids::{PartitionIndex, SendId, TopicPartition};
use tribunal_model::record::digest;
use tribunal_model::time::{CausalContext, Duration, Instant, Timestamp};

/// A send that is waiting for metadata or buffer memory.
#[derive(Clone, Debug)]
struct WaitingSend {
    send: SendId,
    /// The index of the record's topic in the metadata.
    topic: usize,
    record: NewRecord,
    timestamp: Timestamp,
    deadline: Instant,
    /// The chosen partition, if the send is only waiting for memory.
    chosen: Option<PartitionIndex>,
    causal_context: CausalContext,
}

/// The resource that a blocked send is waiting for.
enum MissingResource {
    /// Metadata for the record's partition.
    Metadata,
    /// Space in `buffer.memory`.
    Memory,
}

/// A Kafka producer. A producer declared in a scenario writes to a single topic.
#[derive(Clone, Debug)]
pub struct Producer {
    pub(super) setup: Arc<ProducerSetup>,
    pub(super) sender: Sender,
    /// The partition choosers, indexed by topic.
    choosers: Vec<PartitionChooser>,
    waiting: VecDeque<WaitingSend>,
    sends: u32,
    is_for_service: bool,
    jumps: JumpDetector,
    /// Whether the application is flushing, in which case batches do not wait for `linger.ms`.
    pub(super) is_flushing: bool,
    /// The value of `sticky.partitioning.linger.ms`, which only librdkafka's partitioners use.
    pub(super) sticky_linger: Duration,
    /// The state of the application that makes transactional calls. Only a transactional producer
    /// uses this field.
    pub(super) application: TransactionalApplication,
}

impl Producer {
    #[must_use]
    pub fn new(setup: Arc<ProducerSetup>) -> Self {
        Self {
            sender: Sender::new(Arc::clone(&setup)),
            choosers: Vec::new(),
            waiting: VecDeque::new(),
            sends: 0,
            is_for_service: false,
            jumps: JumpDetector::default(),
            is_flushing: false,
            sticky_linger: setup.config.linger.plus(setup.config.linger),
            application: TransactionalApplication::new(setup.transactions),
            setup,
        }
    }

    /// Creates the producer that a consumer's application uses for its output records.
    pub(super) fn for_application(setup: Arc<ProducerSetup>) -> Self {
        let producer = Self::new(setup);
        Self { sender: producer.sender.for_application(), ..producer }
    }

    /// Creates a producer for a service. `client` is the producer's index within the service.
    pub(super) fn for_service(setup: Arc<ProducerSetup>, client: u8) -> Self {
        let producer = Self::new(setup);
        Self { sender: producer.sender.for_service(client), is_for_service: true, ..producer }
    }

    pub(super) fn is_transactional(&self) -> bool {
        self.setup.config.transactional_id.is_some()
    }

    pub(crate) fn waits(&self) -> ProducerWaits<'_> {
        self.sender.waits(self.waiting.front().map(|send| send.topic))
    }

    /// Returns `true` if no send is waiting for metadata or memory.
    pub(super) fn has_sent_all(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns the sends that have completed since the last call.
    pub(super) fn take_completions(&mut self) -> Vec<Completion> {
        self.sender.take_completions()
    }

    /// Sends a record to the topic configured in the scenario.
    pub(super) fn send(&mut self, record: NewRecord, cx: &mut Context<'_>) -> SendId {
        self.sends += 1;
        let send = SendId(self.sends);
        self.send_to(0, send, record, cx);
        send
    }

    /// Sends a record to the topic at index `topic` in the metadata.
    pub(super) fn send_to(
        &mut self,
        topic: usize,
        send: SendId,
        record: NewRecord,
        cx: &mut Context<'_>,
    ) {
        let waiting = WaitingSend {
            send,
            topic,
            timestamp: record.timestamp.unwrap_or(cx.wall()),
            record,
            deadline: cx.mono().plus(self.setup.config.max_block),
            chosen: None,
            causal_context: cx.causal_context(),
        };
        self.waiting.push_back(waiting);
    }

    fn chooser(&mut self, topic: usize) -> &mut PartitionChooser {
        let config = &self.setup.config;
        while self.choosers.len() <= topic {
            let chooser = PartitionChooser::new(
                config.partitioner,
                self.setup.variants.sticky_partitioner,
                config.batch_size,
            );
            self.choosers.push(chooser);
        }
        self.choosers.get_mut(topic).expect("the chooser was just added")
    }

    /// Sends all records that are ready. The owner of the producer must call this method at the end
    /// of every `step` call.
    pub(super) fn make_progress(&mut self, cx: &mut Context<'_>) {
        self.enqueue_waiting(cx);
        self.sender.send_ready(cx);
    }

    /// Moves blocked sends to the accumulator in order, as long as metadata and memory are
    /// available.
    fn enqueue_waiting(&mut self, cx: &mut Context<'_>) {
        if self.waiting.is_empty() {
            return;
        }
        let saved_context = cx.causal_context();
        let mut missing = None;
        // Set aside the records for blocked topics, so that records for other topics can proceed.
        // Most producers have only one topic.
        let (mut skipped, mut stopped) = (VecDeque::new(), Vec::new());
        // To preserve record order, a blocked send also blocks all later sends to the same topic.
        // If memory is exhausted, all sends are blocked.
        while let Some(mut first) = self.waiting.pop_front() {
            if stopped.contains(&first.topic) {
                skipped.push_back(first);
                continue;
            }
            cx.resume(first.causal_context);
            if let Err(reason) = self.try_enqueue(&mut first, cx) {
                let is_last = self.choosers.len() <= 1 || matches!(reason, MissingResource::Memory);
                missing = Some(reason);
                if is_last {
                    self.waiting.push_front(first);
                    break;
                }
                stopped.push(first.topic);
                skipped.push_back(first);
            }
        }
        if !skipped.is_empty() {
            skipped.append(&mut self.waiting);
            self.waiting = skipped;
        }
        cx.resume(saved_context);
        match missing {
            Some(MissingResource::Metadata) => self.sender.request_metadata(),
            Some(MissingResource::Memory) | None => {}
        }
        self.sender.set_exhausted(
            self.is_flushing || matches!(missing, Some(MissingResource::Memory)),
            cx,
        );
        match self.waiting.front() {
            None => self.sender.timers().cancel(ClientTimer::Blocked),
            Some(first) => {
                self.sender.timers().set(
                    ClientTimer::Blocked,
                    first.deadline,
                    first.causal_context,
                );
            }
        }
    }

    /// Chooses a record's partition and appends the record to the accumulator. If the send must
    /// wait, returns an error that identifies the missing resource.
    fn try_enqueue(
        &mut self,
        waiting: &mut WaitingSend,
        cx: &mut Context<'_>,
    ) -> Result<(), MissingResource> {
        // Waiting cannot fix an invalid topic name or a missing permission, so fail the send
        // without waiting for `max.block.ms`.
        if let Some(code) = self.sender.topic_error(waiting.topic) {
            self.fail_send(waiting.send, code, cx);
            return Ok(());
        }
        let Some((topic, partitions)) = self.sender.topic(waiting.topic) else {
            return Err(MissingResource::Metadata);
        };
        let explicit_partition = waiting.record.partition.or(self.setup.partition);
        // The partition may have been added since the last metadata refresh
        // (`KafkaProducer.waitOnMetadata`).
        if explicit_partition.is_some_and(|explicit_partition| explicit_partition.0 >= partitions) {
            return Err(MissingResource::Metadata);
        }
        let size = record_size_bound(&waiting.record);
        // An oversized record could never be sent or would wait for memory forever
        // (`KafkaProducer.ensureValidRecordSize`).
        if size > u64::from(self.setup.config.max_request_size)
            || size > self.setup.config.buffer_memory
        {
            self.fail_send(waiting.send, ErrorCode::MessageTooLarge, cx);
            return Ok(());
        }
        let chosen = explicit_partition
            .or(waiting.chosen)
            .unwrap_or_else(|| self.choose_partition(waiting, partitions, cx));
        // Keep the chosen partition while the record waits for buffer memory. If the producer chose
        // again on every attempt, the sticky partition could change even though no record was
        // appended.
        waiting.chosen = Some(chosen);
        let (partition, queue) =
            (TopicPartition::new(topic, chosen), QueueId::new(waiting.topic, chosen));
        let WaitingSend { send, record, timestamp, .. } = &*waiting;
        let (send, timestamp) = (*send, *timestamp);
        let digest = digest(record.key.as_deref(), record.value.as_deref());
        let partitioned = PartitionedRecord {
            queue,
            partition,
            sent: BatchedSend { send, digest },
            timestamp,
            record,
        };
        let Ok(appended) = self.sender.append(&partitioned, cx) else {
            return Err(MissingResource::Memory);
        };
        let record = Arc::new(SentRecord {
            key: record.key.clone(),
            value: record.value.clone(),
            timestamp,
            digest,
        });
        let invoked = cx.emit(ClientFact::SendInvoked {
            partition,
            send,
            acks: self.setup.config.acks,
            record,
        });
        self.sender.on_append(queue, appended, invoked, cx);
        if explicit_partition.is_none() {
            self.chooser(waiting.topic).record_append(
                chosen,
                appended.bytes,
                appended.all_batches_full,
            );
        }
        Ok(())
    }

    fn choose_partition(
        &mut self,
        WaitingSend { topic, record, timestamp, .. }: &WaitingSend,
        partitions: u32,
        cx: &mut Context<'_>,
    ) -> PartitionIndex {
        let (topic, key) = (*topic, record.key.as_deref());
        // The sticky partition changes only at a batch boundary, so that the current batch fills up
        // first.
        let is_free = !self.chooser(topic).uses_key(key);
        let has_leader = self
            .chooser(topic)
            .sticky()
            .is_some_and(|sticky| self.sender.leader(topic, sticky).is_some());
        // librdkafka's `random` partitioner picks a partition for each record that has a key.
        let linger = if has_leader && key.is_none_or(<[u8]>::is_empty) {
            self.sticky_linger
        } else {
            Duration::ZERO
        };
        if is_free {
            self.chooser(topic).expire(linger, cx.mono());
        }
        if let Some(sticky) = self.chooser(topic).sticky().filter(|_| is_free)
            && self.sender.needs_batch(QueueId::new(topic, sticky), record, *timestamp)
        {
            self.chooser(topic).on_new_batch();
        }
        let needs_candidates = self.chooser(topic).needs_candidates(key);
        let candidates = if needs_candidates {
            self.sender.candidates(topic, partitions, cx)
        } else {
            Vec::new()
        };
        self.chooser(topic).choose_partition(key, partitions, &candidates, cx)
    }

    /// Fails a send before it has been assigned a partition. The current transaction, if any, can
    /// no longer be committed.
    pub(super) fn fail_send(&mut self, send: SendId, code: ErrorCode, cx: &mut Context<'_>) {
        cx.emit(ClientFact::SendRefused { send, code });
        self.sender.record_completion(Completion {
            send,
            partition: None,
            result: Err(code),
            log_append_time: None,
        });
        self.sender.fail_transaction(code, false, cx);
    }

    /// Fails the sends that are waiting for metadata or memory.
    pub(super) fn fail_waiting(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        for waiting in std::mem::take(&mut self.waiting) {
            self.fail_send(waiting.send, code, cx);
        }
    }

    /// Simulates closing this producer and creating a new producer with the same configuration.
    pub(super) fn replace(&mut self, cx: &mut Context<'_>) {
        self.fail_waiting(ErrorCode::ProducerFenced, cx);
        self.sender.replace(cx);
    }

    fn fail_timed_out(&mut self, cx: &mut Context<'_>) {
        while let Some(first) = self.waiting.front() {
            if cx.mono() < first.deadline {
                break;
            }
            let send = first.send;
            self.fail_send(send, ErrorCode::RequestTimedOut, cx);
            self.waiting.pop_front();
        }
    }

    fn handle_message(&mut self, message: Message, cx: &mut Context<'_>) {
        match message {
            Message::Response { from, correlation, response, .. } => {
                self.sender.handle_response(broker(from), correlation, response, cx);
            }
            Message::Disconnected { from, .. } => {
                self.sender.handle_disconnect(broker(from), ErrorCode::NetworkException, cx);
            }
            Message::Unconnected { from, .. } => {
                self.sender.handle_connect_failure(broker(from), cx);
                self.fail_unauthenticated(cx);
            }
            Message::Request { from, .. } => unreachable!("{from} sent a request to a producer"),
        }
    }

    /// Fails the sends that wait for metadata if a broker has rejected the producer's credentials
    /// (`Metadata.fatalError`). Records in the buffer are retried until their delivery timeout.
    fn fail_unauthenticated(&mut self, cx: &mut Context<'_>) {
        // librdkafka only reports the error, and keeps the records.
        let Some(code) = cx.connection_error().filter(|_| !self.is_for_service) else { return };
        while let Some(first) = self.waiting.front()
            && self.sender.topic(first.topic).is_none()
        {
            self.fail_send(first.send, code, cx);
            self.waiting.pop_front();
        }
    }

    fn handle_deadlines(&mut self, cx: &mut Context<'_>) {
        self.sender.wake_up(cx);
        while let Some((timer, causal_context)) = self.sender.timers().pop_due(cx.mono()) {
            cx.resume(causal_context);
            match timer {
                ClientTimer::Blocked => self.fail_timed_out(cx),
                _ => self.sender.handle_timer(timer, cx),
            }
        }
    }

    /// Moves the deadlines if the wall clock has jumped since the producer last ran.
    pub(super) fn follow_wall_clock(&mut self, cx: &Context<'_>) {
        if let Some(jump) = self.jumps.detect(cx) {
            self.sender.apply_jump(jump);
            self.waiting.iter_mut().for_each(|send| jump.apply(&mut send.deadline));
        }
    }
}

impl Machine for Producer {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        let input = match input {
            // Source: `KafkaProducer.commitTransaction`.
            Input::Command(Command::Send(record)) if self.sender.is_call_awaited() => {
                return self.queue_send(record, cx);
            }
            input => input,
        };
        self.follow_wall_clock(cx);
        match input {
            Input::Started => {}
            Input::Message(message) => self.handle_message(message, cx),
            Input::Deadline => self.handle_deadlines(cx),
            Input::Heartbeat(_) => unreachable!("a client has no disk"),
            Input::Command(Command::Send(record)) if self.is_transactional() => {
                self.queue_send(record, cx);
            }
            Input::Command(Command::Send(record)) => {
                self.send(record, cx);
            }
            Input::Command(Command::Transact(call, offsets)) => self.queue_call(call, offsets, cx),
            Input::Command(
                Command::CreateTopics(_)
                | Command::DescribeTopic(_)
                | Command::Ask(_)
                | Command::Group(_)
                | Command::Transactions(_)
                | Command::Consume(_)
                | Command::Service(_)
                | Command::RemoveMember(..)
                | Command::ConnectionClosed(_)
                | Command::ShutDown,
            ) => {
                unreachable!("scenario validation sends only producer commands to a producer")
            }
        }
        self.make_progress(cx);
        // A consumer application calls its producer's transactional methods directly, so it needs
        // no call queue.
        if self.is_transactional() && !self.sender.reports_completions() {
            self.make_calls(cx);
            // A transactional call that does not contact a broker returns immediately, so continue
            // with the application's next call.
            while self.sender.take_completed_call().is_some() {
                self.make_progress(cx);
                self.make_calls(cx);
            }
            self.make_progress(cx);
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.sender.next_deadline()
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        self.sender.skip_idle(skip);
    }
}
