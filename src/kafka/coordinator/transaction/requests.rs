//! Handles the transaction coordinator's requests. Producers initialize their ID, add partitions
//! and end transactions. Partition leaders verify or add partitions on a producer's behalf
//! (KIP-890), and operators list and describe transactions.
//!
//! Source: Kafka's `TransactionCoordinator`.

use super::TransactionCoordinator;
use super::state::{EndDecision, Transaction};
use crate::coordinator::GroupCoordinator;
use crate::coordinator::context::CoordinatorContext;
use crate::coordinator::runtime::PendingReply;
use tribunal_model::config::TransactionRules;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{TransactionFact, TransactionState, TransactionalId};
use tribunal_model::ids::{ProducerEpoch, TopicPartition};
use tribunal_model::protocol::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse, DescribeTransactionsResponse, EndTxnRequest, EndTxnResponse,
    InitProducerIdRequest, InitProducerIdResponse, ListTransactionsResponse, Request,
    TransactionalProducer,
};
use tribunal_model::time::Duration;

impl TransactionCoordinator {
    /// Handles a request and responds either immediately or after the resulting state change is
    /// committed.
    pub fn handle(
        &mut self,
        request: &Request,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let (id, result) = match request {
            Request::InitProducerId(init) => {
                let id = init.transactional_id.clone().unwrap_or_default();
                let result = self.init_producer_id(&id, init, reply_to, ctx);
                (id, result)
            }
            Request::AddPartitionsToTxn(add) => {
                (add.transaction.id.clone(), self.add_partitions(add, reply_to, ctx))
            }
            Request::AddOffsetsToTxn(add) => {
                (add.transaction.id.clone(), self.add_offsets(add, reply_to, ctx))
            }
            Request::EndTxn(end) => (end.transaction.id.clone(), self.end(end, reply_to, ctx)),
            Request::DescribeTransactions(describe) => {
                let transactions = describe
                    .ids
                    .iter()
                    .map(|id| (id.clone(), self.describe(id, ctx).map(|now| now.facts)));
                ctx.cx.reply(
                    reply_to,
                    DescribeTransactionsResponse { transactions: transactions.collect() }.into(),
                );
                return;
            }
            Request::ListTransactions(_) => return self.list(reply_to, ctx),
            other => {
                panic!("the transaction coordinator does not handle API {}", other.api() as u8)
            }
        };
        if let Err(code) = result {
            ctx.emit(TransactionFact::TransactionRefused { id, api: request.api(), code });
            ctx.reply(reply_to, request.refused(code));
        }
    }

    fn init_producer_id(
        &mut self,
        id: &TransactionalId,
        request: &InitProducerIdRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        // Limit the timeout, because a transaction that never ends would block `read_committed`
        // consumers forever.
        if request.timeout == Duration::ZERO || request.timeout > ctx.config.transaction_max_timeout
        {
            return Err(ErrorCode::InvalidTransactionTimeout);
        }
        let shard = self.shard_of(id, ctx)?;
        let now = ctx.wall();
        let next = match self.state_for_update(shard, id)? {
            None => {
                let mut new = Transaction::new(ctx.producer_ids.take()?, request.timeout, now);
                new.facts.producer.epoch = ProducerEpoch(ctx.config.first_producer_epoch);
                new
            }
            Some(txn)
                if request.present.is_some_and(|expected| !txn.is_valid_producer_id(expected)) =>
            {
                return Err(ErrorCode::ProducerFenced);
            }
            Some(txn) if txn.facts.state.is_prepared() => {
                return Err(ErrorCode::ConcurrentTransactions);
            }
            Some(txn) if txn.facts.state == TransactionState::Ongoing => {
                // Abort the previous instance's transaction first. The new producer retries until
                // the abort has completed.
                let fenced =
                    txn.fence(ctx.variants.transactions, || ctx.producer_ids.take(), now)?;
                let response =
                    InitProducerIdResponse { result: Err(ErrorCode::ConcurrentTransactions) }
                        .into();
                let reply = PendingReply { reply_to, response, request: request.clone().into() };
                return self.write(shard, id, Some(fenced), Some(reply), ctx);
            }
            Some(txn) => txn.init(request, || ctx.producer_ids.take(), now)?,
        };
        assert!(
            next.facts.state == TransactionState::Empty,
            "a producer must not inherit a transaction"
        );
        let response = InitProducerIdResponse { result: Ok(next.producer()) }.into();
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        self.write(shard, id, Some(next), Some(reply), ctx)
    }

