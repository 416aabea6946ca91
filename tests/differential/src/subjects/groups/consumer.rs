//! A member's requests in the consumer protocol (KIP-848).

use std::collections::BTreeMap;

use tribunal_core::error::ErrorCode;
use tribunal_wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest as Heartbeat, ConsumerGroupHeartbeatResponse, TopicPartitions,
};

use super::Shared;
use super::member::{Member, Partition};
use crate::offsets::GROUP;
use crate::session::{Call, Session, sorted};

fn identify(member: &Member, session: &Session<'_>) -> Heartbeat {
    message!(Heartbeat {
        group_id: session.name(GROUP),
        member_id: member.identity.member_id.clone(),
        member_epoch: member.identity.epoch,
        instance_id: member.identity.instance_id.clone(),
    })
}

/// Sends a heartbeat. As in the Java client, it has only the fields that have changed.
pub fn heartbeat(
    member: &mut Member,
    is_busy: bool,
    broker: i32,
    session: &mut Session<'_>,
) -> Call {
    if !is_busy {
        member.owned.clone_from(&member.target);
    }
    if member.identity.epoch == 0 {
        member.sent = Heartbeat::default();
    }
    let mut owned = BTreeMap::<_, Vec<i32>>::new();
    for partition in &member.owned {
        owned.entry(partition.topic_id).or_default().push(partition.index);
    }
    let owned = owned
        .into_iter()
        .map(|(topic_id, partitions)| message!(TopicPartitions { topic_id, partitions }));
    let (names, regex) = if member.subscription.starts_with('[') {
        (Vec::new(), session.name(&member.subscription))
    } else {
        (member.topic_names(session), String::new())
    };
    let identity = identify(member, session);
    let sent = &mut member.sent;
    let request = Heartbeat {
        rebalance_timeout_ms: if sent.topic_partitions.is_none() { 3_050 } else { -1 },
        subscribed_topic_names: if_changed(&mut sent.subscribed_topic_names, Some(names)),
        subscribed_topic_regex: if_changed(&mut sent.subscribed_topic_regex, Some(regex)),
        server_assignor: if_changed(&mut sent.server_assignor, member.assignors.first().cloned()),
        topic_partitions: if_changed(&mut sent.topic_partitions, Some(owned.collect())),
        ..identity
    };
    session.send(broker, "ConsumerGroupHeartbeat", 1, &request)
}

fn if_changed<T: Clone + PartialEq>(sent: &mut Option<T>, value: Option<T>) -> Option<T> {
    if std::mem::replace(sent, value.clone()) == value { None } else { value }
}

pub(super) fn receive(
    member: &mut Member,
    response: &ConsumerGroupHeartbeatResponse,
    shared: &Shared,
    session: &mut Session<'_>,
) -> i16 {
    if response.error_code != 0 {
        return response.error_code;
    }
    if let Some(assignment) = &response.assignment {
        member.target.clear();
        for partitions in &assignment.topic_partitions {
            let topic_id = partitions.topic_id;
            let topic = *shared.topic_names.get(&topic_id).expect("the topic has existed");
            let indexes = partitions.partitions.iter();
            member.target.extend(indexes.map(|&index| Partition { topic, topic_id, index }));
        }
        member.observe(session, "assignment", sorted(&member.target));
    }
    member.observe(session, "epoch", response.member_epoch);
    member.identity.epoch = response.member_epoch;
    0
}

pub fn handle_error(member: &mut Member, error: ErrorCode) {
    member.sent = Heartbeat::default();
    if matches!(error, ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch) {
        member.identity.epoch = 0;
        member.owned.clear();
        member.target.clear();
    }
}

pub fn leave(member: &Member, broker: i32, session: &mut Session<'_>) {
    let member_epoch = if member.identity.instance_id.is_some() { -2 } else { -1 };
    let request = Heartbeat { member_epoch, ..identify(member, session) };
    let response: ConsumerGroupHeartbeatResponse =
        session.call(broker, "ConsumerGroupHeartbeat", 1, &request);
    if session.observe_error("leaving heartbeat", response.error_code) {
        session.observe("interval after leaving", response.heartbeat_interval_ms);
    }
}
