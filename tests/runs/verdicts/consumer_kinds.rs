//! Tests that the `readers` chaos scenario detects a disabled protocol rule for every kind of
//! consumer.
//!
//! Each run includes only one kind of consumer, to prove that each kind exposes the problem on its
//! own.

use tribunal::check::Status;
use tribunal::scenario::{Scenario, embedded};
use tribunal::time::Duration;
use tribunal::trial::Trial;
use tribunal_tests::first_or_all;

/// Each entry holds the text that identifies one kind of consumer in the scenario file, the old
/// protocol rule to enable, and the check that must fail.
const DISABLED_RULES: &[(&str, (&str, &str), &str)] = &[
    ("cooperative-sticky", ("commit-fencing", "off"), "no-stale-commit"),
    ("commit = \"each\"", ("commit-fencing", "off"), "no-stale-commit"),
    ("commit = \"before\"", ("commit-fencing", "off"), "processed-at-most-once"),
    ("group = \"latest\"", ("commit-fencing", "off"), "no-stale-commit"),
    ("group = \"latest-848\"", ("commit-fencing", "off"), "no-stale-commit"),
];

/// The maximum number of seeds to try.
const SEEDS: u64 = 500;

#[test]
fn detects_disabled_safety_mechanism_for_every_consumer_type() {
    let (_, text) = embedded("readers").expect("the scenario is built in");
    let (head, rest) = text.split_once("[[consumers]]").expect("the scenario has consumers");
    let (consumers, tail) = rest.split_once("[chaos]").expect("the scenario has a `[chaos]` table");
    for (consumer_kind, (rule, variant), check) in first_or_all(DISABLED_RULES) {
        let consumer = consumers
            .split("[[consumers]]")
            .find(|consumer| consumer.contains(consumer_kind))
            .expect("the scenario has a consumer of this kind");
        let chaos =
            Scenario::read(&format!("{head}[[consumers]]{consumer}[chaos]{tail}"), "readers.toml")
                .expect("the scenario is valid");
        let broken = chaos
            .with_settings(&[((*rule).to_owned(), (*variant).to_owned())])
            .expect("the rule variant exists");
        let is_found = |seed: u64| {
            let outcome = Trial::new(&broken).keep_trace(false).run(seed);
            outcome
                .checks
                .iter()
                .any(|result| result.name == *check && result.status == Status::Violated)
        };
        assert!((0..SEEDS).any(is_found), "no run with {consumer_kind} detects {rule}={variant}");
    }
}

/// If a member has left the group, its commit fails immediately and the member keeps polling.
#[test]
fn consumer_keeps_polling_if_commit_fails_because_it_left_group() {
    let text = r#"
name = "left-while-committing"
duration = "30s"
profile = "fast"
[cluster]
brokers = 1
config = { "offsets.topic.replication.factor" = 1 }
[[topics]]
name = "orders"
[[producers]]
id = "p1"
topic = "orders"
load = { from = "1s", until = "25s", rate = 20 }
[[consumers]]
id = "c1"
group = "g1"
topics = ["orders"]
config = { "auto.offset.reset" = "earliest", "max.poll.interval.ms" = 2000, "session.timeout.ms" = 2000, "max.poll.records" = 50 }
processing = { per-record = "10ms", commit = "after" }
[[faults]]
after = "c1 processed 20"
crash = "b1"
restart-after = "4s"
"#;
    let scenario = Scenario::read(text, "left.toml").expect("the scenario is valid");
    for seed in 1..6 {
        let outcome = Trial::new(&scenario).keep_trace(false).with_client_summary().run(seed);
        let consumers = outcome.account.expect("the run kept its client summary").readers;
        let longest =
            consumers.first().expect("the summary has a consumer group").without_reads.length;
        assert!(longest < Duration::from_secs(8), "seed {seed}: {longest:?}");
    }
}
