//! `atomic-transactions`: a transaction takes effect in all of its partitions or in none of them.
//!
//! After `commitTransaction` returns, every record in the transaction must be committed. After
//! `abortTransaction` returns, no record may be committed. If the application received no response,
//! the records must be either all committed or all aborted.
//!
//! The check reports a violation when a marker wrongly commits or aborts a record, or when the call
//! that ends the transaction returns a result that contradicts the log.
//!
//! The check is not exercised if no transaction ended.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::applications::{ApplicationTransactions, KnownOutcome};
use tribunal_model::sorted::SortedSet;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct AtomicTransactions {
    finding: Finding,
    /// The transactions that have been reported as both committed and aborted.
    split: SortedSet<usize>,
}

impl AtomicTransactions {
    /// Checks a transaction after its state has changed.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        applications: &ApplicationTransactions,
        index: usize,
        record: Option<LogPosition>,
    ) {
        let Some(transaction) = applications.get(index) else { return };
        self.finding.count_case();
        let (kind, problem) =
            match (transaction.outcome, transaction.is_committed, transaction.is_aborted) {
                (_, true, true) => {
                    if !self.split.insert(index) {
                        return;
                    }
                    (ViolationKind("partly-committed"), "was both committed and aborted")
                }
                (KnownOutcome::Committed, _, true) => (
                    ViolationKind("committed-but-aborted"),
                    "was acknowledged as committed, but some of its records were aborted",
                ),
                (KnownOutcome::Aborted, true, _) => (
                    ViolationKind("aborted-but-committed"),
                    "was aborted by the application, but some of its records were committed",
                ),
                _ => return,
            };
        let detail = format!("transaction {} of {} {problem}", transaction.number, transaction.id);
        self.finding
            .report(ctx, ctx.detection(kind, record, detail).in_transaction(&transaction.id));
    }
}

impl Check for AtomicTransactions {
    const INFO: CheckText = CheckText {
        sentence: "A transaction takes effect in all of its partitions or in none of them.",
        needs: "transaction and record outcomes",
        unexercised: "no transaction ended",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::TransactionEnded { partition, records, .. } => {
                for (transaction, offset) in records {
                    self.evaluate(
                        ctx,
                        &shared.applications,
                        *transaction,
                        Some(LogPosition::new(partition, *offset)),
                    );
                }
            }
            ObservedChange::TransactionOutcomeReported { transaction } => {
                self.evaluate(ctx, &shared.applications, transaction, None);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
