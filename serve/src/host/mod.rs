//! The network server for a simulated cluster. The server, [`Host`], owns the sockets and the wall
//! clock, and passes requests and responses between external clients and the simulator.
//!
//! A single thread does all the work. While the simulator is busy, the server polls the sockets
//! between simulation steps. Otherwise, the thread sleeps until a socket is ready or the next
//! simulated event is due.
//!
//! In simulated time, there are no sockets and no wall clock. The instances of an application take
//! turns with the simulator instead.
//!
//! A broker's port mirrors the state of its process. A crash closes the port and resets its
//! connections, and after a power failure the port stops responding.
//!
//! Invariant: client input affects the simulation only through requests that travel over a
//! simulated network link.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the host is the only component that reads the real clock"
)]

mod authentication;
mod eviction;
mod gateway;
pub(crate) mod in_memory;
pub(crate) mod input;
mod instances;
pub(crate) mod pending_outages;
mod sockets;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use bytes::Bytes;
use mio::{Events, Poll, Token, Waker};
use tribunal_core::context::Message;
use tribunal_core::event::ConnectionNumber;
use tribunal_core::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal_core::protocol::{
    FetchResponse, MetadataRequest, MetadataResponse, Request, Response,
};
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant};
use tribunal_wire::{Reader, RequestHeader};

use crate::apis::{self, ApiSupport, api_support, versions};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::ClusterView;
use crate::cluster_link::{RemoteCluster, cluster_id};
use crate::connection::{ClientConnection, DisconnectReason, InFlightRequest, ResponseHeaderInfo};
use crate::endpoints::{AddressError, Endpoints};
use crate::instances::Supervisor;
use crate::limits::HostSettings;
use crate::port::Port;
use crate::recording::SessionRecording;
use crate::security::PortSecurity;
use crate::security::sasl::SaslStep;
use crate::socket::Socket;
use crate::wake_handle::{ClientProblem, WakeHandle};
use instances::InstanceRoute;
use pending_outages::{Interception, PendingOutages, Sender};

/// The maximum time that the simulation may run ahead of the wall clock. Simulated messages take
/// microseconds, but the operating system can only sleep for whole milliseconds.
const LOOKAHEAD_MAX: Duration = Duration::from_millis(1);
/// The maximum time to wait for sockets, which bounds how long an interrupted command takes to
/// exit.
const WAIT_MAX: Duration = Duration::from_millis(100);
/// The maximum number of applications that get their own simulated process. The limit stops a
/// client that uses a new ID for every connection from flooding the simulator.
const APPLICATIONS_MAX: usize = 5_000;
/// The name of the simulated process that further applications share once `APPLICATIONS_MAX` is
/// reached.
const OVERFLOW_PROCESS: &str = "others";
/// When unsent responses exceed this many bytes in total, each further Fetch response is limited to
/// one batch. Reading slowly is not an error, so a slow client simply needs more fetches to get its
/// records.
const UNSENT_MAX: usize = 200 << 20;
/// The maximum number of distinct messages about rejected requests.
const REJECTIONS_MAX: usize = 1_000;

const WAKER: Token = Token(FIRST_CONNECTION_TOKEN - 1);
/// The first `mio` token for client connections. Listeners use their broker IDs as tokens.
const FIRST_CONNECTION_TOKEN: usize = BrokerId::CONTROLLERS as usize;

/// The state that the host shares with the test that controls it.
#[derive(Default)]
pub(crate) struct SharedState {
    pub outages: RefCell<PendingOutages>,
    pub supervisor: RefCell<Supervisor>,
    pub input: RefCell<input::InputWriter>,
}

impl std::fmt::Debug for SharedState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharedState").finish_non_exhaustive()
    }
}

