//! `offset-bounds`: log start ≤ last stable offset ≤ high watermark ≤ log end, on every replica.
//!
//! Promises: the offsets of a replica are consistent. (Without open transactions the last stable offset is the high watermark.)
//!
//! Violated: at the event after which a replica's log start is above its high watermark, or its high watermark above its log end:
//! `HighWatermarkAdvanced`, `HighWatermarkLearned`, `BecameLeader`, `BecameFollower`, `LogStartAdvanced`, `LogRecovered`; or at the
//! `StableOffsetHeld` of a leader that holds its readers outside of the log or above the high watermark. A
//! truncation also lowers the high watermark, so it never violates this by itself. Companions: `strong-isr`, for a leader's high
//! watermark that no follower has reached.
//!
//! Not exercised: no replica has a high watermark.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckResult, Claim};
use tribunal_model::event::{Fact, LogFact, ReplicaFact};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OffsetBounds(Finding);

impl OffsetBounds {
    /// After an event that moves one of a replica's offsets except its log end.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        if self.0.is_violated() || !ledger.is_data() {
            return;
        }
        let Some(copy) = ledger.copy(ctx.event.process) else { return };
        self.0.judge();
        let (start, high_watermark, end) = (copy.start, copy.high_watermark, copy.end());
        if start > high_watermark || high_watermark > end {
            let name = ctx.names.process(copy.process);
            let partition = ctx.names.partition(ledger.partition);
            let detail = format!("{partition} on {name}: log start {start}, high watermark {high_watermark}, log end {end}");
            self.0.violate(ctx, Some(ledger.place(high_watermark)), detail);
        }
    }

    /// A leader holds its readers of committed transactions at `stable`.
    fn judge_stable(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, stable: Offset) {
        let Some(copy) = ledger.copy(ctx.event.process) else { return };
        self.0.judge();
        if stable < copy.start || stable > copy.high_watermark {
            let name = ctx.names.process(copy.process);
            let partition = ctx.names.partition(ledger.partition);
            let (start, high_watermark) = (copy.start, copy.high_watermark);
            let detail =
                format!("{partition} on {name}: log start {start}, last stable offset {stable}, high watermark {high_watermark}");
            self.0.violate(ctx, Some(ledger.place(stable)), detail);
        }
    }
}

impl Check for OffsetBounds {
    const CLAIM: Claim = Claim {
        name: "offset-bounds",
        sentence: "Log start ≤ last stable offset ≤ high watermark ≤ log end, on every replica.",
        needs: "examinations of a replica's offsets",
        unexercised: "no replica's offsets were examined",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(_) | Fact::Log(LogFact::LogStartAdvanced { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Replica(ReplicaFact::StableOffsetHeld { partition, offset }) => {
                self.judge_stable(ctx, shared.ledger.of(*partition), *offset);
            }
            Fact::Replica(
                ReplicaFact::BecameFollower { partition, .. }
                | ReplicaFact::HighWatermarkAdvanced { partition, .. }
                | ReplicaFact::HighWatermarkLearned { partition, .. },
            )
            | Fact::Log(LogFact::LogStartAdvanced { partition, .. }) => self.judge(ctx, shared.ledger.of(*partition)),
            _ => {}
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::BecameLeader { partition, .. } => self.judge(ctx, shared.ledger.of(partition)),
            ObservedChange::Recovered { recovery, .. } => self.judge(ctx, shared.ledger.of(recovery.partition)),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
