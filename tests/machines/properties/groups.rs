//! Tests that the group coordinator's state is fully determined by its log. After any sequence of
//! requests, a coordinator that replays `__consumer_offsets` must report the same offsets, consumer
//! protocol groups and classic groups. The exception is a rebalance in progress, which never
//! survives a failover. The group then falls back to the previous generation.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::{Just, Strategy, prop, prop_oneof, proptest};
use tribunal::event::{GroupId, GroupKind, GroupState, MemberId};
use tribunal::ids::{BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId};
use tribunal::protocol::{
    ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest, CoordinatorType,
    CreateTopicsRequest, DeleteGroupsRequest, DescribeGroupsRequest, DescribedGroup, FetchedOffset,
    FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, NamedPartition,
    NewTopic, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest, OffsetToCommit,
    Request, Response, Subscription, SyncGroupRequest,
};
use tribunal::time::Duration;

use tribunal_tests::{Cluster, ReceivedResponse, cases, quick_or};

const BROKER: ProcessId = ProcessId::Broker(BrokerId(1));
const GROUPS: [&str; 2] = ["g1", "g2"];

/// An action on a consumer group, where `slot` holds the group's index and the member's index. In
/// the first group, members 0 and 1 are static members.
#[derive(Clone, Debug)]
enum Step {
    Join { slot: (usize, usize), is_new: bool },
    Sync { slot: (usize, usize) },
    Heartbeat { slot: (usize, usize) },
    Leave { slot: (usize, usize) },
    ConsumerHeartbeat { slot: (usize, usize) },
    ConsumerLeave { slot: (usize, usize), is_temporary: bool },
    Commit { slot: (usize, usize), partition: u32, offset: i64, is_member: bool },
    DeleteOffset { group: usize, partition: u32 },
    Delete { group: usize },
    Wait { millis: u64 },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let slot = || (0..GROUPS.len(), 0_usize..4);
    let step = prop_oneof![
        4 => (slot(), prop::bool::weighted(0.3))
            .prop_map(|(slot, is_new)| Step::Join { slot, is_new }),
        4 => slot().prop_map(|slot| Step::Sync { slot }),
        2 => slot().prop_map(|slot| Step::Heartbeat { slot }),
        1 => slot().prop_map(|slot| Step::Leave { slot }),
        2 => slot().prop_map(|slot| Step::ConsumerHeartbeat { slot }),
        1 => (slot(), prop::bool::ANY)
            .prop_map(|(slot, is_temporary)| Step::ConsumerLeave { slot, is_temporary }),
        4 => (slot(), 0_u32..3, 0_i64..100, prop::bool::weighted(0.7))
            .prop_map(
                |(slot, partition, offset, is_member)| Step::Commit {
                    slot, partition, offset, is_member
                }
            ),
        1 => (0..GROUPS.len(), 0_u32..3)
            .prop_map(|(group, partition)| Step::DeleteOffset { group, partition }),
        1 => (0..GROUPS.len()).prop_map(|group| Step::Delete { group }),
        2 => prop_oneof![
            Just(50_u64), Just(400), Just(1_500)
        ].prop_map(|millis| Step::Wait { millis }),
    ];
    prop::collection::vec(step, 1..60)
}

/// A member's view of its own state.
#[derive(Clone, Default)]
struct MemberView {
    id: MemberId,
    epoch: i32,
    members_to_assign: Vec<MemberId>,
}

struct World {
    cluster: Cluster,
    members: BTreeMap<(usize, usize), MemberView>,
    requests: BTreeMap<CorrelationId, (usize, usize)>,
    responses_handled: usize,
}

/// A snapshot of all groups and their offsets.
#[derive(Debug, PartialEq)]
struct GroupsSnapshot {
    offsets: Vec<Vec<FetchedOffset>>,
    groups: Vec<Option<DescribedGroup>>,
}

