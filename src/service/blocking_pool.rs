//! Runs a service's `spawn_blocking` closures deterministically.
//!
//! The closures run one at a time and in order, while the simulation's thread waits for them. A
//! closure runs until it returns or *parks*, which means that it waits in simulated time, for
//! example for a commit. The service's async tasks and the other closures continue while a closure
//! is parked.
//!
//! Tokio hands a closure to any idle blocking thread, so the host keeps every idle thread busy with
//! a *gate*. A gate is a closure that blocks its thread until the host opens it. To run the queued
//! closures, the host queues a new gate behind them and opens the gate of one thread.
//!
//! Invariant: while async tasks are running, every blocking thread is at a gate or parked.

use std::any::Any;
use std::cell::RefCell;
use std::sync::mpsc::{Receiver, Sender, channel};

use tokio::runtime::Handle;

use super::calls::WaitCondition;
use super::clock::SystemClock;
use super::logs;
use super::shared::{ServiceInstance, Terminated, ThreadContext, Waiter};
use crate::time::Instant;

/// The number of blocking threads, which limits how many closures can be parked at once. Further
/// closures stay in tokio's queue.
pub(super) const THREADS: usize = 8;

thread_local! {
    /// The guards that make a blocking thread part of its service. The guards are created when the
    /// thread first leaves a gate.
    static GUARDS: RefCell<Option<Box<dyn Any>>> = const { RefCell::new(None) };
}

/// A message with which a blocking thread returns control to the host.
enum YieldReason {
    AtGate(Sender<GateCommand>),
    Parked(ParkedClosure),
    /// The thread has dropped its guards and is still at its gate.
    Detached,
}

enum GateCommand {
    Open,
    Detach,
}

struct ParkedClosure {
    condition: WaitCondition,
    deadline: Option<Instant>,
    /// Sending a message resumes the closure. Dropping the sender terminates it.
    resume: Sender<()>,
}

/// Lets a blocking thread wait in simulated time.
#[derive(Clone)]
pub(super) struct Parker(Sender<YieldReason>);

impl Parker {
    /// Yields to the host until `condition` occurs or the service's monotonic clock reaches
    /// `deadline`.
    pub(super) fn park(
        &self,
        condition: WaitCondition,
        deadline: Option<Instant>,
    ) -> Result<(), Terminated> {
        let (resume, resumed) = channel();
        self.0
            .send(YieldReason::Parked(ParkedClosure { condition, deadline, resume }))
            .map_err(|_| Terminated)?;
        resumed.recv().map_err(|_| Terminated)
    }

    /// Blocks the thread until the host opens its gate or the incarnation ends.
    fn wait_at_gate(self, instance: ServiceInstance, clock: &SystemClock) {
        let (gate, commands) = channel();
        // Sending fails only if the incarnation has ended, in which case no order arrives either.
        self.0.send(YieldReason::AtGate(gate)).ok();
        while let Ok(command) = commands.recv() {
            if matches!(command, GateCommand::Detach) {
                GUARDS.take();
                self.0.send(YieldReason::Detached).ok();
                continue;
            }
            if GUARDS.with_borrow(Option::is_none) {
                let context = ThreadContext::replace(Some(ThreadContext {
                    instance,
                    waiter: Waiter::Closure(self),
                }));
                GUARDS.set(Some(Box::new((context, clock.attach(), logs::capture_thread()))));
            }
            return;
        }
    }
}

/// Controls the blocking threads of one service incarnation.
pub(super) struct BlockingPool {
    runtime: Handle,
    instance: ServiceInstance,
    clock: SystemClock,
    parker: Parker,
    yielded: Receiver<YieldReason>,
    /// The gates at which threads are waiting. The last gate is opened first, so that the same
    /// thread runs most closures.
    gates: Vec<Sender<GateCommand>>,
    /// The number of gates that have never been opened. These gates are at the start of `gates`.
    unused: usize,
    /// Whether tokio's queue contains a gate.
    is_gate_queued: bool,
    /// The parked closures, in the order in which they parked.
    parked: Vec<ParkedClosure>,
}

