//! Handles DescribeConfigs requests, which return the effective value and the source of each
//! configuration key.
//!
//! Invariant: the response describes the configuration that this broker currently uses, based on
//! the metadata that it has applied so far.
//!
//! Source: KIP-133, KIP-226; Kafka's `ConfigHelper`.
//!
//! Not modeled: documentation strings and sensitive values. Configuration keys that have no effect
//! in the simulator are returned only if they were set dynamically.

use tribunal_model::sorted::SortedMap;

use super::Broker;
use crate::handler::Handler;
use tribunal_model::config::{BrokerConfig, Key, SYNONYMS, TopicConfig};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::protocol::{
    ConfigResource, ConfigSource, DescribeConfigsRequest, DescribeConfigsResponse, DescribedConfig,
};

/// The dynamic configuration, which maps each key to its effective value and source.
type DynamicConfig<'a> = SortedMap<&'a str, (&'a str, ConfigSource)>;

impl Handler<DescribeConfigsRequest> for Broker {
    /// Builds the response from the metadata image and this broker's static configuration.
    fn handle(&mut self, request: DescribeConfigsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let result = match &request.resource {
            ConfigResource::Topic(name) => self.describe_topic_config(name),
            ConfigResource::Broker(broker) if *broker == self.core.setup.me => {
                Ok(self.describe_broker_config())
            }
            // A broker does not know the static configuration of other brokers.
            ConfigResource::Broker(_) => Err(ErrorCode::InvalidRequest),
            ConfigResource::Cluster => {
                Ok(self.describe_overrides(&request.resource, ConfigSource::DynamicDefault))
            }
            ConfigResource::Quota(_) => {
                Ok(self.describe_overrides(&request.resource, ConfigSource::DynamicDefault))
            }
            ConfigResource::Group(_) => {
                Ok(self.describe_overrides(&request.resource, ConfigSource::Group))
            }
        };
        cx.reply(reply_to, DescribeConfigsResponse { result }.into());
    }
}

impl Broker {
    fn describe_topic_config(&self, name: &str) -> Result<Vec<DescribedConfig>, ErrorCode> {
        let topic =
            self.core.image.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let dynamic = self.core.image.dynamic_config(self.core.setup.me);
        let values = topic.effective_config(&self.core.setup.topic_defaults);
        let described = TopicConfig::KEYS.iter().map(|key| {
            let is_overridden = topic.config.iter().any(|(config_name, _)| config_name == key.name);
            let value = values.get(key.name).unwrap_or_default();
            let broker_synonyms = SYNONYMS
                .iter()
                .filter(|synonym| synonym.topic == key.name)
                .map(|synonym| synonym.server);
            let source = if is_overridden {
                ConfigSource::Topic
            } else {
                config_source(&value, key, broker_synonyms, &dynamic)
            };
            DescribedConfig { key: key.name.to_owned(), value, source }
        });
        // Configuration keys that have no effect in the simulator are stored and returned
        // unchanged.
        let unknown_keys = topic
            .config
            .iter()
            .filter(|(config_name, _)| TopicConfig::KEYS.iter().all(|key| key.name != config_name));
        let unknown_keys = unknown_keys.map(|(key, value)| DescribedConfig {
            key: key.clone(),
            value: value.clone(),
            source: ConfigSource::Topic,
        });
        Ok(described.chain(unknown_keys).collect())
    }

    fn describe_broker_config(&self) -> Vec<DescribedConfig> {
        let dynamic = self.core.image.dynamic_config(self.core.setup.me);
        let described = BrokerConfig::KEYS.iter().map(|key| {
            let value = self.core.setup.config.get(key.name).unwrap_or_default();
            let source = config_source(&value, key, [key.name].into_iter(), &dynamic);
            DescribedConfig { key: key.name.to_owned(), value, source }
        });
        // Also return the topic defaults and the keys that have no effect in the simulator.
        let unknown_keys = dynamic.iter().filter(|(config_name, _)| {
            BrokerConfig::KEYS.iter().all(|key| key.name != **config_name)
        });
        let unknown_keys = unknown_keys.map(|(key, (value, source))| DescribedConfig {
            key: (*key).to_owned(),
            value: (*value).to_owned(),
            source: *source,
        });
        described.chain(unknown_keys).collect()
    }

    /// Describes only the keys that have been set explicitly, as Kafka does for the cluster
    /// defaults and for groups.
    fn describe_overrides(
        &self,
        resource: &ConfigResource,
        source: ConfigSource,
    ) -> Vec<DescribedConfig> {
        let overrides = self.core.image.config_of(resource);
        overrides
            .map(|(key, value)| DescribedConfig {
                key: key.to_owned(),
                value: value.to_owned(),
                source,
            })
            .collect()
    }
}

/// Returns the highest-priority source that sets the configuration key. If no dynamic source sets
/// the key, the value is compared with the defaults of the `kafka` and `fast` profiles. A value
/// that differs from both defaults is reported as coming from the static broker configuration.
fn config_source(
    value: &str,
    key: &Key,
    names: impl Iterator<Item = &'static str>,
    dynamic: &DynamicConfig<'_>,
) -> ConfigSource {
    let overrides = names.filter_map(|name| dynamic.get(name)).map(|(_, source)| *source).min();
    let is_default = value == key.kafka || value == key.fast;
    overrides.unwrap_or(if is_default { ConfigSource::Default } else { ConfigSource::Static })
}
