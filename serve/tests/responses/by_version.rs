//! Checks the error codes for rejected requests in every version of every API. In older API
//! versions, Kafka replaces newer errors with fallback codes, which clients use to decide whether
//! to retry.
//!
//! `kafka-errors.tsv` contains Apache Kafka's responses to the same requests. If `KAFKA_BOOTSTRAP`
//! is set, this test queries the cluster at that address and regenerates `kafka-errors.tsv` instead
//! of comparing against the file.

mod shares;

use std::fmt::{Debug, Write as _};

use bytes::Bytes;
use tribunal_wire::messages::{
    add_offsets_to_txn, add_partitions_to_txn, add_raft_voter, alter_client_quotas as alter_quotas,
    alter_configs, alter_partition_reassignments, alter_replica_log_dirs,
    alter_user_scram_credentials as alter_users, api_versions, consumer_group_describe,
    consumer_group_heartbeat, create_acls, create_partitions, create_topics, delete_acls,
    delete_groups, delete_records, delete_topics, describe_acls, describe_client_quotas,
    describe_cluster, describe_configs, describe_groups, describe_log_dirs, describe_producers,
    describe_quorum, describe_topic_partitions, describe_transactions,
    describe_user_scram_credentials as describe_users, elect_leaders, end_txn, fetch,
    find_coordinator, heartbeat, incremental_alter_configs, init_producer_id, join_group,
    leave_group, list_config_resources, list_groups, list_offsets, list_partition_reassignments,
    list_transactions, metadata, offset_commit, offset_delete, offset_fetch,
    offset_for_leader_epoch, produce, remove_raft_voter, sasl_authenticate, sasl_handshake,
    sync_group, txn_offset_commit, update_features, write_txn_markers,
};
use tribunal_wire::{APIS, NAMES, Uuid, Wire};

use crate::client::{Client, Cluster, batch, code, produce_request, retry};
use crate::groups::{is_loading, join_request};

const RECORDED: &str = include_str!("kafka-errors.tsv");
const UNKNOWN_ID: Uuid = Uuid([7; 16]);

/// A request that is sent in every version of its API.
struct TestCase {
    api: i16,
    /// The reason why Kafka rejects the request.
    description: &'static str,
    send: fn(&CaseContext<'_>) -> String,
}

struct CaseContext<'c> {
    cluster: &'c Cluster,
    api: i16,
    version: i16,
    /// The topic ID of `orders`.
    orders: Uuid,
    /// A group ID or transactional ID that is unique to this request.
    unique_id: String,
}

impl CaseContext<'_> {
    /// Sends a request and returns the error codes in the broker's response.
    fn errors<T: Wire + Debug>(&self, client: &mut Client, request: &impl Wire) -> String {
        retry(|| {
            let Some(response) = client.try_send::<T>(self.api, self.version, request) else {
                return Some("closed".to_owned());
            };
            let errors = errors_in(&response);
            // Retry while a new cluster is still starting up.
            let is_early = errors
                .iter()
                .any(|error| is_loading(*error) || *error == code::CONCURRENT_TRANSACTIONS);
            (!is_early).then(|| errors.iter().map(i16::to_string).collect::<Vec<_>>().join("+"))
        })
    }

    fn send_to_any<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.connect(1), request)
    }

    fn send_to_leader<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.leader("orders"), request)
    }

    fn send_to_group_coordinator<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.coordinator(0, &self.unique_id), request)
    }

    fn send_to_txn_coordinator<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.coordinator(1, &self.unique_id), request)
    }

    /// Returns the ID and epoch of a producer that has been fenced.
    fn fenced_producer(&self) -> (i64, i16) {
        let old = self.cluster.producer(&self.unique_id);
        self.cluster.producer(&self.unique_id);
        old
    }

    /// Joins the group with a `group.instance.id` and returns the generation.
    fn static_member(&self) -> i32 {
        let request = join_group::JoinGroupRequest {
            group_instance_id: Some("anna".to_owned()),
            ..join_request(&self.unique_id, Bytes::new())
        };
        let mut coordinator = self.cluster.coordinator(0, &self.unique_id);
        retry(|| {
            let joined: join_group::JoinGroupResponse = coordinator.send(11, 5, &request);
            (joined.error_code == 0).then_some(joined.generation_id)
        })
    }
}

/// Returns the distinct error codes in a response, or 0 if there are none. In every message type,
/// the names of the error fields end in `error_code`.
fn errors_in(response: &impl Debug) -> Vec<i16> {
    let text = format!("{response:?}");
    let numbers = text.split("error_code: ").skip(1).map(|rest| {
        let end = rest.find(|ch: char| ch != '-' && !ch.is_ascii_digit()).unwrap_or(rest.len());
        rest[..end].parse().expect("the error code is a number")
    });
    let mut errors: Vec<i16> = numbers.filter(|error| *error != 0).collect();
    errors.dedup();
    if errors.is_empty() { vec![0] } else { errors }
}

