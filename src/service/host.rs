//! Runs a simulation that includes services. The host steps the simulator until a service has work to do, then runs that service
//! until it has to wait.
//!
//! The simulator and all service code share one thread inside a madsim runtime, which makes the system clock and random numbers
//! deterministic. Checks run on the caller's thread.
//!
//! Invariant: a service runs only at millisecond boundaries on its clock, or when one of its clients returns a reply. A service
//! never runs while its process is paused or down.

use std::rc::Rc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Arc, Mutex};

use super::calls::{Awaited, SHUTDOWN};
use super::clock::SystemClock;
use super::dependency::Instances;
use super::life::{Life, Tasks, move_clock};
use super::program::ProgramEnd;
use super::shared::{Gone, Here, Running, Shared, SharedService, Waiter, locked};
use super::{Env, Service, logs, panics};
use crate::context::{ClientCall, ClientNotice, ClientReply, Disconnection, DisconnectionCause, ServiceCall, ServiceReply};
use crate::ids::{Incarnation, ProcessId};
use crate::scenario::Scenario;
use crate::sim::host::sender::EventSender;
use crate::sim::host::{HostKind, Observer, RunOptions, RunSummary, summary};
use crate::sim::world::{LocatedEvent, World};
use crate::time::{Duration, Instant};

/// The time at which services start even if the scenario's topics do not exist yet. A fault can prevent topics from being created.
const BEGIN_BY: Instant = Instant(10_000_000);
/// A service counts as stuck if it does not yield for this many consecutive watchdog checks. The watchdog runs once per second.
const PATIENCE: usize = 10;
const LOOK_EVERY: std::time::Duration = std::time::Duration::from_secs(1);

/// Describes a service function that returned or panicked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Ended {
    pub(super) service: String,
    pub(super) at: Instant,
    pub(super) how: ProgramEnd,
}

/// The results of a run.
#[derive(Debug)]
pub(super) struct ServiceRun {
    pub(super) summary: RunSummary,
    pub(super) ended: Vec<Ended>,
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
    life: Mutex<Option<Life>>,
}

/// The part of a run with services that only the simulation's thread uses.
pub(super) struct Host {
    shared: Arc<Shared>,
    slots: Vec<ServiceSlot>,
    dependencies: Instances,
    grace_period: Duration,
    /// The tasks of incarnations that have ended. The tasks are dropped once the simulator is unlocked, because their destructors
    /// can call it.
    dead: Mutex<Vec<Tasks>>,
    events: Mutex<EventSender>,
    ended: Mutex<Vec<Ended>>,
    /// Progress information for the watchdog, which runs on the calling thread.
    progress: Arc<Mutex<ActiveService>>,
    /// The topics that must exist before services start. The list is cleared when the services start.
    awaited: Mutex<Vec<String>>,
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
    /// The number of `spawn_blocking` closures in the batch that is currently running. The watchdog gives each closure the same
    /// time limit as an async task.
    closures: usize,
}

/// The reason why the simulator stopped advancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PauseReason {
    /// The simulation reached the requested time.
    Reached,
    /// A service received a reply, or its process started or stopped.
    News,
    Over,
}

/// Runs a scenario with its services.
pub(super) fn run(scenario: &Scenario, options: &RunOptions, programs: Programs, observe: Observer<'_>) -> ServiceRun {
    panics::install_hook();
    let (events, batches) = EventSender::channel();
    let running = Arc::<Mutex<ActiveService>>::default();
    let (scenario, options, watched) = (scenario.clone(), options.clone(), Arc::clone(&running));
    let (result, results) = sync_channel(1);
    // Do not use a scoped thread, because joining it would block forever if a service got stuck.
    #[allow(clippy::disallowed_methods, reason = "this host runs each simulation on a dedicated thread")]
    let thread = std::thread::spawn(move || {
        let clock = SystemClock::new(options.seed);
        let ran = clock.enter(|| logs::captured(|| Host::run(&scenario, &options, programs, &clock, events, watched)));
        result.send(ran).ok();
    });
    if let Some(name) = watch(&batches, &running, observe) {
        let summary = RunSummary {
            host: HostKind::Inline,
            turns: 0,
            events: 0,
            simulated: Duration::ZERO,
            faults: Vec::new(),
            unmet_pins: Vec::new(),
            failed_assertion: None,
        };
        return ServiceRun { summary, ended: Vec::new(), stuck: Some(name), warnings: Vec::new() };
    }
    match results.recv() {
        Ok(ran) => ran,
        // The panic happened outside the services, so it is a bug in the simulator.
        Err(_) => {
            std::panic::resume_unwind(thread.join().expect_err("the simulation thread must have panicked if it sent no result"))
        }
    }
}

