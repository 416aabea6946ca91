//! A cluster of servers on a perfect network, where every message has the same latency and is only
//! lost if a test drops it. A test can also deliver messages manually and advance one server's
//! clock independently.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tribunal::choice::{Choices, Randomness};
use tribunal::config::{BrokerConfig, Profile, TopicConfig, Variants};
use tribunal::context::{Context, Effect, Input, Machine, Message, Payload, ReplyTo};
use tribunal::event::{ConnectionNumber, Event, Fact, Purpose};
use tribunal::ids::{BrokerId, CorrelationId, ProcessId, Step};
use tribunal::node::{Node, NodeSetup};
use tribunal::protocol::{Request, Response};
use tribunal::sim::disk::SimDisk;
use tribunal::time::{Duration, Instant};

use super::Server;

/// The process ID that the test uses when it acts as a client. The test also stands in for every
/// other process that is not a server in the cluster.
pub const CLIENT: ProcessId = ProcessId::Client(1);

/// The servers' configuration.
#[derive(Clone)]
pub struct Settings {
    pub controllers: Vec<ProcessId>,
    pub config: BrokerConfig,
    /// Per-server overrides in the configuration file.
    pub broker_config: BTreeMap<ProcessId, Vec<(String, String)>>,
    pub topic_defaults: TopicConfig,
    pub variants: Variants,
}

/// A state machine that a test cluster can start.
pub trait ClusterNode: Machine {
    /// The kind of connection that is reset immediately when a process of this type crashes. If
    /// this is `None`, peers do not detect the crash until they next send a message to the process.
    const RESET: Option<Purpose> = None;

    fn build(process: ProcessId, settings: &Settings) -> Self;
}

impl ClusterNode for Node {
    fn build(process: ProcessId, settings: &Settings) -> Self {
        let mut config = settings.config.clone();
        for (key, value) in settings.broker_config.get(&process).into_iter().flatten() {
            config.set(key, value).expect("the setting is valid for a broker");
        }
        let Settings { controllers, topic_defaults, variants, .. } = settings.clone();
        Self::new(Arc::new(NodeSetup { process, controllers, config, topic_defaults, variants }))
    }
}

/// An in-flight message.
#[derive(Clone, Debug)]
pub struct Envelope {
    pub from: ProcessId,
    pub to: ProcessId,
    /// The message's connection. A response on a closed connection is lost.
    pub connection: ConnectionNumber,
    pub message: Message,
    arrives_at: Instant,
}

/// The servers, the in-flight messages and the event history.
pub struct Cluster<M = Node> {
    pub now: Instant,
    pub settings: Settings,
    pub events: Vec<Event>,
    /// The responses sent to processes that the test impersonates, each with its time, sender and
    /// recipient.
    pub responses: Vec<ReceivedResponse>,
    /// The reasons why servers halted, collected only if the test expects halts.
    pub halts: Option<Vec<(ProcessId, String)>>,
    pub in_flight: Vec<Envelope>,
    pub latency: Duration,
    pub choices: Choices,
    servers: BTreeMap<ProcessId, ServerSlot<M>>,
    failed_links: BTreeSet<(ProcessId, ProcessId)>,
    closed: BTreeMap<(ProcessId, ProcessId, Purpose), u32>,
    next_correlation: u32,
    next_step: Step,
}

/// A response that was sent to the test.
pub struct ReceivedResponse {
    pub from: ProcessId,
    pub to: ProcessId,
    pub correlation: CorrelationId,
    pub response: Response,
}

/// A server's slot in the cluster, which keeps the disk and the crash count across restarts.
struct ServerSlot<M> {
    server: Server<M>,
    is_up: bool,
    crash_count: u32,
    /// The simulated time at which the server's own clock read zero. This time is negative if the
    /// test has moved the server's clock ahead of the cluster's clock.
    clock_origin: i64,
}

impl<M: ClusterNode> ServerSlot<M> {
    fn local_time(&self, now: Instant) -> Instant {
        Instant(
            u64::try_from(signed(now) - self.clock_origin).expect("the local time is not negative"),
        )
    }

    fn next_deadline(&self) -> Option<i64> {
        self.server
            .machine
            .next_deadline()
            .filter(|_| self.is_up)
            .map(|due| signed(due) + self.clock_origin)
    }
}

fn signed(at: Instant) -> i64 {
    i64::try_from(at.0).expect("the time fits in an i64")
}

