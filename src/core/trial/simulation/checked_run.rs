//! A run with its checks, which can be forked and whose end is not known in advance.
//!
//! The recovery phase finishes the clients' work and decides whether it is stuck. A run that is to
//! get further faults cannot enter that phase, so it waits for the same list of owed work.

use std::sync::Arc;

use super::driver::Driver;
use super::setup::RunSetup;
use crate::check::Harm;
use crate::check::{Checks, CustomCheckSet, RunState};
use crate::event::Event;
use crate::time::{Duration, Instant};
use crate::trial::Outcome;
use crate::trial::checks_for;
use crate::trial::evaluation::EndedRun;
use crate::trial::options::CheckSource;
use crate::trial::shrink::Schedule;
use crate::trial::verdict::Finding;
use tribunal_checks::internal::recovery_state;
use tribunal_scenario::internal::Effect;
use tribunal_sim::internal::end_now;

/// The shortest interval at which a run tests whether the cluster has settled.
const INTERVAL_MIN: Duration = Duration::from_millis(50);

pub(in crate::trial) struct CheckedRun<'a> {
    pub driver: Driver,
    pub source: Option<&'a dyn CheckSource>,
    checks: Checks,
    custom: CustomCheckSet<'a>,
    /// All events so far, if a custom check cannot be copied and must therefore see them again
    /// after a fork.
    history: Option<Vec<Event>>,
    destroys_disks: bool,
    /// Whether the latest attempt to settle has failed.
    is_stuck: bool,
}

/// The result of a run and the faults that were added to it.
pub(in crate::trial) struct FinishedRun {
    pub outcome: Outcome,
    pub schedule: Schedule,
    pub is_settled: bool,
}

impl FinishedRun {
    pub fn undecided(&self) -> Option<&Finding> {
        self.outcome.verdict.failures().into_iter().find(|it| it.harm == Harm::Undecided)
    }

    /// Returns the failures of this run, without those that only the test as a whole can decide.
    pub fn violations(&self) -> impl Iterator<Item = &Finding> {
        self.outcome
            .verdict
            .failures()
            .into_iter()
            .filter(|failure| !failure.depends_on_seed && !failure.is_error_in_test())
    }
}

impl<'a> CheckedRun<'a> {
    pub fn new(setup: Arc<RunSetup>, source: Option<&'a dyn CheckSource>) -> Self {
        let mut checks = checks_for(&setup.scenario);
        checks.enable_client_summary();
        let custom = source.map(CheckSource::new_checks).unwrap_or_default();
        let history = custom.fork().is_none().then(Vec::new);
        Self {
            driver: Driver::new(setup),
            source,
            checks,
            custom,
            history,
            destroys_disks: false,
            is_stuck: false,
        }
    }

    /// Also collects the records and the client summary. The run must not have started.
    pub fn with_details(mut self) -> Self {
        self.checks.enable_client_summary();
        self.checks.enable_records();
        self
    }

    pub fn fork(&self) -> Self {
        let custom = self.custom.fork().unwrap_or_else(|| {
            let (mut custom, mut checks) = (
                self.source.map(CheckSource::new_checks).unwrap_or_default(),
                checks_for(&self.driver.setup.scenario),
            );
            self.history.iter().flatten().for_each(|event| custom.observe(event, &mut checks));
            custom
        });
        let history = self.history.clone();
        Self { driver: self.driver.fork(), checks: self.checks.fork(), custom, history, ..*self }
    }