/// Connects external clients to a simulated cluster over real sockets.
pub struct Host {
    poll: Poll,
    events: Events,
    wake_handle: WakeHandle,
    /// A wall-clock instant and the simulated time that corresponds to it.
    clock_origin: (std::time::Instant, Instant),
    /// The current time if the clients run in simulated time.
    simulated_now: Option<Instant>,
    /// The upper limit on simulated time for the current round of socket I/O.
    limit: Instant,
    endpoints: Endpoints,
    ports: Vec<Port>,
    connections: BTreeMap<usize, ClientConnection>,
    next_connection: usize,
    /// Maps simulated connection numbers to socket tokens.
    tokens: BTreeMap<ConnectionNumber, usize>,
    /// The simulated process for each `client.id`, or `None` if the process has not been created
    /// yet.
    applications: BTreeMap<String, Option<ProcessId>>,
    /// The connections that are waiting for their application's simulated process to be created, or
    /// for an outage to begin.
    delayed: Vec<usize>,
    recording: SessionRecording,
    scratch: Vec<u8>,
    reported_protocols: Vec<&'static str>,
    settings: HostSettings,
    security: PortSecurity,
    /// The rejection messages that have already been reported.
    rejections: BTreeSet<String>,
    next_idle_check: Instant,
    other: Option<RemoteCluster>,
    shared: Rc<SharedState>,
    instances: Vec<InstanceRoute>,
    next_instance_check: Instant,
    /// The connections whose next request waits until its instance is resumed.
    paused_requests: Vec<usize>,
    /// The `client.id` values that had a simulated process before they were used. They keep that
    /// process even in an instance.
    named_by_faults: BTreeSet<String>,
    /// The clients that have crashed since the last exchange.
    crashed: Vec<ProcessId>,
    /// The `client.id` values that instances have begun to use since the last call to
    /// [`Host::take_client_ids`].
    new_client_ids: Vec<(ProcessId, String)>,
}

impl Host {
    /// Opens the ports of the given brokers. `now` is the current simulated time.
    ///
    /// Returns an error if a port is in use or the system cannot create sockets.
    pub fn open(
        endpoints: Endpoints,
        brokers: impl Iterator<Item = BrokerId>,
        now: Instant,
    ) -> Result<Self, AddressError> {
        let mut host =
            Self { simulated_now: None, ..Self::in_simulated_time(endpoints, brokers, now)? };
        for port in &mut host.ports {
            let address = host.endpoints.listener(port.broker);
            let number = port.add_listener(address, None, &host.poll);
            host.endpoints.set_port(
                port.broker,
                number.map_err(|error| AddressError::Taken { address, why: error.to_string() })?,
            );
        }
        Ok(host)
    }

    /// Creates a host whose only clients are instances in simulated time. It opens no port.
    pub(crate) fn in_simulated_time(
        endpoints: Endpoints,
        brokers: impl Iterator<Item = BrokerId>,
        now: Instant,
    ) -> Result<Self, AddressError> {
        let to_error = |address, error: std::io::Error| AddressError::Taken {
            address,
            why: error.to_string(),
        };
        let first = endpoints.first_listener();
        let poll = Poll::new().map_err(|error| to_error(first, error))?;
        let waker = Waker::new(poll.registry(), WAKER).map_err(|error| to_error(first, error))?;
        let wake_handle = WakeHandle::new(waker);
        Ok(Self {
            poll,
            events: Events::with_capacity(256),
            wake_handle,
            clock_origin: (std::time::Instant::now(), now),
            simulated_now: Some(now),
            limit: now,
            endpoints,
            ports: brokers.map(Port::new).collect(),
            connections: BTreeMap::new(),
            next_connection: FIRST_CONNECTION_TOKEN,
            tokens: BTreeMap::new(),
            applications: BTreeMap::new(),
            delayed: Vec::new(),
            recording: SessionRecording::new(),
            scratch: Vec::new(),
            reported_protocols: Vec::new(),
            settings: HostSettings::new(|_| None),
            security: PortSecurity::default(),
            rejections: BTreeSet::new(),
            next_idle_check: now,
            other: None,
            shared: Rc::default(),
            instances: Vec::new(),
            next_instance_check: now,
            paused_requests: Vec::new(),
            named_by_faults: BTreeSet::new(),
            crashed: Vec::new(),
            new_client_ids: Vec::new(),
        })
    }

