//! Sends admin client requests and extracts the results from their responses.

use tribunal_core::error::ErrorCode;
use tribunal_core::event::TransactionFacts;
use tribunal_core::event::keys::one_line;
use tribunal_core::ids::{
    BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerIdentity, TopicId,
};
use tribunal_core::internal::AdminCall;
use tribunal_core::live::{AdminResult, Live};
use tribunal_core::protocol::{
    DescribedConfig, DescribedGroup, DescribedProducer, FetchedOffset, MetadataTopic,
    NamedPartition, Response,
};
use tribunal_core::sorted::{SortedMap, SortedSet, StableSort};
use tribunal_core::time::Timestamp;

use super::configs::ConfigEntity;
use super::error::CommandError;

/// The log start offset and the exclusive end offset of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LogBounds {
    pub(super) start: Offset,
    pub(super) end: Offset,
}

/// The bounds of all partitions of a topic.
#[derive(Clone, Debug)]
pub(super) struct TopicBounds {
    pub(super) topic: TopicId,
    pub(super) partitions: SortedMap<PartitionIndex, LogBounds>,
}

/// Runs an admin command. If the response contains an error, the error message names `subject`. If
/// the command cannot be parsed, it fails with the error code in `invalid`.
pub(super) fn request(
    live: &mut Live,
    call: AdminCall<'_>,
    subject: &str,
    invalid: ErrorCode,
) -> Result<Vec<Response>, CommandError> {
    let AdminResult { code, responses } = live
        .call_admin(call)
        .map_err(|error| CommandError::from_scenario_error(invalid, &error))?;
    match code {
        None => Ok(responses),
        Some(code) => Err(CommandError::from_code(code, subject)),
    }
}

/// Describes a topic.
pub(super) fn topic(live: &mut Live, name: &str) -> Result<MetadataTopic, CommandError> {
    check_topic_name(name)?;
    let responses =
        request(live, AdminCall::DescribeTopic(name), name, ErrorCode::InvalidTopicException)?;
    // Search backward from the last response, because the client resends a request after a
    // retriable error.
    let described = responses.into_iter().rev().find_map(|response| match response {
        Response::Metadata(metadata) => {
            metadata.topics.into_iter().find(|topic| topic.name == name && topic.error.is_none())
        }
        _ => None,
    });
    described.ok_or_else(|| CommandError::from_code(ErrorCode::UnknownTopicOrPartition, name))
}

/// Describes all topics, sorted by name.
pub(super) fn topics(live: &mut Live) -> Result<Vec<MetadataTopic>, CommandError> {
    let responses = request(live, AdminCall::ListTopics, "the topics", ErrorCode::InvalidRequest)?;
    let topics = responses.into_iter().rev().find_map(|response| match response {
        Response::Metadata(metadata) => Some(metadata.topics),
        _ => None,
    });
    let mut topics = topics.unwrap_or_default();
    topics.retain(|topic| topic.error.is_none());
    topics.stable_sort_by(|a, b| a.name.cmp(&b.name));
    Ok(topics)
}

/// Returns the start and end offsets of a topic's partitions.
pub(super) fn bounds(live: &mut Live, topic: &str) -> Result<TopicBounds, CommandError> {
    check_topic_name(topic)?;
    let responses =
        request(live, AdminCall::ListOffsets(topic), topic, ErrorCode::InvalidTopicException)?;
    let mut id = None;
    let mut offsets: SortedMap<PartitionIndex, Vec<Offset>> = SortedMap::new();
    for response in responses {
        match response {
            Response::Metadata(metadata) => {
                id = metadata
                    .topics
                    .iter()
                    .find(|described| described.name == topic)
                    .map(|described| described.id)
                    .or(id);
            }
            Response::ListOffsets(listed) => {
                for listed in listed.partitions {
                    offsets.entry(listed.partition.partition).or_default().extend(listed.offset);
                }
            }
            _ => {}
        }
    }
    // The client requests the earliest offset of every partition before the latest.
    let bounds = |offsets: Vec<Offset>| match offsets[..] {
        [.., start, end] => LogBounds { start, end },
        [] | [_] => LogBounds { start: Offset::ZERO, end: Offset::ZERO },
    };
    let topic =
        id.ok_or_else(|| CommandError::from_code(ErrorCode::UnknownTopicOrPartition, topic))?;
    Ok(TopicBounds {
        topic,
        partitions: offsets
            .into_iter()
            .map(|(partition, offsets)| (partition, bounds(offsets)))
            .collect(),
    })
}

