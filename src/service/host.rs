//! Runs a simulation that includes services. The host steps the simulator until a service has work to do, then runs that service
//! until it has to wait.
//!
//! The simulator and all service code share one thread inside a madsim runtime, which makes the system clock and random numbers
//! deterministic. Checks run on the caller's thread.
//!
//! Invariant: a service runs only at millisecond boundaries on its clock, or when one of its clients returns a reply. A service
//! never runs while its process is paused or down.

use std::rc::Rc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::client::{Calls, Here};
use super::life::{Life, move_clock};
use super::program::ProgramEnd;
use super::{Env, Service, logs, panics};
use crate::context::ClientReply;
use crate::ids::{Incarnation, ProcessId};
use crate::scenario::Scenario;
use crate::sim::host::{HostKind, Observer, RunOptions, RunSummary, summary};
use crate::sim::world::{LocatedEvent, World};
use crate::time::{Duration, Instant};

/// The time at which services start even if the scenario's topics do not exist yet. A fault can prevent topics from being created.
const BEGIN_BY: Instant = Instant(10_000_000);
/// The number of events in each batch sent to the caller.
const BATCH: usize = 1_024;
/// The maximum number of event batches queued for the caller.
const BATCHES: usize = 16;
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
}

/// The state of one service during a run.
struct Slot {
    service: Service,
    process: ProcessId,
    life: Mutex<Option<Life>>,
    pub(super) calls: Mutex<Calls>,
}

/// The shared state of a run with services. Kafka clients access this state through a thread-local variable in the `client` module.
pub(super) struct Host {
    world: Mutex<World>,
    slots: Vec<Slot>,
    events: Mutex<EventSender>,
    ended: Mutex<Vec<Ended>>,
    /// Progress information for the watchdog, which runs on the calling thread.
    running: Arc<Mutex<Running>>,
    bootstrap_servers: String,
    /// The topics that must exist before services start. The list is cleared when the services start.
    awaited: Mutex<Vec<String>>,
    end: Instant,
    seed: u64,
}

/// Tracks which service is currently running.
#[derive(Debug, Default)]
struct Running {
    name: Option<String>,
    /// A counter that increases whenever service code starts or stops running.
    number: u64,
    /// The number of `spawn_blocking` closures in the batch that is currently running. The watchdog gives each closure the same
    /// time limit as an async task.
    closures: usize,
}

/// The reason why the simulator stopped advancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    /// The simulation reached the requested time.
    Reached,
    /// A service received a reply, or its process started or stopped.
    News,
    Over,
}

/// Sends events to the caller in batches.
struct EventSender {
    batch: Vec<LocatedEvent>,
    channel: SyncSender<Vec<LocatedEvent>>,
}

