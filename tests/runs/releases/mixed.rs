//! Tests rolling upgrades and downgrades, and servers and clients whose release differs from the
//! cluster's.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use tribunal::config::{Release, TransactionRules};
use tribunal::event::{Acks, Fact, WorldFact};
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::{parse_valid, run_text};

fn scenario(body: &str) -> String {
    format!(
        r#"name = "mixed"
        profile = "fast"
        duration = "20s"
        cluster = {{ brokers = 3, controllers = 3, kafka = "3.6.2" }}
        topics = [{{ name = "orders", assignment = [[1, 2, 3]], config = {{ "min.insync.replicas" = 2 }} }}]
        {body}"#
    )
}

const LOAD: &str =
    r#"producers = [{ id = "p1", topic = "orders", load = { rate = 20, until = "15s" } }]"#;

fn installed_releases(outcome: &Outcome) -> Vec<String> {
    let release = |event: &tribunal::event::Event| match &event.fact {
        Fact::World(WorldFact::ReleaseInstalled { release }) => {
            Some(format!("{} {release}", event.process))
        }
        _ => None,
    };
    outcome.events().iter().filter_map(release).collect()
}

#[test]
fn patch_version_resolves_to_its_minor_release() {
    assert_eq!(Release::from_name("3.9.1"), Release::from_name("3.9"));
    assert_eq!(["3", "3.9.", "3.9.x", "3.9.1.2", "4.4.0"].map(Release::from_name), [None; 5]);
}

#[test]
fn kafka_version_can_be_set_for_cluster_or_for_single_client() {
    let set = |key: &str, value: &str| {
        parse_valid(&scenario(LOAD)).with_settings(&[(key.to_owned(), value.to_owned())])
    };
    let newer = set("kafka", "4.1.1").expect("the release exists");
    assert!(newer.variants.elr.is_on() && newer.cluster.release == Release::from_name("4.1"));
    let older = set("producer.p1.kafka", "2.8").expect("the release exists");
    assert_eq!(
        (older.producers[0].setup.config.acks, older.cluster.release),
        (Acks::Leader, Release::from_name("3.6"))
    );
    assert!(
        set("kafka", "1.0").expect_err("the release is not simulated").to_string().contains("2.8")
    );
}

#[test]
fn upgrade_can_be_rolled_back_without_loss() {
    let faults = r#"faults = [{ at = "2s", rolling-upgrade = { to = "4.3" } }, { at = "9s", rolling-upgrade = { to = "3.6", of = ["b3", "b1"] } }]"#;
    let outcome = run_text(&scenario(&format!("{LOAD}\n{faults}")), 1);
    assert_eq!(
        installed_releases(&outcome),
        ["b1 4.3", "b2 4.3", "b3 4.3", "k1 4.3", "k2 4.3", "k3 4.3", "b3 3.6", "b1 3.6"]
    );
    assert!(
        outcome.verdict.failures().is_empty() && outcome.counts.acked > 250,
        "{:?}",
        outcome.verdict
    );
}

#[test]
fn server_that_is_older_than_metadata_version_does_not_start() {
    let outcome = run_text(
        &scenario(&format!(
            "{LOAD}\nfaults = [{{ at = \"2s\", rolling-upgrade = {{ to = \"3.5\" }} }}]"
        )),
        1,
    );
    assert_eq!(installed_releases(&outcome), ["b1 3.5"], "the operator stops at the first server");
    let is_halt = |fact: &Fact| {
        matches!(
            fact,
            Fact::World(WorldFact::ProcessHalted { why: reason, .. })
                if reason.contains("metadata.version 3.6")
        )
    };
    assert!(outcome.events().iter().any(|event| is_halt(&event.fact)));
}

/// Since Kafka 3.7, the high watermark does not advance while the ISR is below
/// `min.insync.replicas` (KAFKA-15583).
#[test]
fn kafka_version_of_leader_decides_if_high_watermark_advances_below_min_isr() {
    let reads = |body: &str| {
        let clients = r#"
            producers = [{ id = "p1", topic = "orders", config = { acks = "1" }, send = [{ at = "15s", value = "1" }] }]
            consumers = [{ id = "c1", assign = ["orders-0"], from = "beginning" }]"#;
        let text = scenario(&format!("{clients}\n{body}"));
        let scenario = parse_valid(&text)
            .with_fault(r#"at = "9s", shutdown = ["b2", "b3"]"#)
            .expect("the fault is valid");
        Trial::new(&scenario).run(1).counts.reads
    };
    assert_eq!(reads(""), 1);
    assert_eq!(reads(r#"servers = [{ id = "b2", kafka = "3.7" }]"#), 1);
    assert_eq!(reads(r#"servers = [{ id = "b1", kafka = "3.7" }]"#), 0);
    assert_eq!(
        reads("[[faults]]\nat = \"2s\"\nrolling-upgrade = { to = \"3.7\", of = \"b1\" }"),
        0
    );
    assert_eq!(
        reads("servers = [{ id = \"b1\", kafka = \"3.7\" }]\nvariants = { min-isr-hw = \"off\" }"),
        1
    );
}

#[test]
fn old_transactional_client_works_with_new_cluster_under_faults() {
    let body = r#"
        producers = [
            { id = "old", kafka = "3.5", topic = "orders", config = { "transactional.id" = "a" }, load = { rate = 20, until = "8s" } },
            { id = "new", topic = "orders", config = { "transactional.id" = "b" }, load = { rate = 20, until = "8s" } },
        ]
        chaos = { from = "1s", until = "4s", every = "500ms", lasts = ["100ms", "1s"], kinds = ["crash", "cut", "shutdown"] }"#;
    let scenario = parse_valid(&scenario(body).replace("3.6.2", "4.3"));
    let rules: Vec<_> =
        scenario.producers.iter().map(|producer| producer.setup.variants.transactions).collect();
    assert_eq!(rules, [TransactionRules::Kip98, TransactionRules::Version2]);
    for seed in 0..5 {
        let outcome = Trial::new(&scenario).keep_trace(false).run(seed);
        assert!(
            outcome.verdict.failures().is_empty() && outcome.counts.acked > 100,
            "seed {seed}: {:?}",
            outcome.verdict
        );
    }
}
