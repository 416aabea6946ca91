//! Excuses the loss of committed records.
//!
//! Kafka may lose committed records in an unclean election, after every eligible replica has shut
//! down uncleanly, and if `min.insync.replicas` disks lose the same record. Each such incident ends
//! when the partition's next leader takes over. The incident then explains exactly the records from
//! earlier epochs that are missing from that leader's log.

use super::disks::DiskLosses;
use super::{Case, Excuse, ExcuseReason};
use crate::check::CheckId;
use crate::check::KnownKafkaBug;
use crate::check::list::Shared;
use crate::check::shared::electable::clean_candidates;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ControllerFact, Event, Fact, OFFSETS_TOPIC, PartitionFacts, ReplicaFact,
};
use tribunal_model::ids::{
    BrokerId, LeaderEpoch, Offset, PartitionEpoch, ProcessId, Step, TopicPartition,
};
use tribunal_model::sorted::SortedMap;

/// A situation in which a partition may lose committed records.
#[derive(Clone, Debug)]
struct Incident {
    excuse: Excuse,
    /// The replica that the controller elected uncleanly.
    elected: Option<ProcessId>,
    survivor: Option<SurvivingLog>,
}

/// The log of the first leader after an incident.
#[derive(Clone, Debug)]
struct SurvivingLog {
    step: Step,
    leader_epoch: LeaderEpoch,
    /// The first offset of each epoch in the log.
    epochs: Vec<(Offset, Option<LeaderEpoch>)>,
    end: Offset,
    /// The offset up to which the log equals the committed log.
    matched_end: Offset,
    /// The end of the committed log before the incident.
    committed_end: Offset,
}

impl SurvivingLog {
    fn new(
        ledger: &PartitionLedger,
        leader: &ReplicaLog,
        step: Step,
        leader_epoch: LeaderEpoch,
    ) -> Self {
        let offsets = (leader.start.0..leader.end().0).map(Offset);
        let mut epochs: Vec<_> =
            offsets.map(|offset| (offset, ledger.epoch_at(leader, offset))).collect();
        epochs.dedup_by_key(|(_, epoch)| *epoch);
        Self {
            step,
            leader_epoch,
            epochs,
            end: leader.end(),
            matched_end: leader.matched_end(),
            committed_end: ledger.committed_end(),
        }
    }

