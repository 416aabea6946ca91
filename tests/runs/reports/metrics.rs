//! Tests the Kafka metrics that a dashboard would show while a broker crashes and returns.

use tribunal::trace::Names;
use tribunal::trace::metrics::{Sample, Value, sample, sample_with, to_csv};
use tribunal::{BrokerId, Duration, Instant, ProcessId, Scenario};

const REPLICA_MANAGER: &str = "kafka.server:type=ReplicaManager,name=";

fn run() -> Vec<tribunal::Event> {
    let scenario = Scenario::builder("orders")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(12))
        .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 3))
        .producer("p1", "orders", |producer| producer.config("acks", "1").records_per_second(100))
        .consumer("c1", |consumer| consumer.group("billing").subscribe(["orders"]))
        .fault(|fault| {
            fault
                .at(Duration::from_secs(4))
                .crash("follower(orders-0)")
                .restart_after(Duration::from_secs(4))
        })
        .build()
        .expect("the scenario is valid");
    tribunal::run(&scenario, 7).events().to_vec()
}

/// Returns a metric's sum over all processes at the given second.
fn metric_at(samples: &[Sample], second: u64, metric: &str) -> u64 {
    let matching = samples.iter().filter(|sample| {
        sample.at == Instant(second * 1_000_000) && sample.metric.ends_with(metric)
    });
    matching.map(|sample| if let Value::Count(count) = sample.value { count } else { 0 }).sum()
}

#[test]
fn follower_crash_raises_under_replicated_and_under_min_isr_metrics() {
    let events = run();
    let samples = sample(&events, Duration::from_secs(1));
    // The count includes the four partitions of the offsets topic.
    let under_replicated = |second| metric_at(&samples, second, "name=UnderReplicatedPartitions");
    assert_eq!((under_replicated(3), under_replicated(7), under_replicated(11)), (0, 5, 0));
    let under_min_isr = |second| metric_at(&samples, second, "name=UnderMinIsrPartitionCount");
    assert_eq!((under_min_isr(3), under_min_isr(7), under_min_isr(11)), (0, 1, 0));
    // The controller fences the crashed broker before any leader notices the lag, so no leader
    // requests an ISR shrink.
    assert_eq!(
        (
            metric_at(&samples, 11, "name=IsrShrinksPerSec"),
            metric_at(&samples, 11, "name=IsrExpandsPerSec")
        ),
        (0, 5)
    );
    assert_eq!(
        (
            metric_at(&samples, 3, "name=ActiveBrokerCount"),
            metric_at(&samples, 7, "name=FencedBrokerCount")
        ),
        (3, 1)
    );
    assert_eq!(metric_at(&samples, 7, "name=OfflinePartitionsCount"), 0);
    assert!(
        metric_at(&samples, 11, "name=RequestsPerSec,request=Produce")
            > metric_at(&samples, 3, "name=RequestsPerSec,request=Produce")
    );
    assert!(samples.iter().any(|sample| sample.attribute == "records-lag-max"));

    let is_down = |sample: &&Sample| {
        sample.at == Instant(6_000_000) && sample.metric.starts_with(REPLICA_MANAGER)
    };
    let reporting: std::collections::BTreeSet<ProcessId> =
        samples.iter().filter(is_down).map(|sample| sample.process).collect();
    assert_eq!(reporting.len(), 2, "the crashed broker reports nothing: {reporting:?}");
    assert!(reporting.iter().all(|process| {
        (1..=3).map(|id| ProcessId::Broker(BrokerId(id))).any(|broker| broker == *process)
    }));
}

#[test]
fn file_has_row_for_each_sample() {
    let events = run();
    let samples = sample(&events, Duration::from_secs(4));
    let csv = to_csv(&samples, &Names::from_events(&events));
    assert_eq!(csv.lines().count(), samples.len() + 1);
    assert!(
        csv.contains(
            "\n4000.000,\"b1\",\"kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions\"\
             ,Value,0\n"
        ),
        "{csv}"
    );
}

/// A transaction stays open from 3 s onward. Records written after the transaction began do not
/// count toward a `read_committed` consumer's lag.
#[test]
fn read_committed_lag_ends_at_last_stable_offset() {
    let text = r#"
        name = "held"
        profile = "fast"
        duration = "12s"
        [cluster]
        brokers = 3
        [[topics]]
        name = "orders"
        [[producers]]
        id = "t1"
        topic = "orders"
        config = { "transactional.id" = "shop" }
        do = [{ at = "2s", call = "init" }, { at = "3s", call = "begin" }]
        send = [{ at = "3s", key = "k", value = "open" }]
        [[producers]]
        id = "p1"
        topic = "orders"
        load = { from = "2s", until = "10s", rate = 20 }
        [[consumers]]
        id = "c1"
        assign = ["orders-0"]
        start = "8s"
        config = { "isolation.level" = "read_committed", "auto.offset.reset" = "earliest" }
    "#;
    let scenario = Scenario::read(text, "held.toml").expect("the scenario is valid");
    let events = tribunal::run(&scenario, 1).events().to_vec();
    let lag = |read_committed| {
        let samples = sample_with(&events, Duration::from_secs(1), read_committed);
        metric_at(
            &samples
                .into_iter()
                .filter(|sample| sample.attribute == "records-lag-max")
                .collect::<Vec<_>>(),
            9,
            "metrics",
        )
    };
    let read_committed = scenario.guarantees().read_committed;
    assert_eq!(read_committed.len(), 1);
    assert_eq!(lag(&read_committed), 0);
    assert!(lag(&std::collections::BTreeSet::new()) > 50, "the high watermark has advanced");
}
