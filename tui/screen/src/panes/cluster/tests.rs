//! Tests the Cluster view on a run in which both the quorum leader and the partition leaders change.

use std::sync::Arc;

use ratatui_core::layout::Rect;
use tribunal::event::{ControllerFact, Event, Fact, LogFact, RaftFact, ReplicaFact};
use tribunal::ids::{BrokerId, TopicPartition};
use tribunal_tests::traces;

use crate::export::Format;
use crate::screen::tests::text;
use crate::screen::theme::{Colours, Look};
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, frame, snapshot, update};

/// Returns the model at the first event that matches `wanted`.
fn at(wanted: impl Fn(&Event) -> bool) -> Model {
    let trace = traces::TWO_SIDES.clone();
    let step = traces::first(&trace.events, wanted).step;
    let mut model = Model::new(Arc::new(Recording::new(trace, &[], Vec::new())));
    (model.shows, model.with_internals) = (ViewKind::Cluster, true);
    model.move_to(step);
    model
}

fn elected() -> Model {
    at(|event| matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { .. })))
}

fn offline() -> Model {
    let is_without_b3 = |event: &Event| {
        matches!(&event.fact, Fact::Replica(ReplicaFact::IsrAdopted { partition, isr, .. })
            if *partition == traces::PAYMENTS_0 && !isr.contains(BrokerId(3)))
    };
    at(is_without_b3)
}

fn moving() -> Model {
    at(|event| matches!(&event.fact, Fact::Replica(ReplicaFact::IsrProposed { isr, .. }) if isr.contains(BrokerId(4))))
}

#[test]
fn the_overview_draws_who_leads_and_says_who_cannot_reach_whom() {
    let mut model = elected();
    update(&mut model, ScreenMessage::Zoom);
    model.notice = None;
    for (width, height) in [(80, 24), (120, 40), (60, 16)] {
        insta::assert_snapshot!(format!("overview-{width}x{height}"), text(&model, (width, height)));
    }
    let shown = text(&model, (120, 40));
    assert!(shown.contains("cannot reach") && shown.contains("is the active controller"), "{shown}");
    // Check only the overview, because the event list below it does mention epochs.
    let (overview, _) = shown.split_once("─ Events").expect("the event list is shown");
    assert!(["epoch 1", " e1", "image "].iter().all(|detail| !overview.contains(detail)), "{shown}");
    update(&mut model, ScreenMessage::SelectNext);
    assert!(text(&model, (120, 40)).contains("▶"), "{}", text(&model, (120, 40)));
    let mut later = offline();
    update(&mut later, ScreenMessage::Zoom);
    assert!(text(&later, (120, 40)).contains("▵ lagging  payments-1"), "{}", text(&later, (120, 40)));
}

#[test]
fn truth_and_belief_at_the_election_of_another_leader() {
    insta::assert_snapshot!("elected-80x24", text(&elected(), (80, 24)));
    insta::assert_snapshot!("elected-140x40", text(&elected(), (140, 40)));
    insta::assert_snapshot!("elected-60x16", text(&elected(), (60, 16)));
}

#[test]
fn an_offline_replica_and_a_moving_partition() {
    insta::assert_snapshot!("offline-140x40", text(&offline(), (140, 40)));
    insta::assert_snapshot!("moving-80x24", text(&moving(), (80, 24)));
}

#[test]
fn without_colour_and_in_ascii_every_difference_is_left() {
    let look = Look { colours: Colours::Mono, ascii: true };
    let frame = snapshot(&elected(), (80, 24).into(), Format::Text, look);
    assert!(frame.is_ascii(), "{frame}");
    insta::assert_snapshot!("elected-80x24-ascii", frame);
    let styles = snapshot(&elected(), (80, 24).into(), Format::Ansi, look);
    assert!(!styles.contains(";38;") && !styles.contains(";48;"), "no colour is left");
    assert!(styles.contains(";4m") || styles.contains("4;"), "what has changed is underlined");
}

#[test]
fn a_broker_that_was_not_told_is_seen_to_believe_that_it_leads() {
    let mut model = elected();
    let shown = text(&model, (80, 24));
    assert!(shown.contains("b1≠★e0"), "{shown}");
    assert!(shown.contains("leads 0≠1"), "{shown}");
    assert!(shown.contains("leads e1 ≠"), "k1 still believes that it leads the quorum:\n{shown}");
    let large = text(&model, (140, 40));
    assert!(large.contains("b1 still acts as the leader in e0 with ISR {1,2,3}"), "{large}");
    update(&mut model, ScreenMessage::End);
    let end = text(&model, (140, 40));
    let above_timeline = end.split("─ Timeline").next().unwrap_or_default();
    assert!(!above_timeline.contains('≠'), "{end}");
    assert!(end.contains("deleted") && end.contains("shut down"), "{end}");
}

