//! The edits that remove brokers, and that move the faults to other brokers.

use crate::scenario::fault_kinds::rename_targets;
use crate::scenario::{Document, Scenario};

/// The number of brokers up to which every other broker is tried as the target of a fault.
const ROTATIONS_MAX: u32 = 6;

/// Returns the scenarios with fewer brokers, starting with the smallest. Every topic, including the
/// internal topics that the clients use, keeps its replication factor.
pub(in crate::trial::shrink) fn with_fewer_brokers(
    keys: &Document,
    scenario: &Scenario,
) -> Vec<Document> {
    let config = &scenario.cluster.config;
    let has_groups = !scenario.consumers.is_empty() || !scenario.services.is_empty();
    let internal = has_groups.then_some(config.offsets_topic_replication);
    let factors = scenario.topics.iter().map(|topic| u32::from(topic.replication_factor));
    let fewest = factors.chain(internal).max().unwrap_or(1).max(1);
    let mut candidates = Vec::new();
    for count in (fewest..u32::from(scenario.cluster.brokers)).take(2) {
        for mut smaller in with_rotated_brokers(keys, count) {
            smaller.edit_table("cluster", |cluster| cluster.set("brokers", count));
            candidates.push(smaller);
        }
    }
    candidates
}

/// Returns the scenario with its faults on the first `count` brokers, and then with each fault one
/// broker further, two brokers further and so on. Another seed places the replicas differently, and
/// these edits follow them.
pub(in crate::trial::shrink) fn with_rotated_brokers(keys: &Document, count: u32) -> Vec<Document> {
    let rotate = |distance: u32| {
        let mut rotated = keys.clone();
        rotated.edit_tables("faults", |fault| {
            rename_targets(fault, |target| {
                let number: u32 = target.strip_prefix('b')?.parse().ok()?;
                let position = number.checked_sub(1)?.checked_add(distance)?;
                Some(format!("b{}", position % count + 1))
            });
        });
        rotated
    };
    (0..count.min(ROTATIONS_MAX)).map(rotate).collect()
}
