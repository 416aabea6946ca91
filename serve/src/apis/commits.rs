//! The APIs for committed offsets: OffsetCommit, OffsetFetch and OffsetDelete.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{LeaderEpoch, Offset, PartitionIndex};
use tribunal_core::protocol::{
    FetchedOffset, MemberEpoch, NamedPartition, OffsetCommitRequest as CommitQuery,
    OffsetCommitResponse as CommitReply, OffsetDeleteRequest as DeleteQuery,
    OffsetDeleteResponse as DeleteReply, OffsetFetchRequest as FetchQuery,
    OffsetFetchResponse as FetchReply, OffsetToCommit,
};
use tribunal_core::security::{Operation, ResourceKind};
use tribunal_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
};
use tribunal_wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
};
use tribunal_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse,
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use tribunal_wire::{Uuid, Version};

use super::by_topic;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{
    ClusterView, ToWire as _, code, epoch_from_wire, error_to_wire, offset_from_wire, topic_uuid,
};

/// The first version that identifies topics by ID instead of by name.
const TOPIC_ID_VERSION: i16 = 10;
/// The first version of OffsetFetch that can query several groups.
const MULTI_GROUP_VERSION: i16 = 8;
/// The first version of OffsetFetch whose response has a top-level error code.
const GROUP_ERROR_VERSION: i16 = 2;

/// Converts a topic name and a partition index into the simulator's partition type.
pub(super) fn named_partition(topic: &str, index: i32) -> NamedPartition {
    NamedPartition {
        topic: topic.to_owned(),
        partition: PartitionIndex(u32::try_from(index).unwrap_or(u32::MAX)),
    }
}

/// Returns the name of a topic that a request identifies by name or, in newer versions, by ID.
fn topic_name(
    name: &str,
    id: Uuid,
    cluster: &ClusterView<'_>,
    version: Version,
) -> Result<String, ErrorCode> {
    if version.number < TOPIC_ID_VERSION {
        Ok(name.to_owned())
    } else {
        cluster.topic(name, id).map(|topic| cluster.name(topic))
    }
}

pub(super) fn offset_commit(request: OffsetCommitRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    // A client that may not use the group must not learn whether a topic ID exists.
    let denied = |error| {
        call.cluster
            .authorize(Operation::Read, ResourceKind::Group, &request.group_id)
            .err()
            .unwrap_or(error)
    };
    let names = request.topics.iter().map(|topic| {
        topic_name(&topic.name, topic.topic_id, &call.cluster, version).map_err(denied)
    });
    let names: Vec<Result<String, ErrorCode>> = names.collect();
    let partitions = request.topics.iter().zip(&names).flat_map(|(topic, name)| {
        let name = name.as_ref().ok();
        topic.partitions.iter().filter_map(move |item| {
            let metadata = item.committed_metadata.clone().unwrap_or_default();
            Some(offset_to_commit(
                named_partition(name?, item.partition_index),
                item.committed_offset,
                item.committed_leader_epoch,
                metadata,
            ))
        })
    });
    let sim_request = CommitQuery {
        group: Arc::new(request.group_id.clone()),
        epoch: request.generation_id_or_member_epoch,
        member: Arc::new(request.member_id.clone()),
        instance: request.group_instance_id.clone().map(Arc::new),
        partitions: partitions.collect(),
    };
    CallPlan::forward(sim_request, move |sim_response: CommitReply, _| {
        let mut sim_response = sim_response.partitions.into_iter();
        let topics = request.topics.iter().zip(&names).map(|(topic, name)| {
            let partitions = topic.partitions.iter().map(|item| {
                let error = name.as_ref().map_or_else(
                    |error| Some(*error),
                    |_| sim_response.next().and_then(|(_, error)| error),
                );
                OffsetCommitResponsePartition {
                    partition_index: item.partition_index,
                    error_code: error_to_wire(error),
                    ..Default::default()
                }
            });
            OffsetCommitResponseTopic {
                name: topic.name.clone(),
                topic_id: topic.topic_id,
                partitions: partitions.collect(),
                ..Default::default()
            }
        });
        CallPlan::respond(
            &OffsetCommitResponse { topics: topics.collect(), ..Default::default() },
            version,
        )
    })
}

pub(super) fn offset_to_commit(
    partition: NamedPartition,
    offset: i64,
    epoch: i32,
    metadata: String,
) -> OffsetToCommit {
    let offset = offset_from_wire(offset).unwrap_or(OffsetToCommit::NO_OFFSET);
    OffsetToCommit { partition, offset, leader_epoch: epoch_from_wire(epoch), metadata }
}

