//! Manages a consumer's subscription. A consumer either has manually assigned partitions, or
//! subscribes to topics by name or pattern and receives partitions from its group. A subscribed
//! consumer leaves the group when it unsubscribes or exceeds `max.poll.interval.ms`.
//!
//! Source: Kafka's `SubscriptionState`, `ConsumerCoordinator.onLeavePrepare` and
//! `AbstractCoordinator.maybeLeaveGroup`.

use std::sync::Arc;

use super::rebalance::RemovalReason;
use super::{ConsumerNotification, KafkaConsumer};
use crate::client::connection::{ClientTimer, GroupTimer};
use crate::client::membership::Coordinator;
use crate::client::membership::classic::JoinState;
use crate::client::membership::consumer_protocol::MembershipState;
use crate::client::membership::{GroupRequest, ProtocolMember};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, GroupId, MemberId, is_internal};
use tribunal_model::internal::Timer;
use tribunal_model::pattern::Pattern;
use tribunal_model::protocol::Request;
use tribunal_model::sorted::StableSort;

#[derive(Clone, Debug)]
pub(super) enum SubscriptionState {
    /// The consumer has no subscription and reads only manually assigned partitions, if any.
    Manual,
    /// The consumer subscribes to the listed topics.
    Topics(Vec<String>),
    /// The consumer subscribes to all topics whose names match a regular expression.
    Pattern {
        text: String,
        pattern: Pattern,
        /// The topics that currently match the pattern, sorted by name.
        matching: Vec<String>,
        /// The metadata version at the time of subscribing. The matching topics are not known until
        /// the next metadata update.
        metadata_version: u32,
    },
}

impl KafkaConsumer {
    /// Returns whether the consumer has a subscription. A subscribed consumer is either in the
    /// group or trying to join it.
    pub(in crate::client) fn is_subscribed(&self) -> bool {
        match self.subscription {
            SubscriptionState::Manual => false,
            SubscriptionState::Topics(_) | SubscriptionState::Pattern { .. } => true,
        }
    }

    /// Returns the subscribed topics, including the known topics that match a pattern subscription.
    pub(super) fn subscribed_topics(&self) -> &[String] {
        match &self.subscription {
            SubscriptionState::Manual => &[],
            SubscriptionState::Topics(topics)
            | SubscriptionState::Pattern { matching: topics, .. } => topics,
        }
    }

