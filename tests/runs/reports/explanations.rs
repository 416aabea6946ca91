//! Tests the times, causes and fixes in the explanation of a loss and in the client summary.
use tribunal::check::Status;
use tribunal::check::loss::Explanation;
use tribunal::scenario::{Scenario, embedded};
use tribunal::trial::Trial;
use tribunal_tests::parse_valid;

fn read(body: &str) -> Scenario {
    parse_valid(&format!("name = \"loss\"\nprofile = \"kafka\"\nduration = \"130s\"\n{body}"))
}

/// Returns the explanation of a violated check and the client summary.
fn explain(scenario: &Scenario, check: &str) -> (Explanation, String) {
    let outcome = Trial::new(scenario).with_client_summary().run(scenario.seed);
    let check = outcome.check(check).expect("the check exists");
    assert_eq!(check.status, Status::Violated, "{check:?}");
    (
        outcome.explain_with_command(check, None),
        outcome.account.as_ref().expect("the summary was kept").to_string(),
    )
}

#[test]
fn record_is_lost_when_last_disk_that_holds_it_is_lost() {
    for (replicas, faults, loss) in [
        (1, r#"{ at = "10s", replace-disk = "b1" }"#, "b1 lost its disk at 10.000s"),
        (
            1,
            r#"{ at = "10s", replace-disk = "b1", restart-after = "20s" }"#,
            "b1 lost its disk at 10.000s",
        ),
        (
            2,
            r#"{ at = "8s", replace-disk = "b1" }, { at = "10s", replace-disk = "b2" }"#,
            "b2 lost its disk at 10.000s",
        ),
    ] {
        let scenario = read(&format!(
            r#"cluster = {{ brokers = {replicas} }}
            topics = [{{ name = "orders", replication-factor = {replicas} }}]
            producers = [{{ id = "shop", topic = "orders", send = [{{ at = "5s", value = "a pan" }}] }}]
            faults = [{faults}]"#
        ));
        let (verdict, summary) = explain(&scenario, "any-ack-durable");
        assert!(summary.contains(loss), "{summary}");
        let lost = verdict
            .lines()
            .iter()
            .find(|line| line.starts_with("  Lost"))
            .expect("the verdict has the time of the loss");
        assert!(lost.contains("(10.000s)") && lost.contains("lost its disk"), "{verdict}");
        assert!(!verdict.to_string().contains("still on"), "{verdict}");
    }
}

#[test]
fn explanation_of_loss_on_old_leader_states_when_new_leader_was_elected() {
    let scenario = read(
        r#"cluster = { brokers = 2 }
        topics = [{ name = "orders", assignment = [[1, 2]] }]
        producers = [{ id = "shop", topic = "orders", config = { acks = "1" }, send = [{ at = "5s", value = "a pan" }, { at = "25s", value = "a pot" }] }]
        faults = [{ at = "10s", cut = ["b1", ["b2", "k1"]], heal-after = "30s" }]"#,
    );
    let (verdict, summary) = explain(&scenario, "any-ack-durable");
    for text in [verdict.cause().expect("the loss has a cause"), &summary] {
        assert!(
            text.contains("b1 was no longer the leader")
                && text.contains("b2 had been elected at 18.0"),
            "{text}"
        );
    }
    let fix = verdict.fix().expect("the verdict suggests a fix");
    assert!(fix.is_confirmed && fix.settings == ["producer.shop.acks=all"], "{fix:?}");
}

#[test]
fn suggests_lowering_min_isr_if_it_exceeds_replication_factor() {
    let scenario = read(
        r#"cluster = { brokers = 3, kafka = "3.6" }
        topics = [{ name = "orders", replication-factor = 3, config = { "min.insync.replicas" = 4 } }]
        producers = [{ id = "shop", topic = "orders", send = [{ at = "5s", value = "a pan" }] }]"#,
    );
    let (verdict, _) = explain(&scenario, "healthy");
    assert_eq!(
        verdict.fix().expect("the verdict suggests a fix").action(),
        "On the topic orders, set min.insync.replicas=2"
    );
}

#[test]
fn suggested_upgrade_names_kafka_release_and_replaces_old_setting() {
    let (name, text) = embedded("r10-last-replica-standing").expect("the exhibit is built in");
    let scenario = Scenario::read(text, name)
        .and_then(|it| it.with_settings(&[("elr".to_owned(), "off".to_owned())]));
    let (verdict, _) = explain(&scenario.expect("the exhibit is valid"), "any-ack-durable");
    let action = verdict.fix().expect("the verdict suggests a fix").action();
    assert!(action.starts_with("Upgrade to Kafka 4.1 or later"), "{action}");
    let command = verdict.fix_command().expect("the fix has a command");
    assert!(command.ends_with("--set elr=on") && !command.contains("elr=off"), "{command}");
}

#[test]
fn power_failure_of_last_in_sync_replica_is_not_blamed_on_the_election() {
    let scenario = parse_valid(include_str!("../../data/counterexamples/all-lost.toml"));
    let outcome = tribunal::run(&scenario, 0);
    let explanation = format!(
        "{:?}",
        outcome.explain(outcome.check("any-ack-durable").expect("the check exists"))
    );
    assert!(
        explanation.contains("last in-sync replica lost power")
            && explanation.contains("min.insync.replicas=2"),
        "{explanation}"
    );
    assert!(outcome.verdict.doubts().is_empty(), "{}", outcome.verdict);
}
