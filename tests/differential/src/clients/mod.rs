//! Compares the simulated producer and consumer with Kafka's Java clients.
//!
//! Both run the same workload against simulated brokers, and write the same kind of log. Clients
//! choose brokers and backoffs at random, so a measure of the Java run agrees if any of several
//! simulated runs has a similar value.

mod generate;
mod java;
mod measures;
mod simulated;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;

use clap::Args;

pub use measures::Measures;
pub use workload::Workload;

/// The most simulated runs for one workload.
const SEEDS: u64 = 24;

#[derive(Args)]
pub struct ClientOptions {
    /// The workloads to run, with their logs. The default is generated workloads of both kinds.
    workloads: Vec<Workload>,
    #[arg(long, default_value_t = 0)]
    first_seed: u64,
    /// The number of generated workloads of each kind.
    #[arg(long, default_value_t = 10)]
    count: u64,
    /// A file that keeps the measures of the Java runs, which are then not repeated.
    #[arg(long)]
    results: Option<PathBuf>,
    /// The `tribunal` program, which runs Java in simulated time.
    #[arg(long, default_value = "target/release/tribunal")]
    program: PathBuf,
}

/// Parses a results file, whose rows have a workload and the measures of its Java run.
pub fn parse_results(text: &str) -> BTreeMap<&str, Measures> {
    let rows = text.lines().filter_map(|row| row.split_once('\t'));
    rows.map(|(workload, measures)| (workload, Measures::parse(measures))).collect()
}

/// Prints the differences, and returns whether there are none.
pub fn run(options: &ClientOptions) -> std::io::Result<bool> {
    let saved = options.results.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
    let saved = parse_results(saved.as_deref().unwrap_or_default());
    let mut workloads = options.workloads.clone();
    let prints_logs = !workloads.is_empty();
    if workloads.is_empty() {
        let seeds = options.first_seed..options.first_seed + options.count;
        workloads
            .extend(seeds.clone().map(generate::producer).chain(seeds.map(generate::consumer)));
    }
    let mut differing = 0;
    for workload in &workloads {
        let measures = match saved.get(workload.to_string().as_str()) {
            Some(measures) => measures.clone(),
            None => run_java(workload, options, prints_logs)?,
        };
        if prints_logs {
            simulated::run(workload, 0).iter().for_each(|line| println!("Tribunal {line}"));
        }
        if let Some(difference) = difference(workload, &measures) {
            print!("DIFFERS: {workload}\n{difference}");
            differing += 1;
        }
    }
    println!("clients: {differing} of {} workloads differ", workloads.len());
    Ok(differing == 0)
}

fn run_java(
    workload: &Workload,
    options: &ClientOptions,
    prints_log: bool,
) -> std::io::Result<Measures> {
    let log = java::run(workload, &options.program)?;
    if prints_log {
        log.iter().for_each(|line| println!("Java {line}"));
    }
    let measures = Measures::from_log(&log);
    if let Some(path) = &options.results {
        let mut file = std::fs::File::options().create(true).append(true).open(path)?;
        file.write_all(format!("{workload}\t{measures}\n").as_bytes())?;
    }
    Ok(measures)
}

/// Describes the measures of a Java run that no simulated run comes close to.
pub fn difference(workload: &Workload, java: &Measures) -> Option<String> {
    let mut runs = Vec::new();
    let mut text = String::new();
    for seed in 0..SEEDS {
        runs.push(Measures::from_log(&simulated::run(workload, seed)));
        let names: BTreeSet<&str> = runs.iter().chain([java]).flat_map(Measures::names).collect();
        text.clear();
        for name in names {
            let values: BTreeSet<u64> = runs.iter().map(|run| run.get(name)).collect();
            if !values.iter().any(|value| measures::is_similar(*value, java.get(name))) {
                let _ = writeln!(text, "  {name}: Java {}, Tribunal {values:?}", java.get(name));
            }
        }
        if text.is_empty() {
            return None;
        }
    }
    Some(text)
}
