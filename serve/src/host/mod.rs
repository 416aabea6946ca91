//! The network server for a simulated cluster. The server, [`Host`], owns the sockets and the wall clock, and passes requests and
//! responses between external clients and the simulator.
//!
//! A single thread does all the work. While the simulator is busy, the server polls the sockets between simulation steps.
//! Otherwise, the thread sleeps until a socket is ready or the next simulated event is due.
//!
//! A broker's port mirrors the state of its process. A crash closes the port and resets its connections, and after a power failure
//! the port stops responding.
//!
//! Invariant: client input affects the simulation only through requests that travel over a simulated network link.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the host is the only component that reads the real clock")]

mod eviction;
mod harm;
pub(crate) mod holds;
mod login;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::Location;
use std::path::Path;
use std::time::Duration as Wait;

use bytes::Bytes;
use mio::{Events, Interest, Poll, Token, Waker};
use tribunal::context::Message;
use tribunal::event::{ConnectionNumber, Event, RunFacts};
use tribunal::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal::live::outside::{Gate, Pace};
use tribunal::protocol::{FetchResponse, MetadataRequest, MetadataResponse, Request, Response};
use tribunal::sim::outside::Reachable;
use tribunal::sim::world::World;
use tribunal::time::{Duration, Instant};
use tribunal::trace::TraceError;
use tribunal_wire::{Reader, RequestHeader};

use crate::apis::{self, ServedApi, served, versions};
use crate::call::{CallPlan, ClientCall};
use crate::caller::Caller;
use crate::cluster::BrokerCluster;
use crate::connection::{Address, ClientConnection, End, Pending};
use crate::endpoints::{AddressError, Endpoints};
use crate::limits::{HostSettings, is_same};
use crate::line::{OtherCluster, cluster_id};
use crate::port::Port;
use crate::recording::SessionRecording;
use crate::security::PortSecurity;
use crate::security::sasl::{Sasl, SaslStep};

/// The maximum time that the simulation may run ahead of the wall clock. Simulated messages take microseconds, but the operating
/// system can only sleep for whole milliseconds.
const AHEAD: Duration = Duration::from_millis(1);
/// The maximum time to wait for sockets, which bounds how long an interrupted command takes to exit.
const WAIT_MAX: Duration = Duration::from_millis(100);
/// The maximum number of applications that get their own simulated process. The limit stops a client that uses a new ID for every
/// connection from flooding the simulator.
const APPLICATIONS_MAX: usize = 5_000;
/// The name of the simulated process that further applications share once `APPLICATIONS_MAX` is reached.
const OTHERS: &str = "others";
/// The size in bytes above which a partially received request makes the server check its total buffer usage.
const LARGE: usize = 1 << 20;
/// When unsent responses exceed this many bytes in total, each further Fetch response is limited to one batch. Reading slowly is
/// not an error, so a slow client simply needs more fetches to get its records.
const UNSENT_MAX: usize = 200 << 20;
/// The maximum number of distinct messages about rejected requests.
const REFUSALS_MAX: usize = 1_000;

const WAKER: Token = Token(CONNECTIONS - 1);
/// The first `mio` token for client connections. Listeners use their broker IDs as tokens.
const CONNECTIONS: usize = BrokerId::CONTROLLERS as usize;

/// Connects external clients to a simulated cluster over real sockets.
pub struct Host {
    poll: Poll,
    events: Events,
    caller: Caller,
    /// A wall-clock instant and the simulated time that corresponds to it.
    began: (std::time::Instant, Instant),
    /// The upper limit on simulated time for the current round of socket I/O.
    limit: Instant,
    endpoints: Endpoints,
    ports: Vec<Port>,
    connections: BTreeMap<usize, ClientConnection>,
    next_connection: usize,
    /// Maps simulated connection numbers to socket tokens.
    numbers: BTreeMap<ConnectionNumber, usize>,
    /// The simulated process for each `client.id`, or `None` if the process has not been created yet.
    applications: BTreeMap<String, Option<ProcessId>>,
    /// The connections that are waiting for their application's simulated process to be created, or for an outage to begin.
    parked: Vec<usize>,
    recording: SessionRecording,
    scratch: Vec<u8>,
    noted: Vec<&'static str>,
    settings: HostSettings,
    security: PortSecurity,
    /// The rejection messages that have already been reported.
    refusals: BTreeSet<String>,
    next_idle_check: Instant,
    other: Option<OtherCluster>,
    harms: harm::Harms,
    holds: holds::Holds,
}