impl Cluster {
    /// Creates a cluster with one controller and the `fast` profile. No server is started yet.
    pub fn new() -> Self {
        Self::with_controllers(1, Choices::new(1, Randomness::None, &[]))
    }

    /// Starts one controller and `brokers` brokers.
    pub fn start_all(&mut self, brokers: u16) {
        self.start(ProcessId::Controller(1));
        for number in 1..=brokers {
            self.start(ProcessId::Broker(BrokerId(number)));
        }
    }
}

/// Returns a configuration in which an idle controller writes no records, which keeps small tests
/// small.
#[must_use]
pub fn quiet_config() -> BrokerConfig {
    BrokerConfig { metadata_max_idle_interval: Duration::ZERO, ..BrokerConfig::of(Profile::Fast) }
}

impl<M: ClusterNode> Cluster<M> {
    /// Creates a cluster with the given number of controllers. No server is started yet.
    pub fn with_controllers(controllers: u16, choices: Choices) -> Self {
        Self {
            now: Instant::ZERO,
            settings: Settings {
                controllers: (1..=controllers).map(ProcessId::Controller).collect(),
                config: quiet_config(),
                broker_config: BTreeMap::new(),
                topic_defaults: TopicConfig::of(Profile::Fast),
                variants: Variants::default(),
            },
            events: Vec::new(),
            responses: Vec::new(),
            halts: None,
            in_flight: Vec::new(),
            latency: Duration::from_millis(1),
            choices,
            servers: BTreeMap::new(),
            failed_links: BTreeSet::new(),
            closed: BTreeMap::new(),
            next_correlation: 0,
            next_step: Step(0),
        }
    }

    /// Starts or restarts a server.
    pub fn start(&mut self, process: ProcessId) {
        let machine = M::build(process, &self.settings);
        let clock_origin = signed(self.now);
        match self.servers.get_mut(&process) {
            Some(slot) => {
                (slot.server.machine, slot.server.incarnation) =
                    (machine, slot.server.incarnation.next());
                (slot.is_up, slot.clock_origin) = (true, clock_origin);
                slot.server.kill_after(None);
            }
            None => {
                let server = Server::with_choices(process, machine, self.choices.clone());
                self.servers.insert(
                    process,
                    ServerSlot { server, is_up: true, crash_count: 0, clock_origin },
                );
            }
        }
        self.step(process, Input::Started);
    }

    /// Crashes a process. The process's disk keeps everything that was written.
    pub fn crash(&mut self, process: ProcessId) {
        let Some(slot) = self.servers.get_mut(&process).filter(|slot| slot.is_up) else { return };
        (slot.is_up, slot.crash_count) = (false, slot.crash_count + 1);
        self.in_flight.retain(|envelope| envelope.to != process);
    }

    /// Limits a server's remaining side effects to `effects`. Any further side effects are
    /// suppressed until the server is restarted.
    pub fn kill_after(&mut self, process: ProcessId, effects: u32) {
        self.servers
            .get_mut(&process)
            .expect("the server has been started")
            .server
            .kill_after(Some(effects));
    }

    /// Crashes a process and drops its in-flight messages. If `resets_connections` is true,
    /// connected peers are notified.
    pub fn kill(&mut self, process: ProcessId, resets_connections: bool) {
        self.crash(process);
        self.in_flight.retain(|envelope| envelope.from != process);
        if resets_connections {
            self.reset(process);
        }
    }

    fn reset(&mut self, process: ProcessId) {
        let Some(purpose) = M::RESET else { return };
        let others: Vec<ProcessId> =
            self.servers.keys().copied().filter(|second| *second != process).collect();
        for second in others {
            self.enqueue(
                process,
                second,
                ConnectionNumber(0),
                Message::Disconnected { from: process, purpose },
            );
        }
    }

    /// Returns the disk of a process that has been started at least once.
    pub fn disk(&mut self, process: ProcessId) -> &mut SimDisk {
        &mut self.servers.get_mut(&process).expect("the server has been started").server.disk
    }

    /// Delivers an input to a server, as a scenario would.
    pub fn deliver_input(&mut self, process: ProcessId, input: Input) {
        self.step(process, input);
    }

    /// Returns a server's state machine if the server is running.
    pub fn node(&self, process: ProcessId) -> Option<&M> {
        self.servers.get(&process).filter(|slot| slot.is_up).map(|slot| &slot.server.machine)
    }

    /// Returns all servers, with `None` in place of the state machine for servers that are down.
    pub fn nodes(&self) -> impl Iterator<Item = (ProcessId, Option<&M>)> {
        self.servers.keys().map(|process| (*process, self.node(*process)))
    }

