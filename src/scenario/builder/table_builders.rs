//! The builders for the topics, clients and faults of a [`ScenarioBuilder`](crate::ScenarioBuilder).

use crate::error::ScenarioError;
use crate::value::{Document, Literal};
use tribunal_model::time::Duration;

/// The keys of one scenario table, and the first syntax error in any TOML that was added to it.
#[derive(Clone, Debug, Default)]
pub(crate) struct TableKeys {
    /// The additions in order. They are merged once at the end, so that building a long list takes linear time.
    parts: Vec<Document>,
    error: Option<ScenarioError>,
}

impl TableKeys {
    /// Sets a TOML key. If the key is already set, tables are merged and lists are extended.
    pub(crate) fn set(mut self, key: &str, value: impl Into<Literal>) -> Self {
        self.parts.push(Document::from_entry(key, value));
        self
    }

    pub(crate) fn set_nested(self, inner: &str, key: &str, value: impl Into<Literal>) -> Self {
        self.set(inner, Document::from_entry(key, value))
    }

    /// Appends a table to a list.
    pub(crate) fn push(mut self, list: &str, keys: Self) -> Self {
        self.error = self.error.or(keys.error);
        self.set(list, vec![Document::merged(&keys.parts)])
    }

    /// Adds keys that are written in TOML. `name` identifies the text in error messages.
    pub(crate) fn toml(mut self, name: &str, text: &str) -> Self {
        match Document::parse_values(text, name) {
            Ok(added) => self.parts.push(added),
            Err(error) => self.error = self.error.or(Some(error)),
        }
        self
    }

    /// Sets a Kafka configuration key. Every value is stored as a string, regardless of its type.
    #[allow(clippy::needless_pass_by_value, reason = "callers should be able to write `2` instead of `&2`")]
    pub(crate) fn config(self, key: &str, value: impl ToString) -> Self {
        self.set_nested("config", key, value.to_string())
    }

    fn list(self, key: &str, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.set(key, names.into_iter().map(Into::into).collect::<Vec<String>>())
    }

    /// Returns the table, or the first syntax error in the added TOML.
    pub(crate) fn into_document(self) -> Result<Document, ScenarioError> {
        self.error.map_or_else(|| Ok(Document::merged(&self.parts)), Err)
    }
}

/// Configures a topic in a [`ScenarioBuilder`](crate::ScenarioBuilder).
#[derive(Clone, Debug)]
#[must_use]
pub struct TopicBuilder(pub(crate) TableKeys);

impl TopicBuilder {
    /// Sets the number of partitions. The default is 1.
    pub fn partitions(self, count: u32) -> Self {
        Self(self.0.set("partitions", i64::from(count)))
    }

    /// Sets the replication factor. The default is 1.
    pub fn replication_factor(self, count: u16) -> Self {
        Self(self.0.set("replication-factor", i64::from(count)))
    }

    /// Sets a Kafka topic configuration key, such as `min.insync.replicas`.
    pub fn config(self, key: &str, value: impl ToString) -> Self {
        Self(self.0.config(key, value))
    }

    /// Adds other `[[topics]]` keys in TOML, such as `assignment = [[1, 2, 3]]`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml("TopicBuilder::toml", text))
    }
}

/// Configures a producer in a [`ScenarioBuilder`](crate::ScenarioBuilder).
#[derive(Clone, Debug)]
#[must_use]
pub struct ProducerBuilder(pub(crate) TableKeys);

impl ProducerBuilder {
    /// Sets a Kafka producer configuration key, such as `acks`.
    pub fn config(self, key: &str, value: impl ToString) -> Self {
        Self(self.0.config(key, value))
    }

    /// Sends one record at the time `at`, measured from the start of the run.
    pub fn send(self, at: Duration, key: &str, value: &str) -> Self {
        let record = Document::from_entry("at", at).with("key", key).with("value", value);
        Self(self.0.set("send", vec![record]))
    }

