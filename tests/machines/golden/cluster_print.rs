//! Formats events and responses for the output of cluster scripts.

use tribunal::event::{ControllerFact, Fact, LogFact, RaftFact, ReplicaFact};
use tribunal::protocol::{ConfigSource, MetadataPartition, MetadataTopic, Response};

use crate::golden::{controller_print, groups_print};

/// Returns whether an argument of `watch` selects this event. The argument is an event name or one
/// of `groups`, `disks`, `controller` and `quorum`.
pub fn matches_filter(filter: &str, fact: &Fact) -> bool {
    match filter {
        "groups" => matches!(fact, Fact::Group(_)),
        "disks" => is_disk_fact(fact),
        "controller" => {
            matches!(
                fact,
                Fact::Controller(_)
                    | Fact::Raft(
                        RaftFact::QuorumLeaderElected { .. } | RaftFact::MetadataCommitted { .. }
                    )
            )
        }
        "quorum" => match fact {
            // Printing one feature flag is enough to show that the feature flags were initialized.
            Fact::Controller(ControllerFact::FeatureChanged { feature, .. }) => {
                feature.as_str() == "elr"
            }
            Fact::Controller(_)
            | Fact::Raft(RaftFact::QuorumLeaderElected { .. } | RaftFact::SnapshotTaken { .. }) => {
                true
            }
            _ => false,
        },
        name => fact.name() == name,
    }
}

fn is_disk_fact(fact: &Fact) -> bool {
    match fact {
        Fact::Log(fact) => matches!(
            fact,
            LogFact::LogCreated { .. }
                | LogFact::LogRecovered { .. }
                | LogFact::LogRefused { .. }
                | LogFact::LogFenced { .. }
                | LogFact::LogDirectoryFailed { .. }
        ),
        Fact::Replica(fact) => {
            matches!(fact, ReplicaFact::ReplicaOffline { .. } | ReplicaFact::BecameLeader { .. })
        }
        _ => false,
    }
}

/// Formats an event, or returns `None` if scripts cannot watch it.
pub fn format_fact(fact: &Fact) -> Option<String> {
    Some(match fact {
        Fact::Group(fact) => groups_print::fact(fact),
        Fact::Controller(fact) => controller_print::format_fact(fact),
        Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => {
            format!("leads the quorum in {epoch}")
        }
        Fact::Raft(RaftFact::MetadataCommitted { end, .. }) => format!("committed to {end}"),
        Fact::Raft(RaftFact::SnapshotTaken { end, .. }) => {
            format!("takes a snapshot of all below {end}")
        }
        Fact::Replica(fact) => format_replica_fact(fact)?,
        Fact::Log(fact) => format_log_fact(fact)?,
        _ => return None,
    })
}

fn format_replica_fact(fact: &ReplicaFact) -> Option<String> {
    Some(match fact {
        ReplicaFact::BecameLeader { partition, epoch, end, .. } => {
            format!("leads {partition} in {epoch} from {end}")
        }
        ReplicaFact::BecameFollower { partition, epoch, leader, .. } => {
            let leader = leader.map_or("no broker".to_owned(), |leader| leader.to_string());
            format!("follows {leader} in {partition}, {epoch}")
        }
        ReplicaFact::HighWatermarkAdvanced { partition, old, new, .. } => {
            format!("{partition} HW {old} → {new}")
        }
        ReplicaFact::IsrAdopted { partition, isr, .. } => format!("{partition} ISR {isr}"),
        ReplicaFact::IsrProposed { partition, isr, .. } => {
            format!("{partition} proposes ISR {isr}")
        }
        ReplicaFact::ReplicaResigned { partition, .. } => format!("resigned from {partition}"),
        ReplicaFact::ReplicaOffline { partition, why: reason } => {
            format!("{partition} offline: {reason}")
        }
        ReplicaFact::ReadReplicaChosen { replica, offset, .. } => {
            format!("reader at {offset} sent to {replica}")
        }
        ReplicaFact::RequestRefused { api, code, .. } => {
            format!("refuses {api:?}: {}", code.name())
        }
        _ => return None,
    })
}

