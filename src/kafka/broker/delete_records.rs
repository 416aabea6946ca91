//! Handles DeleteRecords requests.
//!
//! The leader advances the partition's log start offset, and the followers learn the new offset from their next fetch response. The
//! leader responds once every live replica has advanced its log start offset too.
//!
//! Invariant: a successful response contains the low watermark, which is at or beyond the requested offset.
//!
//! Source: KIP-107; Kafka's `ReplicaManager.deleteRecords`, `DelayedDeleteRecords`.

use super::Broker;
use super::refusal::{absence, emit_refusal};
use crate::controller::image::MetadataImage;
use crate::handler::Handler;
use crate::replica::{Membership, OpenDelete, ParkedDelete, Partitions};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, is_internal};
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::{DeleteRecordsRequest, DeleteRecordsResponse, NamedPartition};

impl Handler<DeleteRecordsRequest> for Broker {
    /// Deletes the records on the leader and then waits for the followers.
    fn handle(&mut self, request: DeleteRecordsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let mut parked = ParkedDelete { reply_to, answer: Vec::new(), open: Vec::new(), waited: Vec::new() };
        for (index, (named, to)) in request.partitions.iter().enumerate() {
            let deleted = resolve(&self.core.image, named);
            let deleted = deleted.and_then(|partition| Ok((partition, self.delete_below(partition, *to, cx)?)));
            let entry = deleted.map(|(partition, until)| {
                parked.open.push(OpenDelete { place: index, partition, until });
                parked.waited.push(partition);
                until
            });
            parked.answer.push((named.clone(), entry));
        }
        // The followers may have deleted these records already.
        if try_complete(&mut parked, &self.core.partitions, &self.core.members, &self.core.image, cx) {
            cx.reply(parked.reply_to, DeleteRecordsResponse { partitions: parked.answer }.into());
        } else {
            self.purgatory.park_delete(parked, request.timeout, &mut self.core.partitions, cx);
        }
    }
}

impl Broker {
    fn delete_below(&mut self, partition: TopicPartition, to: Option<Offset>, cx: &mut Context<'_>) -> Result<Offset, ErrorCode> {
        let absence = self.absence(partition);
        let replica = self.core.partitions.get_mut(partition).ok_or(absence);
        let deleted = replica.and_then(|replica| replica.delete_records(to, cx));
        if let Err(code) = deleted {
            emit_refusal(ApiKey::DeleteRecords, partition, code, cx);
        }
        deleted
    }
}

/// Marks a partition as complete if its deletion has finished or this broker is no longer its leader.
/// Returns `true` if no partition is still pending.
pub(super) fn try_complete(
    parked: &mut ParkedDelete,
    partitions: &Partitions,
    members: &Membership,
    image: &MetadataImage,
    cx: &mut Context<'_>,
) -> bool {
    let ParkedDelete { answer, open, .. } = parked;
    open.retain(|item| {
        let replica = partitions.get(item.partition).ok_or_else(|| absence(image, item.partition));
        let outcome = replica.and_then(|replica| replica.low_watermark(members));
        // A follower deletes the records when it learns the leader's log start offset from its next fetch response (KIP-107).
        if outcome.is_ok_and(|lowest| lowest < item.until) {
            return true;
        }
        if let Err(code) = outcome {
            emit_refusal(ApiKey::DeleteRecords, item.partition, code, cx);
        }
        let (_, entry) = answer.get_mut(item.place).expect("a pending partition has an entry in the response");
        *entry = outcome;
        false
    });
    open.is_empty()
}

/// Looks up a partition by topic name. Returns INVALID_TOPIC_EXCEPTION for an internal topic, and UNKNOWN_TOPIC_OR_PARTITION for an
/// unknown topic.
fn resolve(image: &MetadataImage, named: &NamedPartition) -> Result<TopicPartition, ErrorCode> {
    // Brokers rebuild their state from the records in internal topics, so clients must not delete any of those records
    // (`ReplicaManager.deleteRecordsOnLocalLog`).
    if is_internal(&named.topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let topic = image.topic_by_name(&named.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(TopicPartition::new(topic.id, named.partition))
}