/// Passes events to `observe` until the run ends. If a service gets stuck, returns that service's name.
fn watch(batches: &Receiver<Vec<LocatedEvent>>, running: &Mutex<ActiveService>, observe: Observer<'_>) -> Option<String> {
    let (mut number, mut looks) = (0, 0);
    loop {
        match batches.recv_timeout(LOOK_EVERY) {
            Ok(batch) => {
                looks = 0;
                batch.iter().for_each(|(event, source)| observe(event, source));
            }
            Err(RecvTimeoutError::Disconnected) => return None,
            Err(RecvTimeoutError::Timeout) => {
                let running = locked(running);
                // A slow run is not a stuck run, so the count starts again whenever service code has started or stopped.
                looks = if running.number == number { looks + 1 } else { 0 };
                number = running.number;
                if looks >= PATIENCE * running.closures.max(1) && running.is_running {
                    return Some(running.name.clone());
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
        let process_of = |name: &str| scenario.services.iter().find(|service| service.setup.name == name);
        let slots = (0..).zip(services).filter_map(|(index, service): (u64, _)| {
            let process = process_of(&service.name)?.setup.process;
            // The first service uses the clock that this thread has already entered, which saves entering it every millisecond.
            let clock = if index == 0 { clock.clone() } else { SystemClock::new(options.seed ^ index << 48) };
            Some(ServiceSlot { service, process, clock, life: Mutex::new(None) })
        });
        let slots: Vec<ServiceSlot> = slots.collect();
        let shared = Arc::new(Shared {
            world: Mutex::new(World::new(scenario, options.seed, &options.pins, true)),
            services: slots.iter().map(|slot| SharedService::new(&slot.service.name, slot.process)).collect(),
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
            dead: Mutex::default(),
            events: Mutex::new(events),
            ended: Mutex::default(),
            progress,
            awaited: Mutex::new(scenario.topics.iter().map(|topic| topic.name.clone()).collect()),
            end: Instant::ZERO.plus(scenario.duration),
            seed: options.seed,
        });
        host.run_to_end();
        let mut world = locked(&host.shared.world);
        // This call emits the final event, which marks the end of the run.
        assert!(world.begin().is_none(), "the simulation must have no work left at the end of the run");
        locked(&host.events).take(&mut world);
        locked(&host.events).flush();
        let summary = summary(&world, HostKind::Inline);
        drop(world);
        let (ended, warnings) = (std::mem::take(&mut *locked(&host.ended)), std::mem::take(&mut *locked(&host.shared.warnings)));
        ServiceRun { summary, ended, stuck: None, warnings }
    }

    fn run_to_end(self: &Rc<Self>) {
        loop {
            match self.advance(self.next_tick()) {
                PauseReason::Over => break,
                PauseReason::News | PauseReason::Reached => (0..self.slots.len()).for_each(|index| self.run_service(index)),
            }
        }
        for (slot, service) in self.slots.iter().zip(&self.shared.services) {
            if locked(&slot.life).as_ref().is_some_and(|life| life.killed_at.is_some()) {
                self.shared.warn(format!("`{}` had not returned after its shutdown signal when the run ended", slot.service.name));
            }
            service.set_incarnation(None);
            locked(&self.dead).extend(locked(&slot.life).take().and_then(|life| life.tasks));
        }
        self.drop_dead_tasks();
    }

    fn drop_dead_tasks(&self) {
        let dead = std::mem::take(&mut *locked(&self.dead));
        if !dead.is_empty() {
            // This thread may be in a blocking call of another service, to which the destructors must not be attributed.
            let _outside = Here::replace(None);
            dead.into_iter().for_each(Tasks::end);
        }
    }

    /// Returns the earliest time at which any service's timer can fire.
    fn next_tick(&self) -> Instant {
        let world = locked(&self.shared.world);
        let tick = |slot: &ServiceSlot| {
            let life = locked(&slot.life);
            // A paused process needs no timer, because resuming the process wakes its service.
            Some(world.time_at(slot.process, life.as_ref()?.next_tick())).filter(|_| !world.is_paused(slot.process))
        };
        self.slots.iter().filter_map(tick).min().unwrap_or(Instant(u64::MAX)).max(world.now())
    }

    /// Steps the simulator until a service has work to do or the time reaches `limit`.
    fn advance(&self, limit: Instant) -> PauseReason {
        let mut world = locked(&self.shared.world);
        let mut events = locked(&self.events);
        let kills = self.slots.iter().filter_map(|slot| locked(&slot.life).as_ref()?.killed_at);
        // Stop at the end of the earliest grace period, so that the service is killed on time even if the cluster is idle.
        let limit = kills.fold(limit, Instant::min).max(world.now());
        let stop = loop {
            let turn = world.begin_by(limit);
            let is_turn = turn.is_some();
            if let Some(mut turn) = turn {
                world.step(&mut turn);
                world.end(turn);
            }
            events.take(&mut world);
            if self.deliver(&mut world) {
                break PauseReason::News;
            }
            if !is_turn {
                break if world.is_over() || world.now() >= self.end { PauseReason::Over } else { PauseReason::Reached };
            }
        };
        drop((world, events));
        self.drop_dead_tasks();
        stop
    }

    /// Delivers replies, and starts or stops service incarnations to match their simulated processes. Returns whether any service
    /// was affected.
    fn deliver(&self, world: &mut World) -> bool {
        // Services start only after the topics exist. Otherwise, their first requests would race with the creation of the topics.
        let mut awaited = locked(&self.awaited);
        if !awaited.is_empty() && world.now() < BEGIN_BY && !world.has_topics(awaited.iter()) {
            return false;
        }
        awaited.clear();
        drop(awaited);
        let mut has_news = false;
        for (process, reply) in world.take_replies() {
            has_news |= self.deliver_reply(process, reply, world);
        }
        for (index, (slot, service)) in self.slots.iter().zip(&self.shared.services).enumerate() {
            let mut life = locked(&slot.life);
            if life.as_ref().and_then(|life| life.killed_at).is_some_and(|at| at <= world.now())
                && world.life(slot.process).is_some()
            {
                let (name, grace_period) = (&slot.service.name, self.grace_period);
                self.shared
                    .warn(format!("`{name}` was killed, because it did not return within {grace_period} of a shutdown signal"));
                world.kill_service(slot.process);
            }
            let incarnation = world.life(slot.process);
            if life.as_ref().map(|life| life.incarnation) != incarnation {
                has_news = true;
                // Once a service function has finished, it is not called again until its process restarts.
                locked(&self.dead).extend(life.take().and_then(|life| life.tasks));
                *life = incarnation.map(|incarnation| self.begin(slot, index, incarnation, world));
                service
                    .set_incarnation(life.as_ref().and_then(|life| Some((life.incarnation, life.tasks.as_ref()?.panics.clone()))));
            }
        }
        has_news
    }

    /// Passes a reply to its service, and returns whether the service has to run.
    fn deliver_reply(&self, process: ProcessId, reply: ServiceReply, world: &mut World) -> bool {
        let Some((slot, service)) = self.slots.iter().zip(&self.shared.services).find(|(slot, _)| slot.process == process) else {
            return false;
        };
        let mut life = locked(&slot.life);
        let Some(life) = life.as_mut() else { return false };
        if reply.number == SHUTDOWN {
            if !life.signal.request() {
                let name = &slot.service.name;
                self.shared.warn(format!("`{name}` does not handle `Env::shutdown_signal`, so a shutdown killed it immediately"));
                world.kill_service(process);
            }
            // A second shutdown request does not extend the grace period.
            life.killed_at.get_or_insert(world.now().plus(self.grace_period));
        } else if is_false_refusal(&reply.reply, world) || !service.put(reply) {
            return false;
        }
        life.has_news = true;
        true
    }

    fn begin(&self, slot: &ServiceSlot, index: usize, incarnation: Incarnation, world: &mut World) -> Life {
        let env = Env {
            name: slot.service.name.clone(),
            life: incarnation.0,
            bootstrap_servers: self.shared.bootstrap_servers.clone(),
            signal: Arc::default(),
            dependencies: self.dependencies.clone(),
        };
        // A `shutdown` fault reaches the host as the reply to this call, in order with the service's other replies.
        world.call(slot.process, ServiceCall { client: 0, number: SHUTDOWN, call: ClientCall::AwaitShutdown });
        let running = Running { shared: Arc::clone(&self.shared), service: index, incarnation };
        Life::begin(&slot.service, env, running, &slot.clock, world.clocks(slot.process).0, self.seed)
    }

    /// Runs a service if it has work to do.
    fn run_service(self: &Rc<Self>, index: usize) {
        let Some(slot) = self.slots.get(index) else { return };
        let (mono, wall, is_paused) = {
            let world = locked(&self.shared.world);
            let (mono, wall) = world.clocks(slot.process);
            (mono, wall, world.is_paused(slot.process))
        };
        let mut life = locked(&slot.life);
        let Some(present) = life.as_mut().filter(|life| !is_paused && (life.has_news || mono >= life.next_tick())) else { return };
        // The tasks run without the lock, because a blocking call steps the simulator, which may end this incarnation.
        let Some(mut tasks) = present.tasks.take() else { return };
        let (passed, incarnation) = (present.pass(mono), present.incarnation);
        present.has_news = false;
        drop(life);
        let running = Running { shared: Arc::clone(&self.shared), service: index, incarnation };
        let here = Here::replace(Some(Here { running, waiter: Waiter::Host(Rc::clone(self)) }));
        self.note_running(Some(slot), 0);
        let mut run = || {
            SystemClock::set_current(wall);
            tasks.run(passed, |closures| self.note_running(Some(slot), closures))
        };
        let end = if index == 0 { run() } else { slot.clock.enter(run) };
        self.note_running(None, 0);
        drop(here);
        let mut life = locked(&slot.life);
        let Some(present) = life.as_mut().filter(|life| life.incarnation == incarnation) else {
            // The service's process crashed during a blocking call.
            drop(life);
            return tasks.end();
        };
        present.tasks = Some(tasks);
        drop(life);
        // The end of the run interrupts a blocking call, which is not an exit of the service.
        let Some(how) = end.filter(|_| self.shared.services.get(index).is_some_and(|service| service.is_alive(incarnation))) else {
            return;
        };
        let mut world = locked(&self.shared.world);
        let error = match &how {
            ProgramEnd::Returned => None,
            ProgramEnd::Failed(error) => Some(format!("it returned an error: {error}")),
            ProgramEnd::Panicked(message) => Some(format!("it panicked: {message}")),
        };
        locked(&self.ended).push(Ended { service: slot.service.name.clone(), at: world.now(), how });
        world.end_service(slot.process, error);
    }

    fn note_running(&self, slot: Option<&ServiceSlot>, closures: usize) {
        let mut progress = locked(&self.progress);
        // This method is called twice per simulated millisecond, so it must not allocate.
        slot.into_iter().for_each(|slot| progress.name.clone_from(&slot.service.name));
        (progress.is_running, progress.number, progress.closures) = (slot.is_some(), progress.number + 1, closures);
    }

    /// Runs the simulation until `awaited` occurs or the service's monotonic clock reaches `deadline`, without running any other
    /// service task. This behavior models a blocking call on a single-threaded runtime.
    ///
    /// Returns an error if the process crashes or the run ends.
    pub(super) fn block(&self, running: &Running, awaited: Awaited, deadline: Option<Instant>) -> Result<(), Gone> {
        let slot = self.slots.get(running.service).ok_or(Gone)?;
        // A panic in another task ends the incarnation, so this task must not keep the host from noticing it.
        while !running.service().has_panicked() {
            let world = locked(&self.shared.world);
            let ((mono, wall), is_paused) = (world.clocks(slot.process), world.is_paused(slot.process));
            let due = deadline.map_or(self.end, |deadline| world.time_at(slot.process, deadline));
            // A paused process notices neither replies nor timeouts, and does not report when it resumes.
            let limit = if is_paused { world.now().plus(Duration::from_millis(1)) } else { due }.min(self.end);
            drop(world);
            let is_over = running.has_occurred(awaited) || deadline.is_some_and(|deadline| mono >= deadline);
            if !is_paused && (is_over || awaited.runs_listeners()) {
                // A callback or the resumed task may read the time, so both of the service's clocks must catch up first.
                move_clock(locked(&slot.life).as_mut().map(|life| life.pass(mono)).unwrap_or_default());
                SystemClock::set_current(wall);
                if awaited.runs_listeners() {
                    running.run_listeners();
                }
                if is_over {
                    return Ok(());
                }
            }
            if self.advance(limit) == PauseReason::Over {
                running.service().set_incarnation(None);
            }
            if !running.is_alive() {
                break;
            }
        }
        Err(Gone)
    }
}

/// Returns whether a reply reports a refused connection although the broker accepts connections. A simulated client cannot tell a
/// refusal from a connection that fails before its first response, for example because of a network partition.
fn is_false_refusal(reply: &ClientReply, world: &World) -> bool {
    let ClientReply::Notice(notice) = reply else { return false };
    matches!(**notice, ClientNotice::Disconnected(Disconnection { cause: DisconnectionCause::Refused, broker, .. })
        if !world.refuses_connections(ProcessId::Broker(broker)))
}
