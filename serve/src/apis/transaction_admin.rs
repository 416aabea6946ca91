//! The admin APIs for transactions: ListTransactions, DescribeTransactions, DescribeProducers and WriteTxnMarkers. Operators use
//! WriteTxnMarkers to end a hanging transaction.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::event::TransactionFacts;
use tribunal::ids::{Offset, TopicId, TopicPartition};
use tribunal::pattern::Pattern;
use tribunal::protocol::{
    DescribeProducersRequest as ProducersQuery, DescribeProducersResponse as ProducersReply,
    DescribeTransactionsRequest as DescribeQuery, DescribeTransactionsResponse as DescribeReply, DescribedProducer,
    ListTransactionsRequest as ListQuery, ListTransactionsResponse as ListReply, TransactionMarker as MarkerQuery,
    WriteTxnMarkersRequest as MarkersQuery, WriteTxnMarkersResponse as MarkersReply,
};
use tribunal::security::Operation;
use tribunal_wire::Uuid;
use tribunal_wire::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};
use tribunal_wire::messages::describe_transactions::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, TopicData, TransactionState,
};
use tribunal_wire::messages::list_transactions::{
    ListTransactionsRequest, ListTransactionsResponse, TransactionState as ListedTransaction,
};
use tribunal_wire::messages::write_txn_markers::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

use super::by_topic;
use super::producers::{identity_of, numbers_of};
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, number_of};

/// The state names that are valid in a filter (Kafka's `TransactionState`).
const STATES: [&str; 8] =
    ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"];
/// The first transaction version in which a marker has a higher producer epoch than the transaction's records.
const WITH_NEW_EPOCHS: i8 = 2;

pub(super) fn list(request: ListTransactionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty()).map(Pattern::read).transpose();
    let pattern = match pattern {
        Ok(pattern) => pattern,
        Err(error) => return CallPlan::answer(&ListTransactionsResponse { error_code: error.number(), ..Default::default() }, at),
    };
    CallPlan::ask(ListQuery, move |reply: ListReply, _| {
        let all = reply.transactions.iter().map(|(id, producer, state)| ListedTransaction {
            transactional_id: id.to_string(),
            producer_id: numbers_of(*producer).0,
            transaction_state: state.text().to_owned(),
            ..Default::default()
        });
        let is_wanted = |item: &ListedTransaction| {
            (request.state_filters.is_empty() || request.state_filters.contains(&item.transaction_state))
                && (request.producer_id_filters.is_empty() || request.producer_id_filters.contains(&item.producer_id))
                && pattern.as_ref().is_none_or(|pattern| pattern.matches(&item.transactional_id))
        };
        let body = ListTransactionsResponse {
            error_code: number_of(reply.error),
            unknown_state_filters: request.state_filters.iter().filter(|name| !STATES.contains(&name.as_str())).cloned().collect(),
            transaction_states: all.filter(is_wanted).collect(),
            ..Default::default()
        };
        if request.duration_filter < 0 || body.transaction_states.is_empty() {
            return CallPlan::answer(&body, at);
        }
        // Only DescribeTransactions reports a transaction's start time.
        let ids = body.transaction_states.iter().map(|item| Arc::new(item.transactional_id.clone())).collect();
        CallPlan::ask(DescribeQuery { ids }, move |described: DescribeReply, _| {
            let now = crate::now().0;
            let is_long = |result: &Result<TransactionFacts, ErrorCode>| {
                // As in Kafka, a transaction that has not started is treated as if it started at the Unix epoch.
                result.as_ref().is_ok_and(|facts| now - facts.started.map_or(-1, |started| started.0) > request.duration_filter)
            };
            let long: Vec<String> =
                described.transactions.iter().filter(|(_, it)| is_long(it)).map(|(id, _)| id.to_string()).collect();
            let mut body = body;
            body.transaction_states.retain(|item| long.contains(&item.transactional_id));
            CallPlan::answer(&body, at)
        })
    })
}

pub(super) fn describe(request: DescribeTransactionsRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let ids = request.transactional_ids.into_iter().map(Arc::new).collect();
    CallPlan::ask(DescribeQuery { ids }, move |reply: DescribeReply, cluster| {
        let states = reply.transactions.into_iter().map(|(id, result)| described(id.to_string(), result, cluster));
        CallPlan::answer(&DescribeTransactionsResponse { transaction_states: states.collect(), ..Default::default() }, at)
    })
}

