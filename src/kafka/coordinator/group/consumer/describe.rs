//! Builds the group description for ConsumerGroupDescribe (API 69, KIP-848).

use super::Environment;
use super::member::Member;
use super::state::ConsumerGroup;
use crate::coordinator::assignor::Assignor;
use tribunal_model::event::GroupKind;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{DescribedGroup, DescribedMember, NamedPartition};
use tribunal_model::sorted::StableSort;

impl ConsumerGroup {
    /// Describes the group and its members. Partitions of deleted topics are omitted, because their
    /// topic names are no longer known.
    #[must_use]
    pub fn describe(&self, environment: Environment<'_>) -> DescribedGroup {
        let to_named = |partitions: &[TopicPartition]| -> Vec<NamedPartition> {
            partitions.iter().filter_map(|partition| environment.topics.named(*partition)).collect()
        };
        let current = |member: &Member| {
            let mut partitions = member.current.assigned.clone();
            // Source: `ConsumerGroupMember.asConsumerGroupDescribeMember`.
            partitions.extend(&member.current.revoking);
            partitions.stable_sort();
            to_named(&partitions)
        };
        let members = self.members.iter().map(|(id, member)| DescribedMember {
            member: id.clone(),
            instance: member.metadata.instance.clone(),
            client: member.metadata.client.clone(),
            epoch: member.current.epoch,
            topics: member
                .metadata
                .topics
                .iter()
                .chain(&member.metadata.pattern)
                .cloned()
                .collect(),
            subscription: None,
            assignment: current(member),
            target: to_named(self.target(id)),
        });
        DescribedGroup {
            kind: GroupKind::Consumer,
            state: self.state(),
            epoch: self.epoch(),
            assignor: self.assignor(environment).name().to_owned(),
            members: members.collect(),
        }
    }

    fn assignor(&self, environment: Environment<'_>) -> Assignor {
        Assignor::most_preferred(
            &environment.config.group_consumer_assignors,
            self.members.values().map(|member| member.metadata.assignor.as_deref()),
        )
    }
}
