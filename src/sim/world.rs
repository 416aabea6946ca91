//! The simulated world as a value: processes, queue, network, disks, clocks and random choices. It advances by turns.
//!
//! In a turn one machine handles one entry of the queue. [`World::begin`] takes entries from the queue, handles those that need no
//! machine (faults, lost messages) and returns the turn of the first that does; [`World::step`] runs the machine; [`World::end`]
//! applies its effects. A host calls these three in a loop and decides nothing.
//!
//! A turn takes 5 µs and the latency of its disk calls. For that time the process is busy: its messages leave at the end of it,
//! and its inputs wait.
//!
//! Invariant: between two turns a clone of the world continues exactly as the original does. What happens depends on
//! (scenario, seed, pins) alone.

use std::panic::Location;
use std::sync::Arc;

use super::assertion::guarded;
use super::chaos::RandomFaults;
use super::disk::SimDisk;
use super::event_log::EventLog;
use super::faults::Faults;
use super::handshakes::Handshakes;
use super::network::Network;
use super::outside::Outside;
use super::process::{PendingInput, Process, ProcessIndex, Slots};
use super::queue::{Due, EventQueue, Timer};
use super::roles::Roles;
use super::script::{Script, ScriptStep};
use super::setup::Setup;
use crate::choice::{ChoiceKind, Choices, Pin, Subject};
use crate::context::{Context, Effect, Input, Machine, Message, Moment, Outbox};
use crate::event::{Event, Fact, FaultIndex, WorldFact};
use crate::ids::{ProcessId, Step};
use crate::protocol::Response;
use crate::scenario::{FaultSpec, Scenario, When};
use crate::security::Peer;
use crate::time::{Duration, Instant, Trail};

/// What every turn takes, besides its disk calls.
const TURN_TIME: Duration = Duration(5);
/// A disk that keeps a process busy for so long must not keep it from its heartbeats. Shorter turns only delay them.
const LONG_TURN: Duration = Duration::from_secs(1);

/// An event with the line that emitted it.
pub type LocatedEvent = (Event, &'static Location<'static>);

/// The old name of [`LocatedEvent`].
#[deprecated(note = "renamed to `LocatedEvent`")]
pub type Told = LocatedEvent;

/// The whole simulated world between two turns. Its parts keep their own state and decide; the world carries out what they say.
#[derive(Clone, Debug)]
pub struct World {
    pub(super) setup: Arc<Setup>,
    pub(super) keeps_processes: bool,
    pub(super) now: Instant,
    pub(super) queue: EventQueue,
    pub(super) network: Network,
    pub(super) choices: Choices,
    pub(super) faults: Faults,
    pub(super) chaos: RandomFaults,
    pub(super) roles: Arc<Roles>,
    pub(super) slots: Slots,
    pub(super) scripts: Vec<Script>,
    pub(super) events: EventLog,
    pub(super) outside: Outside,
    /// Boxed, as most runs have no security.
    pub(super) handshakes: Option<Box<Handshakes>>,
    process_changes: Vec<ProcessChange>,
    pub(super) turns: u64,
    pub(super) is_over: bool,
    pub(super) failed_assertion: Option<Arc<String>>,
}

/// A change that a host which keeps the machines itself must follow, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessChange {
    /// The process needs a new machine (see [`World::build`]).
    Started(ProcessIndex),
    /// The machine is gone.
    Ended(ProcessIndex),
}

/// One turn of one machine, between its beginning and its end.
#[derive(Debug)]
pub struct Turn {
    index: ProcessIndex,
    moment: Moment,
    input: Option<Input>,
    out: Outbox,
    deadline: Option<Instant>,
    heartbeat: Option<Instant>,
    is_for_heartbeat: bool,
    failed_assertion: Option<String>,
}

