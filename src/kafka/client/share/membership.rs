//! A share consumer's membership in its group: finding the coordinator, sending heartbeats, and
//! leaving.

use std::sync::Arc;

use super::{ShareConsumer, ShareRequest};
use crate::client::backoff::RetryKind;
use crate::client::connection::{ClientTimer, Connections, GroupTimer};
use crate::client::membership::Coordinator;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, MemberId, ShareFact};
use tribunal_model::ids::{BrokerId, TopicPartition};
use tribunal_model::protocol::{
    CoordinatorType, FindCoordinatorRequest, FindCoordinatorResponse, SHARE_FINAL_EPOCH,
    SHARE_INITIAL_EPOCH, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};

const FIND_COORDINATOR_TIMER: ClientTimer = ClientTimer::Group(GroupTimer::FindCoordinator);
const POLL_TIMER: ClientTimer = ClientTimer::Group(GroupTimer::PollInterval);
const HEARTBEAT_TIMER: ClientTimer = ClientTimer::Group(GroupTimer::Heartbeat);
/// The number of characters of the consumer's name in its member ID, which brokers limit to 36
/// characters.
const NAME_MAX: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct Membership {
    pub(super) connections: Connections<()>,
    pub(super) member: MemberId,
    pub(super) assignment: Vec<TopicPartition>,
    /// Whether the application has not polled for `max.poll.interval.ms`.
    pub(super) is_poll_overdue: bool,
    coordinator: Coordinator,
    epoch: i32,
    /// Whether the next heartbeat must include the subscription, which makes the coordinator resend
    /// the assignment.
    is_full_request: bool,
    failures: u32,
    /// The error that the application received last, which is reported only once.
    reported: Option<ErrorCode>,
}

impl Membership {
    pub(super) fn new(connections: Connections<()>) -> Self {
        Self {
            connections,
            member: MemberId::default(),
            assignment: Vec::new(),
            is_poll_overdue: false,
            coordinator: Coordinator::Unknown,
            epoch: SHARE_INITIAL_EPOCH,
            is_full_request: true,
            failures: 0,
            reported: None,
        }
    }

    /// Generates the member ID, which is unique to this incarnation of the process.
    pub(super) fn begin(&mut self, name: &str, cx: &Context<'_>) {
        let prefix: String = name.chars().take(NAME_MAX).collect();
        let unique = if prefix == name { prefix } else { format!("{prefix}.{}", cx.process()) };
        self.member = Arc::new(format!("{unique}.{}", cx.incarnation().0));
    }
}

impl ShareConsumer {
    /// Notes that the application has polled. An idle application polls continuously, so only a
    /// busy one needs the timer.
    pub(super) fn restart_poll_timer(&mut self, cx: &Context<'_>) {
        self.membership.is_poll_overdue = false;
        // Source: `AbstractHeartbeatRequestManager.poll`.
        if self.application.is_busy() {
            self.timers.set(
                POLL_TIMER,
                cx.timer_start().plus(self.setup.config.max_poll_interval),
                cx.causal_context(),
            );
        } else {
            self.timers.cancel(POLL_TIMER);
        }
    }

