//! The APIs for committed offsets: OffsetCommit, OffsetFetch and OffsetDelete.

use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::ids::{LeaderEpoch, Offset, PartitionIndex};
use tribunal::protocol::{
    FetchedOffset, MemberEpoch, NamedPartition, OffsetCommitRequest as CommitQuery, OffsetCommitResponse as CommitReply,
    OffsetDeleteRequest as DeleteQuery, OffsetDeleteResponse as DeleteReply, OffsetFetchRequest as FetchQuery,
    OffsetFetchResponse as FetchReply, OffsetToCommit,
};
use tribunal::security::{Operation, ResourceKind};
use tribunal_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use tribunal_wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use tribunal_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponse, OffsetFetchResponseGroup,
    OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use tribunal_wire::{Uuid, Version};

use super::by_topic;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, code, epoch_of, number_of, offset_of, uuid_of};

/// The first version that identifies topics by ID instead of by name.
const BY_TOPIC_ID: i16 = 10;
/// The first version of OffsetFetch that can query several groups.
const SEVERAL_GROUPS: i16 = 8;
/// The first version of OffsetFetch whose response has a top-level error code.
const WITH_GROUP_ERROR: i16 = 2;

/// Converts a topic name and a partition index into the simulator's partition type.
pub(super) fn named(topic: &str, index: i32) -> NamedPartition {
    NamedPartition { topic: topic.to_owned(), partition: PartitionIndex(u32::try_from(index).unwrap_or(u32::MAX)) }
}

/// Returns the name of a topic that a request identifies by name or, in newer versions, by ID.
fn topic_name(name: &str, id: Uuid, cluster: &BrokerCluster<'_>, at: Version) -> Result<String, ErrorCode> {
    if at.number < BY_TOPIC_ID { Ok(name.to_owned()) } else { cluster.topic(name, id).map(|topic| cluster.name(topic)) }
}

