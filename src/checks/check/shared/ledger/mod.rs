//! The per-partition state that all checks share: the committed log, the differences between that
//! log and each replica's log, the leader and the committed metadata.
//!
//! The committed log ends at the *true high watermark*. The true high watermark covers every record
//! that any leader has ever included in its high watermark, acknowledged with acks=all or returned
//! to a consumer. No broker knows the true high watermark, which can be derived only from the
//! trace.
//!
//! Invariant: the cost of an event is proportional to the number of records that it contains or
//! commits. Only data loss requires a log scan. After a loss, the committed log is truncated to
//! match the new leader, so that later events are evaluated independently of the loss.
//!
//! The `logs` module applies changes to the replicas' logs.

mod logs;
mod recent_ends;

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use recent_ends::RecentLogEnds;

use crate::check::LogPosition;
use crate::check::replicas::epoch_model::EpochModel;
use crate::check::shared::electable::clean_candidates;
use crate::check::shared::replica_log::{
    ComparedRecord, DiskState, LeaderIsrState, ReplicaLog, end_offset, entry_at,
};
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{
    BrokerId, BrokerSet, Digest, LeaderEpoch, Offset, ProcessId, Step, TopicId, TopicPartition,
};
use tribunal_model::time::Instant;
use tribunal_trace::history::Ranges;
use tribunal_trace::history::{EndedTransaction, PartitionTransactions};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Ledger {
    indexes: SortedMap<TopicPartition, usize>,
    /// The index of the most recently changed partition. The index is cached because every notified
    /// check looks up that partition.
    last: usize,
    partitions: Vec<PartitionLedger>,
}

impl Ledger {
    /// Returns the state of a partition, creating the state if necessary.
    pub(in crate::check) fn partition_mut(
        &mut self,
        partition: TopicPartition,
    ) -> &mut PartitionLedger {
        if self.last_changed().is_none_or(|last| last.partition != partition) {
            self.select(partition);
        }
        self.partitions.get_mut(self.last).expect("every stored index should refer to a partition")
    }

    #[inline(never)]
    fn select(&mut self, partition: TopicPartition) {
        self.last = *self.indexes.entry(partition).or_insert_with(|| {
            self.partitions.push(PartitionLedger::new(partition));
            self.partitions.len() - 1
        });
    }

    pub(in crate::check) fn partition(
        &self,
        partition: TopicPartition,
    ) -> Option<&PartitionLedger> {
        let last = self.last_changed().filter(|last| last.partition == partition);
        last.or_else(|| self.find(partition))
    }

    #[inline(never)]
    fn find(&self, partition: TopicPartition) -> Option<&PartitionLedger> {
        self.partitions.get(*self.indexes.get(&partition)?)
    }

    fn last_changed(&self) -> Option<&PartitionLedger> {
        self.partitions.get(self.last)
    }

    /// Returns the state of a partition that an `ObservedChange` refers to. The state always exists
    /// by the time that the checks are notified.
    pub(in crate::check) fn expect_partition(&self, partition: TopicPartition) -> &PartitionLedger {
        self.partition(partition)
            .expect("the ledger should contain every partition that appears in a change")
    }

    /// Returns whether a consumer that reaches `offset` can expect to receive the record.
    pub(in crate::check) fn is_readable(&self, partition: TopicPartition, offset: Offset) -> bool {
        self.partition(partition).is_some_and(|ledger| ledger.is_readable(offset))
    }

    /// Returns all partitions except the metadata log.
    pub(in crate::check) fn data_partitions(&self) -> impl Iterator<Item = &PartitionLedger> {
        self.partitions.iter().filter(|ledger| ledger.is_data())
    }

    /// Marks a topic as deleted and returns its partitions.
    pub(in crate::check) fn delete_topic(&mut self, topic: TopicId) -> Vec<TopicPartition> {
        let in_topic = self.partitions.iter_mut().filter(|ledger| ledger.partition.topic == topic);
        in_topic
            .map(|ledger| {
                ledger.delete();
                ledger.partition
            })
            .collect()
    }

    /// Clears all leader and follower roles of a terminated process.
    pub(in crate::check) fn clear_roles(&mut self, process: ProcessId) {
        for ledger in &mut self.partitions {
            ledger.clear_role(process);
            if let Some(replica) = ledger.existing_replica_mut(process) {
                (replica.awaits_recovery, replica.has_role) = (true, false);
            }
        }
    }

