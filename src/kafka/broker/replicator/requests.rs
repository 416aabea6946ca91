//! Builds and sends a fetcher's requests to its leader.
//!
//! A fetcher sends OffsetForLeaderEpoch and ListOffsets requests before Fetch requests, so that a
//! follower truncates its log before it appends more records.
//!
//! Invariant: a fetcher has at most one request in flight. A request includes only the partitions
//! that currently need a request of its type.

use super::{FollowedPartition, InFlightFetcherRequest, PartitionRequest, RequestKind};
use crate::broker::Broker;
use crate::replica::Partitions;
use tribunal_model::config::IsolationLevel;
use tribunal_model::context::Context;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{CorrelationId, ProcessId};
use tribunal_model::protocol::{
    FetchPartition, FetchRequest, ListOffsetsPartition, ListOffsetsRequest,
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetSpec, ReplicaState, Request,
};
use tribunal_model::sorted::StableSort;

impl Broker {
    /// Sends the next request for every idle fetcher.
    pub(in crate::broker) fn replicate(&mut self, cx: &mut Context<'_>) {
        for index in 0..self.replicator.fetchers.len() {
            self.send_next_request(index, cx);
        }
    }

    pub(in crate::broker) fn handle_fetcher_disconnect(
        &mut self,
        fetch_offset: ProcessId,
        cx: &Context<'_>,
    ) {
        let next_request_at =
            (cx.mono().plus(self.core.setup.config.replica_fetch_backoff), cx.causal_context());
        if let Some(fetcher) = self.replicator.fetcher_for(fetch_offset) {
            fetcher.in_flight = None;
            fetcher.next_request_at = Some(next_request_at);
            // The first response of the next fetch session includes every partition.
            fetcher.followed.iter_mut().for_each(|followed| followed.ignored_offsets = None);
        }
    }

    pub(in crate::broker) fn handle_replication_deadline(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        for index in 0..self.replicator.fetchers.len() {
            let Some(fetcher) = self.replicator.fetchers.get_mut(index) else { return };
            if let Some(timed_out) = fetcher.in_flight.take_if(|request| request.deadline <= now) {
                cx.resume(timed_out.causal_context);
                let leader = ProcessId::Broker(fetcher.leader);
                cx.close(leader, Purpose::Fetcher);
                self.handle_fetcher_disconnect(leader, cx);
            } else if let Some((_, causal_context)) =
                fetcher.next_request_at.take_if(|(at, _)| *at <= now)
            {
                cx.resume(causal_context);
                self.send_next_request(index, cx);
            }
        }
    }

    /// Sends the next request to `leader` if a fetcher for that leader still exists.
    pub(super) fn request_next(&mut self, leader: ProcessId, cx: &mut Context<'_>) {
        let index = self
            .replicator
            .fetchers
            .iter()
            .position(|fetcher| ProcessId::Broker(fetcher.leader) == leader);
        if let Some(index) = index {
            self.send_next_request(index, cx);
        }
    }

    /// Sends a fetcher's next request, unless the fetcher is backing off or already has a request
    /// in flight.
    fn send_next_request(&mut self, index: usize, cx: &mut Context<'_>) {
        let now = cx.mono();
        let Some(fetcher) = self.replicator.fetchers.get_mut(index) else { return };
        let is_backing_off = fetcher.next_request_at.is_some_and(|(at, _)| at > now);
        if fetcher.in_flight.is_some() || is_backing_off {
            return;
        }
        for followed in
            fetcher.followed.iter_mut().filter(|followed| followed.kind == RequestKind::EndOfEpoch)
        {
            let replica = self.core.partitions.get(followed.partition);
            // An empty log cannot have diverged, so skip the epoch check.
            if replica.is_some_and(|replica| replica.epoch_to_query().is_none()) {
                followed.kind = RequestKind::Fetch;
            }
        }
        // Truncate before fetching, because records appended to a diverged log would have to be
        // truncated too.
        let Some(kind) = fetcher.ready(now).map(|followed| followed.kind).min() else {
            let earliest =
                fetcher.followed.iter().filter_map(|followed| followed.backoff_until).min();
            fetcher.next_request_at = earliest.map(|at| (at, cx.causal_context()));
            return;
        };
        let mut requested = std::mem::take(&mut fetcher.spare_requested);
        requested.clear();
        for followed in fetcher.ready(now).filter(|followed| followed.kind == kind) {
            if let Some(item) = partition_request(followed, &mut self.core.partitions) {
                requested.push(item);
            }
        }
        // List the partitions that have waited longest first, because the response may fill up
        // before it reaches the last partitions. `AbstractFetcherThread` likewise moves served
        // partitions to the end.
        requested.stable_sort_by_key(|item| item.last_served);
        let request = self.replication_request(kind, &requested, cx);
        self.replicator.correlation += 1;
        let correlation = CorrelationId(self.replicator.correlation);
        let deadline = now.plus(self.core.setup.config.replica_socket_timeout);
        let Some(fetcher) = self.replicator.fetchers.get_mut(index) else { return };
        fetcher.next_request_at = None;
        fetcher.in_flight = Some(InFlightFetcherRequest {
            correlation,
            kind,
            requested,
            deadline,
            causal_context: cx.causal_context(),
        });
        cx.request(ProcessId::Broker(fetcher.leader), Purpose::Fetcher, correlation, request);
    }

