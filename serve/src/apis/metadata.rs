//! The Metadata, DescribeCluster and DescribeTopicPartitions APIs, which report broker addresses,
//! topics, partitions and leaders.

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use tribunal_core::ids::{BrokerId, BrokerSet};
use tribunal_core::protocol::{
    MetadataPartition, MetadataRequest as Query, MetadataResponse as Reply, MetadataTopic,
};
use tribunal_core::security::{CLUSTER_NAME, Operation, ResourceKind};
use tribunal_core::sorted::StableSort;
use tribunal_wire::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use tribunal_wire::messages::describe_topic_partitions::{
    AnsweredCursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use tribunal_wire::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use tribunal_wire::{Uuid, Version};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, ToWire as _, code, error_to_wire, topic_from_uuid, topic_uuid};

/// The first version that can request topics by ID. Some earlier versions have the topic ID field,
/// but Kafka rejects requests that set it.
const TOPIC_ID_VERSION: i16 = 12;

pub(super) fn metadata(request: MetadataRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let by_id =
        |topic: &MetadataRequestTopic| topic.name.is_none() || topic.topic_id != Uuid::default();
    if version.number < TOPIC_ID_VERSION && request.topics.iter().flatten().any(by_id) {
        return reject_metadata(request, version);
    }
    let (mut topics, mut unknown) = (Vec::new(), Vec::new());
    // In version 0 the topic list is not nullable, and an empty list means all topics.
    let all_topics =
        request.topics.as_ref().is_none_or(|topics| topics.is_empty() && version.number == 0);
    for topic in request.topics.into_iter().flatten() {
        // A topic that is requested by ID has a null or empty name.
        if topic.topic_id == Uuid::default() {
            topics.extend(topic.name);
            continue;
        }
        match topic_from_uuid(topic.topic_id).and_then(|id| call.cluster.image.topic(id)) {
            // A topic ID is not confidential, but the topic's name is.
            Some(known) => {
                match call.cluster.authorize(Operation::Describe, ResourceKind::Topic, &known.name)
                {
                    Ok(()) => topics.push(known.name.clone()),
                    Err(error) => unknown.push((topic.topic_id, error)),
                }
            }
            None => unknown.push((topic.topic_id, ErrorCode::UnknownTopicId)),
        }
    }
    let sim_request =
        Query { topics, all: all_topics, may_create: request.allow_auto_topic_creation };

    CallPlan::forward(sim_request, move |sim_response: Reply, cluster| {
        let mut body = metadata_body(sim_response, &unknown, cluster);
        body.cluster_authorized_operations = cluster.authorized_operations(
            request.include_cluster_authorized_operations,
            ResourceKind::Cluster,
            CLUSTER_NAME,
        );
        for topic in body
            .topics
            .iter_mut()
            .filter(|topic| topic.error_code != ErrorCode::TopicAuthorizationFailed.number())
        {
            let name = topic.name.as_deref().unwrap_or_default();
            topic.topic_authorized_operations = cluster.authorized_operations(
                request.include_topic_authorized_operations,
                ResourceKind::Topic,
                name,
            );
        }
        CallPlan::respond(&body, version)
    })
}

/// Builds a response that repeats the request-level error for every topic.
fn reject_metadata(request: MetadataRequest, version: Version) -> CallPlan {
    let topics = request.topics.into_iter().flatten().map(|topic| MetadataResponseTopic {
        error_code: ErrorCode::InvalidRequest.number(),
        name: Some(topic.name.unwrap_or_default()),
        topic_id: topic.topic_id,
        ..Default::default()
    });
    CallPlan::respond(&MetadataResponse { topics: topics.collect(), ..Default::default() }, version)
}

fn metadata_body(
    sim_response: Reply,
    unknown: &[(Uuid, ErrorCode)],
    cluster: &ClusterView<'_>,
) -> MetadataResponse {
    let live_brokers = sim_response.brokers;
    let brokers = live_brokers.iter().map(|broker| {
        let (host, port) = cluster.address(broker);
        MetadataResponseBroker {
            node_id: broker.to_wire(),
            host,
            port,
            rack: cluster.rack(broker),
            ..Default::default()
        }
    });
    let missing = unknown.iter().map(|(id, error)| MetadataResponseTopic {
        error_code: error.number(),
        name: None,
        topic_id: *id,
        ..Default::default()
    });
    let topics = sim_response.topics.into_iter().map(|topic| topic_to_wire(topic, live_brokers));
    MetadataResponse {
        brokers: brokers.collect(),
        cluster_id: Some(cluster.host.cluster_id.clone()),
        controller_id: controller_id(live_brokers),
        topics: topics.chain(missing).collect(),
        ..Default::default()
    }
}

fn topic_to_wire(topic: MetadataTopic, live_brokers: BrokerSet) -> MetadataResponseTopic {
    let partition = |partition: &MetadataPartition| MetadataResponsePartition {
        error_code: error_to_wire(partition.error),
        partition_index: partition.partition.to_wire(),
        leader_id: partition.leader.map_or(-1, BrokerId::to_wire),
        leader_epoch: partition.leader_epoch.to_wire(),
        replica_nodes: broker_ids(partition.replicas.iter().copied()),
        isr_nodes: broker_ids(partition.isr.iter()),
        offline_replicas: broker_ids(offline_replicas(partition, live_brokers)),
        ..Default::default()
    };
    MetadataResponseTopic {
        error_code: error_to_wire(topic.error),
        topic_id: if topic.error.is_none() { topic_uuid(topic.id) } else { Uuid::default() },
        is_internal: is_internal(&topic.name),
        partitions: topic.partitions.iter().map(partition).collect(),
        name: Some(topic.name),
        ..Default::default()
    }
}

