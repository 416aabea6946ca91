//! Benchmarks the terminal UI on long runs. Run it with
//! `cargo bench -p tribunal-tui --bench screen`. The benchmark prints median and maximum times.
//! With `-- shrink`, it measures the small versions of failing seeds instead, and with `-- large`
//! only the cluster with 2,000 partitions.
//! Slow results never fail the benchmark, because the times depend on the machine.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark measures wall-clock time"
)]

use std::hint::black_box;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Instant as Wall;
use tribunal_tui::screen::record::{event_budget, record};

use ratatui_core::layout::Rect;
use tribunal_core::ids::Step;
use tribunal_core::scenario::{self, Scenario};
use tribunal_core::sim::host::{RunOptions, Session};
use tribunal_core::trace::{Recorder, Trace};
use tribunal_tui::screen::{Model, Recording, ScreenMessage, ViewKind, frame, update};

/// The benchmark uses the same allocator as the `tribunal` binary.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const LONG_RUN_EVENTS: u32 = 1_000_000;
const SHORT_RUN_EVENTS: u32 = 100_000;
/// The number of positions in the run at which the terminal UI is measured.
const SAMPLE_POSITIONS: u32 = 200;
const LARGE_SCREEN: Rect = Rect { x: 0, y: 0, width: 200, height: 60 };

/// Scenarios with random faults, each with a former rule of Kafka that makes some seeds fail.
const FAILING: [(&str, &str, &str); 5] = [
    ("storm", "truncation", "high-watermark"),
    ("squall", "truncation", "high-watermark"),
    ("groups", "commit-fencing", "off"),
    ("late-batches", "transactions", "kip-98"),
    ("compaction", "truncation", "high-watermark"),
];

/// Shrinks the first two failing seeds of each scenario. On two cores, that uses one thread.
fn small_versions() {
    let mut times = Vec::new();
    for (name, key, value) in FAILING {
        let scenario = Scenario::embedded(name)
            .and_then(|it| {
                it.and_then(|it| it.with_settings(&[(key.to_owned(), value.to_owned())])).ok()
            })
            .expect("the scenario is valid");
        let run =
            |seed| record(scenario.with_seed(seed).ok()?, seed, event_budget()).ok().map(|it| it.0);
        let failing = (1..200).filter_map(run).filter(|it| {
            it.findings.iter().any(|it| it.is_violation() && it.name != "any-ack-durable")
        });
        for recording in failing.take(2) {
            let (mut model, mut result) = (Model::new(Arc::new(recording)), String::new());
            let time = micros(|| result = model.shrink_run(&mut |_| ControlFlow::Continue(())));
            println!("  {name}, {} ms: {result}", time / 1_000);
            times.push(time);
        }
    }
    print("the small version, in ms", times, 1_000, "10000");
}

fn main() {
    if std::env::args().any(|it| it == "shrink") {
        return small_versions();
    }
    if std::env::args().any(|argument| argument == "large") {
        return large_cluster();
    }
    let trace = storm(SHORT_RUN_EVENTS, &[]);
    let events = trace.events.len();
    let opened = (0..5).map(|_| {
        let trace = trace.clone();
        micros(|| {
            let mut model = Model::new(Arc::new(Recording::new(trace, &[], Vec::new())));
            model.move_to_initial_step();
            frame(&model, LARGE_SCREEN)
        })
    });
    println!("run with {events} events (median and maximum, in ms)");
    print("time to the first frame", opened.collect(), 1_000, "1000");

    let recording =
        |settings| Arc::new(Recording::new(storm(LONG_RUN_EVENTS, settings), &[], Vec::new()));
    let run = recording(&[]);
    println!("run with {} events (median and maximum, in µs)", run.events().len());
    measure(Model::new(Arc::clone(&run)));
    let changed = recording(&[("min.insync.replicas", "1")]);
    let mut both = Vec::new();
    let model = Model::new(changed);
    both.push(micros(|| model.clone().compared_with(Arc::clone(&run))));
    println!("the same run compared with a second run");
    print("building the comparison, in ms", both, 1_000, "none");
    measure(model.compared_with(run));

    large_cluster();
}

/// Measures the stage and the table of a cluster with 2,000 partitions.
fn large_cluster() {
    let wide = Arc::new(Recording::new(large_cluster_trace(), &[], Vec::new()));
    println!(
        "run with {} events, 20 brokers and 2,000 partitions (median and maximum, in µs)",
        wide.events().len()
    );
    let mut model = Model::new(wide);
    print(
        "building the Flow index, in ms",
        vec![micros(|| model.flow().steps().len())],
        1_000,
        "none",
    );
    model.shows = ViewKind::Flow;
    // The steps are the expensive frames, because they have captions and moving records.
    let steps: Vec<Step> = model
        .flow()
        .steps()
        .iter()
        .map(|step| step.step)
        .step_by(1 + model.flow().steps().len() / 100)
        .chain(positions())
        .collect();
    for picture in ["stage", "table"] {
        let (mut frames, mut presses) = (Vec::new(), Vec::new());
        for position in &steps {
            model.move_to(*position);
            frames.extend((0..3).map(|_| micros(|| frame(&model, LARGE_SCREEN))).min());
            presses.push(micros(|| {
                update(&mut model, ScreenMessage::BeatForward);
                frame(&model, LARGE_SCREEN)
            }));
        }
        print(&format!("200x60 frame: {picture}"), frames, 1, "2000");
        print(&format!("next step and its frame: {picture}"), presses, 1, "50000");
        update(&mut model, ScreenMessage::NextPane);
    }
}

