//! Finds the problems in a run, which are lost records, violated checks and errors that reach an
//! application. The `}` and `{` keys jump between problems, and a run without a guide opens just
//! before its first problem.

use std::collections::BTreeMap;

use tribunal_core::event::{ClientFact, Event, Fact};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::fold;
use tribunal_core::trace::history::History as RecordHistory;

use super::recording::CheckFinding;

/// Two errors from the same client count as separate problems only if they are at least this far
/// apart. The client must also have had a successful call between the errors. Otherwise, one
/// network partition could be reported as thousands of separate problems.
const ERROR_SERIES_GAP: Duration = Duration(1_000_000);

/// Returns the steps of all problems, in order.
#[must_use]
pub fn problems(events: &[Event], findings: &[CheckFinding]) -> Vec<Step> {
    let last = events.last().map_or(Step(0), |event| event.step);
    let violated = findings.iter().filter(|finding| finding.is_violation());
    let mut steps: Vec<Step> = violated.map(|finding| finding.step.unwrap_or(last)).collect();
    // Ignore errors before the first record, because clients are still waiting for the cluster to
    // start.
    let opening = fold::first_activity(events).unwrap_or(Step(0));
    // Each election that loses records is one problem, however many acknowledgments arrive later.
    let index = RecordHistory::from_events(events);
    steps.extend(
        index.logs.losses().filter(|it| it.since > it.ack.time.step).map(|loss| loss.since),
    );
    // The time of each client's last error, and whether the client has succeeded since then.
    let mut errors: BTreeMap<ProcessId, (Instant, bool)> = BTreeMap::new();
    for event in events {
        match &event.fact {
            Fact::Client(
                ClientFact::SendAcknowledged { offset: Some(_), .. }
                | ClientFact::PollReturned { .. }
                | ClientFact::CommitAnswered { code: None, .. }
                | ClientFact::TransactionReturned { code: None, .. },
            ) => {
                errors.entry(event.process).and_modify(|(_, has_succeeded)| *has_succeeded = true);
            }
            Fact::Client(fact) if event.step >= opening && is_error(fact) => {
                let before = errors.insert(event.process, (event.at, false));
                if before.is_none_or(|(before, has_succeeded)| {
                    has_succeeded && event.at.since(before) > ERROR_SERIES_GAP
                }) {
                    steps.push(event.step);
                }
            }
            _ => {}
        }
    }
    steps.sort_unstable();
    steps.dedup();
    steps
}

/// Returns whether an event reports an error to the application. Errors that the client retries
/// internally do not count.
fn is_error(fact: &ClientFact) -> bool {
    matches!(
        fact,
        ClientFact::SendUnknown { .. }
            | ClientFact::SendFailed { .. }
            | ClientFact::SendRefused { .. }
            | ClientFact::ReadFailed { .. }
            | ClientFact::TruncationDetected { .. }
            | ClientFact::MembershipLost { .. }
            | ClientFact::PollOverdue { .. }
            | ClientFact::RecordGivenUp { .. }
            | ClientFact::CommitAnswered { code: Some(_), .. }
            | ClientFact::AdminAnswered { code: Some(_), .. }
            | ClientFact::TransactionReturned { code: Some(_), .. }
            | ClientFact::TransactionCallRefused { .. }
    )
}

#[cfg(test)]
mod tests {
    use tribunal_core::Scenario;

    use super::*;

    fn problem_texts(text: &str) -> Vec<String> {
        let scenario =
            Scenario::read(text, "trouble.toml").unwrap_or_else(|error| panic!("{error}"));
        let recording = crate::screen::tests::record(scenario);
        let event = |step: &Step| recording.trace.event(*step).expect("the step is in the trace");
        recording
            .troubles
            .iter()
            .map(|step| event(step).text(&recording.names, recording.events()).words)
            .collect()
    }

    const CLUSTER: &str = "name = \"trouble\"\nprofile = \"fast\"\nduration = \"8s\"\n[cluster]\n\
                           brokers = 3\n[[topics]]\nname = \"orders\"\nreplication-factor = 3\n";

    #[test]
    fn each_data_loss_is_listed_as_separate_problem() {
        let crash = |at: &str, link_fault: &str| {
            format!(
                "[[faults]]\nat = \"{link_fault}\"\n\
                 cut = [\"leader(orders-0)\", \"followers(orders-0)\"]\nheal-after = \"300ms\"\n\
                 [[faults]]\nat = \"{at}\"\ncrash = \"leader(orders-0)\"\n\
                 restart-after = \"1s\"\n"
            )
        };
        let producer = "[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                        config = { acks = \"1\" }\n\
                        load = { from = \"1s\", until = \"7s\", rate = 50 }\n";
        let lost = problem_texts(&format!(
            "{CLUSTER}{producer}{}{}",
            crash("2.2s", "2s"),
            crash("5.2s", "5s")
        ));
        assert_eq!(
            lost.iter()
                .filter(|problem_texts| problem_texts.starts_with("becomes leader of orders-0"))
                .count(),
            2,
            "{lost:?}"
        );
    }

    #[test]
    fn consecutive_send_errors_count_as_one_problem() {
        let producer = "[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                        config = { \"delivery.timeout.ms\" = 300, \"request.timeout.ms\" = 200, \
                        \"linger.ms\" = 0 }\n\
                        load = { from = \"1s\", until = \"7s\", rate = 50 }\n";
        let link_fault = "[[faults]]\nat = \"3s\"\ncut = [\"p1\", [\"b1\", \"b2\", \"b3\"]]\n\
                          heal-after = \"2s\"\n";
        let failed = problem_texts(&format!("{CLUSTER}{producer}{link_fault}"));
        assert_eq!(failed.len(), 1, "{failed:?}");
        assert_eq!(problem_texts(&format!("{CLUSTER}{producer}")), [""; 0]);
    }
}
