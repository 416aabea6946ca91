//! `offset-bounds`: on every replica, log start offset ≤ last stable offset ≤ high watermark ≤ log
//! end offset.
//!
//! If no transaction is open, the last stable offset equals the high watermark.
//!
//! The check fails if a replica's log start offset exceeds its high watermark, or if its high
//! watermark exceeds its log end offset. The offsets are compared after each
//! `HighWatermarkAdvanced`, `HighWatermarkLearned`, `BecameLeader`, `BecameFollower`,
//! `LogStartAdvanced` and `LogRecovered` event. The check also fails at a `StableOffsetHeld` event
//! whose last stable offset is outside the log or above the high watermark.
//!
//! A truncation alone never violates the bounds, because it also lowers the high watermark. If no
//! follower has reached the leader's high watermark, `strong-isr` also fails.
//!
//! The check is not exercised if no replica has a high watermark.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, LogFact, ReplicaFact};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OffsetBounds(Finding);

impl OffsetBounds {
    /// Checks the bounds after an event that moves a replica's log start offset or high watermark.
    fn evaluate(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        if self.0.has_failed_in(ledger.partition) || !ledger.is_data() {
            return;
        }
        let Some(replica) = ledger.replica(ctx.event.process) else { return };
        self.0.count_case();
        let (start, high_watermark, end) = (replica.start, replica.high_watermark, replica.end());
        if start > high_watermark || high_watermark > end {
            let name = ctx.names.process(replica.process);
            let partition = ctx.names.partition(ledger.partition);
            let detail = format!(
                "{partition} on {name} has inconsistent offsets: log start offset {start}, high \
                 watermark {high_watermark}, log end offset {end}"
            );
            self.0.violate(
                ctx,
                ViolationKind("high-watermark"),
                Some(ledger.position(high_watermark)),
                detail,
            );
        }
    }

    /// Checks the last stable offset, which limits how far `read_committed` consumers can read.
    fn evaluate_stable(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, stable: Offset) {
        let Some(replica) = ledger.replica(ctx.event.process) else { return };
        self.0.count_case();
        if stable < replica.start || stable > replica.high_watermark {
            let name = ctx.names.process(replica.process);
            let partition = ctx.names.partition(ledger.partition);
            let (start, high_watermark) = (replica.start, replica.high_watermark);
            let detail = format!(
                "{partition} on {name} has inconsistent offsets: log start offset {start}, last \
                 stable offset {stable}, high watermark {high_watermark}"
            );
            self.0.violate(
                ctx,
                ViolationKind("last-stable-offset"),
                Some(ledger.position(stable)),
                detail,
            );
        }
    }
}

impl Check for OffsetBounds {
    const INFO: CheckText = CheckText {
        sentence: "On every replica, log start offset ≤ last stable offset ≤ high watermark ≤ log \
                   end offset.",
        needs: "evaluations of a replica's offsets",
        unexercised: "no replica's offsets were evaluated",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(_) | Fact::Log(LogFact::LogStartAdvanced { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            // A truncation below the log start offset reports the new high watermark before the new
            // log start offset.
            Fact::Log(LogFact::LogStartAdvanced { partition, old, new }) if new < old => {
                self.0.retract(ctx.event, *partition);
                self.evaluate(ctx, shared.ledger.expect_partition(*partition));
            }
            Fact::Replica(ReplicaFact::StableOffsetHeld { partition, offset }) => {
                self.evaluate_stable(ctx, shared.ledger.expect_partition(*partition), *offset);
            }
            Fact::Replica(
                ReplicaFact::BecameFollower { partition, .. }
                | ReplicaFact::HighWatermarkAdvanced { partition, .. }
                | ReplicaFact::HighWatermarkLearned { partition, .. },
            )
            | Fact::Log(LogFact::LogStartAdvanced { partition, .. }) => {
                self.evaluate(ctx, shared.ledger.expect_partition(*partition));
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::BecameLeader { partition, .. } => {
                self.evaluate(ctx, shared.ledger.expect_partition(partition));
            }
            ObservedChange::Recovered { recovery, .. } => {
                self.evaluate(ctx, shared.ledger.expect_partition(recovery.partition));
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
