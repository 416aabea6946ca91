//! Tests cleanup across all of a broker's logs: which log the cleaner picks, which data it leaves
//! alone, and what an operator may delete.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may fail loudly")]

use tribunal::config::Switch;
use tribunal::error::ErrorCode;
use tribunal::event::{Acks, Fact, LogFact};
use tribunal::ids::{BrokerId, PartitionIndex, ProcessId, TopicId, TopicPartition};
use tribunal::protocol::{
    ConfigChange, ConfigResource, CreateTopicsRequest, DeleteRecordsRequest,
    IncrementalAlterConfigsRequest, NamedPartition, NewTopic, Response,
};
use tribunal::record::BatchBuilder;
use tribunal::time::{Duration, Timestamp};
use tribunal_tests::Cluster;
use tribunal_tests::fixtures::produce_request;

const B1: ProcessId = ProcessId::Broker(BrokerId(1));
const COMPACTED: [(&str, &str); 1] = [("cleanup.policy", "compact")];

fn millis(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Creates a single-broker cluster with the given setting.
fn broker(key: &str, value: &str) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.settings.config.set(key, value).unwrap();
    cluster
}

fn start(cluster: &mut Cluster) {
    cluster.start_all(1);
    cluster.run(millis(500));
}

/// Creates a single-partition topic whose name is `t` followed by `id`. Each of the topic's
/// segments holds one batch from [`append`].
fn topic(cluster: &mut Cluster, id: u32, config: &[(&str, &str)]) -> TopicPartition {
    let entries = config.iter().chain(&[("segment.bytes", "1024")]);
    let config = entries.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let topic = NewTopic {
        name: format!("t{id}"),
        partitions: 1,
        replication_factor: 1,
        assignment: Vec::new(),
        config,
    };
    cluster.send_request(B1, CreateTopicsRequest { topics: vec![topic], timeout: millis(3_000) });
    cluster.run(millis(200));
    TopicPartition::new(TopicId(id), PartitionIndex(0))
}

/// Appends `batches` batches, each with `records` records that share one key.
fn append(cluster: &mut Cluster, partition: TopicPartition, (batches, records): (usize, usize)) {
    let value = vec![b'v'; 600 / records];
    for _ in 0..batches {
        let mut builder = BatchBuilder::new(Timestamp::RUN_START);
        for _ in 0..records {
            builder.append(Timestamp::RUN_START, Some(b"key"), Some(&value), &[]);
        }
        cluster.send_request(
            B1,
            produce_request(partition, builder.build(), Acks::All, millis(3_000)),
        );
        cluster.run(millis(1));
    }
}

/// Returns the logs that the broker started cleaning, in order.
fn cleaned_logs(cluster: &Cluster) -> Vec<TopicPartition> {
    let cleaning_started = |fact: &Fact| match fact {
        Fact::Log(LogFact::CleaningStarted { partition, .. }) => Some(*partition),
        _ => None,
    };
    cluster.facts_of(B1).filter_map(cleaning_started).collect()
}

#[test]
fn dirtiest_log_is_cleaned_first() {
    let mut cluster = Cluster::new();
    start(&mut cluster);
    let (first, second) = (topic(&mut cluster, 1, &COMPACTED), topic(&mut cluster, 2, &COMPACTED));
    append(&mut cluster, first, (3, 1));
    append(&mut cluster, second, (3, 1));
    cluster.run(millis(10_000));
    assert_eq!(cleaned_logs(&cluster), [first, second], "each log is cleaned once");
    // Between two cleaner runs, one log becomes slightly dirty and the other becomes very dirty.
    append(&mut cluster, first, (2, 1));
    append(&mut cluster, second, (6, 1));
    cluster.run(millis(10_000));
    assert_eq!(cleaned_logs(&cluster), [first, second, second, first]);
}

#[test]
fn dead_cleaner_stops_compacting() {
    for partial_map in [Switch::On, Switch::Off] {
        // the deduplication buffer holds only one record key
        let mut cluster = broker("log.cleaner.dedupe.buffer.size", "48");
        cluster.settings.variants.cleaner_partial_map = partial_map;
        start(&mut cluster);
        let first = topic(&mut cluster, 1, &COMPACTED);
        append(&mut cluster, first, (3, 3));
        cluster.run(millis(10_000));
        let count_before = cleaned_logs(&cluster).len();
        assert!(count_before > 0, "the cleaner selects the first log");
        let second = topic(&mut cluster, 2, &COMPACTED);
        append(&mut cluster, second, (3, 1));
        cluster.run(millis(10_000));
        let new_cleanings = cleaned_logs(&cluster).len() - count_before;
        assert_eq!(new_cleanings > 0, partial_map.is_on(), "{new_cleanings} more cleanings began");
    }
}

#[test]
fn retention_skips_compacted_log_if_cleaner_is_disabled() {
    let deleted = |cleaner_enable: &str| {
        let mut cluster = broker("log.cleaner.enable", cleaner_enable);
        start(&mut cluster);
        let expired =
            topic(&mut cluster, 1, &[("cleanup.policy", "compact,delete"), ("retention.ms", "1")]);
        append(&mut cluster, expired, (3, 1));
        cluster.run(millis(20_000));
        cluster
            .facts_of(B1)
            .filter(|fact| matches!(fact, Fact::Log(LogFact::SegmentDeleted { .. })))
            .count()
    };
    assert!(deleted("true") > 0, "segments expire when the cleaner is enabled");
    assert_eq!(deleted("false"), 0);
}

fn set_policy(cluster: &mut Cluster, policy: &str) {
    let resource = ConfigResource::Topic("t1".to_owned());
    let change =
        ConfigChange { resource, key: "cleanup.policy".to_owned(), value: Some(policy.to_owned()) };
    cluster.send_request(B1, IncrementalAlterConfigsRequest { changes: vec![change] });
    cluster.run(millis(500));
}

#[test]
fn delete_records_rejects_internal_and_compacted_topics() {
    let mut cluster = Cluster::new();
    start(&mut cluster);
    topic(&mut cluster, 1, &[]);
    let rejection = |cluster: &mut Cluster, topic: &str| {
        let partition = NamedPartition { topic: topic.to_owned(), partition: PartitionIndex(0) };
        let correlation = cluster.send_request(
            B1,
            DeleteRecordsRequest { partitions: vec![(partition, None)], timeout: millis(3_000) },
        );
        cluster.run(millis(1_000));
        match cluster.response(correlation) {
            Some(Response::DeleteRecords(response)) => response.partitions[0].1.err(),
            second => panic!("{second:?}"),
        }
    };
    assert_eq!(
        rejection(&mut cluster, "__consumer_offsets"),
        Some(ErrorCode::InvalidTopicException)
    );
    assert_eq!(rejection(&mut cluster, "__drafts"), Some(ErrorCode::UnknownTopicOrPartition));
    assert_eq!(rejection(&mut cluster, "t1"), None);
    set_policy(&mut cluster, "compact,delete");
    assert_eq!(rejection(&mut cluster, "t1"), None, "`compact,delete` allows DeleteRecords");
    set_policy(&mut cluster, "compact");
    assert_eq!(rejection(&mut cluster, "t1"), Some(ErrorCode::PolicyViolation));
}
