//! The complete state of a simulation, including its processes, event queue, network, disks, clocks
//! and random choices.
//!
//! The simulation advances in *turns*. In each turn, one process's state machine handles one entry
//! from the event queue. [`World::begin`] processes entries that need no state machine, such as
//! faults and lost messages, until it can return the next turn. [`World::step`] runs the state
//! machine, and [`World::end`] applies the resulting effects. A host only calls `begin`, `step` and
//! `end` in a loop, and has no influence on the outcome.
//!
//! Handling one input takes 5 µs of simulated time plus the latency of any disk calls. During that
//! time the process is busy, so new inputs are queued. The process's outgoing messages are sent at
//! the end of that time.
//!
//! Invariant: a clone of the simulation made between two turns continues exactly as the original
//! does. The outcome depends only on the scenario, the seed and the pinned choices.

mod extend;
mod external_clients;
mod faults;
mod final_read;
mod observe;
mod recovery;
mod report;
mod resume;
mod service;
mod skipping;
mod turns;
pub(crate) mod waits;

use std::ops::ControlFlow;
use std::panic::Location;
use std::sync::Arc;

use super::assertion::catch_assertion;
use super::chaos::{RandomFaults, schedule_first_faults};
use super::disk::SimDisk;
use super::env::SimEnv;
use super::external_clients::ExternalClients;
use super::faults::Faults;
use super::idle::Activity;
use super::inputs::InputLog;
use super::lifecycle::PROCESSING_TIME;
use super::process::{PendingInput, Process, ProcessIndex, Slots};
use super::queue::{DueEntry, Timer};
use super::script::{Script, ScriptStep};
use super::setup::Setup;
use super::startup::{POLL_INTERVAL, Startup};
use super::transport::Transport;
use tribunal_model::choice::{Choices, Pin};
use tribunal_model::context::{
    BatchCache, Command, Context, Effect, Input, Machine, Message, Outbox, Outgoing, Payload,
    SpareLists, StepInfo,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Event, FaultIndex, WorldFact};
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::internal::{Note, Recording};
use tribunal_model::protocol::Response;
use tribunal_model::time::{CausalContext, Duration, Instant};
use tribunal_scenario::internal::Fault;
use tribunal_scenario::{Scenario, When};

/// If disk latency blocks a process for at least this long, the process keeps sending heartbeats
/// while it is blocked. A shorter disk wait simply delays the heartbeats.
const STALL_THRESHOLD: Duration = Duration::from_secs(1);

/// An event and the source location that emitted it.
pub type LocatedEvent = (Event, &'static Location<'static>);

/// The complete state of a simulation between two state machine steps. Each part owns its state and
/// makes its own decisions, and `World` passes the results from one part to another.
#[derive(Clone, Debug)]
pub struct World {
    env: SimEnv,
    slots: Slots,
    transport: Transport,
    external: ExternalClients,
    inputs: InputLog,
    faults: Faults,
    chaos: RandomFaults,
    scripts: Vec<Script>,
    startup: Startup,
    skip: Option<skipping::Skip>,
    owns_processes: bool,
    process_changes: Vec<ProcessChange>,
    turns: u64,
    spare_turn: SpareTurn,
    is_over: bool,
    /// Whether the run has continued beyond its scripted part.
    is_recovering: bool,
    /// The start of the skip during which the run ended. The processes have not moved their timers.
    final_skip: Option<Instant>,
    failed_assertion: Option<Arc<String>>,
}

/// A process start or termination. A host that owns the state machines must apply these changes in
/// order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessChange {
    /// The process started and needs a new state machine (see [`World::build`]).
    Started(ProcessIndex),
    /// The process terminated, so its state machine must be dropped.
    Ended(ProcessIndex),
}

/// A unit of work in which one process's state machine handles one input.
#[derive(Debug)]
pub struct Turn(Box<TurnState>);

/// The state of the previous [`Turn`], whose memory, buffers and cache the next turn reuses. A
/// clone is empty.
#[derive(Debug)]
struct SpareTurn(Option<Box<TurnState>>);

impl Clone for SpareTurn {
    fn clone(&self) -> Self {
        Self(None)
    }
}

/// The contents of a [`Turn`], which are boxed because they are too large to copy on every call.
#[derive(Debug)]
struct TurnState {
    index: ProcessIndex,
    step_info: StepInfo,
    input: Option<Input>,
    out: Outbox,
    batch_cache: BatchCache,
    spare_lists: SpareLists,
    deadline: Option<Instant>,
    heartbeat: Option<Instant>,
    is_for_heartbeat: bool,
    is_for_skip: bool,
    /// The throttle time in the response that is being handled.
    throttle: Duration,
    /// The reason for the end of the connection that is being handled.
    connection_error: Option<ErrorCode>,
    failed_assertion: Option<String>,
}

