//! The APIs with which a share consumer fetches and acknowledges records: ShareFetch and
//! ShareAcknowledge (KIP-932).

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use tribunal_core::protocol::{
    self as simulated, AcknowledgeType, AcknowledgmentBatch, PartitionAcknowledgments,
    SharePartitionResult,
};
use tribunal_core::time::Duration;
use tribunal_wire::Uuid;
use tribunal_wire::messages::{share_acknowledge as acknowledge, share_fetch as fetch};

use super::by_topic;
use super::fetch::concat_batches;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{
    ClusterView, ToWire as _, duration_from_wire, error_to_wire, offset_from_wire, topic_from_uuid,
    topic_uuid,
};

/// The acknowledgment types, indexed by their numbers in the protocol.
const ACKNOWLEDGE_TYPES: [AcknowledgeType; 5] = [
    AcknowledgeType::Gap,
    AcknowledgeType::Accept,
    AcknowledgeType::Release,
    AcknowledgeType::Reject,
    AcknowledgeType::Renew,
];
/// The value of `share_acquire_mode` for `record_limit`.
const RECORD_LIMIT: i8 = 1;

/// A partition of a request that the simulated broker cannot represent, because its topic ID or its
/// index is invalid.
type UnresolvedPartition = (Uuid, i32);

/// Converts a batch. An invalid batch is converted into a batch without types, which the broker
/// rejects with INVALID_REQUEST.
fn batch(first: i64, last: i64, types: &[i8]) -> AcknowledgmentBatch {
    let types: Option<Vec<_>> = types
        .iter()
        .map(|kind| ACKNOWLEDGE_TYPES.get(usize::try_from(*kind).ok()?).copied())
        .collect();
    match (offset_from_wire(first), offset_from_wire(last), types) {
        (Some(first), Some(last), Some(types)) => AcknowledgmentBatch { first, last, types },
        _ => AcknowledgmentBatch {
            first: Default::default(),
            last: Default::default(),
            types: Vec::new(),
        },
    }
}

fn resolve_partition(topic: Uuid, index: i32) -> Option<TopicPartition> {
    Some(TopicPartition::new(topic_from_uuid(topic)?, PartitionIndex(u32::try_from(index).ok()?)))
}

fn resolve(
    items: impl Iterator<Item = (UnresolvedPartition, Vec<AcknowledgmentBatch>)>,
) -> (Vec<PartitionAcknowledgments>, Vec<UnresolvedPartition>) {
    let (mut resolved, mut unresolved) = (Vec::new(), Vec::new());
    for ((topic, index), batches) in items {
        match resolve_partition(topic, index) {
            Some(partition) => resolved.push(PartitionAcknowledgments { partition, batches }),
            None => unresolved.push((topic, index)),
        }
    }
    (resolved, unresolved)
}

/// Groups the results by topic, and adds an error for each partition that could not be resolved.
fn results(
    resolved: Vec<SharePartitionResult>,
    unresolved: Vec<UnresolvedPartition>,
    cluster: &ClusterView<'_>,
) -> Vec<(Uuid, Vec<(i32, SharePartitionResult)>)> {
    let for_topic = |topic: TopicId, code: ErrorCode| match code {
        ErrorCode::UnknownTopicOrPartition if cluster.image.topic(topic).is_none() => {
            ErrorCode::UnknownTopicId
        }
        code => code,
    };
    let resolved = resolved.into_iter().map(|mut result| {
        let TopicPartition { topic, partition } = result.partition;
        result.error = result.error.map(|code| for_topic(topic, code));
        result.acknowledge_error = result.acknowledge_error.map(|code| for_topic(topic, code));
        (topic_uuid(topic), (partition.to_wire(), result))
    });
    let error = Some(ErrorCode::UnknownTopicId);
    let unknown = SharePartitionResult { error, acknowledge_error: error, ..Default::default() };
    by_topic(
        resolved
            .chain(unresolved.into_iter().map(|(topic, index)| (topic, (index, unknown.clone())))),
    )
}

/// Returns the brokers that the results name as leaders.
fn leaders(results: &[SharePartitionResult]) -> std::collections::BTreeSet<BrokerId> {
    results.iter().filter_map(|result| result.current_leader).map(|leader| leader.leader).collect()
}

fn leader_to_wire(result: &SharePartitionResult) -> (i32, i32) {
    result
        .current_leader
        .map_or((-1, -1), |leader| (leader.leader.to_wire(), leader.epoch.to_wire()))
}

fn millis(time: Duration) -> i32 {
    i32::try_from(time.as_millis()).unwrap_or(i32::MAX)
}

