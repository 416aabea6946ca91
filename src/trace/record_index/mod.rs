//! The index of what happened to a record: which replicas stored it, when it was committed, how
//! each replica lost it, and which brokers led its partition.
//!
//! An offset and a leader epoch identify a record (KIP-101), so the index stores ranges of offsets
//! and examines a single record only when it is queried. The client summary builds an index during
//! the run. Explanations and `--follow` build one from a trace.
//!
//! Invariant: the index reads only events that an [`Excerpt`](crate::excerpt::Excerpt) retains.
//! Retention and compaction are not losses, so they do not remove a record from the index.
//!
//! Tests: `tests/runs/loss_diagnosis.rs`, `tests/runs/record_history.rs`.

mod log;
mod partition;
mod removal;

use std::sync::Arc;

use tribunal_model::event::{
    ControllerFact, CrashKind, Event, Fact, LogFact, ReplicaFact, TopicFacts, WorldFact,
};
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Instant;

pub use log::StoredRecord;
pub use partition::{IsrProposal, Leadership, MetadataChange, PartitionHistory};
pub use removal::{DiskFailure, Removal, RemovalKind};

/// The step and the time of an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventTime {
    pub step: Step,
    pub at: Instant,
}

impl From<&Event> for EventTime {
    fn from(event: &Event) -> Self {
        Self { step: event.step, at: event.at }
    }
}

/// A crash in which a server may have lost data.
#[derive(Clone, Copy, Debug)]
pub struct Crash {
    pub server: ProcessId,
    pub kind: CrashKind,
    pub time: EventTime,
    pub restart: Option<EventTime>,
}

#[derive(Clone, Debug, Default)]
pub struct RecordIndex {
    partitions: SortedMap<TopicPartition, PartitionHistory>,
    /// The only partition to index. By default, the index covers all partitions except the metadata
    /// log.
    only: Option<TopicPartition>,
    topics: SortedMap<TopicId, Arc<TopicFacts>>,
    racks: SortedMap<ProcessId, Arc<String>>,
    crashes: Vec<Crash>,
    /// The time at which the controller last detected an unclean shutdown.
    unclean_shutdown: Option<Instant>,
}

impl RecordIndex {
    /// Indexes one partition of a trace.
    #[must_use]
    pub fn for_partition(events: &[Event], partition: TopicPartition) -> Self {
        let mut index = Self { only: Some(partition), ..Self::default() };
        events.iter().for_each(|event| index.observe(event));
        index
    }

    pub fn observe(&mut self, event: &Event) {
        let partition = match &event.fact {
            Fact::Log(
                LogFact::RecordsAppended { partition, .. }
                | LogFact::RecordsReplicated { partition, .. }
                | LogFact::LogTruncated { partition, .. }
                | LogFact::LogFlushed { partition, .. }
                | LogFact::LogCreated { partition }
                | LogFact::LogDeleted { partition }
                | LogFact::BatchRecognised { partition, .. },
            )
            | Fact::Replica(
                ReplicaFact::BecameLeader { partition, .. }
                | ReplicaFact::HighWatermarkAdvanced { partition, .. }
                | ReplicaFact::IsrProposed { partition, .. },
            )
            | Fact::Controller(
                ControllerFact::PartitionChanged { partition, .. }
                | ControllerFact::LeaderElected { partition, .. }
                | ControllerFact::AlterPartitionRefused { partition, .. },
            ) => *partition,
            Fact::Log(LogFact::LogRecovered { recovery }) => recovery.partition,
            Fact::World(
                WorldFact::DiskLost { file, .. }
                | WorldFact::DiskFaulted { file, .. }
                | WorldFact::DiskCorrupted { file, .. },
            ) => match file.folder {
                DirectoryPath::Log(_, partition) => partition,
                _ => return,
            },
            Fact::World(_) | Fact::Controller(_) => return self.observe_cluster(event),
            _ => return,
        };
        if self.only.map_or(partition != TopicPartition::METADATA, |only| only == partition) {
            self.partitions.entry(partition).or_default().observe(
                event,
                &self.crashes,
                self.unclean_shutdown,
            );
        }
    }

    fn observe_cluster(&mut self, event: &Event) {
        let (server, time) = (event.process, EventTime::from(event));
        match &event.fact {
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
