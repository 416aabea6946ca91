//! Creates and deletes topics, and adds partitions to existing topics.
//!
//! The controller validates each topic's name, partition count, replica assignment and
//! configuration using Kafka's rules. If the request has no explicit assignment, the controller
//! places the replicas itself. The controller then writes one record for the topic and one record
//! for each partition.
//!
//! Invariant: a topic and all of its partitions are created atomically. A new partition starts with
//! leader epoch 0 and partition epoch 0. The initial ISR contains the replicas on active brokers,
//! and the first of those replicas is the leader. A recreated topic gets a new topic ID (KIP-516).
//!
//! See Kafka's `ReplicationControlManager` (`createTopics`, `deleteTopics` and `createPartitions`)
//! and `Topic.validate`.
//!
//! The simulator does not model topic creation policies or `delete.topic.enable`.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::activation::DeferredReply;
use super::admin::ItemDecision;
use super::configs::decide_topic_config;
use super::context::DecisionContext;
use super::image::{MetadataImage, TopicImage};
use super::placement::Placer;
use super::records::{MetadataRecord, NewPartition, NewTopicRecord, TopicRemoved};
use super::server::Controller;
use crate::handler::Handler;
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ControllerFact, PartitionFacts};
use tribunal_model::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use tribunal_model::protocol::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    CreatedTopic, DeleteTopicsRequest, DeleteTopicsResponse, MorePartitions, NewTopic,
};

/// The maximum number of partitions that one request can create (Kafka's
/// `MAX_PARTITIONS_PER_BATCH`).
const MAX_PARTITIONS_PER_REQUEST: u64 = 10_000;
/// The maximum number of partitions in a cluster. Kafka differs: Kafka has no such limit, but the
/// simulator needs one because it runs every broker in a single process.
pub const CLUSTER_PARTITIONS_MAX: u64 = 50_000;
/// The maximum length of a topic name. The length of a name is limited because it is part of each
/// partition's directory name.
const MAX_NAME_CHARS: usize = 249;
/// The topic name of the metadata log. Clients cannot create a topic with this name.
const METADATA_TOPIC: &str = "__cluster_metadata";

impl Handler<CreateTopicsRequest> for Controller {
    fn handle(&mut self, request: CreateTopicsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let context = self.decision_context();
        let decision = decide_create_topics(&context, &request, &mut placement_choices(cx));
        let reject = |code| {
            request
                .topics
                .iter()
                .map(|topic| CreatedTopic { name: topic.name.clone(), result: Err(code) })
                .collect()
        };
        let (records, topics) = decision.unwrap_or_else(|code| (Vec::new(), reject(code)));
        for code in topics.iter().filter_map(|topic| topic.result.err()) {
            cx.emit(ControllerFact::AdminRefused { code });
        }
        let response = CreateTopicsResponse { topics };
        self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
    }
}

impl Handler<DeleteTopicsRequest> for Controller {
    fn handle(&mut self, request: DeleteTopicsRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let items = decide_delete_topics(self.decision_context().image, &request);
        self.write_items(
            items,
            &request,
            reply_to,
            |results| DeleteTopicsResponse(results).into(),
            cx,
        );
    }
}

impl Handler<CreatePartitionsRequest> for Controller {
    fn handle(
        &mut self,
        request: CreatePartitionsRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let items = decide_create_partitions(
            &self.decision_context(),
            &request,
            &mut placement_choices(cx),
        );
        self.write_items(
            items,
            &request,
            reply_to,
            |results| CreatePartitionsResponse(results).into(),
            cx,
        );
    }
}

/// Returns a function that makes the random choices for a topic's replica placement.
fn placement_choices<'a>(cx: &'a mut Context<'_>) -> impl FnMut(TopicId, Distribution) -> u64 + 'a {
    let subject = Subject::for_process(cx.process());
    move |topic, distribution| {
        cx.choose(ChoiceKind::Placement, subject.with_detail(u64::from(topic.0)), distribution)
    }
}

