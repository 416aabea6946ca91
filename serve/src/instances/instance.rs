//! One instance of an application, whose operating system processes follow the state of its
//! simulated process.

use std::io::Write as _;
use std::sync::Arc;

use serde::Serialize;
use tribunal_core::event::keys::one_line;
use tribunal_core::event::{ClientFact, WorldFact};
use tribunal_core::ids::ProcessId;
use tribunal_core::sim::external_clients::ExternalChange;
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant};

use super::application::Application;
use super::output::Output;
use super::process_group::{ProcessGroup, Signal, describe_exit};
use super::{Fatal, InstanceFailure, Problems};
use crate::lockstep::{Brokers, Lockstep, ProcessTree};

/// The time between SIGTERM and SIGKILL, which is the default of Kubernetes.
pub(crate) const GRACE_PERIOD: Duration = Duration::from_secs(30);
/// The delay before a failed instance is started again. The delay grows with each failure, up to
/// [`RESTART_DELAY_MAX`].
const RESTART_DELAY: Duration = Duration::from_secs(1);
pub(crate) const RESTART_DELAY_MAX: Duration = Duration::from_secs(10);
/// The longest time for which the requests of an instance that has exited are still read.
const DRAIN_TIME: Duration = Duration::from_millis(200);
/// The maximum number of an instance's lines that the trace stores.
const LOGGED_LINES_MAX: u32 = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct InstanceDescription {
    pub name: String,
    /// `running`, `paused`, `stopping` or `stopped`.
    pub state: &'static str,
    pub pid: Option<u32>,
    /// The number of times that the instance has been started.
    pub starts: u32,
    /// A clause that describes the last exit, such as `exited with status 1`.
    pub exit: Option<String>,
    /// The last lines of the output.
    pub output: Vec<String>,
}

/// Something that must happen to an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// The test starts the instance.
    RequestStart,
    /// The test stops the instance gracefully.
    RequestStop,
    /// The instance stays down until a fault starts it.
    Reserve,
    Start,
    Kill,
    Terminate,
    Pause,
    Resume,
}

impl Change {
    /// Returns the change that corresponds to an event of the simulated process.
    pub fn from_fact(fact: &WorldFact) -> Option<Self> {
        Some(match fact {
            WorldFact::ProcessStarted { .. } => Self::Start,
            WorldFact::ProcessCrashed { .. } => Self::Kill,
            WorldFact::ShutdownRequested {} => Self::Terminate,
            WorldFact::ProcessPaused {} => Self::Pause,
            WorldFact::ProcessResumed {} => Self::Resume,
            _ => return None,
        })
    }
}

/// The state that an instance shares with the others while it is updated.
pub(super) struct Context<'a> {
    pub world: &'a mut World,
    pub application: &'a Application,
    pub lockstep: Option<&'a mut Lockstep>,
    pub problems: &'a mut Problems,
    pub now: Instant,
}

#[derive(Debug)]
struct Running {
    group: ProcessGroup,
    /// The processes' links to the simulator, in simulated time.
    tree: Option<ProcessTree>,
    is_paused: bool,
    /// Whether an outage has hit the instance and its fault has not fired yet.
    is_held: bool,
    /// The time at which the instance is killed, if it has received SIGTERM.
    kill_at: Option<Instant>,
    exited_at: Option<Instant>,
}

impl Running {
    fn is_suspended(&self) -> bool {
        self.is_paused || self.is_held
    }

    /// Suspends or resumes the processes to match the flags. In simulated time, a suspended
    /// instance simply takes no steps.
    fn apply_suspension(&self) -> bool {
        self.tree.is_some()
            || self.group.signal(if self.is_suspended() { Signal::Pause } else { Signal::Resume })
    }
}

