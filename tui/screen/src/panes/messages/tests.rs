//! Tests the Messages view on recorded runs.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::cmp::Ordering;
use std::sync::Arc;

use tribunal::event::{Event, Fact, NetworkFact, WorldFact};
use tribunal::ids::Step;
use tribunal::scenario::{self, Scenario};
use tribunal::trace::{Names, Trace};
use tribunal::trial::Trial;
use tribunal_tests::traces;

use super::diagram::{Diagram, DiagramRow, DiagramWindow, ProcessLane, RowContent};
use super::index::MessageIndex;
use crate::export::Format;
use crate::screen::tests::text;
use crate::screen::theme::{Colours, Look};
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, snapshot, update};

fn model(trace: Trace) -> Model {
    let mut model = Model::new(Arc::new(Recording::new(trace, &[], Vec::new())));
    model.shows = ViewKind::Messages;
    model
}

fn is_crash(event: &Event) -> bool {
    matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. }))
}

/// Returns the model of the run that loses a record, positioned at the leader's crash.
fn crash() -> Model {
    let mut model = model(traces::LOST_RECORD.clone());
    model.move_to(traces::first(&traces::LOST_RECORD.events, is_crash).step);
    model
}

#[test]
fn messages_around_the_crash_at_three_sizes() {
    insta::assert_snapshot!("crash-80x24", text(&crash(), (80, 24)));
    insta::assert_snapshot!("crash-140x40", text(&crash(), (140, 40)));
    insta::assert_snapshot!("crash-200x60", text(&crash(), (200, 60)));
}

#[test]
fn without_colours_and_in_ascii_every_sign_differs() {
    let look = Look { colours: Colours::Mono, ascii: true };
    let frame = snapshot(&crash(), (80, 24).into(), Format::Text, look);
    assert!(frame.is_ascii(), "{frame}");
    insta::assert_snapshot!("crash-80x24-ascii", frame);
    let signs = "│┃┊●◆★✖◀▶≠‖↺◷⇤─";
    let mut buffer = ratatui_core::buffer::Buffer::with_lines([signs]);
    look.apply(&mut buffer);
    let mut plain: Vec<&str> = buffer.content.iter().map(ratatui_core::buffer::Cell::symbol).collect();
    plain.sort_unstable();
    plain.dedup();
    assert_eq!(plain.len(), signs.chars().count(), "{plain:?}");
}

#[test]
fn the_story_of_a_simulated_run_is_not_buried_under_routine() {
    let (name, toml) = scenario::embedded("06-lost-ack").expect("it is embedded");
    let scenario = Scenario::read(toml, name).expect("it is valid");
    let trace = Trial::of(&scenario).run(scenario.seed).trace.expect("it is kept");
    let mut model = model(trace);
    assert!(model.move_to_text("1.205s"));
    let frame = text(&model, (80, 24));
    for words in ["produce E", "append 1", "stored at 1", "acked 1", "✖ crashes", "✖╌", "empty fetches"] {
        assert!(frame.contains(words), "`{words}` is missing:\n{frame}");
    }
    assert!(!frame.contains("metadata"), "{frame}");
    update(&mut model, ScreenMessage::Zoom);
    let all = text(&model, (200, 60));
    assert!(all.contains("fetch metadata") && all.contains("all messages"), "{all}");
}

fn window<'a>(events: &'a [Event], names: &'a Names, index: &'a MessageIndex, cursor: Step) -> DiagramWindow<'a> {
    let horizon = Step(u32::try_from(events.len()).expect("a short run"));
    DiagramWindow { events, names, index, cursor, horizon, with_routine: false, rows: 20, lanes: 6, lanes_with_room: 6 }
}

#[test]
fn nothing_after_the_horizon_can_be_seen() {
    let events = &traces::LOST_RECORD.events;
    let names = Names::of(events);
    let whole = MessageIndex::of(events, &names);
    // A client's position in the diagram depends on whether it is a producer, so start at the first send.
    let first = events.iter().position(|event| event.fact.name() == "SendInvoked").expect("records are sent");
    for end in first..events.len() {
        let cursor = events[end].step;
        let hidden = DiagramWindow { horizon: cursor, ..window(events, &names, &whole, cursor) }.diagram();
        let known = &events[..=end];
        let part = MessageIndex::of(known, &names);
        assert_eq!(hidden, window(known, &names, &part, cursor).diagram(), "at {cursor}");
        assert!(hidden.rows.iter().all(|row| row.last <= cursor && row.side != Ordering::Greater));
    }
}

/// Returns the diagram for a window of `rows` rows around the cursor, including routine messages.
fn diagram(events: &[Event], cursor: Step, rows: usize) -> Diagram {
    let names = Names::of(events);
    let index = MessageIndex::of(events, &names);
    DiagramWindow { with_routine: true, rows, ..window(events, &names, &index, cursor) }.diagram()
}

/// Returns the index of the row that contains a step.
fn row_of(diagram: &Diagram, step: Step) -> Option<usize> {
    let has_step = |row: &DiagramRow| !matches!(row.content, RowContent::Pause(_)) && row.first <= step && step <= row.last;
    diagram.rows.iter().position(has_step)
}

/// Returns the steps at which the first lost message is sent and dropped. `at_once` selects a message that is dropped immediately
/// rather than in flight.
fn lost(events: &[Event], at_once: bool) -> (Step, Step) {
    let lost = |event: &Event| match event.fact {
        Fact::Network(NetworkFact::MessageDropped { sent, .. }) if (sent.next() == event.step) == at_once => {
            Some((sent, event.step))
        }
        _ => None,
    };
    events.iter().find_map(lost).expect("the run has one")
}