/// The endpoint types that DescribeCluster can request (KIP-919). Only a controller can describe
/// the controller endpoints.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

pub(super) fn describe_cluster(request: DescribeClusterRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    if request.endpoint_type != BROKERS {
        let is_known = request.endpoint_type == CONTROLLERS;
        let error_code =
            if is_known { code::MISMATCHED_ENDPOINT_TYPE } else { code::UNSUPPORTED_ENDPOINT_TYPE };
        let error = DescribeClusterResponse { error_code, ..Default::default() };
        return CallPlan::respond(&error, version);
    }
    let sim_request = Query { topics: Vec::new(), all: false, may_create: false };
    CallPlan::forward(sim_request, move |sim_response: Reply, cluster| {
        let registered = cluster.image.brokers().map(|(id, broker)| (id, broker.fenced));
        let brokers = registered
            .filter(|(_, is_fenced)| !is_fenced || request.include_fenced_brokers)
            .map(|(id, is_fenced)| {
                let (host, port) = cluster.address(id);
                DescribeClusterBroker {
                    broker_id: id.to_wire(),
                    host,
                    port,
                    rack: cluster.rack(id),
                    is_fenced,
                    ..Default::default()
                }
            });
        let body = DescribeClusterResponse {
            cluster_id: cluster.host.cluster_id.clone(),
            controller_id: controller_id(sim_response.brokers),
            brokers: brokers.collect(),
            cluster_authorized_operations: cluster.authorized_operations(
                request.include_cluster_authorized_operations,
                ResourceKind::Cluster,
                CLUSTER_NAME,
            ),
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

pub(super) fn describe_topic_partitions(
    request: DescribeTopicPartitionsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let mut names: Vec<String> = request.topics.into_iter().map(|topic| topic.name).collect();
    let all_topics = names.is_empty();
    names.sort();
    names.dedup();
    let first = request
        .cursor
        .map(|cursor| (cursor.topic_name, cursor.partition_index))
        .unwrap_or_default();
    let limit = usize::try_from(request.response_partition_limit.clamp(1, 2_000)).unwrap_or(1);
    let sim_request = Query { topics: names, all: all_topics, may_create: false };
    CallPlan::forward(sim_request, move |mut sim_response: Reply, cluster| {
        let live_brokers = sim_response.brokers;
        sim_response.topics.stable_sort_by(|a, b| a.name.cmp(&b.name));
        let (mut topics, mut count, mut next) = (Vec::new(), 0, None);
        for topic in sim_response.topics.iter().filter(|topic| topic.name >= first.0) {
            // The response holds a limited number of partitions and includes a cursor for the next
            // page.
            if count == limit {
                next = Some((topic.name.clone(), 0));
                break;
            }
            let from = if topic.name == first.0 { first.1 } else { 0 };
            let mut rest =
                topic.partitions.iter().filter(|partition| partition.partition.to_wire() >= from);
            let partitions: Vec<_> = rest
                .by_ref()
                .take(limit - count)
                .map(|partition| partition_to_wire(partition, live_brokers))
                .collect();
            count += partitions.len();
            topics.push(DescribeTopicPartitionsResponseTopic {
                error_code: error_to_wire(topic.error),
                name: Some(topic.name.clone()),
                topic_id: if topic.error.is_none() {
                    topic_uuid(topic.id)
                } else {
                    Uuid::default()
                },
                is_internal: is_internal(&topic.name),
                topic_authorized_operations: cluster.authorized_operations(
                    topic.error != Some(ErrorCode::TopicAuthorizationFailed),
                    ResourceKind::Topic,
                    &topic.name,
                ),
                partitions,
                ..Default::default()
            });
            if let Some(partition) = rest.next() {
                next = Some((topic.name.clone(), partition.partition.to_wire()));
                break;
            }
        }
        let next_cursor = next.map(|(topic_name, partition_index)| AnsweredCursor {
            topic_name,
            partition_index,
            ..Default::default()
        });
        CallPlan::respond(
            &DescribeTopicPartitionsResponse { topics, next_cursor, ..Default::default() },
            version,
        )
    })
}

fn partition_to_wire(
    partition: &MetadataPartition,
    live_brokers: BrokerSet,
) -> DescribeTopicPartitionsResponsePartition {
    DescribeTopicPartitionsResponsePartition {
        error_code: error_to_wire(partition.error),
        partition_index: partition.partition.to_wire(),
        leader_id: partition.leader.map_or(-1, BrokerId::to_wire),
        leader_epoch: partition.leader_epoch.to_wire(),
        replica_nodes: broker_ids(partition.replicas.iter().copied()),
        isr_nodes: broker_ids(partition.isr.iter()),
        eligible_leader_replicas: Some(broker_ids(partition.elr.iter())),
        last_known_elr: Some(broker_ids(partition.last_known_elr.iter())),
        offline_replicas: broker_ids(offline_replicas(partition, live_brokers)),
        ..Default::default()
    }
}

/// Returns a live broker to advertise as the controller. Clients cannot reach the controllers, so
/// brokers forward requests to them (KIP-590).
fn controller_id(live_brokers: BrokerSet) -> i32 {
    live_brokers.iter().next().map_or(-1, BrokerId::to_wire)
}

fn offline_replicas(
    partition: &MetadataPartition,
    live_brokers: BrokerSet,
) -> impl Iterator<Item = BrokerId> {
    partition.replicas.iter().copied().filter(move |broker| !live_brokers.contains(*broker))
}

fn broker_ids(brokers: impl Iterator<Item = BrokerId>) -> Vec<i32> {
    brokers.map(BrokerId::to_wire).collect()
}

pub(super) fn is_internal(topic: &str) -> bool {
    topic == OFFSETS_TOPIC || topic == TRANSACTIONS_TOPIC || topic == SHARE_STATE_TOPIC
}