    /// Applies the scenario's socket settings.
    pub(crate) fn set_up(&mut self, settings: HostSettings) {
        self.settings = settings;
    }

    /// Enables TLS, SASL or both on the ports.
    pub(crate) fn enable_security(&mut self, security: PortSecurity) {
        self.settings.add_security(&security);
        self.security = security;
    }

    /// Configures this server as the cluster `name` in a pair of linked clusters. The two
    /// simulations stay in sync if they are given the same `clock`. The `clock` argument pairs a
    /// wall-clock instant with a simulated time. That simulated time must not be earlier than the
    /// current time of either simulation.
    pub fn join(&mut self, name: &str, other: RemoteCluster, clock: (std::time::Instant, Instant)) {
        self.settings.cluster_id = cluster_id(name);
        (self.other, self.clock_origin) = (Some(other), clock);
    }

    /// Returns the brokers' addresses.
    #[must_use]
    pub fn endpoints(&self) -> &Endpoints {
        &self.endpoints
    }

    /// Returns a handle that other threads can use to wake the server thread.
    #[must_use]
    pub fn wake_handle(&self) -> WakeHandle {
        self.wake_handle.clone()
    }

    /// Keeps emitting the events of the applications' records after the trace is full, for a session
    /// file or a live view.
    #[doc(hidden)]
    pub fn track_all_records(&mut self) {
        self.recording.is_watched = true;
    }

    /// Returns whether the session's trace is still within its size limit.
    #[must_use]
    pub fn is_recording(&self) -> bool {
        self.recording.is_open()
    }

    /// Returns the `client.id` of every application with an open connection.
    pub(crate) fn connected(&self) -> BTreeSet<String> {
        let is_connected = |client: &Option<ProcessId>| {
            self.connections.values().any(|connection| Some(connection.client) == *client)
        };
        self.applications
            .iter()
            .filter(|(_, client)| is_connected(client))
            .map(|(name, _)| name.clone())
            .collect()
    }

    pub(crate) fn shared_state(&self) -> Rc<SharedState> {
        Rc::clone(&self.shared)
    }

    pub(crate) fn take_client_ids(&mut self) -> Vec<(ProcessId, String)> {
        std::mem::take(&mut self.new_client_ids)
    }

    fn is_simulated(&self) -> bool {
        self.simulated_now.is_some()
    }

    /// Returns the connection that sent the most recently observed record.
    pub(crate) fn last_sender(&self) -> ConnectionNumber {
        self.recording.last_sender()
    }

