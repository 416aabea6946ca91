//! Property tests for groups that use the consumer protocol (KIP-848). Members join, leave, go silent, return, change subscriptions
//! and miss responses, while the coordinator moves and topics change.
//!
//! Every step asserts that no partition has two owners, that epochs only increase, and that replaying the written records rebuilds
//! the same group. Once the changes stop, the group must converge.

use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};
use tribunal::coordinator::group::consumer::LEAVE_GROUP_STATIC_MEMBER_EPOCH;
use tribunal::error::ErrorCode;
use tribunal::event::{GroupState, InstanceId, MemberId};
use tribunal::ids::{TopicId, TopicPartition};
use tribunal::protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use tribunal::time::Duration;

use tribunal_tests::cases;
use tribunal_tests::groups::GroupDesk;

const CLIENTS: usize = 6;
const TOPICS: [&str; 3] = ["orders", "orders-eu", "payments"];

#[derive(Clone, Copy, Debug)]
enum Happening {
    /// Sends a heartbeat, joining the group if necessary. If `adopts` is true, the member adopts its assignment first.
    Beat {
        client: usize,
        adopts: bool,
        is_lost: bool,
    },
    Want {
        client: usize,
        subscription: usize,
        assignor: Option<bool>,
    },
    Leave {
        client: usize,
        for_a_while: bool,
        is_lost: bool,
    },
    Crash {
        client: usize,
    },
    Pass {
        ms: u64,
    },
    Topic {
        topic: usize,
        partitions: u32,
    },
    DeleteTopic {
        topic: usize,
    },
    FailOver,
    Stray {
        client: usize,
        epoch: i32,
    },
}

fn happenings() -> impl Strategy<Value = Happening> {
    let client = || 0..CLIENTS;
    let rarely = || prop::bool::weighted(0.15);
    prop_oneof![
        12 => (client(), prop::bool::weighted(0.7), rarely())
            .prop_map(|(client, adopts, is_lost)| Happening::Beat { client, adopts, is_lost }),
        2 => (client(), 0..4_usize, prop::option::of(any::<bool>()))
            .prop_map(|(client, subscription, assignor)| Happening::Want { client, subscription, assignor }),
        1 => (client(), any::<bool>(), rarely())
            .prop_map(|(client, for_a_while, is_lost)| Happening::Leave { client, for_a_while, is_lost }),
        1 => client().prop_map(|client| Happening::Crash { client }),
        3 => prop_oneof![Just(500), Just(9_000), Just(30_000)].prop_map(|ms| Happening::Pass { ms }),
        1 => (0..TOPICS.len(), 1..6_u32).prop_map(|(topic, partitions)| Happening::Topic { topic, partitions }),
        1 => (0..TOPICS.len()).prop_map(|topic| Happening::DeleteTopic { topic }),
        1 => Just(Happening::FailOver),
        1 => (client(), -3..12_i32).prop_map(|(client, epoch)| Happening::Stray { client, epoch }),
    ]
}

/// A simulated consumer process.
#[derive(Clone, Default)]
struct Client {
    life: u32,
    instance: Option<InstanceId>,
    epoch: i32,
    /// The partitions that the consumer is reading.
    owned: BTreeSet<TopicPartition>,
    /// The partitions that are assigned to the consumer.
    assigned: BTreeSet<TopicPartition>,
    topics: Vec<String>,
    pattern: Option<String>,
    assignor: Option<String>,
    says_everything: bool,
}

struct World {
    desk: GroupDesk,
    clients: Vec<Client>,
    next_topic: u32,
}

impl World {
    fn new() -> Self {
        let clients = (0..CLIENTS).map(|index| Client {
            life: 1,
            instance: (index < 2).then(|| InstanceId::new(format!("i{index}"))),
            topics: vec!["orders".to_owned()],
            ..Client::default()
        });
        let mut world = Self { desk: GroupDesk::new(), clients: clients.collect(), next_topic: 0 };
        world.topic(0, 4);
        world
    }

    fn topic(&mut self, topic: usize, partitions: u32) {
        let name = TOPICS[topic];
        match self.desk.topics.topic(name) {
            Some((id, before)) if before < partitions => self.desk.topics.put(name, id, partitions),
            Some(_) => {}
            None => {
                self.next_topic += 1;
                self.desk.topics.put(name, TopicId(self.next_topic), partitions);
            }
        }
    }

