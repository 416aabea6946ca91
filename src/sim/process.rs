//! The processes of a world: the closed list of machines, and the slot of each process.
//!
//! Invariant: the slot stays when its process ends. Disk and clock survive, and every start makes a new machine. A machine is
//! behind `Arc` and is copied only when a clone of the world goes its own way.

use std::collections::VecDeque;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use super::clock::Clock;
use super::disk::SimDisk;
use super::network::Flight;
use crate::client::admin::{Admin, AdminSetup};
use crate::client::consumer::{Consumer, ConsumerSetup};
use crate::client::producer::{Producer, ProducerSetup};
use crate::client::service::{Service, ServiceSetup};
use crate::context::{Command, Context, Effect, Input, Machine};
use crate::event::{CrashKind, FaultIndex};
use crate::ids::{Incarnation, ProcessId, Step};
use crate::node::{Node, NodeSetup};
use crate::scenario::Functions;
use crate::time::Instant;

/// The index of a process in the world: brokers first, then controllers, then clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessIndex(u16);

impl ProcessIndex {
    pub(super) fn new(index: usize) -> Self {
        Self(u16::try_from(index).expect("the scenario reader refuses more than 65,535 processes"))
    }

    pub(super) fn as_usize(self) -> usize {
        usize::from(self.0)
    }

    pub(super) fn number(self) -> u32 {
        u32::from(self.0)
    }
}

/// Every kind of machine.
#[allow(clippy::large_enum_variant, reason = "there are few, and most turns are those of nodes")]
#[derive(Clone, Debug)]
pub enum Process {
    /// A broker, a controller, or both.
    Node(Node),
    Producer(Producer),
    Consumer(Consumer),
    Admin(Admin),
    /// The clients of a program of the user's.
    Service(Service),
}

impl Machine for Process {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match self {
            Self::Node(node) => node.step(input, cx),
            Self::Producer(producer) => producer.step(input, cx),
            Self::Consumer(consumer) => consumer.step(input, cx),
            Self::Admin(admin) => admin.step(input, cx),
            Self::Service(service) => service.step(input, cx),
        }
    }

    fn next_heartbeat(&self) -> Option<Instant> {
        match self {
            Self::Node(node) => node.next_heartbeat(),
            Self::Producer(_) | Self::Consumer(_) | Self::Admin(_) | Self::Service(_) => None,
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        match self {
            Self::Node(node) => node.next_deadline(),
            Self::Producer(producer) => producer.next_deadline(),
            Self::Consumer(consumer) => consumer.next_deadline(),
            Self::Admin(admin) => admin.next_deadline(),
            Self::Service(service) => service.next_deadline(),
        }
    }
}

/// The settings from which every start of a process makes its machine.
#[derive(Clone, Debug)]
pub(super) enum ProcessSetup {
    Node(Arc<NodeSetup>),
    Producer(Arc<ProducerSetup>),
    Consumer(Arc<ConsumerSetup>),
    Admin(Arc<AdminSetup>),
    Service(Arc<ServiceSetup>),
}

impl ProcessSetup {
    pub(super) fn build(&self, functions: Functions) -> Process {
        match self {
            Self::Node(setup) => Process::Node(Node::with_rules(Arc::clone(setup), functions.replicas)),
            Self::Producer(setup) => Process::Producer(Producer::new(Arc::clone(setup))),
            Self::Consumer(setup) => Process::Consumer(Consumer::with_assignors(Arc::clone(setup), functions.assign)),
            Self::Admin(setup) => Process::Admin(Admin::new(Arc::clone(setup))),
            Self::Service(setup) => Process::Service(Service::new(Arc::clone(setup))),
        }
    }
}

/// One incarnation of a process. What is meant for one incarnation must not reach the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Instance {
    pub index: ProcessIndex,
    pub incarnation: Incarnation,
}

/// The state of one process that the world keeps.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub id: ProcessId,
    /// The machine, while the process is up and the world keeps it (the host `nodes` keeps machines in its tasks).
    pub process: Option<Arc<Process>>,
    pub disk: Arc<SimDisk>,
    pub clock: Clock,
    /// The current or last incarnation; 0 before the first start.
    pub incarnation: Incarnation,
    pub is_up: bool,
    /// What the last crash took with it. The next start applies it to the disk.
    pub last_crash: CrashKind,
    /// How many faults pause the process.
    pub pauses: u32,
    /// The last turn is not over yet.
    pub is_busy: bool,
    /// The effects of the last turn; they are applied when it is over.
    pub pending_effects: Vec<Effect>,
    /// Inputs that wait until the process is free.
    pub inbox: VecDeque<PendingInput>,
    /// The machine's next deadline, on its own clock.
    pub deadline: Option<Instant>,
    /// While a stalled disk keeps the process busy: when it sends its next heartbeat, on its own clock.
    pub heartbeat: Option<Instant>,
    /// The inbox holds a [`PendingInput::Deadline`].
    pub is_deadline_queued: bool,
    /// A crash that happens within the next turn.
    pub pending_crash: Option<PendingCrash>,
    /// The fault that changed the clocks last, while it lasts.
    pub clock_fault: Option<FaultIndex>,
    /// The faults that have requested a controlled shutdown.
    pub shutdown_faults: Vec<FaultIndex>,
    /// A random fault has struck the disk: the next crash takes at least this.
    pub suspected_loss: Option<CrashKind>,
    /// The random fault that the disk is under.
    pub disk_fault: Option<RandomDiskFault>,
    /// The process restarted without all of its data and has not registered since.
    pub has_lost_data: bool,
    /// The incarnation that found this disk empty. It is the directory id of a voter.
    pub formatted_by: Incarnation,
    /// The broker was unfenced in this incarnation.
    pub is_unfenced: bool,
    /// The controller has led or followed the metadata quorum in this incarnation.
    pub is_in_quorum: bool,
}

