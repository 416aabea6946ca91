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
mod input;

use std::path::Path;
use std::sync::atomic::Ordering;

use serde_json::json;
use tribunal_core::event::counted;
use tribunal_core::live::Live;
use tribunal_core::scenario::{Document, Scenario};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::narration::fault::FaultSentence;
use tribunal_core::trial::shrink::fault_document;
use tribunal_core::trial::verdict::{FailureKind, FailureReason, VerdictStatus};

use super::{
    ApplicationExit, ClusterVerdict, ExpectedValues, Interrupt, RunFacts, TestCluster, TestPlan,
};
use crate::control::api::verdict::watch_command;
use crate::control::{ClusterControl, DEFAULT_APPLICATION, OutageReport, OutageSpec, TopicOptions};
use crate::instances::{ApplicationOptions, Fatal, InstanceDescription};
use crate::lockstep::{Destination, Lockstep, SingleProcessor};
use crate::{Advertised, SetupError};
use input::InputFeed;

pub use input::TopicInput;

/// The interval at which the runner writes input and checks whether the run is over.
const TICK: Duration = Duration::from_millis(100);
/// The number of exits with an error after which a failed run ends.
const ERRORS_MAX: usize = 5;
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
    pub trace: Option<&'a Path>,
    pub keeps_trace: bool,
    pub session: Option<&'a Path>,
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
    pub random_faults: Vec<Document>,
    /// The command that opens the trace, if it was saved.
    pub watch: Option<String>,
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
    started: Instant,
    deadline: std::time::Instant,
}

