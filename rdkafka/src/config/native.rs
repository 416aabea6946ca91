//! A parsed configuration, and its translation into the settings of the simulated clients.

use std::collections::BTreeMap;
use std::ffi::CString;

use tribunal::Duration;
use tribunal::config::{ConfigError, ConsumerConfig, ProducerConfig, Profile};
use tribunal::context::LibrdkafkaSettings;
use tribunal::service::client::{bootstrap_servers, warn};

use super::properties::{Property, Role};
use crate::error::{KafkaError, KafkaResult, RDKafkaConfRes};

/// A configuration whose keys and values have been validated one by one.
pub struct NativeClientConfig {
    /// The properties that were set, by canonical name. Each entry has the key as the user wrote
    /// it, and the canonical value.
    values: BTreeMap<&'static str, (String, String)>,
}

impl NativeClientConfig {
    pub(super) fn parse(keys: &BTreeMap<String, String>) -> KafkaResult<Self> {
        let mut values = BTreeMap::new();
        for (key, value) in keys {
            CString::new(format!("{key}{value}"))?;
            let parsed = Property::parse(key, value);
            let (property, canonical) = parsed.map_err(|(code, reason)| {
                KafkaError::ClientConfig(code, reason, key.clone(), value.clone())
            })?;
            values.insert(property.name, (key.clone(), canonical));
        }
        Ok(Self { values })
    }

    /// Returns the value of a property, or its default if it has not been set.
    ///
    /// # Errors
    /// Returns an error if the property does not exist, or if it has neither a value nor a default.
    pub fn get(&self, key: &str) -> KafkaResult<String> {
        self.value(key).map(str::to_owned).ok_or_else(|| {
            let reason = "Unknown configuration name".to_owned();
            KafkaError::ClientConfig(
                RDKafkaConfRes::RD_KAFKA_CONF_UNKNOWN,
                reason,
                key.to_owned(),
                String::new(),
            )
        })
    }

    fn value(&self, key: &str) -> Option<&str> {
        let property = Property::find(key)?;
        self.values.get(property.name).map(|(_, value)| value.as_str()).or(property.default)
    }

    pub(crate) fn is_set(&self, key: &str) -> bool {
        Property::find(key).is_some_and(|property| self.values.contains_key(property.name))
    }

    pub(crate) fn text(&self, key: &str) -> &str {
        assert!(Property::find(key).is_some(), "librdkafka has no property {key}");
        self.value(key).unwrap_or_default()
    }

    pub(crate) fn is_on(&self, key: &str) -> bool {
        self.text(key) == "true"
    }

    pub(crate) fn number(&self, key: &str) -> i64 {
        self.text(key).parse().expect("the property is an integer")
    }

    /// Returns the value of a property that is a number of milliseconds, possibly with a fraction.
    pub(crate) fn duration(&self, key: &str) -> Duration {
        let (millis, fraction) = self.text(key).split_once('.').unwrap_or((self.text(key), ""));
        Duration::from_millis(millis.parse().unwrap_or(0))
            .plus(Duration(format!("{fraction:0<3.3}").parse().unwrap_or(0)))
    }

    pub(super) fn is_idempotent(&self) -> bool {
        self.is_set("transactional.id") || self.is_on("enable.idempotence")
    }

    pub(crate) fn strategies(&self) -> Vec<&str> {
        self.text("partition.assignment.strategy")
            .split(',')
            .map(str::trim_start)
            .filter(|strategy| !strategy.is_empty())
            .collect()
    }

    pub(super) fn fetch_max_bytes(&self) -> i64 {
        let configured = self.number("fetch.max.bytes");
        let capped = configured
            .min(self.number("queued.max.messages.kbytes") * 1_024)
            .max(self.number("message.max.bytes"));
        if self.is_set("fetch.max.bytes") { configured } else { capped }
    }

    /// Adds a warning to the verdict for each setting that would affect a real client but that the
    /// simulation ignores.
    pub(crate) fn warn_of_ignored_keys(&self, role: Role) {
        for (name, (key, value)) in &self.values {
            let Some(property) = Property::find(name) else { continue };
            let is_ignored = match *name {
                "metadata.broker.list" => {
                    !value.is_empty()
                        && bootstrap_servers()
                            .is_some_and(|servers| !servers.contains(value.as_str()))
                }
                "allow.auto.create.topics" => role == Role::Producer && value == "false",
                _ => !property.is_simulated && property.default != Some(value),
            };
            // The warning omits the value, which may be a password.
            if is_ignored && property.role.is_none_or(|required_role| required_role == role) {
                warn(&format!(
                    "sets `{key}`, which is not simulated and has no effect in this run"
                ));
            }
        }
    }

    pub(crate) fn settings(&self) -> LibrdkafkaSettings {
        let mut settings = LibrdkafkaSettings::default();
        // A service that sets no `bootstrap.servers` at all connects to the simulated cluster.
        settings.has_no_brokers =
            self.is_set("bootstrap.servers") && self.text("bootstrap.servers").is_empty();
        settings.statistics_interval = Some(self.duration("statistics.interval.ms"))
            .filter(|interval| *interval > Duration::ZERO);
        let (key, linger) = ("sticky.partitioning.linger.ms", self.duration("linger.ms"));
        settings.sticky_linger = if self.is_set(key) {
            self.duration(key)
        } else {
            Duration::from_millis(linger.plus(linger).as_millis())
        };
        settings.topic_propagation = Some(self.duration("topic.metadata.propagation.max.ms"));
        settings.reports_end = self.is_on("enable.partition.eof");
        settings
    }

