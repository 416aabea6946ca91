//! `offset-order`: a partition stores each producer's records in the order in which they were sent.
//!
//! The guarantee always applies to idempotent producers (KIP-98) and to producers with only one request in flight. For other
//! producers, the guarantee applies until the producer or the network resends a request, because a retried batch may be stored
//! after the next batch. Records that were queued for a deleted topic and then went to the recreated topic are exempt.
//!
//! The check fails at a `SendAcknowledged` event whose offset is out of order relative to another send from the same producer to
//! the same partition. A violation is reported only if a replica's log contains both records in the wrong order, because the offset
//! of a lost record may be reused. `any-ack-durable` reports lost records. Sends without a known offset are not compared.
//!
//! The guarantee does not apply if retries occurred in every producer that had at least two acknowledged sends. The check is not
//! exercised if no pair of sends could be compared.

use crate::check::change::ObservedChange;
use crate::check::clients::sends::{Disorder, stands};
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim, KafkaFault, ViolationKind};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OffsetOrder {
    finding: Finding,
    promised: u64,
    unpromised: u64,
}

impl OffsetOrder {
    /// Reports two sends that were acknowledged out of order, if any replica's log contains both records.
    fn judge(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        Disorder { first, second }: Disorder,
        is_promised: bool,
        fault: Option<KafkaFault>,
    ) {
        let holds_both = |copy: &LogCopy| stands(ledger, copy, first) && stands(ledger, copy, second);
        if !ledger.copies().iter().any(holds_both) {
            return;
        }
        let detail = format!(
            "records in {} were reordered: {} sent the record at offset {} before the record at offset {}",
            ctx.names.partition(ledger.partition),
            ctx.names.process(ctx.event.process),
            first.offset,
            second.offset,
        );
        let (kind, place) = (ViolationKind("reordered"), ledger.place(second.offset));
        if is_promised {
            self.promised += 1;
            self.finding.violate_unless(ctx, fault, kind, Some(place), detail);
        } else {
            self.unpromised += 1;
            self.finding.note_unpromised(ctx, kind, place, detail);
        }
    }
}

impl Check for OffsetOrder {
    const CLAIM: Claim = Claim {
        name: "offset-order",
        sentence: "A producer's records stay in order within a partition, unless its configuration lets retries reorder them.",
        needs: "pairs of sends covered by the guarantee",
        unexercised: "no pair of sends was covered by the guarantee",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let ObservedChange::Acknowledged { partition, order, record } = change else { return };
        let producer = ctx.event.process;
        // A broker processes the requests on a connection sequentially, so only a retry can reorder them.
        let is_promised = shared.promises.keeps_order(producer) || !shared.sends.repeaters.contains(&producer);
        match (order, shared.ledger.partition(partition)) {
            (Ok(0), _) | (Err(_), None) => {}
            (Ok(_), _) if is_promised => {
                self.promised += 1;
                self.finding.judge();
            }
            (Ok(_), _) => self.unpromised += 1,
            (Err(disorder), Some(ledger)) => {
                let is_promised = is_promised && !shared.sends.has_moved(producer, disorder);
                let fault = shared.sends.has_restarted(partition).then_some(KafkaFault::StoredTwice);
                let overtaken = shared.sends.has_resent_after_later(producer, partition).then_some(KafkaFault::AnyFirstSequence);
                let fault = shared.reused_sequence(partition, record).or(overtaken).or(fault);
                self.judge(ctx, ledger, disorder, is_promised, fault);
            }
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let made = self.promised > 0 || self.unpromised == 0;
        let promise = ClaimPromise::when(made, "every producer retried with several requests in flight");
        self.finding.result(&Self::CLAIM, promise, end)
    }
}
