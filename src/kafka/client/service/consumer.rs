//! A consumer that belongs to a service (a user program in the simulation). Each poll by the
//! service returns at most one record, and commits use the offsets that the service has stored.
//!
//! As in librdkafka, background threads send heartbeats and commits and join the group, whereas
//! callbacks run only during a poll. A rebalance therefore waits for a poll only if the member must
//! revoke partitions.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{notify, reply};
use crate::client::assignor::assign;
use crate::client::consumer::commits::CommitId;
use crate::client::consumer::commits::CommitWaiter;
use crate::client::consumer::poll::PolledPartition;
use crate::client::consumer::{ConsumerNotification, KafkaConsumer, Notifications};
use crate::client::setup::ConsumerSetup;
use tribunal_model::config::{GroupProtocol, TimestampType};
use tribunal_model::context::{
    ClientCall, ClientNotice, ClientReply, ConsumerCommand, ConsumerQueue, Context, Input,
    LibrdkafkaSettings, PartitionStatistics, SeekTo, ServiceRecord,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};
use tribunal_model::time::Instant;

#[derive(Clone, Debug)]
struct AwaitedCommit {
    /// The ID that the consumer assigned to the commit.
    commit: CommitId,
    /// The ID of the user program's commit call.
    call_id: u32,
    offsets: Vec<(NamedPartition, Offset)>,
}

/// A commit that is waiting for the metadata of its topics.
#[derive(Clone, Debug)]
struct QueuedCommit {
    /// The ID of the user program's commit call, or `None` if the commit is asynchronous.
    call_id: Option<u32>,
    offsets: Vec<OffsetToCommit>,
}

/// The progress of a consumer that is leaving its group.
#[derive(Clone, Debug)]
struct PendingLeave {
    stage: LeaveStage,
    /// The IDs of the calls that are waiting for the consumer to leave.
    calls: Vec<u32>,
    /// The topics that the service has subscribed to in the meantime.
    next_topics: Option<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaveStage {
    Revoking,
    Committing,
    /// The request to leave the group has been sent.
    Leaving,
}

#[derive(Clone, Debug)]
pub(super) struct ServiceConsumer {
    client: u8,
    kafka: KafkaConsumer,
    /// The settings from [`ClientCall::Configure`], if the service has made that call.
    settings: Option<LibrdkafkaSettings>,
    /// The poll calls that are waiting for a reply, with at most one for each queue.
    polls: Vec<(ConsumerQueue, u32)>,
    /// The queues for which the service wants notices, and whether each queue was empty after the
    /// last step.
    watched: Vec<(ConsumerQueue, bool)>,
    queued_commits: VecDeque<QueuedCommit>,
    /// The synchronous commits that the service is waiting for.
    commits: Vec<AwaitedCommit>,
    pending_leave: Option<PendingLeave>,
    /// The ID of the pending close call.
    closing: Option<u32>,
}

impl ServiceConsumer {
    pub(super) fn new(setup: Arc<ConsumerSetup>, client: u8) -> Self {
        let mut kafka = KafkaConsumer::new(setup, assign).into_client(client);
        kafka.keeps_values = true;
        kafka.notifications = Some(Box::new(Notifications::default()));
        Self {
            client,
            kafka,
            settings: None,
            polls: Vec::new(),
            watched: Vec::new(),
            queued_commits: VecDeque::new(),
            commits: Vec::new(),
            pending_leave: None,
            closing: None,
        }
    }

    fn notifications(&mut self) -> &mut Notifications {
        self.kafka.notifications.get_or_insert_default()
    }

    pub(super) fn configure(&mut self, settings: &LibrdkafkaSettings) {
        self.settings = Some(*settings);
        self.notifications().withholds_partitions = true;
        self.notifications().reports_eof = settings.reports_end;
        self.notifications().hides_async_commits = true;
    }

    pub(super) fn statistics(&self) -> Vec<PartitionStatistics> {
        self.kafka.statistics()
    }

