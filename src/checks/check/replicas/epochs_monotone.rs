//! `epochs-monotone`: epochs never go back.
//!
//! Promises: a later version of a partition has no lower leader epoch, and each version has one content, whichever controller emits
//! it (a topic that is created again has another id, so its partitions are others). No server goes back to an earlier quorum epoch
//! while it runs, and no voter does so across restarts, as a vote is on disk before it is sent. A server is excused if its disk was
//! replaced, or lied about the quorum state file. A leader counts no fetch that was sent in an earlier leader epoch (KIP-320).
//!
//! Violated: at a `PartitionChanged` whose leader epoch is below that of an earlier version or above that of a later one, or which
//! repeats a version with another content; at a `QuorumRoleChanged`, `VoteCast`, `QuorumLeaderElected` or `MetadataCommitted` with
//! a lower quorum epoch than before on the same server; at a `FollowerProgressed` of a follower that has not heard of the
//! leader's epoch. Companions: `single-leader-per-epoch`, `election-safety`.
//!
//! Not exercised: no version of a partition and no quorum epoch followed another.

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::quorum::is_quorum_state_doubtful;
use crate::check::{CheckResult, Claim, Place};
use tribunal_model::config::EpochFencing;
use tribunal_model::event::{ControllerFact, Fact, PartitionFacts, RaftFact, ReplicaFact, WorldFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct EpochsMonotone {
    versions: SortedMap<TopicPartition, Vec<Arc<PartitionFacts>>>,
    quorum: SortedMap<ProcessId, LeaderEpoch>,
    voters: SortedSet<ProcessId>,
    /// The newest leader epoch in which each broker has followed.
    followed: SortedMap<(TopicPartition, ProcessId), LeaderEpoch>,
    finding: Finding,
}

impl EpochsMonotone {
    /// After `PartitionChanged`, also when it is a repetition.
    fn judge_partition(&mut self, ctx: CheckContext<'_>, partition: TopicPartition, now: &Arc<PartitionFacts>) {
        let versions = self.versions.entry(partition).or_default();
        let index = match versions.binary_search_by_key(&now.partition_epoch, |known| known.partition_epoch) {
            Ok(index) => {
                // A new controller emits what its predecessor may not have emitted. The version is in the metadata log, so its
                // content is the same.
                if versions.get(index).is_some_and(|known| known != now) {
                    let detail =
                        format!("{}: {} was committed with two contents", ctx.names.partition(partition), now.partition_epoch);
                    self.finding.violate(ctx, Some(Place::new(partition, Offset::ZERO)), detail);
                }
                return;
            }
            Err(index) => index,
        };
        let before = index.checked_sub(1).and_then(|index| versions.get(index)).map(|known| known.epoch);
        let after = versions.get(index).map(|known| known.epoch);
        versions.insert(index, Arc::clone(now));
        if before.is_some() || after.is_some() {
            self.finding.judge();
        }
        let gone_back = before.filter(|before| *before > now.epoch).map(|before| (before, now.epoch));
        if let Some((high, low)) = gone_back.or(after.filter(|after| *after < now.epoch).map(|after| (now.epoch, after))) {
            let detail = format!("{}: the leader epoch goes back from {high} to {low}", ctx.names.partition(partition));
            self.finding.violate(ctx, Some(Place::new(partition, Offset::ZERO)), detail);
        }
    }

    /// After any fact with a server's quorum epoch.
    fn judge_quorum(&mut self, ctx: CheckContext<'_>, epoch: LeaderEpoch) {
        let process = ctx.event.process;
        let known = self.quorum.entry(process).or_insert(epoch);
        if *known == epoch {
            return;
        }
        self.finding.judge();
        if epoch < *known {
            let name = ctx.names.process(process);
            let detail = format!("{name} goes back from {known} to {epoch} of the metadata quorum");
            self.finding.violate(ctx, None, detail);
        }
        *known = epoch;
    }

    /// A leader takes a fetch for an acknowledgement.
    fn judge_fetch(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, partition: TopicPartition, follower: ProcessId) {
        let Some(followed) = self.followed.get(&(partition, follower)).copied() else { return };
        let leader = shared.ledger.partition(partition).and_then(|ledger| ledger.copy(ctx.event.process));
        let Some(epoch) = leader.and_then(|copy| copy.leads).filter(|epoch| *epoch > followed) else { return };
        if shared.promises.variants.epoch_fencing == EpochFencing::Kip320 {
            let (name, what) = (ctx.names.process(follower), ctx.names.partition(partition));
            self.finding.violate(
                ctx,
                None,
                format!("{what}: its leader of {epoch} counts a fetch that {name} sent in {followed} or before"),
            );
        }
    }

    /// The server is or was a voter.
    fn note_voter(&mut self, voter: ProcessId) {
        self.voters.insert(voter);
    }

    /// The process ended. Only voters must remember the epoch.
    fn end_life(&mut self, process: ProcessId) {
        if !self.voters.contains(&process) && !matches!(process, ProcessId::Controller(_)) {
            self.quorum.remove(&process);
        }
    }

    /// The server's disk was replaced, or lied about the quorum state.
    fn forget_disk(&mut self, process: ProcessId) {
        self.quorum.remove(&process);
    }
}

impl Check for EpochsMonotone {
    const CLAIM: Claim = Claim {
        name: "epochs-monotone",
        sentence: "Epochs never go back.",
        needs: "epochs that followed another",
        unexercised: "no epoch followed another",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Raft(_)
                | Fact::World(_)
                | Fact::Controller(ControllerFact::PartitionChanged { .. })
                | Fact::Replica(ReplicaFact::BecameFollower { .. } | ReplicaFact::FollowerProgressed { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => self.judge_partition(ctx, *partition, now),
            Fact::Replica(ReplicaFact::BecameFollower { partition, epoch, .. }) => {
                // After a restart it goes through older metadata again, while a fetch of its last life may still arrive.
                let newest = self.followed.entry((*partition, process)).or_insert(*epoch);
                *newest = (*epoch).max(*newest);
            }
            Fact::Replica(ReplicaFact::FollowerProgressed { partition, follower, .. }) => {
                self.judge_fetch(ctx, shared, *partition, ProcessId::Broker(*follower));
            }
            Fact::Raft(RaftFact::VotersChanged { voters }) => voters.voters.iter().for_each(|voter| self.note_voter(voter.voter)),
            Fact::Raft(RaftFact::VoteCast { epoch, .. }) => {
                self.note_voter(process);
                self.judge_quorum(ctx, *epoch);
            }
            Fact::Raft(
                RaftFact::MetadataCommitted { epoch, .. }
                | RaftFact::QuorumLeaderElected { epoch }
                | RaftFact::QuorumRoleChanged { epoch, .. },
            ) => self.judge_quorum(ctx, *epoch),
            Fact::World(fact) if fact.is_end_of_process() => {
                self.end_life(process);
            }
            Fact::World(fact) if matches!(fact, WorldFact::DiskReplaced { .. }) || is_quorum_state_doubtful(fact) => {
                self.forget_disk(process);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
