//! Tests a cluster against the failures that operators plan for.
//!
//! `subject` takes the cluster, the topics and the client settings from a scenario, and `failures` adds a load and one failure to
//! them. `damage` reads the result of such a run from its client summary. For each kind of damage, `fixes` searches for settings
//! that prevent it, and [`report`] prints the result.
//!
//! Invariant: a run counts toward "no loss" only if its failure had an effect and every producer had records acknowledged. A fix is
//! reported only with the result of all of its failure's runs.

mod damage;
mod failures;
mod fixes;
mod overrides;
pub(crate) mod placement;
pub mod report;
mod subject;

use std::ops::ControlFlow;

use tribunal::time::Duration;
use tribunal::trial::explore::{Plan, explore};
use tribunal_console::problem::Problem;

pub use damage::Damage;
use damage::Measurement;
pub use failures::Failure;
use fixes::{Fix, FixSearch};
pub use subject::Subject;

/// A setting in the syntax of `--set`, as a key and a value.
pub type Setting = (String, String);

#[derive(Clone, Debug)]
pub struct AuditOptions {
    pub failures: Vec<Failure>,
    /// The number of runs for each failure, or `None` for at least 12 and enough to hit every leader.
    pub runs: Option<u64>,
    pub settings: Vec<Setting>,
    /// The longest pause in writes or reads that is not reported as a problem, or `None` for 20 s (2 s in the `fast` profile).
    pub max_stall: Option<Duration>,
    pub jobs: Option<usize>,
}

/// The results of all runs with one failure.
#[derive(Clone, Debug)]
struct Row {
    failure: Failure,
    /// The result of each run, by seed. The list is empty if the failure cannot happen in this cluster.
    runs: Vec<Measurement>,
}

impl Row {
    /// Returns the number of runs that tested the failure.
    fn tested(&self) -> usize {
        self.runs.iter().filter(|run| run.is_valid).count()
    }

    /// Returns the largest damage of a kind, and the first seed that has it.
    fn worst(&self, damage: Damage) -> (u64, u64) {
        let by_seed = (0..).zip(&self.runs).map(|(seed, run)| (run.amount(damage), seed));
        by_seed.max_by_key(|(value, seed)| (*value, std::cmp::Reverse(*seed))).unwrap_or((0, 0))
    }
}

/// A bad cell of the table.
#[derive(Clone, Debug)]
struct Finding {
    failure: Failure,
    damage: Damage,
    worst: u64,
    seed: u64,
    bad_runs: usize,
    /// The topics that lost records in any run.
    topics: Vec<String>,
    fix: Option<Fix>,
}

#[derive(Clone, Debug)]
pub struct Audit {
    /// A description such as `3 brokers, Kafka 4.3, 2 topics`.
    cluster: String,
    max_stall: Duration,
    rows: Vec<Row>,
    findings: Vec<Finding>,
}

/// Runs an audit. `progress` receives the name of the current stage, and the number of its finished and of all its steps.
pub fn audit(subject: &Subject, options: &AuditOptions, progress: &mut dyn FnMut(&str, u64, u64)) -> Result<Audit, Problem> {
    let cluster = subject.with_settings(&options.settings)?;
    let runs = options.runs.unwrap_or_else(|| cluster.runs_needed());
    let max_stall = options.max_stall.unwrap_or(cluster.seconds(20));
    let plan = |count: usize| {
        let plan = Plan::from_seeds(0..count as u64);
        Plan { jobs: options.jobs.unwrap_or(plan.jobs), ..plan }
    };
    let count = |failure: Failure| if failure == Failure::None { 1 } else { runs * u64::from(cluster.allows(failure)) };
    let failures: Vec<Failure> = [Failure::None].into_iter().chain(options.failures.iter().copied()).collect();
    let jobs: Vec<(Failure, u64)> = failures.iter().flat_map(|failure| (0..count(*failure)).map(|seed| (*failure, seed))).collect();
    let results = in_parallel(
        &plan(jobs.len()),
        &jobs,
        |(failure, seed)| cluster.measure(*failure, *seed),
        |done, all| progress("runs", done, all),
    );
    let mut results = results.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter();
    let row = |failure: &Failure| Row {
        failure: *failure,
        runs: results.by_ref().take(usize::try_from(count(*failure)).unwrap_or(0)).collect(),
    };
    let rows: Vec<Row> = failures.iter().map(row).collect();

    let limit = |failure: Failure, damage: Damage| {
        if damage.is_stall() { max_stall.plus(cluster.unavoidable_stall(failure)).as_millis() } else { 0 }
    };
    // The most serious kind of damage is listed first.
    let cells = Damage::ALL.iter().flat_map(|damage| rows.iter().map(|row| (row, *damage, limit(row.failure, *damage))));
    let bad: Vec<_> = cells.filter(|(row, damage, limit)| row.worst(*damage).0 > *limit).collect();
    let finding = |(row, damage, limit): &(&Row, Damage, u64)| {
        let (worst, seed) = row.worst(*damage);
        let topics: std::collections::BTreeSet<&String> =
            row.runs.iter().flat_map(|run| &run.lossy_topics).filter(|_| *damage == Damage::Lost).collect();
        let fix = FixSearch { subject, settings: &options.settings, row, damage: *damage, limit: *limit }.run(&cluster);
        let bad_runs = row.runs.iter().filter(|run| run.amount(*damage) > *limit).count();
        Finding { failure: row.failure, damage: *damage, worst, seed, bad_runs, topics: topics.into_iter().cloned().collect(), fix }
    };
    progress("fixes", 0, bad.len() as u64);
    let findings = in_parallel(&plan(bad.len()), &bad, finding, |done, all| progress("fixes", done, all));
    Ok(Audit { cluster: cluster.description(), max_stall, rows, findings })
}

/// Applies `work` to every item on several threads, and returns the results in the order of the items.
fn in_parallel<T: Sync, R: Send>(
    plan: &Plan,
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
    mut progress: impl FnMut(u64, u64),
) -> Vec<R> {
    let mut results = std::collections::BTreeMap::new();
    explore(
        plan,
        |index| items.get(usize::try_from(index).ok()?).map(&work),
        |index, result| {
            results.insert(index, result);
            progress(results.len() as u64, items.len() as u64);
            ControlFlow::Continue(())
        },
    );
    results.into_values().flatten().collect()
}

impl Audit {
    /// Returns whether any run had this kind of damage.
    #[must_use]
    pub fn has(&self, damage: Damage) -> bool {
        self.findings.iter().any(|finding| finding.damage == damage)
    }

    /// Returns whether the audit tested at least one failure, and every failure that can happen in the cluster.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let is_tested = |row: &Row| row.failure != Failure::None && row.tested() > 0;
        self.rows.iter().any(is_tested) && self.rows.iter().all(|row| row.runs.is_empty() || row.tested() > 0)
    }
}
