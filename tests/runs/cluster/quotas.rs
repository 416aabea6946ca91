//! Tests produce and fetch quotas.

use std::collections::BTreeSet;

use tribunal::event::{ClientFact, Fact, NetworkFact};
use tribunal::trial::Outcome;
use tribunal_tests::run_text;

/// Runs two producers that each send about 200 kB in the first second, and a consumer.
fn with_commands(commands: &[&str], acks: &str) -> Outcome {
    let commands: Vec<String> =
        commands.iter().map(|command| format!(r#"{{ at = "0s", do = "{command}" }}"#)).collect();
    let text = format!(
        r#"name = "quotas"
        profile = "kafka"
        duration = "100s"
        cluster = {{ brokers = 1 }}
        topics = [{{ name = "orders" }}]
        admin = [{}]
        consumers = [{{ id = "c1", assign = ["orders-0"], from = "beginning" }}]
        [[producers]]
        id = "p"
        count = 2
        topic = "orders"
        config = {{ acks = "{acks}" }}
        load = {{ from = "10s", until = "11s", rate = 200, value-bytes = 1000 }}"#,
        commands.join(", ")
    );
    let outcome = run_text(&text, 1);
    assert!(outcome.verdict.failures().is_empty(), "{:?}", outcome.verdict);
    assert_eq!(outcome.counts.reads, outcome.counts.sends, "a quota delays records but loses none");
    outcome
}

fn throttled_clients(outcome: &Outcome) -> Vec<String> {
    let client = |fact: &Fact| {
        if let Fact::Network(NetworkFact::ClientThrottled { client, .. }) = fact {
            Some(client.to_string())
        } else {
            None
        }
    };
    outcome
        .events()
        .iter()
        .filter_map(|event| client(&event.fact))
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect()
}

/// Returns the seconds from the start of the load until the consumer has its last record.
fn seconds_to_consume(outcome: &Outcome) -> u64 {
    let is_read = |fact: &Fact| {
        matches!(
            fact,
            Fact::Client(ClientFact::PollReturned { poll }) if !poll.records.is_empty()
        )
    };
    outcome
        .events()
        .iter()
        .rfind(|event| is_read(&event.fact))
        .map_or(0, |event| event.at.0 / 1_000_000 - 10)
}

/// Kafka 4.3.0 needed 15.7 s for 200 records of 1,000 bytes with this quota, because it allows a
/// burst of ten seconds' worth.
#[test]
fn produce_quota_slows_down_only_its_client() {
    for acks in ["all", "0"] {
        let outcome = with_commands(&["set client p-1 producer_byte_rate=10000"], acks);
        assert_eq!(throttled_clients(&outcome), ["client1"]);
        assert!(
            (8..=22).contains(&seconds_to_consume(&outcome)),
            "acks={acks}: {} s",
            seconds_to_consume(&outcome)
        );
    }
    assert!(seconds_to_consume(&with_commands(&[], "all")) <= 1);
}

/// The console consumer needed 76 s, including its startup, to read 400 records of 1,000 bytes from
/// Kafka 4.3.0 with this quota.
#[test]
fn fetch_quota_slows_down_consumer() {
    let outcome = with_commands(&["set client c1 consumer_byte_rate=10000"], "all");
    assert_eq!(throttled_clients(&outcome), ["client3"]);
    assert!(
        (50..=80).contains(&seconds_to_consume(&outcome)),
        "{} s",
        seconds_to_consume(&outcome)
    );
}

#[test]
fn most_specific_quota_applies_and_clients_of_same_user_share_user_quota() {
    let default = "set client <default> producer_byte_rate=10000";
    assert_eq!(throttled_clients(&with_commands(&[default], "all")), ["client1", "client2"]);
    assert_eq!(
        throttled_clients(&with_commands(
            &[default, "set client p-1 producer_byte_rate=1000000"],
            "all"
        )),
        ["client2"]
    );
    assert_eq!(
        throttled_clients(&with_commands(
            &[default, "set user ANONYMOUS producer_byte_rate=1000000"],
            "all"
        )),
        [""; 0]
    );
    assert_eq!(
        throttled_clients(&with_commands(
            &[default, "unset client <default> producer_byte_rate"],
            "all"
        )),
        [""; 0]
    );
    // Each producer stays within a burst of 300 kB, but the two together do not.
    assert_eq!(
        throttled_clients(&with_commands(
            &["set client <default> producer_byte_rate=30000"],
            "all"
        )),
        [""; 0]
    );
    assert_eq!(
        throttled_clients(&with_commands(&["set user <default> producer_byte_rate=30000"], "all")),
        ["client1", "client2"]
    );
}
