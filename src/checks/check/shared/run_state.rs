//! What the checks know of a run, for checks from outside: it follows from the events alone, and no broker was asked.
//!
//! Invariant: reading changes nothing.
//!
//! Called by: the checks of programs ([`crate::check::own`]).

use crate::check::checks::Checks;
use crate::check::counts::Counts;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::trace::Names;
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProcessId, TopicPartition};

/// The state of a run after some event.
#[derive(Clone, Copy, Debug)]
pub struct RunState<'a>(pub(in crate::check) &'a Checks);

/// A record of the committed log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommittedRecord {
    /// The epoch of the leader that wrote it.
    pub epoch: LeaderEpoch,
    /// Of key and value.
    pub digest: Digest,
    /// It has no value.
    pub is_tombstone: bool,
}

impl<'a> RunState<'a> {
    fn ledger(self, partition: TopicPartition) -> Option<&'a PartitionLedger> {
        self.0.state.ledger.partition(partition)
    }

    /// The names of topics and clients so far.
    #[must_use]
    pub fn names(self) -> &'a Names {
        self.0.names()
    }

    /// What has been counted so far.
    #[must_use]
    pub fn counts(self) -> &'a Counts {
        self.0.counts()
    }

    /// All partitions with a log, except for the metadata.
    pub fn partitions(self) -> impl Iterator<Item = TopicPartition> + 'a {
        self.0.state.ledger.data_partitions().map(|ledger| ledger.partition)
    }

    /// The committed metadata of a partition: its leader, ISR and replicas.
    #[must_use]
    pub fn metadata(self, partition: TopicPartition) -> Option<&'a PartitionFacts> {
        self.ledger(partition)?.facts.as_deref()
    }

    /// The end (excluded) of the committed records. No leader may know it yet: a record is committed when the whole ISR has it.
    #[must_use]
    pub fn committed_end(self, partition: TopicPartition) -> Offset {
        self.ledger(partition).map_or(Offset::ZERO, PartitionLedger::committed_end)
    }

    /// The committed record at an offset, also if retention or a cleaner has removed it since.
    #[must_use]
    pub fn committed(self, partition: TopicPartition, offset: Offset) -> Option<CommittedRecord> {
        let entry = self.ledger(partition)?.committed(offset)?;
        Some(CommittedRecord { epoch: entry.epoch, digest: entry.digest, is_tombstone: entry.is_tombstone })
    }

    /// Whether a consumer that reads on from there can expect the record at an offset: it is committed, still there on all replicas, and
    /// neither a marker nor aborted.
    #[must_use]
    pub fn is_readable(self, partition: TopicPartition, offset: Offset) -> bool {
        self.ledger(partition).is_some_and(|ledger| ledger.is_readable(offset))
    }

    /// The end (excluded) of a broker's log, also while the broker is down.
    #[must_use]
    pub fn log_end(self, broker: BrokerId, partition: TopicPartition) -> Option<Offset> {
        self.ledger(partition)?.copy(ProcessId::Broker(broker)).map(LogCopy::end)
    }
}