impl SupervisedTest {
    /// Runs the application once.
    pub fn run(&self, run: &Run<'_>, interrupt: &Interrupt) -> Result<RunResult, RunError> {
        let _processor = self.is_simulated.then(SingleProcessor::claim);
        let real_start = std::time::Instant::now();
        let (scenario, cluster, live, control, _) = self.start_cluster(run)?;
        let (started, deadline) = (live.now(), real_start + self.plan.timeout);
        let mut active =
            ActiveRun { test: self, live, control, cluster, feeds: Vec::new(), started, deadline };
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
            control.monitor.shared.supervisor.borrow_mut().lockstep =
                Some(Lockstep::new(run.seed, &test.destinations, self.deadline, interrupt));
        }
        for input in &test.inputs {
            let (feed, initial) = InputFeed::new(input, test.input_time, run.seed);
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
            restarts_on_failure: test.restarts_on_failure,
            continues_after_failure: true,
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
        loop {
            self.live.serve_for(TICK);
            self.cluster.wake_handle.clear_wakeup();
            self.control.start_outages(&mut self.live);
            if self.check_limits(interrupt)? {
                return Ok(Ending::TimedOut);
            }
            let (now, calm_from) = (self.live.now(), self.control.calm_from(&self.live));
            let has_reader = self.control.monitor.shared.outages.borrow().has_reader
                || self.live.has_active_application();
            if has_reader || now.since(self.started) >= patience.reader {
                self.feeds.iter_mut().try_for_each(|feed| {
                    feed.write_due(now >= calm_from, &mut self.control, &mut self.live)
                })?;
            }
            let idle = self.control.idle_time(&self.live);
            let supervisor = self.control.monitor.shared.supervisor.borrow();
            let will_restart = now
                <= calm_from.max(supervisor.last_change(now).plus(patience.finished))
                && supervisor.has_been_signaled();
            let errors =
                supervisor.problems.failures.iter().filter(|failure| !failure.is_accepted).count();
            let is_hopeless =
                errors >= if self.live.has_active_application() { ERRORS_MAX } else { 1 };
            if is_hopeless || (!supervisor.has_active_instance() && !will_restart) {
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
            if idle < patience.finished || !self.feeds.iter().all(InputFeed::is_empty) {
                idle_limit = None;
                continue;
            }
            let limit = *idle_limit.get_or_insert_with(|| self.idle_limit(patience));
            if idle >= limit {
                return Ok(if limit == patience.finished {
                    Ending::Finished
                } else {
                    Ending::Idle(limit)
                });
            }
        }
    }

    /// Returns how long an idle application may take to finish its remaining work.
    fn idle_limit(&self, patience: Patience) -> Duration {
        if !self.live.has_active_application() {
            return patience.incomplete.max(Duration::from_secs(30));
        }
        if self.control.unfinished_work(&self.live).is_some() {
            return patience.behind;
        }
        let verdict = self.control.verdict(
            &self.live,
            &self.test.plan.requirements(&self.test.expected_values, Vec::new()),
        );
        let mut unmet =
            verdict.requirements.iter().filter_map(|requirement| requirement.failure.as_ref());
        let is_final = |kind: &FailureKind| {
            matches!(
                kind,
                FailureKind::DuplicateOutput | FailureKind::UnexpectedOutput | FailureKind::TooSlow
            )
        };
        if unmet.all(|failure| is_final(&failure.kind)) {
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

    /// Returns the report's rows about the instances, the input and the outages.
    fn rows(
        &self,
        (ending, length): (Ending, Duration),
        outages: &[OutageReport],
    ) -> Vec<(&'static str, String)> {
        let (test, supervisor) = (self.test, self.control.monitor.shared.supervisor.borrow());
        let clock = if test.is_simulated { " of simulated time" } else { "" };
        let end = match ending {
            Ending::Exited => " and exited".to_owned(),
            Ending::Finished => ", until the work was done".to_owned(),
            Ending::Idle(time) => format!(" and made no progress in the last {time}"),
            Ending::Duration => ", as --duration requires".to_owned(),
            Ending::StillBusy => " and kept working; use --duration to stop it earlier".to_owned(),
            Ending::Interrupted => ", until the test was interrupted".to_owned(),
            Ending::TimedOut => " and exceeded --timeout".to_owned(),
        };
        let count = counted(
            supervisor.instances.iter().filter(|instance| instance.describe().starts > 0).count(),
            "instance",
        );
        let mut rows = vec![("command", format!("{count} ran for {length}{clock}{end}"))];
        for (input, feed) in test.inputs.iter().zip(&self.feeds) {
            rows.push((
                "input",
                format!(
                    "Tribunal wrote {} to {}",
                    counted(input.records.len() - feed.len(), "record"),
                    input.topic
                ),
            ));
        }
        rows.extend(outages.iter().map(|outage| ("outage", outage.text.clone())));
        if let Some(first) = supervisor.problems.failures.iter().find(|failure| failure.is_accepted)
        {
            let exits = counted(supervisor.problems.failures.len(), "exit");
            let output = first
                .output
                .last()
                .map(|line| format!(", after printing: {line}"))
                .unwrap_or_default();
            let text = format!(
                "{exits} with an error; first, {} {} at {}{output}",
                first.instance, first.exit, first.at
            );
            rows.push(("restarts", text));
        }
        let unsent_offsets = self.control.monitor.shared.outages.borrow().unsent_offsets.clone();
        for (process, since) in
            unsent_offsets.into_iter().filter(|_| matches!(ending, Ending::Idle(_)))
        {
            let text = format!(
                "{} sent AddOffsetsToTxn at {since} but never sent the offsets; after brokers \
                 have been down, librdkafka can hang in send_offsets_to_transaction (its issue \
                 5511), so end the process if that call outlasts its timeout",
                self.live.name_of(process)
            );
            rows.push(("stuck", text));
        }
        for destination in supervisor.lockstep.iter().flat_map(|lockstep| &lockstep.refused) {
            let option = tribunal_core::escape::quoted(destination);
            rows.push((
                "refused",
                format!(
                    "a connection to {destination}; to permit it, pass --allow-connection {option}"
                ),
            ));
        }
        rows
    }

    fn evaluate(
        mut self,
        run: &Run<'_>,
        scenario: &Scenario,
        (ending, length): (Ending, Duration),
        elapsed: std::time::Duration,
    ) -> Result<RunResult, RunError> {
        let outages = self.control.outage_reports();
        let mut rows = self.rows((ending, length), &outages);
        let lockstep = self.control.monitor.shared.supervisor.borrow_mut().lockstep.take();
        let real_influences: Vec<String> =
            lockstep.iter().flat_map(|lockstep| lockstep.real_influences.iter().cloned()).collect();
        rows.extend(
            real_influences
                .iter()
                .map(|influence| ("real time", format!("{influence}, so the run may not repeat"))),
        );
        if lockstep.as_ref().is_some_and(|lockstep| lockstep.has_random_addresses) {
            rows.push((
                "real time",
                "the system forbids disabling address space randomization, so the run may not \
                 repeat"
                    .to_owned(),
            ));
        }
        let (end, abandoned) = match ending {
            Ending::TimedOut => (ApplicationExit::TimedOut, Some("the run exceeded --timeout")),
            Ending::Interrupted => (ApplicationExit::Interrupted, Some("the test was interrupted")),
            _ => (ApplicationExit::Exited(Some(0)), None),
        };
        let failure = if let Some(summary) = abandoned {
            Some(FailureReason::new("command", FailureKind::ApplicationFailed, summary))
        } else {
            let problem =
                self.control.monitor.shared.supervisor.borrow().verify(&self.test.verification);
            problem.map(|problem| {
                FailureReason::new(
                    "verify",
                    FailureKind::ApplicationFailed,
                    format!("the --verify command {problem}"),
                )
            })
        };
        let facts = RunFacts {
            seed: run.seed,
            end,
            elapsed,
            failure,
            has_missed_outages: run.is_whole_test
                && !outages.is_empty()
                && outages.iter().all(|outage| outage.hit.is_none()),
            rows: Some(rows),
            diagnoses: run.diagnoses && ending != Ending::Interrupted,
            trigger: (lockstep.is_some() && real_influences.is_empty())
                .then(|| self.fault_texts(&outages)),
        };
        let expected = (Some(scenario), self.test.expected_values.as_slice());
        let mut result = self.test.plan.evaluate(
            &mut self.cluster,
            (&mut self.live, &self.control),
            expected,
            Vec::new(),
            facts,
        );
        self.live.set_verdict(Some(result.verdict.to_stored()));
        let is_failed = result.verdict.status() == VerdictStatus::Failed;
        let watch = run
            .trace
            .filter(|_| run.keeps_trace || is_failed)
            .map(|file| self.save_trace(file, &result))
            .transpose()?;
        self.live.finish_recording().transpose().map_err(SetupError::new)?;
        let (mut instances, digest) =
            (self.control.instances(None), lockstep.map(|lockstep| lockstep.digest));
        // An instance that has failed was started again, but its output before the first failure is
        // what matters.
        for failure in self
            .control
            .monitor
            .shared
            .supervisor
            .borrow()
            .problems
            .failures
            .iter()
            .rev()
            .filter(|it| !it.is_accepted)
        {
            instances
                .iter_mut()
                .filter(|it| it.name == failure.instance)
                .for_each(|it| it.output.clone_from(&failure.output));
        }
        if let Some(keys) = result.json.as_object_mut() {
            keys.insert("outages".to_owned(), json!(outages));
            keys.insert("instances".to_owned(), json!(instances));
            keys.insert("digest".to_owned(), json!(digest.map(|digest| format!("{digest:016x}"))));
            keys.insert("length_us".to_owned(), json!(length.0));
            keys.insert("real_influences".to_owned(), json!(real_influences));
        }
        let name = |process| self.live.name_of(process);
        let random_faults = self
            .live
            .world()
            .random_faults()
            .iter()
            .filter_map(|fault| fault_document(fault, &name))
            .collect();
        Ok(RunResult {
            result,
            outages,
            instances,
            digest,
            real_influences,
            length,
            random_faults,
            watch,
        })
    }

    /// Describes every outage and fault of the run.
    fn fault_texts(&self, outages: &[OutageReport]) -> Vec<String> {
        let hits = outages
            .iter()
            .filter(|outage| outage.hit.is_some())
            .map(|outage| format!("The outage {}.", outage.text));
        let scripted = self
            .live
            .fault_specs()
            .into_iter()
            .enumerate()
            .filter(|(number, _)| !self.control.is_outage(*number));
        let faults = scripted.map(|(_, fault)| fault).chain(self.live.world().random_faults());
        hits.chain(faults.map(|fault| FaultSentence::new(&fault.text, None).sentence())).collect()
    }

    fn save_trace(&mut self, file: &Path, result: &ClusterVerdict) -> Result<String, SetupError> {
        if let Some(directory) = file.parent() {
            std::fs::create_dir_all(directory)?;
        }
        self.live.save_trace(file).transpose().map_err(SetupError::new)?;
        Ok(watch_command(&file.to_string_lossy(), &result.verdict))
    }
}
