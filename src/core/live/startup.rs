//! Runs a new cluster until it is ready for commands and external clients.

use super::Live;
use crate::event::{ControllerFact, Fact};
use crate::ids::BrokerSet;
use crate::scenario::Scenario;
use crate::time::{Duration, Instant};

/// The time at which a session begins even if a broker is still fenced or a topic is still missing.
const DEADLINE: Instant = Instant(30_000_000);

impl Live {
    /// Runs the cluster until all brokers are unfenced and have the scenario's topics in their
    /// metadata.
    pub(super) fn wait_for_startup(&mut self, scenario: &Scenario) {
        let mut up = BrokerSet::EMPTY;
        // Wait for all brokers, because a topic created earlier might not have enough brokers for
        // its replicas.
        self.run_until(DEADLINE, |event| {
            if let Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) = &event.fact {
                up = up.with(*broker);
            }
            up.len() == usize::from(scenario.cluster.initial_brokers())
        });
        // An external client that connected before the topics exist would create them with the
        // broker's defaults.
        let limit = Duration(DEADLINE.0.saturating_sub(self.now().0));
        let names = || scenario.topics.iter().map(|topic| &topic.name);
        self.wait_until(limit, |live| scenario.topics.is_empty() || live.world.has_topics(names()));
    }
}
