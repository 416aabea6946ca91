//! The Produce API. Record batches are passed on as raw bytes, and the leader's log validates them.

use std::sync::Arc;

use bytes::Bytes;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::Acks;
use tribunal_core::ids::TopicPartition;
use tribunal_core::protocol::{
    LeaderIdAndEpoch as Leader, NamedPartition, ProducePartition, ProduceRequest as Query,
    ProduceResponse as Reply, ProducedPartition,
};
use tribunal_core::record::{BatchHeader, Compression, RecordBatch};
use tribunal_core::security::{Operation, ResourceKind};
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Duration;
use tribunal_wire::Version;
use tribunal_wire::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse,
    ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};

use super::metadata::is_internal;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, ToWire as _, duration_from_wire};

/// The first version in which the leader, rather than the client, adds a partition to the
/// transaction (KIP-890).
const IMPLICIT_ADD_VERSION: i16 = 12;
/// The first version that supports zstd compression.
const ZSTD_VERSION: i16 = 7;

pub(super) fn produce(request: ProduceRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    // A client without permission must not learn from a validation error that a topic exists.
    let may_write = |topic: &TopicProduceData| {
        call.cluster.authorize_topic(Operation::Write, &topic.name, topic.topic_id)
    };
    let acks = match request.acks {
        0 => Acks::None,
        1 => Acks::Leader,
        -1 => Acks::All,
        _ => {
            return reject(&request, version, |topic| {
                may_write(topic).err().unwrap_or(ErrorCode::InvalidRequiredAcks)
            });
        }
    };
    let is_transactional = has_transactional_batch(&request);
    // Without a transactional ID, no coordinator would ever end the transaction, and it would block
    // the last stable offset forever.
    if is_transactional && request.transactional_id.is_none() {
        return if acks == Acks::None {
            CallPlan::Close
        } else {
            reject(&request, version, |_| ErrorCode::TransactionalIdAuthorizationFailed)
        };
    }
    let mut partitions = Vec::new();
    // For each partition in the request, `rejected` holds the error if the partition is rejected
    // before it reaches the broker.
    let mut rejected = Vec::new();
    for topic in &request.topic_data {
        for item in &topic.partition_data {
            let partition = call.cluster.authorized_partition(
                Operation::Write,
                &topic.name,
                topic.topic_id,
                item.index,
            );
            // Only the admin client ID (`AdminUtils.ADMIN_CLIENT_ID`) may write to internal topics.
            let is_closed = |partition: &TopicPartition| {
                let name = call.cluster.name(partition.topic);
                // If the client lacks write permission, the broker returns an authorization error
                // instead.
                is_internal(&name)
                    && call.client != "__admin_client"
                    && call.cluster.authorize(Operation::Write, ResourceKind::Topic, &name).is_ok()
            };
            let partition = partition.and_then(|partition| {
                if is_closed(&partition) {
                    Err(ErrorCode::InvalidTopicException)
                } else {
                    Ok(partition)
                }
            });
            match partition.and_then(|partition| {
                Ok((
                    partition,
                    validate_single_batch(item.records.as_ref(), version)
                        .map_err(|error| may_write(topic).err().unwrap_or(error))?,
                ))
            }) {
                Ok((partition, batch)) => {
                    partitions.push(ProducePartition { partition, batch });
                    rejected.push(None);
                }
                Err(error) => rejected.push(Some(error)),
            }
        }
    }
    let is_rejected = rejected.iter().any(Option::is_some);
    // Kafka ignores the transactional ID of a request without transactional batches.
    let transactional_id =
        request.transactional_id.clone().filter(|_| is_transactional).map(Arc::new);
    let sim_request = Query {
        transactional_id,
        adds_own_partitions: version.number < IMPLICIT_ADD_VERSION,
        acks,
        timeout: duration_from_wire(request.timeout_ms),
        partitions,
    };
    if acks == Acks::None {
        // With acks=0 there is no response, so the broker signals an error by closing the
        // connection.
        return if is_rejected {
            CallPlan::Close
        } else {
            CallPlan::ForwardOneWay(sim_request.into())
        };
    }
    if sim_request.partitions.is_empty() {
        return build_response(
            &request,
            rejected,
            &mut Vec::new().into_iter(),
            &call.cluster,
            version,
        );
    }
    CallPlan::forward(sim_request, move |sim_response: Reply, cluster| {
        build_response(
            &request,
            rejected,
            &mut sim_response.partitions.into_iter(),
            cluster,
            version,
        )
    })
}

