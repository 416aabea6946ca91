//! Tests that brokers and a controller on a perfect network discover each other, replicate, fail
//! over and recover.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may fail loudly")]

use tribunal::error::ErrorCode;
use tribunal::event::{Acks, Fact, LogFact, ReplicaFact};
use tribunal::ids::{
    BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId, TopicId, TopicPartition,
};
use tribunal::protocol::{CreateTopicsRequest, FetchResponse, MetadataRequest, NewTopic, Response};
use tribunal::time::Duration;
use tribunal_tests::fixtures::{batch_of_one, fetch_from, fetch_request, produce_request};
use tribunal_tests::{Cluster, quick_or};

const ORDERS: TopicPartition = TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };

fn broker(number: u16) -> ProcessId {
    ProcessId::Broker(BrokerId(number))
}

fn millis(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Creates three brokers that all host `orders-0`, with b1 as the preferred leader. Passing a
/// truncation rule also enables unclean leader elections.
fn three_brokers(min_isr: &str, truncation: Option<tribunal::config::Truncation>) -> Cluster {
    let unclean = if truncation.is_some() { "true" } else { "false" };
    let mut cluster = Cluster::new();
    if let Some(truncation) = truncation {
        cluster.settings.variants.truncation = truncation;
    }
    cluster.start_all(3);
    cluster.run(millis(500));
    let topic = NewTopic {
        name: "orders".to_owned(),
        partitions: 1,
        replication_factor: 3,
        assignment: vec![vec![BrokerId(1), BrokerId(2), BrokerId(3)]],
        config: [("min.insync.replicas", min_isr), ("unclean.leader.election.enable", unclean)]
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .to_vec(),
    };
    let correlation = cluster.send_request(
        broker(2),
        CreateTopicsRequest { topics: vec![topic], timeout: millis(3_000) },
    );
    cluster.run(millis(200));
    let Some(Response::CreateTopics(created)) = cluster.response(correlation) else {
        panic!("no response to CreateTopics")
    };
    assert_eq!(created.topics[0].result, Ok(TopicId(1)));
    cluster
}

fn produce(cluster: &mut Cluster, server: u16, value: &'static str, acks: Acks) -> CorrelationId {
    cluster.send_request(
        broker(server),
        produce_request(ORDERS, batch_of_one(value), acks, millis(3_000)),
    )
}

fn produce_result(
    cluster: &Cluster,
    correlation: CorrelationId,
) -> Option<Result<Offset, ErrorCode>> {
    match cluster.response(correlation)? {
        Response::Produce(response) => Some(response.partitions[0].result),
        other => panic!("{other:?}"),
    }
}

fn consume(cluster: &mut Cluster, server: u16, from: u64) -> FetchResponse {
    let correlation = cluster
        .send_request(broker(server), fetch_request(fetch_from(ORDERS, Offset(from)), millis(50)));
    cluster.run(millis(100));
    match cluster.response(correlation) {
        Some(Response::Fetch(response)) => response.clone(),
        other => panic!("{other:?}"),
    }
}

/// Returns the leader of `orders-0` according to the given broker.
fn leader_at(cluster: &mut Cluster, server: u16) -> Option<BrokerId> {
    let correlation = cluster.send_request(
        broker(server),
        MetadataRequest { topics: vec!["orders".to_owned()], ..MetadataRequest::default() },
    );
    cluster.run(millis(5));
    match cluster.response(correlation) {
        Some(Response::Metadata(response)) => {
            response.topics[0].partitions.first().and_then(|metadata| metadata.leader)
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn acks_all_waits_for_every_replica() {
    let mut cluster = three_brokers("2", None);
    assert_eq!(leader_at(&mut cluster, 3), Some(BrokerId(1)));
    let correlation = produce(&mut cluster, 1, "one", Acks::All);
    cluster.run(millis(20));
    assert_eq!(produce_result(&cluster, correlation), Some(Ok(Offset(0))));
    for follower in [2, 3] {
        let is_replicated = cluster
            .facts_of(broker(follower))
            .any(|fact| matches!(fact, Fact::Log(LogFact::RecordsReplicated { .. })));
        assert!(is_replicated, "b{follower} has the acknowledged records");
    }
    let read = consume(&mut cluster, 1, 0);
    assert_eq!(read.partitions[0].batches.len(), 1);
    assert_eq!(read.partitions[0].high_watermark, Offset(1));
    let rejected = consume(&mut cluster, 2, 0);
    assert_eq!(rejected.partitions[0].error, Some(ErrorCode::NotLeaderOrFollower));
    assert_eq!(rejected.partitions[0].current_leader.map(|hint| hint.leader), Some(BrokerId(1)));
}

#[test]
fn isr_shrink_completes_delayed_produce() {
    let mut cluster = three_brokers("2", None);
    cluster.crash(broker(3));
    let correlation = produce(&mut cluster, 1, "one", Acks::All);
    cluster.run(millis(100));
    assert_eq!(produce_result(&cluster, correlation), None, "b3 is still in the ISR");
    cluster.run(millis(2_000));
    assert_eq!(
        produce_result(&cluster, correlation),
        Some(Ok(Offset(0))),
        "b3's session has expired"
    );
    cluster.start(broker(3));
    cluster.run(millis(3_000));
    let correlation = produce(&mut cluster, 1, "two", Acks::All);
    cluster.run(millis(20));
    assert_eq!(produce_result(&cluster, correlation), Some(Ok(Offset(1))));
    let isr = cluster.facts_of(broker(1)).filter_map(|fact| match fact {
        Fact::Replica(ReplicaFact::IsrAdopted { isr, .. }) => Some(isr.len()),
        _ => None,
    });
    assert_eq!(
        isr.collect::<Vec<_>>(),
        [2, 3],
        "b3 leaves the ISR on session expiry and rejoins after catching up"
    );
}

#[test]
fn old_leader_truncates_unreplicated_records() {
    let mut cluster = three_brokers("2", None);
    let correlation = produce(&mut cluster, 1, "one", Acks::All);
    cluster.run(millis(200));
    assert_eq!(produce_result(&cluster, correlation), Some(Ok(Offset(0))));
    cluster.partition_link(broker(1), broker(2));
    cluster.partition_link(broker(1), broker(3));
    let unreplicated = produce(&mut cluster, 1, "alone", Acks::Leader);
    cluster.run(millis(50));
    assert_eq!(produce_result(&cluster, unreplicated), Some(Ok(Offset(1))));
    cluster.crash(broker(1));
    cluster.heal();
    cluster.run(millis(2_500));
    let leader = leader_at(&mut cluster, 3).unwrap();
    assert_ne!(leader, BrokerId(1));
    let after = produce(&mut cluster, leader.0, "two", Acks::All);
    cluster.run(millis(100));
    assert_eq!(produce_result(&cluster, after), Some(Ok(Offset(1))));
    cluster.start(broker(1));
    cluster.run(millis(4_000));
    let truncated = cluster.facts_of(broker(1)).any(|fact| {
        matches!(fact, Fact::Log(LogFact::LogTruncated { from: Offset(2), to: Offset(1), .. }))
    });
    assert!(truncated, "b1 truncates its unreplicated record");
    let third = produce(&mut cluster, leader.0, "three", Acks::All);
    cluster.run(millis(100));
    assert_eq!(produce_result(&cluster, third), Some(Ok(Offset(2))));
}

#[test]
fn follower_truncates_to_leader_log_end_if_its_high_watermark_is_beyond_it() {
    let mut cluster = three_brokers("1", Some(tribunal::config::Truncation::HighWatermark));
    produce(&mut cluster, 1, "one", Acks::All);
    cluster.run(millis(200));
    cluster.crash(broker(2));
    cluster.crash(broker(3));
    cluster.run(millis(2_500));
    for value in ["two", "three"] {
        let correlation = produce(&mut cluster, 1, value, Acks::All);
        cluster.run(millis(600));
        assert!(
            matches!(produce_result(&cluster, correlation), Some(Ok(_))),
            "b1 is the only ISR member"
        );
    }
    cluster.crash(broker(1));
    cluster.run(millis(2_000));
    cluster.start(broker(2));
    cluster.run(millis(3_000));
    assert_eq!(leader_at(&mut cluster, 2), Some(BrokerId(2)), "unclean: b2 was not in the ISR");
    cluster.start(broker(1));
    cluster.run(millis(5_000));
    let truncated = cluster.facts_of(broker(1)).any(|fact| {
        matches!(fact, Fact::Log(LogFact::LogTruncated { from: Offset(3), to: Offset(1), .. }))
    });
    assert!(
        truncated,
        "the follower truncates from its high watermark 3 to the leader's log end 1"
    );
}

#[test]
fn rejects_produce_below_min_isr() {
    let mut cluster = three_brokers("3", None);
    cluster.crash(broker(3));
    cluster.run(millis(2_500));
    let correlation = produce(&mut cluster, 1, "one", Acks::All);
    cluster.run(millis(20));
    assert_eq!(produce_result(&cluster, correlation), Some(Err(ErrorCode::NotEnoughReplicas)));
}

#[test]
fn restarted_broker_waits_for_old_session_to_expire() {
    let mut cluster = three_brokers("2", None);
    cluster.crash(broker(2));
    cluster.run(millis(20));
    cluster.start(broker(2));
    cluster.run(millis(400));
    let request =
        MetadataRequest { topics: vec!["orders".to_owned()], ..MetadataRequest::default() };
    let correlation = cluster.send_request(broker(2), request);
    let sent = produce(&mut cluster, 1, "replicated by its former life's right", Acks::All);
    cluster.run(millis(20));
    assert!(
        cluster.response(correlation).is_none(),
        "b2's port is closed until it is registered and unfenced"
    );
    assert_eq!(
        produce_result(&cluster, sent),
        Some(Ok(Offset(0))),
        "b2 is still in the ISR and replicates"
    );
    cluster.run(millis(3_000));
    assert_eq!(leader_at(&mut cluster, 2), Some(BrokerId(1)));
}

#[test]
fn delayed_fetch_completes_when_watermark_advances() {
    let mut cluster = three_brokers("2", None);
    let waiting = cluster
        .send_request(broker(1), fetch_request(fetch_from(ORDERS, Offset(0)), millis(10_000)));
    cluster.run(millis(500));
    assert!(cluster.response(waiting).is_none(), "there is nothing to read");
    produce(&mut cluster, 1, "one", Acks::Leader);
    cluster.run(millis(20));
    let Some(Response::Fetch(read)) = cluster.response(waiting) else {
        panic!("the fetch completes when the record is committed")
    };
    assert_eq!(
        (read.partitions[0].batches.len(), read.partitions[0].high_watermark),
        (1, Offset(1))
    );
}

#[test]
fn acked_records_survive_crashes_and_partitions() {
    for seed in 1..quick_or(5, 40_u64) {
        let mut rng_state = seed;
        let mut random_below = |bound: u64| {
            rng_state = rng_state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (rng_state >> 33) % bound
        };
        let mut cluster = three_brokers("2", None);
        let mut requests = Vec::new();
        let mut down = None;
        for _ in 0..60 {
            let (victim, other) = (
                u16::try_from(random_below(3)).unwrap() + 1,
                u16::try_from(random_below(4)).unwrap(),
            );
            match random_below(6) {
                0 if down.is_none() => {
                    cluster.crash(broker(victim));
                    down = Some(victim);
                }
                1 => {
                    if let Some(number) = down.take() {
                        cluster.start(broker(number));
                    }
                }
                2 if victim != other => {
                    let peer = if other == 0 { ProcessId::Controller(1) } else { broker(other) };
                    cluster.partition_link(broker(victim), peer);
                }
                3 => cluster.heal(),
                _ => {}
            }
            for server in 1..=3 {
                requests.push(produce(&mut cluster, server, "x", Acks::All));
            }
            cluster.run(millis(20 + random_below(600)));
        }
        cluster.heal();
        if let Some(number) = down {
            cluster.start(broker(number));
        }
        cluster.run(millis(20_000));
        let acked: Vec<_> = requests
            .iter()
            .filter_map(|requests| produce_result(&cluster, *requests)?.ok())
            .collect();
        assert!(acked.len() > 10, "seed {seed}: only {} records were acknowledged", acked.len());
        let leader = leader_at(&mut cluster, 1).expect("there is a leader again");
        let end = consume(&mut cluster, leader.0, 0).partitions[0].high_watermark;
        assert!(acked.iter().all(|offset| *offset < end), "seed {seed}: {acked:?} below {end}");
        let mut deduplicated = acked.clone();
        deduplicated.sort();
        deduplicated.dedup();
        assert_eq!(
            deduplicated.len(),
            acked.len(),
            "seed {seed}: an offset was acknowledged twice"
        );
        let last = produce(&mut cluster, leader.0, "last", Acks::All);
        cluster.run(millis(100));
        assert_eq!(
            produce_result(&cluster, last),
            Some(Ok(end)),
            "seed {seed}: all replicas are back"
        );
        let isr = cluster.facts_of(ProcessId::Broker(leader)).filter_map(|fact| match fact {
            Fact::Replica(
                ReplicaFact::IsrAdopted { isr, .. } | ReplicaFact::BecameLeader { isr, .. },
            ) => Some(isr.len()),
            _ => None,
        });
        assert_eq!(isr.last(), Some(3), "seed {seed}: all replicas rejoin the ISR");
    }
}
