//! A simulation run that the caller advances manually, in order to step through it, fork it or dump
//! its state.

use super::{HostKind, Observer, RunOptions, RunSummary, plain, summary};
use crate::world::World;
use tribunal_model::event::Event;
use tribunal_model::ids::Step;
use tribunal_model::time::Instant;
use tribunal_scenario::Scenario;

/// A run that can be paused at any point. Cloning a session forks the run, and both copies behave
/// identically until a fault is injected into one of them.
#[derive(Clone, Debug)]
pub struct Session {
    world: World,
}

impl Session {
    /// Creates a run at time zero. A session always uses the plain host, regardless of
    /// `options.host`.
    #[must_use]
    pub fn new(scenario: &Scenario, options: &RunOptions) -> Self {
        Self { world: World::new(scenario, options.seed, &options.pins, true) }
    }

    /// Advances the run until one process has handled one input. Returns `false` if the run is
    /// over.
    pub fn turn(&mut self, observe: Observer<'_>) -> bool {
        let is_running = plain::run_turn(&mut self.world);
        self.world.drain(observe);
        is_running
    }

    /// Advances the run until the event numbered `step` has been emitted and its process has
    /// finished handling the current input. Returns `false` if the run ends before that event.
    pub fn run_to_step(&mut self, step: Step, observe: Observer<'_>) -> bool {
        while self.world.next_step() <= step {
            if !self.turn(observe) {
                // Ending the run also emits an event, which may be the requested event.
                return self.world.next_step() > step;
            }
        }
        true
    }

    /// Advances the run up to and including the simulated time `at`. Returns `false` if the run is
    /// over.
    pub fn run_to_time(&mut self, at: Instant, observe: Observer<'_>) -> bool {
        while let Some(mut turn) = self.world.begin_by(at) {
            self.world.step(&mut turn);
            self.world.end(turn);
            self.world.drain(observe);
        }
        // Faults and lost messages can emit events after the last state machine step.
        self.world.drain(observe);
        !self.world.is_over()
    }

    /// Like [`Session::run_to_time`], but stops after any turn in which `observe` returned `true`
    /// for an event. Returns whether the run was stopped in that way.
    #[doc(hidden)]
    pub fn run_until(&mut self, at: Instant, observe: &mut dyn FnMut(&Event) -> bool) -> bool {
        let mut is_stopped = false;
        loop {
            let next = self.world.begin_by(at);
            let is_last = next.is_none();
            if let Some(mut turn) = next {
                self.world.step(&mut turn);
                self.world.end(turn);
            }
            self.world.drain(&mut |event, _| is_stopped |= observe(event));
            if is_stopped || is_last {
                return is_stopped;
            }
        }
    }

    /// Clones the session. Unlike `clone`, this method is always compiled with this crate's
    /// optimization.
    #[doc(hidden)]
    #[inline(never)]
    #[must_use]
    pub fn fork(&self) -> Self {
        self.clone()
    }

    /// Ends the run now, as if this were the scenario's duration.
    #[doc(hidden)]
    pub fn stop(mut self, observe: Observer<'_>) -> RunSummary {
        crate::internal::end_now(&mut self, observe);
        self.summary()
    }

    pub fn run_to_end(&mut self, observe: Observer<'_>) -> RunSummary {
        while self.turn(observe) {}
        self.summary()
    }

    #[must_use]
    #[doc(hidden)]
    pub fn world(&self) -> &World {
        &self.world
    }

    /// Returns a mutable reference to the simulation, for example to inject a fault.
    #[doc(hidden)]
    pub fn world_mut(&mut self) -> &mut World {
        &mut self.world
    }

    /// Returns a summary of the run so far.
    #[must_use]
    pub fn summary(&self) -> RunSummary {
        summary(&self.world, HostKind::Plain)
    }
}
