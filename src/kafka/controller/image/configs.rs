//! Resolves dynamic configuration and feature levels from the metadata image.
//!
//! A configuration key can be set at five levels (KIP-226). From highest to lowest precedence, the
//! levels are the topic override, the per-broker value, the cluster-wide value, the server's
//! configuration file and Kafka's default. The first three levels are stored in the metadata, and
//! the caller supplies the last two.
//!
//! Invariant: the controller never writes an invalid value, so applying a stored value cannot fail.

use tribunal_model::sorted::SortedMap;

use super::{MetadataImage, TopicImage};
use tribunal_model::config::{
    BrokerConfig, ConfigError, Lookup, Owner, TopicConfig, Variants, known,
};
use tribunal_model::ids::BrokerId;
use tribunal_model::protocol::{ConfigResource, ConfigSource, QuotaEntity};

impl MetadataImage {
    /// Returns the features and their levels, sorted by name.
    pub fn features(&self) -> impl Iterator<Item = (&str, u16)> {
        self.features.iter().map(|(name, level)| (name.as_str(), *level))
    }

    /// Returns the variants in effect. Feature levels override the corresponding values in
    /// `defaults`.
    #[must_use]
    pub fn variants(&self, defaults: Variants) -> Variants {
        let mut variants = defaults;
        for (name, level) in &self.features {
            variants
                .set_level(name, *level)
                .expect("the controller writes only valid feature levels");
        }
        variants
    }

    /// Returns the dynamic configuration of a topic, a broker, all brokers or a group.
    pub fn config_of(&self, resource: &ConfigResource) -> impl Iterator<Item = (&str, &str)> {
        let topic = match resource {
            ConfigResource::Topic(name) => self.topic_by_name(name).map(|topic| &topic.config),
            ConfigResource::Broker(_)
            | ConfigResource::Cluster
            | ConfigResource::Group(_)
            | ConfigResource::Quota(_) => None,
        };
        let topic_entries =
            topic.into_iter().flatten().map(|(key, value)| (key.as_str(), value.as_str()));
        let server_entries = self.configs.get(resource).into_iter().flatten();
        topic_entries.chain(server_entries.map(|(key, value)| (key.as_str(), value.as_str())))
    }

    /// Returns every entity that has a quota.
    pub fn quota_entities(&self) -> impl Iterator<Item = &QuotaEntity> {
        self.configs.keys().filter_map(|resource| {
            if let ConfigResource::Quota(entity) = resource { Some(&**entity) } else { None }
        })
    }

    /// Returns a broker's dynamic configuration, with the effective value and source of each key.
    #[must_use]
    pub fn dynamic_config(&self, broker: BrokerId) -> SortedMap<&str, (&str, ConfigSource)> {
        let mut layers = SortedMap::new();
        let broker_resource = ConfigResource::Broker(broker);
        // Apply the per-broker values last, because they override the cluster-wide values
        // (KIP-226).
        for (resource, source) in [
            (&ConfigResource::Cluster, ConfigSource::DynamicDefault),
            (&broker_resource, ConfigSource::DynamicBroker),
        ] {
            layers.extend(self.config_of(resource).map(|(key, value)| (key, (value, source))));
        }
        layers
    }

    /// Returns a broker's effective configuration by applying the cluster-wide and per-broker
    /// dynamic values on top of `static_config`.
    #[must_use]
    pub fn broker_config(&self, broker: BrokerId, static_config: &BrokerConfig) -> BrokerConfig {
        let mut config = static_config.clone();
        for (key, (value, _)) in self
            .dynamic_config(broker)
            .into_iter()
            .filter(|(key, _)| !known::AUTHORIZER.contains(key))
        {
            // Ignore errors, because `set` rejects topic defaults and keys that the simulator does
            // not model.
            let _ = config.set(key, value);
        }
        config
    }

    /// Returns a server's topic defaults by applying the cluster-wide dynamic values on top of
    /// `static_config`. If `broker` is given, that broker's dynamic values are applied last.
    #[must_use]
    pub fn topic_defaults(
        &self,
        static_config: &TopicConfig,
        broker: Option<BrokerId>,
    ) -> TopicConfig {
        let mut config = static_config.clone();
        if self.configs.is_empty() {
            return config;
        }
        let layers = [Some(ConfigResource::Cluster), broker.map(ConfigResource::Broker)];
        for resource in layers.into_iter().flatten() {
            for (key, value) in self.config_of(&resource) {
                let _ = set_topic_default(&mut config, key, value);
            }
        }
        config
    }
}

impl TopicImage {
    /// Returns the topic's effective configuration by applying its overrides on top of a server's
    /// defaults ([`MetadataImage::topic_defaults`]).
    #[must_use]
    pub fn effective_config(&self, defaults: &TopicConfig) -> TopicConfig {
        let mut config = defaults.clone();
        for (key, value) in &self.config {
            // Ignore errors, because a topic can have valid Kafka keys that the simulator does not
            // model.
            let _ = config.set(key, value);
        }
        config
    }
}

/// Sets a topic default from the corresponding server setting. For example, `log.roll.hours` sets
/// `segment.ms`. A server setting is ignored if it has no corresponding topic setting. Returns an
/// error if the value is invalid for the key.
pub(in crate::controller) fn set_topic_default(
    config: &mut TopicConfig,
    key: &str,
    value: &str,
) -> Result<(), ConfigError> {
    let Lookup::TopicDefault(synonym) = Owner::Broker.lookup(key) else { return Ok(()) };
    let scaled = value
        .parse::<u64>()
        .ok()
        .filter(|_| synonym.factor > 1)
        .map(|units| units.saturating_mul(synonym.factor));
    let scaled = scaled.map(|units| units.to_string());
    config.set(synonym.topic, scaled.as_deref().unwrap_or(value))
}
