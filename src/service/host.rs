//! Runs a simulation that includes services. The host steps the simulator until a service has work
//! to do, then runs that service until it has to wait.
//!
//! The simulator and all service code share one thread inside a madsim runtime, which makes the
//! system clock and random numbers deterministic. Checks run on the caller's thread.
//!
//! Invariant: a service runs only at millisecond boundaries on its clock, or when one of its
//! clients returns a reply. A service never runs while its process is paused or down.

use std::rc::Rc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Arc, Mutex};

use super::calls::{SHUTDOWN, WaitCondition};
use super::clock::SystemClock;
use super::dependency::Instances;
use super::incarnation::{ServiceIncarnation, Tasks, advance_clock};
use super::program::ProgramExit;
use super::shared::{
    ServiceInstance, Shared, SharedService, Terminated, ThreadContext, Waiter, locked,
};
use super::{Env, Service, logs, panics};
use crate::context::{
    ClientCall, ClientNotice, ClientReply, Disconnection, DisconnectionCause, ServiceCall,
    ServiceReply,
};
use crate::ids::{Incarnation, ProcessId};
use crate::scenario::Scenario;
use crate::sim::host::sender::EventSender;
use crate::sim::host::{HostKind, Observer, RunOptions, RunSummary, summary};
use crate::sim::world::{LocatedEvent, World};
use crate::time::{Duration, Instant};

/// The time at which services start even if the scenario's topics do not exist yet. A fault can
/// prevent topics from being created.
const START_DEADLINE: Instant = Instant(10_000_000);
/// A service counts as stuck if it does not yield for this many consecutive watchdog checks. The
/// watchdog runs once per second.
const STUCK_CHECKS: usize = 10;
const WATCHDOG_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

/// Describes a service function that returned or panicked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ServiceExit {
    pub(super) service: String,
    pub(super) at: Instant,
    pub(super) exit: ProgramExit,
}

/// The results of a run.
#[derive(Debug)]
pub(super) struct ServiceRun {
    pub(super) summary: RunSummary,
    pub(super) exits: Vec<ServiceExit>,
    /// The name of the service that never yielded, if the run was abandoned for that reason.
    pub(super) stuck: Option<String>,
    pub(super) warnings: Vec<String>,
}

/// The user's code for one run.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    pub(super) services: Vec<Service>,
    pub(super) dependencies: Instances,
    /// The time that a service has to return after a shutdown request.
    pub(super) grace_period: Duration,
}

/// The state of one service during a run.
struct ServiceSlot {
    service: Service,
    process: ProcessId,
    clock: SystemClock,
    runtime: Mutex<Option<ServiceIncarnation>>,
}

/// The part of a run with services that only the simulation's thread uses.
pub(super) struct Host {
    shared: Arc<Shared>,
    slots: Vec<ServiceSlot>,
    dependencies: Instances,
    grace_period: Duration,
    /// The tasks of incarnations that have ended. The tasks are dropped once the simulator is
    /// unlocked, because their destructors can call it.
    dead_tasks: Mutex<Vec<Tasks>>,
    events: Mutex<EventSender>,
    exits: Mutex<Vec<ServiceExit>>,
    /// Progress information for the watchdog, which runs on the calling thread.
    progress: Arc<Mutex<ActiveService>>,
    /// The topics that must exist before services start. The list is cleared when the services
    /// start.
    pending_topics: Mutex<Vec<String>>,
    end: Instant,
    seed: u64,
}

/// Tracks which service is currently running.
#[derive(Debug, Default)]
struct ActiveService {
    /// The name of the service that ran last.
    name: String,
    is_running: bool,
    /// A counter that increases whenever service code starts or stops running.
    number: u64,
    /// The number of `spawn_blocking` closures in the batch that is currently running. The watchdog
    /// gives each closure the same time limit as an async task.
    closures: usize,
}

/// The reason why the simulator stopped advancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PauseReason {
    /// The simulation reached the requested time.
    Reached,
    /// A service received a reply, or its process started or stopped.
    ServiceReady,
    Finished,
}

