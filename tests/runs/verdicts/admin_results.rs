//! Tests the verdict on admin commands that do not take effect.

use tribunal::check::Harm;
use tribunal::{Verdict, VerdictStatus};
use tribunal_tests::parse_valid;

const CLUSTER: &str = r#"name = "admin"
profile = "fast"
duration = "3s"
cluster = { brokers = 2 }
topics = [{ name = "orders", replication-factor = 2 }]
producers = [{ id = "shop", topic = "orders", load = { from = "1s", until = "2s", rate = 10 } }]
"#;
const INVALID_QUOTA: &str = "set client shop producer_byte_rate=1kB";
const EXISTING_TOPIC: &str = "create-topic orders partitions=1 replication-factor=1";

fn verdict(keys: &str) -> Verdict {
    let scenario = parse_valid(&format!("{CLUSTER}{keys}"));
    let outcome = tribunal::run(&scenario, 1);
    let (saved, ..) =
        Verdict::from_trace(&scenario, outcome.trace.as_ref().expect("the trace is kept"));
    assert_eq!(saved.failures(), outcome.verdict.failures());
    outcome.verdict
}

fn admin(at: &str, command: &str) -> String {
    format!("admin = [{{ at = '{at}', do = '{command}' }}]\n")
}

#[test]
fn command_without_effect_does_not_pass() {
    for (command, expected) in [
        (INVALID_QUOTA, Some(Harm::AdminRejected)),
        (EXISTING_TOPIC, Some(Harm::AdminRejected)),
        ("set topic orders retention.ms=soon", Some(Harm::AdminRejected)),
        ("set client shpo producer_byte_rate=1000", Some(Harm::UnknownClient)),
        ("set user shop producer_byte_rate=1000", Some(Harm::UnknownClient)),
        ("set client shop producer_byte_rate=1000", None),
        ("elect-preferred orders-0", None),
    ] {
        for keys in
            [admin("0s", command), format!("faults = [{{ at = '1s', admin = '{command}' }}]")]
        {
            assert_eq!(
                verdict(&keys).failures().first().map(|failure| &failure.harm),
                expected.as_ref(),
                "{keys}"
            );
        }
    }
}

#[test]
fn expectation_decides_status_of_rejection() {
    for (expect, status) in [
        ("", VerdictStatus::NoVerdict),
        ("expect = { violated = [] }", VerdictStatus::Failed),
        ("expect = { allow = ['unused'] }", VerdictStatus::Passed),
        ("expect = { counts = { failed-calls = '= 1' } }", VerdictStatus::Passed),
    ] {
        assert_eq!(verdict(&(admin("1s", INVALID_QUOTA) + expect)).status(), status, "{expect}");
    }
}

#[test]
fn active_fault_turns_only_valid_command_into_warning() {
    let fault = "faults = [{ at = '1s', pause = 'k1', resume-after = '200ms' }]";
    let disturbed = verdict(&(admin("1.1s", EXISTING_TOPIC) + fault));
    assert_eq!((disturbed.failures().len(), disturbed.warnings.len()), (0, 1), "{disturbed}");
    for keys in [admin("2s", EXISTING_TOPIC), admin("1.1s", INVALID_QUOTA)] {
        assert_eq!(verdict(&(keys + fault)).failures().len(), 1);
    }
}

#[test]
fn command_lost_in_crash_does_not_take_later_result() {
    let verdict = verdict(&format!(
        "admin = [{{ at = '1s', do = '{EXISTING_TOPIC}' }}, {{ at = '2s', do = '{EXISTING_TOPIC}' \
         }}]
        faults = [{{ at = '1.001s', crash = 'admin', restart-after = '100ms' }}]"
    ));
    assert!(
        verdict.failures().into_iter().any(|failure| failure.summary.contains("at 2.000s")),
        "{verdict}"
    );
    assert!(verdict.not_tested.iter().any(|text| text.contains("at 1.000s")), "{verdict}");
}
