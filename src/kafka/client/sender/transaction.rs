//! Sends a producer's transactional requests one at a time and handles their responses. The
//! transaction manager decides which request is due. The sender looks up the responsible
//! coordinator, retries the request after retriable errors, and returns the result to the
//! application.
//!
//! Source: Kafka's `Sender.maybeSendAndPollTransactionalRequest` and the response handlers in
//! `TransactionManager`.

use super::super::batch::BatchKey;
use super::super::connection::ClientTimer;
use super::super::queue_id::QueueId;
use super::super::sequences::Sequences;
use super::super::transaction::{CallResult, TransactionManager, TransactionRequest};
use super::outcome::BatchFailure;
use super::{ProducerRequest, Sender};
use tribunal_model::context::{ConsumedOffsets, Context};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, ProducerState, TransactionCall};
use tribunal_model::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_model::protocol::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, CoordinatorType, EndTxnRequest,
    FindCoordinatorRequest, FindCoordinatorResponse, InitProducerIdRequest, Request, Response,
    TransactionalProducer, TxnOffsetCommitRequest,
};

/// A sender's transaction manager and the state of its single in-flight transactional request.
#[derive(Clone, Debug)]
pub(super) struct SenderTransactions {
    pub(super) manager: TransactionManager,
    is_in_flight: bool,
    /// The call that the application is blocked on.
    awaited: Option<TransactionCall>,
    /// The completed call and its error, if any. The result is kept until the application retrieves
    /// it.
    completed_call: Option<(TransactionCall, Option<ErrorCode>)>,
}

impl SenderTransactions {
    pub(super) fn new(manager: TransactionManager) -> Self {
        Self { manager, is_in_flight: false, awaited: None, completed_call: None }
    }
}

impl Sender {
    /// Returns the producer's transaction state, or `None` if the producer is not transactional.
    pub(in crate::client) fn transaction_state(&self) -> Option<ProducerState> {
        self.transactions.as_ref().map(|transactions| transactions.manager.state())
    }

    /// Returns the error that has failed the current transaction or the producer, if any.
    pub(in crate::client) fn transaction_error(&self) -> Option<ErrorCode> {
        self.transactions.as_ref()?.manager.current_error().map(|(code, _)| code)
    }

    /// Returns whether the application is blocked on a transactional call.
    pub(in crate::client) fn is_call_awaited(&self) -> bool {
        self.transactions.as_ref().is_some_and(|transactions| transactions.awaited.is_some())
    }

    /// Takes the result of the most recently completed transactional call, if there is one.
    pub(in crate::client) fn take_completed_call(
        &mut self,
    ) -> Option<(TransactionCall, Option<ErrorCode>)> {
        self.transactions.as_mut()?.completed_call.take()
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
        let call_result = transactions.manager.call(call, offsets);
        // Do not emit a transaction event for a `send` call, because sends are reported by a
        // different event.
        if call != TransactionCall::Send && !matches!(call_result, CallResult::Illegal(_)) {
            cx.emit(ClientFact::TransactionCalled { id: id.clone(), call });
        }
        match call_result {
            CallResult::Done if call == TransactionCall::Send => {}
            CallResult::Done => transactions.completed_call = Some((call, None)),
            CallResult::Waiting => {
                transactions.awaited = Some(call);
                self.timers.set(
                    ClientTimer::Call,
                    cx.mono().plus(self.setup.config.max_block),
                    cx.causal_context(),
                );
                if call == TransactionCall::Abort {
                    self.drop_unsent(cx);
                }
            }
            CallResult::Failed(code) => {
                transactions.completed_call = Some((call, Some(code)));
                cx.emit(ClientFact::TransactionReturned { id, call, code: Some(code) });
                return false;
            }
            CallResult::Illegal(state) => {
                transactions.completed_call = Some((call, Some(ErrorCode::InvalidTxnState)));
                cx.emit(ClientFact::TransactionCallRefused { id, call, state });
                return false;
            }
        }
        true
    }

    /// Fails the blocked call after `max.block.ms`. The underlying operation continues in the
    /// background.
    pub(super) fn time_out_call(&mut self, cx: &mut Context<'_>) {
        let awaited = self.transactions.as_ref().and_then(|transactions| transactions.awaited);
        self.complete_call(awaited, Some(ErrorCode::RequestTimedOut), cx);
    }

