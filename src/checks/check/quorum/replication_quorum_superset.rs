//! `replication-quorum-superset`: the leader's maximal ISR includes the controller's ISR and the eligible leader replicas.
//!
//! The leader of the current epoch must wait for every replica that the controller can elect without data loss. The committed ISR
//! grows only through that leader's proposals, and the leader starts waiting for a new member as soon as it proposes that member.
//! Any change that the leader has not seen yet can therefore only shrink the ISR. Eligible leader replicas outside the ISR
//! (KIP-966) need to be included only while the high watermark advances. When the ISR is smaller than `min.insync.replicas`, the
//! high watermark does not advance, so those replicas miss no committed records.
//!
//! The check fails in these cases:
//!
//! * A `PartitionChanged` event adds an ISR member that is not in the leader's maximal ISR.
//! * The leader drops an ISR member at an `IsrAdopted` event without having a newer partition epoch than the controller.
//! * The leader advances the high watermark (`HighWatermarkAdvanced`) without waiting for an eligible leader replica.
//!
//! In a known Apache Kafka bug, the controller applies a delayed request after it has rejected the retry with INELIGIBLE_REPLICA
//! ([`KnownKafkaBug::LateIsrChange`]). Only this check names that bug. If the new ISR member lacks committed records, other checks fail.
//!
//! No other check fails at the same event, but `strong-isr` and `committed-kept` may fail once the high watermark advances.
//!
//! The check is not exercised if no broker was the leader of a current epoch.
//!
//! This check implements ReplicationQuorumSupersetProperty from the TLA+ specifications of KRaft replication and KIP-966.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, CheckGuarantee, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckInfo, CheckResult, KnownKafkaBug, ViolationKind};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ControllerFact, Fact, ReplicaFact};
use tribunal_model::ids::{BrokerId, BrokerSet, Offset, PartitionEpoch, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ReplicationQuorumSuperset {
    finding: Finding,
    /// The partition epoch in which the controller last rejected a proposal to add each replica to the ISR.
    rejected: SortedMap<(TopicPartition, BrokerId), PartitionEpoch>,
}

impl ReplicationQuorumSuperset {
    fn note_rejection(&mut self, ledger: &PartitionLedger, leader: BrokerId) {
        let proposal = ledger.replica(ProcessId::Broker(leader)).and_then(|replica| replica.isr_state.proposed);
        let (Some(facts), Some((proposed, _))) = (&ledger.facts, proposal) else { return };
        for broker in proposed.iter().filter(|broker| !facts.isr.contains(*broker)) {
            self.rejected.insert((ledger.partition, broker), facts.partition_epoch);
        }
    }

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

    fn require(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, required: BrokerSet, role: &str) {
        let Some(facts) = &ledger.facts else { return };
        if self.finding.is_violated() {
            return;
        }
        let Some(leader) = ledger.replicas().iter().find(|replica| replica.leader_epoch == Some(facts.epoch)) else { return };
        if leader.isr_state.partition_epoch.is_some_and(|local_epoch| local_epoch > facts.partition_epoch) {
            return; // The controller that committed the newer version crashed before emitting its event.
        }
        self.finding.count_case();
        // The bug applies only until the leader learns of the change that followed the rejection.
        let is_late = |broker: &BrokerId| {
            let rejected_epoch = self.rejected.get(&(ledger.partition, *broker)).copied();
            rejected_epoch.is_some() && rejected_epoch == leader.isr_state.partition_epoch
        };
        let Some(missing) = required.iter().filter(|broker| !leader.isr_state.maximal.contains(*broker)).min_by_key(is_late) else {
            return;
        };
        let fault = is_late(&missing).then_some(KnownKafkaBug::LateIsrChange);
        let detail = format!(
            "{}: {missing} is {role} (ISR {}, ELR {}), but leader {} in epoch {} waits only for {}",
            ctx.names.partition(ledger.partition),
            facts.isr,
            facts.elr,
            ctx.names.process(leader.process),
            facts.epoch.0,
            leader.isr_state.maximal,
        );
        self.finding.violate_unless_known_bug(
            ctx,
            fault,
            ViolationKind("replica-not-awaited"),
            Some(ledger.position(Offset::ZERO)),
            detail,
        );
    }
}

impl Check for ReplicationQuorumSuperset {
    const INFO: CheckInfo = CheckInfo {
        name: "replication-quorum-superset",
        sentence: "The leader's maximal ISR includes the controller's ISR and the eligible leader replicas.",
        needs: "evaluations of a leader's maximal ISR",
        unexercised: "no leader's maximal ISR was evaluated",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Replica(ReplicaFact::IsrProposed { .. } | ReplicaFact::IsrAdopted { .. })
                | Fact::Controller(ControllerFact::AlterPartitionRefused { code: ErrorCode::IneligibleReplica, .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Replica(ReplicaFact::IsrProposed { partition, .. } | ReplicaFact::IsrAdopted { partition, .. }) => {
                self.evaluate_isr(ctx, shared.ledger.expect_partition(*partition));
            }
            Fact::Controller(ControllerFact::AlterPartitionRefused { partition, leader, .. }) => {
                if let Some(ledger) = shared.ledger.partition(*partition) {
                    self.note_rejection(ledger, *leader);
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::PartitionChanged { partition, .. } => self.evaluate_isr(ctx, shared.ledger.expect_partition(partition)),
            ObservedChange::HighWatermarkAdvancing { partition } => {
                self.evaluate_advance(ctx, shared.ledger.expect_partition(partition));
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::INFO, CheckGuarantee::APPLIES, end)
    }
}
