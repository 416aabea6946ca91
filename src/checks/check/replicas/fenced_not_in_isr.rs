//! `fenced-not-in-isr`: a fenced or stale incarnation is in no ISR.
//!
//! Promises: the controller keeps no fenced broker in an ISR, and adds none that is shutting down (KIP-841) or that was proposed as
//! an earlier incarnation (KIP-903). Without eligible leader replicas (`elr = off`) the last member stays: only it may lead when it
//! is back.
//!
//! Violated: at a new `PartitionChanged` whose ISR has a fenced broker, or adds one that is shutting down or has registered again
//! since it was proposed; or after a `BrokerFenced` or `BrokerRegistered`, at the first event of a later moment, if that broker is
//! still in an ISR. Companion: `committed-kept`, if the broker lacks committed records.
//!
//! Not exercised: no broker was in an ISR.

use tribunal_model::sorted::SortedMap;

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::promises::Promises;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::{CheckResult, Claim};
use tribunal_model::event::{ControllerFact, Event, Fact, PartitionFacts};
use tribunal_model::ids::{BrokerEpoch, BrokerId, BrokerSet, Offset, Step};
use tribunal_model::time::Instant;

/// The feature that enables eligible leader replicas.
const ELR: &str = "elr";

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct FencedNotInIsr {
    brokers: SortedMap<BrokerId, ObservedRegistration>,
    fenced: BrokerSet,
    leaving: BrokerSet,
    /// Brokers fenced at this moment: other facts of the same decision may follow.
    just_fenced: Option<(Instant, BrokerSet)>,
    keeps_last_member: bool,
    finding: Finding,
}

#[derive(Clone, Copy, Debug)]
struct ObservedRegistration {
    epoch: BrokerEpoch,
    registered_at: Step,
}

impl FencedNotInIsr {
    fn register(&mut self, event: &Event, broker: BrokerId, epoch: BrokerEpoch) {
        if self.brokers.get(&broker).is_some_and(|known| known.epoch >= epoch) {
            return; // a repetition
        }
        self.brokers.insert(broker, ObservedRegistration { epoch, registered_at: event.step });
        self.leaving = self.leaving.without(broker);
        // A registered broker is fenced until it has caught up with the metadata (KIP-631).
        self.fence(event, broker, epoch);
    }

    fn fence(&mut self, event: &Event, broker: BrokerId, epoch: BrokerEpoch) {
        if self.is_present(broker, epoch) {
            self.fenced = self.fenced.with(broker);
            let (_, others) = self.just_fenced.unwrap_or((event.at, BrokerSet::EMPTY));
            self.just_fenced = Some((event.at, others.with(broker)));
        }
    }

    /// Examines every ISR for brokers fenced at an earlier moment.
    fn judge_fenced(&mut self, ctx: CheckContext<'_>, ledger: &Ledger) {
        let Some((_, brokers)) = self.just_fenced.take() else { return };
        if self.finding.is_violated() {
            return;
        }
        // It may have been unfenced at the same moment.
        let fenced: BrokerSet = brokers.iter().filter(|broker| self.fenced.contains(*broker)).collect();
        self.finding.judge();
        for partition in ledger.data_partitions() {
            if let Some(facts) = &partition.facts {
                self.require_unfenced(ctx, partition, facts, fenced);
            }
        }
    }

    fn judge_change(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, before: Option<&PartitionFacts>) {
        let Some(now) = ledger.facts.clone().filter(|_| !self.finding.is_violated()) else { return };
        self.finding.judge();
        self.require_unfenced(ctx, ledger, &now, self.fenced);
        // Within a leader epoch the ISR grows only by a proposal of the leader (KIP-497). A new epoch has the ISR of an election.
        let Some(before) = before.filter(|before| before.epoch == now.epoch) else { return };
        for joined in now.isr.iter().filter(|broker| !before.isr.contains(*broker)) {
            self.judge_joined(ctx, ledger, joined);
        }
    }

    fn is_present(&self, broker: BrokerId, epoch: BrokerEpoch) -> bool {
        self.brokers.get(&broker).is_some_and(|known| known.epoch == epoch)
    }

    fn require_unfenced(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, facts: &PartitionFacts, fenced: BrokerSet) {
        // Without eligible leader replicas (KIP-966) the last member stays: no other replica has all committed records.
        if self.keeps_last_member && facts.isr.len() == 1 {
            return;
        }
        if let Some(broker) = fenced.iter().find(|broker| facts.isr.contains(*broker)) {
            self.report(ctx, ledger, &format!("{broker} is fenced, but in the ISR {}", facts.isr));
        }
    }

    fn judge_joined(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, joined: BrokerId) {
        if self.leaving.contains(joined) {
            self.report(ctx, ledger, &format!("{joined} is shutting down, but joins the ISR {}", ledger.isr()));
        }
        let Some(facts) = &ledger.facts else { return };
        let leader = ledger.copies().iter().find(|copy| copy.leads == Some(facts.epoch));
        let proposed_at = leader.and_then(|leader| leader.quorum.proposed).filter(|(isr, _)| isr.contains(joined));
        let (Some((_, proposed_at)), Some(registration)) = (proposed_at, self.brokers.get(&joined)) else { return };
        // The new incarnation may have lost what the old one had fetched (KIP-903).
        if registration.registered_at > proposed_at {
            let isr = ledger.isr();
            let detail = format!("{joined} joins the ISR {isr}, for which its previous incarnation was proposed");
            self.report(ctx, ledger, &detail);
        }
    }

    fn report(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, what: &str) {
        let detail = format!("{}: {what}", ctx.names.partition(ledger.partition));
        self.finding.violate(ctx, Some(ledger.place(Offset::ZERO)), detail);
    }
}

impl Check for FencedNotInIsr {
    const CLAIM: Claim = Claim {
        name: "fenced-not-in-isr",
        sentence: "A fenced or stale incarnation is in no ISR.",
        needs: "ISRs committed or brokers fenced",
        unexercised: "no ISR was committed and no broker was fenced",
        advisory: false,
    };

    fn new(promises: &Promises) -> Self {
        Self { keeps_last_member: !promises.variants.elr.is_on(), ..Self::default() }
    }

    /// Any event may show that a moment is over.
    fn precedes(_fact: &Fact) -> bool {
        true
    }

    #[inline(always)]
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.just_fenced.is_some_and(|(fenced_at, _)| fenced_at < ctx.event.at) {
            self.judge_fenced(ctx, &shared.ledger);
        }
    }

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Controller(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Controller(fact) = &ctx.event.fact else { return };
        match fact {
            ControllerFact::BrokerRegistered { broker, epoch, .. } => self.register(ctx.event, *broker, *epoch),
            ControllerFact::BrokerFenced { broker, epoch } => self.fence(ctx.event, *broker, *epoch),
            ControllerFact::BrokerUnfenced { broker, epoch } if self.is_present(*broker, *epoch) => {
                self.fenced = self.fenced.without(*broker);
            }
            ControllerFact::BrokerShuttingDown { broker, epoch } if self.is_present(*broker, *epoch) => {
                self.leaving = self.leaving.with(*broker);
            }
            // Eligible leader replicas were enabled or disabled: older decisions are not judged.
            ControllerFact::FeatureChanged { feature, level }
                if feature.as_str() == ELR && shared.promises.variants.level(ELR) != Some(*level) =>
            {
                self.keeps_last_member = true;
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::PartitionChanged { partition, before } = change {
            self.judge_change(ctx, shared.ledger.of(partition), before);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
