//! The AddRaftVoter and RemoveRaftVoter APIs, which change the voters of the metadata quorum
//! (KIP-853).

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{BrokerId, VoterKey};
use tribunal_core::protocol::{
    AddRaftVoterRequest as AddQuery, AddRaftVoterResponse as AddReply,
    RemoveRaftVoterRequest as RemoveQuery, RemoveRaftVoterResponse as RemoveReply,
};
use tribunal_wire::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use tribunal_wire::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{broker_from_wire, code, error_to_wire};

/// Returns the voter with this node ID. The directory ID is ignored, because DescribeQuorum does
/// not report a directory ID for clients to use.
fn find_voter(id: i32, call: &ClientCall<'_>) -> Option<VoterKey> {
    let id = broker_from_wire(id)
        .filter(|id| *id != BrokerId(0) || call.cluster.image.broker(*id).is_some())?;
    Some(VoterKey { voter: id.process(), directory: None })
}

/// Returns whether the request's optional cluster ID names a different cluster.
fn is_other_cluster(cluster_id: Option<&str>, call: &ClientCall<'_>) -> bool {
    cluster_id.is_some_and(|id| id != call.cluster.host.cluster_id)
}

pub(super) fn add(request: AddRaftVoterRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let respond = move |error_code| {
        CallPlan::respond(
            &AddRaftVoterResponse { error_code, error_message: None, ..Default::default() },
            version,
        )
    };
    if is_other_cluster(request.cluster_id.as_deref(), call) {
        return respond(code::INCONSISTENT_CLUSTER_ID);
    }
    match find_voter(request.voter_id, call) {
        Some(voter) => CallPlan::forward(AddQuery { voter }, move |sim_response: AddReply, _| {
            respond(error_to_wire(sim_response.0.error))
        }),
        None => respond(ErrorCode::InvalidRequest.number()),
    }
}

pub(super) fn remove(request: RemoveRaftVoterRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let respond = move |error_code| {
        CallPlan::respond(
            &RemoveRaftVoterResponse { error_code, error_message: None, ..Default::default() },
            version,
        )
    };
    if is_other_cluster(request.cluster_id.as_deref(), call) {
        return respond(code::INCONSISTENT_CLUSTER_ID);
    }
    match find_voter(request.voter_id, call) {
        Some(voter) => {
            CallPlan::forward(RemoveQuery { voter }, move |sim_response: RemoveReply, _| {
                respond(error_to_wire(sim_response.0.error))
            })
        }
        None => respond(ErrorCode::VoterNotFound.number()),
    }
}