/// A random fault of a disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct RandomDiskFault {
    pub fault: FaultIndex,
    /// What the next crash takes at least.
    pub worst_loss: CrashKind,
}

impl RandomDiskFault {
    /// Whether written data may be lost or wrong.
    pub(super) fn may_lose(self) -> bool {
        self.worst_loss != CrashKind::Process
    }
}

/// A crash in the middle of the next turn.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingCrash {
    pub fault: FaultIndex,
    pub kind: CrashKind,
    /// The last effect of that turn which still happens, counted from 1.
    pub last_effect: u32,
}

/// An input that a process has not taken yet.
#[derive(Clone, Debug)]
pub(super) enum PendingInput {
    /// The first of an incarnation; with the step of its `ProcessStarted`.
    Started(Step),
    Message(Arc<Flight>),
    Deadline,
    Command(Command),
    /// A controlled shutdown; with the step of its `ShutdownRequested`.
    ShutDown(Step),
}

impl Slot {
    pub(super) fn new(id: ProcessId, clock: Clock) -> Self {
        Self {
            id,
            process: None,
            disk: Arc::default(),
            clock,
            incarnation: Incarnation(0),
            is_up: false,
            last_crash: CrashKind::Process,
            pauses: 0,
            is_busy: false,
            pending_effects: Vec::new(),
            inbox: VecDeque::new(),
            deadline: None,
            heartbeat: None,
            is_deadline_queued: false,
            pending_crash: None,
            clock_fault: None,
            shutdown_faults: Vec::new(),
            suspected_loss: None,
            disk_fault: None,
            has_lost_data: false,
            formatted_by: Incarnation(0),
            is_unfenced: false,
            is_in_quorum: false,
        }
    }

    /// Begins the next incarnation, which is busy until it has its first input.
    pub(super) fn start(&mut self, process: Option<Arc<Process>>, now: Instant) {
        self.process = process;
        self.incarnation = self.incarnation.next();
        self.clock.restart(now);
        self.is_up = true;
        self.is_busy = true;
        self.is_unfenced = false;
        self.is_in_quorum = false;
        // A server that finds an empty disk formats it, and derives the directory id from its incarnation (`raft/state`).
        if self.disk.bytes() == 0 {
            self.formatted_by = self.incarnation;
        }
    }

    /// Ends the incarnation. Returns the effects that were not applied and the inputs that were not taken.
    pub(super) fn end(&mut self, crash: CrashKind) -> (Vec<Effect>, VecDeque<PendingInput>) {
        // A disk that a random fault has struck may lose more than this crash alone would take.
        let suspected = self.suspected_loss.take().unwrap_or(crash);
        let faulted = self.disk_fault.map_or(crash, |fault| fault.worst_loss);
        self.last_crash = worse(worse(crash, suspected), faulted);
        self.process = None;
        self.is_up = false;
        self.is_busy = false;
        // The end of a process ends its pauses: the next incarnation is another process, which was not stopped.
        self.pauses = 0;
        self.deadline = None;
        self.heartbeat = None;
        self.is_deadline_queued = false;
        self.pending_crash = None;
        (std::mem::take(&mut self.pending_effects), std::mem::take(&mut self.inbox))
    }

    /// Whether the process can handle heartbeats although a stalled disk keeps it busy.
    pub(super) fn can_heartbeat(&self) -> bool {
        self.heartbeat.is_some() && self.pauses == 0 && self.pending_crash.is_none()
    }

    /// Whether the process can take an input now.
    pub(super) fn is_free(&self) -> bool {
        !self.is_busy && self.pauses == 0
    }
}

/// The crash that takes more.
pub(super) fn worse(one: CrashKind, other: CrashKind) -> CrashKind {
    match (one, other) {
        (CrashKind::DiskReplaced, _) | (_, CrashKind::DiskReplaced) => CrashKind::DiskReplaced,
        (CrashKind::Power, _) | (_, CrashKind::Power) => CrashKind::Power,
        (CrashKind::Process, CrashKind::Process) => CrashKind::Process,
    }
}

/// The slots of all processes. A [`ProcessIndex`] finds one.
#[derive(Clone, Debug)]
pub(super) struct Slots(pub Vec<Slot>);

impl Slots {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Slot> {
        self.0.iter()
    }

    pub(super) fn instance(&self, index: ProcessIndex) -> Instance {
        Instance { index, incarnation: self[index].incarnation }
    }

    /// Whether an incarnation is still the newest of its process; it may have ended.
    pub(super) fn is_current(&self, instance: Instance) -> bool {
        self[instance.index].incarnation == instance.incarnation
    }
}

impl Index<ProcessIndex> for Slots {
    type Output = Slot;

    fn index(&self, index: ProcessIndex) -> &Slot {
        self.0.get(index.as_usize()).expect("every process has a slot")
    }
}

impl IndexMut<ProcessIndex> for Slots {
    fn index_mut(&mut self, index: ProcessIndex) -> &mut Slot {
        self.0.get_mut(index.as_usize()).expect("every process has a slot")
    }
}
