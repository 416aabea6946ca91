//! A read-only view of a run's state for custom checks ([`crate::check::CustomCheck`]).
//!
//! The state is derived entirely from events, without inspecting any broker. Reading the state has
//! no side effects.

use crate::check::checks::Checks;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::PartitionFacts;
use tribunal_model::expect::Counts;
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal_trace::Names;

/// The state of a run, which a property receives.
///
/// Most properties compare two stages of a topic's records: [`sent`](Self::sent),
/// [`acknowledged`](Self::acknowledged), [`stored`](Self::stored) and [`processed`](Self::processed).
#[derive(Clone, Copy, Debug)]
pub struct RunState<'a>(pub(in crate::check) &'a Checks);

/// A record in the committed log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommittedRecord {
    /// The epoch of the leader that wrote the record.
    pub epoch: LeaderEpoch,
    /// The digest of the record's key and value.
    pub digest: Digest,
    /// Whether the record has no value.
    pub is_tombstone: bool,
}

impl<'a> RunState<'a> {
    fn ledger(self, partition: TopicPartition) -> Option<&'a PartitionLedger> {
        self.0.state.ledger.partition(partition)
    }

    /// Returns the topic and client names that have appeared so far.
    #[must_use]
    pub fn names(self) -> &'a Names {
        self.0.names()
    }

    /// Returns the current values of the run's counters.
    #[must_use]
    pub fn counts(self) -> &'a Counts {
        self.0.counts()
    }

    /// Returns all partitions that have a log, except the metadata log.
    pub fn partitions(self) -> impl Iterator<Item = TopicPartition> + 'a {
        self.0.state.ledger.data_partitions().map(|ledger| ledger.partition)
    }

    /// Returns a partition's committed metadata, including its leader, ISR and replicas.
    #[must_use]
    pub fn metadata(self, partition: TopicPartition) -> Option<&'a PartitionFacts> {
        self.ledger(partition)?.facts.as_deref()
    }

    /// Returns the end offset (exclusive) of the committed records. A record is committed once the
    /// whole ISR has it, so the current leader may not know this offset yet.
    #[must_use]
    pub fn committed_end(self, partition: TopicPartition) -> Offset {
        self.ledger(partition).map_or(Offset::ZERO, PartitionLedger::committed_end)
    }

    /// Returns the committed record at an offset, even if retention or compaction has since removed
    /// the record.
    #[must_use]
    pub fn committed(self, partition: TopicPartition, offset: Offset) -> Option<CommittedRecord> {
        let entry = self.ledger(partition)?.committed(offset)?;
        Some(CommittedRecord {
            epoch: entry.epoch,
            digest: entry.digest,
            is_tombstone: entry.is_tombstone,
        })
    }

    /// Returns whether a consumer that reaches `offset` can expect to receive the record. The
    /// record must be committed, must not have been removed from any replica, and must be neither a
    /// transaction marker nor aborted.
    #[must_use]
    pub fn is_readable(self, partition: TopicPartition, offset: Offset) -> bool {
        self.ledger(partition).is_some_and(|ledger| ledger.is_readable(offset))
    }

    /// Returns a broker's log end offset for a partition, even while the broker is down.
    #[must_use]
    pub fn log_end(self, broker: BrokerId, partition: TopicPartition) -> Option<Offset> {
        self.ledger(partition)?.replica(ProcessId::Broker(broker)).map(ReplicaLog::end)
    }
}
