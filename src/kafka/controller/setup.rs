//! The configuration of a controller, which is derived from the scenario.

use tribunal_model::config::{BrokerConfig, TopicConfig, Variants};
use tribunal_model::ids::ProcessId;

/// The configuration of a controller.
#[derive(Clone, Debug, PartialEq)]
pub struct ControllerSetup {
    /// The controller's process ID.
    pub me: ProcessId,
    /// The initial voters of the quorum. If the list does not include `me`, the controller starts
    /// as an observer.
    pub voters: Vec<ProcessId>,
    /// The controller's server configuration.
    pub config: BrokerConfig,
    /// The configuration of a topic that has no overrides.
    pub topic_defaults: TopicConfig,
    /// Selects between current and historical versions of Kafka's behavior. These settings
    /// determine how the metadata quorum behaves and which feature levels a new cluster starts
    /// with.
    pub variants: Variants,
}
