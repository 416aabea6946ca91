//! Tests the shrinking of failing runs.

use std::ops::ControlFlow;

use tribunal::check::Harm;
use tribunal::check::client_summary::ProducerSummary;
use tribunal::choice::Randomness;
use tribunal::trial::shrink::{Goal, ShrinkError, Shrunk, shrink, shrink_with_jobs};
use tribunal::{Duration, Outcome, Scenario, Status, Trial, run, run_seeds};
use tribunal_tests::parse_valid;

fn embedded(name: &str) -> Scenario {
    Scenario::embedded(name).expect("the scenario is built in").expect("the scenario is valid")
}

#[test]
#[ignore = "slow"]
fn data_loss_under_random_faults_shrinks_to_small_reproducible_scenario() {
    let chaos = embedded("storm-plain")
        .with_settings(&[("truncation".to_owned(), "high-watermark".to_owned())])
        .expect("the rule variant exists");
    let batch = run_seeds(&chaos, 1..2);
    let failure = batch
        .failures
        .iter()
        .find(|failure| failure.check == "acks-all-durable")
        .expect("this seed loses a record");
    let shrunk = failure.shrink(&chaos).expect("the failure can be shrunk");
    assert!(shrunk.size.events * 10 < shrunk.before, "{:?}", shrunk.size);
    assert_eq!(shrunk.scenario.text.matches("value = ").count(), 1, "{}", shrunk.scenario.text);
    assert!(shrunk.size.faults <= 4 && shrunk.size.clients == 1, "{}", shrunk.scenario.text);
    // The shrunk scenario's text must be enough to reproduce the failure.
    let reparsed = Scenario::read(&shrunk.scenario.text, "small.toml")
        .expect("the shrunk scenario's text is valid");
    let outcome = run(&reparsed, reparsed.seed);
    assert_eq!(outcome.check("acks-all-durable").map(|check| check.status), Some(Status::Violated));
    assert_eq!(outcome.met, Some(true));
    assert_eq!(outcome.summary.events, shrunk.size.events);
}

#[test]
#[ignore = "slow"]
fn shrinks_data_loss_and_stalls_that_violate_no_guarantee() {
    let scenario = parse_valid(include_str!("../../data/scenarios/06-lost-ack.toml"));
    let shrunk =
        shrink(&scenario, scenario.seed, &Goal::lost(), &mut |_| ControlFlow::Continue(()))
            .expect("the run loses a record");
    assert!(
        shrunk.size.events * 2 < shrunk.before && shrunk.size.faults <= 2,
        "{}",
        shrunk.scenario.text
    );
    let waits = Goal::Waited(Duration::from_secs(1));
    let outage = embedded("05-two-seconds");
    let shrunk = shrink(&outage, outage.seed, &waits, &mut |_| ControlFlow::Continue(()))
        .expect("a producer waits");
    assert!(shrunk.size.events < shrunk.before, "{}", shrunk.scenario.text);
}

