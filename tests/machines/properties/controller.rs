//! Property tests for the controller under arbitrary requests from brokers, leaders and clients,
//! and under arbitrary crashes.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};
use tribunal::config::{Profile, TopicConfig, Variants};
use tribunal::context::{Effect, Input, Machine, Message, Payload, ReplyTo};
use tribunal::controller::image::{Change, MetadataImage};
use tribunal::controller::records::MetadataRecord;
use tribunal::controller::{Controller, ControllerSetup};
use tribunal::event::{ConnectionNumber, ControllerFact, Fact, PartitionFacts, Purpose};
use tribunal::ids::{
    BrokerEpoch, BrokerId, BrokerSet, CorrelationId, Incarnation, Offset, ProcessId, Step,
    TopicPartition,
};
use tribunal::protocol::{
    AllocateProducerIdsRequest, AlterPartitionItem, AlterPartitionReassignmentsRequest,
    AlterPartitionRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest, ConfigChange,
    ConfigResource, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    ElectLeadersRequest, ElectionType, IncrementalAlterConfigsRequest, IsrMember, MorePartitions,
    NamedPartition, NewTopic, Reassignment, Request, Response, UpdateFeaturesRequest,
};
use tribunal::time::Duration;

use tribunal_tests::cluster::quiet_config;
use tribunal_tests::{Server, TestDisk, cases, quick_or};

const CONTROLLER: ProcessId = ProcessId::Controller(1);

/// A generated test action.
#[derive(Clone, Debug)]
enum Action {
    Register { broker: u16, incarnation_id: u32, is_clean: bool },
    Heartbeat { broker: u16, is_caught_up: bool, want_fence: bool, want_shut_down: bool },
    Create { name: u8, partitions: u32, replicas: u16, unclean: bool },
    Alter { partition: prop::sample::Index, isr: u64, is_stale: bool },
    Wait { ms: u64 },
    Crash { after_effects: Option<u32>, power_loss: bool },
    Delete { name: u8 },
    AddPartitions { name: u8, count: u32 },
    Reassign { partition: prop::sample::Index, to: Vec<u16> },
    Cancel { partition: prop::sample::Index },
    Elect { partition: prop::sample::Index, unclean: bool },
    SetMinIsr { name: u8, value: u32 },
    SetUnclean { name: u8, value: bool },
    SwitchElr { on: bool },
    LoseDisk { broker: u16, partition: prop::sample::Index },
    AllocateIds { broker: u16 },
}

fn operations() -> impl Strategy<Value = Action> {
    let index = any::<prop::sample::Index>;
    prop_oneof![
        1 => (0..4_u8).prop_map(|name| Action::Delete { name }),
        1 => (0..4_u8, 0..6_u32).prop_map(|(name, count)| Action::AddPartitions { name, count }),
        4 => (index(), prop::collection::vec(1..=5_u16, 0..4))
            .prop_map(|(partition, to)| Action::Reassign { partition, to }),
        2 => index().prop_map(|partition| Action::Cancel { partition }),
        2 => (index(), any::<bool>())
            .prop_map(|(partition, unclean)| Action::Elect { partition, unclean }),
        2 => (0..4_u8, 0..4_u32).prop_map(|(name, value)| Action::SetMinIsr { name, value }),
        1 => (0..4_u8, any::<bool>()).prop_map(|(name, value)| Action::SetUnclean { name, value }),
        1 => prop::bool::weighted(0.7).prop_map(|on| Action::SwitchElr { on }),
        1 => (1..=4_u16, index())
            .prop_map(|(broker, partition)| Action::LoseDisk { broker, partition }),
        1 => (1..=4_u16).prop_map(|broker| Action::AllocateIds { broker }),
    ]
}

