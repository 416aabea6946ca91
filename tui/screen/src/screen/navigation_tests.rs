//! Tests for the record-following mode, the Story view, forks and search.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::sync::{Arc, LazyLock};

use proptest::prelude::*;
use ratatui_core::layout::Rect;
use tribunal_core::Scenario;

use super::keys::{self, PressedKey};
use super::model::{ScreenEffect, ScreenOverlay};
use super::theme::Colors;
use super::{
    Appearance, Format, Model, Recording, ScreenMessage, ViewKind, frame, snapshot, update,
};

/// Returns the model of the lesson in which an acknowledged record is lost.
pub(super) fn lost_ack() -> Model {
    let text = include_str!("../../../../tests/data/scenarios/06-lost-ack.toml");
    let scenario = Scenario::read(text, "06-lost-ack").expect("the scenario is valid");
    Model::new(Arc::new(super::tests::record(scenario)))
}

pub(super) fn text(model: &Model) -> String {
    snapshot(model, (80, 24).into(), Format::Text, Appearance::default())
}

pub(super) fn press(model: &mut Model, messages: &[ScreenMessage]) {
    messages.iter().for_each(|message| update(model, message.clone()));
}

fn go_to(model: &mut Model, position: &str) {
    update(model, ScreenMessage::AskPosition);
    position.chars().for_each(|ch| update(model, ScreenMessage::Typed(ch)));
    update(model, ScreenMessage::Accept);
}

#[test]
fn follows_record_history_in_every_view() {
    let mut model = lost_ack();
    go_to(&mut model, "key=Bob");
    insta::assert_snapshot!("follow-80x24", text(&model));
    let history = [
        "sends the record to orders-0",
        "appends the record at offset 1",
        "receives the acknowledgment",
        "truncates its log to offset 1",
    ];
    let first_view = model.shows;
    for (index, sentence) in history.into_iter().enumerate() {
        for view_kind in ViewKind::ALL {
            model.shows = view_kind;
            let rendered = text(&model);
            let current =
                rendered.lines().find(|line| line.starts_with(" ▶") && line.contains(sentence));
            assert!(
                current.is_some() && rendered.contains(&format!("{} of 4", index + 1)),
                "{rendered}"
            );
        }
        update(&mut model, ScreenMessage::BeatForward);
    }
    model.shows = first_view;
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("history ends here")),
        "{:?}",
        model.notice
    );
    press(
        &mut model,
        &[
            ScreenMessage::BeatBack,
            ScreenMessage::BeatBack,
            ScreenMessage::BeatBack,
            ScreenMessage::BeatBack,
        ],
    );
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("history starts here")),
        "{:?}",
        model.notice
    );
    update(&mut model, ScreenMessage::ScrollLeft);
    assert!(text(&model).contains("History of orders-0@0"), "{}", text(&model));
    update(&mut model, ScreenMessage::Close);
    assert!(!text(&model).contains("History of"), "{}", text(&model));
}

#[test]
fn follows_record_at_cursor() {
    let mut model = lost_ack();
    update(&mut model, ScreenMessage::Follow);
    assert!(
        model
            .notice
            .as_ref()
            .is_some_and(|notice| notice.contains("no record has been written yet")),
        "{:?}",
        model.notice
    );
    for (time, position) in
        [("1.190s", "orders-0@1"), ("1.031s", "orders-0@0"), ("3.9s", "orders-0@1")]
    {
        go_to(&mut model, time);
        update(&mut model, ScreenMessage::Follow);
        assert_eq!(
            model.followed.as_ref().map(|followed| followed.place.as_str()),
            Some(position),
            "at {time}"
        );
        assert!(model.command().ends_with(&format!("--follow {position}")), "{}", model.command());
        update(&mut model, ScreenMessage::Follow);
    }
}

#[test]
fn jump_to_nonexistent_record_shows_error_and_does_not_move_cursor() {
    let mut model = lost_ack();
    go_to(&mut model, "1.190s");
    let before = model.cursor();
    for (text, answer) in
        [("orders-0@99", "no record"), ("key=Z", "no record"), ("orders", "not a step")]
    {
        go_to(&mut model, text);
        assert!(
            model.notice.as_ref().is_some_and(|notice| notice.contains(answer)),
            "{:?}",
            model.notice
        );
        assert!(model.followed.is_none() && model.cursor() == before);
    }
}

#[test]
fn list_of_steps_moves_the_cursor_and_opens_the_diagram() {
    let mut model = lost_ack();
    model.shows = ViewKind::Story;
    press(&mut model, &[ScreenMessage::End, ScreenMessage::SelectPrevious]);
    insta::assert_snapshot!("story-80x24", text(&model));
    assert_eq!(model.step_number().0 + 1, model.step_number().1);
    update(&mut model, ScreenMessage::Open);
    assert_eq!(model.shows, ViewKind::Flow);
}

