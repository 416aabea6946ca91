//! The admin APIs for groups: ListGroups, DescribeGroups and DeleteGroups.

use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::event::{GroupKind, GroupState};
use tribunal::protocol::{
    DeleteGroupsRequest as DeleteQuery, DeleteGroupsResponse as DeleteReply, DescribeGroupsRequest as DescribeQuery,
    DescribeGroupsResponse as DescribeReply, DescribedGroup as GroupReply, DescribedMember, ListGroupsRequest as ListQuery,
    ListGroupsResponse as ListReply,
};
use tribunal::security::ResourceKind;
use tribunal_wire::Version;
use tribunal_wire::messages::delete_groups::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};
use tribunal_wire::messages::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};
use tribunal_wire::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};

use super::groups::{CONSUMER, untyped};
use super::member_data::{assignment_bytes, subscription_bytes};
use super::reasons;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::number_of;

/// Before this version, DescribeGroups reports an unknown group as being in the "Dead" state (KIP-1043).
const KNOWS_UNKNOWN: i16 = 6;

pub(super) fn list_groups(request: ListGroupsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    CallPlan::ask(ListQuery, move |reply: ListReply, _| {
        let is_wanted =
            |filter: &[String], value: &str| filter.is_empty() || filter.iter().any(|word| word.eq_ignore_ascii_case(value));
        let groups = reply.groups.iter().map(|(group, kind, state)| ListedGroup {
            group_id: group.to_string(),
            protocol_type: if *kind == GroupKind::Share { "share" } else { CONSUMER }.to_owned(),
            group_state: state.text().to_owned(),
            group_type: kind_name(*kind).to_owned(),
            ..Default::default()
        });
        let groups = groups.filter(|group| {
            is_wanted(&request.states_filter, &group.group_state) && is_wanted(&request.types_filter, &group.group_type)
        });
        let body = ListGroupsResponse { error_code: number_of(reply.error), groups: groups.collect(), ..Default::default() };
        CallPlan::answer(&body, at)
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
    let at = call.at;
    let groups = request.groups.into_iter().map(Arc::new).collect();
    CallPlan::ask(DescribeQuery { groups }, move |reply: DescribeReply, cluster| {
        let groups = reply.groups.into_iter().map(|(group, result)| {
            let described = described(group.to_string(), result, at);
            let is_asked = request.include_authorized_operations && described.error_code == 0;
            DescribedGroup { authorized_operations: cluster.operations(is_asked, ResourceKind::Group, &group), ..described }
        });
        CallPlan::answer(&DescribeGroupsResponse { groups: groups.collect(), ..Default::default() }, at)
    })
}

fn described(group_id: String, result: Result<GroupReply, ErrorCode>, at: Version) -> DescribedGroup {
    let group = match result {
        Ok(group) => group,
        Err(error) => {
            let is_unknown = error == ErrorCode::GroupIdNotFound;
            return DescribedGroup {
                error_code: if is_unknown && at.number < KNOWS_UNKNOWN { 0 } else { error.number() },
                error_message: reasons::of_group(error, &group_id),
                group_state: if is_unknown { GroupState::Dead.text().to_owned() } else { String::new() },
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
        // Like Kafka, omit the member's metadata and assignment during a rebalance, because neither is final yet.
        member_metadata: member.subscription.as_ref().map(subscription_bytes).unwrap_or_default(),
        member_assignment: member.subscription.as_ref().map(|_| assignment_bytes(&member.assignment)).unwrap_or_default(),
        ..Default::default()
    };
    let (protocol_type, protocol_data) = untyped(&group.assignor);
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
    let at = call.at;
    let groups = request.groups_names.into_iter().map(Arc::new).collect();
    CallPlan::ask(DeleteQuery { groups }, move |reply: DeleteReply, _| {
        let results = reply.groups.into_iter().map(|(group, error)| DeletableGroupResult {
            group_id: group.to_string(),
            error_code: number_of(error),
            ..Default::default()
        });
        CallPlan::answer(&DeleteGroupsResponse { results: results.collect(), ..Default::default() }, at)
    })
}