    /// Returns whether a record from an earlier epoch is missing. An offset and an epoch identify a
    /// record.
    fn lacks(&self, offset: Offset, epoch: LeaderEpoch) -> bool {
        let stored =
            self.epochs.iter().rfind(|(start, _)| *start <= offset).and_then(|(_, stored)| *stored);
        epoch < self.leader_epoch && (offset >= self.end || stored != Some(epoch))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct DataLossEvidence {
    incidents: SortedMap<TopicPartition, Vec<Incident>>,
    disks: DiskLosses,
    /// The brokers that have registered after an unclean shutdown and are still fenced.
    unclean_shutdowns: SortedMap<BrokerId, Step>,
    /// The partition epoch, the step and the way in which a leader last abandoned a proposal to add
    /// each replica to the ISR.
    abandoned: SortedMap<(TopicPartition, ProcessId), (PartitionEpoch, Step, KnownKafkaBug)>,
    /// The step at which any leader last received the rejection of a proposal.
    last_rejection: Option<Step>,
}

impl DataLossEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        match &event.fact {
            Fact::World(fact) => self.disks.observe(event, fact, state),
            Fact::Controller(ControllerFact::UncleanShutdownFound { broker, .. }) => {
                self.unclean_shutdowns.insert(*broker, event.step);
            }
            Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) => {
                self.unclean_shutdowns.remove(broker);
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                if let Some(ledger) =
                    state.ledger.partition(*partition).filter(|ledger| ledger.is_newer(now))
                {
                    self.observe_change(event, state, ledger, now);
                }
            }
            Fact::Controller(ControllerFact::AlterPartitionRefused {
                partition,
                leader,
                code: ErrorCode::IneligibleReplica,
            }) => {
                let Some(ledger) = state.ledger.partition(*partition) else { return };
                let proposal = ledger
                    .replica(ProcessId::Broker(*leader))
                    .and_then(|replica| replica.isr_state.proposed);
                let (Some(facts), Some((proposed, _))) = (&ledger.facts, proposal) else { return };
                for broker in proposed.iter().filter(|broker| !facts.isr.contains(*broker)) {
                    self.abandoned.insert(
                        (*partition, ProcessId::Broker(broker)),
                        (facts.partition_epoch, event.step, KnownKafkaBug::LateIsrChange),
                    );
                }
            }
            Fact::Replica(ReplicaFact::IsrProposalRefused { .. }) => {
                self.last_rejection = Some(event.step);
            }
            // Without a rejection, only a metadata record repeats a leader's partition epoch.
            Fact::Replica(ReplicaFact::IsrAdopted {
                partition, maximal, partition_epoch, ..
            }) if self.last_rejection.is_none_or(|step| step.0 + 1 != event.step.0) => {
                let leader =
                    state.ledger.partition(*partition).and_then(|it| it.replica(event.process));
                let before = leader.map(|leader| &leader.isr_state);
                let Some(before) = before.filter(|it| it.partition_epoch == Some(*partition_epoch))
                else {
                    return;
                };
                for broker in before.maximal.iter().filter(|broker| !maximal.contains(*broker)) {
                    self.abandoned.insert(
                        (*partition, ProcessId::Broker(broker)),
                        (*partition_epoch, event.step, KnownKafkaBug::DiscardedIsrProposal),
                    );
                }
            }
            _ => {}
        }
    }

    fn observe_change(
        &mut self,
        event: &Event,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        now: &PartitionFacts,
    ) {
        let Some(before) = &ledger.facts else { return };
        self.disks.observe_isr(state, ledger, now);
        let candidates = ledger.candidates();
        if candidates.iter().any(|broker| clean_candidates(now).contains(broker)) {
            return;
        }
        let shutdowns: Option<Vec<Step>> =
            candidates.iter().map(|broker| self.unclean_shutdowns.get(&broker).copied()).collect();
        // The controller then waits for the last known leader and elects it, regardless of what its
        // log contains (KIP-966).
        let shutdowns = shutdowns
            .filter(|_| now.leader.is_none_or(|leader| before.last_known_elr.contains(leader)));
        let excuse = shutdowns
            .and_then(|shutdowns| Excuse::citing(ExcuseReason::UncleanShutdowns, &shutdowns));
        let is_unclean = now.leader.is_some()
            && (state.retention_state.allows_unclean_election(ledger.partition.topic)
                || state
                    .retention_state
                    .node_allows_unclean_election(event.process, ledger.partition.topic));
        if let Some(excuse) =
            excuse
                .or(Excuse::citing(ExcuseReason::UncleanElection, &[event.step])
                    .filter(|_| is_unclean))
        {
            let incident =
                Incident { excuse, elected: now.leader.map(ProcessId::Broker), survivor: None };
            self.incidents.entry(ledger.partition).or_default().push(incident);
        }
    }

    pub(super) fn observe_new_leader(
        &mut self,
        event: &Event,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        epoch: LeaderEpoch,
    ) {
        let Some(leader) = ledger.replica(event.process) else { return };
        if let Some(lost) = ledger.committed(leader.matched_end())
            && let Some(excuse) = self.lost_disks(state, ledger, leader.matched_end(), lost.epoch)
        {
            self.incidents.entry(ledger.partition).or_default().push(Incident {
                excuse,
                elected: None,
                survivor: None,
            });
        }
        for incident in self.incidents.get_mut(&ledger.partition).into_iter().flatten() {
            incident
                .survivor
                .get_or_insert_with(|| SurvivingLog::new(ledger, leader, event.step, epoch));
        }
    }

    fn lost_disks(
        &self,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        offset: Offset,
        epoch: LeaderEpoch,
    ) -> Option<Excuse> {
        Excuse::citing(ExcuseReason::LostDisks, &self.disks.losses_of(state, ledger, offset, epoch))
    }

    fn incidents(&self, partition: TopicPartition) -> &[Incident] {
        self.incidents.get(&partition).map_or(&[], Vec::as_slice)
    }

    /// Returns the incidents that have ended, latest first.
    fn ended_incidents(
        &self,
        partition: TopicPartition,
    ) -> impl Iterator<Item = (&Excuse, &SurvivingLog)> {
        self.incidents(partition)
            .iter()
            .rev()
            .filter_map(|incident| Some((&incident.excuse, incident.survivor.as_ref()?)))
    }

    /// Excuses records from `epoch` that are missing from a log.
    pub(super) fn missing_records(&self, case: Case<'_>, epoch: LeaderEpoch) -> Option<Excuse> {
        let offsets = case.subject.offsets.as_ref()?;
        let (ledger, offset) =
            (case.state.ledger.partition(case.subject.partition?)?, offsets.start);
        let explains = |incident: &&Incident| {
            let elected = incident.elected.and_then(|elected| ledger.replica(elected));
            let is_missing =
                elected.is_none_or(|elected| ledger.epoch_at(elected, offset) != Some(epoch));
            let Some(survivor) = &incident.survivor else { return is_missing };
            // An uncleanly elected replica can learn of its election after it has already been
            // replaced.
            let is_late = case.check == CheckId::LeaderCompleteness
                && case.subject.process == incident.elected
                && elected
                    .and_then(|elected| elected.leader_epoch)
                    .is_some_and(|led| led < survivor.leader_epoch);
            survivor.lacks(offset, epoch) || is_late
        };
        match self.incidents(ledger.partition).iter().find(explains) {
            Some(incident) => Some(incident.excuse.clone()),
            None => self.lost_disks(case.state, ledger, offsets.end.previous()?, epoch),
        }
    }

    pub(super) fn lost_voter_disks(&self, case: Case<'_>) -> Option<Excuse> {
        Excuse::citing(ExcuseReason::LostVoterDisks, &self.disks.voter_losses(case.state))
    }

    /// Returns the incidents after which something that was true at `step` may no longer be true. A
    /// replaced leader can still commit records after its successor has taken over, so an incident
    /// also counts if `step` belongs to such a leader.
    fn incidents_since<'a>(
        &'a self,
        ledger: &'a PartitionLedger,
        step: Step,
    ) -> impl Iterator<Item = (&'a Excuse, &'a SurvivingLog)> {
        let is_current = |survivor: &SurvivingLog| {
            ledger.committed_before(survivor.leader_epoch) > survivor.matched_end
        };
        self.ended_incidents(ledger.partition)
            .filter(move |(_, survivor)| step < survivor.step || is_current(survivor))
    }

    /// Excuses an end offset that is lower than an earlier one, if the record before the earlier
    /// end offset has been lost. The new end offset must include the records that survived.
    pub(super) fn lower_end_offset(&self, case: Case<'_>) -> Option<Excuse> {
        let ledger = case.state.ledger.partition(case.subject.partition?)?;
        let missing = case.subject.offsets.as_ref()?;
        // The loss of a marker reopens its transaction, which lowers the last stable offset further.
        let is_stable = case.state.guarantees.read_committed.contains(&case.subject.process?);
        let must_be_lost = if is_stable { missing.end.previous()? } else { missing.start };
        let mut incidents = self.incidents_since(ledger, case.detection.earlier_step?);
        incidents
            .find(|(_, survivor)| survivor.matched_end <= must_be_lost)
            .map(|(excuse, _)| excuse.clone())
    }

    /// Excuses a stale committed offset if the group's partition of `__consumer_offsets` has lost
    /// records since the commit.
    pub(super) fn lost_offsets(&self, case: Case<'_>) -> Option<Excuse> {
        let log = case.state.coordinator_log(OFFSETS_TOPIC, case.subject.group.as_ref()?)?;
        self.lost_state(case.state, log, case.detection.earlier_step?)
    }

    /// Excuses a violation in a share partition that has lost its stored state or the record
    /// itself.
    pub(super) fn lost_share_state(&self, case: Case<'_>) -> Option<Excuse> {
        let (group, position) = (case.subject.group.as_ref()?, case.subject.position()?);
        let since = case.state.shares.partition(group, position.partition)?.first_load?;
        let lost_record = self.ended_incidents(position.partition).find(|(_, survivor)| {
            since < survivor.step
                && (survivor.matched_end..survivor.committed_end).contains(&position.offset)
        });
        let lost_record = lost_record.map(|(excuse, _)| excuse.clone());
        lost_record.or_else(|| {
            self.lost_state(
                case.state,
                case.state.share_state_log(group, position.partition)?,
                since,
            )
        })
    }

    fn lost_state(&self, state: Shared<'_>, log: TopicPartition, since: Step) -> Option<Excuse> {
        let ledger = state.ledger.partition(log)?;
        let (excuse, survivor) = self.incidents_since(ledger, since).find(|(_, survivor)| {
            survivor.matched_end
                < survivor.committed_end.max(ledger.committed_before(survivor.leader_epoch))
        })?;
        Excuse::citing(
            ExcuseReason::LostState,
            &[excuse.evidence.as_slice(), &[survivor.step]].concat(),
        )
    }

    /// Excuses a replica that an abandoned request added to the ISR, until the leader learns of that
    /// change. Any records that are lost as a result are not excused.
    pub(super) fn late_isr_change(&self, case: Case<'_>) -> Option<Excuse> {
        let ledger = case.state.ledger.partition(case.subject.partition?)?;
        let (rejected_epoch, step, bug) =
            *self.abandoned.get(&(ledger.partition, case.subject.process?))?;
        let epoch = ledger.facts.as_ref()?.epoch;
        let leader =
            ledger.replicas().iter().find(|replica| replica.leader_epoch == Some(epoch))?;
        Excuse::citing(bug, &[step])
            .filter(|_| leader.isr_state.partition_epoch == Some(rejected_epoch))
    }
}
