//! Tests that a verdict reports what an operator would look for.

use super::{directory_with, stdout, tribunal};

const HEAD: &str = "name = \"report\"\nprofile = \"kafka\"\n";

/// Returns the output of a command, with the words of wrapped lines joined by single spaces.
fn output(scenario: &str, arguments: &[&str]) -> String {
    let directory = directory_with(&format!("{HEAD}{scenario}"));
    stdout(&tribunal(directory.path(), arguments)).split_whitespace().collect::<Vec<_>>().join(" ")
}

fn run(scenario: &str) -> String {
    output(scenario, &["run", "test.toml", "--long", "--budget", "0"])
}

#[test]
fn slow_consumer_is_reported_with_its_longest_wait_and_its_peak_lag() {
    // The group processes 5 of the 10 records per second. The last record is written at 15 s and
    // processed at about 25 s.
    let scenario = r#"
duration = "30s"
cluster = { brokers = 3, config = { "group.initial.rebalance.delay.ms" = 0 } }
topics = [{ name = "orders" }]
producers = [{ id = "shop", topic = "orders", load = { from = "5s", until = "15s", rate = 10 } }]
consumers = [{ id = "packer", group = "packers", topics = ["orders"], processing = { per-record = "200ms", commit = "after" } }]
"#;
    let json: serde_json::Value =
        serde_json::from_str(&output(scenario, &["run", "test.toml", "--json"]))
            .expect("the output is JSON");
    let lag = &json["clients"]["readers"][0]["lag"][0];
    let (wait, peak, peak_at) =
        (lag["longest_wait_us"].as_u64(), lag["peak"].as_u64(), lag["peak_at_us"].as_u64());
    assert!(
        matches!(
            (wait, peak, peak_at),
            (Some(9_000_000..11_000_000), Some(45..=55), Some(14_500_000..15_500_000))
        ),
        "{lag}"
    );
    assert!(run(scenario).contains("to be processed; the lag peaked at "));
}

