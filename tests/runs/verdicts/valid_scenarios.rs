//! Tests that random valid scenarios with the current Kafka behavior violate no check and almost
//! always have a verdict.

use tribunal::trial::checks_for;
use tribunal::{Trial, VerdictStatus};
use tribunal_tests::generated::{Generator, cases};
use tribunal_tests::parse_valid;

use super::failed_checks;
use super::violations_after;
use tribunal::event::{ApiKey, Event, Fact, LogFact, NetworkFact};
use tribunal::trial::Outcome;

/// The failures that describe real damage when a log loses committed records. For example, a log
/// that loses a marker has a hanging transaction, and a coordinator that loses a producer epoch
/// fences the producer and writes markers that the leaders reject. A share coordinator that loses
/// the initialization of a share partition rejects every later read of its state.
const EFFECTS_OF_LOSS: &[&str] = &[
    "acks-all-durable",
    "atomic-transactions",
    "exactly-once",
    "stable-offset-advances",
    "fenced-for-a-reason",
    "transactions-complete",
    "transaction-boundaries",
    "share-completes",
];

/// Returns whether a run fails only for the effects of a loss, such as the power failure of a
/// partition's only replica.
fn is_damaged_by_loss(outcome: &Outcome) -> bool {
    let verdict = &outcome.verdict;
    let has_loss = verdict
        .violations
        .iter()
        .any(|violation| violation.check == "leader-completeness" && violation.excuse.is_some());
    // The producer of a stuck transaction cannot recover either.
    let is_stuck = failed_checks(outcome).contains(&"transactions-complete");
    let is_effect =
        |check| EFFECTS_OF_LOSS.contains(&check) || (is_stuck && check == "recovery-completes");
    has_loss && verdict.failures().into_iter().all(|failure| is_effect(failure.check))
}

/// Returns whether a broker stopped for good before the share state topic was created, which then
/// cannot get enough replicas.
fn lacks_broker_for_share_state(scenario: &tribunal::Scenario, outcome: &Outcome) -> bool {
    let is_unavailable =
        outcome.account.as_ref().is_some_and(|summary| summary.missing_share_state.is_some());
    let has_permanent_fault = scenario.faults.iter().any(|fault| fault.lasts.is_none());
    is_unavailable
        && has_permanent_fault
        && outcome.verdict.failures().into_iter().all(|failure| failure.check == "share-completes")
}

#[test]
fn valid_scenarios_raise_no_false_alarm() {
    let cases = cases(3, 1_000);
    let (mut alarms, mut undecided, mut damaged) = (Vec::new(), Vec::new(), 0);
    for case in cases.clone() {
        let text = Generator::scenario(case);
        // Many of these scenarios have unsafe settings, whose damage is no false alarm.
        let allow = "allow = ['lost', 'duplicates', 'reordered', 'scattered', 'stuck']";
        let scenario = parse_valid(&format!("{allow}\n{text}"));
        let outcome = Trial::new(&scenario).keep_trace(false).with_client_summary().run(case);
        let failure = outcome.verdict.failures().first().map(|failure| &failure.detail);
        match outcome.verdict.status() {
            VerdictStatus::Passed => continue,
            VerdictStatus::Failed
                if is_damaged_by_loss(&outcome)
                    || lacks_broker_for_share_state(&scenario, &outcome) =>
            {
                damaged += 1;
                continue;
            }
            VerdictStatus::Failed => {
                alarms
                    .push(format!("case {case} fails {:?}: {failure:?}", failed_checks(&outcome)));
            }
            _ => undecided.push(format!("case {case} has {}", outcome.verdict.conclusion())),
        }
        println!("# case {case}\n{text}");
    }
    let total = cases.count();
    println!(
        "# {total} scenarios: {} false alarms, {damaged} damaged, {} undecided: {undecided:#?}",
        alarms.len(),
        undecided.len()
    );
    assert!(alarms.is_empty(), "{alarms:#?}");
    // A small sample can exceed the share by chance.
    assert!(undecided.len() <= (total * 3 / 100).max(3));
}

/// These cases have a truncation below the log start offset, duplicated requests with acks=0 and a
/// lost JoinGroup request.
#[test]
fn rare_valid_scenarios_fail_only_without_their_evidence() {
    let is_evidence = |event: &Event| match &event.fact {
        Fact::Log(LogFact::LogStartAdvanced { old, new, .. }) => new < old,
        Fact::Network(NetworkFact::MessageSent { message, .. }) => message.api == ApiKey::JoinGroup,
        fact => matches!(fact, Fact::Network(NetworkFact::MessageDuplicated { .. })),
    };
    for case in [10_163, 10_175, 10_182, 10_990] {
        let scenario = parse_valid(&Generator::scenario(case));
        let outcome = Trial::new(&scenario).run(case);
        assert!(failed_checks(&outcome).is_empty(), "case {case}: {}", outcome.verdict);
        let violations =
            violations_after(checks_for(&scenario), &outcome, |event| !is_evidence(event));
        assert!(
            violations.iter().any(
                |violation| violation.excuse.is_none() && violation.check != "any-ack-durable"
            ),
            "case {case}"
        );
    }
}

#[test]
fn missing_share_state_is_damage_only_after_permanent_fault() {
    let scenario = parse_valid(&Generator::scenario(779));
    let outcome = Trial::new(&scenario).keep_trace(false).with_client_summary().run(779);
    assert!(
        outcome.verdict.status() == VerdictStatus::Failed
            && lacks_broker_for_share_state(&scenario, &outcome)
    );
    let mut healed = scenario;
    healed.faults.retain(|fault| fault.lasts.is_some());
    assert!(!lacks_broker_for_share_state(&healed, &outcome));
}
