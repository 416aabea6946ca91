//! Tests the layout at every step of every lesson and exhibit.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeMap;
use std::sync::LazyLock;
use tribunal_core::scenario::FigureKind;

use ratatui_core::layout::Rect;
use tribunal_core::scenario::MUSEUM;

use super::diagram::Diagram;
use super::layout::{Layout, lay_out};
use super::tests::{RUNS, SIZES, read};
use super::{FlowFrame, Item, Shape};
use crate::panes::canvas::width;
use crate::screen::tests::text;
use crate::screen::{Model, ScreenMessage, update};

pub(super) static EXHIBITS: LazyLock<BTreeMap<&str, Model>> =
    LazyLock::new(|| MUSEUM.iter().map(|(name, text)| (*name, read(text))).collect());

/// Returns the texts that overlap, leave the frame or touch the side of a box, and the boxes that
/// overlap each other or a link.
pub(super) fn collisions(frame: &FlowFrame) -> Vec<String> {
    let (mut occupied, mut problems) =
        (vec![None; (frame.columns * frame.rows).unsigned_abs() as usize], Vec::new());
    let mut boxes: Vec<[i32; 4]> = Vec::new();
    let overlap =
        |a: [i32; 4], b: [i32; 4]| a[0] <= b[1] && b[0] <= a[1] && a[2] <= b[3] && b[2] <= a[3];
    for item @ Item { shape, at: (x, y) } in &frame.items {
        let row = |columns: i32| (*x..x + columns).map(|x| (x, *y)).collect::<Vec<_>>();
        let cells = match shape {
            Shape::Text { text, .. } => row(width(text)),
            Shape::Note { text, width: available, .. }
            | Shape::Record { label: text, width: available, .. } => {
                row(width(text).max(*available))
            }
            Shape::Marker(_) => row(1),
            Shape::Card { width, height, .. } => {
                let area = [*x, x + width - 1, *y, y + height - 1];
                problems.extend(
                    boxes
                        .iter()
                        .any(|other| overlap(area, *other))
                        .then(|| format!("{item:?} covers another box")),
                );
                boxes.push(area);
                (*y..y + height).flat_map(|y| [(area[0], y), (area[1], y)]).collect()
            }
            Shape::Arrow { path, .. } => {
                let mut segments = path.windows(2).map(|it| {
                    [
                        it[0].0.min(it[1].0),
                        it[0].0.max(it[1].0),
                        it[0].1.min(it[1].1),
                        it[0].1.max(it[1].1),
                    ]
                });
                problems.extend(
                    segments
                        .any(|segment| boxes.iter().any(|area| overlap(segment, *area)))
                        .then(|| format!("{item:?} crosses a box")),
                );
                continue;
            }
            Shape::Bar { .. } | Shape::Sparkline(_) => continue,
        };
        for (x, y) in cells {
            if !(0..frame.columns).contains(&x) || !(0..frame.rows).contains(&y) {
                problems.push(format!("{item:?} does not fit"));
                break;
            }
            if let Some(other) =
                occupied[(y * frame.columns + x).unsigned_abs() as usize].replace(item)
            {
                problems.push(format!("{item:?} covers {other:?}"));
                break;
            }
        }
    }
    problems
}

/// Returns the words that are cut, the objects that appear twice, and the partitions that lack
/// their leader or their offsets.
fn omissions(diagram: &Diagram, Layout { frame, objects }: &Layout, brokers: usize) -> Vec<String> {
    let texts = || {
        frame.items.iter().filter_map(|item| match &item.shape {
            Shape::Text { text, .. }
            | Shape::Note { text, .. }
            | Shape::Record { label: text, .. } => Some((item.at, text.as_str())),
            _ => None,
        })
    };
    // The mark of an open transaction follows a label without a space.
    let is_cut = |word: &str| word.contains('…') && !matches!(word, "…" | "…?");
    let mut problems: Vec<String> = texts()
        .filter(|(_, text)| text.split(' ').any(is_cut))
        .map(|(_, text)| format!("`{text}` is cut"))
        .collect();
    problems.extend(
        objects
            .iter()
            .filter(|(id, _)| objects.iter().filter(|(other, _)| other == id).count() > 1)
            .map(|(id, _)| format!("{id:?} is repeated")),
    );
    // These figures draw no log of a topic, unless their author asks for it.
    let figure = diagram.figure.as_ref();
    if figure.is_some_and(|it| matches!(it.kind, FigureKind::Ownership | FigureKind::Quorum)) {
        return problems;
    }
    for (index, partition) in diagram.partitions.iter().enumerate() {
        let Some((_, area)) =
            objects.iter().find(|(id, _)| *id == super::diagram::ObjectId::Partition(partition.id))
        else {
            problems.extend(
                (index == diagram.main).then(|| "the main partition is missing".to_owned()),
            );
            continue;
        };
        let is_offset = |text: &str| {
            text == "empty"
                || text
                    .trim_start_matches("ends at ")
                    .starts_with(|first: char| first.is_ascii_digit())
        };
        let is_leader = |text: &str| {
            text.contains('★')
                || text.ends_with("no leader")
                || partition.leader.texts.iter().any(|own| own == text)
        };
        // Bands share the offsets above the first one.
        let is_band = diagram.figure.iter().flat_map(|it| &it.panels).any(|it| {
            it.columns.is_empty() && it.rows.iter().any(|row| row.partition == Some(partition.id))
        });
        let has_offsets = texts().any(|((x, y), text)| {
            // On the stage, a title can precede the offsets.
            (y == area.y
                || (y < area.y && is_band)
                || (figure.is_some() && y < area.y + area.height))
                && (area.x..frame.columns).contains(&x)
                && is_offset(text)
        });
        // A cluster of one broker has no leader to point out.
        let has_leader =
            brokers == 1 || texts().any(|((_, y), text)| y >= area.y && is_leader(text));
        problems.extend((!has_offsets || !has_leader).then(|| {
            format!("{:?} has offsets: {has_offsets}, a leader: {has_leader}", partition.id)
        }));
    }
    problems
}

