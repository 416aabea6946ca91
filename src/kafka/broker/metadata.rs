//! Handles Metadata requests, which clients use to discover brokers and partition leaders.
//!
//! If a requested topic does not exist and both the client and the broker allow automatic creation,
//! the broker asks the controller to create the topic. The response still reports
//! UNKNOWN_TOPIC_OR_PARTITION.
//!
//! Invariant: the response reflects this broker's metadata image, which may be stale. Clients can
//! detect stale metadata from the leader epochs. As in Kafka, the broker reports no topics until it
//! has caught up with the metadata log for the first time.
//!
//! Source: Kafka's `KafkaApis.getTopicMetadata`, `KRaftMetadataCache`.

use std::sync::Arc;

use super::Broker;
use crate::controller::is_legal_topic_name;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerSet, PartitionIndex, TopicId};
use tribunal_model::protocol::{
    MetadataPartition, MetadataRequest, MetadataResponse, MetadataTopic,
};

impl Handler<MetadataRequest> for Broker {
    /// Builds the response from the metadata image. A request for all topics never creates a topic.
    fn handle(&mut self, request: MetadataRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let is_ready = self.lifecycle.is_caught_up();
        if request.may_create && !request.all && self.core.setup.config.auto_create_topics {
            let image = Arc::clone(&self.core.image);
            let is_missing =
                |name: &&str| image.topic_by_name(name).is_none() && is_legal_topic_name(name);
            self.create_topics_on_demand(
                request.topics.iter().map(String::as_str).filter(is_missing),
                cx,
            );
        }
        // If a response lists no brokers, the client ignores it and asks another broker
        // (`NetworkClient.DefaultMetadataUpdater`).
        let brokers = if is_ready { self.core.image.alive() } else { BrokerSet::EMPTY };
        let mut topics: Vec<_> =
            request.topics.iter().map(|name| self.describe_topic(name, is_ready)).collect();
        if request.all && is_ready {
            let unrequested =
                self.core.image.topics().filter(|topic| !request.topics.contains(&topic.name));
            topics.extend(unrequested.map(|topic| self.describe_topic(&topic.name, is_ready)));
        }
        cx.reply(reply_to, MetadataResponse { brokers, topics }.into());
    }
}

impl Broker {
    fn describe_topic(&self, name: &str, is_ready: bool) -> MetadataTopic {
        let Some(topic) = self.core.image.topic_by_name(name).filter(|_| is_ready) else {
            let is_legal = is_legal_topic_name(name);
            let error = if is_legal {
                ErrorCode::UnknownTopicOrPartition
            } else {
                ErrorCode::InvalidTopicException
            };
            return MetadataTopic {
                name: name.to_owned(),
                error: Some(error),
                id: TopicId::default(),
                partitions: Vec::new(),
            };
        };
        let partitions = self.core.image.partitions_of(topic.id);
        let partitions = partitions
            .map(|(index, partition_state)| {
                describe_partition(index, partition_state, self.core.image.alive())
            })
            .collect();
        MetadataTopic { name: name.to_owned(), error: None, id: topic.id, partitions }
    }
}

fn describe_partition(
    partition: PartitionIndex,
    partition_state: &PartitionFacts,
    alive: BrokerSet,
) -> MetadataPartition {
    // Omit a fenced leader, because clients cannot reach it. Return the epoch anyway, so that
    // clients can detect stale metadata.
    let leader = partition_state.leader.filter(|leader| alive.contains(*leader));
    MetadataPartition {
        partition,
        error: leader.is_none().then_some(ErrorCode::LeaderNotAvailable),
        leader,
        leader_epoch: partition_state.epoch,
        replicas: partition_state.replicas.clone(),
        isr: partition_state.isr,
        elr: partition_state.elr,
        last_known_elr: partition_state.last_known_elr,
    }
}