impl BlockingPool {
    /// Starts the blocking threads of a runtime that is limited to [`THREADS`] of them.
    pub(super) fn start(runtime: &Handle, instance: &ServiceInstance, clock: &SystemClock) -> Self {
        let (yields, yielded) = channel();
        let mut pool = Self {
            runtime: runtime.clone(),
            instance: instance.clone(),
            clock: clock.clone(),
            parker: Parker(yields),
            yielded,
            gates: Vec::new(),
            unused: 0,
            is_gate_queued: false,
            parked: Vec::new(),
        };
        // Without tokio's unstable metrics, the host cannot see queued closures. The operating
        // system's scheduler then decides when they run (see `trial::missing_flags`), and they
        // cannot use Kafka clients.
        if cfg!(tokio_unstable) {
            (0..THREADS).for_each(|_| pool.queue_gate());
            (0..THREADS).for_each(|_| pool.wait_for_thread());
            pool.unused = THREADS;
        }
        pool
    }

    fn queue_gate(&mut self) {
        let (parker, instance, clock) =
            (self.parker.clone(), self.instance.clone(), self.clock.clone());
        self.is_gate_queued = true;
        self.runtime.spawn_blocking(move || parker.wait_at_gate(instance, &clock));
    }

    fn wait_for_thread(&mut self) {
        match self.yielded.recv().expect("this struct holds a sender") {
            YieldReason::AtGate(gate) => {
                self.gates.push(gate);
                self.is_gate_queued = false;
            }
            YieldReason::Parked(parked) => self.parked.push(parked),
            YieldReason::Detached => {}
        }
    }

    /// Calls `release` to let one thread run, and waits until that thread has reached a gate or
    /// parked.
    fn yield_to_thread(&mut self, release: impl FnOnce()) {
        // The released thread takes closures from tokio's queue until it reaches a gate, so the
        // queue must contain a gate first.
        if !self.is_gate_queued {
            self.queue_gate();
        }
        release();
        self.wait_for_thread();
    }

    /// Returns the number of the service's closures in tokio's queue.
    fn queued(&self) -> usize {
        #[cfg(tokio_unstable)]
        return self.runtime.metrics().blocking_queue_depth() - usize::from(self.is_gate_queued);
        #[cfg(not(tokio_unstable))]
        0
    }

    fn take_ready(&mut self) -> Option<ParkedClosure> {
        if self.parked.is_empty() {
            return None;
        }
        let now = self.instance.with_world(|world, process| world.clocks(process).0);
        let is_ready = |parked: &ParkedClosure| {
            self.instance.has_occurred(parked.condition)
                || parked.deadline.is_some_and(|at| at <= now)
        };
        let index = self.parked.iter().position(is_ready)?;
        Some(self.parked.remove(index))
    }

    /// Resumes one parked closure whose wait is over, or else starts the queued closures. Returns
    /// whether any closure ran. `before` is called first, with the number of closures that may run.
    pub(super) fn run(&mut self, before: impl Fn(usize)) -> bool {
        let queued = self.queued();
        if let Some(parked) = self.take_ready() {
            before(queued + 1);
            self.yield_to_thread(|| parked.resume.send(()).unwrap_or_default());
        } else if let Some(gate) = self.gates.pop_if(|_| queued > 0) {
            before(queued);
            self.unused = self.unused.min(self.gates.len());
            self.yield_to_thread(|| gate.send(GateCommand::Open).unwrap_or_default());
        } else {
            return false;
        }
        true
    }

    /// Unwinds the parked closures and detaches the threads from the service, one thread at a time.
    pub(super) fn terminate(&mut self) {
        while let Some(parked) = self.parked.pop() {
            self.yield_to_thread(|| drop(parked));
        }
        // A thread whose gate was never opened has no guards to drop.
        for gate in self.gates.iter().skip(self.unused) {
            if gate.send(GateCommand::Detach).is_ok() {
                self.yielded.recv().ok();
            }
        }
    }
}
