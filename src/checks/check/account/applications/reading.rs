//! Tracks how far each consumer group has committed its partitions.
//!
//! Invariant: a group is checked only against the guarantees that its settings provide. If a group starts at the end of its
//! partitions (`auto.offset.reset=latest`), records before its first commit do not count as unread. If a group assigns partitions
//! manually (`assign`), it may skip any records.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_model::event::GroupId;
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};

#[derive(Debug, Default)]
pub(super) struct Reading {
    committed: BTreeMap<(GroupId, TopicPartition), Offset>,
    /// All partitions that were ever assigned to each group.
    assigned: BTreeMap<GroupId, BTreeSet<TopicPartition>>,
    /// The groups that each `client.id` has joined.
    groups_of: BTreeMap<String, BTreeSet<GroupId>>,
    /// The partitions that each client has fetched from.
    fetched: BTreeSet<(ProcessId, TopicPartition)>,
    /// The groups that skipped existing records when they started reading without a committed offset.
    live: BTreeSet<GroupId>,
}

impl Reading {
    pub(super) fn joined(&mut self, group: &GroupId, client: &str) {
        self.groups_of.entry(client.to_owned()).or_default().insert(group.clone());
    }

    pub(super) fn assigned(&mut self, group: &GroupId, partitions: impl Iterator<Item = TopicPartition>) {
        self.assigned.entry(group.clone()).or_default().extend(partitions);
    }

    /// Tracks a client's fetch from a partition. The `skips_records` closure returns whether the partition has records before the
    /// fetch offset.
    pub(super) fn fetched(
        &mut self,
        (client, name): (ProcessId, &str),
        partition: TopicPartition,
        skips_records: impl FnOnce() -> bool,
    ) {
        if !self.fetched.insert((client, partition)) {
            return;
        }
        let groups = self.groups_of.get(name).into_iter().flatten();
        let uncommitted = groups.filter(|group| !self.committed.contains_key(&((*group).clone(), partition)));
        let uncommitted: Vec<GroupId> = uncommitted.cloned().collect();
        if !uncommitted.is_empty() && skips_records() {
            self.live.extend(uncommitted);
        }
    }

    pub(super) fn committed(&mut self, group: &GroupId, partition: TopicPartition, offset: Offset) {
        self.committed.insert((group.clone(), partition), offset);
    }

    /// Returns the groups that have had an assignment, together with their partitions.
    pub(super) fn groups(&self) -> impl Iterator<Item = (&GroupId, &BTreeSet<TopicPartition>)> {
        self.assigned.iter()
    }

    /// Returns the offset from which a group still has to read a partition, or `None` if the group's starting offset is unknown.
    pub(super) fn from(&self, group: &GroupId, partition: TopicPartition) -> Option<Offset> {
        self.committed.get(&(group.clone(), partition)).copied().or_else(|| (!self.live.contains(group)).then_some(Offset::ZERO))
    }

    /// Returns the groups that can be only partially checked, and the reason for each.
    pub(super) fn unjudged(&self) -> BTreeMap<String, &'static str> {
        let live =
            self.live.iter().map(|group| (group, "records before its first commit, because it started at the end of the log"));
        let alone = self.committed.keys().filter(|(group, _)| !self.assigned.contains_key(group));
        let alone = alone.map(|(group, _)| {
            (group, "unread records, because it committed offsets without joining, as a consumer that uses assign does")
        });
        live.chain(alone).map(|(group, why)| (group.to_string(), why)).collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_model::ids::{PartitionIndex, TopicId};

    use super::*;

    const PARTITION: TopicPartition = TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };

    fn group() -> GroupId {
        GroupId::new("packers".to_owned())
    }

    #[test]
    fn a_live_reader_has_left_out_nothing_before_its_first_commit() {
        let group = group();
        let mut reading = Reading::default();
        reading.joined(&group, "screen");
        reading.assigned(&group, [PARTITION].into_iter());
        assert_eq!(reading.from(&group, PARTITION), Some(Offset(0)));
        reading.fetched((ProcessId::Client(1), "screen"), PARTITION, || true);
        assert_eq!(reading.from(&group, PARTITION), None);
        reading.committed(&group, PARTITION, Offset(7));
        assert_eq!(reading.from(&group, PARTITION), Some(Offset(7)));
        assert!(reading.unjudged().contains_key("packers"));
    }
}