#[test]
fn a_quorum_without_a_leader_says_so() {
    let resigned = at(|event| matches!(event.fact, Fact::Raft(RaftFact::QuorumRoleChanged { .. })));
    assert!(text(&resigned, (80, 24)).contains("no leader"));
}

#[test]
fn a_controller_that_was_cut_off_is_seen_to_lag() {
    let back = at(|event| matches!(event.fact, Fact::Log(LogFact::LogTruncated { partition: TopicPartition::METADATA, .. })));
    let shown = text(&back, (80, 24));
    let row = |of: &str| shown.lines().find(|line| line.starts_with(of)).expect("it has a row").to_owned();
    assert!(row("   k1 ").contains(" −") && !row(" ★ k2 ").contains(" −"), "{shown}");
}

#[test]
fn both_lists_can_be_walked_and_what_is_selected_opened() {
    let mut model = elected();
    update(&mut model, ScreenMessage::SelectNext);
    assert!(text(&model, (140, 40)).contains("▶ payments-0"));
    update(&mut model, ScreenMessage::NextPane);
    for _ in 0..20 {
        update(&mut model, ScreenMessage::SelectNext);
    }
    update(&mut model, ScreenMessage::SelectPrevious);
    let shown = text(&model, (140, 40));
    assert!(shown.contains("▶  c1"), "{shown}");
    update(&mut model, ScreenMessage::Open);
    assert_eq!(model.shows, ViewKind::Logs);
    assert!(text(&model, (80, 24)).contains("payments-0"));
}

#[test]
fn no_size_panics() {
    let mut overview = offline();
    overview.with_internals = false;
    let models = [elected(), overview, moving()];
    for (width, height) in crate::screen::tests::sizes() {
        for model in models.iter().skip(usize::from(width + height) % 3).take(1) {
            let frame = frame(model, Rect::new(0, 0, width, height));
            assert_eq!((frame.area.width, frame.area.height), (width, height));
        }
    }
}

#[test]
fn the_lanes_show_what_was_cut_at_its_step_and_not_after_it() {
    let mut model = at(|event| matches!(event.fact, Fact::Log(LogFact::LogTruncated { partition: traces::ORDERS, .. })));
    model.shows = ViewKind::Logs;
    let shown = text(&model, (80, 24));
    insta::assert_snapshot!("logs-truncated-80x24", shown);
    assert!(shown.contains("·E=4·") && shown.contains("└ truncated"), "{shown}");
    update(&mut model, ScreenMessage::BeatForward);
    let after = text(&model, (80, 24));
    assert!(!after.contains("·E=4·"), "{after}");
}

#[test]
fn the_lanes_mark_offline_joining_leaving_and_deleted_replicas() {
    let mut model = offline();
    model.shows = ViewKind::Logs;
    update(&mut model, ScreenMessage::NextPane);
    let shown = text(&model, (80, 24));
    insta::assert_snapshot!("logs-offline-80x24", shown);
    assert!(shown.contains("✗ b3 offline") && shown.contains("in ELR"), "{shown}");
    let mut model = moving();
    model.shows = ViewKind::Logs;
    let shown = text(&model, (100, 30));
    assert!(shown.contains("b4 joining") && shown.contains("b1 leaving"), "{shown}");
    let mut model = at(|event| matches!(event.fact, Fact::Log(LogFact::LogDeleted { .. })));
    model.shows = ViewKind::Logs;
    let shown = text(&model, (100, 30));
    assert!(shown.contains("b1 deleted") && shown.contains("·F="), "{shown}");
}

#[test]
fn a_deleted_log_is_gone_from_the_row_of_its_partition() {
    let model = at(|event| matches!(event.fact, Fact::Log(LogFact::LogDeleted { .. })));
    let shown = text(&model, (80, 24));
    let row = shown.lines().find(|line| line.contains("▶ orders-0")).expect("orders-0 has a row");
    assert!(row.contains("b4≠○") && !row.contains("b1"), "{row}");
}
