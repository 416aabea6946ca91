//! Tests `trace::narration::explanation`.

use tribunal::event::{Event, Fact, Names};
use tribunal::ids::Step;
use tribunal::trace::cursor::Cursor;
use tribunal::trace::explanation::*;

use tribunal::event::{ClientFact, LogFact, RaftFact, WorldFact};
use tribunal_tests::{sample, traces};

fn explain_step(events: &[Event], step: Step) -> EventExplanation {
    explain(events, &Names::from_events(events), &Cursor::from_events(events), step)
}

/// Returns the explanation for the first matching event in a run with data loss.
fn explain_first(predicate: impl Fn(&Event) -> bool) -> EventExplanation {
    let events = &traces::LOST_RECORD.events;
    explain_step(events, traces::first(events, predicate).step)
}

#[test]
fn explanation_of_leader_crash_lists_unreplicated_records() {
    let explanation =
        explain_first(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    assert!(explanation.what.contains("The broker led orders-0"), "{}", explanation.what);
    let expected = "The record at offset 4 (E) was acknowledged to p1 but is on no other replica";
    assert!(explanation.what.contains(expected), "{}", explanation.what);
    assert!(
        explanation
            .why
            .first()
            .is_some_and(|cause| cause.words.contains("b1 crashes and restarts")),
        "{:?}",
        explanation.why
    );
    assert!(explanation.next.is_some());
}

#[test]
fn explanation_of_truncation_lists_acknowledged_records_that_it_removes() {
    let explanation =
        explain_first(|event| matches!(event.fact, Fact::Log(LogFact::LogTruncated { .. })));
    assert!(explanation.what.contains("removes offset 4 (E)"), "{}", explanation.what);
    assert!(
        explanation
            .what
            .contains("was acknowledged to p1, and this was the last replica that had it"),
        "{}",
        explanation.what
    );
}

#[test]
fn explanation_of_acknowledgment_names_replicas_that_have_the_record() {
    let explanation = explain_first(|event| {
        matches!(
            &event.fact,
            Fact::Client(ClientFact::SendAcknowledged { send, .. }) if send.0 == 5
        )
    });
    assert!(explanation.what.contains("only on b1"), "{}", explanation.what);
    let causes: Vec<&str> = explanation.why.iter().map(|cause| cause.words.as_str()).collect();
    assert!(causes.contains(&"p1 sends \"E\" to orders-0 with acks=1"), "{causes:?}");
}

#[test]
fn explanation_of_quorum_election_lists_nodes_that_are_unaware_of_it() {
    let events = &traces::NETWORK_SPLIT.events;
    let elected = traces::last(events, |event| {
        matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. }))
    });
    let description = explain_step(events, elected.step).what;
    assert!(
        description.starts_with(
            "k2 wins a majority of the votes and becomes leader of the metadata quorum in epoch 2."
        ),
        "{description}"
    );
    assert!(description.contains("k1 is unaware of the election"), "{description}");
}

#[test]
fn explanation_of_lost_assignment_shows_position_and_committed_offset() {
    let events = &traces::GROUPS.events;
    let lost = traces::first(events, |event| {
        matches!(event.fact, Fact::Client(ClientFact::PartitionsLost { .. }))
    });
    let description = explain_step(events, lost.step).what;
    assert!(
        description.contains("had read orders-2 up to offset 16 but had committed only offset 12"),
        "{description}"
    );
}

#[test]
fn every_event_has_explanation() {
    for trace in [&*traces::LOST_RECORD, &*traces::NETWORK_SPLIT, &*traces::GROUPS] {
        let (events, names, cursor) =
            (&trace.events, trace.names(), Cursor::from_events(&trace.events));
        for event in sample(events, 7) {
            let explanation = explain(events, &names, &cursor, event.step);
            assert!(explanation.what.ends_with(['.', '»']), "{}", explanation.what);
            assert!(
                !explanation.what.contains("  ") && !explanation.what.contains(".."),
                "{}",
                explanation.what
            );
        }
        assert_eq!(explain(events, &names, &cursor, Step::NONE), EventExplanation::default());
    }
}
