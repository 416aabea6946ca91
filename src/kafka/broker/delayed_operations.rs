//! Completes delayed requests when their condition is met or their timeout expires.
//!
//! Each kind of change to a partition causes the broker to recheck certain requests:
//!
//! * An append can complete follower fetches.
//! * An increase in the high watermark can complete Produce requests and consumer fetches, but
//!   *not* follower fetches (KAFKA-9952).
//! * An increase in a follower's log start offset can complete DeleteRecords requests.
//! * A new role, a new leader epoch or the removal of the replica can complete requests of every
//!   kind.
//!
//! Invariant: a request whose condition is not met keeps waiting until it times out.
//!
//! Source: Kafka's `DelayedOperationPurgatory`, `Partition.tryCompleteDelayedRequests`,
//! `ReplicaManager.completeDelayedOperationsWhenNotPartitionLeader`.

use super::Broker;
use super::delete_records;
use super::partition_errors::emit_rejection;
use super::produce::{error_response, try_complete};
use crate::replica::purgatory::Expired;
use crate::replica::{DelayedDelete, DelayedId, DelayedProduce, RoleChange, Watchers};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ApiKey;
use tribunal_model::ids::{Step, TopicPartition};
use tribunal_model::protocol::DeleteRecordsResponse;

impl Broker {
    /// Completes follower fetches after records have been appended to a partition. The `cause`
    /// argument identifies the event that reported the append.
    pub(super) fn complete_after_append(
        &mut self,
        partition: TopicPartition,
        cause: Step,
        cx: &mut Context<'_>,
    ) {
        let waiting = self.purgatory.follower_fetches().to_vec();
        self.complete_fetches(&waiting, partition, cause, cx);
    }

    /// Completes delayed requests after the high watermark of a partition has advanced. The `cause`
    /// argument identifies the event that reported the new high watermark.
    pub(super) fn complete_after_commit(
        &mut self,
        partition: TopicPartition,
        cause: Step,
        cx: &mut Context<'_>,
    ) {
        let Some(replica) = self.core.partitions.get(partition) else { return };
        let (produces, consumers) =
            (replica.waiting.produces.clone(), replica.waiting.consumers.clone());
        self.complete_produces(&produces, cause, cx);
        self.complete_fetches(&consumers, partition, cause, cx);
        self.complete_group_writes(partition, cx);
        self.complete_transaction_writes(partition, cx);
        self.complete_share_operations(partition, cx);
    }

    /// Completes DeleteRecords requests after a follower has reported a higher log start offset.
    pub(super) fn complete_after_delete(
        &mut self,
        partition: TopicPartition,
        cause: Step,
        cx: &mut Context<'_>,
    ) {
        let waiting = self
            .core
            .partitions
            .get(partition)
            .map(|replica| replica.waiting.deletes.clone())
            .unwrap_or_default();
        self.complete_deletes(&waiting, cause, cx);
    }

    /// Completes all requests that were waiting for a replica that has been removed.
    pub(super) fn complete_after_removal(
        &mut self,
        partition: TopicPartition,
        waiting: &Watchers,
        cause: Step,
        cx: &mut Context<'_>,
    ) {
        self.complete_produces(&waiting.produces, cause, cx);
        self.complete_deletes(&waiting.deletes, cause, cx);
        self.complete_fetches(
            &[self.purgatory.follower_fetches(), &waiting.consumers].concat(),
            partition,
            cause,
            cx,
        );
        self.update_group_role(partition, cx);
        self.update_transaction_role(partition, cx);
        self.update_share_role(partition, cx);
    }

    /// Completes delayed requests after a replica's role or leader epoch has changed.
    pub(super) fn complete_after_role_change(
        &mut self,
        partition: TopicPartition,
        change: RoleChange,
        cx: &mut Context<'_>,
    ) {
        if let Some(role_changed) = change.announced {
            let Some(replica) = self.core.partitions.get(partition) else { return };
            let fetches = [self.purgatory.follower_fetches(), &replica.waiting.consumers].concat();
            // If this broker remains the leader in the new epoch, Produce and DeleteRecords
            // requests keep waiting, because their changes are still in the log.
            let orphaned = change
                .stopped_leading
                .then(|| (replica.waiting.produces.clone(), replica.waiting.deletes.clone()));
            if let Some((produces, deletes)) = orphaned {
                self.complete_produces(&produces, role_changed, cx);
                for id in produces {
                    let Some(delayed) = self.purgatory.produce_mut(id) else { continue };
                    assert!(
                        delayed.open.iter().all(|pending| pending.partition != partition),
                        "a Produce request must not wait for a former leader"
                    );
                }
                self.complete_deletes(&deletes, role_changed, cx);
            }
            self.complete_fetches(&fetches, partition, role_changed, cx);
        }
        // A new leader that is the only ISR member commits all of its records immediately, so also
        // complete the requests that were waiting for the high watermark.
        if let Some(hw_advanced) = change.high_watermark {
            self.complete_after_commit(partition, hw_advanced, cx);
        }
        self.update_group_role(partition, cx);
        self.update_transaction_role(partition, cx);
        self.update_share_role(partition, cx);
    }

