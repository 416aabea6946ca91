//! Validates configuration changes against the cluster's current settings.
//!
//! A scenario creates its topics with the same requests as an application, and may scale a size or a
//! time down. The controller therefore allows those values. The APIs through which an application
//! sends a request first apply all of Kafka's limits, with [`ConfigValidator::for_application`].
//!
//! Kafka differs: Kafka validates the settings of topics and groups only on the controller. An
//! application's request is validated against the metadata of a broker, which can lag behind.

use crate::controller::context::DecisionContext;
use crate::controller::image::MetadataImage;
use crate::controller::setup::ControllerSetup;
use crate::controller::topics::is_legal_topic_name;
use tribunal_model::config::{Lookup, Owner};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::BrokerId;
use tribunal_model::internal::{ConfigLevel, ConfigLimits, ConfigProposal, ConfigRejection};
use tribunal_model::protocol::{ConfigResource, NewTopic};
use tribunal_model::time::Duration;

pub(super) const MIN_ISR: &str = "min.insync.replicas";

/// The maximum length of a configuration value, in UTF-16 code units as in Java
/// (`ConfigurationControlManager.validateAlterConfig`).
const MAX_VALUE_LENGTH: usize = 32_767;

/// The keys and their new values. `None` deletes a value.
type Changes<'a> = &'a [(&'a str, Option<&'a str>)];

/// Decides whether Kafka would accept a change, and gives Kafka's error code and message if not.
pub struct ConfigValidator<'a> {
    image: &'a MetadataImage,
    setup: &'a ControllerSetup,
    /// Whether Kafka's bounds on times apply, which they do not if the times are scaled down.
    has_kafka_timing: bool,
    limits: ConfigLimits,
    /// The validating broker, whose own values override the cluster-wide ones.
    node: Option<BrokerId>,
}

impl<'a> ConfigValidator<'a> {
    /// Returns a validator with all of Kafka's limits.
    #[must_use]
    pub fn for_application(
        image: &'a MetadataImage,
        setup: &'a ControllerSetup,
        has_kafka_timing: bool,
    ) -> Self {
        let node = BrokerId::from_process(setup.me);
        Self { image, setup, has_kafka_timing, limits: ConfigLimits::Kafka, node }
    }

    pub(super) fn for_controller(context: &DecisionContext<'a>) -> Self {
        let validator =
            Self::for_application(context.image, context.setup, context.has_kafka_timing);
        let limits = if context.has_kafka_timing {
            ConfigLimits::ScaledSizes
        } else {
            ConfigLimits::ScaledSizesAndTimes
        };
        Self { limits, ..validator }
    }

    /// Validates the configuration of a new topic. A topic that exists or has an illegal name
    /// passes, because the controller reports those errors first.
    pub fn validate_new_topic(&self, topic: &NewTopic) -> Result<(), ConfigRejection> {
        if self.image.topic_by_name(&topic.name).is_some() || !is_legal_topic_name(&topic.name) {
            return Ok(());
        }
        // The last value of a key counts.
        let mut changes: Vec<(&str, Option<&str>)> = Vec::new();
        for (key, value) in &topic.config {
            changes.retain(|(earlier, _)| earlier != key);
            changes.push((key, Some(value)));
        }
        self.validate(&ConfigResource::Topic(topic.name.clone()), &changes)
    }

    /// Validates all changes to one resource, whether or not that resource exists.
    pub fn validate(
        &self,
        resource: &ConfigResource,
        changes: Changes<'_>,
    ) -> Result<(), ConfigRejection> {
        for (index, (key, _)) in changes.iter().enumerate() {
            if changes.iter().take(index).any(|(other, _)| other == key) {
                let message = "Error due to duplicate config keys";
                return Err(ConfigRejection::new(ErrorCode::InvalidRequest, message));
            }
        }
        let Some(level) = config_level(resource) else { return Ok(()) };
        let proposal = ConfigProposal {
            level,
            limits: self.limits,
            changes,
            before: &|key| self.value(resource, &[], key),
            after: &|key| self.value(resource, changes, key),
        };
        // A broker validates its own settings before it forwards them to the controller.
        if matches!(level, ConfigLevel::Broker | ConfigLevel::Cluster) {
            proposal.validate().and_then(|()| self.validate_records(level, changes))
        } else {
            self.validate_records(level, changes).and_then(|()| proposal.validate())
        }
    }

