//! The per-partition state that all checks share: the committed log, the differences between that log and each replica's log, the
//! leader and the committed metadata.
//!
//! The committed log ends at the *true high watermark*. The true high watermark covers every record that any leader has ever
//! included in its high watermark, acknowledged with acks=all or returned to a consumer. No broker knows the true high watermark,
//! which can be derived only from the trace.
//!
//! Invariant: the cost of an event is proportional to the number of records that it contains or commits. Only data loss requires a
//! log scan. After a loss, the committed log is truncated to match the new leader, so that later events are evaluated independently
//! of the loss.
//!
//! The `logs` module applies changes to the replicas' logs.

mod logs;
mod pace;

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use pace::CommitPace;

use crate::check::Place;
use crate::check::replicas::epoch_model::EpochModel;
use crate::check::shared::log_copy::{ComparedRecord, DiskState, LeaderQuorum, LogCopy, end_of, entry_at};
use crate::check::shared::ranges::Ranges;
use crate::check::transactions::log::{CopyTransactions, EndedTransaction};
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, BrokerSet, Digest, LeaderEpoch, Offset, ProcessId, TopicId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Ledger {
    indexes: SortedMap<TopicPartition, usize>,
    /// The index of the most recently changed partition. The index is cached because every notified check looks up that partition.
    last: usize,
    partitions: Vec<PartitionLedger>,
}

impl Ledger {
    /// Returns the state of a partition, creating the state if necessary.
    pub(in crate::check) fn partition_mut(&mut self, partition: TopicPartition) -> &mut PartitionLedger {
        if self.last_changed().is_none_or(|last| last.partition != partition) {
            self.last = *self.indexes.entry(partition).or_insert_with(|| {
                self.partitions.push(PartitionLedger::new(partition));
                self.partitions.len() - 1
            });
        }
        self.partitions.get_mut(self.last).expect("every stored index should refer to a partition")
    }

    pub(in crate::check) fn partition(&self, partition: TopicPartition) -> Option<&PartitionLedger> {
        let last = self.last_changed().filter(|last| last.partition == partition);
        last.or_else(|| self.partitions.get(*self.indexes.get(&partition)?))
    }

    fn last_changed(&self) -> Option<&PartitionLedger> {
        self.partitions.get(self.last)
    }

    /// Returns the state of a partition that an `ObservedChange` refers to. The state always exists by the time that the checks are
    /// notified.
    pub(in crate::check) fn of(&self, partition: TopicPartition) -> &PartitionLedger {
        self.partition(partition).expect("the ledger should contain every partition that appears in a change")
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
        let of_topic = self.partitions.iter_mut().filter(|ledger| ledger.partition.topic == topic);
        of_topic
            .map(|ledger| {
                ledger.delete();
                ledger.partition
            })
            .collect()
    }

    /// Clears all leader and follower roles of a terminated process.
    pub(in crate::check) fn forget_roles(&mut self, process: ProcessId) {
        for ledger in &mut self.partitions {
            ledger.forget_role(process);
            if let Some(copy) = ledger.existing_copy_mut(process) {
                (copy.is_unread, copy.has_role) = (true, false);
            }
        }
    }

    /// Notes that a node's log directories may be missing from its disk, and that the directories of deleted logs may still
    /// exist.
    pub(in crate::check) fn doubt_folders(&mut self, process: ProcessId) {
        for ledger in self.partitions.iter_mut().filter(|ledger| ledger.copy(process).is_some()) {
            let copy = ledger.copy_mut(process);
            copy.may_hold_more = true;
            copy.flushed = copy.start;
        }
    }

    /// Resets all logs of a node whose disk is now empty.
    pub(in crate::check) fn empty_disk(&mut self, process: ProcessId) {
        for ledger in &mut self.partitions {
            if ledger.copy(process).is_none() {
                continue;
            }
            // Call `suspect` first, because it saves the log's records before they are cleared. The leader may still count this
            // replica when it acknowledges an acks=all request.
            ledger.suspect(process, DiskState::Whole);
            let copy = ledger.copy_mut(process);
            copy.restart(Offset::ZERO);
            copy.cache = EpochModel::default();
            (copy.disk, copy.has_lost_unsynced) = (DiskState::Whole, false);
        }
    }

