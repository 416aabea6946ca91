//! The state of a run that service code reaches from its async tasks and its `spawn_blocking`
//! closures, and the thread-local context through which it does so.
//!
//! Invariant: only one thread of a run is active at a time, and no service code runs while one of
//! these locks is held.

use std::cell::RefCell;
use std::panic::resume_unwind;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::blocking_pool::Parker;
use super::calls::{Calls, WaitCondition};
use super::host::Host;
use super::panics::Panics;
use crate::context::ServiceReply;
use crate::ids::{Incarnation, ProcessId};
use crate::sim::world::World;
use crate::time::Duration;

/// Locks a mutex. A panicking service may poison a lock, but the guarded data is still consistent.
pub(super) fn locked<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) struct Shared {
    pub(super) world: Mutex<World>,
    pub(super) services: Vec<SharedService>,
    pub(super) bootstrap_servers: String,
    /// The distinct warnings for the verdict.
    pub(super) warnings: Mutex<Vec<String>>,
}

impl Shared {
    pub(super) fn warn(&self, warning: String) {
        let mut warnings = locked(&self.warnings);
        if !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }
}

pub(super) struct SharedService {
    pub(super) name: String,
    process: ProcessId,
    /// The incarnation that is running, and the record of its panics.
    current: Mutex<Option<(Incarnation, Panics)>>,
    calls: Mutex<Calls>,
}

impl SharedService {
    pub(super) fn new(name: &str, process: ProcessId) -> Self {
        Self { name: name.to_owned(), process, current: Mutex::new(None), calls: Mutex::default() }
    }

    /// Replaces the running incarnation and discards the calls of the previous one.
    pub(super) fn set_incarnation(&self, current: Option<(Incarnation, Panics)>) {
        *locked(&self.current) = current;
        *locked(&self.calls) = Calls::default();
    }

    pub(super) fn is_alive(&self, incarnation: Incarnation) -> bool {
        locked(&self.current).as_ref().is_some_and(|(current, _)| *current == incarnation)
    }

    pub(super) fn has_panicked(&self) -> bool {
        locked(&self.current).as_ref().is_some_and(|(_, panics)| panics.has_occurred())
    }

    /// Fails the running incarnation as if one of its tasks had panicked.
    pub(super) fn record_panic(&self, message: &str) {
        locked(&self.current).iter().for_each(|(_, panics)| panics.record(|| message.to_owned()));
    }

    /// Stores a reply and wakes the task that waits for it. Returns `false` if the service has
    /// discarded the reply.
    pub(super) fn store_reply(&self, reply: ServiceReply) -> bool {
        // The lock is released before the task is woken, because a waker can run arbitrary code.
        let waker = locked(&self.calls).store_reply(reply);
        waker.map(|waker| waker.into_iter().for_each(std::task::Waker::wake)).is_some()
    }
}

/// Identifies one incarnation of a service in a run.
#[derive(Clone)]
pub(super) struct ServiceInstance {
    pub(super) shared: Arc<Shared>,
    pub(super) service: usize,
    pub(super) incarnation: Incarnation,
}

impl ServiceInstance {
    pub(super) fn service(&self) -> &SharedService {
        self.shared
            .services
            .get(self.service)
            .expect("the host creates incarnations only for its own services")
    }

    pub(super) fn is_alive(&self) -> bool {
        self.service().is_alive(self.incarnation)
    }

    pub(super) fn calls(&self) -> MutexGuard<'_, Calls> {
        locked(&self.service().calls)
    }

    pub(super) fn has_occurred(&self, condition: WaitCondition) -> bool {
        self.calls().has_occurred(condition)
    }

    pub(super) fn with_world<T>(&self, action: impl FnOnce(&mut World, ProcessId) -> T) -> T {
        action(&mut locked(&self.shared.world), self.service().process)
    }

    /// Calls the listeners of the mailboxes that have new entries, and returns whether there were
    /// any.
    pub(super) fn run_listeners(&self) -> bool {
        let next = || self.calls().next_listener().filter(|_| self.is_alive());
        std::iter::from_fn(next).map(|listener| listener()).count() > 0
    }
}

/// The means by which a thread waits in simulated time.
#[derive(Clone)]
pub(super) enum Waiter {
    /// The thread runs the simulation itself.
    Host(Rc<Host>),
    /// The thread runs a `spawn_blocking` closure, and yields to the simulation's thread.
    Closure(Parker),
}

/// The context of a thread that is running a service's code.
#[derive(Clone)]
pub(super) struct ThreadContext {
    pub(super) instance: ServiceInstance,
    pub(super) waiter: Waiter,
}

thread_local! {
    static HERE: RefCell<Option<ThreadContext>> = const { RefCell::new(None) };
}

/// A guard that restores the previous context of this thread when it is dropped.
pub(super) struct ContextGuard(Option<ThreadContext>);

impl Drop for ContextGuard {
    fn drop(&mut self) {
        // A thread-local destructor may drop the guard after `HERE` has been destroyed.
        let _ = HERE.try_with(|context| context.replace(self.0.take()));
    }
}

/// The unwind payload that terminates a blocked task when its process crashes or the run ends.
#[derive(Debug)]
pub(super) struct Terminated;

impl ThreadContext {
    pub(super) fn replace(context: Option<Self>) -> ContextGuard {
        ContextGuard(HERE.replace(context))
    }

    pub(super) fn get() -> Option<Self> {
        HERE.try_with(|context| context.borrow().clone()).ok().flatten()
    }

    /// Blocks until `condition` occurs or `timeout` expires. Terminates the calling task if its
    /// process crashes or the run ends.
    pub(super) fn block(&self, condition: WaitCondition, timeout: Option<Duration>) {
        let wait = || {
            let deadline = timeout.map(|timeout| {
                self.instance.with_world(|world, process| world.clocks(process).0.plus(timeout))
            });
            match &self.waiter {
                Waiter::Host(host) => host.block(&self.instance, condition, deadline),
                Waiter::Closure(parker) => parker.park(condition, deadline),
            }
        };
        if !self.instance.is_alive() || wait().is_err() {
            terminate_task();
        }
    }
}

/// Unwinds the calling task without printing a panic message, unless the task is already unwinding.
pub(super) fn terminate_task() {
    if !std::thread::panicking() {
        resume_unwind(Box::new(Terminated));
    }
}

/// Logs a line for the service that is running on this thread, if any.
pub(super) fn log(line: String) {
    // If a line is logged while this thread holds the simulator, waiting for the lock would
    // deadlock, so the line is dropped.
    if let Some(ThreadContext { instance, .. }) =
        ThreadContext::get().filter(|context| context.instance.is_alive())
        && let Ok(mut world) = instance.shared.world.try_lock()
    {
        world.log(instance.service().process, line);
    }
}
