//! The APIs of the classic group protocol: FindCoordinator, JoinGroup, SyncGroup, Heartbeat and
//! LeaveGroup.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{InstanceId, MemberId};
use tribunal_core::protocol::{
    CoordinatorType, FindCoordinatorRequest as FindQuery, FindCoordinatorResponse as FindReply,
    HeartbeatRequest as BeatQuery, HeartbeatResponse as BeatReply, JoinGroupRequest as JoinQuery,
    JoinGroupResponse as JoinReply, LeaveGroupRequest as LeaveQuery,
    LeaveGroupResponse as LeaveReply, SyncGroupRequest as SyncQuery,
    SyncGroupResponse as SyncReply,
};
use tribunal_wire::Version;
use tribunal_wire::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use tribunal_wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use tribunal_wire::messages::join_group::{
    JoinGroupRequest, JoinGroupResponse, JoinGroupResponseMember,
};
use tribunal_wire::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, MemberResponse};
use tribunal_wire::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

use super::member_data::{
    assignment_bytes, parse_assignment, parse_subscription, subscription_bytes,
};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ToWire as _, duration_from_wire, error_to_wire};

/// The first version of FindCoordinator that can look up several groups.
const BATCHED_VERSION: i16 = 4;
/// The first version of JoinGroup that supports MEMBER_ID_REQUIRED (KIP-394).
const MEMBER_ID_REQUIRED_VERSION: i16 = 4;

pub(super) fn find_coordinator(request: FindCoordinatorRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let keys = if version.number >= BATCHED_VERSION {
        request.coordinator_keys
    } else {
        vec![request.key]
    };
    let coordinator_type = match request.key_type {
        0 => CoordinatorType::Group,
        1 => CoordinatorType::Transaction,
        _ => {
            // Only brokers may look for a share coordinator, and the simulated brokers do not send
            // this request.
            let auth_error = call
                .cluster
                .authorize_cluster(tribunal_core::security::Operation::ClusterAction)
                .err()
                .filter(|_| request.key_type == 2);
            let rejected = keys
                .into_iter()
                .map(|key| not_found(key, auth_error.unwrap_or(ErrorCode::InvalidRequest)))
                .collect();
            return respond_with_coordinators(rejected, version);
        }
    };
    let groups = keys.into_iter().map(Arc::new).collect();
    CallPlan::forward(
        FindQuery { of: coordinator_type, groups },
        move |sim_response: FindReply, cluster| {
            let coordinators =
                sim_response.coordinators.into_iter().map(|(key, result)| match result {
                    Ok(broker) => {
                        let (host, port) = cluster.address(broker);
                        Coordinator {
                            key: key.to_string(),
                            node_id: broker.to_wire(),
                            host,
                            port,
                            error_message: None,
                            ..Default::default()
                        }
                    }
                    Err(error) => not_found(key.to_string(), error),
                });
            respond_with_coordinators(coordinators.collect(), version)
        },
    )
}

fn not_found(key: String, error: ErrorCode) -> Coordinator {
    Coordinator {
        key,
        node_id: -1,
        port: -1,
        error_code: error.number(),
        error_message: None,
        ..Default::default()
    }
}

fn respond_with_coordinators(mut coordinators: Vec<Coordinator>, version: Version) -> CallPlan {
    if version.number >= BATCHED_VERSION {
        return CallPlan::respond(
            &FindCoordinatorResponse { coordinators, ..Default::default() },
            version,
        );
    }
    let Some(Coordinator { node_id, host, port, error_code, error_message, .. }) =
        coordinators.pop()
    else {
        return CallPlan::Close;
    };
    // In these versions Kafka includes the error message, and librdkafka displays it.
    let texts = [
        (ErrorCode::GroupAuthorizationFailed, "Group authorization failed."),
        (ErrorCode::TransactionalIdAuthorizationFailed, "Transactional Id authorization failed."),
    ];
    let error_message = texts
        .into_iter()
        .find(|(code, _)| code.number() == error_code)
        .map(|(_, text)| text.to_owned())
        .or(error_message);
    CallPlan::respond(
        &FindCoordinatorResponse {
            node_id,
            host,
            port,
            error_code,
            error_message,
            ..Default::default()
        },
        version,
    )
}

/// The protocol type that consumers use.
pub(super) const CONSUMER: &str = "consumer";
/// The separator between a protocol type and a protocol name. Types and names cannot contain this
/// character.
const TYPE_SEPARATOR: char = '\0';

/// Prefixes a protocol name with its type, unless the type is `consumer`.
///
/// The simulated coordinator has no notion of protocol types, but a Kafka Connect worker must not
/// be able to join a consumer group. With the prefix, a worker's protocol names never match a
/// consumer's, so the coordinator rejects the join.
fn qualify_protocol(protocol_type: &str, name: String) -> String {
    if protocol_type == CONSUMER { name } else { format!("{protocol_type}{TYPE_SEPARATOR}{name}") }
}

/// Splits a prefixed protocol name into the protocol type and the name that clients see.
pub(super) fn split_protocol(name: &str) -> (&str, String) {
    let (protocol_type, name) = name.split_once(TYPE_SEPARATOR).unwrap_or((CONSUMER, name));
    (protocol_type, name.to_owned())
}

