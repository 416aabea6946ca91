//! `replication-quorum-superset`: the leader's maximal ISR includes the controller's ISR and the
//! eligible leader replicas.
//!
//! The leader of the current epoch must wait for every replica that the controller can elect
//! without data loss. The committed ISR grows only through that leader's proposals, and the leader
//! starts waiting for a new member as soon as it proposes that member. Any change that the leader
//! has not seen yet can therefore only shrink the ISR. Eligible leader replicas outside the ISR
//! (KIP-966) need to be included only while the high watermark advances. When the ISR is smaller
//! than `min.insync.replicas`, the high watermark does not advance, so those replicas miss no
//! committed records.
//!
//! The check fails in these cases:
//!
//! * A `PartitionChanged` event adds an ISR member that is not in the leader's maximal ISR.
//! * The leader drops an ISR member at an `IsrAdopted` event without having a newer partition epoch
//!   than the controller.
//! * The leader advances the high watermark (`HighWatermarkAdvanced`) without waiting for an
//!   eligible leader replica.
//!
//! No other check fails at the same event, but `strong-isr` and `committed-kept` may fail once the
//! high watermark advances.
//!
//! The check is not exercised if no broker was the leader of a current epoch.
//!
//! This check implements ReplicationQuorumSupersetProperty from the TLA+ specifications of KRaft
//! replication and KIP-966.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::violation::Detection;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, ReplicaFact};
use tribunal_model::ids::{BrokerSet, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ReplicationQuorumSuperset {
    finding: Finding,
}

impl ReplicationQuorumSuperset {
    fn evaluate_isr(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        self.require(ctx, ledger, ledger.isr(), "in the ISR");
    }

    fn evaluate_advance(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        let epoch = ledger.facts.as_ref().map(|facts| facts.epoch);
        let is_current_leader = ledger
            .replica(ctx.event.process)
            .is_some_and(|replica| replica.leader_epoch.is_some() && replica.leader_epoch == epoch);
        if is_current_leader {
            self.require(ctx, ledger, ledger.candidates(), "eligible for election");
        }
    }

    fn require(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        required: BrokerSet,
        role: &str,
    ) {
        let Some(facts) = &ledger.facts else { return };

        let Some(leader) =
            ledger.replicas().iter().find(|replica| replica.leader_epoch == Some(facts.epoch))
        else {
            return;
        };
        if leader
            .isr_state
            .partition_epoch
            .is_some_and(|local_epoch| local_epoch > facts.partition_epoch)
        {
            // The controller that committed the newer version crashed before emitting its event.
            return;
        }
        self.finding.count_case();
        for missing in required.iter().filter(|broker| !leader.isr_state.maximal.contains(*broker))
        {
            let detail = format!(
                "{}: {missing} is {role} (ISR {}, ELR {}), but leader {} in epoch {} waits only \
                 for {}",
                ctx.names.partition(ledger.partition),
                facts.isr,
                facts.elr,
                ctx.names.process(leader.process),
                facts.epoch.0,
                leader.isr_state.maximal,
            );
            let detection = Detection::new(ViolationKind("replica-not-awaited"), None, detail)
                .in_partition(ledger.partition);
            self.finding.report(ctx, detection.for_process(ProcessId::Broker(missing)));
        }
    }
}

impl Check for ReplicationQuorumSuperset {
    const INFO: CheckText = CheckText {
        sentence: "The leader's maximal ISR includes the controller's ISR and the eligible leader \
                   replicas.",
        needs: "evaluations of a leader's maximal ISR",
        unexercised: "no leader's maximal ISR was evaluated",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Replica(ReplicaFact::IsrProposed { .. } | ReplicaFact::IsrAdopted { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Replica(
            ReplicaFact::IsrProposed { partition, .. } | ReplicaFact::IsrAdopted { partition, .. },
        ) = &ctx.event.fact
        {
            self.evaluate_isr(ctx, shared.ledger.expect_partition(*partition));
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::PartitionChanged { partition, .. } => {
                self.evaluate_isr(ctx, shared.ledger.expect_partition(partition));
            }
            ObservedChange::HighWatermarkAdvancing { partition } => {
                self.evaluate_advance(ctx, shared.ledger.expect_partition(partition));
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
