//! Trials: a run that is recorded, checked, and compared with what its scenario expects.
//!
//! There are three ways to run: [`run`] for one seed, [`run_seeds`](batch::run_seeds) for many, and [`Trial`] for either with options.
//! [`verdict`] puts the result into words, [`batch`] adds up many results, [`explore`] distributes seeds over all cores, [`what_if`]
//! lists the faults that can be tried at a step, and [`remedy`] finds settings under which a record would not have been lost.

pub mod batch;
pub mod doom;
pub mod explore;
mod options;
pub mod remedy;
pub mod shrink;
pub mod verdict;
pub mod what_if;

use std::collections::BTreeSet;
use std::panic::Location;

use crate::check::{Account, CheckResult, Checks, Counts, CustomCheck, IdleTime, Status, ViolationKind, Watched};
use crate::event::Event;
use crate::marks::Mark;
use crate::scenario::{Expectation, Scenario};
use crate::sim::host::{self, RunOptions, RunSummary};
use crate::trace::{Names, Trace};

#[allow(deprecated, reason = "the old names stay")]
pub use crate::compat::trial::*;
pub use options::Trial;

/// The result of a trial.
#[derive(Debug)]
pub struct Outcome {
    pub seed: u64,
    /// Turns, events and faults.
    pub summary: RunSummary,
    /// The trace hash.
    pub hash: u64,
    /// All checks, in the order of [`CLAIMS`](crate::check::CLAIMS), and after them one of your own.
    pub checks: Vec<CheckResult>,
    pub counts: Counts,
    /// How many acknowledged records were lost at once when the first was.
    pub lost_records: u64,
    /// How many records were stored again, beyond what their applications had sent.
    pub stored_again: u64,
    /// How long partitions had no consumer, by group.
    pub idle_times: Vec<IdleTime>,
    /// The results of each client, with [`Trial::with_client_summary`].
    pub account: Option<Account>,
    /// The events, unless [`Trial::keep_trace`] is off.
    pub trace: Option<Trace>,
    /// The scenario, where the events are kept and it alone gives the run. [`Outcome::verdict`] runs it again with other settings.
    pub scenario: Option<Box<Scenario>>,
    /// Whether the expectation is met; `None` when the scenario has none for its settings.
    pub met: Option<bool>,
    /// The rare situations that the run came into, if it is one of many ([`batch`]).
    pub marks: Vec<&'static Mark>,
    /// The counts that differ from the expectation, one sentence each.
    pub miscounts: Vec<String>,
    /// Faults without effect, pinned choices that were never made, checks at risk and so on, one sentence each.
    pub warnings: Vec<String>,
}

impl Outcome {
    /// The result of a check such as `acks-all-durable`. `None` when there is no such check, see [`CLAIMS`](crate::check::CLAIMS).
    #[must_use]
    pub fn check(&self, name: &str) -> Option<&CheckResult> {
        self.checks.iter().find(|check| check.name == name)
    }

    /// All events in order; empty if [`Trial::keep_trace`] is off.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        self.trace.as_ref().map_or(&[], |trace| &trace.events)
    }

    /// A check of your own. `check` gets every event in order; its first error violates the claim. It may keep state in variables
    /// that it captures.
    ///
    /// The result is `not-exercised` if [`Trial::keep_trace`] is off.
    ///
    /// ```
    /// use tribunal::{Duration, Fact, Scenario, Status, WorldFact};
    ///
    /// let scenario = Scenario::builder("calm").duration(Duration::from_secs(1)).build()?;
    /// let outcome = tribunal::run(&scenario, 1);
    /// let result = outcome.check_events("no-crash", |event| match &event.fact {
    ///     Fact::World(WorldFact::ProcessCrashed { .. }) => Err("a process crashed".to_owned()),
    ///     _ => Ok(()),
    /// });
    /// assert_eq!(result.status, Status::Ok);
    /// # Ok::<(), tribunal::ScenarioError>(())
    /// ```
    #[must_use]
    pub fn check_events(&self, name: &'static str, mut check: impl FnMut(&Event) -> Result<(), String>) -> CheckResult {
        let events = self.events();
        let violation = events.iter().find_map(|event| check(event).err().map(|detail| (event.step, detail)));
        let (status, step, detail) = match violation {
            Some((step, detail)) => (Status::Violated, Some(step), detail),
            None if events.is_empty() => (Status::NotExercised, None, "the events were not kept".to_owned()),
            None => (Status::Ok, None, format!("events: {}", events.len())),
        };
        let kind = (status == Status::Violated).then_some(ViolationKind(name));
        CheckResult { name, status, decides: true, step, place: None, detail, known: None, kind, earlier_step: None }
    }
}

/// Runs a scenario with a seed, keeps its events and judges it. The same scenario and seed give the same outcome on every machine.
#[must_use]
pub fn run(scenario: &Scenario, seed: u64) -> Outcome {
    Trial::of(scenario).run(seed)
}

