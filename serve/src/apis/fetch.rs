//! The Fetch API, including fetch sessions.

use std::rc::Rc;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use tribunal_core::config::IsolationLevel;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::OFFSETS_TOPIC;
use tribunal_core::ids::{BrokerId, Offset, TopicPartition};
use tribunal_core::protocol::{
    FetchPartition, FetchRequest as Query, FetchResponse as Reply, FetchedPartition,
    LeaderIdAndEpoch as Leader,
};
use tribunal_core::security::Operation;
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Duration;
use tribunal_wire::Version;
use tribunal_wire::messages::fetch::{
    AbortedTransaction, EpochEndOffset, FetchRequest, FetchResponse, FetchableTopicResponse,
    LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};

use super::group_records;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{
    ClusterView, ToWire as _, duration_from_wire, epoch_from_wire, error_to_wire, offset_from_wire,
};
use crate::sessions::{CachedPartition, FetchContext, PartitionKey};

pub(super) fn fetch(request: FetchRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    let request_partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|item| {
            let name = PartitionKey {
                topic: topic.topic.clone(),
                id: topic.topic_id,
                index: item.partition,
            };
            let fetch_partition = FetchPartition {
                partition: TopicPartition::default(),
                current_leader_epoch: epoch_from_wire(item.current_leader_epoch),
                // A negative offset is out of range, just like an offset beyond the log end.
                fetch_offset: offset_from_wire(item.fetch_offset).unwrap_or(Offset(u64::MAX)),
                last_fetched_epoch: epoch_from_wire(item.last_fetched_epoch),
                log_start_offset: Offset::ZERO,
                partition_max_bytes: u32::try_from(item.partition_max_bytes).unwrap_or(0),
            };
            CachedPartition { name, params: fetch_partition }
        })
    });
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic.partitions.iter().map(|index| PartitionKey {
            topic: topic.topic.clone(),
            id: topic.topic_id,
            index: *index,
        })
    });
    let forgotten: Vec<PartitionKey> = forgotten.collect();
    let session = (request.session_id, request.session_epoch);
    let session_start =
        call.sessions.borrow_mut().begin(session, request_partitions.collect(), &forgotten);
    let (context, requested) = match session_start {
        Ok(session_start) => session_start,
        Err(error_code) => {
            return CallPlan::respond(&FetchResponse { error_code, ..Default::default() }, version);
        }
    };
    let mut partitions = Vec::with_capacity(requested.len());
    let mut names = Vec::with_capacity(requested.len());
    let mut results = Vec::new();
    // A request with a replica ID claims to come from a follower.
    let is_follower = request.replica_id >= 0 || request.replica_state.replica_id >= 0;
    let is_denied =
        is_follower && call.cluster.authorize_cluster(Operation::ClusterAction).is_err();
    for CachedPartition { name, params: fetch_partition } in requested {
        let partition =
            call.cluster.authorized_partition(Operation::Read, &name.topic, name.id, name.index);
        match if is_denied { Err(ErrorCode::TopicAuthorizationFailed) } else { partition } {
            Ok(partition) => {
                partitions.push(FetchPartition { partition, ..fetch_partition });
                names.push(name);
            }
            Err(error) => results
                .push((name, FetchedPartition::from_error(TopicPartition::default(), error, None))),
        }
    }
    let isolation = if request.isolation_level == 1 {
        IsolationLevel::ReadCommitted
    } else {
        IsolationLevel::ReadUncommitted
    };
    let sim_request = Query {
        replica: None,
        // An unknown partition must not make the fetch return early. Otherwise, the consumer would
        // fetch in a tight loop.
        max_wait: if partitions.is_empty() {
            Duration::ZERO
        } else {
            duration_from_wire(request.max_wait_ms)
        },
        min_bytes: u32::try_from(request.min_bytes).unwrap_or(0),
        max_bytes: u32::try_from(request.max_bytes).unwrap_or(0).min(call.fetch_max_bytes),
        rack: Some(request.rack_id).filter(|rack| !rack.is_empty()).map(Arc::new),
        isolation,
        partitions,
    };
    let sessions = Rc::clone(call.sessions);
    CallPlan::forward(sim_request, move |sim_response: Reply, cluster| {
        results.extend(names.into_iter().zip(sim_response.partitions));
        let mut sessions = sessions.borrow_mut();
        let changed: Vec<_> = results
            .into_iter()
            .filter(|(name, partition)| sessions.includes(context, name, partition))
            .collect();
        build_response(sim_response.error, context, changed, isolation, cluster, version)
    })
}

