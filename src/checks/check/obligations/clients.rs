//! The obligations of clients: the delivery timeout, the poll interval and automatic commits.
//!
//! Kafka's clients measure these times with the wall clock, so a backward jump extends them.

use super::monitor::{Duty, Scope, Target};
use super::table::Obligation;
use tribunal_model::config::GroupTimings;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ClientFact, GroupId, NetworkFact};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::plan::ConsumerSettings;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(super) struct ClientTimeouts {
    consumers: SortedMap<ProcessId, PollLoop>,
    /// The time at which a batch of each producer last timed out.
    expiries: SortedMap<ProcessId, Instant>,
    /// The producers that may have split a batch. The parts of a split batch keep its age.
    splitting: SortedSet<ProcessId>,
}

#[derive(Clone, Debug, Default)]
struct PollLoop {
    /// The last poll that returned records.
    polled: Option<Instant>,
    /// Whether the consumer has been a member, and has not been paused, since that poll.
    is_timed: bool,
    is_member: bool,
    has_consumer_protocol: bool,
    /// Whether the consumer is looking for its coordinator, which suspends a classic poll timer.
    is_discovering: bool,
    unprocessed: usize,
    /// The time at which the application last worked on a record.
    processed: Instant,
    /// Whether the consumer has its assignment and its coordinator, and no commit is in flight.
    can_commit: bool,
    /// The first poll whose records no commit covers, if nothing has hindered a commit since.
    uncommitted: Option<Instant>,
}

impl PollLoop {
    fn note_request(&mut self, api: ApiKey) {
        match api {
            ApiKey::FindCoordinator => self.is_discovering = true,
            ApiKey::Heartbeat => self.is_discovering = false,
            _ => {}
        }
    }

    fn suspend_commits(&mut self) {
        self.can_commit = false;
        self.uncommitted = None;
    }
}

fn backward_jumps(scope: &Scope<'_>, since: Instant) -> Duration {
    scope.clocks().jumps(scope.process, since).backward
}

impl ClientTimeouts {
    pub(super) fn observe_network(&mut self, scope: &Scope<'_>, fact: &NetworkFact) {
        let may_hinder_commit = match fact {
            NetworkFact::MessageSent { to, message }
                if message.error == Some(ErrorCode::MessageTooLarge) =>
            {
                self.splitting.insert(*to);
                false
            }
            NetworkFact::MessageSent { message, .. }
                if message.api == ApiKey::ConsumerGroupHeartbeat && !message.is_response =>
            {
                self.consumers.entry(scope.process).or_default().has_consumer_protocol = true;
                false
            }
            NetworkFact::MessageSent { message, .. } => {
                if let Some(consumer) = self.consumers.get_mut(&scope.process) {
                    consumer.note_request(message.api);
                }
                !matches!(message.api, ApiKey::Heartbeat | ApiKey::OffsetFetch)
            }
            NetworkFact::ConnectionClosed { .. } => true,
            _ => false,
        };
        if may_hinder_commit && let Some(consumer) = self.consumers.get_mut(&scope.process) {
            consumer.suspend_commits();
        }
    }

    pub(super) fn observe(&mut self, scope: &mut Scope<'_>, fact: &ClientFact) {
        match *fact {
            ClientFact::SendUnknown { partition, code: ErrorCode::RequestTimedOut, .. }
            | ClientFact::SendFailed { partition, code: ErrorCode::RequestTimedOut, .. } => {
                self.expire(scope, partition);
            }

            _ => self.observe_consumer(scope, fact),
        }
    }

    fn expire(&mut self, scope: &mut Scope<'_>, partition: TopicPartition) {
        let Some(config) = scope.settings.producers.get(&scope.process) else { return };
        // The timeout starts with the first record of a batch. A batch also fails with this error
        // if it has used up its retries, or if its transaction has failed.
        let is_first = self.expiries.insert(scope.process, scope.now) != Some(scope.now);
        let has_retries = u64::from(config.retries) > config.delivery_timeout.as_millis();
        if !is_first
            || !has_retries
            || config.transactional_id.is_some()
            || self.splitting.contains(&scope.process)
        {
            return;
        }
        let mut pending = scope.shared.history.sends.oldest_pending();
        if let Some(send) =
            pending.find(|it| it.producer == scope.process && it.partition == partition)
        {
            scope.require_elapsed_on_wall(
                Obligation::EarlyDeliveryTimeout,
                Target::Partition(partition),
                send.sent.at,
                config.delivery_timeout,
            );
        }
    }

