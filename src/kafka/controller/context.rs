//! The inputs to every controller decision: the latest metadata and the controller's configuration.

use super::image::MetadataImage;
use super::setup::ControllerSetup;
use tribunal_model::config::{TopicConfig, Variants};

/// The state that a decision depends on, apart from the request itself.
#[derive(Clone, Copy)]
pub(super) struct DecisionContext<'a> {
    /// The latest metadata, including uncommitted changes.
    pub(super) image: &'a MetadataImage,
    pub(super) setup: &'a ControllerSetup,
}

impl DecisionContext<'_> {
    /// Returns the behavior variants in effect. Variants that are implemented as feature levels are
    /// read from the metadata, and all other variants are read from the controller's configuration.
    pub(super) fn variants(&self) -> Variants {
        self.image.variants(self.setup.variants)
    }

    /// Returns the configuration of a topic that has no overrides.
    pub(super) fn topic_defaults(&self) -> TopicConfig {
        self.image.topic_defaults(&self.setup.topic_defaults, None)
    }
}
