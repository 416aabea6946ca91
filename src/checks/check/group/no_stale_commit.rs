//! `no-stale-commit`: only a partition's current owner changes the group's committed offset for
//! that partition.
//!
//! The coordinator must accept commits only from current members. The coordinator must also reject
//! a commit for a partition that another member owns. A partition's owner may move the committed
//! offset backward. A non-member may commit only while the partition has no owner. A member of a
//! classic group must commit in the generation of the latest assignment.
//!
//! The `OffsetCommitted` event is emitted after the commit has been replicated. However, the check
//! uses the group's state at the time that the commit was accepted.
//!
//! The check fails at an `OffsetCommitted` event that breaks these rules. The check is not
//! exercised if no offset was committed.

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{Fact, GroupFact};
use tribunal_model::ids::Step;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct NoStaleCommit {
    finding: Finding,
}

impl NoStaleCommit {
    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, fact: &GroupFact) {
        let GroupFact::OffsetCommitted { group, partition, offset, member, epoch, decided } = fact
        else {
            return;
        };
        // A previous coordinator accepted this commit as part of a transaction.
        if *decided == Step::NONE {
            return;
        }
        self.finding.count_case();
        // The coordinator validates the member when it accepts the commit, but this event is
        // emitted after replication. If the partition's owner or the member has changed since then,
        // the commit cannot be checked against the current assignment.
        let Some(observed) = shared
            .groups
            .group(group)
            .filter(|observed| observed.is_unchanged_since(*decided, *partition, member))
        else {
            return;
        };
        let partition_name = ctx.names.partition(*partition);
        let (kind, detail) = match observed.owner(*partition) {
            Some(owner) if owner != member => {
                let name =
                    if member.is_empty() { "a non-member consumer" } else { member.as_str() };
                (
                    ViolationKind("not-the-owner"),
                    format!(
                        "{name} committed offset {offset} of {partition_name} for group {group}, \
                         but {owner} owns the partition"
                    ),
                )
            }
            Some(_) | None if !member.is_empty() && !observed.has_member(member) => (
                ViolationKind("not-a-member"),
                format!(
                    "{member} committed offset {offset} of {partition_name} for group {group}, \
                     although it is not a member"
                ),
            ),
            // Another member may have owned the partition in the meantime and committed a higher
            // offset.
            Some(_) | None
                if !member.is_empty()
                    && observed.changed_at <= *decided
                    && observed.is_stale_generation(*epoch) =>
            {
                (
                    ViolationKind("stale-generation"),
                    format!(
                        "{member} committed offset {offset} of {partition_name} for group {group} \
                         with stale generation {epoch}"
                    ),
                )
            }
            // A commit without a member ID comes from a tool or from a consumer with manual
            // assignment. Such clients may commit while no member owns the partition.
            Some(_) | None => return,
        };
        self.finding.violate(ctx, kind, Some(LogPosition::new(*partition, *offset)), detail);
    }
}

impl Check for NoStaleCommit {
    const INFO: CheckText = CheckText {
        sentence: "Only the consumer that owns a partition changes the group's committed offset \
                   for that partition (rewinding is allowed).",
        needs: "offsets committed",
        unexercised: "no offset was committed",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Group(GroupFact::OffsetCommitted { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Group(fact) = &ctx.event.fact {
            self.evaluate(ctx, shared, fact);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
