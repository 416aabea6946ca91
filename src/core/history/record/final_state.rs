//! Adds information that no client reports: which records are hidden from consumers, which records
//! were legitimately removed, and what each partition contains at the end of the run.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::CheckId;
use crate::check::Guarantees;
use crate::event::{
    Acks, CleaningReason, ClientFact, ControllerFact, Event, Fact, LogFact, Names, is_internal,
};
use crate::ids::{Digest, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use crate::trace::View;
use crate::trace::view::{
    PartitionView, RecordView, ReplicaView, TransactionOutcome, TransactionRole,
};

use super::{Action, Function, HistoryPoint, HistoryRecorder, Key, Operation, Scalar};
use crate::event::{CrashKind, WorldFact};
use crate::files::DirectoryPath;
use crate::history::{AllowedAnomaly, merged};
use crate::ids::ProcessId;

/// The records of open and aborted transactions, based on the state of the logs at the end of the
/// run.
pub(super) struct HiddenRecords {
    records: BTreeSet<(TopicPartition, Offset, LeaderEpoch)>,
    /// The aborted records that the log cleaner has removed.
    cleaned: BTreeSet<(TopicPartition, Offset)>,
    /// The locations of all transaction markers. Two leaders may have written markers at the same
    /// offset, but `View` stores only one marker per offset.
    markers: BTreeSet<(TopicPartition, Offset, LeaderEpoch)>,
    partitions: BTreeMap<TopicId, u32>,
}

/// The anomalies that a lost record can cause.
const LOSS_ANOMALIES: &[&str] = &[
    "lost-write",
    "unseen",
    "inconsistent-offsets",
    "poll-skip",
    "nonmonotonic-poll",
    "int-poll-skip",
    "int-nonmonotonic-poll",
    "nonmonotonic-send",
];

/// The maximum number of records per poll in the final read, which matches Kafka's default
/// `max.poll.records`.
const POLL_RECORDS: usize = 500;

impl HiddenRecords {
    pub(super) fn from_events(events: &[Event], view: &View) -> Self {
        let mut hidden = Self {
            records: BTreeSet::new(),
            cleaned: BTreeSet::new(),
            markers: BTreeSet::new(),
            partitions: BTreeMap::new(),
        };
        for partition in view.partitions() {
            let Some(replica) = partition.live_leader().or_else(|| partition.leader()) else {
                continue;
            };
            let transactions = partition.transactions_of(replica);
            if transactions.is_empty() {
                continue;
            }
            let is_hidden = |role| {
                matches!(
                    role,
                    Some(TransactionRole::Record(
                        TransactionOutcome::Open | TransactionOutcome::Aborted
                    ))
                )
            };
            let records = replica
                .records(replica.start, replica.end)
                .filter(|record| is_hidden(transactions.role(record)));
            hidden
                .records
                .extend(records.map(|record| (partition.partition, record.offset, record.epoch)));
        }
        // A leader first appends a marker and then emits the event that identifies the completed
        // transaction.
        let mut appended = None;
        for event in events {
            match &event.fact {
                Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                    appended = Some((*partition, batch.base, batch.leader_epoch));
                }
                Fact::Log(LogFact::TransactionEnded { partition, marker, .. }) => {
                    hidden
                        .markers
                        .extend(appended.filter(|(at, base, _)| (at, base) == (partition, marker)));
                }
                Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                    let aborted = cleaned
                        .dropped
                        .iter()
                        .filter(|(_, reason)| *reason == CleaningReason::Aborted);
                    hidden.cleaned.extend(aborted.map(|(offset, _)| (cleaned.partition, *offset)));
                }
                Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                    hidden.partitions.insert(topic.id, topic.partitions);
                }
                Fact::Controller(ControllerFact::PartitionsAdded { topic, partitions }) => {
                    hidden.partitions.insert(*topic, *partitions);
                }
                _ => {}
            }
        }
        hidden
    }

    pub(super) fn contains(
        &self,
        partition: TopicPartition,
        offset: Offset,
        epoch: LeaderEpoch,
    ) -> bool {
        self.records.contains(&(partition, offset, epoch))
            || self.cleaned.contains(&(partition, offset))
    }

    /// Returns all partitions that the given topics have at any point in the run.
    pub(super) fn partitions_of(&self, topics: &[String], names: &Names) -> Vec<TopicPartition> {
        let matching = self
            .partitions
            .iter()
            .filter(|(topic, _)| topics.iter().any(|name| *name == names.topic(**topic)));
        matching
            .flat_map(|(topic, count)| {
                (0..*count).map(|index| TopicPartition::new(*topic, PartitionIndex(index)))
            })
            .collect()
    }
}