    fn replication_request(
        &mut self,
        kind: RequestKind,
        requested: &[PartitionRequest],
        cx: &mut Context<'_>,
    ) -> Request {
        match kind {
            RequestKind::Fetch => self.fetch_request(requested, cx).into(),
            RequestKind::EndOfEpoch => {
                let partitions = requested.iter().filter_map(|item| {
                    let (partition, current_leader_epoch) = (item.partition, Some(item.epoch));
                    Some(OffsetForLeaderPartition {
                        partition,
                        current_leader_epoch,
                        leader_epoch: item.queried_epoch?,
                    })
                });
                OffsetForLeaderEpochRequest { partitions: partitions.collect() }.into()
            }
            RequestKind::LeaderEnd => list_offsets(requested, OffsetSpec::LogEnd).into(),
            RequestKind::LeaderStart => list_offsets(requested, OffsetSpec::Earliest).into(),
        }
    }

    fn fetch_request(
        &mut self,
        requested: &[PartitionRequest],
        cx: &mut Context<'_>,
    ) -> FetchRequest {
        let mut partitions = cx.fetch_request_list();
        partitions.reserve(requested.len());
        for item in requested {
            if let Some(partition) = self.fetch_partition(item) {
                partitions.push(partition);
            }
        }
        let config = &self.core.setup.config;
        FetchRequest {
            // The broker epoch lets the leader detect fetches from a previous incarnation of this
            // broker. Such stale fetches must not make the broker eligible for the ISR (KIP-903).
            replica: Some(ReplicaState {
                broker: self.core.setup.me,
                epoch: self.lifecycle.epoch(),
                directory: None,
            }),
            rack: None,
            isolation: IsolationLevel::ReadUncommitted,
            max_wait: config.replica_fetch_wait_max,
            min_bytes: config.replica_fetch_min_bytes,
            max_bytes: config.replica_fetch_response_max_bytes,
            partitions,
        }
    }

    fn fetch_partition(&mut self, requested: &PartitionRequest) -> Option<FetchPartition> {
        let offsets = self.core.partitions.offsets(requested.partition)?;
        Some(FetchPartition {
            partition: requested.partition,
            // A leader in a different epoch rejects the fetch instead of counting it as an
            // acknowledgment (KIP-320).
            current_leader_epoch: Some(requested.epoch),
            fetch_offset: offsets.end,
            last_fetched_epoch: offsets.last_epoch,
            // The leader completes a DeleteRecords request once all replicas have reported the new
            // log start offset (KIP-107).
            log_start_offset: offsets.log_start,
            partition_max_bytes: self.core.setup.config.replica_fetch_max_bytes,
        })
    }
}

/// Builds the request for one partition. Returns `None` if the replica is gone or has nothing to
/// request.
fn partition_request(
    followed: &FollowedPartition,
    partitions: &mut Partitions,
) -> Option<PartitionRequest> {
    let fetch_offset = partitions.offsets(followed.partition)?.end;
    let queried_epoch = match followed.kind {
        RequestKind::EndOfEpoch => Some(partitions.get(followed.partition)?.epoch_to_query()?),
        RequestKind::LeaderEnd | RequestKind::LeaderStart | RequestKind::Fetch => None,
    };
    let is_healthy = followed.backoff_until.is_none() && !followed.was_rejected;
    Some(PartitionRequest {
        partition: followed.partition,
        epoch: followed.epoch,
        fetch_offset,
        queried_epoch,
        is_healthy,
        last_served: followed.last_served,
    })
}

fn list_offsets(requested: &[PartitionRequest], spec: OffsetSpec) -> ListOffsetsRequest {
    let item = |item: &PartitionRequest| ListOffsetsPartition {
        partition: item.partition,
        current_leader_epoch: Some(item.epoch),
        spec,
    };
    ListOffsetsRequest { partitions: requested.iter().map(item).collect() }
}
