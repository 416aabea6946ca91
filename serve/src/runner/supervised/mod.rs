//! One run of a test in which Tribunal starts the instances of the application, writes its input
//! and injects outages.
//!
//! A service keeps running, so the run ends when the application has finished its work or has
//! stopped making progress. The instances then receive SIGTERM.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a run has a limit in real time"
)]

mod cluster;
mod evaluation;
mod input;
mod preparation;
mod record_file;
mod redelivery;
mod rules;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tribunal_core::live::Live;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::{Duration, Instant};

use super::baseline::{Baseline, RunRecords};
use super::{ClusterVerdict, ExpectedValues, Interrupt, TestCluster, TestPlan};
use crate::control::{ClusterControl, DEFAULT_APPLICATION, OutageReport, OutageSpec, TopicOptions};
use crate::instances::{ApplicationOptions, Fatal, InstanceDescription, RESTART_DELAY_MAX};
use crate::lockstep::{Destination, Lockstep, SingleProcessor};
use crate::{Advertised, SetupError};
use input::InputFeed;
use tribunal_core::check::Harm;
use tribunal_core::scenario::file::FaultEntry;
use tribunal_core::trace::file::TraceFile;

pub use super::baseline::{BaselineOptions, Guarantee};
pub use input::TopicInput;
pub(super) use rules::Amendments;

/// The interval at which the runner writes input and checks whether the run is over.
const TICK: Duration = Duration::from_millis(100);
/// The number of exits with an error after which a failed run ends.
const ERRORS_MAX: usize = 5;
/// The time that the members of a stable group get to look up their offsets.
const JOIN_TIME: Duration = Duration::from_secs(1);
const INITIAL_INPUT_TIMEOUT: Duration = Duration::from_secs(60);

/// The times that decide when a run ends. Waiting is expensive in real time, so the times are
/// shorter there.
#[derive(Clone, Copy)]
struct Patience {
    /// The time after which the input is written even though no client reads.
    reader: Duration,
    /// The idle time after which an application that has finished its work is stopped.
    finished: Duration,
    /// The idle time after which an application is stopped whose output is incomplete.
    incomplete: Duration,
    /// The idle time after which an application is stopped that has a lag or an open transaction.
    behind: Duration,
}

const REAL_TIME: Patience = Patience {
    reader: Duration::from_secs(15),
    finished: Duration::from_secs(2),
    incomplete: Duration::from_secs(15),
    behind: Duration::from_secs(75),
};
/// `behind` exceeds the default of `max.poll.interval.ms`.
const SIMULATED_TIME: Patience = Patience {
    reader: Duration::from_secs(30),
    finished: Duration::from_secs(10),
    incomplete: Duration::from_secs(75),
    behind: Duration::from_secs(330),
};
/// The time after the last fault at which an application that keeps working is stopped, unless the
/// test sets a duration.
const BUSY_MAX: Duration = Duration::from_secs(600);

/// The options that all runs of a test share.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SupervisedTest {
    pub plan: TestPlan,
    pub expected_values: Vec<ExpectedValues>,
    pub instances: usize,
    pub restarts_on_failure: bool,
    pub inputs: Vec<TopicInput>,
    /// The time over which the input is written.
    pub input_time: Duration,
    /// The time after which the application is stopped, whether or not it has finished.
    pub duration: Option<Duration>,
    pub topics: Vec<TopicOptions>,
    pub config: Vec<(String, String)>,
    pub port: u16,
    pub advertised: Option<Advertised>,
    pub is_simulated: bool,
    /// The real servers to which the application may connect in simulated time.
    pub destinations: Vec<Destination>,
    /// The command that examines the application's state after each run, or an empty list.
    pub verification: Vec<String>,
    /// The command that resets external state before each run, or an empty list.
    pub preparation: Vec<String>,
    /// Whether all input waits until the application's consumers have joined their groups.
    pub waits_for_group: bool,
    /// How runs are compared after [`SupervisedTest::take_baseline`].
    pub baseline_options: Option<BaselineOptions>,
    baseline: Option<Arc<Baseline>>,
    purpose: Purpose,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Purpose {
    #[default]
    Test,
    /// The user's producer writes the input.
    Input,
    /// The records arrive one at a time, which shows the input of each output.
    SlowBaseline,
    /// The records arrive all at once, at a later time of day, and for other instances.
    FastBaseline,
}

