//! The errors and the transactions of producers, as their applications see them.

use super::{Logs, PartitionHistory};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, TransactionCall, TransactionalId};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::plan::ClientPlan;
use tribunal_model::sorted::{SortedMap, SortedSet};

/// An error with which a send, or an attempt of an application, has ended.
#[derive(Clone, Copy, Debug)]
pub struct SendFailure {
    pub producer: ProcessId,
    pub step: Step,
    pub code: ErrorCode,
    /// The partition, unless the producer rejected the record before it had one.
    pub partition: Option<TopicPartition>,
    /// The partition's leader at the time of the failure.
    pub leader: Option<ProcessId>,
    /// Whether the record may have been stored anyway.
    pub is_unknown: bool,
    /// For a timeout, the last error that a broker had returned for the partition.
    pub broker_error: Option<ErrorCode>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionResult {
    /// The application has not asked to commit the transaction, and still could.
    Open,
    /// The transaction may have committed.
    Unknown,
    Committed,
    /// The application aborted the transaction, or abandoned it without asking to commit it.
    Aborted,
}

#[derive(Clone, Debug)]
pub struct ClientTransaction {
    pub id: TransactionalId,
    pub result: TransactionResult,
    pub began: Step,
    /// The step at which a commit or an abort succeeded.
    pub ended: Option<Step>,
    /// Whether all sends of the process belong to the transaction. A service can have several
    /// producers, which events do not distinguish.
    pub has_known_sends: bool,
}

#[derive(Clone, Debug, Default)]
pub struct SendResults {
    pub failures: Vec<SendFailure>,
    pub transactions: Vec<ClientTransaction>,
    /// The index of each producer's current transaction.
    pub current: SortedMap<ProcessId, usize>,
    /// The partitions that have rejected a write with `NOT_ENOUGH_REPLICAS`.
    pub under_min_isr: SortedSet<TopicPartition>,
    /// The index of the transaction that ended last.
    last_ended: usize,
    /// The last error from a broker since a producer's last acknowledgment in a partition.
    broker_errors: SortedMap<(ProcessId, TopicPartition), ErrorCode>,
}

impl SendResults {
    pub(super) fn observe(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        logs: &Logs,
        plan: &ClientPlan,
    ) {
        let producer = event.process;
        match *fact {
            ClientFact::SendAcknowledged { partition, .. } if !self.broker_errors.is_empty() => {
                self.broker_errors.remove(&(producer, partition));
            }
            ClientFact::SendRetried { partition, code, .. } => {
                self.note_error(partition, code);
                // A producer reports these errors when it receives no response.
                if !matches!(code, ErrorCode::RequestTimedOut | ErrorCode::NetworkException) {
                    self.broker_errors.insert((producer, partition), code);
                }
            }
            ClientFact::SendFailed { partition, code, .. }
            | ClientFact::SendUnknown { partition, code, .. } => {
                self.note_error(partition, code);
                let broker_error = self.broker_errors.get(&(producer, partition)).copied();
                self.failures.push(SendFailure {
                    partition: Some(partition),
                    leader: logs.partition(partition).and_then(PartitionHistory::leader),
                    is_unknown: matches!(fact, ClientFact::SendUnknown { .. }),
                    broker_error: broker_error.filter(|_| code == ErrorCode::RequestTimedOut),
                    ..refusal(event, code)
                });
            }
            ClientFact::SendRefused { code, .. } => self.failures.push(refusal(event, code)),
            ClientFact::TransactionCalled { ref id, call: TransactionCall::Begin } => {
                self.current.insert(producer, self.transactions.len());
                self.transactions.push(ClientTransaction {
                    id: id.clone(),
                    result: TransactionResult::Open,
                    began: event.step,
                    ended: None,
                    has_known_sends: plan.simulated.contains(&producer),
                });
            }
            ClientFact::TransactionCalled { call: TransactionCall::Commit, .. } => {
                if let Some(transaction) = self.current_mut(producer) {
                    transaction.result = TransactionResult::Unknown;
                }
            }
            ClientFact::TransactionReturned { call, code: None, .. } => match call {
                TransactionCall::Commit => self.end(event, TransactionResult::Committed),
                TransactionCall::Abort => self.end(event, TransactionResult::Aborted),
                TransactionCall::Init => self.abandon(producer),
                _ => {}
            },
            _ => {}
        }
    }

    fn note_error(&mut self, partition: TopicPartition, code: ErrorCode) {
        if code == ErrorCode::NotEnoughReplicas {
            self.under_min_isr.insert(partition);
        }
    }

    /// Abandons the transaction of a producer that has terminated or has been replaced.
    pub(super) fn abandon(&mut self, producer: ProcessId) {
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
            transaction.ended = Some(event.step);
        }
        self.last_ended = self.current.remove(&event.process).unwrap_or(self.last_ended);
    }

    /// Returns the index and the result of the transaction that the latest event has ended.
    pub(super) fn ended_at(&self, step: Step) -> Option<(usize, TransactionResult)> {
        let last = self.transactions.get(self.last_ended)?;
        (last.ended == Some(step)).then_some((self.last_ended, last.result))
    }

    fn current_mut(&mut self, producer: ProcessId) -> Option<&mut ClientTransaction> {
        self.transactions.get_mut(*self.current.get(&producer)?)
    }
}

fn refusal(event: &Event, code: ErrorCode) -> SendFailure {
    SendFailure {
        producer: event.process,
        step: event.step,
        code,
        partition: None,
        leader: None,
        is_unknown: false,
        broker_error: None,
    }
}
