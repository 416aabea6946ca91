//! The AddRaftVoter and RemoveRaftVoter APIs, which change the voters of the metadata quorum (KIP-853).

use tribunal::error::ErrorCode;
use tribunal::ids::{BrokerId, VoterKey};
use tribunal::protocol::{
    AddRaftVoterRequest as AddQuery, AddRaftVoterResponse as AddReply, RemoveRaftVoterRequest as RemoveQuery,
    RemoveRaftVoterResponse as RemoveReply,
};
use tribunal_wire::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use tribunal_wire::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::{broker_of, code, number_of};

/// Returns the voter with this node ID. The directory ID is ignored, because DescribeQuorum does not report a directory ID for
/// clients to use.
fn voter_of(id: i32, call: &ClientCall<'_>) -> Option<VoterKey> {
    let id = broker_of(id).filter(|id| *id != BrokerId(0) || call.cluster.image.broker(*id).is_some())?;
    Some(VoterKey { voter: id.process(), directory: None })
}

/// Returns whether the request's optional cluster ID names a different cluster.
fn is_for_another(cluster_id: Option<&str>, call: &ClientCall<'_>) -> bool {
    cluster_id.is_some_and(|id| id != call.cluster.host.cluster_id)
}

pub(super) fn add(request: AddRaftVoterRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let answer =
        move |error_code| CallPlan::answer(&AddRaftVoterResponse { error_code, error_message: None, ..Default::default() }, at);
    if is_for_another(request.cluster_id.as_deref(), call) {
        return answer(code::INCONSISTENT_CLUSTER_ID);
    }
    match voter_of(request.voter_id, call) {
        Some(voter) => CallPlan::ask(AddQuery { voter }, move |reply: AddReply, _| answer(number_of(reply.0.error))),
        None => answer(ErrorCode::InvalidRequest.number()),
    }
}

pub(super) fn remove(request: RemoveRaftVoterRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let answer =
        move |error_code| CallPlan::answer(&RemoveRaftVoterResponse { error_code, error_message: None, ..Default::default() }, at);
    if is_for_another(request.cluster_id.as_deref(), call) {
        return answer(code::INCONSISTENT_CLUSTER_ID);
    }
    match voter_of(request.voter_id, call) {
        Some(voter) => CallPlan::ask(RemoveQuery { voter }, move |reply: RemoveReply, _| answer(number_of(reply.0.error))),
        None => answer(ErrorCode::VoterNotFound.number()),
    }
}
