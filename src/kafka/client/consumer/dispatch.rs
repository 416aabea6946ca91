//! Dispatches a consumer's responses, disconnections and timers to their handlers.

use super::KafkaConsumer;
use crate::client::connection::{ApplicationTimer, ClientTimer, GroupTimer, broker};
use crate::client::fetcher::RequestedPartition;
use crate::client::lookup::PartitionLookup;
use crate::client::membership::GroupRequest;
use crate::client::timers;
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::{ClockJump, Context, IdleSkip, Message};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal_model::protocol::Response;

/// The stream of random choices for the order of two threads, which no `RetryKind` uses.
const THREAD_ORDER: u64 = 100;

/// An in-flight consumer request that is not addressed to the group coordinator.
#[derive(Clone, Debug)]
pub(super) enum ConsumerRequest {
    Metadata,
    /// A Fetch request for the given partitions.
    Fetch(Vec<RequestedPartition>),
    /// A ListOffsets or OffsetForLeaderEpoch request for the given partitions.
    Lookup(Vec<PartitionLookup>),
    FindCoordinator,
}

impl KafkaConsumer {
    pub(in crate::client) fn handle_message(&mut self, message: Message, cx: &mut Context<'_>) {
        match message {
            Message::Response { from, purpose, correlation, response }
                if purpose.is_for_coordinator() =>
            {
                self.handle_coordinator_response(broker(from), correlation, &response, cx);
            }
            Message::Response { from, correlation, response, .. } => {
                self.handle_response(broker(from), correlation, &response, cx);
                if let Response::Fetch(response) = response {
                    cx.reuse_fetch_response(response);
                }
            }
            Message::Disconnected { from, purpose } | Message::Unconnected { from, purpose }
                if purpose.is_for_coordinator() =>
            {
                self.handle_coordinator_disconnect(broker(from), cx);
            }
            Message::Disconnected { from, .. } | Message::Unconnected { from, .. } => {
                self.handle_disconnect(broker(from), cx);
            }
            Message::Request { from, .. } => unreachable!("{from} sent a request to a consumer"),
        }
    }

    fn handle_response(
        &mut self,
        from: BrokerId,
        correlation: CorrelationId,
        response: &Response,
        cx: &mut Context<'_>,
    ) {
        let Some(sent) = self.connections.complete_request(from, correlation, &mut self.timers, cx)
        else {
            return;
        };
        match (sent, response) {
            (ConsumerRequest::Metadata, Response::Metadata(response)) => {
                self.metadata.apply(from, response, cx);
                self.update_replica_racks(response, cx);
                self.on_metadata_update(cx);
            }
            (ConsumerRequest::Fetch(requested), Response::Fetch(response)) => {
                self.fetching = self.fetching.without(from);
                self.apply_fetched(&requested, response, cx);
                self.spare_requested = requested;
            }
            (ConsumerRequest::Lookup(items), Response::ListOffsets(response)) => {
                for (index, item) in items.iter().enumerate() {
                    self.apply_list_offsets(*item, response.partitions.get(index), cx);
                }
            }
            (ConsumerRequest::Lookup(items), Response::OffsetForLeaderEpoch(response)) => {
                for (index, item) in items.iter().enumerate() {
                    self.apply_end_offset(*item, response.partitions.get(index), cx);
                }
            }
            (ConsumerRequest::FindCoordinator, Response::FindCoordinator(response)) => {
                self.handle_find_coordinator_response(response, cx);
            }
            (sent, response) => {
                unreachable!("{from} responded to {sent:?} with API {}", response.api() as u8)
            }
        }
    }

