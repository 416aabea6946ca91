//! Handles DescribeClientQuotas and AlterClientQuotas (KIP-546). The simulated controller stores a
//! quota like a dynamic configuration value.
//!
//! Source: Kafka's `ClientQuotaControlManager` and `ClientQuotasImage`.
//!
//! Kafka differs: Kafka resolves the name of an `ip` entity as a host name, whereas this server
//! accepts only IP addresses.

use std::net::IpAddr;

use tribunal_core::error::ErrorCode;
use tribunal_core::protocol::{
    ConfigChange, ConfigResource, IncrementalAlterConfigsRequest as Query,
    IncrementalAlterConfigsResponse as Reply, QuotaEntity, QuotaName,
};
use tribunal_core::security::Operation;
use tribunal_core::sorted::SortedSet;
use tribunal_wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, AnsweredEntityData, AnsweredEntryData,
    EntityData, EntryData,
};
use tribunal_wire::messages::describe_client_quotas::{
    self as describe, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
};

use super::error_messages::NOT_AUTHORIZED;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{code, error_to_wire};

const USER: &str = "user";
const CLIENT: &str = "client-id";
const IP: &str = "ip";
const UNSUPPORTED_VERSION: i16 = 35;

/// A Kafka error code and its message.
type Rejection = (i16, String);

fn invalid(message: impl Into<String>) -> Rejection {
    (ErrorCode::InvalidRequest.number(), message.into())
}

fn components(entity: &QuotaEntity) -> impl Iterator<Item = (&'static str, Option<&str>)> {
    [(USER, &entity.user), (CLIENT, &entity.client), (IP, &entity.ip)].into_iter().filter_map(
        |(kind, name)| match name {
            QuotaName::Named(name) => Some((kind, Some(name.as_str()))),
            QuotaName::Default => Some((kind, None)),
            _ => None,
        },
    )
}

pub(super) fn describe(request: DescribeClientQuotasRequest, call: &ClientCall<'_>) -> CallPlan {
    let is_allowed = call
        .cluster
        .authorize_cluster(Operation::DescribeConfigs)
        .map_err(|error| (error.number(), None));
    if let Err((error_code, error_message)) = is_allowed
        .and_then(|()| check_filter(&request).map_err(|(code, reason)| (code, Some(reason))))
    {
        let response = DescribeClientQuotasResponse {
            error_code,
            error_message,
            entries: None,
            ..Default::default()
        };
        return CallPlan::respond(&response, call.version);
    }
    let matches = |entity: &&QuotaEntity| {
        let has_component = |requested: &describe::ComponentData| {
            // The match types are an exact name, the default entity and any name.
            let is_match = |name| {
                [requested.match_.as_deref(), None]
                    .get(usize::from(requested.match_type.unsigned_abs()))
                    .is_none_or(|it| *it == name)
            };
            components(entity).any(|(kind, name)| kind == requested.entity_type && is_match(name))
        };
        request.components.iter().all(has_component)
            && (!request.strict || components(entity).count() == request.components.len())
    };
    let entries = call.cluster.image.quota_entities().filter(matches).map(|entity| {
        let to_component = |(kind, name): (&str, Option<&str>)| describe::EntityData {
            entity_type: kind.to_owned(),
            entity_name: name.map(str::to_owned),
            ..Default::default()
        };
        let value = |(key, value): (&str, &str)| {
            Some(describe::ValueData {
                key: key.to_owned(),
                value: value.parse().ok()?,
                ..Default::default()
            })
        };
        let values = call
            .cluster
            .image
            .config_of(&ConfigResource::Quota(Box::new(entity.clone())))
            .filter_map(value)
            .collect();
        describe::EntryData {
            entity: components(entity).map(to_component).collect(),
            values,
            ..Default::default()
        }
    });
    CallPlan::respond(
        &DescribeClientQuotasResponse { entries: Some(entries.collect()), ..Default::default() },
        call.version,
    )
}

