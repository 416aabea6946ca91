//! The state of each partition that checks share: the committed log, every replica's difference from it, the leader, and the
//! committed metadata.
//!
//! The committed log ends at the *true high watermark*: the highest offset that any leader ever advanced to, answered an acks=all
//! request with, or returned to a consumer. No broker knows it; it exists only in the trace.
//!
//! Invariant: an event costs the records that it has (and a commit the records that it commits), never a scan of a log. Only a loss
//! does: then the committed log is truncated to the new leader's, so that later events are judged on their own.
//!
//! `logs` has the changes of the replicas' logs.
//!
//! Called by: `Checks`, before or after the checks that read it.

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
    /// The index of the partition that was changed last: every check that hears of the change asks for it.
    last: usize,
    partitions: Vec<PartitionLedger>,
}

impl Ledger {
    /// The ledger of a partition, created if it is new.
    pub(in crate::check) fn partition_mut(&mut self, partition: TopicPartition) -> &mut PartitionLedger {
        if self.last_changed().is_none_or(|last| last.partition != partition) {
            self.last = *self.indexes.entry(partition).or_insert_with(|| {
                self.partitions.push(PartitionLedger::new(partition));
                self.partitions.len() - 1
            });
        }
        self.partitions.get_mut(self.last).expect("every index in the table is one of the list")
    }

    pub(in crate::check) fn partition(&self, partition: TopicPartition) -> Option<&PartitionLedger> {
        let last = self.last_changed().filter(|last| last.partition == partition);
        last.or_else(|| self.partitions.get(*self.indexes.get(&partition)?))
    }

    fn last_changed(&self) -> Option<&PartitionLedger> {
        self.partitions.get(self.last)
    }

    /// A partition of which a change is told: the state knows it by then.
    pub(in crate::check) fn of(&self, partition: TopicPartition) -> &PartitionLedger {
        self.partition(partition).expect("the state has each partition that it tells of")
    }

    /// Whether a consumer that reads on from there can expect the record.
    pub(in crate::check) fn is_readable(&self, partition: TopicPartition, offset: Offset) -> bool {
        self.partition(partition).is_some_and(|ledger| ledger.is_readable(offset))
    }

    /// Every partition except the metadata log.
    pub(in crate::check) fn data_partitions(&self) -> impl Iterator<Item = &PartitionLedger> {
        self.partitions.iter().filter(|ledger| ledger.is_data())
    }

    /// A topic was deleted. Returns its partitions.
    pub(in crate::check) fn delete_topic(&mut self, topic: TopicId) -> Vec<TopicPartition> {
        let of_topic = self.partitions.iter_mut().filter(|ledger| ledger.partition.topic == topic);
        of_topic
            .map(|ledger| {
                ledger.delete();
                ledger.partition
            })
            .collect()
    }

    /// A process ended, and with it every role.
    pub(in crate::check) fn forget_roles(&mut self, process: ProcessId) {
        for ledger in &mut self.partitions {
            ledger.forget_role(process);
            if let Some(copy) = ledger.existing_copy_mut(process) {
                (copy.is_unread, copy.has_role) = (true, false);
            }
        }
    }

    /// The folders of a server's logs may not be on its disk, and those of deleted logs may still be.
    pub(in crate::check) fn doubt_folders(&mut self, process: ProcessId) {
        for ledger in self.partitions.iter_mut().filter(|ledger| ledger.copy(process).is_some()) {
            let copy = ledger.copy_mut(process);
            copy.may_hold_more = true;
            copy.flushed = copy.start;
        }
    }

    /// A server's disk is empty now.
    pub(in crate::check) fn empty_disk(&mut self, process: ProcessId) {
        for ledger in &mut self.partitions {
            if ledger.copy(process).is_none() {
                continue;
            }
            // First, because it remembers the log as it was: an acks=all answer may still count this copy.
            ledger.suspect(process, DiskState::Whole);
            let copy = ledger.copy_mut(process);
            copy.restart(Offset::ZERO);
            copy.cache = EpochModel::default();
            copy.disk = DiskState::Whole;
        }
    }