const RECORDS: &[TestCase] = &[
    TestCase {
        api: 0,
        description: "a write outside of a transaction",
        send: |context| {
            let (id, epoch) = context.cluster.producer(&context.unique_id);
            let mut request =
                produce_request(batch(Some((id, epoch, 0))), Some(&context.unique_id));
            request.topic_data[0].topic_id = context.orders;
            context.send_to_leader::<produce::ProduceResponse>(&request)
        },
    },
    TestCase {
        api: 0,
        description: "a fenced producer",
        send: |context| {
            let (id, epoch) = context.fenced_producer();
            let mut request =
                produce_request(batch(Some((id, epoch, 0))), Some(&context.unique_id));
            request.topic_data[0].topic_id = context.orders;
            context.send_to_leader::<produce::ProduceResponse>(&request)
        },
    },
    TestCase {
        api: 0,
        description: "an unknown topic",
        send: |context| {
            let mut request = produce_request(batch(None), None);
            (request.topic_data[0].name, request.topic_data[0].topic_id) =
                ("parcels".to_owned(), UNKNOWN_ID);
            context.send_to_any::<produce::ProduceResponse>(&request)
        },
    },
    TestCase {
        api: 1,
        description: "an unknown topic",
        send: |context| {
            context.send_to_any::<fetch::FetchResponse>(&fetch_request("parcels", UNKNOWN_ID, -1))
        },
    },
    TestCase {
        api: 1,
        description: "a leader epoch to come",
        send: |context| {
            context.send_to_leader::<fetch::FetchResponse>(&fetch_request(
                "orders",
                context.orders,
                99,
            ))
        },
    },
    TestCase {
        api: 2,
        description: "the earliest offset that is to be uploaded",
        send: |context| {
            context.send_to_leader::<list_offsets::ListOffsetsResponse>(&list_request(-6, -1))
        },
    },
    TestCase {
        api: 2,
        description: "the last offset of tiered storage",
        send: |context| {
            context.send_to_leader::<list_offsets::ListOffsetsResponse>(&list_request(-5, -1))
        },
    },
    TestCase {
        api: 2,
        description: "the earliest local offset",
        send: |context| {
            context.send_to_leader::<list_offsets::ListOffsetsResponse>(&list_request(-4, -1))
        },
    },
    TestCase {
        api: 2,
        description: "the offset of the largest timestamp",
        send: |context| {
            context.send_to_leader::<list_offsets::ListOffsetsResponse>(&list_request(-3, -1))
        },
    },
    TestCase {
        api: 2,
        description: "a leader epoch to come",
        send: |context| {
            context.send_to_leader::<list_offsets::ListOffsetsResponse>(&list_request(-1, 99))
        },
    },
    TestCase {
        api: 3,
        description: "a name that no topic can have",
        send: |context| {
            let topic = metadata::MetadataRequestTopic {
                name: Some("a/b".to_owned()),
                ..Default::default()
            };
            let request =
                metadata::MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
            context.send_to_any::<metadata::MetadataResponse>(&request)
        },
    },
    TestCase {
        api: 3,
        description: "an id without a name",
        send: |context| {
            let topic = metadata::MetadataRequestTopic {
                name: None,
                topic_id: UNKNOWN_ID,
                ..Default::default()
            };
            let request =
                metadata::MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
            // The topic name is not nullable before version 10.
            if context.version < 10 {
                "-".to_owned()
            } else {
                context.send_to_any::<metadata::MetadataResponse>(&request)
            }
        },
    },
    TestCase {
        api: 21,
        description: "an offset that is not there",
        send: |context| delete_records_before(context, 1 << 40),
    },
    TestCase {
        api: 21,
        description: "a negative offset that is not -1",
        send: |context| delete_records_before(context, -2),
    },
    TestCase {
        api: 23,
        description: "a leader epoch to come",
        send: |context| {
            let partition = offset_for_leader_epoch::OffsetForLeaderPartition {
                current_leader_epoch: 99,
                ..Default::default()
            };
            let topic = offset_for_leader_epoch::OffsetForLeaderTopic {
                topic: "orders".to_owned(),
                partitions: vec![partition],
                ..Default::default()
            };
            let request = offset_for_leader_epoch::OffsetForLeaderEpochRequest {
                replica_id: -1,
                topics: vec![topic],
                ..Default::default()
            };
            context
                .send_to_leader::<offset_for_leader_epoch::OffsetForLeaderEpochResponse>(&request)
        },
    },
];

fn delete_records_before(context: &CaseContext<'_>, offset: i64) -> String {
    let partitions = vec![delete_records::DeleteRecordsPartition { offset, ..Default::default() }];
    let topics = vec![delete_records::DeleteRecordsTopic {
        name: "orders".to_owned(),
        partitions,
        ..Default::default()
    }];
    let request =
        delete_records::DeleteRecordsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    context.send_to_leader::<delete_records::DeleteRecordsResponse>(&request)
}

fn fetch_request(topic: &str, topic_id: Uuid, current_leader_epoch: i32) -> fetch::FetchRequest {
    let partition = fetch::FetchPartition {
        current_leader_epoch,
        partition_max_bytes: 1_000,
        ..Default::default()
    };
    let topic = fetch::FetchTopic {
        topic: topic.to_owned(),
        topic_id,
        partitions: vec![partition],
        ..Default::default()
    };
    fetch::FetchRequest { max_wait_ms: 1, topics: vec![topic], ..Default::default() }
}

