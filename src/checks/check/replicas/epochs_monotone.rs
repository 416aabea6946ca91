//! `epochs-monotone`: leader epochs and quorum epochs never decrease.
//!
//! A newer version of a partition's metadata must not have a lower leader epoch. Each version must
//! have the same content regardless of which controller reports it. A recreated topic has a new ID,
//! so its partitions are tracked separately.
//!
//! A running node must never return to an earlier quorum epoch. A voter must keep its epoch even
//! across a restart, because it writes its vote to disk before sending it. A node is exempt if its
//! disk was replaced or its quorum state file was silently corrupted. Finally, a leader must not
//! count a fetch that was sent in an earlier leader epoch (KIP-320).
//!
//! The check fails in these cases:
//!
//! * A `PartitionChanged` event has a leader epoch that is out of order, or repeats a version with
//!   different content.
//! * A `QuorumRoleChanged`, `VoteCast`, `QuorumLeaderElected` or `MetadataCommitted` event lowers a
//!   node's quorum epoch.
//! * A `FollowerProgressed` event counts a follower that has not learned the leader's epoch.
//!
//! `single-leader-per-epoch` or `election-safety` may fail at the same time. The check is not
//! exercised if no partition version and no quorum epoch changed.

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::quorum::is_quorum_state_unreliable;
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::config::EpochFencing;
use tribunal_model::event::{
    ControllerFact, Fact, PartitionFacts, RaftFact, ReplicaFact, WorldFact,
};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct EpochsMonotone {
    versions: SortedMap<TopicPartition, Vec<Arc<PartitionFacts>>>,
    quorum: SortedMap<ProcessId, LeaderEpoch>,
    voters: SortedSet<ProcessId>,
    /// The newest leader epoch that each broker has seen as a follower, by partition.
    follower_epochs: SortedMap<(TopicPartition, ProcessId), LeaderEpoch>,
    finding: Finding,
}

impl EpochsMonotone {
    /// Checks a `PartitionChanged` event, even if the event repeats a known version.
    fn evaluate_partition(
        &mut self,
        ctx: CheckContext<'_>,
        partition: TopicPartition,
        metadata: &Arc<PartitionFacts>,
    ) {
        let versions = self.versions.entry(partition).or_default();
        let index = match versions
            .binary_search_by_key(&metadata.partition_epoch, |existing| existing.partition_epoch)
        {
            Ok(index) => {
                // A new controller re-emits changes that its predecessor may not have reported.
                // Both controllers read this version of the partition's metadata from the metadata
                // log, so the content must be the same.
                if versions.get(index).is_some_and(|existing| existing != metadata) {
                    let detail = format!(
                        "two different states of {} were committed with partition epoch {}",
                        ctx.names.partition(partition),
                        metadata.partition_epoch.0
                    );
                    self.finding.violate(
                        ctx,
                        ViolationKind("partition-epoch-reused"),
                        Some(LogPosition::new(partition, Offset::ZERO)),
                        detail,
                    );
                }
                return;
            }
            Err(index) => index,
        };
        let before = index
            .checked_sub(1)
            .and_then(|index| versions.get(index))
            .map(|existing| existing.epoch);
        let after = versions.get(index).map(|existing| existing.epoch);
        versions.insert(index, Arc::clone(metadata));
        if before.is_some() || after.is_some() {
            self.finding.count_case();
        }
        let regression =
            before.filter(|before| *before > metadata.epoch).map(|before| (before, metadata.epoch));
        if let Some((high, low)) = regression
            .or(after.filter(|after| *after < metadata.epoch).map(|after| (metadata.epoch, after)))
        {
            let detail = format!(
                "the leader epoch of {} decreased from {high} to {low}",
                ctx.names.partition(partition)
            );
            self.finding.violate(
                ctx,
                ViolationKind("leader-epoch-decreased"),
                Some(LogPosition::new(partition, Offset::ZERO)),
                detail,
            );
        }
    }