    pub(super) fn handle_call(&mut self, call_id: u32, call: ClientCall, cx: &mut Context<'_>) {
        let mut code = None;
        match call {
            ClientCall::Subscribe(topics) => self.subscribe(topics, cx),
            ClientCall::Unsubscribe => {
                self.kafka.unsubscribe(cx);
            }
            ClientCall::Leave => {
                let new_leave = PendingLeave {
                    stage: LeaveStage::Revoking,
                    calls: Vec::new(),
                    next_topics: None,
                };
                let pending_leave = self.pending_leave.get_or_insert(new_leave);
                pending_leave.next_topics = None;
                return pending_leave.calls.push(call_id);
            }
            ClientCall::Assign(partitions) => {
                let names =
                    partitions.iter().map(|(named_partition, _)| named_partition.clone()).collect();
                self.kafka.handle_command(ConsumerCommand::Assign(names), cx);
                for (named_partition, to) in partitions {
                    to.into_iter().for_each(|to| self.seek(named_partition.clone(), to, cx));
                }
            }
            ClientCall::StartConsuming(partitions) => {
                partitions.iter().for_each(|(named_partition, start)| {
                    self.kafka.start_consuming(named_partition, *start, cx);
                });
            }
            ClientCall::StopConsuming(partitions) => self.kafka.stop_consuming(&partitions, cx),
            ClientCall::Seek(partition, to) => self.seek(partition, to, cx),
            ClientCall::SeekStart(partition, start) => self.kafka.seek_start(&partition, start, cx),
            ClientCall::Pause(partitions) => {
                self.kafka.handle_command(ConsumerCommand::Pause(partitions), cx);
            }
            ClientCall::Resume(partitions) => {
                self.kafka.handle_command(ConsumerCommand::Resume(partitions), cx);
            }
            ClientCall::Poll => return self.begin_poll(None, call_id, cx),
            ClientCall::PollQueue(queue) => return self.begin_poll(queue, call_id, cx),
            ClientCall::CancelPoll(queue) => self.polls.retain(|(polled, _)| *polled != queue),
            ClientCall::SplitQueue(partition) => {
                self.notifications().split_partitions.push(partition);
            }
            ClientCall::WatchQueue(queue) => {
                self.watched.retain(|(watched, _)| *watched != queue);
                let is_empty = self.kafka.is_queue_empty(&queue);
                self.watched.push((queue, is_empty));
            }
            ClientCall::ListenerReturned => self.notifications().listener_returned(),
            ClientCall::Store(offsets) => self.kafka.store(&offsets),
            ClientCall::Commit(offsets) => return self.queue_commit(Some(call_id), offsets),
            ClientCall::CommitAsync(offsets) => self.queue_commit(None, offsets),
            ClientCall::GroupMetadata => {
                let group = self.kafka.consumed_offsets();
                return reply(self.client, call_id, ClientReply::Group(group), cx);
            }
            ClientCall::Close => return self.close(call_id, cx),
            _ => code = Some(ErrorCode::InvalidRequest),
        }
        // The number 0 means that the service discards the reply.
        if call_id != 0 {
            reply(self.client, call_id, ClientReply::Done(code), cx);
        }
    }

    fn subscribe(&mut self, mut topics: Vec<String>, cx: &mut Context<'_>) {
        if let Some(pending_leave) = &mut self.pending_leave {
            pending_leave.next_topics = Some(topics);
            return;
        }
        if topics.iter().any(|topic| topic.starts_with('^')) {
            // librdkafka needs a pattern to match only the start of a name. Under the consumer
            // protocol, the coordinator evaluates the pattern, which must then match the whole
            // name.
            let rest = if self.kafka.setup.config.group_protocol == GroupProtocol::Classic {
                ".*"
            } else {
                ""
            };
            // Convert each literal topic name to a pattern that matches only that name.
            let part = |topic: &String| {
                if topic.starts_with('^') {
                    format!("({topic}){rest}")
                } else {
                    topic.replace('.', "\\.")
                }
            };
            self.kafka
                .subscribe_to_pattern(topics.iter().map(part).collect::<Vec<_>>().join("|"), cx);
        } else {
            topics.dedup();
            self.kafka.subscribe(topics, cx);
        }
        self.kafka.schedule_auto_commit(cx);
    }

    fn seek(&mut self, partition: NamedPartition, to: SeekTo, cx: &mut Context<'_>) {
        self.kafka.handle_command(ConsumerCommand::Seek(Some(partition), to), cx);
    }

