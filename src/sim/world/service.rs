//! Services, which are simulated processes whose application code runs in the host rather than in a
//! state machine.
//!
//! The application code calls the service's simulated Kafka clients and collects their replies.
//!
//! Invariant: only the calls that a service makes before a crash can reach its clients. Calls made
//! after the crash have no effect.

use std::sync::Arc;

use super::World;
use crate::process::{PendingInput, Process};
use tribunal_kafka::node::Node;
use tribunal_model::context::{Command, ServiceCall, ServiceReply};
use tribunal_model::event::{ClientFact, CrashKind};
use tribunal_model::ids::{Incarnation, ProcessId};
use tribunal_model::time::{CausalContext, Duration, Instant, Timestamp};

impl World {
    /// Passes a call from a service to one of its clients. The call is lost if the process is down.
    pub fn call(&mut self, service: ProcessId, call: ServiceCall) {
        let slot = &mut self.slots[self.env.index_of(service)];
        if slot.is_up {
            slot.deliver_after_faults(
                PendingInput::Command(Command::Service(Box::new(call))),
                &mut self.env,
            );
        }
    }

    /// Removes and returns the replies that clients have produced for their services, in order.
    pub fn take_replies(&mut self) -> Vec<(ProcessId, ServiceReply)> {
        self.external.take_replies()
    }

    /// Returns the current incarnation of a process, or `None` if the process is down.
    #[must_use]
    pub fn incarnation(&self, process: ProcessId) -> Option<Incarnation> {
        let slot = &self.slots[self.env.index_of(process)];
        Some(slot.incarnation).filter(|_| slot.is_up)
    }

    /// Returns whether a fault has paused the process.
    #[must_use]
    pub fn is_paused(&self, process: ProcessId) -> bool {
        self.slots[self.env.index_of(process)].pauses > 0
    }

    /// Returns whether every running broker has all of the given topics in its metadata.
    #[must_use]
    pub fn has_topics(&self, mut names: impl Iterator<Item = impl AsRef<str>>) -> bool {
        let images: Vec<_> =
            self.running_nodes().filter_map(|node| Some(node.broker()?.image())).collect();
        !images.is_empty()
            && names
                .all(|name| images.iter().all(|image| image.topic_by_name(name.as_ref()).is_some()))
    }

    /// Returns the monotonic and wall clock readings of a process. The monotonic clock starts at 0
    /// in each incarnation.
    #[must_use]
    pub fn clocks(&self, process: ProcessId) -> (Instant, Timestamp) {
        let clock = &self.slots[self.env.index_of(process)].clock;
        (clock.mono(self.env.now), clock.wall(self.env.now))
    }

    /// Returns the simulated time at which a process's monotonic clock reads `mono`.
    #[must_use]
    pub fn time_at(&self, process: ProcessId, mono: Instant) -> Instant {
        self.slots[self.env.index_of(process)].clock.true_time(mono)
    }

    /// Terminates a service whose application code has exited, optionally with an error.
    pub fn end_service(&mut self, service: ProcessId, error: Option<String>) {
        let index = self.env.index_of(service);
        if self.slots[index].is_up {
            self.exit(index, error, CausalContext::NONE);
        }
    }

    /// Kills a service that did not exit after a shutdown request.
    pub fn kill_service(&mut self, service: ProcessId) {
        let index = self.env.index_of(service);
        if self.slots[index].is_up {
            self.crash(index, CrashKind::Process, None, CausalContext::NONE);
        }
    }

    /// Returns whether a server's host rejects connections, because the server's process has ended
    /// while the host is running.
    #[must_use]
    pub fn refuses_connections(&self, server: ProcessId) -> bool {
        let slot = &self.slots[self.env.index_of(server)];
        !slot.is_up && !slot.is_powered_off()
    }

    /// Returns the servers that are running.
    pub fn running_nodes(&self) -> impl Iterator<Item = &Node> {
        self.slots.iter().filter_map(|slot| match slot.process.as_deref() {
            Some(Process::Node(node)) => Some(node),
            _ => None,
        })
    }

    /// Applies the network faults to a message between a service and one of its dependencies.
    /// Returns the delay that the faults add, or `None` if the message is lost and must be
    /// retransmitted.
    pub fn dependency_delay(&mut self, from: ProcessId, to: ProcessId) -> Option<Duration> {
        self.transport.dependency_delay(from, to, &mut self.env)
    }

    /// Emits the event for a request that a dependency has executed for the service `caller`.
    #[track_caller]
    pub fn record_dependency_call(&mut self, dependency: ProcessId, caller: &str) {
        self.env.emit(
            dependency,
            CausalContext::NONE,
            ClientFact::DependencyCalled { by: Arc::new(caller.to_owned()) },
        );
    }

    /// Emits a service's log line as an event.
    #[track_caller]
    pub fn log(&mut self, service: ProcessId, line: String) {
        self.env.emit(
            service,
            CausalContext::NONE,
            ClientFact::ServiceLogged { line: Arc::new(line) },
        );
    }
}
