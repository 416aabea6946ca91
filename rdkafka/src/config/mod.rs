//! Client configuration, using librdkafka's key names and defaults.

mod native;
pub(crate) mod simulated;

use std::collections::BTreeMap;
use std::fmt;

pub use native::NativeClientConfig;
use tribunal::config::Owner;
pub(crate) use tribunal_core::internal::librdkafka::Config;

use crate::client::ClientContext;
use crate::error::KafkaResult;

/// The keys whose values are hidden from [`ClientConfig::config_map`] and from debug output.
const SECRETS: [&str; 5] = [
    "sasl.password",
    "sasl.oauthbearer.client.secret",
    "ssl.key.password",
    "ssl.keystore.password",
    "ssl.truststore.password",
];

/// The kind of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Producer,
    Consumer,
    Admin,
}

impl Role {
    /// Returns the owner of the client's keys, or `None` for an admin client.
    pub(crate) fn owner(self) -> Option<Owner> {
        match self {
            Self::Producer => Some(Owner::Producer),
            Self::Consumer => Some(Owner::Consumer),
            Self::Admin => None,
        }
    }
}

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
#[derive(Clone)]
pub struct ClientConfig {
    keys: BTreeMap<String, String>,
    /// The client's log level.
    pub log_level: RDKafkaLogLevel,
}

impl fmt::Debug for ClientConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientConfig")
            .field("log_level", &self.log_level)
            .field("conf_map", &self.config_map())
            .finish()
    }
}

impl Default for ClientConfig {
    fn default() -> Self {
        Self::new()
    }
}

/// Creates a client from a configuration.
pub trait FromClientConfig: Sized {
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a
    /// simulated service.
    fn from_config(config: &ClientConfig) -> KafkaResult<Self>;
}

/// Creates a client from a configuration and a context.
pub trait FromClientConfigAndContext<C: ClientContext>: Sized {
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a
    /// simulated service.
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self>;
}

impl ClientConfig {
    /// Creates a configuration with librdkafka's defaults.
    #[must_use]
    pub fn new() -> Self {
        Self { keys: BTreeMap::new(), log_level: RDKafkaLogLevel::Info }
    }

    /// Returns the keys and values that have been set. Passwords are replaced with a placeholder.
    #[must_use]
    pub fn config_map(&self) -> BTreeMap<&str, &str> {
        let is_secret = |key: &str| SECRETS.contains(&key);
        self.keys
            .iter()
            .map(|(key, value)| {
                (key.as_str(), if is_secret(key) { "[sanitized for safety]" } else { value })
            })
            .collect()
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
    /// Returns an error if a key or value is invalid, or if the caller is not running in a
    /// simulated service.
    pub fn create<T: FromClientConfig>(&self) -> KafkaResult<T> {
        T::from_config(self)
    }

    /// Creates a client with a custom context.
    ///
    /// # Errors
    /// Returns an error if a key or value is invalid, or if the caller is not running in a
    /// simulated service.
    pub fn create_with_context<C: ClientContext, T: FromClientConfigAndContext<C>>(
        &self,
        context: C,
    ) -> KafkaResult<T> {
        T::from_config_and_context(self, context)
    }

    /// Validates each key and value, and returns a configuration that also holds the defaults.
    ///
    /// # Errors
    /// Returns an error if a key or value is invalid.
    pub fn create_native_config(&self) -> KafkaResult<NativeClientConfig> {
        self.parse().map(NativeClientConfig)
    }

    /// Validates each key and value.
    pub(crate) fn parse(&self) -> KafkaResult<Config> {
        native::parse(&self.keys)
    }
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
