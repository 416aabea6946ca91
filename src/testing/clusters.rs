//! Draws clusters, and whole scenarios.

use proptest::prelude::*;

use super::drawn::DrawnScenario;
use super::faults::{self, KINDS};
use super::loads;
use crate::scenario::Scenario;
use crate::time::Duration;

/// Long enough for a fault, the recovery from it, and a second one.
const DURATION: Duration = Duration::from_secs(8);
/// The newest release, which needs no key, is the simplest. Those before 4.0 are not among them, since they break promises by themselves:
/// a write that comes late can end in the next transaction (KIP-890).
const RELEASES: [&str; 3] = ["", "4.1", "4.0"];

#[derive(Clone, Debug)]
struct ClusterDraw {
    brokers: u16,
    has_quorum: bool,
    release: usize,
    /// Partitions, replicas, and whether `acks=all` needs two of them.
    topics: Vec<(u32, u16, bool)>,
}

fn draws() -> impl Strategy<Value = ClusterDraw> + use<> {
    let topics = prop::collection::vec((1..=3_u32, 1..=3_u16, any::<bool>()), 1..=2);
    let draw = (1..=5_u16, any::<bool>(), 0..RELEASES.len(), topics);
    draw.prop_map(|(brokers, has_quorum, release, topics)| ClusterDraw { brokers, has_quorum, release, topics })
}

impl ClusterDraw {
    fn build(&self) -> Scenario {
        let mut scenario = Scenario::builder("drawn").duration(DURATION).brokers(self.brokers);
        if self.has_quorum {
            scenario = scenario.controllers(3);
        }
        if self.brokers < 3 {
            // By default these topics have three replicas. With fewer brokers no group and no transaction would ever begin.
            for key in
                ["offsets.topic.replication.factor", "transaction.state.log.replication.factor", "transaction.state.log.min.isr"]
            {
                scenario = scenario.server_config(key, 1);
            }
        }
        if let Some(release) = RELEASES.get(self.release).filter(|release| !release.is_empty()) {
            scenario = scenario.kafka(release);
        }
        for ((partitions, replicas, needs_two), name) in self.topics.iter().zip(["orders", "payments"]) {
            let replicas = (*replicas).min(self.brokers);
            scenario = scenario.topic(name, |topic| {
                let topic = topic.partitions(*partitions).replication_factor(replicas);
                // With two replicas a single crash would refuse all writes.
                if *needs_two && replicas > 2 { topic.config("min.insync.replicas", 2) } else { topic }
            });
        }
        scenario.build().unwrap_or_else(|mistake| panic!("a drawn cluster is wrong: {mistake}"))
    }
}

/// Clusters of one to five brokers with one or two topics, which nobody uses yet: [`loads_for`](super::loads_for) adds clients. What
/// varies besides is the metadata quorum, partitions, replicas, `min.insync.replicas` and the release of Kafka.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::testing;
///
/// proptest!(testing::config(20), |(cluster in testing::clusters())| {
///     prop_assert!((1..=5).contains(&cluster.cluster.brokers) && !cluster.topics.is_empty());
/// });
/// ```
pub fn clusters() -> impl Strategy<Value = DrawnScenario> + use<> {
    draws().prop_map(|cluster| DrawnScenario::new(cluster.build()))
}

/// Whole scenarios: a cluster, its load and its faults. For a test of what holds everywhere, such as a check of your own.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::testing;
///
/// proptest!(testing::config(10), |(scenario in testing::scenarios())| {
///     testing::check_seeds(&scenario, 0..1)?;
/// });
/// ```
pub fn scenarios() -> impl Strategy<Value = DrawnScenario> + use<> {
    // The three parts are drawn on their own and put together at the end, so that proptest makes each small and keeps the others.
    (draws(), loads::draws(), faults::draws()).prop_map(|(cluster, load, faults)| {
        let loaded = loads::with_load(&cluster.build(), &load);
        faults::with_faults(&loaded, &KINDS, &faults)
    })
}