impl EventSender {
    fn take(&mut self, world: &mut World, all: bool) {
        world.take_events(&mut self.batch);
        if self.batch.len() >= BATCH || all {
            let batch = std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH + 64));
            // Sending fails only if the caller has panicked, and the caller reports its own panic.
            self.channel.send(batch).ok();
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panicking service may poison a lock. The guarded data is still consistent, because service code never runs while these
    // locks are held.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a scenario with its services.
pub(super) fn run(scenario: &Scenario, options: &RunOptions, services: &[Service], observe: Observer<'_>) -> ServiceRun {
    panics::install_hook();
    let (channel, batches) = sync_channel(BATCHES);
    let running = Arc::<Mutex<Running>>::default();
    let (scenario, options, services, watched) = (scenario.clone(), options.clone(), services.to_vec(), Arc::clone(&running));
    let (result, results) = sync_channel(1);
    // Do not use a scoped thread, because joining it would block forever if a service got stuck.
    #[allow(clippy::disallowed_methods, reason = "this host runs each simulation on a dedicated thread")]
    let thread = std::thread::spawn(move || {
        let ran = in_simulated_time(options.seed, move || Host::run(&scenario, &options, services, channel, watched));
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
        return ServiceRun { summary, ended: Vec::new(), stuck: Some(name) };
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
fn watch(batches: &Receiver<Vec<LocatedEvent>>, running: &Mutex<Running>, observe: Observer<'_>) -> Option<String> {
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
                looks = if running.number == number { looks + 1 } else { 0 };
                number = running.number;
                if looks >= PATIENCE * running.closures.max(1) && running.name.is_some() {
                    return running.name.clone();
                }
            }
        }
    }
}

#[cfg(all(madsim, feature = "madsim"))]
fn in_simulated_time<T>(seed: u64, run: impl FnOnce() -> T) -> T {
    let mut runtime = madsim::runtime::Runtime::with_seed_and_config(seed, madsim::Config::default());
    // `spawn_blocking` needs a real operating system thread.
    runtime.set_allow_system_thread(true);
    runtime.block_on(async { run() })
}

#[cfg(not(all(madsim, feature = "madsim")))]
fn in_simulated_time<T>(_: u64, run: impl FnOnce() -> T) -> T {
    run()
}

/// Advances the system clock to `wall`. The clock never moves backward.
#[cfg(all(madsim, feature = "madsim"))]
#[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "services read this clock")]
fn set_system_clock(wall: crate::time::Timestamp) {
    let wall = std::time::Duration::from_millis(u64::try_from(wall.0).unwrap_or(0));
    let shown = std::time::SystemTime::now().duration_since(std::time::SystemTime::UNIX_EPOCH).unwrap_or_default();
    if let Some(behind) = wall.checked_sub(shown).filter(|behind| !behind.is_zero()) {
        madsim::time::advance(behind);
    }
}

#[cfg(not(all(madsim, feature = "madsim")))]
fn set_system_clock(_: crate::time::Timestamp) {}

impl Host {
    fn run(
        scenario: &Scenario,
        options: &RunOptions,
        services: Vec<Service>,
        channel: SyncSender<Vec<LocatedEvent>>,
        running: Arc<Mutex<Running>>,
    ) -> ServiceRun {
        let process_of = |name: &str| scenario.services.iter().find(|service| service.setup.name == name);
        let slots = services.into_iter().filter_map(|service| {
            let process = process_of(&service.name)?.setup.process;
            Some(Slot { service, process, life: Mutex::new(None), calls: Mutex::default() })
        });
        let host = Rc::new(Self {
            slots: slots.collect(),
            world: Mutex::new(World::new(scenario, options.seed, &options.pins, true)),
            events: Mutex::new(EventSender { batch: Vec::with_capacity(BATCH + 64), channel }),
            ended: Mutex::default(),
            running,
            bootstrap_servers: (1..=scenario.cluster.brokers).map(|id| format!("b{id}:9092")).collect::<Vec<_>>().join(","),
            awaited: Mutex::new(scenario.topics.iter().map(|topic| topic.name.clone()).collect()),
            end: Instant::ZERO.plus(scenario.duration),
            seed: options.seed,
        });
        logs::captured(|| host.run_to_end());
        let mut world = locked(&host.world);
        // This call emits the final event, which marks the end of the run.
        assert!(world.begin().is_none(), "the simulation must have no work left at the end of the run");
        locked(&host.events).take(&mut world, true);
        let summary = summary(&world, HostKind::Inline);
        drop(world);
        let ended = std::mem::take(&mut *locked(&host.ended));
        ServiceRun { summary, ended, stuck: None }
    }

    fn run_to_end(self: &Rc<Self>) {
        loop {
            match self.advance(self.next_tick()) {
                Stop::Over => break,
                Stop::News | Stop::Reached => (0..self.slots.len()).for_each(|index| self.run_service(index)),
            }
        }
        for slot in &self.slots {
            let life = locked(&slot.life).take();
            life.into_iter().for_each(Life::end);
        }
    }

    /// Returns the earliest time at which any service's timer can fire.
    fn next_tick(&self) -> Instant {
        let world = locked(&self.world);
        let tick = |slot: &Slot| {
            let life = locked(&slot.life);
            // A paused process needs no timer, because resuming the process wakes its service.
            Some(world.time_at(slot.process, life.as_ref()?.next_tick())).filter(|_| !world.is_paused(slot.process))
        };
        self.slots.iter().filter_map(tick).min().unwrap_or(Instant(u64::MAX)).max(world.now())
    }

    /// Steps the simulator until a service has work to do or the time reaches `limit`.
    fn advance(&self, limit: Instant) -> Stop {
        let mut world = locked(&self.world);
        let mut events = locked(&self.events);
        loop {
            let turn = world.begin_by(limit);
            let is_turn = turn.is_some();
            if let Some(mut turn) = turn {
                world.step(&mut turn);
                world.end(turn);
            }
            events.take(&mut world, false);
            if self.deliver(&mut world) {
                return Stop::News;
            }
            if !is_turn {
                return if world.is_over() || world.now() >= self.end { Stop::Over } else { Stop::Reached };
            }
        }
    }

    /// Delivers replies, and starts or stops service incarnations to match their simulated processes. Returns whether any service
    /// was affected.
    fn deliver(&self, world: &mut World) -> bool {
        let mut has_news = false;
        let mut awaited = locked(&self.awaited);
        if !awaited.is_empty() && world.now() < BEGIN_BY && !world.has_topics(awaited.iter()) {
            return false;
        }
        awaited.clear();
        drop(awaited);
        for slot in &self.slots {
            let incarnation = world.life(slot.process);
            let mut life = locked(&slot.life);
            if life.as_ref().map(|life| life.incarnation) != incarnation {
                has_news = true;
                // Once a service function has finished, it is not called again until its process restarts.
                locked(&slot.calls).clear();
                let former = life.take();
                *life = incarnation.map(|incarnation| self.begin(slot, incarnation, world));
                drop(life);
                former.into_iter().for_each(Life::end);
            }
        }
        for (process, reply) in world.take_replies() {
            let Some(slot) = self.slots.iter().find(|slot| slot.process == process) else { continue };
            has_news = true;
            locked(&slot.life).iter_mut().for_each(|life| life.has_news = true);
            let waker = locked(&slot.calls).put(reply.number, reply.reply);
            waker.into_iter().for_each(std::task::Waker::wake);
        }
        has_news
    }

