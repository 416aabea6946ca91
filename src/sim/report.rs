//! The state of a world between two turns, for hosts and reports.

use super::disk::SimDisk;
use super::effect::Impact;
use super::network::Flight;
use super::process::Process;
use super::world::World;
use crate::choice::Pin;
use crate::ids::{BrokerId, ProcessId, Step};
use crate::node::Node;
use crate::time::Instant;

/// A fault of a run, with what it has done so far.
#[derive(Clone, Debug, PartialEq)]
pub struct FaultEffect {
    /// The fault in one line.
    pub text: String,
    pub effect: Impact,
    /// Whether `[chaos]` drew it.
    pub is_random: bool,
}

impl World {
    /// The number of processes.
    #[must_use]
    pub fn process_count(&self) -> usize {
        self.slots.0.len()
    }

    /// The old name of [`World::process_count`].
    #[deprecated(note = "renamed to `process_count`")]
    #[must_use]
    pub fn place_count(&self) -> usize {
        self.process_count()
    }

    /// True time.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.now
    }

    /// The number of turns so far.
    #[must_use]
    pub fn turns(&self) -> u64 {
        self.turns
    }

    /// The step of the next event, which is the number of events so far.
    #[must_use]
    pub fn next_step(&self) -> Step {
        self.events.next_step()
    }

    #[must_use]
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// The failed assertion of a machine that ended the run.
    #[must_use]
    pub fn failed_assertion(&self) -> Option<&str> {
        self.failed_assertion.as_deref().map(String::as_str)
    }

    /// Every process, and whether it is up: brokers, then controllers, then clients.
    pub fn processes(&self) -> impl Iterator<Item = (ProcessId, bool)> {
        self.slots.iter().map(|slot| (slot.id, slot.is_up))
    }

    /// The leader of the metadata quorum, by its newest election.
    #[must_use]
    pub fn controller(&self) -> Option<ProcessId> {
        self.roles.controller()
    }

    /// Whether the committed metadata has a broker registered and not fenced.
    #[must_use]
    pub fn is_unfenced(&self, broker: BrokerId) -> bool {
        self.roles.is_unfenced(broker)
    }

    /// The pinned choices that were never made.
    #[must_use]
    pub fn unmet_pins(&self) -> Vec<Pin> {
        self.choices.unmet_pins()
    }

    /// The scripted faults, then the random ones.
    #[must_use]
    pub fn fault_effects(&self) -> Vec<FaultEffect> {
        self.faults.effects(&self.slots, self.now)
    }

    /// The messages in flight with their times of arrival, in no particular order.
    pub fn in_flight(&self) -> impl Iterator<Item = (Instant, &Flight)> {
        self.queue.in_flight()
    }

    /// The machine of a server that is up. Tests compare it with what the trace says; all else reads the trace only.
    #[must_use]
    pub fn node(&self, process: ProcessId) -> Option<&Node> {
        match self.slots[self.index_of(process)].process.as_deref()? {
            Process::Node(node) => Some(node),
            Process::Producer(_) | Process::Consumer(_) | Process::Admin(_) | Process::Service(_) => None,
        }
    }

    #[must_use]
    pub fn disk(&self, process: ProcessId) -> &SimDisk {
        &self.slots[self.index_of(process)].disk
    }
}
