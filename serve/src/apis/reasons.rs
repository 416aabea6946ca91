//! Kafka's error messages for requests that the controller rejects.
//!
//! The simulated controller returns only error codes. Where Kafka adds a message, these functions reconstruct it from the request
//! and the cluster metadata. The functions return `None` if Kafka sends no message, in which case clients print the default text
//! for the error code.
//!
//! Source: Kafka's `ReplicationControlManager`, `StripedReplicaPlacer`, `ConfigurationControlManager`, `FeatureControlManager`,
//! `Topic`.

use tribunal::config::{GroupTimings, Owner, SYNONYMS, known};
use tribunal::controller::{CLUSTER_PARTITIONS_MAX, is_legal_topic_name};
use tribunal::error::ErrorCode;
use tribunal::ids::BrokerId;
use tribunal::protocol::{ConfigResource, MorePartitions, NamedPartition, NewTopic};

use crate::cluster::BrokerCluster;
use crate::definitions;

pub(super) fn of_new_topic(error: ErrorCode, topic: &NewTopic, cluster: &BrokerCluster<'_>) -> Option<String> {
    let name = &topic.name;
    match error {
        ErrorCode::TopicAuthorizationFailed => Some(NO_RIGHT.to_owned()),
        ErrorCode::TopicAlreadyExists => Some(format!("Topic '{name}' already exists.")),
        ErrorCode::InvalidTopicException => of_name(name, cluster),
        ErrorCode::PolicyViolation => Some(of_size(cluster)),
        ErrorCode::InvalidPartitions => Some("Number of partitions was set to an invalid non-positive value.".to_owned()),
        ErrorCode::InvalidReplicationFactor => Some(of_replication_factor(topic, cluster)),
        ErrorCode::InvalidReplicaAssignment => of_assignment(&topic.assignment, None, cluster),
        ErrorCode::InvalidConfig => topic.config.iter().find_map(|(key, value)| of_value(Owner::Topic, key, Some(value.as_str()))),
        _ => None,
    }
}

/// Returns the error message for a request that exceeds the per-request or cluster-wide partition limit.
fn of_size(cluster: &BrokerCluster<'_>) -> String {
    let present = cluster.image.partition_count();
    if present + 10_000 > CLUSTER_PARTITIONS_MAX {
        return format!(
            "A simulated cluster supports at most {CLUSTER_PARTITIONS_MAX} partitions, and this cluster already has \
             {present}."
        );
    }
    "Unable to perform excessively large batch operation.".to_owned()
}

fn of_name(name: &str, cluster: &BrokerCluster<'_>) -> Option<String> {
    if is_legal_topic_name(name) {
        // Metric names replace periods with underscores, so two different topic names can collide.
        let in_metrics = |name: &str| name.replace('.', "_");
        let other = cluster.image.topics().find(|other| in_metrics(&other.name) == in_metrics(name))?;
        return Some(format!("Topic '{name}' collides with existing topic: {}", other.name));
    }
    let why = match name {
        "" => "the empty string is not allowed".to_owned(),
        "." | ".." => format!("'{name}' is not allowed"),
        _ if name.len() > 249 => format!("the length of '{name}' is longer than the max allowed length 249"),
        _ => format!("'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"),
    };
    Some(format!("Topic name is invalid: {why}"))
}

fn of_replication_factor(topic: &NewTopic, cluster: &BrokerCluster<'_>) -> String {
    let (factor, registered) = (topic.replication_factor, cluster.image.brokers().count());
    if factor == 0 {
        return "Replication factor must be larger than 0, or -1 to use the default value.".to_owned();
    }
    let why = if usize::from(factor) > registered {
        format!(
            "The target replication factor of {factor} cannot be reached because only {registered} broker(s) are registered or some \
             brokers have all their log directories cordoned."
        )
    } else {
        "All brokers are currently fenced, or have all their log directories cordoned.".to_owned()
    };
    format!("Unable to replicate the partition {factor} time(s): {why}")
}

/// Returns the message for an invalid replica assignment. `width` is the replication factor of the existing partitions, or `None`
/// to use the first partition in `assignment`.
fn of_assignment(assignment: &[Vec<BrokerId>], width: Option<usize>, cluster: &BrokerCluster<'_>) -> Option<String> {
    let width = width.or_else(|| assignment.first().map(Vec::len))?;
    assignment.iter().find_map(|replicas| {
        let is_twice = |broker: &&BrokerId| replicas.iter().filter(|other| other == broker).count() > 1;
        if replicas.is_empty() {
            Some("The manual partition assignment includes an empty replica list.".to_owned())
        } else if let Some(unknown) = replicas.iter().find(|broker| cluster.image.broker(**broker).is_none()) {
            Some(format!("The manual partition assignment includes broker {}, but no such broker is registered.", unknown.0))
        } else if let Some(twice) = replicas.iter().find(is_twice) {
            Some(format!("The manual partition assignment includes the broker {} more than once.", twice.0))
        } else if replicas.len() == width {
            None
        } else {
            Some(format!(
                "The manual partition assignment includes a partition with {} replica(s), but this is not consistent with previous \
                 partitions, which have {width} replica(s).",
                replicas.len()
            ))
        }
    })
}

