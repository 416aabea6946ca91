//! `weak-isr`: below a leader's high watermark all members of its own ISR are identical.
//!
//! Promises: what a leader shows to consumers or confirms for acks=all is on every replica of its own ISR, whatever the controller
//! has decided meanwhile. A member whose disk lost data does not count until the leader's ISR no longer has it, nor for a leader
//! that learns only later, in an old epoch, that it leads with that member.
//!
//! Violated: at the events of `strong-isr`, and at `IsrAdopted`, if a replica that acts as leader has a record below its high
//! watermark that a member of its own ISR does not have. Companion: `strong-isr`, when the committed ISR has the member too.
//!
//! Not promised: an unclean leader election is allowed. Not exercised: no leader with a high watermark above 0.
//!
//! Source: WeakIsr of the TLA+ specification of KIP-101, 279 and 320.

use crate::check::change::ObservedChange;
use crate::check::durability::strong_isr::describe;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim};
use tribunal_model::event::{Fact, ReplicaFact};
use tribunal_model::ids::ProcessId;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct WeakIsr(Finding);

impl WeakIsr {
    /// `is_compared`: every member of the committed ISR was just compared with every leader, and is like it. The others are left.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, is_compared: bool) {
        if self.0.is_violated() || !ledger.is_data() {
            return;
        }
        for leader in ledger.standing_leaders() {
            if leader.high_watermark <= leader.start {
                continue;
            }
            self.0.judge();
            if is_compared && ledger.candidates().covers(leader.quorum.isr) {
                continue;
            }
            for member in ledger.copies().iter().filter(|member| member.process != leader.process) {
                let ProcessId::Broker(broker) = member.process else { continue };
                if leader.quorum.isr.contains(broker) && !leader.quorum.excused.contains(broker) && !member.is_suspect {
                    self.compare(ctx, ledger, leader, member);
                }
            }
        }
    }

    fn compare(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, leader: &LogCopy, member: &LogCopy) {
        if let Some(offset) = ledger.first_difference(leader, member, leader.high_watermark) {
            let detail = describe(ctx, ledger, leader, member, offset, &format!("its ISR {}", leader.quorum.isr));
            self.0.violate(ctx, Some(ledger.place(offset)), detail);
        }
    }
}

impl Check for WeakIsr {
    const CLAIM: Claim = Claim {
        name: "weak-isr",
        sentence: "Below a leader's high watermark all members of its own ISR are identical.",
        needs: "comparisons of a leader with its own ISR",
        unexercised: "no leader was compared with its own ISR",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(ReplicaFact::IsrAdopted { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Replica(ReplicaFact::IsrAdopted { partition, .. }) = &ctx.event.fact {
            self.judge(ctx, shared.ledger.of(*partition), false);
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::IsrCompared { partition, comparison } => {
                self.judge(ctx, shared.ledger.of(partition), comparison.first.is_none());
            }
            ObservedChange::DiskLied { partition } => self.0.forgive(ctx.event, partition),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, end.promises.copies_are_kept(), end)
    }
}
