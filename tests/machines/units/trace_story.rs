//! Tests `trace::story`.

use tribunal::event::{Event, Fact, Names};
use tribunal::ids::Step;
use tribunal::trace::course::Course;
use tribunal::trace::story::*;

use tribunal::event::{ClientFact, LogFact, RaftFact, WorldFact};
use tribunal_tests::traces;

fn story_at(events: &[Event], step: Step) -> Story {
    story(events, &Names::of(events), &Course::of(events), step)
}

/// Returns the explanation for the first matching event in a run with data loss.
fn story_of(wanted: impl Fn(&Event) -> bool) -> Story {
    let events = &traces::LOST_RECORD.events;
    story_at(events, traces::first(events, wanted).step)
}

#[test]
fn the_crash_of_the_leader_names_what_only_it_held() {
    let story = story_of(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    assert!(story.what.contains("The broker led orders-0"), "{}", story.what);
    let expected = "The record at offset 4 (E) was acknowledged to p1 but is on no other replica";
    assert!(story.what.contains(expected), "{}", story.what);
    assert!(story.why.first().is_some_and(|cause| cause.words.contains("crash leader(orders-0)")), "{:?}", story.why);
    assert!(story.next.is_some());
}

#[test]
fn a_truncation_names_the_records_it_removes_and_the_broken_promise() {
    let story = story_of(|event| matches!(event.fact, Fact::Log(LogFact::LogTruncated { .. })));
    assert!(story.what.contains("removes offset 4 (E)"), "{}", story.what);
    assert!(story.what.contains("was acknowledged to p1, and this was the last replica that had it"), "{}", story.what);
}

#[test]
fn an_acknowledgement_counts_its_copies() {
    let story = story_of(|event| matches!(&event.fact, Fact::Client(ClientFact::SendAcknowledged { send, .. }) if send.0 == 5));
    assert!(story.what.contains("only on b1"), "{}", story.what);
    let words: Vec<&str> = story.why.iter().map(|cause| cause.words.as_str()).collect();
    assert!(words.contains(&"p1 sends \"E\" to orders-0 with acks=1"), "{words:?}");
}

#[test]
fn the_winner_of_the_quorum_tells_who_does_not_know_yet() {
    let events = &traces::TWO_SIDES.events;
    let won = traces::last(events, |event| matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. })));
    let what = story_at(events, won.step).what;
    assert!(what.starts_with("k2 wins a majority of the votes and becomes leader of the metadata quorum in epoch 2."), "{what}");
    assert!(what.contains("k1 is unaware of the election"), "{what}");
}

#[test]
fn a_revocation_tells_what_the_next_owner_reads_again() {
    let events = &traces::GROUPS.events;
    let lost = traces::first(events, |event| matches!(event.fact, Fact::Client(ClientFact::PartitionsLost { .. })));
    let what = story_at(events, lost.step).what;
    assert!(what.contains("had read orders-2 up to offset 16 but had committed only offset 12"), "{what}");
}

#[test]
fn every_event_has_a_story() {
    for trace in [&*traces::LOST_RECORD, &*traces::TWO_SIDES, &*traces::GROUPS] {
        let (events, names, course) = (&trace.events, trace.names(), Course::of(&trace.events));
        for event in events {
            let story = story(events, &names, &course, event.step);
            assert!(story.what.ends_with(['.', '»']), "{}", story.what);
            assert!(!story.what.contains("  ") && !story.what.contains(".."), "{}", story.what);
        }
        assert_eq!(story(events, &names, &course, Step::NONE), Story::default());
    }
}