impl World {
    fn new() -> Self {
        let mut cluster = Cluster::new();
        let keys = [
            ("offsets.topic.num.partitions", "1"),
            ("offsets.topic.replication.factor", "1"),
            ("group.initial.rebalance.delay.ms", "0"),
        ];
        for (key, value) in keys {
            cluster.settings.config.set(key, value).expect("the broker setting is valid");
        }
        cluster.start_all(1);
        cluster.run(Duration::from_millis(500));
        let topic = NewTopic {
            name: "orders".to_owned(),
            partitions: 3,
            replication_factor: 1,
            assignment: Vec::new(),
            config: Vec::new(),
        };
        let mut world = Self {
            cluster,
            members: BTreeMap::new(),
            requests: BTreeMap::new(),
            responses_handled: 0,
        };
        world.send_and_wait(
            CreateTopicsRequest { topics: vec![topic], timeout: Duration::from_secs(1) }.into(),
        );
        world.send_and_wait(
            FindCoordinatorRequest { of: CoordinatorType::Group, groups: vec![group(0)] }.into(),
        );
        world.await_coordinator();
        world
    }

    /// Waits until the coordinator is serving requests.
    fn await_coordinator(&mut self) {
        for _ in 0..400 {
            let probe = OffsetFetchRequest {
                group: group(0),
                member: None,
                partitions: None,
                require_stable: false,
            };
            let request_id = self.send_and_wait(probe.into());
            if matches!(
                self.cluster.response(request_id),
                Some(Response::OffsetFetch(fetched)) if fetched.error.is_none()
            ) {
                return;
            }
            self.cluster.run(Duration::from_millis(20));
        }
        panic!("the coordinator never became available");
    }

    /// Sends a request and waits for the response.
    fn send_and_wait(&mut self, request: Request) -> CorrelationId {
        let request_id = self.cluster.send_request(BROKER, request);
        self.cluster.run(Duration::from_millis(4));
        request_id
    }

    fn send_as_member(&mut self, slot: (usize, usize), request: Request) {
        let request_id = self.send_and_wait(request);
        self.requests.insert(request_id, slot);
        for ReceivedResponse { correlation, response, .. } in
            self.cluster.responses.iter().skip(self.responses_handled)
        {
            let Some(member) =
                self.requests.get(correlation).and_then(|slot| self.members.get_mut(slot))
            else {
                continue;
            };
            match response {
                Response::JoinGroup(joined) => {
                    member.id = joined.member.clone();
                    if joined.error.is_none() {
                        member.epoch = joined.generation;
                        member.members_to_assign =
                            joined.members.iter().map(|(id, ..)| id.clone()).collect();
                    }
                }
                Response::ConsumerGroupHeartbeat(heartbeat) => {
                    member.epoch = if heartbeat.error.is_none() { heartbeat.epoch } else { 0 }
                }
                _ => {}
            }
        }
        self.responses_handled = self.cluster.responses.len();
    }

    fn apply(&mut self, step: &Step) {
        match *step {
            Step::Wait { millis } => self.cluster.run(Duration::from_millis(millis)),
            Step::Delete { group: index } => {
                self.send_as_member(
                    (index, 9),
                    DeleteGroupsRequest { groups: vec![group(index)] }.into(),
                );
            }
            Step::DeleteOffset { group: index, partition } => {
                self.send_as_member(
                    (index, 9),
                    OffsetDeleteRequest {
                        group: group(index),
                        partitions: vec![orders(partition)],
                    }
                    .into(),
                );
            }
            Step::Commit { slot, partition, offset, is_member } => {
                let view = self.members.get(&slot).cloned().filter(|_| is_member);
                let (member, epoch) =
                    view.map_or((MemberId::default(), -1), |view| (view.id, view.epoch));
                let stored = OffsetToCommit {
                    partition: orders(partition),
                    offset: Offset(u64::try_from(offset).expect("the offset fits in a u64")),
                    leader_epoch: None,
                    metadata: format!("at {offset}"),
                };
                let instance = instance(slot).filter(|_| is_member);
                let request = OffsetCommitRequest {
                    group: group(slot.0),
                    epoch,
                    member,
                    instance,
                    partitions: vec![stored],
                };
                self.send_as_member(slot, request.into());
            }
            Step::Join { slot, .. }
            | Step::Sync { slot }
            | Step::Heartbeat { slot }
            | Step::Leave { slot }
            | Step::ConsumerHeartbeat { slot }
            | Step::ConsumerLeave { slot, .. } => self.apply_as_member(slot, step),
        }
    }