    /// Notes that a node's log directories may be missing from its disk, and that the directories
    /// of deleted logs may still exist.
    pub(in crate::check) fn mark_directories_unreliable(&mut self, process: ProcessId) {
        for ledger in self.partitions.iter_mut().filter(|ledger| ledger.replica(process).is_some())
        {
            let replica = ledger.replica_mut(process);
            replica.has_partial_write = true;
            replica.flushed = replica.start;
        }
    }

    /// Resets all logs of a node whose disk is now empty.
    pub(in crate::check) fn empty_disk(&mut self, process: ProcessId) {
        for ledger in &mut self.partitions {
            if ledger.replica(process).is_none() {
                continue;
            }
            // Call `mark_suspect` first, because it saves the log's records before they are
            // cleared. The leader may still count this replica when it acknowledges an acks=all
            // request.
            ledger.mark_suspect(process, DiskState::Intact);
            let replica = ledger.replica_mut(process);
            replica.reset(Offset::ZERO);
            replica.epoch_cache = EpochModel::default();
            (replica.disk, replica.has_lost_unsynced) = (DiskState::Intact, false);
        }
    }

    /// Notes that a broker has re-registered, after which no ISR proposal for its old incarnation
    /// can succeed.
    pub(in crate::check) fn note_registration(&mut self, broker: BrokerId) {
        for ledger in &mut self.partitions {
            let is_proposed = ledger.candidates().contains(broker);
            if let Some(replica) = ledger.existing_replica_mut(ProcessId::Broker(broker)) {
                replica.has_registered = true;
                replica.is_suspect &= is_proposed;
            }
        }
    }
}

/// The result of advancing the committed log.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct CommitAdvance {
    /// The first newly committed offset.
    pub(in crate::check) from: Offset,
    /// The end of the newly committed range (exclusive).
    pub(in crate::check) to: Offset,
    /// The first offset at which the leader's log differs from the previously committed records.
    pub(in crate::check) differs_at: Option<Offset>,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct PartitionLedger {
    pub(in crate::check) partition: TopicPartition,
    /// The committed metadata.
    pub(in crate::check) facts: Option<Arc<PartitionFacts>>,
    /// The broker that acts as the leader in the newest epoch. The field is cleared when that
    /// broker stops or the controller elects another leader.
    pub(in crate::check) newest_leader: Option<(ProcessId, LeaderEpoch)>,
    newest_epoch: LeaderEpoch,
    /// The smallest replication factor in the current leader epoch. The leader may not know yet
    /// that the replication factor has increased.
    pub(in crate::check) min_replicas: usize,
    /// Whether the partition's topic was deleted.
    pub(in crate::check) is_deleted: bool,
    /// Whether the partition has lost committed records.
    pub(in crate::check) has_lost_committed: bool,
    pub(in crate::check) deleted_at: Option<Step>,
    /// The time at which the controller created the partition.
    pub(in crate::check) created_at: Instant,
    /// Recent values of the leader's log end offset.
    pub(in crate::check) recent_ends: RecentLogEnds,
    pub(in crate::check) transactions: PartitionTransactions,
    /// The committed offsets that at least one replica's log cleaner has removed.
    pub(in crate::check) cleaned: Ranges,
    /// The highest log start offset that any replica has had. Records below this offset may be
    /// unreadable.
    pub(in crate::check) highest_start: Offset,
    /// The committed log, with one entry per offset below the true high watermark. Each replica's
    /// log is stored as a difference from this log.
    committed_log: Vec<ComparedRecord>,
    commits: Vec<(LeaderEpoch, Offset)>,
    replicas: Vec<ReplicaLog>,
}

impl PartitionLedger {
    /// Creates the empty state for a partition.
    pub(in crate::check) fn new(partition: TopicPartition) -> Self {
        Self { partition, min_replicas: usize::MAX, ..Self::default() }
    }

    /// Pairs `offset` with this partition.
    pub(in crate::check) fn position(&self, offset: Offset) -> LogPosition {
        LogPosition::new(self.partition, offset)
    }

    /// Returns whether the partition metadata in `metadata` is newer than the stored metadata.
    /// Always returns false for a deleted partition.
    pub(in crate::check) fn is_newer(&self, metadata: &PartitionFacts) -> bool {
        !self.is_deleted
            && self
                .facts
                .as_ref()
                .is_none_or(|existing| existing.partition_epoch < metadata.partition_epoch)
    }

    /// Returns whether this is a regular partition rather than the metadata log.
    pub(in crate::check) fn is_data(&self) -> bool {
        self.partition != TopicPartition::METADATA
    }

    pub(in crate::check) fn isr(&self) -> BrokerSet {
        self.facts.as_ref().map_or(BrokerSet::EMPTY, |facts| facts.isr)
    }

