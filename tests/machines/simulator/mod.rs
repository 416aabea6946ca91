//! Tests the simulator. The `messages` module uses state machines that do nothing, and the `runs`
//! module runs complete scenarios.
#![allow(clippy::indexing_slicing, reason = "a test that finds nothing there fails, as it should")]

mod bounds;
mod messages;
mod runs;

use tribunal::choice::Distribution;
use tribunal::client::admin::AdminSetup;
use tribunal::client::producer::ProducerSetup;
use tribunal::config::{ProducerConfig, Profile, Variants};
use tribunal::context::{Effect, Outgoing, Payload, ReplyTo};
use tribunal::event::{
    Acks, CloseReason, ConnectionNumber, CrashKind, DropReason, Event, Fact, NetworkFact, Purpose,
};
use tribunal::ids::{BrokerId, BrokerSet, CorrelationId, ProcessId, Step};
use tribunal::protocol::{MetadataRequest, MetadataResponse, ProduceRequest, Request};
use tribunal::scenario::{DiskSpec, NetworkSpec, ProducerSpec, Scenario};
use tribunal::sim::world::World;
use tribunal::time::{Duration, Instant};
use tribunal_core::scenario::internal::{Action, Effect as FaultEffect, Fault, Selector};

const B1: ProcessId = ProcessId::Broker(BrokerId(1));
const B2: ProcessId = ProcessId::Broker(BrokerId(2));
const P1: ProcessId = ProcessId::Client(1);
const BASE: &str = "name = 'test'\nduration = '2s'\nprofile = 'fast'\n\
                    cluster = { brokers = 3, config = { 'auto.create.topics.enable' = true } }";

/// Builds a scenario with three brokers, one controller, a producer and an admin client, in which
/// every message takes exactly 1 ms.
pub(super) fn scenario() -> Scenario {
    let millisecond = Distribution::Range { low: 1_000, high: 1_000, quiet: 1_000 };
    let fast = Distribution::Range { low: 10, high: 10, quiet: 10 };
    let producer = ProducerSetup {
        process: P1,
        name: "p1".to_owned(),
        bootstrap: vec![BrokerId(1)],
        config: ProducerConfig { enable_idempotence: false, ..ProducerConfig::of(Profile::Fast) },
        topic: "orders".to_owned(),
        partition: None,
        transactions: None,
        variants: Variants::default(),
    };
    let admin = AdminSetup {
        process: ProcessId::Client(2),
        name: "admin".to_owned(),
        bootstrap: vec![BrokerId(1)],
        request_timeout: Duration::from_secs(3),
        retry_backoff: Duration::from_millis(100),
        api_timeout: Duration::from_secs(6),
    };
    Scenario {
        seed: 1,
        heal_time: Duration::from_secs(1),
        network: NetworkSpec { latency: millisecond, between: Vec::new() },
        disk: DiskSpec { write: fast, read: fast, sync: fast },
        admin,
        producers: vec![ProducerSpec {
            setup: producer,
            start: Instant::ZERO,
            sends: Vec::new(),
            calls: Vec::new(),
            load: None,
        }],
        ..tribunal_tests::parse_valid(BASE)
    }
}

/// Builds a scripted fault.
pub(super) fn fault(at_us: u64, action: Action, duration_us: Option<u64>) -> Fault {
    let mut fault = Fault::new(Instant(at_us), action, duration_us.map(Duration));
    fault.line = 1;
    fault
}

fn partition_link(at_us: u64, from: ProcessId, to: ProcessId, duration_us: u64) -> Fault {
    let action =
        FaultEffect::PARTITION.between(vec![Selector::Process(from)], vec![Selector::Process(to)]);
    fault(at_us, action, Some(duration_us))
}

fn crash(at_us: u64, kind: CrashKind, duration_us: u64) -> Fault {
    let effect = match kind {
        CrashKind::Process => FaultEffect::Crash,
        CrashKind::Power => FaultEffect::PowerOff,
        CrashKind::DiskReplaced => FaultEffect::ReplaceDisk,
    };
    fault(at_us, effect.on(vec![Selector::Process(B1)]), Some(duration_us))
}

