//! The assignments and the committed offsets of each consumer group, as its coordinator sees them.
//!
//! A real consumer reports neither positions nor polls, so these events and its fetches are all that
//! shows its progress.

use std::sync::Arc;

use super::Logs;
use tribunal_model::event::{ApiKey, Event, GroupFact, GroupId, GroupState, NetworkFact};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

#[derive(Clone, Debug, Default)]
pub(super) struct GroupPartition {
    /// The time at which the partition was first assigned to the group.
    pub assigned_at: Option<Instant>,
    committed: Option<Offset>,
    /// Each offset that raised the committed offset after that assignment, with its step.
    pub commits: Vec<(Offset, Step)>,
    /// The committed offset when it expired or was deleted.
    pub expired: Option<Offset>,
    is_fetched: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The `client.id` of each member that has joined since the group was last empty.
    clients: SortedSet<Arc<String>>,
    /// Whether the group has had an assignment, which it lacks if its consumers use `assign`.
    pub has_assignment: bool,
    /// The time at which the group was first assigned a partition.
    pub started: Option<Instant>,
    /// Whether the group skipped existing records when it started without a committed offset.
    pub starts_at_end: bool,
    pub(super) partitions: SortedMap<TopicPartition, GroupPartition>,
}

impl Group {
    /// Returns the partitions that were ever assigned to the group.
    pub fn assigned(&self) -> impl Iterator<Item = TopicPartition> {
        let assigned = self.partitions.iter().filter(|(_, state)| state.assigned_at.is_some());
        assigned.map(|(partition, _)| *partition)
    }

    #[must_use]
    pub fn has_commits(&self) -> bool {
        self.partitions.values().any(|state| state.committed.is_some())
    }

    /// Returns the offset from which the group still has to read a partition, or `None` if its
    /// starting offset is unknown.
    #[must_use]
    pub fn first_unread(&self, partition: TopicPartition) -> Option<Offset> {
        let committed = self.partitions.get(&partition).and_then(|state| state.committed);
        committed.or((!self.starts_at_end).then_some(Offset::ZERO))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Groups {
    pub all: SortedMap<GroupId, Group>,
    /// The `client.id` values with which each application has connected.
    client_ids: SortedMap<ProcessId, SortedSet<String>>,
}

impl Groups {
    /// Notes a `client.id` of an application.
    pub fn register(&mut self, process: ProcessId, client_id: &str) {
        let known = self.client_ids.entry(process).or_default();
        if !known.contains(client_id) {
            known.insert(client_id.to_owned());
        }
    }

    /// Returns the groups in which a member has this `client.id`.
    pub(super) fn of_client(
        &self,
        client_id: &Arc<String>,
    ) -> impl Iterator<Item = (&GroupId, &Group)> {
        self.all.iter().filter(move |(_, group)| group.clients.contains(client_id))
    }

    pub(super) fn observe(&mut self, event: &Event, fact: &GroupFact) {
        match fact {
            GroupFact::MemberJoined { group, member } => {
                self.group_mut(group).clients.insert(Arc::clone(&member.client));
            }
            GroupFact::GroupStateChanged { group, state: GroupState::Empty, .. } => {
                self.group_mut(group).clients.clear();
            }
            GroupFact::AssignmentDecided { group, assignment } => {
                let group = self.group_mut(group);
                group.has_assignment = true;
                for partition in assignment.members.iter().flat_map(|(_, partitions)| partitions) {
                    group.started.get_or_insert(event.at);
                    let state = group.partitions.entry(*partition).or_default();
                    state.assigned_at.get_or_insert(event.at);
                }
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                let state = self.group_mut(group).partitions.entry(*partition).or_default();
                state.committed = Some(*offset);
                let is_higher = state.commits.last().is_none_or(|(last, _)| last < offset);
                if is_higher && state.assigned_at.is_some() {
                    state.commits.push((*offset, event.step));
                }
            }
            GroupFact::OffsetExpired { group, partition, .. }
            | GroupFact::OffsetDeleted { group, partition } => {
                if let Some(state) = self.group_mut(group).partitions.get_mut(partition) {
                    state.expired = state.expired.or(state.commits.last().map(|(last, _)| *last));
                }
            }
            _ => {}
        }
    }

    fn group_mut(&mut self, group: &GroupId) -> &mut Group {
        self.all.entry(group.clone()).or_default()
    }

    /// The event of a Fetch request names only one partition. The responses reveal the others.
    pub(super) fn observe_request(&mut self, client: ProcessId, fact: &NetworkFact, logs: &Logs) {
        if let NetworkFact::MessageSent { message, .. } = fact
            && message.api == ApiKey::Fetch
            && let Some((partition, offset)) = message.partition.zip(message.offset)
        {
            self.observe_fetch(client, partition, offset, logs);
        }
    }

    pub(super) fn observe_fetch(
        &mut self,
        client: ProcessId,
        partition: TopicPartition,
        offset: Offset,
        logs: &Logs,
    ) {
        let Some(client_ids) = self.client_ids.get(&client) else { return };
        for group in self.all.values_mut() {
            let is_member = group.clients.iter().any(|id| client_ids.contains(id.as_str()));
            let state = group.partitions.get_mut(&partition).filter(|_| is_member);
            if let Some(state) = state.filter(|state| !state.is_fetched) {
                state.is_fetched = true;
                let mut earlier = logs.committed(partition).readable_offsets(Offset::ZERO..offset);
                group.starts_at_end |= state.committed.is_none() && earlier.next().is_some();
            }
        }
    }
}
