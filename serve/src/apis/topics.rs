//! CreateTopics, DeleteTopics, CreatePartitions and DeleteRecords.

use tribunal::error::ErrorCode;
use tribunal::ids::{BrokerId, Offset, PartitionIndex};
use tribunal::protocol::{
    CreatePartitionsRequest as PartitionsQuery, CreatePartitionsResponse as PartitionsReply, CreateTopicsRequest as CreateQuery,
    CreateTopicsResponse as CreateReply, CreatedTopic, DeleteRecordsRequest as RecordsQuery, DeleteRecordsResponse as RecordsReply,
    DeleteTopicsRequest as DeleteQuery, DeleteTopicsResponse as DeleteReply, ItemsDone, MorePartitions, NamedPartition, NewTopic,
};
use tribunal::security::{Operation, ResourceKind};
use tribunal_wire::Uuid;
use tribunal_wire::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};
use tribunal_wire::messages::create_topics::{CreatableTopic, CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse};
use tribunal_wire::messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use tribunal_wire::messages::delete_topics::{DeletableTopicResult, DeleteTopicsRequest, DeleteTopicsResponse};

use super::{by_topic, reasons};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{
    BrokerCluster, FORWARDING_TIMEOUT, OnWire as _, broker_of, millis_of, number_of, offset_of, topic_of, uuid_of,
};

pub(super) fn create_topics(request: CreateTopicsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let topics: Vec<NewTopic> = request.topics.iter().map(|topic| new_topic(topic, &call.cluster)).collect();
    let refused: Vec<Option<(ErrorCode, String)>> = request
        .topics
        .iter()
        .map(|topic| {
            let misfit = misfit(topic);
            // The controller authorizes the requests that it receives, so check permissions here only for requests that are not
            // forwarded.
            let stays_here = request.validate_only || misfit.is_some();
            let may = call
                .cluster
                .need_on_cluster(Operation::Create)
                .or_else(|_| call.cluster.need(Operation::Create, ResourceKind::Topic, &topic.name));
            may.err().filter(|_| stays_here).map(|error| (error, reasons::NO_RIGHT.to_owned())).or(misfit)
        })
        .collect();
    let asked = topics.iter().zip(&refused).filter(|(_, refused)| refused.is_none()).map(|(topic, _)| topic.clone());
    let query = CreateQuery { topics: asked.collect(), timeout: FORWARDING_TIMEOUT };
    if request.validate_only {
        let reply = call.cluster.preview(|preview| preview.create_topics(&query));
        return answer_created(&topics, refused, reply, &call.cluster, at);
    }
    CallPlan::ask(query, move |reply: CreateReply, cluster| answer_created(&topics, refused, reply.topics, cluster, at))
}

/// Returns the error for a malformed topic that the simulator's request type cannot represent. Source:
/// `ReplicationControlManager.createTopic`.
fn misfit(topic: &CreatableTopic) -> Option<(ErrorCode, String)> {
    if topic.assignments.is_empty() {
        return None;
    }
    let both = |what: &str| format!("A manual partition assignment was specified, but {what} was not set to -1.");
    if topic.replication_factor != -1 {
        return Some((ErrorCode::InvalidRequest, both("replication factor")));
    }
    if topic.num_partitions != -1 {
        return Some((ErrorCode::InvalidRequest, both("numPartitions")));
    }
    let mut indexes: Vec<i32> = topic.assignments.iter().map(|item| item.partition_index).collect();
    indexes.sort_unstable();
    let why = match indexes.iter().zip(indexes.iter().skip(1)).find(|(one, next)| one == next) {
        Some((twice, _)) => format!("Found multiple manual partition assignments for partition {twice}"),
        None if (0..).zip(&indexes).all(|(expected, index)| expected == *index) => return None,
        None => "partitions should be a consecutive 0-based integer sequence".to_owned(),
    };
    Some((ErrorCode::InvalidReplicaAssignment, why))
}

