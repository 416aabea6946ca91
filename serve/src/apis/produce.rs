//! The Produce API. Record batches are passed on as raw bytes, and the leader's log validates them.

use std::sync::Arc;

use bytes::Bytes;
use tribunal::error::ErrorCode;
use tribunal::event::Acks;
use tribunal::ids::TopicPartition;
use tribunal::protocol::{
    LeaderIdAndEpoch as Leader, NamedPartition, ProducePartition, ProduceRequest as Query, ProduceResponse as Reply,
    ProducedPartition,
};
use tribunal::record::{BatchHeader, Compression, RecordBatch};
use tribunal::security::{Operation, ResourceKind};
use tribunal::time::Duration;
use tribunal_wire::Version;
use tribunal_wire::messages::produce::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, ProduceRequest, ProduceResponse,
    TopicProduceData, TopicProduceResponse,
};

use super::metadata::is_internal;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{BrokerCluster, OnWire as _, millis_of};

/// The first version in which the leader, rather than the client, adds a partition to the transaction (KIP-890).
const ADDED_BY_LEADER: i16 = 12;
/// The first version that supports zstd compression.
const WITH_ZSTD: i16 = 7;

pub(super) fn produce(request: ProduceRequest, call: &ClientCall<'_>) -> CallPlan {
    let at = call.at;
    // A client without permission must not learn from a validation error that a topic exists.
    let may_write = |topic: &TopicProduceData| call.cluster.need_on_topic(Operation::Write, &topic.name, topic.topic_id);
    let acks = match request.acks {
        0 => Acks::None,
        1 => Acks::Leader,
        -1 => Acks::All,
        _ => return refuse(&request, at, |topic| may_write(topic).err().unwrap_or(ErrorCode::InvalidRequiredAcks)),
    };
    let is_transactional = has_transactional_batch(&request);
    // Without a transactional ID, no coordinator would ever end the transaction, and it would block the last stable offset forever.
    if is_transactional && request.transactional_id.is_none() {
        return if acks == Acks::None {
            CallPlan::Close
        } else {
            refuse(&request, at, |_| ErrorCode::TransactionalIdAuthorizationFailed)
        };
    }
    let mut partitions = Vec::new();
    // For each partition in the request, `refused` holds the error if the partition is rejected before it reaches the broker.
    let mut refused = Vec::new();
    for topic in &request.topic_data {
        for item in &topic.partition_data {
            let partition = call.cluster.partition_to(Operation::Write, &topic.name, topic.topic_id, item.index);
            // Only the admin client ID (`AdminUtils.ADMIN_CLIENT_ID`) may write to internal topics.
            let is_closed = |partition: &TopicPartition| {
                let name = call.cluster.name(partition.topic);
                // If the client lacks write permission, the broker returns an authorization error instead.
                is_internal(&name)
                    && call.client != "__admin_client"
                    && call.cluster.need(Operation::Write, ResourceKind::Topic, &name).is_ok()
            };
            let partition = partition
                .and_then(|partition| if is_closed(&partition) { Err(ErrorCode::InvalidTopicException) } else { Ok(partition) });
            match partition.and_then(|partition| {
                Ok((partition, one_batch(item.records.as_ref(), at).map_err(|error| may_write(topic).err().unwrap_or(error))?))
            }) {
                Ok((partition, batch)) => {
                    partitions.push(ProducePartition { partition, batch });
                    refused.push(None);
                }
                Err(error) => refused.push(Some(error)),
            }
        }
    }
    let is_refused = refused.iter().any(Option::is_some);
    // Kafka ignores the transactional ID of a request without transactional batches.
    let transactional_id = request.transactional_id.clone().filter(|_| is_transactional).map(Arc::new);
    let query = Query {
        transactional_id,
        adds_own_partitions: at.number < ADDED_BY_LEADER,
        acks,
        timeout: millis_of(request.timeout_ms),
        partitions,
    };
    if acks == Acks::None {
        // With acks=0 there is no response, so the broker signals an error by closing the connection.
        return if is_refused { CallPlan::Close } else { CallPlan::Tell(query.into()) };
    }
    if query.partitions.is_empty() {
        return answer(&request, refused, &mut Vec::new().into_iter(), &call.cluster, at);
    }
    CallPlan::ask(query, move |reply: Reply, cluster| answer(&request, refused, &mut reply.partitions.into_iter(), cluster, at))
}