impl Host {
    /// Opens the ports of the given brokers. `now` is the current simulated time.
    ///
    /// Returns an error if a port is in use or the system cannot create sockets.
    pub fn open(mut endpoints: Endpoints, brokers: impl Iterator<Item = BrokerId>, now: Instant) -> Result<Self, AddressError> {
        let failed = |address, why: std::io::Error| AddressError::Taken { address, why: why.to_string() };
        let first = endpoints.first_listener();
        let poll = Poll::new().map_err(|why| failed(first, why))?;
        let waker = Waker::new(poll.registry(), WAKER).map_err(|why| failed(first, why))?;
        let caller = Caller::new(waker);
        let mut ports = Vec::new();
        for broker in brokers {
            let port = Port::open(broker, &poll, &endpoints).map_err(|why| failed(endpoints.listener(broker), why))?;
            if let Some(number) = port.number() {
                endpoints.set_port(broker, number);
            }
            ports.push(port);
        }
        Ok(Self {
            poll,
            events: Events::with_capacity(256),
            caller,
            began: (std::time::Instant::now(), now),
            limit: now,
            endpoints,
            ports,
            connections: BTreeMap::new(),
            next_connection: CONNECTIONS,
            numbers: BTreeMap::new(),
            applications: BTreeMap::new(),
            parked: Vec::new(),
            recording: SessionRecording::new(),
            scratch: Vec::new(),
            noted: Vec::new(),
            settings: HostSettings::new(|_| None),
            security: PortSecurity::default(),
            refusals: BTreeSet::new(),
            next_idle_check: now,
            other: None,
            harms: harm::Harms::default(),
            holds: holds::Holds::default(),
        })
    }

    /// Applies the scenario's socket settings.
    pub(crate) fn set_up(&mut self, settings: HostSettings) {
        self.settings = settings;
    }

    /// Enables TLS, SASL or both on the ports.
    pub(crate) fn protect(&mut self, security: PortSecurity) {
        self.settings.secure(&security);
        self.security = security;
    }

    /// Configures this server as the cluster `name` in a pair of linked clusters. The two simulations stay in sync if they are
    /// given the same `clock`. The `clock` argument pairs a wall-clock instant with a simulated time. That simulated time must not
    /// be earlier than the current time of either simulation.
    pub fn join(&mut self, name: &str, other: OtherCluster, clock: (std::time::Instant, Instant)) {
        self.settings.cluster_id = cluster_id(name);
        (self.other, self.began) = (Some(other), clock);
    }

    /// Returns the brokers' addresses.
    #[must_use]
    pub fn endpoints(&self) -> &Endpoints {
        &self.endpoints
    }

    /// Returns a handle that other threads can use to wake the server thread.
    #[must_use]
    pub fn caller(&self) -> Caller {
        self.caller.clone()
    }

    /// Returns whether the session's trace is still within its size limit.
    #[must_use]
    pub fn is_recording(&self) -> bool {
        self.recording.is_open()
    }

    /// Returns the `client.id` of every application with an open connection.
    pub(crate) fn connected(&self) -> BTreeSet<String> {
        let is_connected = |client: &Option<ProcessId>| self.connections.values().any(|one| Some(one.client) == *client);
        self.applications.iter().filter(|(_, client)| is_connected(client)).map(|(name, _)| name.clone()).collect()
    }

    pub(crate) fn holds(&self) -> holds::Holds {
        self.holds.clone()
    }

    /// Returns the connection that sent the most recently observed record.
    pub(crate) fn last_sender(&self) -> ConnectionNumber {
        self.recording.last_sender()
    }

