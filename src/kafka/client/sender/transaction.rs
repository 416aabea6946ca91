//! Sends the requests of a producer's transactions, one at a time, and follows their answers.
//!
//! Source: Kafka's `Sender.maybeSendAndPollTransactionalRequest`, and the handlers in `TransactionManager`.

use super::super::batch::BatchKey;
use super::super::connection::ClientTimer;
use super::super::queue_id::QueueId;
use super::super::sequences::Sequences;
use super::super::transaction::{CallResult, TransactionManager, TransactionRequest};
use super::outcome::RetryRefusal;
use super::{ProducerRequest, Sender};
use tribunal_model::context::{ConsumedOffsets, Context};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, ProducerState, TransactionCall};
use tribunal_model::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_model::protocol::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, CoordinatorType, EndTxnRequest, FindCoordinatorRequest,
    FindCoordinatorResponse, InitProducerIdRequest, Request, Response, TransactionalProducer, TxnOffsetCommitRequest,
};

/// The transactions of a sender, and its one request about them.
#[derive(Clone, Debug)]
pub(super) struct SenderTransactions {
    pub(super) manager: TransactionManager,
    is_in_flight: bool,
    /// The call for which the application waits.
    awaited: Option<TransactionCall>,
    /// The call that has returned, for the application.
    returned: Option<(TransactionCall, Option<ErrorCode>)>,
}

impl SenderTransactions {
    pub(super) fn new(manager: TransactionManager) -> Self {
        Self { manager, is_in_flight: false, awaited: None, returned: None }
    }
}

impl Sender {
    /// The state of a transactional producer; `None` for any other.
    pub(in crate::client) fn transaction_state(&self) -> Option<ProducerState> {
        self.transactions.as_ref().map(|transactions| transactions.manager.state())
    }

    /// Whether the application waits for a call.
    pub(in crate::client) fn is_call_awaited(&self) -> bool {
        self.transactions.as_ref().is_some_and(|transactions| transactions.awaited.is_some())
    }

    /// The call that has returned since the last look, with its error.
    pub(in crate::client) fn take_returned(&mut self) -> Option<(TransactionCall, Option<ErrorCode>)> {
        self.transactions.as_mut()?.returned.take()
    }

    /// The application calls its producer about a transaction. Returns whether the call was accepted.
    pub(in crate::client) fn call(
        &mut self,
        call: TransactionCall,
        offsets: Option<ConsumedOffsets>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(transactions) = &mut self.transactions else { return false };
        let id = transactions.manager.id.clone();
        let called = transactions.manager.call(call, offsets);
        // A send has an event of its own.
        if call != TransactionCall::Send && !matches!(called, CallResult::Illegal(_)) {
            cx.emit(ClientFact::TransactionCalled { id: id.clone(), call });
        }
        match called {
            CallResult::Done if call == TransactionCall::Send => {}
            CallResult::Done => transactions.returned = Some((call, None)),
            CallResult::Waiting => {
                transactions.awaited = Some(call);
                self.timers.set(ClientTimer::Call, cx.mono().plus(self.setup.config.max_block), cx.trail());
                if call == TransactionCall::Abort {
                    self.drop_unsent(cx);
                }
            }
            CallResult::Failed(code) => {
                transactions.returned = Some((call, Some(code)));
                cx.emit(ClientFact::TransactionReturned { id, call, code: Some(code) });
                return false;
            }
            CallResult::Illegal(state) => {
                transactions.returned = Some((call, Some(ErrorCode::InvalidTxnState)));
                cx.emit(ClientFact::TransactionCallRefused { id, call, state });
                return false;
            }
        }
        true
    }

    /// `max.block.ms` is over: the call returns, and its operation goes on.
    pub(super) fn time_out_call(&mut self, cx: &mut Context<'_>) {
        let awaited = self.transactions.as_ref().and_then(|transactions| transactions.awaited);
        self.return_call(awaited, Some(ErrorCode::RequestTimedOut), cx);
    }

    fn return_call(&mut self, call: Option<TransactionCall>, code: Option<ErrorCode>, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        let Some(call) = transactions.awaited.take_if(|awaited| Some(*awaited) == call) else { return };
        transactions.returned = Some((call, code));
        self.timers.cancel(ClientTimer::Call);
        cx.emit(ClientFact::TransactionReturned { id: transactions.manager.id.clone(), call, code });
    }

    /// A record for this partition belongs to the open transaction.
    pub(super) fn note_in_transaction(&mut self, queue: QueueId) {
        if let Some(transactions) = &mut self.transactions {
            transactions.manager.note_partition(queue);
        }
    }

    /// Drops the batches of an aborted transaction that were never sent.
    fn drop_unsent(&mut self, cx: &mut Context<'_>) {
        let unsent: Vec<BatchKey> = self.accumulator.unsent();
        for key in unsent {
            self.give_up(key, ErrorCode::TransactionAbortable, RetryRefusal::Exhausted, cx);
        }
        self.update_all_readiness(cx);
    }