/// For each partition, returns the offset of the first record with a timestamp of `at` or later.
/// Partitions without such a record are omitted.
pub(super) fn offsets_for_time(
    live: &mut Live,
    topic: &str,
    at: Timestamp,
) -> Result<SortedMap<PartitionIndex, Offset>, CommandError> {
    check_topic_name(topic)?;
    // ListOffsets has special meanings for negative timestamps: -1 is the latest offset, -2 the
    // earliest.
    let at = Timestamp(at.0.max(0));
    let responses =
        request(live, AdminCall::OffsetsAt { topic, at }, topic, ErrorCode::InvalidTopicException)?;
    let listed = responses.into_iter().filter_map(|response| match response {
        Response::ListOffsets(listed) => Some(listed.partitions),
        _ => None,
    });
    // The client requests the earliest and latest offsets first, so the last response for a
    // partition contains the result of the timestamp lookup.
    let last: SortedMap<_, _> =
        listed.flatten().map(|listed| (listed.partition.partition, listed.offset)).collect();
    Ok(last.into_iter().filter_map(|(partition, offset)| Some((partition, offset?))).collect())
}

/// Returns a consumer group's coordinator and its description.
pub(super) fn group(
    live: &mut Live,
    group: &str,
) -> Result<(Option<BrokerId>, DescribedGroup), CommandError> {
    check_group_id(group)?;
    let responses =
        request(live, AdminCall::DescribeGroup(group), group, ErrorCode::InvalidGroupId)?;
    let coordinator = responses.iter().rev().find_map(|response| match response {
        Response::FindCoordinator(found) => {
            found.coordinators.first().and_then(|(_, result)| result.ok())
        }
        _ => None,
    });
    let described = responses.into_iter().rev().find_map(|response| match response {
        Response::DescribeGroups(described) => {
            described.groups.into_iter().find_map(|(_, result)| result.ok())
        }
        Response::ConsumerGroupDescribe(described) => {
            described.groups.into_iter().find_map(|(_, result)| result.ok())
        }
        _ => None,
    });
    let described =
        described.ok_or_else(|| CommandError::from_code(ErrorCode::GroupIdNotFound, group))?;
    Ok((coordinator, described))
}

/// Returns all transactional IDs in the cluster, in sorted order.
pub(super) fn transactional_ids(live: &mut Live) -> Result<Vec<String>, CommandError> {
    let responses =
        request(live, AdminCall::ListTransactions, "the transactions", ErrorCode::InvalidRequest)?;
    // Every broker lists the transactions that it coordinates.
    let listed = responses.iter().filter_map(|response| match response {
        Response::ListTransactions(listed) => Some(&listed.transactions),
        _ => None,
    });
    let ids: SortedSet<String> = listed.flatten().map(|(id, ..)| id.to_string()).collect();
    Ok(ids.into_iter().collect())
}

/// Returns the coordinator and the transaction state for a transactional ID.
pub(super) fn transaction(
    live: &mut Live,
    id: &str,
) -> Result<(Option<BrokerId>, TransactionFacts), CommandError> {
    check_transactional_id(id)?;
    let responses =
        request(live, AdminCall::DescribeTransaction(id), id, ErrorCode::InvalidRequest);
    let error_message = || {
        let failed = format!("Failed to describe transaction state of transactional-id `{id}`");
        let reason = format!(
            "DescribeTransactions request for transactionalId `{id}` failed because the ID could \
             not be found"
        );
        CommandError::new(ErrorCode::TransactionalIdNotFound, format!("{failed}: {reason}"))
    };
    let responses = match responses {
        Err(error) if error.is(ErrorCode::TransactionalIdNotFound) => return Err(error_message()),
        responses => responses?,
    };
    let coordinator = responses.iter().rev().find_map(|response| match response {
        Response::FindCoordinator(found) => {
            found.coordinators.first().and_then(|(_, result)| result.ok())
        }
        _ => None,
    });
    let described = responses.into_iter().rev().find_map(|response| match response {
        Response::DescribeTransactions(described) => {
            described.transactions.into_iter().find_map(|(_, result)| result.ok())
        }
        _ => None,
    });
    described.map(|metadata| (coordinator, metadata)).ok_or_else(error_message)
}

/// Fences the producer with the given transactional ID, and aborts its transaction.
pub(super) fn terminate_transaction(live: &mut Live, id: &str) -> Result<(), CommandError> {
    check_transactional_id(id)?;
    request(live, AdminCall::TerminateTransaction(id), id, ErrorCode::InvalidRequest).map(drop)
}