fn check_filter(request: &DescribeClientQuotasRequest) -> Result<(), Rejection> {
    let mut kinds = SortedSet::new();
    for component in &request.components {
        let kind = component.entity_type.as_str();
        if kind.is_empty() {
            return Err(invalid("Invalid empty entity type."));
        }
        if !kinds.insert(kind) {
            return Err(invalid(format!(
                "Entity type {kind} cannot appear more than once in the filter."
            )));
        }
        if ![USER, CLIENT, IP].contains(&kind) {
            return Err((UNSUPPORTED_VERSION, format!("Unsupported entity type {kind}")));
        }
        if !matches!((component.match_type, &component.match_), (0, Some(_)) | (1 | 2, None)) {
            return Err(invalid(format!(
                "The match type {} does not fit the match string.",
                component.match_type
            )));
        }
    }
    if kinds.contains(IP) && kinds.len() > 1 {
        let reason = "Invalid entity filter component combination. IP filter component should not \
                      be used with user or clientId filter component.";
        return Err(invalid(reason));
    }
    Ok(())
}

pub(super) fn alter(request: AlterClientQuotasRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let is_allowed = call
        .cluster
        .authorize_cluster(Operation::AlterConfigs)
        .map_err(|auth_error| (auth_error.number(), NOT_AUTHORIZED.to_owned()));
    let validated: Vec<_> = request
        .entries
        .iter()
        .map(|entry| is_allowed.clone().and_then(|()| parse_changes(entry)))
        .collect();
    let changes: Vec<ConfigChange> =
        validated.iter().flatten().flatten().filter(|_| !request.validate_only).cloned().collect();
    let respond = move |error: Option<ErrorCode>| {
        let entries =
            request.entries.into_iter().zip(validated).map(|(entry, validation)| {
                let to_component = |EntityData { entity_type, entity_name, .. }| {
                    AnsweredEntityData { entity_type, entity_name, ..Default::default() }
                };
                let (error_code, error_message) = match validation {
                    Ok(changes) if changes.is_empty() => (code::NONE, None),
                    Ok(_) => (error_to_wire(error), None),
                    Err((code, reason)) => (code, Some(reason)),
                };
                AnsweredEntryData {
                    error_code,
                    error_message,
                    entity: entry.entity.into_iter().map(to_component).collect(),
                    ..Default::default()
                }
            });
        CallPlan::respond(
            &AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() },
            version,
        )
    };
    if changes.is_empty() {
        respond(None)
    } else {
        CallPlan::forward(Query { changes }, |sim_response: Reply, _| {
            respond(sim_response.0.first_error())
        })
    }
}

fn parse_changes(entry: &EntryData) -> Result<Vec<ConfigChange>, Rejection> {
    let entity = parse_entity(&entry.entity)?;
    let mut keys = SortedSet::new();
    let changes = entry.ops.iter().map(|op| {
        if !keys.insert(&op.key) {
            return Err(invalid(format!("Duplicate quota key {}", op.key)));
        }
        if !op.remove {
            entity.check(&op.key, op.value).map_err(invalid)?;
        }
        let (resource, value) = (
            ConfigResource::Quota(Box::new(entity.clone())),
            (!op.remove).then(|| op.value.to_string()),
        );
        Ok(ConfigChange { resource, key: op.key.clone(), value })
    });
    changes.collect()
}

fn parse_entity(parts: &[EntityData]) -> Result<QuotaEntity, Rejection> {
    if parts.is_empty() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    let mut entity = QuotaEntity::default();
    for EntityData { entity_type: kind, entity_name: name, .. } in parts {
        let component = match kind.as_str() {
            USER => &mut entity.user,
            CLIENT => &mut entity.client,
            IP => &mut entity.ip,
            _ => return Err(invalid(format!("Unhandled client quota entity type: {kind}"))),
        };
        *component = match name {
            None => QuotaName::Default,
            Some(name) if name.is_empty() => {
                return Err(invalid(format!("Empty {kind} not supported")));
            }
            Some(name) if kind == IP && name.parse::<IpAddr>().is_err() => {
                return Err(invalid(format!("{name} is not a valid IP or resolvable host.")));
            }
            Some(name) => QuotaName::Named(name.clone()),
        };
    }
    if entity.ip != QuotaName::Absent && components(&entity).count() > 1 {
        return Err(invalid(
            "Invalid quota entity combination, IP entity shouldnot be combined with User or \
             ClientId",
        ));
    }
    Ok(entity)
}