    /// Returns the state of a transactional ID so that the caller can change that state. Returns
    /// CONCURRENT_TRANSACTIONS if another change is still being written.
    fn state_for_update(
        &self,
        shard: TopicPartition,
        id: &TransactionalId,
    ) -> Result<Option<Transaction>, ErrorCode> {
        match self.entry(shard, id) {
            Some(entry) if entry.has_pending_transition => Err(ErrorCode::ConcurrentTransactions),
            txn => Ok(txn.and_then(|entry| entry.current.clone())),
        }
    }

    /// Returns CONCURRENT_TRANSACTIONS while a state change or the markers of the previous
    /// transaction are being written.
    ///
    /// Callers must make this check before validating the producer's ID and epoch. The producer may
    /// already be using the ID and epoch that the pending state change will assign to it.
    fn ensure_no_pending_transition(
        &self,
        shard: TopicPartition,
        id: &TransactionalId,
    ) -> Result<(), ErrorCode> {
        let is_changing =
            self.state_for_update(shard, id)?.is_some_and(|txn| txn.facts.state.is_prepared());
        if is_changing { Err(ErrorCode::ConcurrentTransactions) } else { Ok(()) }
    }

    /// Validates a producer's ID and epoch and returns the state of its transactional ID.
    ///
    /// Fails with INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS or an error
    /// from `shard_of`.
    fn validate_producer(
        &self,
        transaction: &TransactionalProducer,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> Result<(TopicPartition, Transaction), ErrorCode> {
        let shard = self.shard_of(&transaction.id, ctx)?;
        let txn = self.entry(shard, &transaction.id).and_then(|entry| entry.current.as_ref());
        let txn = txn.ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if txn.producer().id != transaction.producer.id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if txn.producer().epoch != transaction.producer.epoch {
            return Err(ErrorCode::ProducerFenced);
        }
        if txn.facts.state.is_prepared() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        Ok((shard, txn.clone()))
    }

    fn add_partitions(
        &mut self,
        request: &AddPartitionsToTxnRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        if !request.is_verification {
            self.ensure_no_pending_transition(
                self.shard_of(&request.transaction.id, ctx)?,
                &request.transaction.id,
            )?;
        }
        let (shard, txn) = self.validate_producer(&request.transaction, ctx)?;
        if request.is_verification {
            // If a batch arrives after its transaction has ended, verification fails, unless the
            // producer has already added the partition to a newer transaction.
            let is_added = |partition: &TopicPartition| txn.facts.partitions.contains(partition);
            let error =
                |partition| (!is_added(partition)).then_some(ErrorCode::TransactionAbortable);
            let partitions =
                request.partitions.iter().map(|partition| (*partition, error(partition))).collect();
            ctx.reply(reply_to, AddPartitionsToTxnResponse { partitions }.into());
            return Ok(());
        }
        let partitions = request.partitions.iter().map(|partition| (*partition, None)).collect();
        let reply = PendingReply {
            reply_to,
            response: AddPartitionsToTxnResponse { partitions }.into(),
            request: request.clone().into(),
        };
        self.add((shard, txn), &request.transaction.id, &request.partitions, reply, ctx)
    }

    fn add_offsets(
        &mut self,
        request: &AddOffsetsToTxnRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let (shard, txn) = self.validate_producer(&request.transaction, ctx)?;
        let (topic, partitions) = ctx.offsets_topic.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let partition =
            TopicPartition::new(topic, GroupCoordinator::partition_for(&request.group, partitions));
        let response = AddOffsetsToTxnResponse { error: None }.into();
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        self.add((shard, txn), &request.transaction.id, &[partition], reply, ctx)
    }

    /// Adds partitions to a transaction returned by [`Self::validate_producer`].
    fn add(
        &mut self,
        (shard, txn): (TopicPartition, Transaction),
        id: &TransactionalId,
        partitions: &[TopicPartition],
        reply: PendingReply,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        self.state_for_update(shard, id)?;
        match txn.with_partitions(partitions, ctx.wall()) {
            Some(next) => self.write(shard, id, Some(next), Some(reply), ctx),
            None => {
                ctx.reply(reply.reply_to, reply.response);
                Ok(())
            }
        }
    }

    fn end(
        &mut self,
        request: &EndTxnRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let TransactionalProducer { id, producer } = &request.transaction;
        let shard = self.shard_of(id, ctx)?;
        let txn = self
            .entry(shard, id)
            .and_then(|entry| entry.current.as_ref())
            .ok_or(ErrorCode::InvalidProducerIdMapping)?;
        // As in Kafka, the request version determines which transaction protocol the producer uses.
        let rules = match ctx.variants.transactions {
            TransactionRules::Version2 if request.keeps_epoch => TransactionRules::Verification,
            rules => rules,
        };
        let now = ctx.wall();
        if rules == TransactionRules::Version2 {
            self.ensure_no_pending_transition(shard, id)?;
        }
        let decision =
            txn.end(*producer, request.is_commit, rules, || ctx.producer_ids.take(), now)?;
        match decision {
            EndDecision::AlreadyEnded(producer) => {
                ctx.reply(reply_to, EndTxnResponse { result: Ok(producer) }.into());
                Ok(())
            }
            EndDecision::Prepare(mut next) => {
                // An empty transaction starts when it is aborted
                // (`TransactionMetadata.prepareAbortOrCommit`).
                if txn.facts.state != TransactionState::Ongoing {
                    next.facts.started = Some(now);
                }
                self.state_for_update(shard, id)?;
                assert!(
                    next.facts.state.is_commit() == Some(request.is_commit),
                    "a transaction must end with the requested result"
                );
                assert!(
                    txn.producer().epoch == producer.epoch,
                    "a fenced producer must not end a transaction"
                );
                let response = EndTxnResponse { result: Ok(next.next_producer()) }.into();
                let reply = PendingReply { reply_to, response, request: request.clone().into() };
                self.write(shard, id, Some(*next), Some(reply), ctx)
            }
        }
    }

    fn describe(
        &self,
        id: &TransactionalId,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> Result<Transaction, ErrorCode> {
        let shard = self.shard_of(id, ctx)?;
        let txn = self.entry(shard, id).and_then(|entry| entry.current.clone());
        let mut txn = txn.ok_or(ErrorCode::TransactionalIdNotFound)?;
        // While the transaction is completing, list only the partitions whose marker has not been
        // written yet.
        if let Some(pending_markers) = self.pending_markers.get(id) {
            txn.facts.partitions.retain(|partition| pending_markers.is_missing(*partition));
        }
        Ok(txn)
    }

    fn list(&self, reply_to: ReplyTo, ctx: &mut CoordinatorContext<'_, '_>) {
        let is_loading = self.runtime.shards.values().any(|shard| shard.loading.is_some());
        let error = is_loading.then_some(ErrorCode::CoordinatorLoadInProgress);
        let entries = self.runtime.shards.values().flat_map(|shard| &shard.transactions);
        let listings = entries.filter_map(|(id, entry)| {
            entry.current.as_ref().map(|now| (id.clone(), now.producer(), now.facts.state))
        });
        let transactions = listings.collect();
        ctx.reply(reply_to, ListTransactionsResponse { error, transactions }.into());
    }
}