impl TurnState {
    /// Creates the state of a turn that has no input yet.
    #[cold]
    fn new(index: ProcessIndex, step_info: StepInfo) -> Box<Self> {
        Box::new(Self {
            index,
            step_info,
            input: None,
            out: Outbox::default(),
            batch_cache: BatchCache::default(),
            spare_lists: SpareLists::default(),
            deadline: None,
            heartbeat: None,
            is_for_heartbeat: false,
            is_for_skip: false,
            throttle: Duration::ZERO,
            connection_error: None,
            failed_assertion: None,
        })
    }
}

impl Turn {
    /// Returns the index of the process that handles the input.
    #[must_use]
    pub fn process_index(&self) -> ProcessIndex {
        self.0.index
    }

    /// Returns the ID of the process that handles the input.
    #[must_use]
    pub fn process(&self) -> ProcessId {
        self.0.step_info.process
    }

    /// Returns the response that is being handled, or `None` if the input is not a response.
    #[must_use]
    pub fn response(&self) -> Option<&Response> {
        match &self.0.input {
            Some(Input::Message(Message::Response { response, .. })) => Some(response),
            _ => None,
        }
    }
}

impl World {
    /// Creates the simulation of a scenario at time zero. If `owns_processes` is true, the
    /// simulation owns the state machines. Otherwise, the host owns them.
    #[must_use]
    pub fn new(scenario: &Scenario, seed: u64, pins: &[Pin], owns_processes: bool) -> Self {
        let scenario = &*scenario.for_seed(seed);
        let setup = Arc::new(Setup::new(scenario));
        // Put the caller's pinned choices after the scenario's, because the last value wins if a
        // choice is pinned twice.
        let pins = scenario.pins.iter().chain(pins).copied().collect::<Vec<_>>();
        let mut env = SimEnv::new(Arc::clone(&setup), Choices::new(seed, scenario.luck, &pins));
        env.events.activity = scenario.skips_idle_time().then(Activity::new);
        let mut world = Self {
            transport: Transport::new(scenario, &mut env),
            env,
            slots: setup.slots(),
            external: ExternalClients::default(),
            inputs: InputLog::default(),
            faults: Faults::default(),
            chaos: RandomFaults::default(),
            scripts: setup.scripts(),
            startup: Startup::new(scenario),
            skip: None,
            owns_processes,
            process_changes: Vec::new(),
            turns: 0,
            spare_turn: SpareTurn(None),
            is_over: false,
            is_recovering: false,
            final_skip: None,
            failed_assertion: None,
        };
        let run = Arc::new(setup.run_facts(scenario, seed, &pins));
        world.env.emit(ProcessId::World, CausalContext::NONE, WorldFact::RunStarted { run });
        for clock in &scenario.clocks {
            let fact =
                WorldFact::ClockSet { offset_us: clock.offset_us, drift_ppm: clock.drift_ppm };
            world.env.emit(clock.process, CausalContext::NONE, fact);
        }
        for index in setup.indexes() {
            world.set_script_timer(index);
        }
        for fault in &scenario.faults {
            world.faults.add(fault.clone(), &mut world.env);
        }
        if let Some(chaos) = &setup.chaos {
            schedule_first_faults(chaos, &mut world.env);
        }
        world
    }

    /// Switches to a different seed for all future random choices. Scripted faults and pinned
    /// choices are unaffected.
    pub fn reseed(&mut self, seed: u64) {
        self.env.choices.reseed(seed);
    }

    /// Returns the random faults that were injected, in order.
    #[must_use]
    pub fn random_faults(&self) -> Vec<Fault> {
        self.faults.injected_random()
    }

    /// Advances the simulation until a process has an input to handle, and returns the
    /// corresponding [`Turn`]. Returns `None` when the run is over, in which case the last event is
    /// `RunEnded`.
    pub fn begin(&mut self) -> Option<Turn> {
        let turn =
            if crate::host::is_abandoned() { None } else { self.begin_by(self.env.setup.end) };
        if turn.is_none() && !self.is_over {
            self.finish();
        }
        turn
    }