/// Returns every fault entry of the menu at the cursor, formatted as `target … change`.
fn menu(model: &Model) -> Vec<String> {
    let menu = model.what_if().expect("a fault can be injected at this step");
    let entries = menu.targets.iter().flat_map(|(name, changes)| {
        changes.iter().map(move |change| format!("{name} … {}", change.text))
    });
    entries.collect()
}

#[test]
fn fork_with_fault_shows_both_runs() {
    let mut model = lost_ack();
    go_to(&mut model, "1.204s");
    update(&mut model, ScreenMessage::TryFault);
    insta::assert_snapshot!("what-if-80x24", text(&model));
    press(&mut model, &[ScreenMessage::Close]);
    // The first record is on all replicas. Once the leader crashes, the second record is never
    // written, so nothing is lost.
    go_to(&mut model, "1.100s");
    let (before, cursor) = (text(&model), model.cursor());
    let menu = model.what_if().expect("a fault can be injected at this step");
    let target =
        menu.targets.iter().position(|(name, _)| name == "b3").expect("the leader can crash");
    update(&mut model, ScreenMessage::TryFault);
    // The first press of Tab moves the menu selection from the settings to the faults.
    (0..=target).for_each(|_| update(&mut model, ScreenMessage::NextPane));
    update(&mut model, ScreenMessage::Accept);
    assert!(model.fork.is_some() && model.shows == ViewKind::Logs, "{:?}", model.notice);
    insta::assert_snapshot!("two-runs-80x24", text(&model));
    assert!(model.command().contains("--fault"), "{}", model.command());
    press(&mut model, &[ScreenMessage::Undo]);
    model.notice = None;
    assert_eq!((text(&model), model.cursor()), (before, cursor));
    press(&mut model, &[ScreenMessage::Undo]);
    assert!(
        model.notice.as_ref().is_some_and(|notice| notice.contains("there is nothing to undo"))
    );
}

#[test]
#[ignore = "slow"]
fn saved_fork_replays_same_run() {
    let mut model = lost_ack();
    go_to(&mut model, "1.190s");
    let entries = menu(&model);
    for description in [
        "shop … crashes and restarts",
        "is isolated",
        "pauses",
        "has its messages delayed",
        "has its clock jump",
        "stalls",
    ] {
        assert!(
            entries.iter().any(|entry| entry.contains(description)),
            "{description}: {entries:?}"
        );
    }
    // The menu's second fault target is the Produce request, and the first fault offered for it
    // drops the request.
    assert!(
        entries.iter().any(|entry| entry.contains("Produce request") && entry.ends_with("is lost")),
        "{entries:?}"
    );
    press(
        &mut model,
        &[
            ScreenMessage::TryFault,
            ScreenMessage::NextPane,
            ScreenMessage::NextPane,
            ScreenMessage::Accept,
            ScreenMessage::Save,
        ],
    );
    let Some(ScreenEffect::Save { name, text }) = model.effect.take() else {
        panic!("{:?}", model.notice)
    };
    assert_eq!(name, "lost-ack-fork");
    let saved = Scenario::read(&text, "lost-ack-fork.toml").expect("the saved scenario is valid");
    assert_eq!(tribunal_core::run(&saved, saved.seed).hash, model.recording.trace.hash);
    // Check that the selected message is the one that was lost.
    let fork = model.fork.as_ref().expect("the run was forked");
    let events = model.recording.events();
    let held = events.iter().find(|event| event.step == fork.difference).expect("the runs differ");
    assert!(held.text(&model.recording.names, events).words.contains("cannot deliver"), "{held:?}");
    let sent = model.recording.trace.event(held.trail.cause).expect("the message was sent");
    assert!(
        sent.text(&model.recording.names, events).words.contains("Produce request to b3 (orders-0"),
        "{sent:?}"
    );
}

#[test]
fn suggests_loss_preventing_setting_first() {
    let mut model = lost_ack();
    model.move_to_initial_step();
    press(&mut model, &[ScreenMessage::TryFault, ScreenMessage::Accept]);
    model.notice = None;
    let fork = model.fork.clone().expect("the run was forked");
    assert_eq!(fork.names, ["shop acks=1", "shop acks=all"]);
    let results = [&fork.original, &model.recording].map(|recording| recording.result.lost);
    assert_eq!(results, [1, 0]);
    assert!(model.command().contains("--set producer.shop.acks=all"), "{}", model.command());
    insta::assert_snapshot!("settings-logs-80x24", text(&model));
    // The saved scenario reproduces the run without options.
    update(&mut model, ScreenMessage::Save);
    let Some(ScreenEffect::Save { text: saved, .. }) = model.effect.take() else {
        panic!("{:?}", model.notice)
    };
    let saved = Scenario::read(&saved, "lost-ack-fork.toml").expect("the saved scenario is valid");
    let outcome = tribunal_core::run(&saved, saved.seed);
    assert_eq!(outcome.events().get(1..), model.recording.events().get(1..));
}