fn list_request(timestamp: i64, current_leader_epoch: i32) -> list_offsets::ListOffsetsRequest {
    let partitions = vec![list_offsets::ListOffsetsPartition {
        current_leader_epoch,
        timestamp,
        ..Default::default()
    }];
    let topics = vec![list_offsets::ListOffsetsTopic {
        name: "orders".to_owned(),
        partitions,
        ..Default::default()
    }];
    list_offsets::ListOffsetsRequest {
        replica_id: -1,
        timeout_ms: 1_000,
        topics,
        ..Default::default()
    }
}

const GROUPS: &[TestCase] = &[
    TestCase {
        api: 8,
        description: "a group that is gone",
        send: |context| commit(context, 4, None),
    },
    TestCase {
        api: 8,
        description: "a static member that was replaced",
        send: |context| {
            let generation = context.static_member();
            commit(context, generation, Some("anna".to_owned()))
        },
    },
    TestCase {
        api: 8,
        description: "an old member epoch",
        send: |context| {
            let epoch = consumer_member(context);
            commit(context, epoch - 1, None)
        },
    },
    TestCase {
        api: 9,
        description: "an old member epoch",
        send: |context| {
            let epoch = consumer_member(context);
            let group = offset_fetch::OffsetFetchRequestGroup {
                group_id: context.unique_id.clone(),
                member_id: Some("bert".to_owned()),
                member_epoch: epoch - 1,
                topics: None,
                ..Default::default()
            };
            let topics = (context.version >= 2).then(Vec::new).or(Some(Vec::new()));
            let request = offset_fetch::OffsetFetchRequest {
                group_id: context.unique_id.clone(),
                topics,
                groups: vec![group],
                ..Default::default()
            };
            context.send_to_group_coordinator::<offset_fetch::OffsetFetchResponse>(&request)
        },
    },
    TestCase {
        api: 10,
        description: "the coordinator of a share group",
        send: |context| {
            let key = format!("packers:{}:0", "AAAAAAAAAAAAAAAAAAAAAQ");
            let request = find_coordinator::FindCoordinatorRequest {
                key: key.clone(),
                key_type: 3,
                coordinator_keys: vec![key],
                ..Default::default()
            };
            context.send_to_any::<find_coordinator::FindCoordinatorResponse>(&request)
        },
    },
    TestCase {
        api: 11,
        description: "a first request without a member id",
        send: |context| join(context, "", None),
    },
    TestCase {
        api: 11,
        description: "an unknown member",
        send: |context| join(context, "bert", None),
    },
    TestCase {
        api: 11,
        description: "a static member that was replaced",
        send: |context| {
            context.static_member();
            join(context, "bert", Some("anna".to_owned()))
        },
    },
    TestCase {
        api: 12,
        description: "an unknown member",
        send: |context| send_heartbeat(context, 1, None),
    },
    TestCase {
        api: 12,
        description: "a static member that was replaced",
        send: |context| {
            let generation = context.static_member();
            send_heartbeat(context, generation, Some("anna".to_owned()))
        },
    },
    TestCase { api: 13, description: "an unknown member", send: |context| leave(context, None) },
    TestCase {
        api: 13,
        description: "a static member that was replaced",
        send: |context| {
            context.static_member();
            leave(context, Some("anna".to_owned()))
        },
    },
    TestCase { api: 14, description: "an unknown member", send: |context| sync(context, 1, None) },
    TestCase {
        api: 14,
        description: "a static member that was replaced",
        send: |context| {
            let generation = context.static_member();
            sync(context, generation, Some("anna".to_owned()))
        },
    },
    TestCase {
        api: 15,
        description: "an unknown group",
        send: |context| {
            let request = describe_groups::DescribeGroupsRequest {
                groups: vec![context.unique_id.clone()],
                ..Default::default()
            };
            context.send_to_group_coordinator::<describe_groups::DescribeGroupsResponse>(&request)
        },
    },
    TestCase {
        api: 16,
        description: "an unknown state",
        send: |context| {
            let states_filter =
                if context.version >= 4 { vec!["Asleep".to_owned()] } else { Vec::new() };
            let request = list_groups::ListGroupsRequest { states_filter, ..Default::default() };
            context.send_to_group_coordinator::<list_groups::ListGroupsResponse>(&request)
        },
    },
    TestCase {
        api: 42,
        description: "an unknown group",
        send: |context| {
            let request = delete_groups::DeleteGroupsRequest {
                groups_names: vec![context.unique_id.clone()],
                ..Default::default()
            };
            context.send_to_group_coordinator::<delete_groups::DeleteGroupsResponse>(&request)
        },
    },
    TestCase {
        api: 47,
        description: "an unknown group",
        send: |context| {
            let request = offset_delete::OffsetDeleteRequest {
                group_id: context.unique_id.clone(),
                ..Default::default()
            };
            context.send_to_group_coordinator::<offset_delete::OffsetDeleteResponse>(&request)
        },
    },
    TestCase {
        api: 68,
        description: "an unknown member",
        send: |context| {
            consumer_member(context);
            let request = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
                group_id: context.unique_id.clone(),
                member_id: "carl".to_owned(),
                member_epoch: 1,
                ..Default::default()
            };
            context.send_to_group_coordinator::<consumer_group_heartbeat::ConsumerGroupHeartbeatResponse>(&request)
        },
    },
    TestCase { api: 68, description: "a first request without a member id", send: join_consumers },
    TestCase {
        api: 69,
        description: "an unknown group",
        send: |context| {
            let request = consumer_group_describe::ConsumerGroupDescribeRequest {
                group_ids: vec![context.unique_id.clone()],
                ..Default::default()
            };
            context.send_to_group_coordinator::<consumer_group_describe::ConsumerGroupDescribeResponse>(&request)
        },
    },
];

