//! Validates configuration values against the range of each key and against related keys.
//!
//! Source: the validators in Kafka's ConfigDefs (LogConfig, ProducerConfig, ConsumerConfig,
//! KafkaConfig.validateValues).
//!
//! Kafka differs: Kafka requires at least 1 MiB for `segment.bytes` and 8 MiB for
//! `metadata.log.segment.bytes`. The simulator allows 1 KiB, so that even a short log has several
//! segments. Some intervals that Kafka allows to be 0 must be positive here, because simulated time
//! would otherwise never advance. `tests/machines/kafka_config.rs` lists every difference.

use super::declare::ConfigError;
use super::lookup::Owner;
use super::{BrokerConfig, ProducerConfig};
use crate::event::Acks;
use crate::time::Duration;

impl Owner {
    /// Returns the inclusive bounds of a numeric key.
    #[must_use]
    pub fn range(self, key: &str) -> Option<(i64, i64)> {
        self.keys().iter().find(|entry| entry.name == key)?.range
    }

    /// Checks a value against the range of its key, and describes the violated bound on failure.
    /// Non-numeric values pass this check and are left to the parser for the key's type.
    pub fn check_range(self, key: &str, value: &str) -> Result<(), String> {
        let Some((low, high)) = self.range(key) else { return Ok(()) };
        let Ok(number) = value.parse::<i64>() else { return Ok(()) };
        if number < low {
            return Err(format!("the value must be at least {low}"));
        }
        if number > high { Err(format!("the value must be at most {high}")) } else { Ok(()) }
    }
}

impl BrokerConfig {
    /// Validates settings that depend on each other. Returns [`ConfigError::BadValue`] if they
    /// conflict.
    pub fn check(&self) -> Result<(), ConfigError> {
        // A fetch that waits longer than the socket timeout would time out. If a fetch could wait
        // longer than `replica.lag.time.max.ms`, followers of an idle partition would drop out of
        // the ISR (`KafkaConfig.validateValues`).
        let wait = self.replica_fetch_wait_max;
        at_most(
            "replica.fetch.wait.max.ms",
            wait,
            "replica.socket.timeout.ms",
            self.replica_socket_timeout,
        )?;
        at_most(
            "replica.fetch.wait.max.ms",
            wait,
            "replica.lag.time.max.ms",
            self.replica_lag_time_max,
        )?;
        // Kafka only logs a warning if the heartbeat interval is too long. The simulator rejects
        // such an interval, because a broker that is fenced between heartbeats can never lead a
        // partition.
        at_most(
            "broker.heartbeat.interval.ms",
            self.broker_heartbeat_interval,
            "broker.session.timeout.ms",
            self.broker_session_timeout,
        )
    }
}

impl ProducerConfig {
    /// Ensures that `delivery.timeout.ms` is at least `linger.ms` + `request.timeout.ms`
    /// (`KafkaProducer.configureDeliveryTimeout`).
    ///
    /// If the timeout is too low, this method raises a default value but rejects an explicit value
    /// with [`ConfigError::BadValue`].
    pub fn resolve_delivery_timeout(
        &mut self,
        is_delivery_timeout_set: bool,
    ) -> Result<(), ConfigError> {
        // With a lower timeout, a batch could expire before the response to its first request
        // arrives (KIP-91).
        let min = self.linger.plus(self.request_timeout);
        if self.delivery_timeout >= min {
            return Ok(());
        }
        if !is_delivery_timeout_set {
            self.delivery_timeout = min;
            return Ok(());
        }
        Err(ConfigError::BadValue {
            key: "delivery.timeout.ms",
            value: self.delivery_timeout.as_millis().to_string(),
            why: format!(
                "the value must be at least linger.ms + request.timeout.ms, which is {}",
                min.as_millis()
            ),
        })
    }
}

/// The maximum `max.in.flight.requests.per.connection` for an idempotent producer. The limit equals
/// the number of batches that a broker tracks per producer.
const IDEMPOTENT_IN_FLIGHT: u32 = 5;

