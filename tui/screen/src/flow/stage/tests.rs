//! Tests the stage at every shown step of the lessons, the exhibits and some failing seeds.

use std::collections::BTreeMap;

use ratatui_core::layout::Rect;
use tribunal_core::Scenario;
use tribunal_core::trial::diagnosis::Diagnosis;

use super::{Area, Grid, Piece, StageLayout, WireLook, lay_out};
use crate::flow::layout_tests::EXHIBITS;
use crate::flow::plan::{Plan, common_plans};
use crate::flow::tests::{RUNS, model_of};
use crate::flow::walkthrough::SHOWN_MAX;
use crate::flow::{FlowStep, StepKind};
use crate::screen::Model;

/// The grids of a wide page and of a phone.
const PAGES: [Grid; 2] = [
    Grid { columns: 102, rows: 27, reserved: 0, record_rows: 2 },
    Grid { columns: 45, rows: 44, reserved: 0, record_rows: 2 },
];

fn terminals(model: &Model) -> [Grid; 3] {
    [(80, 24), (120, 32), (200, 60)].map(|(width, height)| {
        let areas = crate::panes::areas(model, Rect::new(0, 0, width, height))
            .expect("the terminal is large enough");
        let rows = areas.logs.height.into();
        let reserved = crate::panes::flow::text_rows(rows);
        Grid { columns: width.into(), rows, reserved, record_rows: 1 }
    })
}

fn stage(model: &Model, plan: &Plan, grid: Grid) -> StageLayout {
    let options = model.flow_options((grid.columns, grid.rows));
    let diagram = model.snapshot_at_cursor().staged(&options, model.selection, plan);
    lay_out(&diagram, grid)
}

/// Returns what the caption of the step names, but the stage does not show.
fn missing(model: &Model, layout: &StageLayout) -> Option<String> {
    let flow = model.flow();
    let index = flow.index_of(model.cursor())?;
    let (step, subject) = (flow.steps.get(index)?, &flow.captions.get(index)?.subject);
    let words = Vec::from_iter(layout.pieces.iter().flat_map(|piece| match piece {
        Piece::Text { text, .. } | Piece::Chip { text, .. } | Piece::Span { text, .. } => {
            Vec::from_iter(text.split([' ', ',', ':']))
        }
        _ => Vec::new(),
    }));
    let processes = subject.processes.iter().map(|it| flow.names.process(*it).to_string());
    let partitions = subject.partitions.iter().map(|it| flow.names.partition(*it));
    let is_shown = |name: &String| {
        // A topic with one partition needs no number.
        words.iter().any(|it| it == name || Some(*it) == name.strip_suffix("-0"))
    };
    let caption = &flow.captions.get(index)?.text;
    let absent = processes.chain(partitions).find(|it| caption.contains(it) && !is_shown(it));
    let has_arrow = layout.pieces.iter().any(|piece| {
        matches!(
            piece,
            Piece::Wire { look: WireLook::Active | WireLook::Broken | WireLook::Unused, .. }
        )
    });
    absent.or_else(|| {
        (is_message(step) && !has_arrow).then(|| format!("the arrow of {:?}", step.kind))
    })
}

fn is_message(step: &FlowStep) -> bool {
    use StepKind::{Acknowledge, Append, Commit, Read, Replicate, Retry};
    step.stop.is_none()
        && matches!(step.kind, Append | Replicate | Acknowledge | Read | Commit | Retry)
}

/// Returns the first problem of a run on each grid.
fn problems(name: &str, model: &Model, plan: &Plan, grids: &[Grid]) -> Option<String> {
    let mut model = model.clone();
    let steps = Vec::from_iter(model.shown_steps().map(|(step, _)| step.step));
    let mut places = vec![BTreeMap::<String, Area>::new(); grids.len()];
    for step in steps {
        model.move_to(step);
        for (grid, places) in grids.iter().zip(&mut places) {
            let layout = stage(&model, plan, *grid);
            let moved = layout.pieces.iter().find_map(|piece| {
                let Piece::Card { area, name, .. } = piece else { return None };
                (*places.entry(name.clone()).or_insert(*area) != *area)
                    .then(|| format!("{name} moves"))
            });
            let missing = || missing(&model, &layout).map(|it| format!("{it} is missing"));
            if let Some(problem) = moved.or_else(missing) {
                return Some(format!(
                    "{name} --at {} {}x{}: {problem}",
                    step.0, grid.columns, grid.rows
                ));
            }
        }
    }
    None
}

fn problems_alone(name: &str, model: &Model) -> Option<String> {
    let options = model.flow_options((0, 0));
    let plan = model
        .flow()
        .plan(model.recording.events(), &options, model.selection)
        .expect("the run has a stage");
    problems(name, model, plan, &[terminals(model).as_slice(), &PAGES].concat())
}