/// Evaluates each topic in a CreateTopics request independently. `choose` supplies the random
/// choices for replica placement.
///
/// The whole request fails with POLICY_VIOLATION if it would create too many partitions. An
/// individual topic can fail with INVALID_TOPIC_EXCEPTION, TOPIC_ALREADY_EXISTS, INVALID_CONFIG,
/// INVALID_PARTITIONS, INVALID_REPLICATION_FACTOR or INVALID_REPLICA_ASSIGNMENT. A duplicate or
/// reserved topic name causes INVALID_REQUEST.
pub(super) fn decide_create_topics(
    context: &DecisionContext<'_>,
    request: &CreateTopicsRequest,
    choose: &mut dyn FnMut(TopicId, Distribution) -> u64,
) -> Result<(Vec<MetadataRecord>, Vec<CreatedTopic>), ErrorCode> {
    let added = request.topics.iter().map(partition_count).sum::<u64>();
    if added > MAX_PARTITIONS_PER_REQUEST
        || context.image.partition_count() + added > CLUSTER_PARTITIONS_MAX
    {
        return Err(ErrorCode::PolicyViolation);
    }
    let mut id = context.image.next_topic_id();
    let mut records = Vec::new();
    let mut responses = Vec::with_capacity(request.topics.len());
    let mut names = SortedSet::new();
    for topic in &request.topics {
        // If a name is listed more than once, every entry with that name is rejected as ambiguous
        // (`ControllerApis.createTopics`).
        let is_duplicate =
            request.topics.iter().filter(|other| other.name == topic.name).count() > 1;
        let valid = if is_duplicate {
            Err(ErrorCode::InvalidRequest)
        } else {
            validate_name(context.image, &names, &topic.name)
        };
        let result = valid
            .and_then(|()| {
                decide_topic(context, topic, id, &mut |distribution| choose(id, distribution))
            })
            .map(|new| {
                let assigned_id = id;
                names.insert(without_separators(&topic.name));
                records.extend(new);
                id = TopicId(assigned_id.0 + 1);
                assigned_id
            });
        responses.push(CreatedTopic { name: topic.name.clone(), result });
    }
    Ok((records, responses))
}

/// Evaluates a DeleteTopics request. A topic fails with UNKNOWN_TOPIC_OR_PARTITION if it does not
/// exist, or with INVALID_REQUEST if it is listed twice.
fn decide_delete_topics(image: &MetadataImage, request: &DeleteTopicsRequest) -> Vec<ItemDecision> {
    let mut seen = SortedSet::new();
    let mut decide = |name: &String| {
        if !seen.insert(name.clone()) {
            return Err(ErrorCode::InvalidRequest);
        }
        let topic = image.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?.id;
        Ok(vec![MetadataRecord::RemoveTopic(TopicRemoved { topic })])
    };
    request
        .topics
        .iter()
        .map(|name| ItemDecision { name: name.clone(), result: decide(name) })
        .collect()
}

/// Evaluates a CreatePartitions request. A topic can fail with UNKNOWN_TOPIC_OR_PARTITION,
/// INVALID_REPLICATION_FACTOR or INVALID_REPLICA_ASSIGNMENT. A duplicate topic name causes
/// INVALID_REQUEST, and a partition count that is not an increase causes INVALID_PARTITIONS.
pub(super) fn decide_create_partitions(
    context: &DecisionContext<'_>,
    request: &CreatePartitionsRequest,
    choose: &mut dyn FnMut(TopicId, Distribution) -> u64,
) -> Vec<ItemDecision> {
    let mut seen = SortedSet::new();
    let mut decide = |increase: &MorePartitions| {
        if !seen.insert(increase.topic.clone()) {
            return Err(ErrorCode::InvalidRequest);
        }
        let topic = context
            .image
            .topic_by_name(&increase.topic)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        decide_partition_increase(context, topic, increase, &mut |distribution| {
            choose(topic.id, distribution)
        })
    };
    request
        .topics
        .iter()
        .map(|increase| ItemDecision { name: increase.topic.clone(), result: decide(increase) })
        .collect()
}

