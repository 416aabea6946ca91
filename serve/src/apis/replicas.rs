//! The admin APIs for replicas and the metadata quorum: ElectLeaders, AlterPartitionReassignments,
//! ListPartitionReassignments, DescribeQuorum and UpdateFeatures.

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{BrokerId, BrokerSet, PartitionIndex, ProcessId, TopicPartition};
use tribunal_core::protocol::{
    AlterPartitionReassignmentsRequest as AlterQuery,
    AlterPartitionReassignmentsResponse as AlterReply, DescribeQuorumRequest as QuorumQuery,
    DescribeQuorumResponse as QuorumReply, ElectLeadersRequest as ElectQuery,
    ElectLeadersResponse as ElectReply, ElectionType, ItemResults, NamedPartition, Reassignment,
    UpdateFeaturesRequest as FeaturesQuery, UpdateFeaturesResponse as FeaturesReply,
};
use tribunal_core::security::Operation;
use tribunal_wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use tribunal_wire::messages::describe_quorum::{
    AnsweredPartitionData, AnsweredTopicData, DescribeQuorumRequest, DescribeQuorumResponse,
    PartitionData, ReplicaState, TopicData,
};
use tribunal_wire::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use tribunal_wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use tribunal_wire::messages::update_features::{
    UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use super::commits::named_partition;
use super::{by_topic, error_messages};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{
    ClusterView, FORWARDING_TIMEOUT, ToWire as _, broker_from_wire, error_to_wire,
};

/// Parses a partition name such as `orders-0`. The simulated controller uses these names to
/// identify partitions in its results.
fn parse_partition(item: &str) -> Option<NamedPartition> {
    let (topic, partition) = item.rsplit_once('-')?;
    Some(NamedPartition {
        topic: topic.to_owned(),
        partition: PartitionIndex(partition.parse().ok()?),
    })
}

pub(super) fn elect_leaders(request: ElectLeadersRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let partitions = request.topic_partitions.map(|topics| {
        let all_partitions = topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|index| named_partition(&topic.topic, *index))
        });
        all_partitions.collect::<Vec<_>>()
    });
    let kind =
        if request.election_type == 1 { ElectionType::Unclean } else { ElectionType::Preferred };
    let requested = partitions.clone().unwrap_or_default();
    CallPlan::forward(
        ElectQuery { kind, partitions, timeout: FORWARDING_TIMEOUT },
        move |mut sim_response: ElectReply, cluster| {
            // If the whole request fails, Kafka repeats the error for each partition.
            if sim_response.0.error.is_some() && sim_response.0.items.is_empty() {
                sim_response.0.items = requested
                    .iter()
                    .map(|partition| (partition.to_string(), sim_response.0.error))
                    .collect();
            }
            let results = sim_response.0.items.iter().filter_map(|(item, error)| {
                let partition = parse_partition(item)?;
                let result = PartitionResult {
                    partition_id: partition.partition.to_wire(),
                    error_code: error_to_wire(*error),
                    error_message: error
                        .and_then(|error| error_messages::for_election(error, &partition, cluster)),
                    ..Default::default()
                };
                Some((partition.topic, result))
            });
            let topics = by_topic(results).into_iter();
            let topics = topics.map(|(topic, partition_result)| ReplicaElectionResult {
                topic,
                partition_result,
                ..Default::default()
            });
            let error_code = error_to_wire(sim_response.0.error);
            CallPlan::respond(
                &ElectLeadersResponse {
                    error_code,
                    replica_election_results: topics.collect(),
                    ..Default::default()
                },
                version,
            )
        },
    )
}

/// Returns Kafka's message for a reassignment that changes the replication factor (KIP-860).
///
/// Kafka differs: Kafka's controller makes this check, after it has validated the replicas.
fn factor_change(item: &Reassignment, call: &ClientCall<'_>) -> Option<String> {
    let image = call.cluster.image;
    let topic = image.topic_by_name(&item.partition.topic)?.id;
    let state = image.partition(TopicPartition { topic, partition: item.partition.partition })?;
    let old = state.replicas.iter().filter(|it| !state.removing.contains(**it)).count();
    let new = item.replicas.as_ref()?.len();
    (old != new).then(|| format!("The replication factor is changed from {old} to {new}"))
}

