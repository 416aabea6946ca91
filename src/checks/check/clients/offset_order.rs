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
use crate::check::clients::sends::{Reordering, is_stored};
use crate::check::finding::{CheckContext, CheckGuarantee, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::{CheckInfo, CheckResult, KnownKafkaBug, ViolationKind};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct OffsetOrder {
    finding: Finding,
    guaranteed: u64,
    unguaranteed: u64,
}

impl OffsetOrder {
    /// Reports two sends that were acknowledged out of order, if any replica's log contains both records.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        Reordering { first, second }: Reordering,
        is_guaranteed: bool,
        fault: Option<KnownKafkaBug>,
    ) {
        let holds_both = |replica: &ReplicaLog| is_stored(ledger, replica, first) && is_stored(ledger, replica, second);
        if !ledger.replicas().iter().any(holds_both) {
            return;
        }
        let detail = format!(
            "records in {} were reordered: {} sent the record at offset {} before the record at offset {}",
            ctx.names.partition(ledger.partition),
            ctx.names.process(ctx.event.process),
            first.offset,
            second.offset,
        );
        let (kind, location) = (ViolationKind("reordered"), ledger.position(second.offset));
        if is_guaranteed {
            self.guaranteed += 1;
            self.finding.violate_unless_known_bug(ctx, fault, kind, Some(location), detail);
        } else {
            self.unguaranteed += 1;
            self.finding.note_allowed(ctx, kind, location, detail);
        }
    }
}

impl Check for OffsetOrder {
    const INFO: CheckInfo = CheckInfo {
        name: "offset-order",
        sentence: "A producer's records stay in order within a partition, unless its configuration lets retries reorder them.",
        needs: "pairs of sends covered by the guarantee",
        unexercised: "no pair of sends was covered by the guarantee",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let ObservedChange::Acknowledged { partition, order, record } = change else { return };
        let producer = ctx.event.process;
        // A broker processes the requests on a connection sequentially, so only a retry can reorder them.
        let is_guaranteed = shared.guarantees.preserves_order(producer) || !shared.sends.retrying_producers.contains(&producer);
        match (order, shared.ledger.partition(partition)) {
            (Ok(0), _) | (Err(_), None) => {}
            (Ok(_), _) if is_guaranteed => {
                self.guaranteed += 1;
                self.finding.count_case();
            }
            (Ok(_), _) => self.unguaranteed += 1,
            (Err(reordering), Some(ledger)) => {
                let is_guaranteed = is_guaranteed && !shared.sends.has_moved(producer, reordering);
                let fault = shared.sends.has_restarted(partition).then_some(KnownKafkaBug::StoredTwice);
                let resend_bug =
                    shared.sends.has_resent_after_later(producer, partition).then_some(KnownKafkaBug::AnyFirstSequence);
                let fault = shared.reused_sequence_bug(partition, record).or(resend_bug).or(fault);
                self.evaluate(ctx, ledger, reordering, is_guaranteed, fault);
            }
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let applies = self.guaranteed > 0 || self.unguaranteed == 0;
        let guarantee = CheckGuarantee::when(applies, "every producer retried with several requests in flight");
        self.finding.result(&Self::INFO, guarantee, end)
    }
}