    /// A broker has registered again, so that no proposal can name its old incarnation any more.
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

/// The result of an advance of the committed log.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct CommitAdvance {
    /// The first offset that is newly committed (included).
    pub(in crate::check) from: Offset,
    /// The end (excluded).
    pub(in crate::check) to: Offset,
    /// The first offset at which the leader's log differs from what was committed before.
    pub(in crate::check) differs_at: Option<Offset>,
}

#[derive(Clone, Debug)]
pub(in crate::check) struct PartitionLedger {
    pub(in crate::check) partition: TopicPartition,
    /// The committed metadata.
    pub(in crate::check) facts: Option<Arc<PartitionFacts>>,
    /// The broker that acts as leader in the newest epoch, while it is up and the controller has not elected another.
    pub(in crate::check) newest_leader: Option<(ProcessId, LeaderEpoch)>,
    newest_epoch: LeaderEpoch,
    /// The smallest replication factor in the present leader epoch: a leader may not know of a larger one yet.
    pub(in crate::check) least_replicas: usize,
    /// Its topic was deleted.
    pub(in crate::check) is_deleted: bool,
    /// Every eligible replica had an unclean shutdown (KIP-966): its records may be lost.
    pub(in crate::check) is_beyond_promise: bool,
    /// Records committed by leaders before this epoch may be lost, for that reason.
    pub(in crate::check) given_up_before: LeaderEpoch,
    /// The leader's log end a while ago.
    pub(in crate::check) pace: CommitPace,
    pub(in crate::check) transactions: CopyTransactions,
    /// Committed offsets that some replica's cleaner removed.
    pub(in crate::check) cleaned: Ranges,
    /// The highest log start offset that any replica ever had: records below may be unreadable.
    pub(in crate::check) highest_start: Offset,
    /// The committed log: one entry for each offset below the true high watermark. A replica's log is kept as a difference from it.
    trunk: Vec<ComparedRecord>,
    commits: Vec<(LeaderEpoch, Offset)>,
    copies: Vec<LogCopy>,
}

impl PartitionLedger {
    /// A partition without any events.
    pub(in crate::check) fn new(partition: TopicPartition) -> Self {
        Self {
            partition,
            facts: None,
            newest_leader: None,
            newest_epoch: LeaderEpoch::ZERO,
            least_replicas: usize::MAX,
            is_deleted: false,
            is_beyond_promise: false,
            given_up_before: LeaderEpoch::ZERO,
            pace: CommitPace::default(),
            transactions: CopyTransactions::default(),
            cleaned: Ranges::default(),
            highest_start: Offset::ZERO,
            trunk: Vec::new(),
            commits: Vec::new(),
            copies: Vec::new(),
        }
    }

    /// An offset of this partition.
    pub(in crate::check) fn place(&self, offset: Offset) -> Place {
        Place::new(self.partition, offset)
    }

    /// Whether these committed metadata are newer than what is known. Of a deleted partition nothing is.
    pub(in crate::check) fn is_news(&self, now: &PartitionFacts) -> bool {
        !self.is_deleted && self.facts.as_ref().is_none_or(|known| known.partition_epoch < now.partition_epoch)
    }

    /// Whether it has clients' records, not metadata.
    pub(in crate::check) fn is_data(&self) -> bool {
        self.partition != TopicPartition::METADATA
    }

    pub(in crate::check) fn isr(&self) -> BrokerSet {
        self.facts.as_ref().map_or(BrokerSet::EMPTY, |facts| facts.isr)
    }

    pub(in crate::check) fn is_in_sync(&self, process: ProcessId) -> bool {
        matches!(process, ProcessId::Broker(broker) if self.isr().contains(broker))
    }

    /// The true high watermark.
    pub(in crate::check) fn committed_end(&self) -> Offset {
        end_of(&self.trunk)
    }

    /// Whether a consumer can expect to read the record at `offset`: it is committed, no replica's log starts after it, no
    /// replica's cleaner removed it, and it is neither a marker nor part of an aborted transaction.
    pub(in crate::check) fn is_readable(&self, offset: Offset) -> bool {
        let is_there = offset >= self.highest_start && self.committed(offset).is_some() && !self.cleaned.contains(offset);
        is_there && !self.transactions.is_hidden(offset)
    }

