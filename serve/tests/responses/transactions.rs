//! Tests transactions with both older and newer clients.

use tribunal_wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
};
use tribunal_wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use tribunal_wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse,
};
use tribunal_wire::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use tribunal_wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use tribunal_wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse,
};
use tribunal_wire::messages::produce::ProduceResponse;
use tribunal_wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
};

use crate::client::{Client, Cluster, batch, code, produce_error, produce_request, retry};
use crate::groups::{heartbeat, is_loading, join};

const ID: &str = "billing";

fn state(coordinator: &mut Client) -> String {
    let transactional_ids = vec![ID.to_owned()];
    let request = DescribeTransactionsRequest { transactional_ids, ..Default::default() };
    let described: DescribeTransactionsResponse = coordinator.send(65, 0, &request);
    described.transaction_states[0].transaction_state.clone()
}

/// Clients that predate KIP-890 add partitions to a transaction themselves. If the partition leader
/// did so on their behalf, a delayed batch would start a transaction that never completes.
/// `read_committed` consumers would then stall until the transaction timed out.
#[test]
fn produce_before_v12_does_not_start_transaction_implicitly() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let (id, epoch) = cluster.producer(ID);
    let (mut leader, mut coordinator) = (cluster.leader("orders"), cluster.coordinator(1, ID));
    let request = produce_request(batch(Some((id, epoch, 0))), Some(ID));
    for version in [9, 10] {
        let late: ProduceResponse = leader.send(0, version, &request);
        assert_eq!(produce_error(&late), code::INVALID_TXN_STATE, "version {version}");
    }
    let late: ProduceResponse = leader.send(0, 11, &request);
    assert_eq!(
        produce_error(&late),
        code::TRANSACTION_ABORTABLE,
        "version 11 supports TRANSACTION_ABORTABLE"
    );
    assert_eq!(state(&mut coordinator), "Empty");
    let first = retry(|| {
        let written: ProduceResponse = leader.send(0, 12, &request);
        Some(produce_error(&written)).filter(|error| *error != code::CONCURRENT_TRANSACTIONS)
    });
    assert_eq!(first, 0, "the leader adds the partition for a newer client");
    assert_eq!(state(&mut coordinator), "Ongoing");
}

fn commit(
    producer: (i64, i16),
    member: &str,
    generation: i32,
    partition: i32,
) -> TxnOffsetCommitRequest {
    let partitions = vec![TxnOffsetCommitRequestPartition {
        partition_index: partition,
        committed_offset: 7,
        ..Default::default()
    }];
    let topics = vec![TxnOffsetCommitRequestTopic {
        name: "orders".to_owned(),
        partitions,
        ..Default::default()
    }];
    TxnOffsetCommitRequest {
        transactional_id: ID.to_owned(),
        group_id: "packers".to_owned(),
        producer_id: producer.0,
        producer_epoch: producer.1,
        member_id: member.to_owned(),
        generation_id: generation,
        topics,
        ..Default::default()
    }
}

fn commit_error(coordinator: &mut Client, request: &TxnOffsetCommitRequest) -> i16 {
    retry(|| {
        let committed: TxnOffsetCommitResponse = coordinator.send(28, 5, request);
        Some(committed.topics[0].partitions[0].error_code)
            .filter(|error| !is_loading(*error) && *error != code::CONCURRENT_TRANSACTIONS)
    })
}

/// Without the fencing from KIP-447, the new owner's committed offset would move backward and
/// records would be processed twice.
#[test]
fn fences_txn_commit_for_revoked_partition() {
    let cluster = Cluster::start();
    let topic_id = cluster.create_topic("orders", 2);
    let producer = cluster.producer(ID);
    let mut coordinator = cluster.coordinator(0, "packers");
    assert_eq!(join(&mut coordinator, 1, "anna").member_epoch, 1);
    // A second member takes over one of the two partitions.
    join(&mut coordinator, 1, "bert");
    let mut send_heartbeat =
        |member: &str, epoch: i32, partitions: Vec<i32>| -> ConsumerGroupHeartbeatResponse {
            let owned = TopicPartitions { topic_id, partitions, ..Default::default() };
            let owned = if owned.partitions.is_empty() { Vec::new() } else { vec![owned] };
            let request = ConsumerGroupHeartbeatRequest {
                topic_partitions: Some(owned),
                ..heartbeat(None, member, epoch)
            };
            coordinator.send(68, 1, &request)
        };
    let retained = retry(|| send_heartbeat("anna", 1, vec![0, 1]).assignment).topic_partitions[0]
        .partitions
        .clone();
    let lost = 1 - retained[0];
    assert_eq!(retained.len(), 1);
    let now = retry(|| {
        Some(send_heartbeat("anna", 1, retained.clone()).member_epoch).filter(|epoch| *epoch > 1)
    });
    let mut coordinator = cluster.coordinator(0, "packers");
    assert_eq!(
        commit_error(&mut coordinator, &commit(producer, "anna", 1, lost)),
        code::ILLEGAL_GENERATION
    );
    assert_eq!(
        commit_error(&mut coordinator, &commit(producer, "anna", 1, retained[0])),
        0,
        "the member has owned the partition since epoch 1"
    );
    assert_eq!(commit_error(&mut coordinator, &commit(producer, "anna", now, retained[0])), 0);
}

