//! A cluster that a test drives step by step. The searches in [`search`](super::search) use the
//! same parts.

pub(super) mod checked_run;
pub(super) mod driver;
mod restarts;
pub(super) mod saved;
pub(super) mod setup;
mod single_case;
pub(super) mod steps;

use std::sync::Arc;

use self::checked_run::{CheckedRun, FinishedRun};
use self::driver::TICK;
use self::setup::RunSetup;
use super::TestFailure;
use super::batch::Failure;
use super::options::CheckSource;
use super::search::report_failure;
use super::shrink::{AddedSend, Schedule};
use crate::check::RunState;
use crate::scenario::file::{FaultEntry, Never, Word};
use crate::scenario::{FaultBuilder, Scenario};
use crate::time::{Duration, Instant};
use tribunal_scenario::internal::Effect;

/// A run that a test drives step by step: inject a fault, advance the time, fork the run and assert
/// on its state.
///
/// The scenario's workload ends at its duration, but the simulation continues for as long as the
/// test advances it. [`Trial::start`](super::Trial::start) creates a simulation that also evaluates
/// properties. Dropping it panics if a property is violated and no method has returned the failure.
///
/// ```
/// use std::time::Duration;
/// use tribunal::target::leader;
/// use tribunal::{Scenario, Simulation};
///
/// let shop = Scenario::builder("shop")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("till", "orders", |till| till);
/// let mut cluster = Simulation::new(&shop.build()?, 1);
/// cluster.advance(Duration::from_secs(1));
/// cluster.send("till", "bob", "one book");
/// cluster
///     .advance_until(Duration::from_secs(1), |run| run.acknowledged("orders").count() == 1);
///
/// let mut outage = cluster.fork();
/// let crash = outage.inject(|fault| fault.crash(&leader("orders", 0)));
/// outage.advance(Duration::from_secs(12));
/// assert_ne!(outage.state().leader("orders", 0), cluster.state().leader("orders", 0));
/// outage.heal(crash);
/// outage.settle();
/// assert_eq!(outage.state().stored("orders").count(), 1);
/// outage.check()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[must_use]
pub struct Simulation<'a>(CheckedRun<'a>, FailureReported);

type FailureReported = std::cell::Cell<bool>;

/// A fault that was injected into a [`Simulation`]. The value is also valid in later forks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InjectedFault(usize);

impl<'a> Simulation<'a> {
    /// Creates a run at time zero, before the cluster has started.
    pub fn new(scenario: &Scenario, seed: u64) -> Self {
        Self::with_checks(scenario, seed, None)
    }

    pub(super) fn with_checks(
        scenario: &Scenario,
        seed: u64,
        source: Option<&'a dyn CheckSource>,
    ) -> Self {
        let mut run =
            CheckedRun::new(Arc::new(RunSetup::new(scenario, seed)), source).with_details();
        run.driver.restarts_brokers = false;
        Self(run, false.into())
    }

    /// Returns the simulated time since the start of the run.
    #[must_use]
    pub fn elapsed(&self) -> std::time::Duration {
        self.0.driver.now().since(Instant::ZERO).into()
    }

