//! Handles the transaction coordinator's timers. The coordinator periodically aborts transactions
//! that have exceeded their timeout and expires transactional IDs that are no longer used.
//!
//! Source: Kafka's `TransactionCoordinator.abortTimedOutTransactions` and
//! `TransactionStateManager.removeExpiredTransactionalIds`.

use super::TransactionCoordinator;
use super::state::Transaction;
use super::writes::{TransactionEntry, TransactionTimer};
use crate::coordinator::context::CoordinatorContext;
use tribunal_model::config::BrokerConfig;
use tribunal_model::context::IdleSkip;
use tribunal_model::event::{TransactionFact, TransactionState, TransactionalId};
use tribunal_model::ids::TopicPartition;

impl TransactionCoordinator {
    /// Handles all expired timers.
    pub fn handle_deadline(&mut self, ctx: &mut CoordinatorContext<'_, '_>) {
        while let Some((timer, causal_context)) = self.runtime.timers.pop_due(ctx.mono()) {
            ctx.resume(causal_context);
            match timer {
                TransactionTimer::Load(partition) => {
                    if let Some((topic, _)) = ctx.transactions_topic {
                        self.load(TopicPartition::new(topic, partition), ctx);
                    }
                }
                TransactionTimer::Commit(number) => self.time_out_write(number, ctx),
                TransactionTimer::Markers(id) => self.send_markers(&id, ctx),
                TransactionTimer::Timeout => self.abort_timed_out(ctx),
                TransactionTimer::Expiry => self.expire_transactional_ids(ctx),
            }
        }
    }

    /// Schedules the periodic timeout and expiry checks, unless they are already scheduled or this
    /// broker coordinates no partitions.
    pub(super) fn schedule_checks(&mut self, ctx: &CoordinatorContext<'_, '_>) {
        let checks = [
            (TransactionTimer::Timeout, ctx.config.transaction_abort_interval),
            (TransactionTimer::Expiry, ctx.config.transaction_expiry_interval),
        ];
        for (timer, interval) in checks {
            if self.runtime.timers.due(&timer).is_none() && !self.runtime.shards.is_empty() {
                self.runtime.timers.set(timer, ctx.mono().plus(interval), ctx.causal_context());
            }
        }
    }

    /// Returns the transactional IDs whose state matches the predicate `predicate`, along with
    /// their `__transaction_state` partitions. IDs with a pending write are left for the next
    /// check.
    fn matching(
        &self,
        ctx: &CoordinatorContext<'_, '_>,
        predicate: impl Fn(&Transaction) -> bool,
    ) -> Vec<(TopicPartition, TransactionalId, Transaction)> {
        let Some((topic, _)) = ctx.transactions_topic else { return Vec::new() };
        let mut found = Vec::new();
        for (index, shard) in self.runtime.active_shards() {
            for (id, entry) in &shard.transactions {
                let TransactionEntry { current: Some(now), has_pending_transition: false } = entry
                else {
                    continue;
                };
                if predicate(now) {
                    found.push((TopicPartition::new(topic, index), id.clone(), now.clone()));
                }
            }
        }
        found
    }

    fn abort_timed_out(&mut self, ctx: &mut CoordinatorContext<'_, '_>) {
        let now = ctx.wall();
        let is_overdue = |txn: &Transaction| {
            let started =
                txn.facts.started.filter(|_| txn.facts.state == TransactionState::Ongoing);
            started.is_some_and(|started| started.plus(txn.facts.timeout) < now)
        };
        for (shard, id, txn) in self.matching(ctx, is_overdue) {
            // If no producer ID is available or the abort cannot be written, the next check retries
            // the abort.
            let Ok(fenced) = txn.fence(ctx.variants.transactions, || ctx.producer_ids.take(), now)
            else {
                continue;
            };
            ctx.emit(TransactionFact::TransactionTimedOut {
                id: id.clone(),
                producer: txn.producer(),
            });
            let _ = self.write(shard, &id, Some(fenced), None, ctx);
        }
        self.schedule_checks(ctx);
    }

    fn expire_transactional_ids(&mut self, ctx: &mut CoordinatorContext<'_, '_>) {
        let (now, expiration) = (ctx.wall(), ctx.config.transactional_id_expiration);
        let is_unused = |txn: &Transaction| {
            let is_idle =
                txn.facts.state != TransactionState::Ongoing && !txn.facts.state.is_prepared();
            is_idle && txn.updated.plus(expiration) <= now
        };
        for (shard, id, _) in self.matching(ctx, is_unused) {
            let _ = self.write(shard, &id, None, None, ctx);
        }
        self.schedule_checks(ctx);
    }

    pub(crate) fn skip_idle(&mut self, config: &BrokerConfig, skip: &mut IdleSkip) {
        self.runtime.timers.update_all(|timer, at, _| match timer {
            TransactionTimer::Timeout => skip.periodic(at, config.transaction_abort_interval),
            TransactionTimer::Expiry => skip.periodic(at, config.transaction_expiry_interval),
            TransactionTimer::Load(_)
            | TransactionTimer::Commit(_)
            | TransactionTimer::Markers(_) => skip.require(false),
        });
    }
}
