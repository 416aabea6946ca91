//! The calls with which a host connects external clients and records its inputs (see
//! [`crate::external_clients`]).

use std::sync::Arc;

use super::World;
use crate::clock::Clock;
use crate::external_clients::{Arrival, ExternalChange, Reachable};
use crate::inputs::{InputLog, WorldInput};
use tribunal_model::config::Profile;
use tribunal_model::event::{ClientFact, ConnectionNumber, CrashKind, RunFacts, WorldFact};
use tribunal_model::ids::{CorrelationId, ProcessId, Step};
use tribunal_model::internal::{Note, NoteContent};
use tribunal_model::protocol::Request;
use tribunal_model::security::{Authentication, Identity, Peer, Secret};
use tribunal_model::time::{CausalContext, Duration, Instant, Timestamp};
use tribunal_scenario::{Holder, Scenario, Security};

impl World {
    /// Opens a connection from an external client to a server.
    pub fn connect(&mut self, client: ProcessId, server: ProcessId) -> ConnectionNumber {
        self.inputs.record(|| WorldInput::Connect { client, server });
        self.transport.connect_external(client, server, &self.slots, &mut self.env)
    }

    /// Changes the simulated process of an external client.
    #[doc(hidden)]
    pub fn change_external(&mut self, client: ProcessId, change: ExternalChange) {
        self.inputs.record(|| WorldInput::External { client, change: change.clone() });
        let index = self.env.index_of(client);
        let slot = &mut self.slots[index];
        match change {
            ExternalChange::Supervise => slot.is_supervised = true,
            ExternalChange::Exempt => slot.is_exempt = true,
            ExternalChange::Start if !slot.is_up => self.restart(index, None, CausalContext::NONE),
            ExternalChange::RequestShutdown if slot.is_up => {
                self.env.emit(client, CausalContext::NONE, WorldFact::ShutdownRequested {});
            }
            ExternalChange::Exit { error } if slot.is_up => {
                self.exit(index, error, CausalContext::NONE);
            }
            ExternalChange::Start
            | ExternalChange::RequestShutdown
            | ExternalChange::Exit { .. } => {}
        }
    }

    /// Returns whether a process has started and has since ended. A process that is waiting for its
    /// first start has not ended.
    #[doc(hidden)]
    #[must_use]
    pub fn has_ended(&self, process: ProcessId) -> bool {
        let slot = &self.slots[self.env.index_of(process)];
        !slot.is_up && slot.incarnation.0 > 0
    }

    /// Returns the clocks of a process.
    #[doc(hidden)]
    #[must_use]
    pub fn clock(&self, process: ProcessId) -> Clock {
        self.slots[self.env.index_of(process)].clock
    }

    /// Returns whether Kafka's bounds on times apply, which they do not in the `fast` profile.
    #[doc(hidden)]
    #[must_use]
    pub fn has_kafka_timing(&self) -> bool {
        self.env.setup.run_settings().profile == Profile::Kafka
    }

    /// Sends a request on an external client's connection. The request is lost if the connection
    /// has been closed.
    pub fn send_on(
        &mut self,
        connection: ConnectionNumber,
        correlation: CorrelationId,
        request: Request,
    ) {
        self.inputs.record(|| WorldInput::Send {
            connection,
            correlation,
            request: request.clone(),
        });
        self.transport.send_external(connection, correlation, request, &mut self.env);
    }

    /// Emits an event that describes an external client's action or result.
    #[track_caller]
    pub fn emit_client_event(&mut self, client: ProcessId, fact: ClientFact) {
        self.inputs.record(|| WorldInput::Tell { client, fact: fact.clone().into() });
        self.env.emit(client, CausalContext::NONE, fact);
    }

    /// A note changes no event, so it is not recorded as an input.
    pub(crate) fn note_for_client(&mut self, process: ProcessId, content: NoteContent) {
        let step = Step(self.next_step().0.saturating_sub(1));
        self.env.notes.push(Note { step, at: self.now(), process, content });
    }

    /// Closes an external client's connection. Any responses still in flight are lost.
    pub fn disconnect(&mut self, connection: ConnectionNumber) {
        self.inputs.record(|| WorldInput::HangUp { connection });
        self.transport.close(connection, &mut self.env);
    }

    /// Starts an external API call that does not map to exactly one simulated request. All requests
    /// on the connection belong to this call until [`World::end_call`].
    pub fn begin_call(&mut self, connection: ConnectionNumber, api: u8) {
        self.inputs.record(|| WorldInput::Call { connection, api: Some(api) });
        self.transport.begin_call(connection, api);
    }

    /// Marks the response to an external API call as ready. Returns `true` if a response fault may
    /// apply. If it returns `true`, the caller sends one more simulated request, and the response
    /// to that request represents the response to the entire API call.
    pub fn end_call(&mut self, connection: ConnectionNumber) -> bool {
        self.inputs.record(|| WorldInput::Call { connection, api: None });
        self.transport.end_call(connection)
    }

    /// Returns whether a response fault is active or a delayed response is still pending.
    #[must_use]
    pub fn has_response_faults(&self) -> bool {
        self.transport.has_response_faults()
    }

    /// Returns whether any delayed response is waiting to be sent.
    #[must_use]
    pub fn has_delayed_responses(&self) -> bool {
        self.transport.has_delayed_responses()
    }

