//! Checks the error codes for rejected requests in every version of every API. In older API versions, Kafka replaces newer errors
//! with fallback codes, which clients use to decide whether to retry.
//!
//! `kafka-errors.tsv` contains Apache Kafka's responses to the same requests. If `KAFKA_BOOTSTRAP` is set, this test queries the
//! cluster at that address and regenerates `kafka-errors.tsv` instead of comparing against the file.

mod shares;

use std::fmt::{Debug, Write as _};

use bytes::Bytes;
use tribunal_wire::messages::{
    add_offsets_to_txn, add_partitions_to_txn, add_raft_voter, alter_client_quotas as alter_quotas, alter_configs,
    alter_partition_reassignments, alter_replica_log_dirs, alter_user_scram_credentials as alter_users, api_versions,
    consumer_group_describe, consumer_group_heartbeat, create_acls, create_partitions, create_topics, delete_acls, delete_groups,
    delete_records, delete_topics, describe_acls, describe_client_quotas, describe_cluster, describe_configs, describe_groups,
    describe_log_dirs, describe_producers, describe_quorum, describe_topic_partitions, describe_transactions,
    describe_user_scram_credentials as describe_users, elect_leaders, end_txn, fetch, find_coordinator, heartbeat,
    incremental_alter_configs, init_producer_id, join_group, leave_group, list_config_resources, list_groups, list_offsets,
    list_partition_reassignments, list_transactions, metadata, offset_commit, offset_delete, offset_fetch, offset_for_leader_epoch,
    produce, remove_raft_voter, sasl_authenticate, sasl_handshake, sync_group, txn_offset_commit, update_features,
    write_txn_markers,
};
use tribunal_wire::{APIS, NAMES, Uuid, Wire};

use crate::client::{Client, Cluster, batch, code, produce_request, retry};
use crate::groups::{is_loading, join_request};

const RECORDED: &str = include_str!("kafka-errors.tsv");
const UNKNOWN_ID: Uuid = Uuid([7; 16]);

/// A request that is sent in every version of its API.
struct Situation {
    api: i16,
    /// The reason why Kafka rejects the request.
    what: &'static str,
    ask: fn(&Asked<'_>) -> String,
}

struct Asked<'c> {
    cluster: &'c Cluster,
    api: i16,
    version: i16,
    /// The topic ID of `orders`.
    orders: Uuid,
    /// A group ID or transactional ID that is unique to this request.
    own: String,
}

impl Asked<'_> {
    /// Sends a request and returns the error codes in the broker's response.
    fn errors<T: Wire + Debug>(&self, client: &mut Client, request: &impl Wire) -> String {
        retry(|| {
            let Some(answer) = client.try_ask::<T>(self.api, self.version, request) else {
                return Some("closed".to_owned());
            };
            let errors = errors_in(&answer);
            // Retry while a new cluster is still starting up.
            let is_early = errors.iter().any(|error| is_loading(*error) || *error == code::CONCURRENT_TRANSACTIONS);
            (!is_early).then(|| errors.iter().map(i16::to_string).collect::<Vec<_>>().join("+"))
        })
    }

    fn of_any<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.connect(1), request)
    }

    fn of_leader<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.leader("orders"), request)
    }

    fn of_group<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.coordinator(0, &self.own), request)
    }

    fn of_producer<T: Wire + Debug>(&self, request: &impl Wire) -> String {
        self.errors::<T>(&mut self.cluster.coordinator(1, &self.own), request)
    }

    /// Returns the ID and epoch of a producer that has been fenced.
    fn fenced(&self) -> (i64, i16) {
        let old = self.cluster.producer(&self.own);
        self.cluster.producer(&self.own);
        old
    }

    /// Joins the group with a `group.instance.id` and returns the generation.
    fn static_member(&self) -> i32 {
        let request =
            join_group::JoinGroupRequest { group_instance_id: Some("anna".to_owned()), ..join_request(&self.own, Bytes::new()) };
        let mut coordinator = self.cluster.coordinator(0, &self.own);
        retry(|| {
            let joined: join_group::JoinGroupResponse = coordinator.ask(11, 5, &request);
            (joined.error_code == 0).then_some(joined.generation_id)
        })
    }
}

/// Returns the distinct error codes in a response, or 0 if there are none. In every message type, the names of the error fields end
/// in `error_code`.
fn errors_in(answer: &impl Debug) -> Vec<i16> {
    let text = format!("{answer:?}");
    let numbers = text.split("error_code: ").skip(1).map(|rest| {
        let end = rest.find(|sign: char| sign != '-' && !sign.is_ascii_digit()).unwrap_or(rest.len());
        rest[..end].parse().expect("an error is a number")
    });
    let mut errors: Vec<i16> = numbers.filter(|error| *error != 0).collect();
    errors.dedup();
    if errors.is_empty() { vec![0] } else { errors }
}

