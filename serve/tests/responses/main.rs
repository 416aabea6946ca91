//! Checks that responses match Apache Kafka 4.3 in the versions where behavior differs. Each test
//! starts its own cluster.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a test may panic, and waits for the cluster"
)]

mod admin;
mod by_version;
mod client;
mod config_resources;
mod disabled;
mod groups;
mod quotas;
mod sockets;
mod transactions;

use client::{Cluster, batch, code, produce_error, produce_request};
use tribunal_core::record::BatchBuilder;
use tribunal_wire::Uuid;
use tribunal_wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse,
};
use tribunal_wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use tribunal_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use tribunal_wire::messages::produce::{PartitionProduceResponse, ProduceResponse};

/// The Java client sends a topic ID with an empty name, both for `describeTopics` by ID and for
/// topics assigned through a pattern subscription.
#[test]
fn describes_topic_by_id() {
    let cluster = Cluster::start();
    let id = cluster.create_topic("orders", 1);
    for name in [None, Some(String::new())] {
        let topic =
            |topic_id| MetadataRequestTopic { topic_id, name: name.clone(), ..Default::default() };
        let topics = Some(vec![topic(id), topic(Uuid([7; 16]))]);
        let response: MetadataResponse =
            cluster.connect(1).send(3, 13, &MetadataRequest { topics, ..Default::default() });
        let response: Vec<_> = response
            .topics
            .iter()
            .map(|topic| (topic.error_code, topic.name.as_deref(), topic.topic_id))
            .collect();
        assert_eq!(
            response,
            [(0, Some("orders"), id), (code::UNKNOWN_TOPIC_ID, None, Uuid([7; 16]))]
        );
    }
}

#[test]
fn fetch_below_log_start_is_out_of_range() {
    let cluster = Cluster::start();
    let topic_id = cluster.create_topic("orders", 1);
    let mut leader = cluster.leader("orders");
    let written: ProduceResponse = leader.send(0, 9, &produce_request(batch(None), None));
    assert_eq!(produce_error(&written), 0);
    let partitions =
        vec![FetchPartition { fetch_offset: -1, partition_max_bytes: 1_000, ..Default::default() }];
    let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
    let fetched: FetchResponse = leader.send(
        1,
        17,
        &FetchRequest { max_wait_ms: 10, min_bytes: 1, topics, ..Default::default() },
    );
    assert_eq!(fetched.responses[0].partitions[0].error_code, code::OFFSET_OUT_OF_RANGE);
}

/// Writes to the first partition of `orders` and returns that partition's response.
fn write(cluster: &Cluster, version: i16, records: bytes::Bytes) -> PartitionProduceResponse {
    let written: ProduceResponse =
        cluster.leader("orders").send(0, version, &produce_request(records, None));
    written.responses[0].partition_responses[0].clone()
}

/// The client reports the invalid record and retries the valid records in the same batch.
#[test]
fn compacted_topic_rejects_keyless_record_and_reports_its_index() {
    let cluster = Cluster::start();
    let config = CreatableTopicConfig {
        name: "cleanup.policy".to_owned(),
        value: Some("compact".to_owned()),
        ..Default::default()
    };
    let topic = CreatableTopic {
        name: "orders".to_owned(),
        num_partitions: 1,
        replication_factor: 3,
        configs: vec![config],
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
    let created: CreateTopicsResponse = cluster.connect(1).send(19, 7, &request);
    assert_eq!(created.topics[0].error_code, 0);
    let now = tribunal_serve::now();
    let mut builder = BatchBuilder::new(now);
    [Some(&b"a"[..]), None, Some(b"b")]
        .into_iter()
        .for_each(|key| builder.append(now, key, Some(b"value"), &[]));
    let rejected = write(&cluster, 9, builder.build());
    assert_eq!(rejected.error_code, code::INVALID_RECORD);
    let errors: Vec<_> = rejected
        .record_errors
        .iter()
        .map(|error| (error.batch_index, error.batch_index_error_message.clone()))
        .collect();
    let reason = "Compacted topic cannot accept message without key in topic partition orders-0";
    assert_eq!(errors, [(1, Some(reason.to_owned()))]);
    assert!(
        rejected.error_message.is_some_and(|text| text.contains("due to 1 record errors in total"))
    );
}

#[test]
fn produce_requires_single_v2_batch() {
    let cluster = Cluster::start();
    cluster.create_topic("orders", 1);
    let single = batch(None);
    let mut older = single.to_vec();
    older[16] = 1;
    for records in [older.into(), [&single[..], &single].concat().into(), bytes::Bytes::new()] {
        assert_eq!(write(&cluster, 9, records).error_code, code::INVALID_RECORD);
    }
    assert_eq!(write(&cluster, 9, single).error_code, 0);
}

#[test]
fn rejects_produce_to_internal_topics() {
    let cluster = Cluster::start();
    drop(cluster.coordinator(0, "packers"));
    let mut request = produce_request(batch(None), None);
    request.topic_data[0].name = "__consumer_offsets".to_owned();
    let rejected: ProduceResponse = cluster.leader("__consumer_offsets").send(0, 9, &request);
    assert_eq!(produce_error(&rejected), code::INVALID_TOPIC_EXCEPTION);
}

/// If the fetch returned immediately, a consumer with one deleted topic among many would fetch in a
/// tight loop.
#[test]
fn fetch_waits_despite_unknown_partition() {
    let cluster = Cluster::start();
    let topic_id = cluster.create_topic("orders", 1);
    let partition =
        |partition| FetchPartition { partition, partition_max_bytes: 1_000, ..Default::default() };
    let topic = |topic_id, partitions| FetchTopic { topic_id, partitions, ..Default::default() };
    let topics =
        vec![topic(topic_id, vec![partition(0)]), topic(Uuid([7; 16]), vec![partition(0)])];
    let request = FetchRequest { max_wait_ms: 300, min_bytes: 1, topics, ..Default::default() };
    let started = std::time::Instant::now();
    let fetched: FetchResponse = cluster.leader("orders").send(1, 17, &request);
    assert!(started.elapsed() >= std::time::Duration::from_millis(250));
    assert_eq!(
        fetched.responses.iter().map(|topic| topic.partitions[0].error_code).max(),
        Some(code::UNKNOWN_TOPIC_ID)
    );
}
