//! The constraints between the keys of a server that apply only with Kafka's timeouts. The defaults
//! of the `fast` profile are outside these bounds.

use super::{BrokerConfig, ConfigError};

impl BrokerConfig {
    /// Checks the constraints between keys that Kafka enforces at startup, apart from those in
    /// [`BrokerConfig::check`]. `has_groups` is true if the release has the keys of the consumer
    /// protocol and of share groups.
    ///
    /// Source: Kafka's `GroupCoordinatorConfig`, `ShareGroupConfig` and
    /// `KafkaConfig.validateValues`.
    pub fn check_bounds(&self, has_groups: bool) -> Result<(), ConfigError> {
        let number = |key: &str| self.get(key)?.parse::<i64>().ok();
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
            for key in Self::KEYS {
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
