//! Decides whether a new consumer would read a record, and why not.
//!
//! Each replica applies retention and compaction by itself, and a consumer sees the leader's log.
//! During an election, a record counts if any replica still has it.
//!
//! Tests: `tests/runs/properties/oracle.rs`.

use super::{Objection, Record};
use crate::check::RunState;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::CrashKind;
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::history::EventTime;

impl<'a> RunState<'a> {
    pub(super) fn is_committed(self, append: &Record) -> bool {
        let committed = append.offset.and_then(|offset| self.committed(append.partition, offset));
        committed.is_some_and(|it| Some(it.epoch) == append.epoch && it.digest == append.digest())
    }

    fn position(self, append: &Record) -> Option<(&'a PartitionLedger, Offset)> {
        self.0.state.ledger.partition(append.partition).zip(append.offset)
    }

    /// Returns the replicas from which a consumer could read.
    fn sources(self, ledger: &'a PartitionLedger) -> impl Iterator<Item = &'a ReplicaLog> {
        // The loss of a disk has no event until its broker restarts.
        let has_disk = move |server| {
            let crash = self.0.state.history.logs.crashes().iter().rfind(|it| it.server == server);
            crash.is_none_or(|it| it.kind != CrashKind::DiskReplaced || it.restart.is_some())
        };
        ledger.replicas().iter().filter(move |replica| match ledger.newest_leader {
            Some((leader, _)) => replica.process == leader,
            None => !ledger.is_deleted && has_disk(replica.process),
        })
    }

    /// Returns whether a written, received or processed record belongs to an aborted transaction.
    pub fn is_aborted(self, record: &Record) -> bool {
        self.position(record).is_some_and(|(ledger, offset)| ledger.transactions.is_hidden(offset))
    }

    pub(super) fn is_visible(self, append: &Record) -> bool {
        let Some((ledger, offset)) = self.position(append) else { return false };
        let has_record = |replica: &ReplicaLog| {
            (replica.start..replica.end()).contains(&offset) && !replica.gaps.contains(offset)
        };
        self.is_committed(append)
            && ledger.transactions.open().all(|(_, first)| offset < first)
            && !ledger.transactions.is_hidden(offset)
            && self.sources(ledger).any(has_record)
    }

    /// Returns why a record is not stored and, if it was removed, the time from its send until then.
    #[doc(hidden)]
    pub fn removal(self, record: &Record) -> Option<(Objection, Duration)> {
        let appends = self.appends(record);
        if appends.iter().any(|append| self.is_visible(append)) {
            return None;
        }
        let sent = self.stages().sent.get(record.number())?.at;
        let reason = |append: &Record| {
            let (ledger, offset) = self.position(append).filter(|_| self.is_committed(append))?;
            if ledger.transactions.is_hidden(offset) {
                return Some((Objection::Aborted, Duration::ZERO));
            }
            let replica = self.sources(ledger).find(|replica| offset < replica.end())?;
            let fate = match self.cleanup(append, replica) {
                Some((fate, event)) => (fate, event.at.since(sent)),
                None if offset < replica.start => {
                    (Objection::Deleted, self.0.state.now.since(sent))
                }
                None if replica.gaps.contains(offset) => {
                    (Objection::Compacted, self.0.state.now.since(sent))
                }
                None => (Objection::Delayed, Duration::ZERO),
            };
            Some(fate)
        };
        appends.iter().rev().find_map(reason).or(Some((Objection::Lost, Duration::ZERO)))
    }

    /// Returns the event at which retention or compaction removed an appended record from a replica.
    fn cleanup(self, append: &Record, replica: &ReplicaLog) -> Option<(Objection, EventTime)> {
        let stages = self.stages();
        let offset =
            append.offset.filter(|it| *it < replica.start || replica.gaps.contains(*it))?;
        if let Some(event) = stages.compactions.get(&(append.partition, offset, replica.process)) {
            return Some((Objection::Compacted, *event));
        }
        let mut deletions = stages.deletions.iter().filter(|_| offset < replica.start);
        let (.., event) = deletions
            .find(|(partition, start, _)| *partition == append.partition && *start > offset)?;
        Some((Objection::Deleted, *event))
    }

    pub(super) fn cleanup_step(self, record: &Record) -> Option<Step> {
        let append = self.appends(record).iter().rfind(|append| self.is_committed(append))?;
        let (ledger, _) = self.position(append)?;
        let (_, event) = self.sources(ledger).find_map(|replica| self.cleanup(append, replica))?;
        Some(event.step)
    }

    /// Returns the time of the last acknowledged write to a topic, including the probes.
    pub(super) fn last_write(self, topic: &str) -> Instant {
        let last = self.stages().acknowledged.iter().rfind(|record| record.topic() == topic);
        last.map(|record| record.at).unwrap_or_default()
    }

    /// Returns the current `retention.ms` of a record's topic.
    #[doc(hidden)]
    pub fn retention(self, record: &Record) -> Option<Duration> {
        self.0
            .state
            .retention_state
            .current_config(record.partition.topic)
            .map(|config| config.retention_ms)
    }

    /// Returns the partitions whose replicas are all down or offline.
    #[doc(hidden)]
    pub fn dead_partitions(self) -> impl Iterator<Item = TopicPartition> + 'a {
        let state = &self.0.state;
        let is_dead = move |ledger: &&PartitionLedger| {
            let is_live = |broker| {
                state.liveness.is_running(broker)
                    && ledger.replica(broker).is_none_or(|it| !it.is_offline)
            };
            let facts = ledger.facts.as_ref().filter(|_| ledger.newest_leader.is_none());
            facts.is_some_and(|facts| {
                !facts.replicas.iter().map(|id| ProcessId::Broker(*id)).any(is_live)
            })
        };
        state.ledger.data_partitions().filter(is_dead).map(|ledger| ledger.partition)
    }
}
