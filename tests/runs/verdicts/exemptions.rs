//! Tests the limits of individual exemptions. Each test changes the events of a run so that an
//! exemption no longer applies, and expects a particular kind of violation.

use std::sync::Arc;

use tribunal::Scenario;
use tribunal::check::{KnownKafkaBug, Violation};
use tribunal::error::ErrorCode;
use tribunal::event::{
    ApiKey, CleaningReason, ClientFact, ControllerFact, Event, Fact, GroupFact, GroupKind, LogFact,
    NetworkFact, PositionReason, ReplicaFact,
};
use tribunal::ids::{BrokerId, Offset, ProcessId};
use tribunal::trial::checks_for;
use tribunal_tests::parse_valid;

use super::{exempt, failed_checks, run, unexpecting, violations_after};

const B1: ProcessId = ProcessId::Broker(BrokerId(1));
const B2: ProcessId = ProcessId::Broker(BrokerId(2));

/// Asserts that the run violates no check, but has an unexcused violation of this kind after `edit`,
/// which returns false to omit an event. Returns the first such violation.
#[track_caller]
fn assert_fails_after(
    scenario: &Scenario,
    kind: &str,
    edit: impl FnMut(&mut Event) -> bool,
) -> Violation {
    let fails = |it: &&Violation| it.kind.0 == kind && it.excuse.is_none();
    let outcome = run(scenario);
    assert_eq!(outcome.verdict.violations.iter().find(fails), None);
    assert!(failed_checks(&outcome).is_empty(), "{}", outcome.verdict);
    let after = violations_after(checks_for(scenario), &outcome, edit);
    after.iter().find(fails).unwrap_or_else(|| panic!("no {kind} in {after:?}")).clone()
}

#[test]
fn offset_of_a_recreated_topic_must_not_be_below_the_latest_commit() {
    assert_fails_after(&exempt("recreated-topic-commit"), "stale-offset", |event| {
        if let Fact::Client(ClientFact::PositionSet {
            offset,
            why: PositionReason::Committed,
            ..
        }) = &mut event.fact
        {
            *offset = offset.previous().unwrap_or_default();
        }
        true
    });
}

#[test]
fn recreated_topic_does_not_excuse_a_rewind_without_a_new_position() {
    assert_fails_after(&exempt("recreated-topic-reset"), "read-before-position", |event| {
        !matches!(event.fact, Fact::Client(ClientFact::PositionSet { .. }))
    });
}

#[test]
pub(super) fn current_heartbeat_does_not_excuse_two_owners() {
    assert_fails_after(&exempt("late-heartbeat"), "two-owners", |event| {
        if let Fact::Group(GroupFact::MemberReconciled { .. }) = event.fact {
            event.trail.origin = event.step;
        }
        true
    });
}

#[test]
pub(super) fn rejection_by_the_current_leader_does_not_excuse_a_duplicate() {
    assert_fails_after(&exempt("stale-rejection"), "duplicate", |event| {
        if let Fact::Replica(ReplicaFact::RequestRefused {
            code: ErrorCode::OutOfOrderSequenceNumber,
            ..
        }) = event.fact
        {
            event.process = B1;
        }
        true
    });
}

#[test]
fn stale_rejection_does_not_excuse_a_batch_that_was_always_rejected() {
    assert_fails_after(&exempt("stale-rejection"), "duplicate", |event| {
        if let Fact::Client(ClientFact::SendRetried { code, .. }) = &mut event.fact {
            *code = ErrorCode::OutOfOrderSequenceNumber;
        }
        true
    });
}

#[test]
pub(super) fn new_epoch_without_a_rejection_does_not_excuse_the_later_batches() {
    assert_fails_after(&exempt("first-rejection"), "duplicate", |event| {
        !matches!(event.fact, Fact::Replica(ReplicaFact::RequestRefused { .. }))
    });
}

#[test]
pub(super) fn one_conversion_of_a_group_does_not_excuse_two_owners() {
    assert_fails_after(&exempt("two-conversions"), "two-owners", |event| {
        !matches!(
            event.fact,
            Fact::Group(GroupFact::GroupProtocolChanged { to: GroupKind::Classic, .. })
        )
    });
}

#[test]
fn new_coordinator_must_not_return_a_late_commit_that_was_never_appended() {
    assert_fails_after(&exempt("late-commit-copy"), "stale-offset", |event| {
        if let Fact::Log(LogFact::RecordsAppended { .. }) = event.fact {
            event.trail.origin = event.step;
        }
        true
    });
}

#[test]
pub(super) fn commit_that_was_not_delayed_does_not_excuse_reprocessing() {
    assert_fails_after(&exempt("delayed-commit"), "reprocessed", |event| {
        !matches!(event.fact, Fact::Network(NetworkFact::MessageDelayed { .. }))
    });
}

#[test]
fn claim_without_a_higher_generation_must_not_win() {
    assert_fails_after(&exempt("former-generation-claim"), "ignored-claim", |event| {
        if let (B1, Fact::Group(GroupFact::GroupStateChanged { epoch: epoch @ 4, .. })) =
            (event.process, &mut event.fact)
        {
            *epoch = 3;
        }
        true
    });
}

#[test]
fn request_without_a_copy_must_not_overtake_the_first_batch() {
    assert_fails_after(&exempt("overtaking-copy"), "wrong-first-sequence", |event| {
        !matches!(event.fact, Fact::Network(NetworkFact::MessageDuplicated { .. }))
    });
}

