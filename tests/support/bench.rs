//! A test harness for calling one component of a state machine. The harness provides a disk, a clock and a buffer for the
//! component's output.

use tribunal::choice::{Choices, Luck};
use tribunal::context::{Context, Moment, Outbox};
use tribunal::event::Fact;
use tribunal::ids::{BrokerId, Incarnation, ProcessId};
use tribunal::sim::disk::SimDisk;
use tribunal::time::{Instant, Timestamp, Trail};

use super::disk::empty_disk;

/// The environment of broker b1, including its disk and the events emitted so far.
pub struct Bench {
    /// The broker's disk.
    pub disk: SimDisk,
    /// The broker's wall-clock time.
    pub wall: Timestamp,
    choices: Choices,
    out: Outbox,
}

impl Bench {
    /// Creates a harness with an empty disk at the start of a run.
    pub fn new() -> Self {
        Self { disk: empty_disk(), wall: Timestamp::RUN_START, choices: Choices::new(0, Luck::Seeded, &[]), out: Outbox::default() }
    }

    /// Runs `act` with a `Context`.
    pub fn turn<T>(&mut self, act: impl FnOnce(&mut Context<'_>) -> T) -> T {
        let moment = Moment {
            at: Instant::ZERO,
            process: ProcessId::Broker(BrokerId(1)),
            incarnation: Incarnation(1),
            mono: Instant::ZERO,
            wall: self.wall,
            trail: Trail::NONE,
        };
        act(&mut Context::new(moment, &mut self.disk, &mut self.choices, &mut self.out))
    }

    /// Runs `act`, kills the process partway through, and discards the emitted events. `effects` is the number of side effects that
    /// the process performs before it is killed.
    pub fn killed_turn<T>(&mut self, effects: u32, act: impl FnOnce(&mut Context<'_>) -> T) {
        self.out = Outbox { last_effect: Some(effects), ..Outbox::default() };
        self.turn(act);
        self.out = Outbox::default();
    }

    /// Returns the events emitted since the last call.
    pub fn facts(&mut self) -> Vec<Fact> {
        self.out.events.drain(..).map(|(event, _)| event.fact).collect()
    }
}