#[test]
fn compared_runs_share_timeline() {
    let mut model = lost_ack();
    press(&mut model, &[ScreenMessage::TryFault, ScreenMessage::Accept, ScreenMessage::Start]);
    let rows = model.fork.as_ref().expect("the run was forked").comparison.rows.len();
    let mut seen = 0;
    while model.notice.is_none() {
        let other = model.other.as_ref().expect("the model keeps the original run");
        let distance = model.now().0.abs_diff(other.now().0);
        assert!(distance < 100_000, "{} and {}", model.now(), other.now());
        update(&mut model, ScreenMessage::BeatForward);
        seen += 1;
    }
    assert!(seen >= rows && seen <= rows + 1, "{seen} of {rows}");
    while model.compared > 0 {
        update(&mut model, ScreenMessage::BeatBack);
        seen -= 1;
    }
    assert!(seen <= 2, "stepping back left {seen} steps");
}

#[test]
fn accepts_typed_setting_and_rejects_invalid_one() {
    let mut model = lost_ack();
    let write = |model: &mut Model, text: &str| {
        update(model, ScreenMessage::TryFault);
        while let ScreenOverlay::WhatIf(menu) = &model.overlay
            && menu.chosen != menu.settings.len()
        {
            update(model, ScreenMessage::Down);
        }
        update(model, ScreenMessage::Accept);
        text.chars().for_each(|ch| update(model, ScreenMessage::Typed(ch)));
        update(model, ScreenMessage::Accept);
    };
    for (invalid, reason) in [
        ("producer.shop.ack=all", "did you mean `acks`"),
        ("producer.shop.acks", "KEY=VALUE"),
        ("producer.p9.acks=all", "unknown producer `p9`"),
        ("producer.shop.acks=1", "the run is identical"),
        ("num.network.threads=5", "has no effect in this simulation"),
    ] {
        let before = (model.cursor(), model.command());
        write(&mut model, invalid);
        let ScreenOverlay::Setting(prompt) = &model.overlay else {
            panic!("{invalid}: {:?}", model.notice)
        };
        assert!(
            prompt.text == invalid
                && prompt.refused.as_ref().is_some_and(|refused| refused.contains(reason)),
            "{prompt:?}"
        );
        assert!(
            text(&model).contains(reason.split(' ').next().unwrap_or(reason)),
            "{}",
            text(&model)
        );
        update(&mut model, ScreenMessage::Close);
        assert_eq!((model.cursor(), model.command()), before);
    }
    write(&mut model, "topic.orders.min.insync.replicas=3");
    assert!(model.fork.is_some() && model.overlay == ScreenOverlay::None, "{:?}", model.overlay);
    // A fork of a fork is compared with the original run, and each change is undone separately.
    write(&mut model, "producer.shop.acks=all");
    let names = model.fork.as_ref().map(|fork| fork.names.clone()).expect("the run was forked");
    assert_eq!(names[1], "orders min.insync.replicas=3; shop acks=all");
    press(&mut model, &[ScreenMessage::Undo, ScreenMessage::Undo]);
    assert!(model.fork.is_none() && model.other.is_none());
}

#[test]
fn searches_events_records_and_values() {
    let mut model = lost_ack();
    let search = |model: &mut Model, text: &str| {
        update(model, ScreenMessage::AskText);
        text.chars().for_each(|ch| update(model, ScreenMessage::Typed(ch)));
        update(model, ScreenMessage::Accept);
    };
    let description = |model: &Model| model.story.what.clone();
    search(&mut model, "CRASH");
    assert!(description(&model).contains("crash"), "{}", description(&model));
    let first = model.cursor();
    update(&mut model, ScreenMessage::KindForward);
    assert!(model.cursor() > first);
    update(&mut model, ScreenMessage::KindBack);
    assert_eq!(model.cursor(), first);
    search(&mut model, "nowhere");
    assert!(
        model.cursor() == first
            && model.notice.as_ref().is_some_and(|notice| notice.contains("`nowhere`"))
    );
    assert!(model.searched.is_none(), "a failed search resets [ and ] to the chosen event kind");
    // A record key must not match inside other words.
    press(&mut model, &[ScreenMessage::Start]);
    search(&mut model, "Bob");
    for _ in 0..4 {
        assert!(
            description(&model).contains("(Bob)") || description(&model).contains("key \"Bob\""),
            "{}",
            description(&model)
        );
        update(&mut model, ScreenMessage::KindForward);
    }
}

