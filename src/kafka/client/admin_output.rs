//! Formats the responses to admin queries about topics, configurations and the controller quorum.
//! The format follows Kafka's command-line tools. The admin client emits each row as an event, so
//! that the result appears in the run's output.

use tribunal_model::event::keys::escaped;
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId};
use tribunal_model::protocol::{
    ConfigSource, DescribeQuorumResponse, MetadataResponse, MetadataTopic, Response,
};

/// Returns the output rows for a query response. Returns no rows for an error or for a request that
/// modifies the cluster.
pub(super) fn rows(response: &Response) -> Vec<String> {
    match response {
        Response::Metadata(response) => topic_rows(response),
        Response::DescribeQuorum(response) if response.error.is_none() => quorum_rows(response),
        Response::DescribeAcls(response) => match &response.result {
            Ok(acls) if acls.is_empty() => vec!["there are none".to_owned()],
            result => {
                result.iter().flatten().map(|acl| escaped(acl.to_string().as_bytes())).collect()
            }
        },
        Response::DescribeConfigs(response) => {
            // Like `kafka-configs --describe` without `--all`, list only the keys that are set
            // explicitly.
            let overrides = response
                .result
                .iter()
                .flatten()
                .filter(|config| config.source != ConfigSource::Default);
            let rows: Vec<String> = overrides
                .map(|config| format!("{}={} ({:?})", config.key, config.value, config.source))
                .collect();
            if rows.is_empty() && response.result.is_ok() {
                vec!["every key has its default".to_owned()]
            } else {
                rows
            }
        }
        _ => Vec::new(),
    }
}

fn topic_rows(response: &MetadataResponse) -> Vec<String> {
    response.topics.iter().filter(|topic| topic.error.is_none()).flat_map(partition_rows).collect()
}

fn partition_rows(topic: &MetadataTopic) -> impl Iterator<Item = String> {
    topic.partitions.iter().map(|partition| {
        let leader =
            partition.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
        let eligible = |label: &str, brokers: BrokerSet| {
            if brokers.is_empty() {
                String::new()
            } else {
                format!(" {label}: {}", join_ids(brokers.iter()))
            }
        };
        format!(
            "{}-{} Leader: {leader} LeaderEpoch: {} Replicas: {} Isr: {}{}{}",
            topic.name,
            partition.partition,
            partition.leader_epoch.0,
            join_ids(partition.replicas.iter().copied()),
            join_ids(partition.isr.iter()),
            eligible("Elr", partition.elr),
            eligible("LastKnownElr", partition.last_known_elr),
        )
    })
}

fn quorum_rows(response: &DescribeQuorumResponse) -> Vec<String> {
    let leader = response.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    let header = format!(
        "Leader: {leader} LeaderEpoch: {} HighWatermark: {}",
        response.epoch.0, response.high_watermark
    );
    let end = response
        .replicas
        .iter()
        .find(|replica| Some(replica.replica.voter) == response.leader)
        .map(|leader| leader.end);
    let rows = response.replicas.iter().map(|replica| {
        let status = match replica.is_voter {
            _ if Some(replica.replica.voter) == response.leader => "Leader",
            true => "Follower",
            false => "Observer",
        };
        let lag = end.map_or(0, |end| end.0.saturating_sub(replica.end.0));
        format!(
            "{} LogEndOffset: {} Lag: {lag} Status: {status}",
            replica.replica.voter, replica.end
        )
    });
    std::iter::once(header).chain(rows).collect()
}

fn join_ids(brokers: impl Iterator<Item = BrokerId>) -> String {
    let names: Vec<String> = brokers.map(|broker| ProcessId::Broker(broker).to_string()).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(",") }
}