fn actions() -> impl Strategy<Value = Action> {
    let broker = || 1..=4_u16;
    let crash = (prop::option::of(0..6_u32), any::<bool>());
    prop_oneof![
        2 => (broker(), 1..4_u32, any::<bool>()).prop_map(
            |(broker, incarnation_id, is_clean)| Action::Register {
                broker, incarnation_id, is_clean
            }
        ),
        6 => (
            broker(),
            prop::bool::weighted(0.9),
            prop::bool::weighted(0.05),
            prop::bool::weighted(0.05)
        ).prop_map(
            |(broker, is_caught_up, want_fence, want_shut_down)| Action::Heartbeat {
                broker, is_caught_up, want_fence, want_shut_down
            }
        ),
        2 => (0..4_u8, 1..4_u32, 1..4_u16, any::<bool>())
            .prop_map(
                |(name, partitions, replicas, unclean)| Action::Create {
                    name, partitions, replicas, unclean
                }
            ),
        4 => (any::<prop::sample::Index>(), 0..32_u64, prop::bool::weighted(0.1))
            .prop_map(|(partition, isr, is_stale)| Action::Alter { partition, isr, is_stale }),
        3 => prop_oneof![Just(1), Just(3), Just(300), Just(500)].prop_map(|ms| Action::Wait { ms }),
        6 => operations(),
        1 => crash.prop_map(
            |(after_effects, power_loss)| Action::Crash { after_effects, power_loss }
        ),
    ]
}

/// A controller together with the cluster state that its trace describes.
struct Trial {
    server: Server<Controller>,
    epochs: BTreeMap<BrokerId, BrokerEpoch>,
    emitted: BTreeMap<TopicPartition, Arc<PartitionFacts>>,
    topics_emitted: usize,
}

impl Trial {
    fn new() -> Self {
        let mut trial = Self {
            server: Server::new(CONTROLLER, machine()),
            epochs: BTreeMap::new(),
            emitted: BTreeMap::new(),
            topics_emitted: 0,
        };
        trial.step(Input::Started);
        trial
    }

