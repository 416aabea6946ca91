//! Produces the performance figures in the book. Run all benchmarks with
//! `cargo bench --bench speed`, or select one by appending `-- storm`, `memory`, `clone`, `jumps`,
//! `cost` or `idle`. A slow result never fails a benchmark, because timings depend on the machine.
//!
//! On Linux, rates are per second of thread CPU time, which is less sensitive to other load on the
//! machine. Wall-clock time is also printed.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark has to read the wall clock"
)]

mod support;

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::fmt::Write as _;
use std::fs;
use std::hint::black_box;
use std::process::Command;
use std::time::Instant as Wall;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use tribunal::choice::Distribution;
use tribunal::event::{Fact, ReplicaFact};
use tribunal::ids::Step;
use tribunal::scenario::Scenario;
use tribunal::sim::host::{RunOptions, Session};
use tribunal::time::{Duration, Instant};
use tribunal::trace::cursor::Cursor;
use tribunal::trace::{Recorder, Trace};
use tribunal::trial::Trial;
use tribunal::trial::checks_for;
use tribunal::trial::diagnosis::{Diagnosis, Experiments};

use support::cpu_nanos;

/// The allocator that the `tribunal` binary uses.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const STORM: &str = include_str!("../scenarios/chaos/storm-plain.toml");
const STORM_SEEDS: u64 = 40;
/// A scenario that sends a burst of 1,000 records and then one record every 20 ms.
const COST_SCENARIO: &str = include_str!("../tests/data/cost.toml");
/// The number of repetitions in the `cost` benchmark.
const COST_REPETITIONS: u64 = 100;
/// The number of processes in the `storm-plain` scenario.
const STORM_PROCESSES: u64 = 10;
const CLONES: usize = 2_000;
const JUMPS: usize = 400;
const JUMPED_EVENTS: u32 = 100_000;
/// The number of events between two simulator snapshots.
const SNAPSHOT_INTERVAL: u32 = 5_000;
const LONG_SEED: u64 = 1;
/// The command-line argument that makes this program measure its own memory usage.
const MEMORY_FLAG: &str = "--measure-memory";

fn main() {
    if std::env::args().any(|argument| argument == MEMORY_FLAG) {
        return measure_trace_memory();
    }
    let filters: Vec<String> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_selected =
        |benchmark: &str| filters.is_empty() || filters.iter().any(|name| name == benchmark);
    if is_selected("storm") {
        let (iterations, stopwatch) = storm();
        baseline_loop(iterations, &stopwatch);
    }
    let others: [(&str, fn()); 6] = [
        ("memory", memory),
        ("clone", clone_large_world),
        ("jumps", jumps),
        ("cost", record_cost),
        ("idle", idle_time),
        ("diagnosis", diagnosis),
    ];
    for (_, measure) in others.into_iter().filter(|(benchmark, _)| is_selected(benchmark)) {
        measure();
    }
}

/// Runs the `storm-plain` scenario on one thread, with all checks and hashing enabled but without
/// keeping the trace.
fn storm() -> (u64, Elapsed) {
    let scenario = parse_scenario(STORM);
    let stopwatch = Stopwatch::start();
    let (mut events, mut iterations) = (0, 0);
    for seed in 0..STORM_SEEDS {
        let outcome = Trial::new(&scenario).keep_trace(false).run(seed);
        events += outcome.summary.events;
        iterations += outcome.summary.turns;
    }
    let elapsed = stopwatch.stop();
    println!(
        "storm, {STORM_SEEDS} seeds, one job, all checks and hashing enabled, trace not kept: \
         {elapsed}"
    );
    println!(
        "  events/s  {:>12}   (target 500,000)   {} events",
        format_thousands(elapsed.rate(events)),
        format_thousands(events)
    );
    println!(
        "  turns/s   {:>12}   (target 150,000)   {} turns",
        format_thousands(elapsed.rate(iterations)),
        format_thousands(iterations)
    );
    (iterations, elapsed)
}