    /// Like [`Self::validate`], on the controller. In Kafka, only the forwarding broker validates a
    /// cluster-wide change, so the change is valid if any broker would accept it.
    pub(super) fn validate_forwarded(
        &self,
        resource: &ConfigResource,
        changes: Changes<'_>,
    ) -> Result<(), ConfigRejection> {
        let result = self.validate(resource, changes);
        let accepts = |node| Self { node: Some(node), ..*self }.validate(resource, changes).is_ok();
        if result.is_err()
            && *resource == ConfigResource::Cluster
            && self.image.brokers().any(|(node, _)| accepts(node))
        {
            return Ok(());
        }
        result
    }

    /// Checks the limits of the metadata records (`ConfigurationControlManager`).
    fn validate_records(
        &self,
        level: ConfigLevel,
        changes: Changes<'_>,
    ) -> Result<(), ConfigRejection> {
        // The controller computes the eligible leader replicas from the cluster-wide value, so that
        // value must exist and no broker may override it (KIP-966).
        let has_elr = self.image.variants(self.setup.variants).elr.is_on();
        for change in changes {
            let message = match (level, change) {
                (ConfigLevel::Broker, (MIN_ISR, _)) if has_elr => {
                    format!("Broker-level {MIN_ISR} cannot be altered while ELR is enabled.")
                }
                (ConfigLevel::Cluster, (MIN_ISR, None)) if has_elr => {
                    format!("Cluster-level {MIN_ISR} cannot be removed while ELR is enabled.")
                }
                (_, (_, Some(value))) if is_too_long(value) => format!(
                    "The configuration value cannot be added because it exceeds the maximum value \
                     size of {MAX_VALUE_LENGTH} bytes."
                ),
                _ => continue,
            };
            return Err(ConfigRejection::new(ErrorCode::InvalidConfig, message));
        }
        Ok(())
    }

    /// Returns the effective value of a key of `resource`, or of a broker key, after `changes`.
    fn value(&self, resource: &ConfigResource, changes: Changes<'_>, key: &str) -> Option<String> {
        let own = match changes.iter().find(|(changed, _)| *changed == key) {
            Some((_, value)) => value.map(str::to_owned),
            None => self.stored(resource, key),
        };
        let inherited = |key: &str| {
            self.stored(&ConfigResource::Cluster, key).or_else(|| self.static_value(key))
        };
        match resource {
            ConfigResource::Topic(_) => {
                own.or_else(|| self.image.topic_defaults(&self.setup.topic_defaults, None).get(key))
            }
            ConfigResource::Group(_) if !key.starts_with("group.") => {
                own.or_else(|| inherited(&format!("group.{key}")))
            }
            ConfigResource::Cluster => {
                let node = self.node.map(ConfigResource::Broker);
                let overridden = node.and_then(|node| self.stored(&node, key));
                overridden.or(own).or_else(|| self.static_value(key))
            }
            _ => own.or_else(|| inherited(key)),
        }
    }

    fn stored(&self, resource: &ConfigResource, key: &str) -> Option<String> {
        let mut values = self.image.config_of(resource);
        values.find(|(stored, _)| *stored == key).map(|(_, value)| value.to_owned())
    }

    /// Returns the value of a broker key in the configuration file, or `None` for Kafka's default.
    fn static_value(&self, key: &str) -> Option<String> {
        let ControllerSetup { config, topic_defaults, .. } = self.setup;
        match Owner::Broker.lookup(key) {
            _ if key == "log.retention.ms" && topic_defaults.retention_ms == Duration::MAX => {
                Some("-1".to_owned())
            }
            // Scaled times would conflict with the values that are valid on a real cluster.
            _ if key.starts_with("group.consumer.") && !self.has_kafka_timing => None,
            Lookup::TopicDefault(synonym) => topic_defaults.get(synonym.topic),
            _ => config.get(key),
        }
    }
}

/// Returns the kind of a resource, or `None` for a quota.
#[must_use]
pub fn config_level(resource: &ConfigResource) -> Option<ConfigLevel> {
    match resource {
        ConfigResource::Topic(_) => Some(ConfigLevel::Topic),
        ConfigResource::Broker(_) => Some(ConfigLevel::Broker),
        ConfigResource::Cluster => Some(ConfigLevel::Cluster),
        ConfigResource::Group(_) => Some(ConfigLevel::Group),
        ConfigResource::Quota(_) => None,
    }
}

pub(super) fn stored_value(resource: &ConfigResource, key: &str, value: &str) -> String {
    config_level(resource).map_or_else(|| value.to_owned(), |level| level.usable_value(key, value))
}

pub(super) fn is_too_long(value: &str) -> bool {
    value.encode_utf16().count() > MAX_VALUE_LENGTH
}
