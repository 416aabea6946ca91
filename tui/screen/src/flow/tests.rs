//! Tests the Flow view on every lesson, and on runs that are empty, large or have hostile names.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use tribunal_core::check::Status;
use tribunal_core::scenario::{LESSONS, Layer, MUSEUM};
use tribunal_core::{Scenario, Step};

use super::layout_tests::collisions;
use super::{FlowFrame, FlowOptions, StepKind};
use crate::screen::result::Evaluation;
use crate::screen::tests::text;
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, update};

/// The sizes of the diagram in terminals of 80x24 and 140x45, and in the four forms of the
/// animation.
pub(super) const SIZES: [(i32, i32); 6] =
    [(80, 18), (132, 34), (84, 22), (96, 19), (66, 20), (52, 26)];

pub(super) fn model_of(scenario: Scenario) -> Model {
    let mut outcome = tribunal_core::run(&scenario, scenario.seed);
    let trace = outcome.trace.take().expect("the trace is kept");
    let mut model = Model::new(Arc::new(Recording::from_run(
        trace,
        scenario,
        Some(Evaluation::from_outcome(outcome)),
    )));
    model.shows = ViewKind::Flow;
    model.move_to_initial_step();
    model
}

pub(super) fn read(text: &str) -> Model {
    model_of(Scenario::read(text, "test.toml").unwrap_or_else(|error| panic!("{error}")))
}

pub(super) static RUNS: LazyLock<BTreeMap<&str, Model>> =
    LazyLock::new(|| LESSONS.iter().map(|(name, text)| (*name, read(text))).collect());

pub(super) fn frame(model: &Model, size: (i32, i32)) -> FlowFrame {
    model.flow().frame(
        model.recording.events(),
        &model.view,
        model.cursor(),
        &model.flow_options(size),
    )
}

/// Returns the model at each step of the Flow view, with the step's caption.
pub(super) fn walk(model: &Model) -> impl Iterator<Item = (Model, String)> {
    let mut current = model.clone();
    model.flow().steps().iter().map(move |step| {
        current.move_to(step.step);
        (current.clone(), crate::panes::flow::caption(&current).expect("every step has a caption"))
    })
}

/// Returns a built-in scenario's run with the generated captions instead of its author's.
pub(super) fn generated(name: &str) -> Model {
    let (_, text) = tribunal_core::scenario::embedded(name).expect("the scenario is built in");
    let is_authored = |line: &&str| line.starts_with("captions.") || line.starts_with("ending ");
    read(&Vec::from_iter(text.lines().filter(|line| !is_authored(line))).join("\n"))
}

/// Returns the screen at the first step of a lesson whose generated caption contains `needle`.
pub(super) fn screen(lesson: &str, needle: &str) -> String {
    let (model, _) = walk(&generated(lesson))
        .find(|(_, caption)| caption.contains(needle))
        .unwrap_or_else(|| panic!("{lesson}: {needle}"));
    text(&model, (80, 24))
}

