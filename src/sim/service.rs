//! Services, which are simulated processes whose application code runs in the host rather than in a state machine.
//!
//! The application code calls the service's simulated Kafka clients and collects their replies.
//!
//! Invariant: only the calls that a service makes before a crash can reach its clients. Calls made after the crash have no effect.

use std::sync::Arc;

use super::process::{PendingInput, Process};
use super::world::World;
use crate::context::{Command, ServiceCall, ServiceReply};
use crate::event::ClientFact;
use crate::ids::{Incarnation, ProcessId};
use crate::time::{Instant, Timestamp, Trail};

impl World {
    /// Passes a call from a service to one of its clients. The call is lost if the process is down.
    pub fn call(&mut self, service: ProcessId, call: ServiceCall) {
        let index = self.index_of(service);
        let slot = &mut self.slots[index];
        if slot.is_up {
            slot.inbox.push_back(PendingInput::Command(Command::Service(Box::new(call))));
            // Go through the event queue, so that faults scheduled for this instant fire first.
            self.take_waiting_input(index);
        }
    }

    /// Removes and returns the replies that clients have produced for their services, in order.
    pub fn take_replies(&mut self) -> Vec<(ProcessId, ServiceReply)> {
        self.outside.take_replies()
    }

    /// Returns the current incarnation of a process, or `None` if the process is down.
    #[must_use]
    pub fn life(&self, process: ProcessId) -> Option<Incarnation> {
        let slot = &self.slots[self.index_of(process)];
        Some(slot.incarnation).filter(|_| slot.is_up)
    }

    /// Returns whether a fault has paused the process.
    #[must_use]
    pub fn is_paused(&self, process: ProcessId) -> bool {
        self.slots[self.index_of(process)].pauses > 0
    }

    /// Returns whether every running broker has all of the given topics in its metadata.
    #[must_use]
    pub fn has_topics(&self, mut names: impl Iterator<Item = impl AsRef<str>>) -> bool {
        let images: Vec<_> = self
            .slots
            .iter()
            .filter_map(|slot| match slot.process.as_deref() {
                Some(Process::Node(node)) => Some(node.broker()?.image()),
                _ => None,
            })
            .collect();
        !images.is_empty() && names.all(|name| images.iter().all(|image| image.topic_by_name(name.as_ref()).is_some()))
    }

    /// Returns the monotonic and wall clock readings of a process. The monotonic clock starts at 0 in each incarnation.
    #[must_use]
    pub fn clocks(&self, process: ProcessId) -> (Instant, Timestamp) {
        let clock = &self.slots[self.index_of(process)].clock;
        (clock.mono(self.now), clock.wall(self.now))
    }

    /// Returns the simulated time at which a process's monotonic clock reads `mono`.
    #[must_use]
    pub fn time_at(&self, process: ProcessId, mono: Instant) -> Instant {
        self.slots[self.index_of(process)].clock.true_time(mono)
    }

    /// Terminates a service whose application code has exited, optionally with an error.
    pub fn end_service(&mut self, service: ProcessId, error: Option<String>) {
        let index = self.index_of(service);
        if self.slots[index].is_up {
            self.exit(index, error, Trail::NONE);
        }
    }

    /// Emits a service's log line as an event.
    #[track_caller]
    pub fn log(&mut self, service: ProcessId, line: String) {
        self.emit(service, Trail::NONE, ClientFact::ServiceLogged { line: Arc::new(line) });
    }
}
