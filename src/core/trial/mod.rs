//! Runs scenarios, checks the runs and compares the results with each scenario's expectation.
//!
//! Use [`run`] for one seed, [`run_seeds`](batch::run_seeds) for many seeds, and [`Trial`] for
//! either with additional options.
//!
//! | module | purpose |
//! |---|---|
//! | [`batch`] | aggregates the results of many runs |
//! | [`explore`] | distributes seeds across all cores |
//! | [`search`] | tests properties under the faults of a model, at random or exhaustively |
//! | [`verdict`] | decides whether a run passed |
//! | [`diagnosis`] | explains the incidents of a run, and tests the explanations |
//! | [`fixes`] | adds a tested remedy to the explanation of a check |
//! | [`shrink`] | reduces a failing scenario to a minimal example |
//! | [`point_of_no_return`] | finds the point at which a failure became inevitable |
//! | [`what_if`] | lists the faults that can be injected at a step |

pub mod batch;
pub(crate) mod claims;
pub mod diagnosis;
pub(crate) mod evaluation;
pub mod explore;
mod failure;
pub mod fixes;
pub(crate) mod guarantee_totals;
pub(crate) mod monitor;
pub(crate) mod options;
pub mod point_of_no_return;
mod property;
#[doc(hidden)]
pub mod remedies;
pub(crate) mod replay;
#[doc(hidden)]
pub mod reporting;
pub mod search;
pub mod shrink;
mod simulation;
#[doc(hidden)]
pub mod test_output;
pub(crate) mod trace_scenario;
mod useful_work;
pub mod verdict;
pub mod what_if;
pub(crate) mod whole_test;

use crate::check::Harm;
use crate::check::{CheckResult, Checks, ClientSummary, Counts, IdleTime, Status};
use crate::coverage::CoveragePoint;
use crate::event::Event;
use crate::scenario::Scenario;
use crate::sim::host::RunSummary;
use crate::trace::Trace;
use evaluation::EndedRun;
use tribunal_checks::internal::RunResults;
use verdict::{Recovery, ServiceCode, Standing, Verdict};

pub use failure::TestFailure;
#[doc(hidden)]
pub use monitor::{CheckMonitor, checks_for};
pub use options::{Services, Trial};
#[doc(hidden)]
pub use property::PanicGuard;
pub use property::{Offenders, Property, PropertyResult};
pub use search::operations::Operation;
pub use simulation::{InjectedFault, Simulation};

/// The result of running a scenario with one seed.
#[derive(Debug)]
pub struct Outcome {
    pub seed: u64,
    /// Statistics about the run, and the faults that were injected.
    pub summary: RunSummary,
    /// A hash of all events in the run, except those of its recovery phase.
    pub hash: u64,
    /// The results of the built-in checks in the order of [`CLAIMS`](crate::check::CLAIMS),
    /// followed by the results of the custom checks and of the required guarantees.
    pub checks: Vec<CheckResult>,
    pub counts: Counts,
    /// The number of acknowledged records affected by the run's first data loss.
    pub lost_records: u64,
    /// The number of duplicate records in the logs, excluding records that an application itself
    /// sent more than once.
    pub stored_again: u64,
    /// The time that partitions spent without a consumer, for each consumer group.
    pub idle_times: Vec<IdleTime>,
    /// The client summary, if it was enabled with [`Trial::with_client_summary`].
    pub account: Option<ClientSummary>,
    /// The recorded events, unless recording was disabled with [`Trial::keep_trace`].
    pub trace: Option<Trace>,
    /// The scenario, if the trace was kept and the scenario alone reproduces the run.
    /// [`Outcome::explain`] reruns this scenario with other settings.
    pub scenario: Option<Box<Scenario>>,
    /// Whether the run passed and why, and what it did not test.
    pub verdict: Verdict,
    /// Whether the run met its expectation, or `None` if no expectation applies. See
    /// [`Verdict::met`].
    pub met: Option<bool>,
    /// The coverage points that the run reached. Coverage is collected only for runs that are part
    /// of a [`batch`].
    pub marks: Vec<&'static CoveragePoint>,
    /// One message for each counter that does not meet the expectation.
    pub miscounts: Vec<String>,
    /// The verdict's warnings, followed by one warning for each failure that is not binding.
    pub warnings: Vec<String>,
}

