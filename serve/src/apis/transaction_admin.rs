//! The admin APIs for transactions: ListTransactions, DescribeTransactions, DescribeProducers and
//! WriteTxnMarkers. Operators use WriteTxnMarkers to end a hanging transaction.

use std::sync::Arc;

use tribunal_core::error::ErrorCode;
use tribunal_core::event::TransactionFacts;
use tribunal_core::ids::{Offset, TopicId, TopicPartition};
use tribunal_core::pattern::Pattern;
use tribunal_core::protocol::{
    DescribeProducersRequest as ProducersQuery, DescribeProducersResponse as ProducersReply,
    DescribeTransactionsRequest as DescribeQuery, DescribeTransactionsResponse as DescribeReply,
    DescribedProducer, ListTransactionsRequest as ListQuery, ListTransactionsResponse as ListReply,
    TransactionMarker as MarkerQuery, WriteTxnMarkersRequest as MarkersQuery,
    WriteTxnMarkersResponse as MarkersReply,
};
use tribunal_core::security::Operation;
use tribunal_core::sorted::SortedMap;
use tribunal_wire::Uuid;
use tribunal_wire::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState,
    TopicResponse,
};
use tribunal_wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};
use tribunal_wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, TransactionState as ListedTransaction,
};
use tribunal_wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

use super::by_topic;
use super::producers::{producer_from_wire, producer_to_wire};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, ToWire as _, error_to_wire};

/// The state names that are valid in a filter (Kafka's `TransactionState`).
const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];
/// The first transaction version in which a marker has a higher producer epoch than the
/// transaction's records.
const EPOCH_BUMP_VERSION: i8 = 2;

pub(super) fn list(request: ListTransactionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let pattern = request
        .transactional_id_pattern
        .as_deref()
        .filter(|pattern| !pattern.is_empty())
        .map(Pattern::compile)
        .transpose();
    let pattern = match pattern {
        Ok(pattern) => pattern,
        Err(error) => {
            return CallPlan::respond(
                &ListTransactionsResponse { error_code: error.number(), ..Default::default() },
                version,
            );
        }
    };
    CallPlan::forward(ListQuery, move |sim_response: ListReply, _| {
        let entries =
            sim_response.transactions.iter().map(|(id, producer, state)| ListedTransaction {
                transactional_id: id.to_string(),
                producer_id: producer_to_wire(*producer).0,
                transaction_state: state.text().to_owned(),
                ..Default::default()
            });
        let is_requested = |item: &ListedTransaction| {
            (request.state_filters.is_empty()
                || request.state_filters.contains(&item.transaction_state))
                && (request.producer_id_filters.is_empty()
                    || request.producer_id_filters.contains(&item.producer_id))
                && pattern.as_ref().is_none_or(|pattern| pattern.matches(&item.transactional_id))
        };
        let body = ListTransactionsResponse {
            error_code: error_to_wire(sim_response.error),
            unknown_state_filters: request
                .state_filters
                .iter()
                .filter(|name| !STATES.contains(&name.as_str()))
                .cloned()
                .collect(),
            transaction_states: entries.filter(is_requested).collect(),
            ..Default::default()
        };
        if request.duration_filter < 0 || body.transaction_states.is_empty() {
            return CallPlan::respond(&body, version);
        }
        // Only DescribeTransactions reports a transaction's start time.
        let ids = body
            .transaction_states
            .iter()
            .map(|item| Arc::new(item.transactional_id.clone()))
            .collect();
        CallPlan::forward(DescribeQuery { ids }, move |described: DescribeReply, cluster| {
            let now = cluster.wall_clock().0;
            let is_long = |result: &Result<TransactionFacts, ErrorCode>| {
                // As in Kafka, a transaction that has not started is treated as if it started at
                // the Unix epoch.
                result.as_ref().is_ok_and(|details| {
                    now - details.started.map_or(-1, |started| started.0) > request.duration_filter
                })
            };
            let long_running: Vec<String> = described
                .transactions
                .iter()
                .filter(|(_, it)| is_long(it))
                .map(|(id, _)| id.to_string())
                .collect();
            let mut body = body;
            body.transaction_states.retain(|item| long_running.contains(&item.transactional_id));
            CallPlan::respond(&body, version)
        })
    })
}

pub(super) fn describe(request: DescribeTransactionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let ids = request.transactional_ids.into_iter().map(Arc::new).collect();
    CallPlan::forward(DescribeQuery { ids }, move |sim_response: DescribeReply, cluster| {
        let states = sim_response
            .transactions
            .into_iter()
            .map(|(id, result)| transaction_state(id.to_string(), result, cluster));
        CallPlan::respond(
            &DescribeTransactionsResponse {
                transaction_states: states.collect(),
                ..Default::default()
            },
            version,
        )
    })
}

fn transaction_state(
    transactional_id: String,
    result: Result<TransactionFacts, ErrorCode>,
    cluster: &ClusterView<'_>,
) -> TransactionState {
    let details = match result {
        Ok(details) => details,
        Err(error) => {
            return TransactionState {
                transactional_id,
                error_code: error.number(),
                producer_id: -1,
                producer_epoch: -1,
                ..Default::default()
            };
        }
    };
    let (producer_id, producer_epoch) = producer_to_wire(details.producer);
    let mut topics: SortedMap<TopicId, Vec<i32>> = SortedMap::new();
    for partition in &details.partitions {
        topics.entry(partition.topic).or_default().push(partition.partition.to_wire());
    }
    let topics = topics.into_iter();
    let topics = topics.map(|(topic, partitions)| TopicData {
        topic: cluster.name(topic),
        partitions,
        ..Default::default()
    });
    TransactionState {
        transactional_id,
        transaction_state: details.state.text().to_owned(),
        transaction_timeout_ms: i32::try_from(details.timeout.as_millis()).unwrap_or(i32::MAX),
        transaction_start_time_ms: details.started.map_or(-1, |started| started.0),
        producer_id,
        producer_epoch,
        topics: topics.collect(),
        ..Default::default()
    }
}

