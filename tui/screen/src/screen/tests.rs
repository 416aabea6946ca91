//! Tests the whole terminal UI with many screen sizes, random key presses, and snapshots of a run
//! that loses an acknowledged record.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::sync::{Arc, LazyLock};

use proptest::prelude::*;
use ratatui_core::layout::Rect;
use tribunal_core::event::{ClientFact, Event, Fact, LogFact, ReplicaFact, WorldFact};
use tribunal_core::ids::{BrokerId, Offset, Step};
use tribunal_core::time::Duration;
use tribunal_core::trace::{Recorder, Trace};
use tribunal_tests::traces::{self, ORDERS};

use super::keys::{KeyCode, PressedKey};
use super::model::{ScreenOverlay, Zoom};
use super::theme::Colors;
use super::*;
use crate::panes::symbols;

fn recording() -> Arc<Recording> {
    let trace = traces::LOST_RECORD.clone();
    let lost = traces::first(&trace.events, |event| {
        matches!(
            event.fact,
            Fact::Replica(ReplicaFact::BecameLeader { end, .. }) if end.0 > 0
        )
    });
    let findings = vec![
        CheckFinding {
            name: "any-ack-durable".to_owned(),
            status: Some(tribunal_core::check::Status::Violated),
            step: Some(lost.step),
            place: None,
            detail: "offset 4 (E)".to_owned(),
        },
        CheckFinding {
            name: "log-matching".to_owned(),
            status: Some(tribunal_core::check::Status::Ok),
            step: None,
            place: None,
            detail: String::new(),
        },
    ];
    Arc::new(Recording::new(trace, &[], findings))
}

/// Runs a scenario with its own seed.
pub(crate) fn record(scenario: tribunal_core::Scenario) -> Recording {
    Recording::from_run(
        tribunal_core::run(&scenario, scenario.seed).trace.expect("the trace is kept"),
        scenario,
        None,
    )
}

/// Returns an empty trace.
fn empty_trace() -> Trace {
    Recorder::new(true).into_trace()
}

/// Returns the model at the last event that matches `predicate`.
fn model_at(predicate: impl Fn(&Event) -> bool) -> Model {
    let mut model = Model::new(recording());
    let step = traces::last(model.recording.events(), predicate).step;
    model.move_to(step);
    model
}

fn crash() -> Model {
    model_at(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })))
}

pub(crate) fn text(model: &Model, size: (u16, u16)) -> String {
    snapshot(model, size.into(), Format::Text, Appearance::default())
}

#[test]
fn renders_logs_at_crash_at_three_sizes() {
    insta::assert_snapshot!("crash-80x24", text(&crash(), (80, 24)));
    insta::assert_snapshot!("crash-140x40", text(&crash(), (140, 40)));
    insta::assert_snapshot!("crash-200x60", text(&crash(), (200, 60)));
    insta::assert_snapshot!("crash-60x16", text(&crash(), (60, 16)));
}

#[test]
fn log_states_are_distinct_in_monochrome_ascii() {
    let appearance = Appearance { colours: Colors::Mono, ascii: true };
    let frame = snapshot(&diverged(), (80, 24).into(), Format::Text, appearance);
    assert!(frame.is_ascii(), "{frame}");
    insta::assert_snapshot!("diverged-80x24-ascii", frame);
    let styles = snapshot(&diverged(), (80, 24).into(), Format::Ansi, appearance);
    assert!(!styles.contains(";38;") && !styles.contains(";48;"), "the output has no color codes");
    assert!(styles.contains(";7m"), "filled cells are reversed");
}

#[test]
fn crash_svg_matches_snapshot() {
    insta::assert_snapshot!(
        "crash-80x24-svg",
        snapshot(&crash(), (80, 24).into(), Format::Svg, Appearance::default())
    );
}

#[test]
fn draws_empty_replicas_before_topic_exists() {
    insta::assert_snapshot!("start-80x24", text(&Model::new(recording()), (80, 24)));
    let uncreated = vec![ExpectedPartition {
        name: "orders-0".to_owned(),
        replicas: vec![BrokerId(1), BrokerId(2)],
    }];
    let empty = Recording::new(empty_trace(), &uncreated, Vec::new());
    let frame = text(&Model::new(Arc::new(empty)), (80, 24));
    assert!(frame.contains("orders-0") && frame.contains("b2 replica"), "{frame}");
}

#[test]
fn marks_diverged_record_and_reports_violation() {
    let frame = text(&diverged(), (80, 24));
    assert!(frame.contains("/E="), "{frame}");
    assert!(frame.contains("diverged"), "{frame}");
    assert!(frame.contains("doomed"), "{frame}");
    let end = text(&model_at(|_| true), (80, 24));
    assert!(end.contains("lost") && end.contains("no replica has it"), "{end}");
}

