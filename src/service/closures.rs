//! Runs a service's `spawn_blocking` closures deterministically.
//!
//! The closures run in order on a single thread, and only while the runtime is waiting for them. As a result, all closures finish
//! before simulated time advances, and they always wake their tasks in the same order.
//!
//! Invariant: while async tasks are running, the blocking thread waits at a *gate*. A gate is a numbered closure that acts as a
//! barrier: it blocks the thread until the runtime opens the gate.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use tokio::runtime::Runtime;

#[derive(Debug, Default)]
struct Gates {
    state: Mutex<GateState>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct GateState {
    /// The sequence number of the latest barrier that the blocking thread has reached.
    reached: u64,
    /// The sequence number of the most recently opened barrier. All barriers with lower numbers are also open.
    open: u64,
}

impl Gates {
    fn state(&self) -> MutexGuard<'_, GateState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stand_at(&self, gate: u64) {
        let mut state = self.state();
        state.reached = gate;
        self.changed.notify_all();
        let shut = |state: &mut GateState| state.open < gate;
        drop(self.changed.wait_while(state, shut).unwrap_or_else(PoisonError::into_inner));
    }

    fn open(&self, gate: u64) {
        self.state().open = gate;
        self.changed.notify_all();
    }

    fn wait_for(&self, gate: u64) {
        let behind = |state: &mut GateState| state.reached < gate;
        drop(self.changed.wait_while(self.state(), behind).unwrap_or_else(PoisonError::into_inner));
    }
}

/// Controls the blocking thread of one service incarnation.
#[derive(Debug, Default)]
pub(super) struct Closures {
    gates: Arc<Gates>,
    /// The sequence number of the barrier at which the blocking thread is waiting.
    gate: u64,
}

impl Closures {
    /// Queues the first gate (a closure that acts as a barrier) on tokio's blocking thread. The runtime must have exactly one
    /// blocking thread.
    pub(super) fn begin(runtime: &Runtime) -> Self {
        let mut closures = Self::default();
        closures.add_gate(runtime);
        closures
    }

    fn add_gate(&mut self, runtime: &Runtime) {
        self.gate += 1;
        let (gates, gate) = (Arc::clone(&self.gates), self.gate);
        runtime.spawn_blocking(move || gates.stand_at(gate));
    }

    /// Returns the number of queued closures.
    #[cfg(tokio_unstable)]
    pub(super) fn waiting(runtime: &Runtime) -> usize {
        runtime.metrics().blocking_queue_depth()
    }

    /// Runs all queued closures and waits for them to finish.
    pub(super) fn run(&mut self, runtime: &Runtime) {
        let former = self.gate;
        self.add_gate(runtime);
        self.gates.open(former);
        self.gates.wait_for(self.gate);
    }
}

impl Drop for Closures {
    fn drop(&mut self) {
        self.gates.open(u64::MAX);
    }
}
