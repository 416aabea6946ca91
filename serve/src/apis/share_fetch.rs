//! The APIs with which a share consumer fetches and acknowledges records: ShareFetch and ShareAcknowledge (KIP-932).

use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use tribunal::protocol::{self as simulated, AcknowledgeType, AcknowledgmentBatch, PartitionAcknowledgments, SharePartitionResult};
use tribunal::time::Duration;
use tribunal_wire::Uuid;
use tribunal_wire::messages::{share_acknowledge as acknowledge, share_fetch as fetch};

use super::by_topic;
use super::fetch::joined;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, millis_of, number_of, offset_of, topic_of, uuid_of};

/// The acknowledgment types, indexed by their numbers in the protocol.
const TYPES: [AcknowledgeType; 5] =
    [AcknowledgeType::Gap, AcknowledgeType::Accept, AcknowledgeType::Release, AcknowledgeType::Reject, AcknowledgeType::Renew];
/// The value of `share_acquire_mode` for `record_limit`.
const RECORD_LIMIT: i8 = 1;

/// A partition of a request that the simulated broker cannot represent, because its topic ID or its index is invalid.
type Foreign = (Uuid, i32);

/// Converts a batch. An invalid batch is converted into a batch without types, which the broker rejects with INVALID_REQUEST.
fn batch(first: i64, last: i64, types: &[i8]) -> AcknowledgmentBatch {
    let types: Option<Vec<_>> = types.iter().map(|kind| TYPES.get(usize::try_from(*kind).ok()?).copied()).collect();
    match (offset_of(first), offset_of(last), types) {
        (Some(first), Some(last), Some(types)) => AcknowledgmentBatch { first, last, types },
        _ => AcknowledgmentBatch { first: Default::default(), last: Default::default(), types: Vec::new() },
    }
}

fn partition_of(topic: Uuid, index: i32) -> Option<TopicPartition> {
    Some(TopicPartition::new(topic_of(topic)?, PartitionIndex(u32::try_from(index).ok()?)))
}

fn resolve(items: impl Iterator<Item = (Foreign, Vec<AcknowledgmentBatch>)>) -> (Vec<PartitionAcknowledgments>, Vec<Foreign>) {
    let (mut known, mut foreign) = (Vec::new(), Vec::new());
    for ((topic, index), batches) in items {
        match partition_of(topic, index) {
            Some(partition) => known.push(PartitionAcknowledgments { partition, batches }),
            None => foreign.push((topic, index)),
        }
    }
    (known, foreign)
}

/// Groups the results by topic, and adds an error for each partition that could not be resolved.
fn results(
    known: Vec<SharePartitionResult>,
    foreign: Vec<Foreign>,
    cluster: &BrokerCluster<'_>,
) -> Vec<(Uuid, Vec<(i32, SharePartitionResult)>)> {
    let for_topic = |topic: TopicId, code: ErrorCode| match code {
        ErrorCode::UnknownTopicOrPartition if cluster.image.topic(topic).is_none() => ErrorCode::UnknownTopicId,
        code => code,
    };
    let known = known.into_iter().map(|mut result| {
        let TopicPartition { topic, partition } = result.partition;
        result.error = result.error.map(|code| for_topic(topic, code));
        result.acknowledge_error = result.acknowledge_error.map(|code| for_topic(topic, code));
        (uuid_of(topic), (partition.on_wire(), result))
    });
    let error = Some(ErrorCode::UnknownTopicId);
    let unknown = SharePartitionResult { error, acknowledge_error: error, ..Default::default() };
    by_topic(known.chain(foreign.into_iter().map(|(topic, index)| (topic, (index, unknown.clone())))))
}

/// Returns the brokers that the results name as leaders.
fn leaders(results: &[SharePartitionResult]) -> std::collections::BTreeSet<BrokerId> {
    results.iter().filter_map(|result| result.current_leader).map(|leader| leader.leader).collect()
}

fn leader_of(result: &SharePartitionResult) -> (i32, i32) {
    result.current_leader.map_or((-1, -1), |leader| (leader.leader.on_wire(), leader.epoch.on_wire()))
}

fn millis(time: Duration) -> i32 {
    i32::try_from(time.as_millis()).unwrap_or(i32::MAX)
}

