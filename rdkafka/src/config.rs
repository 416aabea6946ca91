//! Client configuration, using librdkafka's key names and defaults.

use std::collections::BTreeMap;

use tribunal::config::{ConfigError, ConsumerConfig, ProducerConfig, Profile, nearest};

use crate::client::ClientContext;
use crate::error::{KafkaError, KafkaResult, RDKafkaConfRes};
use crate::keys::KEYS;

/// A client's log level. A simulated client logs nothing, because the trace records its activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "these are the standard syslog levels")]
pub enum RDKafkaLogLevel {
    Emerg = 0,
    Alert = 1,
    Critical = 2,
    Error = 3,
    Warning = 4,
    Notice = 5,
    Info = 6,
    Debug = 7,
}

/// The configuration of a client.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    keys: BTreeMap<String, String>,
    /// The client's log level.
    pub log_level: RDKafkaLogLevel,
}

impl Default for ClientConfig {
    fn default() -> Self {
        Self::new()
    }
}

/// Creates a client from a configuration.
pub trait FromClientConfig: Sized {
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a simulated service.
    fn from_config(config: &ClientConfig) -> KafkaResult<Self>;
}

/// Creates a client from a configuration and a context.
pub trait FromClientConfigAndContext<C: ClientContext>: Sized {
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a simulated service.
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self>;
}

impl ClientConfig {
    /// Creates a configuration with librdkafka's defaults.
    #[must_use]
    pub fn new() -> Self {
        Self { keys: BTreeMap::new(), log_level: RDKafkaLogLevel::Info }
    }

    /// Returns the keys and values that have been set.
    #[must_use]
    pub fn config_map(&self) -> BTreeMap<&str, &str> {
        self.keys.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect()
    }

