//! The history of every partition's logs, and the crashes that affected them.
//!
//! An offset and a leader epoch identify a record (KIP-101), so the history stores ranges of offsets
//! for each replica.

use std::ops::Range;
use std::sync::Arc;

use super::replica::ReplicaHistory;
use super::{
    AcknowledgedRecord, Acknowledgment, CommittedLog, DuplicateRecord, EventTime, LossPeriod,
    PartitionHistory, Removal, RemovalKind, Sends, StoredRecord,
};
use tribunal_model::event::{
    Acks, BatchFacts, ClientFact, ControllerFact, CrashKind, Event, Fact, LogFact, ReplicaFact,
    TopicFacts, WorldFact,
};
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, ProcessId, Step, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Instant;

/// A crash in which a server may have lost data.
#[derive(Clone, Copy, Debug)]
pub struct Crash {
    pub server: ProcessId,
    pub kind: CrashKind,
    pub time: EventTime,
    pub restart: Option<EventTime>,
}

#[derive(Clone, Debug, Default)]
pub struct Logs {
    partitions: SortedMap<TopicPartition, PartitionHistory>,
    /// The only partition to follow. By default, the history covers all partitions except the metadata
    /// log.
    only: Option<TopicPartition>,
    topics: SortedMap<TopicId, Arc<TopicFacts>>,
    racks: SortedMap<ProcessId, Arc<String>>,
    crashes: Vec<Crash>,
    /// The time at which the controller last detected an unclean shutdown.
    unclean_shutdown: Option<Instant>,
    /// Whether the disks of the servers that are down count as intact. Only the restart decides
    /// whether a random fault keeps a disk, and a run without a tail can end before that.
    pub spares_disks: bool,
    /// The log of a partition that has had no event.
    empty: CommittedLog,
}

impl Logs {
    pub(super) fn only(partition: TopicPartition) -> Self {
        Self { only: Some(partition), ..Self::default() }
    }

    /// Applies an event of a server. Returns a partition that has lost committed records, with the
    /// new end of its committed log.
    pub(super) fn observe(
        &mut self,
        event: &Event,
        sends: &mut Sends,
    ) -> Option<(TopicPartition, Offset)> {
        let partition = match &event.fact {
            Fact::Log(
                LogFact::RecordsAppended { partition, .. }
                | LogFact::RecordsReplicated { partition, .. }
                | LogFact::LogTruncated { partition, .. }
                | LogFact::LogFlushed { partition, .. }
                | LogFact::LogStartAdvanced { partition, .. }
                | LogFact::LogCreated { partition }
                | LogFact::LogDeleted { partition }
                | LogFact::TransactionBegan { partition, .. }
                | LogFact::TransactionEnded { partition, .. }
                | LogFact::CleaningStarted { partition, .. }
                | LogFact::CleaningFinished { partition, .. }
                | LogFact::CleaningFailed { partition, .. }
                | LogFact::SwapRecovered { partition, .. }
                | LogFact::BatchRecognised { partition, .. },
            )
            | Fact::Replica(
                ReplicaFact::BecameLeader { partition, .. }
                | ReplicaFact::HighWatermarkAdvanced { partition, .. }
                | ReplicaFact::ProduceCommitted { partition, .. }
                | ReplicaFact::BecameFollower { partition, .. }
                | ReplicaFact::ReplicaOffline { partition, .. }
                | ReplicaFact::ReplicaResigned { partition, .. }
                | ReplicaFact::IsrProposed { partition, .. },
            )
            | Fact::Controller(
                ControllerFact::PartitionChanged { partition, .. }
                | ControllerFact::LeaderElected { partition, .. }
                | ControllerFact::AlterPartitionRefused { partition, .. },
            ) => *partition,
            Fact::Log(LogFact::LogRecovered { recovery }) => recovery.partition,
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => cleaned.partition,
            Fact::World(
                WorldFact::DiskLost { file, .. }
                | WorldFact::DiskFaulted { file, .. }
                | WorldFact::DiskCorrupted { file, .. },
            ) => match file.folder {
                DirectoryPath::Log(_, partition) => partition,
                _ => return None,
            },
            Fact::World(_) | Fact::Controller(_) => {
                self.observe_cluster(event);
                return None;
            }
            _ => return None,
        };
        if !self.covers(partition) {
            return None;
        }
        let history = self.partitions.entry(partition).or_default();
        // A leader can crash after a write but before the event of the append.
        let mut unreported = Vec::new();
        if let Fact::Log(LogFact::LogRecovered { recovery }) = &event.fact {
            let end = history.logs.get(&event.process).map_or(Offset::ZERO, |log| log.end);
            unreported.extend(recovery.batches.iter().rev().take_while(|batch| {
                batch.base >= end
                    && history.appends_at(batch.base).all(|(it, _)| it.epoch != batch.leader_epoch)
            }));
        }
        let truncated = history.observe(event, &self.crashes, self.unclean_shutdown);
        let mut store = |batch: &BatchFacts| {
            for record in &batch.records {
                let position = (record.offset, batch.leader_epoch);
                let is_stored = |offset, epoch| history.has(event.process, offset, epoch);
                if let Some(duplicate) =
                    sends.attribute(event, partition, (record, batch.leader_epoch), &is_stored)
                {
                    history.duplicate_records.insert(position, duplicate);
                } else if let Some(content) = sends.content_mut((partition, record.digest)) {
                    history.store(event, position, content);
                }
            }
        };
        match &event.fact {
            Fact::Log(LogFact::RecordsAppended { batch, .. }) => store(batch),
            _ => unreported.iter().rev().for_each(|batch| store(batch)),
        }
        truncated.map(|end| (partition, end))
    }