const RECORDS: &[Situation] = &[
    Situation {
        api: 0,
        what: "a write outside of a transaction",
        ask: |asked| {
            let (id, epoch) = asked.cluster.producer(&asked.own);
            let mut request = produce_request(batch(Some((id, epoch, 0))), Some(&asked.own));
            request.topic_data[0].topic_id = asked.orders;
            asked.of_leader::<produce::ProduceResponse>(&request)
        },
    },
    Situation {
        api: 0,
        what: "a fenced producer",
        ask: |asked| {
            let (id, epoch) = asked.fenced();
            let mut request = produce_request(batch(Some((id, epoch, 0))), Some(&asked.own));
            request.topic_data[0].topic_id = asked.orders;
            asked.of_leader::<produce::ProduceResponse>(&request)
        },
    },
    Situation {
        api: 0,
        what: "an unknown topic",
        ask: |asked| {
            let mut request = produce_request(batch(None), None);
            (request.topic_data[0].name, request.topic_data[0].topic_id) = ("parcels".to_owned(), UNKNOWN_ID);
            asked.of_any::<produce::ProduceResponse>(&request)
        },
    },
    Situation {
        api: 1,
        what: "an unknown topic",
        ask: |asked| asked.of_any::<fetch::FetchResponse>(&fetch_request("parcels", UNKNOWN_ID, -1)),
    },
    Situation {
        api: 1,
        what: "a leader epoch to come",
        ask: |asked| asked.of_leader::<fetch::FetchResponse>(&fetch_request("orders", asked.orders, 99)),
    },
    Situation {
        api: 2,
        what: "the earliest offset that is to be uploaded",
        ask: |asked| asked.of_leader::<list_offsets::ListOffsetsResponse>(&list_request(-6, -1)),
    },
    Situation {
        api: 2,
        what: "the last offset of tiered storage",
        ask: |asked| asked.of_leader::<list_offsets::ListOffsetsResponse>(&list_request(-5, -1)),
    },
    Situation {
        api: 2,
        what: "the earliest local offset",
        ask: |asked| asked.of_leader::<list_offsets::ListOffsetsResponse>(&list_request(-4, -1)),
    },
    Situation {
        api: 2,
        what: "the offset of the largest timestamp",
        ask: |asked| asked.of_leader::<list_offsets::ListOffsetsResponse>(&list_request(-3, -1)),
    },
    Situation {
        api: 2,
        what: "a leader epoch to come",
        ask: |asked| asked.of_leader::<list_offsets::ListOffsetsResponse>(&list_request(-1, 99)),
    },
    Situation {
        api: 3,
        what: "a name that no topic can have",
        ask: |asked| {
            let topic = metadata::MetadataRequestTopic { name: Some("a/b".to_owned()), ..Default::default() };
            let request = metadata::MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
            asked.of_any::<metadata::MetadataResponse>(&request)
        },
    },
    Situation {
        api: 3,
        what: "an id without a name",
        ask: |asked| {
            let topic = metadata::MetadataRequestTopic { name: None, topic_id: UNKNOWN_ID, ..Default::default() };
            let request = metadata::MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
            // The topic name is not nullable before version 10.
            if asked.version < 10 { "-".to_owned() } else { asked.of_any::<metadata::MetadataResponse>(&request) }
        },
    },
    Situation { api: 21, what: "an offset that is not there", ask: |asked| delete_records_before(asked, 1 << 40) },
    Situation { api: 21, what: "a negative offset that is not -1", ask: |asked| delete_records_before(asked, -2) },
    Situation {
        api: 23,
        what: "a leader epoch to come",
        ask: |asked| {
            let partition = offset_for_leader_epoch::OffsetForLeaderPartition { current_leader_epoch: 99, ..Default::default() };
            let topic = offset_for_leader_epoch::OffsetForLeaderTopic {
                topic: "orders".to_owned(),
                partitions: vec![partition],
                ..Default::default()
            };
            let request =
                offset_for_leader_epoch::OffsetForLeaderEpochRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
            asked.of_leader::<offset_for_leader_epoch::OffsetForLeaderEpochResponse>(&request)
        },
    },
];

fn delete_records_before(asked: &Asked<'_>, offset: i64) -> String {
    let partitions = vec![delete_records::DeleteRecordsPartition { offset, ..Default::default() }];
    let topics = vec![delete_records::DeleteRecordsTopic { name: "orders".to_owned(), partitions, ..Default::default() }];
    let request = delete_records::DeleteRecordsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    asked.of_leader::<delete_records::DeleteRecordsResponse>(&request)
}

fn fetch_request(topic: &str, topic_id: Uuid, current_leader_epoch: i32) -> fetch::FetchRequest {
    let partition = fetch::FetchPartition { current_leader_epoch, partition_max_bytes: 1_000, ..Default::default() };
    let topic = fetch::FetchTopic { topic: topic.to_owned(), topic_id, partitions: vec![partition], ..Default::default() };
    fetch::FetchRequest { max_wait_ms: 1, topics: vec![topic], ..Default::default() }
}