    /// Performs an action on behalf of a member.
    fn apply_as_member(&mut self, slot: (usize, usize), step: &Step) {
        let view = self.members.entry(slot).or_default().clone();
        let (group, member, instance, epoch) =
            (group(slot.0), view.id.clone(), instance(slot), view.epoch);
        let request = match step {
            Step::Join { is_new, .. } => {
                let member = if *is_new { MemberId::default() } else { member };
                join(group, member, instance, slot).into()
            }
            Step::Sync { .. } => {
                let assignments = view
                    .members_to_assign
                    .iter()
                    .zip(0..)
                    .map(|(id, index)| (id.clone(), vec![orders(index % 3)]))
                    .collect();
                SyncGroupRequest {
                    group,
                    generation: epoch,
                    member,
                    instance,
                    protocol: None,
                    assignments,
                }
                .into()
            }
            Step::Heartbeat { .. } => {
                HeartbeatRequest { group, generation: epoch, member, instance }.into()
            }
            Step::Leave { .. } => {
                LeaveGroupRequest { group, members: vec![(member, instance)] }.into()
            }
            Step::ConsumerHeartbeat { .. } => consumer_heartbeat(slot, epoch.max(0)).into(),
            Step::ConsumerLeave { is_temporary, .. } => {
                consumer_heartbeat(slot, if *is_temporary { -2 } else { -1 }).into()
            }
            Step::Commit { .. }
            | Step::DeleteOffset { .. }
            | Step::Delete { .. }
            | Step::Wait { .. } => return,
        };
        self.send_as_member(slot, request);
    }

    /// Takes a snapshot of all groups. If `is_last` is true, the coordinator crashes immediately
    /// afterward.
    fn snapshot(&mut self, is_last: bool) -> GroupsSnapshot {
        let requests: Vec<[CorrelationId; 3]> = (0..GROUPS.len())
            .map(|index| {
                let all = OffsetFetchRequest {
                    group: group(index),
                    member: None,
                    partitions: None,
                    require_stable: false,
                };
                let groups = vec![group(index)];
                [
                    self.cluster.send_request(BROKER, all),
                    self.cluster
                        .send_request(BROKER, DescribeGroupsRequest { groups: groups.clone() }),
                    self.cluster.send_request(BROKER, ConsumerGroupDescribeRequest { groups }),
                ]
            })
            .collect();
        self.cluster.run(Duration::from_millis(1));
        if is_last {
            self.cluster.crash(BROKER);
        }
        self.cluster.run(Duration::from_millis(1));
        let (mut offsets, mut groups) = (Vec::new(), Vec::new());
        for [fetch, classic, consumer] in requests {
            let responses = (
                self.cluster.response(fetch),
                self.cluster.response(classic),
                self.cluster.response(consumer),
            );
            let (
                Some(Response::OffsetFetch(fetched)),
                Some(Response::DescribeGroups(classic)),
                Some(Response::ConsumerGroupDescribe(consumer)),
            ) = responses
            else {
                panic!("{responses:?}")
            };
            offsets.push(fetched.partitions.clone());
            let (classic, consumer) =
                (classic.groups[0].1.clone().ok(), consumer.groups[0].1.clone().ok());
            assert!(classic.is_none() || consumer.is_none(), "a group uses only one protocol");
            groups.push(classic.or(consumer));
        }
        GroupsSnapshot { offsets, groups }
    }
}

