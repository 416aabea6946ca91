//! Tests the drawn pieces at every shown step of the lessons, the exhibits, some failing seeds and
//! their fixes. `TRIBUNAL_THOROUGH=1` tests 100 seeds, and `TRIBUNAL_FIRST_SEED` selects others.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeMap;

use ratatui_core::layout::Rect;
use tribunal_core::Scenario;
use tribunal_core::ids::{ProcessId, TopicPartition};
use tribunal_core::scenario::internal::with_requirements;
use tribunal_core::trace::view::{PartitionView, ReplicaView};

use super::{Area, CardLook, Grid, Piece, StageLayout, WireLook, lay_out, to_cells};
use crate::flow::diagram::ObjectId;
use crate::flow::layout_tests::{EXHIBITS, collisions};
use crate::flow::plan::{Plan, common_plan};
use crate::flow::subject::words;
use crate::flow::tests::{RUNS, model_of};
use crate::flow::walkthrough::SHOWN_MAX;
use crate::flow::{FlowOptions, RecordState, StepKind};
use crate::panes::ViewKind;
use crate::screen::Model;

/// The grids of a wide page and of a phone.
const PAGES: [Grid; 2] = [
    Grid { columns: 102, rows: 27, reserved: 0, record_rows: 2 },
    Grid { columns: 45, rows: 44, reserved: 0, record_rows: 2 },
];
/// The runs whose subject needs volume.
const TABLES: [&str; 2] = ["14-lag", "p4-slow-broker"];

/// A stage at one step of a run.
struct Frame<'a> {
    run: &'a Model,
    grid: Grid,
    layout: StageLayout,
}

fn contains(area: Area, (x, y): (i32, i32)) -> bool {
    (area.x..area.right()).contains(&x) && (area.y..area.bottom()).contains(&y)
}

impl<'a> Frame<'a> {
    fn new(run: &'a Model, plan: &Plan, grid: Grid, selected: Option<TopicPartition>) -> Self {
        let options = FlowOptions { selected, ..run.flow_options((grid.columns, grid.rows)) };
        let diagram = run.snapshot_at_cursor().staged(&options, run.selection, plan);
        Self { run, grid, layout: lay_out(&diagram, grid) }
    }

    fn texts(&self) -> impl Iterator<Item = ((i32, i32), &str)> {
        self.layout.pieces.iter().filter_map(|piece| match piece {
            Piece::Text { at, text, .. }
            | Piece::Chip { at, text, .. }
            | Piece::Message { at, text, .. } => Some((*at, text.as_str())),
            _ => None,
        })
    }

    fn area(&self, id: ObjectId) -> Option<Area> {
        self.layout.objects.iter().find(|(own, _)| *own == id).map(|(_, area)| *area)
    }

    fn partitions(&self) -> Vec<TopicPartition> {
        let partition = |(id, _): &(ObjectId, Area)| match id {
            ObjectId::Partition(id) => Some(*id),
            _ => None,
        };
        self.layout.objects.iter().filter_map(partition).collect()
    }

    /// Returns whether a process has a box, or is the broker in the title of a log.
    fn has_process(&self, process: ProcessId) -> bool {
        let name = self.run.flow().names.process(process);
        let logs =
            self.partitions().into_iter().filter_map(|id| self.area(ObjectId::Partition(id)));
        let logs = Vec::from_iter(logs);
        self.area(ObjectId::Process(process)).is_some()
            || self.texts().any(|(at, text)| {
                words(text).next() == Some(&name) && logs.iter().any(|log| contains(*log, at))
            })
    }

