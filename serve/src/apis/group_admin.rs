//! The admin APIs for groups: ListGroups, DescribeGroups and DeleteGroups.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{GroupKind, GroupState};
use tribunal_core::protocol::{
    DeleteGroupsRequest as DeleteQuery, DeleteGroupsResponse as DeleteReply,
    DescribeGroupsRequest as DescribeQuery, DescribeGroupsResponse as DescribeReply,
    DescribedGroup as GroupReply, DescribedMember, ListGroupsRequest as ListQuery,
    ListGroupsResponse as ListReply,
};
use tribunal_core::security::ResourceKind;
use tribunal_wire::Version;
use tribunal_wire::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse,
};
use tribunal_wire::messages::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};
use tribunal_wire::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};

use super::error_messages;
use super::groups::{CONSUMER, split_protocol};
use super::member_data::{assignment_bytes, subscription_bytes};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::error_to_wire;

/// Before this version, DescribeGroups reports an unknown group as being in the "Dead" state
/// (KIP-1043).
const GROUP_NOT_FOUND_VERSION: i16 = 6;

pub(super) fn list_groups(request: ListGroupsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    CallPlan::forward(ListQuery, move |sim_response: ListReply, _| {
        let matches_filter = |filter: &[String], value: &str| {
            filter.is_empty() || filter.iter().any(|entry| entry.eq_ignore_ascii_case(value))
        };
        let groups = sim_response.groups.iter().map(|(group, kind, state)| ListedGroup {
            group_id: group.to_string(),
            protocol_type: if *kind == GroupKind::Share { "share" } else { CONSUMER }.to_owned(),
            group_state: state.text().to_owned(),
            group_type: kind_name(*kind).to_owned(),
            ..Default::default()
        });
        let groups = groups.filter(|group| {
            matches_filter(&request.states_filter, &group.group_state)
                && matches_filter(&request.types_filter, &group.group_type)
        });
        let body = ListGroupsResponse {
            error_code: error_to_wire(sim_response.error),
            groups: groups.collect(),
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

fn kind_name(kind: GroupKind) -> &'static str {
    match kind {
        GroupKind::Classic => "Classic",
        GroupKind::Consumer => "Consumer",
        GroupKind::Share => "Share",
    }
}

pub(super) fn describe_groups(request: DescribeGroupsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let groups = request.groups.into_iter().map(Arc::new).collect();
    CallPlan::forward(DescribeQuery { groups }, move |sim_response: DescribeReply, cluster| {
        let groups = sim_response.groups.into_iter().map(|(group, result)| {
            let description = described_group(group.to_string(), result, version);
            let include_operations =
                request.include_authorized_operations && description.error_code == 0;
            DescribedGroup {
                authorized_operations: cluster.authorized_operations(
                    include_operations,
                    ResourceKind::Group,
                    &group,
                ),
                ..description
            }
        });
        CallPlan::respond(
            &DescribeGroupsResponse { groups: groups.collect(), ..Default::default() },
            version,
        )
    })
}

fn described_group(
    group_id: String,
    result: Result<GroupReply, ErrorCode>,
    version: Version,
) -> DescribedGroup {
    let group = match result {
        Ok(group) => group,
        Err(error) => {
            let is_unknown = error == ErrorCode::GroupIdNotFound;
            return DescribedGroup {
                error_code: if is_unknown && version.number < GROUP_NOT_FOUND_VERSION {
                    0
                } else {
                    error.number()
                },
                error_message: error_messages::for_group(error, &group_id),
                group_state: if is_unknown {
                    GroupState::Dead.text().to_owned()
                } else {
                    String::new()
                },
                group_id,
                ..Default::default()
            };
        }
    };
    let member = |member: &DescribedMember| DescribedGroupMember {
        member_id: member.member.to_string(),
        group_instance_id: member.instance.as_deref().cloned(),
        client_id: member.client.to_string(),
        client_host: "/127.0.0.1".to_owned(),
        // Like Kafka, omit the member's metadata and assignment during a rebalance, because neither
        // is final yet.
        member_metadata: member.subscription.as_ref().map(subscription_bytes).unwrap_or_default(),
        member_assignment: member
            .subscription
            .as_ref()
            .map(|_| assignment_bytes(&member.assignment))
            .unwrap_or_default(),
        ..Default::default()
    };
    let (protocol_type, protocol_data) = split_protocol(&group.assignor);
    DescribedGroup {
        group_id,
        group_state: group.state.text().to_owned(),
        protocol_type: protocol_type.to_owned(),
        protocol_data,
        members: group.members.iter().map(member).collect(),
        ..Default::default()
    }
}

pub(super) fn delete_groups(request: DeleteGroupsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let groups = request.groups_names.into_iter().map(Arc::new).collect();
    CallPlan::forward(DeleteQuery { groups }, move |sim_response: DeleteReply, _| {
        let results = sim_response.groups.into_iter().map(|(group, error)| DeletableGroupResult {
            group_id: group.to_string(),
            error_code: error_to_wire(error),
            ..Default::default()
        });
        CallPlan::respond(
            &DeleteGroupsResponse { results: results.collect(), ..Default::default() },
            version,
        )
    })
}