/// Runs a scenario with its services.
pub(super) fn run(
    scenario: &Scenario,
    options: &RunOptions,
    programs: Programs,
    observe: Observer<'_>,
) -> ServiceRun {
    panics::install_hook();
    let (events, batches) = EventSender::channel();
    let active = Arc::<Mutex<ActiveService>>::default();
    let (scenario, options, watched) = (scenario.clone(), options.clone(), Arc::clone(&active));
    let (result, results) = sync_channel(1);
    // Do not use a scoped thread, because joining it would block forever if a service got stuck.
    #[allow(
        clippy::disallowed_methods,
        reason = "this host runs each simulation on a dedicated thread"
    )]
    let thread = std::thread::spawn(move || {
        let clock = SystemClock::new(options.seed);
        let run_result = clock.enter(|| {
            logs::with_capture(|| Host::run(&scenario, &options, programs, &clock, events, watched))
        });
        result.send(run_result).ok();
    });
    if let Some(name) = watch(&batches, &active, observe) {
        let summary = RunSummary {
            host: HostKind::Inline,
            turns: 0,
            events: 0,
            simulated: Duration::ZERO,
            faults: Vec::new(),
            unmet_pins: Vec::new(),
            failed_assertion: None,
        };
        return ServiceRun { summary, exits: Vec::new(), stuck: Some(name), warnings: Vec::new() };
    }
    match results.recv() {
        Ok(run_result) => run_result,
        // The panic happened outside the services, so it is a bug in the simulator.
        Err(_) => std::panic::resume_unwind(
            thread
                .join()
                .expect_err("the simulation thread must have panicked if it sent no result"),
        ),
    }
}

/// Passes events to `observe` until the run ends. If a service gets stuck, returns that service's
/// name.
fn watch(
    batches: &Receiver<Vec<LocatedEvent>>,
    active: &Mutex<ActiveService>,
    observe: Observer<'_>,
) -> Option<String> {
    let (mut number, mut stalled_checks) = (0, 0);
    loop {
        match batches.recv_timeout(WATCHDOG_INTERVAL) {
            Ok(batch) => {
                stalled_checks = 0;
                batch.iter().for_each(|(event, source)| observe(event, source));
            }
            Err(RecvTimeoutError::Disconnected) => return None,
            Err(RecvTimeoutError::Timeout) => {
                let active = locked(active);
                // A slow run is not a stuck run, so the count starts again whenever service code
                // has started or stopped.
                stalled_checks = if active.number == number { stalled_checks + 1 } else { 0 };
                number = active.number;
                if stalled_checks >= STUCK_CHECKS * active.closures.max(1) && active.is_running {
                    return Some(active.name.clone());
                }
            }
        }
    }
}

impl Host {
    fn run(
        scenario: &Scenario,
        options: &RunOptions,
        Programs { services, dependencies, grace_period }: Programs,
        clock: &SystemClock,
        events: EventSender,
        progress: Arc<Mutex<ActiveService>>,
    ) -> ServiceRun {
        let process_of =
            |name: &str| scenario.services.iter().find(|service| service.setup.name == name);
        let slots = (0..).zip(services).filter_map(|(index, service): (u64, _)| {
            let process = process_of(&service.name)?.setup.process;
            // The first service uses the clock that this thread has already entered, which saves
            // entering it every millisecond.
            let clock = if index == 0 {
                clock.clone()
            } else {
                SystemClock::new(options.seed ^ index << 48)
            };
            Some(ServiceSlot { service, process, clock, runtime: Mutex::new(None) })
        });
        let slots: Vec<ServiceSlot> = slots.collect();
        let shared = Arc::new(Shared {
            world: Mutex::new(World::new(scenario, options.seed, &options.pins, true)),
            services: slots
                .iter()
                .map(|slot| SharedService::new(&slot.service.name, slot.process))
                .collect(),
            bootstrap_servers: scenario
                .cluster
                .initial_broker_ids()
                .map(|broker| format!("{broker}:9092"))
                .collect::<Vec<_>>()
                .join(","),
            warnings: Mutex::default(),
        });
        let host = Rc::new(Self {
            shared,
            slots,
            dependencies,
            grace_period,
            dead_tasks: Mutex::default(),
            events: Mutex::new(events),
            exits: Mutex::default(),
            progress,
            pending_topics: Mutex::new(
                scenario.topics.iter().map(|topic| topic.name.clone()).collect(),
            ),
            end: Instant::ZERO.plus(scenario.duration),
            seed: options.seed,
        });
        host.run_to_end();
        let mut world = locked(&host.shared.world);
        // This call emits the final event, which marks the end of the run.
        assert!(
            world.begin().is_none(),
            "the simulation must have no work left at the end of the run"
        );
        locked(&host.events).collect(&mut world);
        locked(&host.events).flush();
        let summary = summary(&world, HostKind::Inline);
        drop(world);
        let (exits, warnings) = (
            std::mem::take(&mut *locked(&host.exits)),
            std::mem::take(&mut *locked(&host.shared.warnings)),
        );
        ServiceRun { summary, exits, stuck: None, warnings }
    }

