//! `no-stale-commit`: only a partition's current owner moves its group's committed offset (an owner may rewind).
//!
//! Promises: an offset is committed only for a member, as the coordinator sees it, and not for a partition of another member. A
//! consumer without membership may commit only while the partition has no owner. A member of a classic group commits in the
//! generation of the latest assignment.
//!
//! A commit is judged by the state of the group when its coordinator accepted it; its event comes when it is committed.
//!
//! Violated: at such an `OffsetCommitted`. Not exercised: nothing was committed.

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, Place};
use tribunal_model::event::{Fact, GroupFact};
use tribunal_model::ids::Step;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct NoStaleCommit {
    finding: Finding,
}

impl NoStaleCommit {
    fn judge(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, fact: &GroupFact) {
        let GroupFact::OffsetCommitted { group, partition, offset, member, epoch, decided } = fact else { return };
        // An earlier coordinator accepted it, as part of a transaction.
        if *decided == Step::NONE {
            return;
        }
        self.finding.judge();
        // The coordinator checks the member when it accepts the commit, and this event comes when the commit is replicated. If the
        // group has changed in between, its present owners say nothing about that check.
        let Some(known) = shared.groups.group(group).filter(|known| known.changed_at <= *decided) else { return };
        let what = ctx.names.partition(*partition);
        let detail = match known.owner(*partition) {
            Some(owner) if owner != member => {
                let name = if member.is_empty() { "a consumer without membership" } else { member.as_str() };
                format!("{name} committed {offset} of {what} for {group}, but {owner} owns the partition")
            }
            Some(_) | None if !member.is_empty() && !known.has_member(member) => {
                format!("{member} committed {offset} of {what} for {group}, but is not a member")
            }
            // Its partitions may have had another owner in between, who has committed more.
            Some(_) | None if !member.is_empty() && known.is_former_generation(*epoch) => {
                format!("{member} committed {offset} of {what} for {group} in generation {epoch}, which is over")
            }
            // Without a member id: a tool, or a consumer that assigns partitions to itself. They commit while no member owns any.
            Some(_) | None => return,
        };
        let fault = shared.owners_by_name(ctx.event.at, group, *partition);
        self.finding.violate_unless(ctx, fault, Some(Place::new(*partition, *offset)), detail);
    }
}

impl Check for NoStaleCommit {
    const CLAIM: Claim = Claim {
        name: "no-stale-commit",
        sentence: "Only a partition's current owner moves its group's committed offset (an owner may rewind).",
        needs: "offsets committed",
        unexercised: "no offset was committed",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Group(GroupFact::OffsetCommitted { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Group(fact) = &ctx.event.fact {
            self.judge(ctx, shared, fact);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
