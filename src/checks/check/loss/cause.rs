//! Determines why an acknowledged record was lost. The client summary,
//! [`Explanation`](super::Explanation) and the diagnosis all use this classification.
//!
//! Kafka protects a record once it is committed, because every replica that can be elected then has
//! it. If a committed record is missing on a leader, that leader either lost the record after it
//! had become electable, or became electable without the record.
//!
//! Invariant: every cause needs its own evidence in the [`History`]. Without such evidence, the
//! cause is unknown.

use std::sync::Arc;

use crate::check::Subject;
use tribunal_model::event::{Acks, PartitionFacts, TruncationReason};
use tribunal_model::ids::{
    BrokerId, BrokerSet, LeaderEpoch, Offset, ProcessId, Step, TopicPartition,
};
use tribunal_trace::history::{
    Acknowledgment, Crash, DiskFailure, EventTime, History, Leadership, MetadataChange,
    PartitionHistory, Removal, RemovalKind, StoredRecord,
};

pub(super) const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LossCause {
    /// A record with `acks=0` never reached a log.
    NeverStored,
    AcksNone,
    AcksLeader,
    DeposedLeader,
    UncleanElection,
    IsrOfOne,
    SingleReplica,
    PowerFailure,
    DiskLoss,
    LastReplicaStanding,
    HighWatermarkTruncation,
    EarlyIsrJoin,
    StaleBrokerEpoch,
    IgnoredProposedReplica,
    LateIsrChange,
    UnsyncedDirectory,
    ReusedSequence,
}

/// Records of one producer and one partition that were lost together. The details describe the
/// first record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub partition: TopicPartition,
    pub first: Acknowledgment,
    pub records: u64,
    /// The offset after the last lost record.
    pub end: Offset,
    pub was_committed: bool,
    pub cause: Option<LossCause>,
    pub time: EventTime,
    pub stored: Vec<StoredRecord>,
    /// The first leader without the record, and the event at which it took over.
    pub takeover: Option<(ProcessId, EventTime)>,
    /// The events that are specific to the cause.
    pub evidence: Vec<Step>,
    pub replicas: BrokerSet,
    /// The replicas whose power or disk failed.
    pub failed: BrokerSet,
    /// The rack that contains all failed replicas, if there are several.
    pub rack: Option<Arc<String>>,
    /// The removal that made the loss final, if a replica's own failure caused the loss.
    pub removal: Option<Removal>,
    /// The election that replaced the leader that appended the record.
    pub(super) successor: Option<(BrokerId, EventTime)>,
    /// The number of records that the leader appended after that election.
    pub(super) deposed_records: u64,
    /// Whether the leader was the only in-sync replica when it committed the record or, without a
    /// commit, appended it.
    pub(super) was_leader_alone: bool,
    pub(super) is_unclean: bool,
    pub(super) is_fallback: bool,
    pub(super) has_unclean_override: bool,
}

impl Loss {
    /// Explains the loss of one record. `detected` is a step at which the record was missing.
    pub(in crate::check) fn new(
        index: &History,
        partition: TopicPartition,
        record: Acknowledgment,
        detected: Step,
    ) -> Self {
        let mut loss = Self::unexplained(index, partition, record);
        let Some(history) = index.logs.partition(partition) else { return loss };
        let Acknowledgment { offset, time, .. } = record;
        let Some(append) = history.append_of(&record) else {
            let duplicate = history
                .duplicates
                .iter()
                .rfind(|(offsets, found)| offsets.contains(&offset) && found.step < time.step);
            loss.evidence.extend(duplicate.map(|(_, found)| found.step));
            return Self { cause: duplicate.map(|_| LossCause::ReusedSequence), ..loss };
        };
        loss.stored = index.logs.stored(partition, offset, append.epoch);
        let append = loss.stored.first().copied().unwrap_or(append);
        let takeover = first_leader_without(history, &loss.stored, append, detected);
        loss.takeover = takeover.map(|leadership| (leadership.leader, leadership.since));
        let last_removal =
            loss.stored.iter().filter_map(|stored| Some(stored.removal?.origin)).max();
        loss.time = takeover.map(|leadership| leadership.since).or(last_removal).unwrap_or(time);
        loss.replicas =
            history.metadata_at(loss.time.step).map_or(loss.replicas, PartitionFacts::replica_set);
        let commit = history.commit(offset, &loss.stored);
        loss.was_committed = commit.is_some();
        loss.cause =
            Classifier { index, history, append, takeover, commit, loss: &mut loss }.cause();
        loss
    }

