//! The host of a served cluster: sockets, the clock of the wall, and the way of requests into the world and back.
//!
//! One thread does everything. While the world has something to do, the sockets are looked after between its turns; else the thread waits
//! for whichever comes first, a socket or the next entry of the world.
//!
//! A broker's port follows its process: a crash closes it and resets its connections, and without power nothing answers any more.
//!
//! Invariant: whatever a client sends takes part in the run only as a request of the model, on a link of the world.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the host is the only place that knows the time")]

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
use tribunal_wire::{NAMES, Reader, RequestHeader};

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

/// How far the world may run ahead of the clock. Its messages take microseconds, and the system can wait for milliseconds only.
const AHEAD: Duration = Duration::from_millis(1);
/// The longest wait, after which an interrupted command ends.
const WAIT_MAX: Duration = Duration::from_millis(100);
/// The most applications with a process of their own. A client whose every connection has another id must not fill the world.
const APPLICATIONS_MAX: usize = 5_000;
/// The process of all others.
const OTHERS: &str = "others";
/// The bytes of incomplete requests that all connections may have together.
const BUFFERED_MAX: usize = 200 << 20;
/// From this size on an incomplete request is counted.
const LARGE: usize = 1 << 20;
/// The bytes of answers that their clients have not taken, from which on each further answer to Fetch has one batch. To read slowly is no
/// mistake, and such a client gets its records in more steps.
const UNSENT_MAX: usize = 200 << 20;
/// How often idle connections are looked for.
const IDLE_CHECK: Duration = Duration::from_millis(500);
/// The most lines about refused requests.
const REFUSALS_MAX: usize = 1_000;

const WAKER: Token = Token(0);
/// Listeners have the next tokens, by broker id.
const CONNECTIONS: usize = 1_000;

/// The host of a served cluster.
pub struct Host {
    poll: Poll,
    events: Events,
    caller: Caller,
    /// The clock of the wall, and the time of the world at its beginning.
    began: (std::time::Instant, Instant),
    /// How far the world may get during this exchange.
    limit: Instant,
    endpoints: Endpoints,
    ports: Vec<Port>,
    connections: BTreeMap<usize, ClientConnection>,
    next_connection: usize,
    /// The connections by their numbers in the world.
    numbers: BTreeMap<ConnectionNumber, usize>,
    /// The processes of applications by `client.id`; `None` until they have one.
    applications: BTreeMap<String, Option<ProcessId>>,
    /// Connections with a request whose application had no process.
    parked: Vec<usize>,
    recording: SessionRecording,
    scratch: Vec<u8>,
    noted: Vec<&'static str>,
    settings: HostSettings,
    security: PortSecurity,
    /// What was said about refused requests.
    refusals: BTreeSet<String>,
    next_idle_check: Instant,
    other: Option<OtherCluster>,
}

