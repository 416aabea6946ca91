//! A rule that is broken for one way to read is found by the storm of readers, whichever way that is.
//!
//! Each run of that test has the readers of one way only, so that it is they who find it.

use tribunal::check::Status;
use tribunal::scenario::{Scenario, embedded};
use tribunal::time::Duration;
use tribunal::trial::Trial;

/// (what only the readers of this way have in the storm's file; the rule as it was before; the check that finds it)
const BROKEN: &[(&str, (&str, &str), &str)] = &[
    ("cooperative-sticky", ("commit-fencing", "off"), "no-stale-commit"),
    ("commit = \"each\"", ("commit-fencing", "off"), "no-stale-commit"),
    ("commit = \"before\"", ("commit-fencing", "off"), "processed-at-most-once"),
    ("group = \"latest\"", ("commit-fencing", "off"), "no-stale-commit"),
    ("group = \"latest-848\"", ("commit-fencing", "off"), "no-stale-commit"),
];

/// So many seeds are tried at most.
const SEEDS: u64 = 500;

#[test]
fn a_rule_broken_for_any_way_to_read_is_found() {
    let (_, text) = embedded("readers").expect("it is embedded");
    let (head, rest) = text.split_once("[[consumers]]").expect("it has readers");
    let (readers, tail) = rest.split_once("[chaos]").expect("it has faults");
    for (way, (rule, word), check) in BROKEN {
        let reader = readers.split("[[consumers]]").find(|reader| reader.contains(way)).expect("it is in the storm");
        let storm =
            Scenario::read(&format!("{head}[[consumers]]{reader}[chaos]{tail}"), "readers.toml").expect("it is well formed");
        let broken = storm.with_settings(&[((*rule).to_owned(), (*word).to_owned())]).expect("a rule of old");
        let is_found = |seed: u64| {
            let outcome = Trial::of(&broken).keep_trace(false).run(seed);
            outcome.checks.iter().any(|result| result.name == *check && result.status == Status::Violated)
        };
        assert!((0..SEEDS).any(is_found), "{rule}={word} is not found by {way}");
    }
}

/// The commit of a member that has left since fails at once, and the member polls on.
#[test]
fn a_member_whose_commit_cannot_be_sent_reads_on() {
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
    let scenario = Scenario::read(text, "left.toml").expect("it is well formed");
    for seed in 1..6 {
        let outcome = Trial::of(&scenario).keep_trace(false).with_account().run(seed);
        let readers = outcome.account.expect("it was kept").readers;
        let longest = readers.first().expect("there is a group").without_reads.length;
        assert!(longest < Duration::from_secs(8), "seed {seed}: {longest:?}");
    }
}
