//! The rejected requests of share groups.

use tribunal_wire::messages::{
    alter_share_group_offsets as alter, delete_share_group_offsets as delete,
    describe_share_group_offsets as offsets, share_acknowledge as acknowledge,
    share_fetch as fetch, share_group_describe as describe, share_group_heartbeat as heartbeat,
};

use super::{CaseContext, TestCase, consumer_member};

/// Kafka requires a member ID to be a UUID in Base64.
const MEMBER: &str = "AAAAAAAAAAAAAAAAAAAAAg";

pub(super) const SHARES: &[TestCase] = &[
    TestCase {
        api: 76,
        description: "an unknown group",
        send: |context| send_heartbeat(context, 3, None),
    },
    TestCase {
        api: 76,
        description: "a first request without topics",
        send: |context| send_heartbeat(context, 0, None),
    },
    TestCase {
        api: 76,
        description: "the ID of a consumer group",
        send: |context| {
            consumer_member(context);
            send_heartbeat(context, 0, Some("orders"))
        },
    },
    TestCase {
        api: 77,
        description: "an unknown group",
        send: |context| {
            let request = describe::ShareGroupDescribeRequest {
                group_ids: vec![context.unique_id.clone()],
                ..Default::default()
            };
            context.send_to_group_coordinator::<describe::ShareGroupDescribeResponse>(&request)
        },
    },
    TestCase {
        api: 78,
        description: "an unknown session",
        send: |context| send_share_fetch(context, 3, false),
    },
    TestCase {
        api: 78,
        description: "an acknowledgment in a first request",
        send: |context| send_share_fetch(context, 0, true),
    },
    TestCase {
        api: 79,
        description: "an unknown session",
        send: |context| send_acknowledge(context, 3),
    },
    TestCase {
        api: 79,
        description: "a request that opens a session",
        send: |context| send_acknowledge(context, 0),
    },
    TestCase {
        api: 90,
        description: "an unknown group",
        send: |context| {
            let group = offsets::DescribeShareGroupOffsetsRequestGroup {
                group_id: context.unique_id.clone(),
                topics: None,
                ..Default::default()
            };
            let request = offsets::DescribeShareGroupOffsetsRequest {
                groups: vec![group],
                ..Default::default()
            };
            context
                .send_to_group_coordinator::<offsets::DescribeShareGroupOffsetsResponse>(&request)
        },
    },
    TestCase {
        api: 91,
        description: "an unknown topic",
        send: |context| reset_offsets(context, "nothing"),
    },
    TestCase {
        api: 92,
        description: "an unknown group",
        send: |context| {
            let topics = vec![delete::DeleteShareGroupOffsetsRequestTopic {
                topic_name: "orders".to_owned(),
                ..Default::default()
            }];
            let request = delete::DeleteShareGroupOffsetsRequest {
                group_id: context.unique_id.clone(),
                topics,
                ..Default::default()
            };
            context.send_to_group_coordinator::<delete::DeleteShareGroupOffsetsResponse>(&request)
        },
    },
];

fn send_heartbeat(context: &CaseContext<'_>, member_epoch: i32, topic: Option<&str>) -> String {
    let request = heartbeat::ShareGroupHeartbeatRequest {
        group_id: context.unique_id.clone(),
        member_id: MEMBER.to_owned(),
        member_epoch,
        subscribed_topic_names: topic.map(|topic| vec![topic.to_owned()]),
        ..Default::default()
    };
    context.send_to_group_coordinator::<heartbeat::ShareGroupHeartbeatResponse>(&request)
}

fn send_share_fetch(
    context: &CaseContext<'_>,
    share_session_epoch: i32,
    acknowledges: bool,
) -> String {
    let batch = fetch::AcknowledgementBatch { acknowledge_types: vec![1], ..Default::default() };
    let acknowledgement_batches = acknowledges.then_some(batch).into_iter().collect();
    let partitions = vec![fetch::FetchPartition { acknowledgement_batches, ..Default::default() }];
    let request = fetch::ShareFetchRequest {
        group_id: Some(context.unique_id.clone()),
        member_id: Some(MEMBER.to_owned()),
        share_session_epoch,
        max_records: 10,
        batch_size: 10,
        topics: vec![fetch::FetchTopic {
            topic_id: context.orders,
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    };
    context.send_to_leader::<fetch::ShareFetchResponse>(&request)
}

fn send_acknowledge(context: &CaseContext<'_>, share_session_epoch: i32) -> String {
    let request = acknowledge::ShareAcknowledgeRequest {
        group_id: Some(context.unique_id.clone()),
        member_id: Some(MEMBER.to_owned()),
        share_session_epoch,
        ..Default::default()
    };
    context.send_to_leader::<acknowledge::ShareAcknowledgeResponse>(&request)
}

fn reset_offsets(context: &CaseContext<'_>, topic: &str) -> String {
    let partitions = vec![alter::AlterShareGroupOffsetsRequestPartition::default()];
    let topics = vec![alter::AlterShareGroupOffsetsRequestTopic {
        topic_name: topic.to_owned(),
        partitions,
        ..Default::default()
    }];
    let request = alter::AlterShareGroupOffsetsRequest {
        group_id: context.unique_id.clone(),
        topics,
        ..Default::default()
    };
    context.send_to_group_coordinator::<alter::AlterShareGroupOffsetsResponse>(&request)
}