    /// The committed record at `offset`.
    pub(in crate::check) fn committed(&self, offset: Offset) -> Option<ComparedRecord> {
        entry_at(&self.trunk, offset)
    }

    /// Whether the committed log has the record before `offset` as well, neither deleted nor cleaned away on any replica.
    pub(in crate::check) fn has_before(&self, offset: Offset, digest: Digest) -> bool {
        let is_it = |at: Offset| self.committed(at).is_some_and(|entry| entry.digest == digest) && !self.cleaned.contains(at);
        (self.highest_start.0..offset.0).map(Offset).any(is_it)
    }

    /// The end (excluded) of what leaders of epochs before `epoch` committed.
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

    /// One replica's log, empty if it is new.
    pub(in crate::check) fn copy_mut(&mut self, process: ProcessId) -> &mut LogCopy {
        let index = self.copies.iter().position(|copy| copy.process == process).unwrap_or_else(|| {
            self.copies.push(LogCopy::new(process));
            self.copies.len() - 1
        });
        self.copies.get_mut(index).expect("it was found or made above")
    }

    /// The record at `offset` of a replica's log.
    pub(in crate::check) fn entry(&self, copy: &LogCopy, offset: Offset) -> Option<ComparedRecord> {
        copy.entry(&self.trunk, offset)
    }

    /// From now on the transactions are those of this leader's log. Returns those that have ended.
    pub(in crate::check) fn lead_transactions(&mut self, leader: ProcessId, epoch: LeaderEpoch) -> Vec<EndedTransaction> {
        let mut transactions = std::mem::take(&mut self.transactions);
        let copy = self.copy(leader);
        let ended = transactions.lead(epoch, |offset, written_in| {
            // A record that was cleaned, or removed with the beginning of the log, does not tell another history.
            let is_it = |copy| self.entry(copy, offset).is_none_or(|entry| entry.epoch == written_in);
            copy.is_some_and(|copy| offset < copy.end() && is_it(copy))
        });
        self.transactions = transactions;
        ended
    }

    /// Whether a replica's log has this record at `offset`, or starts after it.
    pub(in crate::check) fn holds(&self, copy: &LogCopy, offset: Offset, digest: Digest) -> bool {
        offset < copy.start || self.entry(copy, offset).is_some_and(|entry| entry.digest == digest)
    }

    /// The record at `offset` that a replica had when its disk last lost data.
    pub(in crate::check) fn entry_before_loss(&self, copy: &LogCopy, offset: Offset) -> Option<ComparedRecord> {
        copy.entry_before_loss(&self.trunk, offset)
    }

    /// Whether a replica has all committed records that no replica has deleted by retention. A follower may differ below its leader's
    /// log start: the leader has forgotten the epochs there, and the follower deletes these records with its next answer.
    pub(in crate::check) fn holds_all_committed(&self, copy: &LogCopy) -> bool {
        let end = self.committed_end();
        copy.agreed() >= end
            || copy.end() >= end && {
                let from = copy.agreed().max(self.highest_start);
                (from.0..end.0).map(Offset).all(|offset| self.entry(copy, offset) == self.committed(offset))
            }
    }

    /// The first offset below `end` at which the first log has a record that the second does not have.
    pub(in crate::check) fn first_difference(&self, one: &LogCopy, other: &LogCopy, end: Offset) -> Option<Offset> {
        if one.agreed().min(other.agreed()) >= end {
            return None;
        }
        let last = end.previous()?;
        let chain = |copy: &LogCopy| self.entry(copy, last).map(|entry| entry.chain);
        // A chain covers the whole log up to its record, so one comparison shows that two logs are equal.
        if chain(one).is_none_or(|chain_of_one| chain(other) == Some(chain_of_one)) {
            return None;
        }
        let from = one.agreed().min(other.agreed()).max(one.start).max(other.start);
        (from.0..end.0).map(Offset).find(|offset| self.entry(one, *offset) != self.entry(other, *offset))
    }

