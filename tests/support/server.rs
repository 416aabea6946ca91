//! A standalone server with one state machine, a disk, and a clock that the test controls.

use tribunal::choice::{Choices, Randomness};
use tribunal::context::{Context, Effect, Outbox, StepInfo};
use tribunal::event::Event;
use tribunal::ids::{Incarnation, ProcessId};
use tribunal::sim::disk::SimDisk;
use tribunal::time::{CausalContext, Duration, Instant, Timestamp};

/// A process with its state machine, disk and clock.
pub struct Server<M> {
    pub machine: M,
    pub disk: SimDisk,
    /// The server's monotonic clock, which the test advances.
    pub now: Instant,
    pub(super) incarnation: Incarnation,
    pub(super) out: Outbox,
    process: ProcessId,
    choices: Choices,
}

impl<M> Server<M> {
    /// Creates a process with an empty disk and no randomness.
    pub fn new(process: ProcessId, machine: M) -> Self {
        Self::with_choices(process, machine, Choices::new(0, Randomness::None, &[]))
    }

    pub fn with_choices(process: ProcessId, machine: M, choices: Choices) -> Self {
        let (disk, now, incarnation) = (SimDisk::default(), Instant::ZERO, Incarnation(1));
        Self { machine, disk, now, incarnation, out: Outbox::default(), process, choices }
    }

    /// Runs `action` with the state machine and a `Context`.
    pub fn with_context<T>(&mut self, action: impl FnOnce(&mut M, &mut Context<'_>) -> T) -> T {
        self.with_context_at(self.now, action)
    }

    /// Runs `action` at the simulated time `at`, which may differ from the time on the process's
    /// own clock.
    pub(super) fn with_context_at<T>(
        &mut self,
        at: Instant,
        action: impl FnOnce(&mut M, &mut Context<'_>) -> T,
    ) -> T {
        self.out.effect_count = 0;
        let moment = StepInfo {
            at,
            process: self.process,
            incarnation: self.incarnation,
            mono: self.now,
            wall: Timestamp(
                Timestamp::RUN_START.0
                    + i64::try_from(at.0 / 1_000).expect("the time fits in an i64"),
            ),
            trail: CausalContext::NONE,
        };
        action(
            &mut self.machine,
            &mut crate::with_server_settings(Context::new(
                moment,
                &mut self.disk,
                &mut self.choices,
                &mut self.out,
            )),
        )
    }

    /// Kills the process after it has performed the given number of further side effects. Passing
    /// `None` keeps the process alive.
    pub fn kill_after(&mut self, effects: Option<u32>) {
        self.out.last_effect = effects;
        self.out.is_dead = false;
    }

    /// Advances the server's clock.
    pub fn advance(&mut self, duration: Duration) {
        self.now = self.now.plus(duration);
    }

    /// Returns the events and effects since the last call.
    pub fn take_output(&mut self) -> (Vec<Event>, Vec<Effect>) {
        let events = self.out.events.drain(..).map(|(event, _)| event).collect();
        (events, std::mem::take(&mut self.out.effects))
    }
}
