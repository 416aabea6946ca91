//! The APIs of the classic group protocol: FindCoordinator, JoinGroup, SyncGroup, Heartbeat and LeaveGroup.

use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::event::{InstanceId, MemberId};
use tribunal::protocol::{
    CoordinatorType, FindCoordinatorRequest as FindQuery, FindCoordinatorResponse as FindReply, HeartbeatRequest as BeatQuery,
    HeartbeatResponse as BeatReply, JoinGroupRequest as JoinQuery, JoinGroupResponse as JoinReply, LeaveGroupRequest as LeaveQuery,
    LeaveGroupResponse as LeaveReply, SyncGroupRequest as SyncQuery, SyncGroupResponse as SyncReply,
};
use tribunal_wire::Version;
use tribunal_wire::messages::find_coordinator::{Coordinator, FindCoordinatorRequest, FindCoordinatorResponse};
use tribunal_wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use tribunal_wire::messages::join_group::{JoinGroupRequest, JoinGroupResponse, JoinGroupResponseMember};
use tribunal_wire::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberResponse};
use tribunal_wire::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use super::member_data::{assignment_bytes, assignment_of, subscription_bytes, subscription_of};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{OnWire as _, millis_of, number_of};

/// The first version of FindCoordinator that can look up several groups.
const BATCHED: i16 = 4;
/// The first version of JoinGroup that supports MEMBER_ID_REQUIRED (KIP-394).
const KNOWS_MEMBER_IDS: i16 = 4;

pub(super) fn find_coordinator(request: FindCoordinatorRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let keys = if at.number >= BATCHED { request.coordinator_keys } else { vec![request.key] };
    let of = match request.key_type {
        0 => CoordinatorType::Group,
        1 => CoordinatorType::Transaction,
        _ => {
            // Only brokers may look for a share coordinator, and the simulated brokers do not send this request.
            let denial =
                call.cluster.need_on_cluster(tribunal::security::Operation::ClusterAction).err().filter(|_| request.key_type == 2);
            let refused = keys.into_iter().map(|key| not_found(key, denial.unwrap_or(ErrorCode::InvalidRequest))).collect();
            return answer_coordinators(refused, at);
        }
    };
    let groups = keys.into_iter().map(Arc::new).collect();
    CallPlan::ask(FindQuery { of, groups }, move |reply: FindReply, cluster| {
        let coordinators = reply.coordinators.into_iter().map(|(key, result)| match result {
            Ok(broker) => {
                let (host, port) = cluster.address(broker);
                Coordinator {
                    key: key.to_string(),
                    node_id: broker.on_wire(),
                    host,
                    port,
                    error_message: None,
                    ..Default::default()
                }
            }
            Err(error) => not_found(key.to_string(), error),
        });
        answer_coordinators(coordinators.collect(), at)
    })
}

fn not_found(key: String, error: ErrorCode) -> Coordinator {
    Coordinator { key, node_id: -1, port: -1, error_code: error.number(), error_message: None, ..Default::default() }
}

fn answer_coordinators(mut coordinators: Vec<Coordinator>, at: Version) -> CallPlan {
    if at.number >= BATCHED {
        return CallPlan::answer(&FindCoordinatorResponse { coordinators, ..Default::default() }, at);
    }
    let Some(Coordinator { node_id, host, port, error_code, error_message, .. }) = coordinators.pop() else {
        return CallPlan::Close;
    };
    // In these versions Kafka includes the error message, and librdkafka displays it.
    let texts = [
        (ErrorCode::GroupAuthorizationFailed, "Group authorization failed."),
        (ErrorCode::TransactionalIdAuthorizationFailed, "Transactional Id authorization failed."),
    ];
    let error_message =
        texts.into_iter().find(|(code, _)| code.number() == error_code).map(|(_, text)| text.to_owned()).or(error_message);
    CallPlan::answer(&FindCoordinatorResponse { node_id, host, port, error_code, error_message, ..Default::default() }, at)
}

/// The protocol type that consumers use.
pub(super) const CONSUMER: &str = "consumer";
/// The separator between a protocol type and a protocol name. Types and names cannot contain this character.
const TYPE_END: char = '\0';

/// Prefixes a protocol name with its type, unless the type is `consumer`.
///
/// The simulated coordinator has no notion of protocol types, but a Kafka Connect worker must not be able to join a consumer group.
/// With the prefix, a worker's protocol names never match a consumer's, so the coordinator rejects the join.
fn typed(protocol_type: &str, name: String) -> String {
    if protocol_type == CONSUMER { name } else { format!("{protocol_type}{TYPE_END}{name}") }
}

/// Splits a prefixed protocol name into the protocol type and the name that clients see.
pub(super) fn untyped(name: &str) -> (&str, String) {
    let (protocol_type, name) = name.split_once(TYPE_END).unwrap_or((CONSUMER, name));
    (protocol_type, name.to_owned())
}

