//! Record processing between two polls. The application processes the records one at a time and
//! commits their offsets. Because the process can crash at any point, the timing of the commit
//! determines whether delivery is at-most-once or at-least-once.
//!
//! ```text
//! poll ──► [commit before] ──► record ──► record ──► … ──► per-poll work ──► [commit after] ──► poll
//!                                 └─ [commit each record]
//! transaction:    see `transacting`
//! with output:    … record ──► send output … ──► [wait for all output records] ──► [commit after] ──► poll
//! with a worker:  poll ──► [commit] ──► poll …    while the worker runs:  record ──► record ──► …
//! ```
//!
//! After a failed commit, the application normally continues with the records that it has already
//! polled. If the application commits before processing, it discards the polled records after a
//! failed commit, because another group member may now own their partitions. If an output record
//! cannot be written, the application also continues, but the input record does not count as
//! processed.
//!
//! Invariant: records are processed in poll order, and each incarnation of the process handles a
//! polled record once.

use std::collections::VecDeque;

use super::consumer_process::Consumer;
use super::{ApplicationSetup, CommitMode, PROCESSING_FAILED};
use crate::client::connection::{ApplicationTimer, ClientTimer};
use crate::client::consumer::ConsumerSetup;
use crate::client::consumer::commits::CommitWaiter;
use crate::waits::ConsumerWaits;
use tribunal_model::context::{ConsumedOffsets, Context, NewRecord};
use tribunal_model::event::ClientFact;
use tribunal_model::event::TransactionCall;
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, TopicPartition};
use tribunal_model::internal::ConsumerReason;
use tribunal_model::time::{CausalContext, Duration, Instant};

/// The time that an application waits before it retries a record that it could not process.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// A record that a poll returned.
#[derive(Clone, Debug)]
pub(super) struct PolledRecord {
    /// The consumer's local ID for the record's partition.
    pub(super) number: u32,
    pub(super) partition: TopicPartition,
    pub(super) offset: Offset,
    /// The leader epoch in which the record was written.
    pub(super) leader_epoch: LeaderEpoch,
    /// The digest of the record's key and value.
    pub(super) digest: Digest,
    /// The output record that the application writes for this record.
    pub(super) output: Option<Box<NewRecord>>,
    /// Whether every attempt to process the record fails.
    pub(super) fails: bool,
    /// The poll that returned the record. The trace records this poll as the cause of the record's
    /// processing events.
    pub(super) poll_context: CausalContext,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ApplicationState {
    Polling,
    Processing,
    /// The application is doing its per-poll work.
    Finishing,
    /// The application is waiting for all output records to succeed or fail before it commits.
    Writing,
    /// The application is waiting for a commit response, after which it takes the given action.
    Committing(AfterCommit),
    /// The application is waiting for a transactional call on its producer to return.
    Transacting,
    /// The application is leaving the group and exits when the coordinator responds.
    Closing,
}

/// The action that the application takes after a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AfterCommit {
    /// Process the remaining records from the poll.
    Process,
    Poll,
    /// Close the consumer and exit the process.
    Close,
}

/// The state of the application that drives a consumer.
#[derive(Clone, Debug)]
pub(super) struct Application {
    state: ApplicationState,
    records: VecDeque<PolledRecord>,
    /// The input record whose offset will be committed once the corresponding output record is
    /// acknowledged.
    to_commit: Option<PolledRecord>,
    worker_queue: VecDeque<PolledRecord>,
    is_worker_busy: bool,
    per_record: Duration,
    per_poll: Duration,
    commit: CommitMode,
    uses_worker: bool,
    /// Whether the worker commits its finished records, so that the polling thread commits nothing.
    commits_finished: bool,
    reports_records: bool,
    /// The offsets that the current transaction will commit.
    consumed: Option<Box<ConsumedOffsets>>,
}