impl Turn {
    pub(super) fn new(index: ProcessIndex, moment: Moment, input: Input, out: Outbox) -> Self {
        let is_for_heartbeat = matches!(input, Input::Heartbeat(_));
        Self { index, moment, input: Some(input), out, deadline: None, heartbeat: None, is_for_heartbeat, failed_assertion: None }
    }

    /// The same turn with the client of its request.
    pub(super) fn with_peer(mut self, peer: Option<Arc<Peer>>) -> Self {
        self.out.peer = peer;
        self
    }

    /// The index of the process whose turn it is.
    #[must_use]
    pub fn process_index(&self) -> ProcessIndex {
        self.index
    }

    /// The old name of [`Turn::process_index`].
    #[deprecated(note = "renamed to `process_index`")]
    #[must_use]
    pub fn place(&self) -> ProcessIndex {
        self.index
    }

    /// The process whose turn it is.
    #[must_use]
    pub fn process(&self) -> ProcessId {
        self.moment.process
    }

    /// The response that the turn handles, if its input is one.
    #[must_use]
    pub fn response(&self) -> Option<&Response> {
        match &self.input {
            Some(Input::Message(Message::Response { response, .. })) => Some(response),
            _ => None,
        }
    }
}

impl World {
    /// The world of a scenario at time zero. With `keeps_processes` it holds the machines itself, otherwise its host does.
    #[must_use]
    pub fn new(scenario: &Scenario, seed: u64, pins: &[Pin], keeps_processes: bool) -> Self {
        let scenario = &*scenario.drawn(seed);
        let setup = Arc::new(Setup::new(scenario));
        // The pins of the caller come last: if a choice is pinned twice, the last pin counts.
        let pins = scenario.pins.iter().chain(pins).copied().collect::<Vec<_>>();
        let ids = setup.ids();
        let mut world = Self {
            keeps_processes,
            now: Instant::ZERO,
            network: Network::new(ids.len()),
            queue: EventQueue::new(ids),
            choices: Choices::new(seed, scenario.luck, &pins),
            faults: Faults::default(),
            chaos: RandomFaults::default(),
            roles: Arc::new(Roles::new(setup.first_voters())),
            slots: setup.slots(),
            scripts: setup.scripts(),
            events: EventLog::new(),
            outside: Outside::default(),
            handshakes: Handshakes::of(scenario),
            process_changes: Vec::new(),
            turns: 0,
            is_over: false,
            failed_assertion: None,
            setup,
        };
        let run = Arc::new(world.setup.run_facts(scenario, seed, &pins));
        world.emit(ProcessId::World, Trail::NONE, WorldFact::RunStarted { run });
        for clock in &scenario.clocks {
            let fact = WorldFact::ClockSet { offset_us: clock.offset_us, drift_ppm: clock.drift_ppm };
            world.emit(clock.process, Trail::NONE, fact);
        }
        for index in world.setup.indexes() {
            world.set_script_timer(index);
        }
        world.schedule_expiries();
        for fault in &scenario.faults {
            world.add_fault(fault.clone());
        }
        if let Some(chaos) = world.setup.chaos.clone() {
            world.schedule_random_fault(&chaos, chaos.from);
        }
        world
    }

    /// From now on luck is that of another seed. Scripted faults and pinned choices stay.
    pub fn change_luck(&mut self, seed: u64) {
        self.choices.change_luck(seed);
    }

    /// From now on the choices that luck has made are noted.
    pub fn note_choices(&mut self) {
        self.choices.note_all();
    }

    /// The choices with another answer than the quiet one. A run without luck and with these pins is the same.
    #[must_use]
    pub fn noted_choices(&self) -> Vec<Pin> {
        self.choices.noted().to_vec()
    }

    /// The random faults that struck, in order.
    #[must_use]
    pub fn random_faults(&self) -> Vec<FaultSpec> {
        self.faults.random_struck()
    }

