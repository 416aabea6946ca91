//! Applies changes to a replica's log: appends, truncations, log start offset changes, compaction,
//! recovery and data loss.
//!
//! Invariant: a record that the log cleaner removed remains committed and still counts as present
//! on the replica. `cleaned` marks the record as unreadable.

use super::PartitionLedger;
use crate::check::shared::replica_log::{AppendResult, ComparedRecord, ReplicaLog};
use tribunal_model::event::{BatchFacts, RecoveryFacts};
use tribunal_model::ids::{BrokerId, Offset, ProcessId};

impl PartitionLedger {
    /// Applies `change` to a replica's log, which is stored as a difference from the committed log.
    fn update_replica<T>(
        &mut self,
        process: ProcessId,
        change: impl FnOnce(&mut ReplicaLog, &[ComparedRecord]) -> T,
    ) -> T {
        let committed_log = std::mem::take(&mut self.committed_log);
        let changed = change(self.replica_mut(process), &committed_log);
        self.committed_log = committed_log;
        changed
    }

    pub(in crate::check) fn append(
        &mut self,
        process: ProcessId,
        batch: &BatchFacts,
    ) -> AppendResult {
        let cleaned = std::mem::take(&mut self.cleaned);
        let append_result = self.update_replica(process, |replica, committed_log| {
            replica.append(committed_log, &cleaned, batch)
        });
        self.cleaned = cleaned;
        append_result
    }

    /// Stops comparing a follower's records below the leader's log start offset.
    ///
    /// A follower that appends a fetched batch also adopts the leader's log start offset, but
    /// reports that change slightly later. Truncation cannot repair a divergence below that offset,
    /// because the leader's epoch cache starts there. The follower therefore keeps its log and
    /// continues appending.
    ///
    /// In Kafka, `LeaderEpochFileCache.endOffsetFor` returns the start offset of the first cached
    /// epoch when it is asked about an earlier epoch.
    pub(in crate::check) fn apply_leader_start(&mut self, process: ProcessId, leader: BrokerId) {
        let Some(start) = self.replica(ProcessId::Broker(leader)).map(|replica| replica.start)
        else {
            return;
        };
        if start > self.committed_end() {
            self.inherit_prefix(process, ProcessId::Broker(leader));
        }
        if self.replica(process).is_some_and(|replica| replica.matched_end() < start) {
            self.update_replica(process, |replica, committed_log| {
                replica.stop_comparing_below(committed_log, start);
            });
        }
    }

    /// Lets a follower that has discarded its log continue the log of its leader.
    fn inherit_prefix(&mut self, process: ProcessId, leader: ProcessId) {
        if self.replica(process).is_some_and(|replica| replica.lacks_prefix(&self.committed_log))
            && let Some(leader) = self.replica(leader).cloned()
        {
            self.update_replica(process, |replica, committed_log| {
                replica.inherit_prefix(committed_log, &leader);
            });
        }
    }

    /// Moves a replica's log start offset.
    pub(in crate::check) fn advance_start(&mut self, process: ProcessId, new: Offset) {
        self.update_replica(process, |replica, committed_log| {
            replica.advance_start(committed_log, new);
        });
        if let Some((leader, _)) = self.newest_leader {
            self.inherit_prefix(process, leader);
        }
        self.highest_start = self.highest_start.max(new);
    }

    /// Notes that a replica's log cleaner removed the record at `offset`. If the record was
    /// committed, it still counts as present.
    pub(in crate::check) fn clean(&mut self, process: ProcessId, offset: Offset) {
        self.replica_mut(process).gaps.insert(offset);
        if offset < self.committed_end() {
            self.cleaned.insert(offset);
        }
    }

    pub(in crate::check) fn truncate(&mut self, process: ProcessId, to: Offset) {
        self.update_replica(process, |replica, committed_log| replica.truncate(committed_log, to));
    }

    /// Applies a replica's log recovery. Returns the offsets that the log cleaner had removed
    /// without emitting an event.
    pub(in crate::check) fn recover(
        &mut self,
        process: ProcessId,
        recovery: &RecoveryFacts,
    ) -> Vec<Offset> {
        let removed = self.update_replica(process, |replica, committed_log| {
            replica.recover(committed_log, recovery)
        });
        for offset in &removed {
            self.clean(process, *offset);
        }
        removed
    }

    /// Truncates the committed log to the prefix that the new leader has, and returns the lost
    /// records. The loss has already been reported at this point.
    pub(in crate::check) fn truncate_committed(
        &mut self,
        leader: ProcessId,
    ) -> Vec<ComparedRecord> {
        let Some(truncate_at) = self
            .replica(leader)
            .map(ReplicaLog::matched_end)
            .filter(|matched_end| *matched_end < self.committed_end())
        else {
            return Vec::new();
        };
        for replica in &mut self.replicas {
            replica.rewind_matched_end(&self.committed_log, truncate_at);
        }
        for (_, end) in &mut self.commits {
            *end = truncate_at.min(*end);
        }
        self.has_lost_committed = true;
        self.cleaned.truncate(truncate_at);
        self.highest_start = self.highest_start.min(truncate_at);
        usize::try_from(truncate_at.0)
            .map_or_else(|_| Vec::new(), |index| self.committed_log.split_off(index))
    }
}
