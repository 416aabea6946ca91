//! The builder for the topics of a [`ScenarioBuilder`](crate::ScenarioBuilder).

use super::draft::Draft;
use crate::file::{Scalar, TopicEntry};
use tribunal_model::time::Duration;

/// Configures a topic in a [`ScenarioBuilder`](crate::ScenarioBuilder).
#[derive(Clone, Debug)]
#[must_use]
pub struct TopicBuilder(pub(crate) Draft<TopicEntry>);

impl TopicBuilder {
    /// Sets the number of partitions. The default is 1.
    pub fn partitions(self, count: u32) -> Self {
        Self(self.0.with(|topic| topic.partitions = Some(count)))
    }

    /// Sets the replication factor. The default is 1.
    pub fn replication_factor(self, count: u16) -> Self {
        Self(self.0.with(|topic| topic.replication_factor = Some(count)))
    }

    /// Sets `min.insync.replicas`.
    pub fn min_insync_replicas(self, count: u32) -> Self {
        self.config("min.insync.replicas", count)
    }

    /// Sets `unclean.leader.election.enable`.
    pub fn unclean_leader_election(self, is_enabled: bool) -> Self {
        self.config("unclean.leader.election.enable", is_enabled)
    }

    /// Sets `flush.messages`. With 1, a replica syncs each record before it acknowledges the
    /// record.
    pub fn flush_messages(self, count: u64) -> Self {
        self.config("flush.messages", count)
    }

    /// Sets `retention.ms`.
    pub fn retention(self, time: impl Into<Duration>) -> Self {
        self.config("retention.ms", time.into().as_millis())
    }

    /// Sets `retention.bytes`.
    pub fn retention_bytes(self, bytes: u64) -> Self {
        self.config("retention.bytes", bytes)
    }

    /// Sets `message.timestamp.type` to `LogAppendTime`, so that the leader's clock supplies the
    /// timestamps.
    pub fn log_append_time(self) -> Self {
        self.config("message.timestamp.type", "LogAppendTime")
    }

    /// Sets `segment.ms`. Retention and compaction affect only the segments that have been rolled.
    pub fn segment_time(self, time: impl Into<Duration>) -> Self {
        self.config("segment.ms", time.into().as_millis())
    }

    /// Sets `cleanup.policy` to `compact`.
    pub fn compacted(self) -> Self {
        self.config("cleanup.policy", "compact")
    }

    /// Adds a partition with these broker IDs as its replicas. The first replica is the preferred
    /// leader.
    pub fn partition_on(self, brokers: impl IntoIterator<Item = u32>) -> Self {
        let replicas = brokers.into_iter().map(|id| id.try_into().unwrap_or(u16::MAX)).collect();
        Self(self.0.with(|topic| topic.assignment.get_or_insert_default().push(replicas)))
    }

    /// Sets a Kafka topic configuration key, such as `min.insync.replicas`.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "callers should be able to write `2` instead of `&2`"
    )]
    pub fn config(self, key: &str, value: impl ToString) -> Self {
        let value = Scalar::new(&value);
        Self(self.0.with(|topic| drop(topic.config.insert(key.to_owned(), value))))
    }

    /// Adds other `[[topics]]` keys in TOML, such as `assignment = [[1, 2, 3]]`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml(Some("topics"), "TopicBuilder::toml", text))
    }
}
