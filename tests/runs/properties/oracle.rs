//! Tests that properties see what a consumer would see, whichever method runs them.

use tribunal::prelude::*;
use tribunal::{ScenarioBuilder, Simulation, VerdictStatus};
use tribunal_tests::generated::cases;
use tribunal_tests::parse_valid;

use super::{durable, ms, panic_message, shop};

/// Returns a run with random faults, in which a consumer starts between two retention checks.
fn with_final_read(case: u64) -> Scenario {
    let pick = |options: &[&'static str], unit: u64| {
        options
            .iter()
            .cycle()
            .nth(usize::try_from(case / unit % 600).unwrap_or(0))
            .copied()
            .unwrap_or_default()
    };
    let policy = pick(&["delete", "compact", "compact,delete"], 1);
    let (skewed, offset) =
        (pick(&["b1", "b2", "b3", "p", "q"], 1), pick(&["4s", "-4s", "9min", "1s"], 1));
    let (acks, unclean) = (pick(&["all", "1"], 3), pick(&["false", "true"], 7));
    parse_valid(&format!(
        "name = 'final-read'
        profile = 'fast'
        duration = '41s'
        cluster = {{ brokers = 3, config = {{ 'log.retention.check.interval.ms' = 3000 }} }}
        clocks = [{{ process = '{skewed}', offset = '{offset}' }}]
        chaos = {{ from = '1s', until = '12s', overlap = 2, kinds = ['crash', 'power-off', 'cut', 'clock-jump', 'clock-drift', 'producer-crash'] }}
        topics = [{{ name = 't', partitions = 2, replication-factor = 3, config = {{ 'cleanup.policy' = '{policy}', 'retention.ms' = 33000, 'segment.ms' = 1000, 'unclean.leader.election.enable' = {unclean} }} }}]
        producers = [
            {{ id = 'p', topic = 't', config = {{ acks = '{acks}' }}, load = {{ until = '14s', rate = 8, keys = 20 }} }},
            {{ id = 'q', topic = 't', config = {{ 'transactional.id' = 'q' }}, load = {{ until = '14s', rate = 8 }}, transactions = {{ every = '400ms', abort-every = 3 }} }},
        ]
        consumers = [{{ id = 'c', start = '40s', assign = ['t-0', 't-1'], from = 'beginning', config = {{ 'isolation.level' = 'read_committed', 'auto.offset.reset' = 'earliest' }} }}]"
    ))
}

#[test]
fn stored_is_what_a_new_consumer_reads() {
    let positions = |records: std::vec::IntoIter<&Record>| {
        std::collections::BTreeSet::from_iter(
            records.map(|it| (it.partition(), it.offset(), it.number())),
        )
    };
    let (mut exact, mut removed) = (0, 0);
    for case in cases(3, 60) {
        let mut cluster = Simulation::new(&with_final_read(case), case);
        cluster.advance(ms(39_999));
        let before = positions(cluster.state().stored("t"));
        cluster.advance(ms(400));
        let run = cluster.state();
        let (read, after) = (positions(run.received("t")), positions(run.stored("t")));
        // A broker can delete a segment while the consumer is reading.
        assert!(
            read.is_subset(&(&before | &after)) && read.is_superset(&(&before & &after)),
            "case {case}: {:?}",
            &read ^ &after
        );
        assert_eq!(run.counts().reads, read.len() as u64, "case {case}");
        exact += u32::from(before == after && !read.is_empty());
        removed += run.written("t").filter(|it| !run.is_aborted(it)).count() - after.len();
    }
    println!("{exact} reads were exact, and {removed} records had been removed");
    assert!(exact > 0 && removed > 0);
}

fn one_record() -> ScenarioBuilder {
    Scenario::builder("one-record")
        .toml("profile = 'fast'")
        .duration(ms(3_000))
        .topic("orders", |topic| topic.partition_on([1, 2, 3]).min_insync_replicas(2))
        .producer("till", "orders", |till| till.send(ms(1_000), "a", "1"))
}

