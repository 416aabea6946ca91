//! Tests the constructors of structs that may gain fields. A program that uses these constructors
//! must keep compiling, and must keep getting the same defaults.

use tribunal::check::client_summary::applications::Applications;
use tribunal::history::{Function, HistoryPoint, Operation, OperationOutcome};
use tribunal::trial::verdict::{ApplicationEvidence, Requirements};
use tribunal::{FailureKind, Names, Verdict};

#[test]
fn new_evidence_describes_complete_session_without_faults() {
    let (applications, names) = (Applications::default(), Names::default());
    let evidence = ApplicationEvidence::new(&applications, &names, "BROKERS");
    assert!(evidence.scenario.is_none() && !evidence.is_cut_short);
    assert!(
        evidence.faults.is_empty() && evidence.effects.is_empty() && evidence.untried.is_empty()
    );

    let failures = Verdict::from_applications(&evidence, &Requirements::default()).failures;
    let untested = failures
        .iter()
        .find(|failure| failure.kind == FailureKind::NothingTested)
        .expect("no client has connected");
    assert!(untested.summary.contains("BROKERS"), "{}", untested.summary);
}

#[test]
fn new_operation_has_no_records_or_partitions() {
    let (invoked, completed) =
        (HistoryPoint { order: 1, time: 10 }, HistoryPoint { order: 2, time: 20 });
    let operation = Operation::new(7, Function::Poll, OperationOutcome::Ok, invoked, completed);
    assert_eq!(
        (operation.process, operation.function, operation.outcome),
        (7, Function::Poll, OperationOutcome::Ok)
    );
    assert_eq!((operation.invoked, operation.completed), (invoked, completed));
    assert!(operation.actions.is_empty() && operation.keys.is_empty() && !operation.starts_anew);
    assert_eq!((operation.client, operation.line), (None, 0));
}
