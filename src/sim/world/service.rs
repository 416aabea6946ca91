//! Services, which are simulated processes whose application code runs in the host rather than in a state machine.
//!
//! The application code calls the service's simulated Kafka clients and collects their replies.
//!
//! Invariant: only the calls that a service makes before a crash can reach its clients. Calls made after the crash have no effect.

use std::sync::Arc;

use super::process::{PendingInput, Process};
use super::world::World;
use crate::choice::{ChoiceKind, Odds, Subject};
use crate::context::{Command, ServiceCall, ServiceReply};
use crate::event::{ClientFact, CrashKind};
use crate::ids::{Incarnation, ProcessId};
use crate::node::Node;
use crate::time::{Duration, Instant, Timestamp, Trail};

/// The `Subject` ID that identifies random choices about messages to and from a dependency. This ID does not collide with any Kafka
/// API key.
const DEPENDENCY: u64 = 3_000;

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
        let images: Vec<_> = self.running_nodes().filter_map(|node| Some(node.broker()?.image())).collect();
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

    /// Kills a service that did not exit after a shutdown request.
    pub fn kill_service(&mut self, service: ProcessId) {
        let index = self.index_of(service);
        if self.slots[index].is_up {
            self.crash(index, CrashKind::Process, None, Trail::NONE);
        }
    }

    /// Returns whether a server's host rejects connections, because the server's process has ended while the host is running.
    #[must_use]
    pub fn refuses_connections(&self, server: ProcessId) -> bool {
        let index = self.index_of(server);
        !self.slots[index].is_up && !self.is_silent(index)
    }

    /// Returns the servers that are running.
    pub fn running_nodes(&self) -> impl Iterator<Item = &Node> {
        self.slots.iter().filter_map(|slot| match slot.process.as_deref() {
            Some(Process::Node(node)) => Some(node),
            _ => None,
        })
    }

    /// Applies the network faults to a message between a service and one of its dependencies. Returns the delay that the faults add,
    /// or `None` if the message is lost and must be retransmitted.
    pub fn carry_to_dependency(&mut self, from: ProcessId, to: ProcessId) -> Option<Duration> {
        let (sender, receiver, subject) = (self.index_of(from), self.index_of(to), Subject::link(from, to, DEPENDENCY));
        let faults = self.network.faults.for_message(sender, receiver, None);
        let cut = self.network.faults.cut(sender, receiver);
        let is_lost = |(_, ppm): &(_, u32)| self.choices.choose(ChoiceKind::Loss, subject, Odds::Chance { ppm: *ppm }) == 1;
        if let Some(fault) = cut.or_else(|| faults.loss.filter(is_lost).map(|(fault, _)| fault)) {
            self.faults.add_impact(Some(fault), |impact| impact.held += 1);
            return None;
        }
        let Some((fault, by)) = faults.delay else { return Some(Duration::ZERO) };
        self.faults.add_impact(Some(fault), |impact| impact.delayed += 1);
        let odds = Odds::Range { low: 0, high: faults.jitter.0, quiet: faults.jitter.0 / 2 };
        Some(by.plus(Duration(self.choices.choose(ChoiceKind::Delay, subject, odds))))
    }

    /// Emits the event for a request that a dependency has executed for the service `by`.
    #[track_caller]
    pub fn note_dependency_call(&mut self, dependency: ProcessId, by: &str) {
        self.emit(dependency, Trail::NONE, ClientFact::DependencyCalled { by: Arc::new(by.to_owned()) });
    }

    /// Emits a service's log line as an event.
    #[track_caller]
    pub fn log(&mut self, service: ProcessId, line: String) {
        self.emit(service, Trail::NONE, ClientFact::ServiceLogged { line: Arc::new(line) });
    }
}