    pub(super) fn observe_client(&mut self, event: &Event, fact: &ClientFact) {
        if let Some((partition, ack)) = Acknowledgment::from_event(event)
            && self.covers(partition)
        {
            self.partitions.entry(partition).or_default().acknowledge(ack);
        } else if let ClientFact::PollReturned { poll } = fact
            && let Some(last) = poll.records.last()
            && let Some(history) = self.partitions.get_mut(&poll.partition)
        {
            history.commit_polled(last.offset, last.digest, event.at);
        }
    }

    fn covers(&self, partition: TopicPartition) -> bool {
        self.only.map_or(partition != TopicPartition::METADATA, |only| only == partition)
    }

    fn observe_cluster(&mut self, event: &Event) {
        let (server, time) = (event.process, EventTime::from(event));
        if matches!(&event.fact, Fact::World(fact) if fact.is_end_of_process()) {
            self.partitions.values_mut().for_each(|history| history.resign(server, event.at));
        }
        match &event.fact {
            Fact::Controller(ControllerFact::TopicDeleted { topic }) => {
                for (_, history) in self.partitions.iter_mut().filter(|(id, _)| id.topic == *topic)
                {
                    history.committed.deleted.get_or_insert(event.step);
                    history.measure_leaderless(event.at);
                }
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                self.topics.insert(topic.id, Arc::clone(topic));
            }
            Fact::Controller(ControllerFact::BrokerRegistered {
                broker, rack: Some(rack), ..
            }) => {
                self.racks.insert(ProcessId::Broker(*broker), Arc::clone(rack));
            }
            Fact::Controller(ControllerFact::UncleanShutdownFound { .. }) => {
                self.unclean_shutdown = Some(event.at);
            }
            Fact::World(WorldFact::ProcessCrashed { kind, .. }) if *kind != CrashKind::Process => {
                self.crashes.push(Crash { server, kind: *kind, time, restart: None });
            }
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                for crash in self.crashes.iter_mut().filter(|crash| crash.server == server) {
                    crash.restart.get_or_insert(time);
                }
                self.partitions
                    .values_mut()
                    .filter_map(|history| history.logs.get_mut(&server))
                    .for_each(|log| log.start(time));
            }
            Fact::World(WorldFact::DiskReplaced { .. }) => {
                let removal = self
                    .lost_disk(server)
                    .unwrap_or(Removal::new(event, RemovalKind::DiskReplaced));
                for log in
                    self.partitions.values_mut().filter_map(|history| history.logs.get_mut(&server))
                {
                    log.replace_disk(removal);
                }
            }
            _ => {}
        }
    }

    /// Returns the crash of a server that has lost its disk and is still down. The simulator may
    /// protect the disk from a random fault, so the loss is final only at the restart.
    fn lost_disk(&self, server: ProcessId) -> Option<Removal> {
        let Crash { kind, time, restart, .. } =
            *self.crashes.iter().rfind(|crash| crash.server == server)?;
        let removal =
            Removal { step: time.step, process: server, kind: RemovalKind::DiskLost, origin: time };
        (kind == CrashKind::DiskReplaced && restart.is_none()).then_some(removal)
    }

    #[must_use]
    pub fn partition(&self, partition: TopicPartition) -> Option<&PartitionHistory> {
        self.partitions.get(&partition)
    }

    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &PartitionHistory)> {
        self.partitions.iter().map(|(partition, history)| (*partition, history))
    }

    /// Returns a partition's committed log, which is empty for an unknown partition.
    #[must_use]
    pub fn committed(&self, partition: TopicPartition) -> &CommittedLog {
        self.partition(partition).map_or(&self.empty, |history| &history.committed)
    }

    /// Returns the digest of a committed record, even if the record has been cleaned up.
    #[must_use]
    pub fn committed_digest(&self, partition: TopicPartition, offset: Offset) -> Option<Digest> {
        let history = self.partition(partition)?;
        let epoch = history.committed.epoch_at(offset)?;
        let appends = history.appends_at(offset).filter(|(append, _)| append.epoch == epoch);
        appends.max_by_key(|(append, _)| append.written).map(|(_, digest)| digest)
    }

    /// Returns since when a range has had a record that a consumer needs, even if it is removed.
    pub(super) fn first_readable_at(
        &self,
        partition: TopicPartition,
        offsets: Range<Offset>,
    ) -> Option<Instant> {
        if offsets.is_empty() {
            return None;
        }
        let log = self.committed(partition);
        let mut records = self.surviving_offsets(partition, offsets.start, offsets.end);
        log.readable_since(records.find(|offset| !log.transactions.is_hidden(*offset))?)
    }

    /// Returns [`PartitionHistory::acknowledged`], which is empty for an unknown partition.
    #[must_use]
    pub fn acknowledged(&self, partition: TopicPartition) -> &[AcknowledgedRecord] {
        self.partition(partition).map_or(&[], |history| &history.acknowledged)
    }

    /// Returns the offsets in `from..to` that were acknowledged in a response and are not lost.
    pub fn surviving_offsets(
        &self,
        partition: TopicPartition,
        from: Offset,
        to: Offset,
    ) -> impl Iterator<Item = Offset> {
        let records = self.acknowledged(partition);
        let later = records.iter().skip(records.partition_point(|it| it.ack.offset < from));
        let surviving = later.filter(|it| it.ack.acks != Acks::None && it.lost.is_none());
        surviving.map(|it| it.ack.offset).take_while(move |offset| *offset < to)
    }

    /// Returns the records that are lost now, including those with `acks=0`.
    pub fn lost(&self) -> impl Iterator<Item = (TopicPartition, &AcknowledgedRecord)> {
        self.partitions().flat_map(move |(partition, history)| {
            let records = history.acknowledged.iter();
            records
                .filter(move |record| self.is_lost(partition, record))
                .map(move |record| (partition, record))
        })
    }

    /// Like [`Logs::lost`], but omits the records with `acks=0`, which no broker
    /// acknowledged.
    pub fn lost_after_response(
        &self,
    ) -> impl Iterator<Item = (TopicPartition, &AcknowledgedRecord)> {
        self.lost().filter(|(_, record)| record.ack.acks != Acks::None)
    }

    /// Returns the acknowledgments of the records that a partition's leader lacked after a step.
    pub fn lost_at(&self, id: TopicPartition, step: Step) -> impl Iterator<Item = &Acknowledgment> {
        let losses = self.partition(id).into_iter().flat_map(|history| &history.losses);
        losses.filter(move |loss| loss.includes(step)).map(|loss| &loss.ack)
    }

    /// Returns whether a record of [`Logs::acknowledged`] is lost now.
    #[must_use]
    pub fn is_lost(&self, partition: TopicPartition, record: &AcknowledgedRecord) -> bool {
        let Some(history) = self.partition(partition) else { return false };
        let Acknowledgment { offset, digest, .. } = record.ack;
        let has_record = |(server, log): (&ProcessId, &ReplicaHistory)| {
            let is_stored = log.current(offset).is_some_and(|(it, _)| Some(it) == record.epoch)
                || log.is_cleaned_up(offset)
                || history.find(*server, offset, digest).is_some();
            is_stored && (self.spares_disks || self.lost_disk(*server).is_none())
        };
        let is_leaderless = history.leader.is_none() && history.committed.deleted.is_none();
        record.lost.is_some() || (is_leaderless && !history.logs.iter().any(has_record))
    }

    /// Adds the losses that no leader has revealed to [`PartitionHistory::losses`]. `last` is the
    /// last step of the run.
    pub fn finish(&mut self, last: Step) {
        let unrevealed = self.lost_after_response().filter(|(_, it)| it.lost.is_none());
        let unrevealed: Vec<_> = unrevealed.map(|(partition, it)| (partition, it.ack)).collect();
        for (partition, ack) in unrevealed {
            let loss = LossPeriod { ack, since: last, until: None };
            self.partitions.entry(partition).or_default().losses.push(loss);
        }
    }

    /// Returns [`PartitionHistory::losses`] for all partitions.
    pub fn losses(&self) -> impl Iterator<Item = &LossPeriod> {
        self.partitions.values().flat_map(|history| &history.losses)
    }

    /// Returns whether a record is a duplicate, even if it has not been committed.
    #[must_use]
    pub fn is_duplicate(&self, id: TopicPartition, offset: Offset, epoch: LeaderEpoch) -> bool {
        self.partition(id).is_some_and(|it| it.duplicate_records.contains_key(&(offset, epoch)))
    }

    /// Like [`Logs::is_duplicate`], but returns the duplicate.
    #[doc(hidden)]
    #[must_use]
    pub fn duplicate(
        &self,
        id: TopicPartition,
        offset: Offset,
        epoch: LeaderEpoch,
    ) -> Option<&DuplicateRecord> {
        self.partition(id)?.duplicate_records.get(&(offset, epoch))
    }

    /// Returns the duplicates that were committed up to a step.
    pub fn duplicates(&self, step: Step) -> impl Iterator<Item = &DuplicateRecord> {
        let all = self.partitions.values().flat_map(|history| history.duplicate_records.values());
        all.filter(move |duplicate| duplicate.committed.is_some_and(|since| since <= step))
    }

    /// Returns each period during which a replica stored a record, in the order of the writes.
    #[must_use]
    pub fn stored(
        &self,
        partition: TopicPartition,
        offset: Offset,
        epoch: LeaderEpoch,
    ) -> Vec<StoredRecord> {
        let mut periods = Vec::new();
        for (server, log) in self.partition(partition).into_iter().flat_map(|history| &history.logs)
        {
            for stored in log.records_at(*server, offset).filter(|stored| stored.epoch == epoch) {
                periods.push(StoredRecord {
                    removal: stored.removal.or_else(|| self.lost_disk(*server)),
                    ..stored
                });
            }
        }
        periods.stable_sort_by_key(|stored| stored.written);
        periods
    }

    /// Returns the power failures and the crashes that destroyed a disk, in order.
    #[must_use]
    pub fn crashes(&self) -> &[Crash] {
        &self.crashes
    }

    #[must_use]
    pub fn rack(&self, broker: ProcessId) -> Option<&Arc<String>> {
        self.racks.get(&broker)
    }

    /// Returns whether a topic was created with its own value for a configuration key.
    #[must_use]
    pub fn has_override(&self, topic: TopicId, key: &str) -> bool {
        self.topics
            .get(&topic)
            .is_some_and(|topic| topic.config.iter().any(|(other, _)| other == key))
    }
}