pub(super) fn of_more_partitions(error: ErrorCode, more: &MorePartitions, cluster: &BrokerCluster<'_>) -> Option<String> {
    let topic = cluster.image.topic_by_name(&more.topic)?;
    match error {
        ErrorCode::InvalidPartitions if more.count == topic.partitions => {
            Some(format!("Topic already has {} partition(s).", topic.partitions))
        }
        ErrorCode::PolicyViolation => Some(of_size(cluster)),
        ErrorCode::InvalidPartitions => Some(format!(
            "The topic {} currently has {} partition(s); {} would not be an increase.",
            more.topic, topic.partitions, more.count
        )),
        ErrorCode::InvalidReplicaAssignment => {
            let (added, given) = (more.count.saturating_sub(topic.partitions), more.assignment.len());
            if u32::try_from(given) != Ok(added) {
                return Some(format!(
                    "Attempted to add {added} additional partition(s), but only {given} assignment(s) were specified."
                ));
            }
            let width = cluster.image.partitions_of(topic.id).next().map(|(_, facts)| facts.replicas.len());
            of_assignment(&more.assignment, width, cluster)
        }
        _ => None,
    }
}

/// Returns the message for rejected configuration changes. `changes` holds the keys and new values for one resource.
pub(super) fn of_configs(
    error: ErrorCode,
    resource: &ConfigResource,
    changes: &[(&str, Option<&str>)],
    cluster: &BrokerCluster<'_>,
) -> Option<String> {
    let has_elr = cluster.variants.elr.is_on();
    let is_min_isr = changes.iter().any(|(key, _)| *key == "min.insync.replicas");
    match (error, resource) {
        (ErrorCode::InvalidConfig, ConfigResource::Broker(_)) if is_min_isr && has_elr => {
            Some("Broker-level min.insync.replicas cannot be altered while ELR is enabled.".to_owned())
        }
        (ErrorCode::InvalidConfig, ConfigResource::Group(_)) => changes.iter().find_map(|(key, value)| {
            if known::GROUP.contains(key) {
                return None;
            }
            if !GroupTimings::KEYS.contains(key) {
                return Some(format!("Unknown group config name: {key}"));
            }
            let value = (*value).filter(|value| value.parse::<i32>().is_err())?;
            Some(format!("Invalid value {value} for configuration {key}: Not a number of type INT"))
        }),
        (ErrorCode::InvalidConfig, _) => {
            let owner = if matches!(resource, ConfigResource::Topic(_)) { Owner::Topic } else { Owner::Broker };
            let refused = changes.iter().find_map(|(key, value)| of_value(owner, key, *value));
            let is_kept = is_min_isr && has_elr && *resource == ConfigResource::Cluster;
            refused
                .or_else(|| is_kept.then(|| "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.".to_owned()))
        }
        (ErrorCode::InvalidRequest, _) if has_key_twice(changes) => Some("Error due to duplicate config keys".to_owned()),
        (ErrorCode::InvalidRequest, ConfigResource::Broker(_) | ConfigResource::Cluster) => {
            let is_fixed = |key: &str| {
                Owner::Broker.keys().iter().any(|own| own.name == key)
                    && !known::AUTHORIZER.contains(&key)
                    && !SYNONYMS.iter().any(|default| default.server == key)
            };
            let fixed: Vec<&str> = changes.iter().map(|(key, _)| *key).filter(|key| is_fixed(key)).collect();
            Some(format!("Cannot update these configs dynamically: [{}]", fixed.join(", ")))
        }
        _ => None,
    }
}

fn has_key_twice(changes: &[(&str, Option<&str>)]) -> bool {
    changes.iter().enumerate().any(|(index, (key, _))| changes.iter().skip(index + 1).any(|(other, _)| other == key))
}

fn of_value(owner: Owner, key: &str, value: Option<&str>) -> Option<String> {
    let Some(definition) = definitions::find(owner, key) else {
        return (owner == Owner::Topic).then(|| format!("Unknown topic config name: {key}"));
    };
    if key == "remote.storage.enable" && value == Some("true") {
        let why = "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.";
        return Some(why.to_owned());
    }
    definition.refusal(value?)
}

pub(super) fn of_feature(error: ErrorCode, name: &str, level: u16, cluster: &BrokerCluster<'_>) -> Option<String> {
    if error != ErrorCode::InvalidUpdateVersion {
        return None;
    }
    let controller = cluster.image.brokers().next().map_or(1, |(broker, _)| broker.0);
    let why = match super::versions::levels(name) {
        Some((least, most)) => format!("Local controller {controller} only supports versions {least}-{most}"),
        None => format!("Local controller {controller} does not support this feature."),
    };
    Some(format!("Invalid update version {level} for feature {name}. {why}"))
}

pub(super) fn of_election(error: ErrorCode, partition: &NamedPartition, cluster: &BrokerCluster<'_>) -> Option<String> {
    let is_known = cluster.image.topic_by_name(&partition.topic).is_some();
    let what = if is_known { format!("partition as {partition}") } else { format!("topic as {}", partition.topic) };
    (error == ErrorCode::UnknownTopicOrPartition).then(|| format!("No such {what}"))
}

pub(super) fn of_group(error: ErrorCode, group: &str) -> Option<String> {
    (error == ErrorCode::GroupIdNotFound).then(|| format!("Group {group} not found."))
}

/// The error message that an unauthorized client receives.
pub(super) const NO_RIGHT: &str = "Authorization failed.";
