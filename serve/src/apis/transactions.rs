//! The APIs that transactional producers use: AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit and EndTxn.

use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::ids::TopicPartition;
use tribunal::protocol::{
    AddOffsetsToTxnRequest as OffsetsQuery, AddOffsetsToTxnResponse as OffsetsReply, AddPartitionsToTxnRequest as PartitionsQuery,
    AddPartitionsToTxnResponse as PartitionsReply, EndTxnRequest as EndQuery, EndTxnResponse as EndReply, Request,
    TransactionalProducer, TxnOffsetCommitRequest as CommitQuery, TxnOffsetCommitResponse as CommitReply,
};
use tribunal::security::{Operation, ResourceKind};
use tribunal_wire::messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use tribunal_wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult, AddPartitionsToTxnTransaction,
};
use tribunal_wire::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use tribunal_wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use tribunal_wire::{Uuid, Version};

use super::by_topic;
use super::commits::{named, to_commit};
use super::producers::{identity_of, numbers_of};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, number_of};

/// The first version of AddPartitionsToTxn that can batch several transactions.
const SEVERAL_TRANSACTIONS: i16 = 4;
/// The first version in which the EndTxn response carries the producer epoch for the next transaction (KIP-890).
const NEW_EPOCHS: i16 = 5;

/// The first version of TxnOffsetCommit in which the coordinator adds the group to the transaction (KIP-890).
const ADDED_BY_COORDINATOR: i16 = 5;

fn producer(id: &str, producer_id: i64, epoch: i16) -> TransactionalProducer {
    TransactionalProducer { id: Arc::new(id.to_owned()), producer: identity_of(producer_id, epoch).unwrap_or_default() }
}

pub(super) fn add_partitions(request: AddPartitionsToTxnRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let transactions = if at.number >= SEVERAL_TRANSACTIONS {
        // Only brokers send these versions (KIP-890).
        if let Err(error) = call.cluster.need_on_cluster(Operation::ClusterAction) {
            return CallPlan::answer(&AddPartitionsToTxnResponse { error_code: error.number(), ..Default::default() }, at);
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
    // If any partition is unknown, no partition is added, because a partial transaction is worse than a failed one.
    let is_whole = |transaction: &AddPartitionsToTxnTransaction, cluster: &BrokerCluster<'_>| {
        partitions(&transaction.topics, cluster).all(|(_, _, partition)| partition.is_ok())
    };
    let query_of = |transaction: &AddPartitionsToTxnTransaction| -> Request {
        PartitionsQuery {
            transaction: producer(&transaction.transactional_id, transaction.producer_id, transaction.producer_epoch),
            partitions: partitions(&transaction.topics, &call.cluster).filter_map(|(_, _, partition)| partition.ok()).collect(),
            is_verification: transaction.verify_only,
        }
        .into()
    };
    let are_asked: Vec<bool> = transactions.iter().map(|transaction| is_whole(transaction, &call.cluster)).collect();
    let asked = transactions.iter().zip(&are_asked).filter(|(_, is_asked)| **is_asked);
    let requests = asked.map(|(transaction, _)| query_of(transaction)).collect();
    CallPlan::ask_all(requests, move |replies: Vec<PartitionsReply>, cluster| {
        let mut replies = replies.into_iter();
        let results = transactions.iter().zip(are_asked).map(|(transaction, is_asked)| {
            let reply = if is_asked { replies.next() } else { None };
            // The transactional ID is authorized before the topics.
            let may_write = || cluster.need(Operation::Write, ResourceKind::TransactionalId, &transaction.transactional_id);
            let denial = if is_asked || at.number >= SEVERAL_TRANSACTIONS { None } else { may_write().err() };
            AddPartitionsToTxnResult {
                transactional_id: transaction.transactional_id.clone(),
                topic_results: partition_results(&transaction.topics, (reply.as_ref(), denial), cluster),
                ..Default::default()
            }
        });
        answer_partitions(results.collect(), at)
    })
}

fn answer_partitions(mut results: Vec<AddPartitionsToTxnResult>, at: Version) -> CallPlan {
    if at.number >= SEVERAL_TRANSACTIONS {
        return CallPlan::answer(&AddPartitionsToTxnResponse { results_by_transaction: results, ..Default::default() }, at);
    }
    let results_by_topic_v3_and_below = results.pop().map(|result| result.topic_results).unwrap_or_default();
    CallPlan::answer(&AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..Default::default() }, at)
}

