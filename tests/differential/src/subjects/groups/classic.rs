//! A member's requests in the classic protocol.

use std::collections::BTreeSet;

use bytes::Bytes;
use tribunal_core::error::ErrorCode;
use tribunal_wire::messages::{heartbeat, join_group, leave_group, sync_group};
use tribunal_wire::{Reader, Uuid, Wire};

use super::Shared;
use super::member::{Member, Partition, Request};
use crate::offsets::{GROUP, Identity};
use crate::session::{Call, PLAIN, Session, only, sorted};

const PROTOCOL_TYPE: &str = "consumer";
/// The version of the subscriptions and assignments, as in Kafka's `ConsumerProtocol`.
const EMBEDDED_VERSION: i16 = 3;

pub fn join(member: &mut Member, broker: i32, session: &mut Session<'_>) -> Call {
    if member.assignors != ["cooperative-sticky"] {
        member.owned.clear();
    }
    let mut subscription = Vec::new();
    EMBEDDED_VERSION.write(&mut subscription, PLAIN);
    member.topic_names(session).write(&mut subscription, PLAIN);
    None::<Bytes>.write(&mut subscription, PLAIN);
    write_partitions(&member.owned, session, &mut subscription);
    member.identity.epoch.write(&mut subscription, PLAIN);
    None::<String>.write(&mut subscription, PLAIN);
    let protocols = member.assignors.iter().cloned().map(|name| {
        let metadata = subscription.clone().into();
        message!(join_group::JoinGroupRequestProtocol { name, metadata })
    });
    let request = message!(join_group::JoinGroupRequest {
        group_id: session.name(GROUP),
        session_timeout_ms: 6_023,
        rebalance_timeout_ms: 8_037,
        member_id: member.identity.member_id.clone(),
        group_instance_id: member.identity.instance_id.clone(),
        protocol_type: PROTOCOL_TYPE.to_owned(),
        protocols: protocols.collect(),
    });
    session.send(broker, "JoinGroup", 9, &request)
}

pub(super) fn joined(
    member: &mut Member,
    response: join_group::JoinGroupResponse,
    shared: &mut Shared,
    session: &mut Session<'_>,
) -> i16 {
    let code = response.error_code;
    if code == 0 || code == ErrorCode::MemberIdRequired.number() {
        member.identity.member_id.clone_from(&response.member_id);
        // A process can have several IDs, whose labels differ in the number of apostrophes.
        let mut label = member.label.clone();
        while shared.labels.iter().any(|(id, other)| !id.is_empty() && *other == label) {
            label.push('\'');
        }
        shared.labels.entry(response.member_id.clone()).or_insert(label);
    }
    if code == 0 {
        let has_migrated = !session.transcript.choices.targets.is_empty();
        let field = if has_migrated { "generation after a migration" } else { "generation" };
        member.observe(session, field, response.generation_id);
        member.observe(session, "protocol", response.protocol_name.as_deref().unwrap_or_default());
        member.observe(session, "is leader", response.leader == response.member_id);
        member.observe(session, "listed members", response.members.len());
        member.observe(session, "skips assignment", response.skip_assignment);
        member.identity.epoch = response.generation_id;
        member.next = Request::SyncGroup;
        member.joined = response;
    }
    code
}

/// Sends SyncGroup. A leader deals out each topic's partitions to its subscribers in turn.
pub(super) fn sync(member: &Member, shared: &Shared, session: &mut Session<'_>) -> Call {
    let joined = &member.joined;
    let mut peers: Vec<_> = joined.members.iter().filter(|_| !joined.skip_assignment).collect();
    peers.sort_by_key(|peer| (&peer.group_instance_id, shared.label(&peer.member_id)));
    let mut assignments = Vec::new();
    for peer in &peers {
        let mut partitions = BTreeSet::new();
        for (&topic, &count) in &shared.topics {
            let subscribers = peers.iter().filter(|other| subscribes(&other.metadata, topic));
            for (index, owner) in (0..count).zip(subscribers.cycle()) {
                if owner.member_id == peer.member_id {
                    partitions.insert(Partition { topic, topic_id: Uuid::default(), index });
                }
            }
        }
        let mut assignment = Vec::new();
        EMBEDDED_VERSION.write(&mut assignment, PLAIN);
        write_partitions(&partitions, session, &mut assignment);
        None::<Bytes>.write(&mut assignment, PLAIN);
        assignments.push(message!(sync_group::SyncGroupRequestAssignment {
            member_id: peer.member_id.clone(),
            assignment: assignment.into(),
        }));
    }
    let request = message!(sync_group::SyncGroupRequest {
        group_id: session.name(GROUP),
        generation_id: member.identity.epoch,
        member_id: member.identity.member_id.clone(),
        group_instance_id: member.identity.instance_id.clone(),
        protocol_type: Some(PROTOCOL_TYPE.to_owned()),
        protocol_name: joined.protocol_name.clone(),
        assignments,
    });
    session.send(shared.coordinator.leader, "SyncGroup", 5, &request)
}