/// Runs a cluster with 20 brokers and 2,000 partitions, in which one broker crashes, until the run
/// has [`LONG_RUN_EVENTS`] events.
fn large_cluster_trace() -> Trace {
    let text = r#"
name = "wide"
duration = "10min"
profile = "kafka"
cluster = { brokers = 20 }
topics = [{ name = "orders", partitions = 1000, replication-factor = 3 }, { name = "clicks", partitions = 1000, replication-factor = 3 }]
producers = [
    { id = "shop", topic = "orders", load = { from = "10s", until = "9min", rate = 300, keys = 100000 } },
    { id = "site", topic = "clicks", load = { from = "10s", until = "9min", rate = 300, keys = 100000 } },
]
consumers = [{ id = "packer", count = 8, group = "packers", topics = ["orders", "clicks"] }]
faults = [{ at = "15s", crash = "b7", restart-after = "12s" }]
"#;
    let scenario = Scenario::read(text, "wide").expect("the scenario is valid");
    let (mut session, mut recorder) =
        (Session::new(&scenario, &RunOptions::from_seed(1)), Recorder::new(true));
    while session.world().next_step().0 < LONG_RUN_EVENTS
        && session.turn(&mut |event, source| recorder.observe(event, source))
    {}
    recorder.into_trace()
}

/// Measures the time needed to jump, step and draw a frame at positions throughout a run.
fn measure(mut model: Model) {
    let keys = [
        ("next step", ScreenMessage::BeatForward),
        ("previous step", ScreenMessage::BeatBack),
        ("next event", ScreenMessage::EventForward),
        ("previous event", ScreenMessage::EventBack),
        ("next problem", ScreenMessage::VerdictForward),
        ("go to the end", ScreenMessage::End),
        ("go to the start", ScreenMessage::Start),
    ];
    let mut jumps = Vec::new();
    let mut steps = vec![Vec::new(); keys.len()];
    let mut frames = vec![Vec::new(); ViewKind::ALL.len()];
    for position in positions() {
        jumps.push(micros(|| model.move_to(position)));
        for ((_, key), times) in keys.iter().zip(&mut steps) {
            times.push(micros(|| update(&mut model, key.clone())));
        }
        for (view_kind, times) in ViewKind::ALL.into_iter().zip(&mut frames) {
            model.shows = view_kind;
            // Take the fastest of three attempts, because a busy machine often interrupts one
            // attempt.
            let fastest = (0..3).map(|_| micros(|| frame(&model, LARGE_SCREEN))).min();
            times.extend(fastest);
        }
    }
    print("jump to a step", jumps, 1, "50000");
    for ((name, _), times) in keys.iter().zip(steps) {
        print(name, times, 1, "50000");
    }
    for (view_kind, times) in ViewKind::ALL.into_iter().zip(frames) {
        print(&format!("200x60 frame: {}", view_kind.option()), times, 1, "2000");
    }
}

/// Returns steps scattered across the run. To avoid repeats, the distance between successive steps
/// is coprime with the number of steps in the run.
fn positions() -> impl Iterator<Item = Step> {
    (1..=SAMPLE_POSITIONS).map(|index| {
        Step(u32::try_from(u64::from(index) * 618_033 % u64::from(LONG_RUN_EVENTS)).unwrap_or(0))
    })
}

fn micros<T>(work: impl FnOnce() -> T) -> u128 {
    let started = Wall::now();
    black_box(work());
    started.elapsed().as_micros()
}

fn print(label: &str, mut times: Vec<u128>, unit: u128, goal: &str) {
    times.sort_unstable();
    let at = |position: usize| times.get(position).map_or(0, |time| time / unit);
    println!(
        "  {label:<36} {:>7} {:>7}   (goal {goal})",
        at(times.len() / 2),
        at(times.len().saturating_sub(1))
    );
}

/// Runs the `storm-plain` scenario with the given settings, extending its load and faults until the
/// run has at least `events` events. The trace includes the run's final event, which is expensive
/// to explain because the UI must examine every record.
fn storm(events: u32, settings: &[(&str, &str)]) -> Trace {
    // One minute of `storm-plain` produces more than 40,000 events.
    let extra_seconds = (events / 40_000) * 60;
    let (_, text) =
        scenario::embedded("storm-plain").expect("`storm-plain` is an embedded scenario");
    let extend = |text: String, seconds: u32| {
        text.replace(&format!("\"{seconds}s\""), &format!("\"{}s\"", seconds + extra_seconds))
    };
    let text = [60, 40, 42].into_iter().fold(text.to_owned(), extend);
    let settings: Vec<_> =
        settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let scenario = Scenario::read(&text, "storm-plain")
        .and_then(|scenario| scenario.with_settings(&settings))
        .expect("the extended scenario is valid");
    let mut recorder = Recorder::new(true);
    Session::new(&scenario, &RunOptions::from_seed(1))
        .run_to_end(&mut |event, source| recorder.observe(event, source));
    recorder.into_trace()
}