    /// Advances to the next turn. `None` when the run is over; its last event is then `RunEnded`.
    pub fn begin(&mut self) -> Option<Turn> {
        let turn = self.begin_by(self.setup.end);
        if turn.is_none() && !self.is_over {
            self.finish();
        }
        turn
    }

    /// Advances to the next turn that begins at `end` or before. `None` when there is none: the time is then `end`.
    pub fn begin_by(&mut self, end: Instant) -> Option<Turn> {
        self.outside.inputs.note_advance(end, &self.queue);
        let end = end.min(self.setup.end);
        while !self.is_over {
            let Some((at, due)) = self.queue.pop(end, &mut self.choices) else {
                // `end` may be in the past, and true time does not go back.
                self.now = self.now.max(end);
                return None;
            };
            assert!(at >= self.now, "true time does not go back");
            self.now = at;
            let turn = match due {
                Due::Fault(task) => {
                    self.run_fault_task(task);
                    None
                }
                Due::Message(flight) => self.arrive(flight),
                Due::Timer(index, Timer::TurnEnd) => self.take_next_input(index),
                Due::Timer(index, Timer::Deadline) => self.reach_deadline(index),
                Due::Timer(index, Timer::Script) => self.run_script(index),
            };
            if turn.is_some() {
                return turn;
            }
        }
        None
    }

    /// Runs the machine on its input. Only for a world that keeps its processes.
    pub fn step(&mut self, turn: &mut Turn) {
        // It leaves its slot for the step, which needs the rest of the world as well. `make_mut` copies it only while a clone of
        // the world shares it.
        let mut process = self.slots[turn.index].process.take().expect("a process that has a turn is up and kept here");
        self.step_with(Arc::make_mut(&mut process), turn);
        self.slots[turn.index].process = Some(process);
    }

    /// Runs a machine that its host keeps.
    pub fn step_with(&mut self, process: &mut Process, turn: &mut Turn) {
        let Some(input) = turn.input.take() else { return };
        let disk = Arc::make_mut(&mut self.slots[turn.index].disk);
        let mut context = Context::new(turn.moment, disk, &mut self.choices, &mut turn.out);
        let outcome = guarded(|| {
            process.step(input, &mut context);
            // After a failed assertion the machine is in an undefined state, so its deadlines are not read.
            turn.deadline = process.next_deadline();
            turn.heartbeat = process.next_heartbeat();
        });
        turn.failed_assertion = outcome.err();
    }

    /// Records the events of a turn and applies its effects.
    pub fn end(&mut self, mut turn: Turn) {
        self.end_in_place(&mut turn);
    }

    /// The same for a turn that stays where the host has it: it is large, and is copied each time it is moved.
    pub(super) fn end_in_place(&mut self, turn: &mut Turn) {
        let Turn { index, moment, deadline, heartbeat, is_for_heartbeat, .. } = *turn;
        let (out, failed_assertion) = (std::mem::take(&mut turn.out), turn.failed_assertion.take());
        self.turns += 1;
        out.events.iter().for_each(|(event, _)| self.follow(index, event));
        self.events.append(out.events, out.next_step);
        // A random crash in the middle of a turn discards all later effects, but the machine runs to the end of the turn. Its
        // assertions then speak of a state that never existed.
        if let Some(message) = failed_assertion.filter(|_| !out.is_dead) {
            return self.fail(index, moment, message);
        }
        self.report_disk_faults(index, moment.trail);
        if is_for_heartbeat {
            // The turn that the disk holds up is not over: the process stays busy, and only this turn's effects leave.
            self.apply_effects(index, out.effects);
            self.slots[index].deadline = deadline;
            self.set_heartbeat_timer(index, heartbeat);
            return;
        }
        // Also for a process that ends below: the disk keeps its count of calls, and they must not slow down the next incarnation.
        let (latency, is_stalled) = self.disk_latency(index);
        let error = out.effects.iter().find_map(|effect| if let Effect::Halt { why } = effect { Some(why.clone()) } else { None });
        // A pending crash happens in this turn even if the turn had fewer effects than the crash was to let through.
        let crash = self.slots[index].pending_crash;
        if crash.is_some() || error.is_some() || out.effects.iter().any(|effect| matches!(effect, Effect::Exit)) {
            // What the process did before it ended has left it already.
            self.apply_effects(index, out.effects);
            match crash {
                Some(crash) => self.crash(index, crash.kind, Some(crash.fault), moment.trail),
                None => self.exit(index, error, moment.trail),
            }
            return;
        }
        let end = self.now.plus(TURN_TIME).plus(latency);
        let slot = &mut self.slots[index];
        slot.is_busy = true;
        slot.deadline = deadline;
        slot.pending_effects = out.effects;
        self.queue.set(index, Timer::TurnEnd, end);
        // A busy process takes no input. A deadline that passes during the turn comes at the end of it.
        self.set_deadline_timer(index, end);
        if is_stalled || latency >= LONG_TURN {
            self.set_heartbeat_timer(index, heartbeat);
        }
    }

