//! Completes delayed requests when their condition is met or their timeout expires.
//!
//! Each kind of change to a partition causes the broker to recheck certain requests:
//!
//! * An append can complete follower fetches.
//! * An increase in the high watermark can complete Produce requests and consumer fetches, but *not* follower fetches (KAFKA-9952).
//! * An increase in a follower's log start offset can complete DeleteRecords requests.
//! * A new role, a new leader epoch or the removal of the replica can complete requests of every kind.
//!
//! Invariant: a request whose condition is not met keeps waiting until it times out.
//!
//! Source: Kafka's `DelayedOperationPurgatory`, `Partition.tryCompleteDelayedRequests`,
//! `ReplicaManager.completeDelayedOperationsWhenNotPartitionLeader`.

use super::Broker;
use super::delete_records;
use super::produce::{not_produced, try_complete};
use super::refusal::emit_refusal;
use crate::replica::purgatory::Expired;
use crate::replica::{ParkedDelete, ParkedId, ParkedProduce, RoleChange, Waiting};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ApiKey;
use tribunal_model::ids::{Step, TopicPartition};
use tribunal_model::protocol::DeleteRecordsResponse;

impl Broker {
    /// Completes follower fetches after records have been appended to a partition. The `grown` argument identifies the event that
    /// reported the append.
    pub(super) fn release_appended(&mut self, partition: TopicPartition, grown: Step, cx: &mut Context<'_>) {
        let waiting = self.purgatory.follower_fetches().to_vec();
        self.release_fetches(&waiting, partition, grown, cx);
    }

    /// Completes delayed requests after the high watermark of a partition has advanced. The `moved` argument identifies the event
    /// that reported the new high watermark.
    pub(super) fn release_committed(&mut self, partition: TopicPartition, moved: Step, cx: &mut Context<'_>) {
        let Some(replica) = self.core.partitions.get(partition) else { return };
        let (produces, consumers) = (replica.waiting.produces.clone(), replica.waiting.consumers.clone());
        self.release_produces(&produces, moved, cx);
        self.release_fetches(&consumers, partition, moved, cx);
        self.complete_group_writes(partition, cx);
        self.complete_transaction_writes(partition, cx);
        self.follow_share_commit(partition, cx);
    }

    /// Completes DeleteRecords requests after a follower has reported a higher log start offset.
    pub(super) fn release_deleted(&mut self, partition: TopicPartition, reported: Step, cx: &mut Context<'_>) {
        let waiting = self.core.partitions.get(partition).map(|replica| replica.waiting.deletes.clone()).unwrap_or_default();
        self.release_deletes(&waiting, reported, cx);
    }

    /// Completes all requests that were waiting for a replica that has been removed.
    pub(super) fn release_removed(&mut self, partition: TopicPartition, waiting: &Waiting, removed: Step, cx: &mut Context<'_>) {
        self.release_produces(&waiting.produces, removed, cx);
        self.release_deletes(&waiting.deletes, removed, cx);
        self.release_fetches(&[self.purgatory.follower_fetches(), &waiting.consumers].concat(), partition, removed, cx);
        self.follow_group_role(partition, cx);
        self.follow_transaction_role(partition, cx);
        self.follow_share_role(partition, cx);
    }

    /// Completes delayed requests after a replica's role or leader epoch has changed.
    pub(super) fn release_changed(&mut self, partition: TopicPartition, change: RoleChange, cx: &mut Context<'_>) {
        if let Some(announced) = change.announced {
            let Some(replica) = self.core.partitions.get(partition) else { return };
            let fetches = [self.purgatory.follower_fetches(), &replica.waiting.consumers].concat();
            // If this broker remains the leader in the new epoch, Produce and DeleteRecords requests keep waiting, because their
            // changes are still in the log.
            let lost = change.stopped_leading.then(|| (replica.waiting.produces.clone(), replica.waiting.deletes.clone()));
            if let Some((produces, deletes)) = lost {
                self.release_produces(&produces, announced, cx);
                self.release_deletes(&deletes, announced, cx);
            }
            self.release_fetches(&fetches, partition, announced, cx);
        }
        // A new leader that is the only ISR member commits all of its records immediately, so also complete the requests that were
        // waiting for the high watermark.
        if let Some(moved) = change.high_watermark {
            self.release_committed(partition, moved, cx);
        }
        self.follow_group_role(partition, cx);
        self.follow_transaction_role(partition, cx);
        self.follow_share_role(partition, cx);
    }