    fn begin(&self, slot: &Slot, incarnation: Incarnation, world: &World) -> Life {
        let env = Env { name: slot.service.name.clone(), life: incarnation.0, bootstrap_servers: self.bootstrap_servers.clone() };
        let (mono, wall) = world.clocks(slot.process);
        set_system_clock(wall);
        Life::begin(&slot.service, env, incarnation, mono, self.seed)
    }

    /// Runs a service if it has work to do.
    fn run_service(self: &Rc<Self>, index: usize) {
        let Some(slot) = self.slots.get(index) else { return };
        let (mono, wall, is_paused) = {
            let world = locked(&self.world);
            let (mono, wall) = world.clocks(slot.process);
            (mono, wall, world.is_paused(slot.process))
        };
        let mut life = locked(&slot.life);
        let Some(present) = life.as_mut().filter(|life| !is_paused && (life.has_news || mono >= life.next_tick())) else { return };
        let (mut runnable, incarnation) = (present.take_turn(mono), present.incarnation);
        drop(life);
        set_system_clock(wall);
        let here = Here::enter(self, index, incarnation);
        self.note_running(Some(slot), 0);
        let end = runnable.run(|closures| self.note_running(Some(slot), closures));
        self.note_running(None, 0);
        let mut life = locked(&slot.life);
        let Some(present) = life.as_mut().filter(|life| life.incarnation == incarnation) else {
            // The service's process crashed during a blocking call.
            drop(life);
            return drop((runnable, here));
        };
        present.keep(runnable);
        drop((life, here));
        let Some(how) = end else { return };
        let mut world = locked(&self.world);
        let error = match &how {
            ProgramEnd::Returned => None,
            ProgramEnd::Failed(error) => Some(format!("it returned an error: {error}")),
            ProgramEnd::Panicked(message) => Some(format!("it panicked: {message}")),
        };
        locked(&self.ended).push(Ended { service: slot.service.name.clone(), at: world.now(), how });
        world.end_service(slot.process, error);
    }

    fn note_running(&self, slot: Option<&Slot>, closures: usize) {
        let mut running = locked(&self.running);
        let number = running.number + 1;
        *running = Running { name: slot.map(|slot| slot.service.name.clone()), number, closures };
    }

    pub(super) fn with_world<T>(&self, act: impl FnOnce(&mut World, ProcessId) -> T, service: usize) -> Option<T> {
        let slot = self.slots.get(service)?;
        Some(act(&mut locked(&self.world), slot.process))
    }

    /// Like [`Host::with_world`], but does nothing if the simulator is currently locked.
    pub(super) fn try_with_world(&self, act: impl FnOnce(&mut World, ProcessId), service: usize) {
        if let (Some(slot), Ok(mut world)) = (self.slots.get(service), self.world.try_lock()) {
            act(&mut world, slot.process);
        }
    }

    pub(super) fn calls(&self, service: usize) -> Option<MutexGuard<'_, Calls>> {
        self.slots.get(service).map(|slot| locked(&slot.calls))
    }

    /// Runs the simulation until a reply arrives, without running any other service task. This behavior models a blocking call on a
    /// single-threaded runtime.
    ///
    /// Returns `Ok(None)` if `timeout` expires, and an error if the process crashes or the run ends.
    pub(super) fn block(&self, here: &Here, number: u32, timeout: Option<Duration>) -> Result<Option<ClientReply>, Gone> {
        let slot = self.slots.get(here.service).ok_or(Gone)?;
        let deadline = {
            let world = locked(&self.world);
            timeout.map(|timeout| world.time_at(slot.process, world.clocks(slot.process).0.plus(timeout)).max(world.now()))
        };
        let reply = loop {
            if let Some(reply) = locked(&slot.calls).take(number) {
                break Some(reply);
            }
            let stop = self.advance(deadline.unwrap_or(self.end).min(self.end));
            let is_alive = locked(&slot.life).as_ref().is_some_and(|life| life.incarnation == here.incarnation);
            if stop == Stop::Over || !is_alive {
                return Err(Gone);
            }
            // The timeout does not fire while the process is paused.
            let is_paused = locked(&self.world).is_paused(slot.process);
            if stop == Stop::Reached && !is_paused {
                break None;
            }
        };
        let (mono, wall) = locked(&self.world).clocks(slot.process);
        let passed = locked(&slot.life).as_mut().map(|life| life.pass(mono)).unwrap_or_default();
        move_clock(passed);
        set_system_clock(wall);
        Ok(reply)
    }
}

/// The unwind payload that terminates a blocked task when its process crashes or the run ends.
#[derive(Debug)]
pub(super) struct Gone;
