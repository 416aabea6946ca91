//! The history of one partition's replicas, leaders and metadata.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::order::AppendOrder;
use super::replica::ReplicaHistory;
use super::{
    AcknowledgedRecord, Acknowledgment, Crash, DuplicateRecord, EventTime, LossPeriod, StoredRecord,
};
use super::{CommittedLog, Span};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ControllerFact, Event, Fact, LogFact, PartitionFacts, ReplicaFact};
use tribunal_model::ids::{BrokerSet, Digest, LeaderEpoch, Offset, ProcessId, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// The period in which a broker acted as the leader of one epoch.
#[derive(Clone, Debug)]
pub struct Leadership {
    pub leader: ProcessId,
    pub epoch: LeaderEpoch,
    pub since: EventTime,
    pub first_high_watermark: Offset,
    /// Whether the leader of a later epoch had already taken over.
    pub is_stale: bool,
    high_watermarks: Vec<(Offset, Step)>,
}

/// A committed change of a partition's metadata.
#[derive(Clone, Debug)]
pub struct MetadataChange {
    /// The event of the election if the leader changed, and otherwise the event of the change.
    pub time: EventTime,
    pub facts: Arc<PartitionFacts>,
    /// Whether the change elected a replica that was neither in sync nor eligible.
    pub is_unclean: bool,
    /// Whether no eligible replica was left, so that the controller elected the last known leader
    /// (KIP-966). Such an election does not depend on `unclean.leader.election.enable`.
    pub is_fallback: bool,
    /// The last step at which the controller rejected a proposal with INELIGIBLE_REPLICA while this
    /// metadata was current.
    pub rejection: Option<Step>,
}

#[derive(Clone, Copy, Debug)]
pub struct IsrProposal {
    pub step: Step,
    pub leader: ProcessId,
    pub isr: BrokerSet,
}

/// The history of a partition. The lists are in step order unless stated otherwise.
#[derive(Clone, Debug, Default)]
pub struct PartitionHistory {
    pub leaderships: Vec<Leadership>,
    pub metadata: Vec<MetadataChange>,
    pub proposals: Vec<IsrProposal>,
    /// The offsets that leaders returned for the batches that they discarded as duplicates.
    pub duplicates: Vec<(RangeInclusive<Offset>, EventTime)>,
    /// The acknowledged records and the stored records with `acks=0`, in offset order.
    pub acknowledged: Vec<AcknowledgedRecord>,
    /// The losses of records that were acknowledged with `acks=1` or `acks=all`.
    pub losses: Vec<LossPeriod>,
    pub duplicate_records: SortedMap<(Offset, LeaderEpoch), DuplicateRecord>,
    pub committed: CommittedLog,
    leaderless_since: Option<Instant>,
    longest_leaderless: Span,
    /// The retries that were not duplicates, because only another log had the original record. Each
    /// entry has the positions of the original and of the retry.
    pub(super) rewrites: Vec<([(Offset, LeaderEpoch); 2], DuplicateRecord)>,
    /// The broker that acts as the leader in the newest epoch.
    pub(super) leader: Option<(ProcessId, LeaderEpoch)>,
    pub(super) logs: SortedMap<ProcessId, ReplicaHistory>,
    pub(super) order: AppendOrder,
}

impl PartitionHistory {
    /// Applies an event. Returns the new end of the committed log if a leader lacks a part of it.
    pub(super) fn observe(
        &mut self,
        event: &Event,
        crashes: &[Crash],
        unclean_shutdown: Option<Instant>,
    ) -> Option<Offset> {
        let mut truncated = None;
        let (leader, time) = (event.process, EventTime::from(event));
        match &event.fact {
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { old, new, .. }) => {
                self.commit_duplicates(event, *old, *new);
                self.commit_to(leader, *new, event.at);
                if let Some(leadership) =
                    self.leaderships.iter_mut().rfind(|leadership| leadership.leader == leader)
                {
                    leadership.high_watermarks.push((*new, event.step));
                }
            }
            Fact::Replica(ReplicaFact::ProduceCommitted { last, .. }) => {
                self.commit_to(leader, last.next(), event.at);
            }
            Fact::Replica(ReplicaFact::BecameLeader { epoch, high_watermark, .. }) => {
                self.committed.created_at.get_or_insert(event.at);
                self.logs.entry(leader).or_default().observe(event, crashes);
                let is_stale = self
                    .leaderships
                    .iter()
                    .rfind(|other| !other.is_stale)
                    .is_some_and(|other| other.epoch > *epoch);
                let (epoch, first_high_watermark, high_watermarks) =
                    (*epoch, *high_watermark, vec![(*high_watermark, event.step)]);
                self.leaderships.push(Leadership {
                    leader,
                    epoch,
                    since: time,
                    first_high_watermark,
                    is_stale,
                    high_watermarks,
                });
                let is_replaced = self.metadata.last().is_some_and(|last| last.facts.epoch > epoch);
                if !is_stale && !is_replaced && self.committed.deleted.is_none() {
                    self.leader = Some((leader, epoch));
                    self.evaluate_leader(leader, event.step);
                    // If the logs have diverged, the takeover itself exposes records.
                    self.commit_duplicates(event, Offset::ZERO, first_high_watermark);
                    truncated =
                        self.logs.get(&leader).and_then(|log| self.committed.follow(log, epoch));
                }
                self.measure_leaderless(event.at);
            }
            Fact::Replica(
                ReplicaFact::BecameFollower { .. }
                | ReplicaFact::ReplicaOffline { .. }
                | ReplicaFact::ReplicaResigned { .. },
            ) => self.resign(leader, event.at),
            Fact::Replica(ReplicaFact::IsrProposed { isr, .. }) => {
                self.proposals.push(IsrProposal { step: event.step, leader, isr: *isr });
            }
            Fact::Log(LogFact::BatchRecognised { base, last, .. }) => {
                self.duplicates.push((*base..=*last, time));
            }
            Fact::Controller(fact) => {
                self.observe_controller(time, fact, unclean_shutdown == Some(event.at));
                self.measure_leaderless(event.at);
            }
            _ => {
                self.logs.entry(event.process).or_default().observe(event, crashes);
                if let Fact::Log(fact) = &event.fact {
                    self.observe_log(event.process, fact);
                }
            }
        }
        truncated
    }

    /// Applies the changes of one replica that affect what consumers can read.
    fn observe_log(&mut self, server: ProcessId, fact: &LogFact) {
        let committed = &mut self.committed;
        match fact {
            LogFact::RecordsAppended { batch, .. } => committed.transactions.append(batch),
            LogFact::TransactionBegan { producer, .. } => committed.transactions.begin(*producer),
            LogFact::TransactionEnded { producer, is_committed, .. } => {
                committed.transactions.end(*producer, *is_committed);
            }
            LogFact::LogStartAdvanced { new, .. } => committed.start = committed.start.max(*new),
            LogFact::SegmentCleaned { cleaned } => {
                cleaned.dropped.iter().for_each(|(offset, _)| committed.clean(*offset));
            }
            LogFact::LogRecovered { recovery } => {
                let replica = self.logs.get_mut(&server);
                if replica.is_some_and(|replica| std::mem::take(&mut replica.is_cleaning)) {
                    committed.clean_missing(recovery);
                }
            }
            _ => {}
        }
    }

    fn commit_to(&mut self, leader: ProcessId, end: Offset, at: Instant) {
        if let Some(log) = self.logs.get(&leader) {
            self.committed.commit(log, end, at);
        }
    }

    /// A record that a consumer has read counts as committed, even if no leader has reported that.
    pub(super) fn commit_polled(&mut self, offset: Offset, digest: Digest, at: Instant) {
        if offset < self.committed.end() {
            return;
        }
        let has_record = |server: &ProcessId| self.find(*server, offset, digest).is_some();
        let holder = self.logs.keys().copied().find(has_record);
        if let Some(server) = holder {
            self.commit_to(server, offset.next(), at);
        }
    }

    pub(super) fn resign(&mut self, server: ProcessId, at: Instant) {
        self.leader.take_if(|(leader, _)| *leader == server);
        self.measure_leaderless(at);
    }

    /// Clients can neither write nor read until the elected broker has taken on its role.
    pub(super) fn measure_leaderless(&mut self, at: Instant) {
        if self.leader.is_none() && self.committed.deleted.is_none() {
            self.leaderless_since.get_or_insert(at);
        } else if let Some(since) = self.leaderless_since.take() {
            self.longest_leaderless.keep_longest(since, at);
        }
    }

    /// Returns the longest period in which no broker acted as the leader.
    #[must_use]
    pub fn longest_leaderless(&self, now: Instant) -> Span {
        let mut longest = self.longest_leaderless;
        longest.keep_longest(self.leaderless_since.unwrap_or(now), now);
        longest
    }

    /// Returns the broker that acts as the leader in the newest epoch.
    #[must_use]
    pub fn leader(&self) -> Option<ProcessId> {
        self.leader.map(|(leader, _)| leader)
    }

    pub(super) fn leader_start(&self) -> Option<Offset> {
        Some(self.logs.get(&self.leader()?)?.log_start)
    }

    fn observe_controller(
        &mut self,
        time: EventTime,
        fact: &ControllerFact,
        follows_unclean_shutdown: bool,
    ) {
        match (fact, self.metadata.as_mut_slice()) {
            // A new controller may report a change again.
            (ControllerFact::PartitionChanged { now, .. }, [.., last])
                if now.partition_epoch <= last.facts.partition_epoch => {}
            (ControllerFact::PartitionChanged { now, .. }, _) => {
                self.leader.take_if(|(_, epoch)| *epoch < now.epoch);
                let facts = Arc::clone(now);
                self.metadata.push(MetadataChange {
                    time,
                    facts,
                    is_unclean: false,
                    is_fallback: false,
                    rejection: None,
                });
            }
            (
                ControllerFact::LeaderElected { leader: Some(leader), epoch, clean, .. },
                [.., before, last],
            ) if last.facts.epoch == *epoch && before.facts.epoch < *epoch => {
                let has_no_candidate =
                    before.facts.elr.len() <= usize::from(follows_unclean_shutdown);
                last.is_unclean = !clean;
                last.is_fallback =
                    !clean && has_no_candidate && before.facts.last_known_elr.contains(*leader);
                if last.time.at == time.at {
                    last.time = time;
                }
            }
            (
                ControllerFact::AlterPartitionRefused {
                    code: ErrorCode::IneligibleReplica, ..
                },
                [.., last],
            ) => {
                last.rejection = Some(time.step);
            }
            _ => {}
        }
    }

    /// Returns the records that leaders have appended at an offset, each with its digest.
    pub fn appends_at(&self, offset: Offset) -> impl Iterator<Item = (StoredRecord, Digest)> {
        self.logs.iter().flat_map(move |(server, log)| log.appends_at(*server, offset))
    }

    /// Returns every record that a leader has appended, with its offset and its digest.
    pub fn appends(&self) -> impl Iterator<Item = (Offset, StoredRecord, Digest)> {
        self.logs.iter().flat_map(|(server, log)| log.appends(*server))
    }

    /// Returns the append that an acknowledgment confirms.
    #[must_use]
    pub fn append_of(&self, ack: &Acknowledgment) -> Option<StoredRecord> {
        let appends = self.appends_at(ack.offset).filter(|(_, digest)| *digest == ack.digest);
        let earlier = appends.map(|(append, _)| append).filter(|it| it.written <= ack.time.step);
        // A retry can put the same record at the same offset in a later epoch.
        earlier.max_by_key(|it| (Some(it.server) == ack.by.map(ProcessId::Broker), it.epoch))
    }

    /// Returns the record that a replica had at an offset after a step.
    #[must_use]
    pub fn record_at(&self, server: ProcessId, offset: Offset, step: Step) -> Option<StoredRecord> {
        self.logs.get(&server)?.records_at(server, offset).find(|stored| stored.exists_at(step))
    }

    #[must_use]
    pub fn log_end_at(&self, server: ProcessId, step: Step) -> Offset {
        self.logs.get(&server).map_or(Offset::ZERO, |log| log.end_at(step))
    }

    #[must_use]
    pub fn metadata_at(&self, step: Step) -> Option<&PartitionFacts> {
        let index =
            self.metadata.partition_point(|change| change.time.step <= step).checked_sub(1)?;
        Some(&self.metadata.get(index)?.facts)
    }

    /// Returns the step at which a leader that had the record first committed it, and that leader's
    /// epoch.
    #[must_use]
    pub fn commit(&self, offset: Offset, stored: &[StoredRecord]) -> Option<(Step, LeaderEpoch)> {
        let epoch = stored.first()?.epoch;
        let commit = |Leadership { leader, epoch, high_watermarks, .. }: &Leadership| {
            let (_, step) =
                *high_watermarks.get(high_watermarks.partition_point(|(end, _)| *end <= offset))?;
            stored
                .iter()
                .any(|stored| stored.server == *leader && stored.exists_at(step))
                .then_some((step, *epoch))
        };
        self.leaderships
            .iter()
            .filter(|leadership| leadership.epoch >= epoch)
            .filter_map(commit)
            .min()
    }
}