fn commit(context: &CaseContext<'_>, generation: i32, group_instance_id: Option<String>) -> String {
    let topic = offset_commit::OffsetCommitRequestTopic {
        name: "orders".to_owned(),
        topic_id: context.orders,
        partitions: vec![offset_commit::OffsetCommitRequestPartition::default()],
        ..Default::default()
    };
    let request = offset_commit::OffsetCommitRequest {
        group_id: context.unique_id.clone(),
        generation_id_or_member_epoch: generation,
        member_id: "bert".to_owned(),
        group_instance_id: group_instance_id.filter(|_| context.version >= 7),
        topics: vec![topic],
        ..Default::default()
    };
    context.send_to_group_coordinator::<offset_commit::OffsetCommitResponse>(&request)
}

/// Sends a JoinGroup request. Member `bert` no longer owns the `group.instance.id`.
fn join(context: &CaseContext<'_>, member: &str, group_instance_id: Option<String>) -> String {
    let (member_id, group_instance_id) =
        (member.to_owned(), group_instance_id.filter(|_| context.version >= 5));
    let request = join_group::JoinGroupRequest {
        member_id,
        group_instance_id,
        ..join_request(&context.unique_id, Bytes::new())
    };
    context.send_to_group_coordinator::<join_group::JoinGroupResponse>(&request)
}

fn send_heartbeat(
    context: &CaseContext<'_>,
    generation_id: i32,
    group_instance_id: Option<String>,
) -> String {
    let request = heartbeat::HeartbeatRequest {
        group_id: context.unique_id.clone(),
        generation_id,
        member_id: "bert".to_owned(),
        group_instance_id: group_instance_id.filter(|_| context.version >= 3),
        ..Default::default()
    };
    context.send_to_group_coordinator::<heartbeat::HeartbeatResponse>(&request)
}

fn leave(context: &CaseContext<'_>, group_instance_id: Option<String>) -> String {
    let member = leave_group::MemberIdentity {
        member_id: "bert".to_owned(),
        group_instance_id,
        ..Default::default()
    };
    let request = leave_group::LeaveGroupRequest {
        group_id: context.unique_id.clone(),
        member_id: "bert".to_owned(),
        members: vec![member],
        ..Default::default()
    };
    context.send_to_group_coordinator::<leave_group::LeaveGroupResponse>(&request)
}

fn sync(
    context: &CaseContext<'_>,
    generation_id: i32,
    group_instance_id: Option<String>,
) -> String {
    let request = sync_group::SyncGroupRequest {
        group_id: context.unique_id.clone(),
        generation_id,
        member_id: "bert".to_owned(),
        group_instance_id: group_instance_id.filter(|_| context.version >= 3),
        protocol_type: Some("consumer".to_owned()),
        protocol_name: Some("range".to_owned()),
        ..Default::default()
    };
    context.send_to_group_coordinator::<sync_group::SyncGroupResponse>(&request)
}

