//! The share consumer (KIP-932), together with the application that a scenario declares for it.
//!
//! A share consumer has no positions and commits no offsets. It sends heartbeats to the group
//! coordinator to receive an assignment, and fetches from the leaders of the assigned partitions.
//! The leaders choose and lock the records. The application processes the records of one poll and
//! then polls again, which sends the acknowledgments.
//!
//! Heartbeats continue while the application is busy, so a slow application stays in the group. Its
//! locks expire instead, unless the application renews them. The consumer leaves
//! the group if the application does not poll for `max.poll.interval.ms`, and rejoins at the next
//! poll.
//!
//! Source: Kafka's `ShareConsumerImpl`, `ShareConsumeRequestManager` and
//! `ShareHeartbeatRequestManager`.
//!
//! Kafka differs: a poll returns the records of one ShareFetch response, and a failed
//! acknowledgment is never retried.
//!
//! Tests: `tests/runs/clients/share_groups.rs`.

mod application;
mod membership;
mod sessions;

use std::sync::Arc;

use super::backoff::Backoff;
use super::connection::{ApplicationTimer, ClientTimer, Connections, GroupTimer, broker};
use super::metadata::{Metadata, MetadataSetup};
use super::setup::ConsumerSetup;
use super::timers;
use application::ShareApplication;
use membership::Membership;
use sessions::Session;
use tribunal_model::config::AcquireMode;
use tribunal_model::context::{
    Command, ConsumerCommand, Context, IdleSkip, Input, JumpDetector, Machine, Message,
};
use tribunal_model::event::{FailureAction, GroupId, Purpose, ShareFact};
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::protocol::Response;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timers};

/// The settings of a share consumer and its application.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ShareSetup {
    pub group: GroupId,
    /// The group configuration that the scenario's admin client sets before it creates the topics.
    pub group_config: Vec<(String, String)>,
    pub on_failure: FailureAction,
    /// The interval at which the application renews the locks of the records that it has not
    /// processed yet.
    pub renew_every: Option<Duration>,
}

impl ShareSetup {
    /// Creates the settings for an application that processes every record.
    #[must_use]
    pub fn new(group: GroupId) -> Self {
        Self {
            group,
            group_config: Vec::new(),
            on_failure: FailureAction::Restart,
            renew_every: None,
        }
    }
}

/// An in-flight request that is not addressed to the group coordinator.
#[derive(Clone, Copy, Debug)]
enum ShareRequest {
    Metadata,
    FindCoordinator,
    /// A ShareFetch or ShareAcknowledge request.
    Session,
}

#[derive(Clone, Debug)]
pub struct ShareConsumer {
    setup: Arc<ConsumerSetup>,
    share: ShareSetup,
    backoff: Backoff,
    metadata: Metadata,
    connections: Connections<ShareRequest>,
    timers: Timers<ClientTimer>,
    membership: Membership,
    sessions: SortedMap<BrokerId, Session>,
    application: ShareApplication,
    /// Whether the consumer closes once the application has processed the current poll.
    is_closing: bool,
    jumps: JumpDetector,
}

impl ShareConsumer {
    #[must_use]
    pub fn new(setup: Arc<ConsumerSetup>, share: ShareSetup) -> Self {
        let config = &setup.config;
        let backoff = Backoff { initial: config.retry_backoff, max: config.retry_backoff_max };
        let metadata = Metadata::new(MetadataSetup {
            bootstrap: setup.bootstrap.clone(),
            topics: setup.subscribe.clone(),
            max_age: config.metadata_max_age,
            backoff,
            allows_auto_create: config.allow_auto_create_topics,
            tracks_topic_ids: true,
            is_busy_without_topic: true,
        });
        Self {
            share,
            backoff,
            metadata,
            connections: Connections::new(config.request_timeout, backoff),
            timers: Timers::default(),
            membership: Membership::new(Connections::for_coordinators(
                config.request_timeout,
                backoff,
            )),
            sessions: SortedMap::new(),
            application: ShareApplication::default(),
            is_closing: false,
            jumps: JumpDetector::default(),
            setup,
        }
    }