    fn run_to_end(self: &Rc<Self>) {
        loop {
            match self.advance(self.next_tick()) {
                PauseReason::Finished => break,
                PauseReason::ServiceReady | PauseReason::Reached => {
                    (0..self.slots.len()).for_each(|index| self.run_service(index));
                }
            }
        }
        for (slot, service) in self.slots.iter().zip(&self.shared.services) {
            if locked(&slot.runtime).as_ref().is_some_and(|runtime| runtime.kill_deadline.is_some())
            {
                self.shared.warn(format!(
                    "`{}` had not returned after its shutdown signal when the run ended",
                    slot.service.name
                ));
            }
            service.set_incarnation(None);
            locked(&self.dead_tasks)
                .extend(locked(&slot.runtime).take().and_then(|runtime| runtime.tasks));
        }
        self.drop_dead_tasks();
    }

    fn drop_dead_tasks(&self) {
        let dead_tasks = std::mem::take(&mut *locked(&self.dead_tasks));
        if !dead_tasks.is_empty() {
            // This thread may be in a blocking call of another service, to which the destructors
            // must not be attributed.
            let _guard = ThreadContext::replace(None);
            dead_tasks.into_iter().for_each(Tasks::end);
        }
    }

    /// Returns the earliest time at which any service's timer can fire.
    fn next_tick(&self) -> Instant {
        let world = locked(&self.shared.world);
        let tick = |slot: &ServiceSlot| {
            let runtime = locked(&slot.runtime);
            // A paused process needs no timer, because resuming the process wakes its service.
            Some(world.time_at(slot.process, runtime.as_ref()?.next_tick()))
                .filter(|_| !world.is_paused(slot.process))
        };
        self.slots.iter().filter_map(tick).min().unwrap_or(Instant(u64::MAX)).max(world.now())
    }

    /// Steps the simulator until a service has work to do or the time reaches `limit`.
    fn advance(&self, limit: Instant) -> PauseReason {
        let mut world = locked(&self.shared.world);
        let mut events = locked(&self.events);
        let kills =
            self.slots.iter().filter_map(|slot| locked(&slot.runtime).as_ref()?.kill_deadline);
        // Stop at the end of the earliest grace period, so that the service is killed on time even
        // if the cluster is idle.
        let limit = kills.fold(limit, Instant::min).max(world.now());
        let stop = loop {
            let turn = world.begin_by(limit);
            let is_turn = turn.is_some();
            if let Some(mut turn) = turn {
                world.step(&mut turn);
                world.end(turn);
            }
            events.collect(&mut world);
            if self.deliver(&mut world) {
                break PauseReason::ServiceReady;
            }
            if !is_turn {
                break if world.is_over() || world.now() >= self.end {
                    PauseReason::Finished
                } else {
                    PauseReason::Reached
                };
            }
        };
        drop((world, events));
        self.drop_dead_tasks();
        stop
    }