/// Measures a baseline simulation that consists only of a heap of deliveries with random latencies.
fn baseline_loop(deliveries: u64, storm: &Elapsed) {
    let Distribution::Range { low, high, .. } = parse_scenario(STORM).network.latency else {
        return;
    };
    let mut rng = ChaCha8Rng::seed_from_u64(0);
    let mut heap = BinaryHeap::new();
    for process in 0..STORM_PROCESSES {
        heap.push(Reverse((0, process)));
    }
    let stopwatch = Stopwatch::start();
    for _ in 0..deliveries {
        let Some(Reverse((at, process))) = heap.pop() else { return };
        let latency = low + rng.next_u64() % (high - low + 1);
        heap.push(Reverse((at + latency, (process + latency) % STORM_PROCESSES)));
    }
    black_box(&heap);
    let elapsed = stopwatch.stop();
    println!("baseline (a heap and ChaCha8, same number of deliveries): {elapsed}");
    println!("  turns/s   {:>12}", format_thousands(elapsed.rate(deliveries)));
    println!("  storm takes {} times as long", storm.micros() / elapsed.micros().max(1));
}

/// Measures the memory usage of a run with one million traced events, in a separate process.
fn memory() {
    println!("memory usage of a run with 1,000,000 events, trace kept, all checks enabled:");
    let report =
        std::env::current_exe().and_then(|program| Command::new(program).arg(MEMORY_FLAG).output());
    match report {
        Ok(output) => print!("{}", String::from_utf8_lossy(&output.stdout)),
        Err(error) => println!("  could not start the child process: {error}"),
    }
}

fn measure_trace_memory() {
    let events = long_storm(1_000_000).events.len() as u64;
    match status_kilobytes("VmHWM") {
        Some(kilobytes) => {
            let bytes_per_event = kilobytes * 1_024 / events.max(1);
            println!(
                "  peak      {:>9} MB   (target 400)   {} events, {bytes_per_event} bytes each",
                kilobytes / 1_024,
                format_thousands(events)
            );
        }
        None => println!("  unknown: this system has no /proc/self/status"),
    }
}

/// Measures the time to clone a simulation with 20 brokers and 2,000 partitions (three replicas
/// each) after ten simulated seconds.
fn clone_large_world() {
    let mut text = "name = \"large\"\nkind = \"story\"\nstory = \"Many partitions.\"\nseed = 1\n\
                    duration = \"30s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 20\n\
                    controllers = 1\n"
        .to_owned();
    for topic in 0..20 {
        let _ = write!(
            text,
            "[[topics]]\nname = \"t{topic}\"\npartitions = 100\nreplication-factor = 3\n"
        );
    }
    text.push_str(
        "[[producers]]\nid = \"p1\"\ntopic = \"t0\"\nconfig = { \"enable.idempotence\" = false }\n\
         load = { from = \"1s\", until = \"9s\", rate = 200, keys = 64 }\n",
    );
    text.push_str("[expect]\nviolated = []\n");
    let mut session = Session::new(&parse_scenario(&text), &RunOptions::from_seed(1));
    let mut with_leader = BTreeSet::new();
    session.run_to_time(Instant(10_000_000), &mut |event, _| {
        if let Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) = &event.fact {
            with_leader.insert(*partition);
        }
    });
    let mut nanos = Vec::with_capacity(CLONES);
    for _ in 0..CLONES {
        let started = Wall::now();
        let clone = black_box(session.clone());
        nanos.push(u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX));
        drop(clone);
    }
    println!(
        "cloning a simulation with 20 brokers after 10 s, when {} partitions have a leader:",
        format_thousands(with_leader.len() as u64)
    );
    println!("  µs        {}   (target 50)", Percentiles::from_samples(nanos, 1_000));
}

/// Measures how long it takes to jump to a random step of a long run. The benchmark restores both
/// the terminal UI's view of the cluster and the full simulator state.
fn jumps() {
    let trace = long_storm(JUMPED_EVENTS);
    let started = Wall::now();
    let cursor = Cursor::from_events(&trace.events);
    let index_time = started.elapsed();
    let snapshots = take_snapshots(JUMPED_EVENTS);
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let (mut model_times, mut snapshot_times) =
        (Vec::with_capacity(JUMPS), Vec::with_capacity(JUMPS));
    for _ in 0..JUMPS {
        let step = random_step(&mut rng, &trace);
        let started = Wall::now();
        black_box(cursor.view_at(&trace.events, step));
        model_times.push(u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX));
        let started = Wall::now();
        black_box(world_at(&snapshots, step));
        snapshot_times.push(u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX));
    }
    println!(
        "jumping to a random step in a run with {} events:",
        format_thousands(trace.events.len() as u64)
    );
    println!(
        "  view µs     {}   (target 50,000; checkpoints built once in {} ms)",
        Percentiles::from_samples(model_times, 1),
        index_time.as_millis()
    );
    println!(
        "  state µs    {}   (same target; restored from {} snapshots)",
        Percentiles::from_samples(snapshot_times, 1),
        snapshots.len()
    );
}

