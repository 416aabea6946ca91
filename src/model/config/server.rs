//! The additional configuration of a server, as an open type.
//!
//! [`ExtraBrokerConfig`] is public and exhaustive, so it cannot get a field. A new key is declared
//! in [`AddedBrokerConfig`], and [`ServerConfig`] has the keys of both.

use super::declare::config;
use super::{ConfigError, ExtraBrokerConfig, Key, Profile};
use crate::time::Duration;

config! {
    /// The keys that editions 1 and 2 ignore, apart from those of [`ExtraBrokerConfig`].
    AddedBrokerConfig {
        /// The interval at which a broker removes the state of expired producers.
        "producer.id.expiration.check.interval.ms" producer_expiration_check_interval: Duration = "600000" | "60000" in 1..=INT,
    }
}

impl Eq for AddedBrokerConfig {}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ServerConfig {
    pub extra: ExtraBrokerConfig,
    pub added: AddedBrokerConfig,
}

impl ServerConfig {
    pub fn keys() -> impl Iterator<Item = &'static Key> + Clone {
        ExtraBrokerConfig::KEYS.iter().chain(AddedBrokerConfig::KEYS)
    }

    #[must_use]
    pub fn has_key(key: &str) -> bool {
        Self::keys().any(|other| other.name == key)
    }

    /// Returns the default configuration for a profile.
    #[must_use]
    pub fn of(profile: Profile) -> Self {
        Self { extra: ExtraBrokerConfig::of(profile), added: AddedBrokerConfig::of(profile) }
    }

    #[must_use]
    pub fn get(&self, key: &str) -> Option<String> {
        self.extra.get(key).or_else(|| self.added.get(key))
    }

    /// Returns an error if the key is unknown or the value is invalid.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), ConfigError> {
        if ExtraBrokerConfig::has_key(key) {
            self.extra.set(key, value)
        } else {
            self.added.set(key, value)
        }
    }
}