    /// Returns the value that was set for a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.keys.get(key).map(String::as_str)
    }

    /// Sets a configuration key.
    pub fn set<K: Into<String>, V: Into<String>>(&mut self, key: K, value: V) -> &mut Self {
        self.keys.insert(key.into(), value.into());
        self
    }

    /// Removes a configuration key.
    pub fn remove<'a>(&'a mut self, key: &str) -> &'a mut Self {
        self.keys.remove(key);
        self
    }

    /// Sets the client's log level.
    pub fn set_log_level(&mut self, log_level: RDKafkaLogLevel) -> &mut Self {
        self.log_level = log_level;
        self
    }

    /// Creates a client.
    ///
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a simulated service.
    pub fn create<T: FromClientConfig>(&self) -> KafkaResult<T> {
        T::from_config(self)
    }

    /// Creates a client with a custom context.
    ///
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a simulated service.
    pub fn create_with_context<C: ClientContext, T: FromClientConfigAndContext<C>>(&self, context: C) -> KafkaResult<T> {
        T::from_config_and_context(self, context)
    }

    pub(crate) fn client_id(&self) -> &str {
        self.get("client.id").unwrap_or("rdkafka")
    }

    /// Returns the value of a boolean key, or `default` if the key is not set.
    pub(crate) fn is_on(&self, key: &str, default: bool) -> bool {
        self.get(key).map_or(default, |value| value == "true" || value == "1")
    }

    /// Returns the value of the first configuration key in `names` that is set. The keys are aliases for the same setting.
    fn first(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.get(name))
    }

    pub(crate) fn check(&self) -> KafkaResult<()> {
        for (key, value) in &self.keys {
            if KEYS.binary_search(&key.as_str()).is_err() {
                let near = nearest(key, KEYS.iter().copied()).map(|near| format!(" (`{near}`?)")).unwrap_or_default();
                let why = format!("No such configuration property{near}:");
                return Err(KafkaError::ClientConfig(RDKafkaConfRes::RD_KAFKA_CONF_UNKNOWN, why, key.clone(), value.clone()));
            }
        }
        Ok(())
    }

    pub(crate) fn producer(&self) -> KafkaResult<ProducerConfig> {
        self.check()?;
        let mut config = ProducerConfig::of(Profile::Kafka);
        let is_transactional = self.get("transactional.id").is_some_and(|id| !id.is_empty());
        let is_idempotent = is_transactional || self.is_on("enable.idempotence", false);
        let acks = match self.first(&["acks", "request.required.acks"]).unwrap_or("-1") {
            "-1" => "all",
            acks => acks,
        };
        // For a transactional producer, the delivery timeout defaults to the transaction timeout.
        let transaction_timeout = self.get("transaction.timeout.ms").unwrap_or("60000");
        let default_timeout = if is_transactional { transaction_timeout } else { "300000" };
        let timeout = match self.first(&["message.timeout.ms", "delivery.timeout.ms"]).unwrap_or(default_timeout) {
            "0" => "2147483647",
            timeout => timeout,
        };
        let in_flight = self.first(&["max.in.flight.requests.per.connection", "max.in.flight"]);
        let setup_timeout = self.get("socket.connection.setup.timeout.ms").unwrap_or("30000");
        let rows = [
            ("acks", acks),
            ("enable.idempotence", if is_idempotent { "true" } else { "false" }),
            ("transactional.id", self.get("transactional.id").unwrap_or_default()),
            ("transaction.timeout.ms", transaction_timeout),
            ("max.in.flight.requests.per.connection", in_flight.unwrap_or(if is_idempotent { "5" } else { "1000000" })),
            ("retries", self.first(&["retries", "message.send.max.retries"]).unwrap_or("2147483647")),
            ("delivery.timeout.ms", timeout),
            ("request.timeout.ms", self.get("socket.timeout.ms").unwrap_or("60000")),
            ("socket.connection.setup.timeout.ms", setup_timeout),
            ("socket.connection.setup.timeout.max.ms", setup_timeout),
            ("retry.backoff.ms", self.get("retry.backoff.ms").unwrap_or("100")),
            ("retry.backoff.max.ms", self.get("retry.backoff.max.ms").unwrap_or("1000")),
            ("linger.ms", self.first(&["linger.ms", "queue.buffering.max.ms"]).unwrap_or("5")),
            ("batch.size", self.get("batch.size").unwrap_or("1000000")),
            // This value mirrors `queue.buffering.max.kbytes`. In the simulation, each batch reserves buffer space for its full
            // size.
            ("buffer.memory", "1073741824"),
            // In librdkafka a send never blocks, so a record waits for topic metadata for up to the delivery timeout.
            ("max.block.ms", timeout),
            ("max.request.size", self.get("message.max.bytes").unwrap_or("1000000")),
            ("partitioner", self.get("partitioner").unwrap_or("consistent_random")),
            ("metadata.max.age.ms", self.get("topic.metadata.refresh.interval.ms").unwrap_or("300000")),
        ];
        rows.into_iter().try_for_each(|(key, value)| config.set(key, value)).map_err(refused)?;
        Ok(config)
    }

    pub(crate) fn consumer(&self) -> KafkaResult<ConsumerConfig> {
        self.check()?;
        let mut config = ConsumerConfig::of(Profile::Kafka);
        let reset = match self.get("auto.offset.reset").unwrap_or("largest") {
            "largest" | "latest" | "end" => "latest",
            "smallest" | "earliest" | "beginning" => "earliest",
            "error" => "none",
            other => other,
        };
        let setup_timeout = self.get("socket.connection.setup.timeout.ms").unwrap_or("30000");
        let request_timeout = self.get("socket.timeout.ms").unwrap_or("60000");
        let rows = [
            ("auto.offset.reset", reset),
            ("fetch.min.bytes", self.get("fetch.min.bytes").unwrap_or("1")),
            ("fetch.max.wait.ms", self.get("fetch.wait.max.ms").unwrap_or("500")),
            ("fetch.max.bytes", self.get("fetch.max.bytes").unwrap_or("52428800")),
            (
                "max.partition.fetch.bytes",
                self.first(&["max.partition.fetch.bytes", "fetch.message.max.bytes"]).unwrap_or("1048576"),
            ),
            ("client.rack", self.get("client.rack").unwrap_or_default()),
            ("check.crcs", self.get("check.crcs").unwrap_or("false")),
            ("request.timeout.ms", request_timeout),
            ("default.api.timeout.ms", request_timeout),
            ("socket.connection.setup.timeout.ms", setup_timeout),
            ("socket.connection.setup.timeout.max.ms", setup_timeout),
            ("retry.backoff.ms", self.get("retry.backoff.ms").unwrap_or("100")),
            ("retry.backoff.max.ms", self.get("retry.backoff.max.ms").unwrap_or("1000")),
            ("metadata.max.age.ms", self.get("topic.metadata.refresh.interval.ms").unwrap_or("300000")),
            ("group.id", self.get("group.id").unwrap_or_default()),
            ("group.protocol", self.get("group.protocol").unwrap_or("classic")),
            ("group.instance.id", self.get("group.instance.id").unwrap_or_default()),
            ("group.remote.assignor", self.get("group.remote.assignor").unwrap_or_default()),
            ("partition.assignment.strategy", self.get("partition.assignment.strategy").unwrap_or("range,roundrobin")),
            ("session.timeout.ms", self.get("session.timeout.ms").unwrap_or("45000")),
            ("heartbeat.interval.ms", self.get("heartbeat.interval.ms").unwrap_or("3000")),
            ("max.poll.interval.ms", self.get("max.poll.interval.ms").unwrap_or("300000")),
            ("enable.auto.commit", if self.commits_by_itself() { "true" } else { "false" }),
            ("auto.commit.interval.ms", self.get("auto.commit.interval.ms").unwrap_or("5000")),
            ("isolation.level", self.get("isolation.level").unwrap_or("read_committed")),
            ("allow.auto.create.topics", self.get("allow.auto.create.topics").unwrap_or("false")),
        ];
        rows.into_iter().try_for_each(|(key, value)| config.set(key, value)).map_err(refused)?;
        Ok(config)
    }

    fn commits_by_itself(&self) -> bool {
        self.is_on("enable.auto.commit", true) && self.is_on("auto.commit.enable", true)
    }
}

fn refused(error: ConfigError) -> KafkaError {
    let (key, value, why) = match error {
        ConfigError::UnknownKey(key) => (key, String::new(), "No such configuration property:".to_owned()),
        ConfigError::BadValue { key, value, why } => (key.to_owned(), value, format!("Invalid value, {why}:")),
    };
    KafkaError::ClientConfig(RDKafkaConfRes::RD_KAFKA_CONF_INVALID, why, key, value)
}

impl FromIterator<(String, String)> for ClientConfig {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(keys: I) -> Self {
        let mut config = Self::new();
        config.extend(keys);
        config
    }
}

impl Extend<(String, String)> for ClientConfig {
    fn extend<I: IntoIterator<Item = (String, String)>>(&mut self, keys: I) {
        self.keys.extend(keys);
    }
}
