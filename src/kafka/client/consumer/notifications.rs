//! Notifies a service (a user program in the simulation) of its consumer's assignment changes and
//! errors.
//!
//! Before revoking partitions, the consumer calls the service's rebalance listener and waits for it
//! to return. The service can therefore commit its offsets while it still owns the partitions.
//!
//! Source: librdkafka's `rd_kafka_conf_set_rebalance_cb`, whose callback runs during a poll.

use super::KafkaConsumer;
use tribunal_model::context::PartitionChange;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::Offset;
use tribunal_model::protocol::NamedPartition;

/// A notification that the next poll delivers to the service.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::client) enum ConsumerNotification {
    Partitions(PartitionChange, Vec<NamedPartition>),
    /// An error for the named partition or topic, or for the whole consumer if there is no name.
    Failed(ErrorCode, Option<String>),
    /// A commit that the service does not wait for has completed.
    Committed(Vec<(NamedPartition, Offset)>, Option<ErrorCode>),
    /// The service has not polled within `max.poll.interval.ms`.
    PollOverdue,
}

/// The state of the rebalance listener's callback during a pending revocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ListenerState {
    #[default]
    Idle,
    Called,
    Returned,
}

#[derive(Clone, Debug, Default)]
pub(in crate::client) struct Notifications {
    pub(in crate::client) waiting: std::collections::VecDeque<ConsumerNotification>,
    listener: ListenerState,
    /// The topics that have already been reported as missing.
    missing: Vec<String>,
    /// Whether the service must start to consume each partition that the group assigns.
    pub(in crate::client) withholds_partitions: bool,
    /// Whether only automatic commits are reported. The `rdkafka` crate discards the result of an
    /// asynchronous commit.
    pub(in crate::client) hides_async_commits: bool,
    /// The value of `enable.partition.eof`.
    pub(in crate::client) reports_eof: bool,
    /// Whether the service has exceeded `max.poll.interval.ms` and has not polled since.
    pub(in crate::client) is_overdue: bool,
    /// Whether the consumer has lost partitions and the service has yet to be notified.
    pub(in crate::client) has_unreported_loss: bool,
    /// The partitions that have separate queues.
    pub(in crate::client) split_partitions: Vec<NamedPartition>,
}

impl Notifications {
    /// Notes that the rebalance listener has returned, which allows the revocation to proceed.
    pub(in crate::client) fn listener_returned(&mut self) {
        if self.listener == ListenerState::Called {
            self.listener = ListenerState::Returned;
        }
    }
}

impl KafkaConsumer {
    /// Returns the next notification, which a service's poll delivers before any records.
    pub(in crate::client) fn next_notification(&mut self) -> Option<ConsumerNotification> {
        if let Some(notification) = self.notifications.as_mut()?.waiting.pop_front() {
            return Some(notification);
        }
        let (local_id, code) = self
            .assigned
            .iter_mut()
            .find_map(|(local_id, assigned)| Some((*local_id, assigned.failure.take()?)))?;
        let name = self.assigned.get(&local_id).and_then(|assigned| self.name_of(assigned));
        Some(ConsumerNotification::Failed(
            code,
            name.map(|named_partition| named_partition.to_string()),
        ))
    }

    pub(in crate::client) fn notify(
        &mut self,
        notification: impl FnOnce() -> ConsumerNotification,
    ) {
        if let Some(notifications) = &mut self.notifications {
            let notification = notification();
            let is_overdue = notification == ConsumerNotification::PollOverdue;
            notifications.is_overdue |= is_overdue;
            notifications.has_unreported_loss |= is_overdue
                || matches!(
                    notification,
                    ConsumerNotification::Partitions(PartitionChange::Lost, _)
                );
            notifications.waiting.push_back(notification);
        }
    }

    /// Returns whether the given partitions can be revoked now, and calls the user program's
    /// rebalance listener if necessary. Applications declared in a scenario have no listener, so
    /// they never delay a revocation.
    pub(super) fn may_revoke(&mut self, local_ids: &[u32]) -> bool {
        if local_ids.is_empty() {
            return true;
        }
        let names = self.names_of(local_ids);
        let Some(notifications) = &mut self.notifications else { return true };
        match notifications.listener {
            ListenerState::Returned => true,
            ListenerState::Called => false,
            ListenerState::Idle => {
                notifications.listener = ListenerState::Called;
                notifications
                    .waiting
                    .push_back(ConsumerNotification::Partitions(PartitionChange::Revoking, names));
                false
            }
        }
    }

    pub(super) fn is_listener_running(&self) -> bool {
        self.notifications
            .as_ref()
            .is_some_and(|notifications| notifications.listener == ListenerState::Called)
    }

    /// Resets the listener state after a revocation, so that the next revocation calls the listener
    /// again.
    pub(super) fn reset_listener(&mut self) {
        if let Some(notifications) = &mut self.notifications {
            notifications.listener = ListenerState::Idle;
        }
    }

    pub(super) fn names_of(&self, local_ids: &[u32]) -> Vec<NamedPartition> {
        if self.notifications.is_none() {
            return Vec::new();
        }
        local_ids.iter().filter_map(|local_id| self.name_of(self.assigned.get(local_id)?)).collect()
    }

    /// Reports an error once for each subscribed topic that does not exist.
    pub(super) fn report_missing_topics(&mut self) {
        let Some(notifications) = &mut self.notifications else { return };
        for topic in self.metadata.missing_topics() {
            if !notifications.missing.iter().any(|reported| reported == topic) {
                notifications.missing.push(topic.to_owned());
                notifications.waiting.push_back(ConsumerNotification::Failed(
                    ErrorCode::UnknownTopicOrPartition,
                    Some(topic.to_owned()),
                ));
            }
        }
    }
}