    /// Advances the simulation to the next [`Turn`] that begins at or before `end`. If no such turn
    /// exists, advances the time to `end` and returns `None`.
    pub fn begin_by(&mut self, end: Instant) -> Option<Turn> {
        self.inputs.record_advance(end, &self.env.queue);
        let end = if self.is_recovering { end } else { end.min(self.env.setup.end) };
        while !self.is_over {
            if let ControlFlow::Break(turn) = self.skip_idle_time(end) {
                return turn;
            }
            if let Some((at, index)) = self.env.queue.pop_turn_end(end) {
                self.advance_to(at);
                match self.take_next_input(index) {
                    None => continue,
                    turn => return turn,
                }
            }
            let Some((at, due)) = self.env.queue.pop(end, &mut self.env.choices) else {
                // `end` may be in the past, and simulated time never goes backward.
                self.env.now = self.env.now.max(end);
                return None;
            };
            self.advance_to(at);
            let turn = match due {
                DueEntry::Fault(task) => {
                    self.run_fault_task(task);
                    None
                }
                DueEntry::Message(message) => self.arrive(message),
                DueEntry::Timer(index, Timer::TurnEnd) => self.take_next_input(index),
                DueEntry::Timer(index, Timer::Deadline) => self.on_deadline(index),
                DueEntry::Timer(index, Timer::Script) => self.run_script(index),
            };
            if turn.is_some() {
                return turn;
            }
        }
        None
    }

    fn advance_to(&mut self, at: Instant) {
        assert!(at >= self.env.now, "simulated time must not go backward");
        self.env.now = at;
    }

    /// Runs the process's state machine on the input in `turn`. The simulation must own its state
    /// machines (see `owns_processes`).
    pub fn step(&mut self, turn: &mut Turn) {
        self.step_owned(turn, None);
    }

    /// Like [`World::step`], but returns what the state machine has recorded, followed by the
    /// responses that it has sent.
    pub(crate) fn step_recorded(&mut self, turn: &mut Turn) -> Recording {
        let mut recording = Recording::new();
        self.step_owned(turn, Some(&mut recording));
        for effect in &turn.0.out.effects {
            if let Effect::Send(Outgoing { payload: Payload::Response { response, .. }, .. }) =
                effect
            {
                recording.push(Box::new(response.clone()));
            }
        }
        recording
    }

    #[inline]
    fn step_owned(&mut self, turn: &mut Turn, recording: Option<&mut Recording>) {
        // Move the state machine out of its `Slot`, because the step also needs to borrow the rest
        // of the simulation. `make_mut` copies the state machine only if a clone of the simulation
        // shares it.
        let mut process = self.slots[turn.0.index]
            .process
            .take()
            .expect("the simulation owns this running process");
        self.step_process(Arc::make_mut(&mut process), turn, recording);
        self.slots[turn.0.index].process = Some(process);
    }

    /// Like [`World::step`], but runs a state machine that the host owns.
    pub fn step_with(&mut self, process: &mut Process, turn: &mut Turn) {
        self.step_process(process, turn, None);
    }

    fn step_process(
        &mut self,
        process: &mut Process,
        turn: &mut Turn,
        recording: Option<&mut Recording>,
    ) {
        let turn = &mut *turn.0;
        if turn.is_for_skip {
            return self.step_skip(process, turn.index);
        }
        let Some(input) = &turn.input else { return };
        let clock_jumps = self.slots[turn.index].clock_jumps;
        let disk = Arc::make_mut(&mut self.slots[turn.index].disk);
        let mut context = Context::new(turn.step_info, disk, &mut self.env.choices, &mut turn.out);
        context.set_clock_jumps(clock_jumps);
        context.set_batch_cache(&mut turn.batch_cache);
        context.set_spare_lists(&mut turn.spare_lists);
        context.set_recording(recording);
        context.set_timer_notes(self.env.has_timer_notes);
        match input {
            Input::Message(Message::Request {
                from: client @ ProcessId::Client(_),
                reply_to,
                ..
            }) => {
                let name = || self.env.setup.name_at(self.env.setup.index_of(*client));
                context.set_client_id(
                    self.transport.client_id(reply_to.connection).unwrap_or_else(name),
                );
            }
            Input::Message(Message::Unconnected { .. }) => {
                context.set_connection_error(turn.connection_error.take());
            }
            _ => context.set_throttle_time(turn.throttle),
        }
        context.set_run_settings(self.env.setup.run_settings());
        let outcome = catch_assertion(|| {
            let Some(input) = turn.input.take() else { return };
            process.step(input, &mut context);
            // Read the deadline inside the closure that catches panics, because a failed assertion
            // leaves the state machine in an undefined state.
            turn.deadline = process.next_deadline();
        });
        context.move_notes(&mut self.env.notes);
        drop(context);
        // Only a process that is blocked on its disk needs a separate heartbeat timer.
        let may_block = turn.is_for_heartbeat || disk.was_called();
        turn.heartbeat = if may_block && outcome.is_ok() { process.next_heartbeat() } else { None };
        turn.failed_assertion = outcome.err();
    }