#[test]
fn a_message_that_is_lost_at_once_has_one_row_and_one_that_is_lost_on_its_way_has_two() {
    let events = &traces::LOST_RECORD.events;
    let flight = |(sent, lost): (Step, Step), cursor: Step| {
        let shown = diagram(events, cursor, 20);
        let rows = (row_of(&shown, sent), row_of(&shown, lost));
        let flight = shown.flights.into_iter().find(|flight| flight.sent == rows.0 && flight.end == rows.1);
        assert!(rows.0.is_some() && flight.is_some_and(|flight| flight.is_lost), "{rows:?}");
        rows
    };
    let at_once = lost(events, true);
    let (sent, end) = flight(at_once, at_once.1);
    assert_eq!(sent, end);
    let later = lost(events, false);
    let (sent, end) = flight(later, later.1);
    assert!(sent < end);
    let (sent, end) = flight(at_once, at_once.0);
    assert!(sent < end, "a row is not partly in the future");
}

/// Returns four steps for the first duplicated message: the original send, the duplication and the two deliveries.
fn copied(events: &[Event]) -> [Step; 4] {
    let copy = traces::first(events, |event| matches!(event.fact, Fact::Network(NetworkFact::MessageDuplicated { .. })));
    let Fact::Network(NetworkFact::MessageDuplicated { sent, .. }) = copy.fact else { unreachable!() };
    let arrives = |event: &Event| matches!(event.fact, Fact::Network(NetworkFact::MessageDelivered { sent: of, .. }) if of == sent);
    [sent, copy.step, traces::first(events, arrives).step, traces::last(events, arrives).step]
}

#[test]
fn a_copy_is_a_message_of_its_own_and_a_late_one_is_marked() {
    let events = &traces::LATE_COPIES.events;
    let steps = copied(events);
    let diagram = diagram(events, steps[3], 40);
    let [sent, copy_sent, end, copy_end] = steps.map(|step| row_of(&diagram, step));
    let flights: Vec<_> = diagram.flights.iter().filter(|flight| flight.end == end || flight.end == copy_end).collect();
    let rows: Vec<_> = flights.iter().map(|flight| (flight.sent, flight.end)).collect();
    assert_eq!(rows, [(sent, end), (copy_sent, copy_end)]);
    assert_eq!(flights[0].slot + 1, flights[1].slot, "they wait side by side");
    assert!(sent < copy_sent && end < copy_end);
    assert!(flights.iter().all(|flight| flight.is_late));
    assert_eq!(flights[1].words[0], format!("duplicate {}", flights[0].words[0]));
}

#[test]
fn processes_without_room_share_a_lane() {
    let events = &traces::LOST_RECORD.events;
    let names = Names::of(events);
    let index = MessageIndex::of(events, &names);
    let cursor = traces::first(events, is_crash).step;
    let diagram = DiagramWindow { lanes: 3, lanes_with_room: 3, ..window(events, &names, &index, cursor) }.diagram();
    assert_eq!(diagram.lanes.len(), 3);
    assert!(matches!(&diagram.lanes[2], ProcessLane::Others(folded) if folded.len() >= 2), "{:?}", diagram.lanes);
    assert!(diagram.flights.iter().all(|flight| flight.from < 3 && flight.to < 3));
}

#[test]
fn a_message_in_flight_during_the_whole_window_is_drawn() {
    let events = &traces::LATE_COPIES.events;
    let [sent, copy_sent, end, _] = copied(events);
    let known = diagram(&events[..usize::try_from(end.0).expect("a short run")], copy_sent, 20);
    let flight = known.flights.iter().find(|flight| flight.sent.is_some() && flight.sent == row_of(&known, sent));
    assert_eq!(flight.map(|flight| flight.end), Some(None), "it has not arrived yet");
    let diagram = diagram(events, Step(u32::midpoint(copy_sent.0, end.0)), 5);
    let waiting: Vec<_> = diagram.flights.iter().filter(|flight| flight.sent.is_none() && flight.end.is_none()).collect();
    assert_eq!(waiting.len(), 1, "{:?}", diagram.flights);
    assert_eq!(waiting[0].words, ["fetch 0", "fetch"]);
}

#[test]
fn arrow_keys_move_from_row_to_row() {
    let mut model = crash();
    let start = model.cursor();
    update(&mut model, ScreenMessage::SelectNext);
    assert!(model.cursor() > start);
    update(&mut model, ScreenMessage::SelectPrevious);
    assert_eq!(model.cursor(), start);
    update(&mut model, ScreenMessage::End);
    update(&mut model, ScreenMessage::SelectNext);
    assert_eq!(model.notice.as_deref(), Some("there are no more messages"));
}

#[test]
fn a_pause_has_a_row_and_the_cursor_always_has_one() {
    let model = crash();
    let mut cursor = model.clone();
    for event in model.recording.events() {
        cursor.move_to(event.step);
        let diagram = super::window(&cursor, 12, (6, 5)).diagram();
        assert_eq!(diagram.rows.iter().filter(|row| row.side == Ordering::Equal).count(), 1, "at {}", event.step);
        assert!(diagram.rows.len() <= 12);
    }
    let diagram = super::window(&model, 12, (6, 5)).diagram();
    assert!(diagram.rows.iter().any(|row| matches!(row.content, RowContent::Pause(_))));
}