pub fn synced(
    member: &mut Member,
    response: &sync_group::SyncGroupResponse,
    session: &mut Session<'_>,
) -> i16 {
    if response.error_code == 0 {
        let assigned = read_assignment(&response.assignment);
        member.observe(session, "assignment", sorted(&assigned));
        // A cooperative member rejoins after it has revoked a partition.
        let has_revoked = !member.owned.is_subset(&assigned);
        member.next = if has_revoked { Request::JoinGroup } else { Request::Heartbeat };
        member.owned = assigned;
    }
    response.error_code
}

pub fn heartbeat(member: &Member, broker: i32, session: &mut Session<'_>) -> Call {
    let request = message!(heartbeat::HeartbeatRequest {
        group_id: session.name(GROUP),
        generation_id: member.identity.epoch,
        member_id: member.identity.member_id.clone(),
        group_instance_id: member.identity.instance_id.clone(),
    });
    session.send(broker, "Heartbeat", 4, &request)
}

pub fn heartbeat_error(response: &heartbeat::HeartbeatResponse) -> i16 {
    response.error_code
}

pub fn handle_error(member: &mut Member, error: ErrorCode) {
    member.next = Request::JoinGroup;
    if matches!(error, ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) {
        member.identity.epoch = -1;
        member.owned.clear();
    }
    if error == ErrorCode::UnknownMemberId {
        member.identity.member_id.clear();
    }
}

pub fn leave(session: &mut Session<'_>, broker: i32, member: Identity) {
    let members = vec![message!(leave_group::MemberIdentity {
        member_id: member.member_id,
        group_instance_id: member.instance_id,
    })];
    let request =
        message!(leave_group::LeaveGroupRequest { group_id: session.name(GROUP), members });
    let response: leave_group::LeaveGroupResponse = session.call(broker, "LeaveGroup", 5, &request);
    if session.observe_error("LeaveGroup", response.error_code) {
        session.observe_error("LeaveGroup", only(response.members).error_code);
    }
}

fn write_partitions(partitions: &BTreeSet<Partition>, session: &Session<'_>, out: &mut Vec<u8>) {
    let topics: BTreeSet<char> = partitions.iter().map(|partition| partition.topic).collect();
    i32::try_from(topics.len()).expect("there are two topics").write(out, PLAIN);
    for topic in topics {
        session.name(&topic.to_string()).write(out, PLAIN);
        let indexes = partitions.iter().filter(|it| it.topic == topic).map(|it| it.index);
        indexes.collect::<Vec<i32>>().write(out, PLAIN);
    }
}

fn read<T: Wire>(input: &mut Reader) -> T {
    T::read(input, PLAIN).expect("the embedded message is valid")
}

fn subscribes(subscription: &Bytes, topic: char) -> bool {
    let topics: Vec<String> = read(&mut Reader::new(subscription.slice(2..)));
    topics.iter().any(|name| name.ends_with(topic))
}

pub fn read_assignment(assignment: &Bytes) -> BTreeSet<Partition> {
    let mut partitions = BTreeSet::new();
    if assignment.is_empty() {
        return partitions;
    }
    let input = &mut Reader::new(assignment.slice(2..));
    for _ in 0..read::<i32>(input) {
        let topic = read::<String>(input).pop().expect("a topic has a name");
        for index in read::<Vec<i32>>(input) {
            partitions.insert(Partition { topic, topic_id: Uuid::default(), index });
        }
    }
    partitions
}