    /// Returns whether an external client's end of a connection is open. Crashing the client closes
    /// the connection.
    #[must_use]
    pub fn is_connected(&self, connection: ConnectionNumber) -> bool {
        self.transport.is_open(connection)
    }

    /// Removes and returns the messages that have arrived for external clients, in order.
    pub fn take_arrivals(&mut self) -> Vec<Arrival> {
        self.external.take_arrivals()
    }

    /// Removes and returns the throttle time of the response that has arrived on a connection,
    /// which is usually zero.
    pub fn take_throttle_time(&mut self, connection: ConnectionNumber) -> Duration {
        self.external.throttles.remove(&connection).unwrap_or_default()
    }

    /// Sets the `client.id` that brokers use to look up the quotas of an external client's
    /// connection. By default, the `client.id` is the name of the client's process.
    pub fn set_client_id(&mut self, connection: ConnectionNumber, id: &str) {
        if self.transport.client_id(connection) != Some(id) {
            self.inputs.record(|| WorldInput::ClientId { connection, id: id.to_owned() });
            self.transport.set_client_id(connection, id);
        }
    }

    /// Returns whether any message has arrived for an external client.
    #[must_use]
    pub fn has_arrivals(&self) -> bool {
        self.external.has_arrivals()
    }

    /// Returns the contents of the `RunStarted` event for a run of this scenario.
    #[must_use]
    pub fn run_facts(&self, scenario: &Scenario, seed: u64) -> RunFacts {
        self.env.setup.run_facts(scenario, seed, &scenario.pins)
    }

    /// Returns the time of the next entry in the event queue.
    #[must_use]
    pub fn next_time(&self) -> Option<Instant> {
        self.env.queue.next_time()
    }

    /// Returns how a broker currently responds to new connection attempts.
    #[must_use]
    pub fn reachability(&self, server: ProcessId) -> Reachable {
        let slot = &self.slots[self.env.index_of(server)];
        match (slot.is_up, slot.last_crash) {
            // A Kafka broker starts listening only after it is unfenced for the first time.
            (true, _) if slot.is_unfenced => Reachable::Yes,
            (true, _) | (false, CrashKind::Process) => Reachable::Refuses,
            (false, CrashKind::Power | CrashKind::DiskReplaced) => Reachable::Silent,
        }
    }

    /// Sets the identity of an external client after the host has completed the real handshakes.
    /// The broker receives `auth` with the next request and closes the connection if the
    /// credentials are wrong.
    pub fn authenticate(
        &mut self,
        connection: ConnectionNumber,
        identity: Arc<Identity>,
        auth: Option<Authentication>,
    ) {
        if self.transport.handshakes().is_some() {
            self.inputs.record(|| WorldInput::LogIn {
                connection,
                identity: Arc::clone(&identity),
                login: auth,
            });
            self.transport.begin_session(
                connection,
                Some(Arc::new(Peer { identity, login: auth })),
                None,
            );
        }
    }

    /// Returns the scenario's users and initial certificates, or `None` if security is disabled.
    #[must_use]
    pub fn security(&self) -> Option<&Security> {
        Some(self.transport.handshakes()?.security())
    }

    /// Returns the password that a user's clients currently send. This password may differ from the
    /// password stored in the cluster.
    #[must_use]
    pub fn password_of(&self, user: &str) -> Secret {
        self.transport.handshakes().map_or(Secret::FIRST, |handshakes| handshakes.password_of(user))
    }

    /// Returns the validity period (inclusive) of the holder's current certificate, or `None` if
    /// the scenario gives the holder no certificate.
    #[must_use]
    pub fn validity_of(&self, holder: &Holder) -> Option<(Timestamp, Timestamp)> {
        self.transport.handshakes()?.validity_of(holder)
    }

    /// Returns the times at which a user's current token was issued and expires, or `None` if the
    /// user does not authenticate with tokens.
    #[must_use]
    pub fn token_of(&self, user: &str) -> Option<(Instant, Instant)> {
        self.transport.handshakes()?.token_of(user)
    }

    /// Returns the wall clock time of a process, or of the operator if `process` is `None`.
    #[must_use]
    pub fn wall_time(&self, process: Option<ProcessId>) -> Timestamp {
        let index =
            process.map_or_else(|| self.env.setup.admin(), |process| self.env.index_of(process));
        self.slots[index].clock.wall(self.env.now)
    }

    /// Starts recording the inputs of a newly created simulation.
    pub fn record_inputs(&mut self, scenario: &Scenario, seed: u64) {
        self.inputs =
            InputLog::starting_with(WorldInput::New { text: scenario.text.clone(), seed });
    }

    /// Stops recording inputs and discards any inputs that have not been collected.
    pub fn stop_recording_inputs(&mut self) {
        self.inputs = InputLog::default();
    }

    /// Returns the number of recorded inputs that have not yet been collected.
    #[must_use]
    pub fn input_count(&self) -> usize {
        self.inputs.count()
    }

    /// Moves the inputs recorded since the previous call to the end of `out`, in order.
    pub fn take_inputs(&mut self, out: &mut Vec<WorldInput>) {
        self.inputs.take(out);
    }
}
