//! The APIs that transactional producers use: AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit
//! and EndTxn.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::TopicPartition;
use tribunal_core::protocol::{
    AddOffsetsToTxnRequest as OffsetsQuery, AddOffsetsToTxnResponse as OffsetsReply,
    AddPartitionsToTxnRequest as PartitionsQuery, AddPartitionsToTxnResponse as PartitionsReply,
    EndTxnRequest as EndQuery, EndTxnResponse as EndReply, Request, TransactionalProducer,
    TxnOffsetCommitRequest as CommitQuery, TxnOffsetCommitResponse as CommitReply,
};
use tribunal_core::security::{Operation, ResourceKind};
use tribunal_wire::messages::add_offsets_to_txn::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse,
};
use tribunal_wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult, AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
};
use tribunal_wire::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use tribunal_wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
};
use tribunal_wire::{Uuid, Version};

use super::by_topic;
use super::commits::{named_partition, offset_to_commit};
use super::producers::{producer_from_wire, producer_to_wire};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, ToWire as _, error_to_wire};

/// The first version of AddPartitionsToTxn that can batch several transactions.
const BATCHED_VERSION: i16 = 4;
/// The first version in which the EndTxn response carries the producer epoch for the next
/// transaction (KIP-890).
const EPOCH_BUMP_VERSION: i16 = 5;

/// The first version of TxnOffsetCommit in which the coordinator adds the group to the transaction
/// (KIP-890).
const IMPLICIT_ADD_VERSION: i16 = 5;

fn producer(id: &str, producer_id: i64, epoch: i16) -> TransactionalProducer {
    TransactionalProducer {
        id: Arc::new(id.to_owned()),
        producer: producer_from_wire(producer_id, epoch).unwrap_or_default(),
    }
}

pub(super) fn add_partitions(
    request: AddPartitionsToTxnRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let transactions = if version.number >= BATCHED_VERSION {
        // Only brokers send these versions (KIP-890).
        if let Err(error) = call.cluster.authorize_cluster(Operation::ClusterAction) {
            return CallPlan::respond(
                &AddPartitionsToTxnResponse { error_code: error.number(), ..Default::default() },
                version,
            );
        }
        request.transactions
    } else {
        vec![AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            topics: request.v3_and_below_topics,
            ..Default::default()
        }]
    };
    // If any partition is unknown, no partition is added, because a partial transaction is worse
    // than a failed one.
    let all_resolved = |transaction: &AddPartitionsToTxnTransaction, cluster: &ClusterView<'_>| {
        partitions(&transaction.topics, cluster).all(|(_, _, partition)| partition.is_ok())
    };
    let to_sim_request = |transaction: &AddPartitionsToTxnTransaction| -> Request {
        PartitionsQuery {
            transaction: producer(
                &transaction.transactional_id,
                transaction.producer_id,
                transaction.producer_epoch,
            ),
            partitions: partitions(&transaction.topics, &call.cluster)
                .filter_map(|(_, _, partition)| partition.ok())
                .collect(),
            is_verification: transaction.verify_only,
        }
        .into()
    };
    let forward_flags: Vec<bool> =
        transactions.iter().map(|transaction| all_resolved(transaction, &call.cluster)).collect();
    let forwarded =
        transactions.iter().zip(&forward_flags).filter(|(_, is_forwarded)| **is_forwarded);
    let requests = forwarded.map(|(transaction, _)| to_sim_request(transaction)).collect();
    CallPlan::forward_all(requests, move |sim_responses: Vec<PartitionsReply>, cluster| {
        let mut sim_responses = sim_responses.into_iter();
        let results = transactions.iter().zip(forward_flags).map(|(transaction, is_forwarded)| {
            let sim_response = if is_forwarded { sim_responses.next() } else { None };
            // The transactional ID is authorized before the topics.
            let may_write = || {
                cluster.authorize(
                    Operation::Write,
                    ResourceKind::TransactionalId,
                    &transaction.transactional_id,
                )
            };
            let auth_error = if is_forwarded || version.number >= BATCHED_VERSION {
                None
            } else {
                may_write().err()
            };
            AddPartitionsToTxnResult {
                transactional_id: transaction.transactional_id.clone(),
                topic_results: partition_results(
                    &transaction.topics,
                    (sim_response.as_ref(), auth_error),
                    cluster,
                ),
                ..Default::default()
            }
        });
        respond_to_add_partitions(results.collect(), version)
    })
}