    fn now(&self) -> Instant {
        let passed = u64::try_from(self.began.0.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.began.1.plus(Duration(passed))
    }

    /// Advances simulated time to match the wall clock, unless an earlier event is still pending.
    fn pass_time(&self, world: &mut World) {
        let now = self.now().min(self.limit);
        if world.next_time().is_none_or(|next| next > now) {
            let turn = world.begin_by(now);
            assert!(turn.is_none(), "no event should be due yet");
        }
    }

    /// Opens and closes ports as their brokers start and stop.
    fn follow_brokers(&mut self, world: &World) {
        let now = self.now();
        for port in &mut self.ports {
            if port.follow(world.reach(ProcessId::Broker(port.broker)), now, &self.poll, &self.endpoints) {
                // The simulator closes the connections that it knows about, so only the remaining connections are dropped here.
                let broker = port.broker;
                self.connections.retain(|_, connection| connection.broker != broker || connection.number.is_some());
            }
        }
    }

    fn accept(&mut self, broker: usize, world: &World) {
        let Some(port) = self.ports.iter().find(|port| usize::from(port.broker.0) == broker) else { return };
        let Some(listener) = &port.listener else { return };
        // A machine without power accepts no connections, so its clients wait until they time out.
        if world.reach(ProcessId::Broker(port.broker)) != Reachable::Yes {
            return;
        }
        let Some(limits) = self.settings.limits(port.broker, world) else { return };
        while let Ok((mut socket, peer)) = listener.accept() {
            let peer = peer.ip();
            let is_of_client = |one: &&ClientConnection| one.broker == port.broker && is_same(one.peer, peer);
            // Like Kafka, silently close connections that exceed the per-IP limit.
            if self.connections.values().filter(is_of_client).count() >= limits.per_ip {
                continue;
            }
            let token = self.next_connection;
            let interest = Interest::READABLE | Interest::WRITABLE;
            let is_registered = self.poll.registry().register(&mut socket, Token(token), interest).is_ok();
            // Disable Nagle's algorithm so that responses are sent immediately.
            let _ = socket.set_nodelay(true);
            if let (true, Ok(local)) = (is_registered, socket.local_addr()) {
                self.next_connection += 1;
                let mut connection = ClientConnection::new(socket, port.broker, (local.ip(), peer), self.now());
                connection.sasl = self.security.protocol.has_sasl().then(Sasl::default);
                match self.security.authority.as_mut().map(|authority| authority.accept(port.broker, world)).transpose() {
                    Ok(tls) => {
                        connection.tls = tls;
                        self.connections.insert(token, connection);
                    }
                    Err(why) => self.caller.note(why),
                }
            }
        }
    }

    /// Delivers broker responses to the client requests that are waiting for them.
    fn deliver(&mut self, world: &mut World) {
        for (number, message) in world.take_arrivals() {
            let Some(token) = self.numbers.get(&number).copied() else { continue };
            match message {
                Message::Response { mut response, .. } => {
                    if let Response::Fetch(fetched) = &mut response
                        && self.connections.values().map(ClientConnection::unsent).sum::<usize>() > UNSENT_MAX
                    {
                        keep_one_batch(fetched);
                    }
                    let Some(connection) = self.connections.get_mut(&token) else { continue };
                    let Some(pending) = &mut connection.pending else { continue };
                    if let Some(sends) = pending.sends.take_if(|_| !self.harms.drops(token)) {
                        sends.answered(&response, connection.client, world);
                    }
                    self.recording.fetched(&response, connection.client, &connection.client_id, world);
                    pending.responses.push(response);
                    pending.missing = pending.missing.saturating_sub(1);
                    if pending.missing > 0 {
                        continue;
                    }
                    let done = self.finish(token, world).and_then(|()| self.proceed(token, world));
                    self.end_if_failed(token, done, world);
                }
                Message::Unconnected { .. } => {
                    self.tell_failed_login(token);
                    self.end(token, world);
                }
                Message::Disconnected { .. } | Message::Request { .. } => self.end(token, world),
            }
        }
    }

    /// Continues a client request after all of its broker responses have arrived.
    fn finish(&mut self, token: usize, world: &mut World) -> Result<(), End> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let Some(Pending { address, responses, finish, sends, .. }) = connection.pending.take() else { return Ok(()) };
        sends.into_iter().for_each(|dropped| dropped.lost(connection.client, world));
        let throttle = connection.number.map(|number| world.take_throttle_time(number)).unwrap_or_default();
        let Some(mut cluster) = BrokerCluster::seen_by(
            connection.broker,
            world,
            (&self.endpoints, &self.settings),
            (connection.local, connection.identity.as_deref()),
        ) else {
            return Err(End::Gone);
        };
        cluster.throttle_ms = i32::try_from(throttle.as_millis()).unwrap_or(i32::MAX);
        let plan = finish(responses, &cluster);
        connection.login_failure = None;
        self.follow_harmed(token, plan, address, world)
    }