    pub(super) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscription {
            SubscriptionState::Manual => false,
            SubscriptionState::Topics(topics) => {
                topics.iter().any(|subscribed| subscribed == topic)
            }
            SubscriptionState::Pattern { pattern, .. } => pattern.matches(topic),
        }
    }

    pub(super) fn has_subscription_metadata(&self) -> bool {
        match self.subscription {
            SubscriptionState::Manual | SubscriptionState::Topics(_) => true,
            SubscriptionState::Pattern { metadata_version, .. } => {
                metadata_version != self.metadata.version()
            }
        }
    }

    /// Returns the topics that the consumer subscribes to by name.
    pub(super) fn named_topics(&self) -> Vec<String> {
        match &self.subscription {
            SubscriptionState::Topics(topics) => topics.clone(),
            SubscriptionState::Manual | SubscriptionState::Pattern { .. } => Vec::new(),
        }
    }

    /// Returns the subscribed regular expression, or an empty string if the consumer has no pattern
    /// subscription.
    pub(super) fn pattern_text(&self) -> String {
        match &self.subscription {
            SubscriptionState::Pattern { text, .. } => text.clone(),
            SubscriptionState::Manual | SubscriptionState::Topics(_) => String::new(),
        }
    }

    pub(in crate::client) fn subscribe(&mut self, topics: Vec<String>, cx: &mut Context<'_>) {
        for topic in &topics {
            self.metadata.topic_index(topic);
        }
        self.metadata.set_all_topics(false);
        self.set_subscription(SubscriptionState::Topics(topics.clone()), topics, cx);
    }

    pub(in crate::client) fn subscribe_to_pattern(&mut self, text: String, cx: &mut Context<'_>) {
        match Pattern::compile(&text) {
            Err(code) => self.report_membership_error(code, cx),
            Ok(pattern) => {
                self.metadata.set_all_topics(true);
                let (names, metadata_version) = (vec![text.clone()], self.metadata.version());
                self.set_subscription(
                    SubscriptionState::Pattern {
                        text,
                        pattern,
                        matching: Vec::new(),
                        metadata_version,
                    },
                    names,
                    cx,
                );
            }
        }
    }

    /// Stops reading the topics that a subscription by name omits, although the group has yet to
    /// revoke their partitions. A service's consumer follows librdkafka instead.
    pub(super) fn suspend_unsubscribed(&mut self) {
        // Source: `SubscriptionState.isFetchableAndSubscribed`.
        if self.notifications.is_some() {
            return;
        }
        for assigned in self.assigned.values_mut() {
            let name = self.metadata.name(assigned.topic);
            assigned.is_unsubscribed = matches!(&self.subscription,
                SubscriptionState::Topics(topics) if !topics.iter().any(|it| Some(&**it) == name));
        }
    }

    fn set_subscription(
        &mut self,
        subscription: SubscriptionState,
        names: Vec<String>,
        cx: &mut Context<'_>,
    ) {
        let Some(group) = &self.group else {
            self.report_membership_error(ErrorCode::InvalidGroupId, cx);
            return;
        };
        let id = group.identity.group.clone();
        // Manual assignment and group assignment are mutually exclusive.
        if !self.is_subscribed() {
            let local_ids = self.local_ids_where(|_| true);
            self.remove(&local_ids);
        }
        self.subscription = subscription;
        self.suspend_unsubscribed();
        cx.emit(ClientFact::Subscribed { group: id, topics: Arc::new(names) });
        match self.group.as_mut().map(|group| &mut group.member) {
            // If the previous join failed, try again, because the coordinator may accept the new
            // subscription.
            Some(ProtocolMember::Classic(member)) if member.state == JoinState::Failed => {
                member.request_rejoin();
            }
            Some(ProtocolMember::Consumer(member))
                if matches!(
                    member.state,
                    MembershipState::Unsubscribed | MembershipState::Failed
                ) =>
            {
                self.begin_joining(cx);
            }
            Some(ProtocolMember::Classic(_) | ProtocolMember::Consumer(_)) | None => {}
        }
        self.refresh_subscription(cx);
    }

    /// Reports an error that prevents the consumer from being a group member.
    fn report_membership_error(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        let (group, member) = match &self.group {
            Some(group) => (group.identity.group.clone(), group.member_epoch().member),
            None => (GroupId::default(), MemberId::default()),
        };
        cx.emit(ClientFact::MembershipLost { group, member, code });
    }

    /// Re-evaluates the subscription after a metadata refresh, because topics may have been created
    /// or deleted.
    pub(super) fn refresh_subscription(&mut self, _: &mut Context<'_>) {
        if let SubscriptionState::Pattern { pattern, matching, .. } = &mut self.subscription {
            // Patterns do not match internal topics (`exclude.internal.topics`).
            let is_match = |name: &str| !is_internal(name) && pattern.matches(name);
            let mut names: Vec<String> = self
                .metadata
                .existing_topics()
                .filter(|(name, _)| is_match(name))
                .map(|(name, _)| name.to_owned())
                .collect();
            names.stable_sort();
            *matching = names;
        }
        self.rejoin_if_topics_changed();
    }

    /// Makes a classic member rejoin if its subscribed topics have changed since it joined. The
    /// group leader also rejoins if the topics used to compute the assignment have changed.
    pub(super) fn rejoin_if_topics_changed(&mut self) {
        let Some(ProtocolMember::Classic(member)) =
            self.group.as_mut().map(|group| &mut group.member)
        else {
            return;
        };
        let subscribed: &[String] = match &self.subscription {
            SubscriptionState::Manual => return,
            SubscriptionState::Topics(topics)
            | SubscriptionState::Pattern { matching: topics, .. } => topics,
        };
        let existing = || self.metadata.existing_topics();
        member.rejoin_if_topics_changed(subscribed, |topic| {
            existing()
                .find(|(name, _)| *name == topic)
                .and_then(|(_, count)| u32::try_from(count).ok())
        });
    }

    /// Reports a fatal error from the coordinator to the application. The consumer loses its
    /// partitions during the next poll.
    pub(super) fn fail_membership(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        self.report_membership_error(code, cx);
        self.notify(|| ConsumerNotification::Failed(code, None));
        match self.group.as_mut().map(|group| &mut group.member) {
            Some(ProtocolMember::Classic(member)) => member.become_failed(code),
            Some(ProtocolMember::Consumer(member)) => {
                member.state = MembershipState::Failed;
                member.epoch = 0;
            }
            None => {}
        }
    }

    /// Returns whether the consumer is subscribed and has not received a fatal membership error.
    pub(super) fn needs_membership(&self) -> bool {
        let can_join = match self.group.as_ref().map(|group| &group.member) {
            Some(ProtocolMember::Classic(member)) => member.state != JoinState::Failed,
            Some(ProtocolMember::Consumer(member)) => member.state != MembershipState::Failed,
            None => false,
        };
        can_join && self.is_subscribed()
    }

    /// Starts the `max.poll.interval.ms` timer, which limits the time until the application's next
    /// poll.
    pub(in crate::client) fn start_poll_interval(&mut self, cx: &mut Context<'_>) {
        let timer = ClientTimer::Group(GroupTimer::PollInterval);
        // Only a poll resets the poll interval, so a commit between polls must not restart the
        // timer.
        if self.is_subscribed() && self.timers.due(&timer).is_none() {
            let interval = self.setup.config.max_poll_interval;
            self.timers.set(timer, cx.timer_start().plus(interval), cx.causal_context());
            cx.note_timer(|| Timer::PollInterval, Some(interval));
        }
    }

    /// Stops the `max.poll.interval.ms` timer when the application polls.
    pub(in crate::client) fn end_poll_interval(&mut self, cx: &Context<'_>) {
        cx.note_timer(|| Timer::PollInterval, None);
        if let Some(group) = &mut self.group {
            group.is_poll_overdue = false;
        }
        self.timers.cancel(ClientTimer::Group(GroupTimer::PollInterval));
    }

    // ANCHOR: poll-overdue
    /// Leaves the group because the application has not polled for `max.poll.interval.ms`, so that
    /// the partitions can be reassigned. The application learns during its next poll that the
    /// partitions are lost. A static member of a classic group stops sending heartbeats instead of
    /// leaving.
    pub(super) fn handle_poll_timeout(&mut self, cx: &mut Context<'_>) {
        if self.defer_poll_timeout() {
            return;
        }
        let Some(group) = self.group.as_ref().filter(|_| self.is_subscribed()) else { return };
        // Under the consumer protocol, the background thread sleeps between heartbeats, so it
        // detects the timeout only at the next heartbeat. Under the classic protocol, the heartbeat
        // thread checks for a poll timeout every `retry.backoff.ms`.
        let next_heartbeat = self
            .timers
            .due(&ClientTimer::Group(GroupTimer::Heartbeat))
            .filter(|at| *at > cx.mono());
        if let (ProtocolMember::Consumer(_), Some(at)) = (&group.member, next_heartbeat) {
            self.timers.set(ClientTimer::Group(GroupTimer::PollInterval), at, cx.causal_context());
            return;
        }
        cx.emit(ClientFact::PollOverdue { group: group.identity.group.clone() });
        self.notify(|| ConsumerNotification::PollOverdue);
        self.send_leave(cx);
        match self.group.as_mut().map(|group| &mut group.member) {
            // Reset the member ID, because the coordinator reassigns the partitions and no longer
            // recognizes the old ID.
            Some(ProtocolMember::Classic(member)) => member.reset_membership(),
            Some(ProtocolMember::Consumer(member)) if member.should_heartbeat() => {
                member.state = MembershipState::Stale;
                member.epoch = 0;
                member.last_commit = None;
            }
            Some(ProtocolMember::Consumer(_)) | None => {}
        }
    }
    // ANCHOR_END: poll-overdue

    /// Returns whether the poll timeout must wait, because the heartbeat thread of a classic consumer
    /// checks it only while the coordinator is known.
    fn defer_poll_timeout(&mut self) -> bool {
        // Source: `AbstractCoordinator.HeartbeatThread`.
        let applies = self.notifications.is_none()
            && self.classic().is_some_and(|member| member.should_heartbeat());
        let Some(group) = self.group.as_mut().filter(|_| applies) else { return false };
        group.is_poll_overdue = !matches!(group.coordinator, Coordinator::Known(_));
        group.is_poll_overdue
    }

    /// Sends a request to leave the group if the consumer is a member and its protocol requires
    /// such a request. Returns whether a response is expected.
    fn send_leave(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(group) = self.group.as_ref() else { return false };
        let leave_heartbeat: Option<Request> = match &group.member {
            ProtocolMember::Classic(member) => member.leave(&group.identity).map(Into::into),
            // A member without an epoch has not joined the group yet.
            ProtocolMember::Consumer(member) if member.should_heartbeat() && member.epoch > 0 => {
                Some(member.leave_heartbeat(&group.identity).into())
            }
            ProtocolMember::Consumer(_) => None,
        };
        let timeout = self.setup.config.request_timeout;
        leave_heartbeat.is_some_and(|leave_heartbeat| {
            self.send_to_coordinator(leave_heartbeat, GroupRequest::Leave, timeout, cx)
        })
    }

    /// Returns whether the consumer has joined its group and has not lost its membership since.
    pub(super) fn is_member(&self) -> bool {
        match self.group.as_ref().map(|group| &group.member) {
            Some(ProtocolMember::Classic(member)) => member.generation >= 0,
            Some(ProtocolMember::Consumer(member)) => member.epoch > 0,
            None => false,
        }
    }

    /// Revokes all partitions and leaves the group. Returns whether a response from the coordinator
    /// is expected.
    pub(in crate::client) fn unsubscribe(&mut self, cx: &mut Context<'_>) -> bool {
        if !self.is_subscribed() {
            let local_ids = self.local_ids_where(|_| true);
            self.remove(&local_ids);
            return false;
        }
        let is_member = self.is_member();
        // If the consumer is no longer a member, its partitions are lost, because other members may
        // already own them (`ConsumerCoordinator.onLeavePrepare`).
        self.release_all(if is_member { RemovalReason::Revoked } else { RemovalReason::Lost }, cx);
        let is_leaving = self.send_leave(cx);
        let Some(group) = &mut self.group else { return false };
        if is_leaving {
            let member = group.member_epoch().member;
            cx.emit(ClientFact::GroupLeft { group: group.identity.group.clone(), member });
        }
        match &mut group.member {
            ProtocolMember::Classic(member) => member.reset_membership(),
            ProtocolMember::Consumer(member) => {
                member.state = MembershipState::Unsubscribed;
                member.epoch = 0;
                member.last_commit = None;
            }
        }
        self.subscription = SubscriptionState::Manual;
        self.metadata.set_all_topics(false);
        for timer in [
            GroupTimer::Heartbeat,
            GroupTimer::Session,
            GroupTimer::Rejoin,
            GroupTimer::PollInterval,
        ] {
            self.timers.cancel(ClientTimer::Group(timer));
        }
        is_leaving
    }
}