    fn step(&mut self, input: Input) {
        self.server.with_context(|machine, cx| machine.step(input, cx));
        let (events, effects) = self.server.take_output();
        for event in events {
            match event.fact {
                Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                    self.observe_partition(partition, &now);
                }
                Fact::Controller(ControllerFact::TopicCreated { .. }) => self.topics_emitted += 1,
                Fact::Controller(ControllerFact::TopicDeleted { topic }) => {
                    self.emitted.retain(|partition, _| partition.topic != topic);
                }
                _ => {}
            }
        }
        for effect in effects {
            let Effect::Send(sent) = effect else { continue };
            let Payload::Response { response: Response::BrokerRegistration(reply), .. } =
                sent.payload
            else {
                continue;
            };
            if let (Ok(epoch), ProcessId::Broker(broker)) = (reply.result, sent.to) {
                self.epochs.insert(broker, epoch);
            }
        }
    }

    /// Asserts that a partition's reported state is consistent and no older than its previous
    /// state.
    fn observe_partition(&mut self, partition: TopicPartition, now: &Arc<PartitionFacts>) {
        let replicas: BrokerSet = now.replicas.iter().copied().collect();
        assert!(replicas.is_superset(now.isr.union(now.elr)), "{now:?}");
        assert!(now.isr.iter().all(|broker| !now.elr.contains(broker)), "{now:?}");
        assert!(replicas.is_superset(now.adding.union(now.removing)), "{now:?}");
        assert!(now.leader.is_none() || now.last_known_elr.is_empty(), "{now:?}");
        assert!(now.leader.is_none_or(|leader| now.isr.contains(leader)), "{now:?}");
        if let Some(before) = self.emitted.insert(partition, Arc::clone(now)) {
            assert!(now.epoch >= before.epoch, "{before:?} then {now:?}");
            assert!(now.partition_epoch >= before.partition_epoch, "{before:?} then {now:?}");
            assert!(
                now.epoch > before.epoch || now.leader == before.leader,
                "{before:?} then {now:?}"
            );
            assert!(
                now.partition_epoch > before.partition_epoch || *now == before,
                "{before:?} then {now:?}"
            );
        }
    }

    fn send_request(&mut self, from: ProcessId, request: Request) {
        let (connection, purpose, correlation) =
            (ConnectionNumber(1), Purpose::ToController, CorrelationId(1));
        let reply_to =
            ReplyTo { client: from, connection, purpose, correlation, origin: Step::NONE };
        self.step(Input::Message(Message::Request { from, reply_to, request }));
    }

    fn advance(&mut self, span: Duration) {
        let end = self.server.now.plus(span);
        while let Some(due) = self.server.machine.next_deadline().filter(|due| *due <= end) {
            self.server.now = self.server.now.max(due);
            self.step(Input::Deadline);
        }
        self.server.now = end;
    }

    fn apply(&mut self, action: &Action) {
        match *action {
            Action::Register { broker, incarnation_id, is_clean } => {
                let (broker, incarnation) = (BrokerId(broker), Incarnation(incarnation_id));
                let previous_broker_epoch = self.epochs.get(&broker).copied().filter(|_| is_clean);
                let rack = Some(Arc::new(format!("R{}", broker.0 % 2)));
                let request =
                    BrokerRegistrationRequest { broker, incarnation, previous_broker_epoch, rack };
                self.send_request(ProcessId::Broker(broker), request.into());
            }
            Action::Heartbeat { broker, is_caught_up, want_fence, want_shut_down } => {
                let broker = BrokerId(broker);
                let epoch = self.epochs.get(&broker).copied().unwrap_or_default();
                let current_metadata_offset =
                    if is_caught_up { self.server.machine.image().end() } else { Offset::ZERO };
                let request = BrokerHeartbeatRequest {
                    broker,
                    epoch,
                    current_metadata_offset,
                    want_fence,
                    want_shut_down,
                    offline_replicas: Vec::new(),
                };
                self.send_request(ProcessId::Broker(broker), request.into());
            }
            Action::Create { name, partitions, replicas, unclean } => {
                let config =
                    vec![("unclean.leader.election.enable".to_owned(), unclean.to_string())];
                let (name, assignment) = (format!("t{name}"), Vec::new());
                let topic =
                    NewTopic { name, partitions, replication_factor: replicas, assignment, config };
                let request =
                    CreateTopicsRequest { topics: vec![topic], timeout: Duration::from_secs(1) };
                self.send_request(ProcessId::Client(1), request.into());
            }
            Action::Alter { partition, isr, is_stale } => self.alter(partition, isr, is_stale),
            Action::Delete { .. }
            | Action::AddPartitions { .. }
            | Action::Reassign { .. }
            | Action::Cancel { .. }
            | Action::Elect { .. }
            | Action::SetMinIsr { .. }
            | Action::SetUnclean { .. }
            | Action::SwitchElr { .. }
            | Action::LoseDisk { .. }
            | Action::AllocateIds { .. } => self.apply_admin(action),
            Action::Wait { ms } => self.advance(Duration::from_millis(ms)),
            Action::Crash { after_effects, power_loss } => self.crash(after_effects, power_loss),
        }
    }

    /// Applies an admin operation, or a broker request that no other method handles.
    fn apply_admin(&mut self, action: &Action) {
        let timeout = Duration::from_secs(1);
        let topic = |name: &u8| format!("t{name}");
        let request: Request = match action {
            Action::Delete { name } => {
                DeleteTopicsRequest { topics: vec![topic(name)], timeout }.into()
            }
            Action::AddPartitions { name, count } => {
                let new_partitions =
                    MorePartitions { topic: topic(name), count: *count, assignment: Vec::new() };
                CreatePartitionsRequest { topics: vec![new_partitions], timeout }.into()
            }
            Action::Reassign { partition, to } => {
                let Some((_, partition)) = self.any_partition(*partition) else { return };
                let replicas = Some(to.iter().copied().map(BrokerId).collect());
                AlterPartitionReassignmentsRequest {
                    partitions: vec![Reassignment { partition, replicas }],
                    timeout,
                }
                .into()
            }
            Action::Cancel { partition } => {
                let Some((_, partition)) = self.any_partition(*partition) else { return };
                let reassignment = Reassignment { partition, replicas: None };
                AlterPartitionReassignmentsRequest { partitions: vec![reassignment], timeout }
                    .into()
            }
            Action::Elect { partition, unclean } => {
                let Some((_, partition)) = self.any_partition(*partition) else { return };
                let kind = if *unclean { ElectionType::Unclean } else { ElectionType::Preferred };
                ElectLeadersRequest { kind, partitions: Some(vec![partition]), timeout }.into()
            }
            Action::SetMinIsr { name, value } => {
                set_config(topic(name), "min.insync.replicas", value.to_string())
            }
            Action::SetUnclean { name, value } => {
                set_config(topic(name), "unclean.leader.election.enable", value.to_string())
            }
            Action::SwitchElr { on } => {
                UpdateFeaturesRequest { updates: vec![("elr".to_owned(), u16::from(*on))] }.into()
            }
            Action::AllocateIds { broker } => {
                let broker = BrokerId(*broker);
                let broker_epoch = self.epochs.get(&broker).copied().unwrap_or_default();
                AllocateProducerIdsRequest { broker, broker_epoch }.into()
            }
            Action::LoseDisk { broker, partition } => {
                let Some((partition, _)) = self.any_partition(*partition) else { return };
                let broker = BrokerId(*broker);
                let epoch = self.epochs.get(&broker).copied().unwrap_or_default();
                let (want_fence, want_shut_down, offline_replicas) =
                    (false, false, vec![partition]);
                let current_metadata_offset = self.server.machine.image().end();
                BrokerHeartbeatRequest {
                    broker,
                    epoch,
                    current_metadata_offset,
                    want_fence,
                    want_shut_down,
                    offline_replicas,
                }
                .into()
            }
            other => unreachable!("{other:?} is not an operation"),
        };
        self.send_request(ProcessId::Client(1), request);
    }

    fn any_partition(
        &self,
        index: prop::sample::Index,
    ) -> Option<(TopicPartition, NamedPartition)> {
        let image = self.server.machine.image();
        let all: Vec<TopicPartition> = image.partitions().map(|(partition, _)| partition).collect();
        let partition = *(!all.is_empty()).then(|| index.get(&all))?;
        let topic =
            image.topic(partition.topic).expect("the partition's topic exists").name.clone();
        Some((partition, NamedPartition { topic, partition: partition.partition }))
    }

    /// Makes the leader of a random partition propose a subset of its replicas as the ISR.
    fn alter(&mut self, index: prop::sample::Index, isr: u64, is_stale: bool) {
        let all: Vec<_> = self
            .server
            .machine
            .image()
            .partitions()
            .map(|(id, facts)| (id, Arc::clone(facts)))
            .collect();
        let Some((partition, facts)) = (!all.is_empty()).then(|| index.get(&all).clone()) else {
            return;
        };
        let Some(leader) = facts.leader else { return };
        let proposed =
            facts.replicas.iter().filter(|broker| BrokerSet(isr).with(leader).contains(**broker));
        let new_isr =
            proposed.map(|broker| IsrMember { broker: *broker, broker_epoch: None }).collect();
        let leader_epoch = if is_stale { tribunal::ids::LeaderEpoch(0) } else { facts.epoch };
        let item = AlterPartitionItem {
            partition,
            leader_epoch,
            partition_epoch: facts.partition_epoch,
            new_isr,
        };
        let broker_epoch = self.epochs.get(&leader).copied().unwrap_or_default();
        self.send_request(
            ProcessId::Broker(leader),
            AlterPartitionRequest { broker: leader, broker_epoch, partitions: vec![item] }.into(),
        );
    }

    /// Crashes and restarts the controller. If a write is pending, the crash interrupts that write.
    fn crash(&mut self, after_effects: Option<u32>, power_loss: bool) {
        if let (Some(effects), Some(due)) = (after_effects, self.server.machine.next_deadline()) {
            self.server.kill_after(Some(effects));
            self.server.now = self.server.now.max(due);
            self.step(Input::Deadline);
            self.server.kill_after(None);
        }
        if power_loss {
            self.server.disk.lose_power_keeping(|_| 0);
        }
        self.server.machine = machine();
        self.step(Input::Started);
    }

    /// Asserts that, after a short idle period, the emitted events match the current state.
    fn assert_events_match_state(&mut self) {
        self.advance(Duration::from_millis(3));
        let image = self.server.machine.image();
        for (partition, facts) in image.partitions() {
            assert_eq!(self.emitted.get(&partition), Some(facts), "{partition}");
        }
        assert_eq!(
            self.emitted.len(),
            image.partitions().count(),
            "the emitted events match the image's partitions"
        );
        assert!(self.topics_emitted >= image.topics().count());
    }
}

