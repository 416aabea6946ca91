//! Shared handling for admin requests that contain multiple items.
//!
//! The controller evaluates each item independently and returns all results in one response after
//! the accepted changes are committed. See Kafka's `ControllerApis`.
//!
//! Invariant: a rejected item changes nothing and is reported as [`ControllerFact::AdminRefused`].

use tribunal_model::sorted::SortedSet;

use super::activation::DeferredReply;
use super::context::DecisionContext;
use super::records::MetadataRecord;
use super::server::Controller;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ControllerFact, PartitionFacts};
use tribunal_model::ids::{BrokerId, BrokerSet, TopicPartition};
use tribunal_model::protocol::{ItemResults, NamedPartition, Rejectable, Response};

/// The decision for one item of a request.
#[derive(Debug)]
pub(super) struct ItemDecision {
    /// The human-readable name of the request item, such as a topic or partition name.
    pub(super) name: String,
    /// The records to write, or the error code if the item was rejected.
    pub(super) result: Result<Vec<MetadataRecord>, ErrorCode>,
}

impl Controller {
    /// Writes the metadata records for all accepted items of an admin request, and responds once
    /// those records are committed.
    pub(super) fn write_items(
        &mut self,
        items: Vec<ItemDecision>,
        request: &impl Rejectable,
        reply_to: ReplyTo,
        respond: impl FnOnce(ItemResults) -> Response,
        cx: &mut Context<'_>,
    ) {
        let mut records = Vec::new();
        let mut results = ItemResults { error: None, items: Vec::with_capacity(items.len()) };
        for ItemDecision { name, result } in items {
            // Each item has its own error code in the response, so a rejected item does not block
            // the other items.
            let error = result.map(|item_records| records.extend(item_records)).err();
            if let Some(code) = error {
                cx.emit(ControllerFact::AdminRefused { code });
            }
            results.items.push((name, error));
        }
        self.write(records, Some(DeferredReply::new(request, reply_to, respond(results))), cx);
    }
}

impl<'a> DecisionContext<'a> {
    /// Looks up a partition by topic name and index. Returns UNKNOWN_TOPIC_OR_PARTITION if the
    /// partition does not exist.
    pub(super) fn named_partition(
        &self,
        name: &NamedPartition,
    ) -> Result<(TopicPartition, &'a PartitionFacts), ErrorCode> {
        let topic =
            self.image.topic_by_name(&name.topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let partition = TopicPartition::new(topic.id, name.partition);
        let partition_state =
            self.image.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Ok((partition, partition_state))
    }

    /// Resolves a partition's topic ID to the topic name.
    pub(super) fn name_of(&self, partition: TopicPartition) -> Option<NamedPartition> {
        let topic = self.image.topic(partition.topic)?.name.clone();
        Some(NamedPartition { topic, partition: partition.partition })
    }

    /// Validates a replica list supplied by an operator. Returns INVALID_REPLICA_ASSIGNMENT if the
    /// list is empty, contains a duplicate or includes an unregistered broker.
    pub(super) fn validate_replicas(&self, replicas: &[BrokerId]) -> Result<BrokerSet, ErrorCode> {
        let distinct: SortedSet<&BrokerId> = replicas.iter().collect();
        let are_registered = replicas.iter().all(|broker| self.image.broker(*broker).is_some());
        let is_valid = !replicas.is_empty() && distinct.len() == replicas.len() && are_registered;
        if is_valid {
            Ok(replicas.iter().copied().collect())
        } else {
            Err(ErrorCode::InvalidReplicaAssignment)
        }
    }
}