    fn begin_poll(&mut self, queue: ConsumerQueue, call_id: u32, cx: &Context<'_>) {
        self.polls.retain(|(polled, _)| *polled != queue);
        self.polls.push((queue, call_id));
        self.notifications().is_overdue = false;
        self.kafka.end_poll_interval(cx);
    }

    fn queue_commit(&mut self, call_id: Option<u32>, offsets: Option<Vec<OffsetToCommit>>) {
        self.queued_commits.push_back(QueuedCommit {
            call_id,
            offsets: offsets.unwrap_or_else(|| self.kafka.stored_offsets()),
        });
    }

    /// Starts the queued commits in order, as long as their topics are known.
    fn start_commits(&mut self, cx: &mut Context<'_>) {
        while let Some(QueuedCommit { call_id, offsets }) = self
            .queued_commits
            .pop_front_if(|commit| self.kafka.has_topic_metadata(&commit.offsets))
        {
            let named_offsets: Vec<_> =
                offsets.iter().map(|offset| (offset.partition.clone(), offset.offset)).collect();
            let waiter =
                if call_id.is_some() { CommitWaiter::Application } else { CommitWaiter::Async };
            // librdkafka returns `_NO_OFFSET` if there is nothing to commit.
            let started = if offsets.is_empty() {
                Err(ErrorCode::OffsetNotAvailable)
            } else {
                self.kafka.commit_offsets(offsets, waiter, cx)
            };
            match (started, call_id) {
                (Ok(commit), Some(call_id)) => {
                    self.commits.push(AwaitedCommit { commit, call_id, offsets: named_offsets });
                }
                (Ok(_), None) => {}
                (Err(code), Some(call_id)) => reply(
                    self.client,
                    call_id,
                    ClientReply::Committed(named_offsets, Some(code)),
                    cx,
                ),
                (Err(_), None) if self.notifications().hides_async_commits => {}
                (Err(code), None) => {
                    self.kafka
                        .notify(|| ConsumerNotification::Committed(named_offsets, Some(code)));
                }
            }
        }
    }

    fn close(&mut self, call_id: u32, cx: &mut Context<'_>) {
        self.closing = Some(call_id);
        self.polls.clear();
        if self.kafka.is_auto_commit_enabled() {
            self.kafka.commit_positions(CommitWaiter::Async, cx);
        }
    }

    /// Advances the group protocol, the pending polls and the commits, and sends any requests that
    /// are due. Returns whether the consumer has closed.
    pub(super) fn make_progress(&mut self, cx: &mut Context<'_>) -> bool {
        self.start_commits(cx);
        self.continue_leave(cx);
        // A member that has exceeded `max.poll.interval.ms` rejoins only when the service polls
        // again.
        let is_overdue = self.notifications().is_overdue;
        if !is_overdue && self.pending_leave.is_none() && self.closing.is_none() {
            self.kafka.poll_group(cx);
        }
        if std::mem::take(&mut self.notifications().has_unreported_loss) && self.settings.is_some()
        {
            notify(self.client, ClientNotice::AssignmentLost, cx);
        }
        for (queue, call_id) in std::mem::take(&mut self.polls) {
            match self.poll_once(&queue, cx) {
                Some(polled) => reply(self.client, call_id, polled, cx),
                None => self.polls.push((queue, call_id)),
            }
        }
        if self.polls.is_empty() && !is_overdue && self.kafka.has_partitions() {
            self.kafka.start_poll_interval(cx);
        }
        for (queue, was_empty) in &mut self.watched {
            let is_empty = self.kafka.is_queue_empty(queue);
            if std::mem::replace(was_empty, is_empty) && !is_empty {
                notify(self.client, ClientNotice::QueueNonEmpty(queue.clone()), cx);
            }
        }
        if self.settings.is_some_and(|settings| settings.has_no_brokers) {
            return self.closing.is_some();
        }
        self.kafka.auto_commit(cx);
        self.kafka.send_group_requests(cx);
        for (commit, code) in std::mem::take(&mut self.kafka.completed_commits) {
            let Some(index) = self.commits.iter().position(|awaited| awaited.commit == commit)
            else {
                continue;
            };
            let AwaitedCommit { call_id, offsets, .. } = self.commits.remove(index);
            reply(self.client, call_id, ClientReply::Committed(offsets, code), cx);
        }
        self.kafka.send_fetches_and_metadata(cx);
        self.leave_if_closing(cx)
    }

