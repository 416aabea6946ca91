//! Tests group membership under both protocols, committed offsets, and the admin APIs for groups.

use bytes::Bytes;
use tribunal_wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use tribunal_wire::messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse};
use tribunal_wire::messages::join_group::{
    JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
};
use tribunal_wire::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberIdentity};
use tribunal_wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse,
};
use tribunal_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchResponse, OffsetFetchResponsePartition,
};
use tribunal_wire::messages::sync_group::{
    SyncGroupRequest, SyncGroupRequestAssignment, SyncGroupResponse,
};

use crate::client::{Client, Cluster, code, retry};

/// Builds a consumer protocol heartbeat, which either joins the group or reports the member's owned
/// partitions.
pub fn heartbeat(
    topics: Option<Vec<String>>,
    member: &str,
    epoch: i32,
) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: "packers".to_owned(),
        member_id: member.to_owned(),
        member_epoch: epoch,
        rebalance_timeout_ms: if epoch == 0 { 5_000 } else { -1 },
        subscribed_topic_names: topics,
        topic_partitions: (epoch == 0).then(Vec::new),
        ..Default::default()
    }
}

/// Joins the `packers` group with a subscription to `orders`.
pub fn join(
    coordinator: &mut Client,
    version: i16,
    member: &str,
) -> ConsumerGroupHeartbeatResponse {
    let request = heartbeat(Some(vec!["orders".to_owned()]), member, 0);
    retry(|| {
        let joined: ConsumerGroupHeartbeatResponse = coordinator.send(68, version, &request);
        (!is_loading(joined.error_code)).then_some(joined)
    })
}

pub fn is_loading(error: i16) -> bool {
    [code::COORDINATOR_LOADING, code::COORDINATOR_NOT_AVAILABLE, code::NOT_COORDINATOR]
        .contains(&error)
}

fn commit(offset: i64) -> OffsetCommitRequest {
    let partitions =
        vec![OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic {
        name: "orders".to_owned(),
        partitions,
        ..Default::default()
    }];
    OffsetCommitRequest { group_id: "packers".to_owned(), topics, ..Default::default() }
}

fn fetch_offset(
    coordinator: &mut Client,
    version: i16,
    group: &str,
) -> (i16, OffsetFetchResponsePartition) {
    let topics = vec![OffsetFetchRequestTopic {
        name: "orders".to_owned(),
        partition_indexes: vec![0],
        ..Default::default()
    }];
    let request = OffsetFetchRequest {
        group_id: group.to_owned(),
        topics: Some(topics),
        ..Default::default()
    };
    let fetched: OffsetFetchResponse = coordinator.send(9, version, &request);
    (
        fetched.error_code,
        fetched.topics.first().map(|topic| topic.partitions[0].clone()).unwrap_or_default(),
    )
}

/// Builds the first JoinGroup request of a consumer whose subscription is `metadata`.
pub fn join_request(group: &str, metadata: Bytes) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: group.to_owned(),
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 30_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            metadata,
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// Clients that predate KIP-1082, such as Java 3.9, let the coordinator assign their member ID.
#[test]
fn heartbeat_v0_assigns_member_id() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let mut coordinator = cluster.coordinator(0, "packers");
    let joined = join(&mut coordinator, 0, "");
    let member = joined.member_id.expect("the response has a member ID");
    assert_eq!((joined.error_code, joined.member_epoch, member.is_empty()), (0, 1, false));
    let second_response: ConsumerGroupHeartbeatResponse =
        coordinator.send(68, 0, &heartbeat(None, &member, 1));
    assert_eq!((second_response.error_code, second_response.member_epoch), (0, 1));
    assert_eq!(join(&mut coordinator, 1, "").error_code, code::INVALID_REQUEST);
}

#[test]
fn admin_removes_consumer_protocol_member() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let mut coordinator = cluster.coordinator(0, "packers");
    assert_eq!(join(&mut coordinator, 1, "anna").error_code, 0);
    let members = ["anna", "bert"]
        .map(|member| MemberIdentity { member_id: member.to_owned(), ..Default::default() });
    let request = LeaveGroupRequest {
        group_id: "packers".to_owned(),
        members: members.into(),
        ..Default::default()
    };
    let left: LeaveGroupResponse = coordinator.send(13, 5, &request);
    assert_eq!(
        left.members.iter().map(|member| member.error_code).collect::<Vec<_>>(),
        [0, code::UNKNOWN_MEMBER_ID]
    );
    let fenced: ConsumerGroupHeartbeatResponse =
        coordinator.send(68, 1, &heartbeat(None, "anna", 1));
    assert_eq!(fenced.error_code, code::UNKNOWN_MEMBER_ID);
}

/// A consumer interprets offset -1 as "no committed offset" and applies `auto.offset.reset`. If the
/// broker returned 0 instead of -1, the consumer would reprocess every record.
#[test]
fn preserves_committed_offset_of_minus_one() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let mut coordinator = cluster.coordinator(0, "packers");
    for offset in [5, -1] {
        let committed = retry(|| {
            let committed: OffsetCommitResponse = coordinator.send(8, 8, &commit(offset));
            Some(committed.topics[0].partitions[0].error_code).filter(|error| !is_loading(*error))
        });
        assert_eq!(committed, 0);
        let (error, fetched) = fetch_offset(&mut coordinator, 7, "packers");
        assert_eq!((error, fetched.error_code, fetched.committed_offset), (0, 0, offset));
    }
}