pub(super) fn join_group(request: JoinGroupRequest, call: &ClientCall<'_>) -> CallPlan {
    let session_timeout = millis_of(request.session_timeout_ms);
    let protocol_type = request.protocol_type.clone();
    let protocols = request.protocols.into_iter();
    let protocols = protocols.map(|protocol| (typed(&protocol_type, protocol.name), subscription_of(&protocol.metadata)));
    let query = JoinQuery {
        group: Arc::new(request.group_id),
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
        client: Arc::new(call.client.to_owned()),
        session_timeout,
        // Version 0 uses the session timeout as the rebalance timeout.
        rebalance_timeout: if request.rebalance_timeout_ms < 0 { session_timeout } else { millis_of(request.rebalance_timeout_ms) },
        protocols: protocols.collect(),
    };
    join(query, request.protocol_type, call.at)
}

fn join(query: JoinQuery, protocol_type: String, at: Version) -> CallPlan {
    let again = (at.number < KNOWS_MEMBER_IDS && query.member.is_empty()).then(|| query.clone());
    CallPlan::ask(query, move |reply: JoinReply, _| {
        if let (Some(ErrorCode::MemberIdRequired), Some(again)) = (reply.error, again) {
            return join(JoinQuery { member: reply.member, ..again }, protocol_type, at);
        }
        let members = reply.members.iter().map(|(member, instance, subscription)| JoinGroupResponseMember {
            member_id: member.to_string(),
            group_instance_id: instance.as_deref().cloned(),
            metadata: subscription_bytes(subscription),
            ..Default::default()
        });
        let body = JoinGroupResponse {
            error_code: number_of(reply.error),
            generation_id: reply.generation,
            protocol_type: reply.error.is_none().then_some(protocol_type),
            // The protocol name is not nullable before version 7.
            protocol_name: reply.protocol.map(|name| untyped(&name).1).or_else(|| (at.number < 7).then(String::new)),
            leader: reply.leader.to_string(),
            skip_assignment: reply.skip_assignment,
            member_id: reply.member.to_string(),
            members: members.collect(),
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}

pub(super) fn sync_group(request: SyncGroupRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let assignments = request.assignments.iter().map(|item| (Arc::new(item.member_id.clone()), assignment_of(&item.assignment)));
    let query = SyncQuery {
        group: Arc::new(request.group_id),
        generation: request.generation_id,
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
        protocol: request.protocol_name.map(|name| typed(request.protocol_type.as_deref().unwrap_or(CONSUMER), name)),
        assignments: assignments.collect(),
    };
    let protocol_type = request.protocol_type;
    CallPlan::ask(query, move |reply: SyncReply, _| {
        let is_done = reply.error.is_none();
        let body = SyncGroupResponse {
            error_code: number_of(reply.error),
            protocol_type: protocol_type.filter(|_| is_done),
            protocol_name: reply.protocol.map(|name| untyped(&name).1),
            assignment: if is_done { assignment_bytes(&reply.assignment) } else { bytes::Bytes::new() },
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}

pub(super) fn heartbeat(request: HeartbeatRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let query = BeatQuery {
        group: Arc::new(request.group_id),
        generation: request.generation_id,
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
    };
    CallPlan::ask(query, move |reply: BeatReply, _| {
        CallPlan::answer(&HeartbeatResponse { error_code: number_of(reply.error), ..Default::default() }, at)
    })
}

pub(super) fn leave_group(request: LeaveGroupRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let has_list = at.number >= 3;
    let members: Vec<(MemberId, Option<InstanceId>)> = if has_list {
        let member = |item: tribunal_wire::messages::leave_group::MemberIdentity| {
            (Arc::new(item.member_id), item.group_instance_id.map(Arc::new))
        };
        request.members.into_iter().map(member).collect()
    } else {
        vec![(Arc::new(request.member_id), None)]
    };
    let instances: Vec<Option<InstanceId>> = members.iter().map(|(_, instance)| instance.clone()).collect();
    CallPlan::ask(LeaveQuery { group: Arc::new(request.group_id), members }, move |reply: LeaveReply, _| {
        // In request versions that have a member list, each member has its own error code.
        let error = if has_list { reply.error } else { reply.error.or_else(|| reply.members.iter().find_map(|(_, error)| *error)) };
        let members = reply.members.iter().zip(instances).map(|((member, error), instance)| MemberResponse {
            member_id: member.to_string(),
            group_instance_id: instance.as_deref().cloned(),
            error_code: number_of(*error),
            ..Default::default()
        });
        let body = LeaveGroupResponse { error_code: number_of(error), members: members.collect(), ..Default::default() };
        CallPlan::answer(&body, at)
    })
}