    /// Completes the requests that have timed out. Fetches return the available records, and other requests fail with
    /// REQUEST_TIMED_OUT.
    pub(super) fn release_expired(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        while let Some((expired, trail)) = self.purgatory.pop_expired(now, &mut self.core.partitions) {
            cx.resume(trail);
            match expired {
                // A fetch never fails with a timeout error. Even an empty response shows the client that the leader is alive.
                Expired::Fetch(fetch) => {
                    let reading = self.read_again(&fetch.request, cx);
                    cx.reply(fetch.reply_to, reading.answer.into());
                }
                Expired::Produce(produce) => self.time_out_produce(produce, cx),
                Expired::Delete(delete) => time_out_delete(delete, cx),
            }
        }
    }

    fn release_fetches(&mut self, waiting: &[ParkedId], partition: TopicPartition, by: Step, cx: &mut Context<'_>) {
        for id in waiting {
            let Some(parked) = self.purgatory.fetch(*id).cloned() else { continue };
            if !self.is_worth_answering(&parked.request, partition, cx) {
                continue;
            }
            drop(parked);
            let fetch =
                self.purgatory.take_fetch(*id, &mut self.core.partitions).expect("the request was just found in the purgatory");
            let reading = self.read_again(&fetch.request, cx);
            cx.reply_released(fetch.reply_to, reading.answer.into(), by);
        }
    }

    fn release_produces(&mut self, waiting: &[ParkedId], by: Step, cx: &mut Context<'_>) {
        for id in waiting {
            let Some(parked) = self.purgatory.produce_mut(*id) else { continue };
            if !try_complete(parked, &self.core.partitions, &self.core.image, cx) {
                continue;
            }
            let produce =
                self.purgatory.take_produce(*id, &mut self.core.partitions).expect("the request was just found in the purgatory");
            cx.reply_released(produce.reply_to, produce.into_response(), by);
        }
    }

    fn release_deletes(&mut self, waiting: &[ParkedId], by: Step, cx: &mut Context<'_>) {
        for id in waiting {
            let Some(parked) = self.purgatory.delete_mut(*id) else { continue };
            if !delete_records::try_complete(parked, &self.core.partitions, &self.core.members, &self.core.image, cx) {
                continue;
            }
            let delete =
                self.purgatory.take_delete(*id, &mut self.core.partitions).expect("the request was just found in the purgatory");
            cx.reply_released(delete.reply_to, DeleteRecordsResponse { partitions: delete.answer }.into(), by);
        }
    }

    fn time_out_produce(&mut self, mut produce: ParkedProduce, cx: &mut Context<'_>) {
        // The records stay in the log and may still be committed later.
        for open in std::mem::take(&mut produce.open) {
            let code = ErrorCode::RequestTimedOut;
            emit_refusal(ApiKey::Produce, open.partition, code, cx);
            let entry = produce.answer.get_mut(open.place).expect("a pending partition has an entry in the response");
            *entry = not_produced(open.partition, code, &self.core.partitions, &self.core.image);
        }
        cx.reply(produce.reply_to, produce.into_response());
    }
}

fn time_out_delete(mut delete: ParkedDelete, cx: &mut Context<'_>) {
    for open in std::mem::take(&mut delete.open) {
        let code = ErrorCode::RequestTimedOut;
        emit_refusal(ApiKey::DeleteRecords, open.partition, code, cx);
        let (_, entry) = delete.answer.get_mut(open.place).expect("a pending partition has an entry in the response");
        *entry = Err(code);
    }
    cx.reply(delete.reply_to, DeleteRecordsResponse { partitions: delete.answer }.into());
}