/// Returns the partitions in a request, each with its topic name and partition index.
fn partitions<'r>(
    topics: &'r [AddPartitionsToTxnTopic],
    cluster: &'r BrokerCluster<'_>,
) -> impl Iterator<Item = (&'r str, i32, Result<TopicPartition, ErrorCode>)> {
    let all = topics.iter().flat_map(|topic| topic.partitions.iter().map(|index| (topic.name.as_str(), *index)));
    all.map(|(topic, index)| (topic, index, cluster.partition_to(Operation::Write, topic, Uuid::default(), index)))
}

/// Builds the per-partition results. If `reply` is `None`, no partition was added. `denial` is the error for all
/// partitions if the client may not use the transactional ID.
fn partition_results(
    topics: &[AddPartitionsToTxnTopic],
    (reply, denial): (Option<&PartitionsReply>, Option<ErrorCode>),
    cluster: &BrokerCluster<'_>,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let results = partitions(topics, cluster).map(|(topic, partition_index, partition)| {
        let partition_error_code = match (denial.map_or(partition, Err), reply) {
            (Err(error), _) => error.number(),
            (Ok(_), None) => ErrorCode::OperationNotAttempted.number(),
            (Ok(partition), Some(reply)) => {
                number_of(reply.partitions.iter().find(|(other, _)| *other == partition).and_then(|(_, error)| *error))
            }
        };
        (topic.to_owned(), AddPartitionsToTxnPartitionResult { partition_index, partition_error_code, ..Default::default() })
    });
    let topics = by_topic(results).into_iter();
    topics
        .map(|(name, results_by_partition)| AddPartitionsToTxnTopicResult { name, results_by_partition, ..Default::default() })
        .collect()
}

pub(super) fn add_offsets(request: AddOffsetsToTxnRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let transaction = producer(&request.transactional_id, request.producer_id, request.producer_epoch);
    CallPlan::ask(OffsetsQuery { transaction, group: Arc::new(request.group_id) }, move |reply: OffsetsReply, _| {
        CallPlan::answer(&AddOffsetsToTxnResponse { error_code: number_of(reply.error), ..Default::default() }, at)
    })
}

pub(super) fn commit_offsets(request: TxnOffsetCommitRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let metadata = item.committed_metadata.clone().unwrap_or_default();
            to_commit(named(&topic.name, item.partition_index), item.committed_offset, item.committed_leader_epoch, metadata)
        })
    });
    let query = CommitQuery {
        transaction: producer(&request.transactional_id, request.producer_id, request.producer_epoch),
        partitions: partitions.collect(),
        group: Arc::new(request.group_id),
        epoch: request.generation_id,
        member: Arc::new(request.member_id),
        instance: request.group_instance_id.map(Arc::new),
        adds_own_partitions: at.number < ADDED_BY_COORDINATOR,
    };
    CallPlan::ask(query, move |reply: CommitReply, _| {
        let items = reply.partitions.into_iter().map(|(partition, error)| {
            let partition_index = partition.partition.on_wire();
            (
                partition.topic,
                TxnOffsetCommitResponsePartition { partition_index, error_code: number_of(error), ..Default::default() },
            )
        });
        let topics = by_topic(items).into_iter();
        let topics = topics.map(|(name, partitions)| TxnOffsetCommitResponseTopic { name, partitions, ..Default::default() });
        CallPlan::answer(&TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }, at)
    })
}

pub(super) fn end(request: EndTxnRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let query = EndQuery {
        transaction: producer(&request.transactional_id, request.producer_id, request.producer_epoch),
        is_commit: request.committed,
        keeps_epoch: at.number < NEW_EPOCHS,
    };
    CallPlan::ask(query, move |reply: EndReply, _| {
        let (producer_id, producer_epoch) = reply.result.map_or((-1, -1), numbers_of);
        let error_code = number_of(reply.result.err());
        CallPlan::answer(&EndTxnResponse { error_code, producer_id, producer_epoch, ..Default::default() }, at)
    })
}
