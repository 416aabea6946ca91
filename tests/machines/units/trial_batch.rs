//! Tests `trial::batch`.

use tribunal::check::Harm;
use tribunal::check::ViolationKind;
use tribunal::trial::batch::*;
use tribunal::{ClientFact, Fact, Scenario, Status};

#[test]
fn seed_with_two_count_mismatches_counts_as_one_failure() {
    let failure = |seed, detail: &str| Failure { seed, check: COUNTS, detail: detail.to_owned() };
    let failures =
        vec![failure(1, "acked is 17"), failure(1, "reads is 0"), failure(4, "acked is 16")];
    let batch = Batch { failures, ..Batch::default() };
    let [distinct] = batch.failures_by_check().try_into().expect("one check failed");
    assert_eq!((distinct.count, distinct.first.seed), (2, 1));
}

fn violation(kind: &str) -> FailureKey {
    FailureKey::violation(kind.to_owned())
}

/// For each group of failures, returns the failed check's name, the seed of the shortest failing
/// run, and the number of failing seeds.
fn groups(batch: &Batch) -> Vec<(&'static str, u64, usize)> {
    batch.kinds().iter().map(|kind| (kind.shortest.check, kind.shortest.seed, kind.count)).collect()
}

#[test]
fn grouping_of_failures_does_not_depend_on_message_text() {
    let mut batch = Batch::default();
    for seed in 0..3 {
        batch.add_failure(
            Failure { seed, check: "converges", detail: "the ISR is small".to_owned() },
            violation("incomplete-isr"),
        );
    }
    assert_eq!(groups(&batch), [("converges", 0, 3)]);
    for (failure, detail) in
        batch.failures.iter_mut().zip(["a replica is missing", "", "error: it panicked"])
    {
        detail.clone_into(&mut failure.detail);
    }
    assert_eq!(groups(&batch), [("converges", 0, 3)]);
}

#[test]
fn merging_seed_results_keeps_failure_kinds_separate() {
    let mut batch = Batch::default();
    for (seed, kind) in [(3, "incomplete-isr"), (2, "no-partition-leader"), (1, "incomplete-isr")] {
        let mut first = Batch::default();
        first.add_failure(
            Failure { seed, check: "converges", detail: "the same text".to_owned() },
            violation(kind),
        );
        batch.add(&first);
    }
    batch.sort();
    assert_eq!(groups(&batch), [("converges", 1, 2), ("converges", 2, 1)]);
}

#[test]
fn failures_without_kind_are_grouped_by_check() {
    let failure = |seed, check, detail: &str| Failure { seed, check, detail: detail.to_owned() };
    let failures = vec![
        failure(1, "converges", "one text"),
        failure(2, "healthy", "one text"),
        failure(3, "converges", "another"),
    ];
    assert_eq!(
        groups(&Batch { failures, ..Batch::default() }),
        [("converges", 1, 2), ("healthy", 2, 1)]
    );
}

#[test]
fn count_mismatches_are_grouped_by_counter() {
    let text = "name = \"calm\"\nduration = \"1s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n\
                [expect]\ncounts = { crashes = \"> 0\", restarts = \"> 0\" }\n";
    let batch = run_seeds(&Scenario::read(text, "calm.toml").expect("the scenario is valid"), 0..2);
    let kinds: Vec<_> = batch
        .failures_with_kinds()
        .filter(|(failure, _)| failure.seed == 1)
        .map(|(_, kind)| kind.cloned())
        .collect();
    assert_eq!(
        kinds,
        ["crashes", "restarts"]
            .map(|name| Some(FailureKey::new(Harm::WrongCount, name.to_owned())))
    );
    assert_eq!(batch.kinds().iter().map(|kind| kind.count).collect::<Vec<_>>(), [2, 2]);
}

#[test]
fn record_loss_violation_links_to_acknowledgment_event() {
    let scenario =
        Scenario::embedded("06-lost-ack").expect("the lesson exists").expect("the lesson is valid");
    let outcome = tribunal::run(&scenario, scenario.seed);
    let lost = outcome.check("any-ack-durable").expect("the check exists");
    assert_eq!(lost.kind, Some(ViolationKind("record-lost")));
    let earlier = outcome
        .events()
        .iter()
        .find(|event| Some(event.step) == lost.earlier_step)
        .expect("the step exists");
    assert!(
        matches!(earlier.fact, Fact::Client(ClientFact::SendAcknowledged { .. })),
        "{earlier:?}"
    );
    assert!(
        outcome
            .checks
            .iter()
            .filter(|check| check.status == Status::Ok)
            .all(|check| check.kind.is_none())
    );
}
