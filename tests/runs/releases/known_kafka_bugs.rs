//! Tests that when a run hits a known Apache Kafka bug, the bug is reported but does not make the
//! run fail.
use tribunal::check::{KnownKafkaBug, Status};
use tribunal::scenario::{Scenario, embedded};
use tribunal::trial::Trial;
use tribunal_tests::parse_valid;

/// Returns an embedded scenario with its expected results removed, like a scenario that a user
/// would write.
fn without_expectations(scenario_name: &str) -> Scenario {
    without_expectations_omitting(scenario_name, |_| false)
}

fn without_expectations_omitting(
    scenario_name: &str,
    is_omitted: impl Fn(&str) -> bool,
) -> Scenario {
    let (name, text) =
        embedded(scenario_name).unwrap_or_else(|| panic!("{scenario_name} is not built in"));
    let lines = text.lines().filter(|line| !line.starts_with("expect") && !is_omitted(line));
    Scenario::read(&lines.collect::<Vec<_>>().join("\n"), name)
        .unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn known_bugs_are_reported_without_failing() {
    for &fault in KnownKafkaBug::ALL {
        // A bug in replication is excused only if it loses no record.
        let is_lost = |line: &str| match fault {
            KnownKafkaBug::LateIsrChange | KnownKafkaBug::DiscardedIsrProposal => {
                line.contains("Alice")
            }
            KnownKafkaBug::StaleFollowerProgress => line.contains("crash ="),
            _ => false,
        };
        let scenario = without_expectations_omitting(fault.scenario_name(), is_lost);
        let outcome = Trial::new(&scenario).keep_trace(false).run(scenario.seed);
        let violated =
            outcome.checks.iter().filter(|check| check.decides && check.status == Status::Violated);
        assert_eq!(violated.map(|check| check.name).collect::<Vec<_>>(), [""; 0], "{fault}");
        assert!(outcome.checks.iter().any(|check| check.known == Some(fault)), "{fault}");
        assert_eq!(
            outcome.warnings.iter().any(|warning| warning.starts_with(&fault.to_string())),
            outcome.verdict.harmful_bugs().contains(&fault),
            "{:?}",
            outcome.warnings
        );
    }
}

#[test]
fn data_loss_from_late_isr_change_fails_run_and_is_attributed_to_kafka_bug() {
    let scenario = without_expectations(KnownKafkaBug::LateIsrChange.scenario_name());
    let outcome = Trial::new(&scenario).with_client_summary().run(scenario.seed);
    let check = outcome.check("acks-all-durable").expect("the check exists");
    assert_eq!((check.status, check.decides, outcome.lost_records), (Status::Violated, true, 3));
    let explanation = outcome.explain_with_command(check, None).to_string();
    assert!(
        explanation.contains("a late ISR change")
            && explanation.contains("known bug in Apache Kafka"),
        "{explanation}"
    );
}

#[test]
fn summary_reports_record_skipped_by_late_share_state_initialization() {
    let scenario = without_expectations(KnownKafkaBug::LateShareInitialization.scenario_name());
    let outcome = Trial::new(&scenario).keep_trace(false).with_client_summary().run(scenario.seed);
    let summary = outcome.account.as_ref().expect("the summary was kept").to_string();
    assert!(
        summary.contains("1 record skipped when a leader applied share.auto.offset.reset again"),
        "{summary}"
    );
    assert_eq!(
        (
            outcome.verdict.impact().total(tribunal::check::Harm::Skipped),
            outcome.verdict.failures().len()
        ),
        (1, 1)
    );
}

/// The first five sends are one second apart, so only the first one times out. The producer resends
/// the other four in a new epoch.
#[test]
fn retry_stored_after_later_batch_is_reported_as_known_kafka_bug() {
    let (_, text) = embedded(KnownKafkaBug::AnyFirstSequence.scenario_name())
        .expect("the scenario is built in");
    let text = (2..=5).fold(text.to_owned(), |text, send| {
        text.replace(&format!("10.{send}s"), &format!("1{send}s"))
    });
    let scenario = parse_valid(
        &text.lines().filter(|line| !line.starts_with("expect")).collect::<Vec<_>>().join("\n"),
    );
    let outcome = Trial::new(&scenario).keep_trace(false).run(scenario.seed);
    let check = outcome.check("offset-order").expect("the check exists");
    assert_eq!(
        (check.status, check.known),
        (Status::NotPromised, Some(KnownKafkaBug::AnyFirstSequence))
    );
}

/// Kafka 4.3.0 has the same two results.
#[test]
fn paused_broker_alone_causes_a_duplicate_unless_no_batch_expires() {
    let paused = without_expectations_omitting("found/resent-in-new-epoch", |line| {
        line.contains("pause = \"shop\"")
    });
    for (timeout, duplicates) in [("8000", 1), ("120000", 0)] {
        let setting = ("producer.shop.delivery.timeout.ms".to_owned(), timeout.to_owned());
        let scenario = paused.with_settings(&[setting]).expect("the setting is valid");
        let violations = Trial::new(&scenario).run(1).verdict.violations;
        assert_eq!(violations.iter().filter(|it| it.check == "no-duplicates").count(), duplicates);
    }
}