/// Builds the CreateTopics response. `refused` holds the error for each topic that was not sent to the controller. `reply` holds
/// the results for the other topics in request order.
fn answer_created(
    query: &[NewTopic],
    refused: Vec<Option<(ErrorCode, String)>>,
    reply: Vec<CreatedTopic>,
    cluster: &BrokerCluster<'_>,
    at: tribunal_wire::Version,
) -> CallPlan {
    let mut reply = reply.into_iter();
    let topics = query.iter().zip(refused).map(|(topic, misfit)| {
        let result = match &misfit {
            Some((error, _)) => Err(*error),
            None => reply.next().map_or(Err(ErrorCode::UnknownServerError), |created| created.result),
        };
        let created = CreatedTopic { name: topic.name.clone(), result };
        let error = created.result.err();
        let (new, refused) = if error.is_none() { (Some(topic), None) } else { (None, Some(topic)) };
        let reason = || error.zip(refused).and_then(|(error, topic)| reasons::of_new_topic(error, topic, cluster));
        // This broker's metadata may not include the new topic yet. In that case, take the partition count and replication factor
        // from the request.
        let width = |topic: &NewTopic| match topic.assignment.first() {
            Some(replicas) => (topic.assignment.len(), replicas.len()),
            None => (usize::try_from(topic.partitions).unwrap_or(0), usize::from(topic.replication_factor)),
        };
        let (partitions, replicas) = new.map(width).unzip();
        let known = created.result.ok().and_then(|id| cluster.image.topic(id));
        let partitions = known
            .map(|topic| i32::try_from(topic.partitions).unwrap_or(i32::MAX))
            .or(partitions.and_then(|count| count.try_into().ok()));
        CreatableTopicResult {
            topic_id: created.result.map_or(Uuid::default(), uuid_of),
            error_code: number_of(error),
            error_message: misfit.map(|(_, why)| why).or_else(reason),
            num_partitions: partitions.unwrap_or(-1),
            replication_factor: replicas.and_then(|count| count.try_into().ok()).unwrap_or(-1),
            configs: error.is_none().then(Vec::new),
            name: created.name,
            ..Default::default()
        }
    });
    CallPlan::answer(&CreateTopicsResponse { topics: topics.collect(), ..Default::default() }, at)
}

/// Converts a topic in a CreateTopics request to the simulator's type. A partition count or replication factor of -1 selects the
/// broker's default (KIP-464).
fn new_topic(topic: &CreatableTopic, cluster: &BrokerCluster<'_>) -> NewTopic {
    let partitions =
        if topic.num_partitions == -1 { cluster.config.num_partitions } else { u32::try_from(topic.num_partitions).unwrap_or(0) };
    let replicas = match topic.replication_factor {
        -1 => u16::try_from(cluster.config.default_replication_factor).unwrap_or(u16::MAX),
        factor => u16::try_from(factor).unwrap_or(0),
    };
    let mut assignment: Vec<_> = topic.assignments.iter().map(|item| (item.partition_index, brokers(&item.broker_ids))).collect();
    assignment.sort_by_key(|(index, _)| *index);
    // A configuration key with a null value keeps its default.
    let config = topic.configs.iter().filter_map(|config| Some((config.name.clone(), config.value.clone()?)));
    NewTopic {
        name: topic.name.clone(),
        partitions,
        replication_factor: replicas,
        assignment: assignment.into_iter().map(|(_, replicas)| replicas).collect(),
        config: config.collect(),
    }
}

/// Converts broker IDs. Invalid IDs stay in the list so that the controller rejects the request.
fn brokers(numbers: &[i32]) -> Vec<BrokerId> {
    numbers.iter().map(|number| broker_of(*number).unwrap_or(BrokerId::INVALID)).collect()
}