    /// Checks an event that contains a node's quorum epoch.
    fn evaluate_quorum(&mut self, ctx: CheckContext<'_>, epoch: LeaderEpoch) {
        let process = ctx.event.process;
        let existing = self.quorum.entry(process).or_insert(epoch);
        if *existing == epoch {
            return;
        }
        self.finding.count_case();
        if epoch < *existing {
            let name = ctx.names.process(process);
            let detail =
                format!("the quorum epoch of {name} decreased from {} to {}", existing.0, epoch.0);
            self.finding.violate(ctx, ViolationKind("quorum-epoch-decreased"), None, detail);
        }
        *existing = epoch;
    }

    /// Checks a fetch that the leader counts as replication progress.
    fn evaluate_fetch(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        follower: ProcessId,
    ) {
        let Some(follower_epoch) = self.follower_epochs.get(&(partition, follower)).copied() else {
            return;
        };
        let leader =
            shared.ledger.partition(partition).and_then(|ledger| ledger.replica(ctx.event.process));
        let Some(epoch) =
            leader.and_then(|replica| replica.leader_epoch).filter(|epoch| *epoch > follower_epoch)
        else {
            return;
        };
        if shared.guarantees.variants.epoch_fencing == EpochFencing::Kip320 {
            let (name, partition_name) =
                (ctx.names.process(follower), ctx.names.partition(partition));
            self.finding.violate(
                ctx,
                ViolationKind("stale-fetch-counted"),
                None,
                format!(
                    "the leader of {partition_name} in epoch {epoch} counted a fetch that {name} \
                     sent in epoch {followed} or earlier",
                    epoch = epoch.0,
                    followed = follower_epoch.0
                ),
            );
        }
    }

    /// Notes that a node is or was a voter.
    fn note_voter(&mut self, voter: ProcessId) {
        self.voters.insert(voter);
    }

    /// Handles the termination of a process. Only voters have to remember their epoch across
    /// restarts.
    fn end_incarnation(&mut self, process: ProcessId) {
        if !self.voters.contains(&process) && !matches!(process, ProcessId::Controller(_)) {
            self.quorum.remove(&process);
        }
    }

    /// Discards a node's epoch because its disk was replaced or its quorum state file was silently
    /// corrupted.
    fn forget_disk(&mut self, process: ProcessId) {
        self.quorum.remove(&process);
    }
}

impl Check for EpochsMonotone {
    const INFO: CheckText = CheckText {
        sentence: "Leader epochs and quorum epochs never decrease.",
        needs: "epoch changes",
        unexercised: "no epoch changed",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Raft(_)
                | Fact::World(_)
                | Fact::Controller(ControllerFact::PartitionChanged { .. })
                | Fact::Replica(
                    ReplicaFact::BecameFollower { .. } | ReplicaFact::FollowerProgressed { .. }
                )
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { partition, now: metadata }) => {
                self.evaluate_partition(ctx, *partition, metadata);
            }
            Fact::Replica(ReplicaFact::BecameFollower { partition, epoch, .. }) => {
                // A restarted broker replays older metadata, while a fetch from its previous
                // incarnation may still be in flight.
                let newest = self.follower_epochs.entry((*partition, process)).or_insert(*epoch);
                *newest = (*epoch).max(*newest);
            }
            Fact::Replica(ReplicaFact::FollowerProgressed { partition, follower, .. }) => {
                self.evaluate_fetch(ctx, shared, *partition, ProcessId::Broker(*follower));
            }
            Fact::Raft(RaftFact::VotersChanged { voters }) => {
                voters.voters.iter().for_each(|voter| self.note_voter(voter.voter));
            }
            Fact::Raft(RaftFact::VoteCast { epoch, .. }) => {
                self.note_voter(process);
                self.evaluate_quorum(ctx, *epoch);
            }
            Fact::Raft(
                RaftFact::MetadataCommitted { epoch, .. }
                | RaftFact::QuorumLeaderElected { epoch }
                | RaftFact::QuorumRoleChanged { epoch, .. },
            ) => self.evaluate_quorum(ctx, *epoch),
            Fact::World(fact) if fact.is_end_of_process() => {
                self.end_incarnation(process);
            }
            Fact::World(fact)
                if matches!(fact, WorldFact::DiskReplaced { .. })
                    || is_quorum_state_unreliable(fact) =>
            {
                self.forget_disk(process);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
