//! Tests a cluster against the failures that operators plan for.
//!
//! `subject` takes the cluster, the topics and the client settings from a scenario. `plan` adds a
//! load and one failure, which it aims at one of the `targets`, and `damage` measures the result.
//! For each kind of damage, `reruns` measures the `changes` that may prevent it, and `procedure`
//! applies them to a running cluster. `verdict` decides the result, and [`report`] ranks and prints
//! the problems.
//!
//! Invariant: an audit is complete only if all of its input was understood, and if in every run the
//! clients worked before the failure and the failure had an effect. A fix is reported only with the
//! result of all runs that measure its damage.

mod changes;
mod coverage;
mod damage;
mod effective;
mod failures;
mod inputs;
mod inventions;
mod observer;
mod overrides;
pub(crate) mod placement;
mod plan;
mod procedure;
pub mod report;
mod reruns;
mod subject;
mod targets;
mod verdict;

use std::ops::ControlFlow;

use tribunal_console::problem::Problem;
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::Duration;
use tribunal_core::trace::fingerprint::Fingerprint;
use tribunal_core::trial::diagnosis::Incident;
use tribunal_core::trial::explore::{Plan, explore};

use crate::audit::damage::{MEASURED, worst_incident};
use crate::import::{Defect, Gap};
use damage::Measurement;
use effective::{EffectiveSetting, effective_settings};
pub use failures::Failure;
use reruns::{AuditRuns, Fix};
use subject::AuditedCluster;
pub use subject::Subject;
use tribunal_core::check::Harm;
pub use verdict::Policy;

/// A setting in the syntax of `--set`, as a key and a value.
pub type Setting = (String, String);

/// The longest pause in seconds that is not a problem, unless the user sets another limit.
const DEFAULT_MAX_STALL: u64 = 20;

#[derive(Clone, Debug)]
pub struct AuditOptions {
    pub failures: Vec<Failure>,
    /// The number of runs for each failure, or `None` for at least 12 and enough to hit every
    /// target.
    pub runs: Option<u64>,
    pub settings: Vec<Setting>,
    /// The longest pause in writes or reads that is not reported as a problem, or `None` for 20 s
    /// (2 s in the `fast` profile).
    pub max_stall: Option<Duration>,
    pub jobs: Option<usize>,
    pub policy: Policy,
}

/// The results of all runs with one failure.
#[derive(Clone, Debug)]
struct Row {
    failure: Failure,
    /// The result of each run, by seed. The list is empty if the failure cannot happen in this
    /// cluster.
    runs: Vec<Measurement>,
}

impl Row {
    /// Returns the number of runs that tested the failure.
    fn tested(&self) -> usize {
        self.runs.iter().filter(|run| run.is_valid).count()
    }

    /// Returns the largest damage of a kind, and the first seed that has it.
    fn worst(&self, damage: Harm) -> (u64, u64) {
        let by_seed = (0..).zip(&self.runs).map(|(seed, run)| (run.amount(damage), seed));
        by_seed.max_by_key(|(value, seed)| (*value, std::cmp::Reverse(*seed))).unwrap_or((0, 0))
    }

    fn finding(
        &self,
        damage: Harm,
        cluster: &AuditedCluster,
        max_stall: Duration,
    ) -> Option<Finding> {
        let (failure, (worst, seed)) = (self.failure, self.worst(damage));
        let unavoidable =
            cluster.seconds(if failure == Failure::PowerLoss { plan::POWER_OUTAGE } else { 0 });
        let limit = if damage.is_time() { max_stall.plus(unavoidable).as_millis() } else { 0 };
        let bad_runs: Vec<&Measurement> =
            self.runs.iter().filter(|run| run.amount(damage) > limit).collect();
        let normal = if damage.is_time() {
            cluster.seconds(failure.normal_pause(damage)).as_millis()
        } else {
            0
        };
        let is_normal = match damage {
            Harm::Reprocessed => bad_runs.iter().all(|run| !run.has_lost_offsets),
            _ => worst <= normal,
        };
        let topics = bad_runs
            .iter()
            .flat_map(|run| &run.lossy_topics)
            .filter(|_| damage == Harm::Lost)
            .cloned()
            .collect();
        (worst > limit).then_some(Finding {
            failure,
            damage,
            worst,
            seed,
            fingerprint: self.runs.get(usize::try_from(seed).ok()?)?.fingerprint.clone(),
            limit,
            goal: if is_normal { limit } else { limit.max(normal) },
            bad_runs: bad_runs.len(),
            is_normal,
            is_unconfirmed: false,
            topics,
            incident: None,
            fix: None,
        })
    }
}

