//! The Metadata, DescribeCluster and DescribeTopicPartitions APIs, which report broker addresses, topics, partitions and leaders.

use tribunal::error::ErrorCode;
use tribunal::event::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use tribunal::ids::{BrokerId, BrokerSet};
use tribunal::protocol::{MetadataPartition, MetadataRequest as Query, MetadataResponse as Reply, MetadataTopic};
use tribunal::security::{CLUSTER_NAME, Operation, ResourceKind};
use tribunal_wire::messages::describe_cluster::{DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse};
use tribunal_wire::messages::describe_topic_partitions::{
    AnsweredCursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use tribunal_wire::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
    MetadataResponseTopic,
};
use tribunal_wire::{Uuid, Version};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, code, number_of, topic_of, uuid_of};

/// The first version that can request topics by ID. Some earlier versions have the topic ID field, but Kafka rejects requests that
/// set it.
const TOPIC_IDS: i16 = 12;

pub(super) fn metadata(request: MetadataRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let by_id = |topic: &MetadataRequestTopic| topic.name.is_none() || topic.topic_id != Uuid::default();
    if at.number < TOPIC_IDS && request.topics.iter().flatten().any(by_id) {
        return refused_metadata(request, at);
    }
    let (mut topics, mut unknown) = (Vec::new(), Vec::new());
    // In version 0 the topic list is not nullable, and an empty list means all topics.
    let all = request.topics.as_ref().is_none_or(|topics| topics.is_empty() && at.number == 0);
    for topic in request.topics.into_iter().flatten() {
        // A topic that is requested by ID has a null or empty name.
        if topic.topic_id == Uuid::default() {
            topics.extend(topic.name);
            continue;
        }
        match topic_of(topic.topic_id).and_then(|id| call.cluster.image.topic(id)) {
            // A topic ID is not confidential, but the topic's name is.
            Some(known) => match call.cluster.need(Operation::Describe, ResourceKind::Topic, &known.name) {
                Ok(()) => topics.push(known.name.clone()),
                Err(error) => unknown.push((topic.topic_id, error)),
            },
            None => unknown.push((topic.topic_id, ErrorCode::UnknownTopicId)),
        }
    }
    let query = Query { topics, all, may_create: request.allow_auto_topic_creation };

    CallPlan::ask(query, move |reply: Reply, cluster| {
        let mut body = metadata_body(reply, &unknown, cluster);
        body.cluster_authorized_operations =
            cluster.operations(request.include_cluster_authorized_operations, ResourceKind::Cluster, CLUSTER_NAME);
        for topic in body.topics.iter_mut().filter(|topic| topic.error_code != ErrorCode::TopicAuthorizationFailed.number()) {
            let name = topic.name.as_deref().unwrap_or_default();
            topic.topic_authorized_operations =
                cluster.operations(request.include_topic_authorized_operations, ResourceKind::Topic, name);
        }
        CallPlan::answer(&body, at)
    })
}

/// Builds a response that repeats the request-level error for every topic.
fn refused_metadata(request: MetadataRequest, at: Version) -> CallPlan {
    let topics = request.topics.into_iter().flatten().map(|topic| MetadataResponseTopic {
        error_code: ErrorCode::InvalidRequest.number(),
        name: Some(topic.name.unwrap_or_default()),
        topic_id: topic.topic_id,
        ..Default::default()
    });
    CallPlan::answer(&MetadataResponse { topics: topics.collect(), ..Default::default() }, at)
}

fn metadata_body(reply: Reply, unknown: &[(Uuid, ErrorCode)], cluster: &BrokerCluster<'_>) -> MetadataResponse {
    let alive = reply.brokers;
    let brokers = alive.iter().map(|broker| {
        let (host, port) = cluster.address(broker);
        MetadataResponseBroker { node_id: broker.on_wire(), host, port, rack: cluster.rack(broker), ..Default::default() }
    });
    let missing = unknown.iter().map(|(id, error)| MetadataResponseTopic {
        error_code: error.number(),
        name: None,
        topic_id: *id,
        ..Default::default()
    });
    let topics = reply.topics.into_iter().map(|topic| topic_of_answer(topic, alive));
    MetadataResponse {
        brokers: brokers.collect(),
        cluster_id: Some(cluster.host.cluster_id.clone()),
        controller_id: controller_id(alive),
        topics: topics.chain(missing).collect(),
        ..Default::default()
    }
}

fn topic_of_answer(topic: MetadataTopic, alive: BrokerSet) -> MetadataResponseTopic {
    let partition = |partition: &MetadataPartition| MetadataResponsePartition {
        error_code: number_of(partition.error),
        partition_index: partition.partition.on_wire(),
        leader_id: partition.leader.map_or(-1, BrokerId::on_wire),
        leader_epoch: partition.leader_epoch.on_wire(),
        replica_nodes: numbers(partition.replicas.iter().copied()),
        isr_nodes: numbers(partition.isr.iter()),
        offline_replicas: numbers(offline(partition, alive)),
        ..Default::default()
    };
    MetadataResponseTopic {
        error_code: number_of(topic.error),
        topic_id: if topic.error.is_none() { uuid_of(topic.id) } else { Uuid::default() },
        is_internal: is_internal(&topic.name),
        partitions: topic.partitions.iter().map(partition).collect(),
        name: Some(topic.name),
        ..Default::default()
    }
}

