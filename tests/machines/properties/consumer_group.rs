//! Property tests for groups that use the consumer protocol (KIP-848). Members join, leave, go
//! silent, return, change subscriptions and miss responses, while the coordinator moves and topics
//! change.
//!
//! Every step asserts that no partition has two owners, that epochs only increase, and that
//! replaying the written records rebuilds the same group. Once the changes stop, the group must
//! converge.

use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};
use tribunal::coordinator::group::consumer::LEAVE_GROUP_STATIC_MEMBER_EPOCH;
use tribunal::error::ErrorCode;
use tribunal::event::{GroupState, InstanceId, MemberId};
use tribunal::ids::{TopicId, TopicPartition};
use tribunal::protocol::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use tribunal::time::Duration;

use tribunal_tests::groups::GroupHarness;
use tribunal_tests::{cases, quick_or};

const CLIENTS: usize = 6;
const TOPICS: [&str; 3] = ["orders", "orders-eu", "payments"];

#[derive(Clone, Copy, Debug)]
enum Action {
    /// Sends a heartbeat, joining the group if necessary. If `adopts` is true, the member adopts
    /// its assignment first.
    Heartbeat {
        client: usize,
        adopts: bool,
        is_lost: bool,
    },
    Subscribe {
        client: usize,
        subscription: usize,
        assignor: Option<bool>,
    },
    Leave {
        client: usize,
        is_temporary: bool,
        is_lost: bool,
    },
    Crash {
        client: usize,
    },
    Wait {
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
    StrayHeartbeat {
        client: usize,
        epoch: i32,
    },
}

fn actions() -> impl Strategy<Value = Action> {
    let client = || 0..CLIENTS;
    let rarely = || prop::bool::weighted(0.15);
    prop_oneof![
        12 => (client(), prop::bool::weighted(0.7), rarely())
            .prop_map(|(client, adopts, is_lost)| Action::Heartbeat { client, adopts, is_lost }),
        2 => (client(), 0..4_usize, prop::option::of(any::<bool>()))
            .prop_map(
                |(client, subscription, assignor)| Action::Subscribe {
                    client, subscription, assignor
                }
            ),
        1 => (client(), any::<bool>(), rarely())
            .prop_map(
                |(client, is_temporary, is_lost)| Action::Leave { client, is_temporary, is_lost }
            ),
        1 => client().prop_map(|client| Action::Crash { client }),
        3 => prop_oneof![Just(500), Just(9_000), Just(30_000)].prop_map(|ms| Action::Wait { ms }),
        1 => (0..TOPICS.len(), 1..6_u32)
            .prop_map(|(topic, partitions)| Action::Topic { topic, partitions }),
        1 => (0..TOPICS.len()).prop_map(|topic| Action::DeleteTopic { topic }),
        1 => Just(Action::FailOver),
        1 => (client(), -3..12_i32)
            .prop_map(|(client, epoch)| Action::StrayHeartbeat { client, epoch }),
    ]
}

/// A simulated consumer process.
#[derive(Clone, Default)]
struct Client {
    incarnation: u32,
    instance: Option<InstanceId>,
    epoch: i32,
    /// The partitions that the consumer is reading.
    owned: BTreeSet<TopicPartition>,
    /// The partitions that are assigned to the consumer.
    assigned: BTreeSet<TopicPartition>,
    topics: Vec<String>,
    pattern: Option<String>,
    assignor: Option<String>,
    sends_full_request: bool,
}

struct World {
    harness: GroupHarness,
    clients: Vec<Client>,
    next_topic: u32,
}

impl World {
    fn new() -> Self {
        let clients = (0..CLIENTS).map(|index| Client {
            incarnation: 1,
            instance: (index < 2).then(|| InstanceId::new(format!("i{index}"))),
            topics: vec!["orders".to_owned()],
            ..Client::default()
        });
        let mut world =
            Self { harness: GroupHarness::new(), clients: clients.collect(), next_topic: 0 };
        world.topic(0, 4);
        world
    }

    fn topic(&mut self, topic: usize, partitions: u32) {
        let name = TOPICS[topic];
        match self.harness.topics.topic(name) {
            Some((id, before)) if before < partitions => {
                self.harness.topics.put(name, id, partitions);
            }
            Some(_) => {}
            None => {
                self.next_topic += 1;
                self.harness.topics.put(name, TopicId(self.next_topic), partitions);
            }
        }
    }