/// The choices that differ between the runs of a test.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Run<'a> {
    pub seed: u64,
    pub scenario: Option<&'a Scenario>,
    pub outages: &'a [OutageSpec],
    /// Whether the run passes even if an outage never hits the application.
    pub has_optional_outages: bool,
    /// Whether the test has no other run. Such a run needs an outage that hits, if it has outages.
    /// If it is interrupted, it fails and saves its files instead of returning an error.
    pub is_whole_test: bool,
    pub prints_output: bool,
    /// Whether a run that does not pass is diagnosed.
    pub diagnoses: bool,
    /// The file in which the trace of a failed run is saved, or that of any run if `keeps_trace` is
    /// set.
    pub trace: Option<TraceFile<'a>>,
    pub keeps_trace: bool,
    pub session: Option<&'a Path>,
    /// Whether the run omits the faults of the scenario and the response faults.
    pub is_fault_free: bool,
}

#[non_exhaustive]
pub struct RunResult {
    pub result: ClusterVerdict,
    pub outages: Vec<OutageReport>,
    pub instances: Vec<InstanceDescription>,
    /// A hash of the application's traffic and its timing, in simulated time.
    pub digest: Option<u64>,
    /// Clauses that name each reason why the run may not repeat.
    pub real_influences: Vec<String>,
    /// The time from the start of the application to its end, on the cluster's clock.
    pub length: Duration,
    /// The random faults as `[[faults]]` tables.
    pub random_faults: Vec<FaultEntry>,
    /// The command that opens the trace, if it was saved.
    pub watch: Option<String>,
    records: RunRecords,
}

/// The reason why a run has no verdict.
#[derive(Debug)]
#[non_exhaustive]
pub enum RunError {
    Setup(SetupError),
    /// The application cannot run in simulated time. The clause names the cause.
    Unsupported(String),
    Interrupted,
}

impl From<SetupError> for RunError {
    fn from(error: SetupError) -> Self {
        Self::Setup(error)
    }
}

impl From<crate::control::ControlError> for RunError {
    fn from(error: crate::control::ControlError) -> Self {
        Self::Setup(SetupError::new(error.message))
    }
}

/// The reason why the instances were stopped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Exited,
    Finished,
    Idle(Duration),
    Duration,
    StillBusy,
    TimedOut,
    Interrupted,
}

struct ActiveRun<'a> {
    test: &'a SupervisedTest,
    live: Live,
    control: ClusterControl,
    cluster: TestCluster,
    feeds: Vec<InputFeed>,
    /// The time from which the input is written, once it is known.
    input_from: Option<Instant>,
    started: Instant,
    deadline: std::time::Instant,
}

impl SupervisedTest {
    /// Runs the application once.
    pub fn run(&self, run: &Run<'_>, interrupt: &Interrupt) -> Result<RunResult, RunError> {
        let _processor = self.is_simulated.then(SingleProcessor::claim);
        let run =
            &Run { is_fault_free: run.is_fault_free || self.purpose != Purpose::Test, ..*run };
        let real_start = std::time::Instant::now();
        let (scenario, cluster, live, control, _) = self.start_cluster(run)?;
        let (started, deadline) = (live.now(), real_start + self.plan.timeout);
        let mut active = ActiveRun {
            test: self,
            live,
            control,
            cluster,
            feeds: Vec::new(),
            input_from: None,
            started,
            deadline,
        };
        active.start(run, interrupt)?;
        let served = active.serve(interrupt);
        let length = active.live.now().since(active.started);
        let ending = match served.and_then(|ending| active.stop(ending, interrupt)) {
            Err(RunError::Interrupted) if run.is_whole_test => {
                active.stop(Ending::Interrupted, interrupt)?
            }
            stopped => stopped?,
        };
        active.evaluate(run, &scenario, (ending, length), real_start.elapsed())
    }
}

