//! Tests `trace::recorder`.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::panic::Location;
use tribunal::trace::recorder::*;

use tribunal_tests::traces;

#[test]
fn hashes_canonical_bytes_in_order() {
    let events = &traces::LOST_RECORD.events;
    let mut recorder = Recorder::new(false);
    let mut bytes = Vec::new();
    for event in events {
        recorder.observe(event, Location::caller());
        // The first event holds the scenario's text, which the hash leaves out.
        if event.fact.name() != "RunStarted" {
            event.put(&mut bytes);
        }
        assert_eq!(recorder.hash(), xxhash_rust::xxh64::xxh64(&bytes, 0));
    }
    assert!(recorder.events().is_empty(), "events are kept only on request");
}

#[test]
fn writes_checkpoint_every_1000_events() {
    let events = &traces::NETWORK_SPLIT.events[..2_500];
    let (mut full, mut partial) = (Recorder::new(false), Recorder::new(false));
    for (index, event) in events.iter().enumerate() {
        full.observe(event, Location::caller());
        if index < 2_000 {
            partial.observe(event, Location::caller());
        }
    }
    assert_eq!(full.checkpoints().len(), 2);
    assert_eq!(full.checkpoints().last(), Some(&partial.hash()));
}

#[test]
fn recorded_event_has_source_location() {
    let events = &traces::LOST_RECORD.events;
    let mut recorder = Recorder::new(true);
    for event in events {
        recorder.observe(event, Location::caller());
    }
    let trace = recorder.into_trace();
    assert_eq!(&trace.events, events);
    assert_eq!(trace.sources.len(), 1, "all events have the same source location");
    let source = trace.source(events[3].step).expect("every kept event has a source location");
    assert!(source.file.ends_with("recorder.rs"), "{source}");
}