    /// Stores the events that a process emitted during a [`Turn`], and applies the resulting
    /// effects.
    pub fn end(&mut self, turn: Turn) {
        let Turn(mut state) = turn;
        if !state.is_for_skip {
            self.apply_turn(&mut state);
            self.spare_turn.0 = Some(state);
        }
    }

    /// Applies the results of a turn, and leaves the turn without events and effects.
    fn apply_turn(&mut self, turn: &mut TurnState) {
        let TurnState {
            index,
            ref step_info,
            deadline,
            heartbeat,
            is_for_heartbeat,
            ref mut out,
            ..
        } = *turn;
        self.turns += 1;
        for (event, _) in &out.events {
            self.observe(index, event);
        }
        self.env.events.append(&mut out.events, out.next_step);
        // If the process crashes while handling an input, all later effects are discarded, but the
        // state machine still finishes its step. Ignore any failed assertion in that case, because
        // the assertion describes a state that never existed.
        if let Some(message) = turn.failed_assertion.take().filter(|_| !out.is_dead) {
            let message = Arc::new(message);
            self.env.emit(
                step_info.process,
                step_info.trail,
                WorldFact::AssertionFailed { message: Arc::clone(&message) },
            );
            self.failed_assertion = Some(message);
            out.effects.clear();
            return self.finish();
        }
        if self.slots[index].disk.has_faulted() {
            self.slots[index].report_disk_faults(step_info.trail, &mut self.env);
        }
        if is_for_heartbeat {
            // The process is still blocked on its disk, so it stays busy. Apply only the effects of
            // the heartbeat.
            self.apply_effects(index, std::mem::take(&mut out.effects));
            self.slots[index].deadline = deadline;
            self.slots[index].set_heartbeat_timer(heartbeat, &mut self.env);
            return;
        }
        // Collect the disk calls even if the process is about to terminate, so that they do not
        // slow down the next incarnation.
        let (latency, is_stalled) = if self.slots[index].disk.was_called() {
            self.slots[index].disk_latency(&mut self.startup.initial_logs, &mut self.env)
        } else {
            (Duration::ZERO, false)
        };
        // If a crash is pending, crash the process now, even if it has performed fewer effects
        // (such as message sends) than were planned before the crash.
        let crash = self.slots[index].pending_crash;
        if crash.is_some()
            || out.effects.iter().any(|effect| matches!(effect, Effect::Halt { .. } | Effect::Exit))
        {
            let error = out.effects.iter().find_map(|effect| {
                if let Effect::Halt { why: reason } = effect { Some(reason.clone()) } else { None }
            });
            // The effects that the process produced before terminating still take place.
            self.apply_effects(index, std::mem::take(&mut out.effects));
            match crash {
                Some(crash) => self.crash(index, crash.kind, Some(crash.fault), step_info.trail),
                None => self.exit(index, error, step_info.trail),
            }
            return;
        }
        let end = self.env.now.plus(PROCESSING_TIME).plus(latency);
        let slot = &mut self.slots[index];
        (slot.is_busy, slot.is_stalled) = (true, is_stalled || latency >= STALL_THRESHOLD);
        slot.deadline = deadline;
        assert!(slot.pending_effects.is_empty(), "a free process has no pending effects");
        if !out.effects.is_empty() {
            slot.pending_effects =
                std::mem::replace(&mut out.effects, self.env.events.spare_effects());
        }
        self.env.queue.set_inline(index, Timer::TurnEnd, end);
        // A busy process handles no inputs, so an expired deadline does not fire until the process
        // is free.
        slot.set_deadline_timer(end, &mut self.env);
        if slot.is_stalled {
            slot.set_heartbeat_timer(heartbeat, &mut self.env);
        }
    }

    /// Passes the events emitted since the previous call to `observe`, in order.
    pub fn drain(&mut self, observe: &mut dyn FnMut(&Event, &'static Location<'static>)) {
        self.env.events.drain(observe);
    }

    pub(crate) fn take_notes(&mut self) -> Vec<Note> {
        std::mem::take(&mut self.env.notes)
    }

