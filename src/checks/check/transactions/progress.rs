//! `transactions-complete` and `stable-offset-advances`: after a quiet `heal-time` (see `converges`) nothing that is decided waits for its
//! markers, and no partition waits for a transaction that nobody will end.
//!
//! Violated: at the first event after such a `heal-time` at which that is not so.
//!
//! A request for markers that its leader never answers is a known fault of Apache Kafka ([`KafkaFault::UnansweredMarkers`]). It excuses
//! the transactions of its coordinator until that has given the request up and sent the markers again.
//!
//! Not exercised: no such time in a run with transactions.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, KafkaFault};
use super::CoordinatedIds;
use crate::check::shared::ledger::Ledger;
use tribunal_model::event::{Fact, NetworkFact, Purpose, ReplicaFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct TransactionsComplete {
    finding: Finding,
    /// The coordinator and the leader of each request for markers that is never answered, and when it was given up.
    unanswered: SortedMap<(ProcessId, ProcessId), Option<Instant>>,
}

/// The time in which markers are written that a coordinator sends again.
const SENT_AGAIN: Duration = Duration::from_secs(1);

impl TransactionsComplete {
    fn judge(&mut self, ctx: CheckContext<'_>, coordinated: &CoordinatedIds) {
        self.finding.judge();
        let now = ctx.event.at;
        self.unanswered.retain(|_, given_up| given_up.is_none_or(|at| now < at.plus(SENT_AGAIN)));
        for (coordinator, id, state) in coordinated.prepared() {
            let is_held_up = self.unanswered.keys().any(|(waiting, _)| *waiting == coordinator);
            let fault = is_held_up.then_some(KafkaFault::UnansweredMarkers);
            self.finding.violate_unless(ctx, fault, None, format!("transaction {id} is still in {}", state.text()));
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct StableOffsetAdvances {
    finding: Finding,
}

impl StableOffsetAdvances {
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, coordinated: &CoordinatedIds) {
        self.finding.judge();
        for partition in ledger.data_partitions().filter(|ledger| !ledger.is_deleted) {
            let is_hanging = |producer| !coordinated.has(producer, partition.partition);
            if let Some((producer, first)) = partition.transactions.open().find(|(producer, _)| is_hanging(*producer)) {
                let place = ctx.names.place(partition.partition, first);
                let detail =
                    format!("the transaction of producer {producer} from {place} on is open, and its coordinator does not know it");
                self.finding.violate(ctx, Some(partition.place(first)), detail);
            }
        }
    }
}

impl Check for TransactionsComplete {
    const CLAIM: Claim = Claim {
        name: "transactions-complete",
        sentence: "A transaction whose end is decided gets its markers.",
        needs: "examinations after a quiet heal-time",
        unexercised: "no quiet heal-time passed in a run with transactions",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if matches!(change, ObservedChange::QuietTimeEnded { .. }) && !shared.coordinated.is_empty() {
            self.judge(ctx, &shared.coordinated);
        }
    }

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Replica(ReplicaFact::MarkersUnanswered { .. })
                | Fact::Network(NetworkFact::ConnectionClosed { purpose: Purpose::Markers, .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Replica(ReplicaFact::MarkersUnanswered { coordinator, .. }) => {
                self.unanswered.insert((*coordinator, ctx.event.process), None);
                let detail = format!("{} does not answer {coordinator}, whose transactions wait", ctx.event.process);
                self.finding.violate_unless(ctx, Some(KafkaFault::UnansweredMarkers), None, detail);
            }
            Fact::Network(NetworkFact::ConnectionClosed { server, .. }) => {
                if let Some(given_up) = self.unanswered.get_mut(&(ctx.event.process, *server)) {
                    *given_up = Some(ctx.event.at);
                }
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let promise = ClaimPromise::when(!end.promises.never_healed, "a fault is never ended");
        self.finding.result(&Self::CLAIM, promise, end)
    }
}

impl Check for StableOffsetAdvances {
    const CLAIM: Claim = Claim {
        name: "stable-offset-advances",
        sentence: "No transaction holds back the last stable offset for ever.",
        needs: "examinations after a quiet heal-time",
        unexercised: "no quiet heal-time passed in a run with transactions",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if matches!(change, ObservedChange::QuietTimeEnded { .. }) && !shared.coordinated.is_empty() {
            self.judge(ctx, &shared.ledger, &shared.coordinated);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let promise = ClaimPromise::when(!end.promises.never_healed, "a fault is never ended");
        self.finding.result(&Self::CLAIM, promise, end)
    }
}
