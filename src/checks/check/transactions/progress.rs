//! `transactions-complete` and `stable-offset-advances`: transactions do not hang.
//!
//! After a quiet period (see `converges`), every decided transaction must have its markers, and no partition may be blocked by a
//! transaction that no coordinator will end. If a marker is still missing or a partition is still blocked, the corresponding check
//! fails at the first event after the quiet period.
//!
//! In a known Apache Kafka bug, a leader never responds to a WriteTxnMarkers request ([`KnownKafkaBug::UnansweredMarkers`]). The
//! affected coordinator's transactions are exempt until the coordinator times out the request and resends the markers. A transaction is
//! also exempt if one of its partitions has no leader because of [`KnownKafkaBug::NoEligibleLeader`].
//!
//! The checks are not exercised unless a run with transactions has a quiet period.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, CheckGuarantee, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckInfo, CheckResult, KnownKafkaBug, ViolationKind};
use super::CoordinatorTransactions;
use crate::check::shared::convergence::leaderless_bug;
use crate::check::shared::ledger::Ledger;
use tribunal_model::event::{Fact, NetworkFact, Purpose, ReplicaFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct TransactionsComplete {
    finding: Finding,
    /// The WriteTxnMarkers requests that will never receive a response, keyed by coordinator and leader. The value is the time at
    /// which the coordinator timed out the request.
    lost_requests: SortedMap<(ProcessId, ProcessId), Option<Instant>>,
}

/// The time allowed for writing the markers that a coordinator resends.
const RESEND_GRACE: Duration = Duration::from_secs(1);

impl TransactionsComplete {
    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        self.finding.count_case();
        let now = ctx.event.at;
        self.lost_requests.retain(|_, timed_out_at| timed_out_at.is_none_or(|at| now < at.plus(RESEND_GRACE)));
        for (coordinator, id, transaction) in shared.coordinator_transactions.prepared() {
            let is_blocked = self.lost_requests.keys().any(|(waiting, _)| *waiting == coordinator);
            let mut partitions = transaction.partitions.iter().filter_map(|partition| shared.ledger.partition(*partition));
            let leaderless = partitions.find_map(|partition| leaderless_bug(partition, &shared.liveness));
            let fault = is_blocked.then_some(KnownKafkaBug::UnansweredMarkers).or(leaderless);
            self.finding.violate_unless_known_bug(
                ctx,
                fault,
                ViolationKind("stuck-transaction"),
                None,
                format!("transaction {id} is stuck in state {}", transaction.state.text()),
            );
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct StableOffsetAdvances {
    finding: Finding,
}

impl StableOffsetAdvances {
    fn evaluate(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, coordinators: &CoordinatorTransactions) {
        self.finding.count_case();
        for partition in ledger.data_partitions().filter(|ledger| !ledger.is_deleted) {
            let is_hanging = |producer| !coordinators.has_transaction(producer, partition.partition);
            if let Some((producer, first)) = partition.transactions.open().find(|(producer, _)| is_hanging(*producer)) {
                let location = ctx.names.location(partition.partition, first);
                let detail = format!(
                    "producer {producer} has a hanging transaction at {location}: the transaction is open, but the coordinator does \
                     not know about it"
                );
                self.finding.violate(ctx, ViolationKind("hanging-transaction"), Some(partition.position(first)), detail);
            }
        }
    }
}

impl Check for TransactionsComplete {
    const INFO: CheckInfo = CheckInfo {
        name: "transactions-complete",
        sentence: "Once a transaction's outcome is decided, all of its markers are written.",
        needs: "evaluations after a quiet period",
        unexercised: "the run had no transactions, or the cluster was never free of disruptions for `heal-time`",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if matches!(change, ObservedChange::QuietPeriodEnded { .. }) && !shared.coordinator_transactions.is_empty() {
            self.evaluate(ctx, shared);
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
                self.lost_requests.insert((*coordinator, ctx.event.process), None);
                let detail = format!(
                    "{} did not respond to a WriteTxnMarkers request from coordinator {coordinator}, which blocks that \
                     coordinator's transactions",
                    ctx.event.process
                );
                self.finding.violate_unless_known_bug(
                    ctx,
                    Some(KnownKafkaBug::UnansweredMarkers),
                    ViolationKind("unanswered-markers"),
                    None,
                    detail,
                );
            }
            Fact::Network(NetworkFact::ConnectionClosed { server, .. }) => {
                if let Some(timed_out_at) = self.lost_requests.get_mut(&(ctx.event.process, *server)) {
                    *timed_out_at = Some(ctx.event.at);
                }
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let guarantee = CheckGuarantee::when(!end.guarantees.never_healed, "a fault never ends");
        self.finding.result(&Self::INFO, guarantee, end)
    }
}

impl Check for StableOffsetAdvances {
    const INFO: CheckInfo = CheckInfo {
        name: "stable-offset-advances",
        sentence: "No transaction blocks the last stable offset forever.",
        needs: "evaluations after a quiet period",
        unexercised: "the run had no transactions, or the cluster was never free of disruptions for `heal-time`",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if matches!(change, ObservedChange::QuietPeriodEnded { .. }) && !shared.coordinator_transactions.is_empty() {
            self.evaluate(ctx, &shared.ledger, &shared.coordinator_transactions);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let guarantee = CheckGuarantee::when(!end.guarantees.never_healed, "a fault never ends");
        self.finding.result(&Self::INFO, guarantee, end)
    }
}