    /// A replica that has this record, which a consumer read beyond the true high watermark.
    pub(in crate::check) fn exposed_by(&self, offset: Offset, digest: Digest) -> Option<ProcessId> {
        if offset < self.committed_end() {
            return None;
        }
        let has = |copy: &&LogCopy| self.entry(copy, offset).is_some_and(|entry| entry.digest == digest);
        self.copies.iter().find(has).map(|copy| copy.process)
    }

    /// A leader of `epoch` reports that all below `to` is committed.
    pub(in crate::check) fn advance_committed(&mut self, process: ProcessId, epoch: LeaderEpoch, to: Offset) -> CommitAdvance {
        let from = self.committed_end();
        let mut commit = CommitAdvance { from, to: from, differs_at: None };
        let Some(copy) = self.copies.iter().find(|copy| copy.process == process) else { return commit };
        // The leader commits another record than the committed one. The first stays in the committed log, so that its loss is
        // reported.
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

    /// A broker acts as the leader. Returns whether there is or was no leader in a newer epoch.
    pub(in crate::check) fn become_leader(&mut self, process: ProcessId, epoch: LeaderEpoch, high_watermark: Offset) -> bool {
        let excused = self.suspects().union(self.lost_since(epoch));
        let copy = self.copy_mut(process);
        copy.is_offline = false;
        copy.quorum = LeaderQuorum { excused, ..LeaderQuorum::default() };
        copy.leads = Some(epoch);
        copy.led = Some((epoch, high_watermark));
        copy.high_watermark = high_watermark;
        let newest = self.facts.as_ref().map_or(self.newest_epoch, |facts| facts.epoch.max(self.newest_epoch));
        // It acts on old metadata: the controller has changed the leader since.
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

    /// A process is no longer the leader of this partition.
    pub(in crate::check) fn forget_role(&mut self, process: ProcessId) {
        if let Some(copy) = self.existing_copy_mut(process) {
            copy.leads = None;
        }
        self.newest_leader = self.newest_leader.filter(|(leader, _)| *leader != process);
    }

    /// The committed metadata of the partition changed.
    pub(in crate::check) fn change(&mut self, facts: Arc<PartitionFacts>) {
        let (before, after) = (self.candidates(), facts.isr.union(facts.elr));
        for copy in &mut self.copies {
            let ProcessId::Broker(broker) = copy.process else { continue };
            // Outside the ISR and the eligible leaders a replica counts again: it can return only with all committed records. If it
            // was outside already, a proposal from before its loss may still add it, until it has registered again (KIP-903).
            let is_released = !after.contains(broker) && (before.contains(broker) || copy.has_registered);
            copy.is_suspect &= !is_released;
        }
        // Clients leave the old leader as soon as they know the new epoch, whether it has resigned or not.
        self.newest_leader = self.newest_leader.filter(|(_, epoch)| *epoch >= facts.epoch);
        let is_same_epoch = self.facts.as_ref().is_some_and(|known| known.epoch == facts.epoch);
        let earlier = if is_same_epoch { self.least_replicas } else { usize::MAX };
        self.least_replicas = facts.replicas.len().min(earlier);
        self.facts = Some(facts);
    }

    /// The topic was deleted: nothing is promised about it any more.
    pub(in crate::check) fn delete(&mut self) {
        self.is_deleted = true;
        self.facts = None;
        self.newest_leader = None;
    }

    /// A replica's log was deleted. A leader that does not know that yet may still count on it; if the controller does not, that is
    /// no loss.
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

    /// The replica's disk lost data of this log (or worse): it does not count until it has left the ISR.
    pub(in crate::check) fn suspect(&mut self, process: ProcessId, disk: DiskState) {
        let copy = self.copy_mut(process);
        copy.remember();
        copy.disk = copy.disk.max(disk);
        copy.is_suspect = true;
        copy.has_registered = false;
        self.excuse(process);
    }

    /// Leaders may count on this replica until they know of the loss, present ones and those that are elected but do not know it
    /// yet.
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