    fn id(index: usize, client: &Client) -> MemberId {
        MemberId::new(format!("c{index}-{}", client.life))
    }

    fn request(&self, index: usize) -> ConsumerGroupHeartbeatRequest {
        let client = &self.clients[index];
        let everything = client.says_everything || client.epoch == 0;
        ConsumerGroupHeartbeatRequest {
            group: Arc::new("g1".to_owned()),
            member: Self::id(index, client),
            epoch: client.epoch,
            instance: client.instance.clone(),
            rack: None,
            client: Arc::new(format!("c{index}")),
            rebalance_timeout: everything.then_some(Duration::from_secs(20)),
            topics: everything.then(|| client.topics.clone()),
            pattern: everything.then(|| client.pattern.clone().unwrap_or_default()),
            assignor: if everything { client.assignor.clone() } else { None },
            owned: everything.then(|| client.owned.iter().copied().collect()),
        }
    }

    fn beat(&mut self, index: usize, adopts: bool, is_lost: bool) {
        let client = &mut self.clients[index];
        if adopts && client.epoch > 0 && client.owned != client.assigned {
            client.owned = client.assigned.clone();
            client.says_everything = true;
        }
        let request = self.request(index);
        let answer = self.desk.heartbeat(&request);
        self.answered(index, answer, is_lost);
    }

    fn answered(&mut self, index: usize, answer: Result<ConsumerGroupHeartbeatResponse, ErrorCode>, is_lost: bool) {
        let client = &mut self.clients[index];
        if is_lost {
            // The member has already reported which partitions it owns. Until the next response arrives, it must not take any more
            // partitions, even those assigned in the previous response.
            let Client { assigned, owned, .. } = client;
            assigned.retain(|partition| owned.contains(partition));
            client.says_everything = true;
            return;
        }
        match answer {
            Ok(answer) => {
                assert!(answer.epoch >= client.epoch, "an answer never has an epoch below the member's own");
                client.epoch = answer.epoch;
                client.says_everything = false;
                if let Some(reply) = answer.assignment {
                    client.assigned = reply.into_iter().collect();
                }
            }
            Err(ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId | ErrorCode::UnreleasedInstanceId) => {
                client.epoch = 0;
                client.owned.clear();
                client.assigned.clear();
            }
            Err(ErrorCode::FencedInstanceId) => self.restart(index),
            Err(code) => panic!("a correct member is refused: {}", code.name()),
        }
    }

    fn restart(&mut self, index: usize) {
        let Client { life, instance, topics, pattern, assignor, .. } = self.clients[index].clone();
        self.clients[index] = Client { life: life + 1, instance, topics, pattern, assignor, ..Client::default() };
    }

    fn leave(&mut self, index: usize, for_a_while: bool, is_lost: bool) {
        let client = &self.clients[index];
        if client.epoch == 0 {
            return;
        }
        let epoch = if for_a_while && client.instance.is_some() { LEAVE_GROUP_STATIC_MEMBER_EPOCH } else { -1 };
        let request = ConsumerGroupHeartbeatRequest { epoch, ..self.request(index) };
        if !is_lost {
            let _ = self.desk.heartbeat(&request);
        }
        self.restart(index);
    }

