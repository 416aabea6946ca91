//! Tests the checks of transactions, coordinators and compaction by planting errors in the events
//! of a correct run.

use std::sync::Arc;

use tribunal::check::{Checks, Guarantees};
use tribunal::event::{
    CleaningReason, ClientFact, Event, Fact, LogFact, PositionReason, ReplicaFact,
};
use tribunal::ids::Offset;
use tribunal_tests::parse_valid;

use super::{run, violations_after};

const PIPELINE: &str = r#"
name = "pipeline"
profile = "fast"
duration = "9s"
cluster = { brokers = 3, config = { "offsets.topic.replication.factor" = 1 } }
topics = [{ name = "orders", config = { "cleanup.policy" = "compact", "segment.ms" = 500 } }, { name = "invoices" }]
faults = [{ at = "5s", shutdown = "billing", restart-after = "1s" }]
admin = [{ at = "500ms", do = "set broker b1 log.retention.ms=600000" }]

[[producers]]
id = "shop"
topic = "orders"
config = { "transactional.id" = "shop" }
load = { from = "2s", until = "7s", rate = 10, keys = 4 }
transactions = { every = "400ms", abort-every = 3 }

[[consumers]]
id = "billing"
group = "billing"
topics = ["orders"]
config = { "isolation.level" = "read_committed", "auto.offset.reset" = "earliest" }
processing = { commit = "transaction", writes = { topic = "invoices" } }
"#;

/// Asserts that `edit` causes a violation, even if the run has a short tail.
#[track_caller]
fn assert_detects(check: &str, kind: &str, edit: impl FnMut(&mut Event) -> bool) {
    let scenario = parse_valid(PIPELINE);
    let outcome = run(&scenario);
    assert_eq!(outcome.verdict.violations, []);
    let violations = violations_after(
        Checks::new(Guarantees { skips_tail: true, ..scenario.guarantees() }),
        &outcome,
        edit,
    );
    let found: Vec<_> = violations
        .iter()
        .filter(|it| it.excuse.is_none())
        .map(|it| (it.check, it.kind.0))
        .collect();
    assert!(found.contains(&(check, kind)), "{found:?}");
}

/// Like [`assert_detects`], for an edit that omits no event.
#[track_caller]
fn assert_detects_change(check: &str, kind: &str, mut edit: impl FnMut(&mut Fact)) {
    assert_detects(check, kind, |event| {
        edit(&mut event.fact);
        true
    });
}

#[test]
fn missing_output_is_detected_when_its_transaction_completes() {
    assert_detects("exactly-once", "missing-output", |event| {
        !matches!(event.fact, Fact::Client(ClientFact::ResultSent { offset: Offset(1), .. }))
    });
}

#[test]
fn fetched_offset_is_checked_with_one_replica() {
    for (kind, wrong) in [("stale-offset", Offset(1)), ("uncommitted-offset", Offset(999))] {
        assert_detects_change("fetched-offset", kind, |fact| {
            if let Fact::Client(ClientFact::PositionSet {
                offset,
                why: PositionReason::Committed,
                ..
            }) = fact
            {
                *offset = wrong;
            }
        });
    }
}

#[test]
fn cleaner_must_not_remove_committed_record_as_aborted() {
    assert_detects_change("compaction-contract", "removed-as-aborted", |fact| {
        if let Fact::Log(LogFact::SegmentCleaned { cleaned }) = fact {
            Arc::make_mut(cleaned)
                .dropped
                .iter_mut()
                .for_each(|(_, reason)| *reason = CleaningReason::Aborted);
        }
    });
}

#[test]
fn aborted_record_does_not_supersede_committed_value() {
    assert_detects_change("compaction-contract", "removed-latest-value", |fact| {
        if let Fact::Log(LogFact::TransactionEnded { first, is_committed, .. }) = fact {
            *is_committed &= *first == Some(Offset::ZERO);
        }
    });
}

#[test]
fn marker_must_match_the_stored_decision() {
    assert_detects_change("transaction-boundaries", "undecided-marker", |fact| {
        if let Fact::Log(LogFact::TransactionEnded { is_committed, .. }) = fact {
            *is_committed = true;
        }
    });
}

#[test]
fn append_must_belong_to_a_registered_transaction() {
    assert_detects_change("transaction-boundaries", "unregistered-append", |fact| {
        if let Fact::Log(LogFact::TransactionBegan { epoch, .. }) = fact {
            epoch.0 += 100;
        }
    });
}

#[test]
fn marker_must_not_end_records_of_two_transactions() {
    assert_detects("transaction-boundaries", "mixed-transactions", |event| match event.fact {
        Fact::Log(LogFact::TransactionEnded { first, .. }) => first != Some(Offset::ZERO),
        Fact::Log(LogFact::TransactionBegan { first, .. }) => first == Offset::ZERO,
        _ => true,
    });
}

#[test]
fn coordinator_must_not_respond_before_its_write_is_committed() {
    assert_detects("coordinator-commits", "early-response", |event| {
        !matches!(event.fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }))
    });
}