    pub(crate) fn note_timers(&mut self) {
        self.env.has_timer_notes = true;
    }

    /// Moves the events emitted since the previous call to the end of `out`.
    pub fn take_events(&mut self, out: &mut Vec<LocatedEvent>) {
        self.env.events.take(out);
    }

    /// Returns which processes have started or terminated since the previous call, in order. The
    /// changes are recorded only if the host owns the state machines.
    pub fn take_process_changes(&mut self) -> Vec<ProcessChange> {
        std::mem::take(&mut self.process_changes)
    }

    /// Builds a new state machine for a process. The process's disk remains part of the simulation.
    #[must_use]
    pub fn build(&self, index: ProcessIndex) -> Process {
        self.env.setup.build(&self.slots[index])
    }

    /// Adds a fault to a run in progress, and returns the fault's index and start time. If the
    /// requested time has passed, the fault fires 1 µs from now. Appending the same fault to the
    /// scenario at the returned time reproduces the run from the start.
    pub fn inject(&mut self, mut fault: Fault) -> (FaultIndex, Option<Instant>) {
        // The fault cannot fire at `now`. Some processes may already have run at this instant,
        // whereas a scripted fault would have fired before them.
        if let When::At(at) | When::Bounded(at) = &mut fault.when {
            *at = (*at).max(self.env.now.plus(Duration(1)));
        }
        let at = fault.when.time();
        (self.faults.add(fault, &mut self.env), at)
    }

    /// Applies effects, such as sending messages and closing connections, on behalf of a process
    /// without running its state machine.
    pub fn act(&mut self, process: ProcessId, effects: Vec<Effect>) {
        let index = self.env.index_of(process);
        self.apply_effects(index, effects);
        self.slots[index].wake(&mut self.env);
    }

    /// Returns a mutable reference to a process's disk, including its unflushed data.
    pub fn disk_mut(&mut self, process: ProcessId) -> &mut SimDisk {
        let index = self.env.index_of(process);
        Arc::make_mut(&mut self.slots[index].disk)
    }

    fn set_script_timer(&mut self, index: ProcessIndex) {
        match self.scripts.get(index.as_usize()).and_then(Script::next_time) {
            // A command that is scheduled before the process first starts runs immediately after
            // the start.
            Some(at) => self.env.queue.set(index, Timer::Script, at.max(self.env.now)),
            None => self.env.queue.clear(index, Timer::Script),
        }
    }

    #[inline(never)]
    fn run_script(&mut self, index: ProcessIndex) -> Option<Turn> {
        if self.startup.must_wait(
            index,
            self.scripts.get(index.as_usize())?,
            |broker| self.is_blocked(broker),
            &self.env,
        ) {
            self.env.queue.set(index, Timer::Script, self.env.now.plus(POLL_INTERVAL));
            return None;
        }
        let process = self.env.id(index);
        let step = self.scripts.get_mut(index.as_usize())?.next(
            self.env.now,
            process,
            &mut self.env.choices,
        );
        self.set_script_timer(index);
        match step? {
            ScriptStep::Start => {
                // Faults that are due at the same instant fire first, so a fault may already have
                // started the process.
                if !self.slots[index].is_up {
                    self.start(index, CausalContext::NONE);
                }
                None
            }
            ScriptStep::Command(command) => {
                if let Some(activity) = self
                    .env
                    .events
                    .activity
                    .as_mut()
                    .filter(|_| !matches!(command, Command::Send(_)))
                {
                    activity.expect_commits();
                }
                self.deliver(index, PendingInput::Command(command))
            }
        }
    }

    /// Returns whether a fault prevents a broker from being unfenced.
    fn is_blocked(&self, broker: BrokerId) -> bool {
        let slot = &self.slots[self.env.index_of(ProcessId::Broker(broker))];
        // A broker in incarnation 0 is about to start at this instant.
        let is_stopped = (!slot.is_up && slot.incarnation.0 > 0) || slot.pauses > 0;
        let is_partitioned = |controller| {
            self.transport.links().separates(slot.index, self.env.index_of(controller))
        };
        is_stopped || self.env.roles.controller().is_some_and(is_partitioned)
    }

    pub(crate) fn finish(&mut self) {
        self.is_over = true;
        self.final_skip = self.idle_since();
        self.end_skip();
        self.env.emit(
            ProcessId::World,
            CausalContext::NONE,
            WorldFact::RunEnded { turns: self.turns },
        );
    }
}