/// A bad cell of the table.
#[derive(Clone, Debug)]
struct Finding {
    failure: Failure,
    damage: Harm,
    worst: u64,
    seed: u64,
    fingerprint: Fingerprint,
    /// The largest acceptable damage.
    limit: u64,
    /// The largest damage that a fix may leave. A fix for an abnormal pause only needs to make the
    /// pause normal.
    goal: u64,
    bad_runs: usize,
    /// Whether a fully replicated cluster with Kafka's defaults has the same damage.
    is_normal: bool,
    /// Whether the damage rests on an invented topic or cluster.
    is_unconfirmed: bool,
    /// The topics that lost records in any run.
    topics: SortedSet<String>,
    /// The diagnosis of this damage in the worst run.
    incident: Option<Incident>,
    fix: Option<Fix>,
}

#[derive(Clone, Debug)]
pub struct Audit {
    /// A description such as `3 brokers, Kafka 4.3, 2 topics`.
    cluster: String,
    max_stall: Duration,
    rows: Vec<Row>,
    /// The findings, ordered by failure and then by seriousness.
    findings: Vec<Finding>,
    settings: Vec<EffectiveSetting>,
    files: Vec<String>,
    gaps: Vec<Gap>,
    defects: Vec<Defect>,
    /// The number of runs that hit every target.
    runs_needed: u64,
    /// The settings that no file states, and on which the unconfirmed findings rest.
    unstated: SortedSet<&'static str>,
    policy: Policy,
    has_searched_fixes: bool,
}

/// Runs an audit. `progress` receives the name of the current stage, and the number of its finished
/// and of all its steps.
pub fn audit(
    subject: &Subject,
    options: &AuditOptions,
    progress: &mut dyn FnMut(&str, u64, u64),
) -> Result<Audit, Problem> {
    Ok(audit_without_fixes(subject, options, progress)?.with_fixes(subject, options, progress))
}

/// Like [`audit`], but skips the search for fixes, which takes most of the time and does not affect
/// the verdict.
pub fn audit_without_fixes(
    subject: &Subject,
    options: &AuditOptions,
    progress: &mut dyn FnMut(&str, u64, u64),
) -> Result<Audit, Problem> {
    let cluster = subject.with_settings(&options.settings)?;
    let runs_needed = cluster.runs_needed();
    let max_stall = options.max_stall.unwrap_or(cluster.seconds(DEFAULT_MAX_STALL));
    let control = cluster.measure(Failure::None, 0)?;
    let (gaps, defects) = gaps_and_defects(subject, &control);
    let count = |failure: Failure| {
        if cluster.allows(failure) { options.runs.unwrap_or(runs_needed) } else { 0 }
    };
    let jobs: Vec<(Failure, u64)> = options
        .failures
        .iter()
        .flat_map(|failure| (0..count(*failure)).map(|seed| (*failure, seed)))
        .collect();
    let results = in_parallel(
        options.jobs,
        &jobs,
        |(failure, seed)| cluster.measure(*failure, *seed),
        |done, all| progress("runs", done, all),
    );
    let mut results = results.into_iter();
    let mut rows = vec![Row { failure: Failure::None, runs: vec![control] }];
    for &failure in &options.failures {
        let runs = results
            .by_ref()
            .take(usize::try_from(count(failure)).unwrap_or(0))
            .collect::<Result<_, _>>()?;
        rows.push(Row { failure, runs });
    }
    let mut findings: Vec<Finding> = rows
        .iter()
        .flat_map(|row| MEASURED.map(|(damage, _)| row.finding(damage, &cluster, max_stall)))
        .flatten()
        .collect();
    // Several findings often have the same worst run.
    let mut worst_runs = Vec::new();
    for row in &rows {
        let is_worst = |seed: u64| {
            findings.iter().any(|finding| (finding.failure, finding.seed) == (row.failure, seed))
        };
        worst_runs.extend(
            (0..)
                .zip(&row.runs)
                .filter(|(seed, _)| is_worst(*seed))
                .map(|(seed, run)| (row.failure, seed, run)),
        );
    }
    let diagnoses = in_parallel(
        options.jobs,
        &worst_runs,
        |(failure, seed, run)| cluster.diagnose(*failure, *seed, run),
        |done, all| progress("causes", done, all),
    );
    for ((failure, seed, _), diagnosis) in worst_runs.into_iter().zip(diagnoses) {
        let diagnosis = diagnosis?;
        for finding in
            findings.iter_mut().filter(|finding| (finding.failure, finding.seed) == (failure, seed))
        {
            finding.incident = worst_incident(finding.damage, &diagnosis).cloned();
        }
    }
    let mut audit = Audit {
        cluster: cluster.description(),
        max_stall,
        rows,
        findings,
        settings: effective_settings(subject, &cluster, &options.settings),
        files: subject.files.clone(),
        gaps,
        defects,
        runs_needed,
        unstated: SortedSet::new(),
        policy: options.policy.clone(),
        has_searched_fixes: false,
    };
    audit.mark_unconfirmed(subject, &cluster, options);
    Ok(audit)
}

