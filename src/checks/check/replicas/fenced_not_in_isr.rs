//! `fenced-not-in-isr`: no ISR contains a fenced broker or a stale broker incarnation.
//!
//! The controller must remove a fenced broker from every ISR. The controller must not add a broker
//! that is shutting down (KIP-841) or that has restarted since the leader proposed it (KIP-903).
//! Without eligible leader replicas (`elr = off`), the last ISR member stays in the ISR, because no
//! other replica can safely become the leader.
//!
//! The check fails at a new `PartitionChanged` event whose ISR contains a fenced broker. It fails
//! too if the event adds a broker that is shutting down or has re-registered since the proposal.
//! The check also fails if a broker is still in an ISR once simulated time has advanced past its
//! `BrokerFenced` or `BrokerRegistered` event. If the broker lacks committed records,
//! `committed-kept` also fails.
//!
//! A broker fetches before it registers. A proposal that such a fetch has caused is meant for the
//! new incarnation, although that incarnation registers later.
//!
//! The check is not exercised if no broker was in an ISR.

use tribunal_model::sorted::SortedMap;

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{ControllerFact, Event, Fact, PartitionFacts, ReplicaFact, WorldFact};
use tribunal_model::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, Offset, ProcessId, Step, TopicPartition,
};
use tribunal_model::plan::Guarantees;
use tribunal_model::time::Instant;

/// The feature that enables eligible leader replicas.
const ELR: &str = "elr";

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct FencedNotInIsr {
    brokers: SortedMap<BrokerId, ObservedRegistration>,
    /// The latest incarnation of each broker, and the step at which it started.
    starts: SortedMap<BrokerId, (Incarnation, Step)>,
    /// The step of each leader's latest proposal, and the step at which the request that caused the
    /// proposal was sent.
    proposals: SortedMap<(TopicPartition, ProcessId), (Step, Step)>,
    fenced: BrokerSet,
    shutting_down: BrokerSet,
    /// The brokers that were fenced at the current instant. The events that remove these brokers
    /// from ISRs may still follow.
    just_fenced: Option<(Instant, BrokerSet)>,
    keeps_last_member: bool,
    finding: Finding,
}

#[derive(Clone, Copy, Debug)]
struct ObservedRegistration {
    epoch: BrokerEpoch,
    incarnation: Incarnation,
    registered_at: Step,
}

impl FencedNotInIsr {
    fn register(
        &mut self,
        event: &Event,
        broker: BrokerId,
        incarnation: Incarnation,
        epoch: BrokerEpoch,
    ) {
        if self.brokers.get(&broker).is_some_and(|registration| registration.epoch >= epoch) {
            return; // This registration was already reported.
        }
        self.brokers
            .insert(broker, ObservedRegistration { epoch, incarnation, registered_at: event.step });
        self.shutting_down = self.shutting_down.without(broker);
        // A newly registered broker is fenced until it has caught up with the metadata log
        // (KIP-631).
        self.fence(event, broker, epoch);
    }

    fn fence(&mut self, event: &Event, broker: BrokerId, epoch: BrokerEpoch) {
        if self.is_current_epoch(broker, epoch) {
            self.fenced = self.fenced.with(broker);
            let (_, others) = self.just_fenced.unwrap_or((event.at, BrokerSet::EMPTY));
            self.just_fenced = Some((event.at, others.with(broker)));
        }
    }

    /// Verifies that no ISR contains a broker that was fenced at an earlier instant.
    fn evaluate_fenced(&mut self, ctx: CheckContext<'_>, ledger: &Ledger) {
        let Some((_, brokers)) = self.just_fenced.take() else { return };

        // The broker may have been unfenced at the same instant.
        let fenced: BrokerSet =
            brokers.iter().filter(|broker| self.fenced.contains(*broker)).collect();
        self.finding.count_case();
        for partition in ledger.data_partitions() {
            if let Some(facts) = &partition.facts {
                self.require_unfenced(ctx, partition, facts, fenced);
            }
        }
    }

    fn evaluate_change(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        before: Option<&PartitionFacts>,
    ) {
        let Some(now) =
            ledger.facts.clone().filter(|_| !self.finding.has_failed_in(ledger.partition))
        else {
            return;
        };
        self.finding.count_case();
        self.require_unfenced(ctx, ledger, &now, self.fenced);
        // Within a leader epoch, the ISR grows only through the leader's proposals (KIP-497). The
        // initial ISR of a new epoch is determined by the election.
        let Some(before) = before.filter(|before| before.epoch == now.epoch) else { return };
        for joined in now.isr.iter().filter(|broker| !before.isr.contains(*broker)) {
            self.evaluate_joined(ctx, ledger, joined);
        }
    }

    fn is_current_epoch(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        self.brokers.get(&broker).is_some_and(|registration| registration.epoch == epoch)
    }

