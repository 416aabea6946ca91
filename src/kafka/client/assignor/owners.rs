//! Determines who owned each partition before a rebalance, based on the partitions that the members
//! claim in their subscriptions.
//!
//! Source: KIP-792, under which the highest generation wins when claims conflict.

use std::collections::BTreeMap;

use super::AssignorMember;
use tribunal_model::protocol::NamedPartition;

/// Maps each partition to the index of the member that owns it.
pub(super) type Owners = BTreeMap<NamedPartition, usize>;

/// Returns the owner of each partition according to the claim with the highest generation. A
/// partition has no owner if two members claim it in the same generation.
pub(super) fn owners(members: &[AssignorMember]) -> Owners {
    let mut claims: BTreeMap<&NamedPartition, (i32, Option<usize>)> = BTreeMap::new();
    for (index, member) in members.iter().enumerate() {
        let generation = member.subscription.generation;
        for partition in &member.subscription.owned {
            let (newest, owner) = claims.entry(partition).or_insert((generation, Some(index)));
            // The member with the older generation missed the rebalance that reassigned the
            // partition.
            if generation > *newest {
                (*newest, *owner) = (generation, Some(index));
            } else if generation == *newest && *owner != Some(index) {
                // There is no way to tell which claim is correct, so the partition is treated as
                // unowned (`AbstractStickyAssignor`).
                *owner = None;
            }
        }
    }
    claims
        .into_iter()
        .filter_map(|(partition, (_, owner))| Some((partition.clone(), owner?)))
        .collect()
}
