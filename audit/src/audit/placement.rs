//! Places replicas across racks, and selects the partitions that represent a large topic.

use std::cmp::Reverse;
use tribunal_core::sorted::{SortedMap, SortedSet};

/// Returns the largest number of a partition's replicas that share a rack.
pub(crate) fn max_replicas_per_rack<'r, B>(
    replicas: &[B],
    rack_of: impl Fn(&B) -> Option<&'r str>,
) -> usize {
    let mut counts: SortedMap<&str, usize> = SortedMap::new();
    replicas.iter().filter_map(rack_of).for_each(|rack| *counts.entry(rack).or_default() += 1);
    counts.into_values().max().unwrap_or(1)
}

/// Selects `count` partitions. The partitions that a rack failure would hit hardest come first, and
/// their leaders differ if possible.
pub(crate) fn riskiest_partitions<'r, B: Clone + Ord>(
    assignment: &[Vec<B>],
    count: usize,
    rack_of: impl Fn(&B) -> Option<&'r str>,
) -> Vec<Vec<B>> {
    let mut leader_counts: SortedMap<Option<&B>, usize> = SortedMap::new();
    let rank = |(index, replicas): (usize, &'_ Vec<B>)| {
        let earlier = leader_counts
            .entry(assignment.get(index).and_then(|replicas| replicas.first()))
            .or_default();
        *earlier += 1;
        (Reverse(max_replicas_per_rack(replicas, &rack_of)), *earlier, index)
    };
    let ranked: SortedSet<_> = assignment.iter().enumerate().map(rank).collect();
    let chosen: SortedSet<usize> =
        ranked.into_iter().take(count).map(|(.., index)| index).collect();
    chosen.into_iter().filter_map(|index| assignment.get(index).cloned()).collect()
}

/// Places the replicas of one partition as Kafka does: each further replica goes to the rack that
/// has the fewest so far. `first` selects the leader.
pub(super) fn spread_replicas<B: Copy + PartialEq>(
    brokers: &[(B, Option<&str>)],
    first: usize,
    factor: usize,
) -> Vec<B> {
    let mut chosen: Vec<(B, Option<&str>)> = Vec::new();
    for _ in 0..factor {
        let rotated = brokers.iter().cycle().skip(first % brokers.len().max(1)).take(brokers.len());
        let free = rotated.filter(|(broker, _)| chosen.iter().all(|(other, _)| other != broker));
        let next = free
            .min_by_key(|(_, rack)| chosen.iter().filter(|(_, other)| other == rack).count())
            .copied();
        chosen.extend(next);
    }
    chosen.into_iter().map(|(broker, _)| broker).collect()
}
