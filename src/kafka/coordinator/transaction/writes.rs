//! The transaction coordinator's write path. The coordinator appends each state change to
//! `__transaction_state`. Only after the record is committed does the coordinator apply the change
//! and respond. The [`Runtime`](crate::coordinator::runtime::Runtime) loads the partitions and
//! tracks the pending writes.
//!
//! If a change is not committed within `request.timeout.ms`, the coordinator discards it, although
//! the record may remain in the log (KAFKA-9666). The next coordinator may therefore load a state
//! that this coordinator never applied.
//!
//! Invariant: a producer never observes an uncommitted change. Each transactional ID has at most
//! one change in progress.
//!
//! Source: Kafka's `TransactionStateManager`.

use std::sync::Arc;
use tribunal_model::internal::Repair;
use tribunal_model::sorted::SortedMap;

use super::TransactionCoordinator;
use super::records;
use super::state::Transaction;
use crate::coordinator::context::CoordinatorContext;
use crate::coordinator::runtime::{
    self, DelayedWrite, LoadStatus, PendingReply, RuntimeTimer, ShardState,
};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{TransactionFact, TransactionalId, offsets_partition};
use tribunal_model::ids::{LeaderEpoch, PartitionIndex, TopicPartition};
use tribunal_model::record::RecordBatch;
use tribunal_model::time::{CausalContext, Instant};

