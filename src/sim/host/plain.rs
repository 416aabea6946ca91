//! The plain host, which calls `begin`, `step` and `end` in a loop until the run is over.

use super::{HostKind, Observer, RunOptions, RunSummary, summary};
use crate::world::World;
use tribunal_scenario::Scenario;

pub(super) fn run(scenario: &Scenario, options: &RunOptions, observe: Observer<'_>) -> RunSummary {
    let mut world = World::new(scenario, options.seed, &options.pins, true);
    while run_turn(&mut world) {
        world.drain(observe);
    }
    world.drain(observe);
    summary(&world, HostKind::Plain)
}

/// Lets the next process handle one input. The simulation must own its state machines. Returns
/// `false` if the run is over.
pub(super) fn run_turn(world: &mut World) -> bool {
    let Some(mut turn) = world.begin() else { return false };
    world.step(&mut turn);
    world.end(turn);
    true
}