#[test]
fn txn_offset_commit_for_unknown_group_returns_illegal_generation() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let producer = cluster.producer(ID);
    let mut coordinator = cluster.coordinator(0, "packers");
    assert_eq!(
        commit_error(&mut coordinator, &commit(producer, "anna", 3, 0)),
        code::ILLEGAL_GENERATION
    );
}

#[test]
fn add_partitions_to_txn_adds_nothing_if_one_partition_is_unknown() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let (id, epoch) = cluster.producer(ID);
    let mut coordinator = cluster.coordinator(1, ID);
    let topic = |name: &str| AddPartitionsToTxnTopic {
        name: name.to_owned(),
        partitions: vec![0],
        ..Default::default()
    };
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: ID.to_owned(),
        v3_and_below_producer_id: id,
        v3_and_below_producer_epoch: epoch,
        v3_and_below_topics: vec![topic("orders"), topic("parcels")],
        ..Default::default()
    };
    let added: AddPartitionsToTxnResponse = coordinator.send(24, 3, &request);
    let errors = added
        .results_by_topic_v3_and_below
        .iter()
        .map(|topic| topic.results_by_partition[0].partition_error_code);
    assert_eq!(
        errors.collect::<Vec<_>>(),
        [code::OPERATION_NOT_ATTEMPTED, code::UNKNOWN_TOPIC_OR_PARTITION]
    );
    assert_eq!(state(&mut coordinator), "Empty");
}

/// For each affected API, tests the last version without the error code and the first version with
/// it.
#[test]
fn fencing_error_depends_on_version() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let (id, epoch) = cluster.producer(ID);
    // The second producer instance gets the next epoch.
    assert_eq!(cluster.producer(ID), (id, epoch + 1));
    let mut coordinator = cluster.coordinator(1, ID);
    for (version, expected) in [(1, code::INVALID_PRODUCER_EPOCH), (2, code::PRODUCER_FENCED)] {
        let end = EndTxnRequest {
            transactional_id: ID.to_owned(),
            producer_id: id,
            producer_epoch: epoch,
            committed: true,
            ..Default::default()
        };
        let ended: EndTxnResponse = coordinator.send(26, version, &end);
        assert_eq!(ended.error_code, expected, "EndTxn {version}");
        let add = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: ID.to_owned(),
            v3_and_below_producer_id: id,
            v3_and_below_producer_epoch: epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: "orders".to_owned(),
                partitions: vec![0],
                ..Default::default()
            }],
            ..Default::default()
        };
        let added: AddPartitionsToTxnResponse = coordinator.send(24, version, &add);
        let error =
            added.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code;
        assert_eq!(error, expected, "AddPartitionsToTxn {version}");
    }
    for (version, expected) in [(3, code::INVALID_PRODUCER_EPOCH), (4, code::PRODUCER_FENCED)] {
        let init = InitProducerIdRequest {
            transactional_id: Some(ID.to_owned()),
            transaction_timeout_ms: 60_000,
            producer_id: id,
            producer_epoch: epoch,
            ..Default::default()
        };
        let initialized: InitProducerIdResponse = coordinator.send(22, version, &init);
        assert_eq!(initialized.error_code, expected, "InitProducerId {version}");
    }
}

/// Returns the transactional IDs that the brokers list, and the requested states that no broker
/// recognizes.
fn list_transaction_ids(
    cluster: &Cluster,
    request: &ListTransactionsRequest,
) -> (Vec<String>, Vec<String>) {
    let responses = (1..=3)
        .map(|broker| cluster.connect(broker).send::<ListTransactionsResponse>(66, 2, request));
    let responses: Vec<ListTransactionsResponse> = responses.collect();
    let ids = responses.iter().flat_map(|response| {
        response.transaction_states.iter().map(|item| item.transactional_id.clone())
    });
    let mut ids: Vec<String> = ids.collect();
    ids.sort();
    (ids, responses[0].unknown_state_filters.clone())
}

#[test]
fn list_transactions_filters_by_state_producer_id_and_duration() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let (id, epoch) = cluster.producer(ID);
    let (idle, _) = cluster.producer("idle");
    let request = produce_request(batch(Some((id, epoch, 0))), Some(ID));
    let mut leader = cluster.leader("orders");
    retry(|| Some(produce_error(&leader.send(0, 12, &request))).filter(|error| *error == 0));
    let all = ListTransactionsRequest::default();
    let cases = [
        (all.clone(), vec![ID, "idle"]),
        (
            ListTransactionsRequest { state_filters: vec!["Ongoing".to_owned()], ..all.clone() },
            vec![ID],
        ),
        (ListTransactionsRequest { producer_id_filters: vec![idle], ..all.clone() }, vec!["idle"]),
        (
            ListTransactionsRequest {
                producer_id_filters: vec![id, idle],
                state_filters: vec!["Empty".to_owned()],
                ..all.clone()
            },
            vec!["idle"],
        ),
        // As in Kafka, the transaction start time is the Unix epoch if the producer has no open
        // transaction.
        (ListTransactionsRequest { duration_filter: 3_600_000, ..all.clone() }, vec!["idle"]),
    ];
    for (request, expected) in cases {
        assert_eq!(
            list_transaction_ids(&cluster, &request),
            (expected.into_iter().map(str::to_owned).collect(), Vec::new()),
            "{request:?}"
        );
    }
    let unknown = ListTransactionsRequest { state_filters: vec!["Open".to_owned()], ..all };
    assert_eq!(list_transaction_ids(&cluster, &unknown), (Vec::new(), vec!["Open".to_owned()]));
}