fn has_transactional_batch(request: &ProduceRequest) -> bool {
    let mut batches = request
        .topic_data
        .iter()
        .flat_map(|topic| &topic.partition_data)
        .filter_map(|item| item.records.as_ref());
    batches.any(|batch| {
        BatchHeader::parse(batch).is_ok_and(|header| header.attributes.is_transactional())
    })
}

/// Checks that a partition's records form exactly one batch in a format that the request version
/// allows. A batch in an older format is invalid rather than corrupt, so the producer must not
/// retry it. Source: `ProduceRequest.validateRecords`.
fn validate_single_batch(records: Option<&Bytes>, version: Version) -> Result<Bytes, ErrorCode> {
    /// The position of the magic byte, which is the same in all record formats.
    const MAGIC_OFFSET: usize = 16;
    let records = records.filter(|records| !records.is_empty()).ok_or(ErrorCode::InvalidRecord)?;
    if records.get(MAGIC_OFFSET).is_some_and(|format| *format != 2) {
        return Err(ErrorCode::InvalidRecord);
    }
    let Ok(header) = BatchHeader::parse(records) else { return Ok(records.clone()) };
    if version.number < ZSTD_VERSION && header.attributes.compression() == Compression::Zstd {
        return Err(ErrorCode::UnsupportedCompressionType);
    }
    // The leader cannot detect a duplicate or a gap without a sequence number. Only a coordinator's
    // own batches have none.
    if header.producer_id.is_some() && header.base_sequence.is_none() {
        return Err(ErrorCode::InvalidRecord);
    }
    let has_more = usize::try_from(header.size).is_ok_and(|size| size < records.len());
    if has_more { Err(ErrorCode::InvalidRecord) } else { Ok(records.clone()) }
}

/// Returns the invalid records in a rejected batch, together with an error message. Clients either
/// retry the batch's valid records or report them separately from the invalid records. Returns
/// `None` if Kafka sends only the error code. Source: `LogValidator`.
fn record_errors(
    error: ErrorCode,
    records: Option<&Bytes>,
    partition: TopicPartition,
    cluster: &ClusterView<'_>,
) -> Option<(Vec<BatchIndexAndErrorMessage>, String)> {
    let config = cluster.topic_config(partition)?;
    let batch = RecordBatch::decode(records?.clone()).ok()?;
    let name =
        NamedPartition { topic: cluster.name(partition.topic), partition: partition.partition };
    let keyless =
        format!("Compacted topic cannot accept message without key in topic partition {name}");
    let record_error = |index: i32, is_invalid: bool, reason: &str| {
        let batch_index_error_message = Some(reason.to_owned());
        is_invalid.then(|| BatchIndexAndErrorMessage {
            batch_index: index,
            batch_index_error_message,
            ..Default::default()
        })
    };
    match error {
        ErrorCode::InvalidRecord if config.cleanup_policy.compact => {
            let errors = (0..)
                .zip(&batch.records)
                .filter_map(|(index, record)| record_error(index, record.key.is_none(), &keyless));
            let errors: Vec<_> = errors.collect();
            let first_errors = errors.iter().take(3).map(|entry| {
                format!("RecordError(batchIndex={}, message='{keyless}')", entry.batch_index)
            });
            let text = format!(
                "One or more records have been rejected due to {} record errors in total, and \
                 only showing the first three errors at most: [{}]",
                errors.len(),
                first_errors.collect::<Vec<_>>().join(", ")
            );
            (!errors.is_empty()).then_some((errors, text))
        }
        ErrorCode::InvalidTimestamp => {
            let millis = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
            let now = cluster.wall_clock().0;
            let first = now.saturating_sub(millis(config.message_timestamp_before_max));
            let last = now.saturating_add(millis(config.message_timestamp_after_max));
            let errors = (0..).zip(&batch.records).filter_map(|(index, record)| {
                let time = record.timestamp.0;
                let reason = format!(
                    "Timestamp {time} of message with offset {index} is out of range. The \
                     timestamp should be within [{first}, {last}]"
                );
                record_error(index, time != -1 && !(first..=last).contains(&time), &reason)
            });
            Some((
                errors.collect(),
                "One or more records have been rejected due to invalid timestamp".to_owned(),
            ))
        }
        _ => None,
    }
}

