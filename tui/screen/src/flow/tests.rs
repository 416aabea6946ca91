//! Tests the Flow view on every lesson, and on runs that are empty, large or have hostile names.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use tribunal::check::Status;
use tribunal::scenario::{LESSONS, Layer, MUSEUM};
use tribunal::{Scenario, Step};

use super::words::width;
use super::{FlowFrame, FlowOptions, Item, Marker, RecordState, Shape, StepKind};
use crate::screen::result::Judgement;
use crate::screen::tests::text;
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, update};

/// The sizes of the diagram in terminals of 80x24 and 140x45, and in the four forms of the animation.
const SIZES: [(i32, i32); 6] = [(80, 16), (132, 34), (84, 22), (96, 19), (66, 20), (52, 26)];

fn model_of(scenario: Scenario) -> Model {
    let mut outcome = tribunal::run(&scenario, scenario.seed);
    let trace = outcome.trace.take().expect("the trace is kept");
    let mut model = Model::new(Arc::new(Recording::of_run(trace, scenario, Some(Judgement::of(outcome)))));
    model.shows = ViewKind::Flow;
    model.move_to_opening();
    model
}

fn read(text: &str) -> Model {
    model_of(Scenario::read(text, "test.toml").unwrap_or_else(|error| panic!("{error}")))
}

static RUNS: LazyLock<BTreeMap<&str, Model>> = LazyLock::new(|| LESSONS.iter().map(|(name, text)| (*name, read(text))).collect());

fn frame(model: &Model, size: (i32, i32)) -> FlowFrame {
    model.flow().frame(model.recording.events(), &model.view, model.cursor(), &model.flow_options(size))
}

/// Returns the model at each step of the Flow view, with the step's caption.
fn walk(model: &Model) -> impl Iterator<Item = (Model, String)> {
    let mut current = model.clone();
    model.flow().steps().iter().map(move |step| {
        current.move_to(step.step);
        (current.clone(), crate::panes::flow::caption(&current).expect("every step has a caption"))
    })
}

/// Returns the screen at the first step of a lesson whose caption contains `words`.
fn screen(lesson: &str, words: &str) -> String {
    let (model, _) =
        walk(&RUNS[lesson]).find(|(_, caption)| caption.contains(words)).unwrap_or_else(|| panic!("{lesson}: {words}"));
    text(&model, (80, 24))
}

