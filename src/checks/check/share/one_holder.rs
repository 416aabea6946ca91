//! `share-one-holder`: a partition leader never locks a record for a member of a share group while another lock on it is in effect.
//!
//! The check also requires that each delivery increments the record's delivery count by one, because the count limits how often a
//! record is delivered.
//!
//! The check fails at a `RecordsAcquired` event that breaks these rules, or at a `RecordsSettled` event that applies the
//! acknowledgment of a member that does not hold the record. The check is not exercised if no record was acquired.

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, Place, ViolationKind};
use super::offsets;
use tribunal_model::event::{Fact, ShareFact};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareOneHolder {
    finding: Finding,
}

impl Check for ShareOneHolder {
    const CLAIM: Claim = Claim {
        name: "share-one-holder",
        sentence: "A leader never locks a record for two members of a share group at once, and it counts every delivery.",
        needs: "records acquired",
        unexercised: "no share group acquired a record",
        advisory: false,
    };

    fn precedes(fact: &Fact) -> bool {
        matches!(fact, Fact::Share(ShareFact::RecordsAcquired { .. } | ShareFact::RecordsSettled { .. }))
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let Some(leader) = shared.shares.leader(group, partition, ctx.event.process) else { return };
        let mut violate = |kind, offset, what: String| {
            let detail = format!("in share group {group}, {} {what}", ctx.names.place(partition, offset));
            self.finding.violate(ctx, ViolationKind(kind), Some(Place::new(partition, offset)), detail);
        };
        let mut cases = 0;
        match fact {
            ShareFact::RecordsAcquired { member, records, .. } => {
                for (offset, count) in records.iter().flat_map(|it| offsets(it.first, it.last).map(|at| (at, it.delivery_count))) {
                    cases += 1;
                    let expected = leader.deliveries.get(&offset).map_or(1, |previous| previous.saturating_add(1));
                    if let Some(holder) = leader.holders.get(&offset) {
                        violate("two-holders", offset, format!("was locked for {member} while {holder} held it"));
                    } else if count != expected && !leader.terminal.contains(offset) {
                        violate("delivery-count", offset, format!("was delivered with count {count} instead of {expected}"));
                    }
                }
            }
            ShareFact::RecordsSettled { member, why, batches, .. } if !member.is_empty() => {
                let mut settled = batches.iter().flat_map(|batch| offsets(batch.first, batch.last));
                if let Some(offset) = settled.find(|offset| leader.holders.get(offset) != Some(member)) {
                    violate(
                        "not-the-holder",
                        offset,
                        format!("changed its state ({}) for {member}, which did not hold it", why.text()),
                    );
                }
            }
            _ => {}
        }
        self.finding.judge_cases(cases);
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
