//! The consumer process that a scenario declares. The process contains a Kafka consumer, the
//! application that drives it, and an optional producer for the application's output.
//!
//! The application is single-threaded, so after a poll it does nothing else until it has processed
//! the returned records. Other calls, such as subscribe, seek, commit and close, are queued until
//! processing finishes.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::output::ApplicationWriter;
use super::processing::{AfterCommit, Application, PolledRecord};
use crate::client::assignor::{Assign, assign};
use crate::client::connection::{ApplicationTimer, ClientTimer};
use crate::client::consumer::KafkaConsumer;
use crate::client::consumer::poll::PolledPartition;
use crate::client::setup::ConsumerSetup;
use tribunal_model::context::{
    Command, ConsumerCommand, Context, IdleSkip, Input, JumpDetector, Machine, Message,
};
use tribunal_model::event::{Purpose, ReadRecord, TransactionCall};
use tribunal_model::internal::input_location;
use tribunal_model::time::Instant;

/// A consumer together with the application that drives it.
#[derive(Clone, Debug)]
pub struct Consumer {
    pub(super) kafka: KafkaConsumer,
    pub(super) application: Application,
    /// The producer that writes the application's output records.
    pub(super) writer: Option<Box<ApplicationWriter>>,
    commands: VecDeque<ConsumerCommand>,
    jumps: JumpDetector,
}

impl Consumer {
    #[must_use]
    pub fn new(setup: Arc<ConsumerSetup>) -> Self {
        Self::with_assignors(setup, assign)
    }

    /// Like [`Consumer::new`], but uses `assign` instead of Kafka's built-in assignors.
    #[must_use]
    pub fn with_assignors(setup: Arc<ConsumerSetup>, assign: Assign) -> Self {
        let mut kafka = KafkaConsumer::new(setup, assign);
        let setup = Arc::clone(&kafka.setup);
        let writer = ApplicationWriter::from_setup(&setup);
        kafka.keeps_values = setup.application.writes.is_some() || setup.fails_on.is_some();
        let application = Application::new(&setup, kafka.group.is_some());
        Self {
            kafka,
            application,
            writer,
            commands: VecDeque::new(),
            jumps: JumpDetector::default(),
        }
    }

    /// Subscribes to the configured topics when the process starts.
    fn begin(&mut self, cx: &mut Context<'_>) {
        self.kafka.schedule_auto_commit(cx);
        if self.application.is_transactional() {
            self.call_producer(TransactionCall::Init, cx);
        }
        let setup = Arc::clone(&self.kafka.setup);
        if !setup.subscribe.is_empty() {
            self.kafka.subscribe(setup.subscribe.clone(), cx);
        } else if let Some(pattern) = setup.pattern.clone() {
            self.kafka.subscribe_to_pattern(pattern, cx);
        }
    }

    fn handle_deadlines(&mut self, cx: &mut Context<'_>) {
        while let Some((timer, causal_context)) = self.kafka.timers.pop_due(cx.mono()) {
            cx.resume(causal_context);
            match timer {
                ClientTimer::Application(ApplicationTimer::Processed) => {
                    self.on_record_processed(cx);
                }
                ClientTimer::Application(ApplicationTimer::WorkerDone) => self.on_worker_done(cx),
                ClientTimer::Application(ApplicationTimer::Replace) => self.replace_producer(cx),
                timer => self.kafka.handle_timer(timer, cx),
            }
            self.resume_after_commit(cx);
        }
    }

    /// Resumes the application if the commit that it was waiting for has completed.
    fn resume_after_commit(&mut self, cx: &mut Context<'_>) {
        for (_, code) in std::mem::take(&mut self.kafka.completed_commits) {
            self.on_commit_complete(code.is_none(), cx);
        }
    }

    /// Polls for input records and writes output records until the application is busy or has no
    /// work left.
    fn poll_and_write(&mut self, cx: &mut Context<'_>) {
        self.poll_while_idle(cx);
        while self.write(cx) {
            self.poll_while_idle(cx);
        }
    }

    /// Polls until no records remain or the application is busy.
    fn poll_while_idle(&mut self, cx: &mut Context<'_>) {
        while !self.application.is_busy() {
            // First resume any rebalance that was waiting for this poll.
            self.kafka.handle_deferred_response(cx);
            if let Some(command) = self.commands.pop_front() {
                self.handle_command(command, cx);
                continue;
            }
            // Handle group membership first, because the poll must not return records from a
            // partition that it revokes.
            self.kafka.poll_group(cx);
            if !self.poll_records(cx) {
                break;
            }
        }
    }