pub(super) fn join_group(request: JoinGroupRequest, call: &ClientCall<'_>) -> CallPlan {
    let session_timeout = duration_from_wire(request.session_timeout_ms);
    let protocol_type = request.protocol_type.clone();
    let protocols = request.protocols.into_iter();
    let protocols = protocols.map(|protocol| {
        (qualify_protocol(&protocol_type, protocol.name), parse_subscription(&protocol.metadata))
    });
    let sim_request = JoinQuery {
        group: Arc::new(request.group_id),
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
        client: Arc::new(call.client.to_owned()),
        session_timeout,
        // Version 0 uses the session timeout as the rebalance timeout.
        rebalance_timeout: if request.rebalance_timeout_ms < 0 {
            session_timeout
        } else {
            duration_from_wire(request.rebalance_timeout_ms)
        },
        protocols: protocols.collect(),
    };
    join(sim_request, request.protocol_type, call.version)
}

fn join(sim_request: JoinQuery, protocol_type: String, version: Version) -> CallPlan {
    let retry = (version.number < MEMBER_ID_REQUIRED_VERSION && sim_request.member.is_empty())
        .then(|| sim_request.clone());
    CallPlan::forward(sim_request, move |sim_response: JoinReply, _| {
        if let (Some(ErrorCode::MemberIdRequired), Some(retry)) = (sim_response.error, retry) {
            return join(
                JoinQuery { member: sim_response.member, ..retry },
                protocol_type,
                version,
            );
        }
        let members = sim_response.members.iter().map(|(member, instance, subscription)| {
            JoinGroupResponseMember {
                member_id: member.to_string(),
                group_instance_id: instance.as_deref().cloned(),
                metadata: subscription_bytes(subscription),
                ..Default::default()
            }
        });
        let body = JoinGroupResponse {
            error_code: error_to_wire(sim_response.error),
            generation_id: sim_response.generation,
            protocol_type: sim_response.error.is_none().then_some(protocol_type),
            // The protocol name is not nullable before version 7.
            protocol_name: sim_response
                .protocol
                .map(|name| split_protocol(&name).1)
                .or_else(|| (version.number < 7).then(String::new)),
            leader: sim_response.leader.to_string(),
            skip_assignment: sim_response.skip_assignment,
            member_id: sim_response.member.to_string(),
            members: members.collect(),
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

pub(super) fn sync_group(request: SyncGroupRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let assignments = request
        .assignments
        .iter()
        .map(|item| (Arc::new(item.member_id.clone()), parse_assignment(&item.assignment)));
    let sim_request = SyncQuery {
        group: Arc::new(request.group_id),
        generation: request.generation_id,
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
        protocol: request.protocol_name.map(|name| {
            qualify_protocol(request.protocol_type.as_deref().unwrap_or(CONSUMER), name)
        }),
        assignments: assignments.collect(),
    };
    let protocol_type = request.protocol_type;
    CallPlan::forward(sim_request, move |sim_response: SyncReply, _| {
        let is_done = sim_response.error.is_none();
        let body = SyncGroupResponse {
            error_code: error_to_wire(sim_response.error),
            protocol_type: protocol_type.filter(|_| is_done),
            protocol_name: sim_response.protocol.map(|name| split_protocol(&name).1),
            assignment: if is_done {
                assignment_bytes(&sim_response.assignment)
            } else {
                bytes::Bytes::new()
            },
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

pub(super) fn heartbeat(request: HeartbeatRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let sim_request = BeatQuery {
        group: Arc::new(request.group_id),
        generation: request.generation_id,
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
    };
    CallPlan::forward(sim_request, move |sim_response: BeatReply, _| {
        CallPlan::respond(
            &HeartbeatResponse {
                error_code: error_to_wire(sim_response.error),
                ..Default::default()
            },
            version,
        )
    })
}

pub(super) fn leave_group(request: LeaveGroupRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let has_list = version.number >= 3;
    let members: Vec<(MemberId, Option<InstanceId>)> = if has_list {
        let member = |item: tribunal_wire::messages::leave_group::MemberIdentity| {
            (Arc::new(item.member_id), item.group_instance_id.map(Arc::new))
        };
        request.members.into_iter().map(member).collect()
    } else {
        vec![(Arc::new(request.member_id), None)]
    };
    let instances: Vec<Option<InstanceId>> =
        members.iter().map(|(_, instance)| instance.clone()).collect();
    CallPlan::forward(
        LeaveQuery { group: Arc::new(request.group_id), members },
        move |sim_response: LeaveReply, _| {
            // In request versions that have a member list, each member has its own error code.
            let error = if has_list {
                sim_response.error
            } else {
                sim_response
                    .error
                    .or_else(|| sim_response.members.iter().find_map(|(_, error)| *error))
            };
            let members =
                sim_response.members.iter().zip(instances).map(|((member, error), instance)| {
                    MemberResponse {
                        member_id: member.to_string(),
                        group_instance_id: instance.as_deref().cloned(),
                        error_code: error_to_wire(*error),
                        ..Default::default()
                    }
                });
            let body = LeaveGroupResponse {
                error_code: error_to_wire(error),
                members: members.collect(),
                ..Default::default()
            };
            CallPlan::respond(&body, version)
        },
    )
}