#[test]
fn reports_expired_certificate_of_out_of_sync_replica() {
    let text = run(r#"
duration = "40s"
cluster = { brokers = 3 }
topics = [{ name = "orders", assignment = [[2, 1, 3]] }]
certificates = [{ of = "b2", until = "10s" }]
producers = [{ id = "shop", topic = "orders", load = { from = "2s", until = "30s", rate = 1 } }]
faults = [{ at = "20s", shutdown = "b1", restart-after = "2s" }]
"#);
    assert!(text.contains("b1 out of the ISR of orders-0 for the last 19."), "{text}");
    assert!(text.contains("b1 rejects the certificate of b2, which expired at 10.000s"), "{text}");
    assert!(text.contains("b2 the certificate expired at 10.000s"), "{text}");
}

#[test]
fn send_timeout_is_reported_with_underlying_broker_error() {
    let text = run(r#"
duration = "130s"
cluster = { brokers = 3, kafka = "3.6" }
topics = [{ name = "orders", replication-factor = 3, config = { "min.insync.replicas" = 4 } }]
producers = [{ id = "shop", topic = "orders", send = [{ at = "5s", value = "a pan" }] }]
"#);
    assert!(
        text.contains("1 send timed out after the broker had responded with NOT_ENOUGH_REPLICAS"),
        "{text}"
    );
    assert!(
        text.contains("min.insync.replicas (4) exceeds the replication factor (3)")
            && !text.contains("PASSED"),
        "{text}"
    );
}

#[test]
fn explore_summary_reports_data_loss_even_if_no_seed_fails() {
    let scenario = r#"
duration = "20s"
cluster = { brokers = 1 }
topics = [{ name = "orders" }]
producers = [{ id = "shop", topic = "orders", send = [{ at = "5s", value = "a pan" }] }]
faults = [{ at = "10s", replace-disk = "b1" }]
"#;
    let text = output(scenario, &["explore", "test.toml", "--seeds", "0..2", "--allow", "lost"]);
    assert!(text.contains("report: 2 seeds, 0 failed, 2 with lost records"), "{text}");
}

#[test]
fn explore_and_run_fail_if_scenario_expectation_is_never_met() {
    let scenario =
        "duration = \"3s\"\ncluster = { brokers = 1 }\ntopics = [{ name = \"orders\" }]\n";
    for expectation in ["violated = [\"acks-all-durable\"]", "holds = [\"acks-all-durable\"]"] {
        let directory = directory_with(&format!("{HEAD}{scenario}[expect]\n{expectation}"));
        for command in [&["explore", "test.toml", "--seeds", "0..3"][..], &["run", "test.toml"]] {
            assert_eq!(
                tribunal(directory.path(), command).status.code(),
                Some(1),
                "{command:?} with {expectation}"
            );
        }
    }
}

#[test]
fn run_that_tests_less_than_intended_has_no_verdict() {
    let base = "duration = \"20s\"\ncluster = { brokers = 3 }\n\
                topics = [{ name = \"orders\" }, { name = \"invoices\" }]\n\
                producers = [{ id = \"shop\", topic = \"orders\", load = { from = \"5s\", until \
                = \"10s\", rate = 4 } }]\n";
    let consumer =
        |keys: &str| format!("consumers = [{{ id = \"packer\", group = \"packers\", {keys} }}]");
    let cases = [
        (consumer("topics = [\"orders\"], stop = \"7s\""), "group packers left "),
        (consumer("pattern = \"oders\""), "the pattern oders matches no topic"),
        (
            consumer(
                "topics = [\"orders\"], processing = { commit = \"transaction\", writes = { topic \
                 = \"invoices\", above = 900000000 } }",
            ),
            "no record was committed to invoices",
        ),
        (
            "faults = [{ at = \"6s\", cut = [\"shop\", [\"b1\", \"b2\", \"b3\"]], heal = \
             \"never\" }]"
                .to_owned(),
            "a fault or a denial never ends",
        ),
        (
            "chaos = { from = \"11s\", until = \"13s\", every = \"1s\", lasts = [\"100ms\", \
             \"1s\"], kinds = [\"cut\"] }"
                .to_owned(),
            "no random fault fired before the last record",
        ),
        (
            consumer("pattern = \"oders\"") + "\nexpect = { holds = [\"acks-all-durable\"] }",
            "the pattern oders matches no topic",
        ),
        (
            "chaos = { from = \"1s\", until = \"3s\", every = \"300ms\", lasts = [\"100ms\", \
             \"1s\"], kinds = [\"cut\"] }"
                .to_owned(),
            "every fault ended before the first record",
        ),
        (
            "chaos = { from = \"5s\", until = \"9s\", every = \"300ms\", lasts = [\"100ms\", \
             \"1s\"], kinds = [\"client-crash\", \"clock-drift\"] }"
                .to_owned(),
            "the scenario has no consumer",
        ),
    ];
    assert!(
        run(&format!("{base}{}", consumer("topics = [\"orders\"]")))
            .ends_with("PASSED: no record was lost.")
    );
    for (tables, warning) in cases {
        for command in [&["run", "test.toml"][..], &["explore", "test.toml", "--seeds", "0..2"]] {
            let text = output(&format!("{base}{tables}"), command);
            assert!(
                text.split_once("NO VERDICT: ").is_some_and(|(_, reason)| reason.contains(warning)),
                "{tables}: {text}"
            );
        }
    }
}

#[test]
fn warns_of_fault_on_broker_without_replicas() {
    let scenario = |broker: &str| {
        format!(
            r#"
duration = "12s"
cluster = {{ brokers = 3 }}
topics = [{{ name = "orders", assignment = [[1, 2]] }}]
producers = [{{ id = "shop", topic = "orders", load = {{ from = "5s", until = "10s", rate = 4 }} }}]
faults = [{{ at = "9s", shutdown = "{broker}", restart-after = "1s" }}]
"#
        )
    };
    assert!(
        run(&scenario("b3"))
            .contains("NO VERDICT: every fault hit a broker that hosts no replica.")
    );
    assert!(run(&scenario("b2")).ends_with("PASSED: no record was lost."));
}