    fn complete_call(
        &mut self,
        call: Option<TransactionCall>,
        code: Option<ErrorCode>,
        cx: &mut Context<'_>,
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        let Some(call) = transactions.awaited.take_if(|awaited| Some(*awaited) == call) else {
            return;
        };
        transactions.completed_call = Some((call, code));
        self.timers.cancel(ClientTimer::Call);
        cx.emit(ClientFact::TransactionReturned {
            id: transactions.manager.id.clone(),
            call,
            code,
        });
    }

    /// Notes that the open transaction contains a record for the given partition.
    pub(super) fn add_to_transaction(&mut self, queue: QueueId) {
        if let Some(transactions) = &mut self.transactions {
            transactions.manager.add_partition(queue);
        }
    }

    /// Discards the unsent batches of an aborted transaction.
    fn drop_unsent(&mut self, cx: &mut Context<'_>) {
        let unsent: Vec<BatchKey> = self.accumulator.unsent();
        for key in unsent {
            self.fail_batch(key, ErrorCode::TransactionAbortable, BatchFailure::Exhausted, cx);
        }
        self.update_all_readiness(cx);
    }

    /// Notes that a send has failed, which prevents the current transaction from committing.
    pub(in crate::client) fn fail_transaction(
        &mut self,
        code: ErrorCode,
        had_sequence: bool,
        cx: &mut Context<'_>,
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        let failed = transactions.manager.on_send_failed(code, had_sequence);
        self.complete_call(failed, Some(code), cx);
    }

    /// Fails the batches that can no longer succeed, so that the application does not have to wait
    /// for a timeout. A fatal error fails all batches, and an abortable error fails the unsent
    /// batches (`Sender.maybeAbortBatches`, `RecordAccumulator.abortUndrainedBatches`).
    fn fail_unsendable_batches(&mut self, cx: &mut Context<'_>) {
        let Some((code, is_fatal)) = self
            .transactions
            .as_ref()
            .and_then(|transactions| transactions.manager.current_error())
        else {
            return;
        };
        let unsendable =
            if is_fatal { self.accumulator.unfinished() } else { self.accumulator.unsent() };
        if unsendable.is_empty() {
            return;
        }
        // Source: `TransactionManager.maybeTransitionToErrorState`.
        let is_wrapped = code.is_retriable() && !self.is_librdkafka;
        let code = if is_wrapped { ErrorCode::TransactionAbortable } else { code };
        for key in unsendable {
            self.fail_batch(key, code, BatchFailure::Exhausted, cx);
        }
        self.update_all_readiness(cx);
    }

    /// Sends the next transactional request unless one is already in flight. The sender must call
    /// this method at the end of every `step` call.
    pub(super) fn send_transaction_request(&mut self, cx: &mut Context<'_>) {
        self.fail_unsendable_batches(cx);
        let has_unfinished = self.accumulator.oldest().is_some();
        let Some(transactions) = &mut self.transactions else { return };
        if transactions.is_in_flight || self.timers.due(&ClientTimer::Transaction).is_some() {
            return;
        }
        if transactions.manager.can_skip_end_txn(has_unfinished) {
            let call = transactions.manager.complete();
            self.complete_call(call, None, cx);
            return;
        }
        let Some(txn_request) = transactions.manager.next_request(has_unfinished) else { return };
        transactions.is_in_flight = true;
        let coordinator_id = if txn_request.is_for_group() {
            transactions.manager.group_coordinator
        } else {
            transactions.manager.coordinator
        };
        match coordinator_id.filter(|broker| self.connections.is_available(*broker)) {
            Some(coordinator) => {
                if txn_request == TransactionRequest::AddPartitions {
                    transactions.manager.on_partitions_requested();
                }
                let request = self.transaction_request(txn_request);
                let tag = ProducerRequest::Transaction(txn_request);
                self.connections.send(coordinator, request, tag, &mut self.timers, cx);
            }
            None => self.find_coordinator(txn_request, cx),
        }
    }