fn format_log_fact(fact: &LogFact) -> Option<String> {
    Some(match fact {
        LogFact::LogCreated { partition } => format!("creates its log of {partition}"),
        LogFact::LogDeleted { partition } => format!("deletes its log of {partition}"),
        LogFact::LogRecovered { recovery } => {
            let shutdown_kind = if recovery.was_clean { "a clean shutdown" } else { "a crash" };
            let (partition, start, end) = (recovery.partition, recovery.start, recovery.end);
            format!(
                "recovered {partition} {start}..{end} after {shutdown_kind}, {} bytes torn",
                recovery.torn_bytes
            )
        }
        LogFact::LogTruncated { partition, from, to, why: reason, .. } => {
            format!("truncated {partition} {from} → {to} ({reason:?})")
        }
        LogFact::LogStartAdvanced { partition, old, new, .. } => {
            format!("log start of {partition} {old} → {new}")
        }
        LogFact::LogFenced { partition, end, why: reason } => {
            format!("{partition} fenced at {end}: {reason}")
        }
        LogFact::LogRefused { partition, why: reason } => format!("{partition} refused: {reason}"),
        LogFact::LogDirectoryFailed { directory, why: reason } => {
            format!("log directory {directory} failed: {reason}")
        }
        _ => return None,
    })
}

/// Formats a response.
pub fn format_response(response: &Response) -> String {
    match response {
        Response::Produce(produced) => produced
            .partitions
            .iter()
            .map(|reply| match reply.result {
                Ok(base) => format!("appended at {base}"),
                Err(code) => code.name().to_owned(),
            })
            .collect(),
        Response::ListOffsets(listed) => listed
            .partitions
            .iter()
            .map(|reply| match (reply.error, reply.offset) {
                (Some(code), _) => code.name().to_owned(),
                (None, offset) => offset.map_or("none".to_owned(), |offset| offset.to_string()),
            })
            .collect(),
        Response::DeleteRecords(deleted) => deleted
            .partitions
            .iter()
            .map(|(_, result)| match result {
                Ok(low) => format!("low watermark {low}"),
                Err(code) => code.name().to_owned(),
            })
            .collect(),
        Response::DescribeConfigs(described) => match &described.result {
            Err(code) => code.name().to_owned(),
            Ok(configs) => {
                let set = configs.iter().filter(|config| config.source != ConfigSource::Default);
                set.map(|config| format!("{}={} ({:?})", config.key, config.value, config.source))
                    .collect::<Vec<_>>()
                    .join(", ")
            }
        },
        Response::Metadata(metadata) => {
            metadata.topics.iter().map(format_topic).collect::<Vec<_>>().join("; ")
        }
        Response::DescribeQuorum(quorum) => match (quorum.error, quorum.leader) {
            (Some(code), _) => code.name().to_owned(),
            (None, leader) => format!(
                "led by {}",
                leader.map_or("no broker".to_owned(), |leader| leader.to_string())
            ),
        },
        other => groups_print::format_response(other),
    }
}

/// Formats a topic from a Metadata response.
fn format_topic(reply: &MetadataTopic) -> String {
    let replicas = |partition: &MetadataPartition| {
        let ids: Vec<String> =
            partition.replicas.iter().map(|broker| broker.0.to_string()).collect();
        let leader = partition.leader.map_or("no broker".to_owned(), |leader| leader.to_string());
        format!("on {} led by {leader}", ids.join("-"))
    };
    let partitions: Vec<String> = reply.partitions.iter().map(replicas).collect();
    match reply.error {
        Some(code) => format!("{} {}", reply.name, code.name()),
        None => format!("{} is {}: {}", reply.name, reply.id, partitions.join(", ")),
    }
}
