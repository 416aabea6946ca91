//! DescribeAcls, CreateAcls and DeleteAcls. Source: Kafka's `AclApis`, `AclControlManager`.

use tribunal_core::error::ErrorCode;
use tribunal_core::protocol::{
    CreateAclsRequest as CreateQuery, CreateAclsResponse as CreateReply,
    DeleteAclsRequest as DeleteQuery, DeleteAclsResponse as DeleteReply,
    DescribeAclsRequest as DescribeQuery, DescribeAclsResponse as DescribeReply,
};
use tribunal_core::security::{Acl, AclFilter, CLUSTER_NAME, NameMatch, Operation, ResourceKind};
use tribunal_wire::messages::create_acls::{
    AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse,
};
use tribunal_wire::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest,
    DeleteAclsResponse,
};
use tribunal_wire::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};

use crate::call::{CallPlan, ClientCall};
use crate::cluster::error_to_wire;

/// The wildcard value in an ACL filter's resource type, pattern type, operation and permission
/// type.
const ANY: i8 = 1;
const MATCH: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const DENY: i8 = 2;
const ALLOW: i8 = 3;

fn error_text(error: Option<ErrorCode>) -> Option<String> {
    match error? {
        ErrorCode::SecurityDisabled => Some("No Authorizer is configured on the broker".to_owned()),
        ErrorCode::ClusterAuthorizationFailed => Some("Cluster authorization failed.".to_owned()),
        _ => None,
    }
}

/// Converts an ACL filter from its wire format. Returns `None` if the filter contains an enum value
/// that Kafka does not define.
fn filter_from_wire(filter: DeleteAclsFilter) -> Option<AclFilter> {
    fn or_any<T>(number: i8, convert: impl FnOnce(u8) -> Option<T>) -> Option<Option<T>> {
        if number == ANY { Some(None) } else { convert(number.cast_unsigned()).map(Some) }
    }
    Some(AclFilter {
        kind: or_any(filter.resource_type_filter, ResourceKind::from_number)?,
        name: filter.resource_name_filter,
        name_match: match filter.pattern_type_filter {
            ANY => NameMatch::Any,
            MATCH => NameMatch::Covering,
            LITERAL => NameMatch::Literal,
            PREFIXED => NameMatch::Prefixed,
            _ => return None,
        },
        principal: filter.principal_filter,
        host: filter.host_filter,
        operation: or_any(filter.operation, Operation::from_number)?,
        allows: or_any(filter.permission_type, |number| parse_permission(number.cast_signed()))?,
    })
}

fn parse_permission(permission: i8) -> Option<bool> {
    [ALLOW, DENY].contains(&permission).then_some(permission == ALLOW)
}

fn acl_to_wire(acl: Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_message: None,
        resource_type: acl.kind.number().cast_signed(),
        resource_name: acl.name,
        pattern_type: if acl.is_prefixed { PREFIXED } else { LITERAL },
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation.number().cast_signed(),
        permission_type: if acl.allows { ALLOW } else { DENY },
        ..Default::default()
    }
}

pub(super) fn describe(request: DescribeAclsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let filter = filter_from_wire(DeleteAclsFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
        ..Default::default()
    });
    // A filter with an unknown enum value matches no ACL.
    let is_known = filter.is_some();
    CallPlan::forward(
        DescribeQuery { filter: Box::new(filter.unwrap_or_default()) },
        move |sim_response: DescribeReply, _| {
            let error = sim_response.result.as_ref().err().copied();
            let mut resources: Vec<DescribeAclsResource> = Vec::new();
            // The broker returns the ACLs sorted by resource.
            for acl in
                sim_response.result.into_iter().flatten().filter(|_| is_known).map(acl_to_wire)
            {
                let DeleteAclsMatchingAcl {
                    resource_type,
                    resource_name,
                    pattern_type,
                    principal,
                    host,
                    operation,
                    permission_type,
                    ..
                } = acl;
                let entry = AclDescription {
                    principal,
                    host,
                    operation,
                    permission_type,
                    ..Default::default()
                };
                let is_same = |last: &&mut DescribeAclsResource| {
                    (last.resource_type, &last.resource_name, last.pattern_type)
                        == (resource_type, &resource_name, pattern_type)
                };
                match resources.last_mut().filter(is_same) {
                    Some(last) => last.acls.push(entry),
                    None => resources.push(DescribeAclsResource {
                        resource_type,
                        resource_name,
                        pattern_type,
                        acls: vec![entry],
                        ..Default::default()
                    }),
                }
            }
            let body = DescribeAclsResponse {
                error_code: error_to_wire(error),
                error_message: error_text(error),
                resources,
                ..Default::default()
            };
            CallPlan::respond(&body, version)
        },
    )
}