/// Version 1 has no top-level error code, so kafka-go only checks the partition errors.
#[test]
fn offset_fetch_v1_returns_group_error_per_partition() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    drop(cluster.coordinator(0, "packers"));
    let non_coordinator = (1..=3).map(|broker| cluster.connect(broker)).find_map(|mut other| {
        let (error, _) = fetch_offset(&mut other, 7, "packers");
        (error == code::NOT_COORDINATOR).then_some(other)
    });
    let (error, partition) = fetch_offset(
        &mut non_coordinator.expect("some broker is not the coordinator"),
        1,
        "packers",
    );
    assert_eq!(
        (error, partition.error_code, partition.committed_offset),
        (0, code::NOT_COORDINATOR, -1)
    );
}

#[test]
fn offset_commit_error_for_unknown_group_depends_on_api_version() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let mut coordinator = cluster.coordinator(0, "packers");
    let request = OffsetCommitRequest {
        generation_id_or_member_epoch: 4,
        member_id: "anna".to_owned(),
        ..commit(1)
    };
    for (version, expected) in [(8, code::ILLEGAL_GENERATION), (9, code::GROUP_ID_NOT_FOUND)] {
        let error = retry(|| {
            let committed: OffsetCommitResponse = coordinator.send(8, version, &request);
            Some(committed.topics[0].partitions[0].error_code).filter(|error| !is_loading(*error))
        });
        assert_eq!(error, expected, "version {version}");
    }
}

/// kafka-python and kafka-go parse other members' subscriptions, which may contain library-specific
/// user data.
#[test]
fn describe_groups_preserves_member_metadata() {
    let cluster = Cluster::start();
    let mut coordinator = cluster.coordinator(0, "packers");
    // These bytes are a version 0 subscription with user data.
    let metadata = Bytes::from_static(b"\0\0\0\0\0\x01\0\x06orders\0\0\0\x04mine");
    let mut request = join_request("packers", metadata.clone());
    let joined = retry(|| {
        let joined: JoinGroupResponse = coordinator.send(11, 5, &request);
        request.member_id.clone_from(&joined.member_id);
        (joined.error_code == 0).then_some(joined)
    });
    let assignment =
        Bytes::from_static(b"\0\0\0\0\0\x01\0\x06orders\0\0\0\x01\0\0\0\0\0\0\0\x05yours");
    let item = SyncGroupRequestAssignment {
        member_id: joined.member_id.clone(),
        assignment: assignment.clone(),
        ..Default::default()
    };
    let request = SyncGroupRequest {
        group_id: "packers".to_owned(),
        generation_id: joined.generation_id,
        member_id: joined.member_id,
        assignments: vec![item],
        ..Default::default()
    };
    let synced: SyncGroupResponse = coordinator.send(14, 3, &request);
    assert_eq!((synced.error_code, &synced.assignment), (0, &assignment));
    let groups = vec!["packers".to_owned()];
    let described: DescribeGroupsResponse =
        coordinator.send(15, 5, &DescribeGroupsRequest { groups, ..Default::default() });
    let member = &described.groups[0].members[0];
    assert_eq!((&member.member_metadata, &member.member_assignment), (&metadata, &assignment));
}

/// A Connect worker and a consumer may use the same protocol names, but their protocols are
/// incompatible.
#[test]
fn connect_worker_cannot_join_consumer_group() {
    let cluster = Cluster::start();
    let mut coordinator = cluster.coordinator(0, "packers");
    let mut join = |protocol_type: &str| {
        let mut request = JoinGroupRequest {
            protocol_type: protocol_type.to_owned(),
            ..join_request("packers", Bytes::from_static(b"mine"))
        };
        retry(|| {
            let joined: JoinGroupResponse = coordinator.send(11, 5, &request);
            request.member_id.clone_from(&joined.member_id);
            Some(joined.error_code)
                .filter(|error| !is_loading(*error) && *error != code::MEMBER_ID_REQUIRED)
        })
    };
    assert_eq!(join("consumer"), 0);
    assert_eq!(join("connect"), code::INCONSISTENT_GROUP_PROTOCOL);
}

#[test]
fn empty_group_id_can_store_offsets_but_cannot_have_members() {
    let cluster =
        Cluster::from_scenario("name = 'groups'\nduration = '1h'\ncluster = { brokers = 3 }");
    cluster.create_topic("orders", 1);
    assert_eq!(fetch_offset(&mut cluster.connect(1), 7, "packers").0, code::NOT_COORDINATOR);
    let mut coordinator = cluster.coordinator(0, "");
    retry(|| {
        let _: OffsetCommitResponse =
            coordinator.send(8, 7, &OffsetCommitRequest { group_id: String::new(), ..commit(0) });
        let (error, partition) = fetch_offset(&mut coordinator, 7, "");
        (error == 0 && partition.committed_offset == 0).then_some(())
    });
    let joined: JoinGroupResponse = coordinator.send(11, 5, &join_request("", Bytes::new()));
    assert_eq!(joined.error_code, tribunal_core::error::ErrorCode::InvalidGroupId.number());
    let request = ConsumerGroupHeartbeatRequest {
        group_id: String::new(),
        ..heartbeat(Some(Vec::new()), "a", 0)
    };
    assert_eq!(
        coordinator.send::<ConsumerGroupHeartbeatResponse>(68, 1, &request).error_code,
        code::INVALID_REQUEST
    );
}