fn list_request(timestamp: i64, current_leader_epoch: i32) -> list_offsets::ListOffsetsRequest {
    let partitions = vec![list_offsets::ListOffsetsPartition { current_leader_epoch, timestamp, ..Default::default() }];
    let topics = vec![list_offsets::ListOffsetsTopic { name: "orders".to_owned(), partitions, ..Default::default() }];
    list_offsets::ListOffsetsRequest { replica_id: -1, timeout_ms: 1_000, topics, ..Default::default() }
}

const GROUPS: &[Situation] = &[
    Situation { api: 8, what: "a group that is gone", ask: |asked| commit(asked, 4, None) },
    Situation {
        api: 8,
        what: "a static member that was replaced",
        ask: |asked| {
            let generation = asked.static_member();
            commit(asked, generation, Some("anna".to_owned()))
        },
    },
    Situation {
        api: 8,
        what: "an old member epoch",
        ask: |asked| {
            let epoch = consumer_member(asked);
            commit(asked, epoch - 1, None)
        },
    },
    Situation {
        api: 9,
        what: "an old member epoch",
        ask: |asked| {
            let epoch = consumer_member(asked);
            let group = offset_fetch::OffsetFetchRequestGroup {
                group_id: asked.own.clone(),
                member_id: Some("bert".to_owned()),
                member_epoch: epoch - 1,
                topics: None,
                ..Default::default()
            };
            let topics = (asked.version >= 2).then(Vec::new).or(Some(Vec::new()));
            let request =
                offset_fetch::OffsetFetchRequest { group_id: asked.own.clone(), topics, groups: vec![group], ..Default::default() };
            asked.of_group::<offset_fetch::OffsetFetchResponse>(&request)
        },
    },
    Situation {
        api: 10,
        what: "the coordinator of a share group",
        ask: |asked| {
            let key = format!("packers:{}:0", "AAAAAAAAAAAAAAAAAAAAAQ");
            let request = find_coordinator::FindCoordinatorRequest {
                key: key.clone(),
                key_type: 3,
                coordinator_keys: vec![key],
                ..Default::default()
            };
            asked.of_any::<find_coordinator::FindCoordinatorResponse>(&request)
        },
    },
    Situation { api: 11, what: "a first request without a member id", ask: |asked| join(asked, "", None) },
    Situation { api: 11, what: "an unknown member", ask: |asked| join(asked, "bert", None) },
    Situation {
        api: 11,
        what: "a static member that was replaced",
        ask: |asked| {
            asked.static_member();
            join(asked, "bert", Some("anna".to_owned()))
        },
    },
    Situation { api: 12, what: "an unknown member", ask: |asked| beat(asked, 1, None) },
    Situation {
        api: 12,
        what: "a static member that was replaced",
        ask: |asked| {
            let generation = asked.static_member();
            beat(asked, generation, Some("anna".to_owned()))
        },
    },
    Situation { api: 13, what: "an unknown member", ask: |asked| leave(asked, None) },
    Situation {
        api: 13,
        what: "a static member that was replaced",
        ask: |asked| {
            asked.static_member();
            leave(asked, Some("anna".to_owned()))
        },
    },
    Situation { api: 14, what: "an unknown member", ask: |asked| sync(asked, 1, None) },
    Situation {
        api: 14,
        what: "a static member that was replaced",
        ask: |asked| {
            let generation = asked.static_member();
            sync(asked, generation, Some("anna".to_owned()))
        },
    },
    Situation {
        api: 15,
        what: "an unknown group",
        ask: |asked| {
            let request = describe_groups::DescribeGroupsRequest { groups: vec![asked.own.clone()], ..Default::default() };
            asked.of_group::<describe_groups::DescribeGroupsResponse>(&request)
        },
    },
    Situation {
        api: 16,
        what: "an unknown state",
        ask: |asked| {
            let states_filter = if asked.version >= 4 { vec!["Asleep".to_owned()] } else { Vec::new() };
            let request = list_groups::ListGroupsRequest { states_filter, ..Default::default() };
            asked.of_group::<list_groups::ListGroupsResponse>(&request)
        },
    },
    Situation {
        api: 42,
        what: "an unknown group",
        ask: |asked| {
            let request = delete_groups::DeleteGroupsRequest { groups_names: vec![asked.own.clone()], ..Default::default() };
            asked.of_group::<delete_groups::DeleteGroupsResponse>(&request)
        },
    },
    Situation {
        api: 47,
        what: "an unknown group",
        ask: |asked| {
            let request = offset_delete::OffsetDeleteRequest { group_id: asked.own.clone(), ..Default::default() };
            asked.of_group::<offset_delete::OffsetDeleteResponse>(&request)
        },
    },
    Situation {
        api: 68,
        what: "an unknown member",
        ask: |asked| {
            consumer_member(asked);
            let request = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
                group_id: asked.own.clone(),
                member_id: "carl".to_owned(),
                member_epoch: 1,
                ..Default::default()
            };
            asked.of_group::<consumer_group_heartbeat::ConsumerGroupHeartbeatResponse>(&request)
        },
    },
    Situation { api: 68, what: "a first request without a member id", ask: join_consumers },
    Situation {
        api: 69,
        what: "an unknown group",
        ask: |asked| {
            let request =
                consumer_group_describe::ConsumerGroupDescribeRequest { group_ids: vec![asked.own.clone()], ..Default::default() };
            asked.of_group::<consumer_group_describe::ConsumerGroupDescribeResponse>(&request)
        },
    },
];

