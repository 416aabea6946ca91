//! Tests clusters with many partitions, most of which are idle at any time.

use tribunal::event::{ClientFact, Fact, LogFact, ReplicaFact};
use tribunal::time::{Duration, Instant};
use tribunal::trial::Outcome;
use tribunal_tests::run_text;

fn run(duration: &str, body: &str) -> Outcome {
    let text = format!(
        "name = \"many\"\nduration = \"{duration}\"\ncluster = {{ brokers = 3 }}\n\
         {body}"
    );
    run_text(&text, 1)
}

fn times(outcome: &Outcome, predicate: impl Fn(&Fact) -> bool) -> Vec<Instant> {
    outcome.events().iter().filter(|event| predicate(&event.fact)).map(|event| event.at).collect()
}

#[test]
fn partitions_of_large_scenario_have_leaders_from_start() {
    let outcome = run(
        "2s",
        r#"profile = "kafka"
        topics = [{ name = "t", partitions = 3000, replication-factor = 3 }]
        producers = [{ id = "p1", topic = "t", load = { until = "1s", rate = 100 } }]"#,
    );
    let leaders =
        times(&outcome, |fact| matches!(fact, Fact::Replica(ReplicaFact::BecameLeader { .. })));
    assert_eq!(leaders.len(), 3_000);
    assert!(leaders.iter().all(|at| *at < Instant(500_000)), "{:?}", leaders.last());
    let sent =
        times(&outcome, |fact| matches!(fact, Fact::Client(ClientFact::SendInvoked { .. }))).len();
    assert!(sent > 40 && outcome.counts.acked == sent as u64, "{:?}", outcome.counts);
}

#[test]
fn creating_topic_during_run_incurs_disk_latency() {
    let outcome = run(
        "2s",
        r#"profile = "fast"
        topics = [{ name = "t", partitions = 300, replication-factor = 3 }]
        admin = [{ at = "1s", do = "create-topic later partitions=300 replication-factor=3" }]"#,
    );
    let mut created = times(&outcome, |fact| matches!(fact, Fact::Log(LogFact::LogCreated { .. })));
    created.retain(|at| *at > Instant(1_000_000));
    let elapsed = created.first().zip(created.last()).map(|(first, last)| last.since(*first));
    assert!(
        created.len() == 900 && elapsed > Some(Duration::from_millis(100)),
        "{} logs in {elapsed:?}",
        created.len()
    );
}

/// The leader learns the times of idle fetches only when the partition changes (see
/// `replica::idle`). Without those times, the follower would appear to have lagged since the start
/// of the run, and would leave the ISR right after the append.
#[test]
fn follower_of_idle_partition_stays_in_isr_until_max_lag_time_elapses() {
    let outcome = run(
        "15s",
        r#"profile = "fast"
        topics = [{ name = "t", assignment = [[1, 2]] }]
        producers = [{ id = "p1", topic = "t", config = { acks = 1 }, send = [{ at = "10.1s", value = "a" }] }]
        faults = [{ at = "10s", cut = ["b1", "b2"], heal = "never" }]"#,
    );
    let proposed =
        times(&outcome, |fact| matches!(fact, Fact::Replica(ReplicaFact::IsrProposed { .. })));
    assert!(proposed.first().is_some_and(|at| *at > Instant(12_900_000)), "{proposed:?}");
}