/// Converts a creation request into an ACL, or returns the reason why the request is invalid.
fn acl_from_wire(creation: AclCreation) -> Result<Acl, String> {
    let invalid = |field: &str, number: i8| format!("Invalid {field} {number}");
    let AclCreation {
        resource_type,
        resource_name,
        resource_pattern_type: pattern,
        principal,
        host,
        operation,
        permission_type,
        ..
    } = creation;
    let kind = ResourceKind::from_number(resource_type.cast_unsigned())
        .ok_or_else(|| invalid("resourceType", resource_type))?;
    if kind == ResourceKind::Cluster && resource_name != CLUSTER_NAME {
        return Err(format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}"));
    }
    if resource_name.is_empty() {
        return Err("Invalid empty resource name".to_owned());
    }
    if !principal.contains(':') {
        return Err(format!(
            "Could not parse principal from `{principal}` (no colon is present separating the \
             principal type from the principal name)"
        ));
    }
    Ok(Acl {
        kind,
        name: resource_name,
        is_prefixed: [LITERAL, PREFIXED]
            .contains(&pattern)
            .then_some(pattern == PREFIXED)
            .ok_or_else(|| invalid("patternType", pattern))?,
        principal,
        host,
        operation: Operation::from_number(operation.cast_unsigned())
            .ok_or_else(|| invalid("operation", operation))?,
        allows: parse_permission(permission_type)
            .ok_or_else(|| invalid("permissionType", permission_type))?,
    })
}

pub(super) fn create(request: CreateAclsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let acls: Vec<Result<Acl, String>> = request.creations.into_iter().map(acl_from_wire).collect();
    CallPlan::forward(
        CreateQuery { acls: acls.iter().flatten().cloned().collect() },
        move |sim_response: CreateReply, _| {
            let mut items = sim_response.0.items.into_iter();
            let results = acls.into_iter().map(|acl| {
                let (error, error_message) = match (sim_response.0.error, acl) {
                    (None, Err(message)) => (Some(ErrorCode::InvalidRequest), Some(message)),
                    (None, Ok(_)) => (items.next().and_then(|(_, error)| error), None),
                    (error, _) => (error, error_text(error)),
                };
                AclCreationResult {
                    error_code: error_to_wire(error),
                    error_message,
                    ..Default::default()
                }
            });
            CallPlan::respond(
                &CreateAclsResponse { results: results.collect(), ..Default::default() },
                version,
            )
        },
    )
}

pub(super) fn delete(request: DeleteAclsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let filters: Vec<Option<AclFilter>> =
        request.filters.into_iter().map(filter_from_wire).collect();
    CallPlan::forward(
        DeleteQuery { filters: filters.iter().flatten().cloned().collect() },
        move |sim_response: DeleteReply, _| {
            let rejection = sim_response.result.as_ref().err().copied();
            let mut deleted = sim_response.result.into_iter().flatten();
            let results = filters.iter().map(|filter| {
                let error = rejection.or(filter.is_none().then_some(ErrorCode::InvalidRequest));
                let matching_acls = filter
                    .as_ref()
                    .and_then(|_| deleted.next())
                    .into_iter()
                    .flatten()
                    .map(acl_to_wire)
                    .collect();
                DeleteAclsFilterResult {
                    error_code: error_to_wire(error),
                    error_message: error_text(error),
                    matching_acls,
                    ..Default::default()
                }
            });
            CallPlan::respond(
                &DeleteAclsResponse { filter_results: results.collect(), ..Default::default() },
                version,
            )
        },
    )
}