/// Returns the words of the first row that contains `of`, without the arrows.
fn row(screen: &str, of: &str) -> String {
    let line = screen.lines().find(|line| line.contains(of)).unwrap_or_else(|| panic!("no row with `{of}`:\n{screen}"));
    line.replace(['─', '━', '╌', '▶', '┌', '┐', '└', '├', '┬', '┴', '┼'], " ").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the texts and records that leave the frame or cover each other.
fn collisions(frame: &FlowFrame) -> Vec<String> {
    let (mut taken, mut wrong) = (BTreeMap::new(), Vec::new());
    for item @ Item { shape, at: (x, y) } in &frame.items {
        let (room, needed) = match shape {
            Shape::Text { text, .. } => (width(text), width(text)),
            Shape::Note { text, width: room, .. } | Shape::Record { label: text, width: room, .. } => (*room, width(text)),
            Shape::Sparkline(levels) => (super::cast::columns(levels.len()), 0),
            Shape::Marker(_) => (1, 1),
            Shape::Card { .. } | Shape::Arrow { .. } | Shape::Bar { .. } => continue,
        };
        if needed > room || *x < 0 || x + room > frame.columns || !(0..frame.rows).contains(y) {
            wrong.push(format!("{item:?} does not fit"));
        }
        let other = (*x..x + room).filter_map(|x| taken.insert((x, *y), item)).find(|other| *other != item);
        wrong.extend(other.map(|other| format!("{item:?} covers {other:?}")));
    }
    wrong
}

#[test]
fn every_lesson_has_a_title_and_reaches_its_key_point_within_40_steps() {
    for (name, model) in RUNS.iter() {
        let lesson = model.recording.scenario.as_ref().expect("it has a scenario").lesson();
        assert!(!lesson.title.is_empty() && lesson.flow.layers.is_some(), "{name}");
        let (mut model, mut presses) = (model.clone(), 0);
        while !crate::panes::flow::caption(&model).expect("the arrow key stops at captions").starts_with("Key point: ") {
            update(&mut model, ScreenMessage::BeatForward);
            presses += 1;
            assert!(presses < 40, "{name}");
        }
        assert_eq!(model.step_after(model.cursor()), None, "{name}: the key point is the last step");
    }
}

#[test]
fn the_guide_of_a_lesson_explains_every_check_that_the_lesson_violates() {
    let mut explained = 0;
    for (name, model) in RUNS.iter() {
        for finding in model.recording.findings.iter().filter(|finding| finding.status == Some(Status::Violated)) {
            let mut texts = model.recording.guide.moments.iter().map(|moment| &moment.text);
            assert!(texts.any(|text| text.contains(&finding.name)), "{name} does not explain {}", finding.name);
            explained += 1;
        }
    }
    assert!(explained > 0);
}

#[test]
fn nothing_overlaps_and_no_word_is_cut_in_any_step_of_any_lesson() {
    for (name, model) in RUNS.iter() {
        for (model, caption) in walk(model) {
            for size in SIZES {
                let frame = frame(&model, size);
                assert!(frame.rows <= size.1, "{name} at {size:?} has {} rows: {caption}", frame.rows);
                assert_eq!(collisions(&frame), [""; 0], "{name} at {size:?}: {caption}");
                let is_cut = |item: &&Item| matches!(&item.shape, Shape::Text { text, .. } | Shape::Record { label: text, .. } if text.len() > 3 && text.contains('…'));
                assert_eq!(frame.items.iter().find(is_cut), None, "{name} at {size:?}");
            }
            let shown = text(&model, (80, 24)).split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(shown.contains(&caption), "{name}: the caption is cut: {caption}");
        }
    }
}

#[test]
fn rows_keep_their_places_throughout_a_lesson() {
    for name in ["02-grow", "06-lost-ack", "10-rebalance", "13-transfers"] {
        let mut rows = BTreeMap::new();
        for (model, _) in walk(&RUNS[name]) {
            for target in frame(&model, SIZES[0]).targets {
                if let super::Target::Partition { partition, at, .. } = target {
                    assert_eq!(*rows.entry(partition).or_insert(at), at, "{name}: {partition:?}");
                }
            }
        }
        assert!(!rows.is_empty());
    }
}

#[test]
fn a_partition_and_a_lost_record_appear_only_when_they_exist() {
    assert!(!screen("02-grow", "about to get a third partition").contains("partition 2  "));
    assert_eq!(row(&screen("02-grow", "This is out of order"), "c-3"), "Bob ┃ c-3 lag 0");
    assert!(!screen("06-lost-ack", "b3 crashes").contains("E✗"));
    let lost = screen("06-lost-ack", "does not have \"E\"");
    assert!(row(&lost, "b1 leader").contains("a ┃ E✗") && row(&lost, "(E)").contains("b3 down a ┃ (E)"), "{lost}");
    assert!(!row(&lost, "b2 follower").contains('✗'), "only the leader's log shows the hole:\n{lost}");
}

#[test]
fn a_track_shows_which_records_were_repeated_and_which_were_skipped() {
    let end = screen("03-commit-crash", "Result");
    assert!(row(&end, "c1 in packers").contains("2× 2× 2× 2× 2× 2× 2× ✓ ✓ ✓ ▲"), "{end}");
    assert!(row(&end, "c2 in billers").contains("✓ ✓ ✓ ✓ ✓ ✓ ✓ ! ! ! ▲"), "{end}");
    // Until the consumer restarts, its committed records may still be processed.
    assert!(!row(&screen("03-commit-crash", "c2 crashes"), "c2 in billers").contains('!'));
}

#[test]
fn the_group_layer_shows_that_only_an_eager_rebalance_stops_every_partition() {
    let stopped = |screen: &str| screen.lines().filter(|line| line.contains("▶ partition") && line.contains("no owner")).count();
    assert_eq!(stopped(&screen("10-rebalance", "In group eager, e1 and e2 revoke")), 4);
    let cooperative =
        walk(&RUNS["10-rebalance"]).find(|(_, caption)| caption.contains("cooperative") && caption.contains("revokes partition"));
    assert_eq!(stopped(&text(&cooperative.expect("a member revokes a partition").0, (80, 24))), 1);
}

#[test]
fn the_diagram_agrees_with_its_caption() {
    assert!(screen("02-grow", "expands topic orders").contains("partition 2  "));
    assert!(screen("10-rebalance", "e3 leaves").contains("e3 left"));
    // The acknowledgment comes from the leader that has been replaced.
    assert!(screen("08-cut-leader", "only b1 has the record").contains("━▶ b1 old leader"));
    // The partition's new owner is not the consumer that processes this record.
    assert!(!screen("09-slow-poll", "c1 processes \"Niaj\" (a tray)").contains("━▶ c2"));
    assert!(screen("00-tour", "b1 crashes").contains("ISR: 2 up, 1 down"));
    assert!(row(&screen("21-two-regions", "b1 recovers partition 0 without offsets 0 to 124"), "b3 east").contains('▆'));
}

#[test]
fn the_lag_of_a_group_counts_the_records_that_it_has_read_but_not_committed() {
    let read = screen("03-commit-crash", "Group billers commits offset 10");
    assert!(row(&read, "c1 in packers").ends_with("lag 10") && row(&read, "c2 in billers").ends_with("lag 0"), "{read}");
}

#[test]
fn the_time_layer_shows_clocks_and_the_age_of_each_segment() {
    let skewed = screen("11-retention-skew", "b1 deletes offsets 0 to 10");
    assert!(row(&skewed, "6 s ahead").contains("clock 00:00:11 00:00:17 (6 s ahead) 00:00:05 (6 s behind)"), "{skewed}");
    assert!(row(&skewed, "b2 follower").contains("deleted") && !row(&skewed, "b3 leader").contains("deleted"), "{skewed}");
    assert!(row(&screen("11-retention", "The first segment is closed"), " s old").contains("0.8 s old active, 0.1 s old"));
}

#[test]
fn the_keys_and_transactions_layers_show_what_consumers_end_up_with() {
    let compacted = screen("12-price-list", "Result");
    assert!(row(&compacted, "pan ").contains("· pan · · jug cup lid pot jug"), "{compacted}");
    assert_eq!(row(&compacted, "Table of late"), "Table of late cup=4 jug=6 pan=9 pot=8");
    let transfers = screen("13-transfers", "Result");
    assert!(row(&transfers, "Alice").contains("Alice ◆ Carol× ◇ Erin× ◇ Erin ◆┃"), "{transfers}");
    let (open, _) =
        walk(&RUNS["13-transfers"]).find(|(_, caption)| caption.starts_with("Both records")).expect("the guide stops there");
    let items = frame(&open, SIZES[0]).items;
    assert_eq!(items.iter().filter(|item| matches!(item.shape, Shape::Record { state: RecordState::Open, .. })).count(), 2);
    assert!(items.iter().any(|item| item.shape == Shape::Marker(Marker::StableOffset)));
}

#[test]
fn a_record_is_attributed_to_its_producer_even_if_another_producer_sends_the_same_record() {
    let writes: Vec<String> =
        walk(&RUNS["13-transfers"]).map(|(_, caption)| caption).filter(|it| it.contains("writes \"Erin\"")).collect();
    assert!(writes[0].starts_with("bank ") && writes[1].starts_with("spare "), "{writes:?}");
}

#[test]
fn the_result_reports_a_loss_exactly_if_the_client_summary_does() {
    let exhibits = MUSEUM.iter().filter(|(name, _)| name.starts_with("r1")).map(|(name, text)| (*name, read(text)));
    let mut lossy = 0;
    for (name, model) in exhibits.chain(RUNS.iter().map(|(name, model)| (*name, model.clone()))) {
        let result =
            model.flow().steps().iter().rposition(|step| step.kind == StepKind::Result).unwrap_or_else(|| panic!("{name}"));
        let (_, caption) = walk(&model).nth(result).expect("the step exists");
        let lost = model.recording.result.lost;
        assert_eq!(caption.contains(&format!(", {lost} of them lost")), lost > 0, "{name}: {caption}");
        assert_eq!(caption.contains("of them lost"), lost > 0, "{name}: {caption}");
        lossy += u32::from(lost > 0);
    }
    assert!(lossy > 5);
}

#[test]
fn a_record_travels_along_its_arrow_during_playback() {
    let mut model = RUNS["05-two-seconds"].clone();
    update(&mut model, ScreenMessage::BeatForward);
    update(&mut model, ScreenMessage::PlayOrPause);
    let mut columns = Vec::new();
    while model.flight().is_some() {
        let shown = text(&model, (80, 24));
        columns.extend(
            shown
                .lines()
                .find(|line| line.contains("(Alice)") || line.contains("Alice"))
                .and_then(|line| Some(line[..line.find("Alice")?].chars().count())),
        );
        update(&mut model, ScreenMessage::Passed(tribunal::Duration::from_millis(200)));
    }
    assert!(columns.len() > 3 && columns.is_sorted() && columns[0] + 10 < columns[columns.len() - 1], "{columns:?}");
}

#[test]
fn enter_and_tab_switch_layers_on_and_off() {
    let mut model = RUNS["02-grow"].clone();
    let layers = |model: &Model| model.flow().layers(model.cursor(), &model.flow_options((80, 16)));
    update(&mut model, ScreenMessage::Open);
    assert!(text(&model, (80, 24)).contains("follower"));
    update(&mut model, ScreenMessage::NextPane);
    assert!(layers(&model).contains(&Layer::Group) && text(&model, (100, 40)).contains("c-1 partition 0"));
    update(&mut model, ScreenMessage::Open);
    update(&mut model, ScreenMessage::PreviousPane);
    assert_eq!(layers(&model), layers(&RUNS["02-grow"]));
}

#[test]
fn the_share_layer_shows_the_holder_and_the_delivery_count_of_each_record() {
    let third = screen("22-share-groups", "(delivery 3)");
    assert!(row(&third, "●3").contains("✓ ✓ △●3") && row(&third, "offset 2: w-").contains(", delivery 3"), "{third}");
    let end = screen("22-share-groups", "Share group workers accepted 5 and archived 1.");
    assert!(row(&end, "in workers").contains("✓ ✓ ✗ ✓ ✓ ✓ △") && row(&end, "in packers").contains("stuck"), "{end}");
}

#[test]
fn nothing_overlaps_in_a_run_with_share_groups_and_random_faults() {
    let model = read(tribunal::scenario::embedded("shares").expect("it is built in").1);
    for (model, caption) in walk(&model).step_by(7).take(40) {
        SIZES.into_iter().for_each(|size| assert_eq!(collisions(&frame(&model, size)), [""; 0], "{size:?}: {caption}"));
    }
}

const CLUSTER: &str = "name = \"test\"\nedition = 2\nduration = \"4s\"\ncluster = { brokers = 3 }\n";

#[test]
fn a_run_without_topics_or_consumers_says_so() {
    assert!(text(&read(CLUSTER), (80, 24)).contains("This run has no topic, so there are no records to show."));
    let producer =
        "topics = [{ name = \"t\" }]\nproducers = [{ id = \"p\", topic = \"t\", send = [{ at = \"1s\", value = \"v\" }] }]";
    assert!(text(&read(&format!("{CLUSTER}{producer}")), (80, 24)).contains("No consumer reads the records in this run."));
}

#[test]
fn a_large_run_shows_one_page_of_partitions_and_counts_the_others() {
    let mut model = read(
        "name = \"large\"\nedition = 2\nduration = \"4s\"\ncluster = { brokers = 12 }\n\
         topics = [{ name = \"orders\", partitions = 60, replication-factor = 3 }]\n\
         producers = [{ id = \"shop\", topic = \"orders\", load = { from = \"1s\", until = \"3s\", rate = 300, keys = 500 } }]\n\
         consumers = [{ id = \"c\", count = 7, group = \"packers\", topics = [\"orders\"] }]\n\
         faults = [{ at = \"2s\", crash = \"b12\" }]",
    );
    model.move_to(model.recording.last());
    model.chosen = model.recording.partitions.iter().position(|partition| partition.name == "orders-47");
    let shown = text(&model, (80, 24));
    assert!(shown.contains("partition 47") && !shown.contains("partition 0 "), "{shown}");
    assert!(row(&shown, "more partitions").contains("not in sync") && row(&shown, "Brokers").contains("b12 down"), "{shown}");
    for (model, caption) in walk(&model) {
        SIZES.into_iter().for_each(|size| assert_eq!(collisions(&frame(&model, size)), [""; 0], "{size:?}: {caption}"));
    }
}

#[test]
fn every_layer_can_be_drawn_at_every_size_in_a_run_with_random_faults() {
    let (_, text) = tribunal::scenario::embedded("transactions").expect("it is built in");
    let mut model = read(text);
    for (nth, step) in (0..model.recording.last().0).step_by(2_999).enumerate() {
        model.move_to(Step(step));
        let toggled =
            Layer::ALL.into_iter().enumerate().filter(|(bit, _)| (nth * 37) >> bit & 1 == 1).map(|(_, layer)| layer).collect();
        for (columns, rows) in [(0, 0), (1, 1), (20, 4), (60, 8), (80, 16), (400, 200)] {
            let options =
                FlowOptions { columns, rows, toggled: Clone::clone(&toggled), scrolled: step.into(), ..FlowOptions::default() };
            assert_eq!(model.flow().frame(model.recording.events(), &model.view, model.cursor(), &options).columns, columns);
        }
    }
    assert!(walk(&model).all(|(_, caption)| caption.ends_with('.')));
}

#[test]
fn keys_and_names_stay_text() {
    let hostile = r#"
topics = [{ name = "t" }]
producers = [{ id = "p", topic = "t", send = [{ at = "1s", key = "<b>&\u001b[2J", value = "</svg>\n" }, { at = "1.1s", key = "日本" }] }]
consumers = [{ id = "c", group = "</text>\n\u202e", topics = ["t"], config = { "auto.offset.reset" = "earliest" } }]
lesson = { title = "<i>\u001b[31m", layers = ["keys", "group"] }
"#;
    let model = read(&format!("{CLUSTER}{hostile}"));
    for (model, _) in walk(&model) {
        let shown = text(&model, (80, 24));
        assert!(shown.lines().count() == 24 && !shown.contains(['\u{1b}', '\u{202e}']), "{shown}");
    }
}
