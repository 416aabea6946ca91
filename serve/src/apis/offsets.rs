//! ListOffsets and OffsetForLeaderEpoch.

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{LeaderEpoch, Offset};
use tribunal_core::protocol::{
    EndOffset, ListOffsetsPartition, ListOffsetsRequest as ListQuery,
    ListOffsetsResponse as ListReply, ListedOffset, OffsetForLeaderEpochRequest as EpochQuery,
    OffsetForLeaderEpochResponse as EpochReply, OffsetForLeaderPartition, OffsetSpec,
};
use tribunal_core::security::{Operation, ResourceKind};
use tribunal_core::time::Timestamp;
use tribunal_wire::Uuid;
use tribunal_wire::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use tribunal_wire::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ToWire as _, epoch_from_wire, error_to_wire};

/// Converts a ListOffsets timestamp, which may be a negative sentinel, into an offset
/// specification.
///
/// Returns `None` for the two tiered storage offsets, because simulated partitions have no tiered
/// storage. These offsets are the latest tiered offset (-5, KIP-1005) and the earliest offset
/// pending upload (-6, KIP-1023).
fn offset_spec(
    timestamp: i64,
    is_committed: bool,
    version: i16,
) -> Result<Option<OffsetSpec>, ErrorCode> {
    // Find the first version that supports this sentinel. Source:
    // `ListOffsetsRequest.validateMinVersionForTimestamp`.
    let min_version = match timestamp {
        -3 => 7,
        -4 => 8,
        -5 => 9,
        -6 => 11,
        _ => 1,
    };
    if version < min_version {
        return Err(ErrorCode::UnsupportedVersion);
    }
    Ok(Some(match (timestamp, is_committed) {
        (-1, false) => OffsetSpec::Latest,
        (-1, true) => OffsetSpec::LastStable,
        // Without tiered storage, the earliest local offset (-4) equals the log start offset.
        (-2 | -4, _) => OffsetSpec::Earliest,
        (-3, _) => OffsetSpec::MaxTimestamp,
        (-5 | -6, _) => return Ok(None),
        (0.., false) => OffsetSpec::Timestamp(Timestamp(timestamp)),
        (0.., true) => OffsetSpec::StableTimestamp(Timestamp(timestamp)),
        _ => return Err(ErrorCode::UnsupportedVersion),
    }))
}

pub(super) fn list_offsets(request: ListOffsetsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    // `ready` holds the result for each partition, or `None` if the result must come from the
    // broker.
    let (mut partitions, mut ready) = (Vec::new(), Vec::new());
    for topic in &request.topics {
        for item in &topic.partitions {
            let partition =
                call.cluster.partition(&topic.name, Uuid::default(), item.partition_index);
            let spec = offset_spec(item.timestamp, request.isolation_level == 1, version.number);
            // The broker authorizes the partitions that it receives. The other results must not
            // reveal that the topic exists.
            let spec = match spec {
                Ok(Some(spec)) => Ok(Some(spec)),
                other => call
                    .cluster
                    .authorize(Operation::Describe, ResourceKind::Topic, &topic.name)
                    .and(other),
            };
            match partition.and_then(|partition| Ok((partition, spec?))) {
                Ok((partition, Some(spec))) => {
                    let current_leader_epoch = epoch_from_wire(item.current_leader_epoch);
                    partitions.push(ListOffsetsPartition { partition, current_leader_epoch, spec });
                    ready.push(None);
                }
                Ok((_, None)) => ready.push(Some(Ok(None))),
                Err(error) => ready.push(Some(Err(error))),
            }
        }
    }
    CallPlan::forward(ListQuery { partitions }, move |sim_response: ListReply, cluster| {
        let (mut sim_response, mut ready) =
            (sim_response.partitions.into_iter(), ready.into_iter());
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|item| {
                let next_result =
                    || sim_response.next().map(Some).ok_or(ErrorCode::UnknownServerError);
                let listed = ready.next().flatten().unwrap_or_else(next_result);
                // The simulated lookup of the largest timestamp has no isolation level.
                let is_hidden = |listed: &ListedOffset| {
                    request.isolation_level == 1
                        && item.timestamp == -3
                        && cluster
                            .last_stable_offset(listed.partition)
                            .is_some_and(|stable| listed.offset >= Some(stable))
                };
                listed_offset(
                    item.partition_index,
                    listed.map(|listed| listed.filter(|it| !is_hidden(it))),
                )
            });
            ListOffsetsTopicResponse {
                name: topic.name.clone(),
                partitions: partitions.collect(),
                ..Default::default()
            }
        });
        CallPlan::respond(
            &ListOffsetsResponse { topics: topics.collect(), ..Default::default() },
            version,
        )
    })
}

/// Builds the response for one partition. `Ok(None)` means that the requested offset does not
/// exist.
fn listed_offset(
    partition_index: i32,
    listed: Result<Option<ListedOffset>, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let response = ListOffsetsPartitionResponse { partition_index, ..Default::default() };
    let error = listed
        .as_ref()
        .map_or_else(|error| Some(*error), |listed| listed.and_then(|listed| listed.error));
    match listed.and_then(|listed| error.map_or(Ok(listed), Err)) {
        Ok(None) => response,
        Ok(Some(listed)) => ListOffsetsPartitionResponse {
            offset: listed.offset.map_or(-1, Offset::to_wire),
            timestamp: listed.timestamp.map_or(-1, |timestamp| timestamp.0),
            leader_epoch: listed.leader_epoch.map_or(-1, LeaderEpoch::to_wire),
            ..response
        },
        Err(error) => ListOffsetsPartitionResponse { error_code: error.number(), ..response },
    }
}

pub(super) fn offset_for_leader_epoch(
    request: OffsetForLeaderEpochRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let (mut partitions, mut rejected) = (Vec::new(), Vec::new());
    for topic in &request.topics {
        for item in &topic.partitions {
            let partition = call.cluster.partition(&topic.topic, Uuid::default(), item.partition);
            rejected.push(partition.err());
            partitions.extend(partition.map(|partition| OffsetForLeaderPartition {
                partition,
                current_leader_epoch: epoch_from_wire(item.current_leader_epoch),
                leader_epoch: epoch_from_wire(item.leader_epoch).unwrap_or_default(),
            }));
        }
    }
    CallPlan::forward(EpochQuery { partitions }, move |sim_response: EpochReply, _| {
        let (mut sim_response, mut rejected) =
            (sim_response.partitions.into_iter(), rejected.into_iter());
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|item| {
                let end = rejected.next().flatten().map_or_else(
                    || sim_response.next().ok_or(ErrorCode::UnknownTopicOrPartition),
                    Err,
                );
                end_offset(item.partition, end)
            });
            OffsetForLeaderTopicResult {
                topic: topic.topic.clone(),
                partitions: partitions.collect(),
                ..Default::default()
            }
        });
        CallPlan::respond(
            &OffsetForLeaderEpochResponse { topics: topics.collect(), ..Default::default() },
            version,
        )
    })
}

fn end_offset(partition: i32, end: Result<EndOffset, ErrorCode>) -> EpochEndOffset {
    let end = match end {
        Ok(end) => end,
        Err(error) => {
            return EpochEndOffset { partition, error_code: error.number(), ..Default::default() };
        }
    };
    EpochEndOffset {
        partition,
        error_code: error_to_wire(end.error),
        leader_epoch: end.leader_epoch.map_or(-1, LeaderEpoch::to_wire),
        end_offset: end.end_offset.map_or(-1, Offset::to_wire),
        ..Default::default()
    }
}