    fn find_coordinator(&mut self, txn_request: TransactionRequest, cx: &mut Context<'_>) {
        let Some(transactions) = &self.transactions else { return };
        let group = transactions
            .manager
            .offsets()
            .filter(|_| txn_request.is_for_group())
            .map(|offsets| offsets.group.clone());
        let (key_type, key) = match group {
            Some(group) => (CoordinatorType::Group, group),
            None => (CoordinatorType::Transaction, transactions.manager.id.clone()),
        };
        let request = FindCoordinatorRequest { of: key_type, groups: vec![key] };
        let broker = self.metadata.least_loaded_broker(&self.connections, cx);
        self.connections.send(
            broker,
            request.into(),
            ProducerRequest::FindCoordinator(txn_request),
            &mut self.timers,
            cx,
        );
    }

    fn transaction_request(&self, txn_request: TransactionRequest) -> Request {
        let manager = &self
            .transactions
            .as_ref()
            .expect("only a transactional producer sends transactional requests")
            .manager;
        let current = self.sequences.as_ref().and_then(Sequences::identity);
        let transaction =
            TransactionalProducer { id: manager.id.clone(), producer: current.unwrap_or_default() };
        match txn_request {
            TransactionRequest::Init { is_new } => InitProducerIdRequest {
                transactional_id: Some(manager.id.clone()),
                timeout: self.setup.config.transaction_timeout,
                present: current.filter(|_| !is_new),
            }
            .into(),
            TransactionRequest::AddPartitions => {
                let topic =
                    |queue: &QueueId| self.metadata.topic(queue.topic()).unwrap_or_default();
                let partitions = manager
                    .new_partitions()
                    .iter()
                    .map(|queue| TopicPartition::new(topic(queue), queue.partition()))
                    .collect();
                AddPartitionsToTxnRequest { transaction, partitions, is_verification: false }.into()
            }
            TransactionRequest::AddOffsets => {
                let group =
                    manager.offsets().map(|offsets| offsets.group.clone()).unwrap_or_default();
                AddOffsetsToTxnRequest { transaction, group }.into()
            }
            TransactionRequest::CommitOffsets => {
                let ConsumedOffsets { group, epoch, member, instance, partitions } =
                    manager.offsets().cloned().unwrap_or_default();
                let client_adds_partitions = self.uses_old_versions();
                TxnOffsetCommitRequest {
                    transaction,
                    group,
                    epoch,
                    member,
                    instance,
                    adds_own_partitions: client_adds_partitions,
                    partitions,
                }
                .into()
            }
            TransactionRequest::End { is_commit } => {
                EndTxnRequest { transaction, is_commit, keeps_epoch: self.uses_old_versions() }
                    .into()
            }
        }
    }

    pub(super) fn apply_transaction_coordinator(
        &mut self,
        txn_request: TransactionRequest,
        response: &FindCoordinatorResponse,
        cx: &mut Context<'_>,
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        transactions.is_in_flight = false;
        match response.coordinators.first().map(|(_, found)| *found) {
            Some(Ok(broker)) if txn_request.is_for_group() => {
                transactions.manager.group_coordinator = Some(broker);
            }
            Some(Ok(broker)) => transactions.manager.coordinator = Some(broker),
            Some(Err(code)) if !code.is_retriable() => self.fail_request(code, cx),
            Some(Err(_)) | None => self.retry_transaction(cx),
        }
    }

    /// Handles the response to a transactional request.
    pub(super) fn handle_transaction_response(
        &mut self,
        from: BrokerId,
        txn_request: TransactionRequest,
        response: &Response,
        cx: &mut Context<'_>,
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        transactions.is_in_flight = false;
        let error = response.facts().error;
        // The request may have become obsolete while it was in flight, because of an error or
        // because the application aborted the transaction.
        let is_needed = transactions.manager.next_request(false) == Some(txn_request);
        match error {
            // The coordinator has opened the transaction, so the producer must still send EndTxn.
            // Otherwise the open transaction would merge into the next transaction.
            None if !is_needed
                && matches!(
                    txn_request,
                    TransactionRequest::AddPartitions | TransactionRequest::AddOffsets
                ) =>
            {
                transactions.manager.on_started();
            }
            _ if !is_needed => {}
            None => self.apply_transaction_success(txn_request, response, cx),
            Some(
                ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::RequestTimedOut,
            ) => {
                self.clear_transaction_coordinator(from);
                self.retry_transaction(cx);
            }
            Some(code) if code.is_retriable() => self.retry_transaction(cx),
            // Older coordinators return INVALID_PRODUCER_EPOCH to a fenced producer.
            Some(ErrorCode::InvalidProducerEpoch) => {
                self.fail_request(ErrorCode::ProducerFenced, cx);
            }
            Some(code) => self.fail_request(code, cx),
        }
    }

