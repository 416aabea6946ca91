//! Tests that when a run hits a known Apache Kafka bug, the bug is reported but does not make the run fail.
use tribunal::check::{KafkaFault, Status};
use tribunal::scenario::{Scenario, embedded};
use tribunal::trial::Trial;
use tribunal_tests::valid;

/// Returns an embedded scenario with its expected results removed, like a scenario that a user would write.
fn unexpecting(story: &str) -> Scenario {
    unexpecting_without(story, |_| false)
}

fn unexpecting_without(story: &str, is_omitted: impl Fn(&str) -> bool) -> Scenario {
    let (name, text) = embedded(story).unwrap_or_else(|| panic!("{story} is built in"));
    let lines = text.lines().filter(|line| !line.starts_with("expect") && !is_omitted(line));
    Scenario::read(&lines.collect::<Vec<_>>().join("\n"), name).unwrap_or_else(|mistake| panic!("{mistake}"))
}

#[test]
fn each_is_told_by_name_and_fails_nothing() {
    for &fault in KafkaFault::ALL {
        // A late ISR change is excused only if it loses no record, so its scenario runs without the sends that would be lost.
        let is_lost = |line: &str| fault == KafkaFault::LateIsrChange && line.contains("Alice");
        let scenario = unexpecting_without(fault.story(), is_lost);
        let outcome = Trial::of(&scenario).keep_trace(false).run(scenario.seed);
        let violated = outcome.checks.iter().filter(|check| check.decides && check.status == Status::Violated);
        assert_eq!(violated.map(|check| check.name).collect::<Vec<_>>(), [""; 0], "{fault}");
        assert!(outcome.checks.iter().any(|check| check.known == Some(fault)), "{fault}");
        assert!(outcome.warnings.iter().any(|warning| warning.starts_with(&fault.to_string())), "{:?}", outcome.warnings);
    }
}

#[test]
fn records_that_a_late_isr_change_loses_fail_the_run_and_the_explanation_names_the_bug() {
    let scenario = unexpecting(KafkaFault::LateIsrChange.story());
    let outcome = Trial::of(&scenario).with_client_summary().run(scenario.seed);
    let check = outcome.check("acks-all-durable").expect("the check exists");
    assert_eq!((check.status, check.decides, outcome.lost_records), (Status::Violated, true, 3));
    let explanation = outcome.verdict_with_command(check, None).to_string();
    assert!(
        explanation.contains("A late AlterPartition request") && explanation.contains("known bug in Apache Kafka"),
        "{explanation}"
    );
}

#[test]
fn a_record_that_a_late_share_initialization_skips_is_counted() {
    let scenario = unexpecting(KafkaFault::LateShareInitialization.story());
    let outcome = Trial::of(&scenario).keep_trace(false).with_client_summary().run(scenario.seed);
    let summary = outcome.account.as_ref().expect("the summary was kept").to_string();
    assert!(summary.contains("1 record skipped when a leader applied share.auto.offset.reset again"), "{summary}");
    assert_eq!((outcome.verdict.skipped_records, outcome.verdict.failures.len()), (1, 1));
}

/// The first five sends are one second apart, so only the first one times out. The producer resends the other four in a new epoch.
#[test]
fn batches_that_are_resent_after_a_leader_stored_a_later_one_first_are_a_known_reordering() {
    let (_, text) = embedded(KafkaFault::AnyFirstSequence.story()).expect("the scenario is built in");
    let text = (2..=5).fold(text.to_owned(), |text, send| text.replace(&format!("10.{send}s"), &format!("1{send}s")));
    let scenario = valid(&text.lines().filter(|line| !line.starts_with("expect")).collect::<Vec<_>>().join("\n"));
    let outcome = Trial::of(&scenario).keep_trace(false).run(scenario.seed);
    let check = outcome.check("offset-order").expect("the check exists");
    assert_eq!((check.status, check.known), (Status::NotPromised, Some(KafkaFault::AnyFirstSequence)));
}