fn diverged() -> Model {
    model_at(|event| {
        matches!(
            &event.fact,
            Fact::Log(LogFact::LogRecovered { recovery }) if recovery.partition == ORDERS
        )
    })
}

/// Returns a sample of terminal sizes whose widths and heights cover every remainder modulo a few
/// small numbers. Testing every size is unnecessary, because the layout changes only at certain
/// widths and heights.
pub(crate) fn sizes() -> impl Iterator<Item = (u16, u16)> {
    (0..=210).flat_map(|width| (0..=62).map(move |height| (width, height))).step_by(13)
}

#[test]
fn renders_at_any_size_and_warns_if_too_small() {
    let mut models = vec![
        crash(),
        Model::new(recording()),
        Model::new(Arc::new(Recording::new(empty_trace(), &[], vec![]))),
    ];
    for (overlay, zoom) in [
        (ScreenOverlay::Help, Zoom::Dense),
        (ScreenOverlay::Kinds(3), Zoom::Whole),
        (ScreenOverlay::GoTo("1.2".to_owned()), Zoom::Keys),
    ] {
        let mut model = diverged();
        (model.overlay, model.zoom) = (overlay, zoom);
        models.push(model);
    }
    for (width, height) in tribunal_tests::sample(sizes(), 23) {
        // Test only two models at each terminal size, and vary the pair from one size to the next.
        let rotation = usize::from(width) * 63 + usize::from(height);
        for model in [&models[rotation % models.len()], &models[(rotation / 2 + 3) % models.len()]]
        {
            let frame = frame(model, Rect::new(0, 0, width, height));
            assert_eq!((frame.area.width, frame.area.height), (width, height));
        }
    }
    assert!(text(&crash(), (59, 20)).contains("must be at least 60x16 but is 59x20"));
    for size in [(60, 16), (79, 23), (80, 24), (139, 36), (160, 30), (210, 62)] {
        for model in &models {
            let _ = text(model, size);
        }
    }
}

#[test]
fn step_back_restores_frame() {
    let mut model = Model::new(recording());
    let area = Rect::new(0, 0, 80, 24);
    while model.cursor() < model.recording.last() {
        // Check all key events and a sample of the other steps.
        if model.recording.beats.contains(&model.cursor())
            || model.cursor().0.is_multiple_of(tribunal_tests::quick_or(97, 7))
        {
            let before = frame(&model, area);
            update(&mut model, ScreenMessage::EventForward);
            update(&mut model, ScreenMessage::EventBack);
            assert_eq!(frame(&model, area), before, "at {}", model.cursor());
        }
        update(&mut model, ScreenMessage::EventForward);
    }
    update(&mut model, ScreenMessage::BeatBack);
    let before = frame(&model, area);
    update(&mut model, ScreenMessage::BeatForward);
    update(&mut model, ScreenMessage::BeatBack);
    assert_eq!(frame(&model, area), before);
}

#[test]
fn playback_visits_key_events_and_stops_at_end() {
    let mut model = Model::new(recording());
    let second = model.step_after(Step(0)).and_then(|step| model.step_after(step));
    update(&mut model, ScreenMessage::PlayOrPause);
    update(&mut model, ScreenMessage::Passed(Duration::from_millis(1_400)));
    assert_eq!(Some(model.cursor()), second);
    update(&mut model, ScreenMessage::Passed(Duration::from_secs(1_000)));
    assert_eq!(model.cursor(), model.recording.last());
    assert!(!model.is_playing);
}

#[test]
fn jumps_to_event_kind_step_or_time() {
    let mut model = Model::new(recording());
    update(&mut model, ScreenMessage::KindForward);
    assert_eq!(
        model.recording.trace.event(model.cursor()).map(|event| event.fact.name()),
        Some("LeaderElected")
    );
    update(&mut model, ScreenMessage::KindForward);
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("no election after")),
        "{:?}",
        model.notice
    );
    for (typed, time) in [("1.284s", 1_284_000), ("0", 0), ("99999", 4_000_000)] {
        update(&mut model, ScreenMessage::AskPosition);
        typed.chars().for_each(|ch| update(&mut model, ScreenMessage::Typed(ch)));
        update(&mut model, ScreenMessage::Accept);
        assert_eq!(model.now().0, time, "{typed}");
    }
}