#[derive(Debug)]
pub(crate) struct Instance {
    pub name: String,
    pub process: ProcessId,
    /// The value of `bootstrap.servers`, once the host has opened the instance's ports.
    pub bootstrap: Option<String>,
    pub(super) application: usize,
    pub(super) changes: Vec<Change>,
    /// Whether the instance is down because of a fault.
    pub(super) is_signaled: bool,
    is_retired: bool,
    running: Option<Running>,
    restart_at: Option<Instant>,
    /// The time of the last start or stop that did not result from a failure. An instance that
    /// keeps failing must not prolong a test.
    changed_at: Instant,
    starts: u32,
    failures: u64,
    last_exit: Option<String>,
    output: Output,
    logged_lines: u32,
}

impl Instance {
    pub(super) fn new(
        name: String,
        process: ProcessId,
        (index, application): (usize, &Application),
    ) -> std::io::Result<Self> {
        let output = Output::create(&application.file(&format!("{name}.log")))?;
        Ok(Self {
            name,
            process,
            bootstrap: None,
            application: index,
            changes: Vec::new(),
            is_signaled: false,
            is_retired: false,
            running: None,
            restart_at: None,
            changed_at: Instant::ZERO,
            starts: 0,
            failures: 0,
            last_exit: None,
            output,
            logged_lines: 0,
        })
    }

    pub fn describe(&self) -> InstanceDescription {
        let state = match &self.running {
            None => "stopped",
            Some(running) if running.is_paused => "paused",
            Some(running) if running.kill_at.is_some() => "stopping",
            Some(_) => "running",
        };
        let (name, exit, output) =
            (self.name.clone(), self.last_exit.clone(), self.output.tail.iter().cloned().collect());
        InstanceDescription {
            name,
            state,
            pid: self.running.as_ref().map(|it| it.group.id()),
            starts: self.starts,
            exit,
            output,
        }
    }

    /// Returns whether the instance is running or about to start.
    pub fn is_active(&self) -> bool {
        self.running.is_some()
            || self.restart_at.is_some()
            || self.changes.contains(&Change::RequestStart)
    }

    /// Returns whether the host has yet to apply a change.
    pub fn has_requests(&self) -> bool {
        !self.changes.is_empty()
    }