    /// Delivers replies, and starts or stops service incarnations to match their simulated
    /// processes. Returns whether any service was affected.
    fn deliver(&self, world: &mut World) -> bool {
        // Services start only after the topics exist. Otherwise, their first requests would race
        // with the creation of the topics.
        let mut pending_topics = locked(&self.pending_topics);
        if !pending_topics.is_empty()
            && world.now() < START_DEADLINE
            && !world.has_topics(pending_topics.iter())
        {
            return false;
        }
        pending_topics.clear();
        drop(pending_topics);
        let mut has_work = false;
        for (process, reply) in world.take_replies() {
            has_work |= self.deliver_reply(process, reply, world);
        }
        for (index, (slot, service)) in self.slots.iter().zip(&self.shared.services).enumerate() {
            let mut runtime = locked(&slot.runtime);
            if runtime
                .as_ref()
                .and_then(|runtime| runtime.kill_deadline)
                .is_some_and(|at| at <= world.now())
                && world.incarnation(slot.process).is_some()
            {
                let (name, grace_period) = (&slot.service.name, self.grace_period);
                self.shared.warn(format!(
                    "`{name}` was killed, because it did not return within {grace_period} of a \
                     shutdown signal"
                ));
                world.kill_service(slot.process);
            }
            let incarnation = world.incarnation(slot.process);
            if runtime.as_ref().map(|runtime| runtime.incarnation) != incarnation {
                has_work = true;
                // Once a service function has finished, it is not called again until its process
                // restarts.
                locked(&self.dead_tasks).extend(runtime.take().and_then(|runtime| runtime.tasks));
                *runtime = incarnation
                    .map(|incarnation| self.start_incarnation(slot, index, incarnation, world));
                service.set_incarnation(runtime.as_ref().and_then(|runtime| {
                    Some((runtime.incarnation, runtime.tasks.as_ref()?.panics.clone()))
                }));
            }
        }
        has_work
    }

    /// Passes a reply to its service, and returns whether the service has to run.
    fn deliver_reply(&self, process: ProcessId, reply: ServiceReply, world: &mut World) -> bool {
        let Some((slot, service)) =
            self.slots.iter().zip(&self.shared.services).find(|(slot, _)| slot.process == process)
        else {
            return false;
        };
        let mut runtime = locked(&slot.runtime);
        let Some(runtime) = runtime.as_mut() else { return false };
        if reply.number == SHUTDOWN {
            if !runtime.signal.request() {
                let name = &slot.service.name;
                self.shared.warn(format!(
                    "`{name}` does not handle `Env::shutdown_signal`, so a shutdown killed it \
                     immediately"
                ));
                world.kill_service(process);
            }
            // A second shutdown request does not extend the grace period.
            runtime.kill_deadline.get_or_insert(world.now().plus(self.grace_period));
        } else if is_spurious_refusal(&reply.reply, world) || !service.store_reply(reply) {
            return false;
        }
        runtime.has_work = true;
        true
    }

    fn start_incarnation(
        &self,
        slot: &ServiceSlot,
        index: usize,
        incarnation: Incarnation,
        world: &mut World,
    ) -> ServiceIncarnation {
        let env = Env {
            name: slot.service.name.clone(),
            incarnation: incarnation.0,
            bootstrap_servers: self.shared.bootstrap_servers.clone(),
            signal: Arc::default(),
            dependencies: self.dependencies.clone(),
        };
        // A `shutdown` fault reaches the host as the reply to this call, in order with the
        // service's other replies.
        world.call(
            slot.process,
            ServiceCall { client: 0, number: SHUTDOWN, call: ClientCall::AwaitShutdown },
        );
        let instance =
            ServiceInstance { shared: Arc::clone(&self.shared), service: index, incarnation };
        ServiceIncarnation::start(
            &slot.service,
            env,
            instance,
            &slot.clock,
            world.clocks(slot.process).0,
            self.seed,
        )
    }

