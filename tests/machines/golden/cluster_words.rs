//! Formats events and responses for the output of cluster scripts.

use tribunal::event::{ControllerFact, Fact, LogFact, RaftFact, ReplicaFact};
use tribunal::protocol::{ConfigSource, MetadataPartition, MetadataTopic, Response};

use crate::golden::{controller_words, groups_words};

/// Returns whether an argument of `watch` selects this event. The argument is an event name or one of `groups`, `disks`,
/// `controller` and `quorum`.
pub fn is_about(word: &str, fact: &Fact) -> bool {
    match word {
        "groups" => matches!(fact, Fact::Group(_)),
        "disks" => is_about_disks(fact),
        "controller" => {
            matches!(
                fact,
                Fact::Controller(_) | Fact::Raft(RaftFact::QuorumLeaderElected { .. } | RaftFact::MetadataCommitted { .. })
            )
        }
        "quorum" => match fact {
            // Printing one feature flag is enough to show that the feature flags were initialized.
            Fact::Controller(ControllerFact::FeatureChanged { feature, .. }) => feature.as_str() == "elr",
            Fact::Controller(_) | Fact::Raft(RaftFact::QuorumLeaderElected { .. } | RaftFact::SnapshotTaken { .. }) => true,
            _ => false,
        },
        name => fact.name() == name,
    }
}

fn is_about_disks(fact: &Fact) -> bool {
    match fact {
        Fact::Log(fact) => matches!(
            fact,
            LogFact::LogCreated { .. }
                | LogFact::LogRecovered { .. }
                | LogFact::LogRefused { .. }
                | LogFact::LogFenced { .. }
                | LogFact::LogDirectoryFailed { .. }
        ),
        Fact::Replica(fact) => matches!(fact, ReplicaFact::ReplicaOffline { .. } | ReplicaFact::BecameLeader { .. }),
        _ => false,
    }
}

/// Formats an event, or returns `None` if scripts cannot watch it.
pub fn line(fact: &Fact) -> Option<String> {
    Some(match fact {
        Fact::Group(fact) => groups_words::fact(fact),
        Fact::Controller(fact) => controller_words::decision(fact),
        Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => format!("leads the quorum in {epoch}"),
        Fact::Raft(RaftFact::MetadataCommitted { end, .. }) => format!("committed to {end}"),
        Fact::Raft(RaftFact::SnapshotTaken { end, .. }) => format!("takes a snapshot of all below {end}"),
        Fact::Replica(fact) => of_replica(fact)?,
        Fact::Log(fact) => of_log(fact)?,
        _ => return None,
    })
}

fn of_replica(fact: &ReplicaFact) -> Option<String> {
    Some(match fact {
        ReplicaFact::BecameLeader { partition, epoch, end, .. } => format!("leads {partition} in {epoch} from {end}"),
        ReplicaFact::BecameFollower { partition, epoch, leader, .. } => {
            let leader = leader.map_or("no broker".to_owned(), |leader| leader.to_string());
            format!("follows {leader} in {partition}, {epoch}")
        }
        ReplicaFact::HighWatermarkAdvanced { partition, old, new, .. } => format!("{partition} HW {old} → {new}"),
        ReplicaFact::IsrAdopted { partition, isr, .. } => format!("{partition} ISR {isr}"),
        ReplicaFact::IsrProposed { partition, isr, .. } => format!("{partition} proposes ISR {isr}"),
        ReplicaFact::ReplicaResigned { partition, .. } => format!("resigned from {partition}"),
        ReplicaFact::ReplicaOffline { partition, why } => format!("{partition} offline: {why}"),
        ReplicaFact::ReadReplicaChosen { replica, offset, .. } => format!("reader at {offset} sent to {replica}"),
        ReplicaFact::RequestRefused { api, code, .. } => format!("refuses {api:?}: {}", code.name()),
        _ => return None,
    })
}

fn of_log(fact: &LogFact) -> Option<String> {
    Some(match fact {
        LogFact::LogCreated { partition } => format!("creates its log of {partition}"),
        LogFact::LogDeleted { partition } => format!("deletes its log of {partition}"),
        LogFact::LogRecovered { recovery } => {
            let how = if recovery.was_clean { "a clean shutdown" } else { "a crash" };
            let (partition, start, end) = (recovery.partition, recovery.start, recovery.end);
            format!("recovered {partition} {start}..{end} after {how}, {} bytes torn", recovery.torn_bytes)
        }
        LogFact::LogTruncated { partition, from, to, why, .. } => format!("truncated {partition} {from} → {to} ({why:?})"),
        LogFact::LogStartAdvanced { partition, old, new, .. } => format!("log start of {partition} {old} → {new}"),
        LogFact::LogFenced { partition, end, why } => format!("{partition} fenced at {end}: {why}"),
        LogFact::LogRefused { partition, why } => format!("{partition} refused: {why}"),
        LogFact::LogDirectoryFailed { directory, why } => format!("log directory {directory} failed: {why}"),
        _ => return None,
    })
}

/// Formats a response.
pub fn answer(response: &Response) -> String {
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
                set.map(|config| format!("{}={} ({:?})", config.key, config.value, config.source)).collect::<Vec<_>>().join(", ")
            }
        },
        Response::Metadata(metadata) => metadata.topics.iter().map(topic).collect::<Vec<_>>().join("; "),
        Response::DescribeQuorum(quorum) => match (quorum.error, quorum.leader) {
            (Some(code), _) => code.name().to_owned(),
            (None, leader) => format!("led by {}", leader.map_or("no broker".to_owned(), |leader| leader.to_string())),
        },
        other => groups_words::answer(other),
    }
}

/// Formats a topic from a Metadata response.
fn topic(reply: &MetadataTopic) -> String {
    let replicas = |partition: &MetadataPartition| {
        let ids: Vec<String> = partition.replicas.iter().map(|broker| broker.0.to_string()).collect();
        let leader = partition.leader.map_or("no broker".to_owned(), |leader| leader.to_string());
        format!("on {} led by {leader}", ids.join("-"))
    };
    let partitions: Vec<String> = reply.partitions.iter().map(replicas).collect();
    match reply.error {
        Some(code) => format!("{} {}", reply.name, code.name()),
        None => format!("{} is {}: {}", reply.name, reply.id, partitions.join(", ")),
    }
}