impl Application {
    /// Creates an application that is ready to poll. If the consumer belongs to a group or the
    /// application has non-default settings, the application emits an event for each record that it
    /// processes.
    pub(super) fn new(consumer: &ConsumerSetup, has_group: bool) -> Self {
        let setup = &consumer.application;
        Self {
            state: ApplicationState::Polling,
            records: VecDeque::new(),
            to_commit: None,
            worker_queue: VecDeque::new(),
            is_worker_busy: false,
            per_record: setup.per_record,
            per_poll: setup.per_poll,
            commit: if has_group { setup.commit } else { CommitMode::Never },
            uses_worker: setup.hands_over,
            commits_finished: consumer.commits_finished,
            reports_records: has_group || *setup != ApplicationSetup::default(),
            consumed: None,
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.state != ApplicationState::Polling
    }

    pub(super) fn wait_for_producer(&mut self) {
        self.state = ApplicationState::Transacting;
    }

    /// Discards the polled records after a failed transaction. The consumer will fetch those
    /// records again.
    pub(super) fn drop_records(&mut self) {
        self.records.clear();
        self.consumed = None;
    }

    pub(super) fn take_consumed(&mut self) -> ConsumedOffsets {
        self.consumed.take().map(|consumed| *consumed).unwrap_or_default()
    }

    pub(super) fn is_transactional(&self) -> bool {
        self.commit == CommitMode::Transaction
    }

    /// Returns whether the application processes and reports records individually.
    pub(super) fn tracks_records(&self) -> bool {
        self.reports_records
    }
}

impl Consumer {
    // ANCHOR: process
    /// Starts processing the records from one poll.
    pub(super) fn process(&mut self, records: Vec<PolledRecord>, cx: &mut Context<'_>) {
        if !self.application.reports_records {
            return;
        }
        self.application.records.extend(records);
        self.application.state = ApplicationState::Processing;
        self.kafka.start_poll_interval(cx);
        match self.application.commit {
            CommitMode::BeforeProcessing => self.commit_and_wait(AfterCommit::Process, cx),
            CommitMode::Transaction => {
                self.application.consumed = Some(Box::new(self.kafka.consumed_offsets()));
                self.call_producer(TransactionCall::Begin, cx);
            }
            CommitMode::Never
            | CommitMode::Auto
            | CommitMode::AfterProcessing
            | CommitMode::AfterProcessingAsync
            | CommitMode::EachRecord => self.process_next(cx),
        }
    }
    // ANCHOR_END: process

    pub(super) fn close(&mut self, cx: &mut Context<'_>) {
        self.continue_with(AfterCommit::Close, cx);
    }

    /// Starts processing the next record, or starts the per-poll work if no records remain.
    pub(super) fn process_next(&mut self, cx: &mut Context<'_>) {
        self.application.state = ApplicationState::Processing;
        // The consumer is unaware of the worker thread, so it treats the records from this poll as
        // processed and may commit them.
        if self.application.uses_worker {
            let records = std::mem::take(&mut self.application.records);
            self.application.worker_queue.extend(records);
            self.start_work(cx);
            if self.application.commits_finished {
                self.continue_with(AfterCommit::Poll, cx);
            } else {
                self.commit_after_processing(cx);
            }
            return;
        }
        while !self.application.records.is_empty() {
            self.application.state = ApplicationState::Processing;
            if self.application.per_record > Duration::ZERO {
                self.set_application_timer(
                    ApplicationTimer::Processed,
                    self.application.per_record,
                    cx,
                );
                return;
            }
            if self.finish_record(cx) {
                return;
            }
        }
        if self.application.per_poll > Duration::ZERO {
            self.application.state = ApplicationState::Finishing;
            self.set_application_timer(ApplicationTimer::Processed, self.application.per_poll, cx);
        } else {
            self.commit_after_processing(cx);
        }
    }

