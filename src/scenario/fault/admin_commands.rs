//! Formats the admin commands and permissions of random faults in the syntax of a scenario file.

use tribunal_model::context::{Command, GroupAdminCommand, SeekTo};
use tribunal_model::ids::{BrokerId, VoterKey};
use tribunal_model::protocol::{ConfigResource, NamedPartition, Request};
use tribunal_model::security::{Acl, ResourceKind, WILDCARD};
use tribunal_model::time::Duration;

/// The timeout in the request of an admin command that is a fault, whether random or scripted.
#[doc(hidden)]
pub const ADMIN_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the `admin` value that sends `command`, or `None` if random faults never send such a
/// command.
#[doc(hidden)]
pub fn admin_command_text(command: &Command) -> Option<String> {
    match command {
        Command::Ask(request) => request_text(request),
        Command::CreateTopics(request) => {
            let topic = request.topics.first()?;
            let config: String =
                topic.config.iter().map(|(key, value)| format!(" {key}={value}")).collect();
            let (name, partitions, replicas) =
                (&topic.name, topic.partitions, topic.replication_factor);
            Some(format!(
                "create-topic {name} partitions={partitions} replication-factor={replicas}{config}"
            ))
        }
        Command::Group(GroupAdminCommand::Reset { group, topic, partition: None, to }) => {
            match to {
                SeekTo::Beginning => Some(format!("reset-offsets {group} {topic} to-earliest")),
                SeekTo::End => Some(format!("reset-offsets {group} {topic} to-latest")),
                SeekTo::Offset(_) | SeekTo::Timestamp(_) => None,
            }
        }
        _ => None,
    }
}

fn request_text(request: &Request) -> Option<String> {
    let partition_name =
        |partition: &NamedPartition| format!("{}-{}", partition.topic, partition.partition.0);
    let voter = |key: VoterKey| {
        let directory = key.directory.map(|directory| format!(" directory={}", directory.0));
        format!("{}{}", key.voter, directory.unwrap_or_default())
    };
    Some(match request {
        Request::ElectLeaders(_) => "elect-preferred all".to_owned(),
        Request::AddRaftVoter(request) => format!("add-voter {}", voter(request.voter)),
        Request::RemoveRaftVoter(request) => format!("remove-voter {}", voter(request.voter)),
        Request::AlterPartitionReassignments(request) => {
            let reassignment = request.partitions.first()?;
            let ids = |replicas: &[BrokerId]| {
                replicas.iter().map(|broker| broker.0.to_string()).collect::<Vec<_>>().join(",")
            };
            match &reassignment.replicas {
                Some(replicas) => format!(
                    "reassign {} to {}",
                    partition_name(&reassignment.partition),
                    ids(replicas)
                ),
                None => format!("cancel-reassignment {}", partition_name(&reassignment.partition)),
            }
        }
        Request::DeleteTopics(request) => format!("delete-topic {}", request.topics.first()?),
        Request::CreatePartitions(request) => request
            .topics
            .first()
            .map(|increase| format!("create-partitions {} {}", increase.topic, increase.count))?,
        Request::IncrementalAlterConfigs(request) => {
            let change = request.changes.first()?;
            let ConfigResource::Topic(topic) = &change.resource else { return None };
            format!("set topic {topic} {}={}", change.key, change.value.as_ref()?)
        }
        Request::DeleteRecords(request) => {
            let (partition, offset) = request.partitions.first()?;
            format!(
                "delete-records {} to {}",
                partition_name(partition),
                offset.map_or_else(|| "end".to_owned(), |to| to.0.to_string())
            )
        }
        _ => return None,
    })
}

/// Returns the `revoke` value that names `acl`, such as `shop write topic orders`.
#[doc(hidden)]
pub fn permission_text(acl: &Acl) -> String {
    let user = acl.principal.split_once(':').map_or(acl.principal.as_str(), |(_, user)| user);
    let wildcard = if acl.is_prefixed { WILDCARD } else { "" };
    let name = if acl.kind == ResourceKind::Cluster {
        String::new()
    } else {
        format!(" {}{wildcard}", acl.name)
    };
    let host = if acl.host == WILDCARD { String::new() } else { format!(" from {}", acl.host) };
    format!("{user} {} {}{name}{host}", acl.operation.word(), acl.kind.word())
}
