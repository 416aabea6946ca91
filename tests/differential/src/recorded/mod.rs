//! Records the typed inputs of controllers and partition leaders during chaos runs, and replays
//! them on Kafka's classes.
//!
//! A sequence is one term: the inputs of one node from its election until it loses its role. Kafka
//! receives the same inputs at the same times, so the two sides cannot drift apart through timing.
//! The clients' assignors are pure functions, so their inputs are generated instead of recorded.

mod assignors;
mod controller;
mod leader;

use std::collections::BTreeMap;
use std::fmt::Display;

use clap::{Args, ValueEnum};
use tribunal_core::event::PartitionFacts;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::scenario::{Scenario, embedded};
use tribunal_core::sim::internal::step_recorded;
use tribunal_core::sim::world::World;

use crate::cluster::MockedKafka;
use crate::difference::Difference;
use crate::session::Observations;

/// The scenarios that the seeds select in turn.
const SCENARIOS: &[&str] =
    &["squall", "replicas-aimed", "elections", "operators", "admin-actions", "configurations"];
/// The number of inputs that are printed before a difference.
const CONTEXT: usize = 12;

#[derive(Clone, Copy, ValueEnum)]
pub enum Node {
    Controller,
    Leader,
    /// The leader of a classic consumer group.
    Assignors,
}

#[derive(Args)]
pub struct ReplayOptions {
    node: Node,
    #[arg(long, default_value_t = 0)]
    first_seed: u64,
    /// The least number of sequences. Every sequence of the last run is replayed.
    #[arg(long, default_value_t = 50)]
    count: usize,
}

/// An input in the notation of `Fields.java`, and what Tribunal did with it.
#[derive(Clone)]
pub struct Input {
    pub text: String,
    pub observations: Observations,
}

pub type Sequence = Vec<Input>;

/// The values that one turn has recorded.
struct RecordedTurn {
    process: ProcessId,
    /// The process's monotonic clock, in microseconds.
    time: u64,
    /// The reading of the wall clock, in milliseconds.
    wall: i64,
    values: Vec<Box<dyn std::any::Any>>,
}

impl Node {
    pub fn name(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Leader => "leader",
            Self::Assignors => "assignors",
        }
    }

    /// Runs the scenario that a seed selects, and returns the terms of this kind of node.
    pub fn record(self, seed: u64) -> Vec<Sequence> {
        match self {
            Self::Controller => controller::sequences(&record_turns(seed)),
            Self::Leader => leader::sequences(&record_turns(seed)),
            Self::Assignors => vec![assignors::sequence(seed)],
        }
    }
}

fn scenario_name(seed: u64) -> &'static str {
    let index = usize::try_from(seed % SCENARIOS.len() as u64).expect("the index is small");
    SCENARIOS.get(index).expect("the index is below the length")
}

fn record_turns(seed: u64) -> Vec<RecordedTurn> {
    let (file, text) = embedded(scenario_name(seed)).expect("the scenario is built in");
    // A skip would move the timers without the heartbeats and fetches that Kafka needs.
    let lines = text.lines().filter(|line| !line.starts_with("skip-idle"));
    let text = format!("skip-idle = false\n{}", join(lines, "\n"));
    let scenario = Scenario::read(&text, file).expect("the scenario is valid");
    let mut world = World::new(&scenario, seed, &[], true);
    let mut turns = Vec::new();
    while let Some(mut turn) = world.begin() {
        let process = turn.process();
        let (time, wall) = world.clocks(process);
        let values = step_recorded(&mut world, &mut turn);
        if !values.is_empty() {
            turns.push(RecordedTurn { process, time: time.0, wall: wall.0, values });
        }
        world.end(turn);
        world.drain(&mut |_, _| {});
    }
    assert_eq!(world.failed_assertion(), None, "seed {seed}");
    turns
}

/// Replays sequences, and prints the shortest one for each kind of difference. Returns whether all
/// of them agree.
pub fn run(options: &ReplayOptions, kafka: &mut MockedKafka) -> bool {
    let name = options.node.name();
    let mut kinds = BTreeMap::<String, Vec<(u64, Sequence, Difference)>>::new();
    let mut count = 0;
    let mut inputs = 0;
    let mut seed = options.first_seed;
    while count < options.count {
        for mut sequence in options.node.record(seed) {
            count += 1;
            let difference = replay(name, &sequence, kafka);
            sequence.truncate(difference.as_ref().map_or(usize::MAX, |it| it.step + 1));
            inputs += sequence.len();
            if let Some(difference) = difference {
                kinds.entry(difference.kind()).or_default().push((seed, sequence, difference));
            }
        }
        seed += 1;
    }
    let differing: usize = kinds.values().map(Vec::len).sum();
    let runs = seed - options.first_seed;
    println!("{name}: {differing} of {count} sequences differ; {inputs} inputs from {runs} runs");
    for (kind, examples) in kinds {
        let seeds: Vec<u64> = examples.iter().map(|(seed, ..)| *seed).take(8).collect();
        println!("{} in {kind}, such as the seeds {seeds:?}", examples.len());
        let shortest = examples.into_iter().min_by_key(|(_, sequence, _)| sequence.len());
        let (seed, sequence, difference) = shortest.expect("each kind has an example");
        println!("DIFFERS: seed {seed}");
        for input in last_changes(&sequence) {
            println!("  {} {:?}", input.text, input.observations);
        }
        print!("{difference}");
    }
    differing == 0
}

fn replay(name: &str, sequence: &[Input], kafka: &mut MockedKafka) -> Option<Difference> {
    sequence.iter().enumerate().find_map(|(step, input)| {
        Difference::between(step, &kafka.replay(name, &input.text), &input.observations)
    })
}

/// Returns the last input, and the latest ones before it whose observations were not repeats.
fn last_changes(sequence: &[Input]) -> Vec<&Input> {
    let changes = sequence.windows(2).filter_map(|pair| match pair {
        [before, input] if before.observations != input.observations => Some(input),
        _ => None,
    });
    let mut inputs: Vec<&Input> = changes.chain(sequence.last()).collect();
    inputs.dedup_by(|first, second| std::ptr::eq(*first, *second));
    inputs.split_off(inputs.len().saturating_sub(CONTEXT))
}

fn join<T: Display>(values: impl IntoIterator<Item = T>, separator: &str) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join(separator)
}

fn brokers(ids: impl IntoIterator<Item = BrokerId>) -> String {
    join(ids.into_iter().map(|id| id.0), ",")
}

/// Formats a number that Kafka represents as -1 if it is absent.
fn or_minus_one(value: Option<impl Display>) -> String {
    value.map_or("-1".to_owned(), |value| value.to_string())
}

fn partition_fields(state: &PartitionFacts) -> String {
    format!(
        "leader={} epoch={} partition-epoch={} replicas={} isr={} elr={} last-known={} adding={} \
         removing={}",
        or_minus_one(state.leader.map(|leader| leader.0)),
        state.epoch.0,
        state.partition_epoch.0,
        brokers(state.replicas.iter().copied()),
        brokers(state.isr.iter()),
        brokers(state.elr.iter()),
        brokers(state.last_known_elr.iter()),
        brokers(state.adding.iter()),
        brokers(state.removing.iter()),
    )
}
