//! Measures how many events and CPU seconds a search needs to find a bug. Run it with
//! `cargo bench --bench search`.
//!
//! For each bug, the search divides its time equally among the chaos scenarios for that part of
//! Kafka. A *find* is a run that violates a check, if the same seed passes without the bug. The
//! time for that control run is not counted.
//!
//! | argument | meaning |
//! |---|---|
//! | `WORD` | Searches only for the bugs whose names contain the word. |
//! | `finds=50` | Stops a search after this many finds. |
//! | `seconds=120` | Stops a search after this much CPU time. |
//! | `seed=0` | Starts each scenario at this seed. |
//! | `in=storm,squall` | Searches these scenarios instead of the usual ones. |
//!
//! The scenarios are read from `scenarios/chaos` in the working directory, and missing files are
//! skipped. To measure an earlier commit, copy `benches` and the `[[bench]]` entries into a
//! checkout of that commit.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark has to read the wall clock"
)]
#![allow(
    clippy::float_arithmetic,
    reason = "the results are ratios, and they do not affect any run"
)]

#[path = "../support/bugs.rs"]
mod bugs;
#[path = "../support/mod.rs"]
mod support;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::Instant as Wall;

use tribunal::scenario::Scenario;
use tribunal::trial::Trial;
use tribunal::trial::batch::Batch;
use tribunal::trial::explore::Plan;

use bugs::{BUGS, Bug};

/// The allocator that the `tribunal` binary uses.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

struct Options {
    filters: Vec<String>,
    finds: u64,
    seconds: u64,
    first_seed: u64,
    scenarios: Vec<String>,
}

/// The progress of the search in one scenario.
struct Search {
    name: String,
    correct: Scenario,
    broken: Scenario,
    runs: u64,
    events: u64,
    seconds: f64,
    /// The number of finds and the first seed for each check that was violated first.
    finds: BTreeMap<&'static str, (u64, u64)>,
}

fn main() {
    let options = Options::parse().unwrap_or_else(|error| {
        eprintln!("error: {error}");
        std::process::exit(2);
    });
    println!(
        "{:<30} {:>6} {:>6} {:>7} {:>12} {:>10}",
        "bug", "runs", "finds", "CPU s", "events/find", "s/find"
    );
    let is_selected = |bug: &&Bug| {
        options.filters.is_empty() || options.filters.iter().any(|filter| bug.name.contains(filter))
    };
    for bug in BUGS.iter().filter(is_selected) {
        report(bug, &search(bug, &options));
    }
}

impl Options {
    fn parse() -> Result<Self, String> {
        let mut options = Self {
            filters: Vec::new(),
            finds: 50,
            seconds: 120,
            first_seed: 0,
            scenarios: Vec::new(),
        };
        // Cargo passes `--bench` to every benchmark.
        for argument in std::env::args().skip(1).filter(|argument| !argument.starts_with("--")) {
            let number =
                |text: &str| text.parse().map_err(|_| format!("`{argument}` needs a whole number"));
            match argument.split_once('=') {
                Some(("finds", value)) => options.finds = number(value)?,
                Some(("seconds", value)) => options.seconds = number(value)?,
                Some(("seed", value)) => options.first_seed = number(value)?,
                Some(("in", names)) => {
                    options.scenarios = names.split(',').map(str::to_owned).collect();
                }
                _ if BUGS.iter().any(|bug| bug.name.contains(&argument)) => {
                    options.filters.push(argument);
                }
                _ => {
                    return Err(format!(
                        "`{argument}` is not a bug's name, `finds=`, `seconds=`, `seed=` or `in=`"
                    ));
                }
            }
        }
        Ok(options)
    }
}

fn search(bug: &Bug, options: &Options) -> Vec<Search> {
    let defaults = bug.scenarios.iter().map(|name| (*name).to_owned()).collect();
    let names = if options.scenarios.is_empty() { defaults } else { options.scenarios.clone() };
    let mut searches: Vec<Search> =
        names.into_iter().filter_map(|name| Search::new(bug, name)).collect();
    while searches.iter().map(Search::find_count).sum::<u64>() < options.finds
        && searches.iter().map(|search| search.seconds).sum::<f64>() < options.seconds as f64
        && let Some(next) = searches.iter_mut().min_by(|a, b| a.seconds.total_cmp(&b.seconds))
    {
        next.run(options.first_seed + next.runs);
    }
    searches
}

impl Search {
    fn new(bug: &Bug, name: String) -> Option<Self> {
        let path = Some(PathBuf::from(format!("scenarios/chaos/{name}.toml")))
            .filter(|path| path.exists())?;
        let correct = Scenario::load(&path).unwrap_or_else(|error| panic!("{error}"));
        let broken = bug.add_to(&correct);
        Some(Self {
            name,
            correct,
            broken,
            runs: 0,
            events: 0,
            seconds: 0.0,
            finds: BTreeMap::new(),
        })
    }

    fn find_count(&self) -> u64 {
        self.finds.values().map(|(count, _)| count).sum()
    }

    fn run(&mut self, seed: u64) {
        let (started, cpu_time) = (Wall::now(), support::cpu_nanos());
        let batch = explore(&self.broken, seed);
        let nanos = support::cpu_nanos().zip(cpu_time).map(|(now, cpu_start)| now - cpu_start);
        self.seconds += nanos.map_or(started.elapsed().as_secs_f64(), |nanos| nanos as f64 / 1e9);
        self.runs += 1;
        self.events += batch.events;
        if let Some(check) = violated_check(&batch)
            .filter(|_| violated_check(&explore(&self.correct, seed)).is_none())
        {
            self.finds.entry(check).or_insert((0, seed)).0 += 1;
        }
    }
}

/// Runs one seed on this thread, in the same way as `tribunal explore`.
fn explore(scenario: &Scenario, seed: u64) -> Batch {
    let plan = Plan { jobs: 1, ..Plan::from_seeds(seed..seed + 1) };
    Trial::new(scenario).run_plan(&plan, &BTreeSet::new(), &mut |_, _| ControlFlow::Continue(()))
}

/// Returns the first check that a run violated. Other failures, such as a run that tested nothing,
/// are not finds.
fn violated_check(batch: &Batch) -> Option<&'static str> {
    batch
        .failures
        .iter()
        .map(|failure| failure.check)
        .find(|name| tribunal::check::check_info(name).is_some())
}

fn report(bug: &Bug, searches: &[Search]) {
    let sum = |metric: fn(&Search) -> u64| searches.iter().map(metric).sum::<u64>();
    let (runs, events, finds) =
        (sum(|search| search.runs), sum(|search| search.events), sum(Search::find_count));
    let seconds: f64 = searches.iter().map(|search| search.seconds).sum();
    let (per_event, per_second) = match events.checked_div(finds) {
        Some(events) => (events.to_string(), format!("{:.3}", seconds / finds as f64)),
        None => ("-".to_owned(), "-".to_owned()),
    };
    println!(
        "{:<30} {runs:>6} {finds:>6} {seconds:>7.1} {per_event:>12} {per_second:>10}",
        bug.name
    );
    for search in searches.iter().filter(|search| search.find_count() > 0) {
        let finds = search
            .finds
            .iter()
            .map(|(check, (count, seed))| format!("{check} {count} (seed {seed})"));
        println!("    {}: {}", search.name, finds.collect::<Vec<_>>().join(", "));
    }
}