    pub(in crate::check) fn never_stored(
        index: &History,
        partition: TopicPartition,
        record: Acknowledgment,
    ) -> Self {
        let metadata = index.logs.partition(partition).map_or(&[][..], |history| &history.metadata);
        let by = metadata
            .iter()
            .rev()
            .filter(|change| change.time <= record.time)
            .find_map(|change| change.facts.leader);
        Self {
            cause: Some(LossCause::NeverStored),
            ..Self::unexplained(index, partition, Acknowledgment { by, ..record })
        }
    }

    fn unexplained(index: &History, partition: TopicPartition, first: Acknowledgment) -> Self {
        Self {
            partition,
            first,
            records: 1,
            end: first.offset.next(),
            was_committed: false,
            cause: None,
            time: first.time,
            stored: Vec::new(),
            takeover: None,
            evidence: Vec::new(),
            replicas: BrokerSet::EMPTY,
            failed: BrokerSet::EMPTY,
            rack: None,
            removal: None,
            successor: None,
            deposed_records: 0,
            was_leader_alone: false,
            is_unclean: false,
            is_fallback: false,
            has_unclean_override: index.logs.has_override(partition.topic, UNCLEAN_ELECTION),
        }
    }

    /// Returns the value that all records of one loss share. A leader change is one loss, even if
    /// the former leader accepted some of the records after the election.
    pub(in crate::check) fn key(
        &self,
    ) -> (EventTime, TopicPartition, ProcessId, Option<LossCause>) {
        let cause = self.cause.map(|cause| {
            if cause == LossCause::DeposedLeader { LossCause::AcksLeader } else { cause }
        });
        (self.time, self.partition, self.first.producer, cause)
    }

    pub fn subject(&self) -> Subject {
        Subject {
            partition: Some(self.partition),
            offsets: Some(self.first.offset..self.end),
            process: Some(self.first.producer),
            ..Subject::default()
        }
    }

    pub(in crate::check) fn add(&mut self, other: &Self) {
        self.records += other.records;
        self.end = self.end.max(other.end);
        self.deposed_records += other.deposed_records;
    }

    /// Returns the brokers whose logs contained the record after a step.
    pub(super) fn replicas_at(&self, step: Step) -> BrokerSet {
        self.stored
            .iter()
            .filter(|stored| stored.exists_at(step))
            .filter_map(|stored| broker(stored.server))
            .collect()
    }
}

fn broker(process: ProcessId) -> Option<BrokerId> {
    if let ProcessId::Broker(broker) = process { Some(broker) } else { None }
}

/// Returns the first of the consecutive leaders that lacked the record at `detected`, or else the
/// next leader that lacked it.
fn first_leader_without<'a>(
    history: &'a PartitionHistory,
    stored: &[StoredRecord],
    append: StoredRecord,
    detected: Step,
) -> Option<&'a Leadership> {
    let is_later = |it: &&Leadership| {
        !it.is_stale && (it.epoch, it.since.step) > (append.epoch, append.written)
    };
    let mut first = None;
    for leadership in history.leaderships.iter().filter(is_later) {
        if first.is_some() && leadership.since.step > detected {
            break;
        }
        let has_record = stored.iter().any(|stored| {
            stored.server == leadership.leader && stored.exists_at(leadership.since.step)
        });
        first = first.or(Some(leadership)).filter(|_| !has_record);
    }
    first
}

struct Classifier<'a> {
    index: &'a History,
    history: &'a PartitionHistory,
    append: StoredRecord,
    takeover: Option<&'a Leadership>,
    commit: Option<(Step, LeaderEpoch)>,
    loss: &'a mut Loss,
}