    fn handle_message(&mut self, message: Message, cx: &mut Context<'_>) {
        match message {
            Message::Response { from, purpose, correlation, response }
                if purpose.is_for_coordinator() =>
            {
                let sent = self.membership.connections.complete_request(
                    broker(from),
                    correlation,
                    &mut self.timers,
                    cx,
                );
                if let (Some(()), Response::ShareGroupHeartbeat(response)) = (sent, response) {
                    self.handle_heartbeat_response(response, cx);
                }
            }
            Message::Response { from, correlation, response, .. } => {
                let from = broker(from);
                if self
                    .connections
                    .complete_request(from, correlation, &mut self.timers, cx)
                    .is_none()
                {
                    return;
                }
                match response {
                    Response::Metadata(response) => self.metadata.apply(from, &response, cx),
                    Response::FindCoordinator(response) => {
                        self.handle_find_coordinator_response(&response, cx);
                    }
                    Response::ShareFetch(response) => {
                        self.handle_session_response(from, response.error, response.partitions, cx);
                    }
                    Response::ShareAcknowledge(response) => {
                        self.handle_session_response(from, response.error, response.partitions, cx);
                    }
                    other => {
                        unreachable!("a share consumer does not send API {}", other.api() as u8)
                    }
                }
            }
            Message::Disconnected { from, purpose } | Message::Unconnected { from, purpose } => {
                self.handle_disconnect(broker(from), purpose, cx);
            }
            Message::Request { from, .. } => {
                unreachable!("{from} sent a request to a share consumer")
            }
        }
    }

    fn handle_disconnect(&mut self, broker: BrokerId, purpose: Purpose, cx: &mut Context<'_>) {
        if purpose.is_for_coordinator() {
            return self.handle_coordinator_disconnect(broker, cx);
        }
        self.metadata.request_update();
        for request in self.connections.disconnected(broker, &mut self.timers, cx) {
            match request {
                ShareRequest::Metadata => self.metadata.handle_lost_request(cx),
                ShareRequest::FindCoordinator => self.retry_find_coordinator(cx),
                ShareRequest::Session => {}
            }
        }
        self.end_session(broker, tribunal_model::error::ErrorCode::NetworkException, cx);
    }

    fn disconnect(&mut self, broker: BrokerId, purpose: Purpose, cx: &mut Context<'_>) {
        cx.close(ProcessId::Broker(broker), purpose);
        self.handle_disconnect(broker, purpose, cx);
    }

    fn handle_deadlines(&mut self, cx: &mut Context<'_>) {
        while let Some((timer, causal_context)) = self.timers.pop_due(cx.mono()) {
            cx.resume(causal_context);
            match timer {
                ClientTimer::Request(broker) => self.disconnect(broker, Purpose::Client, cx),
                ClientTimer::Reconnect(broker) => self.connections.reconnect(broker),
                ClientTimer::Group(GroupTimer::Request(broker)) => {
                    self.disconnect(broker, Purpose::Coordinator, cx);
                }
                ClientTimer::Group(GroupTimer::Reconnect(broker)) => {
                    self.membership.connections.reconnect(broker);
                }
                ClientTimer::Group(GroupTimer::PollInterval) => {
                    self.membership.is_poll_overdue = true;
                }
                ClientTimer::Application(ApplicationTimer::Processed) => self.finish_work(cx),
                ClientTimer::Application(ApplicationTimer::Renew) => self.renew_locks(cx),
                // The other timers end a backoff or an interval, so the request that they delayed
                // is sent at the end of the step.
                _ => {}
            }
        }
    }

    /// Returns whether the application has finished and the consumer is closing its sessions.
    fn is_closing_sessions(&self) -> bool {
        self.is_closing && !self.application.is_busy()
    }
}

impl Machine for ShareConsumer {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        if let Some(jump) = self.jumps.detect(cx) {
            timers::apply_jump(&mut self.timers, jump);
            self.metadata.apply_jump(jump);
            self.connections.apply_jump(jump);
            self.membership.connections.apply_jump(jump);
            if jump.expires(self.setup.config.max_poll_interval) {
                self.membership.is_poll_overdue = true;
                self.send_membership_requests(cx);
            }
        }
        match input {
            Input::Started => {
                self.membership.begin(&self.setup.name, cx);
                let config = &self.setup.config;
                cx.emit(ShareFact::ShareSubscribed {
                    group: self.share.group.clone(),
                    topics: Arc::new(self.setup.subscribe.clone()),
                    record_limit: (config.share_acquire_mode == AcquireMode::RecordLimit)
                        .then_some(config.max_poll_records),
                });
            }
            Input::Message(message) => self.handle_message(message, cx),
            Input::Deadline => self.handle_deadlines(cx),
            Input::Heartbeat(_) => unreachable!("a client has no disk"),
            Input::Command(Command::Consume(ConsumerCommand::Close) | Command::ShutDown) => {
                self.is_closing = true;
            }
            Input::Command(command) => {
                unreachable!("scenario validation never sends {command:?} to a share consumer")
            }
        }
        self.poll_while_idle(cx);
        self.send_session_requests(cx);
        self.send_membership_requests(cx);
        if !cx.is_exiting() {
            self.metadata.refresh_if_due(
                ShareRequest::Metadata,
                &mut self.connections,
                &mut self.timers,
                cx,
            );
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        timers::skip_idle(&mut self.timers, skip);
        self.metadata.skip_idle(&mut self.timers, skip);
        self.connections.skip_idle(|request| matches!(request, ShareRequest::Session), skip);
        self.membership.connections.skip_idle(|()| true, skip);
    }
}
