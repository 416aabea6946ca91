//! Starts a rerun from the latest state that it has in common with an earlier run.
//!
//! The checks know the planned faults, so they cannot be forked. They receive the stored events of
//! the common part instead.
//!
//! Invariant: a resumed run has the same events as a run from time zero, so no result depends on
//! which forks exist.
//!
//! Tests: `tests/runs/forks.rs`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Observer, RunOptions, Session};
use crate::world::{LocatedEvent, World};
use tribunal_model::time::Instant;
use tribunal_scenario::Scenario;

/// The number of forks that are kept.
const FORKS_MAX: usize = 48;
/// The last step at which a run is forked, which limits the memory for the stored events.
const STEP_MAX: u32 = 100_000;
/// The number of events that take about as long to simulate as a fork takes to copy.
const DISTANCE_MIN: usize = 100;

/// The forks of runs whose scenarios differ only in their scripted faults, duration and seed.
#[derive(Debug, Default)]
pub struct Forks(Mutex<VecDeque<Fork>>);

/// A run just before one of its faults.
#[derive(Debug)]
struct Fork {
    seed: u64,
    world: World,
    /// The events after those of [`World::new`], in parts that later forks share.
    events: Vec<Arc<Vec<LocatedEvent>>>,
}

impl Forks {
    /// Starts a run and advances it to its last scheduled fault, leaving forks for later runs.
    /// `observe` receives every event up to that time.
    pub fn start(&self, scenario: &Scenario, seed: u64, observe: Observer<'_>) -> Session {
        let mut session = Session::new(scenario, &RunOptions::from_seed(seed));
        let world = session.world_mut();
        world.drain(observe);
        let mut events = self.resume(world, seed);
        events.iter().flat_map(|it| it.iter()).for_each(|(event, source)| observe(event, source));
        let mut part = Vec::new();
        for at in world.fault_times() {
            let observed = part.len();
            let has_arrived = advance(world, Instant(at.0 - 1));
            world.take_events(&mut part);
            part.iter().skip(observed).for_each(|(event, source)| observe(event, source));
            if !has_arrived {
                break;
            }
            let distance = DISTANCE_MIN.max(world.next_step().0 as usize / 8);
            if part.len() >= distance && world.idle_since().is_none() {
                events.push(Arc::new(std::mem::take(&mut part)));
                let fork = Fork { seed, world: world.clone(), events: events.clone() };
                let mut forks = self.lock();
                forks.truncate(FORKS_MAX - 1);
                forks.push_front(fork);
            }
        }
        session
    }

    /// Moves a new run to the latest fork that lies on its way, and returns the events in between.
    fn resume(&self, start: &mut World, seed: u64) -> Vec<Arc<Vec<LocatedEvent>>> {
        let mut forks = self.lock();
        let usable = forks.iter().enumerate();
        let usable = usable.filter(|(_, fork)| fork.seed == seed && fork.world.is_past_of(start));
        let latest = usable.max_by_key(|(_, fork)| fork.world.now()).map(|(index, _)| index);
        let Some(fork) = latest.and_then(|index| forks.remove(index)) else { return Vec::new() };
        *start = fork.world.with_future_of(start);
        let events = fork.events.clone();
        forks.push_front(fork);
        events
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Fork>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Advances a run to the time `at`. Returns `false` if the run ends or becomes too long before then.
fn advance(world: &mut World, at: Instant) -> bool {
    while let Some(mut turn) = world.begin_by(at) {
        world.step(&mut turn);
        world.end(turn);
        if world.next_step().0 > STEP_MAX {
            return false;
        }
    }
    !world.is_over()
}