/// Runs a scenario and judges it. `record` gets every event; hash and trace are the caller's to fill in. With many seeds nobody reads
/// them, so those runs do not compute them.
fn judged(
    scenario: &Scenario,
    run: &RunOptions,
    mut checks: Checks,
    own: Option<&mut dyn CustomCheck>,
    record: &mut dyn FnMut(&Event, &'static Location<'static>),
) -> Outcome {
    let mut own = own.map(Watched::new);
    let mut observe = |event: &Event, source: &'static Location<'static>| {
        record(event, source);
        match &mut own {
            Some(own) => own.observe(event, &mut checks),
            None => checks.observe(event),
        }
    };
    let summary = host::run(scenario, run, &mut observe);
    let (counts, idle_times, account) = (*checks.counts(), checks.idle_times(), checks.account());
    let (lost_records, stored_again) = (checks.lost_records(), checks.stored_again());
    let missing = missing_topics(scenario, checks.names());
    let own = own.map(|own| own.finish(&checks));
    let mut checks = checks.finish();
    checks.extend(own);
    let met = judge(scenario, &checks, &counts);
    let miscounts = miscounts(scenario, &counts);
    let mut warnings = warnings(scenario, &summary, &checks);
    warnings.extend(missing);
    warnings.extend(verdict::unjudged_warning(met, &checks));
    Outcome {
        seed: run.seed,
        summary,
        hash: 0,
        checks,
        counts,
        lost_records,
        stored_again,
        idle_times,
        account,
        trace: None,
        scenario: None,
        met,
        marks: Vec::new(),
        miscounts,
        warnings,
    }
}

/// Whether checks and counts meet the expectation; `None` when the scenario has none for its settings.
#[must_use]
pub fn judge(scenario: &Scenario, checks: &[CheckResult], counts: &Counts) -> Option<bool> {
    scenario.expectation().map(|expectation| is_met(expectation, checks) && miscounts(scenario, counts).is_empty())
}

/// The counts that differ from the expectation: `elections is 3, expected <= 2`.
#[must_use]
pub fn miscounts(scenario: &Scenario, counts: &Counts) -> Vec<String> {
    unmet_counts(scenario, counts).map(|(_, detail)| detail).collect()
}

/// Returns the counter name and a description for each count expectation that `counts` does not meet.
fn unmet_counts<'a>(scenario: &'a Scenario, counts: &'a Counts) -> impl Iterator<Item = (&'a str, String)> {
    let expected = scenario.expectation().map(|expectation| expectation.counts.as_slice()).unwrap_or_default();
    let unmet = expected.iter().filter(|count| !count.is_met(counts));
    unmet.map(|count| (count.count.as_str(), format!("{} is {}, expected {}", count.count, count.actual(counts), count.wanted())))
}

/// The violations that the scenario does not expect. A run with one is a failure in `explore`.
pub fn failures<'a>(scenario: &Scenario, checks: &'a [CheckResult]) -> impl Iterator<Item = &'a CheckResult> {
    let named = scenario.expectation().map(Expectation::named).unwrap_or_default();
    checks.iter().filter(move |check| check.decides && is_violated(check) && !named.contains(check.name))
}

/// Whether all checks in `violated` are violated, and all that decide and are not named hold.
fn is_met(expectation: &Expectation, checks: &[CheckResult]) -> bool {
    let shown = |name: &String| checks.iter().any(|check| check.name == name && is_violated(check));
    let named = expectation.named();
    let holds = |check: &CheckResult| !check.decides || !is_violated(check) || named.contains(check.name);
    expectation.violated.iter().all(shown) && checks.iter().all(holds)
}

fn is_violated(check: &CheckResult) -> bool {
    check.status == Status::Violated
}

/// The folder for files of tests: where cargo builds, so that `cargo clean` removes them.
#[cfg(any(feature = "service", feature = "testing"))]
pub(crate) fn output_folder() -> std::path::PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let target = program.ancestors().find(|folder| folder.join("CACHEDIR.TAG").exists());
    target.map_or_else(std::env::temp_dir, Into::into).join("tribunal")
}

/// A warning for each topic of the scenario that was not created.
fn missing_topics(scenario: &Scenario, names: &Names) -> Vec<String> {
    let created: BTreeSet<&str> = names.topics().map(|(_, name)| name).collect();
    let missing = scenario.topics.iter().filter(|topic| !created.contains(topic.name.as_str()));
    missing
        .map(|topic| format!("the topic `{}` was never created: its request was refused or not answered in time", topic.name))
        .collect()
}

fn warnings(scenario: &Scenario, summary: &RunSummary, checks: &[CheckResult]) -> Vec<String> {
    let mut warnings = Vec::new();
    // A scripted fault without effect is most likely a mistake. A random one may find no target at its time.
    for fault in summary.faults.iter().filter(|fault| !fault.is_random && fault.effect.is_nothing()) {
        warnings.push(format!("this fault had no effect: {}", fault.text));
    }
    for pin in &summary.unmet_pins {
        warnings.push(format!("this choice was never made: {}", scenario.pin_text(pin)));
    }
    for check in checks.iter().filter(|check| check.decides && check.status == Status::AtRisk) {
        warnings.push(format!("{} is at risk at the end: {}", check.name, check.detail));
    }
    let known = checks.iter().filter(|check| check.status == Status::NotPromised).filter_map(|check| Some((check.known?, check)));
    warnings.extend(known.map(|(fault, check)| format!("{fault}; {} found it", check.name)));
    for service in &scenario.services {
        warnings.push(format!("`{}` does nothing here: a test in Rust gives the function of a service", service.setup.name));
    }
    warnings.extend(scenario.notes.iter().cloned());
    for key in &scenario.no_effect {
        warnings.push(format!("this key of Kafka has no effect here: {key}"));
    }
    warnings
}
