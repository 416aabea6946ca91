//! The edits that remove brokers, and that move the faults to other brokers.

use super::rename_targets;
use crate::scenario::{Scenario, ScenarioFile};

/// The number of brokers up to which every other broker is tried as the target of a fault.
const ROTATIONS_MAX: u32 = 6;

/// Returns the scenarios with fewer brokers, starting with the smallest. Every topic, including the
/// internal topics that the clients use, keeps its replication factor.
pub(in crate::trial::shrink) fn with_fewer_brokers(
    keys: &ScenarioFile,
    scenario: &Scenario,
) -> Vec<ScenarioFile> {
    let config = &scenario.cluster.config;
    let has_groups = !scenario.consumers.is_empty() || !scenario.services.is_empty();
    let internal = has_groups.then_some(config.offsets_topic_replication);
    let factors = scenario.topics.iter().map(|topic| u32::from(topic.replication_factor));
    let fewest = factors.chain(internal).max().unwrap_or(1).max(1);
    let mut candidates = Vec::new();
    for count in (fewest..u32::from(scenario.cluster.brokers)).take(2) {
        for mut smaller in with_rotated_brokers(keys, count) {
            smaller.cluster.brokers = count.try_into().unwrap_or(u16::MAX);
            candidates.push(smaller);
        }
    }
    candidates
}

/// Returns the scenario with its faults on the first `count` brokers, and then with each fault one
/// broker further, two brokers further and so on. Another seed places the replicas differently, and
/// these edits follow them.
pub(in crate::trial::shrink) fn with_rotated_brokers(
    keys: &ScenarioFile,
    count: u32,
) -> Vec<ScenarioFile> {
    let rotate = |distance: u32| {
        let mut rotated = keys.clone();
        rename_targets(&mut rotated, |target| {
            let number: u32 = target.strip_prefix('b')?.parse().ok()?;
            let position = number.checked_sub(1)?.checked_add(distance)?;
            Some(format!("b{}", position % count + 1))
        });
        rotated
    };
    (0..count.min(ROTATIONS_MAX)).map(rotate).collect()
}
