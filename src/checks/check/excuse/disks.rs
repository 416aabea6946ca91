//! Tracks the replicas and voters that have lost data on disk.

use crate::check::list::Shared;
use crate::check::quorum::is_quorum_state;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::{DiskState, ReplicaLog};
use tribunal_model::event::{CrashKind, DiskFault, Event, PartitionFacts, WorldFact};
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

#[derive(Clone, Copy, Debug)]
struct DiskLoss {
    step: Step,
    /// The log end offset before the loss.
    end: Offset,
    /// The partition's leader epoch at the time of the loss.
    epoch: LeaderEpoch,
    /// Whether data was lost although it had been synced. A power failure alone loses only unsynced
    /// data.
    was_synced: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct DiskLosses {
    /// The losses of the replicas that have not caught up since.
    replicas: SortedMap<(TopicPartition, ProcessId), DiskLoss>,
    /// The voters that have lost synced metadata or votes, each with the step and the log end
    /// offset before the loss.
    voters: SortedMap<ProcessId, (Step, Offset)>,
    /// The replicas that left the ISR while at least `min.insync.replicas` other members remained.
    redundant: SortedSet<(TopicPartition, ProcessId)>,
    power_failures: SortedMap<ProcessId, Instant>,
    /// The directories in which a sync has had no effect.
    unreliable: SortedSet<(ProcessId, Option<TopicPartition>)>,
}

/// Returns the partition whose records or votes a file contains.
fn partition_of(file: FilePath) -> Option<TopicPartition> {
    match (file.folder, file.name) {
        (DirectoryPath::Log(_, partition), FileName::Segment(_))
        | (DirectoryPath::Log(_, partition @ TopicPartition::METADATA), _) => Some(partition),
        _ => is_quorum_state(file).then_some(TopicPartition::METADATA),
    }
}

fn required_replicas(state: Shared<'_>, ledger: &PartitionLedger) -> usize {
    state
        .retention_state
        .min_insync_replicas(ledger.partition.topic)
        .unwrap_or(usize::MAX)
        .min(ledger.min_replicas)
}

impl DiskLosses {
    pub(super) fn observe(&mut self, event: &Event, fact: &WorldFact, state: Shared<'_>) {
        let process = event.process;
        match *fact {
            WorldFact::ProcessCrashed { kind: CrashKind::Power, .. } => {
                self.power_failures.insert(process, event.at);
            }
            WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. }
            | WorldFact::DiskReplaced { .. } => {
                for partition in state
                    .ledger
                    .data_partitions()
                    .map(|ledger| ledger.partition)
                    .chain([TopicPartition::METADATA])
                {
                    self.add(event, state, Some(partition), true);
                }
            }
            WorldFact::DiskLost { file, .. } => {
                let is_unreliable = [partition_of(file), None]
                    .iter()
                    .any(|log| self.unreliable.contains(&(process, *log)));
                self.add(
                    event,
                    state,
                    partition_of(file),
                    is_unreliable || self.power_failures.get(&process) != Some(&event.at),
                );
            }
            WorldFact::DiskFaulted { file, fault: DiskFault::SyncLied } => {
                let log = if let DirectoryPath::Log(_, partition) = file.folder {
                    Some(partition)
                } else {
                    None
                };
                self.unreliable.insert((process, log));
            }
            WorldFact::DiskCorrupted { file, .. }
            | WorldFact::DiskFaulted {
                file,
                fault:
                    DiskFault::SyncFailed
                    | DiskFault::ShortRead
                    | DiskFault::BitRot
                    | DiskFault::MisdirectedWrite,
            } => {
                self.add(event, state, partition_of(file), true);
                // A later recovery truncates the log at the damage, which also removes the records
                // that follow.
                if let Some(loss) = partition_of(file)
                    .and_then(|partition| self.replicas.get_mut(&(partition, process)))
                {
                    (loss.end, loss.epoch) = (Offset(u64::MAX), LeaderEpoch(u32::MAX));
                }
            }
            _ => {}
        }
    }

