//! Tests the Groups and Logs views on a run in which members join and leave a group.

use std::sync::Arc;

use ratatui_core::layout::Rect;
use tribunal_core::event::{ClientFact, Event, Fact, LogFact, WorldFact};
use tribunal_core::ids::Offset;
use tribunal_tests::traces;

use crate::export::Format;
use crate::panes::tests::row;
use crate::screen::tests::text;
use crate::screen::theme::{Appearance, Colors};
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, frame, snapshot, update};

/// Returns the model at the first event that matches `predicate`.
fn model_at(predicate: impl Fn(&Event) -> bool) -> Model {
    let trace = traces::GROUPS.clone();
    let step = traces::first(&trace.events, predicate).step;
    let mut model = Model::new(Arc::new(Recording::new(trace, &[], Vec::new())));
    model.shows = ViewKind::Groups;
    model.move_to(step);
    model
}

/// Returns the model at the step where c1 revokes orders-2, which c2 is waiting for.
fn reconciling() -> Model {
    model_at(|event| matches!(event.fact, Fact::Client(ClientFact::PartitionsRevoked { .. })))
}

/// Returns the model at the step where c2 is paused, after it has read past its committed offset in
/// orders-2.
fn paused() -> Model {
    model_at(|event| matches!(event.fact, Fact::World(WorldFact::ProcessPaused {})))
}

/// Returns the model at the step where c1 starts reading orders-2 from offset 12, which c2
/// committed. c2 is paused and still claims to own orders-2.
fn two_owners() -> Model {
    model_at(|event| {
        matches!(event.fact, Fact::Client(ClientFact::PositionSet { offset: Offset(12), .. }))
    })
}

/// Returns the model at the end of the run, where c1 has crashed but is still a group member.
fn end() -> Model {
    model_at(|event| matches!(event.fact, Fact::World(WorldFact::RunEnded { .. })))
}

/// Returns a partition's row in the ownership chart.
fn ownership_row<'a>(rendered: &'a str, partition: &str) -> &'a str {
    let is_row = |line: &&str| line.trim_start_matches(['▶', ' ']).starts_with(partition);
    rendered.lines().find(is_row).unwrap_or_else(|| panic!("no row for {partition}:\n{rendered}"))
}

#[test]
fn shows_new_member_waiting_for_partition_to_be_revoked() {
    let model = reconciling();
    let rendered = text(&model, (80, 24));
    insta::assert_snapshot!("reconciling-80x24", rendered);
    insta::assert_snapshot!("reconciling-140x40", text(&model, (140, 40)));
    insta::assert_snapshot!("reconciling-60x16", text(&model, (60, 16)));
    assert!(row(&rendered, "c1-1.1").contains("1≠2"), "{rendered}");
    assert!(
        row(&rendered, "c1-1.1").contains("behind") && row(&rendered, "c2-1.1").contains("waiting"),
        "{rendered}"
    );
}

#[test]
fn shows_two_owners_if_partition_of_paused_consumer_is_reassigned() {
    let rendered = text(&two_owners(), (100, 30));
    insta::assert_snapshot!("two-owners-100x30", rendered);
    assert!(row(&rendered, "c2-1.1").contains("paused"), "{rendered}");
    assert!(ownership_row(&rendered, "orders-2").contains('#'), "{rendered}");
    assert!(!ownership_row(&rendered, "orders-0").contains('#'), "{rendered}");
    let end = text(&end(), (100, 30));
    assert!(row(&end, "c1-1.1").contains("✖ down, not removed"), "{end}");
    assert!(ownership_row(&end, "orders-0").contains("··"), "{end}");
}

#[test]
fn shows_offsets_and_lag_at_cursor() {
    let rendered = text(&paused(), (140, 40));
    let numbers: Vec<&str> =
        ownership_row(&rendered, "orders-2").split_whitespace().rev().take(5).collect();
    assert_eq!(numbers, ["8", "20", "16", "13", "12"], "{rendered}");
    let before = text(&reconciling(), (140, 40));
    let numbers: Vec<&str> =
        ownership_row(&before, "orders-2").split_whitespace().rev().take(5).collect();
    assert_eq!(numbers, ["12", "16", "-", "-", "4"], "no consumer owns the partition:\n{before}");
}