    /// Blocks all traffic between two processes in both directions.
    pub fn partition_link(&mut self, first: ProcessId, second: ProcessId) {
        self.failed_links.extend([(first, second), (second, first)]);
    }

    pub fn heal(&mut self) {
        self.failed_links.clear();
    }

    /// Sends a client's request to a server.
    pub fn send_request(
        &mut self,
        server: ProcessId,
        request: impl Into<Request>,
    ) -> CorrelationId {
        self.send_request_as(CLIENT, server, request.into())
    }

    /// Sends a request on behalf of a process that the test impersonates.
    pub fn send_request_as(
        &mut self,
        from: ProcessId,
        server: ProcessId,
        request: Request,
    ) -> CorrelationId {
        self.next_correlation += 1;
        let correlation = CorrelationId(self.next_correlation);
        let connection = ConnectionNumber(0);
        let reply_to = ReplyTo {
            client: from,
            connection,
            purpose: Purpose::Client,
            correlation,
            origin: Step::NONE,
        };
        self.enqueue(from, server, connection, Message::Request { from, reply_to, request });
        correlation
    }

    /// Sends a client's request and delivers it immediately.
    pub fn send_request_now(&mut self, server: ProcessId, request: Request) {
        self.send_request(server, request);
        let envelope = self.in_flight.pop().expect("the request is in flight");
        self.deliver(envelope);
    }

    /// Returns the response to a request, if it has arrived.
    pub fn response(&self, correlation: CorrelationId) -> Option<&Response> {
        self.responses
            .iter()
            .find(|response| response.correlation == correlation)
            .map(|response| &response.response)
    }

    /// Advances time by `duration`, processing messages and deadlines in order.
    pub fn run(&mut self, duration: Duration) {
        let until = self.now.plus(duration);
        loop {
            let arrives_at = self
                .in_flight
                .iter()
                .enumerate()
                .map(|(nth, envelope)| (envelope.arrives_at, nth))
                .min();
            let due = self
                .servers
                .iter()
                .filter_map(|(id, slot)| Some((slot.next_deadline()?, *id)))
                .min();
            match (arrives_at, due) {
                (Some((at, nth)), due)
                    if at <= until && due.is_none_or(|(due, _)| signed(at) < due) =>
                {
                    self.now = self.now.max(at);
                    let envelope = self.in_flight.remove(nth);
                    self.deliver(envelope);
                }
                (_, Some((due, process))) if due <= signed(until) => {
                    self.now = self.now.max(Instant(u64::try_from(due).unwrap_or(0)));
                    self.step(process, Input::Deadline);
                }
                _ => break,
            }
        }
        self.now = until;
    }

    /// Delivers all in-flight messages and any messages that they trigger, without advancing time.
    pub fn deliver_all(&mut self) {
        while !self.in_flight.is_empty() {
            let envelope = self.in_flight.remove(0);
            self.deliver(envelope);
        }
    }

    /// Advances one server's clock and fires its expired timers, without delivering any messages.
    pub fn elapse(&mut self, process: ProcessId, duration: Duration) {
        let now = self.now;
        let mut left = i64::try_from(duration.0).expect("the duration fits in an i64");
        while let Some(wait) = self
            .servers
            .get(&process)
            .and_then(ServerSlot::next_deadline)
            .map(|due| (due - signed(now)).max(0))
        {
            if wait > left {
                break;
            }
            left -= wait;
            self.servers.get_mut(&process).expect("the server exists").clock_origin -= wait;
            self.step(process, Input::Deadline);
        }
        if let Some(slot) = self.servers.get_mut(&process) {
            slot.clock_origin -= left;
        }
    }

    /// Returns the time until a server's next deadline.
    pub fn time_to_deadline(&self, process: ProcessId) -> Option<Duration> {
        let due = self.servers.get(&process)?.next_deadline()?;
        Some(Duration(u64::try_from(due - signed(self.now)).unwrap_or(0)))
    }

    /// Returns the events of `process` in order.
    pub fn facts_of(&self, process: ProcessId) -> impl Iterator<Item = &Fact> {
        self.events.iter().filter(move |event| event.process == process).map(|event| &event.fact)
    }

