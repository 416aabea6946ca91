//! Connects the host to a live session, which calls the host between the steps of the simulation.

use std::panic::Location;
use std::time::Duration as Wait;

use tribunal_core::event::{Event, Fact, RunFacts, WorldFact};
use tribunal_core::ids::ProcessId;
use tribunal_core::live::external_clients::{ExchangeStatus, Gateway};
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::{Source, Trace, TraceError};

use super::{Host, LOOKAHEAD_MAX, WAIT_MAX};
use tribunal_core::trace::file::TraceFile;

/// The maximum time to wait for sockets while an instance may exit or the input of a test may be
/// retried.
const BUSY_WAIT_MAX: Duration = Duration::from_millis(10);

impl Host {
    /// Returns the clients that are waiting for a simulated process.
    pub(super) fn newcomers(&self) -> Vec<String> {
        if self.delayed.is_empty() {
            return Vec::new();
        }
        self.applications
            .iter()
            .filter(|(_, process)| process.is_none())
            .map(|(name, _)| name.clone())
            .collect()
    }

    fn exchange_in_real_time(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        let next = world.next_time().map_or(until, |next| next.min(until));
        let is_busy = world.has_arrivals() || !self.delayed.is_empty();
        let wait_max = if self.instances.is_empty() && self.shared.input.borrow().is_done() {
            WAIT_MAX
        } else {
            BUSY_WAIT_MAX
        };
        let wait = if is_busy {
            Duration::ZERO
        } else {
            Duration(next.since(self.now()).0.saturating_sub(LOOKAHEAD_MAX.0)).min(wait_max)
        };
        self.poll_sockets(Wait::from_micros(wait.0), world);
        // Control commands take effect at the current simulated time, so bring that time up to date
        // first. Simulated time does not advance while the simulation is idle, for example when all
        // servers are down.
        if self.wake_handle.is_wake_pending() {
            self.advance_time(world);
        }
        ExchangeStatus {
            newcomers: self.newcomers(),
            is_called: self.wake_handle.is_wake_pending(),
            // If a fault delays a response, even briefly, the response must not arrive early.
            until: self.now().plus(if world.has_delayed_responses() {
                Duration::ZERO
            } else {
                LOOKAHEAD_MAX
            }),
        }
    }
}

impl Gateway for Host {
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        self.limit = until;
        self.simulated_now = self.simulated_now.map(|_| world.now());
        let was_called = self.wake_handle.is_wake_pending();
        self.close_crashed(world);
        self.supervise(world);
        self.deliver(world);
        self.resume_delayed(world);
        self.sync_ports(world);
        if let Err(reason) =
            self.security.refresh_credentials(world, &mut self.ports.iter().map(|port| port.broker))
        {
            self.wake_handle.record_diagnostic(reason);
        }
        self.close_idle(world);
        if !self.shared.input.borrow().is_done() {
            self.advance_time(world);
            self.shared.input.borrow_mut().send(world, &mut self.recording);
        }
        if !self.is_simulated() {
            return self.exchange_in_real_time(world, until);
        }
        // An outage that has just hit must begin before time advances.
        self.exchange_in_lockstep(world, until, was_called || !self.wake_handle.is_wake_pending())
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        if self.applications.insert(name.to_owned(), Some(process)).is_none() {
            self.named_by_faults.insert(name.to_owned());
        }
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.recording.observe(event, source);
        self.report_denial(event);
        self.other.iter().for_each(|other| other.observe(event));
        if let Fact::Network(fact) = &event.fact {
            self.shared.outages.borrow_mut().observe(fact);
        }
        let Fact::World(fact) = &event.fact else { return };
        self.shared.supervisor.borrow_mut().observe(event);
        if matches!(fact, WorldFact::ProcessStarted { .. }) {
            self.shared.outages.borrow_mut().unsent_offsets.remove(&event.process);
        }
        if matches!((fact, event.process), (WorldFact::ProcessCrashed { .. }, ProcessId::Client(_)))
        {
            self.crashed.push(event.process);
        }
    }

    fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<bool, TraceError> {
        self.recording.save(file, run)
    }

    fn set_attachments(&mut self, attachments: Vec<Source>) {
        self.recording.set_attachments(attachments);
    }

    fn set_verdict(&mut self, verdict: Option<Source>) {
        self.recording.set_verdict(verdict);
    }

    fn trace(&mut self, run: RunFacts) -> Option<Trace> {
        self.recording.trace(run)
    }
}
