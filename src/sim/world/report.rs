//! Read-only access to the simulation state between state machine steps, for use by hosts and
//! reports.

use super::World;
use crate::disk::SimDisk;
use crate::process::{Process, Slot};
use crate::report::FaultEffect;
use crate::transport::InFlightMessage;
use tribunal_kafka::node::Node;
use tribunal_model::choice::Pin;
use tribunal_model::ids::{BrokerId, ProcessId, Step};
use tribunal_model::time::Instant;
use tribunal_scenario::ChaosKind;
use tribunal_scenario::internal::Fault;

impl World {
    /// Returns the number of processes.
    #[must_use]
    pub fn process_count(&self) -> usize {
        self.slots.0.len()
    }

    /// Returns the current simulated time, which is unaffected by clock faults.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.env.now
    }

    /// Returns the number of inputs that the simulated processes have handled so far.
    #[must_use]
    pub fn turns(&self) -> u64 {
        self.turns
    }

    /// Returns the step number of the next event, which equals the number of events emitted so far.
    #[must_use]
    pub fn next_step(&self) -> Step {
        self.env.events.next_step()
    }

    #[must_use]
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// Returns the panic message if a failed state machine assertion ended the run.
    #[must_use]
    pub fn failed_assertion(&self) -> Option<&str> {
        self.failed_assertion.as_deref().map(String::as_str)
    }

    /// Returns each process and whether it is running. Brokers come first, followed by controllers
    /// and then clients.
    pub fn processes(&self) -> impl Iterator<Item = (ProcessId, bool)> {
        self.slots.iter().map(|slot| (slot.id, slot.is_up))
    }

    /// Returns whether a server has the controller role, either alone or in combined mode.
    #[must_use]
    pub fn is_controller(&self, server: ProcessId) -> bool {
        self.env.setup.controllers.contains(&server)
    }

    /// Returns whether a process has begun a controlled shutdown and has not terminated yet.
    #[must_use]
    pub fn is_shutting_down(&self, process: ProcessId) -> bool {
        self.slots
            .iter()
            .any(|slot| slot.id == process && slot.is_up && !slot.shutdown_faults.is_empty())
    }

    /// Returns the winner of the most recent metadata quorum election.
    #[must_use]
    pub fn controller(&self) -> Option<ProcessId> {
        self.env.roles.controller()
    }

    /// Returns whether a broker is registered and unfenced according to the committed metadata.
    #[must_use]
    pub fn is_unfenced(&self, broker: BrokerId) -> bool {
        self.env.roles.is_unfenced(broker)
    }

    /// Returns whether every temporary fault has ended, no message is blocked, and every running
    /// broker is unfenced.
    #[doc(hidden)]
    pub fn is_healed(&self) -> bool {
        let is_unfenced = |slot: &Slot| match slot.id {
            ProcessId::Broker(broker) if slot.is_up => slot.is_unfenced && self.is_unfenced(broker),
            _ => true,
        };
        !self.faults.has_active()
            && !self.transport.has_blocked_messages()
            && self.slots.iter().all(is_unfenced)
    }

    /// Returns the pinned choices that the run has not used.
    #[must_use]
    pub fn unmet_pins(&self) -> Vec<Pin> {
        self.env.choices.unused_pins()
    }

    /// Returns the impact of each fault, listing scripted faults before random faults.
    #[must_use]
    pub fn fault_effects(&self) -> Vec<FaultEffect> {
        self.faults.effects(&self.slots, &self.env)
    }

    /// Returns the scripted faults, including those that were added during the run.
    #[doc(hidden)]
    pub fn scripted_faults(&self) -> Vec<Fault> {
        self.faults.scripted()
    }

    /// Returns the in-flight messages and their arrival times, in no particular order.
    pub fn in_flight(&self) -> impl Iterator<Item = (Instant, &InFlightMessage)> {
        self.env.queue.in_flight()
    }

    /// Returns the state machine of a running server. Tests use this method to compare a server's
    /// state with the trace. All other code reads only the trace.
    #[must_use]
    pub fn node(&self, process: ProcessId) -> Option<&Node> {
        match self.slots[self.env.index_of(process)].process.as_deref()? {
            Process::Node(node) => Some(node),
            Process::Producer(_)
            | Process::Consumer(_)
            | Process::ShareConsumer(_)
            | Process::Admin(_)
            | Process::Service(_) => None,
        }
    }

    #[must_use]
    pub fn disk(&self, process: ProcessId) -> &SimDisk {
        &self.slots[self.env.index_of(process)].disk
    }

    /// Returns whether a random fault of this kind can be injected into the process now.
    #[must_use]
    pub fn may_inject(&self, process: ProcessId, kind: ChaosKind) -> bool {
        self.chaos.bounds(&self.slots, &self.env).may_inject(kind, self.env.index_of(process))
    }
}
