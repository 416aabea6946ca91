//! Coordinator discovery. A consumer sends FindCoordinator to any broker when it first needs its
//! group coordinator. The consumer repeats the lookup when it loses the connection or when the
//! broker responds that it is no longer the coordinator.
//!
//! Invariant: a classic consumer never keeps a connection to a former coordinator. Otherwise the
//! consumer could later reuse a connection that had failed silently, and a JoinGroup request on
//! that connection would hang for `max.poll.interval.ms` plus 5 s.
//!
//! Source: Kafka's `AbstractCoordinator.lookupCoordinator`, `markCoordinatorUnknown` and
//! `CoordinatorRequestManager`.

use super::KafkaConsumer;
use super::dispatch::ConsumerRequest;
use crate::client::backoff::RetryKind;
use crate::client::connection::{ClientTimer, GroupTimer, QueuedRequest};
use crate::client::membership::{Coordinator, GroupRequest, ProtocolMember};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::protocol::{
    CoordinatorType, FindCoordinatorRequest, FindCoordinatorResponse, Request,
};
use tribunal_model::time::Duration;

impl KafkaConsumer {
    /// Sends FindCoordinator to any broker, unless the coordinator is already known or the lookup
    /// is in flight or backing off.
    pub(super) fn find_coordinator(&mut self, cx: &mut Context<'_>) {
        let Some(group) = &mut self.group else { return };
        if group.coordinator != Coordinator::Unknown
            || self.timers.due(&ClientTimer::Group(GroupTimer::FindCoordinator)).is_some()
        {
            return;
        }
        group.coordinator = Coordinator::Discovering;
        let request = FindCoordinatorRequest {
            of: CoordinatorType::Group,
            groups: vec![group.identity.group.clone()],
        };
        // Any broker can handle FindCoordinator, because every broker knows the partition leaders
        // of `__consumer_offsets`.
        let broker = self.metadata.least_loaded_broker(&self.connections, cx);
        self.connections.send(
            broker,
            request.into(),
            ConsumerRequest::FindCoordinator,
            &mut self.timers,
            cx,
        );
    }

    /// Handles a FindCoordinator response.
    pub(super) fn handle_find_coordinator_response(
        &mut self,
        response: &FindCoordinatorResponse,
        cx: &mut Context<'_>,
    ) {
        let Some(group) = &mut self.group else { return };
        let found = response
            .coordinators
            .iter()
            .find(|(id, _)| *id == group.identity.group)
            .map(|(_, found)| *found);
        match found.unwrap_or(Err(ErrorCode::UnknownServerError)) {
            Ok(broker) => {
                group.coordinator = Coordinator::Known(broker);
                group.failures = 0;
                group.found_at = cx.mono();
                if std::mem::take(&mut group.is_poll_overdue) {
                    let timer = ClientTimer::Group(GroupTimer::PollInterval);
                    self.timers.set(timer, cx.mono().plus(Duration(1)), cx.causal_context());
                }
                // Restart the session timer, so that the time spent without a coordinator does not
                // count toward the session timeout.
                self.restart_session_timer(cx);
            }
            Err(code) if code.is_retriable() || code == ErrorCode::UnknownServerError => {
                self.retry_find_coordinator(cx);
            }
            Err(code) => {
                group.coordinator = Coordinator::Unknown;
                self.fail_membership(code, cx);
            }
        }
    }

    /// Schedules a retry of a failed FindCoordinator request after a backoff.
    pub(super) fn retry_find_coordinator(&mut self, cx: &mut Context<'_>) {
        let Some(group) = &mut self.group else { return };
        group.coordinator = Coordinator::Unknown;
        group.failures = group.failures.saturating_add(1);
        let delay = self.backoff.delay_after(group.failures, RetryKind::FindCoordinator, cx);
        self.timers.set(
            ClientTimer::Group(GroupTimer::FindCoordinator),
            cx.mono().plus(delay),
            cx.causal_context(),
        );
    }

    /// Forgets the coordinator after the broker responds that it does not coordinate the group. A
    /// classic consumer also closes the connection, which fails its in-flight requests. Under the
    /// consumer protocol, the consumer keeps waiting for the responses.
    pub(super) fn handle_not_coordinator(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        let is_classic = self.classic().is_some();
        if self.mark_coordinator_unknown(broker, cx) && is_classic {
            self.disconnect_coordinator(broker, cx);
        }
    }

    /// Marks the coordinator as unknown if `broker` is the current coordinator. Returns whether the
    /// coordinator was cleared.
    fn mark_coordinator_unknown(&mut self, broker: BrokerId, cx: &mut Context<'_>) -> bool {
        let Some(group) =
            self.group.as_mut().filter(|group| group.coordinator == Coordinator::Known(broker))
        else {
            return false;
        };
        group.coordinator = Coordinator::Unknown;
        // Back off before the lookup, because other brokers may still report the old coordinator.
        let mut delay = self.backoff.delay_after(1, RetryKind::FindCoordinator, cx);
        // With the consumer protocol, the backoff counts from the last response, which lies in the
        // future if the clock has been set back (`RequestState.canSendRequest`).
        if matches!(group.member, ProtocolMember::Consumer(_)) {
            delay = delay.plus(group.found_at.since(cx.mono()));
        }
        self.timers.set(
            ClientTimer::Group(GroupTimer::FindCoordinator),
            cx.mono().plus(delay),
            cx.causal_context(),
        );
        true
    }

    /// Handles the in-flight requests that were lost when the connection to a coordinator closed.
    pub(super) fn handle_coordinator_disconnect(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        let Some(group) = &mut self.group else { return };
        let lost = group.connections.disconnected(broker, &mut self.timers, cx);
        // Clear the coordinator first, so that the lost requests are not resent to the same broker.
        self.mark_coordinator_unknown(broker, cx);
        for sent in lost {
            match sent {
                GroupRequest::Join if self.awaits_join_to_exit() => cx.exit(),
                GroupRequest::Join | GroupRequest::Sync(_) | GroupRequest::Heartbeat(..) => {
                    self.handle_lost_classic_request(&sent, cx);
                }
                GroupRequest::ConsumerHeartbeat => self.handle_lost_heartbeat(cx),
                GroupRequest::Leave => self.on_leave_complete(cx),
                GroupRequest::OffsetFetch(local_ids) => self.retry_offset_fetch(&local_ids, cx),
                GroupRequest::Commit(local_id) => {
                    self.retry_or_fail_commit(local_id, ErrorCode::NetworkException, cx);
                }
            }
        }
    }

    /// Closes the connection to a coordinator, for example after a timeout.
    pub(super) fn disconnect_coordinator(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        if let Some(group) = &self.group {
            cx.close(ProcessId::Broker(broker), group.connections.purpose());
        }
        self.handle_coordinator_disconnect(broker, cx);
    }

    /// Sends a request to the group coordinator. Returns `false` if the coordinator is unknown or
    /// unavailable.
    #[track_caller]
    pub(super) fn send_to_coordinator(
        &mut self,
        request: Request,
        sent: GroupRequest,
        timeout: Duration,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(group) = &mut self.group else { return false };
        let Some(broker) = group.available_coordinator() else { return false };
        let call = QueuedRequest { to: broker, timeout, tag: sent };
        group.connections.send_with_timeout(call, request, &mut self.timers, cx);
        true
    }
}