fn group(index: usize) -> GroupId {
    GroupId::new(GROUPS[index].to_owned())
}

fn orders(partition: u32) -> NamedPartition {
    NamedPartition { topic: "orders".to_owned(), partition: PartitionIndex(partition) }
}

fn instance((group, member): (usize, usize)) -> Option<Arc<String>> {
    (group == 0 && member < 2).then(|| Arc::new(format!("i{member}")))
}

fn join(
    group: GroupId,
    member: MemberId,
    instance: Option<Arc<String>>,
    slot: (usize, usize),
) -> JoinGroupRequest {
    let topics = if slot.1 == 3 { Vec::new() } else { vec!["orders".to_owned()] };
    let subscription = Subscription { topics, generation: -1, ..Subscription::default() };
    JoinGroupRequest {
        group,
        member,
        instance,
        client: Arc::new(format!("c{}", slot.1)),
        session_timeout: Duration::from_millis(2_000),
        rebalance_timeout: Duration::from_millis(1_000),
        protocols: vec![("range".to_owned(), subscription)],
    }
}

fn consumer_heartbeat(slot: (usize, usize), epoch: i32) -> ConsumerGroupHeartbeatRequest {
    let is_joining = epoch == 0;
    ConsumerGroupHeartbeatRequest {
        group: group(slot.0),
        member: MemberId::new(format!("k{}", slot.1)),
        epoch,
        instance: instance(slot),
        rack: None,
        client: Arc::new(format!("c{}", slot.1)),
        rebalance_timeout: is_joining.then(|| Duration::from_millis(1_000)),
        topics: is_joining.then(|| vec!["orders".to_owned()]),
        pattern: None,
        assignor: None,
        owned: is_joining.then(Vec::new),
    }
}

/// Returns whether a group's state is fully persisted. A classic rebalance in progress is never
/// written to the log.
fn is_persisted(group: &DescribedGroup) -> bool {
    group.kind == GroupKind::Consumer
        || matches!(group.state, GroupState::Stable | GroupState::Empty)
}

proptest! {
    #![proptest_config(cases(quick_or(32, 512)))]

    #[test]
    fn coordinator_state_matches_its_log(steps in steps()) {
        let mut world = World::new();
        for step in &steps {
            world.apply(step);
        }
        let before = world.snapshot(true);
        // After the restart, the coordinator must rebuild its state from its log alone.
        world.cluster.start(BROKER);
        world.await_coordinator();
        let after = world.snapshot(false);
        assert_eq!(before.offsets, after.offsets);
        for (before, after) in before.groups.into_iter().zip(after.groups) {
            match before {
                Some(group) if !is_persisted(&group) => {
                    let found = after.expect("the group was persisted when it was created");
                    assert!(
                        found.epoch <= group.epoch,
                        "the recovered group {found:?} is ahead of {group:?}"
                    );
                    assert!(is_persisted(&found), "{found:?}");
                }
                // As in Kafka, a rejected JoinGroup request deletes an empty KIP-848 group only
                // from memory. A later commit recreates it as a classic group.
                Some(DescribedGroup { kind: GroupKind::Classic, state: GroupState::Empty, epoch: 0, .. }) if steps.iter().any(|it| matches!(it, Step::Join { is_new: false, .. })) && after.as_ref().is_some_and(|it| (it.kind, it.state) == (GroupKind::Consumer, GroupState::Empty)) => {}
None if steps.iter().any(|it| matches!(it, Step::Join { is_new: false, .. })) => {
                    let returned = after.map(|group| (group.kind, group.state));
                    assert!(matches!(returned, None | Some((GroupKind::Consumer, GroupState::Empty))));
                }
                settled => assert_eq!(settled, after),
            }
        }
    }
}