pub(super) fn fetch(request: fetch::ShareFetchRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let Some(group) = request.group_id else {
        return CallPlan::answer(
            &fetch::ShareFetchResponse { error_code: ErrorCode::InvalidRequest.number(), ..Default::default() },
            at,
        );
    };
    let (partitions, foreign) = resolve(request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let batches =
                item.acknowledgement_batches.iter().map(|it| batch(it.first_offset, it.last_offset, &it.acknowledge_types));
            ((topic.topic_id, item.partition_index), batches.collect())
        })
    }));
    let forgotten = request.forgotten_topics_data.iter();
    let forgotten = forgotten.flat_map(|topic| topic.partitions.iter().filter_map(|index| partition_of(topic.topic_id, *index)));
    let count = |number: i32| u32::try_from(number).unwrap_or(0);
    let query = simulated::ShareFetchRequest {
        group: Arc::new(group),
        member: Arc::new(request.member_id.unwrap_or_default()),
        session_epoch: request.share_session_epoch,
        max_wait: millis_of(request.max_wait_ms),
        min_bytes: count(request.min_bytes),
        max_bytes: count(request.max_bytes).min(call.fetch_max),
        max_records: count(request.max_records),
        batch_size: count(request.batch_size),
        is_record_limit: request.share_acquire_mode == RECORD_LIMIT,
        is_renewal: request.is_renew_ack,
        partitions,
        forgotten: forgotten.collect(),
    };
    CallPlan::ask(query, move |reply: simulated::ShareFetchResponse, cluster| {
        let endpoints = leaders(&reply.partitions).into_iter().map(|leader| {
            let (host, port) = cluster.address(leader);
            fetch::NodeEndpoint { node_id: leader.on_wire(), host, port, rack: cluster.rack(leader), ..Default::default() }
        });
        let topics = results(reply.partitions, foreign, cluster).into_iter().map(|(topic_id, partitions)| {
            let partitions = partitions.into_iter().map(|(index, result)| fetched(index, result)).collect();
            fetch::ShareFetchableTopicResponse { topic_id, partitions, ..Default::default() }
        });
        let body = fetch::ShareFetchResponse {
            error_code: number_of(reply.error),
            acquisition_lock_timeout_ms: millis(reply.lock_duration),
            responses: topics.collect(),
            node_endpoints: endpoints.collect(),
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}

fn fetched(partition_index: i32, result: SharePartitionResult) -> fetch::PartitionData {
    let (leader_id, leader_epoch) = leader_of(&result);
    let acquired = result.acquired.iter().map(|range| fetch::AcquiredRecords {
        first_offset: range.first.on_wire(),
        last_offset: range.last.on_wire(),
        delivery_count: i16::try_from(range.delivery_count).unwrap_or(i16::MAX),
        ..Default::default()
    });
    fetch::PartitionData {
        partition_index,
        error_code: number_of(result.error),
        acknowledge_error_code: number_of(result.acknowledge_error),
        current_leader: fetch::LeaderIdAndEpoch { leader_id, leader_epoch, ..Default::default() },
        acquired_records: acquired.collect(),
        records: Some(joined(result.batches)),
        ..Default::default()
    }
}

pub(super) fn acknowledge(request: acknowledge::ShareAcknowledgeRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let Some(group) = request.group_id else {
        let error_code = ErrorCode::InvalidRequest.number();
        return CallPlan::answer(&acknowledge::ShareAcknowledgeResponse { error_code, ..Default::default() }, at);
    };
    let (partitions, foreign) = resolve(request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let batches =
                item.acknowledgement_batches.iter().map(|it| batch(it.first_offset, it.last_offset, &it.acknowledge_types));
            ((topic.topic_id, item.partition_index), batches.collect())
        })
    }));
    let query = simulated::ShareAcknowledgeRequest {
        group: Arc::new(group),
        member: Arc::new(request.member_id.unwrap_or_default()),
        session_epoch: request.share_session_epoch,
        is_renewal: request.is_renew_ack,
        partitions,
    };
    CallPlan::ask(query, move |reply: simulated::ShareAcknowledgeResponse, cluster| {
        let endpoints = leaders(&reply.partitions).into_iter().map(|leader| {
            let (host, port) = cluster.address(leader);
            acknowledge::NodeEndpoint { node_id: leader.on_wire(), host, port, rack: cluster.rack(leader), ..Default::default() }
        });
        let acknowledged = |(partition_index, result): (i32, SharePartitionResult)| {
            let (leader_id, leader_epoch) = leader_of(&result);
            let current_leader = acknowledge::LeaderIdAndEpoch { leader_id, leader_epoch, ..Default::default() };
            acknowledge::PartitionData {
                partition_index,
                error_code: number_of(result.acknowledge_error),
                current_leader,
                ..Default::default()
            }
        };
        let topics = results(reply.partitions, foreign, cluster).into_iter().map(|(topic_id, partitions)| {
            let partitions = partitions.into_iter().map(acknowledged).collect();
            acknowledge::ShareAcknowledgeTopicResponse { topic_id, partitions, ..Default::default() }
        });
        let body = acknowledge::ShareAcknowledgeResponse {
            error_code: number_of(reply.error),
            acquisition_lock_timeout_ms: millis(reply.lock_duration),
            responses: topics.collect(),
            node_endpoints: endpoints.collect(),
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}
