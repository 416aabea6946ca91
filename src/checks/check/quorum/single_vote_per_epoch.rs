//! `single-vote-per-epoch`: a voter votes for at most one candidate per epoch, even across
//! restarts.
//!
//! A voter must write its vote to disk before sending it, and must not vote for another candidate
//! in the same epoch. A voter is identified by its node ID and directory ID (KIP-853), so a node
//! with a new disk is a different voter. With `voter-uuid = off`, voters are identified by node ID
//! alone, and replacing a disk can make a node vote twice. A voter is exempt if a disk fault
//! silently corrupted its quorum state file.
//!
//! The check fails at a `VoteCast` event for a second candidate in the same epoch. If both
//! candidates win, `election-safety` also fails.
//!
//! The check is not exercised if no vote was cast.

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::quorum::is_quorum_state_unreliable;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, RaftFact, WorldFact};
use tribunal_model::ids::{LeaderEpoch, ProcessId, VoterKey};
use tribunal_model::plan::Guarantees;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct SingleVotePerEpoch {
    votes: SortedMap<(ProcessId, LeaderEpoch), VoterKey>,
    uses_directory_ids: bool,
    finding: Finding,
}

impl SingleVotePerEpoch {
    /// Checks a `VoteCast` event.
    fn evaluate(&mut self, ctx: CheckContext<'_>, epoch: LeaderEpoch, candidate: VoterKey) {
        let voter = ctx.event.process;
        self.finding.count_case();
        let first = *self.votes.entry((voter, epoch)).or_insert(candidate);
        if first != candidate {
            let name = ctx.names.process(voter);
            let (first_name, second_name) =
                (ctx.names.process(first.voter), ctx.names.process(candidate.voter));
            let detail = format!(
                "{name} voted for both {first_name} and {second_name} in epoch {epoch} of the \
                 metadata quorum",
                epoch = epoch.0
            );
            self.finding.violate(ctx, ViolationKind("two-votes"), None, detail);
        }
    }

    /// Handles the replacement of a node's disk.
    fn replace_disk(&mut self, process: ProcessId) {
        // With directory IDs (KIP-853), the node is now a different voter and does not inherit the
        // old votes.
        if self.uses_directory_ids {
            self.forget_votes(process);
        }
    }

    /// Discards a node's earlier votes because its stored quorum state is no longer reliable.
    fn forget_votes(&mut self, process: ProcessId) {
        self.votes.retain(|(voter, _), _| *voter != process);
    }
}

impl Check for SingleVotePerEpoch {
    const INFO: CheckText = CheckText {
        sentence: "A voter votes for at most one candidate per epoch, even across restarts.",
        needs: "votes",
        unexercised: "no vote was cast",
        advisory: false,
    };

    fn new(guarantees: &Guarantees) -> Self {
        Self { uses_directory_ids: guarantees.variants.voter_uuid.is_on(), ..Self::default() }
    }

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Raft(RaftFact::VoteCast { .. }) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Raft(RaftFact::VoteCast { epoch, candidate }) => {
                self.evaluate(ctx, *epoch, *candidate);
            }
            Fact::World(WorldFact::DiskReplaced { .. }) => self.replace_disk(ctx.event.process),
            Fact::World(fact) if is_quorum_state_unreliable(fact) => {
                self.forget_votes(ctx.event.process);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