fn problems(model: &Model, size: (i32, i32)) -> Vec<String> {
    let options = model.flow_options(size);
    let diagram = model.snapshot().diagram(&options, model.selection);
    let layout = lay_out(&diagram, &options);
    let is_broker = |process| matches!(process, tribunal_core::ids::ProcessId::Broker(_));
    let brokers = model.view.processes().iter().filter(|own| is_broker(own.process)).count();
    [collisions(&layout.frame), omissions(&diagram, &layout, brokers)].concat()
}

/// Returns the problems at the steps that `key` visits, at most one for each run.
fn check(
    runs: &BTreeMap<&str, Model>,
    key: &ScreenMessage,
    other_sizes: &[(i32, i32)],
) -> Vec<String> {
    let first_problem = |(name, model): (&&str, &Model)| {
        let mut model = model.clone();
        loop {
            let terminals = [(80, 24), (120, 32), (200, 60)].map(|(width, height)| {
                let areas = crate::panes::areas(&model, Rect::new(0, 0, width, height))
                    .expect("the terminal is large enough");
                (width.into(), areas.logs.height.into())
            });
            for size in terminals.iter().chain(other_sizes) {
                if let Some(problem) = problems(&model, *size).first() {
                    return Some(format!("{name} --at {} {size:?}: {problem}", model.cursor().0));
                }
            }
            let caption = crate::panes::flow::caption(&model).filter(|text| {
                text.len() > 150 && model.guide.index.is_none() && model.ending().len() < 2
            });
            let words = |text: &str| text.split_whitespace().collect::<String>();
            if caption
                .is_some_and(|caption| !words(&text(&model, (80, 24))).contains(&words(&caption)))
            {
                return Some(format!("{name} --at {}: the caption is cut", model.cursor().0));
            }
            let before = (model.cursor(), model.guide.index, model.guide.results.len());
            let message =
                if model.open_question().is_some() { ScreenMessage::Accept } else { key.clone() };
            update(&mut model, message);
            if before == (model.cursor(), model.guide.index, model.guide.results.len()) {
                return None;
            }
        }
    };
    tribunal_tests::first_or_all(runs).filter_map(first_problem).collect()
}

#[test]
fn every_step_of_every_lesson_is_complete_and_has_no_overlap() {
    let found = [
        check(&RUNS, &ScreenMessage::BeatForward, &SIZES[4..]),
        check(&RUNS, &ScreenMessage::MomentForward, &[]),
    ]
    .concat();
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn every_step_of_every_exhibit_is_complete_and_has_no_overlap() {
    let found = check(&EXHIBITS, &ScreenMessage::BeatForward, &[]);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
#[ignore = "slow"]
fn random_faults_cause_no_overlap_in_any_figure_or_size() {
    for name in ["shares", "transactions", "quorum"] {
        let mut model =
            read(tribunal_core::scenario::embedded(name).expect("the scenario is built in").1);
        let steps: Vec<_> = model.flow().steps().iter().map(|step| step.step).collect();
        for (index, step) in (0..).zip(steps.iter().step_by(1 + steps.len() / 60)) {
            model.move_to(*step);
            for figure in FigureKind::ALL {
                model.selection.figure = Some(figure);
                let options = model.flow_options((39 + index * 37 % 160, 8 + index * 7 % 45));
                let layout =
                    lay_out(&model.snapshot().diagram(&options, model.selection), &options);
                assert_eq!(
                    collisions(&layout.frame),
                    [""; 0],
                    "{name} at {step}, {figure:?}, {options:?}"
                );
            }
        }
    }
}

#[test]
fn wide_characters_keep_the_boxes_aligned() {
    let mut model = read(
        "name = 'wide'\nduration = '9s'\ncluster = { brokers = 1, config = { \
         'offsets.topic.replication.factor' = 1 } }\ntopics = [{ name = 't' }]
         producers = [{ id = 'p', topic = 't', send = [{ at = '6s', key = '日本🎉' }, { at = '7s', \
         key = 'e\u{301}' }] }]
         consumers = [{ id = 'c', group = '倉庫', topics = ['t'] }]",
    );
    update(&mut model, ScreenMessage::End);
    let figure = text(&model, (80, 24));
    let watermarks = Vec::from_iter(
        figure
            .lines()
            .filter_map(|it| it.split_once('┃'))
            .map(|it| unicode_width::UnicodeWidthStr::width(it.0)),
    );
    assert!(
        figure.contains("日本🎉")
            && watermarks.len() > 2
            && watermarks.iter().all(|it| *it == watermarks[0]),
        "{figure}"
    );
}
