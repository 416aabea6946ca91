//! Continues a run with the faults and the duration of a scenario that is otherwise the same.

use super::World;
use crate::process::ProcessIndex;
use tribunal_model::time::Instant;

impl World {
    /// Returns the times of the scripted faults that are still to come, in order.
    pub(crate) fn fault_times(&self) -> Vec<Instant> {
        let times = self.faults.scripted_specs().filter_map(|fault| fault.when.time());
        let is_ahead = |at: &Instant| *at > self.env.now && *at < self.env.setup.end;
        let mut times = Vec::from_iter(times.filter(is_ahead));
        times.sort_unstable();
        times.dedup();
        times
    }

    /// Returns whether the run that begins with `start` has the same events as this run so far.
    pub(crate) fn is_past_of(&self, start: &Self) -> bool {
        let (own, other) = (&self.env.setup, &start.env.setup);
        // A load that ends with the run cannot be prolonged, and random faults depend on the end.
        let has_valid_end = other.end == own.end
            || (other.end < own.end && other.end > self.env.now && own.chaos.is_none());
        let common = self.faults.common_prefix(&start.faults);
        let mut changed = self.faults.scripted_specs().skip(common);
        let mut added = start.faults.scripted_specs().skip(common);
        let is_ahead = |at: Option<Instant>| at.is_some_and(|at| at > self.env.now);
        has_valid_end
            && self.transport.has_handshakes() == start.transport.has_handshakes()
            && changed.all(|fault| is_ahead(fault.when.time()))
            && added.all(|fault| is_ahead(fault.when.time()))
    }

    /// Returns the current state of the run that begins with `start`, for which
    /// [`World::is_past_of`] must hold.
    pub(crate) fn with_future_of(&self, start: &Self) -> Self {
        let mut world = self.clone();
        world.env.setup.clone_from(&start.env.setup);
        world.faults.replace_pending(&start.faults, &mut world.env);
        for (index, script) in start.scripts.iter().enumerate() {
            if world.scripts.get_mut(index).is_some_and(|own| own.adopt(script.clone())) {
                world.set_script_timer(ProcessIndex::new(index));
            }
        }
        world
    }
}