    /// Returns a process, a partition or a record that the caption names, but that is not an object.
    fn missing(&self) -> Option<String> {
        let flow = self.run.flow();
        let index = flow.index_of(self.run.cursor())?;
        let caption = flow.captions.get(index)?;
        if let Some(process) = flow.named_processes(index).find(|own| !self.has_process(*own)) {
            return Some(flow.names.process(process).into_owned());
        }
        let is_named = |id: &&TopicPartition| {
            words(&caption.text).any(|word| word == flow.names.partition(**id))
                || caption.text.contains(&format!("partition {}", id.partition))
        };
        let mut partitions = caption.subject.partitions.iter().filter(is_named);
        if let Some(id) = partitions.find(|id| !self.partitions().contains(id)) {
            return Some(flow.names.partition(*id));
        }
        caption.subject.records.iter().find_map(|digest| {
            let key = flow.history.sent.get(digest)?.record.key.as_ref()?;
            let key = String::from_utf8_lossy(key).into_owned();
            let has_key = |text: &str| words(text).any(|word| word == key);
            let has_tile =
                self.layout.pieces.iter().any(
                    |piece| matches!(piece, Piece::Record { record, .. } if has_key(&record.key)),
                );
            let is_drawn = has_tile || self.texts().any(|(_, text)| has_key(text));
            (has_key(&caption.text) && !is_drawn).then(|| format!("the record {key}"))
        })
    }

    fn lacks_arrow(&self) -> Option<String> {
        use StepKind::{Acknowledge, Append, Commit, Read, Replicate, Retry};
        let flow = self.run.flow();
        let index = flow.index_of(self.run.cursor())?;
        let (step, subject) = (flow.steps.get(index)?, &flow.captions.get(index)?.subject);
        // An author can describe a message without its client.
        let is_omitted = |process: &ProcessId| {
            matches!(process, ProcessId::Client(_)) && !self.has_process(*process)
        };
        if flow.is_directed && subject.processes.iter().any(is_omitted) {
            return None;
        }
        let is_used = |piece: &Piece| matches!(piece, Piece::Wire { look, .. } if ![WireLook::Idle, WireLook::Slow].contains(look));
        let is_message =
            matches!(step.kind, Append | Replicate | Acknowledge | Read | Commit | Retry);
        let partition = step.partition.and_then(|id| self.run.view.partition(id));
        let has_no_receiver = partition.is_some_and(|own| own.leader_id().is_none());
        (is_message
            && !has_no_receiver
            && step.stop.is_none()
            && !self.layout.pieces.iter().any(is_used))
        .then(|| format!("the arrow of {:?}", step.kind))
    }