    /// Returns the Java client's name and the value for each setting that producers and consumers
    /// share.
    fn common_settings(&self) -> [(&'static str, &str); 3] {
        let refresh = if self.number("topic.metadata.refresh.interval.ms") > 0 {
            self.text("topic.metadata.refresh.interval.ms")
        } else {
            NEVER
        };
        [
            ("retry.backoff.ms", self.text("retry.backoff.ms")),
            ("retry.backoff.max.ms", self.text("retry.backoff.max.ms")),
            ("metadata.max.age.ms", refresh),
        ]
    }

    pub(crate) fn producer(&self) -> KafkaResult<ProducerConfig> {
        let mut config = ProducerConfig::of(Profile::Kafka);
        let follows_transaction = |key| self.is_set("transactional.id") && !self.is_set(key);
        let timeout = match self.text("message.timeout.ms") {
            _ if follows_transaction("message.timeout.ms") => self.text("transaction.timeout.ms"),
            "0" => NEVER,
            timeout => timeout,
        };
        let request_timeout = if follows_transaction("socket.timeout.ms") {
            self.number("transaction.timeout.ms") - 100
        } else {
            self.number("socket.timeout.ms")
        };
        let request_timeout = request_timeout.to_string();
        let rows = [
            ("acks", if self.text("acks") == "-1" { "all" } else { self.text("acks") }),
            ("enable.idempotence", if self.is_idempotent() { "true" } else { "false" }),
            ("transactional.id", self.text("transactional.id")),
            ("transaction.timeout.ms", self.text("transaction.timeout.ms")),
            (
                "max.in.flight.requests.per.connection",
                if self.is_idempotent() && !self.is_set("max.in.flight") {
                    "5"
                } else {
                    self.text("max.in.flight")
                },
            ),
            ("retries", self.text("retries")),
            ("delivery.timeout.ms", timeout),
            ("request.timeout.ms", &request_timeout),
            ("batch.size", self.text("batch.size")),
            // `send` enforces the limits of the queue, so the simulated producer must never wait
            // for memory.
            ("buffer.memory", "1099511627776"),
            // In librdkafka a send never blocks, so a record waits for topic metadata for up to the
            // delivery timeout.
            ("max.block.ms", timeout),
            ("partitioner", self.text("partitioner")),
            ("partitioner.adaptive.partitioning.enable", "false"),
        ];
        rows.into_iter()
            .chain(self.common_settings())
            .try_for_each(|(key, value)| config.set(key, value))
            .map_err(to_config_error)?;
        config.linger =
            self.duration("linger.ms").min(Duration(config.delivery_timeout.0.saturating_sub(100)));
        // `send` also enforces `message.max.bytes` for each record, and librdkafka lets a request
        // exceed that size by its headers.
        config.max_request_size =
            u32::try_from(self.number("message.max.bytes") + 128).unwrap_or(u32::MAX);
        config.batch_size = config.batch_size.min(config.max_request_size - 128);
        Ok(config)
    }

    pub(crate) fn consumer(&self) -> KafkaResult<ConsumerConfig> {
        let mut config = ConsumerConfig::of(Profile::Kafka);
        let reset = match self.text("auto.offset.reset") {
            "smallest" | "earliest" | "beginning" => "earliest",
            "error" => "none",
            _ => "latest",
        };
        let (fetch_max_bytes, strategies) =
            (self.fetch_max_bytes().to_string(), self.strategies().join(","));
        // An interval of 0 disables the periodic commits, but the consumer still commits when it
        // loses partitions.
        let commit_interval = Some(self.text("auto.commit.interval.ms"))
            .filter(|interval| *interval != "0")
            .unwrap_or(NEVER);
        let renamed = [
            ("auto.offset.reset", reset),
            ("fetch.max.wait.ms", self.text("fetch.wait.max.ms")),
            ("fetch.max.bytes", &fetch_max_bytes),
            ("request.timeout.ms", self.text("socket.timeout.ms")),
            ("default.api.timeout.ms", self.text("socket.timeout.ms")),
            ("partition.assignment.strategy", &strategies),
            ("auto.commit.interval.ms", commit_interval),
        ];
        let unchanged = [
            "fetch.min.bytes",
            "max.partition.fetch.bytes",
            "client.rack",
            "check.crcs",
            "group.id",
            "group.protocol",
            "group.instance.id",
            "group.remote.assignor",
            "session.timeout.ms",
            "heartbeat.interval.ms",
            "max.poll.interval.ms",
            "enable.auto.commit",
            "isolation.level",
            "allow.auto.create.topics",
        ];
        let rows = renamed
            .into_iter()
            .chain(unchanged.map(|key| (key, self.text(key))))
            .chain(self.common_settings());
        rows.into_iter()
            .try_for_each(|(key, value)| config.set(key, value))
            .map_err(to_config_error)?;
        Ok(config)
    }
}

/// A number of milliseconds that no run reaches.
const NEVER: &str = "2147483647";

/// Converts the error for a value that librdkafka accepts but that cannot be simulated, such as
/// `acks=2`.
fn to_config_error(error: ConfigError) -> KafkaError {
    KafkaError::ClientCreation(format!("the simulation does not support this setting: {error}"))
}