    fn want(&mut self, index: usize, subscription: usize, assignor: Option<bool>) {
        let client = &mut self.clients[index];
        client.assignor = assignor.map(|is_range| if is_range { "range" } else { "uniform" }.to_owned());
        client.says_everything = true;
        (client.topics, client.pattern) = match subscription {
            0 => (vec!["orders".to_owned()], None),
            1 => (TOPICS.map(str::to_owned).to_vec(), None),
            2 => (Vec::new(), Some("orders.*".to_owned())),
            _ => (vec!["payments".to_owned()], Some("orders-..".to_owned())),
        };
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Beat { client, adopts, is_lost } => self.beat(client, adopts, is_lost),
            Happening::Want { client, subscription, assignor } => self.want(client, subscription, assignor),
            Happening::Leave { client, for_a_while, is_lost } => self.leave(client, for_a_while, is_lost),
            Happening::Crash { client } => self.restart(client),
            Happening::Pass { ms } => self.desk.pass(Duration::from_millis(ms)),
            Happening::Topic { topic, partitions } => self.topic(topic, partitions),
            Happening::DeleteTopic { topic } => {
                if let Some((id, _)) = self.desk.topics.topic(TOPICS[topic]) {
                    self.desk.topics.remove(id);
                }
            }
            Happening::FailOver => self.desk.fail_over(),
            Happening::Stray { client, epoch } => {
                let known = self.clients[client].epoch;
                if epoch > known {
                    let request = ConsumerGroupHeartbeatRequest { epoch, ..self.request(client) };
                    assert!(self.desk.heartbeat(&request).is_err() || self.is_behind(client), "{epoch} was never given to it");
                }
            }
        }
        self.check();
    }

    /// Returns whether the coordinator has advanced the member's epoch but the response was lost.
    fn is_behind(&self, index: usize) -> bool {
        let client = &self.clients[index];
        let member = self.desk.group.members().get(&Self::id(index, client));
        member.is_some_and(|member| member.current.epoch > client.epoch)
    }

    /// Asserts that the coordinator reserves the partitions that a member is reading, for as long as the member is in the group.
    fn check(&self) {
        for (index, client) in self.clients.iter().enumerate() {
            let id = Self::id(index, client);
            if self.desk.group.members().contains_key(&id) {
                for partition in &client.owned {
                    assert_eq!(self.desk.group.holder(*partition), Some(&id), "{id} reads {partition}");
                }
            }
        }
    }

    /// Runs without faults until all members have returned, reported their owned partitions, and adopted their assignments.
    fn settle(&mut self) {
        for _ in 0..40 {
            for index in 0..CLIENTS {
                self.beat(index, true, false);
                self.check();
            }
            self.desk.pass(Duration::from_secs(3));
        }
        let group = &self.desk.group;
        assert_eq!(group.state(), GroupState::Stable);
        assert_eq!(group.members().len(), CLIENTS);
        let mut read = BTreeSet::new();
        for (index, client) in self.clients.iter().enumerate() {
            let target: BTreeSet<_> = group.target(&Self::id(index, client)).iter().copied().collect();
            assert_eq!(client.owned, target, "everybody reads what is planned");
            read.extend(target);
        }
        let topics = self.desk.topics.all().filter(|(name, ..)| group.is_subscribed_to(name));
        let wanted: usize = topics.map(|(_, _, partitions)| partitions as usize).sum();
        assert_eq!(read.len(), wanted, "every subscribed partition is read");
        let before = self.desk.log.len();
        for index in 0..CLIENTS {
            self.beat(index, true, false);
        }
        assert_eq!(self.desk.log.len(), before, "a group at rest writes nothing");
    }
}

proptest! {
    #![proptest_config(cases(150))]

    #[test]
    fn a_group_converges_and_no_partition_has_two_owners(happenings in prop::collection::vec(happenings(), 1..80)) {
        let mut world = World::new();
        for happening in happenings {
            world.happen(happening);
        }
        assert_eq!(world.desk.replayed(), world.desk.group);
        world.settle();
        assert_eq!(world.desk.replayed(), world.desk.group);
    }
}

#[test]
fn a_storm_of_two_hundred_members_converges() {
    let mut desk = GroupDesk::new();
    desk.topics.put("orders", TopicId(1), 400);
    let mut clients = vec![(0, Vec::new(), Vec::new()); 200];
    for round in 0..12 {
        for (index, (epoch, owned, reply)) in clients.iter_mut().enumerate() {
            owned.clone_from(reply);
            let answer = desk.heartbeat(&ConsumerGroupHeartbeatRequest {
                group: Arc::new("g1".to_owned()),
                member: MemberId::new(format!("c{index:03}")),
                epoch: *epoch,
                instance: None,
                rack: None,
                client: Arc::new("c".to_owned()),
                rebalance_timeout: Some(Duration::from_secs(300)),
                topics: Some(vec!["orders".to_owned()]),
                pattern: None,
                assignor: None,
                owned: Some(owned.clone()),
            });
            let answer = answer.expect("members that behave are not refused");
            *epoch = answer.epoch;
            *reply = answer.assignment.unwrap_or_default();
        }
        desk.pass(Duration::from_secs(5));
        if desk.group.state() == GroupState::Stable {
            assert!(round <= 4, "a storm is over after {round} rounds of heartbeats");
            assert!(desk.group.members().values().all(|member| member.current.assigned.len() == 2));
            return;
        }
    }
    panic!("the group never comes to rest");
}