/// Builds the response, with the partitions in request order. `sim_response` covers only the
/// partitions that reached the broker.
fn build_response(
    request: &ProduceRequest,
    rejected: Vec<Option<ErrorCode>>,
    sim_response: &mut dyn Iterator<Item = ProducedPartition>,
    cluster: &ClusterView<'_>,
    version: Version,
) -> CallPlan {
    let mut rejected = rejected.into_iter();
    let mut leaders = Vec::new();
    let responses = request.topic_data.iter().map(|topic| {
        let partitions = topic.partition_data.iter().map(|item| {
            let result = match rejected.next().flatten() {
                Some(error) => Err(error),
                None => sim_response.next().ok_or(ErrorCode::UnknownServerError),
            };
            leaders.extend(result.as_ref().ok().and_then(|produced| produced.current_leader));
            let rejected = result
                .as_ref()
                .ok()
                .and_then(|produced| Some((produced.result.err()?, produced.partition)));
            let reason = rejected.and_then(|(error, partition)| {
                record_errors(error, item.records.as_ref(), partition, cluster)
            });
            let response = partition_response(item.index, result);
            match reason {
                Some((record_errors, text)) => PartitionProduceResponse {
                    record_errors,
                    error_message: Some(text),
                    ..response
                },
                None => response,
            }
        });
        TopicProduceResponse {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partition_responses: partitions.collect(),
            ..Default::default()
        }
    });
    let responses = responses.collect();
    leaders.stable_sort_by_key(|leader| leader.leader);
    leaders.dedup_by_key(|leader| leader.leader);
    let node_endpoints = leaders.iter().map(|leader| endpoint(*leader, cluster)).collect();
    CallPlan::respond(
        &ProduceResponse {
            responses,
            node_endpoints,
            throttle_time_ms: cluster.throttle_ms,
            ..Default::default()
        },
        version,
    )
}

fn partition_response(
    index: i32,
    result: Result<ProducedPartition, ErrorCode>,
) -> PartitionProduceResponse {
    let error = |error: ErrorCode| PartitionProduceResponse {
        index,
        error_code: error.number(),
        base_offset: -1,
        ..Default::default()
    };
    match result {
        Err(code) => error(code),
        Ok(produced) => {
            let (log_start_offset, current_leader) =
                (produced.log_start_offset.to_wire(), leader_to_wire(produced.current_leader));
            let response = match produced.result {
                Ok(base) => PartitionProduceResponse {
                    index,
                    base_offset: base.to_wire(),
                    log_append_time_ms: produced.log_append_time.map_or(-1, |time| time.0),
                    ..Default::default()
                },
                Err(code) => error(code),
            };
            PartitionProduceResponse { log_start_offset, current_leader, ..response }
        }
    }
}

fn leader_to_wire(leader: Option<Leader>) -> LeaderIdAndEpoch {
    leader.map_or_else(LeaderIdAndEpoch::default, |leader| LeaderIdAndEpoch {
        leader_id: leader.leader.to_wire(),
        leader_epoch: leader.epoch.to_wire(),
        ..Default::default()
    })
}

fn endpoint(leader: Leader, cluster: &ClusterView<'_>) -> NodeEndpoint {
    let (host, port) = cluster.address(leader.leader);
    NodeEndpoint {
        node_id: leader.leader.to_wire(),
        host,
        port,
        rack: cluster.rack(leader.leader),
        ..Default::default()
    }
}

fn reject(
    request: &ProduceRequest,
    version: Version,
    error: impl Fn(&TopicProduceData) -> ErrorCode,
) -> CallPlan {
    let responses = request.topic_data.iter().map(|topic| TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: topic
            .partition_data
            .iter()
            .map(|item| partition_response(item.index, Err(error(topic))))
            .collect(),
        ..Default::default()
    });
    CallPlan::respond(
        &ProduceResponse { responses: responses.collect(), ..Default::default() },
        version,
    )
}
