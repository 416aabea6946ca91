//! `share-no-redelivery`: a share group never receives a record again after its acknowledgment was stored.
//!
//! The rule covers accepted, rejected and archived records, and it must hold across failovers of the partition leader and of the
//! share coordinator. A leader must not apply an acknowledgment, and a simulated member must not receive a successful response for it,
//! before the share coordinator has stored it. A write from a replaced leader must fail once its successor has loaded the state.
//!
//! A write can be stored although the leader reports it as failed, for example after a timeout. The member then receives an error, and
//! the check allows that leader to deliver the record again.
//!
//! If a write moved the stored start offset backward over a record, the check reports that record's redelivery by the next leader as
//! a known bug ([`KafkaFault::StaleShareWrite`]).
//!
//! The check fails at the event that breaks one of these rules. The check is not exercised unless
//! records were acquired after an acknowledgment had been stored. The guarantee depends on the durability of
//! `__share_group_state`, and it does not apply to a former leader that has not learned of its replacement yet.

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, KafkaFault, Place, ViolationKind};
use super::{offsets, terminal_offsets};
use tribunal_model::event::{Fact, SettleReason, ShareFact};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareNoRedelivery {
    finding: Finding,
}

impl Check for ShareNoRedelivery {
    const CLAIM: Claim = Claim {
        name: "share-no-redelivery",
        sentence: "A share group never receives a record again after its acknowledgment was stored.",
        needs: "acquisitions after a stored acknowledgment",
        unexercised: "no share group acquired a record after an acknowledgment had been stored",
        advisory: false,
    };

    fn precedes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Share(
                ShareFact::RecordsAcquired { .. }
                    | ShareFact::RecordsSettled { .. }
                    | ShareFact::ShareAcknowledgmentSucceeded { .. }
            )
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let Some(known) = shared.shares.partition(group, partition) else { return };
        let mut fault = None;
        let found = match (fact, known.leaders.get(&ctx.event.process)) {
            // A leader ignores an acknowledgment below its start offset.
            (ShareFact::ShareAcknowledgmentSucceeded { ranges, .. }, _) => {
                let mut acknowledged = ranges.iter().flat_map(|(first, last)| offsets(*first, *last));
                let lost = acknowledged
                    .find(|offset| known.start.is_some_and(|start| *offset >= start) && !known.stored.contains(*offset));
                lost.map(|offset| {
                    (offset, "not-stored", "was reported as acknowledged, but the share coordinator had not stored the change")
                })
            }
            (ShareFact::RecordsAcquired { records, .. }, Some(leader)) => {
                self.finding.judge_cases(u64::from(known.stored.first().is_some()));
                let acquired = records.iter().flat_map(|range| offsets(range.first, range.last));
                let is_known = |offset: &Offset| known.forgotten.contains(*offset) && !leader.terminal.contains(*offset);
                let again = acquired.filter(|offset| leader.terminal.contains(*offset) || leader.stored_at_load.contains(*offset));
                // Prefer a redelivery that the known bug does not explain.
                let again = again.min_by_key(is_known);
                fault = again.filter(is_known).map(|_| KafkaFault::StaleShareWrite);
                again.map(|offset| (offset, "redelivered", "was delivered again after it had been acknowledged or archived"))
            }
            // A reset discards the stored state, possibly while the response to a write is still in flight.
            (ShareFact::RecordsSettled { why: SettleReason::Accepted | SettleReason::Rejected, batches, .. }, Some(leader))
                if known.start.is_some() =>
            {
                let unstored = terminal_offsets(batches).find(|offset| !known.stored.contains(*offset));
                let stale =
                    terminal_offsets(batches).find(|offset| leader.locks.get(offset).is_some_and(|lock| lock.is_write_stale));
                unstored
                    .map(|offset| (offset, "not-stored", "was acknowledged before the share coordinator had stored the change"))
                    .or(stale.map(|offset| {
                        (offset, "not-fenced", "was acknowledged by a replaced leader after its successor had loaded the state")
                    }))
            }
            _ => None,
        };
        if let Some((offset, kind, what)) = found {
            let detail = format!("in share group {group}, {} {what}", ctx.names.place(partition, offset));
            self.finding.violate_unless(ctx, fault, ViolationKind(kind), Some(Place::new(partition, offset)), detail);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, super::state_is_kept(end), end)
    }
}