    /// Finishes processing the current record. Returns whether the application must wait, either
    /// until the record's offset is committed or until it retries a record that has failed.
    fn finish_record(&mut self, cx: &mut Context<'_>) -> bool {
        if let Some(&PolledRecord { partition, offset, fails: true, .. }) =
            self.application.records.front()
        {
            cx.emit(ClientFact::RecordFailed { partition, offset });
            if self.kafka.setup.crashes_at_failure {
                // The consumer is not closed, so it neither commits nor leaves its group.
                cx.halt(PROCESSING_FAILED.to_owned());
                return true;
            }
            self.set_application_timer(
                ApplicationTimer::Processed,
                RETRY_BACKOFF.plus(self.application.per_record),
                cx,
            );
            return true;
        }
        let Some(mut record) = self.application.records.pop_front() else { return false };
        self.finish_or_write(&mut record, cx);
        if self.application.commit != CommitMode::EachRecord {
            return false;
        }
        if self.is_writing() {
            self.application.to_commit = Some(record);
            self.application.state = ApplicationState::Writing;
            return true;
        }
        self.commit_record(&record, cx);
        self.application.state != ApplicationState::Processing
    }

    /// Resumes a waiting application once all of its output records have been acknowledged or have
    /// failed.
    pub(super) fn continue_after_writing(&mut self, cx: &mut Context<'_>) {
        if self.application.state != ApplicationState::Writing || self.is_writing() {
            return;
        }
        let Some(record) = self.application.to_commit.take() else {
            self.commit_written(cx);
            return;
        };
        self.commit_record(&record, cx);
        if self.application.state == ApplicationState::Processing {
            self.process_next(cx);
        }
    }

    /// Called when the processing time for a record or a poll has elapsed.
    pub(super) fn on_record_processed(&mut self, cx: &mut Context<'_>) {
        match self.application.state {
            ApplicationState::Processing => {
                if !self.finish_record(cx) {
                    self.process_next(cx);
                }
            }
            ApplicationState::Finishing => self.commit_after_processing(cx),
            ApplicationState::Polling
            | ApplicationState::Writing
            | ApplicationState::Committing(_)
            | ApplicationState::Transacting
            | ApplicationState::Closing => {
                unreachable!("the processing timer fired while the application was not processing")
            }
        }
    }

    // ANCHOR: commit-after
    /// Called when all records from a poll have been processed or passed to the worker. If the
    /// application commits after processing, it first waits for its output records to complete.
    fn commit_after_processing(&mut self, cx: &mut Context<'_>) {
        let should_wait = matches!(
            self.application.commit,
            CommitMode::AfterProcessing
                | CommitMode::AfterProcessingAsync
                | CommitMode::Transaction
        );
        if should_wait && self.is_writing() {
            self.application.state = ApplicationState::Writing;
        } else {
            self.commit_written(cx);
        }
    }

    fn commit_written(&mut self, cx: &mut Context<'_>) {
        self.application.state = ApplicationState::Processing;
        match self.application.commit {
            CommitMode::AfterProcessing => self.commit_and_wait(AfterCommit::Poll, cx),
            CommitMode::Transaction => self.call_producer(TransactionCall::SendOffsets, cx),
            CommitMode::EachRecord if self.application.uses_worker => {
                self.commit_and_wait(AfterCommit::Poll, cx);
            }
            CommitMode::AfterProcessingAsync => {
                self.kafka.commit_positions(CommitWaiter::Async, cx);
                self.continue_with(AfterCommit::Poll, cx);
            }
            CommitMode::EachRecord
            | CommitMode::Never
            | CommitMode::Auto
            | CommitMode::BeforeProcessing => {
                self.continue_with(AfterCommit::Poll, cx);
            }
        }
    }
    // ANCHOR_END: commit-after

    /// Commits the current positions and waits for the response. If no partition has a position,
    /// the application continues immediately.
    pub(super) fn commit_and_wait(&mut self, next: AfterCommit, cx: &mut Context<'_>) {
        self.application.state = ApplicationState::Committing(next);
        self.kafka.start_poll_interval(cx);
        if self.kafka.commit_positions(CommitWaiter::Application, cx).is_none() {
            self.on_commit_complete(false, cx);
        }
    }