#[test]
fn only_the_retention_of_the_leader_removes_a_record() -> TestResult {
    for (broker, stored) in [("b1", 0), ("b2", 1)] {
        let clock = format!("clocks = [{{ process = '{broker}', offset = '10min' }}]");
        let mut cluster =
            Simulation::new(&one_record().cleanup_interval(ms(500)).toml(&clock).build()?, 1);
        cluster.advance(ms(3_000));
        assert_eq!(cluster.state().stored("orders").count(), stored);
    }
    Ok(())
}

#[test]
fn partition_without_a_live_replica_has_no_verdict() -> TestResult {
    let wiped = one_record().fault(|fault| {
        fault.at(ms(2_000)).replace_disk("b1").replace_disk("b2").replace_disk("b3")
    });
    let wiped = wiped.allow(Harm::Leaderless).build()?;
    let trial = durable(&wiped);
    let mut cluster = trial.start(1);
    assert!(panic_message(|| cluster.settle()).contains("did not settle"));
    assert_eq!(cluster.state().stored("orders").count(), 0);
    assert!(cluster.finish().is_err());

    for (brokers, status) in
        [("'b2', 'b3'", VerdictStatus::Passed), ("'b1', 'b2', 'b3'", VerdictStatus::NoVerdict)]
    {
        let down = one_record().toml(&format!("faults = [{{ at = '2s', crash = [{brokers}] }}]"));
        let verdict = durable(&down.allow(Harm::Leaderless).build()?).run(1).verdict;
        assert_eq!(verdict.status(), status, "{verdict}");
    }
    Ok(())
}

#[test]
fn every_runner_settles() -> TestResult {
    let busy = shop(|till| till.linger(ms(900)));
    let trial = Trial::new(&busy)
        .at_end("all-acked", |run| run.sent("orders").all(|it| run.is_acknowledged(it)));
    assert!(trial.run(1).verdict.is_passed());
    assert_eq!(trial.run_seeds(0..2).failures, []);
    Ok(trial.start(1).finish()?)
}

#[test]
fn no_property_sees_a_probe() -> TestResult {
    Trial::new(&one_record().build()?)
        .at_end("exact", |run| run.stored("orders").map(Record::value).eq(["1"]))
        .sometimes("probed", |run| run.counts().acked > 1)
        .check_exhaustive(&FaultModel::new([ChaosKind::Pause]), 1)?;
    Ok(())
}

#[test]
fn dropping_a_violated_simulation_fails_once() -> TestResult {
    let scenario = one_record().build()?;
    let is_empty = |run: RunState<'_>| run.stored("orders").count() == 0;
    for trial in [
        Trial::new(&scenario).always("empty", is_empty),
        Trial::new(&scenario).at_end("empty", is_empty),
    ] {
        trial.start(1).advance(ms(900));
        assert!(panic_message(|| trial.start(1).settle()).starts_with("empty: "));
        let mut checked = trial.start(1);
        checked.settle();
        assert!(checked.check().is_err());
    }
    Ok(())
}

#[test]
fn closures_see_transactions_commits_and_timestamps() -> TestResult {
    let scenario = Scenario::builder("progress")
        .toml("profile = 'fast'")
        .topic("orders", |topic| topic)
        .producer("till", "orders", |till| till.transactions("till", ms(200)).abort_every(2))
        .consumer("clerk", |clerk| {
            clerk.group("billing").subscribe(["orders"]).read_from_earliest()
        });
    let mut cluster = Simulation::new(&scenario.build()?, 1);
    for value in ["1", "2"] {
        cluster.advance(ms(2_000));
        cluster.send("till", "a", value);
    }
    cluster.settle();
    let run = cluster.state();
    assert!(run.stored("orders").map(Record::timestamp).eq([2_000]));
    assert!(
        run.transactions()
            .map(|it| (it.records.len(), it.is_committed, it.is_aborted))
            .eq([(1, true, false), (1, false, true)])
    );
    assert!(run.committed_offset("billing", "orders", 0) >= Some(3));
    Ok(())
}