    /// Passes the records from one poll to the application. Returns whether the poll returned any
    /// records.
    fn poll_records(&mut self, cx: &mut Context<'_>) -> bool {
        let max =
            usize::try_from(self.kafka.setup.config.max_poll_records).unwrap_or(usize::MAX).max(1);
        let polled = self.kafka.poll_records(max, cx);
        let has_polled = !polled.is_empty();
        if has_polled {
            let records = if self.application.tracks_records() {
                self.to_polled_records(&polled)
            } else {
                Vec::new()
            };
            self.process(records, cx);
        }
        has_polled
    }

    fn to_polled_records(&self, polled: &[PolledPartition]) -> Vec<PolledRecord> {
        let mut records = Vec::new();
        for PolledPartition { local_id: number, topic, poll, bodies, poll_context: polled } in
            polled
        {
            let output = |record: &ReadRecord, value: Option<&Bytes>| {
                let writes = self.kafka.setup.application.writes.as_ref()?;
                let location = input_location(topic, poll.partition.partition, record.offset);
                writes.output(&location, record.key.as_ref(), value).map(Box::new)
            };
            records.extend(poll.records.iter().enumerate().map(|(index, record)| PolledRecord {
                number: *number,
                partition: poll.partition,
                offset: record.offset,
                leader_epoch: record.leader_epoch,
                digest: record.digest,
                output: output(record, bodies.get(index).and_then(|body| body.value.as_ref())),
                fails: self.kafka.setup.fails(
                    record.key.as_ref(),
                    bodies.get(index).and_then(|body| body.value.as_ref()),
                ),
                poll_context: *polled,
            }));
        }
        records
    }

    fn handle_command(&mut self, command: ConsumerCommand, cx: &mut Context<'_>) {
        match command {
            ConsumerCommand::Commit => self.commit_and_wait(AfterCommit::Poll, cx),
            // Commit the final positions before closing. Otherwise the next owner would reprocess
            // the records that were polled since the last auto-commit.
            ConsumerCommand::Close if self.kafka.is_auto_commit_enabled() => {
                self.commit_and_wait(AfterCommit::Close, cx);
            }
            ConsumerCommand::Close => self.close(cx),
            command => self.kafka.handle_command(command, cx),
        }
    }

    /// Sends all requests that are due. Returns `true` if the application was unblocked and can
    /// poll again.
    fn send_due(&mut self, cx: &mut Context<'_>) -> bool {
        if cx.is_exiting() {
            return false;
        }
        let was_busy = self.application.is_busy();
        self.kafka.send_group_requests(cx);
        // A commit that cannot be sent fails immediately.
        self.resume_after_commit(cx);
        self.kafka.send_fetches_and_metadata(cx);
        was_busy && !self.application.is_busy() && !cx.is_exiting()
    }
}

impl Machine for Consumer {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        if let Some(jump) = self.jumps.detect(cx) {
            self.kafka.apply_jump(jump, cx);
        }
        if let Some(writer) = &mut self.writer {
            writer.producer.follow_wall_clock(cx);
        }
        self.kafka.is_application_busy = self.application.is_busy();
        match input {
            Input::Started => self.begin(cx),
            Input::Message(message) if is_for_writer(&message) => {
                self.step_writer(Input::Message(message), cx);
            }
            Input::Message(message) => {
                self.kafka.handle_message(message, cx);
                self.resume_after_commit(cx);
            }
            Input::Deadline => {
                self.handle_deadlines(cx);
                self.step_writer(Input::Deadline, cx);
            }
            Input::Heartbeat(_) => unreachable!("a client has no disk"),
            Input::Command(Command::Consume(command)) => self.commands.push_back(command),
            Input::Command(Command::ShutDown) => self.commands.push_back(ConsumerCommand::Close),
            Input::Command(command) => {
                unreachable!("scenario validation never sends {command:?} to a consumer")
            }
        }
        self.poll_and_write(cx);
        while self.send_due(cx) {
            self.poll_and_write(cx);
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        let writer_deadline = self.writer.as_ref().and_then(|writer| writer.next_deadline());
        [self.kafka.timers.next_deadline(), writer_deadline].into_iter().flatten().min()
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        self.kafka.skip_idle(skip);
        if let Some(writer) = &mut self.writer {
            writer.producer.skip_idle(skip);
        }
    }
}

/// Returns whether a message is addressed to the application's producer.
fn is_for_writer(message: &Message) -> bool {
    match message {
        Message::Response { purpose, .. }
        | Message::Disconnected { purpose, .. }
        | Message::Unconnected { purpose, .. } => *purpose == Purpose::Producer,
        Message::Request { .. } => false,
    }
}