impl<'a> Classifier<'a> {
    fn cause(&mut self) -> Option<LossCause> {
        let shrink = self.shrink_to_leader();
        let admission = self.admission();
        self.loss.was_leader_alone = shrink.is_some();
        let removal = self.takeover.and_then(|leadership| self.last_removal(leadership.leader));
        // An admission explains nothing if the replica still had the record afterward.
        let admission = admission
            .filter(|(_, change)| removal.is_none_or(|removal| removal.step < change.time.step));
        self.loss.is_unclean = admission.is_some_and(|(_, change)| change.is_unclean);
        if let Some(Removal {
            kind: RemovalKind::Truncated { reason: TruncationReason::HighWatermark, .. },
            ..
        }) = removal
            && admission.is_none()
        {
            self.loss.removal = removal;
            return Some(LossCause::HighWatermarkTruncation);
        }
        if self.commit.is_none()
            && self.loss.first.acks != Acks::All
            && self.loss.replicas.len() != 1
        {
            return Some(self.uncommitted());
        }
        self.loss.evidence.extend(
            shrink.filter(|_| self.loss.replicas.len() > 1).map(|(_, change)| change.time.step),
        );
        let disk_losses = self.disk_losses();
        match admission {
            // If no replica had the record anymore, no other election could have saved it.
            Some((_, change))
                if change.is_unclean
                    && (disk_losses.is_empty() || !self.survivors().is_empty()) =>
            {
                self.loss.evidence.push(change.time.step);
                // If the leader itself removed its followers, they were still available, and
                // acks=all silently stopped using them.
                let proposal = shrink.and_then(|(before, change)| self.proposal(before, change));
                let has_dropped_followers = proposal.is_some() && self.loss.first.acks == Acks::All;
                Some(if has_dropped_followers {
                    LossCause::IsrOfOne
                } else {
                    LossCause::UncleanElection
                })
            }
            Some((before, change)) if !change.is_unclean => {
                self.isr_expansion(before, change, removal).or_else(|| {
                    let is_relevant = self.loss.is_fallback || self.survivors().is_empty();
                    self.storage_failure(removal.filter(|_| is_relevant)?, &disk_losses)
                })
            }
            None if self.takeover.is_some() => self.storage_failure(removal?, &disk_losses),
            _ => {
                self.loss.is_unclean = false;
                self.storage_failure(
                    *disk_losses.iter().max_by_key(|removal| removal.origin)?,
                    &disk_losses,
                )
            }
        }
    }

    fn uncommitted(&mut self) -> LossCause {
        let later =
            self.history.metadata.iter().filter(|change| change.facts.epoch > self.append.epoch);
        let mut elections = later.filter_map(|change| Some((change.facts.leader?, change.time)));
        self.loss.successor =
            elections.find(|(leader, _)| ProcessId::Broker(*leader) != self.append.server);
        let election = self
            .loss
            .successor
            .map(|(_, time)| time.step)
            .filter(|step| *step < self.append.written);
        self.loss.evidence.extend(election);
        self.loss.deposed_records = u64::from(election.is_some());
        match (self.loss.first.acks, election) {
            (Acks::None, _) => LossCause::AcksNone,
            (_, Some(_)) => LossCause::DeposedLeader,
            (_, None) => LossCause::AcksLeader,
        }
    }