    /// Returns the replica whose box contains a point.
    fn replica_at(&self, view: &'a PartitionView, at: (i32, i32)) -> Option<&'a ReplicaView> {
        view.replicas.iter().find(|replica| {
            self.layout.pieces.iter().any(|piece| {
                matches!(piece, Piece::Card { area, name, .. }
                    if *name == replica.broker.to_string() && contains(*area, at))
            })
        })
    }

    /// Returns a record or a high watermark that differs from the state of its replica.
    fn wrong_record(&self) -> Option<String> {
        let (view, history) = (&self.run.view, &self.run.flow().history);
        self.layout.pieces.iter().find_map(|piece| {
            let Piece::Record { area, record, place: Some((id, offset)), .. } = piece else {
                return None;
            };
            let (partition, digest) = (view.partition(*id)?, record.digest?);
            let replica = self.replica_at(partition, (area.x, area.y));
            let stores =
                |own: &ReplicaView| own.record(*offset).is_some_and(|own| own.digest == digest);
            let is_right = match record.state {
                RecordState::Lost => history.lost(view, *id).any(|lost| lost.digest == digest),
                _ => replica.map_or_else(
                    || partition.replicas.iter().any(stores) || partition.is_cleaned_up(*offset),
                    stores,
                ),
            };
            let is_misplaced = self.layout.pieces.iter().any(|other| match (other, replica) {
                (Piece::Watermark { area: line }, Some(replica)) if line.y == area.y => {
                    let is_committed = *offset < replica.high_watermark.min(replica.end);
                    is_committed != (area.x < line.x)
                }
                _ => false,
            });
            (!is_right || is_misplaced)
                .then(|| format!("{} at offset {offset} is wrong", record.key))
        })
    }

    /// Returns a text with an offset or a leader's star that no drawn partition has.
    fn wrong_text(&self) -> Option<String> {
        let views = self.partitions().into_iter().filter_map(|id| self.run.view.partition(id));
        let views = Vec::from_iter(views);
        let is_wrong = |(at, text): &((i32, i32), &str)| {
            let after = |label: &str| words(text.split_once(label)?.1).next()?.parse::<u64>().ok();
            let has = |test: &dyn Fn(&PartitionView) -> bool| views.iter().any(|view| test(view));
            let star = views.iter().find_map(|view| Some((view, self.replica_at(view, *at)?)));
            after("high watermark ").is_some_and(|number| {
                !has(&|view| view.replicas.iter().any(|own| own.high_watermark.0 == number))
            }) || after("committed offset ").is_some_and(|number| {
                !has(&|view| view.commits.iter().any(|own| own.offset.0 == number))
            }) || after(": position ").is_some_and(|number| {
                !has(&|view| view.readers.iter().any(|own| own.position.0 == number))
            }) || star.is_some_and(|(view, replica)| {
                text.starts_with('★') && view.leader_id() != Some(replica.broker)
            })
        };
        self.texts().find(is_wrong).map(|(_, text)| format!("`{text}` is wrong"))
    }

    /// Returns a text that is cut, leaves the grid or covers another one.
    fn cut(&self) -> Option<String> {
        let is_cut = |word: &str| word.contains('…') && word != "…";
        let shortened = self.texts().find(|(_, text)| text.split(' ').any(is_cut));
        let rows = self.grid.rows.max(self.layout.rows);
        let cells = to_cells(self.layout.clone(), rows, false);
        let shortened = shortened.map(|(_, text)| format!("`{text}` is cut"));
        shortened.or_else(|| collisions(&cells.frame).into_iter().next())
    }

    /// `places` has the boxes of the earlier steps.
    fn problem(&self, has_caption: bool, places: &mut BTreeMap<String, Area>) -> Option<String> {
        let moved = self.layout.pieces.iter().find_map(|piece| {
            let Piece::Card { area, name, look } = piece else { return None };
            let has_moved = *places.entry(name.clone()).or_insert(*area) != *area;
            let is_client = self
                .run
                .flow()
                .names
                .processes()
                .any(|(process, own)| own == name && matches!(process, ProcessId::Client(_)));
            (has_moved || (is_client && *look == CardLook::Flat)).then(|| format!("{name} moves"))
        });
        let flow = self.run.flow();
        let step = flow.index_of(self.run.cursor()).map(|index| &flow.steps[index]);
        let has_caption = has_caption && step.is_some_and(|step| step.matters);
        let missing = || self.missing().or_else(|| self.lacks_arrow()).filter(|_| has_caption);
        let problem = moved
            .or_else(|| missing().map(|name| format!("{name} is missing")))
            .or_else(|| self.wrong_record())
            .or_else(|| self.wrong_text())
            .or_else(|| self.cut())?;
        let Grid { columns, rows, .. } = self.grid;
        let caption = crate::panes::flow::caption(self.run).unwrap_or_default();
        Some(format!("at {}, {columns}x{rows}: {problem} ({caption})", self.run.now()))
    }
}

fn terminals(model: &Model) -> [Grid; 2] {
    [(80, 24), (120, 32)].map(|(width, height)| {
        let areas = crate::panes::areas(model, Rect::new(0, 0, width, height));
        let rows = areas.expect("the terminal is large enough").logs.height.into();
        Grid { columns: width.into(), rows, reserved: 0, record_rows: 1 }
    })
}

/// Returns the first problem of a run's stage.
fn problem_alone(model: &Model) -> Option<String> {
    let options = model.flow_options((0, 0));
    let plan = model.flow().plan(model.recording.events(), &options, model.selection)?;
    let (mut run, grids) = (model.clone(), [terminals(model), PAGES].concat());
    let mut places = vec![BTreeMap::new(); grids.len()];
    model.shown_steps().find_map(|(step, _)| {
        run.move_to(step.step);
        let mut all = grids.iter().zip(&mut places);
        all.find_map(|(grid, places)| Frame::new(&run, plan, *grid, None).problem(true, places))
    })
}

/// Returns the first problem of the stacked outcomes, in each terminal in which they are stages.
fn problem_with_fix(compared: &Model) -> Option<String> {
    let runs = [compared.other.as_deref()?, compared];
    let plan = common_plan(runs.map(|run| (run.flow(), run.recording.events())));
    let halves = terminals(compared).map(|grid| Grid { rows: grid.rows / 2 - 1, ..grid });
    let mut grids =
        Vec::from_iter(halves.into_iter().filter(|own| plan.fits((own.columns, own.rows))));
    grids.extend([Grid { columns: 66, ..PAGES[0] }, PAGES[1]]);
    let mut model = compared.clone();
    let mut places = vec![BTreeMap::new(); grids.len()];
    (0..compared.paired_steps()?.len()).find_map(|index| {
        model.move_to_pair(index);
        // The first and the last pair have a common caption.
        let pairs = model.paired_steps()?;
        let captions =
            pairs[index].advances.map(|own| own && (1..pairs.len() - 1).contains(&index));
        let runs = [model.other.as_deref()?, &model];
        grids.iter().zip(&mut places).find_map(|(grid, places)| {
            let frames = runs.map(|run| Frame::new(run, &plan, *grid, model.paired_partition()));
            let [first, second] = frames.each_ref().map(Frame::partitions);
            // A partition can be created at different times.
            let is_different = !first.iter().all(|id| second.contains(id))
                && !second.iter().all(|id| first.contains(id));
            let problem = frames
                .iter()
                .zip(captions)
                .find_map(|(frame, has_caption)| frame.problem(has_caption, places));
            is_different.then(|| format!("pair {index} has different partitions")).or(problem)
        })
    })
}

fn with_fix(original: &Model) -> Result<Model, String> {
    let mut model = original.clone();
    model.move_to(model.recording.last());
    model.show_outcomes().map(|()| model)
}

fn all_runs() -> impl Iterator<Item = (&'static str, &'static Model)> {
    RUNS.iter().chain(&*EXHIBITS).map(|(name, model)| (*name, model))
}

fn staged_runs() -> impl Iterator<Item = (&'static str, &'static Model)> {
    all_runs().filter(|(name, _)| !TABLES.contains(name))
}

#[test]
fn every_lesson_and_exhibit_has_its_steps_its_title_and_its_picture() {
    let is_wrong = |(name, model): &(&str, &Model)| {
        let picture = if TABLES.contains(name) { ViewKind::Cluster } else { ViewKind::Flow };
        !model.flow().is_directed
            || model.shown_steps().count() > SHOWN_MAX + 2
            || model.flow().title().is_empty()
            || model.fitting_picture() != picture
    };
    assert_eq!(Vec::from_iter(all_runs().filter(is_wrong).map(|(name, _)| name)), [""; 0]);
}

#[test]
fn every_step_draws_what_its_caption_names_and_agrees_with_the_state() {
    let problem = |(name, model)| Some(format!("{name} {}", problem_alone(model)?));
    let found = Vec::from_iter(staged_runs().filter_map(problem));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn frame_with_another_state_is_reported() {
    let mut model = RUNS["06-lost-ack"].clone();
    model.move_to(model.recording.last());
    let plan =
        model.flow().plan(model.recording.events(), &FlowOptions::default(), model.selection);
    let mut frame = Frame::new(&model, plan.expect("it has a stage"), PAGES[0], None);
    assert_eq!(frame.problem(true, &mut BTreeMap::new()), None);
    let mut earlier = model.clone();
    earlier.move_to(model.shown_steps().next().expect("it has steps").0.step);
    frame.run = &earlier;
    assert!(frame.wrong_record().is_some() && frame.wrong_text().is_some());
}

#[test]
fn no_step_is_the_message_of_a_check_or_only_counts_writes() {
    let raw = all_runs().flat_map(|(name, model)| {
        let is_raw = |text: &&str| {
            let has_check = |own: &crate::flow::FlowViolation| text.contains(&own.detail);
            model.flow().violations.values().any(has_check)
                || (text.starts_with("In the last") && text.ends_with(" written."))
        };
        let texts = model.shown_steps().map(|(_, text)| text);
        texts.filter(is_raw).map(move |text| format!("{name}: {text}"))
    });
    assert_eq!(Vec::from_iter(raw), [""; 0]);
}

#[test]
fn each_fix_improves_its_measure_on_a_steady_stage() {
    let mut found = Vec::new();
    for (name, original) in all_runs() {
        let Ok(model) = with_fix(original) else {
            found.extend(original.fix().map(|fix| format!("{name}: {fix:?} cannot be applied")));
            continue;
        };
        let measurement = original.recording.measured_in(&model.recording).map(|own| own.0);
        if measurement.as_ref().is_none_or(|own| own.after >= own.before) {
            found.push(format!("{name}: {measurement:?}"));
        }
        let problem = problem_with_fix(&model).filter(|_| !TABLES.contains(&name));
        found.extend(problem.map(|problem| format!("{name} {problem}")));
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn fetch_from_a_former_leader_has_an_arrow() {
    // The controller resumes and elects b3 while the fetch response from b1 is on its way.
    let text = r#"
        name = "former-leader"
        profile = "fast"
        duration = "4.001s"
        seed = 1
        require = ["stored-once"]
        faults = [{ at = "2.9s", pause = "k1", resume-after = "0.901s" }]
        cluster = { brokers = 3, controllers = 1, config = { "replica.fetch.wait.max.ms" = 250 } }

        [[topics]]
        name = "status"
        partitions = 3
        replication-factor = 3
        config = { "min.insync.replicas" = 2 }

        [[producers]]
        id = "p1"
        topic = "status"
        config = { acks = "all", "enable.idempotence" = false }
        send = [{ at = "3.8s", key = "Alice", value = "1" }]
    "#;
    let model = model_of(Scenario::read(text, "former-leader.toml").expect("it is valid"));
    let captions = &model.flow().captions;
    assert!(captions.iter().any(|caption| caption.text.contains("from the former leader")));
    assert_eq!(problem_alone(&model), None);
}

/// Scenarios with random faults, each with a setting and a guarantee that some of its seeds violate.
const FAILING: [(&str, &str, &str, &str); 5] = [
    ("safe-settings", "producer.shop.acks", "1", "acknowledged-records-survive"),
    ("squall", "truncation", "high-watermark", "acknowledged-records-survive"),
    ("late-commits", "commit-fencing", "off", "at-least-once"),
    (
        "storm",
        "topic.orders.unclean.leader.election.enable",
        "true",
        "acknowledged-records-survive,topic=orders",
    ),
    ("compaction", "producer.p1.enable.idempotence", "false", "stored-once"),
];

#[test]
#[ignore = "slow"]
#[allow(clippy::disallowed_methods, reason = "the variable only selects the seeds")]
fn failing_seeds_and_their_fixes_have_a_true_stage() {
    let first = std::env::var("TRIBUNAL_FIRST_SEED").map_or(1, |own| own.parse().expect("a seed"));
    let wanted = tribunal_tests::quick_or(1, 20);
    let (mut count, mut found, mut tables) = (0, Vec::new(), Vec::new());
    for (name, key, value, guarantee) in FAILING {
        let scenario = Scenario::embedded(name).expect("it exists").expect("it is valid");
        let scenario = scenario.with_settings(&[(key.into(), value.into())]).expect("it is valid");
        let scenario = with_requirements(&scenario, &[guarantee.into()]).expect("it is valid");
        let fails = |seed: &u64| {
            let outcome = tribunal_core::Trial::new(&scenario).keep_trace(false).run(*seed);
            !outcome.verdict.failures().is_empty()
        };
        for seed in (first..first + 2_000).filter(fails).take(wanted) {
            let mut model = model_of(scenario.with_seed(seed).expect("any seed is valid"));
            let all_steps = model.step_number().1;
            crate::internal::prefer_small_version(&mut model, &mut |_| {});
            assert!(model.step_number().1 <= all_steps.max(SHOWN_MAX), "{name} --seed {seed}");
            count += 1;
            let fix = || problem_with_fix(&with_fix(&model).ok()?);
            let is_staged = model.fitting_picture() == ViewKind::Flow;
            tables.extend((!is_staged).then(|| format!("{name} --seed {seed}")));
            let problem = is_staged.then(|| problem_alone(&model).or_else(fix)).flatten();
            found.extend(problem.map(|problem| format!("{name} --seed {seed} {problem}")));
        }
    }
    let summary = format!("{} of {count} seeds open in the table: {tables:?}", tables.len());
    assert!(count == FAILING.len() * wanted && found.is_empty(), "{summary}: {found:#?}");
    assert!(tables.len() * 5 <= count, "{summary}");
}