/// Returns the records that a `read_committed` consumer would receive from a replica, and the
/// replica's last stable offset.
fn readable(
    partition: &PartitionView,
    replica: &ReplicaView,
    hidden: &HiddenRecords,
) -> (Vec<(Offset, Digest)>, Offset) {
    let transactions = partition.transactions_of(replica);
    let end = transactions.last_stable_offset(replica.high_watermark);
    let is_visible =
        |role| matches!(role, None | Some(TransactionRole::Record(TransactionOutcome::Committed)));
    let is_marker = |record: &RecordView<'_>| {
        hidden.markers.contains(&(partition.partition, record.offset, record.epoch))
    };
    let records = replica
        .records(replica.start, end)
        .filter(|record| is_visible(transactions.role(record)) && !is_marker(record));
    (records.map(|record| (record.offset, record.digest)).collect(), end)
}

impl HistoryRecorder<'_> {
    /// Returns the partitions of all non-internal topics that have not been deleted.
    fn data_partitions<'v>(&self, view: &'v View) -> Vec<&'v PartitionView> {
        let is_data = |partition: &&PartitionView| {
            partition.partition != TopicPartition::METADATA
                && !partition.is_deleted
                && !is_internal(&self.names.topic(partition.partition.topic))
        };
        view.partitions().filter(is_data).collect()
    }

    /// Adds a final read to the history. If a partition has a leader, the final read consumes the
    /// partition from the beginning.
    pub(super) fn add_final_read(&mut self, view: &View, end: HistoryPoint) {
        let mut polls = Vec::new();
        let mut keys = Vec::new();
        for partition in self.data_partitions(view) {
            let Some(replica) = partition.live_leader().filter(|replica| replica.leads()) else {
                continue;
            };
            let key = self.key(partition.partition);
            keys.push(key);
            let (records, _) = readable(partition, replica, &self.hidden);
            for records in records.chunks(POLL_RECORDS) {
                let action = |(offset, digest): &(Offset, Digest)| {
                    let value =
                        Scalar::Number(self.values.read(partition.partition, *offset, *digest));
                    Action { is_read: true, key, value, offset: Some(offset.0) }
                };
                polls.push(records.iter().map(action).collect::<Vec<_>>());
            }
        }
        if keys.is_empty() {
            return;
        }
        let process = self.new_process();
        self.history.texts.push("final-read".to_owned());
        let client = Some(u32::try_from(self.history.texts.len() - 1).unwrap_or(u32::MAX));
        let mut at = end.next();
        let mut add = |operation: Operation| {
            self.history.operations.push(Operation {
                client,
                invoked: at,
                completed: at.next(),
                ..operation
            });
            at = at.next().next();
        };
        let empty = || Operation::empty(process, end, end);
        add(Operation { function: Function::Assign, keys, starts_anew: true, ..empty() });
        for actions in polls {
            add(Operation { function: Function::Poll, actions, ..empty() });
        }
    }

    /// Annotates the history with the records removed by retention, compaction and topic deletion.
    pub(super) fn annotate_removals(&mut self, events: &[Event]) {
        let mut removed: BTreeMap<Key, Vec<(u64, u64)>> = BTreeMap::new();
        for event in events {
            match &event.fact {
                Fact::Log(LogFact::LogStartAdvanced { partition, old, new }) => {
                    if let Some(key) = self.keys.get(partition) {
                        removed.entry(*key).or_default().push((old.0, new.0));
                    }
                }
                Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                    if let Some(key) = self.keys.get(&cleaned.partition) {
                        let dropped =
                            cleaned.dropped.iter().map(|(offset, _)| (offset.0, offset.0 + 1));
                        removed.entry(*key).or_default().extend(dropped);
                    }
                }
                Fact::Controller(ControllerFact::TopicDeleted { topic }) => {
                    let keys = self.keys.iter().filter(|(partition, _)| partition.topic == *topic);
                    // Plain EDN integers are signed 64-bit values.
                    keys.for_each(|(_, key)| {
                        removed.entry(*key).or_default().push((0, i64::MAX.unsigned_abs()));
                    });
                }
                _ => {}
            }
        }
        removed.values_mut().for_each(merged);
        self.history.removed = Some(removed);
    }

    /// Annotates the history with the anomalies that the run's configuration does not rule out.
    pub(super) fn annotate_allowed_anomalies(&mut self, events: &[Event], view: &View) {
        let Guarantees {
            unclean_leader_election,
            copies_unbounded,
            named: matching,
            idempotent,
            in_order,
            ..
        } = self.guarantees;
        let mut add = |anomalies: &[&str], reason: &str, keys: Option<Vec<Key>>| {
            let all = anomalies.iter().map(|anomaly| (*anomaly).to_owned());
            let allowed = all.map(|anomaly| AllowedAnomaly {
                anomaly,
                why: reason.to_owned(),
                keys: keys.clone(),
            });
            self.history.unpromised.extend(allowed);
        };
        // If the scenario explicitly expects a check to pass, treat the checked property as
        // guaranteed.
        let expects =
            |checks: &[CheckId]| checks.iter().any(|check| matching.contains(check.name()));
        let is_loss_expected =
            expects(&[CheckId::AcksAllDurable, CheckId::CommittedKept, CheckId::AnyAckDurable]);
        let unclean = events.iter().filter(|_| *unclean_leader_election).filter_map(|event| {
            match event.fact {
                Fact::Controller(ControllerFact::LeaderElected {
                    partition, clean: false, ..
                }) => Some(partition),
                _ => None,
            }
        });
        let lossy = [
            (
                "unclean.leader.election.enable=true: committed records may be lost",
                unclean.collect(),
            ),
            (
                "disk faults destroy min.insync.replicas or more replicas at the same time",
                damaged_partitions(events)
                    .into_iter()
                    .filter(|_| *copies_unbounded)
                    .collect::<BTreeSet<_>>(),
            ),
        ];
        for (reason, partitions) in lossy {
            let keys: Vec<Key> = partitions
                .iter()
                .filter_map(|partition| self.keys.get(partition).copied())
                .collect();
            if !keys.is_empty() && !is_loss_expected {
                add(LOSS_ANOMALIES, reason, Some(keys));
            }
        }
        let acks_one_keys = self
            .acks
            .iter()
            .filter(|(_, acks)| acks.contains(&Acks::Leader) && !acks.contains(&Acks::All));
        let acks_one_keys: Vec<Key> =
            acks_one_keys.filter_map(|(partition, _)| self.keys.get(partition).copied()).collect();
        if !acks_one_keys.is_empty() && !is_loss_expected {
            add(
                LOSS_ANOMALIES,
                "acks=1: a record that has not been replicated may be lost",
                Some(acks_one_keys),
            );
        }
        let (mut duplicated, mut unordered) = (BTreeSet::new(), BTreeSet::new());
        for event in events {
            if let Fact::Client(ClientFact::SendInvoked { partition, .. }) = &event.fact
                && !idempotent.contains(&event.process)
            {
                let key = self.keys.get(partition);
                duplicated.extend(key);
                unordered.extend(key.filter(|_| !in_order.contains(&event.process)));
            }
        }
        if !duplicated.is_empty() && !expects(&[CheckId::NoDuplicates]) {
            let reason = "enable.idempotence=false: a retry may create a duplicate";
            add(&["duplicate"], reason, Some(duplicated.into_iter().collect()));
        }
        if !unordered.is_empty() && !expects(&[CheckId::OffsetOrder]) {
            let reason = "enable.idempotence=false with multiple in-flight requests: records may \
                          be reordered";
            add(
                &["nonmonotonic-send", "int-nonmonotonic-send"],
                reason,
                Some(unordered.into_iter().collect()),
            );
        }
        let (mut without_leader, mut unstable) = (Vec::new(), Vec::new());
        for partition in view.partitions() {
            let Some(key) = self.keys.get(&partition.partition) else { continue };
            match partition.live_leader().filter(|replica| replica.leads()) {
                None => without_leader.push(*key),
                Some(leader) if readable(partition, leader, &self.hidden).1 < leader.end => {
                    unstable.push(*key);
                }
                Some(_) => {}
            }
        }
        if !without_leader.is_empty() {
            add(
                &["unseen"],
                "the partition cannot be read at the end of the run because it has no leader",
                Some(without_leader),
            );
        }
        if !unstable.is_empty() {
            add(
                &["unseen"],
                "the last records are still uncommitted at the end of the run",
                Some(unstable),
            );
        }
    }
}

/// Returns the partitions that had a replica on a disk that failed.
fn damaged_partitions(events: &[Event]) -> BTreeSet<TopicPartition> {
    let (mut replicas, mut damaged) = (BTreeSet::new(), BTreeSet::new());
    for event in events {
        match &event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                replicas.extend(
                    now.replicas.iter().map(|broker| (ProcessId::Broker(*broker), *partition)),
                );
            }
            Fact::World(WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. }) => {
                damaged.extend(
                    replicas
                        .iter()
                        .filter(|(broker, _)| *broker == event.process)
                        .map(|(_, partition)| *partition),
                );
            }
            Fact::World(
                WorldFact::DiskLost { file, .. }
                | WorldFact::DiskCorrupted { file, .. }
                | WorldFact::DiskFaulted { file, .. },
            ) => {
                if let DirectoryPath::Log(_, partition) = file.folder {
                    damaged.insert(partition);
                }
            }
            _ => {}
        }
    }
    damaged
}