pub(super) fn delete_topics(request: DeleteTopicsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    // Since version 6, a topic can be identified by name or by ID.
    let by_name = request.topic_names.into_iter().map(|name| (Some(name), Uuid::default()));
    let by_either = request.topics.into_iter().map(|topic| {
        let name = topic.name.filter(|name| topic.topic_id == Uuid::default() || !name.is_empty());
        (name, topic.topic_id)
    });
    let named = by_name.chain(by_either).map(|(name, id)| {
        let known = if name.is_some() { None } else { topic_of(id).and_then(|id| call.cluster.image.topic(id)) };
        (name.or_else(|| known.map(|topic| topic.name.clone())), id)
    });
    let named: Vec<(Option<String>, Uuid)> = named.collect();
    let topics = named.iter().filter_map(|(name, _)| name.clone()).collect();
    CallPlan::ask(DeleteQuery { topics, timeout: FORWARDING_TIMEOUT }, move |reply: DeleteReply, cluster| {
        let mut items = reply.0.items.into_iter();
        let responses = named.into_iter().map(|(name, topic_id)| {
            let error = match name {
                Some(_) => reply.0.error.or_else(|| items.next().and_then(|(_, error)| error)),
                None => Some(ErrorCode::UnknownTopicId),
            };
            // A client that deletes by ID must not learn the topic's name unless it has Describe permission.
            let is_hidden = |name: &String| {
                error == Some(ErrorCode::TopicAuthorizationFailed)
                    && cluster.need(Operation::Describe, ResourceKind::Topic, name).is_err()
            };
            let name = name.filter(|name| topic_id == Uuid::default() || !is_hidden(name));
            DeletableTopicResult { error_code: number_of(error), error_message: None, name, topic_id, ..Default::default() }
        });
        CallPlan::answer(&DeleteTopicsResponse { responses: responses.collect(), ..Default::default() }, at)
    })
}

pub(super) fn create_partitions(request: CreatePartitionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let more = |topic: &CreatePartitionsTopic| MorePartitions {
        topic: topic.name.clone(),
        count: u32::try_from(topic.count).unwrap_or(0),
        assignment: topic.assignments.iter().flatten().map(|item| brokers(&item.broker_ids)).collect(),
    };
    let topics: Vec<MorePartitions> = request.topics.iter().map(more).collect();
    let result = |more: &MorePartitions, error: Option<ErrorCode>, cluster: &BrokerCluster<'_>| CreatePartitionsTopicResult {
        error_code: number_of(error),
        error_message: error.and_then(|error| reasons::of_more_partitions(error, more, cluster)),
        name: more.topic.clone(),
        ..Default::default()
    };
    let query = PartitionsQuery { topics: topics.clone(), timeout: FORWARDING_TIMEOUT };
    let answer = move |reply: ItemsDone, cluster: &BrokerCluster<'_>| {
        let mut items = reply.items.into_iter();
        let results = topics.iter().map(|topic| {
            let error = reply.error.or_else(|| items.next().and_then(|(_, error)| error));
            result(topic, error, cluster)
        });
        CallPlan::answer(&CreatePartitionsResponse { results: results.collect(), ..Default::default() }, at)
    };
    if request.validate_only {
        let mut done = call.cluster.preview(|preview| preview.create_partitions(&query));
        for (topic, error) in &mut done.items {
            *error = call.cluster.need(Operation::Alter, ResourceKind::Topic, topic).err().or(*error);
        }
        return answer(done, &call.cluster);
    }
    CallPlan::ask(query, move |reply: PartitionsReply, cluster| answer(reply.0, cluster))
}

pub(super) fn delete_records(request: DeleteRecordsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let partition = PartitionIndex(u32::try_from(item.partition_index).unwrap_or(u32::MAX));
            let first_kept = match item.offset {
                // An offset of -1 means the high watermark.
                -1 => None,
                // Any other negative offset maps to `u64::MAX`, which is always out of range.
                offset => Some(offset_of(offset).unwrap_or(Offset(u64::MAX))),
            };
            (NamedPartition { topic: topic.name.clone(), partition }, first_kept)
        })
    });
    let query = RecordsQuery { partitions: partitions.collect(), timeout: millis_of(request.timeout_ms) };
    CallPlan::ask(query, move |reply: RecordsReply, _| {
        let results = reply.partitions.into_iter().map(|(partition, result)| {
            let of_partition = DeleteRecordsPartitionResult {
                partition_index: partition.partition.on_wire(),
                low_watermark: result.map_or(-1, Offset::on_wire),
                error_code: number_of(result.err()),
                ..Default::default()
            };
            (partition.topic, of_partition)
        });
        let topics = by_topic(results).into_iter();
        let topics = topics.map(|(name, partitions)| DeleteRecordsTopicResult { name, partitions, ..Default::default() });
        CallPlan::answer(&DeleteRecordsResponse { topics: topics.collect(), ..Default::default() }, at)
    })
}
