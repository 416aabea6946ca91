//! A test harness for calling one component of a state machine. The harness provides a disk, a
//! clock and a buffer for the component's output.

use tribunal::choice::{Choices, Randomness};
use tribunal::context::{Context, Outbox, StepInfo};
use tribunal::event::Fact;
use tribunal::ids::{BrokerId, Incarnation, ProcessId};
use tribunal::sim::disk::SimDisk;
use tribunal::time::{CausalContext, Instant, Timestamp};

use super::disk::empty_disk;

/// The environment of broker b1, including its disk and the events emitted so far.
pub struct Harness {
    /// The broker's disk.
    pub disk: SimDisk,
    /// The broker's wall-clock time.
    pub wall_clock: Timestamp,
    choices: Choices,
    out: Outbox,
}

impl Harness {
    /// Creates a harness with an empty disk at the start of a run.
    pub fn new() -> Self {
        Self {
            disk: empty_disk(),
            wall_clock: Timestamp::RUN_START,
            choices: Choices::new(0, Randomness::Seeded, &[]),
            out: Outbox::default(),
        }
    }

    /// Runs `action` with a `Context`.
    pub fn with_context<T>(&mut self, action: impl FnOnce(&mut Context<'_>) -> T) -> T {
        let moment = StepInfo {
            at: Instant::ZERO,
            process: ProcessId::Broker(BrokerId(1)),
            incarnation: Incarnation(1),
            mono: Instant::ZERO,
            wall: self.wall_clock,
            trail: CausalContext::NONE,
        };
        action(&mut crate::with_server_settings(Context::new(
            moment,
            &mut self.disk,
            &mut self.choices,
            &mut self.out,
        )))
    }

    /// Runs `action`, kills the process partway through, and discards the emitted events. `effects`
    /// is the number of side effects that the process performs before it is killed.
    pub fn run_until_killed<T>(
        &mut self,
        effects: u32,
        action: impl FnOnce(&mut Context<'_>) -> T,
    ) {
        self.out = Outbox { last_effect: Some(effects), ..Outbox::default() };
        self.with_context(action);
        self.out = Outbox::default();
    }

    /// Returns the events emitted since the last call.
    pub fn facts(&mut self) -> Vec<Fact> {
        self.out.events.drain(..).map(|(event, _)| event.fact).collect()
    }
}
