//! The APIs of the consumer group protocol (KIP-848): ConsumerGroupHeartbeat and ConsumerGroupDescribe.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal::protocol::{
    ConsumerGroupDescribeRequest as DescribeQuery, ConsumerGroupDescribeResponse as DescribeReply,
    ConsumerGroupHeartbeatRequest as BeatQuery, ConsumerGroupHeartbeatResponse as BeatReply, DescribedGroup as GroupReply,
    DescribedMember, NamedPartition,
};
use tribunal::security::{Operation, ResourceKind};
use tribunal_wire::messages::consumer_group_describe::{
    Assignment as Described, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedGroup, Member,
    TopicPartitions as DescribedPartitions,
};
use tribunal_wire::messages::consumer_group_heartbeat::{
    AnsweredTopicPartitions, Assignment, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};

use super::{by_topic, reasons};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, millis_of, number_of, topic_of, uuid_of};

/// The first version in which the client generates its own member ID (KIP-1082). In earlier versions, the coordinator assigns the
/// ID.
const WITH_OWN_ID: i16 = 1;

pub(super) fn heartbeat(request: ConsumerGroupHeartbeatRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    if request.member_id.is_empty() && at.number >= WITH_OWN_ID {
        let denial = call.cluster.need(Operation::Read, ResourceKind::Group, &request.group_id).err();
        let error_code = denial.unwrap_or(ErrorCode::InvalidRequest).number();
        let error_message = denial.is_none().then(|| "MemberId can't be empty.".to_owned());
        return CallPlan::answer(&ConsumerGroupHeartbeatResponse { error_code, error_message, ..Default::default() }, at);
    }
    let owned = request.topic_partitions.map(|topics| {
        let partitions = topics.into_iter().flat_map(|topic| {
            let id = topic_of(topic.topic_id).unwrap_or(TopicId(u32::MAX));
            let index = |partition: i32| PartitionIndex(u32::try_from(partition).unwrap_or(u32::MAX));
            topic.partitions.into_iter().map(move |partition| TopicPartition::new(id, index(partition)))
        });
        partitions.collect()
    });
    let query = BeatQuery {
        group: Arc::new(request.group_id),
        member: Arc::new(request.member_id),
        epoch: request.member_epoch,
        instance: request.instance_id.map(Arc::new),
        rack: request.rack_id,
        client: Arc::new(call.client.to_owned()),
        rebalance_timeout: (request.rebalance_timeout_ms >= 0).then(|| millis_of(request.rebalance_timeout_ms)),
        topics: request.subscribed_topic_names,
        pattern: request.subscribed_topic_regex,
        assignor: request.server_assignor,
        owned,
    };
    CallPlan::ask(query, move |reply: BeatReply, _| {
        let body = ConsumerGroupHeartbeatResponse {
            error_code: number_of(reply.error),
            error_message: None,
            member_id: Some(reply.member.to_string()),
            member_epoch: reply.epoch,
            heartbeat_interval_ms: i32::try_from(reply.heartbeat_interval.as_millis()).unwrap_or(i32::MAX),
            assignment: reply.assignment.map(|partitions| assignment(&partitions)),
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}

fn assignment(partitions: &[TopicPartition]) -> Assignment {
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics.entry(partition.topic).or_default().push(partition.partition.on_wire());
    }
    let topics = topics.into_iter();
    let topics =
        topics.map(|(topic, partitions)| AnsweredTopicPartitions { topic_id: uuid_of(topic), partitions, ..Default::default() });
    Assignment { topic_partitions: topics.collect(), ..Default::default() }
}

pub(super) fn describe(request: ConsumerGroupDescribeRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let groups = request.group_ids.into_iter().map(Arc::new).collect();
    CallPlan::ask(DescribeQuery { groups }, move |reply: DescribeReply, cluster| {
        let groups = reply.groups.into_iter().map(|(group, result)| {
            let described = described(group.to_string(), result, cluster);
            let is_asked = request.include_authorized_operations && described.error_code == 0;
            DescribedGroup { authorized_operations: cluster.operations(is_asked, ResourceKind::Group, &group), ..described }
        });
        CallPlan::answer(&ConsumerGroupDescribeResponse { groups: groups.collect(), ..Default::default() }, at)
    })
}

fn described(group_id: String, result: Result<GroupReply, ErrorCode>, cluster: &BrokerCluster<'_>) -> DescribedGroup {
    match result {
        Ok(group) => DescribedGroup {
            group_id,
            group_state: group.state.text().to_owned(),
            group_epoch: group.epoch,
            assignment_epoch: group.epoch,
            assignor_name: group.assignor,
            members: group.members.into_iter().map(|member| of_member(member, cluster)).collect(),
            ..Default::default()
        },
        Err(error) => DescribedGroup {
            error_code: error.number(),
            error_message: reasons::of_group(error, &group_id),
            group_id,
            ..Default::default()
        },
    }
}

fn of_member(member: DescribedMember, cluster: &BrokerCluster<'_>) -> Member {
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

fn partitions(partitions: Vec<NamedPartition>, cluster: &BrokerCluster<'_>) -> Described {
    let topics = by_topic(partitions.into_iter().map(|item| (item.topic, item.partition.on_wire()))).into_iter();
    let topics = topics.map(|(topic_name, partitions)| DescribedPartitions {
        topic_id: cluster.image.topic_by_name(&topic_name).map(|topic| uuid_of(topic.id)).unwrap_or_default(),
        topic_name,
        partitions,
        ..Default::default()
    });
    Described { topic_partitions: topics.collect(), ..Default::default() }
}