pub(super) fn offset_commit(request: OffsetCommitRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    // A client that may not use the group must not learn whether a topic ID exists.
    let denied = |error| call.cluster.need(Operation::Read, ResourceKind::Group, &request.group_id).err().unwrap_or(error);
    let names = request.topics.iter().map(|topic| topic_name(&topic.name, topic.topic_id, &call.cluster, at).map_err(denied));
    let names: Vec<Result<String, ErrorCode>> = names.collect();
    let partitions = request.topics.iter().zip(&names).flat_map(|(topic, name)| {
        let name = name.as_ref().ok();
        topic.partitions.iter().filter_map(move |item| {
            let metadata = item.committed_metadata.clone().unwrap_or_default();
            Some(to_commit(named(name?, item.partition_index), item.committed_offset, item.committed_leader_epoch, metadata))
        })
    });
    let query = CommitQuery {
        group: Arc::new(request.group_id.clone()),
        epoch: request.generation_id_or_member_epoch,
        member: Arc::new(request.member_id.clone()),
        instance: request.group_instance_id.clone().map(Arc::new),
        partitions: partitions.collect(),
    };
    CallPlan::ask(query, move |reply: CommitReply, _| {
        let mut reply = reply.partitions.into_iter();
        let topics = request.topics.iter().zip(&names).map(|(topic, name)| {
            let partitions = topic.partitions.iter().map(|item| {
                let error = name.as_ref().map_or_else(|error| Some(*error), |_| reply.next().and_then(|(_, error)| error));
                OffsetCommitResponsePartition {
                    partition_index: item.partition_index,
                    error_code: number_of(error),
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
        CallPlan::answer(&OffsetCommitResponse { topics: topics.collect(), ..Default::default() }, at)
    })
}

pub(super) fn to_commit(partition: NamedPartition, offset: i64, epoch: i32, metadata: String) -> OffsetToCommit {
    let offset = offset_of(offset).unwrap_or(OffsetToCommit::NO_OFFSET);
    OffsetToCommit { partition, offset, leader_epoch: epoch_of(epoch), metadata }
}

pub(super) fn offset_fetch(request: OffsetFetchRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let groups = if at.number >= SEVERAL_GROUPS {
        request.groups
    } else {
        let topics = request.topics.map(|topics| {
            let topic = |topic: tribunal_wire::messages::offset_fetch::OffsetFetchRequestTopic| OffsetFetchRequestTopics {
                name: topic.name,
                partition_indexes: topic.partition_indexes,
                ..Default::default()
            };
            topics.into_iter().map(topic).collect()
        });
        vec![OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() }]
    };
    // Partitions of unknown topics get an error instead of an offset.
    let mut unknown: Vec<Vec<(Uuid, Vec<i32>)>> = Vec::new();
    let queries = groups.iter().map(|group| {
        let mut missing = Vec::new();
        let partitions = group.topics.as_ref().map(|topics| {
            let mut all = Vec::new();
            for topic in topics {
                match topic_name(&topic.name, topic.topic_id, &call.cluster, at) {
                    Ok(name) => all.extend(topic.partition_indexes.iter().map(|index| named(&name, *index))),
                    Err(_) => missing.push((topic.topic_id, topic.partition_indexes.clone())),
                }
            }
            all
        });
        unknown.push(missing);
        // Only members that use the consumer protocol send a member epoch.
        let member = group.member_id.clone().filter(|_| group.member_epoch >= 0);
        let member = member.map(|member| MemberEpoch { member: Arc::new(member), epoch: group.member_epoch });
        let group = Arc::new(group.group_id.clone());
        FetchQuery { group, member, partitions, require_stable: request.require_stable }.into()
    });
    let queries = queries.collect();
    let asked = groups.first().and_then(|group| group.topics.clone()).unwrap_or_default();
    CallPlan::ask_all(queries, move |replies: Vec<FetchReply>, cluster| {
        let groups = groups.iter().zip(replies).zip(unknown).map(|((group, reply), unknown)| {
            let topics =
                by_topic(reply.partitions.into_iter().map(|item| (item.partition.topic.clone(), fetched(item)))).into_iter();
            let topics = topics.map(|(name, partitions)| {
                let topic_id = cluster.image.topic_by_name(&name).map(|topic| uuid_of(topic.id)).unwrap_or_default();
                OffsetFetchResponseTopics { name, topic_id, partitions, ..Default::default() }
            });
            let missing = unknown.into_iter().map(|(topic_id, indexes)| OffsetFetchResponseTopics {
                topic_id,
                partitions: indexes.into_iter().map(unknown_partition).collect(),
                ..Default::default()
            });
            OffsetFetchResponseGroup {
                group_id: group.group_id.clone(),
                topics: topics.chain(missing).collect(),
                error_code: number_of(reply.error),
                ..Default::default()
            }
        });
        let groups: Vec<_> = groups.collect();
        // Version 1 has no top-level error code. Unless each partition carries the error, the client assumes that the group has no
        // committed offsets and reprocesses everything.
        if at.number < WITH_GROUP_ERROR
            && let Some(refused) = groups.first().filter(|group| group.error_code != code::NONE)
        {
            return answer_fetched(vec![refused_partitions(refused.error_code, asked)], at);
        }
        answer_fetched(groups, at)
    })
}

fn fetched(item: FetchedOffset) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index: item.partition.partition.on_wire(),
        committed_offset: item.offset.map_or(-1, Offset::on_wire),
        committed_leader_epoch: item.leader_epoch.map_or(-1, LeaderEpoch::on_wire),
        metadata: Some(item.metadata),
        error_code: number_of(item.error),
        ..Default::default()
    }
}

/// Builds a response that repeats a group-level error for every requested partition.
fn refused_partitions(error_code: i16, topics: Vec<OffsetFetchRequestTopics>) -> OffsetFetchResponseGroup {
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
    OffsetFetchResponsePartitions { partition_index, committed_offset: -1, error_code, ..Default::default() }
}

fn answer_fetched(mut groups: Vec<OffsetFetchResponseGroup>, at: Version) -> CallPlan {
    if at.number >= SEVERAL_GROUPS {
        return CallPlan::answer(&OffsetFetchResponse { groups, ..Default::default() }, at);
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
    CallPlan::answer(&OffsetFetchResponse { topics: topics.collect(), error_code: group.error_code, ..Default::default() }, at)
}

pub(super) fn offset_delete(request: OffsetDeleteRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let partitions =
        request.topics.iter().flat_map(|topic| topic.partitions.iter().map(|item| named(&topic.name, item.partition_index)));
    let query = DeleteQuery { group: Arc::new(request.group_id), partitions: partitions.collect() };
    CallPlan::ask(query, move |reply: DeleteReply, _| {
        let items = reply.partitions.into_iter().map(|(partition, error)| {
            let partition_index = partition.partition.on_wire();
            (partition.topic, OffsetDeleteResponsePartition { partition_index, error_code: number_of(error), ..Default::default() })
        });
        let topics = by_topic(items).into_iter();
        let topics = topics.map(|(name, partitions)| OffsetDeleteResponseTopic { name, partitions, ..Default::default() });
        let error_code = number_of(reply.error);
        CallPlan::answer(&OffsetDeleteResponse { error_code, topics: topics.collect(), ..Default::default() }, at)
    })
}