/// Measures the cost of ten simulated seconds in which 500 records are sent, replicated,
/// acknowledged and consumed, once with a small log and once with a large log. The two cases run
/// alternately and each case's times are summed, because CPU time only has millisecond resolution.
fn record_cost() {
    println!(
        "one record produced with acks=all to three replicas and consumed, trace not kept, no \
         checks:"
    );
    let mut samples = [1_000_u64, 1_000_000].map(|records| {
        let until = format!("\"{}us\"", 1_000_000 + records * 20);
        let mut session = Session::new(
            &parse_scenario(&COST_SCENARIO.replace("\"1020000us\"", &until)),
            &RunOptions::from_seed(1),
        );
        session.run_to_time(Instant(30_000_000), &mut |_, _| {});
        (records, session, 0)
    });
    for _ in 0..COST_REPETITIONS {
        for (_, session, micros) in &mut samples {
            let mut session = session.clone();
            let stopwatch = Stopwatch::start();
            session.run_to_time(Instant(40_000_000), &mut |event, _| {
                black_box(event);
            });
            *micros += stopwatch.stop().micros();
        }
    }
    for (records, _, micros) in &samples {
        println!(
            "  ns        {:>9}   after {} records",
            format_thousands(micros * 1_000 / (500 * COST_REPETITIONS)),
            format_thousands(*records)
        );
    }
    let [(_, _, few), (_, _, many)] = samples;
    println!(
        "  the large log takes {}% of the small log's time   (target: at most 120%)",
        many * 100 / few.max(1)
    );
}

/// Returns snapshots of a run, taken at regular intervals.
fn take_snapshots(events: u32) -> Vec<Session> {
    let mut session = Session::new(&extended_storm(events), &RunOptions::from_seed(LONG_SEED));
    let mut snapshots = vec![session.clone()];
    for checkpoint in 1..events / SNAPSHOT_INTERVAL {
        session.run_to_step(Step(checkpoint * SNAPSHOT_INTERVAL - 1), &mut |_, _| {});
        snapshots.push(session.clone());
    }
    snapshots
}

/// Returns the simulator state just after the state machine call that emitted the event at `step`.
fn world_at(snapshots: &[Session], step: Step) -> Option<Session> {
    let earlier = snapshots.partition_point(|session| session.world().next_step() <= step);
    let mut session = snapshots.get(earlier.checked_sub(1)?)?.clone();
    session.run_to_step(step, &mut |_, _| {});
    Some(session)
}

fn random_step(rng: &mut ChaCha8Rng, trace: &Trace) -> Step {
    let events = u64::from(trace.last().map_or(0, |last| last.0)) + 1;
    Step(u32::try_from(rng.next_u64() % events).unwrap_or(u32::MAX))
}

/// Returns the first events of an extended `storm-plain` run with all checks enabled. `events` is
/// the number of events to return.
fn long_storm(events: u32) -> Trace {
    let scenario = extended_storm(events);
    let mut recorder = Recorder::new(true);
    let mut checks = checks_for(&scenario);
    let mut session = Session::new(&scenario, &RunOptions::from_seed(LONG_SEED));
    session.run_to_step(Step(events - 1), &mut |event, source| {
        recorder.observe(event, source);
        checks.observe(event);
    });
    black_box(checks.finish());
    recorder.into_trace()
}

/// Returns the `storm-plain` scenario with its workload and faults lengthened so that a run
/// produces at least the given number of events.
fn extended_storm(events: u32) -> Scenario {
    // One minute of `storm-plain` produces more than 40,000 events.
    let extra_seconds = (events / 40_000) * 60;
    let extend =
        |seconds: u32| (format!("\"{seconds}s\""), format!("\"{}s\"", seconds + extra_seconds));
    let text = [60, 40, 42]
        .map(extend)
        .iter()
        .fold(STORM.to_owned(), |text, (old, new)| text.replace(old, new));
    parse_scenario(&text)
}

fn parse_scenario(text: &str) -> Scenario {
    Scenario::read(text, "benchmark").expect("the benchmark scenarios should be valid")
}

/// Reads a value in kilobytes from `/proc/self/status`.
fn status_kilobytes(name: &str) -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    line.trim_start_matches(':').trim().trim_end_matches(" kB").parse().ok()
}