fn has_transactional_batch(request: &ProduceRequest) -> bool {
    let mut batches = request.topic_data.iter().flat_map(|topic| &topic.partition_data).filter_map(|item| item.records.as_ref());
    batches.any(|batch| BatchHeader::parse(batch).is_ok_and(|header| header.attributes.is_transactional()))
}

/// Checks that a partition's records form exactly one batch in a format that the request version allows. A batch in an older format
/// is invalid rather than corrupt, so the producer must not retry it. Source: `ProduceRequest.validateRecords`.
fn one_batch(records: Option<&Bytes>, at: Version) -> Result<Bytes, ErrorCode> {
    /// The position of the magic byte, which is the same in all record formats.
    const FORMAT: usize = 16;
    let records = records.filter(|records| !records.is_empty()).ok_or(ErrorCode::InvalidRecord)?;
    if records.get(FORMAT).is_some_and(|format| *format != 2) {
        return Err(ErrorCode::InvalidRecord);
    }
    let Ok(header) = BatchHeader::parse(records) else { return Ok(records.clone()) };
    if at.number < WITH_ZSTD && header.attributes.compression() == Compression::Zstd {
        return Err(ErrorCode::UnsupportedCompressionType);
    }
    // The leader cannot detect a duplicate or a gap without a sequence number. Only a coordinator's own batches have none.
    if header.producer_id.is_some() && header.base_sequence.is_none() {
        return Err(ErrorCode::InvalidRecord);
    }
    let has_more = usize::try_from(header.size).is_ok_and(|size| size < records.len());
    if has_more { Err(ErrorCode::InvalidRecord) } else { Ok(records.clone()) }
}

/// Returns the invalid records in a rejected batch, together with an error message. Clients either retry the batch's valid records
/// or report them separately from the invalid records. Returns `None` if Kafka sends only the error code. Source: `LogValidator`.
fn record_errors(
    error: ErrorCode,
    records: Option<&Bytes>,
    partition: TopicPartition,
    cluster: &BrokerCluster<'_>,
) -> Option<(Vec<BatchIndexAndErrorMessage>, String)> {
    let config = cluster.topic_config(partition)?;
    let batch = RecordBatch::decode(records?.clone()).ok()?;
    let name = NamedPartition { topic: cluster.name(partition.topic), partition: partition.partition };
    let keyless = format!("Compacted topic cannot accept message without key in topic partition {name}");
    let at_fault = |index: i32, is_wrong: bool, why: &str| {
        let batch_index_error_message = Some(why.to_owned());
        is_wrong.then(|| BatchIndexAndErrorMessage { batch_index: index, batch_index_error_message, ..Default::default() })
    };
    match error {
        ErrorCode::InvalidRecord if config.cleanup_policy.compact => {
            let all = (0..).zip(&batch.records).filter_map(|(index, record)| at_fault(index, record.key.is_none(), &keyless));
            let all: Vec<_> = all.collect();
            let shown = all.iter().take(3).map(|one| format!("RecordError(batchIndex={}, message='{keyless}')", one.batch_index));
            let text = format!(
                "One or more records have been rejected due to {} record errors in total, and only showing the first three errors at \
                 most: [{}]",
                all.len(),
                shown.collect::<Vec<_>>().join(", ")
            );
            (!all.is_empty()).then_some((all, text))
        }
        ErrorCode::InvalidTimestamp => {
            let millis = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
            let now = crate::now().0;
            let first = now.saturating_sub(millis(config.message_timestamp_before_max));
            let last = now.saturating_add(millis(config.message_timestamp_after_max));
            let all = (0..).zip(&batch.records).filter_map(|(index, record)| {
                let time = record.timestamp.0;
                let why = format!(
                    "Timestamp {time} of message with offset {index} is out of range. The timestamp should be within [{first}, {last}]"
                );
                at_fault(index, time != -1 && !(first..=last).contains(&time), &why)
            });
            Some((all.collect(), "One or more records have been rejected due to invalid timestamp".to_owned()))
        }
        _ => None,
    }
}

