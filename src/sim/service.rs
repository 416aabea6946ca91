//! Services: processes whose program runs outside of the machines, in a host. It calls its clients, and takes out their replies.
//!
//! Invariant: what a program does before a crash of its process reaches its clients, or nothing of it does from the crash on.

use std::sync::Arc;

use super::process::{PendingInput, Process};
use super::world::World;
use crate::context::{Command, ServiceCall, ServiceReply};
use crate::event::ClientFact;
use crate::ids::{Incarnation, ProcessId};
use crate::time::{Instant, Timestamp, Trail};

impl World {
    /// A service calls one of its clients. The call of a process that is down is lost.
    pub fn call(&mut self, service: ProcessId, call: ServiceCall) {
        let index = self.index_of(service);
        let slot = &mut self.slots[index];
        if slot.is_up {
            slot.inbox.push_back(PendingInput::Command(Command::Service(Box::new(call))));
            // By way of the queue: faults of this instant come first.
            self.take_waiting_input(index);
        }
    }

    /// Takes what clients have answered to their services since the last call, in order.
    pub fn take_replies(&mut self) -> Vec<(ProcessId, ServiceReply)> {
        self.outside.take_replies()
    }

    /// The life of a process; `None` while it is down.
    #[must_use]
    pub fn life(&self, process: ProcessId) -> Option<Incarnation> {
        let slot = &self.slots[self.index_of(process)];
        Some(slot.incarnation).filter(|_| slot.is_up)
    }

    /// Whether a fault keeps the process from running.
    #[must_use]
    pub fn is_paused(&self, process: ProcessId) -> bool {
        self.slots[self.index_of(process)].pauses > 0
    }

    /// Whether every broker that runs knows these topics.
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

    /// What the monotonic and the wall clock of a process show. The first one is 0 when its life begins.
    #[must_use]
    pub fn clocks(&self, process: ProcessId) -> (Instant, Timestamp) {
        let clock = &self.slots[self.index_of(process)].clock;
        (clock.mono(self.now), clock.wall(self.now))
    }

    /// When the monotonic clock of a process shows this.
    #[must_use]
    pub fn time_at(&self, process: ProcessId, mono: Instant) -> Instant {
        self.slots[self.index_of(process)].clock.true_time(mono)
    }

    /// The program of a service has ended, with an error if it has one.
    pub fn end_service(&mut self, service: ProcessId, error: Option<String>) {
        let index = self.index_of(service);
        if self.slots[index].is_up {
            self.exit(index, error, Trail::NONE);
        }
    }

    /// A service logs a line.
    #[track_caller]
    pub fn log(&mut self, service: ProcessId, line: String) {
        self.emit(service, Trail::NONE, ClientFact::ServiceLogged { line: Arc::new(line) });
    }
}