pub(super) fn describe_producers(
    request: DescribeProducersRequest,
    call: &ClientCall<'_>,
) -> CallPlan {
    let version = call.version;
    let requested = request
        .topics
        .iter()
        .flat_map(|topic| topic.partition_indexes.iter().map(|index| (topic.name.clone(), *index)));
    let requested = requested.map(|(topic, index)| {
        let partition =
            call.cluster.authorized_partition(Operation::Read, &topic, Uuid::default(), index);
        (topic, index, partition)
    });
    let requested: Vec<(String, i32, Result<TopicPartition, ErrorCode>)> = requested.collect();
    let partitions = requested.iter().filter_map(|(_, _, partition)| partition.ok()).collect();
    CallPlan::forward(ProducersQuery { partitions }, move |sim_response: ProducersReply, _| {
        let mut sim_response = sim_response.partitions.into_iter();
        let responses = requested.into_iter().map(|(topic, partition_index, partition)| {
            let result = partition.and_then(|_| {
                sim_response.next().map_or(Err(ErrorCode::UnknownServerError), |(_, result)| result)
            });
            let error = result.as_ref().err().copied();
            let response = PartitionResponse {
                partition_index,
                error_code: error_to_wire(error),
                error_message: error.map(|error| error.name().to_owned()),
                active_producers: result.unwrap_or_default().iter().map(producer_state).collect(),
                ..Default::default()
            };
            (topic, response)
        });
        let topics = by_topic(responses).into_iter().map(|(name, partitions)| TopicResponse {
            name,
            partitions,
            ..Default::default()
        });
        CallPlan::respond(
            &DescribeProducersResponse { topics: topics.collect(), ..Default::default() },
            version,
        )
    })
}

fn producer_state(producer: &DescribedProducer) -> ProducerState {
    let (producer_id, producer_epoch) = producer_to_wire(producer.producer);
    ProducerState {
        producer_id,
        producer_epoch: i32::from(producer_epoch),
        last_sequence: producer
            .last_sequence
            .and_then(|sequence| i32::try_from(sequence.0).ok())
            .unwrap_or(-1),
        last_timestamp: producer.last_timestamp.0,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer.open_since.map_or(-1, Offset::to_wire),
        ..Default::default()
    }
}

pub(super) fn write_markers(request: WriteTxnMarkersRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    if request.markers.is_empty() {
        return CallPlan::respond(&WriteTxnMarkersResponse::default(), version);
    }
    let requested = |marker: &WritableTxnMarker| -> Vec<(String, i32, Option<TopicPartition>)> {
        let entries = marker.topics.iter().flat_map(|topic| {
            topic.partition_indexes.iter().map(|index| (topic.name.clone(), *index))
        });
        let resolved = entries.map(|(topic, index)| {
            let partition = call.cluster.partition(&topic, Uuid::default(), index).ok();
            (topic, index, partition)
        });
        resolved.collect()
    };
    let requested: Vec<_> = request.markers.iter().map(requested).collect();
    let sim_requests =
        request.markers.iter().zip(&requested).map(|(marker, requested)| MarkerQuery {
            producer: producer_from_wire(marker.producer_id, marker.producer_epoch)
                .unwrap_or_default(),
            is_commit: marker.transaction_result,
            coordinator_epoch: marker.coordinator_epoch,
            is_epoch_newer: marker.transaction_version >= EPOCH_BUMP_VERSION,
            // Send the marker even if none of its partitions exist, so that the client only gets a
            // response if the broker is responsive.
            partitions: requested.iter().filter_map(|(_, _, partition)| *partition).collect(),
        });
    let sim_requests: Vec<MarkerQuery> = sim_requests.collect();
    CallPlan::forward(
        MarkersQuery { markers: sim_requests.clone() },
        move |sim_response: MarkersReply, cluster| {
            // An unauthorized client gets the same error for every partition, whether or not the
            // partition exists.
            let rejection = cluster
                .authorize_cluster(Operation::Alter)
                .or_else(|_| cluster.authorize_cluster(Operation::ClusterAction))
                .err();
            let markers =
                request
                    .markers
                    .iter()
                    .zip(requested)
                    .zip(sim_response.by_marker(&sim_requests))
                    .map(|((marker, requested), sim_response)| {
                        let results =
                            requested.into_iter().map(|(topic, partition_index, partition)| {
                                let found = partition.and_then(|partition| {
                                    sim_response.iter().find(|(other, _)| *other == partition)
                                });
                                let error = found.map_or(
                                    rejection.or(Some(ErrorCode::UnknownTopicOrPartition)),
                                    |(_, error)| *error,
                                );
                                (
                                    topic,
                                    WritableTxnMarkerPartitionResult {
                                        partition_index,
                                        error_code: error_to_wire(error),
                                        ..Default::default()
                                    },
                                )
                            });
                        let topics = by_topic(results).into_iter();
                        let topics = topics.map(|(name, partitions)| {
                            WritableTxnMarkerTopicResult { name, partitions, ..Default::default() }
                        });
                        WritableTxnMarkerResult {
                            producer_id: marker.producer_id,
                            topics: topics.collect(),
                            ..Default::default()
                        }
                    });
            CallPlan::respond(
                &WriteTxnMarkersResponse { markers: markers.collect(), ..Default::default() },
                version,
            )
        },
    )
}