#[test]
fn cannot_fork_without_scenario() {
    let model = lost_ack();
    let bare = Recording::new(model.recording.trace.clone(), &[], Vec::new());
    let mut model = Model::new(Arc::new(bare));
    press(&mut model, &[ScreenMessage::End, ScreenMessage::TryFault, ScreenMessage::Save]);
    assert!(model.notice.is_some() && model.effect.is_none());
}

#[test]
fn views_are_readable_in_monochrome_ascii() {
    let mut model = lost_ack();
    let plain = Appearance { colours: Colors::Mono, ascii: true };
    let unknown = |text: &str| text.matches('?').count();
    let recording = Arc::clone(&model.recording);
    let steps = std::iter::successors(recording.key_event_after(model.cursor()), |step| {
        recording.key_event_after(*step)
    });
    for step in tribunal_tests::sample(steps, 7) {
        model.move_to(step);
        for view_kind in ViewKind::ALL {
            model.shows = view_kind;
            let (full, ascii) =
                (text(&model), snapshot(&model, (80, 24).into(), Format::Text, plain));
            assert!(ascii.is_ascii(), "{ascii}");
            assert_eq!(
                unknown(&ascii),
                unknown(&full),
                "a glyph has no ASCII counterpart:\n{full}{ascii}"
            );
        }
    }
}

#[test]
fn draws_network_partition_at_fault_step() {
    let mut model = lost_ack();
    go_to(&mut model, "1.18s");
    let fault_step = model.recording.beats.iter().copied().find(|key_event| {
        let event = model.recording.trace.event(*key_event);
        event.is_some_and(|event| {
            matches!(
                event.fact,
                tribunal_core::Fact::Fault(tribunal_core::FaultFact::FaultStruck { .. })
            )
        })
    });
    model.move_to(fault_step.expect("the scenario has a link failure"));
    let rendered = text(&model);
    assert!(rendered.contains("≠ b3 leader") && rendered.contains("no link to b3"), "{rendered}");
    // The frame stays the same while the user steps through the individual link failures.
    update(&mut model, ScreenMessage::EventForward);
    assert!(text(&model).contains("≠ b3 leader"), "{}", text(&model));
    update(&mut model, ScreenMessage::EventBack);
    assert_eq!(text(&model), rendered);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: tribunal_tests::quick_or(1, 24),
        failure_persistence: None,
        rng_seed: proptest::test_runner::RngSeed::Fixed(31),
        ..ProptestConfig::default()
    })]

    #[test]
    fn random_keys_keep_compared_runs_in_sync(
        start in 0_u32..2_035,
        inputs in proptest::collection::vec(
            (proptest::sample::select(KEYS.to_vec()), 60_u16..=210, 16_u16..=62),
            1..60
        ),
    ) {
        let mut model = Model::new(Arc::clone(&RUN));
        model.move_to(tribunal_core::Step(start));
        press(&mut model, &[ScreenMessage::TryFault, ScreenMessage::Accept]);
        for (key, width, height) in inputs {
            if let Some(message) = keys::message(PressedKey::Char(key), &model.overlay) {
                update(&mut model, message);
            }
            if key == '\n' {
                update(&mut model, ScreenMessage::Accept);
            }
            let _ = frame(&model, Rect::new(0, 0, width, height));
            prop_assert_eq!(model.fork.is_some(), model.other.is_some());
            let seen = model.recording.skip_link_changes(model.cursor());
            prop_assert_eq!(
                &model.view,
                &model.recording.course.view_at(model.recording.events(), seen)
            );
            if let Some(other) = &model.other {
                // Matching steps of the two runs are aligned, even though their times may differ by
                // a few milliseconds.
                prop_assert!(
                    other.now().0.abs_diff(model.now().0) < 150_000,
                    "{} and {}",
                    model.now(),
                    other.now()
                );
            }
        }
    }
}

/// The keyboard shortcuts for stepping, searching, forking and undoing. A newline stands for Enter.
const KEYS: [char; 26] = [
    'l', 'h', 'L', 'H', '}', '{', ']', '[', '/', 'e', 'f', 'u', 'S', '1', '2', '3', '4', '5', '6',
    'v', 'z', 'r', 'g', 'G', 'j', '\n',
];

static RUN: LazyLock<Arc<Recording>> = LazyLock::new(|| lost_ack().recording);