    fn is_stopping(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.kill_at.is_some())
    }

    pub(super) fn needs_stop(&self) -> bool {
        self.is_active() && !self.is_stopping() && !self.changes.contains(&Change::RequestStop)
    }

    pub(super) fn last_change(&self, now: Instant) -> Instant {
        if self.is_stopping() { now } else { self.changed_at }
    }

    pub(super) fn retire(&mut self) {
        (self.running, self.restart_at, self.is_retired) = (None, None, true);
    }

    pub fn is_paused(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.is_paused)
    }

    /// Suspends the instance between the request that starts an outage and the outage's fault, or
    /// releases it.
    pub fn hold(&mut self, is_held: bool) {
        if let Some(running) = self.running.as_mut().filter(|running| running.is_held != is_held) {
            running.is_held = is_held;
            running.apply_suspension();
        }
    }

    /// Returns the time at which the instance next needs attention in simulated time.
    pub(super) fn next_time(&self, world: &World) -> Option<Instant> {
        if !self.changes.is_empty() {
            return Some(world.now().plus(Duration(100)));
        }
        let Some(running) = &self.running else { return self.restart_at };
        let step = running
            .tree
            .as_ref()
            .filter(|_| !running.is_suspended())
            .and_then(|tree| tree.next_step(&world.clock(self.process)));
        step.into_iter().chain(running.kill_at).min()
    }

    /// Applies the pending changes and the timers.
    pub(super) fn apply_changes(&mut self, context: &mut Context<'_>) {
        if self.restart_at.is_some_and(|at| at <= context.now) {
            self.changes.push(Change::RequestStart);
        }
        for change in std::mem::take(&mut self.changes) {
            self.apply(change, context);
        }
        if self
            .running
            .as_ref()
            .and_then(|running| running.kill_at)
            .is_some_and(|at| at <= context.now)
        {
            context.problems.warnings.insert(format!(
                "{} did not exit within {GRACE_PERIOD} of SIGTERM and was killed",
                self.name
            ));
            self.end("was killed after its grace period".to_owned(), true, context);
        }
    }

    fn apply(&mut self, change: Change, context: &mut Context<'_>) {
        let is_up =
            context.world.processes().any(|(process, is_up)| process == self.process && is_up);
        match change {
            Change::RequestStart | Change::Reserve
                if !is_up && !context.world.has_ended(self.process) =>
            {
                self.changes.push(change);
            }
            Change::RequestStart => {
                context.world.change_external(self.process, ExternalChange::Start);
                self.start(context);
            }
            Change::Reserve => {
                context.world.change_external(self.process, ExternalChange::Exit { error: None });
            }
            Change::RequestStop => {
                self.restart_at = None;
                if self.running.as_ref().is_some_and(|running| running.kill_at.is_none()) {
                    context.world.change_external(self.process, ExternalChange::RequestShutdown);
                    self.terminate(context);
                }
            }
            Change::Start if is_up => self.start(context),
            Change::Start => {}
            Change::Kill => {
                (self.restart_at, self.is_signaled) = (None, true);
                if self.running.take().is_some() {
                    self.last_exit = Some("was killed by a fault".to_owned());
                    self.read_output(true, context);
                }
            }
            Change::Terminate => {
                self.is_signaled = true;
                self.terminate(context);
            }
            Change::Pause | Change::Resume => {
                let Some(running) = &mut self.running else { return };
                running.is_paused = change == Change::Pause;
                if !running.apply_suspension() {
                    context.problems.fatal.get_or_insert_with(|| {
                        Fatal::Setup("this platform cannot pause a process".to_owned())
                    });
                }
            }
        }
    }

    fn start(&mut self, context: &mut Context<'_>) {
        let is_after_failure = self.restart_at.take().is_some();
        if self.running.is_some() || self.is_retired || context.problems.fatal.is_some() {
            return;
        }
        match self.spawn(context) {
            Ok((group, tree)) => {
                (self.starts, self.is_signaled) = (self.starts + 1, false);
                self.changed_at = if is_after_failure { self.changed_at } else { context.now };
                self.running = Some(Running {
                    group,
                    tree,
                    is_paused: false,
                    is_held: false,
                    kill_at: None,
                    exited_at: None,
                });
            }
            Err(reason) => context.problems.fatal = Some(reason),
        }
    }

    fn spawn(
        &self,
        context: &mut Context<'_>,
    ) -> Result<(ProcessGroup, Option<ProcessTree>), Fatal> {
        let application = context.application;
        let program = application.options.command.first().map_or("", String::as_str);
        let cannot_start =
            |error: std::io::Error| Fatal::Setup(format!("cannot start `{program}`: {error}"));
        let mut command = application
            .command(&self.name, self.bootstrap.as_deref().unwrap_or_default())
            .map_err(cannot_start)?;
        command
            .stdout(self.output.writer().map_err(cannot_start)?)
            .stderr(self.output.writer().map_err(cannot_start)?);
        let Some(lockstep) = context.lockstep.as_deref_mut() else {
            return Ok((ProcessGroup::start(&mut command).map_err(cannot_start)?, None));
        };
        let socket = application.file(&format!("{}.sock", self.name));
        let mut tree =
            ProcessTree::prepare(&mut command, &socket, lockstep).map_err(Fatal::Unsupported)?;
        let group = tree
            .start(lockstep, || ProcessGroup::start(&mut command), ProcessGroup::id)
            .map_err(cannot_start)?;
        Ok((group, Some(tree)))
    }

    fn terminate(&mut self, context: &mut Context<'_>) {
        let Some(running) = self.running.as_mut().filter(|running| running.kill_at.is_none())
        else {
            return;
        };
        running.kill_at = Some(context.now.plus(GRACE_PERIOD));
        match &mut running.tree {
            Some(tree) => tree.terminate(),
            None if running.group.signal(Signal::Terminate) => {}
            None => {
                context.problems.warnings.insert(
                    "instances were killed instead of stopped, because Windows has no SIGTERM"
                        .to_owned(),
                );
                self.end("was killed".to_owned(), true, context);
            }
        }
    }

    /// Lets the instance run until it waits again, if it is due in simulated time. Returns whether
    /// it ran.
    pub(super) fn step(&mut self, brokers: &mut dyn Brokers, context: &mut Context<'_>) -> bool {
        let Some(running) = self.running.as_mut().filter(|running| !running.is_suspended()) else {
            return false;
        };
        let Some((tree, lockstep)) = running.tree.as_mut().zip(context.lockstep.as_deref_mut())
        else {
            return false;
        };
        let clock = context.world.clock(self.process);
        if tree.next_step(&clock).is_none_or(|due| due > context.now) {
            return false;
        }
        if let Err(reason) = tree.step((&self.name, &clock, context.world), lockstep, brokers) {
            context.problems.fatal.get_or_insert(Fatal::Unsupported(reason));
            self.running = None;
        }
        true
    }

    /// Reads the new output, and handles the exit of the instance.
    pub(super) fn check(&mut self, has_connections: &dyn Fn() -> bool, context: &mut Context<'_>) {
        self.read_output(false, context);
        let Some(running) =
            self.running.as_mut().filter(|it| it.tree.as_ref().is_none_or(ProcessTree::has_exited))
        else {
            return;
        };
        let Some(status) = running.group.exit_status() else { return };
        // Requests that the instance sent before its exit may still be waiting in its sockets.
        if running.tree.is_none()
            && has_connections()
            && context.now < running.exited_at.get_or_insert(context.now).plus(DRAIN_TIME)
        {
            return;
        }
        let (exit, is_from_sigterm) = describe_exit(status);
        let is_stopping = running.kill_at.is_some();
        let is_clean = status.success() || (is_from_sigterm && is_stopping);
        if !is_clean {
            self.read_output(true, context);
            self.failures += 1;
            let options = &context.application.options;
            let is_accepted =
                options.restarts_on_failure || (is_stopping && options.accepts_any_stop);
            if (is_accepted || context.application.options.continues_after_failure) && !is_stopping
            {
                self.restart_at = Some(
                    context
                        .now
                        .plus(Duration(RESTART_DELAY.0 * self.failures).min(RESTART_DELAY_MAX)),
                );
            }
            let (instance, output) =
                (self.name.clone(), self.output.tail.iter().cloned().collect());
            let (at, step) = (context.now, context.world.next_step());
            context.problems.failures.push(InstanceFailure {
                instance,
                exit: exit.clone(),
                at,
                step,
                output,
                is_accepted,
            });
        }
        self.end(exit, is_clean, context);
    }

    fn end(&mut self, exit: String, is_clean: bool, context: &mut Context<'_>) {
        self.changed_at = self.last_change(context.now);
        self.running = None;
        self.read_output(true, context);
        let error = (!is_clean).then(|| format!("the process {exit}"));
        context.world.change_external(self.process, ExternalChange::Exit { error });
        self.last_exit = Some(exit);
    }

    fn read_output(&mut self, is_complete: bool, context: &mut Context<'_>) {
        self.output.read_lines(is_complete, &mut |line| {
            if context.application.options.prints_output {
                // The test continues even if standard error is closed.
                let _ = writeln!(
                    std::io::stderr(),
                    "{} {} | {}",
                    context.now,
                    self.name,
                    one_line(line)
                );
            }
            self.logged_lines = self.logged_lines.saturating_add(1);
            let line = match self.logged_lines.cmp(&LOGGED_LINES_MAX) {
                std::cmp::Ordering::Less => line.to_owned(),
                std::cmp::Ordering::Equal => {
                    format!("(the trace omits the output after {LOGGED_LINES_MAX} lines)")
                }
                std::cmp::Ordering::Greater => return,
            };
            context.world.emit_client_event(
                self.process,
                ClientFact::ServiceLogged { line: Arc::new(line) },
            );
        });
    }
}