    /// Processes the requests that have arrived on a connection.
    fn proceed(&mut self, token: usize, world: &mut World) -> Result<(), End> {
        let now = self.now();
        while let Some(connection) = self.connections.get_mut(&token) {
            connection.last_used = now;
            connection.flush()?;
            if !connection.is_idle() {
                break;
            }
            let limits = self.settings.limits(connection.broker, world).ok_or(End::Gone)?;
            let Some(frame) = connection.next_frame(&mut self.scratch, limits.request)? else { break };
            self.serve(token, frame, limits.fetch, world)?;
        }
        Ok(())
    }

    /// Starts handling a request.
    fn serve(&mut self, token: usize, frame: Bytes, fetch_max: u32, world: &mut World) -> Result<(), End> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let told = (&self.endpoints, &self.settings);
        if let Some(sasl) = connection.sasl.as_mut().filter(|sasl| sasl.expects_bare()) {
            let cluster = BrokerCluster::seen_by(connection.broker, world, told, (connection.local, None)).ok_or(End::Gone)?;
            let step = sasl.authenticate(&frame, None, &self.security, &cluster, connection.last_used);
            return self.follow_login(token, step, Address { correlation_id: 0, is_flexible: false, is_bare: true }, world);
        }
        let (key, version) = RequestHeader::peek(&frame).ok_or(End::Refused)?;
        let mut input = Reader::new(frame.clone());
        let at = match served(key, version) {
            ServedApi::Yes(at) => at,
            ServedApi::OtherVersions => {
                let header = RequestHeader::read(&mut input, false).map_err(|_| End::Refused)?;
                let CallPlan::Answer(body) = versions::unsupported() else { return Err(End::Refused) };
                return connection
                    .answer(Address { correlation_id: header.correlation_id, is_flexible: false, is_bare: false }, body);
            }
            ServedApi::No => return Err(End::NotServed { key, version, client: String::new() }),
        };
        let header = RequestHeader::read(&mut input, at.is_flexible).map_err(|_| End::Refused)?;
        let client = header.client_id.unwrap_or_default();
        let far = self.other.as_ref().and_then(|other| other.process_for(&client));
        let is_far = far.is_some();
        let name = far.unwrap_or(if client.is_empty() { "client" } else { &client });
        let name = if self.applications.len() < APPLICATIONS_MAX || self.applications.contains_key(name) { name } else { OTHERS };
        let Some(process) = self.applications.entry(name.to_owned()).or_default() else {
            connection.parked = Some(frame);
            self.parked.push(token);
            return Ok(());
        };
        if connection.number.is_none() {
            let number = world.connect(*process, ProcessId::Broker(connection.broker));
            connection.number = Some(number);
            (connection.client, connection.client_id) = (*process, client.clone().into());
            self.numbers.insert(number, token);
            connection.introduce(&self.security, world);
        }
        let port = self.ports.iter().find(|port| port.broker == connection.broker).ok_or(End::Gone)?;
        // A broker that is down sends no response, so the client waits.
        let cluster = BrokerCluster::seen_by(connection.broker, world, told, (connection.local, connection.identity.as_deref()))
            .ok_or(End::Gone)?;
        // The ApiVersions response header never has tagged fields, because the client may not know yet whether the broker supports
        // its version.
        let address =
            Address { correlation_id: header.correlation_id, is_flexible: at.is_flexible && key != versions::KEY, is_bare: false };
        match connection.sasl.as_mut().map(|sasl| sasl.step((key, at), &mut input, &self.security, &cluster, connection.last_used))
        {
            None | Some(SaslStep::Serve) => {}
            Some(step) => return self.follow_login(token, step, address, world),
        }
        let call = ClientCall { at, client: &client, cluster, fetch_max, vault: &self.security.vault, sessions: &port.sessions };
        let plan = apis::begin(key, &mut input, &call).map_err(|_| End::Refused)?;
        if let Some(is_doomed) = self.holds.catch(&call, &plan) {
            self.hold(token, frame, (&plan, is_doomed), world);
            return Ok(());
        }
        self.harms.decide(token, key, &call, &plan);
        // The name of a simulated process cannot hold every `client.id`, and a quota needs the exact ID.
        let has_quotas = call.cluster.image.quota_entities().next().is_some();
        if let Some(number) = self.connections.get(&token).and_then(|connection| connection.number).filter(|_| has_quotas) {
            world.set_client_id(number, &client);
        }
        if apis::DISABLED.contains(&key) {
            self.report_refusal(key, version, &client);
        }
        if let Some(connection) = self.connections.get_mut(&token)
            && let Some(number) = connection.number
            && world.harms_answers()
            && !plan.is_request_of(key)
        {
            connection.is_in_parts = true;
            world.begin_call(number, u8::try_from(key).unwrap_or(u8::MAX));
        }
        let plan = match plan {
            // If the client is colocated with the other cluster, every response must cross the inter-cluster link, even one that
            // the server builds itself. Otherwise the client would receive responses during a network partition.
            CallPlan::Answer(body) if is_far && key != versions::KEY => {
                CallPlan::ask(MetadataRequest::default(), |_: MetadataResponse, _| CallPlan::Answer(body))
            }
            plan => plan,
        };
        self.follow_harmed(token, plan, address, world)
    }

    fn follow(&mut self, token: usize, plan: CallPlan, address: Address, world: &mut World) -> Result<(), End> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let correlation = CorrelationId(address.correlation_id.cast_unsigned());
        match plan {
            CallPlan::Answer(body) => {
                let is_in_parts = std::mem::take(&mut connection.is_in_parts);
                if is_in_parts && connection.number.is_some_and(|number| world.end_call(number)) {
                    // A fault may be injected into the final response, so that response must pass through the simulated broker.
                    let last = CallPlan::ask(MetadataRequest::default(), |_: MetadataResponse, _| CallPlan::Answer(body));
                    return self.follow(token, last, address, world);
                }
                connection.answer(address, body)
            }
            CallPlan::Ask(requests, finish) => {
                let number = connection.number.ok_or(End::Gone)?;
                let (client, broker) = (connection.client, connection.broker);
                self.pass_time(world);
                let produce =
                    requests.iter().find_map(|request| if let Request::Produce(produce) = request { Some(produce) } else { None });
                let sends = produce.and_then(|produce| self.recording.sent(produce, number, client, broker, world));
                let (missing, responses) = (requests.len(), Vec::with_capacity(requests.len()));
                if let Some(connection) = self.connections.get_mut(&token) {
                    connection.pending = Some(Pending { address, missing, responses, finish, sends });
                }
                if requests.is_empty() {
                    return self.finish(token, world);
                }
                requests.into_iter().for_each(|request| world.send_on(number, correlation, request));
                Ok(())
            }
            CallPlan::Tell(request) => {
                let number = connection.number.ok_or(End::Gone)?;
                let (client, broker) = (connection.client, connection.broker);
                self.pass_time(world);
                if let Request::Produce(produce) = &request {
                    self.recording.sent(produce, number, client, broker, world);
                }
                world.send_on(number, correlation, request);
                Ok(())
            }
            CallPlan::Close => Err(End::Refused),
        }
    }

    fn end_if_failed(&mut self, token: usize, done: Result<(), End>, world: &mut World) {
        let Err(why) = done else { return };
        match why {
            End::NotKafka(protocol) if !self.noted.contains(&protocol) => {
                self.noted.push(protocol);
                self.caller.note(format!(
                    "a client sent {protocol} to a broker port, which expects the unencrypted Kafka protocol{}",
                    if protocol == "TLS" { "; use --tls to enable TLS" } else { "" }
                ));
            }
            End::NotServed { key, version, client } => self.report_refusal(key, version, &client),
            End::Insecure(what) => self.report(format!("rejected: a client {what}")),
            End::NotKafka(_) | End::Gone | End::Refused => {}
        }
        self.end(token, world);
    }

    /// Closes a connection.
    fn end(&mut self, token: usize, world: &mut World) {
        let Some(mut connection) = self.connections.remove(&token) else { return };
        connection.tls.iter_mut().for_each(|tls| tls.close(&mut connection.socket));
        let _ = self.poll.registry().deregister(&mut connection.socket);
        if let Some(sends) = connection.pending.and_then(|pending| pending.sends) {
            sends.lost(connection.client, world);
        }
        if let Some(number) = connection.number {
            self.numbers.remove(&number);
            world.hang_up(number);
        }
    }

    /// Waits for socket events and handles the sockets that are ready.
    fn look_after_sockets(&mut self, wait: Wait, world: &mut World) {
        // An interrupted poll simply returns early, so the error can be ignored.
        let _ = self.poll.poll(&mut self.events, Some(wait));
        let events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        for event in &events {
            let token = event.token().0;
            if token >= CONNECTIONS {
                let Some(connection) = self.connections.get_mut(&token) else { continue };
                connection.is_readable |= event.is_readable() || event.is_read_closed();
                // A client that has closed its connection is no longer waiting for a response.
                let has_left = event.is_read_closed() && connection.pending.is_some() && connection.has_ended();
                let done = if has_left { Err(End::Gone) } else { self.proceed(token, world) };
                self.end_if_failed(token, done, world);
                if self.connections.get(&token).is_some_and(|connection| connection.buffered() > LARGE) {
                    self.limit_buffers(world);
                }
            } else if token != WAKER.0 {
                self.accept(token, world);
            }
        }
        self.events = events;
    }

    /// Resumes the requests of the parked connections.
    fn resume_parked(&mut self, world: &mut World) {
        for token in std::mem::take(&mut self.parked) {
            let Some(frame) = self.connections.get_mut(&token).and_then(|connection| connection.parked.take()) else { continue };
            let broker = self.connections.get(&token).map(|connection| connection.broker);
            let limits = broker.and_then(|broker| self.settings.limits(broker, world));
            let done = limits.ok_or(End::Gone).and_then(|limits| self.serve(token, frame, limits.fetch, world));
            let done = done.and_then(|()| self.proceed(token, world));
            self.end_if_failed(token, done, world);
        }
    }
}