/// Joins a group as the member `bert` using the consumer protocol, and returns the member epoch.
fn consumer_member(context: &CaseContext<'_>) -> i32 {
    let mut coordinator = context.cluster.coordinator(0, &context.unique_id);
    let mut join = |member: &str, epoch: i32| {
        let request = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
            group_id: context.unique_id.clone(),
            member_id: member.to_owned(),
            member_epoch: epoch,
            rebalance_timeout_ms: if epoch == 0 { 5_000 } else { -1 },
            subscribed_topic_names: (epoch == 0).then(|| vec!["orders".to_owned()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        retry(|| {
            let joined: consumer_group_heartbeat::ConsumerGroupHeartbeatResponse =
                coordinator.send(68, 1, &request);
            (joined.error_code == 0).then_some(joined.member_epoch)
        })
    };
    join("bert", 0)
}

fn join_consumers(context: &CaseContext<'_>) -> String {
    let request = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
        group_id: context.unique_id.clone(),
        rebalance_timeout_ms: 5_000,
        subscribed_topic_names: Some(vec!["orders".to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    context.send_to_group_coordinator::<consumer_group_heartbeat::ConsumerGroupHeartbeatResponse>(
        &request,
    )
}

const TRANSACTIONS: &[TestCase] = &[
    TestCase {
        api: 22,
        description: "a fenced producer",
        send: |context| {
            let (producer_id, producer_epoch) = context.fenced_producer();
            let request = init_producer_id::InitProducerIdRequest {
                transactional_id: Some(context.unique_id.clone()),
                transaction_timeout_ms: 60_000,
                producer_id,
                producer_epoch,
                ..Default::default()
            };
            context.send_to_txn_coordinator::<init_producer_id::InitProducerIdResponse>(&request)
        },
    },
    TestCase {
        api: 24,
        description: "a fenced producer",
        send: |context| {
            let (id, epoch) = context.fenced_producer();
            add_partitions(context, id, epoch, "orders")
        },
    },
    TestCase {
        api: 24,
        description: "an unknown topic",
        send: |context| {
            let (id, epoch) = context.cluster.producer(&context.unique_id);
            add_partitions(context, id, epoch, "parcels")
        },
    },
    TestCase {
        api: 25,
        description: "a fenced producer",
        send: |context| {
            let (producer_id, producer_epoch) = context.fenced_producer();
            let request = add_offsets_to_txn::AddOffsetsToTxnRequest {
                transactional_id: context.unique_id.clone(),
                producer_id,
                producer_epoch,
                group_id: "packers".to_owned(),
                ..Default::default()
            };
            context.send_to_txn_coordinator::<add_offsets_to_txn::AddOffsetsToTxnResponse>(&request)
        },
    },
    TestCase {
        api: 26,
        description: "a fenced producer",
        send: |context| {
            let (id, epoch) = context.fenced_producer();
            end_transaction(context, id, epoch)
        },
    },
    TestCase {
        api: 26,
        description: "no transaction",
        send: |context| {
            let (id, epoch) = context.cluster.producer(&context.unique_id);
            end_transaction(context, id, epoch)
        },
    },
    TestCase {
        api: 27,
        description: "an unknown topic",
        send: |context| {
            let topic = write_txn_markers::WritableTxnMarkerTopic {
                name: "parcels".to_owned(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            let marker = write_txn_markers::WritableTxnMarker {
                producer_id: 1,
                topics: vec![topic],
                ..Default::default()
            };
            let request = write_txn_markers::WriteTxnMarkersRequest {
                markers: vec![marker],
                ..Default::default()
            };
            context.send_to_any::<write_txn_markers::WriteTxnMarkersResponse>(&request)
        },
    },
    TestCase {
        api: 28,
        description: "a fenced producer",
        send: |context| {
            let (id, epoch) = context.fenced_producer();
            commit_in_transaction(context, id, epoch, -1)
        },
    },
    TestCase {
        api: 28,
        description: "a group that is gone",
        send: |context| {
            let (id, epoch) = context.cluster.producer(&context.unique_id);
            commit_in_transaction(context, id, epoch, 4)
        },
    },
    TestCase {
        api: 61,
        description: "an unknown topic",
        send: |context| {
            let topic = describe_producers::TopicRequest {
                name: "parcels".to_owned(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            let request = describe_producers::DescribeProducersRequest {
                topics: vec![topic],
                ..Default::default()
            };
            context.send_to_any::<describe_producers::DescribeProducersResponse>(&request)
        },
    },
    TestCase {
        api: 65,
        description: "an unknown transactional id",
        send: |context| {
            let transactional_ids = vec![context.unique_id.clone()];
            let request = describe_transactions::DescribeTransactionsRequest {
                transactional_ids,
                ..Default::default()
            };
            context.send_to_txn_coordinator::<describe_transactions::DescribeTransactionsResponse>(
                &request,
            )
        },
    },
    TestCase {
        api: 66,
        description: "a pattern that is none",
        send: |context| {
            let transactional_id_pattern = (context.version >= 2).then(|| "(".to_owned());
            let request = list_transactions::ListTransactionsRequest {
                transactional_id_pattern,
                ..Default::default()
            };
            context.send_to_txn_coordinator::<list_transactions::ListTransactionsResponse>(&request)
        },
    },
];

fn add_partitions(
    context: &CaseContext<'_>,
    producer_id: i64,
    producer_epoch: i16,
    topic: &str,
) -> String {
    let topics = vec![add_partitions_to_txn::AddPartitionsToTxnTopic {
        name: topic.to_owned(),
        partitions: vec![0],
        ..Default::default()
    }];
    let transaction = add_partitions_to_txn::AddPartitionsToTxnTransaction {
        transactional_id: context.unique_id.clone(),
        producer_id,
        producer_epoch,
        topics: topics.clone(),
        ..Default::default()
    };
    let request = add_partitions_to_txn::AddPartitionsToTxnRequest {
        transactions: vec![transaction],
        v3_and_below_transactional_id: context.unique_id.clone(),
        v3_and_below_producer_id: producer_id,
        v3_and_below_producer_epoch: producer_epoch,
        v3_and_below_topics: topics,
        ..Default::default()
    };
    context.send_to_txn_coordinator::<add_partitions_to_txn::AddPartitionsToTxnResponse>(&request)
}

fn end_transaction(context: &CaseContext<'_>, producer_id: i64, producer_epoch: i16) -> String {
    let transactional_id = context.unique_id.clone();
    let request = end_txn::EndTxnRequest {
        transactional_id,
        producer_id,
        producer_epoch,
        committed: true,
        ..Default::default()
    };
    context.send_to_txn_coordinator::<end_txn::EndTxnResponse>(&request)
}

fn commit_in_transaction(
    context: &CaseContext<'_>,
    producer_id: i64,
    producer_epoch: i16,
    generation: i32,
) -> String {
    let topic = txn_offset_commit::TxnOffsetCommitRequestTopic {
        name: "orders".to_owned(),
        partitions: vec![txn_offset_commit::TxnOffsetCommitRequestPartition::default()],
        ..Default::default()
    };
    // Before version 3, the request does not identify the member.
    let is_member = generation >= 0 && context.version >= 3;
    let request = txn_offset_commit::TxnOffsetCommitRequest {
        transactional_id: context.unique_id.clone(),
        group_id: context.unique_id.clone(),
        producer_id,
        producer_epoch,
        generation_id: if is_member { generation } else { -1 },
        member_id: if is_member { "bert".to_owned() } else { String::new() },
        topics: vec![topic],
        ..Default::default()
    };
    context.send_to_group_coordinator::<txn_offset_commit::TxnOffsetCommitResponse>(&request)
}

const TOPICS: &[TestCase] = &[
    TestCase {
        api: 19,
        description: "a topic that is there",
        send: |context| {
            let topic = create_topics::CreatableTopic {
                num_partitions: 1,
                replication_factor: 1,
                ..new_topic("orders")
            };
            create(context, topic)
        },
    },
    TestCase {
        api: 19,
        description: "the broker's own number of partitions",
        send: |context| create(context, new_topic(&context.unique_id)),
    },
    TestCase {
        api: 20,
        description: "an unknown topic",
        send: |context| {
            let topic =
                delete_topics::DeleteTopicState { topic_id: UNKNOWN_ID, ..Default::default() };
            let topic_names = vec!["parcels".to_owned()];
            let request = delete_topics::DeleteTopicsRequest {
                topics: vec![topic],
                topic_names,
                timeout_ms: 10_000,
                ..Default::default()
            };
            context.send_to_any::<delete_topics::DeleteTopicsResponse>(&request)
        },
    },
    TestCase {
        api: 37,
        description: "no more partitions than before",
        send: |context| {
            let topic = create_partitions::CreatePartitionsTopic {
                name: "orders".to_owned(),
                count: 1,
                assignments: None,
                ..Default::default()
            };
            let request = create_partitions::CreatePartitionsRequest {
                topics: vec![topic],
                timeout_ms: 10_000,
                ..Default::default()
            };
            context.send_to_any::<create_partitions::CreatePartitionsResponse>(&request)
        },
    },
    TestCase {
        api: 43,
        description: "an election that is not needed",
        send: |context| {
            let topic = elect_leaders::TopicPartitions {
                topic: "orders".to_owned(),
                partitions: vec![0],
                ..Default::default()
            };
            let request = elect_leaders::ElectLeadersRequest {
                topic_partitions: Some(vec![topic]),
                timeout_ms: 10_000,
                ..Default::default()
            };
            context.send_to_any::<elect_leaders::ElectLeadersResponse>(&request)
        },
    },
    TestCase {
        api: 45,
        description: "an unknown topic",
        send: |context| {
            let partition = alter_partition_reassignments::ReassignablePartition {
                replicas: Some(vec![1]),
                ..Default::default()
            };
            let topic = alter_partition_reassignments::ReassignableTopic {
                name: "parcels".to_owned(),
                partitions: vec![partition],
                ..Default::default()
            };
            let request = alter_partition_reassignments::AlterPartitionReassignmentsRequest {
                topics: vec![topic],
                ..Default::default()
            };
            context
                .send_to_any::<alter_partition_reassignments::AlterPartitionReassignmentsResponse>(
                    &request,
                )
        },
    },
    TestCase {
        api: 46,
        description: "an unknown topic",
        send: |context| {
            let topic = list_partition_reassignments::ListPartitionReassignmentsTopics {
                name: "parcels".to_owned(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            let request = list_partition_reassignments::ListPartitionReassignmentsRequest {
                topics: Some(vec![topic]),
                ..Default::default()
            };
            context.send_to_any::<list_partition_reassignments::ListPartitionReassignmentsResponse>(
                &request,
            )
        },
    },
    TestCase {
        api: 75,
        description: "an unknown topic",
        send: |context| {
            let topic = describe_topic_partitions::TopicRequest {
                name: "parcels".to_owned(),
                ..Default::default()
            };
            let request = describe_topic_partitions::DescribeTopicPartitionsRequest {
                topics: vec![topic],
                ..Default::default()
            };
            context
                .send_to_any::<describe_topic_partitions::DescribeTopicPartitionsResponse>(&request)
        },
    },
];

fn new_topic(name: &str) -> create_topics::CreatableTopic {
    create_topics::CreatableTopic {
        name: name.to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        ..Default::default()
    }
}

fn create(context: &CaseContext<'_>, topic: create_topics::CreatableTopic) -> String {
    let request = create_topics::CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 10_000,
        validate_only: true,
        ..Default::default()
    };
    context.send_to_any::<create_topics::CreateTopicsResponse>(&request)
}

const CLUSTER: &[TestCase] = &[
    TestCase {
        api: 18,
        description: "a client without a name",
        send: |context| {
            context.send_to_any::<api_versions::ApiVersionsResponse>(
                &api_versions::ApiVersionsRequest::default(),
            )
        },
    },
    TestCase {
        api: 29,
        description: "no authorizer",
        send: |context| {
            let request = describe_acls::DescribeAclsRequest {
                resource_type_filter: 2,
                operation: 2,
                permission_type: 3,
                ..Default::default()
            };
            context.send_to_any::<describe_acls::DescribeAclsResponse>(&request)
        },
    },
    TestCase {
        api: 30,
        description: "no authorizer",
        send: |context| {
            let creation = create_acls::AclCreation {
                resource_type: 2,
                resource_name: "orders".to_owned(),
                principal: "User:anna".to_owned(),
                host: "*".to_owned(),
                operation: 3,
                permission_type: 3,
                ..Default::default()
            };
            let request =
                create_acls::CreateAclsRequest { creations: vec![creation], ..Default::default() };
            context.send_to_any::<create_acls::CreateAclsResponse>(&request)
        },
    },
    TestCase {
        api: 31,
        description: "no authorizer",
        send: |context| {
            let filter = delete_acls::DeleteAclsFilter {
                resource_type_filter: 2,
                operation: 3,
                permission_type: 3,
                ..Default::default()
            };
            let request =
                delete_acls::DeleteAclsRequest { filters: vec![filter], ..Default::default() };
            context.send_to_any::<delete_acls::DeleteAclsResponse>(&request)
        },
    },
    TestCase {
        api: 32,
        description: "an unknown topic",
        send: |context| {
            let resource = describe_configs::DescribeConfigsResource {
                resource_type: 2,
                resource_name: "parcels".to_owned(),
                configuration_keys: None,
                ..Default::default()
            };
            let request = describe_configs::DescribeConfigsRequest {
                resources: vec![resource],
                ..Default::default()
            };
            context.send_to_any::<describe_configs::DescribeConfigsResponse>(&request)
        },
    },
    TestCase {
        api: 33,
        description: "an unknown topic",
        send: |context| {
            let resource = alter_configs::AlterConfigsResource {
                resource_type: 2,
                resource_name: "parcels".to_owned(),
                ..Default::default()
            };
            let request = alter_configs::AlterConfigsRequest {
                resources: vec![resource],
                ..Default::default()
            };
            context.send_to_any::<alter_configs::AlterConfigsResponse>(&request)
        },
    },
    TestCase {
        api: 34,
        description: "an unknown directory",
        send: |context| {
            let topics = vec![alter_replica_log_dirs::AlterReplicaLogDirTopic {
                name: "orders".to_owned(),
                partitions: vec![0],
                ..Default::default()
            }];
            let dir = alter_replica_log_dirs::AlterReplicaLogDir {
                path: "/nowhere".to_owned(),
                topics,
                ..Default::default()
            };
            let request = alter_replica_log_dirs::AlterReplicaLogDirsRequest {
                dirs: vec![dir],
                ..Default::default()
            };
            context.send_to_any::<alter_replica_log_dirs::AlterReplicaLogDirsResponse>(&request)
        },
    },
    TestCase {
        api: 35,
        description: "an unknown topic",
        send: |context| {
            let topic = describe_log_dirs::DescribableLogDirTopic {
                topic: "parcels".to_owned(),
                partitions: vec![0],
                ..Default::default()
            };
            let request = describe_log_dirs::DescribeLogDirsRequest {
                topics: Some(vec![topic]),
                ..Default::default()
            };
            context.send_to_any::<describe_log_dirs::DescribeLogDirsResponse>(&request)
        },
    },
    TestCase {
        api: 44,
        description: "an unknown topic",
        send: |context| {
            let resource = incremental_alter_configs::AlterConfigsResource {
                resource_type: 2,
                resource_name: "parcels".to_owned(),
                ..Default::default()
            };
            let request = incremental_alter_configs::IncrementalAlterConfigsRequest {
                resources: vec![resource],
                ..Default::default()
            };
            context
                .send_to_any::<incremental_alter_configs::IncrementalAlterConfigsResponse>(&request)
        },
    },
    TestCase {
        api: 55,
        description: "a topic without a quorum",
        send: |context| {
            let partitions = vec![describe_quorum::PartitionData::default()];
            let topic = describe_quorum::TopicData {
                topic_name: "orders".to_owned(),
                partitions,
                ..Default::default()
            };
            let request = describe_quorum::DescribeQuorumRequest {
                topics: vec![topic],
                ..Default::default()
            };
            context.send_to_any::<describe_quorum::DescribeQuorumResponse>(&request)
        },
    },
    TestCase {
        api: 57,
        description: "an unknown feature",
        send: |context| {
            let update = update_features::FeatureUpdateKey {
                feature: "no.such.feature".to_owned(),
                max_version_level: 1,
                ..Default::default()
            };
            let request = update_features::UpdateFeaturesRequest {
                feature_updates: vec![update],
                ..Default::default()
            };
            context.send_to_any::<update_features::UpdateFeaturesResponse>(&request)
        },
    },
    TestCase {
        api: 60,
        description: "the controllers, asked from a broker",
        send: |context| {
            let request = describe_cluster::DescribeClusterRequest {
                endpoint_type: if context.version >= 1 { 2 } else { 1 },
                ..Default::default()
            };
            context.send_to_any::<describe_cluster::DescribeClusterResponse>(&request)
        },
    },
    TestCase {
        api: 74,
        description: "an unknown type of resource",
        send: |context| {
            let resource_types = if context.version >= 1 { vec![99] } else { Vec::new() };
            let request = list_config_resources::ListConfigResourcesRequest {
                resource_types,
                ..Default::default()
            };
            context.send_to_any::<list_config_resources::ListConfigResourcesResponse>(&request)
        },
    },
    TestCase {
        api: 80,
        description: "another cluster",
        send: |context| {
            let request = add_raft_voter::AddRaftVoterRequest {
                cluster_id: Some("another".to_owned()),
                timeout_ms: 10_000,
                voter_id: 9,
                ..Default::default()
            };
            context.send_to_any::<add_raft_voter::AddRaftVoterResponse>(&request)
        },
    },
    TestCase {
        api: 81,
        description: "another cluster",
        send: |context| {
            let request = remove_raft_voter::RemoveRaftVoterRequest {
                cluster_id: Some("another".to_owned()),
                voter_id: 9,
                ..Default::default()
            };
            context.send_to_any::<remove_raft_voter::RemoveRaftVoterResponse>(&request)
        },
    },
];

const USERS: &[TestCase] = &[
    TestCase {
        api: 17,
        description: "a port without SASL",
        send: |context| {
            let request = sasl_handshake::SaslHandshakeRequest {
                mechanism: "PLAIN".to_owned(),
                ..Default::default()
            };
            context.send_to_any::<sasl_handshake::SaslHandshakeResponse>(&request)
        },
    },
    TestCase {
        api: 36,
        description: "a port without SASL",
        send: |context| {
            context.send_to_any::<sasl_authenticate::SaslAuthenticateResponse>(
                &sasl_authenticate::SaslAuthenticateRequest::default(),
            )
        },
    },
    TestCase {
        api: 48,
        description: "nothing",
        send: |context| {
            context.send_to_any::<describe_client_quotas::DescribeClientQuotasResponse>(
                &describe_client_quotas::DescribeClientQuotasRequest::default(),
            )
        },
    },
    TestCase {
        api: 49,
        description: "an empty entity",
        send: |context| {
            let request = alter_quotas::AlterClientQuotasRequest {
                entries: vec![Default::default()],
                ..Default::default()
            };
            context.send_to_any::<alter_quotas::AlterClientQuotasResponse>(&request)
        },
    },
    TestCase {
        api: 50,
        description: "an unknown user",
        send: |context| {
            let users = Some(vec![describe_users::UserName {
                name: "nobody".to_owned(),
                ..Default::default()
            }]);
            let request =
                describe_users::DescribeUserScramCredentialsRequest { users, ..Default::default() };
            context.send_to_any::<describe_users::DescribeUserScramCredentialsResponse>(&request)
        },
    },
    TestCase {
        api: 51,
        description: "an unknown user",
        send: |context| {
            let deletions = vec![alter_users::ScramCredentialDeletion {
                name: "nobody".to_owned(),
                mechanism: 1,
                ..Default::default()
            }];
            let request =
                alter_users::AlterUserScramCredentialsRequest { deletions, ..Default::default() };
            context.send_to_any::<alter_users::AlterUserScramCredentialsResponse>(&request)
        },
    },
];

/// Returns one line per test case, listing the error codes from the first version to the last.
fn run_all_cases(cluster: &Cluster) -> String {
    let orders = cluster.create_topic("orders", 1);
    let mut text =
        "api\twhat Kafka objects to\terrors from the first version to the last\n".to_owned();
    for api in APIS {
        let name = NAMES.iter().find(|(key, _)| *key == api.key).map_or("?", |(_, name)| name);
        let cases = [RECORDS, GROUPS, TRANSACTIONS, TOPICS, CLUSTER, USERS, shares::SHARES]
            .into_iter()
            .flatten()
            .filter(|candidate| candidate.api == api.key);
        for (number, case) in cases.enumerate() {
            let errors = (api.first..=api.last).map(|version| {
                let unique_id = format!("{name}-{number}-{version}");
                (case.send)(&CaseContext { cluster, api: api.key, version, orders, unique_id })
            });
            let errors: Vec<String> = errors.collect();
            writeln!(text, "{name}\t{}\t{}", case.description, errors.join(" "))
                .expect("writing to a String cannot fail");
        }
    }
    text
}

#[test]
fn error_codes_match_kafka_in_every_version() {
    if let Ok(bootstrap) = std::env::var("KAFKA_BOOTSTRAP") {
        let text = run_all_cases(&Cluster::external(bootstrap));
        std::fs::write(
            concat!(env!("CARGO_MANIFEST_DIR"), "/tests/responses/kafka-errors.tsv"),
            text,
        )
        .expect("kafka-errors.tsv is writable");
        return;
    }
    let results = run_all_cases(&Cluster::start());
    let differences: Vec<_> =
        RECORDED.lines().zip(results.lines()).filter(|(kafka, actual)| kafka != actual).collect();
    assert!(differences.is_empty(), "responses differ (Kafka, actual): {differences:#?}");
    assert_eq!(results.lines().count(), RECORDED.lines().count());
    for api in APIS.iter().filter(|api| !crate::disabled::covers(api.key)) {
        let name = NAMES.iter().find(|(key, _)| *key == api.key).map_or("?", |(_, name)| name);
        assert!(
            RECORDED.lines().any(|line| line.split('\t').next() == Some(name)),
            "{name} has no recorded request"
        );
    }
}
