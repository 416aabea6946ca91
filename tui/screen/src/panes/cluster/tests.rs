//! Tests the Cluster view on a run in which both the quorum leader and the partition leaders change.

use std::sync::Arc;

use ratatui_core::layout::Rect;
use tribunal::event::{ControllerFact, Event, Fact, LogFact, RaftFact, ReplicaFact};
use tribunal::ids::{BrokerId, TopicPartition};
use tribunal_tests::traces;

use crate::export::Format;
use crate::screen::tests::text;
use crate::screen::theme::{Appearance, Colors};
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, frame, snapshot, update};

/// Returns the model at the first event that matches `predicate`.
fn model_at(predicate: impl Fn(&Event) -> bool) -> Model {
    let trace = traces::NETWORK_SPLIT.clone();
    let step = traces::first(&trace.events, predicate).step;
    let mut model = Model::new(Arc::new(Recording::new(trace, &[], Vec::new())));
    (model.shows, model.with_internals) = (ViewKind::Cluster, true);
    model.move_to(step);
    model
}

fn after_election() -> Model {
    model_at(|event| matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { .. })))
}

fn offline() -> Model {
    let is_without_b3 = |event: &Event| {
        matches!(&event.fact, Fact::Replica(ReplicaFact::IsrAdopted { partition, isr, .. })
            if *partition == traces::PAYMENTS_0 && !isr.contains(BrokerId(3)))
    };
    model_at(is_without_b3)
}

fn reassigning() -> Model {
    model_at(|event| matches!(&event.fact, Fact::Replica(ReplicaFact::IsrProposed { isr, .. }) if isr.contains(BrokerId(4))))
}

#[test]
fn overview_shows_leaders_and_network_partitions() {
    let mut model = after_election();
    update(&mut model, ScreenMessage::Zoom);
    model.notice = None;
    for (width, height) in [(80, 24), (120, 40), (60, 16)] {
        insta::assert_snapshot!(format!("overview-{width}x{height}"), text(&model, (width, height)));
    }
    let rendered = text(&model, (120, 40));
    assert!(rendered.contains("cannot reach") && rendered.contains("is the active controller"), "{rendered}");
    // Check only the overview, because the event list below it does mention epochs.
    let (overview, _) = rendered.split_once("─ Events").expect("the event list is shown");
    assert!(["epoch 1", " e1", "image "].iter().all(|detail| !overview.contains(detail)), "{rendered}");
    update(&mut model, ScreenMessage::SelectNext);
    assert!(text(&model, (120, 40)).contains("▶"), "{}", text(&model, (120, 40)));
    let mut later = offline();
    update(&mut later, ScreenMessage::Zoom);
    assert!(text(&later, (120, 40)).contains("▵ lagging  payments-1"), "{}", text(&later, (120, 40)));
}

#[test]
fn cluster_view_after_leader_election_matches_snapshots() {
    insta::assert_snapshot!("elected-80x24", text(&after_election(), (80, 24)));
    insta::assert_snapshot!("elected-140x40", text(&after_election(), (140, 40)));
    insta::assert_snapshot!("elected-60x16", text(&after_election(), (60, 16)));
}

#[test]
fn shows_offline_replica_and_reassignment() {
    insta::assert_snapshot!("offline-140x40", text(&offline(), (140, 40)));
    insta::assert_snapshot!("moving-80x24", text(&reassigning(), (80, 24)));
}

#[test]
fn states_are_distinct_in_monochrome_ascii() {
    let appearance = Appearance { colours: Colors::Mono, ascii: true };
    let frame = snapshot(&after_election(), (80, 24).into(), Format::Text, appearance);
    assert!(frame.is_ascii(), "{frame}");
    insta::assert_snapshot!("elected-80x24-ascii", frame);
    let styles = snapshot(&after_election(), (80, 24).into(), Format::Ansi, appearance);
    assert!(!styles.contains(";38;") && !styles.contains(";48;"), "no colour is left");
    assert!(styles.contains(";4m") || styles.contains("4;"), "what has changed is underlined");
}