#[test]
fn shrinking_rejects_passing_run_and_keeps_best_result_if_stopped() {
    let healthy = embedded("01-one-log");
    let goal = Goal::Violated("acks-all-durable".to_owned());
    let rejected = shrink(&healthy, healthy.seed, &goal, &mut |_| ControlFlow::Continue(()));
    assert!(matches!(rejected, Err(ShrinkError::NotShown { .. })), "{rejected:?}");

    let scenario = embedded("06-lost-ack");
    let mut left = 3;
    let shrunk = shrink(&scenario, scenario.seed, &Goal::lost(), &mut |_| {
        left -= 1;
        if left == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    let shrunk = shrunk.expect("the run loses a record");
    let outcome = run(&shrunk.scenario, shrunk.scenario.seed);
    assert_eq!(outcome.check("any-ack-durable").map(|check| check.status), Some(Status::Violated));
}

/// Shrinks the scenario and runs the text of the result, which must meet its own expectation
/// without any warning.
fn shrink_and_run(scenario: &Scenario, seed: u64, goal: &Goal) -> (Shrunk, Outcome) {
    let shrunk = shrink(scenario, seed, goal, &mut |_| ControlFlow::Continue(()))
        .expect("the run meets the goal");
    let outcome = rerun(&shrunk);
    assert_eq!(
        (outcome.met, outcome.summary.events),
        (Some(true), shrunk.size.events),
        "{}",
        shrunk.scenario.text
    );
    assert_eq!(outcome.warnings, [""; 0], "{}", shrunk.scenario.text);
    (shrunk, outcome)
}

fn rerun(shrunk: &Shrunk) -> Outcome {
    let reparsed = parse_valid(&shrunk.scenario.text);
    Trial::new(&reparsed).with_client_summary().run(reparsed.seed)
}

fn shrink_nothing(scenario: &Scenario, seed: u64, goal: &Goal) -> Shrunk {
    shrink(scenario, seed, goal, &mut |_| ControlFlow::Break(())).expect("the run meets the goal")
}

fn is_violated(outcome: &Outcome, check: &str) -> bool {
    outcome.check(check).is_some_and(|result| result.status == Status::Violated)
}

fn longest_wait(scenario: &Scenario) -> Duration {
    let verdict = Trial::new(scenario).run(scenario.seed).verdict;
    let impact = verdict.impact();
    Duration(impact.total(Harm::Wait).max(impact.total(Harm::Lag)))
}

/// A single broker that receives one record.
const ONE_RECORD: &str = r#"
name = "one-record"
duration = "6s"
profile = "fast"
randomness = "none"
cluster = { brokers = 1 }
topics = [{ name = "orders" }]
producers = [{ id = "p1", topic = "orders", config = { acks = "all", "enable.idempotence" = false }, send = [{ at = "1s", value = "a pan" }] }]
"#;
const DROPPED_RESPONSE: &str = r#"faults = [{ at = "0.5s", response = "Produce=drop" }]"#;
const POWER_FAILURE: &str = r#"faults = [{ at = "1.5s", power-off = "b1", restart-after = "1s" }]"#;

#[test]
fn violation_can_be_shrunk_if_only_expect_table_enables_its_check() {
    let scenario = parse_valid(&format!(
        "{ONE_RECORD}{DROPPED_RESPONSE}\nexpect = {{ violated = [\"no-duplicates\"] }}"
    ));
    let (shrunk, outcome) =
        shrink_and_run(&scenario, 1, &Goal::Violated("no-duplicates".to_owned()));
    assert!(
        is_violated(&outcome, "no-duplicates") && shrunk.size.events < shrunk.before,
        "{}",
        shrunk.scenario.text
    );
}

#[test]
#[ignore = "slow"]
fn known_kafka_bug_is_still_cause_after_shrinking() {
    let scenario = embedded("sixth-batch-first");
    let known_bug =
        |outcome: &Outcome| outcome.check("producer-sequences").and_then(|check| check.known);
    let (shrunk, outcome) =
        shrink_and_run(&scenario, scenario.seed, &Goal::Violated("producer-sequences".to_owned()));
    assert!(
        is_violated(&outcome, "producer-sequences") && known_bug(&outcome).is_some(),
        "{}",
        shrunk.scenario.text
    );
    assert_eq!(known_bug(&outcome), known_bug(&run(&scenario, scenario.seed)));
}

#[test]
fn shrunk_scenario_lists_violated_advisory_check_as_expected() {
    let scenario = embedded("11-clock-skew");
    let (shrunk, _) =
        shrink_and_run(&scenario, scenario.seed, &Goal::Violated("healthy".to_owned()));
    assert_eq!(shrunk.scenario.expect.violated, ["healthy"]);
}

#[test]
fn shrunk_scenario_reproduces_failure_with_seed_near_u64_max() {
    let scenario = parse_valid(&format!("seed = {:#x}{ONE_RECORD}{DROPPED_RESPONSE}", u64::MAX));
    let seeded =
        scenario.with_randomness(Randomness::Seeded).expect("the randomness mode is valid");
    let shrunk = shrink_nothing(&seeded, u64::MAX - 1, &Goal::Twice);
    assert!(rerun(&shrunk).stored_again > 0, "{}", shrunk.scenario.text);
    assert!(
        shrunk.scenario.seed == u64::MAX - 1 || shrunk.scenario.luck == Randomness::None,
        "{}",
        shrunk.scenario.text
    );
}

#[test]
#[ignore = "slow"]
fn losses_and_duplicates_that_violate_no_check_are_shrunk() {
    let client_summary = |outcome: Outcome| outcome.account.expect("the summary was requested");
    let lost = parse_valid(&format!("{ONE_RECORD}{POWER_FAILURE}"));
    assert!(run(&lost, 1).checks.iter().all(|check| check.status != Status::Violated));
    let (shrunk, outcome) = shrink_and_run(&lost, 1, &Goal::lost());
    assert!(
        client_summary(outcome).lost_records() == 1 && shrunk.size.events < shrunk.before,
        "{}",
        shrunk.scenario.text
    );

    let (shrunk, outcome) =
        shrink_and_run(&parse_valid(&lost.text.replace("\"all\"", "\"0\"")), 1, &Goal::lost());
    let is_lost = |producer: &ProducerSummary| producer.never_stored + producer.stored_and_lost > 0;
    assert!(client_summary(outcome).producers.iter().any(is_lost), "{}", shrunk.scenario.text);

    let (shrunk, outcome) =
        shrink_and_run(&parse_valid(&format!("{ONE_RECORD}{DROPPED_RESPONSE}")), 1, &Goal::Twice);
    assert!(
        outcome.stored_again == 1 && shrunk.size.events < shrunk.before,
        "{}",
        shrunk.scenario.text
    );
}

/// A group that waits because its coordinator is paused. With fewer than three brokers, the group
/// would never form.
const PAUSED_COORDINATOR: &str = r#"
name = "paused-coordinator"
duration = "1min"
profile = "kafka"
cluster = { brokers = 3 }
topics = [{ name = "orders", replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", load = { from = "5s", until = "55s", rate = 2 } }]
consumers = [{ id = "packer", group = "packers", topics = ["orders"], processing = { commit = "after" } }]
faults = [{ at = "20s", pause = "coordinator(packers)", resume-after = "30s" }]
"#;

#[test]
#[ignore = "slow"]
fn shrinking_keeps_fault_that_causes_stall() {
    let length = Duration::from_secs(20);
    let (shrunk, _) = shrink_and_run(&parse_valid(PAUSED_COORDINATOR), 1, &Goal::Waited(length));
    assert!(
        longest_wait(&shrunk.scenario) >= length && shrunk.scenario.text.contains("pause = "),
        "{}",
        shrunk.scenario.text
    );
    let without_faults = Scenario { faults: Vec::new(), ..shrunk.scenario.clone() };
    assert!(longest_wait(&without_faults) <= Duration::from_secs(10), "{}", shrunk.scenario.text);
    assert_eq!(shrunk.notes, [""; 0]);
}

#[test]
#[ignore = "slow"]
fn shrinking_removes_all_faults_if_none_causes_stall() {
    let text = PAUSED_COORDINATOR
        .replace("brokers = 3", "brokers = 2")
        .replace("factor = 3", "factor = 2");
    let length = Duration::from_secs(20);
    let (shrunk, _) = shrink_and_run(
        &parse_valid(&text.replace("coordinator(packers)", "b1").replace("30s", "1s")),
        1,
        &Goal::Waited(length),
    );
    assert!(
        shrunk.size.faults == 0 && longest_wait(&shrunk.scenario) >= length,
        "{}",
        shrunk.scenario.text
    );
    assert!(
        shrunk.notes.iter().any(|note| note.starts_with("No fault causes this wait")),
        "{:?}",
        shrunk.notes
    );
}

#[test]
fn fault_count_of_shrunk_scenario_includes_random_faults() {
    let chaos = r#"chaos = { from = "1.1s", until = "4s", every = "300ms", lasts = ["200ms", "300ms"], kinds = ["pause"] }"#;
    let scenario = parse_valid(
        &format!("{ONE_RECORD}{DROPPED_RESPONSE}\n{chaos}").replace("\"none\"", "\"seeded\""),
    );
    let mut first = None;
    let shrunk = shrink(&scenario, 1, &Goal::Twice, &mut |size| {
        first.get_or_insert(*size);
        ControlFlow::Break(())
    });
    let (shrunk, first) =
        (shrunk.expect("the record is stored twice"), first.expect("the original run is reported"));
    assert_eq!(first.faults, run(&scenario, 1).summary.faults.len(), "{first:?}");
    assert_eq!(shrunk.size.faults, rerun(&shrunk).summary.faults.len(), "{}", shrunk.scenario.text);
    assert_eq!(
        shrunk.scenario.chaos.is_some(),
        shrunk.notes.iter().any(|note| note.contains("[chaos]"))
    );
}

#[test]
fn interrupted_shrinking_still_removes_faults_that_never_fire() {
    let faults = r#"faults = [{ at = "5s", response = "JoinGroup=drop" }, { at = "0.5s", response = "Produce=drop" }]"#;
    let shrunk = shrink_nothing(&parse_valid(&format!("{ONE_RECORD}{faults}")), 1, &Goal::Twice);
    assert_eq!(
        (shrunk.size.faults, rerun(&shrunk).warnings),
        (1, Vec::new()),
        "{}",
        shrunk.scenario.text
    );
}

#[test]
#[ignore = "slow"]
fn result_does_not_depend_on_number_of_jobs() {
    let scenario = embedded("06-lost-ack");
    let [one_job, five_jobs] = [1, 5].map(|jobs| {
        let shrunk = shrink_with_jobs(&scenario, scenario.seed, &Goal::lost(), jobs, &mut |_| {
            ControlFlow::Continue(())
        });
        shrunk.map(|shrunk| (shrunk.scenario.text, shrunk.size)).expect("the run loses a record")
    });
    assert_eq!(one_job, five_jobs);
}

#[test]
fn load_becomes_the_one_record_that_is_lost() {
    let scenario = embedded("safe-settings")
        .with_settings(&[("producer.shop.acks".to_owned(), "1".to_owned())])
        .expect("the setting exists");
    let (shrunk, outcome) = shrink_and_run(&scenario, 7, &Goal::lost());
    let text = &shrunk.scenario.text;
    assert!(!text.contains("load") && text.matches("value = ").count() == 1, "{text}");
    assert_eq!(outcome.account.expect("the run has a summary").lost_records(), 1, "{text}");
}

#[test]
fn only_brokers_without_a_replica_are_removed() {
    let scenario = parse_valid(
        r#"
        name = "duplicates"
        duration = "4s"
        cluster = { brokers = 6, config = { "min.insync.replicas" = 3 } }
        topics = [{ name = "orders", replication-factor = 4 }]
        faults = [{ at = "1s", response = "Produce=drop" }]

        [[producers]]
        id = "shop"
        topic = "orders"
        config = { "enable.idempotence" = false, "request.timeout.ms" = 300 }
        load = { rate = 2 }
        "#,
    );
    let (shrunk, _) = shrink_and_run(&scenario, 1, &Goal::Twice);
    assert_eq!(shrunk.scenario.cluster.brokers, 4, "{}", shrunk.scenario.text);
    assert_eq!(shrunk.scenario.topics, scenario.topics, "{}", shrunk.scenario.text);
}
