//! The admin APIs for replicas and the metadata quorum: ElectLeaders, AlterPartitionReassignments, ListPartitionReassignments,
//! DescribeQuorum and UpdateFeatures.

use tribunal::error::ErrorCode;
use tribunal::ids::{BrokerId, BrokerSet, PartitionIndex, ProcessId};
use tribunal::protocol::{
    AlterPartitionReassignmentsRequest as AlterQuery, AlterPartitionReassignmentsResponse as AlterReply,
    DescribeQuorumRequest as QuorumQuery, DescribeQuorumResponse as QuorumReply, ElectLeadersRequest as ElectQuery,
    ElectLeadersResponse as ElectReply, ElectionType, ItemsDone, NamedPartition, Reassignment,
    UpdateFeaturesRequest as FeaturesQuery, UpdateFeaturesResponse as FeaturesReply,
};
use tribunal::security::Operation;
use tribunal_wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartitionResponse,
    ReassignableTopicResponse,
};
use tribunal_wire::messages::describe_quorum::{
    AnsweredPartitionData, AnsweredTopicData, DescribeQuorumRequest, DescribeQuorumResponse, PartitionData, ReplicaState, TopicData,
};
use tribunal_wire::messages::elect_leaders::{ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult};
use tribunal_wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};
use tribunal_wire::messages::update_features::{UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse};

use super::commits::named;
use super::{by_topic, reasons};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, FORWARDING_TIMEOUT, OnWire as _, broker_of, number_of};

/// Parses a partition name such as `orders-0`. The simulated controller uses these names to identify partitions in its results.
fn partition_of(item: &str) -> Option<NamedPartition> {
    let (topic, partition) = item.rsplit_once('-')?;
    Some(NamedPartition { topic: topic.to_owned(), partition: PartitionIndex(partition.parse().ok()?) })
}

pub(super) fn elect_leaders(request: ElectLeadersRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let partitions = request.topic_partitions.map(|topics| {
        let all = topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| named(&topic.topic, *index)));
        all.collect::<Vec<_>>()
    });
    let kind = if request.election_type == 1 { ElectionType::Unclean } else { ElectionType::Preferred };
    let requested = partitions.clone().unwrap_or_default();
    CallPlan::ask(ElectQuery { kind, partitions, timeout: FORWARDING_TIMEOUT }, move |mut reply: ElectReply, cluster| {
        // If the whole request fails, Kafka repeats the error for each partition.
        if reply.0.error.is_some() && reply.0.items.is_empty() {
            reply.0.items = requested.iter().map(|partition| (partition.to_string(), reply.0.error)).collect();
        }
        let results = reply.0.items.iter().filter_map(|(item, error)| {
            let partition = partition_of(item)?;
            let result = PartitionResult {
                partition_id: partition.partition.on_wire(),
                error_code: number_of(*error),
                error_message: error.and_then(|error| reasons::of_election(error, &partition, cluster)),
                ..Default::default()
            };
            Some((partition.topic, result))
        });
        let topics = by_topic(results).into_iter();
        let topics =
            topics.map(|(topic, partition_result)| ReplicaElectionResult { topic, partition_result, ..Default::default() });
        let error_code = number_of(reply.0.error);
        CallPlan::answer(&ElectLeadersResponse { error_code, replica_election_results: topics.collect(), ..Default::default() }, at)
    })
}

pub(super) fn alter_reassignments(request: AlterPartitionReassignmentsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| Reassignment {
            partition: named(&topic.name, item.partition_index),
            replicas: item.replicas.as_ref().map(|ids| ids.iter().map(|id| broker_of(*id).unwrap_or_default()).collect()),
        })
    });
    let partitions: Vec<Reassignment> = partitions.collect();
    let names: Vec<NamedPartition> = partitions.iter().map(|item| item.partition.clone()).collect();
    CallPlan::ask(AlterQuery { partitions, timeout: FORWARDING_TIMEOUT }, move |reply: AlterReply, _| {
        let mut items = reply.0.items.iter();
        let responses = names.into_iter().map(|partition| {
            let error = items.next().map_or(reply.0.error, |(_, error)| *error);
            let response = ReassignablePartitionResponse {
                partition_index: partition.partition.on_wire(),
                error_code: number_of(error),
                error_message: None,
                ..Default::default()
            };
            (partition.topic, response)
        });
        let topics = by_topic(responses).into_iter();
        let topics = topics.map(|(name, partitions)| ReassignableTopicResponse { name, partitions, ..Default::default() });
        let body = AlterPartitionReassignmentsResponse {
            allow_replication_factor_change: request.allow_replication_factor_change,
            error_code: number_of(reply.0.error),
            error_message: None,
            responses: topics.collect(),
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    })
}