    /// Completes the requests that have timed out. Fetches return the available records, and other
    /// requests fail with REQUEST_TIMED_OUT.
    pub(super) fn complete_expired(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        while let Some((expired, causal_context)) =
            self.purgatory.pop_expired(now, &mut self.core.partitions)
        {
            cx.resume(causal_context);
            match expired {
                // A fetch never fails with a timeout error. Even an empty response shows the client
                // that the leader is alive.
                Expired::Fetch(fetch) => {
                    let response = self.read_delayed_fetch(fetch.request, cx);
                    cx.reply(fetch.reply_to, response.into());
                }
                Expired::Produce(produce) => self.time_out_produce(produce, cx),
                Expired::Delete(delete) => time_out_delete(delete, cx),
            }
        }
    }

    fn complete_fetches(
        &mut self,
        waiting: &[DelayedId],
        partition: TopicPartition,
        cause: Step,
        cx: &mut Context<'_>,
    ) {
        for id in waiting {
            let Some(delayed) = self.purgatory.fetch(*id).cloned() else { continue };
            if !self.can_complete_fetch(&delayed.request, partition, cx) {
                continue;
            }
            drop(delayed);
            let fetch = self
                .purgatory
                .take_fetch(*id, &mut self.core.partitions)
                .expect("the request was just found in the purgatory");
            let response = self.read_delayed_fetch(fetch.request, cx);
            cx.reply_released(fetch.reply_to, response.into(), cause);
        }
    }

    fn complete_produces(&mut self, waiting: &[DelayedId], cause: Step, cx: &mut Context<'_>) {
        for id in waiting {
            let Some(delayed) = self.purgatory.produce_mut(*id) else { continue };
            if !try_complete(delayed, &self.core.partitions, &self.core.image, cx) {
                continue;
            }
            let produce = self
                .purgatory
                .take_produce(*id, &mut self.core.partitions)
                .expect("the request was just found in the purgatory");
            assert!(produce.open.is_empty(), "a response must wait for all of its partitions");
            cx.reply_released(produce.reply_to, produce.into_response(), cause);
        }
    }

    fn complete_deletes(&mut self, waiting: &[DelayedId], cause: Step, cx: &mut Context<'_>) {
        for id in waiting {
            let Some(delayed) = self.purgatory.delete_mut(*id) else { continue };
            if !delete_records::try_complete(
                delayed,
                &self.core.partitions,
                &self.core.members,
                &self.core.image,
                cx,
            ) {
                continue;
            }
            let delete = self
                .purgatory
                .take_delete(*id, &mut self.core.partitions)
                .expect("the request was just found in the purgatory");
            cx.reply_released(
                delete.reply_to,
                DeleteRecordsResponse { partitions: delete.answer }.into(),
                cause,
            );
        }
    }

    fn time_out_produce(&mut self, mut produce: DelayedProduce, cx: &mut Context<'_>) {
        // The records stay in the log and may still be committed later.
        for pending in std::mem::take(&mut produce.open) {
            let code = ErrorCode::RequestTimedOut;
            emit_rejection(ApiKey::Produce, pending.partition, code, cx);
            let entry = produce
                .answer
                .get_mut(pending.place)
                .expect("a pending partition has an entry in the response");
            *entry =
                error_response(pending.partition, code, &self.core.partitions, &self.core.image);
        }
        cx.reply(produce.reply_to, produce.into_response());
    }
}

fn time_out_delete(mut delete: DelayedDelete, cx: &mut Context<'_>) {
    for pending in std::mem::take(&mut delete.open) {
        let code = ErrorCode::RequestTimedOut;
        emit_rejection(ApiKey::DeleteRecords, pending.partition, code, cx);
        let (_, entry) = delete
            .answer
            .get_mut(pending.place)
            .expect("a pending partition has an entry in the response");
        *entry = Err(code);
    }
    cx.reply(delete.reply_to, DeleteRecordsResponse { partitions: delete.answer }.into());
}