    fn add(
        &mut self,
        event: &Event,
        state: Shared<'_>,
        partition: Option<TopicPartition>,
        was_synced: bool,
    ) {
        let Some(ledger) = partition.and_then(|partition| state.ledger.partition(partition)) else {
            return;
        };
        if !ledger.is_data()
            && was_synced
            && state.liveness.voters().any(|voter| voter == event.process)
        {
            // A voter that has fetched its lost records again no longer counts, unless the quorum
            // may already have lost records.
            let has_caught_up = |voter, end| {
                ledger
                    .replica(voter)
                    .is_some_and(|log| log.disk == DiskState::Intact && log.matched_end() > end)
            };
            if self.voter_losses(state).is_empty() {
                self.voters.retain(|voter, (_, end)| !has_caught_up(*voter, *end));
            }
            let end = ledger.replica(event.process).map_or(Offset::ZERO, ReplicaLog::end);
            self.voters.entry(event.process).or_insert((event.step, end));
        }
        let (Some(replica), Some(facts)) = (ledger.replica(event.process), &ledger.facts) else {
            return;
        };
        // A replica that was removed while enough others remained is not one of the replicas that
        // Kafka relies on.
        if self.redundant.contains(&(ledger.partition, event.process)) {
            return;
        }
        let new = DiskLoss { step: event.step, end: replica.end(), epoch: facts.epoch, was_synced };
        let loss = self.replicas.entry((ledger.partition, event.process)).or_insert(new);
        (loss.end, loss.epoch, loss.was_synced) =
            (loss.end.max(new.end), loss.epoch.max(new.epoch), loss.was_synced || was_synced);
    }

    /// Applies a change of a partition's ISR. The loss of a replica is forgotten when that replica
    /// has caught up with its leader.
    pub(super) fn observe_isr(
        &mut self,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        now: &PartitionFacts,
    ) {
        let key = |broker| (ledger.partition, ProcessId::Broker(broker));
        for joined in now.isr.iter().filter(|broker| !ledger.isr().contains(*broker)) {
            self.redundant.remove(&key(joined));
            if now.leader != Some(joined)
                && ledger
                    .replica(ProcessId::Broker(joined))
                    .is_some_and(|log| ledger.has_all_committed(log))
            {
                self.replicas.remove(&key(joined));
            }
        }
        if ledger.isr() != now.isr && now.isr.len() >= required_replicas(state, ledger) {
            self.redundant
                .extend(ledger.isr().iter().filter(|broker| !now.isr.contains(*broker)).map(key));
        }
    }

    /// Returns the steps at which `min.insync.replicas` or more replicas lost a record. The list is
    /// empty if fewer replicas did.
    pub(super) fn losses_of(
        &self,
        state: Shared<'_>,
        ledger: &PartitionLedger,
        offset: Offset,
        epoch: LeaderEpoch,
    ) -> Vec<Step> {
        // Random faults destroy data only while Kafka can tolerate that, so they must never cause a
        // loss.
        if !(state.guarantees.copies_unbounded || state.tolerances.has_scripted_disk_loss) {
            return Vec::new();
        }
        let losses = ledger
            .replicas()
            .iter()
            .filter_map(|replica| self.replicas.get(&(ledger.partition, replica.process)));
        let losses: Vec<_> =
            losses.filter(|loss| offset < loss.end && epoch <= loss.epoch).collect();
        let is_exceeded = losses.len() >= required_replicas(state, ledger)
            && losses.iter().any(|loss| loss.was_synced);
        losses.iter().filter(|_| is_exceeded).map(|loss| loss.step).collect()
    }

    /// Returns the steps at which at least half of the voters lost data. The list is empty if fewer
    /// voters did.
    pub(super) fn voter_losses(&self, state: Shared<'_>) -> Vec<Step> {
        let is_exceeded = state.guarantees.voters_unbounded
            && self.voters.len() * 2 >= state.liveness.voters().count();
        self.voters.values().filter(|_| is_exceeded).map(|(step, _)| *step).collect()
    }
}
