//! `offset-order`: sends of one producer to one partition keep their order where that is promised.
//!
//! Promises: always for a producer with one request in flight or an idempotent one (KIP-98). For any other as long as nothing was
//! sent again, by itself or by the network: a retried batch may be stored after its successor. Not for what was queued for a topic
//! that was deleted, and came to the new one of its name.
//!
//! Violated: at the `SendAcknowledged` whose offset is not above that of an earlier send, or not below that of a later one, of the
//! same producer to the same partition, if some replica's log has both in that order. (The offset of a lost record may be used
//! again; the loss is judged by `any-ack-durable`.) Sends without a known offset are not compared.
//!
//! Not promised: every producer with two acknowledged sends was retried. Not exercised: no two sends to compare.

use crate::check::change::ObservedChange;
use crate::check::clients::sends::{Disorder, stands};
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim, KafkaFault};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OffsetOrder {
    finding: Finding,
    promised: u64,
    unpromised: u64,
}

impl OffsetOrder {
    /// Two sends were acknowledged in the wrong order: does any log have them so?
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
            "{}: send {} of {} is at offset {}, and the later send {} at offset {}",
            ctx.names.partition(ledger.partition),
            first.send,
            ctx.names.process(ctx.event.process),
            first.offset,
            second.send,
            second.offset,
        );
        let place = ledger.place(second.offset);
        if is_promised {
            self.promised += 1;
            self.finding.violate_unless(ctx, fault, Some(place), detail);
        } else {
            self.unpromised += 1;
            self.finding.note_unpromised(ctx, place, detail);
        }
    }
}

impl Check for OffsetOrder {
    const CLAIM: Claim = Claim {
        name: "offset-order",
        sentence: "Sends of one producer to one partition keep their order where that is promised.",
        needs: "pairs of sends under the promise",
        unexercised: "no two records were sent under the promise",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let ObservedChange::Acknowledged { partition, order, .. } = change else { return };
        let producer = ctx.event.process;
        // A broker handles the requests of one connection one after the other, so only a retry can change their order.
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
                self.judge(ctx, ledger, disorder, is_promised, fault);
            }
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let made = self.promised > 0 || self.unpromised == 0;
        let promise = ClaimPromise::when(made, "every producer had retries with several requests in flight");
        self.finding.result(&Self::CLAIM, promise, end)
    }
}