    /// Sends generated records throughout the run, at an average of `rate` per second. The records have 16 distinct keys and unique
    /// values.
    pub fn records_per_second(self, rate: u32) -> Self {
        Self(self.0.set_nested("load", "rate", i64::from(rate)))
    }

    /// Adds other `[[producers]]` keys in TOML, such as `load = { until = "2s", keys = 4 }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml("ProducerBuilder::toml", text))
    }
}

/// Configures a consumer in a [`ScenarioBuilder`](crate::ScenarioBuilder).
#[derive(Clone, Debug)]
#[must_use]
pub struct ConsumerBuilder(pub(crate) TableKeys);

impl ConsumerBuilder {
    /// Sets the consumer group (`group.id`).
    pub fn group(self, id: &str) -> Self {
        Self(self.0.set("group", id))
    }

    /// Subscribes to topics as a member of the consumer group.
    pub fn subscribe(self, topics: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self(self.0.list("topics", topics))
    }

    /// Manually assigns partitions, such as `orders-0`, without joining a consumer group.
    pub fn assign(self, partitions: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self(self.0.list("assign", partitions))
    }

    /// Sets a Kafka consumer configuration key, such as `auto.offset.reset`.
    pub fn config(self, key: &str, value: impl ToString) -> Self {
        Self(self.0.config(key, value))
    }

    /// Adds other `[[consumers]]` keys in TOML, such as `processing = { commit = "after" }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml("ConsumerBuilder::toml", text))
    }
}

/// Configures a fault in a [`ScenarioBuilder`](crate::ScenarioBuilder): when it fires, what it does and how it ends.
///
/// A target is either a process name (`b1`, `p1`) or a role, such as `leader(orders-0)`, `controller` or `coordinator(billing)`.
/// Roles are resolved when the fault fires.
#[derive(Clone, Debug)]
#[must_use]
pub struct FaultBuilder(pub(crate) TableKeys);

impl FaultBuilder {
    /// Fires the fault at `time`, measured from the start of the run.
    pub fn at(self, time: Duration) -> Self {
        Self(self.0.set("at", time))
    }

    /// Fires the fault immediately after an event such as `p1 ack 2`.
    pub fn after(self, event: &str) -> Self {
        Self(self.0.set("after", event))
    }

    /// Kills a process. All data that the process has written survives, even if the data was not synced.
    pub fn crash(self, target: &str) -> Self {
        Self(self.0.set("crash", target))
    }

    /// Powers off a server. Data that was not synced is lost.
    pub fn power_off(self, target: &str) -> Self {
        Self(self.0.set("power-off", target))
    }

    /// Starts a controlled shutdown of a server, or closes a consumer.
    pub fn shutdown(self, target: &str) -> Self {
        Self(self.0.set("shutdown", target))
    }

    /// Sets the delay after which a crashed, powered-off or shut-down process restarts. By default, the process never restarts.
    pub fn restart_after(self, time: Duration) -> Self {
        Self(self.0.set("restart-after", time))
    }

    /// Pauses a process.
    pub fn pause(self, target: &str) -> Self {
        Self(self.0.set("pause", target))
    }

    /// Resumes a paused process after `time`.
    pub fn resume_after(self, time: Duration) -> Self {
        Self(self.0.set("resume-after", time))
    }

    /// Drops all messages between two processes or roles, such as `leader(orders-0)` and `followers(orders-0)`.
    pub fn cut(self, side_a: &str, side_b: &str) -> Self {
        Self(self.0.list("cut", [side_a, side_b]))
    }

    /// Ends a network, clock or disk fault after the given duration.
    pub fn heal_after(self, time: Duration) -> Self {
        Self(self.0.set("heal-after", time))
    }

    /// Adds other `[[faults]]` keys in TOML, such as `loss = { from = "b1", to = "b2", percent = 5 }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml("FaultBuilder::toml", text))
    }
}