    /// While its disk keeps a broker busy, its deadline timer is used for its heartbeats: in Kafka another thread sends them.
    fn set_heartbeat_timer(&mut self, index: ProcessIndex, heartbeat: Option<Instant>) {
        let slot = &mut self.slots[index];
        slot.heartbeat = heartbeat;
        if let Some(at) = heartbeat {
            // A heartbeat turn takes time like any other. Otherwise a heartbeat that stays due would repeat at one instant for
            // ever.
            let at = slot.clock.true_time(at).max(self.now.plus(TURN_TIME));
            self.queue.set(index, Timer::Deadline, at);
        }
    }

    /// Hands over the events since the last call, in order.
    pub fn drain(&mut self, observe: &mut dyn FnMut(&Event, &'static Location<'static>)) {
        self.events.drain(observe);
    }

    /// Moves the events since the last call to the end of `into`.
    pub fn take_events(&mut self, into: &mut Vec<LocatedEvent>) {
        self.events.take(into);
    }

    /// The starts and ends of processes since the last call, in order; only for a world whose host keeps the machines.
    pub fn take_process_changes(&mut self) -> Vec<ProcessChange> {
        std::mem::take(&mut self.process_changes)
    }

    /// A new machine for a process. Its disk is the world's.
    #[must_use]
    pub fn build(&self, index: ProcessIndex) -> Process {
        self.setup.build(index)
    }

    /// Adds a fault to a run in progress; it strikes at its time, or 1 µs from now if that has passed. Returns its number and that
    /// time. The scenario with this fault at its end, at the time returned, gives the same run from the start.
    pub fn inject(&mut self, mut fault: FaultSpec) -> (FaultIndex, Option<Instant>) {
        // Turns of the present instant may be over, but a fault in the scenario comes before them. So it cannot strike at `now`.
        if let When::At(at) = &mut fault.when {
            *at = (*at).max(self.now.plus(Duration(1)));
        }
        let at = if let When::At(at) = fault.when { Some(at) } else { None };
        (self.add_fault(fault), at)
    }

    #[track_caller]
    pub(super) fn emit(&mut self, process: ProcessId, trail: Trail, fact: impl Into<Fact>) -> Step {
        self.events.emit(self.now, process, trail, fact.into())
    }

    /// Carries out effects of a process outside of its turns: it sends messages and closes connections.
    pub fn act(&mut self, process: ProcessId, effects: Vec<Effect>) {
        let index = self.index_of(process);
        self.apply_effects(index, effects);
        self.take_waiting_input(index);
    }

    /// A process has answered outside of its turns, which may have let the next request of a connection in.
    pub(super) fn take_waiting_input(&mut self, index: ProcessIndex) {
        let slot = &mut self.slots[index];
        if slot.is_free() && !slot.inbox.is_empty() {
            slot.is_busy = true;
            self.queue.set(index, Timer::TurnEnd, self.now);
        }
    }