/// A simulation whose state machines ignore their inputs.
struct SimHarness {
    world: World,
    correlation: u32,
}

impl SimHarness {
    fn new(scenario: &Scenario) -> Self {
        Self { world: World::new(scenario, scenario.seed, &[], false), correlation: 0 }
    }

    /// Runs the simulation up to the given time and returns the emitted events.
    fn run_until(&mut self, at_us: u64) -> Vec<Event> {
        while let Some(turn) = self.world.begin_by(Instant(at_us)) {
            self.world.end(turn);
        }
        let mut events = Vec::new();
        self.world.take_events(&mut events);
        events.into_iter().map(|(event, _)| event).collect()
    }

    /// Sends a request directly, without calling a state machine, and returns the step number that
    /// identifies the message.
    fn send(&mut self, from: ProcessId, to: ProcessId) -> Step {
        self.request(from, to, Request::Metadata(MetadataRequest::default()))
    }

    /// Sends a request that expects no response.
    fn send_one_way(&mut self, from: ProcessId, to: ProcessId) -> Step {
        let request = ProduceRequest {
            acks: Acks::None,
            timeout: Duration(1),
            transactional_id: None,
            adds_own_partitions: false,
            partitions: Vec::new(),
        };
        self.request(from, to, request.into())
    }

    fn request(&mut self, from: ProcessId, to: ProcessId, request: Request) -> Step {
        self.correlation += 1;
        let sent = Step(1_000_000 + self.correlation);
        let payload = Payload::Request {
            purpose: Purpose::Client,
            correlation: CorrelationId(self.correlation),
            request,
        };
        self.world.act(from, vec![Effect::Send(Outgoing { sent, origin: sent, to, payload })]);
        sent
    }

    /// Closes a client's connection.
    fn close(&mut self, from: ProcessId, to: ProcessId) {
        self.world.act(from, vec![Effect::Close { server: to, purpose: Purpose::Client }]);
    }

    /// Responds to a request that a server received on a connection.
    fn respond(&mut self, server: ProcessId, client: ProcessId, connection: u32) -> Step {
        self.correlation += 1;
        let sent = Step(1_000_000 + self.correlation);
        let response = MetadataResponse { brokers: BrokerSet::EMPTY, topics: Vec::new() };
        let reply_to = ReplyTo {
            client,
            connection: ConnectionNumber(connection),
            purpose: Purpose::Client,
            correlation: CorrelationId(0),
            origin: Step::NONE,
        };
        let payload = Payload::Response { reply_to, response: response.into() };
        self.world.act(
            server,
            vec![Effect::Send(Outgoing { sent, origin: Step::NONE, to: client, payload })],
        );
        sent
    }
}

fn deliveries(events: &[Event]) -> Vec<(u64, Step)> {
    let facts = events.iter().filter_map(|event| match &event.fact {
        Fact::Network(NetworkFact::MessageDelivered { sent, .. }) => Some((event.at.0, *sent)),
        _ => None,
    });
    facts.collect()
}

fn drops(events: &[Event]) -> Vec<(Step, DropReason)> {
    let facts = events.iter().filter_map(|event| match &event.fact {
        Fact::Network(NetworkFact::MessageDropped { sent, why: reason, .. }) => {
            Some((*sent, *reason))
        }
        _ => None,
    });
    facts.collect()
}

fn held_messages(events: &[Event]) -> Vec<(Step, DropReason)> {
    let facts = events.iter().filter_map(|event| match &event.fact {
        Fact::Network(NetworkFact::MessageHeld { sent, why: reason, .. }) => Some((*sent, *reason)),
        _ => None,
    });
    facts.collect()
}

fn count(events: &[Event], predicate: impl Fn(&Fact) -> bool) -> usize {
    events.iter().filter(|event| predicate(&event.fact)).count()
}

fn count_closed(events: &[Event], expected: CloseReason) -> usize {
    count(events, |fact| {
        matches!(
            fact,
            Fact::Network(NetworkFact::ConnectionClosed { why: reason, .. }) if *reason == expected
        )
    })
}
