//! Tests `trace::line`.

use tribunal::event::Names;
use tribunal::trace::line::*;

use tribunal::event::{Fact, RaftFact, ReplicaFact};
use tribunal_tests::traces;

#[test]
fn every_event_formats_as_one_line() {
    for trace in [&*traces::LOST_RECORD, &*traces::NETWORK_SPLIT, &*traces::GROUPS] {
        let names = trace.names();
        for event in &trace.events {
            let line = line(event, &names, &trace.events);
            assert!(!line.contains('\n'), "{line}");
            assert!(line.contains(&format!("{}", event.step)), "{line}");
            assert!(!line.contains("(s)"), "{line}");
        }
    }
}

#[test]
fn key_events_describe_quorum_change() {
    let events = &traces::NETWORK_SPLIT.events;
    let names = Names::from_events(events);
    let key_events =
        events.iter().filter(|event| event.is_key_event() && matches!(event.fact, Fact::Raft(_)));
    let texts: Vec<String> = key_events
        .map(|event| format!("{} {}", event.process, event.text(&names, events).words))
        .collect();
    let record = traces::last(events, |event| {
        matches!(event.fact, Fact::Raft(RaftFact::VotersChanged { .. }))
    });
    let Fact::Raft(RaftFact::VotersChanged { voters }) = &record.fact else { unreachable!() };
    let uses_two =
        |voter: &str| format!("{voter} adopts the voter set k2, k3 from offset {}", voters.offset);
    assert_eq!(
        texts,
        [
            "k1 requests pre-votes in quorum epoch 0",
            "k1 becomes a candidate in quorum epoch 1",
            "k2 votes for k1 in epoch 1",
            "k3 votes for k1 in epoch 1",
            "k1 becomes leader of the metadata quorum in epoch 1",
            "k2 follows k1 in quorum epoch 1",
            "k3 follows k1 in quorum epoch 1",
            "k3 requests pre-votes in quorum epoch 1",
            "k2 rejects a pre-vote request from k3 in epoch 1",
            "k2 requests pre-votes in quorum epoch 1",
            "k2 becomes a candidate in quorum epoch 2",
            "k3 follows k1 in quorum epoch 1",
            "k3 votes for k2 in epoch 2",
            "k2 becomes leader of the metadata quorum in epoch 2",
            "k3 follows k2 in quorum epoch 2",
            "k1 resigns as quorum leader in epoch 1: a majority of voters stopped fetching",
            "k1 requests pre-votes in quorum epoch 2",
            "k1 requests pre-votes in quorum epoch 2",
            "k1 requests pre-votes in quorum epoch 2",
            "k1 requests pre-votes in quorum epoch 2",
            "k2 rejects a pre-vote request from k1 in epoch 2",
            "k3 rejects a pre-vote request from k1 in epoch 2",
            "k1 follows k2 in quorum epoch 2",
            "k2 rejects a pre-vote request from k1 in epoch 2",
            "k3 rejects a pre-vote request from k1 in epoch 2",
            &uses_two("k2"),
            &uses_two("k1"),
            &uses_two("k3"),
        ]
    );
}

#[test]
fn line_shows_time_process_symbol_text_and_cause() {
    let events = &traces::LOST_RECORD.events;
    let advanced = traces::first(events, |event| {
        matches!(event.fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }))
    });
    let line = line(advanced, &Names::from_events(events), events);
    assert!(line.contains("b1   · advances the high watermark of orders-0 from 0 to 1"), "{line}");
    assert!(line.contains("because"), "{line}");
}
