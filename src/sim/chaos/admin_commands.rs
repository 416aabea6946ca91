//! Generates random operator commands for reassignments, preferred leader elections and voter
//! changes.
//!
//! The admin client handles these commands in the same way as the commands in `[[admin]]`, and the
//! cluster may reject them.

use super::generator::FaultGenerator;
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::Command;
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::protocol::{
    AddRaftVoterRequest, AlterPartitionReassignmentsRequest, ElectLeadersRequest, ElectionType,
    NamedPartition, Reassignment, RemoveRaftVoterRequest, Request,
};
use tribunal_scenario::{ADMIN_TIMEOUT, ChaosKind};

/// Random commands never shrink the quorum below this number of voters.
const VOTERS_MIN: usize = 3;

impl FaultGenerator<'_> {
    /// Generates a command of the given kind. Returns `None` if no such command is currently
    /// possible.
    pub(super) fn sample_admin_command(&mut self, kind: ChaosKind) -> Option<Command> {
        let elect = || ElectLeadersRequest {
            kind: ElectionType::Preferred,
            partitions: None,
            timeout: ADMIN_TIMEOUT,
        };
        let request = match kind {
            ChaosKind::Reassign => self.sample_reassignment().map(Request::from),
            ChaosKind::Voter => self.sample_voter_change(),
            ChaosKind::Elect => Some(elect().into()),
            other => unreachable!("`{}` is not a command", other.word()),
        };
        request.map(Command::Ask)
    }

    /// Reassigns a random partition without changing its replication factor, or cancels the
    /// partition's reassignment if one is in progress.
    fn sample_reassignment(&mut self) -> Option<AlterPartitionReassignmentsRequest> {
        let partitions: Vec<_> =
            self.bounds.roles.partitions().map(|(partition, _)| partition).collect();
        let index = self.pick(ChaosKind::Reassign, partitions.len())?;
        let selected = *partitions.get(index)?;
        let topic = self.bounds.roles.topic(selected.topic)?.name.clone();
        let metadata = self.bounds.roles.partition(&topic, selected.partition)?;
        let (count, is_reassigning) =
            (metadata.replicas.len(), !metadata.adding.is_empty() || !metadata.removing.is_empty());
        let replicas = if is_reassigning {
            None
        } else {
            let mut brokers: Vec<BrokerId> = self.bounds.setup.broker_ids().collect();
            let mut replicas = Vec::new();
            while replicas.len() < count && !brokers.is_empty() {
                let index = self.pick(ChaosKind::Reassign, brokers.len())?;
                replicas.push(brokers.remove(index));
            }
            Some(replicas)
        };
        let partition = NamedPartition { topic, partition: selected.partition };
        Some(AlterPartitionReassignmentsRequest {
            partitions: vec![Reassignment { partition, replicas }],
            timeout: ADMIN_TIMEOUT,
        })
    }

    /// Adds a running controller as a voter, or removes a voter if the quorum is large enough.
    fn sample_voter_change(&mut self) -> Option<Request> {
        let voters = self.bounds.roles.voters().to_vec();
        let is_voter = |process: &ProcessId| voters.iter().any(|key| key.voter == *process);
        let controllers = self.bounds.setup.controllers.clone();
        // A new voter must have caught up with the leader's log (KIP-853), so only a controller
        // that is following the leader can be added.
        let ready = controllers.iter().copied().filter(|process| {
            self.bounds.slots[self.bounds.setup.index_of(*process)].is_in_quorum
                && !is_voter(process)
        });
        let joining = ready
            .map(|process| AddRaftVoterRequest { voter: self.bounds.voter_key(process) }.into());
        let mut candidates: Vec<Request> = joining.collect();
        // Like a careful operator, remove only one voter at a time, and only if all other voters
        // are available.
        if voters.len() > VOTERS_MIN && self.bounds.removals_in_flight().next().is_none() {
            let removable =
                voters.iter().filter(|voter| self.bounds.are_other_voters_available(voter));
            candidates.extend(
                removable.map(|voter| Request::from(RemoveRaftVoterRequest { voter: *voter })),
            );
        }
        let index = self.pick(ChaosKind::Voter, candidates.len())?;
        candidates.into_iter().nth(index)
    }

    pub(super) fn pick(&mut self, kind: ChaosKind, count: usize) -> Option<usize> {
        if count == 0 {
            return None;
        }
        let subject = Subject::default().with_detail(kind as u64);
        usize::try_from(self.choices.choose(
            ChoiceKind::FaultTarget,
            subject,
            Distribution::one_of(count),
        ))
        .ok()
    }
}
