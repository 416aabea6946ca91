//! Handles DeleteRecords requests.
//!
//! The leader advances the partition's log start offset, and the followers learn the new offset
//! from their next fetch response. The leader responds once every live replica has advanced its log
//! start offset too.
//!
//! Invariant: a successful response contains the low watermark, which is at or beyond the requested
//! offset.
//!
//! Source: KIP-107; Kafka's `ReplicaManager.deleteRecords`, `DelayedDeleteRecords`.

use super::Broker;
use super::partition_errors::{emit_rejection, missing_replica_error};
use crate::controller::image::MetadataImage;
use crate::handler::Handler;
use crate::replica::{DelayedDelete, Membership, Partitions, PendingDelete};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, is_internal};
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::{DeleteRecordsRequest, DeleteRecordsResponse, NamedPartition};

impl Handler<DeleteRecordsRequest> for Broker {
    /// Deletes the records on the leader and then waits for the followers.
    fn handle(&mut self, request: DeleteRecordsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let mut delayed =
            DelayedDelete { reply_to, answer: Vec::new(), open: Vec::new(), waited: Vec::new() };
        for (index, (named_partition, target_offset)) in request.partitions.iter().enumerate() {
            let deleted = resolve(&self.core.image, named_partition);
            let deleted = deleted.and_then(|partition| {
                Ok((partition, self.delete_below(partition, *target_offset, cx)?))
            });
            let entry = deleted.map(|(partition, required_offset)| {
                delayed.open.push(PendingDelete {
                    place: index,
                    partition,
                    until: required_offset,
                });
                delayed.waited.push(partition);
                required_offset
            });
            delayed.answer.push((named_partition.clone(), entry));
        }
        // The followers may have deleted these records already.
        if try_complete(
            &mut delayed,
            &self.core.partitions,
            &self.core.members,
            &self.core.image,
            cx,
        ) {
            cx.reply(delayed.reply_to, DeleteRecordsResponse { partitions: delayed.answer }.into());
        } else {
            self.purgatory.delay_delete(delayed, request.timeout, &mut self.core.partitions, cx);
        }
    }
}

impl Broker {
    fn delete_below(
        &mut self,
        partition: TopicPartition,
        target_offset: Option<Offset>,
        cx: &mut Context<'_>,
    ) -> Result<Offset, ErrorCode> {
        let missing_replica_error = self.missing_replica_error(partition);
        let replica = self.core.partitions.get_mut(partition).ok_or(missing_replica_error);
        let deleted = replica.and_then(|replica| replica.delete_records(target_offset, cx));
        if let Err(code) = deleted {
            emit_rejection(ApiKey::DeleteRecords, partition, code, cx);
        }
        deleted
    }
}

/// Marks a partition as complete if its deletion has finished or this broker is no longer its
/// leader. Returns `true` if no partition is still pending.
pub(super) fn try_complete(
    delayed: &mut DelayedDelete,
    partitions: &Partitions,
    members: &Membership,
    image: &MetadataImage,
    cx: &mut Context<'_>,
) -> bool {
    let DelayedDelete { answer: response, open, .. } = delayed;
    open.retain(|item| {
        let replica = partitions
            .get(item.partition)
            .ok_or_else(|| missing_replica_error(image, item.partition));
        let outcome = replica.and_then(|replica| replica.low_watermark(members));
        // A follower deletes the records when it learns the leader's log start offset from its next
        // fetch response (KIP-107; `Partition.lowWatermarkIfLeader`).
        let is_unknown = replica.is_ok_and(|replica| replica.has_unknown_log_start(members));
        if is_unknown || outcome.is_ok_and(|low_watermark| low_watermark < item.until) {
            return true;
        }
        if let Err(code) = outcome {
            emit_rejection(ApiKey::DeleteRecords, item.partition, code, cx);
        }
        let (_, entry) =
            response.get_mut(item.place).expect("a pending partition has an entry in the response");
        *entry = outcome;
        false
    });
    open.is_empty()
}

/// Looks up a partition by topic name. Returns INVALID_TOPIC_EXCEPTION for an internal topic, and
/// UNKNOWN_TOPIC_OR_PARTITION for an unknown topic.
fn resolve(
    image: &MetadataImage,
    named_partition: &NamedPartition,
) -> Result<TopicPartition, ErrorCode> {
    // Brokers rebuild their state from the records in internal topics, so clients must not delete
    // any of those records (`ReplicaManager.deleteRecordsOnLocalLog`).
    if is_internal(&named_partition.topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let topic =
        image.topic_by_name(&named_partition.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(TopicPartition::new(topic.id, named_partition.partition))
}