/// Generates an arbitrary key press, favoring keys that have bindings.
fn any_key() -> impl Strategy<Value = PressedKey> {
    let bound: Vec<PressedKey> =
        keys::BINDINGS.iter().flat_map(|binding| binding.keys).copied().collect();
    prop_oneof![
        8 => proptest::sample::select(bound),
        2 => proptest::char::any().prop_map(PressedKey::Char),
        1 => proptest::char::any().prop_map(PressedKey::Control),
        1 => proptest::sample::select(
            vec![KeyCode::Up, KeyCode::Enter, KeyCode::Tab, KeyCode::Backspace]
        ).prop_map(PressedKey::Shift),
    ]
}

/// Generates a random key press and a random terminal size for the next frame.
fn any_input() -> impl Strategy<Value = (PressedKey, u16, u16)> {
    (any_key(), 1_u16..=210, 1_u16..=62)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: tribunal_tests::quick_or(4, 96),
        failure_persistence: None,
        rng_seed: proptest::test_runner::RngSeed::Fixed(0x2A17),
        ..ProptestConfig::default()
    })]

    #[test]
    fn displayed_state_matches_cursor_after_random_key_presses_and_resizes(
        run in 0..4_usize,
        first in proptest::sample::select(ViewKind::ALL.to_vec()),
        inputs in proptest::collection::vec(any_input(), 1..80),
    ) {
        let mut model = Model::new(Arc::clone(&RUNS[run]));
        model.shows = first;
        for (key, width, height) in inputs {
            if let Some(message) = keys::message(key, &model.overlay) {
                update(&mut model, message);
            }
            update(&mut model, ScreenMessage::Passed(Duration::from_millis(50)));
            let _ = frame(&model, Rect::new(0, 0, width, height));
            let recording = &model.recording;
            let seen = recording.skip_link_changes(model.cursor());
            prop_assert_eq!(&model.view, &recording.course.view_at(recording.events(), seen));
        }
    }
}

/// A set of recordings that together cover replication, groups, the quorum and a long log.
static RUNS: LazyLock<[Arc<Recording>; 4]> = LazyLock::new(|| {
    let others = [&traces::GROUPS, &traces::NETWORK_SPLIT, &traces::LONG_LOG];
    let [groups, quorum, long] =
        others.map(|trace| Arc::new(Recording::new(Trace::clone(trace), &[], Vec::new())));
    [recording(), groups, quorum, long]
});

#[test]
fn help_lists_all_keys_and_symbols_on_small_screen() {
    let mut model = crash();
    update(&mut model, ScreenMessage::Help);
    let rendered = text(&model, (80, 24));
    insta::assert_snapshot!("help-80x24", rendered);
    assert!(
        !rendered.contains("guide") && !rendered.contains("undo"),
        "the run has no guide and no change:\n{rendered}"
    );
    let mut buffer = Buffer::empty(Rect::new(0, 0, 80, 24));
    panes::help::keys_page((buffer.area, None), &mut buffer, |_| true);
    let rendered = Format::Text.print(&buffer);
    for binding in
        keys::BINDINGS.iter().filter(|binding| binding.context == keys::KeyContext::Screen)
    {
        assert!(rendered.contains(binding.help), "`{}` is cut:\n{rendered}", binding.help);
    }
    update(&mut model, ScreenMessage::Help);
    update(&mut model, ScreenMessage::Help);
    for view_kind in ViewKind::TABS.into_iter().chain([ViewKind::Cluster]) {
        model.shows = view_kind;
        let rendered = text(&model, (80, 24));
        insta::assert_snapshot!(format!("shapes-{view_kind:?}-80x24"), rendered);
        for (shape, meaning) in symbols::for_view(view_kind) {
            assert!(
                rendered.contains(shape) && rendered.contains(meaning),
                "`{shape}` `{meaning}` is cut:\n{rendered}"
            );
        }
    }
    update(&mut model, ScreenMessage::Help);
    assert_eq!(model.overlay, ScreenOverlay::None);
}

#[test]
fn help_documents_every_drawn_glyph() {
    // Borders need no explanation, and event descriptions have their own symbols.
    let plain = "╭╮╰╯◀─│├┤┼┬┌┐└┘·…→←↑↓⇒⇐⇧«»’–—−";
    for recording in &RUNS[..2] {
        let mut model = Model::new(Arc::clone(recording));
        let steps = std::iter::successors(recording.key_event_after(model.cursor()), |step| {
            recording.key_event_after(*step)
        });
        for step in tribunal_tests::sample(steps, 29) {
            model.move_to(step);
            for view_kind in ViewKind::ALL {
                model.shows = view_kind;
                let documented: String =
                    symbols::for_view(view_kind).into_iter().map(|(shape, _)| shape).collect();
                let area = Rect::new(0, 0, 80, 24);
                let body = panes::areas(&model, area).expect("the terminal is large enough").logs;
                let frame = text(&model, (80, 24));
                let rows = frame.lines().skip(body.y.into()).take(body.height.into());
                for glyph in rows.flat_map(str::chars) {
                    let is_documented =
                        glyph.is_ascii() || plain.contains(glyph) || documented.contains(glyph);
                    assert!(
                        is_documented,
                        "{view_kind:?} draws {glyph}, but its help omits it:\n{}",
                        text(&model, (80, 24))
                    );
                }
            }
        }
    }
}

