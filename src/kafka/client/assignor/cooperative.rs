//! The cooperative sticky assignor, which reaches the sticky assignment in two rebalances. The
//! first rebalance leaves the partitions that must move unassigned, so their old owners revoke them
//! and rejoin. The second rebalance assigns those partitions to their new owners.
//!
//! Invariant: a partition that any member still claims is either assigned to its valid owner or
//! left unassigned.
//!
//! Source: Kafka's `CooperativeStickyAssignor.adjustAssignment`; KIP-429.

use std::collections::{BTreeMap, BTreeSet};

use super::owners::owners;
use super::{Assignment, AssignorMember, ReplicaRacks, sticky};
use tribunal_model::event::MemberId;
use tribunal_model::protocol::NamedPartition;

// ANCHOR: cooperative
/// Computes the sticky assignment and withholds the partitions that another member must revoke
/// first.
pub(super) fn assign(
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
    racks: Option<&ReplicaRacks>,
) -> Assignment {
    let mut assignment = sticky::assign(members, topics, racks);
    let owners = owners(members);
    let claimed: BTreeSet<&NamedPartition> =
        members.iter().flat_map(|member| &member.subscription.owned).collect();
    let current_owner = |partition: &NamedPartition| -> Option<&MemberId> {
        owners.get(partition).and_then(|index| members.get(*index)).map(|member| &member.member)
    };
    for (member, partitions) in &mut assignment {
        // Withhold the partitions that another member is still consuming. The next rebalance
        // assigns these partitions after their current owner has revoked them.
        partitions.retain(|partition| {
            !claimed.contains(partition) || current_owner(partition) == Some(member)
        });
    }
    assignment
}
// ANCHOR_END: cooperative
