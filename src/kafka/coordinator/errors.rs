//! Selects the errors that depend on the API rather than on the state of the group.
//!
//! Kafka validates a request before it looks for the group, so an invalid request gets the same
//! error from every broker. For compatibility with old clients, the empty group ID can commit and
//! fetch offsets and can be described and deleted.
//!
//! Source: Kafka's `GroupCoordinatorService`.

use super::context::CoordinatorContext;
use super::group::classic::ClassicGroup;
use super::group::consumer::{JOIN_GROUP_MEMBER_EPOCH, validate_heartbeat};
use super::shard::Group;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::GroupId;
use tribunal_model::protocol::{HeartbeatResponse, Request, Response};

/// Performs the checks that precede the lookup of the group.
pub(super) fn validate(
    request: &Request,
    ctx: &CoordinatorContext<'_, '_>,
) -> Result<(), ErrorCode> {
    match request {
        Request::JoinGroup(join) => require_id(&join.group)
            .and(ClassicGroup::check_session_timeout(join, ctx.classic_rules())),
        Request::SyncGroup(request) => require_id(&request.group),
        Request::Heartbeat(request) => require_id(&request.group),
        Request::LeaveGroup(request) => require_id(&request.group),
        Request::OffsetDelete(request) => require_id(&request.group),
        Request::AlterShareGroupOffsets(request) => require_id(&request.group),
        Request::DeleteShareGroupOffsets(request) => require_id(&request.group),
        Request::ConsumerGroupHeartbeat(request) if request.group.is_empty() => {
            Err(ErrorCode::InvalidRequest)
        }
        // The request of a member that has no ID yet is validated after the coordinator has
        // generated one.
        Request::ConsumerGroupHeartbeat(request)
            if !request.member.is_empty() || request.epoch != JOIN_GROUP_MEMBER_EPOCH =>
        {
            validate_heartbeat(request, ctx.environment(&request.group))
        }
        _ => Ok(()),
    }
}

pub(super) fn require_id(group: &GroupId) -> Result<(), ErrorCode> {
    if group.is_empty() { Err(ErrorCode::InvalidGroupId) } else { Ok(()) }
}

/// Checks that the coordinator can determine which offsets of a group are still in use.
pub(super) fn validate_offset_deletion(group: Option<&Group>) -> Result<(), ErrorCode> {
    match group {
        Some(Group::Share(_)) => Err(ErrorCode::GroupIdNotFound),
        // The protocol of a group that does not consist of consumers, such as a Connect cluster,
        // has its type as a prefix.
        Some(Group::Classic(group))
            if !group.members().is_empty()
                && group.protocol().is_some_and(|name| name.contains('\0')) =>
        {
            Err(ErrorCode::NonEmptyGroup)
        }
        _ => Ok(()),
    }
}

/// Returns the response to a request that has failed with `code`.
pub(super) fn response(request: &Request, code: ErrorCode) -> Response {
    match (request, code) {
        // Classic clients do not expect this error in a heartbeat. The member's session restarts
        // when the group has been loaded.
        (Request::Heartbeat(_), ErrorCode::CoordinatorLoadInProgress) => {
            HeartbeatResponse { error: None }.into()
        }
        _ => request.refused(code),
    }
}
