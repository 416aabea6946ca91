//! The results of the sends and the transactions, as their applications received them.
//!
//! The record index already lists the sends, using only the producers' events. This module adds
//! what the account needs to each entry of that list.

use bytes::Bytes;

use super::requests::NEVER;
use crate::check::PROBE_KEY;
use crate::check::list::Shared;
use tribunal_model::event::{ClientFact, Event, TransactionCall, TransactionalId};
use tribunal_model::ids::{Offset, ProcessId, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Timestamp;
use tribunal_trace::record_index::TrackedSend;

#[derive(Clone, Debug)]
pub(super) struct SendResult {
    pub(super) key: Option<Bytes>,
    pub(super) timestamp: Timestamp,
    /// The size of the key and the value, in bytes.
    pub(super) size: usize,
    pub(super) is_tombstone: bool,
    /// The offset in the acknowledgment.
    pub(super) offset: Option<Offset>,
    /// Whether the producer reported that the record was not written.
    pub(super) is_rejected: bool,
    /// The number of times that the producer or the network may have resent the record.
    pub(super) resends: u32,
    /// Whether the network may have delivered a request with the record twice. The producer sees
    /// only one of the responses.
    pub(super) is_duplicated: bool,
    pub(super) transaction: Option<usize>,
}

impl SendResult {
    /// Returns whether the record is a probe, or an output that has inherited the key of one.
    pub(super) fn is_probe(&self) -> bool {
        self.key.as_deref() == Some(PROBE_KEY.as_bytes())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransactionResult {
    /// The application has not asked to commit the transaction, and still could.
    Open,
    /// The transaction may have committed.
    Unknown,
    Committed,
    /// The application aborted the transaction, or abandoned it without asking to commit it.
    Aborted,
}

#[derive(Clone, Debug)]
pub(super) struct ClientTransaction {
    pub(super) id: TransactionalId,
    pub(super) result: TransactionResult,
    pub(super) began: Step,
    pub(super) ended: Step,
    /// Whether all sends of the process belong to the transaction. A service can have several
    /// producers, which events do not distinguish.
    pub(super) has_known_sends: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct SendResults {
    /// The results, indexed by the number of the send.
    pub(super) results: Vec<SendResult>,
    /// The number of sends that failed before they had a partition.
    pub(super) refused: u64,
    pub(super) transactions: Vec<ClientTransaction>,
    /// The index of each producer's current transaction.
    pub(super) current: SortedMap<ProcessId, usize>,
}

impl SendResults {
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact, state: Shared<'_>) {
        let sends = &state.index.sends;
        let producer = event.process;
        match fact {
            ClientFact::SendInvoked { record, .. } => self.results.push(SendResult {
                key: record.key.clone(),
                timestamp: record.timestamp,
                size: record.key.iter().chain(&record.value).map(Bytes::len).sum(),
                is_tombstone: record.value.is_none(),
                offset: None,
                is_rejected: false,
                resends: 0,
                is_duplicated: false,
                transaction: self.current.get(&producer).copied(),
            }),
            ClientFact::SendAcknowledged { offset, .. } => {
                self.update(sends.completed_at(event.step), |result| result.offset = *offset);
            }
            ClientFact::SendFailed { .. } => {
                self.update(sends.completed_at(event.step), |result| result.is_rejected = true);
            }
            // The event has no key, so a later one could belong to a probe.
            ClientFact::SendRefused { .. } if state.phase.is_scripted() => self.refused += 1,
            ClientFact::SendRetried { partition, first, records, .. } => {
                let batch = sends.pending(producer, *partition).skip_while(|it| it.id < *first);
                self.update(batch.take(*records as usize), |result| result.resends += 1);
            }
            ClientFact::TransactionCalled { id, call: TransactionCall::Begin } => {
                self.current.insert(producer, self.transactions.len());
                self.transactions.push(ClientTransaction {
                    id: id.clone(),
                    result: TransactionResult::Open,
                    began: event.step,
                    ended: NEVER,
                    has_known_sends: state.tolerances.clients.simulated.contains(&producer),
                });
            }
            ClientFact::TransactionCalled { call: TransactionCall::Commit, .. } => {
                if let Some(transaction) = self.current_mut(producer) {
                    transaction.result = TransactionResult::Unknown;
                }
            }
            ClientFact::TransactionReturned { call, code, .. } => match (call, code) {
                (TransactionCall::Commit, None) => self.end(event, TransactionResult::Committed),
                (TransactionCall::Abort, None) => self.end(event, TransactionResult::Aborted),
                (TransactionCall::Init, None) => self.end_process(producer),
                _ => {}
            },
            _ => {}
        }
    }

    /// Notes that the network duplicated the request from step `sent`, which may have contained any
    /// send that was pending then.
    pub(super) fn observe_duplicate(&mut self, client: ProcessId, sent: Step, state: Shared<'_>) {
        let sends = &state.index.sends;
        let oldest = sends.oldest_pending().filter(|send| send.producer == client);
        let pending = oldest.flat_map(|send| sends.pending(client, send.partition));
        let completed = sends.completed_since(sent).filter(|send| send.producer == client);
        self.update(pending.chain(completed), |result| {
            result.is_duplicated = true;
            result.resends += 1;
        });
    }

    /// Abandons the transaction of a producer that has terminated or has been replaced.
    pub(super) fn end_process(&mut self, producer: ProcessId) {
        if let Some(transaction) = self.current_mut(producer)
            && transaction.result == TransactionResult::Open
        {
            transaction.result = TransactionResult::Aborted;
        }
        self.current.remove(&producer);
    }

    fn end(&mut self, event: &Event, result: TransactionResult) {
        if let Some(transaction) = self.current_mut(event.process) {
            transaction.result = result;
            transaction.ended = event.step;
        }
        self.current.remove(&event.process);
    }

    fn current_mut(&mut self, producer: ProcessId) -> Option<&mut ClientTransaction> {
        self.transactions.get_mut(*self.current.get(&producer)?)
    }

    fn update<'a>(
        &mut self,
        sends: impl IntoIterator<Item = &'a TrackedSend>,
        change: impl Fn(&mut SendResult),
    ) {
        for send in sends {
            if let Some(result) = self.results.get_mut(send.number) {
                change(result);
            }
        }
    }

    /// Returns all sends in the order of their calls.
    pub(super) fn iter<'a>(&'a self, state: Shared<'a>) -> impl Iterator<Item = ClientSend<'a>> {
        state.index.sends.all().iter().filter_map(|call| self.get(call))
    }

    pub(super) fn get<'a>(&'a self, call: &'a TrackedSend) -> Option<ClientSend<'a>> {
        let result = self.results.get(call.number)?;
        let transaction = result.transaction.and_then(|index| self.transactions.get(index));
        Some(ClientSend { call, result, transaction })
    }
}

/// A send with its result and its transaction.
#[derive(Clone, Copy)]
pub(super) struct ClientSend<'a> {
    pub(super) call: &'a TrackedSend,
    pub(super) result: &'a SendResult,
    pub(super) transaction: Option<&'a ClientTransaction>,
}

impl ClientSend<'_> {
    /// Returns whether the results allow a `read_committed` consumer to receive the record.
    pub(super) fn may_be_visible(self) -> bool {
        let is_uncommitted = self.transaction.is_some_and(|transaction| {
            transaction.has_known_sends
                && matches!(
                    transaction.result,
                    TransactionResult::Open | TransactionResult::Aborted
                )
        });
        !is_uncommitted && (!self.result.is_rejected || self.result.is_duplicated)
    }

    /// Returns the step at which the application received the result.
    pub(super) fn ended(self) -> Step {
        self.call.ended.unwrap_or(self.call.sent).step
    }
}
