//! Assigns node IDs as the operator does: a node keeps its ID, and a new node gets a requested ID
//! or the lowest free ID.

use std::collections::BTreeSet;

use super::pools::Pool;
use crate::import::notes::Notes;

/// The maximum number of IDs that are read from a pool's status and from each annotation.
const LISTED_MAX: usize = 1_000;

/// Returns the IDs of each pool's nodes.
pub(super) fn assign(pools: &[Pool<'_>], notes: &mut Notes) -> Vec<BTreeSet<u32>> {
    let mut assigned: Vec<BTreeSet<u32>> = pools.iter().map(current_ids).collect();
    let mut taken: BTreeSet<u32> = assigned.iter().flatten().copied().collect();
    let has_several_pools = pools.iter().filter(|pool| !pool.is_zookeeper).count() > 1;
    for (pool, ids) in pools.iter().zip(&mut assigned) {
        let mut removals =
            requested_ids(pool, "strimzi.io/remove-node-ids").unwrap_or_default().into_iter();
        while ids.len() > pool.replicas {
            match removals.next() {
                Some(id) => _ = ids.remove(&id),
                None => _ = ids.pop_last(),
            }
        }
        let requested = requested_ids(pool, "strimzi.io/next-node-ids").unwrap_or_default();
        let missing = pool.replicas - ids.len();
        if has_several_pools && !pool.is_zookeeper && missing > requested.len() {
            notes.assume(
                "The node IDs are assigned from 0, in the alphabetical order of the Strimzi pools.",
            );
        }
        let candidates = requested.into_iter().chain(0..);
        ids.extend(candidates.filter(|id| taken.insert(*id)).take(missing));
    }
    assigned
}

fn current_ids(pool: &Pool<'_>) -> BTreeSet<u32> {
    let listed = pool.resource.list("status/nodeIds");
    listed.iter().filter_map(|id| id.node.text()?.parse().ok()).take(LISTED_MAX).collect()
}

/// Parses an annotation such as `[3, 10-19, 29-20]`. The operator ignores an invalid annotation.
fn requested_ids(pool: &Pool<'_>, annotation: &str) -> Option<Vec<u32>> {
    let value = pool.resource.annotation(annotation)?.value;
    let mut ids = Vec::new();
    for range in value.strip_prefix('[')?.strip_suffix(']')?.split(',').map(str::trim) {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let (first, last): (u32, u32) = (first.parse().ok()?, last.parse().ok()?);
        let room = LISTED_MAX - ids.len();
        if first <= last {
            ids.extend((first..=last).take(room));
        } else {
            ids.extend((last..=first).rev().take(room));
        }
    }
    Some(ids)
}
