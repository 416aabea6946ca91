//! Recognizes runs in which the clients achieved so little that a pass is weak evidence.
//!
//! Tests: `tests/runs/search/useful_work.rs`.

use super::batch::Batch;
use crate::check::Counts;

/// A run did little work if fewer than one in this many attempts succeeded.
const ONE_IN: u64 = 10;

/// The number of runs in which less than a tenth of some kind of work succeeded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LittleWork {
    /// The runs in which few sends were acknowledged.
    pub sends: u64,
    /// The runs in which few transactions were committed.
    pub transactions: u64,
    /// The runs in which consumer groups processed few of the acknowledged records.
    pub processing: u64,
}

impl LittleWork {
    pub(super) fn from_run(counts: &Counts) -> Self {
        let is_little = |done: u64, total: u64| done.saturating_mul(ONE_IN) < total;
        // A record that the producer itself rejects counts as failed, but not as sent.
        let sends = counts.sends.max(counts.acked + counts.failed + counts.unknown);
        let transactions = counts.transactions_committed + counts.transactions_aborted;
        Self {
            sends: is_little(counts.acked, sends).into(),
            transactions: is_little(counts.transactions_committed, transactions).into(),
            processing: (counts.rebalances > 0 && is_little(counts.processed, counts.acked)).into(),
        }
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            sends: self.sends + other.sends,
            transactions: self.transactions + other.transactions,
            processing: self.processing + other.processing,
        }
    }
}

impl Batch {
    /// Describes each kind of work of which most runs did little.
    #[must_use]
    pub fn little_work_notes(&self) -> Vec<String> {
        let LittleWork { sends, transactions, processing } = self.omitted.little_work;
        let mut notes = Vec::new();
        for (runs, work) in [
            (sends, "sends were acknowledged"),
            (transactions, "transactions were committed"),
            (processing, "acknowledged records were processed"),
        ] {
            if runs > self.seeds / 2 {
                notes.push(format!(
                    "The search did little useful work: in {runs} of {}, fewer than 1 in {ONE_IN} \
                     {work}.",
                    crate::event::counted(self.seeds, "run")
                ));
            }
        }
        notes
    }
}
