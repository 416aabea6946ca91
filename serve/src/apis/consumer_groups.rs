//! The APIs of the consumer group protocol (KIP-848): ConsumerGroupHeartbeat and
//! ConsumerGroupDescribe.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal_core::protocol::{
    ConsumerGroupDescribeRequest as DescribeQuery, ConsumerGroupDescribeResponse as DescribeReply,
    ConsumerGroupHeartbeatRequest as BeatQuery, ConsumerGroupHeartbeatResponse as BeatReply,
    DescribedGroup as GroupReply, DescribedMember, NamedPartition,
};
use tribunal_core::security::{Operation, ResourceKind};
use tribunal_core::sorted::SortedMap;
use tribunal_wire::messages::consumer_group_describe::{
    Assignment as Described, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse,
    DescribedGroup, Member, TopicPartitions as DescribedPartitions,
};
use tribunal_wire::messages::consumer_group_heartbeat::{
    AnsweredTopicPartitions, Assignment, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
};

use super::{by_topic, error_messages};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{
    ClusterView, ToWire as _, duration_from_wire, error_to_wire, topic_from_uuid, topic_uuid,
};

/// The first version in which the client generates its own member ID (KIP-1082). In earlier
/// versions, the coordinator assigns the ID.
const CLIENT_MEMBER_ID_VERSION: i16 = 1;

pub(super) fn heartbeat(request: ConsumerGroupHeartbeatRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    if request.member_id.is_empty() && version.number >= CLIENT_MEMBER_ID_VERSION {
        let auth_error =
            call.cluster.authorize(Operation::Read, ResourceKind::Group, &request.group_id).err();
        let error_code = auth_error.unwrap_or(ErrorCode::InvalidRequest).number();
        let error_message = auth_error.is_none().then(|| "MemberId can't be empty.".to_owned());
        return CallPlan::respond(
            &ConsumerGroupHeartbeatResponse { error_code, error_message, ..Default::default() },
            version,
        );
    }
    let owned = request.topic_partitions.map(|topics| {
        let partitions = topics.into_iter().flat_map(|topic| {
            let id = topic_from_uuid(topic.topic_id).unwrap_or(TopicId(u32::MAX));
            let index =
                |partition: i32| PartitionIndex(u32::try_from(partition).unwrap_or(u32::MAX));
            topic
                .partitions
                .into_iter()
                .map(move |partition| TopicPartition::new(id, index(partition)))
        });
        partitions.collect()
    });
    let sim_request = BeatQuery {
        group: Arc::new(request.group_id),
        member: Arc::new(request.member_id),
        epoch: request.member_epoch,
        instance: request.instance_id.map(Arc::new),
        rack: request.rack_id,
        client: Arc::new(call.client.to_owned()),
        rebalance_timeout: (request.rebalance_timeout_ms >= 0)
            .then(|| duration_from_wire(request.rebalance_timeout_ms)),
        topics: request.subscribed_topic_names,
        pattern: request.subscribed_topic_regex,
        assignor: request.server_assignor,
        owned,
    };
    CallPlan::forward(sim_request, move |sim_response: BeatReply, _| {
        let body = ConsumerGroupHeartbeatResponse {
            error_code: error_to_wire(sim_response.error),
            error_message: None,
            member_id: Some(sim_response.member.to_string()),
            member_epoch: sim_response.epoch,
            heartbeat_interval_ms: i32::try_from(sim_response.heartbeat_interval.as_millis())
                .unwrap_or(i32::MAX),
            assignment: sim_response.assignment.map(|partitions| assignment(&partitions)),
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

fn assignment(partitions: &[TopicPartition]) -> Assignment {
    let mut topics: SortedMap<TopicId, Vec<i32>> = SortedMap::new();
    for partition in partitions {
        topics.entry(partition.topic).or_default().push(partition.partition.to_wire());
    }
    let topics = topics.into_iter();
    let topics = topics.map(|(topic, partitions)| AnsweredTopicPartitions {
        topic_id: topic_uuid(topic),
        partitions,
        ..Default::default()
    });
    Assignment { topic_partitions: topics.collect(), ..Default::default() }
}

pub(super) fn describe(request: ConsumerGroupDescribeRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let groups = request.group_ids.into_iter().map(Arc::new).collect();
    CallPlan::forward(DescribeQuery { groups }, move |sim_response: DescribeReply, cluster| {
        let groups = sim_response.groups.into_iter().map(|(group, result)| {
            let description = described_group(group.to_string(), result, cluster);
            let include_operations =
                request.include_authorized_operations && description.error_code == 0;
            DescribedGroup {
                authorized_operations: cluster.authorized_operations(
                    include_operations,
                    ResourceKind::Group,
                    &group,
                ),
                ..description
            }
        });
        CallPlan::respond(
            &ConsumerGroupDescribeResponse { groups: groups.collect(), ..Default::default() },
            version,
        )
    })
}

fn described_group(
    group_id: String,
    result: Result<GroupReply, ErrorCode>,
    cluster: &ClusterView<'_>,
) -> DescribedGroup {
    match result {
        Ok(group) => DescribedGroup {
            group_id,
            group_state: group.state.text().to_owned(),
            group_epoch: group.epoch,
            assignment_epoch: group.epoch,
            assignor_name: group.assignor,
            members: group
                .members
                .into_iter()
                .map(|member| member_to_wire(member, cluster))
                .collect(),
            ..Default::default()
        },
        Err(error) => DescribedGroup {
            error_code: error.number(),
            error_message: error_messages::for_group(error, &group_id),
            group_id,
            ..Default::default()
        },
    }
}

fn member_to_wire(member: DescribedMember, cluster: &ClusterView<'_>) -> Member {
    Member {
        member_id: member.member.to_string(),
        instance_id: member.instance.as_deref().cloned(),
        member_epoch: member.epoch,
        client_id: member.client.to_string(),
        client_host: "/127.0.0.1".to_owned(),
        subscribed_topic_names: member.topics,
        assignment: partitions(member.assignment, cluster),
        target_assignment: partitions(member.target, cluster),
        // Member type 1 means that the member uses the consumer protocol.
        member_type: 1,
        ..Default::default()
    }
}

fn partitions(partitions: Vec<NamedPartition>, cluster: &ClusterView<'_>) -> Described {
    let topics =
        by_topic(partitions.into_iter().map(|item| (item.topic, item.partition.to_wire())))
            .into_iter();
    let topics = topics.map(|(topic_name, partitions)| DescribedPartitions {
        topic_id: cluster
            .image
            .topic_by_name(&topic_name)
            .map(|topic| topic_uuid(topic.id))
            .unwrap_or_default(),
        topic_name,
        partitions,
        ..Default::default()
    });
    Described { topic_partitions: topics.collect(), ..Default::default() }
}