    pub(super) fn send_membership_requests(&mut self, cx: &mut Context<'_>) {
        let is_leaving = self.is_closing_sessions() && self.sessions.is_empty();
        let membership = &mut self.membership;
        if matches!(
            membership.coordinator,
            Coordinator::Known(broker) if membership.connections.in_flight(broker) > 0
        ) {
            return;
        }
        // A member that left because of a late poll rejoins when the application polls again.
        if membership.epoch == SHARE_FINAL_EPOCH && !membership.is_poll_overdue && !self.is_closing
        {
            (membership.epoch, membership.is_full_request) = (SHARE_INITIAL_EPOCH, true);
        }
        let coordinator = match membership.coordinator {
            Coordinator::Known(broker)
                if membership.connections.is_available(broker)
                    && membership.epoch != SHARE_FINAL_EPOCH =>
            {
                broker
            }
            // A consumer that cannot reach its coordinator exits without leaving, and its session
            // expires.
            _ if is_leaving => return cx.exit(),
            Coordinator::Unknown if self.timers.due(&FIND_COORDINATOR_TIMER).is_none() => {
                membership.coordinator = Coordinator::Discovering;
                let request = FindCoordinatorRequest {
                    of: CoordinatorType::Group,
                    groups: vec![self.share.group.clone()],
                };
                let broker = self.metadata.least_loaded_broker(&self.connections, cx);
                return self.connections.send(
                    broker,
                    request.into(),
                    ShareRequest::FindCoordinator,
                    &mut self.timers,
                    cx,
                );
            }
            _ => return,
        };
        if is_leaving {
            membership.epoch = SHARE_FINAL_EPOCH;
        } else if self.timers.due(&HEARTBEAT_TIMER).is_some() {
            return;
        } else if membership.is_poll_overdue {
            // The share sessions stay open, so the member keeps its records until their locks
            // expire.
            cx.emit(ClientFact::PollOverdue { group: self.share.group.clone() });
            (membership.epoch, membership.assignment) = (SHARE_FINAL_EPOCH, Vec::new());
        }
        let request = ShareGroupHeartbeatRequest {
            group: self.share.group.clone(),
            member: membership.member.clone(),
            epoch: membership.epoch,
            client: Arc::new(self.setup.name.clone()),
            topics: std::mem::take(&mut membership.is_full_request)
                .then(|| self.setup.subscribe.clone()),
        };
        membership.connections.send(coordinator, request.into(), (), &mut self.timers, cx);
    }

    pub(super) fn handle_find_coordinator_response(
        &mut self,
        response: &FindCoordinatorResponse,
        cx: &mut Context<'_>,
    ) {
        match response.coordinators.first().map(|(_, found)| *found) {
            Some(Ok(broker)) => self.membership.coordinator = Coordinator::Known(broker),
            found => {
                if let Some(Err(code)) = found {
                    self.report(code, cx);
                }
                self.retry_find_coordinator(cx);
            }
        }
    }

    pub(super) fn retry_find_coordinator(&mut self, cx: &mut Context<'_>) {
        self.membership.coordinator = Coordinator::Unknown;
        self.back_off(FIND_COORDINATOR_TIMER, RetryKind::FindCoordinator, cx);
    }

    pub(super) fn handle_coordinator_disconnect(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        self.membership.connections.disconnected(broker, &mut self.timers, cx);
        if self.membership.coordinator == Coordinator::Known(broker) {
            self.retry_find_coordinator(cx);
        }
    }

    pub(super) fn handle_heartbeat_response(
        &mut self,
        response: ShareGroupHeartbeatResponse,
        cx: &mut Context<'_>,
    ) {
        let membership = &mut self.membership;
        match response.error {
            _ if membership.epoch == SHARE_FINAL_EPOCH => {}
            None => {
                (membership.epoch, membership.failures, membership.reported) =
                    (response.epoch, 0, None);
                if let Some(assignment) = response.assignment {
                    membership.assignment = assignment;
                }
                self.timers.set(
                    HEARTBEAT_TIMER,
                    cx.timer_start().plus(response.heartbeat_interval),
                    cx.causal_context(),
                );
            }
            Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) => {
                self.retry_find_coordinator(cx);
            }
            Some(code) => {
                // The coordinator has removed the member, which must join again. Its locks are not
                // affected.
                if !code.is_retriable() {
                    (membership.epoch, membership.assignment) = (SHARE_INITIAL_EPOCH, Vec::new());
                }
                self.report(code, cx);
                self.back_off(HEARTBEAT_TIMER, RetryKind::Membership, cx);
            }
        }
    }

    fn report(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        if !code.is_retriable() && self.membership.reported.replace(code) != Some(code) {
            cx.emit(ShareFact::ShareMembershipFailed { group: self.share.group.clone(), code });
        }
    }

    fn back_off(&mut self, timer: ClientTimer, reason: RetryKind, cx: &mut Context<'_>) {
        self.membership.is_full_request = true;
        self.membership.failures = self.membership.failures.saturating_add(1);
        let delay = self.backoff.delay_after(self.membership.failures, reason, cx);
        self.timers.set(timer, cx.mono().plus(delay), cx.causal_context());
    }
}
