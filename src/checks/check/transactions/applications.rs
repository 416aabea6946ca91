//! The applications' view of their transactions, including the records sent in each transaction and
//! the reported outcome.

use tribunal_model::sorted::SortedMap;

use tribunal_model::event::{ClientFact, TransactionCall, TransactionalId};
use tribunal_model::ids::{Digest, Offset, ProcessId, SendId, TopicPartition};
use tribunal_trace::history::TransactionStatus;

/// The outcome of a transaction as reported to the application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in super::super) enum KnownOutcome {
    /// The transaction is still open, or the call that ends it has not succeeded.
    #[default]
    Unknown,
    Committed,
    Aborted,
}

#[derive(Clone, Debug)]
pub(in super::super) struct ApplicationTransaction {
    pub(in super::super) id: TransactionalId,
    /// The transaction's number, where 1 is the application's first transaction.
    pub(in super::super) number: u32,
    pub(in super::super) outcome: KnownOutcome,
    /// Whether any record of the transaction was committed (`is_committed`) or aborted
    /// (`is_aborted`).
    pub(super) is_committed: bool,
    pub(super) is_aborted: bool,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ApplicationTransactions {
    transactions: Vec<ApplicationTransaction>,
    current: SortedMap<ProcessId, usize>,
    counts: SortedMap<ProcessId, u32>,
    by_record: SortedMap<(TopicPartition, Digest), Vec<TransactionalSend>>,
}

#[derive(Clone, Copy, Debug)]
struct TransactionalSend {
    transaction: usize,
    id: (ProcessId, SendId),
    /// The offset at which the record was acknowledged.
    offset: Option<Offset>,
}

impl ApplicationTransactions {
    /// Applies a client event. Returns the transaction whose outcome the event reports, if any.
    pub(in super::super) fn apply(
        &mut self,
        process: ProcessId,
        fact: &ClientFact,
    ) -> Option<usize> {
        match fact {
            ClientFact::TransactionCalled { id, call: TransactionCall::Begin } => {
                let number = self.counts.entry(process).or_default();
                *number += 1;
                let (id, number, outcome) =
                    (TransactionalId::clone(id), *number, KnownOutcome::Unknown);
                self.transactions.push(ApplicationTransaction {
                    id,
                    number,
                    outcome,
                    is_committed: false,
                    is_aborted: false,
                });
                self.current.insert(process, self.transactions.len() - 1);
                None
            }
            ClientFact::TransactionReturned { call, code: None, .. } => {
                let outcome = match call {
                    TransactionCall::Commit => KnownOutcome::Committed,
                    TransactionCall::Abort => KnownOutcome::Aborted,
                    _ => return None,
                };
                let index = self.current.remove(&process)?;
                self.transactions.get_mut(index)?.outcome = outcome;
                Some(index)
            }
            ClientFact::SendInvoked { partition, send, record, .. } => {
                let index = *self.current.get(&process)?;
                self.by_record.entry((*partition, record.digest)).or_default().push(
                    TransactionalSend { transaction: index, id: (process, *send), offset: None },
                );
                None
            }
            ClientFact::SendAcknowledged { partition, send, offset, digest, .. } => {
                self.by_record
                    .get_mut(&(*partition, *digest))?
                    .iter_mut()
                    .rfind(|sent| sent.id == (process, *send))?
                    .offset = *offset;
                None
            }
            // A record that was moved to a recreated topic still belongs to the same transaction.
            // The moved record must not be confused with an identical record from the next
            // transaction.
            ClientFact::SendMoved { from, to, digest, .. } => {
                let existing = self.by_record.get(&(*from, *digest))?.clone();
                self.by_record.entry((*to, *digest)).or_default().extend(existing);
                None
            }
            _ => None,
        }
    }

    pub(in super::super) fn is_in_transaction(&self, process: ProcessId) -> bool {
        self.current.contains_key(&process)
    }

    /// Returns whether a record was sent in a transaction that its application aborted.
    pub(in super::super) fn is_aborted(
        &self,
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
    ) -> bool {
        self.find_by_record(partition, offset, digest)
            .and_then(|index| self.get(index))
            .is_some_and(|transaction| transaction.outcome == KnownOutcome::Aborted)
    }

    pub(in super::super) fn get(&self, index: usize) -> Option<&ApplicationTransaction> {
        self.transactions.get(index)
    }

    /// Returns the transaction in which a record was sent. Returns `None` if the transaction is
    /// unknown or if identical records make it ambiguous.
    pub(in super::super) fn find_by_record(
        &self,
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
    ) -> Option<usize> {
        let sends = self.by_record.get(&(partition, digest))?;
        // Identical records differ in the offsets at which they were acknowledged.
        let is_acknowledged = sends.iter().any(|send| send.offset == Some(offset));
        let mut candidates = sends
            .iter()
            .filter(|send| sends.len() == 1 || send.offset == is_acknowledged.then_some(offset));
        let transaction = candidates.next()?.transaction;
        candidates.all(|send| send.transaction == transaction).then_some(transaction)
    }

    /// Notes that one of the transaction's records was committed or aborted in a log.
    pub(in super::super) fn note_outcome(&mut self, index: usize, outcome: TransactionStatus) {
        if let Some(transaction) = self.transactions.get_mut(index) {
            transaction.is_committed |= outcome == TransactionStatus::Committed;
            transaction.is_aborted |= outcome == TransactionStatus::Aborted;
        }
    }
}
