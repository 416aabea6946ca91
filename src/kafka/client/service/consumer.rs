//! A consumer that belongs to a service (a user program in the simulation). Each poll by the service returns at most one record,
//! and commits use the offsets that the service has stored.
//!
//! Between polls, heartbeats and commits continue but a rebalance makes no progress. This behavior matches librdkafka, where
//! background threads send those requests and callbacks run only during a poll.
//!
//! Kafka differs: librdkafka joins the group without waiting for a poll.

use std::sync::Arc;

use super::reply;
use crate::client::assignor::assign;
use crate::client::consumer::commits::CommitId;
use crate::client::consumer::commits::CommitWaiter;
use crate::client::consumer::poll::PolledPartition;
use crate::client::consumer::{ConsumerNotice, KafkaConsumer, Notices};
use crate::client::setup::ConsumerSetup;
use tribunal_model::context::{ClientCall, ClientReply, ConsumerCommand, Context, Input, SeekTo, ServiceRecord};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::Offset;
use tribunal_model::protocol::{NamedPartition, OffsetToCommit};
use tribunal_model::time::Instant;

#[derive(Clone, Debug)]
struct AwaitedCommit {
    /// The ID that the consumer assigned to the commit.
    commit: CommitId,
    /// The ID of the user program's commit call.
    number: u32,
    offsets: Vec<(NamedPartition, Offset)>,
}

#[derive(Clone, Debug)]
pub(super) struct ServiceConsumer {
    client: u8,
    kafka: KafkaConsumer,
    /// The ID of the poll call that is waiting for a reply.
    poll: Option<u32>,
    /// The synchronous commits that the service is waiting for.
    commits: Vec<AwaitedCommit>,
    /// The ID of the pending close call.
    closing: Option<u32>,
}

impl ServiceConsumer {
    pub(super) fn new(setup: Arc<ConsumerSetup>, client: u8) -> Self {
        let mut kafka = KafkaConsumer::new(setup, assign).into_client(client);
        kafka.keeps_values = true;
        kafka.is_application_busy = true;
        kafka.notices = Some(Box::new(Notices::default()));
        Self { client, kafka, poll: None, commits: Vec::new(), closing: None }
    }

    pub(super) fn handle_call(&mut self, number: u32, call: ClientCall, cx: &mut Context<'_>) {
        let mut code = None;
        match call {
            ClientCall::Subscribe(topics) => self.subscribe(topics, cx),
            ClientCall::Unsubscribe => {
                self.kafka.unsubscribe(cx);
            }
            ClientCall::Assign(partitions) => {
                let names = partitions.iter().map(|(named, _)| named.clone()).collect();
                self.kafka.handle_command(ConsumerCommand::Assign(names), cx);
                for (named, to) in partitions {
                    to.into_iter().for_each(|to| self.seek(named.clone(), to, cx));
                }
            }
            ClientCall::Seek(partition, to) => self.seek(partition, to, cx),
            ClientCall::Pause(partitions) => self.kafka.handle_command(ConsumerCommand::Pause(partitions), cx),
            ClientCall::Resume(partitions) => self.kafka.handle_command(ConsumerCommand::Resume(partitions), cx),
            ClientCall::Poll => {
                self.poll = Some(number);
                self.kafka.is_application_busy = false;
                self.kafka.end_poll_interval();
                return;
            }
            ClientCall::ListenerReturned => {
                self.kafka.notices.iter_mut().for_each(|notices| notices.listener_returned());
            }
            ClientCall::Store(offsets) => self.kafka.store(&offsets),
            ClientCall::Commit(offsets) => return self.commit(number, offsets, cx),
            ClientCall::CommitAsync(offsets) => self.commit_async(offsets, cx),
            ClientCall::GroupMetadata => {
                let group = self.kafka.consumed_offsets();
                return reply(self.client, number, ClientReply::Group(group), cx);
            }
            ClientCall::Close => return self.close(number, cx),
            _ => code = Some(ErrorCode::InvalidRequest),
        }
        reply(self.client, number, ClientReply::Done(code), cx);
    }

    fn subscribe(&mut self, mut topics: Vec<String>, cx: &mut Context<'_>) {
        if topics.iter().any(|topic| topic.starts_with('^')) {
            // If the subscription contains a pattern, convert each literal topic name to a pattern that matches only that name.
            let escaped = |name: &str| format!("^{}$", name.replace('.', "\\."));
            let parts = topics.iter().map(|topic| if topic.starts_with('^') { topic.clone() } else { escaped(topic) });
            self.kafka.subscribe_to_pattern(parts.collect::<Vec<_>>().join("|"), cx);
        } else {
            topics.dedup();
            self.kafka.subscribe(topics, cx);
        }
        self.kafka.schedule_auto_commit(cx);
    }

