//! Moves between the table, the stage and their details, as a user of an ordinary cluster does.

use std::sync::{Arc, LazyLock};

use ratatui_core::layout::{Position, Rect};
use tribunal_core::Scenario;

use super::keys::{self, KeyCode, PressedKey};
use super::tests::{record, text};
use super::{Model, Recording, ScreenMessage, click, update};
use crate::internal::show;
use crate::screen::ViewKind;

const SIZE: (u16, u16) = (120, 32);

static SIX_BROKERS: LazyLock<Arc<Recording>> = LazyLock::new(|| {
    let text = include_str!("../../../../book/scenarios/six-brokers.toml");
    Arc::new(record(Scenario::read(text, "six-brokers.toml").expect("the scenario is valid")))
});

fn opened_at(time: &str) -> Model {
    let mut model = Model::new(Arc::clone(&SIX_BROKERS));
    assert!(model.move_to_text(time));
    show(&mut model, None);
    model
}

fn type_keys(model: &mut Model, typed: &str) -> String {
    for character in typed.chars() {
        let key = match character {
            '\n' => PressedKey::Code(KeyCode::Enter),
            '\t' => PressedKey::Code(KeyCode::Tab),
            '\u{1b}' => PressedKey::Code(KeyCode::Esc),
            _ => PressedKey::Char(character),
        };
        let message = keys::message(key, &model.overlay).expect("the key is bound");
        update(model, message);
    }
    text(model, SIZE)
}

/// Returns the names of the table's rows, from the top.
fn row_names(frame: &str) -> Vec<&str> {
    let rows = frame.lines().filter(|line| line.contains(['★', '☆']) && !line.contains("in sync"));
    rows.filter_map(|line| line.split([' ', '▶']).find(|word| !word.is_empty())).collect()
}

#[test]
fn table_during_a_crash_matches_snapshots() {
    insta::assert_snapshot!("table-80x24", text(&opened_at("25s"), (80, 24)));
    insta::assert_snapshot!("table-120x32", text(&opened_at("25s"), SIZE));
}

#[test]
fn no_step_changes_the_picture() {
    let mut model = opened_at("1s");
    for picture in [ViewKind::Cluster, ViewKind::Flow] {
        for _ in 0..model.flow().steps().len() {
            assert_eq!(model.picture(), picture);
            update(&mut model, ScreenMessage::BeatForward);
        }
        update(&mut model, ScreenMessage::Start);
        type_keys(&mut model, "\t");
    }
}

#[test]
fn enter_opens_and_escape_returns() {
    let mut model = opened_at("25s");
    let table = type_keys(&mut model, "jj");
    let pictures = ["\n", "\n", "\u{1b}", "\u{1b}"].map(|key| {
        type_keys(&mut model, key);
        model.picture()
    });
    assert_eq!(pictures, [ViewKind::Logs, ViewKind::Record, ViewKind::Logs, ViewKind::Cluster]);
    assert_eq!(text(&model, SIZE), table);
}

#[test]
fn click_opens_a_group() {
    let mut model = opened_at("25s");
    let frame = text(&model, SIZE);
    let place = (0..).zip(frame.lines()).find_map(|(y, line)| {
        let before = line.split_once("billing")?.0;
        Some(Position::new(u16::try_from(before.chars().count()).ok()?, y))
    });
    for _ in 0..2 {
        click(&mut model, Rect::new(0, 0, SIZE.0, SIZE.1), place.expect("the group is shown"));
    }
    assert_eq!(model.picture(), ViewKind::Groups);
    assert!(text(&model, SIZE).contains("payments-0"));
}

#[test]
fn rows_can_be_filtered_and_sorted() {
    let mut model = opened_at("25s");
    let emails = type_keys(&mut model, "/emails\n");
    assert_eq!(row_names(&emails), ["emails-0", "emails-1", "emails-2", "emails-3"]);
    assert_eq!(row_names(&type_keys(&mut model, "\u{1b}")).len(), 24);

    let by_trouble = type_keys(&mut model, "zz");
    let first = row_names(&by_trouble).first().map(|name| format!("{name} "));
    let row = by_trouble.lines().rfind(|line| line.contains(first.as_deref().unwrap_or("?")));
    assert!(row.is_some_and(|row| row.contains('☆')), "{by_trouble}");
}

/// A paused leader acknowledges a record of the second partition after it has been replaced.
const LOSS: &str = r#"
name = "shop"
duration = "17s"
randomness = "none"
require = ["acknowledged-records-survive"]
cluster = { brokers = 3, config = { "min.insync.replicas" = 2 } }
topics = [{ name = "orders", partitions = 2, replication-factor = 3 }]
faults = [{ at = "5s", pause = "b2", resume-after = "11s" }]
producers = [{ id = "checkout", topic = "orders", config = { acks = 1 }, send = [{ at = "6s", key = "Alice", value = "1" }] }]
"#;

/// Returns the frame at each step, from the first one.
fn frames(model: &mut Model) -> Vec<String> {
    update(model, ScreenMessage::Start);
    let frame = |_| {
        let frame = text(model, (80, 24));
        update(model, ScreenMessage::BeatForward);
        frame
    };
    (0..16).map(frame).collect()
}

#[test]
fn failure_starts_at_its_beginning_and_stays_on_its_partition() {
    let scenario = Scenario::read(LOSS, "shop.toml").expect("the scenario is valid");
    let mut model = Model::new(Arc::new(record(scenario)));
    show(&mut model, None);
    let alone = frames(&mut model);
    assert!(alone.first().is_some_and(|first| !first.contains("Alice")), "{alone:?}");
    for frame in &alone {
        assert!(frame.contains("orders-1") && !frame.contains("orders-0"), "{frame}");
        assert!(!frame.contains("-durable") && !frame.contains("records-survive"), "{frame}");
    }
    let ending = Vec::from_iter(alone.iter().last().into_iter().flat_map(|last| last.lines()));
    let holder =
        ending.windows(2).find(|rows| rows.last().is_some_and(|row| row.contains("✗Alice")));
    assert!(holder.is_some_and(|rows| rows.concat().contains("╭ b2 ")), "{ending:#?}");

    type_keys(&mut model, "x");
    let both = frames(&mut model);
    for frame in &both {
        assert_eq!(frame.matches("╭ orders-1 ").count(), 2, "{frame}");
        assert_eq!(frame.matches("╭ checkout ").count(), 2, "{frame}");
    }
    insta::assert_snapshot!("two-outcomes-80x24", both.last().expect("there are frames"));
}

#[test]
#[ignore = "slow"]
fn failing_seed_opens_on_its_small_example_and_has_its_full_run_in_the_table() {
    let settings = [("producer.shop.acks".to_owned(), "1".to_owned())];
    let scenario = Scenario::embedded("safe-settings").expect("it exists");
    let scenario = scenario.and_then(|own| own.with_settings(&settings)).expect("it is valid");
    let run = |seed| Model::new(Arc::new(record(scenario.with_seed(seed).expect("it is valid"))));
    let mut model = (1..100).map(run).find(Model::is_failing_seed).expect("a seed fails");
    let full = model.recording.events().len();
    crate::internal::prefer_small_version(&mut model, &mut |_| {});
    assert!(model.picture() == ViewKind::Flow && model.recording.events().len() < full);
    assert_eq!(model.step_number().0, 1);
    type_keys(&mut model, "m");
    assert_eq!((model.picture(), model.recording.events().len()), (ViewKind::Cluster, full));
}