/// Returns the words of the first row that contains `needle`, without the arrows.
pub(super) fn row(screen: &str, needle: &str) -> String {
    let line = screen
        .lines()
        .find(|line| line.contains(needle))
        .unwrap_or_else(|| panic!("no row with `{needle}`:\n{screen}"));
    line.replace(|glyph| "╎─━╌▶◀┌┐└┘├┤┬┴┼│╭╮╰╯".contains(glyph), " ")
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn every_lesson_has_title_and_reaches_its_conclusion_within_40_steps() {
    for (name, model) in RUNS.iter() {
        let lesson =
            model.recording.scenario.as_ref().expect("the recording has a scenario").lesson();
        assert!(!lesson.title.is_empty() && lesson.flow.figure.is_some(), "{name}");
        let (mut model, mut presses) = (model.clone(), 0);
        while !crate::panes::flow::caption(&model)
            .expect("the arrow key stops at captions")
            .starts_with("Key point: ")
        {
            update(&mut model, ScreenMessage::BeatForward);
            presses += 1;
            assert!(presses < 40, "{name}");
        }
        assert_eq!(
            model.step_after(model.cursor()),
            None,
            "{name}: the key point is the last step"
        );
    }
}

#[test]
fn every_lesson_ends_with_its_authors_account_and_names_no_check() {
    for (name, model) in RUNS.iter() {
        let ending = model.flow().declared_ending().unwrap_or_else(|| panic!("{name}"));
        let captions = Vec::from_iter(model.shown_steps().map(|(_, text)| text));
        assert!(captions.iter().rev().take(2).any(|text| text == ending), "{name}");
        for check in
            model.recording.findings.iter().filter(|own| own.status == Some(Status::Violated))
        {
            assert!(captions.iter().all(|text| !text.contains(&check.name)), "{name}");
        }
    }
}

#[test]
fn new_partition_and_record_loss_are_not_shown_ahead_of_time() {
    assert!(!screen("02-grow", "about to get a second partition").contains("empty"));
    assert!(screen("02-grow", "This is out of order").contains("out of"));
    assert!(!screen("06-lost-ack", "b3 crashes").contains("✗"));
    let lost = screen("06-lost-ack", "does not have \"");
    assert!(lost.contains("b3 ✖ crashed  ✗ 1 lost") && lost.contains("≠Bob"), "{lost}");
    assert!(!lost.contains("✗Bob"), "only b3 has ever had the record:\n{lost}");
}

#[test]
fn consumer_row_shows_reprocessed_and_skipped_records() {
    let end = screen("03-commit-crash", "Result");
    assert!(end.contains("✓✓") && end.contains("2 repeated"), "{end}");
    assert!(end.contains("1 skipped"), "{end}");
    assert!(!screen("03-commit-crash", "crashes.").contains("skip"));
}

#[test]
fn only_eager_rebalance_stops_all_partitions() {
    let stopped = |screen: &str| {
        screen
            .lines()
            .filter(|line| {
                line.contains("orders-")
                    && line.rfind('░').max(line.rfind("unread")) > line.rfind('▆')
            })
            .count()
    };
    assert_eq!(stopped(&screen("10-rebalance", "packer-2 revokes partitions 2 and 3")), 4);
    let lesson = Scenario::embedded("10-rebalance").and_then(Result::ok).expect("it is valid");
    let sticky = lesson.with_settings(&lesson.rules[0].set).expect("the alternative is valid");
    let cooperative = walk(&model_of(sticky)).find(|(_, caption)| {
        caption.contains("cooperative") && caption.contains("revokes partition")
    });
    assert_eq!(stopped(&text(&cooperative.expect("a member revokes a partition").0, (80, 24))), 1);
}

#[test]
fn diagram_matches_caption() {
    assert!(screen("02-grow", "expands topic orders").contains("empty"));
    assert!(screen("10-rebalance", "packer-3 joins group").contains("packer-3 joins"));
    assert!(screen("08-cut-leader", "only b1 has the record").contains("old leader"));
    assert!(row(&screen("00-tour", "the leader crashes"), "✖").contains("b1"));
    let outage = read(include_str!("../../../../tests/data/scenarios/21-two-regions.toml"));
    let (recovery, _) = walk(&outage)
        .find(|(_, caption)| caption.contains("b1 recovers partition 0 without offsets 0 to 124"))
        .expect("b1 loses its unsynced records");
    let recovery = text(&recovery, (120, 32));
    assert!(recovery.contains("in the ISR without committed records"), "{recovery}");
}

#[test]
fn group_lag_is_measured_from_the_committed_offset() {
    let run = read(include_str!("../../../../tests/data/scenarios/03-commit-crash.toml"));
    let (mut model, _) = walk(&run)
        .find(|it| it.1.contains("Group billers commits offset 10"))
        .expect("the group commits");
    update(&mut model, ScreenMessage::NextPane);
    let read = text(&model, (80, 30));
    // Like Kafka's tools, the table has no lag for a group that has never committed.
    assert!(read.contains("packers 1 member, stable   billers 1 member, stable, lag 0"), "{read}");
}

#[test]
fn retention_figure_shows_clocks_and_segment_ages() {
    let skewed = screen("11-retention-skew", "b2 deletes offsets 0 to 2");
    let log_of = |broker| row(skewed.split(broker).nth(1).expect(broker), "hall");
    assert!(log_of("╭ b2").contains("✗hall") && !log_of("╭ b1").contains('✗'), "{skewed}");
    assert!(skewed.contains("ahead"), "{skewed}");
    let deleted = screen("11-retention", "deletes offsets");
    assert!(deleted.contains("deleted") && deleted.contains("active"), "{deleted}");
}

#[test]
fn shows_latest_value_per_key_and_transaction_outcomes() {
    let compacted = screen("12-price-list", "Result");
    assert!(
        row(&compacted, "before").contains("before cup pan lid cup lid pan")
            && row(&compacted, "gone").contains("gone pan gone cup lid pan"),
        "{compacted}"
    );
    assert_eq!(
        ["cup=4", "pan=8"].map(|entry| compacted.matches(entry).count()),
        [2, 2],
        "{compacted}"
    );
    assert!(!compacted.contains("skipped"), "{compacted}");
    let frames =
        Vec::from_iter(walk(&RUNS["13-transfers"]).map(|(model, _)| text(&model, (140, 40))));
    let end = frames.last().expect("the lesson has steps");
    assert!(row(end, "abort ").contains("Alice commit ×Erin abort Erin commit"), "{end}");
    assert!(frames.iter().any(|frame| frame.matches("last stable offset 0").count() == 2));
}

#[test]
fn attributes_identical_records_to_their_producers() {
    let writes: Vec<String> = walk(&generated("13-transfers"))
        .map(|(_, caption)| caption)
        .filter(|it| it.contains("writes \"Erin\""))
        .collect();
    assert!(writes[0].starts_with("bank ") && writes[1].starts_with("spare "), "{writes:?}");
}

#[test]
fn reported_loss_matches_client_summary() {
    let exhibits = MUSEUM.iter().map(|(name, _)| *name).filter(|name| name.starts_with("r1"));
    let mut lossy = 0;
    for (name, model) in exhibits.chain(RUNS.keys().copied()).map(|name| (name, generated(name))) {
        let result = model
            .flow()
            .steps()
            .iter()
            .rposition(|step| step.kind == StepKind::Result)
            .unwrap_or_else(|| panic!("{name}"));
        let (_, caption) = walk(&model).nth(result).expect("the step exists");
        let lost = model.recording.result.lost;
        assert_eq!(
            caption.contains(&format!(", {lost} of them lost")),
            lost > 0,
            "{name}: {caption}"
        );
        assert_eq!(caption.contains("of them lost"), lost > 0, "{name}: {caption}");
        lossy += u32::from(lost > 0);
    }
    assert!(lossy > tribunal_tests::quick_or(2, 5));
}

#[test]
fn animates_record_along_arrow() {
    let mut model = RUNS["05-two-seconds"].clone();
    model.unfolds_all = true;
    update(&mut model, ScreenMessage::BeatForward);
    update(&mut model, ScreenMessage::PlayOrPause);
    let mut columns = Vec::new();
    while model.animation_progress().is_some() {
        let rendered = text(&model, (80, 24));
        let line = rendered.lines().skip(3).find(|line| line.contains("Alice"));
        columns.extend(line.and_then(|line| Some(line[..line.find("Alice")?].chars().count())));
        update(&mut model, ScreenMessage::Passed(tribunal_core::Duration::from_millis(200)));
    }
    assert!(
        columns.len() > 3 && columns.is_sorted() && columns[0] + 5 < columns[columns.len() - 1],
        "{columns:?}"
    );
}

#[test]
fn tab_shows_the_table_and_back_tab_the_other_figures() {
    let mut model = read(include_str!("../../../../tests/data/scenarios/02-grow.toml"));
    update(&mut model, ScreenMessage::End);
    for is_table in [true, false] {
        update(&mut model, ScreenMessage::NextPane);
        assert_eq!(text(&model, (80, 24)).contains("partition b1 b2 b3"), is_table);
    }
    update(&mut model, ScreenMessage::PreviousPane);
    update(&mut model, ScreenMessage::PreviousPane);
    assert!(
        model.notice.as_deref() == Some("figure: replication")
            && text(&model, (80, 24)).contains("follower")
    );
}

#[test]
fn unknown_reference_or_figure_is_rejected() {
    for (key, error) in [
        ("refers-to = ['b4']", "`b4`"),
        ("refers-to = ['t-0@x']", "`t-0@x`"),
        ("figure = 'pie'", "pie"),
    ] {
        let text = format!("{CLUSTER}topics = [{{ name = 't' }}]\nlesson = {{ {key} }}");
        assert!(
            Scenario::read(&text, "test.toml").is_err_and(|it| it.to_string().contains(error)),
            "{key}"
        );
    }
}

#[test]
fn share_group_shows_owner_and_delivery_count() {
    let third = screen("22-share-groups", "(delivery 3)");
    assert!(row(&third, "try 3").contains("worker-1") && third.contains("lock "), "{third}");
    let end = screen("22-share-groups", "Share group workers accepted 3 and archived 1.");
    assert!(row(&end, "workers  ").contains("archived") && end.contains("stuck"), "{end}");
}

const CLUSTER: &str =
    "name = \"test\"\nprofile = \"fast\"\nduration = \"4s\"\ncluster = { brokers = 3 }\n";

#[test]
fn shows_notice_if_run_has_no_topics_or_no_consumers() {
    let mut empty = read(CLUSTER);
    assert!(text(&empty, (80, 24)).contains("No topic is created in this run."));
    update(&mut empty, ScreenMessage::End);
    empty.selection.arrangement = Some(super::diagram::Arrangement::Topics);
    assert!(text(&empty, (80, 24)).contains("no topic yet"));
    let producer = "topics = [{ name = \"t\" }]\n\
                    producers = [{ id = \"p\", topic = \"t\", send = [{ at = \"1s\", value = \
                    \"v\" }] }]";
    assert!(
        text(&read(&format!("{CLUSTER}{producer}")), (80, 24))
            .contains("No consumer reads the records in this run.")
    );
}

#[test]
fn stage_of_a_large_run_shows_the_selected_partition() {
    let mut model = read(
        "name = \"large\"\nprofile = \"fast\"\nduration = \"4s\"\ncluster = { brokers = 12 }\n\
         topics = [{ name = \"orders\", partitions = 60, replication-factor = 3 }]\n\
         producers = [{ id = \"shop\", topic = \"orders\", load = { from = \"1s\", until = \
         \"3s\", rate = 300, keys = 500 } }]\n\
         consumers = [{ id = \"c\", count = 7, group = \"packers\", topics = [\"orders\"] }]\n\
         faults = [{ at = \"2s\", crash = \"b12\" }]",
    );
    model.move_to(model.recording.last());
    model.chosen =
        model.recording.partitions.iter().position(|partition| partition.name == "orders-47");
    let figure = text(&model, (80, 24));
    assert!(["orders-47", "b8 ★ leader", "c-7"].iter().all(|it| figure.contains(it)), "{figure}");
    let mut table = model.clone();
    update(&mut table, ScreenMessage::NextPane);
    let rendered = text(&table, (80, 24));
    assert!(rendered.contains("▶orders-47") && rendered.contains(" in trouble"), "{rendered}");
    for (model, caption) in walk(&model) {
        SIZES.into_iter().for_each(|size| {
            assert_eq!(collisions(&frame(&model, size)), [""; 0], "{size:?}: {caption}");
        });
    }
}

#[test]
fn renders_every_layer_at_every_size() {
    let (name, interval) = tribunal_tests::quick_or(("13-transfers", 997), ("transactions", 2_999));
    let (_, text) = tribunal_core::scenario::embedded(name).expect("the scenario is built in");
    let mut model = read(text);
    for (index, step) in (0..model.recording.last().0).step_by(interval).enumerate() {
        model.move_to(Step(step));
        let toggled = Layer::ALL
            .into_iter()
            .enumerate()
            .filter(|(bit, _)| (index * 37) >> bit & 1 == 1)
            .map(|(_, layer)| layer)
            .collect();
        for (columns, rows) in [(0, 0), (1, 1), (20, 4), (60, 8), (80, 16), (400, 200)] {
            let options = FlowOptions {
                columns,
                rows,
                toggled: Clone::clone(&toggled),
                scrolled: step.into(),
                ..FlowOptions::default()
            };
            assert_eq!(
                model
                    .flow()
                    .frame(model.recording.events(), &model.view, model.cursor(), &options)
                    .columns,
                columns
            );
        }
    }
    if tribunal_tests::is_thorough() {
        assert!(walk(&model).all(|(_, caption)| caption.ends_with('.')));
    }
}

#[test]
fn sanitizes_keys_and_names() {
    let hostile = r#"
topics = [{ name = "t" }]
producers = [{ id = "p", topic = "t", send = [{ at = "1s", key = "<b>&\u001b[2J", value = "</svg>\n" }, { at = "1.1s", key = "日本" }] }]
consumers = [{ id = "c", group = "</text>\n\u202e", topics = ["t"], config = { "auto.offset.reset" = "earliest" } }]
lesson = { title = "<i>\u001b[31m", layers = ["keys", "group"] }
"#;
    let model = read(&format!("{CLUSTER}{hostile}"));
    for (model, _) in walk(&model) {
        let rendered = text(&model, (80, 24));
        assert!(
            rendered.lines().count() == 24 && !rendered.contains(['\u{1b}', '\u{202e}']),
            "{rendered}"
        );
    }
}