/// Trims a Fetch response to one batch, leaving the client to fetch the rest later. The response shares memory with the log until
/// it is serialized.
fn keep_one_batch(fetched: &mut FetchResponse) {
    let with_records = fetched.partitions.iter_mut().filter(|partition| !partition.batches.is_empty());
    with_records.enumerate().for_each(|(index, partition)| partition.batches.truncate(usize::from(index == 0)));
}

impl Gate for Host {
    fn exchange(&mut self, world: &mut World, until: Instant) -> Pace {
        self.limit = until;
        self.deliver(world);
        self.resume_parked(world);
        self.send_delayed(world);
        self.follow_brokers(world);
        if let Err(why) = self.security.follow(world, &mut self.ports.iter().map(|port| port.broker)) {
            self.caller.note(why);
        }
        self.close_idle(world);
        let next = world.next_time().map_or(until, |next| next.min(until));
        let is_busy = world.has_arrivals() || !self.parked.is_empty();
        let wait = if is_busy { Duration::ZERO } else { Duration(next.since(self.now()).0.saturating_sub(AHEAD.0)).min(WAIT_MAX) };
        self.look_after_sockets(Wait::from_micros(wait.0), world);
        // Control commands take effect at the current simulated time, so bring that time up to date first. Simulated time does not
        // advance while the simulation is idle, for example when all servers are down.
        if self.caller.is_calling() {
            self.pass_time(world);
        }
        let waiting = self.applications.iter().filter(|(_, process)| process.is_none() && !self.parked.is_empty());
        Pace {
            newcomers: waiting.map(|(name, _)| name.clone()).collect(),
            is_called: self.caller.is_calling(),
            // If a fault delays a response, even briefly, the response must not arrive early.
            until: self.now().plus(if world.has_late_answers() { Duration::ZERO } else { AHEAD }),
        }
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        self.applications.insert(name.to_owned(), Some(process));
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.recording.observe(event, source);
        self.report_denial(event);
        self.other.iter().for_each(|other| other.observe(event));
    }

    fn save(&mut self, file: &Path, run: RunFacts) -> Result<bool, TraceError> {
        self.recording.save(file, run)
    }
}