pub(super) fn list_reassignments(request: ListPartitionReassignmentsRequest, call: &ClientCall<'_>) -> CallPlan {
    if let Err(error) = call.cluster.need_on_cluster(Operation::Describe) {
        let body = ListPartitionReassignmentsResponse { error_code: error.number(), error_message: None, ..Default::default() };
        return CallPlan::answer(&body, call.at);
    }
    let image = call.cluster.image;
    let is_wanted = |topic: &str, index: i32| {
        request
            .topics
            .as_ref()
            .is_none_or(|topics| topics.iter().any(|item| item.name == topic && item.partition_indexes.contains(&index)))
    };
    let numbers = |brokers: BrokerSet| brokers.iter().map(BrokerId::on_wire).collect();
    let ongoing = image.partitions().filter(|(_, facts)| !facts.adding.is_empty() || !facts.removing.is_empty());
    let ongoing = ongoing.filter_map(|(partition, facts)| {
        let (topic, partition_index) = (call.cluster.name(partition.topic), partition.partition.on_wire());
        let ongoing = OngoingPartitionReassignment {
            partition_index,
            replicas: facts.replicas.iter().copied().map(BrokerId::on_wire).collect(),
            adding_replicas: numbers(facts.adding),
            removing_replicas: numbers(facts.removing),
            ..Default::default()
        };
        is_wanted(&topic, partition_index).then_some((topic, ongoing))
    });
    let topics =
        by_topic(ongoing).into_iter().map(|(name, partitions)| OngoingTopicReassignment { name, partitions, ..Default::default() });
    let body = ListPartitionReassignmentsResponse { error_message: None, topics: topics.collect(), ..Default::default() };
    CallPlan::answer(&body, call.at)
}

const METADATA_TOPIC: &str = "__cluster_metadata";

pub(super) fn describe_quorum(request: DescribeQuorumRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    if let Err(error) = call.cluster.need_on_cluster(Operation::Describe) {
        return CallPlan::answer(
            &DescribeQuorumResponse { error_code: error.number(), error_message: None, ..Default::default() },
            at,
        );
    }
    let is_quorum =
        |topic: &TopicData| topic.topic_name == METADATA_TOPIC && topic.partitions.iter().all(|item| item.partition_index == 0);
    if !request.topics.iter().all(is_quorum) {
        let unknown = |partition: PartitionData| AnsweredPartitionData {
            partition_index: partition.partition_index,
            error_code: ErrorCode::UnknownTopicOrPartition.number(),
            ..Default::default()
        };
        let topics = request.topics.into_iter().map(|topic| AnsweredTopicData {
            topic_name: topic.topic_name,
            partitions: topic.partitions.into_iter().map(unknown).collect(),
            ..Default::default()
        });
        return CallPlan::answer(&DescribeQuorumResponse { topics: topics.collect(), ..Default::default() }, at);
    }
    CallPlan::ask(QuorumQuery {}, move |reply: QuorumReply, _| {
        let node = |process: ProcessId| BrokerId::of(process).map_or(-1, BrokerId::on_wire);
        let replica = |replica: &tribunal::protocol::QuorumReplica| ReplicaState {
            replica_id: node(replica.replica.voter),
            log_end_offset: replica.end.on_wire(),
            last_fetch_timestamp: replica.fetched_at.map_or(-1, |at| at.0),
            last_caught_up_timestamp: replica.fetched_at.filter(|_| replica.is_caught_up).map_or(-1, |at| at.0),
            ..Default::default()
        };
        let (voters, observers): (Vec<_>, Vec<_>) = reply.replicas.iter().partition(|replica| replica.is_voter);
        let partition = AnsweredPartitionData {
            error_code: number_of(reply.error),
            error_message: None,
            leader_id: reply.leader.map_or(-1, node),
            leader_epoch: reply.epoch.on_wire(),
            high_watermark: reply.high_watermark.on_wire(),
            current_voters: voters.into_iter().map(replica).collect(),
            observers: observers.into_iter().map(replica).collect(),
            ..Default::default()
        };
        let topic = AnsweredTopicData { topic_name: METADATA_TOPIC.to_owned(), partitions: vec![partition], ..Default::default() };
        let body = DescribeQuorumResponse { error_message: None, topics: vec![topic], ..Default::default() };
        CallPlan::answer(&body, at)
    })
}

pub(super) fn update_features(request: UpdateFeaturesRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let updates: Vec<(String, u16)> = request
        .feature_updates
        .iter()
        .map(|update| (update.feature.clone(), u16::try_from(update.max_version_level).unwrap_or(0)))
        .collect();
    let query = FeaturesQuery { updates: updates.clone() };
    let answer = move |reply: FeaturesReply, cluster: &BrokerCluster<'_>| {
        let reason = |feature: &str, error: Option<ErrorCode>| {
            let (_, level) = updates.iter().find(|(name, _)| name == feature)?;
            reasons::of_feature(error?, feature, *level, cluster)
        };
        let result = |(feature, _): &(String, Option<ErrorCode>)| UpdatableFeatureResult {
            feature: feature.clone(),
            error_message: None,
            ..Default::default()
        };
        let error = reply.0.first_error();
        let body = UpdateFeaturesResponse {
            error_code: number_of(error),
            // The whole request fails with the error of the first invalid feature.
            error_message: reply.0.items.iter().find_map(|(feature, error)| {
                let reason = reason(feature, *error)?;
                Some(format!("The update failed for all features since the following feature had an error: {reason}"))
            }),
            // Versions 0 and 1 list a result for each feature if the request succeeds.
            results: if error.is_none() && at.number <= 1 { reply.0.items.iter().map(result).collect() } else { Vec::new() },
            ..Default::default()
        };
        CallPlan::answer(&body, at)
    };

    if let Some(error) = call.cluster.need_on_cluster(Operation::Alter).err().filter(|_| request.validate_only) {
        return answer(FeaturesReply(ItemsDone::refused(error)), &call.cluster);
    }
    if request.validate_only {
        return answer(FeaturesReply(call.cluster.preview(|preview| preview.update_features(&query))), &call.cluster);
    }
    CallPlan::ask(query, answer)
}