impl Outcome {
    /// Returns the result of a check such as `acks-all-durable`, or `None` if no check has that
    /// name. [`CLAIMS`](crate::check::CLAIMS) lists the built-in checks.
    #[must_use]
    pub fn check(&self, name: &str) -> Option<&CheckResult> {
        self.checks.iter().find(|check| check.name == name)
    }

    /// Returns the events in order, without those of the recovery phase, which only the trace can
    /// have. The slice is empty if recording was disabled with [`Trial::keep_trace`].
    #[must_use]
    pub fn events(&self) -> &[Event] {
        let all = self.all_events();
        all.get(..all.partition_point(|it| u64::from(it.step.0) < self.summary.events))
            .unwrap_or(all)
    }

    pub(crate) fn all_events(&self) -> &[Event] {
        self.trace.as_ref().map_or(&[], |trace| &trace.events)
    }

    /// Runs a custom check on the recorded events.
    ///
    /// The `check` closure receives every event in order and can keep state in captured variables.
    /// The first error that the closure returns becomes the violation. If recording was disabled
    /// with [`Trial::keep_trace`], the status is [`Status::NotExercised`].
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
    pub fn check_events(
        &self,
        name: &'static str,
        mut check: impl FnMut(&Event) -> Result<(), String>,
    ) -> CheckResult {
        let events = self.events();
        let violation =
            events.iter().find_map(|event| check(event).err().map(|detail| (event.step, detail)));
        match violation {
            Some((step, detail)) => {
                CheckResult::new(name, Status::Violated, detail).with_step(step)
            }
            None if events.is_empty() => {
                CheckResult::new(name, Status::NotExercised, "no events were recorded")
            }
            None => CheckResult::new(name, Status::Ok, format!("events: {}", events.len())),
        }
    }
}

/// Runs a scenario with one seed, records the events and evaluates all checks. The same scenario
/// and seed produce the same outcome on every machine.
#[must_use]
pub fn run(scenario: &Scenario, seed: u64) -> Outcome {
    Trial::new(scenario).run(seed)
}

impl Outcome {
    /// Evaluates a run that cannot have a recovery phase. The outcome has neither a hash nor a trace.
    #[doc(hidden)]
    pub fn from_checks(
        scenario: &Scenario,
        (seed, summary): (u64, RunSummary),
        (checks, custom_results, client_summary): (Checks, Vec<CheckResult>, ClientSummary),
        services: ServiceCode<'_>,
    ) -> Self {
        let recovery = Recovery::not_tested(&checks);
        let results = RunResults::with_summary(&checks, client_summary);
        EndedRun { scenario, seed, summary, checks, custom_results, session: None }
            .outcome(results, &recovery, services)
    }

    /// Sets the verdict and the fields that repeat parts of it.
    #[doc(hidden)]
    pub fn with_verdict(self, verdict: Verdict) -> Self {
        let mut warnings = Vec::from_iter(verdict.all_warnings().cloned());
        for failure in verdict.failures() {
            if failure.standing == Standing::Undecided && failure.harm != Harm::Undecided {
                let (summary, reason) = (&failure.summary, verdict.why_not_binding());
                warnings.push(format!(
                    "{summary}, but {reason}, so this counts as a failure only with --strict"
                ));
            }
        }
        Self { met: verdict.met(), warnings, verdict, ..self }
    }
}

/// Returns a message such as `elections is 3, expected <= 2` for each counter that does not meet
/// the expectation.
#[must_use]
pub fn count_mismatches(scenario: &Scenario, counts: &Counts) -> Vec<String> {
    verdict::expectation::unmet_counts(scenario, counts).map(|(_, detail)| detail).collect()
}

fn is_violated(check: &CheckResult) -> bool {
    check.status == Status::Violated
}