fn decide_partition_increase(
    context: &DecisionContext<'_>,
    topic: &TopicImage,
    increase: &MorePartitions,
    choose: &mut dyn FnMut(Distribution) -> u64,
) -> Result<Vec<MetadataRecord>, ErrorCode> {
    let added = increase
        .count
        .checked_sub(topic.partitions)
        .filter(|added| *added > 0)
        .ok_or(ErrorCode::InvalidPartitions)?;
    if u64::from(added) > MAX_PARTITIONS_PER_REQUEST
        || context.image.partition_count() + u64::from(added) > CLUSTER_PARTITIONS_MAX
    {
        return Err(ErrorCode::PolicyViolation);
    }
    // The metadata has no topic-level replication factor, so use the replica count of the first
    // partition, as `ReplicationControlManager.createPartitions` does.
    let first = context.image.partitions_of(topic.id).next();
    let replica_count = first.map_or(1, |(_, partition_state)| partition_state.replicas.len());
    let assignment = if increase.assignment.is_empty() {
        let factor =
            u16::try_from(replica_count).map_err(|_| ErrorCode::InvalidReplicationFactor)?;
        place_partitions(context.image, added, factor, choose)?
    } else {
        if u32::try_from(increase.assignment.len()) != Ok(added) {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        validate_assignment(context, &increase.assignment, replica_count)?
    };
    let indexes = (topic.partitions..).map(PartitionIndex);
    Ok(indexes
        .zip(assignment)
        .map(|(number, replicas)| new_partition(context, topic.id, number, replicas))
        .collect())
}

fn new_partition(
    context: &DecisionContext<'_>,
    topic: TopicId,
    number: PartitionIndex,
    replicas: Vec<BrokerId>,
) -> MetadataRecord {
    let partition = TopicPartition::new(topic, number);
    MetadataRecord::Partition(NewPartition {
        partition,
        facts: Arc::new(initial_state(context.image, replicas)),
    })
}

fn partition_count(topic: &NewTopic) -> u64 {
    if topic.assignment.is_empty() {
        u64::from(topic.partitions)
    } else {
        topic.assignment.len() as u64
    }
}

fn decide_topic(
    context: &DecisionContext<'_>,
    topic: &NewTopic,
    id: TopicId,
    choose: &mut dyn FnMut(Distribution) -> u64,
) -> Result<Vec<MetadataRecord>, ErrorCode> {
    let config = decide_topic_config(context, topic)?;
    let assignment = if topic.assignment.is_empty() {
        place_partitions(context.image, topic.partitions, topic.replication_factor, choose)?
    } else {
        validate_assignment(
            context,
            &topic.assignment,
            topic.assignment.first().map_or(0, Vec::len),
        )?
    };
    let mut records = Vec::with_capacity(assignment.len() + 1);
    records.push(MetadataRecord::Topic(NewTopicRecord { name: topic.name.clone(), id, config }));
    let indexes = (0..).map(PartitionIndex);
    records.extend(
        indexes
            .zip(assignment)
            .map(|(number, replicas)| new_partition(context, id, number, replicas)),
    );
    Ok(records)
}

fn initial_state(image: &MetadataImage, replicas: Vec<BrokerId>) -> PartitionFacts {
    // Exclude inactive brokers from the ISR, because a broker that is down would block the high
    // watermark until the leader removed it.
    let active = || replicas.iter().copied().filter(|broker| image.active().contains(*broker));
    let (leader, isr) = (active().next(), active().collect());
    PartitionFacts { leader, isr, ..PartitionFacts::new(replicas) }
}

fn place_partitions(
    image: &MetadataImage,
    partitions: u32,
    replication_factor: u16,
    choose: &mut dyn FnMut(Distribution) -> u64,
) -> Result<Vec<Vec<BrokerId>>, ErrorCode> {
    if partitions == 0 {
        return Err(ErrorCode::InvalidPartitions);
    }
    let mut placer = Placer::new(image, choose);
    (0..partitions).map(|_| placer.place_replicas(replication_factor, choose)).collect()
}

/// Checks that each partition lists `replica_count` distinct registered brokers, at least one of
/// which is active.
fn validate_assignment(
    context: &DecisionContext<'_>,
    assignment: &[Vec<BrokerId>],
    replica_count: usize,
) -> Result<Vec<Vec<BrokerId>>, ErrorCode> {
    for replicas in assignment {
        context.validate_replicas(replicas)?;
        // Without an active replica, the partition would start with no leader.
        let is_any_active = replicas.iter().any(|broker| context.image.active().contains(*broker));
        if replicas.len() != replica_count || !is_any_active {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
    }
    Ok(assignment.to_vec())
}

fn validate_name(
    image: &MetadataImage,
    new_names: &SortedSet<String>,
    name: &str,
) -> Result<(), ErrorCode> {
    if name == METADATA_TOPIC {
        return Err(ErrorCode::InvalidRequest);
    }
    if !is_legal_topic_name(name) {
        return Err(ErrorCode::InvalidTopicException);
    }
    if image.topic_by_name(name).is_some() {
        return Err(ErrorCode::TopicAlreadyExists);
    }
    // Metric names do not distinguish `a.b` from `a_b`, so Kafka does not allow both topics to
    // exist.
    let normalized = without_separators(name);
    let has_separator = name.contains(['.', '_']);
    let collides = new_names.contains(&normalized)
        || image.topics().any(|topic| without_separators(&topic.name) == normalized);
    if has_separator && collides { Err(ErrorCode::InvalidTopicException) } else { Ok(()) }
}

/// Returns whether `name` is a valid topic name according to Kafka's `Topic.validate`.
#[must_use]
pub fn is_legal_topic_name(name: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    let is_dots = matches!(name, "" | "." | "..");
    !is_dots && name.len() <= MAX_NAME_CHARS && name.chars().all(is_legal)
}

fn without_separators(name: &str) -> String {
    name.replace('.', "_")
}
