//! Tracks how far each consumer group has committed its partitions.
//!
//! Invariant: a group is checked only against the guarantees that its settings provide. If a group
//! starts at the end of its partitions (`auto.offset.reset=latest`), records before its first
//! commit do not count as unread. If a group assigns partitions manually (`assign`), it may skip
//! any records.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_model::event::GroupId;
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};

#[derive(Debug, Default)]
pub(super) struct GroupProgress {
    committed: BTreeMap<(GroupId, TopicPartition), Offset>,
    /// All partitions that were ever assigned to each group.
    assigned: BTreeMap<GroupId, BTreeSet<TopicPartition>>,
    /// The groups that each `client.id` has joined.
    groups_by_client: BTreeMap<String, BTreeSet<GroupId>>,
    /// The `client.id` values with which each client has fetched from each partition.
    fetched: BTreeMap<(ProcessId, TopicPartition), BTreeSet<String>>,
    /// The groups that skipped existing records when they started reading without a committed
    /// offset.
    started_at_latest: BTreeSet<GroupId>,
}

impl GroupProgress {
    pub(super) fn on_join(&mut self, group: &GroupId, client: &str) {
        self.groups_by_client.entry(client.to_owned()).or_default().insert(group.clone());
    }

    pub(super) fn on_assignment(
        &mut self,
        group: &GroupId,
        partitions: impl Iterator<Item = TopicPartition>,
    ) {
        self.assigned.entry(group.clone()).or_default().extend(partitions);
    }

    /// Tracks a client's fetch from a partition. The `skips_records` closure returns whether the
    /// partition has records before the fetch offset.
    pub(super) fn on_fetch(
        &mut self,
        (client, name): (ProcessId, &str),
        partition: TopicPartition,
        skips_records: impl FnOnce() -> bool,
    ) {
        let names = self.fetched.entry((client, partition)).or_default();
        if names.contains(name) {
            return;
        }
        names.insert(name.to_owned());
        let groups = self.groups_by_client.get(name).into_iter().flatten();
        let uncommitted =
            groups.filter(|group| !self.committed.contains_key(&((*group).clone(), partition)));
        let uncommitted: Vec<GroupId> = uncommitted.cloned().collect();
        if !uncommitted.is_empty() && skips_records() {
            self.started_at_latest.extend(uncommitted);
        }
    }

    pub(super) fn on_commit(&mut self, group: &GroupId, partition: TopicPartition, offset: Offset) {
        self.committed.insert((group.clone(), partition), offset);
    }

    /// Returns the groups that have had an assignment, together with their partitions.
    pub(super) fn groups(&self) -> impl Iterator<Item = (&GroupId, &BTreeSet<TopicPartition>)> {
        self.assigned.iter()
    }

    /// Returns the offset from which a group still has to read a partition, or `None` if the
    /// group's starting offset is unknown.
    pub(super) fn first_unread_offset(
        &self,
        group: &GroupId,
        partition: TopicPartition,
    ) -> Option<Offset> {
        self.committed
            .get(&(group.clone(), partition))
            .copied()
            .or_else(|| (!self.started_at_latest.contains(group)).then_some(Offset::ZERO))
    }

    /// Returns the groups that can be only partially checked, and the reason for each.
    pub(super) fn partially_checked_groups(&self) -> BTreeMap<String, &'static str> {
        let started_at_latest = self.started_at_latest.iter().map(|group| {
            (group, "records before its first commit, because it started at the end of the log")
        });
        let unassigned =
            self.committed.keys().filter(|(group, _)| !self.assigned.contains_key(group));
        let unassigned = unassigned.map(|(group, _)| {
            (
                group,
                "unread records, because it committed offsets without joining, as a consumer that \
                 uses assign does",
            )
        });
        started_at_latest
            .chain(unassigned)
            .map(|(group, reason)| (group.to_string(), reason))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_model::ids::{PartitionIndex, TopicId};

    use super::*;

    const PARTITION: TopicPartition =
        TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };

    fn group() -> GroupId {
        GroupId::new("packers".to_owned())
    }

    #[test]
    fn reset_to_latest_has_no_unread_records_before_first_commit() {
        let group = group();
        let mut progress = GroupProgress::default();
        progress.on_join(&group, "screen");
        progress.on_assignment(&group, [PARTITION].into_iter());
        assert_eq!(progress.first_unread_offset(&group, PARTITION), Some(Offset(0)));
        progress.on_fetch((ProcessId::Client(1), "screen"), PARTITION, || true);
        assert_eq!(progress.first_unread_offset(&group, PARTITION), None);
        progress.on_commit(&group, PARTITION, Offset(7));
        assert_eq!(progress.first_unread_offset(&group, PARTITION), Some(Offset(7)));
        assert!(progress.partially_checked_groups().contains_key("packers"));
    }
}