fn commit(asked: &Asked<'_>, generation: i32, group_instance_id: Option<String>) -> String {
    let topic = offset_commit::OffsetCommitRequestTopic {
        name: "orders".to_owned(),
        topic_id: asked.orders,
        partitions: vec![offset_commit::OffsetCommitRequestPartition::default()],
        ..Default::default()
    };
    let request = offset_commit::OffsetCommitRequest {
        group_id: asked.own.clone(),
        generation_id_or_member_epoch: generation,
        member_id: "bert".to_owned(),
        group_instance_id: group_instance_id.filter(|_| asked.version >= 7),
        topics: vec![topic],
        ..Default::default()
    };
    asked.of_group::<offset_commit::OffsetCommitResponse>(&request)
}

/// Sends a JoinGroup request. Member `bert` no longer owns the `group.instance.id`.
fn join(asked: &Asked<'_>, member: &str, group_instance_id: Option<String>) -> String {
    let (member_id, group_instance_id) = (member.to_owned(), group_instance_id.filter(|_| asked.version >= 5));
    let request = join_group::JoinGroupRequest { member_id, group_instance_id, ..join_request(&asked.own, Bytes::new()) };
    asked.of_group::<join_group::JoinGroupResponse>(&request)
}

fn beat(asked: &Asked<'_>, generation_id: i32, group_instance_id: Option<String>) -> String {
    let request = heartbeat::HeartbeatRequest {
        group_id: asked.own.clone(),
        generation_id,
        member_id: "bert".to_owned(),
        group_instance_id: group_instance_id.filter(|_| asked.version >= 3),
        ..Default::default()
    };
    asked.of_group::<heartbeat::HeartbeatResponse>(&request)
}

fn leave(asked: &Asked<'_>, group_instance_id: Option<String>) -> String {
    let member = leave_group::MemberIdentity { member_id: "bert".to_owned(), group_instance_id, ..Default::default() };
    let request = leave_group::LeaveGroupRequest {
        group_id: asked.own.clone(),
        member_id: "bert".to_owned(),
        members: vec![member],
        ..Default::default()
    };
    asked.of_group::<leave_group::LeaveGroupResponse>(&request)
}

fn sync(asked: &Asked<'_>, generation_id: i32, group_instance_id: Option<String>) -> String {
    let request = sync_group::SyncGroupRequest {
        group_id: asked.own.clone(),
        generation_id,
        member_id: "bert".to_owned(),
        group_instance_id: group_instance_id.filter(|_| asked.version >= 3),
        protocol_type: Some("consumer".to_owned()),
        protocol_name: Some("range".to_owned()),
        ..Default::default()
    };
    asked.of_group::<sync_group::SyncGroupResponse>(&request)
}

