//! Compares the time from the loss of the quorum's leader to the next one with Kafka's.
//!
//! `kafka-comparison.md` has the times that were measured on three controllers of Kafka 4.3.0.

use std::ops::RangeInclusive;

use tribunal::event::{Event, Fact, QuorumRole, RaftFact, WorldFact};
use tribunal::ids::ProcessId;
use tribunal::time::Instant;
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::parse_valid;

fn run(faults: &str, seed: u64) -> Outcome {
    let text = format!(
        r#"name = "quorum"
        duration = "20s"
        cluster = {{ brokers = 1, controllers = 3 }}
        faults = [{faults}]"#
    );
    Trial::new(&parse_valid(&text)).run(seed)
}

fn elections(outcome: &Outcome) -> impl Iterator<Item = &Event> {
    let events = outcome.events().iter();
    events.filter(|event| matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. })))
}

/// Returns the name of the first leader, and those of all other servers as a TOML array.
fn leader_and_others(seed: u64) -> (String, String) {
    let leader = elections(&run("", seed)).last().expect("a leader is elected").process.to_string();
    let others = ["b1", "k1", "k2", "k3"].into_iter().filter(|name| *name != leader);
    let others = format!("{:?}", Vec::from_iter(others));
    (leader, others)
}

/// Returns the milliseconds until the next election in several runs. `fault` uses the placeholders
/// `LEADER` and `OTHERS`.
fn failover_times(fault: &str) -> Vec<u64> {
    let time = |seed: u64| {
        let (leader, others) = leader_and_others(seed);
        let fault = fault.replace("LEADER", &leader).replace("OTHERS", &others);
        // The leader holds a fetch for 500 ms, so the faults cover that interval.
        let at_ms = 10_000 + seed * 41;
        let outcome = run(&format!("{{ at = \"{at_ms}ms\", {fault} }}"), seed);
        let at = Instant(at_ms * 1_000);
        let next =
            elections(&outcome).find(|event| event.at >= at).expect("a successor is elected");
        next.at.since(at).as_millis()
    };
    (1..=12).map(time).collect()
}

/// A split vote adds an election timeout of one to two seconds.
fn assert_within(times: &[u64], usual: RangeInclusive<u64>) {
    let others = Vec::from_iter(times.iter().filter(|time| !usual.contains(time)));
    let split_vote = usual.start() + 1_000..=usual.end() + 2_000;
    assert!(
        others.len() * 2 <= times.len() && others.iter().all(|time| split_vote.contains(time)),
        "{times:?}"
    );
}

#[test]
fn crash_and_isolation_take_one_fetch_timeout() {
    assert_within(&failover_times(r#"crash = "LEADER""#), 1_500..=2_100);
    assert_within(&failover_times(r#"cut = ["LEADER", OTHERS], heal = "never""#), 1_500..=2_100);
}

#[test]
fn shutdown_takes_at_most_backoff_of_second_successor() {
    let times = failover_times(r#"shutdown = "LEADER""#);
    assert!(times.iter().all(|time| *time < 600), "{times:?}");
}

fn stop_time(outcome: &Outcome) -> Instant {
    let is_stop =
        |event: &&Event| matches!(event.fact, Fact::World(WorldFact::ProcessStopped { .. }));
    outcome.events().iter().find(is_stop).expect("the controller exits").at
}

#[test]
fn leader_that_shuts_down_votes_for_its_successor() {
    let (leader, _) = leader_and_others(1);
    let follower = if leader == "k1" { "k2" } else { "k1" };
    let faults = format!(
        r#"{{ at = "8s", crash = "{follower}" }}, {{ at = "10s", shutdown = "{leader}" }}"#
    );
    let outcome = run(&faults, 1);
    let elected_at = elections(&outcome).last().expect("a leader is elected").at;
    assert!((Instant(10_000_000)..stop_time(&outcome)).contains(&elected_at));
}

#[test]
fn isolated_leader_shuts_down_after_five_seconds() {
    let (leader, others) = leader_and_others(1);
    let faults = format!(
        r#"{{ at = "9.9s", cut = ["{leader}", {others}], heal = "never" }},
        {{ at = "10s", shutdown = "{leader}" }}"#
    );
    assert_eq!(stop_time(&run(&faults, 1)).since(Instant(15_000_000)).as_millis(), 0);
}

#[test]
fn isolated_voter_starts_next_round_of_pre_votes_immediately() {
    let (leader, others) = leader_and_others(1);
    let outcome =
        run(&format!(r#"{{ at = "8s", cut = ["{leader}", {others}], heal = "never" }}"#), 1);
    let is_leader = |process: ProcessId| process.to_string() == leader;
    let mut unattached_at = None;
    let mut rounds = 0;
    for event in outcome.events().iter().filter(|event| is_leader(event.process)) {
        match event.fact {
            _ if event.at < Instant(8_000_000) => {}
            Fact::Raft(RaftFact::QuorumRoleChanged { role: QuorumRole::Unattached, .. }) => {
                unattached_at = Some(event.at);
            }
            Fact::Raft(RaftFact::QuorumRoleChanged { role: QuorumRole::Prospective, .. }) => {
                assert!(unattached_at.is_some_and(|at| event.at.since(at).as_millis() < 50));
                rounds += 1;
            }
            _ => {}
        }
    }
    assert!(rounds >= 3, "{rounds}");
}