impl Host {
    /// Opens the ports of these brokers. `now` is the time of the world.
    ///
    /// Errors: a port is taken, or the system has no sockets.
    pub fn open(mut endpoints: Endpoints, brokers: impl Iterator<Item = BrokerId>, now: Instant) -> Result<Self, AddressError> {
        let failed = |address, why: std::io::Error| AddressError::Taken { address, why: why.to_string() };
        let first = endpoints.listener(BrokerId(1));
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
        })
    }

    /// What the scenario says about sockets.
    pub(crate) fn set_up(&mut self, settings: HostSettings) {
        self.settings = settings;
    }

    /// Lets the ports have TLS, SASL or both.
    pub(crate) fn protect(&mut self, security: PortSecurity) {
        self.security = security;
    }

    /// Makes this the cluster `name` of two. Both worlds have one time if they are given the same `clock`: a moment on the clock of the
    /// wall, and their time at it, which neither has passed.
    pub fn join(&mut self, name: &str, other: OtherCluster, clock: (std::time::Instant, Instant)) {
        self.settings.cluster_id = cluster_id(name);
        (self.other, self.began) = (Some(other), clock);
    }

    /// The addresses of the brokers.
    #[must_use]
    pub fn endpoints(&self) -> &Endpoints {
        &self.endpoints
    }

    /// Wakes this host from another thread.
    #[must_use]
    pub fn caller(&self) -> Caller {
        self.caller.clone()
    }

    /// Whether the trace of the session has had room for everything until now.
    #[must_use]
    pub fn is_recording(&self) -> bool {
        self.recording.is_open()
    }

    /// The `client.id`s of the programs with an open connection.
    pub(crate) fn connected(&self) -> BTreeSet<String> {
        let is_connected = |client: &Option<ProcessId>| self.connections.values().any(|one| Some(one.client) == *client);
        self.applications.iter().filter(|(_, client)| is_connected(client)).map(|(name, _)| name.clone()).collect()
    }

    /// The connection of the record that an event has told of last.
    pub(crate) fn last_sender(&self) -> ConnectionNumber {
        self.recording.last_sender()
    }

    fn now(&self) -> Instant {
        let passed = u64::try_from(self.began.0.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.began.1.plus(Duration(passed))
    }

    /// Lets the world's time pass until now, if nothing is left to do before.
    fn pass_time(&self, world: &mut World) {
        let now = self.now().min(self.limit);
        if world.next_time().is_none_or(|next| next > now) {
            let turn = world.begin_by(now);
            assert!(turn.is_none(), "nothing is due by now");
        }
    }

    /// Opens and closes ports as their brokers start and end.
    fn follow_brokers(&mut self, world: &World) {
        let now = self.now();
        for port in &mut self.ports {
            if port.follow(world.reach(ProcessId::Broker(port.broker)), now, &self.poll, &self.endpoints) {
                // The others learn of it through the world.
                let broker = port.broker;
                self.connections.retain(|_, connection| connection.broker != broker || connection.number.is_some());
            }
        }
    }

    fn accept(&mut self, broker: usize, world: &World) {
        let Some(port) = self.ports.iter().find(|port| usize::from(port.broker.0) == broker) else { return };
        let Some(listener) = &port.listener else { return };
        // A machine without power accepts nothing: its clients wait until they give up.
        if world.reach(ProcessId::Broker(port.broker)) != Reachable::Yes {
            return;
        }
        let Some(limits) = self.settings.limits(port.broker, world) else { return };
        while let Ok((mut socket, peer)) = listener.accept() {
            let peer = peer.ip();
            let is_of_client = |one: &&ClientConnection| one.broker == port.broker && is_same(one.peer, peer);
            // As Kafka, which closes it without a word.
            if self.connections.values().filter(is_of_client).count() >= limits.per_ip {
                continue;
            }
            let token = self.next_connection;
            let interest = Interest::READABLE | Interest::WRITABLE;
            let is_registered = self.poll.registry().register(&mut socket, Token(token), interest).is_ok();
            // An answer should not wait for the next one.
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

    /// Hands the answers of brokers to the requests that wait for them.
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
                    if let Some(sends) = pending.sends.take() {
                        sends.answered(&response, connection.client, world);
                    }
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

    /// The broker has answered everything that a request needs.
    fn finish(&mut self, token: usize, world: &mut World) -> Result<(), End> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let Some(Pending { address, responses, finish, .. }) = connection.pending.take() else { return Ok(()) };
        let Some(cluster) = BrokerCluster::seen_by(
            connection.broker,
            world,
            (&self.endpoints, &self.settings),
            (connection.local, connection.identity.as_deref()),
        ) else {
            return Err(End::Gone);
        };
        let plan = finish(responses, &cluster);
        connection.login_failure = None;
        self.follow(token, plan, address, world)
    }

    /// Serves the requests of a connection, as far as they have arrived.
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

    /// Begins to serve a request.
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
            connection.client = *process;
            self.numbers.insert(number, token);
            connection.introduce(&self.security, world);
        }
        let port = self.ports.iter().find(|port| port.broker == connection.broker).ok_or(End::Gone)?;
        // A broker that is down says nothing, and its client waits.
        let cluster = BrokerCluster::seen_by(connection.broker, world, told, (connection.local, connection.identity.as_deref()))
            .ok_or(End::Gone)?;
        // The header of this one answer never has tagged fields, since its client may not know whether the broker understands its version.
        let address =
            Address { correlation_id: header.correlation_id, is_flexible: at.is_flexible && key != versions::KEY, is_bare: false };
        match connection.sasl.as_mut().map(|sasl| sasl.step((key, at), &mut input, &self.security, &cluster, connection.last_used))
        {
            None | Some(SaslStep::Serve) => {}
            Some(step) => return self.follow_login(token, step, address, world),
        }
        let call = ClientCall { at, client: &client, cluster, fetch_max, vault: &self.security.vault, sessions: &port.sessions };
        let plan = apis::begin(key, &mut input, &call).map_err(|_| End::Refused)?;
        if let Some(connection) = self.connections.get_mut(&token)
            && let Some(number) = connection.number
            && world.harms_answers()
            && !plan.is_request_of(key)
        {
            connection.is_in_parts = true;
            world.begin_call(number, u8::try_from(key).unwrap_or(u8::MAX));
        }
        let plan = match plan {
            // What the host can answer by itself has to cross the line as well, or it would pass a cut.
            CallPlan::Answer(body) if is_far && key != versions::KEY => {
                CallPlan::ask(MetadataRequest::default(), |_: MetadataResponse, _| CallPlan::Answer(body))
            }
            plan => plan,
        };
        self.follow(token, plan, address, world)
    }

    fn follow(&mut self, token: usize, plan: CallPlan, address: Address, world: &mut World) -> Result<(), End> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let correlation = CorrelationId(address.correlation_id.cast_unsigned());
        match plan {
            CallPlan::Answer(body) => {
                let is_in_parts = std::mem::take(&mut connection.is_in_parts);
                if is_in_parts && connection.number.is_some_and(|number| world.end_call(number)) {
                    // A fault of the world may harm the answer, so the last word is the broker's.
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
                    "a client speaks {protocol} to the brokers' ports, which have Kafka's protocol without encryption{}",
                    if protocol == "TLS" { "; --tls gives them TLS" } else { "" }
                ));
            }
            End::NotServed { key, version, client } => self.report_refusal(key, version, &client),
            End::Insecure(what) => self.report(format!("refused: a client {what}")),
            End::NotKafka(_) | End::Gone | End::Refused => {}
        }
        self.end(token, world);
    }

    /// Says once for each client which requests it does without.
    fn report_refusal(&mut self, key: i16, version: i16, client: &str) {
        // Random bytes are no request.
        let Some((_, name)) = NAMES.iter().find(|(known, _)| *known == key) else { return };
        let client = if client.is_empty() { "a client" } else { client };
        let is_known = apis::SERVED.contains(&key);
        let what = if is_known { format!("{name} in version {version}") } else { (*name).to_owned() };
        self.report(format!("{client} asks for {what}, which is not served"));
    }

    /// Closes the connections that were idle for `connections.max.idle.ms`.
    fn close_idle(&mut self, world: &mut World) {
        let now = self.now();
        if now < self.next_idle_check {
            return;
        }
        self.next_idle_check = now.plus(IDLE_CHECK);
        let brokers = self.ports.iter().filter_map(|port| Some((port.broker, self.settings.limits(port.broker, world)?.idle)));
        let limits: BTreeMap<BrokerId, Duration> = brokers.collect();
        let is_idle = |one: &ClientConnection| {
            // One that waits for its answer is not.
            let limit = limits.get(&one.broker).filter(|_| one.pending.is_none() && one.parked.is_none());
            limit.is_some_and(|limit| now.since(one.last_used) >= *limit)
        };
        let idle: Vec<usize> = self.connections.iter().filter(|(_, one)| is_idle(one)).map(|(token, _)| *token).collect();
        idle.into_iter().for_each(|token| self.end(token, world));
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

    /// Looks after the sockets that have something to say.
    fn look_after_sockets(&mut self, wait: Wait, world: &mut World) {
        // An interrupted wait is a short one.
        let _ = self.poll.poll(&mut self.events, Some(wait));
        let events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        for event in &events {
            let token = event.token().0;
            if token >= CONNECTIONS {
                let Some(connection) = self.connections.get_mut(&token) else { continue };
                connection.is_readable |= event.is_readable() || event.is_read_closed();
                // A client that closes its connection does not wait for its answer any more.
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

    /// Closes the connection with the longest incomplete request, when all together take too much memory.
    fn limit_buffers(&mut self, world: &mut World) {
        while self.connections.values().map(ClientConnection::buffered).sum::<usize>() > BUFFERED_MAX {
            let largest = self.connections.iter().max_by_key(|(_, connection)| connection.buffered()).map(|(token, _)| *token);
            let Some(token) = largest else { return };
            self.end(token, world);
        }
    }

    /// Serves the requests whose applications have their processes now.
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

/// Leaves out of an answer what its client will ask for again. Until it is written, it shares the memory of the log.
fn keep_one_batch(fetched: &mut FetchResponse) {
    let with_records = fetched.partitions.iter_mut().filter(|partition| !partition.batches.is_empty());
    with_records.enumerate().for_each(|(index, partition)| partition.batches.truncate(usize::from(index == 0)));
}

impl Gate for Host {
    fn exchange(&mut self, world: &mut World, until: Instant) -> Pace {
        self.limit = until;
        self.deliver(world);
        self.resume_parked(world);
        self.follow_brokers(world);
        if let Err(why) = self.security.follow(world, &mut self.ports.iter().map(|port| port.broker)) {
            self.caller.note(why);
        }
        self.close_idle(world);
        let next = world.next_time().map_or(until, |next| next.min(until));
        let is_busy = world.has_arrivals() || !self.parked.is_empty();
        let wait = if is_busy { Duration::ZERO } else { Duration(next.since(self.now()).0.saturating_sub(AHEAD.0)).min(WAIT_MAX) };
        self.look_after_sockets(Wait::from_micros(wait.0), world);
        // A command takes effect at the time of the world, which stands still while nothing happens in it: all servers may be down.
        if self.caller.is_calling() {
            self.pass_time(world);
        }
        let waiting = self.applications.iter().filter(|(_, process)| process.is_none() && !self.parked.is_empty());
        Pace {
            newcomers: waiting.map(|(name, _)| name.clone()).collect(),
            is_called: self.caller.is_calling(),
            // An answer that a fault holds back must not come early, however short its delay is.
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
