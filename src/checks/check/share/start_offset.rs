//! `share-start-offset`: the start offset of a share partition never passes a record that is neither acknowledged nor archived.
//!
//! A record below the start offset is never delivered again, so a start offset that moves too far loses records. The start offset
//! may pass records that were deleted from the log. A leader that archives a readable record as aborted or compacted loses it in the
//! same way.
//!
//! The result of `share.auto.offset.reset` is not stored until the first acknowledgment. If the leader fails before then, its
//! successor applies the policy again, and `latest` skips the records in between. Kafka does not prevent this, so the check reports
//! it as a violation that the configuration does not rule out.
//!
//! The check fails at the event that skips the record. The check is not exercised if no start offset advanced.

use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, Place, ViolationKind};
use super::terminal_offsets;
use tribunal_model::event::{Fact, ShareFact};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareStartOffset {
    finding: Finding,
    /// Whether a leader applied `share.auto.offset.reset` a second time and skipped records.
    has_reset_again: bool,
}

impl Check for ShareStartOffset {
    const CLAIM: Claim = Claim {
        name: "share-start-offset",
        sentence: "The start offset of a share partition never passes a record that is neither acknowledged nor archived.",
        needs: "changes of a start offset",
        unexercised: "no share group advanced its start offset",
        advisory: false,
    };

    fn precedes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Share(
                ShareFact::ShareStartOffsetAdvanced { .. }
                    | ShareFact::SharePartitionLoaded { .. }
                    | ShareFact::RecordsSettled { .. }
            )
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let (Some(known), Some(ledger)) = (shared.shares.partition(group, partition), shared.ledger.partition(partition)) else {
            return;
        };
        if let ShareFact::RecordsSettled { member, why, batches, .. } = fact
            && member.is_empty()
            && let Some(offset) = terminal_offsets(batches).find(|offset| ledger.is_readable(*offset))
        {
            let record = ctx.names.place(partition, offset);
            let detail = format!("share group {group} skipped {record} ({}), although the record is readable", why.text());
            self.finding.violate(ctx, ViolationKind("skipped-record"), Some(Place::new(partition, offset)), detail);
        }
        let (start, passed, is_reset) = match (fact, known.leaders.get(&ctx.event.process), known.start) {
            (ShareFact::ShareStartOffsetAdvanced { offset, .. }, Some(leader), _) => {
                self.finding.judge();
                let mut passed = (leader.start.max(ledger.highest_start).0..offset.0).map(Offset);
                (offset, passed.find(|offset| !leader.terminal.contains(*offset)), false)
            }
            (ShareFact::SharePartitionLoaded { start, .. }, _, Some(previous)) => {
                let mut passed = (previous.max(ledger.highest_start).0..start.0).map(Offset);
                (start, passed.find(|offset| ledger.is_readable(*offset)), known.stored_start.is_none())
            }
            _ => return,
        };
        let Some(offset) = passed else { return };
        let record = ctx.names.place(partition, offset);
        let detail =
            format!("the start offset of share group {group} moved to {start}, but {record} was neither acknowledged nor archived");
        let place = Place::new(partition, offset);
        if is_reset {
            self.has_reset_again = true;
            self.finding.note_unpromised(ctx, ViolationKind("reset-again"), place, detail);
        } else {
            self.finding.violate(ctx, ViolationKind("skipped-record"), Some(place), detail);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let promise = if self.has_reset_again && !self.finding.is_violated() {
            ClaimPromise::when(false, "share.auto.offset.reset applies again until the group has acknowledged a record")
        } else {
            super::state_is_kept(end)
        };
        self.finding.result(&Self::CLAIM, promise, end)
    }
}
