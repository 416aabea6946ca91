//! `strong-isr`: below a leader's high watermark all members of the controller's ISR are identical.
//!
//! Promises: what a leader shows to consumers or confirms for acks=all is on every replica that may be elected cleanly: the members
//! of the ISR, and the eligible leader replicas outside of it (KIP-966). A replica whose disk lost data does not count from
//! `DiskLost` until it is in neither set.
//!
//! Violated: at `HighWatermarkAdvanced`, `BecameLeader`, `PartitionChanged`, `LogTruncated` or `LogRecovered` after which a replica
//! that acts as leader has a record below its high watermark that a member of the committed ISR does not have. Companions:
//! `committed-kept`, when a copy is lost or a member joins without it; a high watermark ahead of the ISR violates this check alone.
//!
//! Not promised: an unclean leader election is allowed. Not exercised: no leader with a high watermark above 0.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct StrongIsr(Finding);

/// The text of a difference below a leader's high watermark, with a member of this set.
pub(in crate::check) fn describe(
    ctx: CheckContext<'_>,
    ledger: &PartitionLedger,
    leader: &LogCopy,
    member: &LogCopy,
    offset: Offset,
    set: &str,
) -> String {
    format!(
        "{} is below the high watermark {} of {}, and {} is in {set} and has {}",
        ctx.names.place(ledger.partition, offset),
        leader.high_watermark,
        ctx.names.process(leader.process),
        ctx.names.process(member.process),
        if ledger.entry(member, offset).is_some() { "another record there" } else { "none there" },
    )
}

impl Check for StrongIsr {
    const CLAIM: Claim = Claim {
        name: "strong-isr",
        sentence: "Below a leader's high watermark all members of the controller's ISR are identical.",
        needs: "comparisons of a leader with its ISR",
        unexercised: "no leader was compared with its ISR",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::IsrCompared { partition, comparison } if !self.0.is_violated() => {
                self.0.judge_cases(comparison.pairs);
                let ledger = shared.ledger.of(partition);
                let copies = comparison.first.map(|found| (ledger.copy(found.leader), ledger.copy(found.member), found.offset));
                if let Some((Some(leader), Some(member), offset)) = copies {
                    let detail = describe(ctx, ledger, leader, member, offset, &format!("the {}", standing(ledger, member)));
                    self.0.violate(ctx, Some(ledger.place(offset)), detail);
                }
            }
            ObservedChange::DiskLied { partition } => self.0.forgive(ctx.event, partition),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, end.promises.copies_are_kept(), end)
    }
}

/// The set of the controller that has it.
fn standing(ledger: &PartitionLedger, member: &LogCopy) -> String {
    if ledger.is_in_sync(member.process) {
        return format!("ISR {}", ledger.isr());
    }
    format!("eligible leader replicas {}", ledger.facts.as_ref().map(|facts| facts.elr).unwrap_or_default())
}