/// The endpoint types that DescribeCluster can request (KIP-919). Only a controller can describe the controller endpoints.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(super) fn describe_cluster(request: DescribeClusterRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    if request.endpoint_type != BROKERS {
        let is_known = request.endpoint_type == CONTROLLERS;
        let error_code = if is_known { code::MISMATCHED_ENDPOINT_TYPE } else { code::UNSUPPORTED_ENDPOINT_TYPE };
        let error = DescribeClusterResponse { error_code, ..Default::default() };
        return CallPlan::answer(&error, at);
    }
    let query = Query { topics: Vec::new(), all: false, may_create: false };
    CallPlan::ask(query, move |reply: Reply, cluster| {
        let known = cluster.image.brokers().map(|(id, broker)| (id, broker.fenced));
        let brokers = known.filter(|(_, is_fenced)| !is_fenced || request.include_fenced_brokers).map(|(id, is_fenced)| {
            let (host, port) = cluster.address(id);
            DescribeClusterBroker { broker_id: id.on_wire(), host, port, rack: cluster.rack(id), is_fenced, ..Default::default() }
        });
        let body = DescribeClusterResponse {
            cluster_id: cluster.host.cluster_id.clone(),
            controller_id: controller_id(reply.brokers),
            brokers: brokers.collect(),
            cluster_authorized_operations: cluster.operations(
                request.include_cluster_authorized_operations,
                ResourceKind::Cluster,
                CLUSTER_NAME,
            ),
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}

pub(super) fn describe_topic_partitions(request: DescribeTopicPartitionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let mut names: Vec<String> = request.topics.into_iter().map(|topic| topic.name).collect();
    let all = names.is_empty();
    names.sort();
    names.dedup();
    let first = request.cursor.map(|cursor| (cursor.topic_name, cursor.partition_index)).unwrap_or_default();
    let limit = usize::try_from(request.response_partition_limit.clamp(1, 2_000)).unwrap_or(1);
    let query = Query { topics: names, all, may_create: false };
    CallPlan::ask(query, move |mut reply: Reply, cluster| {
        let alive = reply.brokers;
        reply.topics.sort_by(|one, other| one.name.cmp(&other.name));
        let (mut topics, mut count, mut next) = (Vec::new(), 0, None);
        for topic in reply.topics.iter().filter(|topic| topic.name >= first.0) {
            // The response holds a limited number of partitions and includes a cursor for the next page.
            if count == limit {
                next = Some((topic.name.clone(), 0));
                break;
            }
            let from = if topic.name == first.0 { first.1 } else { 0 };
            let mut rest = topic.partitions.iter().filter(|partition| partition.partition.on_wire() >= from);
            let partitions: Vec<_> = rest.by_ref().take(limit - count).map(|partition| described(partition, alive)).collect();
            count += partitions.len();
            topics.push(DescribeTopicPartitionsResponseTopic {
                error_code: number_of(topic.error),
                name: Some(topic.name.clone()),
                topic_id: if topic.error.is_none() { uuid_of(topic.id) } else { Uuid::default() },
                is_internal: is_internal(&topic.name),
                topic_authorized_operations: cluster.operations(
                    topic.error != Some(ErrorCode::TopicAuthorizationFailed),
                    ResourceKind::Topic,
                    &topic.name,
                ),
                partitions,
                ..Default::default()
            });
            if let Some(partition) = rest.next() {
                next = Some((topic.name.clone(), partition.partition.on_wire()));
                break;
            }
        }
        let next_cursor =
            next.map(|(topic_name, partition_index)| AnsweredCursor { topic_name, partition_index, ..Default::default() });
        CallPlan::answer(&DescribeTopicPartitionsResponse { topics, next_cursor, ..Default::default() }, at)
    })
}

fn described(partition: &MetadataPartition, alive: BrokerSet) -> DescribeTopicPartitionsResponsePartition {
    DescribeTopicPartitionsResponsePartition {
        error_code: number_of(partition.error),
        partition_index: partition.partition.on_wire(),
        leader_id: partition.leader.map_or(-1, BrokerId::on_wire),
        leader_epoch: partition.leader_epoch.on_wire(),
        replica_nodes: numbers(partition.replicas.iter().copied()),
        isr_nodes: numbers(partition.isr.iter()),
        eligible_leader_replicas: Some(numbers(partition.elr.iter())),
        last_known_elr: Some(numbers(partition.last_known_elr.iter())),
        offline_replicas: numbers(offline(partition, alive)),
        ..Default::default()
    }
}

/// Returns a live broker to advertise as the controller. Clients cannot reach the controllers, so brokers forward requests to them
/// (KIP-590).
fn controller_id(alive: BrokerSet) -> i32 {
    alive.iter().next().map_or(-1, BrokerId::on_wire)
}

fn offline(partition: &MetadataPartition, alive: BrokerSet) -> impl Iterator<Item = BrokerId> {
    partition.replicas.iter().copied().filter(move |broker| !alive.contains(*broker))
}

fn numbers(brokers: impl Iterator<Item = BrokerId>) -> Vec<i32> {
    brokers.map(BrokerId::on_wire).collect()
}

pub(super) fn is_internal(topic: &str) -> bool {
    topic == OFFSETS_TOPIC || topic == TRANSACTIONS_TOPIC || topic == SHARE_STATE_TOPIC
}