struct Stopwatch {
    wall: Wall,
    cpu_time: Option<u64>,
}

struct Elapsed {
    wall: Duration,
    cpu_time: Option<Duration>,
}

impl Stopwatch {
    fn start() -> Self {
        Self { cpu_time: cpu_nanos(), wall: Wall::now() }
    }

    fn stop(&self) -> Elapsed {
        let wall = Duration(u64::try_from(self.wall.elapsed().as_micros()).unwrap_or(u64::MAX));
        let cpu_time = cpu_nanos()
            .zip(self.cpu_time)
            .map(|(now, cpu_start)| Duration((now - cpu_start) / 1_000));
        Elapsed { wall, cpu_time }
    }
}

impl Elapsed {
    fn micros(&self) -> u64 {
        self.cpu_time.unwrap_or(self.wall).0
    }

    fn rate(&self, count: u64) -> u64 {
        count.saturating_mul(1_000_000) / self.micros().max(1)
    }
}

impl std::fmt::Display for Elapsed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.cpu_time {
            Some(cpu_time) => write!(f, "{cpu_time} CPU time, {} wall time", self.wall),
            None => write!(f, "{} wall time", self.wall),
        }
    }
}

/// The median, 99th percentile and maximum of a set of measurements.
struct Percentiles {
    median: u64,
    p99: u64,
    max: u64,
}

impl Percentiles {
    fn from_samples(mut samples: Vec<u64>, unit: u64) -> Self {
        samples.sort_unstable();
        let percentile = |percent: usize| {
            samples.get((samples.len() - 1) * percent / 100).map_or(0, |value| value / unit)
        };
        Self { median: percentile(50), p99: percentile(99), max: percentile(100) }
    }
}

impl std::fmt::Display for Percentiles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "median {}, p99 {}, max {}", self.median, self.p99, self.max)
    }
}

fn format_thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Compares long runs that skip idle time with the same runs without skipping. Select only `idle`
/// to get their peak memory.
fn idle_time() {
    let measure = |text: &str| {
        let scenario = Scenario::read(text, "long-run.toml").expect("the scenario is valid");
        let (wall, cpu) = (Wall::now(), cpu_nanos());
        black_box(Trial::new(&scenario).keep_trace(false).with_client_summary().run(scenario.seed));
        let nanos = cpu_nanos()
            .zip(cpu)
            .map_or_else(|| wall.elapsed().as_nanos(), |(end, start)| (end - start).into());
        (scenario.name, nanos / 1_000_000, status_kilobytes("VmHWM").unwrap_or(0) / 1_024)
    };
    let texts = [
        include_str!("../tests/data/long-runs/week.toml"),
        include_str!("../tests/data/long-runs/offsets-expire.toml"),
    ];
    println!("long runs with and without skipping, all checks enabled:");
    for (text, (name, skipping, megabytes)) in texts.into_iter().zip(texts.map(measure)) {
        let (_, full, _) = measure(&format!("skip-idle = false\n{text}"));
        println!(
            "  {name}: {skipping} ms against {full} ms, {} times faster, peak {megabytes} MB",
            full / skipping.max(1)
        );
    }
}

/// Compares a run with the time to find its incidents, and with the time of the experiments for the
/// worst incident.
fn diagnosis() {
    println!("milliseconds for the run, its incidents and the experiments:");
    let lessons = fs::read_dir("scenarios/lessons")
        .into_iter()
        .flatten()
        .flatten()
        .map(|file| (file.path(), Experiments::LESSON_BUDGET));
    for (path, budget) in
        lessons.chain([("scenarios/chaos/storm.toml".into(), Experiments::DEFAULT_BUDGET)])
    {
        let scenario = parse_scenario(&fs::read_to_string(path).expect("the scenario is text"));
        let start = Wall::now();
        let outcome = Trial::new(&scenario).with_client_summary().run(scenario.seed);
        let simulated = start.elapsed().as_millis();
        let mut diagnosis = Diagnosis::from_outcome(&scenario, &outcome);
        let found = start.elapsed().as_millis();
        diagnosis.incidents.truncate(1);
        black_box(diagnosis.tested(&scenario, budget));
        println!(
            "  {}: {simulated}, {}, {}",
            scenario.name,
            found - simulated,
            start.elapsed().as_millis() - found
        );
    }
}