    /// Commits the offset that follows the given record and waits for the response.
    fn commit_record(&mut self, record: &PolledRecord, cx: &mut Context<'_>) {
        self.application.state = ApplicationState::Committing(AfterCommit::Process);
        let position = (record.number, record.offset.next(), record.leader_epoch);
        if self.kafka.commit_one(position, CommitWaiter::Application, cx).is_none() {
            self.application.state = ApplicationState::Processing;
        }
    }

    /// Resumes the application after its synchronous commit has succeeded or failed.
    pub(super) fn on_commit_complete(&mut self, is_stored: bool, cx: &mut Context<'_>) {
        if let ApplicationState::Committing(next) = self.application.state {
            // To preserve at-most-once delivery, discard the records, because a new owner of the
            // partitions may consume them too.
            if !is_stored && self.application.commit == CommitMode::BeforeProcessing {
                self.application.records.clear();
            }
            self.continue_with(next, cx);
        }
    }

    pub(super) fn continue_with(&mut self, next: AfterCommit, cx: &mut Context<'_>) {
        match next {
            AfterCommit::Process => self.process_next(cx),
            AfterCommit::Poll => {
                self.application.state = ApplicationState::Polling;
                self.kafka.end_poll_interval(cx);
            }
            AfterCommit::Close => {
                self.application.state = ApplicationState::Closing;
                self.kafka.leave_and_exit(cx);
            }
        }
    }

    /// Starts processing the next record on the worker thread.
    fn start_work(&mut self, cx: &mut Context<'_>) {
        while !self.application.is_worker_busy && !self.application.worker_queue.is_empty() {
            self.application.is_worker_busy = true;
            if self.application.per_record > Duration::ZERO {
                self.set_application_timer(
                    ApplicationTimer::WorkerDone,
                    self.application.per_record,
                    cx,
                );
                return;
            }
            self.finish_work(cx);
        }
    }

    fn finish_work(&mut self, cx: &mut Context<'_>) {
        self.application.is_worker_busy = false;
        let Some(mut record) = self.application.worker_queue.pop_front() else { return };
        self.finish_or_write(&mut record, cx);
        let next = self.application.worker_queue.front();
        let ends_batch = next.is_none_or(|next| next.poll_context != record.poll_context);
        let is_due = ends_batch || self.application.commit == CommitMode::EachRecord;
        if self.application.commits_finished && is_due {
            // The consumer omits a partition that it no longer owns.
            let offset = record.offset.next();
            self.kafka.commit_one(
                (record.number, offset, record.leader_epoch),
                CommitWaiter::Async,
                cx,
            );
        }
    }

    /// Called when the worker thread has finished processing a record.
    pub(super) fn on_worker_done(&mut self, cx: &mut Context<'_>) {
        self.finish_work(cx);
        self.start_work(cx);
    }

    fn set_application_timer(
        &mut self,
        timer: ApplicationTimer,
        duration: Duration,
        cx: &mut Context<'_>,
    ) {
        self.kafka.timers.set(
            ClientTimer::Application(timer),
            cx.mono().plus(duration),
            cx.causal_context(),
        );
    }
}

impl Consumer {
    /// Reports what the application and its clients wait for. `now` is the local time.
    pub(crate) fn waits(&self, now: Instant) -> ConsumerWaits<'_> {
        let application = match self.application.state {
            ApplicationState::Polling | ApplicationState::Closing => None,
            ApplicationState::Committing(_) => Some(ConsumerReason::Commit),
            ApplicationState::Writing | ApplicationState::Transacting => {
                Some(ConsumerReason::Output)
            }
            _ if self.application.records.front().is_some_and(|it| it.fails) => {
                Some(ConsumerReason::BadRecord)
            }
            ApplicationState::Processing | ApplicationState::Finishing => {
                Some(ConsumerReason::Processing)
            }
        };
        ConsumerWaits {
            application,
            is_worker_busy: self.application.is_worker_busy,
            reads: self.kafka.read_waits(now),
            lookup: self.kafka.lookup(),
            member: self.kafka.member_wait(),
            output: self.writer.as_ref().map(|writer| writer.producer.waits()),
        }
    }
}