    /// The disk of a process, with what it has not flushed.
    pub fn disk_mut(&mut self, process: ProcessId) -> &mut SimDisk {
        let index = self.index_of(process);
        Arc::make_mut(&mut self.slots[index].disk)
    }

    pub(super) fn id(&self, index: ProcessIndex) -> ProcessId {
        self.slots[index].id
    }

    pub(super) fn index_of(&self, process: ProcessId) -> ProcessIndex {
        self.setup.index_of(process)
    }

    pub(super) fn note_process_change(&mut self, change: ProcessChange) {
        if !self.keeps_processes {
            self.process_changes.push(change);
        }
    }

    /// The time that the disk calls of a process's last turn take, and whether a fault stalled any of them.
    fn disk_latency(&mut self, index: ProcessIndex) -> (Duration, bool) {
        let slot = &mut self.slots[index];
        // Most turns leave the disk alone, and `make_mut` is an atomic operation.
        if !slot.disk.was_called() {
            return (Duration::ZERO, false);
        }
        let calls = Arc::make_mut(&mut slot.disk).take_calls();
        let law = self.setup.disk;
        let mut latency = calls.stalled.0;
        let kinds = [(calls.writes, law.write), (calls.reads, law.read), (calls.syncs, law.sync)];
        for (kind, (count, odds)) in kinds.into_iter().enumerate().filter(|(_, (count, _))| *count > 0) {
            // One draw for all calls of a kind. So the number of calls in a turn does not shift the choices of later turns.
            let each = self.choices.choose(ChoiceKind::DiskLatency, Subject::of(slot.id).about(kind as u64), odds);
            latency += each * u64::from(count);
        }
        (Duration(latency), calls.stalled > Duration::ZERO)
    }

    pub(super) fn set_script_timer(&mut self, index: ProcessIndex) {
        match self.scripts.get(index.as_usize()).and_then(Script::next_time) {
            // A command may be due before the first start of its process. It then follows the start.
            Some(at) => self.queue.set(index, Timer::Script, at.max(self.now)),
            None => self.queue.clear(index, Timer::Script),
        }
    }

    /// Whether the admin client waits with the topics of the scenario. Brokers far from the controller are unfenced last, and a topic that
    /// is created before has all its leaders in one region.
    fn waits_for_brokers(&self, index: ProcessIndex) -> bool {
        self.now < self.setup.topics_wait_until
            && index == self.setup.admin()
            && self.scripts.get(index.as_usize()).is_some_and(Script::is_before_first_command)
            && self.setup.first_brokers().any(|broker| !self.roles.is_unfenced(broker))
    }

    fn run_script(&mut self, index: ProcessIndex) -> Option<Turn> {
        if self.waits_for_brokers(index) {
            self.queue.set(index, Timer::Script, self.now.plus(Duration::from_millis(1)));
            return None;
        }
        let process = self.id(index);
        let step = self.scripts.get_mut(index.as_usize())?.next(self.now, process, &mut self.choices);
        self.set_script_timer(index);
        match step? {
            ScriptStep::Start => {
                // A fault at the same instant comes first and may have started the process.
                if !self.slots[index].is_up {
                    self.start(index, Trail::NONE);
                }
                None
            }
            ScriptStep::Command(command) => self.deliver(index, PendingInput::Command(command)),
        }
    }

    fn fail(&mut self, index: ProcessIndex, moment: Moment, message: String) {
        let message = Arc::new(message);
        self.emit(self.id(index), moment.trail, WorldFact::AssertionFailed { message: Arc::clone(&message) });
        self.failed_assertion = Some(message);
        self.finish();
    }

    fn finish(&mut self) {
        self.is_over = true;
        self.emit(ProcessId::World, Trail::NONE, WorldFact::RunEnded { turns: self.turns });
    }
}