    fn handle_coordinator_response(
        &mut self,
        from: BrokerId,
        correlation: CorrelationId,
        response: &Response,
        cx: &mut Context<'_>,
    ) {
        let Some(group) = &mut self.group else { return };
        let Some(sent) =
            group.connections.complete_request(from, correlation, &mut self.timers, cx)
        else {
            return;
        };
        match (sent, response) {
            (GroupRequest::Join, _) if self.awaits_join_to_exit() => cx.exit(),
            // As in Kafka, a rebalance only makes progress during a poll. If the application is
            // busy, the response is deferred until the next poll.
            (sent @ (GroupRequest::Join | GroupRequest::Sync(_)), response)
                if self.is_application_busy =>
            {
                self.deferred_response = Some((from, sent, Box::new(response.clone())));
            }
            (GroupRequest::Join, Response::JoinGroup(response)) => {
                self.handle_join_response(from, response, cx);
            }
            (GroupRequest::Sync(generation), Response::SyncGroup(response)) => {
                self.handle_sync_response(from, generation, response, cx);
            }
            (GroupRequest::Heartbeat(sent), Response::Heartbeat(response)) => {
                self.handle_heartbeat_response(from, &sent, response.error, cx);
            }
            (GroupRequest::ConsumerHeartbeat, Response::ConsumerGroupHeartbeat(response)) => {
                self.apply_consumer_heartbeat(from, response, cx);
            }
            (
                GroupRequest::Leave,
                Response::LeaveGroup(_) | Response::ConsumerGroupHeartbeat(_),
            ) => self.on_leave_complete(cx),
            (GroupRequest::OffsetFetch(local_ids), Response::OffsetFetch(response)) => {
                self.apply_fetched_offsets(from, &local_ids, response, cx);
            }
            (GroupRequest::Commit(local_id), Response::OffsetCommit(response)) => {
                self.handle_commit_response(from, local_id, response, cx);
            }
            (sent, response) => {
                unreachable!("{from} responded to {sent:?} with API {}", response.api() as u8)
            }
        }
    }

    /// Handles the JoinGroup or SyncGroup response that arrived while the application was busy.
    pub(in crate::client) fn handle_deferred_response(&mut self, cx: &mut Context<'_>) {
        let Some((from, sent, response)) = self.deferred_response.take() else { return };
        match (sent, *response) {
            (GroupRequest::Join, Response::JoinGroup(response)) => {
                self.handle_join_response(from, &response, cx);
            }
            (GroupRequest::Sync(generation), Response::SyncGroup(response)) => {
                self.handle_sync_response(from, generation, &response, cx);
            }
            (sent, response) => {
                unreachable!("{sent:?} received a response for API {}", response.api() as u8)
            }
        }
    }

    /// Handles a connection that was closed by the broker or by a request timeout.
    fn handle_disconnect(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        self.metadata.request_update();
        for sent in self.connections.disconnected(broker, &mut self.timers, cx) {
            match sent {
                ConsumerRequest::Metadata => self.metadata.handle_lost_request(cx),
                ConsumerRequest::Fetch(requested) => {
                    self.fetching = self.fetching.without(broker);
                    for requested in requested {
                        let Some(assigned) = self.assigned.get_mut(&requested.number) else {
                            continue;
                        };
                        // The preferred read replica may be permanently down, so clear the
                        // preference now instead of retrying that replica until the preference
                        // expires (`AbstractFetch.handleFetchFailure`).
                        assigned.preferred.take_if(|(replica, _)| *replica == broker);
                    }
                }
                ConsumerRequest::Lookup(items) => {
                    for item in items {
                        let Some(assigned) = self.assigned.get_mut(&item.number) else { continue };
                        assigned.is_lookup_in_flight = false;
                    }
                }
                ConsumerRequest::FindCoordinator => self.retry_find_coordinator(cx),
            }
        }
    }