    /// Notes that a broker has re-registered, after which no ISR proposal for its old incarnation can succeed.
    pub(in crate::check) fn note_registration(&mut self, broker: BrokerId) {
        for ledger in &mut self.partitions {
            let is_named = ledger.candidates().contains(broker);
            if let Some(copy) = ledger.existing_copy_mut(ProcessId::Broker(broker)) {
                copy.has_registered = true;
                copy.is_suspect &= is_named;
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
    /// The broker that acts as the leader in the newest epoch. The field is cleared when that broker stops or the controller elects
    /// another leader.
    pub(in crate::check) newest_leader: Option<(ProcessId, LeaderEpoch)>,
    newest_epoch: LeaderEpoch,
    /// The smallest replication factor in the current leader epoch. The leader may not know yet that the replication factor has
    /// increased.
    pub(in crate::check) least_replicas: usize,
    /// Whether the partition's topic was deleted.
    pub(in crate::check) is_deleted: bool,
    /// Whether every eligible replica shut down uncleanly (KIP-966), in which case records may be lost.
    pub(in crate::check) is_beyond_promise: bool,
    /// Whether a change to `min.insync.replicas` left the partition with no replica that the controller can elect.
    pub(in crate::check) has_cleared_candidates: bool,
    /// Any records committed before this epoch may be lost because every eligible replica shut down uncleanly.
    pub(in crate::check) given_up_before: LeaderEpoch,
    /// Recent values of the leader's log end offset.
    pub(in crate::check) pace: CommitPace,
    pub(in crate::check) transactions: CopyTransactions,
    /// The committed offsets that at least one replica's log cleaner has removed.
    pub(in crate::check) cleaned: Ranges,
    /// The highest log start offset that any replica has had. Records below this offset may be unreadable.
    pub(in crate::check) highest_start: Offset,
    /// The committed log, with one entry per offset below the true high watermark. Each replica's log is stored as a difference
    /// from this log.
    trunk: Vec<ComparedRecord>,
    commits: Vec<(LeaderEpoch, Offset)>,
    copies: Vec<LogCopy>,
}

impl PartitionLedger {
    /// Creates the empty state for a partition.
    pub(in crate::check) fn new(partition: TopicPartition) -> Self {
        Self { partition, least_replicas: usize::MAX, ..Self::default() }
    }

    /// Pairs `offset` with this partition.
    pub(in crate::check) fn place(&self, offset: Offset) -> Place {
        Place::new(self.partition, offset)
    }

    /// Returns whether the partition metadata in `now` is newer than the stored metadata. Always returns false for a deleted
    /// partition.
    pub(in crate::check) fn is_news(&self, now: &PartitionFacts) -> bool {
        !self.is_deleted && self.facts.as_ref().is_none_or(|known| known.partition_epoch < now.partition_epoch)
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
        end_of(&self.trunk)
    }

    /// Returns whether a consumer can expect to read the record at `offset`. The record must be committed, must not have been
    /// deleted or compacted on any replica, and must not be a transaction marker or part of an aborted transaction.
    pub(in crate::check) fn is_readable(&self, offset: Offset) -> bool {
        let is_there = offset >= self.highest_start && self.committed(offset).is_some() && !self.cleaned.contains(offset);
        is_there && !self.transactions.is_hidden(offset)
    }

    /// Returns the committed record at `offset`.
    pub(in crate::check) fn committed(&self, offset: Offset) -> Option<ComparedRecord> {
        entry_at(&self.trunk, offset)
    }

    /// Returns whether the committed log has an earlier copy of the record. A copy is ignored if any replica has removed it through
    /// retention or compaction.
    pub(in crate::check) fn has_before(&self, offset: Offset, digest: Digest) -> bool {
        let is_it = |at: Offset| self.committed(at).is_some_and(|entry| entry.digest == digest) && !self.cleaned.contains(at);
        (self.highest_start.0..offset.0).map(Offset).any(is_it)
    }

    /// Returns the end offset (exclusive) of the records that were committed in epochs before `epoch`.
    pub(in crate::check) fn committed_before(&self, epoch: LeaderEpoch) -> Offset {
        let earlier = self.commits.iter().take_while(|(committer, _)| *committer < epoch);
        earlier.map(|(_, end)| *end).max().unwrap_or(Offset::ZERO)
    }

    pub(in crate::check) fn copies(&self) -> &[LogCopy] {
        &self.copies
    }

    pub(in crate::check) fn copy(&self, process: ProcessId) -> Option<&LogCopy> {
        self.copies.iter().find(|copy| copy.process == process)
    }

    /// Returns a replica's log, creating an empty log if necessary.
    pub(in crate::check) fn copy_mut(&mut self, process: ProcessId) -> &mut LogCopy {
        let index = self.copies.iter().position(|copy| copy.process == process).unwrap_or_else(|| {
            self.copies.push(LogCopy::new(process));
            self.copies.len() - 1
        });
        self.copies.get_mut(index).expect("the replica's log should exist after the insertion")
    }

    /// Returns the record at `offset` in a replica's log.
    pub(in crate::check) fn entry(&self, copy: &LogCopy, offset: Offset) -> Option<ComparedRecord> {
        copy.entry(&self.trunk, offset)
    }

    /// Rebuilds the transaction state from the new leader's log and returns the completed transactions.
    pub(in crate::check) fn lead_transactions(&mut self, leader: ProcessId, epoch: LeaderEpoch) -> Vec<EndedTransaction> {
        let mut transactions = std::mem::take(&mut self.transactions);
        let copy = self.copy(leader);
        let ended = transactions.lead(epoch, |offset, written_in| {
            // A record that was removed by compaction or retention is not evidence that the logs diverged.
            let is_it = |copy| self.entry(copy, offset).is_none_or(|entry| entry.epoch == written_in);
            copy.is_some_and(|copy| offset < copy.end() && is_it(copy))
        });
        self.transactions = transactions;
        ended
    }

    /// Returns whether a replica's log contains this record at `offset` or starts after that offset.
    pub(in crate::check) fn holds(&self, copy: &LogCopy, offset: Offset, digest: Digest) -> bool {
        offset < copy.start || self.entry(copy, offset).is_some_and(|entry| entry.digest == digest)
    }

    /// Returns the record that a replica had at `offset` just before its disk last lost data.
    pub(in crate::check) fn entry_before_loss(&self, copy: &LogCopy, offset: Offset) -> Option<ComparedRecord> {
        copy.entry_before_loss(&self.trunk, offset)
    }

    /// Returns whether a replica has all committed records, except those that retention has deleted on some replica. A follower may
    /// diverge below the leader's log start offset, because the leader no longer has the epochs for that range. The follower
    /// deletes those records when it receives the next fetch response.
    pub(in crate::check) fn holds_all_committed(&self, copy: &LogCopy) -> bool {
        let end = self.committed_end();
        copy.agreed() >= end
            || copy.end() >= end && {
                let from = copy.agreed().max(self.highest_start);
                (from.0..end.0).map(Offset).all(|offset| self.entry(copy, offset) == self.committed(offset))
            }
    }

    /// Returns the lowest offset below `end` at which the log `one` has a record that the log `other` lacks.
    pub(in crate::check) fn first_difference(&self, one: &LogCopy, other: &LogCopy, end: Offset) -> Option<Offset> {
        if one.agreed().min(other.agreed()) >= end {
            return None;
        }
        let last = end.previous()?;
        let chain = |copy: &LogCopy| self.entry(copy, last).map(|entry| entry.chain);
        // A record's `chain` digest covers the whole log up to that record, so a single comparison shows whether two logs are
        // equal.
        if chain(one).is_none_or(|chain_of_one| chain(other) == Some(chain_of_one)) {
            return None;
        }
        let from = one.agreed().min(other.agreed()).max(one.start).max(other.start);
        (from.0..end.0).map(Offset).find(|offset| self.entry(one, *offset) != self.entry(other, *offset))
    }

    /// Returns a replica that has the given record, if a consumer read that record at or above the true high watermark.
    pub(in crate::check) fn exposed_by(&self, offset: Offset, digest: Digest) -> Option<ProcessId> {
        if offset < self.committed_end() {
            return None;
        }
        let has = |copy: &&LogCopy| self.entry(copy, offset).is_some_and(|entry| entry.digest == digest);
        self.copies.iter().find(has).map(|copy| copy.process)
    }

    /// Notes that the leader of `epoch` has committed all offsets below `to`.
    pub(in crate::check) fn advance_committed(&mut self, process: ProcessId, epoch: LeaderEpoch, to: Offset) -> CommitAdvance {
        let from = self.committed_end();
        let mut commit = CommitAdvance { from, to: from, differs_at: None };
        let Some(copy) = self.copies.iter().find(|copy| copy.process == process) else { return commit };
        // The leader is committing a record that differs from the committed record. The original record stays in the committed log
        // so that its loss is reported.
        if copy.agreed() < from.min(to) {
            commit.differs_at = Some(copy.agreed());
            return commit;
        }
        match self.commits.binary_search_by_key(&epoch, |(committer, _)| *committer) {
            Ok(index) => {
                if let Some((_, end)) = self.commits.get_mut(index) {
                    *end = to.max(*end);
                }
            }
            Err(index) => self.commits.insert(index, (epoch, to)),
        }
        if to <= from || copy.agreed() != from {
            return commit;
        }
        self.trunk.extend(copy.own_entries(from, to));
        for copy in &mut self.copies {
            copy.settle(&self.trunk);
        }
        commit.to = self.committed_end();
        commit
    }

    /// Marks a broker as the acting leader. Returns false if a newer epoch already exists.
    pub(in crate::check) fn become_leader(&mut self, process: ProcessId, epoch: LeaderEpoch, high_watermark: Offset) -> bool {
        let excused = self.suspects().union(self.lost_since(epoch));
        let copy = self.copy_mut(process);
        copy.is_offline = false;
        copy.quorum = LeaderQuorum { excused, ..LeaderQuorum::default() };
        copy.leads = Some(epoch);
        copy.led = Some((epoch, high_watermark));
        copy.high_watermark = high_watermark;
        let newest = self.facts.as_ref().map_or(self.newest_epoch, |facts| facts.epoch.max(self.newest_epoch));
        // The broker is acting on stale metadata, and the controller has since changed the leader.
        if epoch < newest {
            return false;
        }
        self.newest_epoch = epoch;
        self.newest_leader = Some((process, epoch));
        true
    }

    pub(in crate::check) fn advance_high_watermark(&mut self, process: ProcessId, epoch: LeaderEpoch, new: Offset) {
        let copy = self.copy_mut(process);
        copy.high_watermark = new;
        copy.led = Some((epoch, new));
    }

    /// Notes that a process is no longer the leader of this partition.
    pub(in crate::check) fn forget_role(&mut self, process: ProcessId) {
        if let Some(copy) = self.existing_copy_mut(process) {
            copy.leads = None;
        }
        self.newest_leader = self.newest_leader.filter(|(leader, _)| *leader != process);
    }

    /// Applies a change to the partition's committed metadata.
    pub(in crate::check) fn change(&mut self, facts: Arc<PartitionFacts>) {
        let (before, after) = (self.candidates(), facts.isr.union(facts.elr));
        for copy in &mut self.copies {
            let ProcessId::Broker(broker) = copy.process else { continue };
            // A replica loses its exemption once it has left the ISR and the eligible leader replicas, because it needs all
            // committed records to rejoin. A replica that was already neither in the ISR nor an eligible leader replica stays
            // exempt until its broker re-registers (KIP-903). Until the broker re-registers, a proposal made before the data loss
            // can still add the replica to the ISR.
            let is_released = !after.contains(broker) && (before.contains(broker) || copy.has_registered);
            copy.is_suspect &= !is_released;
        }
        // Clients stop using the old leader as soon as they learn the new epoch, even if that leader has not resigned.
        self.newest_leader = self.newest_leader.filter(|(_, epoch)| *epoch >= facts.epoch);
        let is_same_epoch = self.facts.as_ref().is_some_and(|known| known.epoch == facts.epoch);
        let earlier = if is_same_epoch { self.least_replicas } else { usize::MAX };
        self.least_replicas = facts.replicas.len().min(earlier);
        self.facts = Some(facts);
    }

    /// Marks the partition as deleted, after which no guarantees apply to it.
    pub(in crate::check) fn delete(&mut self) {
        self.is_deleted = true;
        self.facts = None;
        self.newest_leader = None;
    }

    /// Deletes a replica's log. A leader that is unaware of the deletion may still count the replica as in sync. The deletion is
    /// not data loss if the controller no longer considers the replica electable.
    pub(in crate::check) fn delete_copy(&mut self, process: ProcessId) {
        self.forget_role(process);
        if !self.is_candidate(process) {
            self.excuse(process);
        }
        let trunk = std::mem::take(&mut self.trunk);
        if let Some(copy) = self.existing_copy_mut(process) {
            copy.delete(&trunk);
        }
        self.trunk = trunk;
    }

    /// Notes that a replica's disk lost or corrupted data in this log. The replica is exempt from checks until it has left the
    /// ISR.
    pub(in crate::check) fn suspect(&mut self, process: ProcessId, disk: DiskState) {
        let copy = self.copy_mut(process);
        copy.remember();
        copy.disk = copy.disk.max(disk);
        copy.has_lost_unsynced |= disk == DiskState::LostUnsynced;
        copy.is_suspect = true;
        copy.has_registered = false;
        self.excuse(process);
    }

    /// Allows leaders to treat a replica as in sync until they learn that the replica lost data. This exemption applies to current
    /// leaders and to brokers that do not yet know that they have been elected leader.
    fn excuse(&mut self, process: ProcessId) {
        let ProcessId::Broker(broker) = process else { return };
        let epoch = self.facts.as_ref().map_or(self.newest_epoch, |facts| facts.epoch);
        self.copy_mut(process).lost_in = Some(epoch);
        for leader in self.copies.iter_mut().filter(|copy| copy.leads.is_some()) {
            leader.quorum.excused = leader.quorum.excused.with(broker);
        }
    }

    fn existing_copy_mut(&mut self, process: ProcessId) -> Option<&mut LogCopy> {
        self.copies.iter_mut().find(|copy| copy.process == process)
    }
}
