//! Applies dynamic changes to the broker configuration, the topic configurations and the protocol
//! variants.
//!
//! The controller writes each change to the metadata log, and the change takes effect on a broker
//! when that broker applies the record.
//!
//! Invariant: every replica uses the effective configuration, which combines the static
//! configuration with the dynamic overrides in the metadata image.
//!
//! Source: KIP-226, KIP-584; Kafka's `DynamicBrokerConfig`, `TopicConfigHandler`.
//!
//! Kafka differs: Kafka can change only some settings while a broker is running, whereas this
//! broker applies every configuration change that the controller has accepted. However, the
//! `Observer` that fetches the metadata log keeps the timeouts that it started with.

use std::sync::Arc;

use super::{Broker, BrokerSetup};
use crate::controller::image::Change;
use crate::replica::ReplicaSetup;
use tribunal_model::ids::TopicId;
use tribunal_model::protocol::ConfigResource;

impl BrokerSetup {
    /// Returns the part of the broker configuration that the replicas need.
    pub(super) fn replica_setup(&self) -> ReplicaSetup {
        ReplicaSetup {
            me: self.me,
            lag_time_max: self.config.replica_lag_time_max,
            variants: self.variants,
            rules: self.rules,
        }
    }
}

impl Broker {
    /// Applies any changes to this broker's configuration. Call this method before applying the
    /// other metadata changes in the batch.
    pub(super) fn apply_config_changes(&mut self, changes: &[Change]) {
        let affects_this_broker = |change: &Change| match change {
            Change::FeatureChanged(_) | Change::ConfigChanged(ConfigResource::Cluster) => true,
            Change::ConfigChanged(ConfigResource::Broker(broker)) => *broker == self.core.setup.me,
            _ => false,
        };
        // Refresh the configuration first, so that role changes in the same batch use the new
        // values.
        if changes.iter().any(affects_this_broker) {
            self.refresh_setup();
        }
    }

    /// Applies a topic's configuration to all local replicas of the topic.
    pub(super) fn apply_topic_config(&mut self, topic: TopicId) {
        let Some(topic_image) = self.core.image.topic(topic) else { return };
        let config = topic_image.effective_config(&self.core.setup.topic_defaults);
        for (index, _) in self.core.image.partitions_of(topic) {
            if let Some(replica) =
                self.core.partitions.get_mut(tribunal_model::ids::TopicPartition::new(topic, index))
            {
                replica.set_config(config.clone());
            }
        }
    }

    fn refresh_setup(&mut self) {
        let broker_id = self.core.file.me;
        let now = BrokerSetup {
            config: self.core.image.broker_config(broker_id, &self.core.file.config),
            topic_defaults: self
                .core
                .image
                .topic_defaults(&self.core.file.topic_defaults, Some(broker_id)),
            variants: self.core.image.variants(self.core.file.variants),
            ..BrokerSetup::clone(&self.core.file)
        };
        let before = std::mem::replace(&mut self.core.setup, Arc::new(now));
        let is_replica_setup_unchanged = before.variants == self.core.setup.variants
            && before.config.replica_lag_time_max == self.core.setup.config.replica_lag_time_max;
        // A broker may have thousands of replicas, so update them only if a relevant setting has
        // changed.
        if !is_replica_setup_unchanged {
            self.core.replica_setup = Arc::new(self.core.setup.replica_setup());
            for replica in self.core.partitions.iter_mut() {
                replica.set_setup(Arc::clone(&self.core.replica_setup));
            }
        }
        if before.topic_defaults != self.core.setup.topic_defaults {
            let topics: Vec<_> = self.core.image.topics().map(|topic| topic.id).collect();
            for topic in topics {
                self.apply_topic_config(topic);
            }
        }
    }
}