/// Returns a long run with two violations at early offsets, which are found only after many more
/// records have been written. Each violation is found at a step where the producer receives a
/// response, and such a step is not normally a key event.
fn early_violations() -> Model {
    let trace = traces::LONG_LOG.clone();
    let finding = |written, offset| {
        let is_written = |event: &Event| match &event.fact {
            Fact::Client(ClientFact::SendAcknowledged { offset, .. }) => {
                *offset == Some(Offset(written))
            }
            _ => false,
        };
        CheckFinding {
            name: "log-matching".to_owned(),
            status: Some(tribunal_core::check::Status::Violated),
            step: Some(traces::first(&trace.events, is_written).trail.cause),
            place: Some((ORDERS, Offset(offset))),
            detail: "b1 and b2 differ at offset 7".to_owned(),
        }
    };
    let findings = vec![finding(46, 7), finding(60, 30)];
    Model::new(Arc::new(Recording::new(trace, &[], findings)))
}

/// Returns the steps of the two violations.
fn violation_steps(model: &Model) -> [Step; 2] {
    [0, 1].map(|index| model.recording.findings[index].step.expect("the finding has a step"))
}

#[test]
fn logs_scroll_to_violation_offset() {
    let mut model = early_violations();
    update(&mut model, ScreenMessage::VerdictForward);
    let [first, _] = violation_steps(&model);
    assert_eq!(model.cursor(), first);
    assert!(model.recording.beats.contains(&first), "stepping also stops at the violation");
    let rendered = text(&model, (80, 24));
    insta::assert_snapshot!("violated-80x24", rendered);
    assert!(
        rendered.contains("✗7")
            && rendered.contains("✗ log-matching is violated: b1 and b2 differ"),
        "{rendered}"
    );
    update(&mut model, ScreenMessage::VerdictForward);
    assert!(text(&model, (80, 24)).contains("✗30"), "{}", text(&model, (80, 24)));
    update(&mut model, ScreenMessage::VerdictForward);
    assert!(model.notice.is_some());
    update(&mut model, ScreenMessage::EventForward);
    let after = text(&model, (80, 24));
    assert!(
        !after.contains("✗30") && !after.contains("is violated:"),
        "the window follows the end again:\n{after}"
    );
    update(&mut model, ScreenMessage::VerdictBack);
    update(&mut model, ScreenMessage::VerdictBack);
    assert_eq!(text(&model, (80, 24)), rendered);
}

#[test]
fn keeps_manual_scroll_position() {
    let mut model = early_violations();
    update(&mut model, ScreenMessage::End);
    update(&mut model, ScreenMessage::ScrollLeft);
    let ruler = |model: &Model| text(model, (80, 24)).lines().nth(5).map(str::to_owned);
    let [_, second] = violation_steps(&model);
    model.move_to(Step(second.0 - 1));
    let before = ruler(&model);
    update(&mut model, ScreenMessage::EventForward);
    assert_eq!(ruler(&model), before, "a scrolled log view does not jump to the violation");
    update(&mut model, ScreenMessage::Zoom);
    model.zoom = Zoom::Compact;
    assert!(text(&model, (80, 24)).contains("✗30"), "zooming scrolls back to the violation");
    update(&mut model, ScreenMessage::ScrollRight);
    let moved = ruler(&model);
    update(&mut model, ScreenMessage::EventForward);
    assert_eq!(ruler(&model), moved, "the log view keeps its new scroll position");
    for _ in 0..500 {
        update(&mut model, ScreenMessage::ScrollRight);
    }
    assert!(
        ruler(&model).is_some_and(|ruler| !ruler.contains('›')),
        "scrolling stops at the end of the log"
    );
}

#[test]
fn long_log_is_compact_and_follows_end() {
    let mut model = Model::new(Arc::new(Recording::new(traces::LONG_LOG.clone(), &[], Vec::new())));
    update(&mut model, ScreenMessage::End);
    insta::assert_snapshot!("long-80x24", text(&model, (80, 24)));
    for zoom in [Zoom::Keys, Zoom::Dense, Zoom::Whole] {
        model.zoom = zoom;
        let frame = text(&model, (80, 24));
        assert!(frame.contains("b3 follower"), "{frame}");
    }
    insta::assert_snapshot!("long-80x24-whole", text(&model, (80, 24)));
}