    fn id(index: usize, client: &Client) -> MemberId {
        MemberId::new(format!("c{index}-{}", client.incarnation))
    }

    fn request(&self, index: usize) -> ConsumerGroupHeartbeatRequest {
        let client = &self.clients[index];
        let is_full = client.sends_full_request || client.epoch == 0;
        ConsumerGroupHeartbeatRequest {
            group: Arc::new("g1".to_owned()),
            member: Self::id(index, client),
            epoch: client.epoch,
            instance: client.instance.clone(),
            rack: None,
            client: Arc::new(format!("c{index}")),
            rebalance_timeout: is_full.then_some(Duration::from_secs(20)),
            topics: is_full.then(|| client.topics.clone()),
            pattern: is_full.then(|| client.pattern.clone().unwrap_or_default()),
            assignor: if is_full { client.assignor.clone() } else { None },
            owned: is_full.then(|| client.owned.iter().copied().collect()),
        }
    }

    fn heartbeat(&mut self, index: usize, adopts: bool, is_lost: bool) {
        let client = &mut self.clients[index];
        if adopts && client.epoch > 0 && client.owned != client.assigned {
            client.owned = client.assigned.clone();
            client.sends_full_request = true;
        }
        let request = self.request(index);
        let response = self.harness.heartbeat(&request);
        self.handle_response(index, response, is_lost);
    }

    fn handle_response(
        &mut self,
        index: usize,
        response: Result<ConsumerGroupHeartbeatResponse, ErrorCode>,
        is_lost: bool,
    ) {
        let client = &mut self.clients[index];
        if is_lost {
            // The member has already reported which partitions it owns. Until the next response
            // arrives, it must not take any more partitions, even those assigned in the previous
            // response.
            let Client { assigned, owned, .. } = client;
            assigned.retain(|partition| owned.contains(partition));
            client.sends_full_request = true;
            return;
        }
        match response {
            Ok(response) => {
                assert!(response.epoch >= client.epoch, "a response never lowers the member epoch");
                client.epoch = response.epoch;
                client.sends_full_request = false;
                if let Some(new_assignment) = response.assignment {
                    client.assigned = new_assignment.into_iter().collect();
                }
            }
            Err(
                ErrorCode::FencedMemberEpoch
                | ErrorCode::UnknownMemberId
                | ErrorCode::UnreleasedInstanceId,
            ) => {
                client.epoch = 0;
                client.owned.clear();
                client.assigned.clear();
            }
            Err(ErrorCode::FencedInstanceId) => self.restart(index),
            Err(code) => panic!("a valid heartbeat was rejected: {}", code.name()),
        }
    }

    fn restart(&mut self, index: usize) {
        let Client { incarnation, instance, topics, pattern, assignor, .. } =
            self.clients[index].clone();
        self.clients[index] = Client {
            incarnation: incarnation + 1,
            instance,
            topics,
            pattern,
            assignor,
            ..Client::default()
        };
    }

    fn leave(&mut self, index: usize, is_temporary: bool, is_lost: bool) {
        let client = &self.clients[index];
        if client.epoch == 0 {
            return;
        }
        let epoch = if is_temporary && client.instance.is_some() {
            LEAVE_GROUP_STATIC_MEMBER_EPOCH
        } else {
            -1
        };
        let request = ConsumerGroupHeartbeatRequest { epoch, ..self.request(index) };
        if !is_lost {
            let _ = self.harness.heartbeat(&request);
        }
        self.restart(index);
    }

    fn subscribe(&mut self, index: usize, subscription: usize, assignor: Option<bool>) {
        let client = &mut self.clients[index];
        client.assignor =
            assignor.map(|is_range| if is_range { "range" } else { "uniform" }.to_owned());
        client.sends_full_request = true;
        (client.topics, client.pattern) = match subscription {
            0 => (vec!["orders".to_owned()], None),
            1 => (TOPICS.map(str::to_owned).to_vec(), None),
            2 => (Vec::new(), Some("orders.*".to_owned())),
            _ => (vec!["payments".to_owned()], Some("orders-..".to_owned())),
        };
    }