    pub(in crate::check) fn is_in_sync(&self, process: ProcessId) -> bool {
        matches!(process, ProcessId::Broker(broker) if self.isr().contains(broker))
    }

    /// Returns the true high watermark.
    pub(in crate::check) fn committed_end(&self) -> Offset {
        end_offset(&self.committed_log)
    }

    /// Returns whether a consumer can expect to read the record at `offset`. The record must be
    /// committed, must not have been deleted or compacted on any replica, and must not be a
    /// transaction marker or part of an aborted transaction.
    pub(in crate::check) fn is_readable(&self, offset: Offset) -> bool {
        let is_present = offset >= self.highest_start
            && self.committed(offset).is_some()
            && !self.cleaned.contains(offset);
        is_present && !self.transactions.is_hidden(offset)
    }

    /// Returns the committed record at `offset`.
    pub(in crate::check) fn committed(&self, offset: Offset) -> Option<ComparedRecord> {
        entry_at(&self.committed_log, offset)
    }

    /// Returns whether the committed log has an earlier copy of the record. A copy is ignored if
    /// any replica has removed it through retention or compaction.
    pub(in crate::check) fn has_earlier_duplicate(&self, offset: Offset, digest: Digest) -> bool {
        let is_match = |at: Offset| {
            self.committed(at).is_some_and(|entry| entry.digest == digest)
                && !self.cleaned.contains(at)
        };
        (self.highest_start.0..offset.0).map(Offset).any(is_match)
    }

    /// Returns the end offset (exclusive) of the records that were committed in epochs before
    /// `epoch`.
    pub(in crate::check) fn committed_before(&self, epoch: LeaderEpoch) -> Offset {
        let earlier = self.commits.iter().take_while(|(commit_epoch, _)| *commit_epoch < epoch);
        earlier.map(|(_, end)| *end).max().unwrap_or(Offset::ZERO)
    }

    pub(in crate::check) fn replicas(&self) -> &[ReplicaLog] {
        &self.replicas
    }

    pub(in crate::check) fn replica(&self, process: ProcessId) -> Option<&ReplicaLog> {
        self.replicas.iter().find(|replica| replica.process == process)
    }

    /// Returns a replica's log, creating an empty log if necessary.
    pub(in crate::check) fn replica_mut(&mut self, process: ProcessId) -> &mut ReplicaLog {
        let index =
            self.replicas.iter().position(|replica| replica.process == process).unwrap_or_else(
                || {
                    self.replicas.push(ReplicaLog::new(process));
                    self.replicas.len() - 1
                },
            );
        self.replicas.get_mut(index).expect("the replica's log should exist after the insertion")
    }

    /// Returns the record at `offset` in a replica's log.
    pub(in crate::check) fn entry(
        &self,
        replica: &ReplicaLog,
        offset: Offset,
    ) -> Option<ComparedRecord> {
        replica.entry(&self.committed_log, offset)
    }

    /// Returns the leader epoch in which the record at `offset` of a replica's log was written.
    pub(in crate::check) fn epoch_at(
        &self,
        replica: &ReplicaLog,
        offset: Offset,
    ) -> Option<LeaderEpoch> {
        self.entry(replica, offset).map(|entry| entry.epoch)
    }

    /// Returns the leader epoch in which the committed record at `offset` was written.
    pub(in crate::check) fn committed_epoch(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.committed(offset).map(|entry| entry.epoch)
    }

    /// Rebuilds the transaction state from the new leader's log and returns the completed
    /// transactions.
    pub(in crate::check) fn rebuild_transactions(
        &mut self,
        leader: ProcessId,
        epoch: LeaderEpoch,
    ) -> Vec<EndedTransaction> {
        let mut transactions = std::mem::take(&mut self.transactions);
        let replica = self.replica(leader);
        let ended = transactions.rebuild_for_leader(epoch, |offset, write_epoch| {
            // Compaction and retention remove only committed records, so the committed log shows what
            // the replica had at a removed offset.
            let is_match = |replica| {
                self.entry(replica, offset)
                    .or_else(|| self.committed(offset))
                    .is_none_or(|entry| entry.epoch == write_epoch)
            };
            replica.is_some_and(|replica| offset < replica.end() && is_match(replica))
        });
        self.transactions = transactions;
        ended
    }

    /// Returns whether a replica's log contains this record at `offset` or starts after that
    /// offset.
    pub(in crate::check) fn has_record(
        &self,
        replica: &ReplicaLog,
        offset: Offset,
        digest: Digest,
    ) -> bool {
        offset < replica.start
            || self.entry(replica, offset).is_some_and(|entry| entry.digest == digest)
    }

