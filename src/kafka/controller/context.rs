//! The inputs to every controller decision: the latest metadata and the controller's configuration.

use super::image::MetadataImage;
use super::setup::ControllerSetup;
use tribunal_model::config::{TopicConfig, Variants};
use tribunal_model::ids::BrokerId;
use tribunal_model::internal::{Repair, Repairs};

/// The state that a decision depends on, apart from the request itself.
#[derive(Clone, Copy)]
pub(super) struct DecisionContext<'a> {
    /// The latest metadata, including uncommitted changes.
    pub(super) image: &'a MetadataImage,
    pub(super) setup: &'a ControllerSetup,
    pub(super) repairs: Repairs,
    /// Whether Kafka's bounds on times apply, which only the validation of settings needs.
    pub(super) has_kafka_timing: bool,
}

impl DecisionContext<'_> {
    pub(super) fn is_repaired(&self, repair: Repair) -> bool {
        self.repairs.contains(repair)
    }

    /// Returns the behavior variants in effect. Variants that are implemented as feature levels are
    /// read from the metadata, and all other variants are read from the controller's configuration.
    pub(super) fn variants(&self) -> Variants {
        self.image.variants(self.setup.variants)
    }

    /// Returns the configuration of a topic that has no overrides.
    pub(super) fn topic_defaults(&self) -> TopicConfig {
        self.image.topic_defaults(&self.setup.topic_defaults, None)
    }

    /// Returns the topic defaults for elections. A dynamic `unclean.leader.election.enable` on this
    /// controller's node overrides the cluster-wide value
    /// (`ConfigurationControlManager.getTopicConfig`).
    pub(super) fn election_defaults(&self) -> TopicConfig {
        let mut defaults = self.topic_defaults();
        let node = BrokerId::from_process(self.setup.me);
        defaults.unclean_leader_election =
            self.image.topic_defaults(&self.setup.topic_defaults, node).unclean_leader_election;
        defaults
    }

    /// Returns whether a node can have dynamic configuration. Kafka accepts controllers as well as
    /// registered brokers (`QuorumController.ConfigResourceExistenceChecker`).
    pub(super) fn is_configurable(&self, node: BrokerId) -> bool {
        let process = node.process();
        let is_controller = process == self.setup.me || self.setup.voters.contains(&process);
        self.image.broker(node).is_some() || is_controller
    }
}
