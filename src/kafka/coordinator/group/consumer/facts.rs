//! Builds the events that describe changes to a consumer-protocol group. The coordinator emits
//! these events when it appends the corresponding records.

use std::sync::Arc;

use super::member::{CurrentAssignment, MemberMetadata};
use super::state::ConsumerGroup;
use crate::coordinator::assignor::Assignor;
use tribunal_model::event::{AssignmentFacts, GroupFact, MemberFacts, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::sorted::StableSort;

/// Builds the event for a member that has joined. If the member subscribes to a regular expression,
/// the event lists that expression along with the topic names.
pub(super) fn member_joined(
    group: &ConsumerGroup,
    member: &MemberId,
    metadata: &MemberMetadata,
) -> GroupFact {
    let topics = metadata.topics.iter().chain(&metadata.pattern).cloned().collect();
    let facts = MemberFacts {
        member: member.clone(),
        instance: metadata.instance.clone(),
        client: metadata.client.clone(),
        topics,
    };
    GroupFact::MemberJoined { group: group.id.clone(), member: Arc::new(facts) }
}

/// Builds the event for a new target assignment.
pub(super) fn assignment_decided(
    group: &ConsumerGroup,
    epoch: i32,
    assignor: Assignor,
    members: Vec<(MemberId, Vec<TopicPartition>)>,
) -> GroupFact {
    let facts = AssignmentFacts { epoch, assignor: assignor.name().to_owned(), members };
    GroupFact::AssignmentDecided { group: group.id.clone(), assignment: Arc::new(facts) }
}

/// Builds the event for a change to a member's epoch or to the partitions that it holds, including
/// partitions pending revocation. Returns `None` if nothing changed.
pub(super) fn member_reconciled(
    group: &ConsumerGroup,
    id: &MemberId,
    current: &CurrentAssignment,
) -> Option<GroupFact> {
    let sorted_partitions = |current: &CurrentAssignment| {
        let mut held: Vec<TopicPartition> = current.held().collect();
        held.stable_sort();
        held
    };
    let owned = sorted_partitions(current);
    let before = group.members.get(id).map(|member| &member.current);
    if before
        .is_some_and(|before| before.epoch == current.epoch && sorted_partitions(before) == owned)
    {
        return None;
    }
    let owned = Arc::new(owned);
    Some(GroupFact::MemberReconciled {
        group: group.id.clone(),
        member: id.clone(),
        epoch: current.epoch,
        owned,
    })
}