pub(super) fn fetch(request: fetch::ShareFetchRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let Some(group) = request.group_id else {
        return CallPlan::respond(
            &fetch::ShareFetchResponse {
                error_code: ErrorCode::InvalidRequest.number(),
                ..Default::default()
            },
            version,
        );
    };
    let (partitions, unresolved) = resolve(request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let batches = item
                .acknowledgement_batches
                .iter()
                .map(|it| batch(it.first_offset, it.last_offset, &it.acknowledge_types));
            ((topic.topic_id, item.partition_index), batches.collect())
        })
    }));
    let forgotten = request.forgotten_topics_data.iter();
    let forgotten = forgotten.flat_map(|topic| {
        topic.partitions.iter().filter_map(|index| resolve_partition(topic.topic_id, *index))
    });
    let count = |number: i32| u32::try_from(number).unwrap_or(0);
    let sim_request = simulated::ShareFetchRequest {
        group: Arc::new(group),
        member: Arc::new(request.member_id.unwrap_or_default()),
        session_epoch: request.share_session_epoch,
        max_wait: duration_from_wire(request.max_wait_ms),
        min_bytes: count(request.min_bytes),
        max_bytes: count(request.max_bytes).min(call.fetch_max_bytes),
        max_records: count(request.max_records),
        batch_size: count(request.batch_size),
        is_record_limit: request.share_acquire_mode == RECORD_LIMIT,
        is_renewal: request.is_renew_ack,
        partitions,
        forgotten: forgotten.collect(),
    };
    CallPlan::forward(sim_request, move |sim_response: simulated::ShareFetchResponse, cluster| {
        let endpoints = leaders(&sim_response.partitions).into_iter().map(|leader| {
            let (host, port) = cluster.address(leader);
            fetch::NodeEndpoint {
                node_id: leader.to_wire(),
                host,
                port,
                rack: cluster.rack(leader),
                ..Default::default()
            }
        });
        let topics = results(sim_response.partitions, unresolved, cluster).into_iter().map(
            |(topic_id, partitions)| {
                let partitions = partitions
                    .into_iter()
                    .map(|(index, result)| partition_data(index, result))
                    .collect();
                fetch::ShareFetchableTopicResponse { topic_id, partitions, ..Default::default() }
            },
        );
        let body = fetch::ShareFetchResponse {
            throttle_time_ms: cluster.throttle_ms,
            error_code: error_to_wire(sim_response.error),
            acquisition_lock_timeout_ms: millis(sim_response.lock_duration),
            responses: topics.collect(),
            node_endpoints: endpoints.collect(),
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

fn partition_data(partition_index: i32, result: SharePartitionResult) -> fetch::PartitionData {
    let (leader_id, leader_epoch) = leader_to_wire(&result);
    let acquired = result.acquired.iter().map(|range| fetch::AcquiredRecords {
        first_offset: range.first.to_wire(),
        last_offset: range.last.to_wire(),
        delivery_count: i16::try_from(range.delivery_count).unwrap_or(i16::MAX),
        ..Default::default()
    });
    fetch::PartitionData {
        partition_index,
        error_code: error_to_wire(result.error),
        acknowledge_error_code: error_to_wire(result.acknowledge_error),
        current_leader: fetch::LeaderIdAndEpoch { leader_id, leader_epoch, ..Default::default() },
        acquired_records: acquired.collect(),
        records: Some(concat_batches(result.batches)),
        ..Default::default()
    }
}

pub(super) fn acknowledge(
    request: acknowledge::ShareAcknowledgeRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let Some(group) = request.group_id else {
        let error_code = ErrorCode::InvalidRequest.number();
        return CallPlan::respond(
            &acknowledge::ShareAcknowledgeResponse { error_code, ..Default::default() },
            version,
        );
    };
    let (partitions, unresolved) = resolve(request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let batches = item
                .acknowledgement_batches
                .iter()
                .map(|it| batch(it.first_offset, it.last_offset, &it.acknowledge_types));
            ((topic.topic_id, item.partition_index), batches.collect())
        })
    }));
    let sim_request = simulated::ShareAcknowledgeRequest {
        group: Arc::new(group),
        member: Arc::new(request.member_id.unwrap_or_default()),
        session_epoch: request.share_session_epoch,
        is_renewal: request.is_renew_ack,
        partitions,
    };
    CallPlan::forward(
        sim_request,
        move |sim_response: simulated::ShareAcknowledgeResponse, cluster| {
            let endpoints = leaders(&sim_response.partitions).into_iter().map(|leader| {
                let (host, port) = cluster.address(leader);
                acknowledge::NodeEndpoint {
                    node_id: leader.to_wire(),
                    host,
                    port,
                    rack: cluster.rack(leader),
                    ..Default::default()
                }
            });
            let acknowledged = |(partition_index, result): (i32, SharePartitionResult)| {
                let (leader_id, leader_epoch) = leader_to_wire(&result);
                let current_leader =
                    acknowledge::LeaderIdAndEpoch { leader_id, leader_epoch, ..Default::default() };
                acknowledge::PartitionData {
                    partition_index,
                    error_code: error_to_wire(result.acknowledge_error),
                    current_leader,
                    ..Default::default()
                }
            };
            let topics = results(sim_response.partitions, unresolved, cluster).into_iter().map(
                |(topic_id, partitions)| {
                    let partitions = partitions.into_iter().map(acknowledged).collect();
                    acknowledge::ShareAcknowledgeTopicResponse {
                        topic_id,
                        partitions,
                        ..Default::default()
                    }
                },
            );
            let body = acknowledge::ShareAcknowledgeResponse {
                error_code: error_to_wire(sim_response.error),
                acquisition_lock_timeout_ms: millis(sim_response.lock_duration),
                responses: topics.collect(),
                node_endpoints: endpoints.collect(),
                ..Default::default()
            };
            CallPlan::respond(&body, version)
        },
    )
}
