//! Tracks the members and committed offsets of consumer groups from their coordinators' events.

use serde::Serialize;
use tribunal_core::event::{
    GroupFact, GroupId, GroupKind, GroupState, MemberId, OFFSETS_TOPIC, offsets_partition,
};
use tribunal_core::ids::{BrokerId, Offset, ProcessId, TopicPartition};
use tribunal_core::live::Live;
use tribunal_core::sorted::SortedMap;

use super::{ClusterControl, ControlError, ControlErrorKind, suggestion};
use crate::application::Applications;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GroupDescription {
    pub id: String,
    /// Kafka's name of the group's state, such as `Stable`.
    pub state: &'static str,
    /// The coordinator's broker ID, or `None` if the group's partition of the offsets topic has no
    /// leader.
    pub coordinator: Option<u16>,
    pub members: Vec<GroupMember>,
    /// The partitions that the group has been assigned or has committed an offset for.
    pub offsets: Vec<GroupOffset>,
    /// The sum of the lags of all partitions.
    pub lag: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GroupMember {
    pub client_id: String,
    pub partitions: Vec<AssignedPartition>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AssignedPartition {
    pub topic: String,
    pub partition: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GroupOffset {
    pub topic: String,
    pub partition: u32,
    pub committed: Option<u64>,
    /// The number of committed records from the committed offset onward. Transaction markers do not
    /// count.
    pub lag: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Groups(SortedMap<GroupId, TrackedGroup>);

#[derive(Debug, Default)]
struct TrackedGroup {
    /// The protocol and the state, or `None` if the group has only committed offsets.
    status: Option<(GroupKind, GroupState)>,
    members: SortedMap<MemberId, TrackedMember>,
    /// The committed offset of each partition that the group has used.
    offsets: SortedMap<TopicPartition, Option<Offset>>,
}

#[derive(Debug, Default)]
struct TrackedMember {
    client_id: String,
    partitions: Vec<TopicPartition>,
}

impl Groups {
    /// Returns whether an event changes a committed offset. The Java client commits the same
    /// offsets again and again.
    pub fn is_new_offset(&self, fact: &GroupFact) -> bool {
        let GroupFact::OffsetCommitted { group, partition, offset, .. } = fact else {
            return false;
        };
        self.0.get(group).and_then(|group| *group.offsets.get(partition)?) != Some(*offset)
    }

    pub fn observe(&mut self, process: ProcessId, fact: &GroupFact, applications: &Applications) {
        let Some(id) = fact.group() else { return };
        // An isolated former coordinator expires the members that have moved to its successor.
        // Commits take effect only after replication, so they are valid on any broker.
        let is_commit = matches!(fact, GroupFact::OffsetCommitted { .. });
        if !is_commit && coordinator(id, applications).map(ProcessId::Broker) != Some(process) {
            return;
        }
        match fact {
            GroupFact::GroupDeleted { .. }
            | GroupFact::GroupStateChanged { state: GroupState::Dead, .. } => {
                self.0.remove(id);
            }
            GroupFact::CommitRefused { .. } | GroupFact::MemberFenced { .. } => {}
            _ => self.0.entry(id.clone()).or_default().observe(fact),
        }
    }
}

impl TrackedGroup {
    fn observe(&mut self, fact: &GroupFact) {
        match fact {
            GroupFact::GroupStateChanged { kind, state, .. } => self.status = Some((*kind, *state)),
            GroupFact::GroupLoaded { kind, state, members, .. } => {
                self.status = Some((*kind, *state));
                self.members.retain(|id, _| members.members.iter().any(|(loaded, _)| loaded == id));
                members
                    .members
                    .iter()
                    .for_each(|(member, partitions)| self.assign(member, partitions));
            }
            GroupFact::MemberJoined { member, .. } => {
                self.members.entry(member.member.clone()).or_default().client_id =
                    member.client.as_str().to_owned();
            }
            GroupFact::MemberLeft { member, .. } => drop(self.members.remove(member)),
            // With the consumer protocol, the assignment is only a target, which each member
            // reaches later.
            GroupFact::AssignmentDecided { assignment, .. }
                if matches!(self.status, Some((GroupKind::Classic, _))) =>
            {
                assignment
                    .members
                    .iter()
                    .for_each(|(member, partitions)| self.assign(member, partitions));
            }
            GroupFact::MemberReconciled { member, owned, .. } => self.assign(member, owned),
            GroupFact::OffsetCommitted { partition, offset, .. } => {
                self.offsets.insert(*partition, Some(*offset));
            }
            GroupFact::OffsetExpired { partition, .. }
            | GroupFact::OffsetDeleted { partition, .. } => {
                self.offsets.remove(partition);
            }
            _ => {}
        }
    }

    fn assign(&mut self, member: &MemberId, partitions: &[TopicPartition]) {
        self.members.entry(member.clone()).or_default().partitions = partitions.to_vec();
        for partition in partitions {
            self.offsets.entry(*partition).or_default();
        }
    }
}

/// Returns the leader of the group's partition in the offsets topic.
fn coordinator(group: &str, applications: &Applications) -> Option<BrokerId> {
    let state = applications.checks().state();
    let (topic, _) = state.names().topics().filter(|(_, name)| *name == OFFSETS_TOPIC).last()?;
    let count = applications.partitions().filter(|partition| partition.topic == topic).count();
    state
        .metadata(TopicPartition::new(topic, offsets_partition(group, u32::try_from(count).ok()?)))?
        .leader
}

impl ClusterControl {
    /// Returns the IDs of all consumer groups, in alphabetical order.
    #[must_use]
    pub fn groups(&self) -> Vec<String> {
        self.monitor.groups.borrow().0.keys().map(|id| id.as_str().to_owned()).collect()
    }

    /// Returns an error if the group does not exist.
    pub fn group(&self, live: &Live, id: &str) -> Result<GroupDescription, ControlError> {
        let (groups, observations) = (self.monitor.groups.borrow(), self.observations().borrow());
        let group = groups.0.get(&GroupId::new(id.to_owned())).ok_or_else(|| {
            ControlErrorKind::UnknownGroup.error(format!(
                "there is no consumer group `{id}`{}",
                suggestion(id, &self.groups())
            ))
        })?;
        let (applications, topic) = (&observations.applications, |it: &TopicPartition| {
            live.names().topic(it.topic).into_owned()
        });
        let offset = |partition: TopicPartition| {
            let committed = *group.offsets.get(&partition)?;
            let lag_range = committed.unwrap_or(Offset::ZERO)
                ..applications.checks().state().committed_end(partition);
            let (committed, lag) = (
                committed.map(|offset| offset.0),
                applications.readable_count(partition, lag_range),
            );
            Some(GroupOffset {
                topic: topic(&partition),
                partition: partition.partition.0,
                committed,
                lag,
            })
        };
        let offsets: Vec<GroupOffset> = applications.partitions().filter_map(offset).collect();
        let assigned = |partition: &TopicPartition| AssignedPartition {
            topic: topic(partition),
            partition: partition.partition.0,
        };
        let member = |it: &TrackedMember| GroupMember {
            client_id: it.client_id.clone(),
            partitions: it.partitions.iter().map(assigned).collect(),
        };
        Ok(GroupDescription {
            id: id.to_owned(),
            state: group.status.map_or(GroupState::Empty, |(_, state)| state).text(),
            coordinator: coordinator(id, applications).map(|broker| broker.0),
            members: group.members.values().map(member).collect(),
            lag: offsets.iter().map(|offset| offset.lag).sum(),
            offsets,
        })
    }
}