fn respond_to_add_partitions(
    mut results: Vec<AddPartitionsToTxnResult>,
    version: Version,
) -> CallPlan {
    if version.number >= BATCHED_VERSION {
        return CallPlan::respond(
            &AddPartitionsToTxnResponse { results_by_transaction: results, ..Default::default() },
            version,
        );
    }
    let results_by_topic_v3_and_below =
        results.pop().map(|result| result.topic_results).unwrap_or_default();
    CallPlan::respond(
        &AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..Default::default() },
        version,
    )
}

/// Returns the partitions in a request, each with its topic name and partition index.
fn partitions<'r>(
    topics: &'r [AddPartitionsToTxnTopic],
    cluster: &'r ClusterView<'_>,
) -> impl Iterator<Item = (&'r str, i32, Result<TopicPartition, ErrorCode>)> {
    let entries = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|index| (topic.name.as_str(), *index)));
    entries.map(|(topic, index)| {
        (
            topic,
            index,
            cluster.authorized_partition(Operation::Write, topic, Uuid::default(), index),
        )
    })
}

/// Builds the per-partition results. If `sim_response` is `None`, no partition was added.
/// `auth_error` is the error for all partitions if the client may not use the transactional ID.
fn partition_results(
    topics: &[AddPartitionsToTxnTopic],
    (sim_response, auth_error): (Option<&PartitionsReply>, Option<ErrorCode>),
    cluster: &ClusterView<'_>,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let results = partitions(topics, cluster).map(|(topic, partition_index, partition)| {
        let partition_error_code = match (auth_error.map_or(partition, Err), sim_response) {
            (Err(error), _) => error.number(),
            (Ok(_), None) => ErrorCode::OperationNotAttempted.number(),
            (Ok(partition), Some(sim_response)) => error_to_wire(
                sim_response
                    .partitions
                    .iter()
                    .find(|(other, _)| *other == partition)
                    .and_then(|(_, error)| *error),
            ),
        };
        (
            topic.to_owned(),
            AddPartitionsToTxnPartitionResult {
                partition_index,
                partition_error_code,
                ..Default::default()
            },
        )
    });
    let topics = by_topic(results).into_iter();
    topics
        .map(|(name, results_by_partition)| AddPartitionsToTxnTopicResult {
            name,
            results_by_partition,
            ..Default::default()
        })
        .collect()
}

pub(super) fn add_offsets(request: AddOffsetsToTxnRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let transaction =
        producer(&request.transactional_id, request.producer_id, request.producer_epoch);
    CallPlan::forward(
        OffsetsQuery { transaction, group: Arc::new(request.group_id) },
        move |sim_response: OffsetsReply, _| {
            CallPlan::respond(
                &AddOffsetsToTxnResponse {
                    error_code: error_to_wire(sim_response.error),
                    ..Default::default()
                },
                version,
            )
        },
    )
}

pub(super) fn commit_offsets(request: TxnOffsetCommitRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let metadata = item.committed_metadata.clone().unwrap_or_default();
            offset_to_commit(
                named_partition(&topic.name, item.partition_index),
                item.committed_offset,
                item.committed_leader_epoch,
                metadata,
            )
        })
    });
    let sim_request = CommitQuery {
        transaction: producer(
            &request.transactional_id,
            request.producer_id,
            request.producer_epoch,
        ),
        partitions: partitions.collect(),
        group: Arc::new(request.group_id),
        epoch: request.generation_id,
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
        adds_own_partitions: version.number < IMPLICIT_ADD_VERSION,
    };
    CallPlan::forward(sim_request, move |sim_response: CommitReply, _| {
        let items = sim_response.partitions.into_iter().map(|(partition, error)| {
            let partition_index = partition.partition.to_wire();
            (
                partition.topic,
                TxnOffsetCommitResponsePartition {
                    partition_index,
                    error_code: error_to_wire(error),
                    ..Default::default()
                },
            )
        });
        let topics = by_topic(items).into_iter();
        let topics = topics.map(|(name, partitions)| TxnOffsetCommitResponseTopic {
            name,
            partitions,
            ..Default::default()
        });
        CallPlan::respond(
            &TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() },
            version,
        )
    })
}

pub(super) fn end(request: EndTxnRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let sim_request = EndQuery {
        transaction: producer(
            &request.transactional_id,
            request.producer_id,
            request.producer_epoch,
        ),
        is_commit: request.committed,
        keeps_epoch: version.number < EPOCH_BUMP_VERSION,
    };
    CallPlan::forward(sim_request, move |sim_response: EndReply, _| {
        let (producer_id, producer_epoch) = sim_response.result.map_or((-1, -1), producer_to_wire);
        let error_code = error_to_wire(sim_response.result.err());
        CallPlan::respond(
            &EndTxnResponse { error_code, producer_id, producer_epoch, ..Default::default() },
            version,
        )
    })
}