    /// Runs a service if it has work to do.
    fn run_service(self: &Rc<Self>, index: usize) {
        let Some(slot) = self.slots.get(index) else { return };
        let (mono, wall, is_paused) = {
            let world = locked(&self.shared.world);
            let (mono, wall) = world.clocks(slot.process);
            (mono, wall, world.is_paused(slot.process))
        };
        let mut runtime = locked(&slot.runtime);
        let Some(current) = runtime
            .as_mut()
            .filter(|runtime| !is_paused && (runtime.has_work || mono >= runtime.next_tick()))
        else {
            return;
        };
        // The tasks run without the lock, because a blocking call steps the simulator, which may
        // end this incarnation.
        let Some(mut tasks) = current.tasks.take() else { return };
        let (elapsed, incarnation) = (current.advance_to(mono), current.incarnation);
        current.has_work = false;
        drop(runtime);
        let instance =
            ServiceInstance { shared: Arc::clone(&self.shared), service: index, incarnation };
        let context = ThreadContext::replace(Some(ThreadContext {
            instance,
            waiter: Waiter::Host(Rc::clone(self)),
        }));
        self.record_progress(Some(slot), 0);
        let mut run = || {
            SystemClock::set_current(wall);
            tasks.run(elapsed, |closures| self.record_progress(Some(slot), closures))
        };
        let end = if index == 0 { run() } else { slot.clock.enter(run) };
        self.record_progress(None, 0);
        drop(context);
        let mut runtime = locked(&slot.runtime);
        let Some(current) = runtime.as_mut().filter(|runtime| runtime.incarnation == incarnation)
        else {
            // The service's process crashed during a blocking call.
            drop(runtime);
            return tasks.end();
        };
        current.tasks = Some(tasks);
        drop(runtime);
        // The end of the run interrupts a blocking call, which is not an exit of the service.
        let Some(exit) = end.filter(|_| {
            self.shared.services.get(index).is_some_and(|service| service.is_alive(incarnation))
        }) else {
            return;
        };
        let mut world = locked(&self.shared.world);
        let error = match &exit {
            ProgramExit::Returned => None,
            ProgramExit::Failed(error) => Some(format!("it returned an error: {error}")),
            ProgramExit::Panicked(message) => Some(format!("it panicked: {message}")),
        };
        locked(&self.exits).push(ServiceExit {
            service: slot.service.name.clone(),
            at: world.now(),
            exit,
        });
        world.end_service(slot.process, error);
    }

    fn record_progress(&self, slot: Option<&ServiceSlot>, closures: usize) {
        let mut progress = locked(&self.progress);
        // This method is called twice per simulated millisecond, so it must not allocate.
        slot.into_iter().for_each(|slot| progress.name.clone_from(&slot.service.name));
        (progress.is_running, progress.number, progress.closures) =
            (slot.is_some(), progress.number + 1, closures);
    }

    /// Runs the simulation until `condition` occurs or the service's monotonic clock reaches
    /// `deadline`, without running any other service task. This behavior models a blocking call on
    /// a single-threaded runtime.
    ///
    /// Returns an error if the process crashes or the run ends.
    pub(super) fn block(
        &self,
        instance: &ServiceInstance,
        condition: WaitCondition,
        deadline: Option<Instant>,
    ) -> Result<(), Terminated> {
        let slot = self.slots.get(instance.service).ok_or(Terminated)?;
        // A panic in another task ends the incarnation, so this task must not keep the host from
        // noticing it.
        while !instance.service().has_panicked() {
            let world = locked(&self.shared.world);
            let ((mono, wall), is_paused) =
                (world.clocks(slot.process), world.is_paused(slot.process));
            let due = deadline.map_or(self.end, |deadline| world.time_at(slot.process, deadline));
            // A paused process notices neither replies nor timeouts, and does not report when it
            // resumes.
            let limit = if is_paused { world.now().plus(Duration::from_millis(1)) } else { due }
                .min(self.end);
            drop(world);
            let is_over = instance.has_occurred(condition)
                || deadline.is_some_and(|deadline| mono >= deadline);
            if !is_paused && (is_over || condition.runs_listeners()) {
                // A callback or the resumed task may read the time, so both of the service's clocks
                // must catch up first.
                advance_clock(
                    locked(&slot.runtime)
                        .as_mut()
                        .map(|runtime| runtime.advance_to(mono))
                        .unwrap_or_default(),
                );
                SystemClock::set_current(wall);
                if condition.runs_listeners() {
                    instance.run_listeners();
                }
                if is_over {
                    return Ok(());
                }
            }
            if self.advance(limit) == PauseReason::Finished {
                instance.service().set_incarnation(None);
            }
            if !instance.is_alive() {
                break;
            }
        }
        Err(Terminated)
    }
}

/// Returns whether a reply reports a refused connection although the broker accepts connections. A
/// simulated client cannot tell a refusal from a connection that fails before its first response,
/// for example because of a network partition.
fn is_spurious_refusal(reply: &ClientReply, world: &World) -> bool {
    let ClientReply::Notice(notice) = reply else { return false };
    matches!(**notice, ClientNotice::Disconnected(Disconnection { cause: DisconnectionCause::Refused, broker, .. })
        if !world.refuses_connections(ProcessId::Broker(broker)))
}
