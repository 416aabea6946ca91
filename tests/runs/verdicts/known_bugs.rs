//! Tests that a known Kafka bug is reported, and fails a strict run, only if it has harmed a client.

use tribunal::check::KnownKafkaBug;
use tribunal::event::{ClientFact, Fact};
use tribunal::trial::checks_for;
use tribunal::trial::verdict::{Verdict, VerdictStatus};
use tribunal_tests::generated::without_expectations;
use tribunal_tests::parse_valid;

use super::{failed_checks, run, text_of, unexpecting, violations_after};

fn has_occurred(verdict: &Verdict, bug: KnownKafkaBug) -> bool {
    verdict.violations.iter().any(|violation| violation.known_bug() == Some(bug))
}

#[test]
fn harmful_bug_is_named_and_fails_strict_run() {
    for bug in [
        KnownKafkaBug::SkippedMarker,
        KnownKafkaBug::ForgottenBatches,
        KnownKafkaBug::HalfAssigned,
        KnownKafkaBug::ReusedSequence,
    ] {
        let verdict = run(&unexpecting(bug.scenario_name())).verdict;
        assert_eq!(verdict.harmful_bugs(), [bug], "{verdict}");
        assert!(verdict.conclusion().contains(bug.scenario_name()), "{verdict}");
        assert_eq!(verdict.strict().status(), VerdictStatus::Failed, "{bug:?}");
    }
}

#[test]
fn harmless_bug_is_not_named_and_passes_strict_run() {
    // Without the crash, the follower receives the record that its leader did not wait for.
    let bug = KnownKafkaBug::DiscardedIsrProposal;
    let text = text_of(bug.scenario_name()).replace("\"17s\"", "\"12.4s\"");
    let lines = Vec::from_iter(text.lines().filter(|line| !line.contains("crash =")));
    let verdict = run(&parse_valid(&without_expectations(&lines.join("\n")).to_string())).verdict;
    assert!(has_occurred(&verdict, bug), "{verdict}");
    assert_eq!(verdict.harmful_bugs(), []);
    assert!(!verdict.to_string().contains("bug"), "{verdict}");
    assert_eq!(verdict.strict().status(), VerdictStatus::Passed);
}

#[test]
fn rare_form_of_known_bug_is_recognized_only_after_an_abandoned_send() {
    for (name, bug) in [
        ("reused-in-failed-transaction", KnownKafkaBug::ReusedSequence),
        ("resent-with-new-producer-id", KnownKafkaBug::ResentInNewEpoch),
    ] {
        let scenario = unexpecting(name);
        let outcome = run(&scenario);
        assert!(has_occurred(&outcome.verdict, bug), "{}", outcome.verdict);
        assert_eq!(failed_checks(&outcome), [""; 0], "{name}");
        let found = violations_after(checks_for(&scenario), &outcome, |event| {
            !matches!(event.fact, Fact::Client(ClientFact::SendUnknown { .. }))
        });
        assert!(found.iter().all(|violation| violation.known_bug() != Some(bug)), "{found:?}");
    }
}