    /// A record could not be sent: its transaction cannot be committed.
    pub(in crate::client) fn fail_transaction(&mut self, code: ErrorCode, had_sequence: bool, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        let failed = transactions.manager.note_failed_record(code, had_sequence);
        self.return_call(failed, Some(code), cx);
    }

    /// After a fatal error no record can be stored any more; after another one, none that was not sent yet (`Sender.maybeAbortBatches`,
    /// `RecordAccumulator.abortUndrainedBatches`). The application learns it at once, not from a time-out.
    fn drop_hopeless(&mut self, cx: &mut Context<'_>) {
        let Some((code, is_fatal)) = self.transactions.as_ref().and_then(|known| known.manager.standing_error()) else { return };
        let hopeless = if is_fatal { self.accumulator.unfinished() } else { self.accumulator.unsent() };
        if hopeless.is_empty() {
            return;
        }
        for key in hopeless {
            self.give_up(key, code, RetryRefusal::Exhausted, cx);
        }
        self.update_all_readiness(cx);
    }

    /// Sends the next request about the transaction, unless one is in flight. To be called at the end of every turn.
    pub(super) fn settle_transaction(&mut self, cx: &mut Context<'_>) {
        self.drop_hopeless(cx);
        let has_unfinished = self.accumulator.oldest().is_some();
        let Some(transactions) = &mut self.transactions else { return };
        if transactions.is_in_flight || self.timers.due(&ClientTimer::Transaction).is_some() {
            return;
        }
        if transactions.manager.ends_by_itself(has_unfinished) {
            let call = transactions.manager.complete();
            self.return_call(call, None, cx);
            return;
        }
        let Some(due) = transactions.manager.next_request(has_unfinished) else { return };
        transactions.is_in_flight = true;
        let known = if due.is_for_group() { transactions.manager.group_coordinator } else { transactions.manager.coordinator };
        match known.filter(|broker| self.connections.is_available(*broker)) {
            Some(coordinator) => {
                if due == TransactionRequest::AddPartitions {
                    transactions.manager.note_partitions_asked();
                }
                let request = self.transaction_request(due);
                let tag = ProducerRequest::Transaction(due);
                self.connections.send(coordinator, request, tag, &mut self.timers, cx);
            }
            None => self.look_for_coordinator(due, cx),
        }
    }

    fn look_for_coordinator(&mut self, due: TransactionRequest, cx: &mut Context<'_>) {
        let Some(transactions) = &self.transactions else { return };
        let group = transactions.manager.offsets().filter(|_| due.is_for_group()).map(|offsets| offsets.group.clone());
        let (of, key) = match group {
            Some(group) => (CoordinatorType::Group, group),
            None => (CoordinatorType::Transaction, transactions.manager.id.clone()),
        };
        let request = FindCoordinatorRequest { of, groups: vec![key] };
        let broker = self.metadata.least_loaded_broker(&self.connections, cx);
        self.connections.send(broker, request.into(), ProducerRequest::FindCoordinator(due), &mut self.timers, cx);
    }

    fn transaction_request(&self, due: TransactionRequest) -> Request {
        let manager = &self.transactions.as_ref().expect("only a transactional producer has such requests").manager;
        let present = self.sequences.as_ref().and_then(Sequences::identity);
        let transaction = TransactionalProducer { id: manager.id.clone(), producer: present.unwrap_or_default() };
        match due {
            TransactionRequest::Init { is_new } => InitProducerIdRequest {
                transactional_id: Some(manager.id.clone()),
                timeout: self.setup.config.transaction_timeout,
                present: present.filter(|_| !is_new),
            }
            .into(),
            TransactionRequest::AddPartitions => {
                let topic = |queue: &QueueId| self.metadata.topic(queue.topic()).unwrap_or_default();
                let partitions =
                    manager.unadded().iter().map(|queue| TopicPartition::new(topic(queue), queue.partition())).collect();
                AddPartitionsToTxnRequest { transaction, partitions, is_verification: false }.into()
            }
            TransactionRequest::AddOffsets => {
                let group = manager.offsets().map(|offsets| offsets.group.clone()).unwrap_or_default();
                AddOffsetsToTxnRequest { transaction, group }.into()
            }
            TransactionRequest::CommitOffsets => {
                let ConsumedOffsets { group, epoch, member, instance, partitions } = manager.offsets().cloned().unwrap_or_default();
                TxnOffsetCommitRequest { transaction, group, epoch, member, instance, adds_own_partitions: false, partitions }
                    .into()
            }
            TransactionRequest::End { is_commit } => EndTxnRequest { transaction, is_commit, keeps_epoch: false }.into(),
        }
    }

