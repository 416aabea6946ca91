//! `weak-isr`: all members of the leader's local ISR have identical logs below the leader's high
//! watermark.
//!
//! Any record that a leader exposes to consumers or acknowledges with acks=all must be on every
//! replica in the leader's local view of the ISR, regardless of later controller decisions. A
//! member whose disk lost data is exempt until the leader removes it from the ISR. The member is
//! also exempt if a broker with stale metadata becomes the leader for an old epoch in which the
//! member was still in the ISR.
//!
//! The check fails if a member of an acting leader's local ISR lacks a record below that leader's
//! high watermark. The logs are compared at the same events as for `strong-isr`, and also at
//! `IsrAdopted`. If the member is in the committed ISR too, `strong-isr` also fails.
//!
//! The check is not exercised if no leader had a high watermark above 0.
//!
//! This check implements the WeakIsr property from the TLA+ specification of KIP-101, KIP-279 and
//! KIP-320.

use crate::check::CheckText;
use crate::check::change::ObservedChange;
use crate::check::durability::strong_isr::describe;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::{Fact, ReplicaFact};
use tribunal_model::ids::ProcessId;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct WeakIsr(Finding);

impl WeakIsr {
    /// Compares each leader's log with the logs of the replicas in its local ISR. If `is_compared`
    /// is true, the members of the committed ISR have already passed this comparison and are
    /// skipped.
    fn evaluate(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, is_compared: bool) {
        if self.0.has_failed_in(ledger.partition) || !ledger.is_data() {
            return;
        }
        for leader in ledger.intact_leaders() {
            if leader.high_watermark <= leader.start {
                continue;
            }
            self.0.count_case();
            if is_compared && ledger.candidates().is_superset(leader.isr_state.isr) {
                continue;
            }
            for member in ledger.replicas().iter().filter(|member| member.process != leader.process)
            {
                let ProcessId::Broker(broker) = member.process else { continue };
                if leader.isr_state.isr.contains(broker)
                    && !leader.isr_state.exempt.contains(broker)
                    && !member.is_suspect
                {
                    self.compare(ctx, ledger, leader, member);
                }
            }
        }
    }

    fn compare(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        leader: &ReplicaLog,
        member: &ReplicaLog,
    ) {
        if let Some(offset) = ledger.first_difference(leader, member, leader.high_watermark) {
            let detection = describe(
                ctx,
                ledger,
                leader,
                member,
                offset,
                &format!("the leader's local ISR {}", leader.isr_state.isr),
            );
            self.0.report(ctx, detection);
        }
    }
}

impl Check for WeakIsr {
    const INFO: CheckText = CheckText {
        sentence: "All members of the leader's local ISR have identical logs below the leader's \
                   high watermark.",
        needs: "comparisons of a leader with its local ISR",
        unexercised: "no leader was compared with its local ISR",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(ReplicaFact::IsrAdopted { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Replica(ReplicaFact::IsrAdopted { partition, .. }) = &ctx.event.fact {
            self.evaluate(ctx, shared.ledger.expect_partition(*partition), false);
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::IsrCompared { partition, comparison } => {
                self.evaluate(
                    ctx,
                    shared.ledger.expect_partition(partition),
                    comparison.differences.is_empty(),
                );
            }
            ObservedChange::DiskReadCorrupted { partition } => self.0.retract(ctx.event, partition),
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
