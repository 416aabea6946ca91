//! `quorum-commits`: the quorum leader commits only records that no later election can remove.
//!
//! The last record of a commit must belong to the leader's own epoch, and a majority of the
//! leader's voter set must have stored it (Raft, section 5.4.2). A commit that breaks either rule
//! loses a record only after further elections in a specific order, so `committed-kept` rarely
//! reveals it.
//!
//! The check is not exercised if no leader with a known voter set committed a record.

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, ViolationKind};
use std::sync::Arc;
use tribunal_model::event::{Fact, LogFact, RaftFact, VoterSetFacts};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct QuorumCommits {
    /// The furthest that each node's log has ever reached. A leader cannot know that a voter has
    /// lost records since its last fetch.
    stored: SortedMap<ProcessId, (LeaderEpoch, Offset)>,
    voters: SortedMap<ProcessId, Arc<VoterSetFacts>>,
    finding: Finding,
}

impl QuorumCommits {
    fn store(&mut self, node: ProcessId, end: (LeaderEpoch, Offset)) {
        let stored = self.stored.entry(node).or_insert(end);
        *stored = end.max(*stored);
    }

    fn commit(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        epoch: LeaderEpoch,
        end: Offset,
    ) {
        let leader = ctx.event.process;
        let (Some(set), Some(last)) = (self.voters.get(&leader), end.previous()) else { return };
        self.finding.count_case();
        let log = shared.ledger.expect_partition(TopicPartition::METADATA);
        let written_in = log.replica(leader).and_then(|replica| log.epoch_at(replica, last));
        let copies = set
            .voters
            .iter()
            .filter(|it| self.stored.get(&it.voter) >= Some(&(epoch, end)))
            .count();
        let (kind, reason) = match written_in {
            Some(older) if older < epoch => ("earlier-epoch", format!("it was written in {older}")),
            _ if copies * 2 <= set.voters.len() => {
                ("no-majority", format!("only {copies} of {} voters had it", set.voters.len()))
            }
            _ => return,
        };
        let detail = format!(
            "{} committed the metadata log up to offset {last} in {epoch}, although {reason}",
            ctx.names.process(leader)
        );
        self.finding.violate(ctx, ViolationKind(kind), None, detail);
    }
}

impl Check for QuorumCommits {
    const INFO: CheckText = CheckText {
        sentence: "The quorum leader commits only up to a record of its own epoch that a majority \
                   of the voters has.",
        needs: "commits of the metadata log",
        unexercised: "no metadata record was committed",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Log(
                LogFact::RecordsAppended { partition, .. }
                | LogFact::RecordsReplicated { partition, .. },
            ) => *partition == TopicPartition::METADATA,
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                recovery.partition == TopicPartition::METADATA
            }
            _ => matches!(fact, Fact::Raft(_)),
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let node = ctx.event.process;
        match &ctx.event.fact {
            Fact::Log(
                LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. },
            ) => self.store(node, (batch.leader_epoch, batch.last.next())),
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                if let Some(batch) = recovery.batches.last() {
                    self.store(node, (batch.leader_epoch, batch.last.next()));
                }
            }
            Fact::Raft(RaftFact::SnapshotInstalled { end, epoch, .. }) => {
                self.store(node, (*epoch, *end));
            }
            Fact::Raft(RaftFact::VotersChanged { voters }) => {
                self.voters.insert(node, Arc::clone(voters));
            }
            Fact::Raft(RaftFact::MetadataCommitted { end, epoch }) => {
                self.commit(ctx, shared, *epoch, *end);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
