//! Tests the Messages view on recorded runs.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::cmp::Ordering;
use std::sync::Arc;

use tribunal_core::event::{Event, Fact, NetworkFact, WorldFact};
use tribunal_core::ids::Step;
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::{Names, Trace};
use tribunal_core::trial::Trial;
use tribunal_tests::traces;

use super::diagram::{Diagram, DiagramRow, DiagramWindow, ProcessLifeline, RowContent};
use super::index::MessageIndex;
use crate::export::Format;
use crate::screen::tests::text;
use crate::screen::theme::{Appearance, Colors};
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
fn renders_messages_around_crash_at_three_sizes() {
    insta::assert_snapshot!("crash-80x24", text(&crash(), (80, 24)));
    insta::assert_snapshot!("crash-140x40", text(&crash(), (140, 40)));
    insta::assert_snapshot!("crash-200x60", text(&crash(), (200, 60)));
}

#[test]
fn symbols_are_distinct_in_monochrome_ascii() {
    let appearance = Appearance { colours: Colors::Mono, ascii: true };
    let frame = snapshot(&crash(), (80, 24).into(), Format::Text, appearance);
    assert!(frame.is_ascii(), "{frame}");
    insta::assert_snapshot!("crash-80x24-ascii", frame);
    let symbols = "│┃┊●◆★✖◀▶≠‖↺◷⇤─";
    let mut buffer = ratatui_core::buffer::Buffer::with_lines([symbols]);
    appearance.apply(&mut buffer);
    let mut plain: Vec<&str> =
        buffer.content.iter().map(ratatui_core::buffer::Cell::symbol).collect();
    plain.sort_unstable();
    plain.dedup();
    assert_eq!(plain.len(), symbols.chars().count(), "{plain:?}");
}

#[test]
fn hides_routine_messages_by_default() {
    let toml = include_str!("../../../../../tests/data/scenarios/06-lost-ack.toml");
    let scenario = Scenario::read(toml, "06-lost-ack").expect("the scenario is valid");
    let trace = Trial::new(&scenario).run(scenario.seed).trace.expect("the run kept its trace");
    let mut model = model(trace);
    assert!(model.move_to_text("1.205s"));
    let frame = text(&model, (80, 24));
    for label in ["produce Bob", "append 1", "stored at 1", "acked 1", "✖ crashes", "empty fetches"]
    {
        assert!(frame.contains(label), "`{label}` is missing:\n{frame}");
    }
    assert!(!frame.contains("metadata"), "{frame}");
    update(&mut model, ScreenMessage::Zoom);
    let all = text(&model, (200, 60));
    assert!(all.contains("fetch metadata") && all.contains("all messages"), "{all}");
}

fn window<'a>(
    events: &'a [Event],
    names: &'a Names,
    index: &'a MessageIndex,
    cursor: Step,
) -> DiagramWindow<'a> {
    let horizon = Step(u32::try_from(events.len()).expect("the event count fits in a u32"));
    DiagramWindow {
        events,
        names,
        index,
        cursor,
        horizon,
        with_routine: false,
        rows: 20,
        lanes: 6,
        lanes_with_room: 6,
    }
}

#[test]
fn sequence_diagram_hides_events_after_last_visible_step() {
    let events = &traces::LOST_RECORD.events;
    let names = Names::from_events(events);
    let full_index = MessageIndex::from_events(events, &names);
    // A client's position in the diagram depends on whether it is a producer, so start at the first
    // send.
    let first = events
        .iter()
        .position(|event| event.fact.name() == "SendInvoked")
        .expect("records are sent");
    for end in tribunal_tests::sample(first..events.len(), 11) {
        let cursor = events[end].step;
        let hidden =
            DiagramWindow { horizon: cursor, ..window(events, &names, &full_index, cursor) }
                .diagram();
        let prefix = &events[..=end];
        let prefix_index = MessageIndex::from_events(prefix, &names);
        assert_eq!(hidden, window(prefix, &names, &prefix_index, cursor).diagram(), "at {cursor}");
        assert!(hidden.rows.iter().all(|row| row.last <= cursor && row.side != Ordering::Greater));
    }
}

/// Returns the diagram for a window of `rows` rows around the cursor, including routine messages.
fn diagram(events: &[Event], cursor: Step, rows: usize) -> Diagram {
    let names = Names::from_events(events);
    let index = MessageIndex::from_events(events, &names);
    DiagramWindow { with_routine: true, rows, ..window(events, &names, &index, cursor) }.diagram()
}

/// Returns the index of the row that contains a step.
fn row_of(diagram: &Diagram, step: Step) -> Option<usize> {
    let has_step = |row: &DiagramRow| {
        !matches!(row.content, RowContent::Pause(_)) && row.first <= step && step <= row.last
    };
    diagram.rows.iter().position(has_step)
}

/// Returns the steps at which the first lost message is sent and dropped. `on_send` selects a
/// message that is dropped immediately rather than in flight.
fn lost(events: &[Event], on_send: bool) -> (Step, Step) {
    let lost = |event: &Event| match event.fact {
        Fact::Network(NetworkFact::MessageDropped { sent, .. })
            if (sent.next() == event.step) == on_send =>
        {
            Some((sent, event.step))
        }
        _ => None,
    };
    events.iter().find_map(lost).expect("the run drops a matching message")
}

