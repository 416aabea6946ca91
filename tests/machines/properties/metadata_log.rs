//! Property tests for the metadata log. Despite lost messages and crashes, every broker sees a
//! growing prefix of a single history.

use bytes::Bytes;
use proptest::prelude::{Strategy, any, prop, prop_oneof, proptest};
use tribunal::config::{BrokerConfig, Profile, Variants};
use tribunal::context::{Effect, Input, Machine, Message, Payload, ReplyTo};
use tribunal::controller::Controller;
use tribunal::controller::image::MetadataImage;
use tribunal::controller::records::MetadataRecord;
use tribunal::error::ErrorCode;
use tribunal::event::{ConnectionNumber, Fact, LogFact, Purpose};
use tribunal::ids::{
    BrokerId, CorrelationId, Incarnation, LeaderEpoch, Offset, ProcessId, Step, TopicPartition,
};
use tribunal::protocol::{
    BrokerRegistrationRequest, DivergingEpoch, FetchResponse, FetchedPartition, LeaderIdAndEpoch,
    Request, Response,
};
use tribunal::raft::{CommittedMetadata, Observer, ObserverSetup, RaftNode, RaftSetup};
use tribunal::record::{BatchBuilder, restamp};
use tribunal::time::{Duration, Instant, Timestamp};

use tribunal_tests::{Server, TestDisk, cases, quick_or};

use super::controller::machine as controller;

const LEADER: ProcessId = ProcessId::Controller(1);

/// A generated test action.
#[derive(Clone, Debug)]
enum Action {
    Write { broker: u16, incarnation: u32 },
    Wait { ms: u64 },
    DropMessages { messages: u32 },
    CrashLeader { after_effects: Option<u32>, power_loss: bool },
    CrashObserver { observer_index: usize, power_loss: bool },
}

fn actions() -> impl Strategy<Value = Action> {
    prop_oneof![
        4 => (5..60_u16, any::<u32>())
            .prop_map(|(broker, incarnation)| Action::Write { broker, incarnation }),
        4 => (0..150_u64).prop_map(|ms| Action::Wait { ms }),
        2 => (1..4_u32).prop_map(|messages| Action::DropMessages { messages }),
        1 => (prop::option::of(0..6_u32), any::<bool>())
            .prop_map(
                |(after_effects, power_loss)| Action::CrashLeader { after_effects, power_loss }
            ),
        1 => (0..2_usize, any::<bool>()).prop_map(
            |(observer_index, power_loss)| Action::CrashObserver { observer_index, power_loss }
        ),
    ]
}

/// A leader and two observers on a network with no latency.
struct Cluster {
    leader: Server<Controller>,
    observers: Vec<Follower>,
    messages_to_drop: u32,
    next_connection: u32,
    /// The longest history that any node has seen.
    history: Vec<(Offset, Bytes)>,
}

struct Follower {
    server: Server<Observer>,
    connection: ConnectionNumber,
    applied: Vec<(Offset, Bytes)>,
}

impl Cluster {
    fn new() -> Self {
        let follower = |id| {
            let server = Server::new(ProcessId::Broker(BrokerId(id)), observer(id));
            Follower { server, connection: ConnectionNumber(u32::from(id)), applied: Vec::new() }
        };
        let observers = vec![follower(1), follower(2)];
        let mut cluster = Self {
            leader: Server::new(LEADER, controller()),
            observers,
            messages_to_drop: 0,
            next_connection: 10,
            history: Vec::new(),
        };
        cluster.step_leader(Input::Started);
        for observer_index in 0..2 {
            cluster.step_observer(observer_index, Observer::start);
        }
        cluster
    }

    fn step_leader(&mut self, input: Input) {
        self.leader.with_context(|machine, cx| machine.step(input, cx));
        let (_, effects) = self.leader.take_output();
        for effect in effects {
            let Effect::Send(sent) = effect else { continue };
            let Payload::Response { reply_to, response } = sent.payload else { continue };
            let follower = self
                .observers
                .iter()
                .position(|follower| follower.connection == reply_to.connection);
            let Some(observer_index) = follower.filter(|_| !self.is_lost()) else { continue };
            let correlation = reply_to.correlation;
            self.step_observer(observer_index, |observer, cx| {
                observer.handle_response(LEADER, correlation, response, cx);
            });
        }
    }