    fn seek(&mut self, partition: NamedPartition, to: SeekTo, cx: &mut Context<'_>) {
        self.kafka.handle_command(ConsumerCommand::Seek(Some(partition), to), cx);
    }

    fn commit(&mut self, number: u32, offsets: Option<Vec<OffsetToCommit>>, cx: &mut Context<'_>) {
        let offsets = offsets.unwrap_or_else(|| self.kafka.stored());
        let named: Vec<_> = offsets.iter().map(|offset| (offset.partition.clone(), offset.offset)).collect();
        // librdkafka returns `_NO_OFFSET` if there is nothing to commit.
        let committed = if offsets.is_empty() {
            Err(ErrorCode::OffsetNotAvailable)
        } else {
            self.kafka.commit_offsets(offsets, CommitWaiter::Application, cx)
        };
        match committed {
            Ok(commit) => self.commits.push(AwaitedCommit { commit, number, offsets: named }),
            Err(code) => reply(self.client, number, ClientReply::Committed(named, Some(code)), cx),
        }
    }

    fn commit_async(&mut self, offsets: Option<Vec<OffsetToCommit>>, cx: &mut Context<'_>) {
        let offsets = offsets.unwrap_or_else(|| self.kafka.stored());
        let named: Vec<_> = offsets.iter().map(|offset| (offset.partition.clone(), offset.offset)).collect();
        if !offsets.is_empty()
            && let Err(code) = self.kafka.commit_offsets(offsets, CommitWaiter::Async, cx)
        {
            self.kafka.notify(|| ConsumerNotice::Committed(named, Some(code)));
        }
    }

    fn close(&mut self, number: u32, cx: &mut Context<'_>) {
        self.closing = Some(number);
        self.poll = None;
        if self.kafka.auto_commits() {
            self.kafka.commit_positions(CommitWaiter::Async, cx);
        }
    }

    /// Ends the current poll and starts the `max.poll.interval.ms` timer.
    fn become_busy(&mut self, cx: &mut Context<'_>) {
        self.poll = None;
        self.kafka.is_application_busy = true;
        self.kafka.start_poll_interval(cx);
    }

    /// Advances the pending poll and commits, and sends any requests that are due. Returns whether the consumer has closed.
    pub(super) fn make_progress(&mut self, cx: &mut Context<'_>) -> bool {
        if let Some(number) = self.poll
            && let Some(polled) = self.poll_once(cx)
        {
            self.become_busy(cx);
            reply(self.client, number, polled, cx);
        }
        self.kafka.auto_commit(cx);
        self.kafka.send_group(cx);
        for (commit, code) in std::mem::take(&mut self.kafka.answered_commits) {
            let Some(index) = self.commits.iter().position(|awaited| awaited.commit == commit) else { continue };
            let AwaitedCommit { number, offsets, .. } = self.commits.remove(index);
            reply(self.client, number, ClientReply::Committed(offsets, code), cx);
        }
        self.kafka.send_reads_and_metadata(cx);
        self.leave_if_closing(cx)
    }

    /// Returns the next poll result, giving assignment changes and errors priority over records.
    fn poll_once(&mut self, cx: &mut Context<'_>) -> Option<ClientReply> {
        self.kafka.handle_deferred_response(cx);
        self.kafka.poll_group(cx);
        if let Some(notice) = self.kafka.next_notice() {
            return Some(match notice {
                ConsumerNotice::Partitions(change, partitions) => ClientReply::Partitions(change, partitions),
                ConsumerNotice::Failed(code, what) => ClientReply::Failed(code, what),
                ConsumerNotice::Committed(offsets, code) => ClientReply::Committed(offsets, code),
                ConsumerNotice::PollOverdue => ClientReply::PollOverdue,
            });
        }
        self.kafka.poll_records(1, cx).into_iter().next().and_then(record)
    }

    /// Leaves the group if the consumer is closing and its last commit has completed. Returns whether the consumer has closed.
    fn leave_if_closing(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(number) = self.closing.filter(|_| !self.kafka.has_unanswered_commits()) else { return false };
        self.kafka.unsubscribe(cx);
        reply(self.client, number, ClientReply::Done(None), cx);
        true
    }

    pub(super) fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Message(message) => self.kafka.handle_message(message, cx),
            Input::Deadline => {
                while let Some((timer, trail)) = self.kafka.timers.pop_due(cx.mono()) {
                    cx.resume(trail);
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
fn record(PolledPartition { topic, poll, bodies, .. }: PolledPartition) -> Option<ClientReply> {
    let (record, body) = (poll.records.first()?, bodies.into_iter().next()?);
    Some(ClientReply::Record(Box::new(ServiceRecord {
        partition: NamedPartition { topic, partition: poll.partition.partition },
        offset: record.offset,
        leader_epoch: record.leader_epoch,
        timestamp: record.timestamp,
        key: record.key.clone(),
        value: body.value,
        headers: body.headers,
    })))
}