pub(super) fn machine() -> Controller {
    Controller::new(Arc::new(ControllerSetup {
        me: CONTROLLER,
        voters: vec![CONTROLLER],
        config: quiet_config(),
        topic_defaults: TopicConfig::of(Profile::Fast),
        variants: Variants::default(),
    }))
}

fn set_config(topic: String, key: &str, value: String) -> Request {
    let change = ConfigChange {
        resource: ConfigResource::Topic(topic),
        key: key.to_owned(),
        value: Some(value),
    };
    IncrementalAlterConfigsRequest { changes: vec![change] }.into()
}

/// Asserts the invariants for unavailable brokers. A fenced broker leads no partition. A fenced
/// broker stays in an ISR only if it is the last member and eligible leader replicas are disabled.
/// After a disk failure, a broker must not lead any partition that was stored on that disk.
/// Eligible leader replicas are only kept while the ISR is below its minimum size.
fn assert_fenced_brokers_are_out(image: &MetadataImage) {
    let has_elr = image.variants(Variants::default()).elr.is_on();
    for (partition, facts) in image.partitions() {
        assert!(facts.leader.is_none_or(|leader| image.is_alive(leader)), "{partition}: {facts:?}");
        assert!(
            facts.leader.is_none_or(|leader| !image.is_offline(leader, partition)),
            "{partition}: {facts:?}"
        );
        // An unclean cancellation of a reassignment may put an offline replica into the ISR.
        let is_last = facts.isr.len() == 1 && (!has_elr || facts.leader.is_none());
        assert!(
            is_last || facts.isr.iter().all(|broker| image.is_alive(broker)),
            "{partition}: {facts:?}"
        );
        assert!(has_elr || facts.elr.is_empty(), "{partition}: {facts:?}");
        assert!(has_elr || !facts.isr.is_empty(), "{partition}: {facts:?}");
    }
}

