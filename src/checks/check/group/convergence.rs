//! The conditions that consumer groups must meet to pass the `converges` check.
//!
//! Every group with a live consumer must be Stable, and every consumer that is polling must be a member. Each partition of the
//! subscribed topics must be owned by exactly one consumer that is aware of its assignment.

use tribunal_model::sorted::SortedSet;

use super::super::{LogPosition, ViolationKind};
use super::{ObservedGroup, ObservedGroups};
use crate::check::shared::quiet_period::ConvergenceFailure;
use tribunal_model::event::{GroupId, GroupState};
use tribunal_model::ids::{Offset, Step, TopicPartition};
use tribunal_trace::Names;

/// Returns a description of the first group that has a coordinator but has not converged, and the step of the latest decision about
/// that group. Only the owners of `partitions` are examined.
pub(in super::super) fn first_unconverged(
    groups: &ObservedGroups,
    has_coordinator: impl Fn(&GroupId) -> bool,
    partitions: &SortedSet<TopicPartition>,
    names: &Names,
) -> Option<(ConvergenceFailure, Step)> {
    groups.all().filter(|(id, _)| has_coordinator(id)).find_map(|(id, group)| {
        let subscribed: SortedSet<&String> = groups.consumers_of(id).flat_map(|(_, consumer)| consumer.topics.iter()).collect();
        // A group without live consumers is exempt, because its members remain until their sessions expire.
        if subscribed.is_empty() {
            return None;
        }
        let (kind, partition, description) = group_convergence_failure(groups, id, group, &subscribed, partitions, names)?;
        let location = partition.map(|partition| LogPosition::new(partition, Offset::ZERO));
        Some(((kind, location, format!("group {id} did not converge: {description}")), group.decided_at))
    })
}

fn group_convergence_failure(
    groups: &ObservedGroups,
    id: &GroupId,
    group: &ObservedGroup,
    subscribed: &SortedSet<&String>,
    partitions: &SortedSet<TopicPartition>,
    names: &Names,
) -> Option<(ViolationKind, Option<TopicPartition>, String)> {
    if group.state() != GroupState::Stable {
        return Some((
            ViolationKind("group-not-stable"),
            None,
            format!("it has live consumers, but its state is {:?}", group.state()),
        ));
    }
    if let Some(missing_member) = groups.missing_member(id) {
        return Some((
            ViolationKind("consumer-not-a-member"),
            None,
            format!("{} is running but is not a member", names.process(missing_member)),
        ));
    }
    let is_subscribed = |partition: &&TopicPartition| subscribed.contains(&names.topic(partition.topic).into_owned());
    partitions.iter().filter(is_subscribed).find_map(|partition| {
        let has_owner = groups.consumers_of(id).any(|(_, consumer)| consumer.owned.contains(partition));
        // Members identify topics by name, so a member that keeps reading a recreated topic owns the new partitions.
        let is_same = |owned: &TopicPartition| {
            let has_same_name = || names.topic(owned.topic) == names.topic(partition.topic);
            owned == partition || (!has_owner && owned.partition == partition.partition && has_same_name())
        };
        let owners = groups.consumers_of(id).filter(|(_, consumer)| consumer.owned.iter().any(is_same));
        let owners: Vec<String> = owners.map(|(process, _)| names.process(process).into_owned()).collect();
        let (kind, description) = match owners.as_slice() {
            [] => (ViolationKind("no-owner"), format!("no member owns {}", names.partition(*partition))),
            [_] => return None,
            many => (
                ViolationKind("several-owners"),
                format!("{} own {} at the same time", many.join(" and "), names.partition(*partition)),
            ),
        };
        Some((kind, Some(*partition), description))
    })
}
