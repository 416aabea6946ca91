//! Tracks how far each consumer group has read and how long records waited before the group committed them.
//!
//! Invariant: a group is checked only against the guarantees that its settings provide. If a group starts at the end of its
//! partitions (`auto.offset.reset=latest`), records before its first commit do not count as unread. If a group assigns partitions
//! manually (`assign`), it may skip any records.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_model::event::GroupId;
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

#[derive(Debug, Default)]
pub(super) struct Reading {
    committed: BTreeMap<(GroupId, TopicPartition), Offset>,
    /// All partitions that were ever assigned to each group.
    assigned: BTreeMap<GroupId, BTreeSet<TopicPartition>>,
    /// The history of each partition's high watermark, as pairs of offset and time.
    ends: BTreeMap<TopicPartition, Vec<(Offset, Instant)>>,
    /// The time of each group's first assignment. For records that were written before the assignment, the wait is measured from
    /// the assignment.
    began: BTreeMap<GroupId, Instant>,
    longest: BTreeMap<GroupId, Duration>,
    /// The groups that each `client.id` has joined.
    groups_of: BTreeMap<String, BTreeSet<GroupId>>,
    /// The partitions that each client has fetched from.
    fetched: BTreeSet<(ProcessId, TopicPartition)>,
    /// The groups that skipped existing records when they started reading without a committed offset.
    live: BTreeSet<GroupId>,
}

impl Reading {
    pub(super) fn end_reached(&mut self, partition: TopicPartition, end: Offset, at: Instant) {
        let ends = self.ends.entry(partition).or_default();
        // A new leader's high watermark may start below the high watermark that the previous leader reported.
        if ends.last().is_none_or(|(last, _)| *last < end) {
            ends.push((end, at));
        }
    }

    pub(super) fn joined(&mut self, group: &GroupId, client: &str) {
        self.groups_of.entry(client.to_owned()).or_default().insert(group.clone());
    }

    pub(super) fn assigned(&mut self, group: &GroupId, partitions: impl Iterator<Item = TopicPartition>, at: Instant) {
        self.assigned.entry(group.clone()).or_default().extend(partitions);
        self.began.entry(group.clone()).or_insert(at);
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

    pub(super) fn committed_before(&self, group: &GroupId, partition: TopicPartition) -> Option<Offset> {
        self.committed.get(&(group.clone(), partition)).copied()
    }

    /// Tracks a group's offset commit. `oldest` is the offset of the oldest record that this commit covers for the first time.
    pub(super) fn committed(
        &mut self,
        group: &GroupId,
        partition: TopicPartition,
        offset: Offset,
        oldest: Option<Offset>,
        at: Instant,
    ) {
        let is_first = self.committed.insert((group.clone(), partition), offset).is_none();
        let Some(oldest) = oldest.filter(|_| !(is_first && self.live.contains(group))) else { return };
        if let Some(waited) = self.waited(group, partition, oldest, at) {
            let longest = self.longest.entry(group.clone()).or_default();
            *longest = (*longest).max(waited);
        }
    }

    /// Returns how long a record had been waiting for a group at time `at`, or `None` if the group has never had an assignment.
    pub(super) fn waited(&self, group: &GroupId, partition: TopicPartition, record: Offset, at: Instant) -> Option<Duration> {
        let began = self.began.get(group)?;
        let ends = self.ends.get(&partition).map_or(&[][..], Vec::as_slice);
        let stored = ends.get(ends.partition_point(|(end, _)| *end <= record)).map_or(at, |(_, stored)| *stored);
        Some(at.since(stored.max(*began)))
    }

    /// Returns, for each group, the longest time that a record waited for its offset to be committed. Groups without a commit are
    /// omitted.
    pub(super) fn longest(&self) -> impl Iterator<Item = (&GroupId, Duration)> {
        self.longest.iter().map(|(group, longest)| (group, *longest))
    }

    /// Returns the groups that have had an assignment, together with their partitions.
    pub(super) fn groups(&self) -> impl Iterator<Item = (&GroupId, &BTreeSet<TopicPartition>)> {
        self.assigned.iter()
    }

    /// Returns the offset from which a group still has to read a partition, or `None` if the group's starting offset is unknown.
    pub(super) fn from(&self, group: &GroupId, partition: TopicPartition) -> Option<Offset> {
        self.committed_before(group, partition).or_else(|| (!self.live.contains(group)).then_some(Offset::ZERO))
    }

    /// Returns the groups that can be only partially checked, and the reason for each.
    pub(super) fn unjudged(&self) -> BTreeMap<String, &'static str> {
        let live =
            self.live.iter().map(|group| (group, "records before its first commit, because it started at the end of the log"));
        let alone = self.committed.keys().filter(|(group, _)| !self.assigned.contains_key(group));
        let alone = alone.map(|(group, _)| (group, "unread records, because it assigned its partitions manually (assign)"));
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
    fn a_record_waits_from_its_place_in_the_log_until_its_commit() {
        let (group, at) = (group(), Instant);
        let mut reading = Reading::default();
        reading.end_reached(PARTITION, Offset(5), at(100));
        reading.assigned(&group, [PARTITION].into_iter(), at(300));
        reading.end_reached(PARTITION, Offset(9), at(400));
        reading.committed(&group, PARTITION, Offset(5), Some(Offset(0)), at(350));
        assert_eq!(reading.longest().next(), Some((&group, Duration(50))));
        reading.committed(&group, PARTITION, Offset(9), Some(Offset(5)), at(1_000));
        assert_eq!(reading.longest().next(), Some((&group, Duration(600))));
    }

    #[test]
    fn a_live_reader_has_left_out_nothing_before_its_first_commit() {
        let group = group();
        let mut reading = Reading::default();
        reading.end_reached(PARTITION, Offset(5), Instant(100));
        reading.joined(&group, "screen");
        reading.assigned(&group, [PARTITION].into_iter(), Instant(300));
        assert_eq!(reading.from(&group, PARTITION), Some(Offset(0)));
        reading.fetched((ProcessId::Client(1), "screen"), PARTITION, || true);
        assert_eq!(reading.from(&group, PARTITION), None);
        reading.committed(&group, PARTITION, Offset(7), Some(Offset(0)), Instant(900));
        assert_eq!((reading.from(&group, PARTITION), reading.longest().count()), (Some(Offset(7)), 0));
        assert!(reading.unjudged().contains_key("packers"));
    }
}
