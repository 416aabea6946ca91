//! `transactions-complete` and `stable-offset-advances`: transactions do not hang.
//!
//! Every decided transaction must get its markers, and no partition may stay blocked by a
//! transaction that no coordinator will end. The checks fail at the deadline of such a stall (see
//! `shared::stalls`).
//!
//! `transactions-complete` is also violated if a leader never responds to a WriteTxnMarkers
//! request.
//!
//! The checks are not exercised unless a run with transactions has a quiet period.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, ViolationKind};
use crate::check::shared::convergence::awaits_server;
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::stalls::{Stall, StallTracker};
use crate::check::violation::Detection;
use tribunal_model::event::{Fact, ReplicaFact, TRANSACTIONS_TOPIC};
use tribunal_model::ids::{Offset, ProducerId, TopicPartition};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::{Duration, Instant};

pub(in crate::check) const STUCK_TRANSACTION: ViolationKind = ViolationKind("stuck-transaction");

#[derive(Clone, Debug, Default)]
pub(in super::super) struct TransactionsComplete {
    finding: Finding,
    tracker: StallTracker,
}

/// The time allowed for writing the markers of a transaction in a healthy cluster.
const MARKER_TIME: Duration = Duration::from_secs(1);

/// Returns the transactions that were decided by the given time and still lack a marker.
pub(in crate::check) fn stuck_transactions(shared: Shared<'_>, decided_by: Instant) -> Vec<Stall> {
    let mut stalls = Vec::new();
    for (coordinator, decided, id, transaction) in shared.coordinator_transactions.prepared() {
        let partitions: Vec<_> = transaction
            .partitions
            .iter()
            .copied()
            .chain(shared.coordinator_log(TRANSACTIONS_TOPIC, id))
            .collect();
        if decided > decided_by
            || partitions.iter().any(|partition| awaits_server(shared, *partition))
        {
            continue;
        }
        let detail = format!("transaction {id} is stuck in state {}", transaction.state.text());
        let detection = Detection::new(STUCK_TRANSACTION, None, detail)
            .in_transaction(id)
            .for_process(coordinator);
        stalls.push(Stall::new(
            shared,
            detection,
            Dependencies::of_coordinator(shared, &partitions, &[]),
            decided.0,
        ));
    }
    stalls
}

pub(in crate::check) fn hanging_transaction(
    shared: Shared<'_>,
    ledger: &PartitionLedger,
    producer: ProducerId,
    first: Offset,
) -> Detection {
    let location = shared.names.location(ledger.partition, first);
    let detail = format!(
        "producer {producer} has a hanging transaction at {location}: the transaction is open, but \
         the coordinator does not know about it"
    );
    Detection::new(ViolationKind("hanging-transaction"), Some(ledger.position(first)), detail)
}

impl TransactionsComplete {
    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, is_quiet: bool) {
        self.finding.count_cases(is_quiet.into());
        // A transaction can time out at any moment, so its markers may be in flight even in a quiet
        // cluster.
        let stalls =
            stuck_transactions(shared, Instant(ctx.event.at.0.saturating_sub(MARKER_TIME.0)));
        self.tracker.evaluate(ctx, shared, stalls, is_quiet, &mut self.finding);
    }
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct StableOffsetAdvances {
    /// The hanging transactions. A transaction counts as hanging until it ends, even if its
    /// producer starts another transaction.
    hanging: SortedSet<(TopicPartition, ProducerId, Offset)>,
    tracker: StallTracker,
    finding: Finding,
}

impl StableOffsetAdvances {
    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, is_quiet: bool) {
        self.finding.count_cases(is_quiet.into());
        let mut stalls = Vec::new();
        let was_hanging = std::mem::take(&mut self.hanging);
        for ledger in shared.ledger.data_partitions().filter(|ledger| !ledger.is_deleted) {
            for (producer, first) in ledger.transactions.open() {
                let key = (ledger.partition, producer, first);
                if !was_hanging.contains(&key)
                    && shared.coordinator_transactions.has_transaction(producer, ledger.partition)
                {
                    continue;
                }
                self.hanging.insert(key);
                let detection = hanging_transaction(shared, ledger, producer, first);
                // No process is going to end this transaction, so no fault can be the reason for
                // the delay.
                stalls.push(Stall::new(shared, detection, Dependencies::default(), first.0));
            }
        }
        self.tracker.evaluate(ctx, shared, stalls, is_quiet, &mut self.finding);
    }
}

impl Check for TransactionsComplete {
    const INFO: CheckText = CheckText {
        sentence: "Once a transaction's outcome is decided, all of its markers are written.",
        needs: "evaluations after a quiet period",
        unexercised: "the run had no transactions, or the cluster was never free of disruptions \
                      for `heal-time`",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::ProgressDue { is_quiet } = change
            && !shared.coordinator_transactions.is_empty()
        {
            self.evaluate(ctx, shared, is_quiet);
        }
    }

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Replica(ReplicaFact::MarkersUnanswered { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _: Shared<'_>) {
        let Fact::Replica(ReplicaFact::MarkersUnanswered { coordinator, .. }) = ctx.event.fact
        else {
            return;
        };
        let detail = format!(
            "{} did not respond to a WriteTxnMarkers request from coordinator {coordinator}, \
             which blocks that coordinator's transactions",
            ctx.event.process
        );
        self.finding.report(
            ctx,
            Detection::new(ViolationKind("unanswered-markers"), None, detail)
                .for_process(coordinator),
        );
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}

impl Check for StableOffsetAdvances {
    const INFO: CheckText = CheckText {
        sentence: "No transaction blocks the last stable offset forever.",
        needs: "evaluations after a quiet period",
        unexercised: "the run had no transactions, or the cluster was never free of disruptions \
                      for `heal-time`",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::ProgressDue { is_quiet } = change
            && !shared.coordinator_transactions.is_empty()
        {
            self.evaluate(ctx, shared, is_quiet);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