/// Asserts that a snapshot restores the same metadata image as the log, and that the delta from an
/// empty image creates every partition.
fn assert_snapshot_round_trips(image: &MetadataImage) {
    let records: Vec<_> = image.to_records().iter().map(MetadataRecord::encode).collect();
    let restored = MetadataImage::from_snapshot(image.end(), &records)
        .expect("the snapshot just written loads");
    assert_eq!(&restored, image);
    assert_eq!(restored.changes_since(image), []);
    let created = image.changes_since(&MetadataImage::default());
    let partitions =
        created.iter().filter(|change| matches!(change, Change::PartitionCreated(..))).count();
    assert_eq!(partitions, image.partitions().count());
}

proptest! {
    #![proptest_config(cases(quick_or(50, 300)))]

    #[test]
    fn metadata_invariants_hold_under_any_request(
        story in prop::collection::vec(actions(), 1..80)
    ) {
        let mut trial = Trial::new();
        for action in &story {
            trial.apply(action);
            assert_fenced_brokers_are_out(trial.server.machine.image());
        }
        assert_snapshot_round_trips(trial.server.machine.image());
        trial.assert_events_match_state();
    }

    #[test]
    fn replay_of_log_equals_live_state(story in prop::collection::vec(actions(), 1..60)) {
        let mut trial = Trial::new();
        for action in &story {
            trial.apply(action);
        }
        trial.advance(Duration::from_millis(3));
        let live = trial.server.machine.image().clone();
        trial.server.disk.lose_power_keeping(|_| 0);
        trial.server.machine = machine();
        trial.step(Input::Started);
        assert_eq!(trial.server.machine.image(), &live);
    }
}
