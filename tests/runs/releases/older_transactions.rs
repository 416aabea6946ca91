//! Tests a producer that adds partitions to its transaction explicitly, as before
//! transaction.version 2, while the application keeps sending.

use tribunal::event::{Event, Fact, ReplicaFact, TransactionFact, TransactionState};
use tribunal::scenario::Scenario;

/// Runs a scenario in which the coordinator's responses take 100 ms from 2.9 s onward. The first
/// record is sent at 3.1 s.
fn run(end: &str, second: &str) -> Vec<Event> {
    let text = format!(
        r#"name = "adding"
story = "A partition is being added."
profile = "fast"
randomness = "none"
duration = "5s"
cluster = {{ brokers = 3 }}
variants = {{ transactions = "verification" }}
topics = [{{ name = "orders", partitions = 2, replication-factor = 3 }}]
faults = [{{ at = "2.9s", delay = {{ from = ["b1", "b2", "b3"], to = "p1", by = "100ms" }}, heal-after = "1s" }}]

[[producers]]
id = "p1"
topic = "orders"
config = {{ "transactional.id" = "shop", "linger.ms" = 0 }}
do = [{{ at = "2s", call = "init" }}, {{ at = "2.5s", call = "begin" }}, {{ at = "2.7s", call = "commit" }}, {{ at = "3s", call = "begin" }}, {end}]
send = [{{ at = "2.55s", value = "early", partition = 0 }}, {{ at = "3.1s", value = "first", partition = 0 }}, {second}]
"#
    );
    let scenario =
        Scenario::read(&text, "adding.toml").unwrap_or_else(|error| panic!("{error}\n{text}"));
    tribunal::run(&scenario, 1).events().to_vec()
}

fn last_state(events: &[Event]) -> Option<TransactionState> {
    events.iter().rev().find_map(|event| match &event.fact {
        Fact::Transaction(TransactionFact::TransactionChanged { now, .. }) => Some(now.state),
        _ => None,
    })
}

#[test]
fn partition_first_used_during_add_partitions_is_added_before_produce() {
    let events = run(
        r#"{ at = "4s", call = "commit" }"#,
        r#"{ at = "3.15s", value = "second", partition = 1 }"#,
    );
    assert!(!events.iter().any(|event| matches!(
        event.fact,
        Fact::Replica(ReplicaFact::RequestRefused { api: tribunal::event::ApiKey::Produce, .. })
    )));
    assert_eq!(last_state(&events), Some(TransactionState::CompleteCommit));
}

#[test]
fn abort_during_add_partitions_ends_transaction_at_coordinator() {
    assert_eq!(
        last_state(&run(r#"{ at = "3.15s", call = "abort" }"#, "")),
        Some(TransactionState::CompleteAbort)
    );
}