    /// Returns the record that a replica had at `offset` just before its disk last lost data.
    pub(in crate::check) fn entry_before_loss(
        &self,
        replica: &ReplicaLog,
        offset: Offset,
    ) -> Option<ComparedRecord> {
        replica.entry_before_loss(&self.committed_log, offset)
    }

    /// Returns whether a replica has all committed records, except those that retention has deleted
    /// on some replica. A follower may diverge below the leader's log start offset, because the
    /// leader no longer has the epochs for that range. The follower deletes those records when it
    /// receives the next fetch response.
    pub(in crate::check) fn has_all_committed(&self, replica: &ReplicaLog) -> bool {
        let end = self.committed_end();
        replica.matched_end() >= end
            || replica.end() >= end && {
                let from = replica.matched_end().max(self.highest_start);
                (from.0..end.0)
                    .map(Offset)
                    .all(|offset| self.entry(replica, offset) == self.committed(offset))
            }
    }

    /// Returns the lowest offset below `end` at which the log `left` has a record that the log
    /// `right` lacks.
    pub(in crate::check) fn first_difference(
        &self,
        left: &ReplicaLog,
        right: &ReplicaLog,
        end: Offset,
    ) -> Option<Offset> {
        if left.matched_end().min(right.matched_end()) >= end {
            return None;
        }
        let last = end.previous()?;
        let log_digest =
            |replica: &ReplicaLog| self.entry(replica, last).map(|entry| entry.log_digest);
        // A record's `log_digest` digest covers the whole log up to that record, so a single
        // comparison shows whether two logs are equal.
        if log_digest(left).is_none_or(|left_digest| log_digest(right) == Some(left_digest)) {
            return None;
        }
        let from = left.matched_end().min(right.matched_end()).max(left.start).max(right.start);
        (from.0..end.0)
            .map(Offset)
            .find(|offset| self.entry(left, *offset) != self.entry(right, *offset))
    }

    /// Returns a replica that has the given record, if a consumer read that record at or above the
    /// true high watermark.
    pub(in crate::check) fn exposed_by(&self, offset: Offset, digest: Digest) -> Option<ProcessId> {
        if offset < self.committed_end() {
            return None;
        }
        let has_record = |replica: &&ReplicaLog| {
            self.entry(replica, offset).is_some_and(|entry| entry.digest == digest)
        };
        self.replicas.iter().find(has_record).map(|replica| replica.process)
    }

    /// Notes that the leader of `epoch` has committed all offsets below `to`.
    pub(in crate::check) fn advance_committed(
        &mut self,
        process: ProcessId,
        epoch: LeaderEpoch,
        to: Offset,
    ) -> CommitAdvance {
        let from = self.committed_end();
        let mut commit = CommitAdvance { from, to: from, differs_at: None };
        let Some(replica) = self.replicas.iter().find(|replica| replica.process == process) else {
            return commit;
        };
        // The leader is committing a record that differs from the committed record. The original
        // record stays in the committed log so that its loss is reported.
        if replica.matched_end() < from.min(to) {
            commit.differs_at = Some(replica.matched_end());
            return commit;
        }
        match self.commits.binary_search_by_key(&epoch, |(commit_epoch, _)| *commit_epoch) {
            Ok(index) => {
                if let Some((_, end)) = self.commits.get_mut(index) {
                    *end = to.max(*end);
                }
            }
            Err(index) => self.commits.insert(index, (epoch, to)),
        }
        if to <= from || replica.matched_end() != from {
            return commit;
        }
        self.committed_log.extend(replica.tail_entries(from, to));
        for replica in &mut self.replicas {
            replica.advance_matched_end(&self.committed_log);
        }
        commit.to = self.committed_end();
        commit
    }

    /// Marks a broker as the acting leader. Returns false if a newer epoch already exists.
    pub(in crate::check) fn become_leader(
        &mut self,
        process: ProcessId,
        epoch: LeaderEpoch,
        high_watermark: Offset,
    ) -> bool {
        let exempt = self.suspect_replicas().union(self.lost_since(epoch));
        let replica = self.replica_mut(process);
        replica.is_offline = false;
        replica.isr_state = LeaderIsrState { exempt, ..LeaderIsrState::default() };
        replica.leader_epoch = Some(epoch);
        replica.last_leadership = Some((epoch, high_watermark));
        replica.high_watermark = high_watermark;
        let newest = self
            .facts
            .as_ref()
            .map_or(self.newest_epoch, |facts| facts.epoch.max(self.newest_epoch));
        // The broker is acting on stale metadata, and the controller has since changed the leader.
        if epoch < newest {
            return false;
        }
        self.newest_epoch = epoch;
        self.newest_leader = Some((process, epoch));
        true
    }