    #[must_use]
    pub fn state(&self) -> RunState<'_> {
        self.0.state()
    }

    /// Returns an independent copy, which behaves like this run until the test treats the two
    /// differently.
    pub fn fork(&self) -> Self {
        Self(self.0.fork(), self.1.clone())
    }

    pub fn advance(&mut self, time: impl Into<Duration>) {
        self.0.advance(self.0.driver.now().plus(time.into()));
    }

    /// Advances the run until `condition` is true. The process that made it true finishes handling
    /// its current input.
    ///
    /// # Panics
    ///
    /// Panics with a replay command if the condition is not true within `limit`.
    #[track_caller]
    pub fn advance_until(
        &mut self,
        limit: impl Into<Duration>,
        condition: impl Fn(RunState<'_>) -> bool,
    ) {
        let limit = limit.into();
        if !condition(self.state())
            && !self.0.advance_until(self.0.driver.now().plus(limit), Some(&condition))
        {
            self.fail("advance-until", &format!("the condition was still false after {limit}"));
        }
    }

    /// Advances the run until the workload has ended, the cluster has recovered and the consumers
    /// have caught up.
    ///
    /// # Panics
    ///
    /// Panics with a replay command if the cluster does not settle, for example because a fault has
    /// not been healed.
    #[track_caller]
    pub fn settle(&mut self) {
        if !self.0.settle(Instant::ZERO) {
            self.fail(
                "settle",
                "the cluster did not settle within the time that its timeouts allow",
            );
        }
    }

    /// Injects a fault now. A fault without a duration lasts until [`Simulation::heal`] ends it.
    ///
    /// # Panics
    ///
    /// Panics if the fault is invalid, has its own start time or matches no process.
    #[track_caller]
    pub fn inject(&mut self, define: impl FnOnce(FaultBuilder) -> FaultBuilder) -> InjectedFault {
        let driver = &mut self.0.driver;
        let parsed = FaultBuilder::entry(define).and_then(|keys| {
            assert!(
                keys.at.is_none() && keys.after.is_none(),
                "an injected fault starts now, so it cannot have `at` or `after`"
            );
            let keys = keys.at(driver.now().plus(TICK).since(Instant::ZERO));
            let complete = FaultEntry {
                heal: keys.heal.or(keys.lacks_duration().then_some(Word(Never::Never))),
                ..keys.clone()
            };
            Ok((driver.setup.scenario.read_fault(&complete)?, keys))
        });
        let (spec, keys) = match parsed {
            Ok(parsed) => parsed,
            Err(error) => panic!("the fault is invalid: {error}"),
        };
        let has_target = tribunal_sim::internal::can_fire(driver.session.world(), &spec.action);
        assert!(
            has_target,
            "the fault ({}) matches no process now; advance the run until its target exists",
            spec.description
        );
        let index = driver.add_fault(spec, Some(keys));
        self.advance(TICK);
        InjectedFault(index)
    }

    /// Ends a fault now, which restarts or resumes its processes or repairs its links.
    ///
    /// # Panics
    ///
    /// Panics if the fault has its own duration, is instantaneous or has been healed. To end a
    /// shutdown, inject a restart.
    #[track_caller]
    pub fn heal(&mut self, InjectedFault(index): InjectedFault) {
        let fault = self
            .0
            .driver
            .schedule
            .faults
            .get(index)
            .filter(|fault| fault.spec.action.effect != Effect::ShutDown);
        let can_end = fault.and_then(|fault| fault.keys.as_ref()?.ending().key()).is_some();
        assert!(
            can_end && self.0.driver.end_fault(index, TICK),
            "this fault cannot be healed, because it is a shutdown or already has an end"
        );
        self.advance(TICK);
    }

    /// Makes one of the scenario's producers send a record now.
    ///
    /// # Panics
    ///
    /// Panics if the scenario has no such producer, or if the producer scripts its transactions or was
    /// defined with `count`.
    #[track_caller]
    pub fn send(&mut self, producer: &str, key: &str, value: &str) {
        let driver = &mut self.0.driver;
        let Some(process) = driver
            .setup
            .senders()
            .find(|spec| spec.setup.name == producer)
            .map(|spec| spec.setup.process)
        else {
            panic!(
                "the scenario has no producer `{producer}` that has its own table and does not \
                 script its transactions"
            );
        };
        driver.send(AddedSend {
            producer: process,
            at: driver.now().plus(TICK),
            key: key.to_owned(),
            value: value.to_owned(),
            partition: None,
        });
        self.advance(TICK);
    }

    /// Performs an operation that `tribunal::testing::operations` has generated for this scenario.
    pub fn apply(&mut self, operation: &super::Operation) {
        operation.apply(&mut self.0);
    }

    /// Evaluates the built-in checks and the properties as if the run ended now. The run can
    /// continue afterward.
    ///
    /// # Errors
    ///
    /// Returns the first violation, with a scenario and a command that replay the run.
    #[track_caller]
    pub fn check(&self) -> Result<(), TestFailure> {
        self.report(&self.0.fork().stop())
    }

    #[track_caller]
    fn report(&self, run: &FinishedRun) -> Result<(), TestFailure> {
        let Some(reason) = run.violations().next().or(run.undecided()) else { return Ok(()) };
        self.1.set(true);
        let failure = Failure::new(run.schedule.seed, reason.check, &reason.detail);
        Err(report_failure(failure, self.describe(), (self.scenario(), false), self.0.source))
    }

    /// Like [`Simulation::check`], but first ends the workload if the run has an `at_end` property,
    /// and runs the recovery phase. This method also fails if a property or a required check was
    /// never exercised or cannot be decided. As in [`Trial::check`](super::Trial::check), another case of
    /// a proptest test can exercise it instead.
    ///
    /// # Errors
    ///
    /// Returns the first reason why the run did not pass.
    #[track_caller]
    pub fn finish(mut self) -> Result<(), TestFailure> {
        self.1.set(true);
        let has_requirements = !self.0.driver.setup.scenario.required.is_empty();
        if has_requirements || self.0.source.is_some_and(|it| !it.final_properties().is_empty()) {
            self.0.complete(Instant::ZERO);
        }
        let run = self.0.fork().finish();
        self.report(&run)?;
        single_case::require_evidence(&run, &|| self.scenario())
    }

    /// Returns a scenario that repeats this run with all of its faults and sends. Save its `text`
    /// for `tribunal watch`.
    ///
    /// # Panics
    ///
    /// Panics if the run exceeds a limit of the scenario format.
    #[must_use]
    pub fn scenario(&self) -> Scenario {
        let driver = &self.0.driver;
        let schedule = Schedule { end: driver.now().plus(TICK), ..driver.schedule.clone() };
        schedule
            .add_to(&driver.setup.original)
            .expect("the run should be within the limits of the scenario format")
    }

    fn describe(&self) -> String {
        format!("The simulation had reached {}", self.0.driver.now())
    }

    #[track_caller]
    fn fail(&self, name: &'static str, detail: &str) -> ! {
        self.1.set(true);
        let scenario = self.scenario();
        let failure = Failure::new(scenario.seed, name, detail);
        let run = |scenario: &Scenario| {
            saved::replay(
                scenario,
                scenario.seed,
                super::Trial::new(scenario).at_end(name, |_| Err(detail)).check_source(),
            )
        };
        panic!("{}", TestFailure::new(failure, Some(self.describe()), scenario).with_replay(&run));
    }
}

impl Drop for Simulation<'_> {
    fn drop(&mut self) {
        let Some(source) = self.0.source.filter(|_| !self.1.get() && !std::thread::panicking())
        else {
            return;
        };
        // A property about the end says nothing about a run that is abandoned earlier.
        let (is_settled, mut names) = (self.0.is_settled(), source.new_checks().names());
        names.retain(|name| is_settled || !source.final_properties().contains(name));
        if !is_settled && !self.0.has_violated_property() {
            return;
        }
        let run = self.0.fork().stop();
        if let Some(reason) = run.violations().find(|reason| names.contains(&reason.check)) {
            let failure = Failure::new(run.schedule.seed, reason.check, &reason.detail);
            panic!(
                "{}",
                report_failure(failure, self.describe(), (self.scenario(), false), Some(source))
            );
        }
    }
}
