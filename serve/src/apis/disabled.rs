//! The APIs of features that Tribunal does not offer to clients: delegation tokens, Streams groups,
//! unregistering a broker, and the share coordinator's APIs.
//!
//! A Kafka broker advertises these APIs even if the feature is disabled, and clients such as
//! franz-go derive the broker's release from the advertised APIs. Each handler responds like a
//! broker that has no `delegation.token.secret.key` and has `streams.version` at level 0. No
//! request succeeds.
//!
//! The telemetry APIs are not advertised, because Kafka advertises them only if a metrics plugin is
//! installed (KIP-714).

use tribunal_core::error::ErrorCode;
use tribunal_core::security::{ANONYMOUS, Identity, Operation};
use tribunal_wire::messages::create_delegation_token::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse,
};
use tribunal_wire::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse,
};
use tribunal_wire::messages::expire_delegation_token::{
    ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
};
use tribunal_wire::messages::renew_delegation_token::{
    RenewDelegationTokenRequest, RenewDelegationTokenResponse,
};
use tribunal_wire::messages::streams_group_describe::{
    self, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};
use tribunal_wire::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use tribunal_wire::messages::unregister_broker::{
    UnregisterBrokerRequest, UnregisterBrokerResponse,
};

use super::error_messages::NOT_AUTHORIZED;
use crate::call::{CallPlan, ClientCall};

const UNSUPPORTED_VERSION: i16 = 35;
const DELEGATION_TOKEN_AUTH_DISABLED: i16 = 61;
const DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: i16 = 64;

/// Returns the error code and the value of the timestamp fields for a delegation token request.
/// Kafka rejects an unauthenticated client before it checks whether tokens are enabled. Source:
/// `KafkaApis.allowTokenRequests`.
fn token_error(call: &ClientCall<'_>) -> (i16, i64) {
    if user(call) == ANONYMOUS {
        (DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, -1)
    } else {
        (DELEGATION_TOKEN_AUTH_DISABLED, 0)
    }
}

fn user<'c>(call: &ClientCall<'c>) -> &'c str {
    call.cluster.client.map_or(ANONYMOUS, Identity::user)
}

pub(super) fn create_token(
    request: CreateDelegationTokenRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let (error_code, timestamp) = token_error(call);
    let requester = ("User".to_owned(), user(call).to_owned());
    let (principal_type, principal_name) =
        match request.owner_principal_name.filter(|name| !name.is_empty()) {
            Some(name) => (request.owner_principal_type.unwrap_or_default(), name),
            None => requester.clone(),
        };
    let response = CreateDelegationTokenResponse {
        error_code,
        principal_type,
        principal_name,
        token_requester_principal_type: requester.0,
        token_requester_principal_name: requester.1,
        issue_timestamp_ms: timestamp,
        expiry_timestamp_ms: timestamp,
        max_timestamp_ms: timestamp,
        ..Default::default()
    };
    CallPlan::respond(&response, call.version)
}

pub(super) fn renew_token(_: RenewDelegationTokenRequest, call: &ClientCall<'_>) -> CallPlan {
    let (error_code, expiry_timestamp_ms) = token_error(call);
    CallPlan::respond(
        &RenewDelegationTokenResponse { error_code, expiry_timestamp_ms, ..Default::default() },
        call.version,
    )
}

pub(super) fn expire_token(_: ExpireDelegationTokenRequest, call: &ClientCall<'_>) -> CallPlan {
    let (error_code, expiry_timestamp_ms) = token_error(call);
    CallPlan::respond(
        &ExpireDelegationTokenResponse { error_code, expiry_timestamp_ms, ..Default::default() },
        call.version,
    )
}

pub(super) fn describe_tokens(
    _: DescribeDelegationTokenRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let (error_code, _) = token_error(call);
    CallPlan::respond(
        &DescribeDelegationTokenResponse { error_code, ..Default::default() },
        call.version,
    )
}

