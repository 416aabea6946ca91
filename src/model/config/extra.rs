//! The server configuration keys that take effect from scenario edition 3. They are separate from
//! [`BrokerConfig`], because earlier editions must ignore them and programs can construct a
//! `BrokerConfig` field by field.

use super::declare::config;
use super::{BrokerConfig, ConfigError};
use crate::time::Duration;

config! {
    /// The part of a server's configuration that editions 1 and 2 ignore.
    ExtraBrokerConfig {
        /// The time without traffic after which a server closes a connection. A value of -1 keeps
        /// idle connections open.
        "connections.max.idle.ms" connection_idle_max: Duration = "600000" | "60000" in -1..=LONG,
        /// Whether a broker transfers the leadership of its partitions before it shuts down.
        "controlled.shutdown.enable" controlled_shutdown: bool = "true" | "true",
        /// The lowest session timeout of a group that uses the consumer protocol.
        "group.consumer.min.session.timeout.ms" session_timeout_min: Duration = "45000" | "4500" in 1..=INT,
        /// The highest session timeout of a group that uses the consumer protocol.
        "group.consumer.max.session.timeout.ms" session_timeout_max: Duration = "60000" | "6000" in 1..=INT,
        /// The lowest heartbeat interval of a group that uses the consumer protocol.
        "group.consumer.min.heartbeat.interval.ms" heartbeat_interval_min: Duration = "5000" | "500" in 1..=INT,
        /// The highest heartbeat interval of a group that uses the consumer protocol.
        "group.consumer.max.heartbeat.interval.ms" heartbeat_interval_max: Duration = "15000" | "1500" in 1..=INT,
        /// The lowest assignment interval of a group that uses the consumer protocol.
        "group.consumer.min.assignment.interval.ms" assignment_interval_min: Duration = "0" | "0" in 0..=INT,
        /// The highest assignment interval of a group that uses the consumer protocol.
        "group.consumer.max.assignment.interval.ms" assignment_interval_max: Duration = "15000" | "1500" in 0..=INT,
    }
    simulated {
        /// Whether Kafka's bounds and fixed times apply, which they do not in the `fast` profile.
        has_kafka_timing: bool
    }
}

impl Eq for ExtraBrokerConfig {}

impl ExtraBrokerConfig {
    /// Returns whether `key` is one of [`ExtraBrokerConfig::KEYS`].
    #[must_use]
    pub fn has_key(key: &str) -> bool {
        Self::KEYS.iter().any(|other| other.name == key)
    }

    /// Checks a group's own value, such as `consumer.session.timeout.ms`, against the server's
    /// bounds.
    #[must_use]
    pub fn allows_group_value(&self, key: &str, value: &str) -> bool {
        let (Some(name), Ok(value)) = (key.strip_prefix("consumer."), value.parse::<i64>()) else {
            return true;
        };
        let bound =
            |side: &str| self.get(&format!("group.consumer.{side}.{name}"))?.parse::<i64>().ok();
        bound("min").is_none_or(|min| min <= value) && bound("max").is_none_or(|max| value <= max)
    }

    /// Checks the constraints between keys that Kafka enforces at startup, apart from those in
    /// [`BrokerConfig::check`]. `has_groups` is true if the release has the keys of the consumer
    /// protocol and of share groups.
    ///
    /// Source: Kafka's `GroupCoordinatorConfig`, `ShareGroupConfig` and
    /// `KafkaConfig.validateValues`.
    pub fn check(&self, broker: &BrokerConfig, has_groups: bool) -> Result<(), ConfigError> {
        let number = |key: &str| broker.get(key).or_else(|| self.get(key))?.parse::<i64>().ok();
        let require =
            |key: &'static str, (relation, holds): Relation, other: &str| match number(key)
                .zip(number(other))
            {
                Some((value, bound)) if !holds(&value, &bound) => {
                    let why = format!("the value must be {relation} {other}, which is {bound}");
                    Err(ConfigError::BadValue { key, value: value.to_string(), why })
                }
                _ => Ok(()),
            };
        require("connections.max.idle.ms", GREATER, "connection.failed.authentication.delay.ms")?;
        if !has_groups {
            return Ok(());
        }
        for prefix in ["group.consumer.", "group.share."] {
            for key in BrokerConfig::KEYS {
                let Some(name) = key.name.strip_prefix(prefix) else { continue };
                require(key.name, AT_LEAST, &format!("{prefix}min.{name}"))?;
                require(key.name, AT_MOST, &format!("{prefix}max.{name}"))?;
            }
        }
        require(
            "group.consumer.session.timeout.ms",
            GREATER,
            "group.consumer.heartbeat.interval.ms",
        )?;
        require("group.share.session.timeout.ms", GREATER, "group.share.heartbeat.interval.ms")?;
        require("group.share.max.share.sessions", AT_LEAST, "group.share.max.size")
    }
}

/// A comparison and its description.
type Relation = (&'static str, fn(&i64, &i64) -> bool);
const AT_LEAST: Relation = ("at least", i64::ge);
const AT_MOST: Relation = ("at most", i64::le);
const GREATER: Relation = ("greater than", i64::gt);