    /// Handles an expired consumer timer.
    pub(in crate::client) fn handle_timer(&mut self, timer: ClientTimer, cx: &mut Context<'_>) {
        match timer {
            ClientTimer::Request(broker) => {
                cx.close(ProcessId::Broker(broker), self.connections.purpose());
                self.handle_disconnect(broker, cx);
            }
            ClientTimer::Reconnect(broker) => self.connections.reconnect(broker),
            ClientTimer::Partition(local_id) => {
                if let Some(assigned) = self.assigned.get_mut(&local_id) {
                    assigned.retry_at = None;
                }
            }
            ClientTimer::Group(timer) => self.handle_group_deadline(timer, cx),
            // Pending commits and metadata requests are sent at the end of every `step` call. The
            // consumer uses no other timers.
            _ => {}
        }
    }

    fn handle_group_deadline(&mut self, timer: GroupTimer, cx: &mut Context<'_>) {
        match timer {
            GroupTimer::Request(broker) => self.disconnect_coordinator(broker, cx),
            GroupTimer::Reconnect(broker) => {
                if let Some(group) = &mut self.group {
                    group.connections.reconnect(broker);
                }
            }
            GroupTimer::Session => {
                if self.commits.is_waiting() && self.is_application_first(cx) {
                    self.send_commits(cx);
                }
                self.handle_session_timeout(cx);
            }
            GroupTimer::Close => cx.exit(),
            GroupTimer::PollInterval => self.handle_poll_timeout(cx),
            GroupTimer::Commit => self.commits.end_backoff(),
            GroupTimer::CommitTimeout => self.time_out_commits(ErrorCode::RequestTimedOut, cx),
            // Requests that are due are sent at the end of every `step` call.
            GroupTimer::FindCoordinator
            | GroupTimer::Rejoin
            | GroupTimer::Heartbeat
            | GroupTimer::OffsetFetch => {}
        }
    }

    pub(crate) fn apply_jump(&mut self, jump: ClockJump, cx: &mut Context<'_>) {
        timers::apply_jump(&mut self.timers, jump);
        self.metadata.apply_jump(jump);
        self.connections.apply_jump(jump);
        self.commits.apply_jump(jump);
        if let Some(group) = &mut self.group {
            group.connections.apply_jump(jump);
            jump.apply(&mut group.found_at);
        }
        for assigned in self.assigned.values_mut() {
            assigned
                .retry_at
                .iter_mut()
                .chain(assigned.preferred.iter_mut().map(|(_, at)| at))
                .for_each(|at| jump.apply(at));
        }
        // Under the consumer protocol, the background thread can check the poll timer before even an
        // idle application resets it.
        if jump.expires(self.setup.config.max_poll_interval)
            && self.consumer_member().is_some_and(|member| member.should_heartbeat())
            && (self.timers.due(&ClientTimer::Group(GroupTimer::PollInterval)).is_some()
                || !self.is_application_first(cx))
        {
            self.end_poll_interval(cx);
            self.handle_poll_timeout(cx);
        }
    }

    /// Decides the race between the application and the background thread when both are overdue.
    fn is_application_first(&self, cx: &mut Context<'_>) -> bool {
        let subject = Subject::for_process(cx.process()).with_detail(THREAD_ORDER);
        let distribution = Distribution::Range { low: 0, high: 1, quiet: 0 };
        // Source: `AsyncKafkaConsumer.poll`.
        self.notifications.is_none() && cx.choose(ChoiceKind::Backoff, subject, distribution) == 1
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        timers::skip_idle(&mut self.timers, skip);
        self.metadata.skip_idle(&mut self.timers, skip);
        self.connections.skip_idle(|request| matches!(request, ConsumerRequest::Fetch(_)), skip);
        if let Some(group) = &mut self.group {
            group.connections.skip_idle(
                |request| {
                    matches!(request, GroupRequest::Heartbeat(_) | GroupRequest::ConsumerHeartbeat)
                },
                skip,
            );
        }
        self.timers.update_all(|timer, at, _| {
            if *timer == ClientTimer::Application(ApplicationTimer::AutoCommit) {
                skip.repeating(at, self.setup.config.auto_commit_interval, skip.last.traffic);
            }
        });
    }
}