/// Returns the error for an admin request that requires `operation` on the cluster.
///
/// Kafka differs: Kafka has no way to disable these requests, so it executes them.
fn admin_error(
    call: &ClientCall<'_>,
    operation: Operation,
    feature: &str,
) -> (i16, Option<String>) {
    match call.cluster.authorize_cluster(operation) {
        Ok(()) => (UNSUPPORTED_VERSION, Some(format!("Tribunal does not support {feature}."))),
        Err(auth_error) => (auth_error.number(), Some(NOT_AUTHORIZED.to_owned())),
    }
}

pub(super) fn unregister_broker(_: UnregisterBrokerRequest, call: &ClientCall<'_>) -> CallPlan {
    let (error_code, error_message) = admin_error(call, Operation::Alter, "unregistering a broker");
    CallPlan::respond(
        &UnregisterBrokerResponse { error_code, error_message, ..Default::default() },
        call.version,
    )
}

/// Returns the error for a client's request to the share coordinator.
///
/// Kafka differs: Kafka executes these requests for a client that has ClusterAction permission.
/// Here, only the simulated brokers can call a share coordinator.
fn share_state_error(call: &ClientCall<'_>, action: &str) -> (i16, Option<String>) {
    match call.cluster.authorize_cluster(Operation::ClusterAction) {
        Ok(()) => (
            ErrorCode::NotCoordinator.number(),
            Some(format!("Unable to {action}: This is not the correct coordinator.")),
        ),
        Err(auth_error) => (auth_error.number(), Some(NOT_AUTHORIZED.to_owned())),
    }
}

/// Defines the handlers of the share coordinator's APIs, which have the same structure but distinct
/// message types.
macro_rules! share_state_handlers {
    ($($handler:ident $module:ident $request:ident $response:ident $result:ident $action:literal;)*) => {$(
        pub(super) fn $handler(
            request: tribunal_wire::messages::$module::$request,
            call: &ClientCall<'_>
        ) -> CallPlan {
            use tribunal_wire::messages::$module::{
                $response, $result, PartitionData, PartitionResult
            };
            let (error_code, message) = share_state_error(call, $action);
            let partition = |PartitionData { partition, .. }| {
                PartitionResult {
                    partition,
                    error_code,
                    error_message: message.clone(),
                    ..Default::default()
                }
            };
            let results = request.topics.into_iter().map(|topic| $result {
                topic_id: topic.topic_id,
                partitions: topic.partitions.into_iter().map(partition).collect(),
                ..Default::default()
            });
            CallPlan::respond(
                &$response { results: results.collect(), ..Default::default() },
                call.version
            )
        }
    )*};
}

share_state_handlers! {
    initialize_share_state initialize_share_group_state InitializeShareGroupStateRequest InitializeShareGroupStateResponse
        InitializeStateResult "initialize share group state";
    read_share_state read_share_group_state ReadShareGroupStateRequest ReadShareGroupStateResponse
        ReadStateResult "read share group state";
    write_share_state write_share_group_state WriteShareGroupStateRequest WriteShareGroupStateResponse
        WriteStateResult "write share group state";
    delete_share_state delete_share_group_state DeleteShareGroupStateRequest DeleteShareGroupStateResponse
        DeleteStateResult "delete share group state";
    read_share_summary read_share_group_state_summary ReadShareGroupStateSummaryRequest ReadShareGroupStateSummaryResponse
        ReadStateSummaryResult "read share group state summary";
}

pub(super) fn streams_heartbeat(
    _: StreamsGroupHeartbeatRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    CallPlan::respond(
        &StreamsGroupHeartbeatResponse { error_code: UNSUPPORTED_VERSION, ..Default::default() },
        call.version,
    )
}

pub(super) fn describe_streams_groups(
    request: StreamsGroupDescribeRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let group = |group_id| streams_group_describe::DescribedGroup {
        error_code: UNSUPPORTED_VERSION,
        group_id,
        ..Default::default()
    };
    let groups = request.group_ids.into_iter().map(group).collect();
    CallPlan::respond(&StreamsGroupDescribeResponse { groups, ..Default::default() }, call.version)
}