/// Joins a group as the member `bert` using the consumer protocol, and returns the member epoch.
fn consumer_member(asked: &Asked<'_>) -> i32 {
    let mut coordinator = asked.cluster.coordinator(0, &asked.own);
    let mut join = |member: &str, epoch: i32| {
        let request = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
            group_id: asked.own.clone(),
            member_id: member.to_owned(),
            member_epoch: epoch,
            rebalance_timeout_ms: if epoch == 0 { 5_000 } else { -1 },
            subscribed_topic_names: (epoch == 0).then(|| vec!["orders".to_owned()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        retry(|| {
            let joined: consumer_group_heartbeat::ConsumerGroupHeartbeatResponse = coordinator.ask(68, 1, &request);
            (joined.error_code == 0).then_some(joined.member_epoch)
        })
    };
    join("bert", 0)
}

fn join_consumers(asked: &Asked<'_>) -> String {
    let request = consumer_group_heartbeat::ConsumerGroupHeartbeatRequest {
        group_id: asked.own.clone(),
        rebalance_timeout_ms: 5_000,
        subscribed_topic_names: Some(vec!["orders".to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    asked.of_group::<consumer_group_heartbeat::ConsumerGroupHeartbeatResponse>(&request)
}

const TRANSACTIONS: &[Situation] = &[
    Situation {
        api: 22,
        what: "a fenced producer",
        ask: |asked| {
            let (producer_id, producer_epoch) = asked.fenced();
            let request = init_producer_id::InitProducerIdRequest {
                transactional_id: Some(asked.own.clone()),
                transaction_timeout_ms: 60_000,
                producer_id,
                producer_epoch,
                ..Default::default()
            };
            asked.of_producer::<init_producer_id::InitProducerIdResponse>(&request)
        },
    },
    Situation {
        api: 24,
        what: "a fenced producer",
        ask: |asked| {
            let (id, epoch) = asked.fenced();
            add_partitions(asked, id, epoch, "orders")
        },
    },
    Situation {
        api: 24,
        what: "an unknown topic",
        ask: |asked| {
            let (id, epoch) = asked.cluster.producer(&asked.own);
            add_partitions(asked, id, epoch, "parcels")
        },
    },
    Situation {
        api: 25,
        what: "a fenced producer",
        ask: |asked| {
            let (producer_id, producer_epoch) = asked.fenced();
            let request = add_offsets_to_txn::AddOffsetsToTxnRequest {
                transactional_id: asked.own.clone(),
                producer_id,
                producer_epoch,
                group_id: "packers".to_owned(),
                ..Default::default()
            };
            asked.of_producer::<add_offsets_to_txn::AddOffsetsToTxnResponse>(&request)
        },
    },
    Situation {
        api: 26,
        what: "a fenced producer",
        ask: |asked| {
            let (id, epoch) = asked.fenced();
            end(asked, id, epoch)
        },
    },
    Situation {
        api: 26,
        what: "no transaction",
        ask: |asked| {
            let (id, epoch) = asked.cluster.producer(&asked.own);
            end(asked, id, epoch)
        },
    },
    Situation {
        api: 27,
        what: "an unknown topic",
        ask: |asked| {
            let topic = write_txn_markers::WritableTxnMarkerTopic {
                name: "parcels".to_owned(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            let marker = write_txn_markers::WritableTxnMarker { producer_id: 1, topics: vec![topic], ..Default::default() };
            let request = write_txn_markers::WriteTxnMarkersRequest { markers: vec![marker], ..Default::default() };
            asked.of_any::<write_txn_markers::WriteTxnMarkersResponse>(&request)
        },
    },
    Situation {
        api: 28,
        what: "a fenced producer",
        ask: |asked| {
            let (id, epoch) = asked.fenced();
            commit_in_transaction(asked, id, epoch, -1)
        },
    },
    Situation {
        api: 28,
        what: "a group that is gone",
        ask: |asked| {
            let (id, epoch) = asked.cluster.producer(&asked.own);
            commit_in_transaction(asked, id, epoch, 4)
        },
    },
    Situation {
        api: 61,
        what: "an unknown topic",
        ask: |asked| {
            let topic =
                describe_producers::TopicRequest { name: "parcels".to_owned(), partition_indexes: vec![0], ..Default::default() };
            let request = describe_producers::DescribeProducersRequest { topics: vec![topic], ..Default::default() };
            asked.of_any::<describe_producers::DescribeProducersResponse>(&request)
        },
    },
    Situation {
        api: 65,
        what: "an unknown transactional id",
        ask: |asked| {
            let transactional_ids = vec![asked.own.clone()];
            let request = describe_transactions::DescribeTransactionsRequest { transactional_ids, ..Default::default() };
            asked.of_producer::<describe_transactions::DescribeTransactionsResponse>(&request)
        },
    },
    Situation {
        api: 66,
        what: "a pattern that is none",
        ask: |asked| {
            let transactional_id_pattern = (asked.version >= 2).then(|| "(".to_owned());
            let request = list_transactions::ListTransactionsRequest { transactional_id_pattern, ..Default::default() };
            asked.of_producer::<list_transactions::ListTransactionsResponse>(&request)
        },
    },
];

fn add_partitions(asked: &Asked<'_>, producer_id: i64, producer_epoch: i16, topic: &str) -> String {
    let topics =
        vec![add_partitions_to_txn::AddPartitionsToTxnTopic { name: topic.to_owned(), partitions: vec![0], ..Default::default() }];
    let transaction = add_partitions_to_txn::AddPartitionsToTxnTransaction {
        transactional_id: asked.own.clone(),
        producer_id,
        producer_epoch,
        topics: topics.clone(),
        ..Default::default()
    };
    let request = add_partitions_to_txn::AddPartitionsToTxnRequest {
        transactions: vec![transaction],
        v3_and_below_transactional_id: asked.own.clone(),
        v3_and_below_producer_id: producer_id,
        v3_and_below_producer_epoch: producer_epoch,
        v3_and_below_topics: topics,
        ..Default::default()
    };
    asked.of_producer::<add_partitions_to_txn::AddPartitionsToTxnResponse>(&request)
}

fn end(asked: &Asked<'_>, producer_id: i64, producer_epoch: i16) -> String {
    let transactional_id = asked.own.clone();
    let request = end_txn::EndTxnRequest { transactional_id, producer_id, producer_epoch, committed: true, ..Default::default() };
    asked.of_producer::<end_txn::EndTxnResponse>(&request)
}

fn commit_in_transaction(asked: &Asked<'_>, producer_id: i64, producer_epoch: i16, generation: i32) -> String {
    let topic = txn_offset_commit::TxnOffsetCommitRequestTopic {
        name: "orders".to_owned(),
        partitions: vec![txn_offset_commit::TxnOffsetCommitRequestPartition::default()],
        ..Default::default()
    };
    // Before version 3, the request does not identify the member.
    let is_member = generation >= 0 && asked.version >= 3;
    let request = txn_offset_commit::TxnOffsetCommitRequest {
        transactional_id: asked.own.clone(),
        group_id: asked.own.clone(),
        producer_id,
        producer_epoch,
        generation_id: if is_member { generation } else { -1 },
        member_id: if is_member { "bert".to_owned() } else { String::new() },
        topics: vec![topic],
        ..Default::default()
    };
    asked.of_group::<txn_offset_commit::TxnOffsetCommitResponse>(&request)
}

const TOPICS: &[Situation] = &[
    Situation {
        api: 19,
        what: "a topic that is there",
        ask: |asked| {
            let topic = create_topics::CreatableTopic { num_partitions: 1, replication_factor: 1, ..new_topic("orders") };
            create(asked, topic)
        },
    },
    Situation { api: 19, what: "the broker's own number of partitions", ask: |asked| create(asked, new_topic(&asked.own)) },
    Situation {
        api: 20,
        what: "an unknown topic",
        ask: |asked| {
            let topic = delete_topics::DeleteTopicState { topic_id: UNKNOWN_ID, ..Default::default() };
            let topic_names = vec!["parcels".to_owned()];
            let request =
                delete_topics::DeleteTopicsRequest { topics: vec![topic], topic_names, timeout_ms: 10_000, ..Default::default() };
            asked.of_any::<delete_topics::DeleteTopicsResponse>(&request)
        },
    },
    Situation {
        api: 37,
        what: "no more partitions than before",
        ask: |asked| {
            let topic = create_partitions::CreatePartitionsTopic {
                name: "orders".to_owned(),
                count: 1,
                assignments: None,
                ..Default::default()
            };
            let request =
                create_partitions::CreatePartitionsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
            asked.of_any::<create_partitions::CreatePartitionsResponse>(&request)
        },
    },
    Situation {
        api: 43,
        what: "an election that is not needed",
        ask: |asked| {
            let topic = elect_leaders::TopicPartitions { topic: "orders".to_owned(), partitions: vec![0], ..Default::default() };
            let request = elect_leaders::ElectLeadersRequest {
                topic_partitions: Some(vec![topic]),
                timeout_ms: 10_000,
                ..Default::default()
            };
            asked.of_any::<elect_leaders::ElectLeadersResponse>(&request)
        },
    },
    Situation {
        api: 45,
        what: "an unknown topic",
        ask: |asked| {
            let partition = alter_partition_reassignments::ReassignablePartition { replicas: Some(vec![1]), ..Default::default() };
            let topic = alter_partition_reassignments::ReassignableTopic {
                name: "parcels".to_owned(),
                partitions: vec![partition],
                ..Default::default()
            };
            let request =
                alter_partition_reassignments::AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
            asked.of_any::<alter_partition_reassignments::AlterPartitionReassignmentsResponse>(&request)
        },
    },
    Situation {
        api: 46,
        what: "an unknown topic",
        ask: |asked| {
            let topic = list_partition_reassignments::ListPartitionReassignmentsTopics {
                name: "parcels".to_owned(),
                partition_indexes: vec![0],
                ..Default::default()
            };
            let request =
                list_partition_reassignments::ListPartitionReassignmentsRequest { topics: Some(vec![topic]), ..Default::default() };
            asked.of_any::<list_partition_reassignments::ListPartitionReassignmentsResponse>(&request)
        },
    },
    Situation {
        api: 75,
        what: "an unknown topic",
        ask: |asked| {
            let topic = describe_topic_partitions::TopicRequest { name: "parcels".to_owned(), ..Default::default() };
            let request = describe_topic_partitions::DescribeTopicPartitionsRequest { topics: vec![topic], ..Default::default() };
            asked.of_any::<describe_topic_partitions::DescribeTopicPartitionsResponse>(&request)
        },
    },
];

fn new_topic(name: &str) -> create_topics::CreatableTopic {
    create_topics::CreatableTopic { name: name.to_owned(), num_partitions: -1, replication_factor: -1, ..Default::default() }
}

fn create(asked: &Asked<'_>, topic: create_topics::CreatableTopic) -> String {
    let request =
        create_topics::CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: true, ..Default::default() };
    asked.of_any::<create_topics::CreateTopicsResponse>(&request)
}

const CLUSTER: &[Situation] = &[
    Situation {
        api: 18,
        what: "a client without a name",
        ask: |asked| asked.of_any::<api_versions::ApiVersionsResponse>(&api_versions::ApiVersionsRequest::default()),
    },
    Situation {
        api: 29,
        what: "no authorizer",
        ask: |asked| {
            let request = describe_acls::DescribeAclsRequest {
                resource_type_filter: 2,
                operation: 2,
                permission_type: 3,
                ..Default::default()
            };
            asked.of_any::<describe_acls::DescribeAclsResponse>(&request)
        },
    },
    Situation {
        api: 30,
        what: "no authorizer",
        ask: |asked| {
            let creation = create_acls::AclCreation {
                resource_type: 2,
                resource_name: "orders".to_owned(),
                principal: "User:anna".to_owned(),
                host: "*".to_owned(),
                operation: 3,
                permission_type: 3,
                ..Default::default()
            };
            let request = create_acls::CreateAclsRequest { creations: vec![creation], ..Default::default() };
            asked.of_any::<create_acls::CreateAclsResponse>(&request)
        },
    },
    Situation {
        api: 31,
        what: "no authorizer",
        ask: |asked| {
            let filter =
                delete_acls::DeleteAclsFilter { resource_type_filter: 2, operation: 3, permission_type: 3, ..Default::default() };
            let request = delete_acls::DeleteAclsRequest { filters: vec![filter], ..Default::default() };
            asked.of_any::<delete_acls::DeleteAclsResponse>(&request)
        },
    },
    Situation {
        api: 32,
        what: "an unknown topic",
        ask: |asked| {
            let resource = describe_configs::DescribeConfigsResource {
                resource_type: 2,
                resource_name: "parcels".to_owned(),
                configuration_keys: None,
                ..Default::default()
            };
            let request = describe_configs::DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
            asked.of_any::<describe_configs::DescribeConfigsResponse>(&request)
        },
    },
    Situation {
        api: 33,
        what: "an unknown topic",
        ask: |asked| {
            let resource =
                alter_configs::AlterConfigsResource { resource_type: 2, resource_name: "parcels".to_owned(), ..Default::default() };
            let request = alter_configs::AlterConfigsRequest { resources: vec![resource], ..Default::default() };
            asked.of_any::<alter_configs::AlterConfigsResponse>(&request)
        },
    },
    Situation {
        api: 34,
        what: "an unknown directory",
        ask: |asked| {
            let topics = vec![alter_replica_log_dirs::AlterReplicaLogDirTopic {
                name: "orders".to_owned(),
                partitions: vec![0],
                ..Default::default()
            }];
            let dir = alter_replica_log_dirs::AlterReplicaLogDir { path: "/nowhere".to_owned(), topics, ..Default::default() };
            let request = alter_replica_log_dirs::AlterReplicaLogDirsRequest { dirs: vec![dir], ..Default::default() };
            asked.of_any::<alter_replica_log_dirs::AlterReplicaLogDirsResponse>(&request)
        },
    },
    Situation {
        api: 35,
        what: "an unknown topic",
        ask: |asked| {
            let topic = describe_log_dirs::DescribableLogDirTopic {
                topic: "parcels".to_owned(),
                partitions: vec![0],
                ..Default::default()
            };
            let request = describe_log_dirs::DescribeLogDirsRequest { topics: Some(vec![topic]), ..Default::default() };
            asked.of_any::<describe_log_dirs::DescribeLogDirsResponse>(&request)
        },
    },
    Situation {
        api: 44,
        what: "an unknown topic",
        ask: |asked| {
            let resource = incremental_alter_configs::AlterConfigsResource {
                resource_type: 2,
                resource_name: "parcels".to_owned(),
                ..Default::default()
            };
            let request =
                incremental_alter_configs::IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
            asked.of_any::<incremental_alter_configs::IncrementalAlterConfigsResponse>(&request)
        },
    },
    Situation {
        api: 55,
        what: "a topic without a quorum",
        ask: |asked| {
            let partitions = vec![describe_quorum::PartitionData::default()];
            let topic = describe_quorum::TopicData { topic_name: "orders".to_owned(), partitions, ..Default::default() };
            let request = describe_quorum::DescribeQuorumRequest { topics: vec![topic], ..Default::default() };
            asked.of_any::<describe_quorum::DescribeQuorumResponse>(&request)
        },
    },
    Situation {
        api: 57,
        what: "an unknown feature",
        ask: |asked| {
            let update = update_features::FeatureUpdateKey {
                feature: "no.such.feature".to_owned(),
                max_version_level: 1,
                ..Default::default()
            };
            let request = update_features::UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
            asked.of_any::<update_features::UpdateFeaturesResponse>(&request)
        },
    },
    Situation {
        api: 60,
        what: "the controllers, asked from a broker",
        ask: |asked| {
            let request = describe_cluster::DescribeClusterRequest {
                endpoint_type: if asked.version >= 1 { 2 } else { 1 },
                ..Default::default()
            };
            asked.of_any::<describe_cluster::DescribeClusterResponse>(&request)
        },
    },
    Situation {
        api: 74,
        what: "an unknown type of resource",
        ask: |asked| {
            let resource_types = if asked.version >= 1 { vec![99] } else { Vec::new() };
            let request = list_config_resources::ListConfigResourcesRequest { resource_types, ..Default::default() };
            asked.of_any::<list_config_resources::ListConfigResourcesResponse>(&request)
        },
    },
    Situation {
        api: 80,
        what: "another cluster",
        ask: |asked| {
            let request = add_raft_voter::AddRaftVoterRequest {
                cluster_id: Some("another".to_owned()),
                timeout_ms: 10_000,
                voter_id: 9,
                ..Default::default()
            };
            asked.of_any::<add_raft_voter::AddRaftVoterResponse>(&request)
        },
    },
    Situation {
        api: 81,
        what: "another cluster",
        ask: |asked| {
            let request = remove_raft_voter::RemoveRaftVoterRequest {
                cluster_id: Some("another".to_owned()),
                voter_id: 9,
                ..Default::default()
            };
            asked.of_any::<remove_raft_voter::RemoveRaftVoterResponse>(&request)
        },
    },
];

const USERS: &[Situation] = &[
    Situation {
        api: 17,
        what: "a port without SASL",
        ask: |asked| {
            let request = sasl_handshake::SaslHandshakeRequest { mechanism: "PLAIN".to_owned(), ..Default::default() };
            asked.of_any::<sasl_handshake::SaslHandshakeResponse>(&request)
        },
    },
    Situation {
        api: 36,
        what: "a port without SASL",
        ask: |asked| {
            asked.of_any::<sasl_authenticate::SaslAuthenticateResponse>(&sasl_authenticate::SaslAuthenticateRequest::default())
        },
    },
    Situation {
        api: 48,
        what: "nothing",
        ask: |asked| {
            asked.of_any::<describe_client_quotas::DescribeClientQuotasResponse>(
                &describe_client_quotas::DescribeClientQuotasRequest::default(),
            )
        },
    },
    Situation {
        api: 49,
        what: "an empty entity",
        ask: |asked| {
            let request = alter_quotas::AlterClientQuotasRequest { entries: vec![Default::default()], ..Default::default() };
            asked.of_any::<alter_quotas::AlterClientQuotasResponse>(&request)
        },
    },
    Situation {
        api: 50,
        what: "an unknown user",
        ask: |asked| {
            let users = Some(vec![describe_users::UserName { name: "nobody".to_owned(), ..Default::default() }]);
            let request = describe_users::DescribeUserScramCredentialsRequest { users, ..Default::default() };
            asked.of_any::<describe_users::DescribeUserScramCredentialsResponse>(&request)
        },
    },
    Situation {
        api: 51,
        what: "an unknown user",
        ask: |asked| {
            let deletions =
                vec![alter_users::ScramCredentialDeletion { name: "nobody".to_owned(), mechanism: 1, ..Default::default() }];
            let request = alter_users::AlterUserScramCredentialsRequest { deletions, ..Default::default() };
            asked.of_any::<alter_users::AlterUserScramCredentialsResponse>(&request)
        },
    },
];

/// Returns one line per test case, listing the error codes from the first version to the last.
fn ask_all(cluster: &Cluster) -> String {
    let orders = cluster.create_topic("orders", 1);
    let mut text = "api\twhat Kafka objects to\terrors from the first version to the last\n".to_owned();
    for api in APIS {
        let name = NAMES.iter().find(|(key, _)| *key == api.key).map_or("?", |(_, name)| name);
        let situations = [RECORDS, GROUPS, TRANSACTIONS, TOPICS, CLUSTER, USERS, shares::SHARES]
            .into_iter()
            .flatten()
            .filter(|one| one.api == api.key);
        for (number, situation) in situations.enumerate() {
            let errors = (api.first..=api.last).map(|version| {
                let own = format!("{name}-{number}-{version}");
                (situation.ask)(&Asked { cluster, api: api.key, version, orders, own })
            });
            let errors: Vec<String> = errors.collect();
            writeln!(text, "{name}\t{}\t{}", situation.what, errors.join(" ")).expect("it is a text");
        }
    }
    text
}

#[test]
fn each_version_of_each_api_has_the_errors_of_kafka() {
    if let Ok(bootstrap) = std::env::var("KAFKA_BOOTSTRAP") {
        let text = ask_all(&Cluster::at(bootstrap));
        std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/answers/kafka-errors.tsv"), text).expect("it can be written");
        return;
    }
    let told = ask_all(&Cluster::start());
    let differences: Vec<_> = RECORDED.lines().zip(told.lines()).filter(|(kafka, here)| kafka != here).collect();
    assert!(differences.is_empty(), "Kafka's answers, and those here: {differences:#?}");
    assert_eq!(told.lines().count(), RECORDED.lines().count());
    for api in APIS.iter().filter(|api| !crate::disabled::covers(api.key)) {
        let name = NAMES.iter().find(|(key, _)| *key == api.key).map_or("?", |(_, name)| name);
        assert!(RECORDED.lines().any(|line| line.split('\t').next() == Some(name)), "{name} is asked nothing");
    }
}
