//! Sends a producer's transactional requests one at a time and handles their responses. The transaction manager decides which
//! request is due. The sender looks up the responsible coordinator, retries the request after retriable errors, and returns the
//! result to the application.
//!
//! Source: Kafka's `Sender.maybeSendAndPollTransactionalRequest` and the response handlers in `TransactionManager`.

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

/// A sender's transaction manager and the state of its single in-flight transactional request.
#[derive(Clone, Debug)]
pub(super) struct SenderTransactions {
    pub(super) manager: TransactionManager,
    is_in_flight: bool,
    /// The call that the application is blocked on.
    awaited: Option<TransactionCall>,
    /// The completed call and its error, if any. The result is kept until the application retrieves it.
    returned: Option<(TransactionCall, Option<ErrorCode>)>,
}

impl SenderTransactions {
    pub(super) fn new(manager: TransactionManager) -> Self {
        Self { manager, is_in_flight: false, awaited: None, returned: None }
    }
}

impl Sender {
    /// Returns the producer's transaction state, or `None` if the producer is not transactional.
    pub(in crate::client) fn transaction_state(&self) -> Option<ProducerState> {
        self.transactions.as_ref().map(|transactions| transactions.manager.state())
    }

    /// Returns the error that has failed the current transaction or the producer, if any.
    pub(in crate::client) fn transaction_error(&self) -> Option<ErrorCode> {
        self.transactions.as_ref()?.manager.standing_error().map(|(code, _)| code)
    }

    /// Returns whether the application is blocked on a transactional call.
    pub(in crate::client) fn is_call_awaited(&self) -> bool {
        self.transactions.as_ref().is_some_and(|transactions| transactions.awaited.is_some())
    }

    /// Takes the result of the most recently completed transactional call, if there is one.
    pub(in crate::client) fn take_returned(&mut self) -> Option<(TransactionCall, Option<ErrorCode>)> {
        self.transactions.as_mut()?.returned.take()
    }

    /// Starts a transactional call for the application. Returns whether the call was accepted.
    pub(in crate::client) fn call(
        &mut self,
        call: TransactionCall,
        offsets: Option<ConsumedOffsets>,
        cx: &mut Context<'_>,
    ) -> bool {
        let Some(transactions) = &mut self.transactions else { return false };
        let id = transactions.manager.id.clone();
        let called = transactions.manager.call(call, offsets);
        // Do not emit a transaction event for a `send` call, because sends are reported by a different event.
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

    /// Fails the blocked call after `max.block.ms`. The underlying operation continues in the background.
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

    /// Notes that the open transaction contains a record for the given partition.
    pub(super) fn note_in_transaction(&mut self, queue: QueueId) {
        if let Some(transactions) = &mut self.transactions {
            transactions.manager.note_partition(queue);
        }
    }

    /// Discards the unsent batches of an aborted transaction.
    fn drop_unsent(&mut self, cx: &mut Context<'_>) {
        let unsent: Vec<BatchKey> = self.accumulator.unsent();
        for key in unsent {
            self.give_up(key, ErrorCode::TransactionAbortable, RetryRefusal::Exhausted, cx);
        }
        self.update_all_readiness(cx);
    }

    /// Notes that a send has failed, which prevents the current transaction from committing.
    pub(in crate::client) fn fail_transaction(&mut self, code: ErrorCode, had_sequence: bool, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        let failed = transactions.manager.note_failed_record(code, had_sequence);
        self.return_call(failed, Some(code), cx);
    }

    /// Fails the batches that can no longer succeed, so that the application does not have to wait for a timeout. A fatal error
    /// fails all batches, and an abortable error fails the unsent batches (`Sender.maybeAbortBatches`,
    /// `RecordAccumulator.abortUndrainedBatches`).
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

    /// Sends the next transactional request unless one is already in flight. The sender must call this method at the end of every
    /// `step` call.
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
        let manager = &self.transactions.as_ref().expect("only a transactional producer sends transactional requests").manager;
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
                let adds_own_partitions = self.uses_old_versions();
                TxnOffsetCommitRequest { transaction, group, epoch, member, instance, adds_own_partitions, partitions }.into()
            }
            TransactionRequest::End { is_commit } => {
                EndTxnRequest { transaction, is_commit, keeps_epoch: self.uses_old_versions() }.into()
            }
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

    /// Handles the response to a transactional request.
    pub(super) fn apply_transaction(&mut self, from: BrokerId, due: TransactionRequest, response: &Response, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        transactions.is_in_flight = false;
        let error = response.facts().error;
        // The request may have become obsolete while it was in flight, because of an error or because the application aborted the
        // transaction.
        let is_wanted = transactions.manager.next_request(false) == Some(due);
        match error {
            // The coordinator has opened the transaction, so the producer must still send EndTxn. Otherwise the open transaction
            // would merge into the next transaction.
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
            // Older coordinators return INVALID_PRODUCER_EPOCH to a fenced producer.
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
            (due, response) => unreachable!("{due:?} received a response for API {}", response.api() as u8),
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

    /// Handles a transactional request that was lost when its connection closed.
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
        // Transactional requests use a fixed backoff, whereas Produce and Metadata requests back off exponentially
        // (`TransactionManager.retryBackoffMs`).
        let wait = self.setup.config.retry_backoff;
        self.timers.set(ClientTimer::Transaction, cx.mono().plus(wait), cx.trail());
    }

    /// Simulates closing the producer and creating a new producer with the same configuration.
    pub(in crate::client) fn replace(&mut self, cx: &mut Context<'_>) {
        let unfinished: Vec<BatchKey> = self.accumulator.unfinished();
        for key in unfinished {
            self.give_up(key, ErrorCode::ProducerFenced, RetryRefusal::Exhausted, cx);
        }
        // Close the connections, so that late responses to the old producer do not reach the new producer.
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