pub(super) fn alter_reassignments(
    request: AlterPartitionReassignmentsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| Reassignment {
            partition: named_partition(&topic.name, item.partition_index),
            replicas: item.replicas.as_ref().map(|ids| {
                ids.iter().map(|id| broker_from_wire(*id).unwrap_or_default()).collect()
            }),
        })
    });
    let (mut names, mut accepted) = (Vec::new(), Vec::new());
    for item in partitions {
        let rejection =
            factor_change(&item, call).filter(|_| !request.allow_replication_factor_change);
        names.push((item.partition.clone(), rejection.clone()));
        accepted.extend(rejection.is_none().then_some(item));
    }
    CallPlan::forward(
        AlterQuery { partitions: accepted, timeout: FORWARDING_TIMEOUT },
        move |sim_response: AlterReply, _| {
            let mut items = sim_response.0.items.iter();
            let responses = names.into_iter().map(|(partition, rejection)| {
                let error_message = rejection.filter(|_| sim_response.0.error.is_none());
                let error = match error_message {
                    Some(_) => Some(ErrorCode::InvalidReplicationFactor),
                    None => items.next().map_or(sim_response.0.error, |(_, error)| *error),
                };
                let response = ReassignablePartitionResponse {
                    partition_index: partition.partition.to_wire(),
                    error_code: error_to_wire(error),
                    error_message,
                    ..Default::default()
                };
                (partition.topic, response)
            });
            let topics = by_topic(responses).into_iter();
            let topics = topics.map(|(name, partitions)| ReassignableTopicResponse {
                name,
                partitions,
                ..Default::default()
            });
            let body = AlterPartitionReassignmentsResponse {
                allow_replication_factor_change: request.allow_replication_factor_change,
                error_code: error_to_wire(sim_response.0.error),
                error_message: None,
                responses: topics.collect(),
                ..Default::default()
            };
            CallPlan::respond(&body, version)
        },
    )
}

pub(super) fn list_reassignments(
    request: ListPartitionReassignmentsRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    if let Err(error) = call.cluster.authorize_cluster(Operation::Describe) {
        let body = ListPartitionReassignmentsResponse {
            error_code: error.number(),
            error_message: None,
            ..Default::default()
        };
        return CallPlan::respond(&body, call.version);
    }
    let image = call.cluster.image;
    let is_requested = |topic: &str, index: i32| {
        request.topics.as_ref().is_none_or(|topics| {
            topics.iter().any(|item| item.name == topic && item.partition_indexes.contains(&index))
        })
    };
    let broker_ids = |brokers: BrokerSet| brokers.iter().map(BrokerId::to_wire).collect();
    let ongoing = image
        .partitions()
        .filter(|(_, state)| !state.adding.is_empty() || !state.removing.is_empty());
    let ongoing = ongoing.filter_map(|(partition, state)| {
        let (topic, partition_index) =
            (call.cluster.name(partition.topic), partition.partition.to_wire());
        let ongoing = OngoingPartitionReassignment {
            partition_index,
            replicas: state.replicas.iter().copied().map(BrokerId::to_wire).collect(),
            adding_replicas: broker_ids(state.adding),
            removing_replicas: broker_ids(state.removing),
            ..Default::default()
        };
        is_requested(&topic, partition_index).then_some((topic, ongoing))
    });
    let topics = by_topic(ongoing).into_iter().map(|(name, partitions)| OngoingTopicReassignment {
        name,
        partitions,
        ..Default::default()
    });
    let body = ListPartitionReassignmentsResponse {
        error_message: None,
        topics: topics.collect(),
        ..Default::default()
    };
    CallPlan::respond(&body, call.version)
}

const METADATA_TOPIC: &str = "__cluster_metadata";

