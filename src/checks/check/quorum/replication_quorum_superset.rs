//! `replication-quorum-superset`: the leader's maximal ISR covers the controller's ISR and its eligible leaders.
//!
//! Promises: the leader of the current epoch waits for every replica that the controller may elect without data loss. The committed
//! ISR grows only by what that leader proposed, and a proposal counts for it from the moment it is made; a change that the leader
//! does not know yet can only be a shrinking. Eligible leader replicas outside the ISR (KIP-966) must be covered only while the
//! high watermark moves: below `min.insync.replicas` it stands still, and they miss nothing.
//!
//! Violated: at a `PartitionChanged` that adds a replica to the ISR which is not in the maximal ISR of its leader; at an
//! `IsrAdopted` by which that leader leaves out a member, unless it has a later version than the controller; or at a
//! `HighWatermarkAdvanced` that does not wait for an eligible leader replica. Companions: none at that event; `strong-isr` and
//! `committed-kept` once the high watermark moves.
//!
//! Not exercised: no leader of a current epoch.
//!
//! Source: ReplicationQuorumSupersetProperty of the TLA+ specifications of KRaft's replication and of KIP-966.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckResult, Claim};
use tribunal_model::event::{Fact, ReplicaFact};
use tribunal_model::ids::{BrokerSet, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ReplicationQuorumSuperset(Finding);

impl ReplicationQuorumSuperset {
    fn judge_isr(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        self.require(ctx, ledger, ledger.isr(), "in the ISR");
    }

    fn judge_advance(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        let epoch = ledger.facts.as_ref().map(|facts| facts.epoch);
        let leads_now = ledger.copy(ctx.event.process).is_some_and(|copy| copy.leads.is_some() && copy.leads == epoch);
        if leads_now {
            self.require(ctx, ledger, ledger.candidates(), "eligible to lead");
        }
    }

    fn require(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, wanted: BrokerSet, role: &str) {
        let Some(facts) = &ledger.facts else { return };
        if self.0.is_violated() {
            return;
        }
        let Some(leader) = ledger.copies().iter().find(|copy| copy.leads == Some(facts.epoch)) else { return };
        if leader.quorum.partition_epoch.is_some_and(|known| known > facts.partition_epoch) {
            return; // The controller that committed a later version died before it emitted the fact.
        }
        self.0.judge();
        let Some(missing) = wanted.iter().find(|broker| !leader.quorum.maximal.contains(*broker)) else { return };
        let detail = format!(
            "{}: {missing} is {role} (ISR {}, eligible {}), but {}, the leader in {}, waits for {} only",
            ctx.names.partition(ledger.partition),
            facts.isr,
            facts.elr,
            ctx.names.process(leader.process),
            facts.epoch,
            leader.quorum.maximal,
        );
        self.0.violate(ctx, Some(ledger.place(Offset::ZERO)), detail);
    }
}

impl Check for ReplicationQuorumSuperset {
    const CLAIM: Claim = Claim {
        name: "replication-quorum-superset",
        sentence: "The leader's maximal ISR covers the controller's ISR and its eligible leaders.",
        needs: "examinations of a leader's maximal ISR",
        unexercised: "no leader's maximal ISR was examined",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(ReplicaFact::IsrProposed { .. } | ReplicaFact::IsrAdopted { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if let Fact::Replica(ReplicaFact::IsrProposed { partition, .. } | ReplicaFact::IsrAdopted { partition, .. }) =
            &ctx.event.fact
        {
            self.judge_isr(ctx, shared.ledger.of(*partition));
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::PartitionChanged { partition, .. } => self.judge_isr(ctx, shared.ledger.of(partition)),
            ObservedChange::HighWatermarkAdvancing { partition } => self.judge_advance(ctx, shared.ledger.of(partition)),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