    pub fn state(&self) -> RunState<'_> {
        self.checks.state()
    }

    pub fn advance(&mut self, end: Instant) {
        self.advance_until(end, None);
    }

    /// Advances the run to `end`, or until `condition` is true. Returns whether the condition
    /// became true.
    pub fn advance_until(
        &mut self,
        end: Instant,
        condition: Option<&dyn Fn(RunState<'_>) -> bool>,
    ) -> bool {
        self.announce_disk_loss();
        let Self { driver, checks, custom, history, .. } = self;
        driver.advance(end, &mut |event| {
            custom.observe(event, checks);
            if let Some(history) = history {
                history.push(event.clone());
            }
            matches!(condition, Some(condition) if condition(checks.state()))
        })
    }

    /// Informs the checks about an added fault that can destroy synced data, as the scenario of the
    /// replay does.
    fn announce_disk_loss(&mut self) {
        let last = self.driver.schedule.faults.last().map(|fault| &fault.spec.action.effect);
        if !self.destroys_disks
            && matches!(last, Some(Effect::ReplaceDisk | Effect::Disk { capacity: None, .. }))
        {
            let mut tolerances = self.driver.setup.scenario.tolerances();
            (tolerances.has_scripted_disk_loss, self.destroys_disks) = (true, true);
            self.checks.set_tolerances(tolerances);
        }
    }

    /// Advances the run until the cluster has recovered from its faults, although the workload may
    /// continue.
    pub fn recover(&mut self) -> bool {
        self.wait(Instant::ZERO, &Self::has_recovered)
    }

    fn has_recovered(&self) -> bool {
        self.driver.session.world().is_healed()
            && recovery_state(&self.checks).has_recovered(self.driver.setup.timeouts.broker_session)
    }

    /// Advances the run at least to `min_end`, and then until the recovery phase can take over.
    pub fn complete(&mut self, min_end: Instant) {
        self.is_stuck = !self.wait(min_end.max(self.driver.min_end), &|run| {
            let has_leaders = run.state().dead_partitions().next().is_none();
            // A message can stay blocked on a connection that nothing uses any more.
            has_leaders && (run.has_recovered() || run.is_settled())
        });
    }

    /// Advances the run at least to `min_end`, and then until nothing is left to do. Returns
    /// `false` if that takes longer than the recovery phase would wait.
    pub fn settle(&mut self, min_end: Instant) -> bool {
        self.is_stuck = !self.wait(min_end.max(self.driver.min_end), &Self::is_settled);
        !self.is_stuck
    }

    pub fn is_settled(&self) -> bool {
        let Driver { setup, session, busy_until, min_end, .. } = &self.driver;
        let owed = recovery_state(&self.checks);
        let latest_step = self.driver.latest_step();
        let idle =
            self.driver.now().since(latest_step.unwrap_or_default().max(*busy_until).max(*min_end));
        // A client or a blocked message that has had no effect for `heal-time` is not going to
        // have one.
        let is_finished =
            || latest_step.is_some() && session.world().is_healed() && owed.is_drained();
        idle >= setup.quiet_time
            && (idle > setup.scenario.heal_time.plus(setup.timeouts.longest()) || is_finished())
            && owed.is_cluster_drained()
            // A skip can suspend the replication of a record that changes nothing.
            && (session.world().idle_since().is_some() || !owed.has_lagging_broker())
            && self.state().dead_partitions().next().is_none()
    }

    pub fn has_violated_property(&self) -> bool {
        self.custom.has_violation()
    }

    fn wait(&mut self, min_end: Instant, is_done: &dyn Fn(&Self) -> bool) -> bool {
        let setup = Arc::clone(&self.driver.setup);
        let (start, interval) =
            (self.driver.now().max(min_end), setup.timeouts.brief().max(INTERVAL_MIN));
        let patience = recovery_state(&self.checks).patience();
        let limit = patience.plus(setup.timeouts.longest()).plus(setup.quiet_time);
        while !self.driver.is_over() {
            let next = self.driver.now().max(start).max(self.driver.busy_until).plus(interval);
            // A round time is easier to read in the `duration` of a counterexample.
            self.advance(Instant(next.0.next_multiple_of(10_000)));
            if self.driver.has_active_fault() {
                continue;
            }
            if is_done(self) {
                return true;
            }
            if self.driver.now().since(start.max(self.driver.busy_until)) > limit {
                break;
            }
        }
        false
    }

    /// Ends the scripted part now, runs the recovery phase and evaluates the run.
    pub fn finish(self) -> FinishedRun {
        self.end(true)
    }

    /// Like [`CheckedRun::finish`], without the recovery phase.
    pub fn stop(self) -> FinishedRun {
        self.end(false)
    }

    fn end(self, recovers: bool) -> FinishedRun {
        let Self { mut driver, mut checks, mut custom, source, is_stuck, .. } = self;
        let schedule = Schedule { end: driver.now(), ..driver.schedule };
        end_now(&mut driver.session, &mut |event, _| custom.observe(event, &mut checks));
        let run = EndedRun {
            scenario: &driver.setup.scenario,
            seed: schedule.seed,
            summary: driver.session.summary(),
            custom_results: Vec::new(),
            checks,
            session: recovers.then_some(driver.session),
        };
        let (mut outcome, _) = run.conclude_with(custom, None);
        if let Some(source) = source {
            if is_stuck {
                outcome = undecided(outcome, &source.final_properties());
            }
            outcome = source.accept(outcome);
        }
        FinishedRun { outcome, schedule, is_settled: !is_stuck }
    }
}

/// Keeps the properties about the end from passing in a run that has not recovered from its faults.
fn undecided(mut outcome: Outcome, properties: &[&'static str]) -> Outcome {
    let mut verdict = std::mem::take(&mut outcome.verdict);
    for name in properties {
        if verdict.failures().into_iter().all(|failure| failure.check != *name) {
            verdict.add_undecided(name, "the cluster did not settle");
        }
    }
    outcome.with_verdict(verdict)
}