    fn now(&self) -> Instant {
        if let Some(now) = self.simulated_now {
            return now;
        }
        let elapsed = u64::try_from(self.clock_origin.0.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.clock_origin.1.plus(Duration(elapsed))
    }

    /// Advances simulated time to match the wall clock, unless an earlier event is still pending.
    fn advance_time(&self, world: &mut World) {
        if self.is_simulated() {
            return;
        }
        let now = self.now().min(self.limit);
        if world.next_time().is_none_or(|next| next > now) {
            let turn = world.begin_by(now);
            assert!(turn.is_none(), "no event should be due yet");
        }
    }

    /// Delivers broker responses to the client requests that are waiting for them.
    fn deliver(&mut self, world: &mut World) {
        for (number, message) in world.take_arrivals() {
            let Some(token) = self.tokens.get(&number).copied() else {
                self.shared.input.borrow_mut().receive(number, message, world);
                continue;
            };
            match message {
                Message::Response { mut response, .. } => {
                    if let Response::Fetch(fetched) = &mut response
                        && self.connections.values().map(ClientConnection::unsent).sum::<usize>()
                            > UNSENT_MAX
                    {
                        keep_one_batch(fetched);
                    }
                    let Some(connection) = self.connections.get_mut(&token) else { continue };
                    let Some(pending) = &mut connection.pending else { continue };
                    if let Some(sends) = pending.sends.take() {
                        sends.record_response(&response, connection.client, world);
                    }
                    self.recording.record_fetch(
                        &response,
                        connection.client,
                        &connection.client_id,
                        world,
                    );
                    let sender =
                        Sender { process: connection.client, instance: connection.instance };
                    let has_hit = self.shared.outages.borrow_mut().observe_response(
                        &response,
                        sender,
                        connection.broker,
                        world,
                    );
                    pending.responses.push(response);
                    pending.missing = pending.missing.saturating_sub(1);
                    let is_complete = pending.missing == 0;
                    if has_hit {
                        self.shared.begin_outage(sender, &self.wake_handle);
                    }
                    if !is_complete {
                        continue;
                    }
                    let result = self
                        .complete_request(token, world)
                        .and_then(|()| self.process_requests(token, world));
                    self.close_on_error(token, result, world);
                }
                Message::Unconnected { .. } => {
                    self.send_auth_failure(token);
                    self.close_connection(token, world);
                }
                Message::Disconnected { .. } | Message::Request { .. } => {
                    self.close_connection(token, world);
                }
            }
        }
    }

    /// Continues a client request after all of its broker responses have arrived.
    fn complete_request(
        &mut self,
        token: usize,
        world: &mut World,
    ) -> Result<(), DisconnectReason> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let Some(InFlightRequest { header_info: address, responses, continuation, sends, .. }) =
            connection.pending.take()
        else {
            return Ok(());
        };
        sends.into_iter().for_each(|dropped| dropped.record_disconnect(connection.client, world));
        let throttle =
            connection.number.map(|number| world.take_throttle_time(number)).unwrap_or_default();
        let instance = connection.instance.and_then(|index| self.instances.get(index));
        let Some(mut cluster) = ClusterView::for_broker(
            connection.broker,
            world,
            (instance.map_or(&self.endpoints, |instance| &instance.endpoints), &self.settings),
            (connection.local, connection.identity.as_deref()),
        ) else {
            return Err(DisconnectReason::Disconnected);
        };
        cluster.throttle_ms = i32::try_from(throttle.as_millis()).unwrap_or(i32::MAX);
        let plan = continuation(responses, &cluster);
        connection.auth_failure = None;
        self.execute_plan(token, plan, address, world)
    }

    /// Processes the requests that have arrived on a connection.
    fn process_requests(
        &mut self,
        token: usize,
        world: &mut World,
    ) -> Result<(), DisconnectReason> {
        let now = self.now();
        while let Some(connection) = self.connections.get_mut(&token) {
            connection.last_used = now;
            connection.flush()?;
            if !connection.is_idle() {
                break;
            }
            let limits = self
                .settings
                .limits(connection.broker, world)
                .ok_or(DisconnectReason::Disconnected)?;
            let Some(frame) = connection.next_frame(&mut self.scratch, limits.request)? else {
                break;
            };
            self.handle_request(token, frame, limits.fetch, world)?;
        }
        Ok(())
    }

