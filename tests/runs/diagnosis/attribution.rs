//! Tests that a diagnosis names a known Kafka bug only if its repair removes the failure.

use tribunal::trial::diagnosis::{Diagnosis, Incident};
use tribunal::{Scenario, Trial};
use tribunal_model::internal::Repair;
use tribunal_tests::generated::without_expectations;
use tribunal_tests::parse_valid;

const BUDGET: u64 = 4_000_000;

/// Returns the text of a built-in scenario as a user would have written it, without a prediction.
fn text_of(name: &str) -> String {
    let (_, text) = tribunal_scenario::embedded(name).expect("the scenario is built in");
    without_expectations(text).to_string()
}

fn leading_incident(scenario: &Scenario) -> Incident {
    let outcome = Trial::new(scenario).run(scenario.seed);
    assert!(!outcome.verdict.is_passed(), "{}: {}", scenario.name, outcome.verdict);
    let diagnosis = Diagnosis::from_outcome(scenario, &outcome).tested(scenario, BUDGET);
    diagnosis.leading().expect("a failed run has an incident").clone()
}

#[test]
fn failure_names_its_bug_and_offers_no_setting() {
    for (page, repair) in tribunal_tests::first_or_all([
        ("discarded-isr-proposal", "keep-isr-proposal"),
        ("stale-follower-progress", "reset-follower-progress"),
        ("raised-min-isr", "apply-settings-first"),
        ("segment-gap", "truncate-at-gap"),
        ("late-isr-change", "reject-late-isr-change"),
        ("late-registration", "reject-late-registration"),
        ("late-share-heartbeat", "repeat-share-assignment"),
        ("own-instance-id", "accept-static-rejoin"),
        ("deleted-group", "rejoin-deleted-group"),
    ]) {
        let incident = leading_incident(&parse_valid(&text_of(&format!("found/{page}"))));
        assert_eq!(incident.kafka_repairs(), [repair], "{incident}");
        assert!(incident.fix.is_none(), "{incident}");
        let text = incident.to_string();
        assert!(text.contains(&format!("real brokers: tribunal book {page}")), "{text}");
        assert!(text.contains(&format!("--set {repair}=on")), "{text}");
    }
}

#[test]
fn loss_with_weak_setting_is_not_blamed_on_kafka() {
    let text = format!("require = ['acknowledged-records-survive']\n{}", text_of("06-lost-ack"));
    let incident = leading_incident(&parse_valid(&text));
    assert_eq!(incident.kafka_repairs(), [""; 0], "{incident}");
    assert!(incident.fix.is_some() && !incident.to_string().contains("bug"), "{incident}");
}

#[test]
fn no_bug_is_named_without_a_rerun() {
    let scenario = parse_valid(&text_of("found/raised-min-isr"));
    let untested = Diagnosis::from_seed(&scenario, scenario.seed);
    let text = untested.leading().expect("the run fails").to_string();
    assert!(!text.contains("bug"), "{text}");
}

#[test]
fn one_setting_turns_on_every_repair() {
    let text = text_of("found/raised-min-isr");
    let on_command_line = parse_valid(&text)
        .with_settings(&[("repairs".to_owned(), "on".to_owned())])
        .expect("the setting is valid");
    let in_file = parse_valid(&format!("variants = {{ repairs = 'on' }}\n{text}"));
    for scenario in [on_command_line, in_file] {
        let repairs = scenario.repairs;
        assert_eq!(Vec::from_iter(repairs.iter()), Repair::ALL);
        let verdict = Trial::new(&scenario).run(scenario.seed).verdict;
        assert_eq!(verdict.lost_records, 0, "{verdict}");
    }
}

#[test]
fn rejection_by_deleted_group_is_not_blamed_on_mixed_protocols() {
    let scenario = parse_valid(&text_of("found/deleted-group"));
    let diagnosis = Diagnosis::from_seed(&scenario, scenario.seed);
    let text = diagnosis.leading().expect("the member is stuck").to_string();
    assert!(text.contains("it had deleted the empty group at 600."), "{text}");
}