    fn observe_consumer(&mut self, scope: &mut Scope<'_>, fact: &ClientFact) {
        let Some(settings) = scope.settings.consumers.get(&scope.process) else { return };
        let Some(group) = &settings.group else { return };
        let consumer = self.consumers.entry(scope.process).or_default();
        match fact {
            ClientFact::PollReturned { poll } => {
                consumer.polled = Some(scope.now);
                consumer.is_timed = consumer.is_member;
                consumer.unprocessed += poll.records.len();
                if consumer.can_commit
                    && consumer.is_member
                    && settings.uses_auto_commit
                    && settings.is_synchronous
                {
                    consumer.uncommitted.get_or_insert(scope.now);
                }
            }
            ClientFact::RecordProcessed { .. } | ClientFact::RecordFailed { .. } => {
                let is_done = matches!(fact, ClientFact::RecordProcessed { .. });
                consumer.unprocessed = consumer.unprocessed.saturating_sub(is_done.into());
                consumer.processed = scope.now;
                if let Some(polled) =
                    consumer.polled.filter(|_| consumer.is_timed && settings.is_synchronous)
                    && (consumer.has_consumer_protocol || !consumer.is_discovering)
                    && scope.has_expired(polled, settings.config.max_poll_interval)
                {
                    let is_late =
                        scope.has_expired(polled, poll_deadline(scope, consumer, settings, group));
                    scope.require(
                        Obligation::LatePollTimeout,
                        Target::Group(group.clone()),
                        !is_late,
                    );
                }
            }
            ClientFact::PartitionsAssigned { .. } => {
                consumer.is_member = true;
                // An assignment restarts the commit interval.
                consumer.uncommitted = None;
            }
            // A new member has just asked its coordinator for its first position.
            ClientFact::PositionSet { .. } => consumer.can_commit |= consumer.polled.is_none(),
            ClientFact::CommitAnswered { code: None, .. } => consumer.can_commit = true,
            ClientFact::CommitInvoked { .. }
            | ClientFact::CommitAnswered { .. }
            | ClientFact::MetadataRefreshed { .. }
            | ClientFact::ReadFailed { .. }
            | ClientFact::TruncationDetected { .. } => consumer.suspend_commits(),
            ClientFact::PollOverdue { .. }
            | ClientFact::GroupLeft { .. }
            | ClientFact::MembershipLost { .. }
            | ClientFact::PartitionsRevoked { .. }
            | ClientFact::PartitionsLost { .. } => {
                if let (ClientFact::PollOverdue { .. }, Some(polled)) = (fact, consumer.polled) {
                    let timeout = settings.config.max_poll_interval;
                    scope.require_elapsed_on_wall(
                        Obligation::EarlyPollTimeout,
                        Target::Group(group.clone()),
                        polled,
                        timeout,
                    );
                }
                consumer.is_member = false;
                consumer.is_timed = false;
                consumer.suspend_commits();
            }
            _ => {}
        }
    }

    pub(super) fn scan(&self, scope: &mut Scope<'_>) -> usize {
        let shared = scope.shared;
        for send in shared.history.sends.oldest_pending() {
            let Some(config) = scope.settings.producers.get(&send.producer) else { continue };
            scope.process = send.producer;
            let since = shared.sends.queued(send).at;
            // The record may have joined a batch that is older than a jump.
            if scope.has_expired(
                since,
                config.delivery_timeout.plus(backward_jumps(scope, Instant::ZERO)),
            ) {
                scope.owe(
                    Obligation::LateDeliveryTimeout,
                    Target::Partition(send.partition),
                    Duty::NOW.version(since.0),
                );
            }
        }
        for (process, consumer) in &self.consumers {
            let Some(since) = consumer.uncommitted else { continue };
            let Some(settings) = scope.settings.consumers.get(process) else { continue };
            scope.process = *process;
            let interval = settings.config.auto_commit_interval.max(settings.config.retry_backoff);
            if let Some(group) = &settings.group
                && scope.has_expired(since, interval.plus(backward_jumps(scope, Instant::ZERO)))
            {
                // The consumer commits only during a poll.
                let is_busy = consumer.unprocessed > 0
                    || !scope.has_expired(consumer.processed, settings.per_poll);
                scope.owe(
                    Obligation::LateAutoCommit,
                    Target::Group(group.clone()),
                    Duty::NOW.version(since.0).blocked_if(is_busy),
                );
            }
        }
        self.consumers.len()
    }

    /// After a pause, the application may finish its records before the consumer checks its timer.
    pub(super) fn pause(&mut self, process: ProcessId) {
        if let Some(consumer) = self.consumers.get_mut(&process) {
            consumer.is_timed = false;
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        self.consumers.remove(&process);
    }
}

/// Returns the time after a poll by which a busy consumer must have left its group.
fn poll_deadline(
    scope: &Scope<'_>,
    consumer: &PollLoop,
    settings: &ConsumerSettings,
    group: &GroupId,
) -> Duration {
    let config = &settings.config;
    let mut delay = config.retry_backoff;
    // With the consumer protocol, the consumer checks the timer only when a heartbeat is due.
    if consumer.has_consumer_protocol {
        let [_, key, _] = GroupTimings::KEYS;
        for server in scope.settings.servers.values().chain([&scope.settings.cluster]) {
            let interval = scope
                .dynamic()
                .bounds(Some(group), key, server.group_consumer_heartbeat_interval)
                .max;
            delay = delay.max(interval.plus(interval).plus(config.retry_backoff_max));
        }
    }
    config.max_poll_interval.plus(delay).plus(backward_jumps(scope, Instant::ZERO))
}