    fn require_unfenced(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        facts: &PartitionFacts,
        fenced: BrokerSet,
    ) {
        // Without eligible leader replicas (KIP-966), the last member stays in the ISR because no
        // other replica has all committed records.
        if self.keeps_last_member && facts.isr.len() == 1 {
            return;
        }
        if let Some(broker) = fenced.iter().find(|broker| facts.isr.contains(*broker)) {
            self.report(
                ctx,
                ViolationKind("fenced-member"),
                ledger,
                &format!("{broker} is fenced but is still in the ISR {}", facts.isr),
            );
        }
    }

    fn evaluate_joined(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        joined: BrokerId,
    ) {
        if self.shutting_down.contains(joined) {
            self.report(
                ctx,
                ViolationKind("joined-during-shutdown"),
                ledger,
                &format!("{joined} joined the ISR {} while it was shutting down", ledger.isr()),
            );
        }
        let Some(facts) = &ledger.facts else { return };
        let leader =
            ledger.replicas().iter().find(|replica| replica.leader_epoch == Some(facts.epoch));
        let proposed_at = leader
            .and_then(|leader| leader.isr_state.proposed)
            .filter(|(isr, _)| isr.contains(joined));
        let (Some((_, proposed_at)), Some(registration)) = (proposed_at, self.brokers.get(&joined))
        else {
            return;
        };
        // The new incarnation may have lost records that the old incarnation had fetched (KIP-903).
        let proposal = leader.and_then(|it| self.proposals.get(&(ledger.partition, it.process)));
        let has_fetched_itself = self.starts.get(&joined).zip(proposal).is_some_and(
            |((incarnation, started_at), (step, fetched_at))| {
                *incarnation == registration.incarnation
                    && *step == proposed_at
                    && (*started_at..proposed_at).contains(fetched_at)
            },
        );
        if registration.registered_at > proposed_at && !has_fetched_itself {
            let isr = ledger.isr();
            let detail = format!(
                "{joined} joined the ISR {isr} through a proposal meant for its previous \
                 incarnation"
            );
            self.report(ctx, ViolationKind("stale-proposal"), ledger, &detail);
        }
    }

    fn report(
        &mut self,
        ctx: CheckContext<'_>,
        kind: ViolationKind,
        ledger: &PartitionLedger,
        description: &str,
    ) {
        let detail = format!("{}: {description}", ctx.names.partition(ledger.partition));
        self.finding.violate(ctx, kind, Some(ledger.position(Offset::ZERO)), detail);
    }
}

impl Check for FencedNotInIsr {
    const INFO: CheckText = CheckText {
        sentence: "No ISR contains a fenced broker or a stale broker incarnation.",
        needs: "ISRs committed or brokers fenced",
        unexercised: "no ISR was committed and no broker was fenced",
        advisory: false,
    };

    fn new(guarantees: &Guarantees) -> Self {
        Self { keeps_last_member: !guarantees.variants.elr.is_on(), ..Self::default() }
    }

    /// Returns true for all events, because the check must notice whenever simulated time advances.
    fn observes_before(_fact: &Fact) -> bool {
        true
    }

    #[inline(always)]
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.just_fenced.is_some_and(|(fenced_at, _)| fenced_at < ctx.event.at) {
            self.evaluate_fenced(ctx, &shared.ledger);
        }
    }

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Controller(_)
                | Fact::World(WorldFact::ProcessStarted { .. })
                | Fact::Replica(ReplicaFact::IsrProposed { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let event = ctx.event;
        match (&event.fact, event.process) {
            (Fact::World(WorldFact::ProcessStarted { incarnation }), ProcessId::Broker(broker)) => {
                self.starts.insert(broker, (*incarnation, event.step));
            }
            (Fact::Replica(ReplicaFact::IsrProposed { partition, .. }), leader) => {
                self.proposals.insert((*partition, leader), (event.step, event.trail.origin));
            }
            _ => {}
        }
        let Fact::Controller(fact) = &event.fact else { return };
        match fact {
            _ if shared.liveness.is_stale_controller(ctx.event.process) => {}
            ControllerFact::BrokerRegistered { broker, incarnation, epoch, .. } => {
                self.register(event, *broker, *incarnation, *epoch);
            }
            ControllerFact::BrokerFenced { broker, epoch } => {
                self.fence(ctx.event, *broker, *epoch);
            }
            ControllerFact::BrokerUnfenced { broker, epoch }
                if self.is_current_epoch(*broker, *epoch) =>
            {
                self.fenced = self.fenced.without(*broker);
            }
            ControllerFact::BrokerShuttingDown { broker, epoch }
                if self.is_current_epoch(*broker, *epoch) =>
            {
                self.shutting_down = self.shutting_down.with(*broker);
            }
            // The eligible leader replicas feature was toggled, so decisions made under the old
            // setting are not checked.
            ControllerFact::FeatureChanged { feature, level }
                if feature.as_str() == ELR
                    && shared.guarantees.variants.level(ELR) != Some(*level) =>
            {
                self.keeps_last_member = true;
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::PartitionChanged { partition, before } = change {
            self.evaluate_change(ctx, shared.ledger.expect_partition(partition), before);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