/// Builds the response, with the partitions in request order. `reply` covers only the partitions that reached the broker.
fn answer(
    request: &ProduceRequest,
    refused: Vec<Option<ErrorCode>>,
    reply: &mut dyn Iterator<Item = ProducedPartition>,
    cluster: &BrokerCluster<'_>,
    at: Version,
) -> CallPlan {
    let mut refused = refused.into_iter();
    let mut leaders = Vec::new();
    let responses = request.topic_data.iter().map(|topic| {
        let partitions = topic.partition_data.iter().map(|item| {
            let result = match refused.next().flatten() {
                Some(error) => Err(error),
                None => reply.next().ok_or(ErrorCode::UnknownServerError),
            };
            leaders.extend(result.as_ref().ok().and_then(|produced| produced.current_leader));
            let refused = result.as_ref().ok().and_then(|produced| Some((produced.result.err()?, produced.partition)));
            let why = refused.and_then(|(error, partition)| record_errors(error, item.records.as_ref(), partition, cluster));
            let response = of_partition(item.index, result);
            match why {
                Some((record_errors, text)) => PartitionProduceResponse { record_errors, error_message: Some(text), ..response },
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
    leaders.sort_by_key(|leader| leader.leader);
    leaders.dedup_by_key(|leader| leader.leader);
    let node_endpoints = leaders.iter().map(|leader| endpoint(*leader, cluster)).collect();
    CallPlan::answer(
        &ProduceResponse { responses, node_endpoints, throttle_time_ms: cluster.throttle_ms, ..Default::default() },
        at,
    )
}

fn of_partition(index: i32, result: Result<ProducedPartition, ErrorCode>) -> PartitionProduceResponse {
    let error =
        |error: ErrorCode| PartitionProduceResponse { index, error_code: error.number(), base_offset: -1, ..Default::default() };
    match result {
        Err(code) => error(code),
        Ok(produced) => {
            let (log_start_offset, current_leader) = (produced.log_start_offset.on_wire(), leader_of(produced.current_leader));
            let answer = match produced.result {
                Ok(base) => PartitionProduceResponse {
                    index,
                    base_offset: base.on_wire(),
                    log_append_time_ms: produced.log_append_time.map_or(-1, |time| time.0),
                    ..Default::default()
                },
                Err(code) => error(code),
            };
            PartitionProduceResponse { log_start_offset, current_leader, ..answer }
        }
    }
}

fn leader_of(leader: Option<Leader>) -> LeaderIdAndEpoch {
    leader.map_or_else(LeaderIdAndEpoch::default, |leader| LeaderIdAndEpoch {
        leader_id: leader.leader.on_wire(),
        leader_epoch: leader.epoch.on_wire(),
        ..Default::default()
    })
}

fn endpoint(leader: Leader, cluster: &BrokerCluster<'_>) -> NodeEndpoint {
    let (host, port) = cluster.address(leader.leader);
    NodeEndpoint { node_id: leader.leader.on_wire(), host, port, rack: cluster.rack(leader.leader), ..Default::default() }
}

fn refuse(request: &ProduceRequest, at: Version, error: impl Fn(&TopicProduceData) -> ErrorCode) -> CallPlan {
    let responses = request.topic_data.iter().map(|topic| TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: topic.partition_data.iter().map(|item| of_partition(item.index, Err(error(topic)))).collect(),
        ..Default::default()
    });
    CallPlan::answer(&ProduceResponse { responses: responses.collect(), ..Default::default() }, at)
}
