//! The rejected requests of share groups.

use tribunal_wire::messages::{
    alter_share_group_offsets as alter, delete_share_group_offsets as delete, describe_share_group_offsets as offsets,
    share_acknowledge as acknowledge, share_fetch as fetch, share_group_describe as describe, share_group_heartbeat as heartbeat,
};

use super::{Asked, Situation, consumer_member};

/// Kafka requires a member ID to be a UUID in Base64.
const MEMBER: &str = "AAAAAAAAAAAAAAAAAAAAAg";

pub(super) const SHARES: &[Situation] = &[
    Situation { api: 76, what: "an unknown group", ask: |asked| beat(asked, 3, None) },
    Situation { api: 76, what: "a first request without topics", ask: |asked| beat(asked, 0, None) },
    Situation {
        api: 76,
        what: "the ID of a consumer group",
        ask: |asked| {
            consumer_member(asked);
            beat(asked, 0, Some("orders"))
        },
    },
    Situation {
        api: 77,
        what: "an unknown group",
        ask: |asked| {
            let request = describe::ShareGroupDescribeRequest { group_ids: vec![asked.own.clone()], ..Default::default() };
            asked.of_group::<describe::ShareGroupDescribeResponse>(&request)
        },
    },
    Situation { api: 78, what: "an unknown session", ask: |asked| fetch_from(asked, 3, false) },
    Situation { api: 78, what: "an acknowledgment in a first request", ask: |asked| fetch_from(asked, 0, true) },
    Situation { api: 79, what: "an unknown session", ask: |asked| acknowledge_in(asked, 3) },
    Situation { api: 79, what: "a request that opens a session", ask: |asked| acknowledge_in(asked, 0) },
    Situation {
        api: 90,
        what: "an unknown group",
        ask: |asked| {
            let group =
                offsets::DescribeShareGroupOffsetsRequestGroup { group_id: asked.own.clone(), topics: None, ..Default::default() };
            let request = offsets::DescribeShareGroupOffsetsRequest { groups: vec![group], ..Default::default() };
            asked.of_group::<offsets::DescribeShareGroupOffsetsResponse>(&request)
        },
    },
    Situation { api: 91, what: "an unknown topic", ask: |asked| reset(asked, "nothing") },
    Situation {
        api: 92,
        what: "an unknown group",
        ask: |asked| {
            let topics =
                vec![delete::DeleteShareGroupOffsetsRequestTopic { topic_name: "orders".to_owned(), ..Default::default() }];
            let request = delete::DeleteShareGroupOffsetsRequest { group_id: asked.own.clone(), topics, ..Default::default() };
            asked.of_group::<delete::DeleteShareGroupOffsetsResponse>(&request)
        },
    },
];

fn beat(asked: &Asked<'_>, member_epoch: i32, topic: Option<&str>) -> String {
    let request = heartbeat::ShareGroupHeartbeatRequest {
        group_id: asked.own.clone(),
        member_id: MEMBER.to_owned(),
        member_epoch,
        subscribed_topic_names: topic.map(|topic| vec![topic.to_owned()]),
        ..Default::default()
    };
    asked.of_group::<heartbeat::ShareGroupHeartbeatResponse>(&request)
}

fn fetch_from(asked: &Asked<'_>, share_session_epoch: i32, acknowledges: bool) -> String {
    let batch = fetch::AcknowledgementBatch { acknowledge_types: vec![1], ..Default::default() };
    let acknowledgement_batches = acknowledges.then_some(batch).into_iter().collect();
    let partitions = vec![fetch::FetchPartition { acknowledgement_batches, ..Default::default() }];
    let request = fetch::ShareFetchRequest {
        group_id: Some(asked.own.clone()),
        member_id: Some(MEMBER.to_owned()),
        share_session_epoch,
        max_records: 10,
        batch_size: 10,
        topics: vec![fetch::FetchTopic { topic_id: asked.orders, partitions, ..Default::default() }],
        ..Default::default()
    };
    asked.of_leader::<fetch::ShareFetchResponse>(&request)
}

fn acknowledge_in(asked: &Asked<'_>, share_session_epoch: i32) -> String {
    let request = acknowledge::ShareAcknowledgeRequest {
        group_id: Some(asked.own.clone()),
        member_id: Some(MEMBER.to_owned()),
        share_session_epoch,
        ..Default::default()
    };
    asked.of_leader::<acknowledge::ShareAcknowledgeResponse>(&request)
}

fn reset(asked: &Asked<'_>, topic: &str) -> String {
    let partitions = vec![alter::AlterShareGroupOffsetsRequestPartition::default()];
    let topics = vec![alter::AlterShareGroupOffsetsRequestTopic { topic_name: topic.to_owned(), partitions, ..Default::default() }];
    let request = alter::AlterShareGroupOffsetsRequest { group_id: asked.own.clone(), topics, ..Default::default() };
    asked.of_group::<alter::AlterShareGroupOffsetsResponse>(&request)
}