pub(super) fn offset_fetch(request: OffsetFetchRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let groups = if version.number >= MULTI_GROUP_VERSION {
        request.groups
    } else {
        let topics = request.topics.map(|topics| {
            let topic = |topic: tribunal_wire::messages::offset_fetch::OffsetFetchRequestTopic| {
                OffsetFetchRequestTopics {
                    name: topic.name,
                    partition_indexes: topic.partition_indexes,
                    ..Default::default()
                }
            };
            topics.into_iter().map(topic).collect()
        });
        vec![OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() }]
    };
    // Partitions of unknown topics get an error instead of an offset.
    let mut unknown: Vec<Vec<(Uuid, Vec<i32>)>> = Vec::new();
    let sim_requests = groups.iter().map(|group| {
        let mut missing = Vec::new();
        let partitions = group.topics.as_ref().map(|topics| {
            let mut all_partitions = Vec::new();
            for topic in topics {
                match topic_name(&topic.name, topic.topic_id, &call.cluster, version) {
                    Ok(name) => all_partitions.extend(
                        topic.partition_indexes.iter().map(|index| named_partition(&name, *index)),
                    ),
                    Err(_) => missing.push((topic.topic_id, topic.partition_indexes.clone())),
                }
            }
            all_partitions
        });
        unknown.push(missing);
        // Only members that use the consumer protocol send a member epoch.
        let member = group.member_id.clone().filter(|_| group.member_epoch >= 0);
        let member = member
            .map(|member| MemberEpoch { member: Arc::new(member), epoch: group.member_epoch });
        let group = Arc::new(group.group_id.clone());
        FetchQuery { group, member, partitions, require_stable: request.require_stable }.into()
    });
    let sim_requests = sim_requests.collect();
    let requested = groups.first().and_then(|group| group.topics.clone()).unwrap_or_default();
    CallPlan::forward_all(sim_requests, move |sim_responses: Vec<FetchReply>, cluster| {
        let groups = groups.iter().zip(sim_responses).zip(unknown).map(
            |((group, sim_response), unknown)| {
                let topics = by_topic(
                    sim_response
                        .partitions
                        .into_iter()
                        .map(|item| (item.partition.topic.clone(), partition_response(item))),
                )
                .into_iter();
                let topics = topics.map(|(name, partitions)| {
                    let topic_id = cluster
                        .image
                        .topic_by_name(&name)
                        .map(|topic| topic_uuid(topic.id))
                        .unwrap_or_default();
                    OffsetFetchResponseTopics { name, topic_id, partitions, ..Default::default() }
                });
                let missing =
                    unknown.into_iter().map(|(topic_id, indexes)| OffsetFetchResponseTopics {
                        topic_id,
                        partitions: indexes.into_iter().map(unknown_partition).collect(),
                        ..Default::default()
                    });
                OffsetFetchResponseGroup {
                    group_id: group.group_id.clone(),
                    topics: topics.chain(missing).collect(),
                    error_code: error_to_wire(sim_response.error),
                    ..Default::default()
                }
            },
        );
        let groups: Vec<_> = groups.collect();
        // Version 1 has no top-level error code. Unless each partition carries the error, the
        // client assumes that the group has no committed offsets and reprocesses everything.
        if version.number < GROUP_ERROR_VERSION
            && let Some(rejected) = groups.first().filter(|group| group.error_code != code::NONE)
        {
            return respond_to_offset_fetch(
                vec![rejected_partitions(rejected.error_code, requested)],
                version,
            );
        }
        respond_to_offset_fetch(groups, version)
    })
}

fn partition_response(item: FetchedOffset) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index: item.partition.partition.to_wire(),
        committed_offset: item.offset.map_or(-1, Offset::to_wire),
        committed_leader_epoch: item.leader_epoch.map_or(-1, LeaderEpoch::to_wire),
        metadata: Some(item.metadata),
        error_code: error_to_wire(item.error),
        ..Default::default()
    }
}

/// Builds a response that repeats a group-level error for every requested partition.
fn rejected_partitions(
    error_code: i16,
    topics: Vec<OffsetFetchRequestTopics>,
) -> OffsetFetchResponseGroup {
    let partition = |partition_index| OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        metadata: Some(String::new()),
        error_code,
        ..Default::default()
    };
    let topics = topics.into_iter().map(|topic| OffsetFetchResponseTopics {
        name: topic.name,
        partitions: topic.partition_indexes.into_iter().map(partition).collect(),
        ..Default::default()
    });
    OffsetFetchResponseGroup { topics: topics.collect(), ..Default::default() }
}

fn unknown_partition(partition_index: i32) -> OffsetFetchResponsePartitions {
    let error_code = ErrorCode::UnknownTopicId.number();
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        error_code,
        ..Default::default()
    }
}

fn respond_to_offset_fetch(
    mut groups: Vec<OffsetFetchResponseGroup>,
    version: Version,
) -> CallPlan {
    if version.number >= MULTI_GROUP_VERSION {
        return CallPlan::respond(&OffsetFetchResponse { groups, ..Default::default() }, version);
    }
    let Some(group) = groups.pop() else { return CallPlan::Close };
    let partition = |item: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: item.partition_index,
        committed_offset: item.committed_offset,
        committed_leader_epoch: item.committed_leader_epoch,
        metadata: item.metadata,
        error_code: item.error_code,
        ..Default::default()
    };
    let topics = group.topics.into_iter().map(|topic| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic.partitions.into_iter().map(partition).collect(),
        ..Default::default()
    });
    CallPlan::respond(
        &OffsetFetchResponse {
            topics: topics.collect(),
            error_code: group.error_code,
            ..Default::default()
        },
        version,
    )
}

pub(super) fn offset_delete(request: OffsetDeleteRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| named_partition(&topic.name, item.partition_index))
    });
    let sim_request =
        DeleteQuery { group: Arc::new(request.group_id), partitions: partitions.collect() };
    CallPlan::forward(sim_request, move |sim_response: DeleteReply, _| {
        let items = sim_response.partitions.into_iter().map(|(partition, error)| {
            let partition_index = partition.partition.to_wire();
            (
                partition.topic,
                OffsetDeleteResponsePartition {
                    partition_index,
                    error_code: error_to_wire(error),
                    ..Default::default()
                },
            )
        });
        let topics = by_topic(items).into_iter();
        let topics = topics.map(|(name, partitions)| OffsetDeleteResponseTopic {
            name,
            partitions,
            ..Default::default()
        });
        let error_code = error_to_wire(sim_response.error);
        CallPlan::respond(
            &OffsetDeleteResponse { error_code, topics: topics.collect(), ..Default::default() },
            version,
        )
    })
}