fn build_response(
    error: Option<ErrorCode>,
    context: FetchContext,
    results: Vec<(PartitionKey, FetchedPartition)>,
    isolation: IsolationLevel,
    cluster: &ClusterView<'_>,
    version: Version,
) -> CallPlan {
    let mut leaders: Vec<Leader> =
        results.iter().filter_map(|(_, partition)| partition.current_leader).collect();
    leaders.stable_sort_by_key(|leader| leader.leader);
    leaders.dedup_by_key(|leader| leader.leader);
    let mut responses: Vec<FetchableTopicResponse> = Vec::new();
    for (name, mut fetched) in results {
        if cluster
            .image
            .topic(fetched.partition.topic)
            .is_some_and(|topic| topic.name == OFFSETS_TOPIC)
        {
            fetched.batches = fetched
                .batches
                .into_iter()
                .map(|batch| group_records::translate_batch(batch, cluster))
                .collect();
        }
        let last_stable =
            cluster.last_stable_offset(fetched.partition).unwrap_or(fetched.high_watermark);
        let partition = partition_data(name.index, fetched, last_stable, isolation);
        match responses
            .last_mut()
            .filter(|topic| topic.topic == name.topic && topic.topic_id == name.id)
        {
            Some(topic) => topic.partitions.push(partition),
            None => responses.push(FetchableTopicResponse {
                topic: name.topic,
                topic_id: name.id,
                partitions: vec![partition],
                ..Default::default()
            }),
        }
    }
    let endpoint = |leader: &Leader| {
        let (host, port) = cluster.address(leader.leader);
        NodeEndpoint {
            node_id: leader.leader.to_wire(),
            host,
            port,
            rack: cluster.rack(leader.leader),
            ..Default::default()
        }
    };
    let body = FetchResponse {
        error_code: error_to_wire(error),
        throttle_time_ms: cluster.throttle_ms,
        session_id: context.id(),
        responses,
        node_endpoints: leaders.iter().map(endpoint).collect(),
        ..Default::default()
    };
    CallPlan::respond(&body, version)
}

fn partition_data(
    index: i32,
    fetched: FetchedPartition,
    last_stable: Offset,
    isolation: IsolationLevel,
) -> PartitionData {
    let has_error = fetched.error.is_some();
    let aborted = fetched.aborted.iter().map(|(producer, first)| AbortedTransaction {
        producer_id: i64::try_from(producer.0).unwrap_or(i64::MAX),
        first_offset: first.to_wire(),
        ..Default::default()
    });
    let diverging = fetched.diverging_epoch.map(|diverging| EpochEndOffset {
        epoch: diverging.epoch.to_wire(),
        end_offset: diverging.end_offset.to_wire(),
        ..Default::default()
    });
    let leader = fetched.current_leader.map(|leader| LeaderIdAndEpoch {
        leader_id: leader.leader.to_wire(),
        leader_epoch: leader.epoch.to_wire(),
        ..Default::default()
    });
    PartitionData {
        partition_index: index,
        error_code: error_to_wire(fetched.error),
        high_watermark: if has_error { -1 } else { fetched.high_watermark.to_wire() },
        // `read_committed` clients treat the last stable offset as the end of the partition. The
        // last stable offset may have advanced since the records were read.
        last_stable_offset: if has_error {
            -1
        } else {
            last_stable.min(fetched.high_watermark).to_wire()
        },
        log_start_offset: if has_error { -1 } else { fetched.log_start_offset.to_wire() },
        diverging_epoch: diverging.unwrap_or_default(),
        current_leader: leader.unwrap_or_default(),
        aborted_transactions: (isolation == IsolationLevel::ReadCommitted)
            .then(|| aborted.collect()),
        preferred_read_replica: fetched.preferred_read_replica.map_or(-1, BrokerId::to_wire),
        records: Some(concat_batches(fetched.batches)),
        ..Default::default()
    }
}

/// Concatenates the batches. A single batch is returned without copying.
pub(super) fn concat_batches(batches: Vec<Bytes>) -> Bytes {
    match <[Bytes; 1]>::try_from(batches) {
        Ok([batch]) => batch,
        Err(batches) => {
            let mut buffer = BytesMut::with_capacity(batches.iter().map(Bytes::len).sum());
            batches.iter().for_each(|batch| buffer.extend_from_slice(batch));
            buffer.freeze()
        }
    }
}