/// The transactions stored in one partition of `__transaction_state`.
#[derive(Clone, Debug, Default)]
pub(super) struct TransactionShard {
    pub(super) transactions: SortedMap<TransactionalId, TransactionEntry>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct TransactionEntry {
    /// The committed state of the transactional ID, or `None` while its first record is being
    /// written.
    pub(super) current: Option<Transaction>,
    /// Whether a state change is being written.
    pub(super) has_pending_transition: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TransactionTimer {
    /// Fires when the next chunk of this partition's log should be loaded.
    Load(PartitionIndex),
    /// Fires when the write with this ID has not been committed in time.
    Commit(u64),
    /// Fires when the coordinator should retry sending markers or recording the transaction's
    /// completion.
    Markers(TransactionalId),
    /// Fires when the coordinator should check for timed-out transactions.
    Timeout,
    /// Fires when the coordinator should check for expired transactional IDs.
    Expiry,
}

impl From<RuntimeTimer> for TransactionTimer {
    fn from(timer: RuntimeTimer) -> Self {
        match timer {
            RuntimeTimer::Load(partition) => Self::Load(partition),
            RuntimeTimer::Commit(write_id) => Self::Commit(write_id),
        }
    }
}

/// A state change that is waiting to be committed.
#[derive(Clone, Debug)]
pub(super) struct TransactionChange {
    id: TransactionalId,
    /// The new state, or `None` to delete the transactional ID.
    next: Option<Transaction>,
    reply: Option<PendingReply>,
}

impl ShardState for TransactionShard {
    type Write = TransactionChange;
    type Timer = TransactionTimer;

    /// Kafka's transaction coordinator acts on records that the next leader may truncate.
    fn awaits_commit(ctx: &CoordinatorContext<'_, '_>) -> bool {
        ctx.cx.is_repaired(Repair::AwaitTransactionLog)
    }

    fn replay(&mut self, batch: &RecordBatch) -> Result<(), StorageError> {
        for record in &batch.records {
            let key = record.key.as_ref().ok_or(StorageError::Truncated("transaction record"))?;
            let (id, current) = records::decode(key, record.value.as_ref())?;
            if current.is_some() {
                self.transactions
                    .insert(id, TransactionEntry { current, has_pending_transition: false });
            } else {
                self.transactions.remove(&id);
            }
        }
        Ok(())
    }
}

impl TransactionCoordinator {
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.runtime.timers.next_deadline()
    }

    /// Returns the partition of `__transaction_state` that stores a transactional ID.
    #[must_use]
    pub fn partition_for(id: &str, partitions: u32) -> PartitionIndex {
        offsets_partition(id, partitions)
    }

    /// Starts loading the transactions in a partition of `__transaction_state` after this broker
    /// has become its leader.
    pub fn become_leader(
        &mut self,
        partition: TopicPartition,
        epoch: LeaderEpoch,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        if self.runtime.coordinates(partition, epoch) {
            return;
        }
        self.resign(partition, ctx);
        if !self.runtime.begin_load(partition, epoch, TransactionShard::default(), ctx) {
            return;
        }
        self.schedule_checks(ctx);
    }

    /// Unloads the transactions in a partition of `__transaction_state` after its leader or leader
    /// epoch has changed. The next coordinator completes any prepared transactions.
    pub fn resign(&mut self, partition: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        let Some((shard, abandoned)) = self.runtime.unload(partition) else { return };
        for write in abandoned {
            reject(write.on_commit.reply, write.causal_context, ErrorCode::NotCoordinator, ctx);
        }
        for id in shard.transactions.keys() {
            self.pending_markers.remove(id);
            self.runtime.timers.cancel(TransactionTimer::Markers(id.clone()));
        }
        ctx.emit(TransactionFact::TransactionsUnloaded { partition });
    }

    /// Returns the partition of `__transaction_state` that stores a transactional ID, provided that
    /// this broker serves it.
    ///
    /// Fails with INVALID_REQUEST if the ID is empty. Fails with COORDINATOR_NOT_AVAILABLE,
    /// NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS if this broker cannot serve the partition.
    pub(super) fn shard_of(
        &self,
        id: &TransactionalId,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> Result<TopicPartition, ErrorCode> {
        if id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        let (topic, partitions) =
            ctx.transactions_topic.ok_or(ErrorCode::CoordinatorNotAvailable)?;
        let partition = Self::partition_for(id, partitions);
        self.runtime.ensure_active(partition).map(|()| TopicPartition::new(topic, partition))
    }

    pub(super) fn entry(
        &self,
        shard: TopicPartition,
        id: &TransactionalId,
    ) -> Option<&TransactionEntry> {
        self.runtime.shards.get(&shard.partition)?.transactions.get(id)
    }

    /// Writes a transaction's next state, or a tombstone if `next` is `None`. The reply is sent
    /// once the record is committed.
    ///
    /// Errors from [`CoordinatorContext::append`] are propagated.
    pub(super) fn write(
        &mut self,
        shard: TopicPartition,
        id: &TransactionalId,
        next: Option<Transaction>,
        reply: Option<PendingReply>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let entry = self.entry(shard, id);
        assert!(
            entry.is_none_or(|it| !it.has_pending_transition),
            "a transactional ID has at most one change in progress"
        );
        assert!(
            super::state::is_valid_transition(
                entry.and_then(|it| it.current.as_ref()),
                next.as_ref()
            ),
            "a transaction must follow its state diagram and keep its partitions"
        );
        if let Some(next) = &next {
            next.assert_invariants();
        }
        let end = runtime::append(shard, [records::encode(id, next.as_ref())], ctx)?;
        let shard_state = self
            .runtime
            .shards
            .get_mut(&shard.partition)
            .expect("only the partition's coordinator writes to it");
        shard_state.transactions.entry(id.clone()).or_default().has_pending_transition = true;
        self.runtime.delay_until_committed(
            shard,
            end,
            TransactionChange { id: id.clone(), next, reply },
            ctx.config.request_timeout,
            ctx,
        );
        self.complete_committed_writes(shard, ctx);
        Ok(())
    }

    /// Applies the state changes that have been committed. The broker must call this method
    /// whenever the high watermark of a `__transaction_state` partition advances.
    pub fn complete_committed_writes(
        &mut self,
        shard: TopicPartition,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(high_watermark) =
            ctx.partitions.get(shard).map(crate::replica::Partition::high_watermark)
        else {
            return;
        };
        for write_id in self.runtime.committed_writes(shard, high_watermark) {
            if let Some(write) = self.runtime.take_committed(write_id, ctx) {
                self.apply(write, ctx);
            }
        }
        if self.runtime.is_load_committed(shard, high_watermark) {
            self.load(shard, ctx);
        }
    }

    fn apply(
        &mut self,
        write: DelayedWrite<TransactionChange>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let DelayedWrite {
            partition: shard, on_commit: TransactionChange { id, next, reply }, ..
        } = write;
        let Some(shard_state) = self.runtime.shards.get_mut(&shard.partition) else { return };
        assert!(
            shard_state.transactions.get(&id).is_some_and(|entry| entry.has_pending_transition),
            "a committed change must be the change in progress"
        );
        let Some(next) = next else {
            shard_state.transactions.remove(&id);
            ctx.emit(TransactionFact::TransactionalIdExpired { id });
            return;
        };
        let facts = next.facts.clone();
        shard_state.transactions.insert(
            id.clone(),
            TransactionEntry { current: Some(next), has_pending_transition: false },
        );
        let is_prepared = facts.state.is_prepared();
        ctx.emit(TransactionFact::TransactionChanged { id: id.clone(), now: Arc::new(facts) });
        // The outcome is now durable, so the producer does not need to wait for the markers.
        if let Some(reply) = reply {
            ctx.reply(reply.reply_to, reply.response);
        }
        if is_prepared {
            self.begin_markers(shard, &id, ctx);
        }
    }

    /// Discards a change that was not committed in time, so that the coordinator can serve the next
    /// request for the transactional ID. Otherwise the ID would be blocked for as long as the
    /// partition has too few replicas.
    pub(super) fn time_out_write(&mut self, write_id: u64, ctx: &mut CoordinatorContext<'_, '_>) {
        let Some(DelayedWrite { partition, causal_context, on_commit, .. }) =
            self.runtime.writes.remove(&write_id)
        else {
            return;
        };
        let TransactionChange { id, next, reply } = on_commit;
        if let Some(shard) = self.runtime.shards.get_mut(&partition.partition) {
            match shard.transactions.get_mut(&id) {
                Some(entry) if entry.current.is_some() => entry.has_pending_transition = false,
                _ => drop(shard.transactions.remove(&id)),
            }
        }
        // If the timed-out write would have marked a transaction as complete, try to complete the
        // transaction again.
        if reply.is_none() && next.is_some() {
            self.retry_completion(partition, &id, ctx);
        }
        reject(reply, causal_context, ErrorCode::CoordinatorNotAvailable, ctx);
    }

    /// Loads the next chunk of a partition's log, and starts serving its transactions once the
    /// whole log is replayed and committed.
    pub(super) fn load(&mut self, shard_id: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        match self.runtime.load(shard_id, ctx) {
            LoadStatus::InProgress => return,
            LoadStatus::Unreadable => return self.resign(shard_id, ctx),
            LoadStatus::Complete => {}
        }
        let Some(shard) = self.runtime.shards.get_mut(&shard_id.partition) else { return };
        // Kafka's record lacks the previous epoch. A producer that missed the response to its epoch bump
        // is therefore fenced when it retries after a failover.
        if !ctx.is_repaired(Repair::StorePreviousEpoch) {
            for current in
                shard.transactions.values_mut().filter_map(|entry| entry.current.as_mut())
            {
                current.previous_epoch = None;
            }
        }
        let transactions = u32::try_from(shard.transactions.len()).unwrap_or(u32::MAX);
        let is_prepared = |entry: &TransactionEntry| {
            entry.current.as_ref().is_some_and(|current| current.facts.state.is_prepared())
        };
        let prepared = shard
            .transactions
            .iter()
            .filter(|(_, entry)| is_prepared(entry))
            .map(|(id, _)| id.clone());
        let prepared: Vec<_> = prepared.collect();
        assert!(
            shard.transactions.values().all(|entry| !entry.has_pending_transition),
            "a transaction must not change while its partition is loading"
        );
        ctx.emit(TransactionFact::TransactionsLoaded {
            partition: shard_id,
            epoch: shard.epoch,
            transactions,
        });
        for (id, current) in
            shard.transactions.iter().filter_map(|(id, entry)| Some((id, entry.current.as_ref()?)))
        {
            ctx.emit(TransactionFact::TransactionLoaded {
                id: id.clone(),
                now: Arc::new(current.facts.clone()),
            });
        }
        // Complete the transactions that a previous coordinator prepared, even though some
        // partitions may already have their markers.
        for id in prepared {
            self.begin_markers(shard_id, &id, ctx);
        }
    }
}

fn reject(
    reply: Option<PendingReply>,
    causal_context: CausalContext,
    code: ErrorCode,
    ctx: &mut CoordinatorContext<'_, '_>,
) {
    if let Some(reply) = reply {
        ctx.resume(causal_context);
        ctx.reply(reply.reply_to, reply.request.refused(code));
    }
}