    fn apply(&mut self, action: Action) {
        match action {
            Action::Heartbeat { client, adopts, is_lost } => {
                self.heartbeat(client, adopts, is_lost);
            }
            Action::Subscribe { client, subscription, assignor } => {
                self.subscribe(client, subscription, assignor);
            }
            Action::Leave { client, is_temporary, is_lost } => {
                self.leave(client, is_temporary, is_lost);
            }
            Action::Crash { client } => self.restart(client),
            Action::Wait { ms } => self.harness.advance(Duration::from_millis(ms)),
            Action::Topic { topic, partitions } => self.topic(topic, partitions),
            Action::DeleteTopic { topic } => {
                if let Some((id, _)) = self.harness.topics.topic(TOPICS[topic]) {
                    self.harness.topics.remove(id);
                }
            }
            Action::FailOver => self.harness.fail_over(),
            Action::StrayHeartbeat { client, epoch } => {
                let client_epoch = self.clients[client].epoch;
                if epoch > client_epoch {
                    let request = ConsumerGroupHeartbeatRequest { epoch, ..self.request(client) };
                    assert!(
                        self.harness.heartbeat(&request).is_err() || self.is_behind(client),
                        "the member was never given epoch {epoch}"
                    );
                }
            }
        }
        self.check();
    }

    /// Returns whether the coordinator has advanced the member's epoch but the response was lost.
    fn is_behind(&self, index: usize) -> bool {
        let client = &self.clients[index];
        let member = self.harness.group.members().get(&Self::id(index, client));
        member.is_some_and(|member| member.current.epoch > client.epoch)
    }

    /// Asserts that the coordinator reserves the partitions that a member is reading, for as long
    /// as the member is in the group.
    fn check(&self) {
        for (index, client) in self.clients.iter().enumerate() {
            let id = Self::id(index, client);
            if self.harness.group.members().contains_key(&id) {
                for partition in &client.owned {
                    assert_eq!(
                        self.harness.group.holder(*partition),
                        Some(&id),
                        "{id} reads {partition}"
                    );
                }
            }
        }
    }

    /// Runs without faults until all members have returned, reported their owned partitions, and
    /// adopted their assignments.
    fn settle(&mut self) {
        for _ in 0..40 {
            for index in 0..CLIENTS {
                self.heartbeat(index, true, false);
                self.check();
            }
            self.harness.advance(Duration::from_secs(3));
        }
        let group = &self.harness.group;
        assert_eq!(group.state(), GroupState::Stable);
        assert_eq!(group.members().len(), CLIENTS);
        let mut read = BTreeSet::new();
        for (index, client) in self.clients.iter().enumerate() {
            let target: BTreeSet<_> =
                group.target(&Self::id(index, client)).iter().copied().collect();
            assert_eq!(client.owned, target, "every member owns its target assignment");
            read.extend(target);
        }
        let topics = self.harness.topics.all().filter(|(name, ..)| group.is_subscribed_to(name));
        let subscribed: usize = topics.map(|(_, _, partitions)| partitions as usize).sum();
        assert_eq!(read.len(), subscribed, "every subscribed partition is assigned");
        let before = self.harness.log.len();
        for index in 0..CLIENTS {
            self.heartbeat(index, true, false);
        }
        assert_eq!(self.harness.log.len(), before, "a stable group writes no records");
    }
}

proptest! {
    #![proptest_config(cases(quick_or(30, 150)))]

    #[test]
    fn group_converges_and_no_partition_has_two_owners(
        actions in prop::collection::vec(actions(), 1..80)
    ) {
        let mut world = World::new();
        for action in actions {
            world.apply(action);
        }
        assert_eq!(world.harness.replay_log(), world.harness.group);
        world.settle();
        assert_eq!(world.harness.replay_log(), world.harness.group);
    }
}

#[test]
fn group_of_200_members_converges() {
    let mut harness = GroupHarness::new();
    harness.topics.put("orders", TopicId(1), 400);
    let mut clients = vec![(0, Vec::new(), Vec::new()); 200];
    for round in 0..12 {
        for (index, (epoch, owned, new_assignment)) in clients.iter_mut().enumerate() {
            owned.clone_from(new_assignment);
            let response = harness.heartbeat(&ConsumerGroupHeartbeatRequest {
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
            let response = response.expect("valid heartbeats are accepted");
            *epoch = response.epoch;
            *new_assignment = response.assignment.unwrap_or_default();
        }
        harness.advance(Duration::from_secs(5));
        if harness.group.state() == GroupState::Stable {
            assert!(round <= 4, "the group took {round} heartbeat rounds to stabilize");
            assert!(
                harness.group.members().values().all(|member| member.current.assigned.len() == 2)
            );
            return;
        }
    }
    panic!("the group never became stable");
}
