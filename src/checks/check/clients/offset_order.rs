//! `offset-order`: a partition stores each producer's records in the order in which they were sent.
//!
//! The check fails at a `SendAcknowledged` event whose offset is out of order relative to another
//! send from the same producer to the same partition. A violation is reported only if a replica's
//! log contains both records in the wrong order, because the offset of a lost record may be reused.
//! `any-ack-durable` reports lost records. Sends without a known offset are not compared.
//!
//! The check is not exercised if no pair of sends could be compared.

use crate::check::change::ObservedChange;
use crate::check::clients::sends::{Reordering, is_stored};
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::violation::Particulars;
use crate::check::{CheckText, ViolationKind};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OffsetOrder {
    finding: Finding,
}

impl OffsetOrder {
    /// Reports two sends that were acknowledged out of order, if any replica's log contains both
    /// records.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        reordering: Reordering,
    ) {
        let Reordering { first, second } = reordering;
        let holds_both = |replica: &ReplicaLog| {
            is_stored(ledger, replica, first) && is_stored(ledger, replica, second)
        };
        if !ledger.replicas().iter().any(holds_both) {
            return;
        }
        let detail = format!(
            "records in {} were reordered: {} sent the record at offset {} before the record at \
             offset {}",
            ctx.names.partition(ledger.partition),
            ctx.names.process(ctx.event.process),
            first.offset,
            second.offset,
        );
        let detection =
            ctx.detection(ViolationKind("reordered"), Some(ledger.position(second.offset)), detail);
        self.finding.report(
            ctx,
            detection.up_to(first.offset.next()).with(Particulars::Reordered(reordering)),
        );
    }
}

impl Check for OffsetOrder {
    const INFO: CheckText = CheckText {
        sentence: "A producer's records stay in order within a partition, unless its \
                   configuration lets retries reorder them.",
        needs: "pairs of sends covered by the guarantee",
        unexercised: "no pair of sends was covered by the guarantee",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let ObservedChange::Acknowledged { partition, order, .. } = change else { return };
        let producer = ctx.event.process;
        match order {
            Ok(0) => {}
            Ok(_)
                if shared.guarantees.preserves_order(producer)
                    || !shared.sends.retrying_producers.contains(&producer) =>
            {
                self.finding.count_case();
            }
            _ => self.finding.retried_cases += 1,
        }
        if let Err(reordering) = order {
            self.evaluate(ctx, shared.ledger.expect_partition(partition), reordering);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