    pub(in crate::check) fn advance_high_watermark(
        &mut self,
        process: ProcessId,
        epoch: LeaderEpoch,
        new: Offset,
    ) {
        let replica = self.replica_mut(process);
        replica.high_watermark = new;
        replica.last_leadership = Some((epoch, new));
    }

    /// Notes that a process is no longer the leader of this partition.
    pub(in crate::check) fn clear_role(&mut self, process: ProcessId) {
        if let Some(replica) = self.existing_replica_mut(process) {
            replica.leader_epoch = None;
        }
        self.newest_leader = self.newest_leader.filter(|(leader, _)| *leader != process);
    }

    /// Applies a change to the partition's committed metadata.
    pub(in crate::check) fn update_metadata(&mut self, facts: Arc<PartitionFacts>) {
        let (before, after) = (self.candidates(), clean_candidates(&facts));
        for replica in &mut self.replicas {
            let ProcessId::Broker(broker) = replica.process else { continue };
            // A replica loses its exemption once it has left the ISR and the eligible leader
            // replicas, because it needs all committed records to rejoin. A replica that was
            // already neither in the ISR nor an eligible leader replica stays exempt until its
            // broker re-registers (KIP-903). Until the broker re-registers, a proposal made before
            // the data loss can still add the replica to the ISR.
            let is_released =
                !after.contains(broker) && (before.contains(broker) || replica.has_registered);
            replica.is_suspect &= !is_released;
            replica.is_stray |= replica.awaits_recovery && !facts.replicas.contains(&broker);
        }
        // Clients stop using the old leader as soon as they learn the new epoch, even if that
        // leader has not resigned.
        self.newest_leader = self.newest_leader.filter(|(_, epoch)| *epoch >= facts.epoch);
        let is_same_epoch =
            self.facts.as_ref().is_some_and(|existing| existing.epoch == facts.epoch);
        let earlier = if is_same_epoch { self.min_replicas } else { usize::MAX };
        self.min_replicas = facts.replicas.len().min(earlier);
        self.facts = Some(facts);
    }

    /// Marks the partition as deleted, after which no guarantees apply to it.
    pub(in crate::check) fn delete(&mut self) {
        self.is_deleted = true;
        self.facts = None;
        self.newest_leader = None;
    }

    /// Deletes a replica's log. A leader that is unaware of the deletion may still count the
    /// replica as in sync. The deletion is not data loss if the controller no longer considers the
    /// replica electable.
    pub(in crate::check) fn delete_replica(&mut self, process: ProcessId) {
        self.clear_role(process);
        if !self.is_candidate(process) {
            self.exempt_from_isr_checks(process);
        }
        let committed_log = std::mem::take(&mut self.committed_log);
        if let Some(replica) = self.existing_replica_mut(process) {
            replica.delete(&committed_log);
        }
        self.committed_log = committed_log;
    }

    /// Notes that a replica's disk lost or corrupted data in this log. The replica is exempt from
    /// checks until it has left the ISR.
    pub(in crate::check) fn mark_suspect(&mut self, process: ProcessId, disk: DiskState) {
        let replica = self.replica_mut(process);
        replica.save_before_loss();
        replica.disk = replica.disk.max(disk);
        replica.has_lost_unsynced |= disk == DiskState::LostUnsynced;
        replica.is_suspect = true;
        replica.has_registered = false;
        self.exempt_from_isr_checks(process);
    }

    /// Allows leaders to treat a replica as in sync until they learn that the replica lost data.
    /// This exemption applies to current leaders and to brokers that do not yet know that they have
    /// been elected leader.
    fn exempt_from_isr_checks(&mut self, process: ProcessId) {
        let ProcessId::Broker(broker) = process else { return };
        let epoch = self.facts.as_ref().map_or(self.newest_epoch, |facts| facts.epoch);
        self.replica_mut(process).loss_epoch = Some(epoch);
        for leader in self.replicas.iter_mut().filter(|replica| replica.leader_epoch.is_some()) {
            leader.isr_state.exempt = leader.isr_state.exempt.with(broker);
        }
    }

    fn existing_replica_mut(&mut self, process: ProcessId) -> Option<&mut ReplicaLog> {
        self.replicas.iter_mut().find(|replica| replica.process == process)
    }
}
