//! The APIs of a share group's coordinator (KIP-932): ShareGroupHeartbeat, ShareGroupDescribe and
//! the APIs for start offsets.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{Offset, PartitionIndex};
use tribunal_core::protocol::{
    self as simulated, DescribedGroup, DescribedMember, NamedPartition, ShareOffset,
};
use tribunal_core::security::ResourceKind;
use tribunal_wire::Uuid;
use tribunal_wire::messages::{
    alter_share_group_offsets as alter, delete_share_group_offsets as delete,
    describe_share_group_offsets as offsets, share_group_describe as describe,
    share_group_heartbeat as heartbeat,
};

use super::by_topic;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, ToWire as _, error_to_wire, offset_from_wire, topic_uuid};

/// Returns Kafka's message for an error that applies to a whole group.
fn message(error: Option<ErrorCode>, group: &str) -> Option<String> {
    match error? {
        ErrorCode::GroupIdNotFound => Some(format!("Group {group} not found.")),
        ErrorCode::NonEmptyGroup => Some("The group is not empty.".to_owned()),
        _ => None,
    }
}

fn topic_id(name: &str, cluster: &ClusterView<'_>) -> Uuid {
    cluster.image.topic_by_name(name).map(|topic| topic_uuid(topic.id)).unwrap_or_default()
}

fn named_partition(topic: &str, index: i32) -> NamedPartition {
    NamedPartition {
        topic: topic.to_owned(),
        partition: PartitionIndex(u32::try_from(index).unwrap_or(u32::MAX)),
    }
}

pub(super) fn heartbeat(
    request: heartbeat::ShareGroupHeartbeatRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let (version, group) = (call.version, Arc::new(request.group_id));
    let sim_request = simulated::ShareGroupHeartbeatRequest {
        group: Arc::clone(&group),
        member: Arc::new(request.member_id),
        epoch: request.member_epoch,
        client: Arc::new(call.client.to_owned()),
        topics: request.subscribed_topic_names,
    };
    CallPlan::forward(
        sim_request,
        move |sim_response: simulated::ShareGroupHeartbeatResponse, _| {
            let assignment = sim_response.assignment.map(|partitions| {
                let topics =
                    by_topic(partitions.iter().map(|item| (item.topic, item.partition.to_wire())))
                        .into_iter();
                let topics = topics.map(|(topic, partitions)| heartbeat::TopicPartitions {
                    topic_id: topic_uuid(topic),
                    partitions,
                    ..Default::default()
                });
                heartbeat::Assignment { topic_partitions: topics.collect(), ..Default::default() }
            });
            let body = heartbeat::ShareGroupHeartbeatResponse {
                error_code: error_to_wire(sim_response.error),
                error_message: message(sim_response.error, &group),
                member_id: sim_response.error.is_none().then(|| sim_response.member.to_string()),
                member_epoch: sim_response.epoch,
                heartbeat_interval_ms: i32::try_from(sim_response.heartbeat_interval.as_millis())
                    .unwrap_or(i32::MAX),
                assignment,
                ..Default::default()
            };
            CallPlan::respond(&body, version)
        },
    )
}

pub(super) fn describe(
    request: describe::ShareGroupDescribeRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let (version, groups) = (call.version, request.group_ids.into_iter().map(Arc::new).collect());
    CallPlan::forward(
        simulated::ShareGroupDescribeRequest { groups },
        move |sim_response: simulated::ShareGroupDescribeResponse, cluster| {
            let groups = sim_response.groups.into_iter().map(|(id, result)| {
                let (error, include_operations) = (
                    result.as_ref().err().copied(),
                    request.include_authorized_operations && result.is_ok(),
                );
                describe::DescribedGroup {
                    group_id: id.to_string(),
                    error_code: error_to_wire(error),
                    error_message: message(error, &id),
                    authorized_operations: cluster.authorized_operations(
                        include_operations,
                        ResourceKind::Group,
                        &id,
                    ),
                    ..result.map(|group| described_group(group, cluster)).unwrap_or_default()
                }
            });
            CallPlan::respond(
                &describe::ShareGroupDescribeResponse {
                    groups: groups.collect(),
                    ..Default::default()
                },
                version,
            )
        },
    )
}

fn described_group(group: DescribedGroup, cluster: &ClusterView<'_>) -> describe::DescribedGroup {
    let member = |member: DescribedMember| {
        let topics = by_topic(
            member.assignment.into_iter().map(|item| (item.topic, item.partition.to_wire())),
        )
        .into_iter();
        let topics = topics.map(|(topic_name, partitions)| describe::TopicPartitions {
            topic_id: topic_id(&topic_name, cluster),
            topic_name,
            partitions,
            ..Default::default()
        });
        describe::Member {
            member_id: member.member.to_string(),
            member_epoch: member.epoch,
            client_id: member.client.to_string(),
            client_host: "/127.0.0.1".to_owned(),
            subscribed_topic_names: member.topics,
            assignment: describe::Assignment {
                topic_partitions: topics.collect(),
                ..Default::default()
            },
            ..Default::default()
        }
    };
    describe::DescribedGroup {
        group_state: group.state.text().to_owned(),
        group_epoch: group.epoch,
        assignment_epoch: group.epoch,
        assignor_name: group.assignor,
        members: group.members.into_iter().map(member).collect(),
        ..Default::default()
    }
}