#[test]
fn arrow_of_dropped_message_ends_in_row_where_it_was_dropped() {
    let events = &traces::LOST_RECORD.events;
    let arrow = |(sent, lost): (Step, Step), cursor: Step| {
        let visible = diagram(events, cursor, 20);
        let rows = (row_of(&visible, sent), row_of(&visible, lost));
        let arrow =
            visible.flights.into_iter().find(|arrow| arrow.sent == rows.0 && arrow.end == rows.1);
        assert!(rows.0.is_some() && arrow.is_some_and(|arrow| arrow.is_lost), "{rows:?}");
        rows
    };
    let on_send = lost(events, true);
    let (sent, end) = arrow(on_send, on_send.1);
    assert_eq!(sent, end);
    let later = lost(events, false);
    let (sent, end) = arrow(later, later.1);
    assert!(sent < end);
    let (sent, end) = arrow(on_send, on_send.0);
    assert!(sent < end, "the send row does not show the future drop");
}

/// Returns four steps for the first duplicated message: the original send, the duplication and the
/// two deliveries.
fn duplication_steps(events: &[Event]) -> [Step; 4] {
    let duplicate = traces::first(events, |event| {
        matches!(event.fact, Fact::Network(NetworkFact::MessageDuplicated { .. }))
    });
    let Fact::Network(NetworkFact::MessageDuplicated { sent, .. }) = duplicate.fact else {
        unreachable!()
    };
    let arrives = |event: &Event| {
        matches!(
            event.fact,
            Fact::Network(NetworkFact::MessageDelivered { sent: of, .. }) if of == sent
        )
    };
    [sent, duplicate.step, traces::first(events, arrives).step, traces::last(events, arrives).step]
}

#[test]
fn draws_duplicates_separately_and_marks_delays() {
    let events = &traces::LATE_DUPLICATE.events;
    let steps = duplication_steps(events);
    let diagram = diagram(events, steps[3], 40);
    let [sent, duplicate_sent, end, duplicate_end] = steps.map(|step| row_of(&diagram, step));
    let arrows: Vec<_> = diagram
        .flights
        .iter()
        .filter(|arrow| arrow.end == end || arrow.end == duplicate_end)
        .collect();
    let rows: Vec<_> = arrows.iter().map(|arrow| (arrow.sent, arrow.end)).collect();
    assert_eq!(rows, [(sent, end), (duplicate_sent, duplicate_end)]);
    assert_eq!(arrows[0].slot + 1, arrows[1].slot, "the two arrows use adjacent slots");
    assert!(sent < duplicate_sent && end < duplicate_end);
    assert!(arrows.iter().all(|arrow| arrow.is_late));
    assert_eq!(arrows[1].words[0], format!("duplicate {}", arrows[0].words[0]));
}

#[test]
fn processes_that_do_not_fit_share_one_lifeline() {
    let events = &traces::LOST_RECORD.events;
    let names = Names::from_events(events);
    let index = MessageIndex::from_events(events, &names);
    let cursor = traces::first(events, is_crash).step;
    let diagram =
        DiagramWindow { lanes: 3, lanes_with_room: 3, ..window(events, &names, &index, cursor) }
            .diagram();
    assert_eq!(diagram.lanes.len(), 3);
    assert!(
        matches!(&diagram.lanes[2], ProcessLifeline::Others(folded) if folded.len() >= 2),
        "{:?}",
        diagram.lanes
    );
    assert!(diagram.flights.iter().all(|arrow| arrow.from < 3 && arrow.to < 3));
}

#[test]
fn draws_message_sent_before_and_delivered_after_visible_rows() {
    let events = &traces::LATE_DUPLICATE.events;
    let [sent, duplicate_sent, end, _] = duplication_steps(events);
    let prefix = diagram(
        &events[..usize::try_from(end.0).expect("the event count fits in a u32")],
        duplicate_sent,
        20,
    );
    let arrow = prefix
        .flights
        .iter()
        .find(|arrow| arrow.sent.is_some() && arrow.sent == row_of(&prefix, sent));
    assert_eq!(arrow.map(|arrow| arrow.end), Some(None), "the message is still in flight");
    let diagram = diagram(events, Step(u32::midpoint(duplicate_sent.0, end.0)), 5);
    let waiting: Vec<_> = diagram
        .flights
        .iter()
        .filter(|arrow| arrow.sent.is_none() && arrow.end.is_none())
        .collect();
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
fn diagram_has_rows_for_idle_periods_and_one_row_for_cursor() {
    let model = crash();
    let mut cursor = model.clone();
    for event in model.recording.events() {
        cursor.move_to(event.step);
        let diagram = super::window(&cursor, 12, (6, 5)).diagram();
        assert_eq!(
            diagram.rows.iter().filter(|row| row.side == Ordering::Equal).count(),
            1,
            "at {}",
            event.step
        );
        assert!(diagram.rows.len() <= 12);
    }
    let diagram = super::window(&model, 12, (6, 5)).diagram();
    assert!(diagram.rows.iter().any(|row| matches!(row.content, RowContent::Pause(_))));
}
