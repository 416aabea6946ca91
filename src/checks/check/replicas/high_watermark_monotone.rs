//! `high-watermark-monotone`: a leader's high watermark never decreases within a leader epoch.
//!
//! A record that consumers could read from a leader must stay readable while that broker remains
//! the leader. A new leader may start with a lower high watermark, because followers learn the high
//! watermark one fetch late. KIP-207 prevents consumers from seeing the lower high watermark.
//!
//! The check fails at a `HighWatermarkAdvanced` or `BecameLeader` event that lowers a broker's high
//! watermark within an epoch.
//!
//! The check is not exercised if no high watermark advanced.

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct HighWatermarkMonotone(Finding);

impl HighWatermarkMonotone {
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        epoch: LeaderEpoch,
        new: Offset,
    ) {
        let process = ctx.event.process;
        let before = ledger
            .replica(process)
            .and_then(|replica| replica.last_leadership)
            .filter(|(leader_epoch, _)| *leader_epoch == epoch);
        let Some((_, old)) = before else { return };
        self.0.count_case();
        if new < old {
            let name = ctx.names.process(process);
            let partition = ctx.names.partition(ledger.partition);
            let detail = format!(
                "the high watermark of {partition} on {name} decreased from {old} to {new} within \
                 epoch {epoch}",
                epoch = epoch.0
            );
            self.0.violate(ctx, ViolationKind("decreased"), Some(ledger.position(new)), detail);
        }
    }
}

impl Check for HighWatermarkMonotone {
    const INFO: CheckText = CheckText {
        sentence: "A leader's high watermark never decreases within a leader epoch.",
        needs: "high watermark advances",
        unexercised: "no high watermark advanced",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Replica(
                ReplicaFact::HighWatermarkAdvanced { .. } | ReplicaFact::BecameLeader { .. }
            )
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let (partition, epoch, new) = match &ctx.event.fact {
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, epoch, new, .. }) => {
                (partition, epoch, new)
            }
            Fact::Replica(ReplicaFact::BecameLeader {
                partition, epoch, high_watermark, ..
            }) => (partition, epoch, high_watermark),
            _ => return,
        };
        if let Some(ledger) = shared.ledger.partition(*partition) {
            self.evaluate(ctx, ledger, *epoch, *new);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
