//! `election-safety`: the metadata quorum has at most one leader per epoch.
//!
//! The leader and all followers must agree on which node leads an epoch. Two nodes may act as
//! leaders at the same time if their epochs differ.
//!
//! The check fails at a `QuorumLeaderElected` or `QuorumRoleChanged` event that names a second
//! leader for an epoch. `metadata-log-matching` also fails if both leaders wrote records, and
//! `single-vote-per-epoch` also fails if a voter voted twice.
//!
//! The check is not exercised if the quorum never had a leader.

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, QuorumRole, RaftFact};
use tribunal_model::ids::{LeaderEpoch, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ElectionSafety {
    leaders: SortedMap<LeaderEpoch, ProcessId>,
    finding: Finding,
}

impl ElectionSafety {
    /// Checks an event that names the leader of a quorum epoch.
    fn evaluate(&mut self, ctx: CheckContext<'_>, epoch: LeaderEpoch, leader: ProcessId) {
        let first = *self.leaders.entry(epoch).or_insert(leader);
        self.finding.count_case();
        if first != leader {
            let (first_name, second_name) = (ctx.names.process(first), ctx.names.process(leader));
            let detail = format!(
                "the metadata quorum had two leaders in epoch {epoch}: {first_name} and \
                 {second_name}",
                epoch = epoch.0
            );
            self.finding.violate(ctx, ViolationKind("two-leaders"), None, detail);
        }
    }
}

impl Check for ElectionSafety {
    const INFO: CheckText = CheckText {
        sentence: "The metadata quorum has at most one leader per epoch.",
        needs: "quorum leader announcements",
        unexercised: "the metadata quorum never had a leader",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Raft(RaftFact::QuorumLeaderElected { .. } | RaftFact::QuorumRoleChanged { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => {
                self.evaluate(ctx, *epoch, process);
            }
            Fact::Raft(RaftFact::QuorumRoleChanged { role, epoch, leader }) => {
                let leader = if *role == QuorumRole::Leader { Some(process) } else { *leader };
                if let Some(leader) = leader {
                    self.evaluate(ctx, *epoch, leader);
                }
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
