//! Strategies that generate clusters and complete scenarios.

use super::whole_test::TestScope;
use proptest::prelude::*;

use super::faults::{self, KINDS};
use super::generated::GeneratedScenario;
use super::workloads;
use crate::scenario::{ChaosKind, Scenario};
use crate::time::Duration;

/// The duration of a generated scenario, which is long enough for a fault, the recovery and a
/// second fault.
const DURATION: Duration = Duration::from_secs(50);
/// The Kafka releases to generate, simplest first. The empty string selects the newest release,
/// which is the default. Releases before 4.0 are excluded because of a known flaw that violates
/// Kafka's guarantees. In those releases, a delayed write can end up in the next transaction
/// (KIP-890).
const RELEASES: [&str; 3] = ["", "4.1", "4.0"];

#[derive(Clone, Debug)]
struct ClusterParams {
    brokers: u16,
    has_quorum: bool,
    release: usize,
    /// Each topic's partition count and replication factor, and whether its `min.insync.replicas`
    /// is 2.
    topics: Vec<(u32, u16, bool)>,
}

fn params_strategy() -> impl Strategy<Value = ClusterParams> + use<> {
    let topics = prop::collection::vec((1..=3_u32, 1..=3_u16, any::<bool>()), 1..=2);
    let params = (1..=5_u16, any::<bool>(), 0..RELEASES.len(), topics);
    params.prop_map(|(brokers, has_quorum, release, topics)| ClusterParams {
        brokers,
        has_quorum,
        release,
        topics,
    })
}

impl ClusterParams {
    fn build(&self) -> Scenario {
        let mut scenario = Scenario::builder("generated").duration(DURATION).brokers(self.brokers);
        if self.has_quorum {
            scenario = scenario.controllers(3);
        }
        if self.brokers < 3 {
            // The internal topics have three replicas by default. With fewer brokers, no consumer
            // group or transaction could start.
            for key in [
                "offsets.topic.replication.factor",
                "transaction.state.log.replication.factor",
                "transaction.state.log.min.isr",
            ] {
                scenario = scenario.server_config(key, 1);
            }
        }
        if let Some(release) = RELEASES.get(self.release).filter(|release| !release.is_empty()) {
            scenario = scenario.kafka(release);
        }
        for ((partitions, replicas, has_min_isr_two), name) in
            self.topics.iter().zip(["orders", "payments"])
        {
            let replicas = (*replicas).min(self.brokers);
            scenario = scenario.topic(name, |topic| {
                let topic = topic.partitions(*partitions).replication_factor(replicas);
                // Require two in-sync replicas only if the topic has more than two replicas.
                // Otherwise, a single crash would cause all writes to be rejected.
                if *has_min_isr_two && replicas > 2 {
                    topic.config("min.insync.replicas", 2)
                } else {
                    topic
                }
            });
        }
        scenario.build().unwrap_or_else(|error| panic!("the generated cluster is invalid: {error}"))
    }
}

/// Generates clusters with one to five brokers, one or two topics and no clients. Use
/// [`loads_for`](super::loads_for) to add clients.
///
/// The metadata quorum, partition counts, replication factors, `min.insync.replicas` and Kafka
/// release also vary.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::testing;
///
/// proptest!(testing::config(20), |(cluster in testing::clusters())| {
///     prop_assert!((1..=5).contains(&cluster.cluster.brokers) && !cluster.topics.is_empty());
/// });
/// ```
pub fn clusters() -> impl Strategy<Value = GeneratedScenario> + use<> {
    let scope = TestScope::default();
    params_strategy().prop_map(move |cluster| {
        scope.enter();
        GeneratedScenario::new(cluster.build())
    })
}

/// Generates complete scenarios, each with a cluster, a workload and faults. Use this strategy to
/// test properties that should hold in any scenario, such as a custom check. Kafka survives every
/// generated scenario, so only clusters with `min.insync.replicas=2` lose power.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::testing;
///
/// proptest!(testing::config(10), |(scenario in testing::scenarios())| {
///     testing::check_seeds(&scenario, 0..1)?;
/// });
/// ```
pub fn scenarios() -> impl Strategy<Value = GeneratedScenario> + use<> {
    let scope = TestScope::default();
    // The cluster, workload and faults are generated independently, so that proptest can shrink one
    // of them without changing the others.
    (params_strategy(), workloads::params_strategy(), faults::params_strategy()).prop_map(
        move |(cluster, load, faults)| {
            scope.enter();
            let loaded = workloads::with_load(&cluster.build(), &load);
            let is_replicated = cluster.topics.iter().all(|(_, replicas, has_min_isr_two)| {
                *has_min_isr_two && (*replicas).min(cluster.brokers) > 2
            });
            let kinds: Vec<_> = KINDS
                .into_iter()
                .filter(|kind| is_replicated || *kind != ChaosKind::Power)
                .collect();
            faults::with_faults(&loaded, &kinds, &faults)
        },
    )
}

/// Another name for [`scenarios`].
pub fn current_scenarios() -> impl Strategy<Value = GeneratedScenario> + use<> {
    scenarios()
}