    /// Delivers a message, unless the message is lost or the recipient is down.
    pub fn deliver(&mut self, envelope: Envelope) {
        let Envelope { from, to, connection, message, .. } = envelope;
        if self.failed_links.contains(&(from, to)) {
            return;
        }
        if !self.servers.contains_key(&to) {
            if let Message::Response { correlation, response, .. } = message {
                self.responses.push(ReceivedResponse { from, to, correlation, response });
            }
        } else if self.node(to).is_some() {
            let is_stale = match &message {
                Message::Response { purpose, .. } => {
                    self.connection(to, from, *purpose) != connection
                }
                Message::Request { .. }
                | Message::Disconnected { .. }
                | Message::Unconnected { .. } => false,
            };
            if !is_stale {
                self.step(to, Input::Message(message));
            }
        } else if let Message::Request { reply_to, .. } = message {
            self.enqueue(
                to,
                from,
                connection,
                Message::Disconnected { from: to, purpose: reply_to.purpose },
            );
        }
    }

    fn step(&mut self, process: ProcessId, input: Input) {
        self.with_node(process, |machine, cx| machine.step(input, cx));
    }

    /// Runs `action` on a running server and sends the resulting messages.
    pub fn with_node(&mut self, process: ProcessId, action: impl FnOnce(&mut M, &mut Context<'_>)) {
        let Some(slot) = self.servers.get_mut(&process).filter(|slot| slot.is_up) else { return };
        slot.server.now = slot.local_time(self.now);
        slot.server.out.next_step = self.next_step;
        slot.server.with_context_at(self.now, action);
        self.next_step = slot.server.out.next_step;
        let (events, effects) = slot.server.take_output();
        self.events.extend(events);
        for effect in effects {
            self.apply_effect(process, effect);
        }
    }

    fn apply_effect(&mut self, from: ProcessId, effect: Effect) {
        match effect {
            Effect::Send(sent) => match sent.payload {
                Payload::Request { purpose, correlation, request } => {
                    let connection = self.connection(from, sent.to, purpose);
                    let reply_to = ReplyTo {
                        client: from,
                        connection,
                        purpose,
                        correlation,
                        origin: sent.origin,
                    };
                    self.enqueue(
                        from,
                        sent.to,
                        connection,
                        Message::Request { from, reply_to, request },
                    );
                }
                Payload::Response {
                    reply_to: ReplyTo { client, purpose, correlation, connection, .. },
                    response,
                } => {
                    self.enqueue(
                        from,
                        client,
                        connection,
                        Message::Response { from, purpose, correlation, response },
                    );
                }
            },
            Effect::Close { server, purpose } => {
                *self.closed.entry((from, server, purpose)).or_insert(0) += 1;
            }
            Effect::Disconnect { reply_to: ReplyTo { client, purpose, connection, .. } } => {
                self.enqueue(from, client, connection, Message::Disconnected { from, purpose });
            }
            Effect::RefuseLogin { .. } => unreachable!("these tests use no authentication"),
            Effect::Mute { .. } => unreachable!("these tests set no quotas"),
            Effect::Watch(_) => unreachable!("these tests have no share sessions"),
            Effect::HandOver(reply) => {
                unreachable!("these tests have no services, but one got {reply:?}")
            }
            Effect::Halt { why } => {
                self.halts
                    .as_mut()
                    .unwrap_or_else(|| panic!("{from} halted: {why}"))
                    .push((from, why));
                self.crash(from);
                self.reset(from);
            }
            Effect::Exit => {
                self.halts
                    .iter_mut()
                    .for_each(|halts| halts.push((from, "ends in order".to_owned())));
                self.crash(from);
                self.reset(from);
            }
        }
    }

    /// Returns the number that identifies a client's connection to a server. A new connection
    /// number is used after every crash or disconnect.
    fn connection(
        &self,
        client: ProcessId,
        server: ProcessId,
        purpose: Purpose,
    ) -> ConnectionNumber {
        let crash_count = |process| self.servers.get(&process).map_or(0, |slot| slot.crash_count);
        let closed = self.closed.get(&(client, server, purpose)).copied().unwrap_or(0);
        ConnectionNumber(closed + crash_count(client) + crash_count(server))
    }

    fn enqueue(
        &mut self,
        from: ProcessId,
        to: ProcessId,
        connection: ConnectionNumber,
        message: Message,
    ) {
        let envelope =
            Envelope { from, to, connection, message, arrives_at: self.now.plus(self.latency) };
        // Even when the test delivers messages manually, responses to the test itself are delivered
        // automatically.
        if self.latency == Duration::ZERO && !self.servers.contains_key(&to) {
            self.deliver(envelope);
        } else {
            self.in_flight.push(envelope);
        }
    }
}