#[test]
fn keyboard_selects_partition_and_opens_its_log_view() {
    let mut model = paused();
    update(&mut model, ScreenMessage::SelectNext);
    update(&mut model, ScreenMessage::SelectNext);
    update(&mut model, ScreenMessage::SelectNext);
    assert!(row(&text(&model, (80, 24)), "▶").contains("orders-2"));
    update(&mut model, ScreenMessage::Zoom);
    assert!(text(&model, (80, 24)).contains("Ownership over 975ms"), "{}", text(&model, (80, 24)));
    update(&mut model, ScreenMessage::NextPane);
    update(&mut model, ScreenMessage::PreviousPane);
    update(&mut model, ScreenMessage::SelectNext);
    update(&mut model, ScreenMessage::Open);
    assert_eq!(model.shows, ViewKind::Logs);
    assert!(text(&model, (80, 24)).contains("orders-1 (2 of 4)"), "{}", text(&model, (80, 24)));
    update(&mut model, ScreenMessage::NextView);
    update(&mut model, ScreenMessage::NextView);
    assert_eq!(model.shows, ViewKind::Groups);
}

#[test]
fn log_view_shows_committed_offsets_and_deleted_records() {
    let mut model =
        model_at(|event| matches!(event.fact, Fact::Log(LogFact::SegmentCleaned { .. })));
    model.shows = ViewKind::Logs;
    let rendered = text(&model, (100, 30));
    insta::assert_snapshot!("logs-compacted-100x30", rendered);
    assert!(rendered.contains("└ compacted") && rendered.contains("[ b †"), "{rendered}");
    assert!(row(&rendered, "c1 of g1").contains('▲'), "{rendered}");
    update(&mut model, ScreenMessage::End);
    assert!(
        text(&model, (100, 30)).contains("g1 idle"),
        "the committed offset stays without a consumer:\n{}",
        text(&model, (100, 30))
    );
    let mut model = paused();
    (model.shows, model.chosen) = (ViewKind::Logs, Some(1));
    let rendered = text(&model, (100, 30));
    insta::assert_snapshot!("logs-expired-100x30", rendered);
    assert!(row(&rendered, "★ b1").contains('╌'), "{rendered}");
    model.chosen = Some(2);
    let rendered = text(&model, (100, 30));
    assert!(
        row(&rendered, "c2 of g1").contains("▲━"),
        "c2's position is ahead of its committed offset:\n{rendered}"
    );
}

#[test]
fn summarizes_group_state() {
    let sentence =
        |model: &Model| text(model, (80, 24)).lines().nth(5).unwrap_or_default().trim().to_owned();
    assert_eq!(
        sentence(&reconciling()),
        "Members are revoking old partitions before they take over new ones."
    );
    assert_eq!(
        sentence(&two_owners()),
        "c2 and c1 both claim orders-2, so records may be processed twice."
    );
}

#[test]
fn states_are_distinct_in_ascii() {
    let rendered = snapshot(
        &two_owners(),
        (80, 24).into(),
        Format::Text,
        Appearance { colours: Colors::Mono, ascii: true },
    );
    assert!(rendered.is_ascii(), "{rendered}");
    insta::assert_snapshot!("two-owners-80x24-ascii", rendered);
}

#[test]
fn renders_at_any_size_and_without_groups() {
    let models = [model_at(|_| true), reconciling(), two_owners(), end()];
    for (width, height) in tribunal_tests::sample(crate::screen::tests::sizes(), 11) {
        for model in models.iter().skip(usize::from(width + height) % 4).take(1) {
            let frame = frame(model, Rect::new(0, 0, width, height));
            assert_eq!((frame.area.width, frame.area.height), (width, height));
        }
    }
    let mut model =
        Model::new(Arc::new(Recording::new(traces::LOST_RECORD.clone(), &[], Vec::new())));
    model.shows = ViewKind::Groups;
    update(&mut model, ScreenMessage::NextPane);
    update(&mut model, ScreenMessage::SelectNext);
    assert!(text(&model, (80, 24)).contains("This run has no consumer groups."));
}

#[test]
fn lists_share_group_below_consumer_group() {
    let scenario =
        tribunal_console::source::find("22-share-groups").expect("the lesson is built in");
    let seed = scenario.seed;
    let mut model = Model::new(Arc::new(crate::launch::recording(
        tribunal_console::source::record_scenario(scenario, seed),
    )));
    model.shows = ViewKind::Groups;
    let render = |model: &Model| Format::Text.print(&frame(model, Rect::new(0, 0, 80, 24)));
    assert!(render(&model).contains("share group · does not exist yet"));
    model.move_to(model.recording.last());
    let screen = render(&model);
    for expected in ["Ownership", "─ workers ", "assigned orders-0", "1 archived"] {
        assert!(screen.contains(expected), "{expected}:\n{screen}");
    }
}