    /// Starts handling a request.
    fn handle_request(
        &mut self,
        token: usize,
        frame: Bytes,
        fetch_max_bytes: u32,
        world: &mut World,
    ) -> Result<(), DisconnectReason> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let instance = connection.instance.and_then(|index| self.instances.get(index));
        let listener_config =
            (instance.map_or(&self.endpoints, |instance| &instance.endpoints), &self.settings);
        if let Some(sasl) = connection.sasl.as_mut().filter(|sasl| sasl.expects_raw_token()) {
            let cluster = ClusterView::for_broker(
                connection.broker,
                world,
                listener_config,
                (connection.local, None),
            )
            .ok_or(DisconnectReason::Disconnected)?;
            let step =
                sasl.authenticate(&frame, None, &self.security, &cluster, connection.last_used);
            let header =
                ResponseHeaderInfo { correlation_id: 0, is_flexible: false, is_raw_token: true };
            return self.handle_sasl_step(token, step, header, world);
        }
        let (key, version) = RequestHeader::peek(&frame).ok_or(DisconnectReason::Rejected)?;
        let mut input = Reader::new(frame.clone());
        let api_version = match api_support(key, version) {
            ApiSupport::Supported(api_version) => api_version,
            ApiSupport::UnsupportedVersion => {
                let (header, body) = unsupported_version_response(&mut input)?;
                return connection.send_response(header, body);
            }
            ApiSupport::Unsupported => {
                return Err(DisconnectReason::Unsupported { key, version, client: String::new() });
            }
        };
        let header = RequestHeader::read(&mut input, api_version.is_flexible)
            .map_err(|_| DisconnectReason::Rejected)?;
        let client = header.client_id.unwrap_or_default();
        let is_remote =
            self.other.as_ref().is_some_and(|other| other.process_for(&client).is_some());
        if !self.attach(token, &client, &frame, world)? {
            return Ok(());
        }
        let now = self.now();
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let instance = connection.instance.and_then(|index| self.instances.get(index));
        let listener_config =
            (instance.map_or(&self.endpoints, |instance| &instance.endpoints), &self.settings);
        let sender = Sender { process: connection.client, instance: connection.instance };
        let port = self
            .ports
            .iter()
            .find(|port| port.broker == connection.broker)
            .ok_or(DisconnectReason::Disconnected)?;
        // A broker that is down sends no response, so the client waits.
        let cluster = ClusterView::for_broker(
            connection.broker,
            world,
            listener_config,
            (connection.local, connection.identity.as_deref()),
        )
        .ok_or(DisconnectReason::Disconnected)?;
        // The ApiVersions response header never has tagged fields, because the client may not know
        // yet whether the broker supports its version.
        let is_flexible = api_version.is_flexible && key != versions::KEY;
        let header_info = ResponseHeaderInfo {
            correlation_id: header.correlation_id,
            is_flexible,
            is_raw_token: false,
        };
        let sasl = connection.sasl.as_mut();
        match sasl.map(|sasl| {
            sasl.step(
                (key, api_version),
                &mut input,
                &self.security,
                &cluster,
                connection.last_used,
            )
        }) {
            None | Some(SaslStep::PassThrough) => {}
            Some(step) => return self.handle_sasl_step(token, step, header_info, world),
        }
        let call = ClientCall {
            version: api_version,
            client: &client,
            cluster,
            fetch_max_bytes,
            credential_store: &self.security.credential_store,
            sessions: &port.sessions,
        };
        let plan = apis::begin(key, &mut input, &call).map_err(|_| DisconnectReason::Rejected)?;
        let interception =
            self.shared.outages.borrow_mut().intercept(&plan, sender, &call.cluster, now);
        if let Some(interception) = interception {
            self.shared.begin_outage(sender, &self.wake_handle);
            if interception != Interception::Send {
                self.delay_request(
                    token,
                    frame,
                    (&plan, interception == Interception::Lose),
                    world,
                );
                return Ok(());
            }
        }
        // The name of a simulated process cannot hold every `client.id`, and a quota needs the
        // exact ID.
        let has_quotas = call.cluster.image.quota_entities().next().is_some();
        if let Some(number) = self
            .connections
            .get(&token)
            .and_then(|connection| connection.number)
            .filter(|_| has_quotas)
        {
            world.set_client_id(number, &client);
        }
        if apis::DISABLED.contains(&key) {
            self.report_unsupported(key, version, &client);
        }
        if let Some(connection) = self.connections.get_mut(&token)
            && let Some(number) = connection.number
            && world.has_response_faults()
            && !plan.is_single_request(key)
        {
            connection.is_split = true;
            world.begin_call(number, u8::try_from(key).unwrap_or(u8::MAX));
        }
        let plan = match plan {
            // If the client is colocated with the other cluster, every response must cross the
            // inter-cluster link, even one that the server builds itself. Otherwise the client
            // would receive responses during a network partition.
            CallPlan::Respond(body) if is_remote && key != versions::KEY => {
                CallPlan::forward(MetadataRequest::default(), |_: MetadataResponse, _| {
                    CallPlan::Respond(body)
                })
            }
            plan => plan,
        };
        self.execute_plan(token, plan, header_info, world)
    }

    /// Gives a connection its simulated counterpart. Returns `false` if the request in `frame` must
    /// wait and has been parked.
    fn attach(
        &mut self,
        token: usize,
        client: &str,
        frame: &Bytes,
        world: &mut World,
    ) -> Result<bool, DisconnectReason> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(false) };
        let instance = connection.instance.and_then(|index| self.instances.get(index));
        if instance.is_some_and(|instance| instance.is_paused) {
            connection.delayed_request = Some(frame.clone());
            self.paused_requests.push(token);
            return Ok(false);
        }
        if connection.number.is_some() {
            return Ok(true);
        }
        let is_named = self.named_by_faults.contains(client)
            && self.instances.iter().all(|other| other.name != client);
        let own_name = instance.filter(|_| !is_named).map(|instance| instance.name.as_str());
        let remote_name = self.other.as_ref().and_then(|other| other.process_for(client));
        let name =
            remote_name.or(own_name).unwrap_or(if client.is_empty() { "client" } else { client });
        let has_room =
            self.applications.len() < APPLICATIONS_MAX || self.applications.contains_key(name);
        let Some(process) = *self
            .applications
            .entry(if has_room { name } else { OVERFLOW_PROCESS }.to_owned())
            .or_default()
        else {
            connection.delayed_request = Some(frame.clone());
            self.delayed.push(token);
            return Ok(false);
        };
        // A client that a fault has crashed cannot connect until its restart, and it must not wait
        // for a timeout afterward.
        if world.has_ended(process) {
            return Err(DisconnectReason::Disconnected);
        }
        let number = world.connect(process, ProcessId::Broker(connection.broker));
        (connection.number, connection.client, connection.client_id) =
            (Some(number), process, client.to_owned().into());
        self.tokens.insert(number, token);
        self.new_client_ids.extend(own_name.map(|_| (process, client.to_owned())));
        connection.set_initial_identity(&self.security, world);
        Ok(true)
    }

    fn execute_plan(
        &mut self,
        token: usize,
        plan: CallPlan,
        header_info: ResponseHeaderInfo,
        world: &mut World,
    ) -> Result<(), DisconnectReason> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let correlation = CorrelationId(header_info.correlation_id.cast_unsigned());
        match plan {
            CallPlan::Respond(body) => {
                let is_split = std::mem::take(&mut connection.is_split);
                if is_split && connection.number.is_some_and(|number| world.end_call(number)) {
                    // A fault may be injected into the final response, so that response must pass
                    // through the simulated broker.
                    let last =
                        CallPlan::forward(MetadataRequest::default(), |_: MetadataResponse, _| {
                            CallPlan::Respond(body)
                        });
                    return self.execute_plan(token, last, header_info, world);
                }
                connection.send_response(header_info, body)
            }
            CallPlan::Forward(requests, continuation) => {
                let number = connection.number.ok_or(DisconnectReason::Disconnected)?;
                let (client, broker) = (connection.client, connection.broker);
                self.advance_time(world);
                let produce = requests.iter().find_map(|request| {
                    if let Request::Produce(produce) = request { Some(produce) } else { None }
                });
                let sends = produce.and_then(|produce| {
                    self.recording.record_sends(produce, number, client, broker, world)
                });
                let (missing, responses) = (requests.len(), Vec::with_capacity(requests.len()));
                if let Some(connection) = self.connections.get_mut(&token) {
                    connection.pending = Some(InFlightRequest {
                        header_info,
                        missing,
                        responses,
                        continuation,
                        sends,
                    });
                }
                if requests.is_empty() {
                    return self.complete_request(token, world);
                }
                requests
                    .into_iter()
                    .for_each(|request| world.send_on(number, correlation, request));
                Ok(())
            }
            CallPlan::ForwardOneWay(request) => {
                let number = connection.number.ok_or(DisconnectReason::Disconnected)?;
                let (client, broker) = (connection.client, connection.broker);
                self.advance_time(world);
                if let Request::Produce(produce) = &request {
                    self.recording.record_sends(produce, number, client, broker, world);
                }
                world.send_on(number, correlation, request);
                Ok(())
            }
            CallPlan::Close => Err(DisconnectReason::Rejected),
        }
    }

    fn close_on_error(
        &mut self,
        token: usize,
        result: Result<(), DisconnectReason>,
        world: &mut World,
    ) {
        let Err(reason) = result else { return };
        match reason {
            DisconnectReason::NotKafka(protocol)
                if !self.reported_protocols.contains(&protocol) =>
            {
                self.reported_protocols.push(protocol);
                self.wake_handle.record_diagnostic(format!(
                    "a client sent {protocol} to a broker port, which expects the unencrypted \
                     Kafka protocol{}",
                    if protocol == "TLS" { "; use --tls to enable TLS" } else { "" }
                ));
            }
            DisconnectReason::Unsupported { key, version, client } => {
                self.report_unsupported(key, version, &client);
            }
            DisconnectReason::HandshakeFailed(detail) => {
                self.report(ClientProblem {
                    is_denial: true,
                    detail: format!("a client {detail}"),
                });
            }
            DisconnectReason::NotKafka(_)
            | DisconnectReason::Disconnected
            | DisconnectReason::Rejected => {}
        }
        self.close_connection(token, world);
    }

    /// Closes a connection.
    fn close_connection(&mut self, token: usize, world: &mut World) {
        let Some(mut connection) = self.connections.remove(&token) else { return };
        connection.tls.iter_mut().for_each(|tls| tls.close(&mut connection.socket));
        if let Socket::Tcp(stream) = &mut connection.socket {
            let _ = self.poll.registry().deregister(stream);
        }
        if let Some(sends) = connection.pending.and_then(|pending| pending.sends) {
            sends.record_disconnect(connection.client, world);
        }
        if let Some(number) = connection.number {
            self.tokens.remove(&number);
            world.disconnect(number);
        }
    }

    /// Resumes the requests of the parked connections.
    fn resume_delayed(&mut self, world: &mut World) {
        for token in std::mem::take(&mut self.delayed) {
            let Some(frame) = self
                .connections
                .get_mut(&token)
                .and_then(|connection| connection.delayed_request.take())
            else {
                continue;
            };
            let broker = self.connections.get(&token).map(|connection| connection.broker);
            let limits = broker.and_then(|broker| self.settings.limits(broker, world));
            let result = limits
                .ok_or(DisconnectReason::Disconnected)
                .and_then(|limits| self.handle_request(token, frame, limits.fetch, world));
            let result = result.and_then(|()| self.process_requests(token, world));
            self.close_on_error(token, result, world);
        }
    }
}

/// Trims a Fetch response to one batch, leaving the client to fetch the rest later. The response
/// shares memory with the log until it is serialized.
fn keep_one_batch(fetched: &mut FetchResponse) {
    let with_records =
        fetched.partitions.iter_mut().filter(|partition| !partition.batches.is_empty());
    with_records
        .enumerate()
        .for_each(|(index, partition)| partition.batches.truncate(usize::from(index == 0)));
}

/// Builds the response to an ApiVersions request whose version is not supported.
fn unsupported_version_response(
    input: &mut Reader,
) -> Result<(ResponseHeaderInfo, Vec<u8>), DisconnectReason> {
    let header = RequestHeader::read(input, false).map_err(|_| DisconnectReason::Rejected)?;
    let CallPlan::Respond(body) = versions::unsupported() else {
        return Err(DisconnectReason::Rejected);
    };
    let header = ResponseHeaderInfo {
        correlation_id: header.correlation_id,
        is_flexible: false,
        is_raw_token: false,
    };
    Ok((header, body))
}