    pub(super) fn apply_transaction_coordinator(
        &mut self,
        due: TransactionRequest,
        response: &FindCoordinatorResponse,
        cx: &mut Context<'_>,
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        transactions.is_in_flight = false;
        match response.coordinators.first().map(|(_, found)| *found) {
            Some(Ok(broker)) if due.is_for_group() => transactions.manager.group_coordinator = Some(broker),
            Some(Ok(broker)) => transactions.manager.coordinator = Some(broker),
            Some(Err(code)) if !code.is_retriable() => self.fail_request(code, cx),
            Some(Err(_)) | None => self.retry_transaction(cx),
        }
    }

    /// Handles the answer to a request about the transaction.
    pub(super) fn apply_transaction(&mut self, from: BrokerId, due: TransactionRequest, response: &Response, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        transactions.is_in_flight = false;
        let error = response.facts().error;
        // The state has changed while the request was in flight: an error, or an abort after the application gave it up.
        let is_wanted = transactions.manager.next_request(false) == Some(due);
        match error {
            // Without an EndTxn the transaction would stay open at the coordinator, and become a part of the next one.
            None if !is_wanted && matches!(due, TransactionRequest::AddPartitions | TransactionRequest::AddOffsets) => {
                transactions.manager.note_started();
            }
            _ if !is_wanted => {}
            None => self.follow_transaction(due, response, cx),
            Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::RequestTimedOut) => {
                self.forget_transaction_coordinator(from);
                self.retry_transaction(cx);
            }
            Some(code) if code.is_retriable() => self.retry_transaction(cx),
            // Older coordinators answer with this code to a fenced producer.
            Some(ErrorCode::InvalidProducerEpoch) => self.fail_request(ErrorCode::ProducerFenced, cx),
            Some(code) => self.fail_request(code, cx),
        }
    }

    fn follow_transaction(&mut self, due: TransactionRequest, response: &Response, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        let manager = &mut transactions.manager;
        let mut is_done = true;
        match (due, response) {
            (TransactionRequest::Init { .. }, Response::InitProducerId(response)) => {
                if let (Ok(identity), Some(sequences)) = (response.result, &mut self.sequences) {
                    sequences.begin_epoch(identity, cx);
                }
            }
            (TransactionRequest::End { .. }, Response::EndTxn(response)) => {
                let present = self.sequences.as_ref().and_then(Sequences::identity);
                let next = response.result.ok().and_then(|identity| manager.next_identity(present, identity));
                if let (Some(identity), Some(sequences)) = (next, &mut self.sequences) {
                    sequences.begin_epoch(identity, cx);
                }
                is_done = manager.note_ended();
            }
            (TransactionRequest::AddPartitions, _) => {
                manager.note_partitions_added();
                is_done = false;
            }
            (TransactionRequest::AddOffsets, _) => {
                manager.note_offsets_added();
                is_done = false;
            }
            (TransactionRequest::CommitOffsets, _) => manager.note_offsets_sent(),
            (due, response) => unreachable!("{due:?} was answered with API {}", response.api() as u8),
        }
        if is_done {
            let call = manager.complete();
            self.return_call(call, None, cx);
        }
        self.update_all_readiness(cx);
    }

    fn fail_request(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        let failed = transactions.manager.fail(code);
        self.return_call(failed, Some(code), cx);
        self.update_all_readiness(cx);
    }

    /// The connection was lost on which a request about the transaction was.
    pub(super) fn handle_lost_transaction(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        if let Some(transactions) = &mut self.transactions {
            transactions.is_in_flight = false;
        }
        self.forget_transaction_coordinator(broker);
        self.retry_transaction(cx);
    }

    fn forget_transaction_coordinator(&mut self, broker: BrokerId) {
        if let Some(transactions) = &mut self.transactions {
            transactions.manager.coordinator.take_if(|known| *known == broker);
            transactions.manager.group_coordinator.take_if(|known| *known == broker);
        }
    }

    fn retry_transaction(&mut self, cx: &mut Context<'_>) {
        // Each time the same: only requests about records and metadata wait longer and longer (`TransactionManager.retryBackoffMs`).
        let wait = self.setup.config.retry_backoff;
        self.timers.set(ClientTimer::Transaction, cx.mono().plus(wait), cx.trail());
    }

    /// The application closes its producer and creates another one with the same configuration.
    pub(in crate::client) fn replace(&mut self, cx: &mut Context<'_>) {
        let unfinished: Vec<BatchKey> = self.accumulator.unfinished();
        for key in unfinished {
            self.give_up(key, ErrorCode::ProducerFenced, RetryRefusal::Exhausted, cx);
        }
        // Late answers to the old producer do not reach the new one.
        let purpose = self.connections.purpose();
        for broker in self.connections.in_use() {
            cx.close(ProcessId::Broker(broker), purpose);
        }
        let fresh = Self::new(std::sync::Arc::clone(&self.setup));
        let completions = self.completions.take();
        let fresh = if completions.is_some() { fresh.of_application() } else { fresh };
        *self = Self { completions, metadata: self.metadata.clone(), ..fresh };
    }
}