    /// Returns the next poll result, giving assignment changes and errors priority over records.
    fn poll_once(&mut self, queue: &ConsumerQueue, cx: &mut Context<'_>) -> Option<ClientReply> {
        if queue.is_none()
            && let Some(notification) = self.kafka.next_notification()
        {
            return Some(match notification {
                ConsumerNotification::Partitions(change, partitions) => {
                    ClientReply::Partitions(change, partitions)
                }
                ConsumerNotification::Failed(code, resource) => ClientReply::Failed(code, resource),
                ConsumerNotification::Committed(offsets, code) => {
                    ClientReply::Committed(offsets, code)
                }
                ConsumerNotification::PollOverdue => ClientReply::PollOverdue,
            });
        }
        if let Some((partition, offset)) = self.kafka.poll_eof(queue) {
            return Some(ClientReply::EndOfPartition(partition, offset));
        }
        // A consumer that is leaving returns no more records, because it may already have committed
        // for the last time.
        let (record, timestamp_type) =
            self.pending_leave.is_none().then(|| record(self.kafka.poll_queue(queue, cx)?))??;
        let is_wrapped = timestamp_type == TimestampType::LogAppendTime && self.settings.is_some();
        Some(if is_wrapped { ClientReply::LogAppendTime(Box::new(record)) } else { record })
    }

    /// Advances a [`ClientCall::Leave`] as far as possible.
    fn continue_leave(&mut self, cx: &mut Context<'_>) {
        let Some(pending_leave) = &mut self.pending_leave else { return };
        if pending_leave.stage == LeaveStage::Revoking && self.kafka.may_leave() {
            if self.kafka.is_auto_commit_enabled() {
                self.kafka.commit_positions(CommitWaiter::AutoCommit, cx);
            }
            pending_leave.stage = LeaveStage::Committing;
        }
        if pending_leave.stage == LeaveStage::Committing && !self.kafka.has_pending_commits() {
            self.kafka.unsubscribe(cx);
            pending_leave.stage = LeaveStage::Leaving;
        }
        let has_left = |pending_leave: &mut PendingLeave| {
            pending_leave.stage == LeaveStage::Leaving && !self.kafka.is_leaving()
        };
        let Some(PendingLeave { calls, next_topics, .. }) = self.pending_leave.take_if(has_left)
        else {
            return;
        };
        calls
            .into_iter()
            .for_each(|call_id| reply(self.client, call_id, ClientReply::Done(None), cx));
        next_topics.into_iter().for_each(|topics| self.subscribe(topics, cx));
    }

    /// Leaves the group if the consumer is closing and its last commit has completed. Returns
    /// whether the consumer has closed.
    fn leave_if_closing(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(call_id) = self.closing.filter(|_| !self.kafka.has_pending_commits()) else {
            return false;
        };
        self.kafka.unsubscribe(cx);
        reply(self.client, call_id, ClientReply::Done(None), cx);
        true
    }

    pub(super) fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Message(message) => self.kafka.handle_message(message, cx),
            Input::Deadline => {
                while let Some((timer, causal_context)) = self.kafka.timers.pop_due(cx.mono()) {
                    cx.resume(causal_context);
                    self.kafka.handle_timer(timer, cx);
                }
            }
            Input::Started | Input::Heartbeat(_) | Input::Command(_) => {}
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.kafka.timers.next_deadline()
    }
}

/// Converts the single record returned by a poll into a reply.
fn record(
    PolledPartition { topic, poll, bodies, .. }: PolledPartition,
) -> Option<(ClientReply, TimestampType)> {
    let (record, body) = (poll.records.first()?, bodies.into_iter().next()?);
    let record = ServiceRecord {
        partition: NamedPartition { topic, partition: poll.partition.partition },
        offset: record.offset,
        leader_epoch: record.leader_epoch,
        timestamp: record.timestamp,
        key: record.key.clone(),
        value: body.value,
        headers: body.headers,
    };
    Some((ClientReply::Record(Box::new(record)), body.timestamp_type))
}