#[test]
fn shows_stale_leader() {
    let mut model = after_election();
    let rendered = text(&model, (80, 24));
    assert!(rendered.contains("b1≠★e0"), "{rendered}");
    assert!(rendered.contains("leads 0≠1"), "{rendered}");
    assert!(rendered.contains("leads e1 ≠"), "k1 still believes that it leads the quorum:\n{rendered}");
    let large = text(&model, (140, 40));
    assert!(large.contains("b1 still acts as the leader in e0 with ISR {1,2,3}"), "{large}");
    update(&mut model, ScreenMessage::End);
    let end = text(&model, (140, 40));
    let above_timeline = end.split("─ Timeline").next().unwrap_or_default();
    assert!(!above_timeline.contains('≠'), "{end}");
    assert!(end.contains("deleted") && end.contains("shut down"), "{end}");
}

#[test]
fn reports_quorum_without_leader() {
    let resigned = model_at(|event| matches!(event.fact, Fact::Raft(RaftFact::QuorumRoleChanged { .. })));
    assert!(text(&resigned, (80, 24)).contains("no leader"));
}

#[test]
fn shows_lag_of_partitioned_controller() {
    let reconnected =
        model_at(|event| matches!(event.fact, Fact::Log(LogFact::LogTruncated { partition: TopicPartition::METADATA, .. })));
    let rendered = text(&reconnected, (80, 24));
    let row = |needle: &str| rendered.lines().find(|line| line.starts_with(needle)).expect("it has a row").to_owned();
    assert!(row("   k1 ").contains(" −") && !row(" ★ k2 ").contains(" −"), "{rendered}");
}

#[test]
fn navigates_both_lists_and_opens_selection() {
    let mut model = after_election();
    update(&mut model, ScreenMessage::SelectNext);
    assert!(text(&model, (140, 40)).contains("▶ payments-0"));
    update(&mut model, ScreenMessage::NextPane);
    for _ in 0..20 {
        update(&mut model, ScreenMessage::SelectNext);
    }
    update(&mut model, ScreenMessage::SelectPrevious);
    let rendered = text(&model, (140, 40));
    assert!(rendered.contains("▶  c1"), "{rendered}");
    update(&mut model, ScreenMessage::Open);
    assert_eq!(model.shows, ViewKind::Logs);
    assert!(text(&model, (80, 24)).contains("payments-0"));
}

#[test]
fn renders_at_any_size() {
    let mut overview = offline();
    overview.with_internals = false;
    let models = [after_election(), overview, reassigning()];
    for (width, height) in crate::screen::tests::sizes() {
        for model in models.iter().skip(usize::from(width + height) % 3).take(1) {
            let frame = frame(model, Rect::new(0, 0, width, height));
            assert_eq!((frame.area.width, frame.area.height), (width, height));
        }
    }
}

#[test]
fn log_view_shows_truncated_records_only_at_truncation_step() {
    let mut model = model_at(|event| matches!(event.fact, Fact::Log(LogFact::LogTruncated { partition: traces::ORDERS, .. })));
    model.shows = ViewKind::Logs;
    let rendered = text(&model, (80, 24));
    insta::assert_snapshot!("logs-truncated-80x24", rendered);
    assert!(rendered.contains("·E=4·") && rendered.contains("└ truncated"), "{rendered}");
    update(&mut model, ScreenMessage::BeatForward);
    let after = text(&model, (80, 24));
    assert!(!after.contains("·E=4·"), "{after}");
}

#[test]
fn logs_mark_offline_reassigned_and_deleted_replicas() {
    let mut model = offline();
    model.shows = ViewKind::Logs;
    update(&mut model, ScreenMessage::NextPane);
    let rendered = text(&model, (80, 24));
    insta::assert_snapshot!("logs-offline-80x24", rendered);
    assert!(rendered.contains("✗ b3 offline") && rendered.contains("in ELR"), "{rendered}");
    let mut model = reassigning();
    model.shows = ViewKind::Logs;
    let rendered = text(&model, (100, 30));
    assert!(rendered.contains("b4 joining") && rendered.contains("b1 leaving"), "{rendered}");
    let mut model = model_at(|event| matches!(event.fact, Fact::Log(LogFact::LogDeleted { .. })));
    model.shows = ViewKind::Logs;
    let rendered = text(&model, (100, 30));
    assert!(rendered.contains("b1 deleted") && rendered.contains("·F="), "{rendered}");
}

#[test]
fn partition_row_omits_deleted_log() {
    let model = model_at(|event| matches!(event.fact, Fact::Log(LogFact::LogDeleted { .. })));
    let rendered = text(&model, (80, 24));
    let row = rendered.lines().find(|line| line.contains("▶ orders-0")).expect("orders-0 has a row");
    assert!(row.contains("b4≠○") && !row.contains("b1"), "{row}");
}
