//! Notifies a service (a user program in the simulation) of its consumer's assignment changes and errors.
//!
//! Before revoking partitions, the consumer calls the service's rebalance listener and waits for it to return. The
//! service can therefore commit its offsets while it still owns the partitions.
//!
//! Source: librdkafka's `rd_kafka_conf_set_rebalance_cb`, whose callback runs during a poll.

use super::KafkaConsumer;
use tribunal_model::context::PartitionChange;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::Offset;
use tribunal_model::protocol::NamedPartition;

/// A notification that the next poll delivers to the service.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::client) enum ConsumerNotice {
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
pub(in crate::client) struct Notices {
    pub(in crate::client) waiting: std::collections::VecDeque<ConsumerNotice>,
    listener: ListenerState,
    /// The topics that have already been reported as missing.
    missing: Vec<String>,
    /// Whether the service must start to consume each partition that the group assigns.
    pub(in crate::client) withholds_partitions: bool,
    /// Whether only automatic commits are reported. The `rdkafka` crate discards the result of an asynchronous commit.
    pub(in crate::client) hides_async_commits: bool,
    /// The value of `enable.partition.eof`.
    pub(in crate::client) reports_end: bool,
    /// Whether the service has exceeded `max.poll.interval.ms` and has not polled since.
    pub(in crate::client) is_overdue: bool,
    /// Whether the consumer has lost partitions and the service has yet to be notified.
    pub(in crate::client) has_unreported_loss: bool,
    /// The partitions that have separate queues.
    pub(in crate::client) split: Vec<NamedPartition>,
}

impl Notices {
    /// Notes that the rebalance listener has returned, which allows the revocation to proceed.
    pub(in crate::client) fn listener_returned(&mut self) {
        if self.listener == ListenerState::Called {
            self.listener = ListenerState::Returned;
        }
    }
}

impl KafkaConsumer {
    /// Returns the next notification, which a service's poll delivers before any records.
    pub(in crate::client) fn next_notice(&mut self) -> Option<ConsumerNotice> {
        if let Some(notice) = self.notices.as_mut()?.waiting.pop_front() {
            return Some(notice);
        }
        let (number, code) = self.assigned.iter_mut().find_map(|(number, assigned)| Some((*number, assigned.failure.take()?)))?;
        let name = self.assigned.get(&number).and_then(|assigned| self.name_of(assigned));
        Some(ConsumerNotice::Failed(code, name.map(|named| named.to_string())))
    }

    pub(in crate::client) fn notify(&mut self, notice: impl FnOnce() -> ConsumerNotice) {
        if let Some(notices) = &mut self.notices {
            let notice = notice();
            let is_overdue = notice == ConsumerNotice::PollOverdue;
            notices.is_overdue |= is_overdue;
            notices.has_unreported_loss |= is_overdue || matches!(notice, ConsumerNotice::Partitions(PartitionChange::Lost, _));
            notices.waiting.push_back(notice);
        }
    }

    /// Returns whether the given partitions can be revoked now, and calls the user program's rebalance listener if necessary.
    /// Applications declared in a scenario have no listener, so they never delay a revocation.
    pub(super) fn may_revoke(&mut self, numbers: &[u32]) -> bool {
        if numbers.is_empty() {
            return true;
        }
        let names = self.names_of(numbers);
        let Some(notices) = &mut self.notices else { return true };
        match notices.listener {
            ListenerState::Returned => true,
            ListenerState::Called => false,
            ListenerState::Idle => {
                notices.listener = ListenerState::Called;
                notices.waiting.push_back(ConsumerNotice::Partitions(PartitionChange::Revoking, names));
                false
            }
        }
    }

    pub(super) fn is_listener_running(&self) -> bool {
        self.notices.as_ref().is_some_and(|notices| notices.listener == ListenerState::Called)
    }

    /// Resets the listener state after a revocation, so that the next revocation calls the listener again.
    pub(super) fn forget_listener(&mut self) {
        if let Some(notices) = &mut self.notices {
            notices.listener = ListenerState::Idle;
        }
    }

    pub(super) fn names_of(&self, numbers: &[u32]) -> Vec<NamedPartition> {
        if self.notices.is_none() {
            return Vec::new();
        }
        numbers.iter().filter_map(|number| self.name_of(self.assigned.get(number)?)).collect()
    }

    /// Reports an error once for each subscribed topic that does not exist.
    pub(super) fn report_missing_topics(&mut self) {
        let Some(notices) = &mut self.notices else { return };
        for topic in self.metadata.missing() {
            if !notices.missing.iter().any(|known| known == topic) {
                notices.missing.push(topic.to_owned());
                notices.waiting.push_back(ConsumerNotice::Failed(ErrorCode::UnknownTopicOrPartition, Some(topic.to_owned())));
            }
        }
    }
}