/// Returns the subject's gaps and defects, including a client that fails in the control run.
fn gaps_and_defects(subject: &Subject, control: &Measurement) -> (Vec<Gap>, Vec<Defect>) {
    let (mut gaps, mut defects) = (subject.gaps.clone(), subject.defects.clone());
    if let Some(client) = control.broken_client.as_ref().filter(|_| defects.is_empty()) {
        let description =
            format!("Even without a failure, {client}. Use --replay none to see that run.");
        // The real brokers may accept a client that brokers with the defaults reject.
        match gaps.iter_mut().find(|gap| gap.is_invention() && gap.item == Gap::CLUSTER) {
            Some(gap) => {
                gap.location = "Kafka's defaults".to_owned();
                gap.reason = format!("{description} {}", gap.reason);
            }
            None => defects.push(Defect { location: String::new(), description }),
        }
    }
    (gaps, defects)
}

/// Applies `work` to every item on several threads, and returns the results in the order of the
/// items.
fn in_parallel<T: Sync, R: Send>(
    jobs: Option<usize>,
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
    mut progress: impl FnMut(u64, u64),
) -> Vec<R> {
    let mut results = std::collections::BTreeMap::new();
    let plan = Plan::from_seeds(0..items.len() as u64);
    explore(
        &Plan { jobs: jobs.unwrap_or(plan.jobs), ..plan },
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
    /// Searches for a fix for each problem. The arguments must be those of the audit itself.
    #[must_use]
    pub fn with_fixes(
        mut self,
        subject: &Subject,
        options: &AuditOptions,
        progress: &mut dyn FnMut(&str, u64, u64),
    ) -> Self {
        let search = AuditRuns::new(subject, options, &self.rows);
        let problems =
            Vec::from_iter(self.findings.iter().filter(|found| self.policy.is_problem(found)));
        let by_failure: Vec<&[&Finding]> =
            problems.chunk_by(|first, second| first.failure == second.failure).collect();
        progress("fixes", 0, by_failure.len() as u64);
        let fixes = in_parallel(
            options.jobs,
            &by_failure,
            |findings| search.fix_all(findings),
            |done, all| progress("fixes", done, all),
        );
        let mut fixes = fixes.into_iter().flatten();
        for mut finding in std::mem::take(&mut self.findings) {
            if self.policy.is_problem(&finding) {
                finding.fix = fixes.next().flatten();
            }
            self.findings.push(finding);
        }
        Self { has_searched_fixes: true, ..self }
    }
}
