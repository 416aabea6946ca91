//! Runs the plain simulation loop inside a madsim task, keeping madsim's clock in step with
//! simulated time.

use std::time::Duration;

use madsim::runtime::Runtime;

use super::plain::run_turn;
use super::sender::EventSender;
use super::{HostKind, RunOptions, RunSummary, summary};
use crate::world::World;
use tribunal_scenario::Scenario;

/// Runs a scenario on the current thread, which must be newly spawned.
pub(super) fn run(
    scenario: &Scenario,
    options: &RunOptions,
    mut events: EventSender,
) -> RunSummary {
    Runtime::with_seed_and_config(options.madsim_seed, madsim::Config::default()).block_on(async {
        let mut world = World::new(scenario, options.seed, &options.pins, true);
        let mut madsim_now = world.now();
        while run_turn(&mut world) {
            madsim::time::advance(Duration::from_micros(world.now().since(madsim_now).0));
            madsim_now = world.now();
            events.collect(&mut world);
        }
        events.collect(&mut world);
        events.flush();
        summary(&world, HostKind::Inline)
    })
}