pub(super) fn describe_offsets(
    request: offsets::DescribeShareGroupOffsetsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let sim_request = |group: &offsets::DescribeShareGroupOffsetsRequestGroup| {
        let partitions = group.topics.as_ref().map(|topics| {
            topics
                .iter()
                .flat_map(|topic| {
                    topic.partitions.iter().map(|index| named_partition(&topic.topic_name, *index))
                })
                .collect()
        });
        simulated::DescribeShareGroupOffsetsRequest {
            group: Arc::new(group.group_id.clone()),
            partitions,
        }
        .into()
    };
    let sim_requests = request.groups.iter().map(sim_request).collect();
    CallPlan::forward_all(
        sim_requests,
        move |sim_responses: Vec<simulated::DescribeShareGroupOffsetsResponse>, cluster| {
            let groups =
                request.groups.into_iter().zip(sim_responses).map(|(group, sim_response)| {
                    let partitions =
                        sim_response.partitions.into_iter().map(|(partition, result)| {
                            (partition.topic, described_offset(partition.partition, result))
                        });
                    let topics =
                        by_topic(partitions).into_iter().map(|(topic_name, partitions)| {
                            offsets::DescribeShareGroupOffsetsResponseTopic {
                                topic_id: topic_id(&topic_name, cluster),
                                topic_name,
                                partitions,
                                ..Default::default()
                            }
                        });
                    offsets::DescribeShareGroupOffsetsResponseGroup {
                        group_id: group.group_id,
                        topics: topics.collect(),
                        error_code: error_to_wire(sim_response.error),
                        ..Default::default()
                    }
                });
            CallPlan::respond(
                &offsets::DescribeShareGroupOffsetsResponse {
                    groups: groups.collect(),
                    ..Default::default()
                },
                version,
            )
        },
    )
}

fn described_offset(
    index: PartitionIndex,
    result: Result<ShareOffset, ErrorCode>,
) -> offsets::DescribeShareGroupOffsetsResponsePartition {
    let offset = result.unwrap_or_default();
    offsets::DescribeShareGroupOffsetsResponsePartition {
        partition_index: index.to_wire(),
        start_offset: offset.start.map_or(-1, Offset::to_wire),
        leader_epoch: offset.leader_epoch.to_wire(),
        lag: offset.lag.and_then(|lag| i64::try_from(lag).ok()).unwrap_or(-1),
        error_code: error_to_wire(result.err()),
        ..Default::default()
    }
}

pub(super) fn alter_offsets(
    request: alter::AlterShareGroupOffsetsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let (version, group) = (call.version, Arc::new(request.group_id));
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            (
                named_partition(&topic.topic_name, item.partition_index),
                offset_from_wire(item.start_offset),
            )
        })
    });
    let sim_request = simulated::AlterShareGroupOffsetsRequest {
        group: Arc::clone(&group),
        partitions: partitions.collect(),
    };
    CallPlan::forward(
        sim_request,
        move |sim_response: simulated::AlterShareGroupOffsetsResponse, cluster| {
            let partitions = sim_response.partitions.into_iter().map(|(partition, error)| {
                let (partition_index, error_code) =
                    (partition.partition.to_wire(), error_to_wire(error));
                (
                    partition.topic,
                    alter::AlterShareGroupOffsetsResponsePartition {
                        partition_index,
                        error_code,
                        ..Default::default()
                    },
                )
            });
            let topics = by_topic(partitions).into_iter().map(|(topic_name, partitions)| {
                alter::AlterShareGroupOffsetsResponseTopic {
                    topic_id: topic_id(&topic_name, cluster),
                    topic_name,
                    partitions,
                    ..Default::default()
                }
            });
            let (error_code, error_message) =
                (error_to_wire(sim_response.error), message(sim_response.error, &group));
            CallPlan::respond(
                &alter::AlterShareGroupOffsetsResponse {
                    error_code,
                    error_message,
                    responses: topics.collect(),
                    ..Default::default()
                },
                version,
            )
        },
    )
}

pub(super) fn delete_offsets(
    request: delete::DeleteShareGroupOffsetsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let (version, group) = (call.version, Arc::new(request.group_id));
    let topics = request.topics.into_iter().map(|topic| topic.topic_name).collect();
    let sim_request =
        simulated::DeleteShareGroupOffsetsRequest { group: Arc::clone(&group), topics };
    CallPlan::forward(
        sim_request,
        move |sim_response: simulated::DeleteShareGroupOffsetsResponse, cluster| {
            let topics = sim_response.topics.into_iter().map(|(topic_name, error)| {
                let exists = cluster.image.topic_by_name(&topic_name).is_some();
                let error_message =
                    (error == Some(ErrorCode::UnknownTopicOrPartition)).then(|| {
                        if exists {
                            "There is no offset information to delete."
                        } else {
                            "This server does not host this topic-partition."
                        }
                        .to_owned()
                    });
                delete::DeleteShareGroupOffsetsResponseTopic {
                    topic_id: if error.is_none() {
                        topic_id(&topic_name, cluster)
                    } else {
                        Uuid::default()
                    },
                    topic_name,
                    error_code: error_to_wire(error),
                    error_message,
                    ..Default::default()
                }
            });
            let (error_code, error_message) =
                (error_to_wire(sim_response.error), message(sim_response.error, &group));
            CallPlan::respond(
                &delete::DeleteShareGroupOffsetsResponse {
                    error_code,
                    error_message,
                    responses: topics.collect(),
                    ..Default::default()
                },
                version,
            )
        },
    )
}