impl ActiveRun<'_> {
    fn start(&mut self, run: &Run<'_>, interrupt: &Interrupt) -> Result<(), RunError> {
        let Self { test, live, control, .. } = self;
        if test.is_simulated {
            let mut lockstep =
                Lockstep::new(run.seed, &test.destinations, self.deadline, interrupt);
            // A process ID in the output must differ between the baselines.
            lockstep.processes += u32::from(test.purpose == Purpose::FastBaseline);
            control.monitor.shared.supervisor.borrow_mut().lockstep = Some(lockstep);
        }
        for input in &test.inputs {
            let (feed, initial) = InputFeed::new(input, test, run.seed);
            control.produce(live, &input.topic, initial, INITIAL_INPUT_TIMEOUT)?;
            self.feeds.push(feed);
        }
        run.outages
            .iter()
            .for_each(|outage| control.prepare(outage.clone(), run.has_optional_outages));
        let options = ApplicationOptions {
            name: DEFAULT_APPLICATION.to_owned(),
            command: test.plan.command.clone(),
            variables: self.cluster.variables_as("kafka"),
            directory: None,
            restarts_on_failure: test.restarts_on_failure
                || (test.baseline_options.is_some() && test.purpose == Purpose::Test),
            continues_after_failure: test.purpose != Purpose::Input,
            accepts_any_stop: test.baseline_options.is_some(),
            first_instance: if test.purpose == Purpose::FastBaseline { test.instances } else { 0 },
            preparation: test.preparation.clone(),
            verification: test.verification.clone(),
            has_private_files: true,
            prints_output: run.prints_output,
        };
        self.started = live.now();
        control.run_application(live, options, test.instances)?;
        Ok(())
    }

    /// Returns an error if the run cannot have a verdict. Otherwise, returns whether it has
    /// exceeded its limit in real time.
    fn check_limits(&self, interrupt: &Interrupt) -> Result<bool, RunError> {
        if interrupt.load(Ordering::Relaxed) {
            return Err(RunError::Interrupted);
        }
        if std::time::Instant::now() >= self.deadline || self.live.is_over() {
            return Ok(true);
        }
        match self.control.monitor.shared.supervisor.borrow().problems.fatal.clone() {
            Some(Fatal::Unsupported(reason)) => Err(RunError::Unsupported(reason)),
            Some(Fatal::Setup(reason)) => Err(SetupError::new(reason).into()),
            None => Ok(false),
        }
    }

    fn serve(&mut self, interrupt: &Interrupt) -> Result<Ending, RunError> {
        let patience = if self.test.is_simulated { SIMULATED_TIME } else { REAL_TIME };
        // The idle time that the unfinished work permits. It is determined once in each idle
        // period.
        let mut idle_limit = None;
        // The time at which the output of an application that is never idle was last compared.
        let mut compared_at = self.started;
        loop {
            self.live.serve_for(TICK);
            self.cluster.wake_handle.clear_wakeup();
            self.control.start_outages(&mut self.live);
            if self.check_limits(interrupt)? {
                return Ok(Ending::TimedOut);
            }
            let (now, calm_from) = (self.live.now(), self.control.calm_from(&self.live));
            if self.is_input_due(patience) {
                self.feeds.iter_mut().try_for_each(|feed| {
                    feed.write_due(now >= calm_from, &mut self.control, &mut self.live)
                })?;
            }
            self.accept_failed_starts();
            let idle = self.idle_time();
            let supervisor = self.control.monitor.shared.supervisor.borrow();
            let will_restart = now
                <= calm_from.max(supervisor.last_change(now).plus(patience.finished))
                && supervisor.has_been_signaled();
            let errors =
                supervisor.problems.failures.iter().filter(|failure| !failure.is_accepted).count();
            let is_hopeless =
                errors >= if self.live.has_active_application() { ERRORS_MAX } else { 1 };
            if is_hopeless
                || self.crash_loop().is_some()
                || (!supervisor.has_active_instance() && !will_restart)
            {
                return Ok(Ending::Exited);
            }
            drop(supervisor);
            match self.test.duration {
                Some(duration) if now.since(self.started) >= duration => {
                    return Ok(Ending::Duration);
                }
                Some(_) => continue,
                None if now.since(calm_from.max(self.started).plus(self.test.input_time))
                    >= BUSY_MAX =>
                {
                    return Ok(Ending::StillBusy);
                }
                None => {}
            }
            let has_input = !self.feeds.iter().all(InputFeed::is_empty);
            if has_input || now < calm_from {
                compared_at = now;
            } else if self.test.baseline.is_some() && now.since(compared_at) >= patience.incomplete
            {
                compared_at = now;
                if self.idle_limit(patience) == patience.finished && !self.has_just_failed() {
                    return Ok(Ending::Finished);
                }
            }
            if idle < patience.finished || has_input {
                idle_limit = None;
                continue;
            }
            let limit = *idle_limit.get_or_insert_with(|| self.idle_limit(patience));
            if idle >= limit {
                let is_baseline_done =
                    self.test.purpose != Purpose::Test && limit == patience.incomplete;
                return Ok(if limit == patience.finished || is_baseline_done {
                    Ending::Finished
                } else {
                    Ending::Idle(limit)
                });
            }
        }
    }

    fn is_input_due(&mut self, patience: Patience) -> bool {
        let now = self.live.now();
        if self.input_from.is_some_and(|from| from <= now)
            || now.since(self.started) >= patience.reader
        {
            return true;
        }
        let has_fetched = self.control.monitor.shared.outages.borrow().has_reader;
        if !self.test.waits_for_group {
            return has_fetched || self.live.has_active_application();
        }
        let is_settled = |id: &String| {
            self.control
                .group(&self.live, id)
                .is_ok_and(|group| matches!(group.state, "Stable" | "Empty"))
        };
        let has_joined = has_fetched && self.control.groups().iter().all(is_settled);
        self.input_from = has_joined.then(|| self.input_from.unwrap_or(now.plus(JOIN_TIME)));
        false
    }

    /// Returns whether an instance may be in a crash loop, which must not look like finished work.
    fn has_just_failed(&self) -> bool {
        let failures = &self.control.monitor.shared.supervisor.borrow().problems.failures;
        let is_recent =
            |at: Instant| self.live.now().since(at) <= Duration(RESTART_DELAY_MAX.0 * 2);
        self.test.baseline_options.is_some() && failures.last().is_some_and(|it| is_recent(it.at))
    }

    fn idle_time(&self) -> Duration {
        if self.has_just_failed() { Duration::ZERO } else { self.control.idle_time(&self.live) }
    }

    /// Returns how long an idle application may take to finish its remaining work.
    fn idle_limit(&mut self, patience: Patience) -> Duration {
        if !self.live.has_active_application() {
            return patience.incomplete.max(Duration::from_secs(30));
        }
        let is_behind = self.control.unfinished_work(&self.live).is_some();
        let records = match self.test.baseline {
            Some(_) => RunRecords::read(&self.control, &mut self.live, &self.test.inputs),
            None if is_behind => return patience.behind,
            // Nothing says when a baseline is complete, and a service may write on a timer.
            None if self.test.purpose != Purpose::Test => return patience.incomplete,
            None => RunRecords::default(),
        };
        let verdict = self.control.verdict(&self.live, &self.requirements(&records).0);
        if is_behind {
            let is_complete = verdict.failures().is_empty() && self.test.verification.is_empty();
            return if is_complete { patience.incomplete } else { patience.behind };
        }
        let mut unmet =
            verdict.requirements.iter().filter_map(|requirement| requirement.failure.as_ref());
        let is_final = |kind: &Harm| {
            matches!(kind, Harm::DuplicateOutput | Harm::UnexpectedOutput | Harm::TooSlow)
        };
        if unmet.all(|failure| is_final(&failure.harm)) {
            patience.finished
        } else {
            patience.incomplete
        }
    }

    fn stop(&mut self, ending: Ending, interrupt: &Interrupt) -> Result<Ending, RunError> {
        // An outage during the final shutdown would leave the application no time to recover.
        self.control.monitor.shared.outages.borrow_mut().is_closed = true;
        self.control.observations().borrow_mut().applications.end();
        if !matches!(ending, Ending::TimedOut | Ending::Interrupted) {
            self.control.stop_instances(&mut self.live, None);
            self.check_limits(interrupt)?;
        }
        self.control.monitor.shared.supervisor.borrow_mut().kill_all();
        if ending == Ending::Interrupted {
            return Ok(ending);
        }
        self.test.inputs.iter().try_for_each(|input| self.control.check_input(&input.topic))?;
        self.live.wait(super::SETTLING);
        self.control.settle(&mut self.live);
        Ok(ending)
    }
}