/// Returns the producer state of a partition's replica on `broker`, or of the leader if `broker` is
/// `None`.
pub(super) fn producers(
    live: &mut Live,
    partition: &str,
    broker: Option<BrokerId>,
) -> Result<Vec<DescribedProducer>, CommandError> {
    let call = AdminCall::DescribeProducers { partition, replica: broker };
    let responses = request(live, call, partition, ErrorCode::InvalidTopicException)?;
    let described = responses.into_iter().rev().find_map(|response| match response {
        Response::DescribeProducers(described) => {
            described.partitions.into_iter().find_map(|(_, result)| result.ok())
        }
        _ => None,
    });
    Ok(described.unwrap_or_default())
}

/// Aborts an open transaction in one partition, bypassing the transaction coordinator.
pub(super) fn abort_transaction(
    live: &mut Live,
    partition: &str,
    producer: ProducerIdentity,
    coordinator_epoch: i32,
) -> Result<(), CommandError> {
    let call = AdminCall::AbortTransaction { partition, producer, coordinator_epoch };
    request(live, call, partition, ErrorCode::InvalidTopicException).map(drop)
}

/// An offset that a consumer group has committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CommittedOffset {
    pub(super) offset: Offset,
    /// The leader epoch of the last record before the offset, if the group has consumed such a
    /// record.
    pub(super) leader_epoch: Option<LeaderEpoch>,
}

/// Returns a consumer group's committed offsets, keyed by topic and partition.
pub(super) fn committed(
    live: &mut Live,
    group: &str,
) -> Result<SortedMap<(String, PartitionIndex), CommittedOffset>, CommandError> {
    let responses =
        request(live, AdminCall::GroupOffsets(group), group, ErrorCode::InvalidGroupId)?;
    let fetched = responses.into_iter().rev().find_map(|response| match response {
        Response::OffsetFetch(fetched) => Some(fetched.partitions),
        _ => None,
    });
    let committed = |fetched: FetchedOffset| {
        let NamedPartition { topic, partition } = fetched.partition;
        fetched.offset.map(|offset| {
            ((topic, partition), CommittedOffset { offset, leader_epoch: fetched.leader_epoch })
        })
    };
    Ok(fetched.unwrap_or_default().into_iter().filter_map(committed).collect())
}

/// Describes the configuration of a topic, a broker or the cluster.
pub(super) fn configs(
    live: &mut Live,
    resource: &ConfigEntity,
) -> Result<Vec<DescribedConfig>, CommandError> {
    let call = AdminCall::DescribeConfigs(resource.to_owner());
    let responses = request(live, call, &resource.subject(), ErrorCode::InvalidRequest)?;
    let described = responses.into_iter().rev().find_map(|response| match response {
        Response::DescribeConfigs(described) => described.result.ok(),
        _ => None,
    });
    Ok(described.unwrap_or_default())
}

/// Validates a topic name by the rules of Kafka's `Topic.validate`.
pub(super) fn check_topic_name(topic: &str) -> Result<(), CommandError> {
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '.' | '_' | '-');
    if !topic.is_empty()
        && topic != "."
        && topic != ".."
        && topic.len() <= 249
        && topic.chars().all(is_legal)
    {
        return Ok(());
    }
    let rule = "use 1 to 249 characters from a-z, A-Z, 0-9, `.`, `_` and `-`";
    Err(CommandError::new(
        ErrorCode::InvalidTopicException,
        format!("`{topic}` is not a valid topic name: {rule}"),
    ))
}

/// Kafka differs: Kafka accepts any non-empty transactional ID. The shell rejects whitespace,
/// because the ID must be a single word in an admin command.
pub(super) fn check_transactional_id(id: &str) -> Result<(), CommandError> {
    if !id.is_empty() && !id.contains(char::is_whitespace) {
        return Ok(());
    }
    let id = one_line(id);
    Err(CommandError::invalid(format!(
        "invalid transactional ID `{id}`: the ID must be non-empty and contain no whitespace"
    )))
}

/// Kafka differs: Kafka accepts any non-empty group ID. The shell rejects whitespace, because the
/// ID must be a single word in an admin command.
pub(super) fn check_group_id(group: &str) -> Result<(), CommandError> {
    if !group.is_empty() && !group.contains(char::is_whitespace) {
        return Ok(());
    }
    let group = one_line(group);
    Err(CommandError::new(
        ErrorCode::InvalidGroupId,
        format!("invalid group ID `{group}`: the ID must be non-empty and contain no whitespace"),
    ))
}
