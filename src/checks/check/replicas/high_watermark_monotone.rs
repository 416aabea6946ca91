//! `high-watermark-monotone`: a leader's high watermark never goes back within an epoch.
//!
//! Promises: what a consumer could read from a leader stays readable as long as it leads. A new leader may start lower: a follower
//! learns the high watermark one fetch late (KIP-207 hides that from consumers).
//!
//! Violated: at a `HighWatermarkAdvanced`, or a `BecameLeader` in an epoch that it led already, with a lower high watermark than
//! that broker had in that epoch.
//!
//! Not exercised: no high watermark was advanced.

use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckResult, Claim};
use tribunal_model::event::{Fact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct HighWatermarkMonotone(Finding);

impl HighWatermarkMonotone {
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, epoch: LeaderEpoch, new: Offset) {
        let process = ctx.event.process;
        let before = ledger.copy(process).and_then(|copy| copy.led).filter(|(led, _)| *led == epoch);
        let Some((_, old)) = before else { return };
        self.0.judge();
        if new < old {
            let name = ctx.names.process(process);
            let partition = ctx.names.partition(ledger.partition);
            let detail = format!("{partition}: the high watermark of {name} went back from {old} to {new} within {epoch}");
            self.0.violate(ctx, Some(ledger.place(new)), detail);
        }
    }
}

impl Check for HighWatermarkMonotone {
    const CLAIM: Claim = Claim {
        name: "high-watermark-monotone",
        sentence: "A leader's high watermark never goes back within an epoch.",
        needs: "advances of a high watermark",
        unexercised: "no high watermark advanced",
        advisory: false,
    };

    fn precedes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. } | ReplicaFact::BecameLeader { .. }))
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let (partition, epoch, new) = match &ctx.event.fact {
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, epoch, new, .. }) => (partition, epoch, new),
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, high_watermark, .. }) => (partition, epoch, high_watermark),
            _ => return,
        };
        if let Some(ledger) = shared.ledger.partition(*partition) {
            self.judge(ctx, ledger, *epoch, *new);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
