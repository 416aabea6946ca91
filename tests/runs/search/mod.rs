//! Tests the random faults that a search uses, and the failures that searches have found.

mod configurations;
mod coverage;
mod examples;
mod export;
mod findings;
mod late_messages;
mod operators;
mod recovery;
mod shrink;
mod strategies;
mod useful_work;

use tribunal::{Outcome, Scenario};
use tribunal_tests::parse_valid;

/// A small cluster with one producer and one consumer group. It lacks only its `[chaos]` table.
const CLUSTER: &str = r#"name = "search"
profile = "fast"
duration = "20s"
heal-time = "8s"
cluster = { brokers = 3, config = { "offsets.topic.num.partitions" = 1, "replica.fetch.wait.max.ms" = 250 } }
users = [{ name = "shop", acls = ["write topic orders", "read topic orders", "read group g"] }]
topics = [{ name = "orders", partitions = 2, replication-factor = 3, config = { "min.insync.replicas" = 2 } }]
producers = [{ id = "p1", user = "shop", topic = "orders", load = { from = "0.5s", until = "9s", rate = 10, keys = 8 } }]

[[consumers]]
id = "c"
user = "shop"
count = 2
group = "g"
topics = ["orders"]
config = { "auto.offset.reset" = "earliest", "metadata.max.age.ms" = 3000 }
"#;

/// Returns the text of [`CLUSTER`] with a `[chaos]` table that has the given keys and lasts from 2
/// s to 10 s.
fn chaos_text(keys: &str) -> String {
    format!("{CLUSTER}[chaos]\nfrom = \"2s\"\nuntil = \"10s\"\n{keys}\n")
}

fn with_chaos(keys: &str) -> Scenario {
    parse_valid(&chaos_text(keys))
}

fn embedded(name: &str) -> Scenario {
    Scenario::embedded(name).expect("the scenario is built in").expect("the scenario is valid")
}

/// Returns a scenario in `tests/data/search`. Unlike the built-in scenarios, these files never
/// change.
fn saved_scenario(name: &str) -> Scenario {
    let path = format!("{}/data/search/{name}.toml", env!("CARGO_MANIFEST_DIR"));
    parse_valid(&std::fs::read_to_string(path).expect("the file exists"))
}

/// Returns the descriptions of the random faults, without their times.
fn random_faults(outcome: &Outcome) -> Vec<&str> {
    let faults = outcome.summary.faults.iter().filter(|fault| fault.is_random);
    faults.filter_map(|fault| Some(fault.text.split_once(", ")?.1)).collect()
}

fn count(outcome: &Outcome, event: &str) -> usize {
    outcome.events().iter().filter(|candidate| candidate.fact.name() == event).count()
}
