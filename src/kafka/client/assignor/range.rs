//! The range assignor, which divides each topic's partitions into one contiguous range per
//! subscriber. If the partitions do not divide evenly, the first few members each get one extra
//! partition.
//!
//! Invariant: for each topic, the partition counts of any two subscribers differ by at most one.
//! Topics with the same subscribers and partition count are divided identically, so records with
//! the same key go to the same member.
//!
//! Source: Kafka's `RangeAssignor`.

use std::collections::{BTreeMap, BTreeSet};

use super::{Assignment, AssignorMember};
use tribunal_model::ids::PartitionIndex;
use tribunal_model::protocol::NamedPartition;

pub(super) fn assign(members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Assignment {
    let mut sorted: Vec<&AssignorMember> = members.iter().collect();
    // Use the same member order for every topic, so that topics with the same subscribers are
    // co-partitioned.
    sorted.sort_by_cached_key(|member| member.sort_key());
    // Collect the subscribers of each topic as indices into `sorted`.
    let mut subscribers: BTreeMap<&String, Vec<usize>> =
        topics.keys().map(|topic| (topic, Vec::new())).collect();
    for (index, member) in sorted.iter().enumerate() {
        for topic in member.subscription.topics.iter().collect::<BTreeSet<_>>() {
            subscribers.entry(topic).or_default().push(index);
        }
    }
    let mut assigned = vec![Vec::new(); sorted.len()];
    for (topic, partitions) in topics {
        let subscribers = subscribers.remove(topic).unwrap_or_default();
        let Some(count) = u32::try_from(subscribers.len()).ok().filter(|count| *count > 0) else {
            continue;
        };
        // Each topic is divided independently, so the members that sort first may get an extra
        // partition from every topic.
        let (per_member, remainder) = (partitions / count, partitions % count);
        let mut next = 0;
        for (index, number) in subscribers.into_iter().zip(0_u32..) {
            let end = next + per_member + u32::from(number < remainder);
            let run = (next..end).map(|index| NamedPartition {
                topic: topic.clone(),
                partition: PartitionIndex(index),
            });
            assigned.get_mut(index).expect("the index refers to a member").extend(run);
            next = end;
        }
        assert_eq!(next, *partitions, "the ranges cover the topic");
    }
    sorted.into_iter().map(|member| member.member.clone()).zip(assigned).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use tribunal_model::protocol::Subscription;

    fn member(id: &str, instance: Option<&str>, topics: &[&str]) -> AssignorMember {
        let subscription = Subscription {
            topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
            ..Subscription::default()
        };
        let instance = instance.map(|name| Arc::new(name.to_owned()));
        AssignorMember { member: Arc::new(id.to_owned()), instance, subscription }
    }

    fn assignment(members: &[AssignorMember], topics: &[(&str, u32)]) -> Vec<String> {
        let topics = topics.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
        let text =
            |(member, partitions): (tribunal_model::event::MemberId, Vec<NamedPartition>)| {
                let names: Vec<String> = partitions.iter().map(ToString::to_string).collect();
                format!("{member}: {}", names.join(" "))
            };
        assign(members, &topics).into_iter().map(text).collect()
    }

    #[test]
    fn first_members_get_the_extra_partitions() {
        let members = [member("c0", None, &["t0", "t1"]), member("c1", None, &["t0", "t1"])];
        assert_eq!(
            assignment(&members, &[("t0", 3), ("t1", 3)]),
            ["c0: t0-0 t0-1 t1-0 t1-1", "c1: t0-2 t1-2"]
        );
    }

    #[test]
    fn assigns_only_to_subscribers_and_lists_all_members() {
        let members =
            [member("c0", None, &["t0"]), member("c1", None, &["t1"]), member("c2", None, &["t9"])];
        assert_eq!(
            assignment(&members, &[("t0", 2), ("t1", 1)]),
            ["c0: t0-0 t0-1", "c1: t1-0", "c2: "]
        );
    }

    #[test]
    fn static_members_are_ordered_by_instance_id() {
        let members = [
            member("z", Some("i1"), &["t0"]),
            member("a", Some("i2"), &["t0"]),
            member("b", None, &["t0"]),
        ];
        assert_eq!(assignment(&members, &[("t0", 5)]), ["a: t0-2 t0-3", "b: t0-4", "z: t0-0 t0-1"]);
    }
}