    fn apply_transaction_success(
        &mut self,
        txn_request: TransactionRequest,
        response: &Response,
        cx: &mut Context<'_>,
    ) {
        let Some(transactions) = &mut self.transactions else { return };
        let manager = &mut transactions.manager;
        let mut is_done = true;
        match (txn_request, response) {
            (TransactionRequest::Init { .. }, Response::InitProducerId(response)) => {
                if let (Ok(identity), Some(sequences)) = (response.result, &mut self.sequences) {
                    sequences.begin_epoch(identity, cx);
                }
            }
            (TransactionRequest::End { .. }, Response::EndTxn(response)) => {
                let current = self.sequences.as_ref().and_then(Sequences::identity);
                let next = response
                    .result
                    .ok()
                    .and_then(|identity| manager.next_identity(current, identity));
                if let (Some(identity), Some(sequences)) = (next, &mut self.sequences) {
                    sequences.begin_epoch(identity, cx);
                }
                is_done = manager.on_ended();
            }
            (TransactionRequest::AddPartitions, _) => {
                manager.on_partitions_added();
                is_done = false;
            }
            (TransactionRequest::AddOffsets, _) => {
                manager.on_offsets_added();
                is_done = false;
            }
            (TransactionRequest::CommitOffsets, _) => manager.on_offsets_sent(),
            (txn_request, response) => {
                unreachable!("{txn_request:?} received a response for API {}", response.api() as u8)
            }
        }
        if is_done {
            let call = manager.complete();
            self.complete_call(call, None, cx);
        }
        self.update_all_readiness(cx);
    }

    fn fail_request(&mut self, code: ErrorCode, cx: &mut Context<'_>) {
        let Some(transactions) = &mut self.transactions else { return };
        let failed = transactions.manager.fail(code);
        self.complete_call(failed, Some(code), cx);
        self.update_all_readiness(cx);
    }

    /// Handles a transactional request that was lost when its connection closed.
    pub(super) fn handle_lost_transaction(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        if let Some(transactions) = &mut self.transactions {
            transactions.is_in_flight = false;
        }
        self.clear_transaction_coordinator(broker);
        self.retry_transaction(cx);
    }

    fn clear_transaction_coordinator(&mut self, broker: BrokerId) {
        if let Some(transactions) = &mut self.transactions {
            transactions.manager.coordinator.take_if(|coordinator_id| *coordinator_id == broker);
            transactions
                .manager
                .group_coordinator
                .take_if(|coordinator_id| *coordinator_id == broker);
        }
    }

    fn retry_transaction(&mut self, cx: &mut Context<'_>) {
        // Transactional requests use a fixed backoff, whereas Produce and Metadata requests back
        // off exponentially (`TransactionManager.retryBackoffMs`).
        let delay = self.setup.config.retry_backoff;
        self.timers.set(ClientTimer::Transaction, cx.mono().plus(delay), cx.causal_context());
    }

    /// Simulates closing the producer and creating a new producer with the same configuration.
    pub(in crate::client) fn replace(&mut self, cx: &mut Context<'_>) {
        let unfinished: Vec<BatchKey> = self.accumulator.unfinished();
        for key in unfinished {
            self.fail_batch(key, ErrorCode::ProducerFenced, BatchFailure::Exhausted, cx);
        }
        // Close the connections, so that late responses to the old producer do not reach the new
        // producer.
        let purpose = self.connections.purpose();
        for broker in self.connections.in_use() {
            cx.close(ProcessId::Broker(broker), purpose);
        }
        if self.metadata.is_in_flight() {
            self.metadata.handle_lost_request(cx);
        }
        let fresh = Self::new(std::sync::Arc::clone(&self.setup));
        let completions = self.completions.take();
        let fresh = if completions.is_some() { fresh.for_application() } else { fresh };
        *self = Self { completions, metadata: self.metadata.clone(), ..fresh };
    }
}
