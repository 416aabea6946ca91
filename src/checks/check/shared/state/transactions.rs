//! Applies log events that concern transactions.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::LogFact;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_trace::history::{EndedTransaction, TransactionStatus};

impl SharedState {
    /// Updates a partition's transaction state. This method must run before the ledger applies the
    /// event.
    pub(super) fn apply_log_transaction(&mut self, checks: &mut Listeners<'_>, fact: &LogFact) {
        match fact {
            LogFact::RecordsAppended { partition, batch } => {
                self.ledger.partition_mut(*partition).transactions.append(batch);
            }
            LogFact::TransactionBegan { partition, producer, .. } => {
                self.ledger.partition_mut(*partition).transactions.begin(*producer);
            }
            LogFact::TransactionEnded { partition, producer, is_committed, .. } => {
                let ended = self
                    .ledger
                    .partition_mut(*partition)
                    .transactions
                    .end(*producer, *is_committed);
                self.end_transactions(checks, *partition, ended.as_slice());
            }
            _ => {}
        }
    }

    /// Handles transactions that ended in the log of the process that emitted the current event.
    pub(super) fn end_transactions(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        ended: &[EndedTransaction],
    ) {
        for EndedTransaction { is_committed, batches } in ended {
            let outcome = if *is_committed {
                TransactionStatus::Committed
            } else {
                TransactionStatus::Aborted
            };
            let Some(ledger) = self.ledger.partition(partition) else { return };
            let replica = ledger.replica(checks.event.process);
            let mut records = Vec::new();
            for offset in batches.iter().flat_map(|(base, last)| base.0..=last.0).map(Offset) {
                let entry = replica.and_then(|replica| ledger.entry(replica, offset));
                if let Some(transaction) = entry.and_then(|entry| {
                    self.applications.find_by_record(partition, offset, entry.digest)
                }) {
                    self.applications.note_outcome(transaction, outcome);
                    records.push((transaction, offset));
                }
            }
            checks.notify(
                self,
                ObservedChange::TransactionEnded {
                    partition,
                    is_committed: *is_committed,
                    batches,
                    records: &records,
                },
            );
        }
    }
}