#[test]
fn leader_with_the_earlier_records_must_not_accept_a_later_batch_first() {
    let mut appended = None;
    let scenario = unexpecting("excused/forgotten-producer");
    let outcome = run(&scenario);
    let blames_bug = |it: &Violation| {
        it.excuse.as_ref().is_some_and(|it| it.reason == KnownKafkaBug::AnyFirstSequence.into())
    };
    assert!(failed_checks(&outcome).is_empty(), "{}", outcome.verdict);
    assert!(outcome.verdict.violations.iter().any(blames_bug));
    let after = violations_after(checks_for(&scenario), &outcome, |event| {
        match &event.fact {
            Fact::Log(LogFact::RecordsAppended { .. }) if event.process == B1 => {
                appended = Some(event.fact.clone());
            }
            // b1 keeps the first record, and b2 stores that record instead of skipping it.
            Fact::Log(LogFact::LogStartAdvanced { .. }) => {
                let Some(fact) = appended.take_if(|_| event.process == B2) else { return false };
                event.fact = fact;
            }
            _ => {}
        }
        true
    });
    assert!(!after.iter().any(blames_bug), "{after:?}");
    assert!(after.iter().any(|it| it.check == "producer-sequences" && it.excuse.is_none()));
}

#[test]
pub(super) fn missed_commit_marker_excuses_nothing_if_another_commit_marker_follows() {
    let scenario = exempt("missed-commit-marker");
    let violations = run(&scenario).verdict.violations;
    let excused = violations.iter().find(|found| found.kind.0 == "removed-as-aborted");
    let removed = excused.and_then(|found| found.subject.position()).expect("a record is removed");
    let violation = assert_fails_after(&scenario, "removed-as-aborted", |event| {
        match &mut event.fact {
            Fact::Log(LogFact::TransactionEnded { is_committed, partition, marker, .. }) => {
                *is_committed |= *partition == removed.partition && *marker > removed.offset;
            }
            // The records of the changed transactions must not cause the same kind of violation.
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                for (offset, reason) in &mut Arc::make_mut(cleaned).dropped {
                    if *reason == CleaningReason::Aborted && *offset != removed.offset {
                        *reason = CleaningReason::Superseded;
                    }
                }
            }
            _ => {}
        }
        true
    });
    assert_eq!(violation.subject.position(), Some(removed));
}

#[test]
fn setting_on_another_node_does_not_excuse_an_unclean_election() {
    assert_fails_after(&unexpecting("excused/unclean-on-node"), "missing-from-leader", |event| {
        if let Fact::Controller(ControllerFact::ConfigChanged { change }) = &mut event.fact {
            Arc::make_mut(change).resource = "b2".to_owned();
        }
        true
    });
}

#[test]
fn ignored_claim_fails_unless_its_join_request_was_late() {
    let settings = ["a", "b", "c"].map(|id| {
        (format!("consumer.{id}.partition.assignment.strategy"), "cooperative-sticky".to_owned())
    });
    let scenario =
        unexpecting("found/late-join").with_settings(&settings).expect("the settings are valid");
    assert_fails_after(&scenario, "ignored-claim", |event| {
        if let Fact::Network(NetworkFact::MessageSent { message, .. }) = &event.fact
            && message.api == ApiKey::JoinGroup
        {
            event.trail.origin = event.step;
        }
        true
    });
}

#[test]
fn recreated_topic_does_not_excuse_assigning_a_partition_twice() {
    assert_fails_after(
        &unexpecting("found/recreated-topic-two-owners"),
        "assigned-twice",
        |event| {
            if let Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) = &mut event.fact
                && event.at.0 > 20_000_000
                && let [(_, first), (_, second)] = Arc::make_mut(assignment).members.as_mut_slice()
            {
                second.clone_from(first);
            }
            true
        },
    );
}

#[test]
fn follower_that_loses_its_disk_twice_counts_only_for_records_that_it_had() {
    assert_fails_after(&exempt("two-disk-losses"), "below-min-isr", |event| {
        !matches!((event.process, &event.fact), (B2, Fact::Log(LogFact::RecordsReplicated { .. })))
    });
}

#[test]
fn offset_commit_that_a_follower_never_fetches_leaves_a_stale_key_unless_aborted() {
    let mut offsets_topic = None;
    assert_fails_after(&exempt("aborted-offset-commit"), "stale-value", |event| {
        match &mut event.fact {
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if topic.name == "__consumer_offsets" =>
            {
                offsets_topic = Some(topic.id);
            }
            Fact::Log(LogFact::TransactionEnded { partition, is_committed, .. }) => {
                *is_committed |= Some(partition.topic) == offsets_topic;
            }
            _ => {}
        }
        true
    });
}

/// The partition loses its records from offset 6 on, and new inputs get the offsets 11 to 15.
#[test]
fn loss_of_inputs_hides_no_second_output_of_a_surviving_or_new_input() {
    let scenario = parse_valid(include_str!("../../data/diagnosis/reused-input-offsets.toml"));
    for repeated in [Offset(0), Offset(11)] {
        assert_fails_after(&scenario, "duplicate-output", |event| {
            if let Fact::Client(ClientFact::ResultSent { offset: offset @ Offset(14), .. }) =
                &mut event.fact
                && event.at.0 > 10_000_000
            {
                *offset = repeated;
            }
            true
        });
    }
}