fn all_runs() -> impl Iterator<Item = (&'static str, &'static Model)> {
    RUNS.iter().chain(&*EXHIBITS).map(|(name, model)| (*name, model))
}

#[test]
fn actors_stand_still_and_each_caption_has_its_actors_and_its_arrow() {
    let found = Vec::from_iter(all_runs().filter_map(|(name, model)| problems_alone(name, model)));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn every_lesson_and_exhibit_has_its_declared_steps() {
    let is_wrong = |(_, model): &(_, &Model)| {
        !model.flow().is_directed || model.shown_steps().count() > SHOWN_MAX
    };
    assert_eq!(Vec::from_iter(all_runs().filter(is_wrong).map(|it| it.0)), [""; 0]);
}

#[test]
fn no_step_is_the_message_of_a_check_or_only_counts_writes() {
    let raw = all_runs().flat_map(|(name, model)| {
        let is_raw = |(step, text): &(&FlowStep, &str)| {
            (step.kind == StepKind::Violation && model.flow().violations.contains_key(&step.step))
                || (text.starts_with("In the last") && text.ends_with(" written."))
        };
        model.shown_steps().filter(is_raw).map(move |(_, text)| format!("{name}: {text}"))
    });
    assert_eq!(Vec::from_iter(raw), [""; 0]);
}

#[test]
fn each_fix_improves_its_measure_on_a_steady_stage() {
    let mut found = Vec::new();
    let fixable = all_runs().filter(|(_, model)| model.recording.scenario.is_some());
    for (name, original) in fixable.take(tribunal_tests::quick_or(6, usize::MAX)) {
        let mut model = original.clone();

        model.move_to(model.recording.last());
        if model.show_outcomes().is_err() {
            found.extend(model.fix().map(|fix| format!("{name}: {fix:?} cannot be applied")));
            continue;
        }
        let measurement = original.recording.measured_in(&model.recording).map(|it| it.0);
        if measurement.as_ref().is_none_or(|it| it.after >= it.before) {
            found.push(format!("{name}: {measurement:?}"));
        }
        let runs = [original, &model];
        let plans = common_plans(runs.map(|run| (run.flow(), run.recording.events())));
        let halves =
            terminals(original).map(|grid| Grid { rows: grid.rows / 2 - 1, reserved: 0, ..grid });
        // A phone shows one outcome below the other.
        let halves = [halves.as_slice(), &[Grid { columns: 66, ..PAGES[0] }, PAGES[1]]].concat();
        for (run, plan) in runs.into_iter().zip(&plans) {
            found.extend(problems(name, run, plan, &halves));
        }
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
#[ignore = "slow"]
fn failing_seeds_have_a_steady_stage() {
    let (mut found, mut count) = (Vec::new(), 0);
    for name in ["storm", "storm-plain", "groups", "transactions", "quorum"] {
        let scenario = Scenario::embedded(name).expect("it exists").expect("it is valid");

        let has_incident = |seed: &u64| Diagnosis::from_seed(&scenario, *seed).leading().is_some();
        for seed in (1..100).filter(has_incident).take(tribunal_tests::quick_or(2, 10)) {
            let model = model_of(scenario.with_seed(seed).expect("any seed is valid"));
            found.extend(problems_alone(&format!("{name} --seed {seed} "), &model));
            count += 1;
        }
    }
    assert!(count >= 10 && found.is_empty(), "{count} seeds: {found:#?}");
}

#[test]
#[ignore = "slow"]
fn small_version_has_no_more_steps_than_its_run() {
    let mut counts = Vec::new();
    for (name, key, value) in [
        ("safe-settings", "producer.shop.acks", "1"),
        ("squall", "truncation", "high-watermark"),
        ("late-commits", "commit-fencing", "off"),
    ] {
        let scenario = Scenario::embedded(name).expect("it exists").expect("it is valid");
        let scenario = scenario.with_settings(&[(key.into(), value.into())]).expect("it is valid");
        let fails = |seed: &u64| {
            let outcome = tribunal_core::Trial::new(&scenario).keep_trace(false).run(*seed);
            !outcome.verdict.failures.is_empty()
        };
        for seed in (1..100).filter(fails).take(tribunal_tests::quick_or(1, 3)) {
            let mut model = model_of(scenario.with_seed(seed).expect("any seed is valid"));
            let full = model.step_number().1;
            model.shrink_run(&mut |_| std::ops::ControlFlow::Continue(()));
            assert!(model.is_shrunk(), "{name} --seed {seed}");
            counts.push((name, seed, full, model.step_number().1));
        }
    }
    assert!(counts.len() >= 3 && counts.iter().all(|it| it.3 <= it.2), "{counts:?}");
}