fn described(
    transactional_id: String,
    result: Result<TransactionFacts, ErrorCode>,
    cluster: &BrokerCluster<'_>,
) -> TransactionState {
    let facts = match result {
        Ok(facts) => facts,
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
    let (producer_id, producer_epoch) = numbers_of(facts.producer);
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for partition in &facts.partitions {
        topics.entry(partition.topic).or_default().push(partition.partition.on_wire());
    }
    let topics = topics.into_iter();
    let topics = topics.map(|(topic, partitions)| TopicData { topic: cluster.name(topic), partitions, ..Default::default() });
    TransactionState {
        transactional_id,
        transaction_state: facts.state.text().to_owned(),
        transaction_timeout_ms: i32::try_from(facts.timeout.as_millis()).unwrap_or(i32::MAX),
        transaction_start_time_ms: facts.started.map_or(-1, |started| started.0),
        producer_id,
        producer_epoch,
        topics: topics.collect(),
        ..Default::default()
    }
}

pub(super) fn describe_producers(request: DescribeProducersRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    let named = request.topics.iter().flat_map(|topic| topic.partition_indexes.iter().map(|index| (topic.name.clone(), *index)));
    let named = named.map(|(topic, index)| {
        let partition = call.cluster.partition_to(Operation::Read, &topic, Uuid::default(), index);
        (topic, index, partition)
    });
    let named: Vec<(String, i32, Result<TopicPartition, ErrorCode>)> = named.collect();
    let partitions = named.iter().filter_map(|(_, _, partition)| partition.ok()).collect();
    CallPlan::ask(ProducersQuery { partitions }, move |reply: ProducersReply, _| {
        let mut reply = reply.partitions.into_iter();
        let answers = named.into_iter().map(|(topic, partition_index, partition)| {
            let result = partition.and_then(|_| reply.next().map_or(Err(ErrorCode::UnknownServerError), |(_, result)| result));
            let error = result.as_ref().err().copied();
            let answer = PartitionResponse {
                partition_index,
                error_code: number_of(error),
                error_message: error.map(|error| error.name().to_owned()),
                active_producers: result.unwrap_or_default().iter().map(producer_state).collect(),
                ..Default::default()
            };
            (topic, answer)
        });
        let topics =
            by_topic(answers).into_iter().map(|(name, partitions)| TopicResponse { name, partitions, ..Default::default() });
        CallPlan::answer(&DescribeProducersResponse { topics: topics.collect(), ..Default::default() }, at)
    })
}

fn producer_state(known: &DescribedProducer) -> ProducerState {
    let (producer_id, producer_epoch) = numbers_of(known.producer);
    ProducerState {
        producer_id,
        producer_epoch: i32::from(producer_epoch),
        last_sequence: known.last_sequence.and_then(|sequence| i32::try_from(sequence.0).ok()).unwrap_or(-1),
        last_timestamp: known.last_timestamp.0,
        coordinator_epoch: known.coordinator_epoch,
        current_txn_start_offset: known.open_since.map_or(-1, Offset::on_wire),
        ..Default::default()
    }
}

pub(super) fn write_markers(request: WriteTxnMarkersRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    if request.markers.is_empty() {
        return CallPlan::answer(&WriteTxnMarkersResponse::default(), at);
    }
    let named = |marker: &WritableTxnMarker| -> Vec<(String, i32, Option<TopicPartition>)> {
        let all = marker.topics.iter().flat_map(|topic| topic.partition_indexes.iter().map(|index| (topic.name.clone(), *index)));
        let known = all.map(|(topic, index)| {
            let partition = call.cluster.partition(&topic, Uuid::default(), index).ok();
            (topic, index, partition)
        });
        known.collect()
    };
    let named: Vec<_> = request.markers.iter().map(named).collect();
    let queries = request.markers.iter().zip(&named).map(|(marker, named)| MarkerQuery {
        producer: identity_of(marker.producer_id, marker.producer_epoch).unwrap_or_default(),
        is_commit: marker.transaction_result,
        coordinator_epoch: marker.coordinator_epoch,
        is_epoch_newer: marker.transaction_version >= WITH_NEW_EPOCHS,
        // Send the marker even if none of its partitions exist, so that the client only gets a response if the broker is
        // responsive.
        partitions: named.iter().filter_map(|(_, _, partition)| *partition).collect(),
    });
    let queries: Vec<MarkerQuery> = queries.collect();
    CallPlan::ask(MarkersQuery { markers: queries.clone() }, move |reply: MarkersReply, cluster| {
        // An unauthorized client gets the same error for every partition, whether or not the partition exists.
        let refusal =
            cluster.need_on_cluster(Operation::Alter).or_else(|_| cluster.need_on_cluster(Operation::ClusterAction)).err();
        let markers = request.markers.iter().zip(named).zip(reply.by_marker(&queries)).map(|((marker, named), reply)| {
            let results = named.into_iter().map(|(topic, partition_index, partition)| {
                let found = partition.and_then(|partition| reply.iter().find(|(other, _)| *other == partition));
                let error = found.map_or(refusal.or(Some(ErrorCode::UnknownTopicOrPartition)), |(_, error)| *error);
                (topic, WritableTxnMarkerPartitionResult { partition_index, error_code: number_of(error), ..Default::default() })
            });
            let topics = by_topic(results).into_iter();
            let topics = topics.map(|(name, partitions)| WritableTxnMarkerTopicResult { name, partitions, ..Default::default() });
            WritableTxnMarkerResult { producer_id: marker.producer_id, topics: topics.collect(), ..Default::default() }
        });
        CallPlan::answer(&WriteTxnMarkersResponse { markers: markers.collect(), ..Default::default() }, at)
    })
}