    /// Returns each change up to a step and an epoch, together with its predecessor. The latest
    /// change comes first.
    fn changes(
        &self,
        step: Step,
        epoch: LeaderEpoch,
    ) -> impl Iterator<Item = (&'a MetadataChange, &'a MetadataChange)> + use<'a> {
        let pairs = self.history.metadata.iter().zip(self.history.metadata.iter().skip(1)).rev();
        // A broker can apply a change before a controller reports it.
        pairs.skip_while(move |(before, change)| {
            change.facts.epoch > epoch || (before.facts.epoch == epoch && change.time.step > step)
        })
    }

    /// Returns the change that left only one replica in the ISR, if the record was written to such
    /// an ISR.
    fn shrink_to_leader(&self) -> Option<(&'a MetadataChange, &'a MetadataChange)> {
        let (step, epoch) = self.commit.unwrap_or((self.append.written, self.append.epoch));
        let shrink =
            self.changes(step, epoch).take_while(|(_, change)| change.facts.isr.len() <= 1).last();
        shrink.filter(|_| self.loss.replicas_at(step).len() <= 1)
    }

    /// Returns the change that last made the new leader electable.
    fn admission(&mut self) -> Option<(&'a MetadataChange, &'a MetadataChange)> {
        let takeover = self.takeover?;
        let leader = broker(takeover.leader)?;
        let is_electable = |change: &MetadataChange| {
            change.facts.isr.contains(leader) || change.facts.elr.contains(leader)
        };
        for (before, change) in self.changes(takeover.since.step, takeover.epoch) {
            if is_electable(change) && !is_electable(before) {
                if !change.is_fallback {
                    return Some((before, change));
                }
                self.loss.is_fallback = true;
            }
        }
        None
    }

    /// Returns the step at which the leader requested an ISR change, or `None` if the controller
    /// initiated the change.
    fn proposal(&self, before: &MetadataChange, change: &MetadataChange) -> Option<Step> {
        let mut proposals = self
            .history
            .proposals
            .iter()
            .filter(|it| (before.time.step..change.time.step).contains(&it.step));
        proposals
            .find(|it| it.isr == change.facts.isr && broker(it.leader) == before.facts.leader)
            .map(|it| it.step)
    }

    /// Explains why a replica without a committed record could join the ISR.
    fn isr_expansion(
        &mut self,
        before: &MetadataChange,
        change: &MetadataChange,
        removal: Option<Removal>,
    ) -> Option<LossCause> {
        let (proposal, (commit, commit_epoch)) = (self.proposal(before, change)?, self.commit?);
        let proposer = self
            .history
            .leaderships
            .iter()
            .find(|leadership| leadership.epoch == before.facts.epoch)?;
        let has_restarted = |removal: &Removal| {
            let restart = self
                .crash(*removal)
                .and_then(|crash| crash.restart)
                .map_or(removal.step, |restart| restart.step);
            removal.kind.is_storage_failure() && (proposal..change.time.step).contains(&restart)
        };
        let cause = if removal.as_ref().is_some_and(has_restarted) && !self.loss.is_fallback {
            self.loss.removal = removal;
            LossCause::StaleBrokerEpoch
        } else if removal.is_some_and(|removal| removal.step > proposal) {
            return None;
        } else if commit > proposal && commit_epoch == proposer.epoch {
            self.loss.evidence.extend(before.rejection);
            if before.rejection.is_some() {
                LossCause::LateIsrChange
            } else {
                LossCause::IgnoredProposedReplica
            }
        } else if commit_epoch < proposer.epoch
            && proposer.first_high_watermark <= self.loss.first.offset
        {
            self.loss.evidence.push(proposer.since.step);
            LossCause::EarlyIsrJoin
        } else {
            return None;
        };
        self.loss.evidence.extend([proposal, change.time.step]);
        Some(cause)
    }

    /// Returns how a replica had lost the record by the time of the loss. A replica that is still
    /// down counts too.
    fn last_removal(&self, server: ProcessId) -> Option<Removal> {
        let stored = self
            .loss
            .stored
            .iter()
            .rfind(|stored| stored.server == server && stored.written <= self.loss.time.step)?;
        stored.removal.filter(|removal| removal.origin <= self.loss.time)
    }

    fn disk_losses(&self) -> Vec<Removal> {
        let removals = self
            .loss
            .replicas
            .iter()
            .filter_map(|replica| self.last_removal(ProcessId::Broker(replica)));
        removals.filter(|removal| removal.kind.is_storage_failure()).collect()
    }

    /// Returns the replicas that had the record at the time of the loss, or received it later from
    /// a deposed leader.
    fn survivors(&self) -> BrokerSet {
        let intact =
            self.loss.stored.iter().filter(|stored| {
                stored.removal.is_none_or(|removal| removal.origin > self.loss.time)
            });
        intact.filter_map(|stored| broker(stored.server)).collect()
    }

    fn crash(&self, removal: Removal) -> Option<&'a Crash> {
        self.index.logs.crashes().iter().find(|crash| crash.time == removal.origin)
    }

    /// Explains why the other replicas did not make up for the failure of one replica's storage.
    fn storage_failure(&mut self, removal: Removal, disk_losses: &[Removal]) -> Option<LossCause> {
        if !removal.kind.is_storage_failure() {
            return None;
        }
        let mut failures: Vec<_> =
            disk_losses.iter().map(|other| (other.process, other.origin.step)).collect();
        // A replica that lost power at the same time is not eligible either, even if its disk
        // happened to keep the record.
        if let Some(own) = self.crash(removal) {
            let precedes_restart = |first: &Crash, second: &Crash| {
                second.restart.is_none_or(|restart| first.time < restart)
            };
            let overlapping = self
                .index
                .logs
                .crashes()
                .iter()
                .filter(|it| precedes_restart(it, own) && precedes_restart(own, it));
            let had_record = |it: &&Crash| {
                self.loss
                    .stored
                    .iter()
                    .any(|on| on.server == it.server && on.exists_at(it.time.step))
            };
            // If all replicas failed together, a larger ISR would not have saved the record.
            let down: BrokerSet =
                overlapping.clone().filter_map(|crash| broker(crash.server)).collect();
            let is_replica = |it: &Crash| {
                broker(it.server).is_some_and(|broker| self.loss.replicas.contains(broker))
            };
            let is_total = down.is_superset(self.loss.replicas);
            let counts = |it: &&Crash| {
                had_record(it) || (is_total && is_replica(it) && it.time.step > self.append.written)
            };
            failures
                .extend(overlapping.filter(counts).map(|crash| (crash.server, crash.time.step)));
        }
        let failed: BrokerSet = failures.iter().filter_map(|(server, _)| broker(*server)).collect();
        let first_failure = failures.iter().map(|(_, step)| *step).min()?;
        let has_isr_failed = self
            .history
            .metadata_at(first_failure)
            .is_some_and(|facts| failed.is_superset(facts.isr));
        let cause = match removal.kind {
            RemovalKind::Recovered { disk: DiskFailure::UnsyncedDirectory, .. } => {
                LossCause::UnsyncedDirectory
            }
            _ if self.loss.replicas.len() == 1 => LossCause::SingleReplica,
            kind if failed.len() > 1
                && (self.loss.is_fallback
                    || has_isr_failed
                    || failed.is_superset(self.survivors())) =>
            {
                if kind.is_power_failure() {
                    LossCause::PowerFailure
                } else {
                    LossCause::DiskLoss
                }
            }
            _ if self.loss.was_leader_alone && self.survivors().is_empty() => LossCause::IsrOfOne,
            _ => {
                self.loss.evidence.push(self.became_last_replica()?);
                LossCause::LastReplicaStanding
            }
        };
        let mut racks =
            failed.iter().map(|replica| self.index.logs.rack(ProcessId::Broker(replica)));
        self.loss.rack = racks
            .next()
            .flatten()
            .filter(|first| failed.len() > 1 && racks.all(|rack| rack == Some(*first)))
            .cloned();
        self.loss.evidence.extend(failures.iter().map(|(_, step)| *step));
        (self.loss.failed, self.loss.removal) = (failed, Some(removal));
        if cause != LossCause::LastReplicaStanding {
            self.loss.time = removal.origin;
        }
        Some(cause)
    }

    /// Returns the step since which the ISR had contained no replica other than the new leader.
    fn became_last_replica(&self) -> Option<Step> {
        let takeover = self.takeover?;
        let alone = BrokerSet::EMPTY.with(broker(takeover.leader)?);
        let changes = self.changes(takeover.since.step, takeover.epoch);
        changes
            .take_while(|(_, change)| alone.is_superset(change.facts.isr))
            .last()
            .map(|(_, change)| change.time.step)
    }
}