pub(super) fn describe_quorum(request: DescribeQuorumRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    if let Err(error) = call.cluster.authorize_cluster(Operation::Describe) {
        return CallPlan::respond(
            &DescribeQuorumResponse {
                error_code: error.number(),
                error_message: None,
                ..Default::default()
            },
            version,
        );
    }
    let is_quorum = |topic: &TopicData| {
        topic.topic_name == METADATA_TOPIC
            && topic.partitions.iter().all(|item| item.partition_index == 0)
    };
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
        return CallPlan::respond(
            &DescribeQuorumResponse { topics: topics.collect(), ..Default::default() },
            version,
        );
    }
    CallPlan::forward(QuorumQuery {}, move |sim_response: QuorumReply, _| {
        let node =
            |process: ProcessId| BrokerId::from_process(process).map_or(-1, BrokerId::to_wire);
        let replica = |replica: &tribunal_core::protocol::QuorumReplica| ReplicaState {
            replica_id: node(replica.replica.voter),
            log_end_offset: replica.end.to_wire(),
            last_fetch_timestamp: replica.fetched_at.map_or(-1, |version| version.0),
            last_caught_up_timestamp: replica
                .fetched_at
                .filter(|_| replica.is_caught_up)
                .map_or(-1, |version| version.0),
            ..Default::default()
        };
        let (voters, observers): (Vec<_>, Vec<_>) =
            sim_response.replicas.iter().partition(|replica| replica.is_voter);
        let partition = AnsweredPartitionData {
            error_code: error_to_wire(sim_response.error),
            error_message: None,
            leader_id: sim_response.leader.map_or(-1, node),
            leader_epoch: sim_response.epoch.to_wire(),
            high_watermark: sim_response.high_watermark.to_wire(),
            current_voters: voters.into_iter().map(replica).collect(),
            observers: observers.into_iter().map(replica).collect(),
            ..Default::default()
        };
        let topic = AnsweredTopicData {
            topic_name: METADATA_TOPIC.to_owned(),
            partitions: vec![partition],
            ..Default::default()
        };
        let body = DescribeQuorumResponse {
            error_message: None,
            topics: vec![topic],
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    })
}

pub(super) fn update_features(request: UpdateFeaturesRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let updates: Vec<(String, u16)> = request
        .feature_updates
        .iter()
        .map(|update| {
            (update.feature.clone(), u16::try_from(update.max_version_level).unwrap_or(0))
        })
        .collect();
    let sim_request = FeaturesQuery { updates: updates.clone() };
    let respond = move |sim_response: FeaturesReply, cluster: &ClusterView<'_>| {
        let reason = |feature: &str, error: Option<ErrorCode>| {
            let (_, level) = updates.iter().find(|(name, _)| name == feature)?;
            error_messages::for_feature(error?, feature, *level, cluster)
        };
        let result = |(feature, _): &(String, Option<ErrorCode>)| UpdatableFeatureResult {
            feature: feature.clone(),
            error_message: None,
            ..Default::default()
        };
        let error = sim_response.0.first_error();
        let body = UpdateFeaturesResponse {
            error_code: error_to_wire(error),
            // The whole request fails with the error of the first invalid feature.
            error_message: sim_response.0.items.iter().find_map(|(feature, error)| {
                let reason = reason(feature, *error)?;
                Some(format!(
                    "The update failed for all features since the following feature had an error: \
                     {reason}"
                ))
            }),
            // Versions 0 and 1 list a result for each feature if the request succeeds.
            results: if error.is_none() && version.number <= 1 {
                sim_response.0.items.iter().map(result).collect()
            } else {
                Vec::new()
            },
            ..Default::default()
        };
        CallPlan::respond(&body, version)
    };

    if let Some(error) =
        call.cluster.authorize_cluster(Operation::Alter).err().filter(|_| request.validate_only)
    {
        return respond(FeaturesReply(ItemResults::from_error(error)), &call.cluster);
    }
    if request.validate_only {
        return respond(
            FeaturesReply(call.cluster.preview(|preview| preview.update_features(&sim_request))),
            &call.cluster,
        );
    }
    CallPlan::forward(sim_request, respond)
}