impl ProducerConfig {
    /// Ensures that the other settings are compatible with idempotence
    /// (`ProducerConfig.postProcessAndValidateIdempotenceConfigs`).
    ///
    /// If idempotence is enabled only by default, a conflicting `acks` or `retries` setting
    /// disables it. Before Kafka 4.0 (`is_lenient`), a conflicting
    /// `max.in.flight.requests.per.connection` also disables idempotence. In all other cases, the
    /// method returns [`ConfigError::BadValue`] for the conflicting key.
    pub fn resolve_idempotence(
        &mut self,
        is_set: bool,
        is_lenient: bool,
    ) -> Result<(), ConfigError> {
        // A transactional producer is always idempotent, regardless of the default, and rejects
        // conflicting settings.
        let is_transactional = self.transactional_id.is_some();
        if is_transactional && is_set && !self.enable_idempotence {
            return Err(ConfigError::BadValue {
                key: "enable.idempotence",
                value: "false".to_owned(),
                why: "a producer with a `transactional.id` must be idempotent".to_owned(),
            });
        }
        self.enable_idempotence |= is_transactional;
        let is_set = is_set || is_transactional;
        if !self.enable_idempotence {
            return Ok(());
        }
        let invalid = |key: &'static str, value: String, needed: &str| {
            // Do not suggest `enable.idempotence=false` to a transactional producer, because that
            // setting is also rejected.
            let reason = match is_transactional {
                true => format!("a transactional producer requires {needed}"),
                false => format!(
                    "an idempotent producer requires {needed} (or set `enable.idempotence` to \
                     false)"
                ),
            };
            Err(ConfigError::BadValue { key, value, why: reason })
        };
        let has_too_many = self.max_in_flight > IDEMPOTENT_IN_FLIGHT;
        let is_excluded =
            self.retries == 0 || self.acks != Acks::All || (has_too_many && is_lenient);
        if is_excluded && !is_set {
            self.enable_idempotence = false;
            return Ok(());
        }
        if self.retries == 0 {
            return invalid("retries", "0".to_owned(), "at least 1");
        }
        if self.acks != Acks::All {
            return invalid(
                "acks",
                if self.acks == Acks::None { "0" } else { "1" }.to_owned(),
                "`all`",
            );
        }
        if has_too_many {
            return invalid(
                "max.in.flight.requests.per.connection",
                self.max_in_flight.to_string(),
                "at most 5",
            );
        }
        Ok(())
    }
}

fn at_most(
    key: &'static str,
    span: Duration,
    bound: &'static str,
    max: Duration,
) -> Result<(), ConfigError> {
    if span <= max {
        return Ok(());
    }
    let reason = format!("the value must be at most {bound}, which is {}", max.as_millis());
    Err(ConfigError::BadValue { key, value: span.as_millis().to_string(), why: reason })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Profile;

    #[test]
    fn rejects_out_of_range_values() {
        assert_eq!(
            Owner::Topic.check_range("segment.bytes", "0"),
            Err("the value must be at least 1024".to_owned())
        );
        assert_eq!(Owner::Topic.check_range("segment.bytes", "4096"), Ok(()));
        assert_eq!(
            Owner::Producer.check_range("max.in.flight.requests.per.connection", "0"),
            Err("the value must be at least 1".to_owned())
        );
        assert_eq!(
            Owner::Producer.check_range("retries", "2147483648"),
            Err("the value must be at most 2147483647".to_owned())
        );
        assert_eq!(
            Owner::Producer.check_range("linger.ms", "-1"),
            Err("the value must be at least 0".to_owned())
        );
    }

    #[test]
    fn too_short_delivery_timeout_is_rejected_if_explicit_and_raised_if_default() {
        let mut config = ProducerConfig::of(Profile::Kafka);
        config.set("request.timeout.ms", "200000").expect("the timeout is valid");
        assert!(config.clone().resolve_delivery_timeout(true).is_err());
        config.resolve_delivery_timeout(false).expect("the default delivery timeout is raised");
        assert_eq!(config.delivery_timeout, Duration::from_millis(200_005));
    }

    #[test]
    fn setting_that_conflicts_with_idempotence_disables_it_or_is_rejected() {
        let config_with = |key: &str, value: &str| {
            let mut config = ProducerConfig::of(Profile::Kafka);
            config.set(key, value).expect("the value is valid");
            config
        };
        for (key, value) in
            [("acks", "1"), ("retries", "0"), ("max.in.flight.requests.per.connection", "6")]
        {
            let mut by_default = config_with(key, value);
            by_default
                .resolve_idempotence(false, true)
                .expect("default idempotence is disabled on a conflict");
            assert!(!by_default.enable_idempotence, "{key}");
            assert!(config_with(key, value).resolve_idempotence(true, true).is_err(), "{key}");
        }
        // Since Kafka 4.0, a `max.in.flight.requests.per.connection` above 5 is rejected even if
        // idempotence is enabled only by default.
        assert!(
            config_with("max.in.flight.requests.per.connection", "6")
                .resolve_idempotence(false, false)
                .is_err()
        );
        let mut compatible = config_with("acks", "all");
        compatible.resolve_idempotence(true, false).expect("Kafka's defaults allow idempotence");
        assert!(compatible.enable_idempotence);
    }
}