    fn is_lost(&mut self) -> bool {
        let is_lost = self.messages_to_drop > 0;
        self.messages_to_drop = self.messages_to_drop.saturating_sub(1);
        is_lost
    }

    fn step_observer(
        &mut self,
        observer_index: usize,
        operation: impl FnOnce(&mut Observer, &mut tribunal::context::Context<'_>),
    ) {
        let follower = &mut self.observers[observer_index];
        follower.server.with_context(operation);
        let new = follower.server.with_context(Observer::drain_committed);
        assert_eq!(new.snapshot, None, "the test leader never writes a snapshot");
        follower.applied.extend(new.records);
        let shared = self.history.len().min(follower.applied.len());
        assert_eq!(
            self.history[..shared],
            follower.applied[..shared],
            "all observers apply the same records"
        );
        if follower.applied.len() > shared {
            self.history.clone_from(&follower.applied);
        }
        let (_, effects) = self.observers[observer_index].server.take_output();
        for effect in effects {
            match effect {
                Effect::Send(sent) => {
                    let Payload::Request { purpose, correlation, request } = sent.payload else {
                        continue;
                    };
                    if !self.is_lost() {
                        self.deliver(observer_index, purpose, correlation, request);
                    }
                }
                Effect::Close { .. } => self.reconnect(observer_index),
                Effect::Disconnect { .. }
                | Effect::RefuseLogin { .. }
                | Effect::Mute { .. }
                | Effect::Watch(_) => {
                    panic!("the quorum responds to every request")
                }
                Effect::Halt { why: reason } => panic!("{reason}"),
                Effect::Exit => panic!("no test requests a shutdown"),
                Effect::HandOver(_) => unreachable!("only services emit `HandOver`"),
            }
        }
    }

    fn deliver(
        &mut self,
        observer_index: usize,
        purpose: Purpose,
        correlation: CorrelationId,
        request: Request,
    ) {
        let client = ProcessId::Broker(BrokerId(
            u16::try_from(observer_index + 1).expect("the observer's broker ID fits in a u16"),
        ));
        let connection = self.observers[observer_index].connection;
        let reply_to = ReplyTo { client, connection, purpose, correlation, origin: Step::NONE };
        self.step_leader(Input::Message(Message::Request { from: client, reply_to, request }));
    }

    fn reconnect(&mut self, observer_index: usize) {
        self.observers[observer_index].connection = ConnectionNumber(self.next_connection);
        self.next_connection += 1;
    }

    fn advance(&mut self, span: Duration) {
        let end = self.leader.now.plus(span);
        loop {
            let observer_deadline = |follower: &Follower| follower.server.machine.next_deadline();
            let deadlines = self
                .observers
                .iter()
                .map(observer_deadline)
                .chain([self.leader.machine.next_deadline()]);
            let Some(now) = deadlines.flatten().min().filter(|due| *due <= end) else { break };
            self.set_clocks(now.max(self.leader.now));
            self.step_leader(Input::Deadline);
            for observer_index in 0..self.observers.len() {
                self.step_observer(observer_index, Observer::handle_deadline);
            }
        }
        self.set_clocks(end);
    }

    fn set_clocks(&mut self, now: Instant) {
        self.leader.now = now;
        for follower in &mut self.observers {
            follower.server.now = now;
        }
    }

    fn apply(&mut self, action: &Action) {
        match *action {
            Action::Write { broker, incarnation } => {
                self.write(BrokerId(broker), Incarnation(incarnation));
            }
            Action::Wait { ms } => self.advance(Duration::from_millis(ms)),
            Action::DropMessages { messages } => self.messages_to_drop = messages,
            Action::CrashLeader { after_effects, power_loss } => {
                if let (Some(effects), Some(due)) =
                    (after_effects, self.leader.machine.next_deadline())
                {
                    self.leader.kill_after(Some(effects));
                    self.set_clocks(due.max(self.leader.now));
                    self.step_leader(Input::Deadline);
                    self.leader.kill_after(None);
                }
                if power_loss {
                    self.leader.disk.lose_power_keeping(|_| 0);
                }
                self.leader.machine = controller();
                self.step_leader(Input::Started);
            }
            Action::CrashObserver { observer_index, power_loss } => {
                self.restart_observer(observer_index, power_loss);
            }
        }
    }

    fn write(&mut self, broker: BrokerId, incarnation: Incarnation) {
        let client = ProcessId::Broker(broker);
        let (connection, purpose, correlation) =
            (ConnectionNumber(0), Purpose::Heartbeat, CorrelationId(0));
        let reply_to = ReplyTo { client, connection, purpose, correlation, origin: Step::NONE };
        let request = BrokerRegistrationRequest {
            broker,
            incarnation,
            previous_broker_epoch: None,
            rack: None,
        }
        .into();
        self.step_leader(Input::Message(Message::Request { from: client, reply_to, request }));
    }

    fn restart_observer(&mut self, observer_index: usize, power_loss: bool) {
        self.reconnect(observer_index);
        let follower = &mut self.observers[observer_index];
        if power_loss {
            follower.server.disk.lose_power_keeping(|unsynced| unsynced / 2);
        }
        follower.applied.clear();
        follower.server.machine = observer(
            u16::try_from(observer_index + 1).expect("the observer's broker ID fits in a u16"),
        );
        self.step_observer(observer_index, Observer::start);
    }
}

fn observer(id: u16) -> Observer {
    Observer::new(ObserverSetup {
        me: BrokerId(id),
        voters: vec![LEADER],
        config: BrokerConfig::of(Profile::Fast),
    })
}

fn build_image(records: &[(Offset, Bytes)]) -> MetadataImage {
    let mut image = MetadataImage::default();
    for (offset, bytes) in records {
        image.apply(*offset, &MetadataRecord::decode(bytes).expect("the metadata record decodes"));
    }
    image
}

proptest! {
    #![proptest_config(cases(quick_or(75, 300)))]

    #[test]
    fn brokers_see_log_prefix_and_converge(story in prop::collection::vec(actions(), 1..50)) {
        let mut cluster = Cluster::new();
        for action in &story {
            cluster.apply(action);
        }
        cluster.messages_to_drop = 0;
        cluster.advance(Duration::from_secs(2));
        for follower in &cluster.observers {
            assert_eq!(&build_image(&follower.applied), cluster.leader.machine.image());
            assert_eq!(follower.server.machine.leader(), Some(LEADER));
        }
    }
}

/// Builds a metadata log batch with `count` records.
fn batch(base: u64, count: u64, epoch: u32) -> Bytes {
    let mut builder = BatchBuilder::new(Timestamp::RUN_START);
    for _ in 0..count {
        builder.append(Timestamp::RUN_START, None, Some(b"record"), &[]);
    }
    restamp(&builder.build(), Offset(base), LeaderEpoch(epoch), None)
}

fn fetched_partition(batches: Vec<Bytes>, high_watermark: u64) -> FetchedPartition {
    let empty =
        FetchedPartition::from_error(TopicPartition::METADATA, ErrorCode::InvalidRequest, None);
    FetchedPartition { error: None, high_watermark: Offset(high_watermark), batches, ..empty }
}

/// Responds to the pending fetch and returns the offset of the next fetch.
fn respond(
    server: &mut Server<Observer>,
    correlation: u32,
    item: FetchedPartition,
) -> Option<Offset> {
    let response = Response::Fetch(FetchResponse { error: None, partitions: vec![item] });
    server.with_context(|observer, cx| {
        observer.handle_response(LEADER, CorrelationId(correlation), response, cx);
    });
    let (_, effects) = server.take_output();
    effects.into_iter().find_map(|effect| match effect {
        Effect::Send(sent) => match sent.payload {
            Payload::Request { request: Request::Fetch(request), .. } => {
                request.partitions.first().map(|item| item.fetch_offset)
            }
            _ => None,
        },
        Effect::Close { .. }
        | Effect::Disconnect { .. }
        | Effect::RefuseLogin { .. }
        | Effect::Mute { .. }
        | Effect::Watch(_)
        | Effect::Halt { .. }
        | Effect::HandOver(_)
        | Effect::Exit => None,
    })
}

#[test]
fn observer_truncates_only_uncommitted_records() {
    let mut server = Server::new(ProcessId::Broker(BrokerId(1)), observer(1));
    server.with_context(Observer::start);
    let current_leader = LeaderIdAndEpoch { leader: BrokerId(3001), epoch: LeaderEpoch(3) };
    let rejection = FetchedPartition::from_error(
        TopicPartition::METADATA,
        ErrorCode::FencedLeaderEpoch,
        Some(current_leader),
    );
    assert_eq!(respond(&mut server, 0, rejection), Some(Offset(0)));
    let tail = vec![batch(0, 2, 3), batch(2, 2, 3), batch(4, 1, 3)];
    assert_eq!(respond(&mut server, 1, fetched_partition(tail, 2)), Some(Offset(5)));
    assert_eq!(server.with_context(Observer::drain_committed).records.len(), 2);

    let diverging_epoch = Some(DivergingEpoch { epoch: LeaderEpoch(3), end_offset: Offset(4) });
    assert_eq!(
        respond(
            &mut server,
            2,
            FetchedPartition { diverging_epoch, ..fetched_partition(Vec::new(), 2) }
        ),
        Some(Offset(4))
    );
    assert_eq!(
        respond(&mut server, 3, fetched_partition(vec![batch(4, 3, 4)], 7)),
        Some(Offset(7))
    );
    assert_eq!(
        server.with_context(Observer::drain_committed).records.last().map(|(offset, _)| *offset),
        Some(Offset(6))
    );
}

#[test]
fn observer_halts_instead_of_truncating_committed() {
    let mut server = Server::new(ProcessId::Broker(BrokerId(1)), observer(1));
    server.with_context(Observer::start);
    respond(&mut server, 0, fetched_partition(vec![batch(0, 4, 1)], 4));
    let diverging_epoch = Some(DivergingEpoch { epoch: LeaderEpoch(1), end_offset: Offset(2) });
    let item = FetchedPartition { diverging_epoch, ..fetched_partition(Vec::new(), 4) };
    let response = Response::Fetch(FetchResponse { error: None, partitions: vec![item] });
    server.with_context(|observer, cx| {
        observer.handle_response(LEADER, CorrelationId(1), response, cx);
    });
    let (_, effects) = server.take_output();
    assert!(matches!(effects.as_slice(), [Effect::Halt { .. }]), "{effects:?}");
}

#[test]
fn timed_out_fetch_is_retried_with_backoff() {
    let mut server = Server::new(ProcessId::Broker(BrokerId(1)), observer(1));
    server.with_context(Observer::start);
    let mut waits = Vec::new();
    for _ in 0..6 {
        server.take_output();
        server.now = server.machine.next_deadline().expect("the fetch has a timeout");
        server.with_context(Observer::handle_deadline);
        let (_, effects) = server.take_output();
        assert!(matches!(
            effects.as_slice(),
            [Effect::Close { server: LEADER, purpose: Purpose::MetadataFetcher }]
        ));
        let retry = server.machine.next_deadline().expect("the observer schedules a retry");
        waits.push(retry.since(server.now));
        server.now = retry;
        server.with_context(Observer::handle_deadline);
    }
    assert_eq!(waits, [50, 50, 50, 50, 50, 64].map(Duration::from_millis));
}

#[test]
fn observer_emits_records_replicated_event_for_fetched_batch() {
    let mut server = Server::new(ProcessId::Broker(BrokerId(1)), observer(1));
    server.with_context(Observer::start);
    let response = Response::Fetch(FetchResponse {
        error: None,
        partitions: vec![fetched_partition(vec![batch(0, 1, 1)], 1)],
    });
    server.with_context(|observer, cx| {
        observer.handle_response(LEADER, CorrelationId(0), response, cx);
    });
    let (events, _) = server.take_output();
    let is_replicated = |fact: &Fact| {
        matches!(
            fact,
            Fact::Log(LogFact::RecordsReplicated { partition: TopicPartition::METADATA, .. })
        )
    };
    assert_eq!(events.iter().filter(|event| is_replicated(&event.fact)).count(), 1);
}

/// Returns the observer's next request, if it sends one.
fn next_request(server: &mut Server<Observer>) -> Option<(CorrelationId, Request)> {
    let (_, effects) = server.take_output();
    effects.into_iter().find_map(|effect| match effect {
        Effect::Send(sent) => match sent.payload {
            Payload::Request { correlation, request, .. } => Some((correlation, request)),
            Payload::Response { .. } => None,
        },
        Effect::Close { .. }
        | Effect::Disconnect { .. }
        | Effect::RefuseLogin { .. }
        | Effect::Mute { .. }
        | Effect::Watch(_)
        | Effect::HandOver(_)
        | Effect::Exit => None,
        Effect::Halt { why: reason } => panic!("{reason}"),
    })
}

#[test]
fn lagging_observer_fetches_snapshot_in_chunks() {
    let mut config = BrokerConfig::of(Profile::Fast);
    config.quorum_fetch_snapshot_max_bytes = 100;
    let setup = RaftSetup {
        me: LEADER,
        voters: vec![LEADER],
        config: config.clone(),
        variants: Variants::default(),
    };
    let mut leader = Server::new(LEADER, RaftNode::new(setup));
    leader.with_context(RaftNode::start);
    for text in [b"one", b"two"] {
        leader.with_context(|raft, cx| raft.append([Bytes::from_static(text)], cx));
        leader.advance(Duration::from_millis(2));
        leader.with_context(RaftNode::handle_deadline);
        let end = leader.machine.committed();
        leader
            .with_context(|raft, cx| raft.write_snapshot(end, vec![Bytes::from_static(text)], cx));
    }
    leader.take_output();
    let machine = || {
        Observer::new(ObserverSetup {
            me: BrokerId(1),
            voters: vec![LEADER],
            config: config.clone(),
        })
    };
    let mut server = Server::new(ProcessId::Broker(BrokerId(1)), machine());
    server.with_context(Observer::start);

    let mut chunks = 0;
    for _ in 0..40 {
        let Some((correlation, request)) = next_request(&mut server) else { break };
        chunks += u32::from(matches!(request, Request::FetchSnapshot(_)));
        let (connection, purpose) = (ConnectionNumber(1), Purpose::MetadataFetcher);
        let reply_to = ReplyTo {
            client: ProcessId::Broker(BrokerId(1)),
            connection,
            purpose,
            correlation,
            origin: Step::NONE,
        };
        leader.with_context(|raft, cx| raft.handle_request(reply_to.client, reply_to, request, cx));
        for effect in leader.take_output().1 {
            let Effect::Send(sent) = effect else { continue };
            let Payload::Response { response, .. } = sent.payload else { continue };
            server.with_context(|observer, cx| {
                observer.handle_response(LEADER, correlation, response, cx);
            });
        }
    }
    assert!(chunks > 2, "{chunks} pieces");
    let drained = server.with_context(Observer::drain_committed);
    assert_eq!(drained.snapshot, Some((Offset(3), vec![Bytes::from_static(b"two")])));
    assert_eq!(drained.records, Vec::new());

    // The observer restarts from the snapshot on its disk, and reports the snapshot's state once a
    // leader has confirmed it.
    server.disk.lose_power_keeping(|_| 0);
    server.machine = machine();
    server.with_context(Observer::start);
    assert_eq!(server.with_context(Observer::drain_committed), CommittedMetadata::default());
    let (_, request) = next_request(&mut server).expect("the observer sends a request");
    let Request::Fetch(request) = request else {
        panic!("an observer with a snapshot sends Fetch")
    };
    assert_eq!(request.partitions.first().map(|item| item.fetch_offset), Some(Offset(3)));
    assert_eq!(respond(&mut server, 0, fetched_partition(Vec::new(), 3)), Some(Offset(3)));
    assert_eq!(server.with_context(Observer::drain_committed), drained);
}
