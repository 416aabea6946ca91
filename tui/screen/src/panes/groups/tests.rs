//! Tests the Groups and Logs views on a run in which members join and leave a group.

use std::sync::Arc;

use ratatui_core::layout::Rect;
use tribunal::event::{ClientFact, Event, Fact, LogFact, WorldFact};
use tribunal::ids::Offset;
use tribunal_tests::traces;

use crate::export::Format;
use crate::panes::tests::row;
use crate::screen::tests::text;
use crate::screen::theme::{Colours, Look};
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, frame, snapshot, update};

/// Returns the model at the first event that matches `wanted`.
fn at(wanted: impl Fn(&Event) -> bool) -> Model {
    let trace = traces::GROUPS.clone();
    let step = traces::first(&trace.events, wanted).step;
    let mut model = Model::new(Arc::new(Recording::new(trace, &[], Vec::new())));
    model.shows = ViewKind::Groups;
    model.move_to(step);
    model
}

/// Returns the model at the step where c1 revokes orders-2, which c2 is waiting for.
fn reconciling() -> Model {
    at(|event| matches!(event.fact, Fact::Client(ClientFact::PartitionsRevoked { .. })))
}

/// Returns the model at the step where c2 is paused, after it has read past its committed offset in orders-2.
fn paused() -> Model {
    at(|event| matches!(event.fact, Fact::World(WorldFact::ProcessPaused {})))
}

/// Returns the model at the step where c1 starts reading orders-2 from offset 12, which c2 committed. c2 is paused and still claims
/// to own orders-2.
fn two_owners() -> Model {
    at(|event| matches!(event.fact, Fact::Client(ClientFact::PositionSet { offset: Offset(12), .. })))
}

/// Returns the model at the end of the run, where c1 has crashed but is still a group member.
fn end() -> Model {
    at(|event| matches!(event.fact, Fact::World(WorldFact::RunEnded { .. })))
}

/// Returns a partition's row in the ownership chart.
fn owned<'a>(shown: &'a str, partition: &str) -> &'a str {
    let is_row = |line: &&str| line.trim_start_matches(['▶', ' ']).starts_with(partition);
    shown.lines().find(is_row).unwrap_or_else(|| panic!("no row of {partition}:\n{shown}"))
}

#[test]
fn a_member_gives_back_before_another_may_take() {
    let model = reconciling();
    let shown = text(&model, (80, 24));
    insta::assert_snapshot!("reconciling-80x24", shown);
    insta::assert_snapshot!("reconciling-140x40", text(&model, (140, 40)));
    insta::assert_snapshot!("reconciling-60x16", text(&model, (60, 16)));
    assert!(row(&shown, "c1-1.1").contains("1≠2"), "{shown}");
    assert!(row(&shown, "c1-1.1").contains("behind") && row(&shown, "c2-1.1").contains("waiting"), "{shown}");
}

#[test]
fn a_paused_consumer_still_owns_what_another_was_assigned() {
    let shown = text(&two_owners(), (100, 30));
    insta::assert_snapshot!("two-owners-100x30", shown);
    assert!(row(&shown, "c2-1.1").contains("paused"), "{shown}");
    assert!(owned(&shown, "orders-2").contains('#'), "{shown}");
    assert!(!owned(&shown, "orders-0").contains('#'), "{shown}");
    let end = text(&end(), (100, 30));
    assert!(row(&end, "c1-1.1").contains("✖ down, not removed"), "{end}");
    assert!(owned(&end, "orders-0").contains("··"), "{end}");
}

#[test]
fn committed_position_and_lag_are_those_of_the_moment() {
    let shown = text(&paused(), (140, 40));
    let numbers: Vec<&str> = owned(&shown, "orders-2").split_whitespace().rev().take(5).collect();
    assert_eq!(numbers, ["8", "20", "16", "13", "12"], "{shown}");
    let before = text(&reconciling(), (140, 40));
    let numbers: Vec<&str> = owned(&before, "orders-2").split_whitespace().rev().take(5).collect();
    assert_eq!(numbers, ["12", "16", "-", "-", "4"], "nobody owns it:\n{before}");
}

#[test]
fn the_keys_walk_through_partitions_and_open_their_logs() {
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
fn the_lanes_show_commits_and_what_was_deleted() {
    let mut model = at(|event| matches!(event.fact, Fact::Log(LogFact::SegmentCleaned { .. })));
    model.shows = ViewKind::Logs;
    let shown = text(&model, (100, 30));
    insta::assert_snapshot!("logs-compacted-100x30", shown);
    assert!(shown.contains("└ compacted") && shown.contains("[ b †"), "{shown}");
    assert!(row(&shown, "c1 of g1").contains('▲'), "{shown}");
    update(&mut model, ScreenMessage::End);
    assert!(
        text(&model, (100, 30)).contains("g1 idle"),
        "the committed offset stays without a consumer:\n{}",
        text(&model, (100, 30))
    );
    let mut model = paused();
    (model.shows, model.chosen) = (ViewKind::Logs, Some(1));
    let shown = text(&model, (100, 30));
    insta::assert_snapshot!("logs-expired-100x30", shown);
    assert!(row(&shown, "★ b1").contains('╌'), "{shown}");
    model.chosen = Some(2);
    let shown = text(&model, (100, 30));
    assert!(row(&shown, "c2 of g1").contains("▲━"), "it has read more than it has committed:\n{shown}");
}

#[test]
fn the_state_of_the_group_is_a_sentence() {
    let sentence = |model: &Model| text(model, (80, 24)).lines().nth(2).unwrap_or_default().trim().to_owned();
    assert_eq!(sentence(&reconciling()), "Members are revoking old partitions before they take over new ones.");
    assert_eq!(sentence(&two_owners()), "c2 and c1 both claim orders-2, so records may be processed twice.");
}

#[test]
fn in_ascii_every_difference_is_left() {
    let shown = snapshot(&two_owners(), (80, 24).into(), Format::Text, Look { colours: Colours::Mono, ascii: true });
    assert!(shown.is_ascii(), "{shown}");
    insta::assert_snapshot!("two-owners-80x24-ascii", shown);
}

#[test]
fn no_size_panics_and_a_run_without_groups_has_a_note() {
    let models = [at(|_| true), reconciling(), two_owners(), end()];
    for (width, height) in crate::screen::tests::sizes() {
        for model in models.iter().skip(usize::from(width + height) % 4).take(1) {
            let frame = frame(model, Rect::new(0, 0, width, height));
            assert_eq!((frame.area.width, frame.area.height), (width, height));
        }
    }
    let mut model = Model::new(Arc::new(Recording::new(traces::LOST_RECORD.clone(), &[], Vec::new())));
    model.shows = ViewKind::Groups;
    update(&mut model, ScreenMessage::NextPane);
    update(&mut model, ScreenMessage::SelectNext);
    assert!(text(&model, (80, 24)).contains("This run has no consumer groups."));
}
