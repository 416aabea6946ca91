//! The purgatory, which holds delayed requests until they can be completed or time out.
//!
//! A Produce request with `acks=all` waits for the high watermark, and a Fetch request waits for records. A DeleteRecords request
//! waits for the followers to advance their log start offsets.
//!
//! An append completes the follower fetches for its partition. An advance of the high watermark completes Produce requests and
//! consumer fetches. Follower fetches are not completed when the high watermark advances. A follower therefore learns the new high
//! watermark only when records arrive or its fetch times out (KAFKA-9952). A role change completes all kinds of delayed requests.
//!
//! The purgatory stores the requests, and each partition stores lists of their IDs ([`Waiting`]). The requests and the lists are
//! always updated together. Follower fetches are not in those lists, because a broker has only a few of them and each can cover
//! thousands of partitions.
//!
//! Invariant: a delayed request gets exactly one response. Unless the request is a follower fetch, it appears in the `Waiting`
//! lists of every partition that it depends on.
//!
//! Source: Kafka's `DelayedProduce`, `DelayedFetch`, `DelayedDeleteRecords`.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::partitions::Partitions;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::{
    FetchRequest, NamedPartition, ProduceResponse, ProducedPartition, Response, WriteTxnMarkersResponse,
};
use tribunal_model::time::{Duration, Instant, Timers, Trail};

/// The ID of a delayed request on a broker. IDs are assigned in arrival order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ParkedId(u64);

/// The delayed requests that are waiting on one partition.
#[derive(Clone, Debug, Default)]
pub struct Waiting {
    /// The consumer fetches that are waiting for the high watermark to advance.
    pub consumers: Vec<ParkedId>,
    /// The Produce requests that are waiting for the high watermark to reach an offset.
    pub produces: Vec<ParkedId>,
    /// The DeleteRecords requests that are waiting for the low watermark to reach an offset.
    pub deletes: Vec<ParkedId>,
}

/// A Fetch request that is waiting because fewer than `fetch.min.bytes` bytes were available.
#[derive(Clone, Debug)]
pub struct ParkedFetch {
    pub reply_to: ReplyTo,
    pub request: FetchRequest,
}

/// A Produce (`acks=all`) or WriteTxnMarkers request that is waiting for its appended records to be committed.
#[derive(Clone, Debug)]
pub struct ParkedProduce {
    pub reply_to: ReplyTo,
    /// Whether the request is a WriteTxnMarkers request.
    pub is_markers: bool,
    /// The partially built response. The entry for a pending partition holds the result to return if the records are committed.
    pub answer: Vec<ProducedPartition>,
    pub open: Vec<OpenProduce>,
}

impl ParkedProduce {
    /// Builds the Produce or WriteTxnMarkers response, depending on the request type.
    #[must_use]
    pub fn into_response(self) -> Response {
        if self.is_markers {
            let partitions = self.answer.iter().map(|produced| (produced.partition, produced.result.err()));
            return WriteTxnMarkersResponse { partitions: partitions.collect() }.into();
        }
        ProduceResponse { partitions: self.answer }.into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenProduce {
    /// The index of the partition's entry in the response.
    pub place: usize,
    pub partition: TopicPartition,
    /// The offset of the batch's last record.
    pub last: Offset,
}

/// A DeleteRecords request that the leader has applied but some followers have not.
#[derive(Clone, Debug)]
pub struct ParkedDelete {
    pub reply_to: ReplyTo,
    /// The partially built response.
    pub answer: Vec<(NamedPartition, Result<Offset, ErrorCode>)>,
    pub open: Vec<OpenDelete>,
    /// The partitions whose `Waiting` lists contain this request.
    pub waited: Vec<TopicPartition>,
}

/// A partition in which some replica has not yet deleted the requested records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenDelete {
    /// The index of the partition's entry in the response.
    pub place: usize,
    pub partition: TopicPartition,
    /// The log start offset that all replicas must reach.
    pub until: Offset,
}

/// The delayed requests of one broker.
#[derive(Clone, Debug, Default)]
pub struct Purgatory {
    next: u64,
    fetches: SortedMap<ParkedId, Arc<ParkedFetch>>,
    /// The follower fetches among `fetches`, in arrival order.
    followers: Vec<ParkedId>,
    produces: SortedMap<ParkedId, Arc<ParkedProduce>>,
    deletes: SortedMap<ParkedId, Arc<ParkedDelete>>,
    timers: Timers<ParkedId>,
}

/// A request that has timed out.
#[derive(Clone, Debug)]
pub enum Expired {
    /// A Fetch request, which is completed with the available records.
    Fetch(ParkedFetch),
    /// A Produce request, whose pending partitions fail with REQUEST_TIMED_OUT.
    Produce(ParkedProduce),
    /// A DeleteRecords request, whose pending partitions fail with REQUEST_TIMED_OUT.
    Delete(ParkedDelete),
}

impl Purgatory {
    /// Delays a Fetch request for at most its `max_wait`.
    pub fn park_fetch(&mut self, fetch: ParkedFetch, partitions: &mut Partitions, cx: &Context<'_>) {
        let id = self.park_until(fetch.request.max_wait, cx);
        // List follower and consumer fetches separately, because only consumer fetches complete when the high watermark advances
        // (KAFKA-9952).
        if fetch.request.replica.is_some() {
            self.followers.push(id);
        } else {
            for item in &fetch.request.partitions {
                if let Some(replica) = partitions.get_mut(item.partition) {
                    replica.waiting.consumers.push(id);
                }
            }
        }
        self.fetches.insert(id, Arc::new(fetch));
    }

    /// Delays a Produce request for at most `timeout`.
    pub fn park_produce(&mut self, produce: ParkedProduce, timeout: Duration, partitions: &mut Partitions, cx: &Context<'_>) {
        let id = self.park_until(timeout, cx);
        for open in &produce.open {
            let replica = partitions.get_mut(open.partition).expect("the replica was just appended to");
            replica.waiting.produces.push(id);
        }
        self.produces.insert(id, Arc::new(produce));
    }

    /// Delays a DeleteRecords request for at most `timeout`.
    pub fn park_delete(&mut self, delete: ParkedDelete, timeout: Duration, partitions: &mut Partitions, cx: &Context<'_>) {
        let id = self.park_until(timeout, cx);
        for partition in &delete.waited {
            if let Some(replica) = partitions.get_mut(*partition) {
                replica.waiting.deletes.push(id);
            }
        }
        self.deletes.insert(id, Arc::new(delete));
    }

    pub fn delete_mut(&mut self, id: ParkedId) -> Option<&mut ParkedDelete> {
        self.deletes.get_mut(&id).map(Arc::make_mut)
    }

    /// Removes and returns a delayed DeleteRecords request.
    pub fn take_delete(&mut self, id: ParkedId, partitions: &mut Partitions) -> Option<ParkedDelete> {
        let delete = Arc::unwrap_or_clone(self.deletes.remove(&id)?);
        self.timers.cancel(id);
        for open in &delete.waited {
            if let Some(replica) = partitions.get_mut(*open) {
                replica.waiting.deletes.retain(|parked| *parked != id);
            }
        }
        Some(delete)
    }

    #[must_use]
    pub fn fetch(&self, id: ParkedId) -> Option<&Arc<ParkedFetch>> {
        self.fetches.get(&id)
    }

    /// Returns all delayed follower fetches, whichever partitions they cover.
    #[must_use]
    pub fn follower_fetches(&self) -> &[ParkedId] {
        &self.followers
    }

    pub fn produce_mut(&mut self, id: ParkedId) -> Option<&mut ParkedProduce> {
        self.produces.get_mut(&id).map(Arc::make_mut)
    }

    /// Removes and returns a delayed Fetch request.
    pub fn take_fetch(&mut self, id: ParkedId, partitions: &mut Partitions) -> Option<ParkedFetch> {
        let fetch = Arc::unwrap_or_clone(self.fetches.remove(&id)?);
        self.timers.cancel(id);
        if fetch.request.replica.is_some() {
            unpark(&mut self.followers, id);
        } else {
            for item in &fetch.request.partitions {
                if let Some(replica) = partitions.get_mut(item.partition) {
                    unpark(&mut replica.waiting.consumers, id);
                }
            }
        }
        Some(fetch)
    }

    /// Removes and returns a delayed Produce request.
    pub fn take_produce(&mut self, id: ParkedId, partitions: &mut Partitions) -> Option<ParkedProduce> {
        let produce = Arc::unwrap_or_clone(self.produces.remove(&id)?);
        self.timers.cancel(id);
        for entry in &produce.answer {
            if let Some(replica) = partitions.get_mut(entry.partition) {
                replica.waiting.produces.retain(|parked| *parked != id);
            }
        }
        Some(produce)
    }

    /// Removes the next request that has timed out and returns it together with its cause (a `Trail`).
    pub fn pop_expired(&mut self, now: Instant, partitions: &mut Partitions) -> Option<(Expired, Trail)> {
        let (id, trail) = self.timers.pop_due(now)?;
        let fetch = self.take_fetch(id, partitions).map(Expired::Fetch);
        let expired = fetch.or_else(|| self.take_produce(id, partitions).map(Expired::Produce));
        let expired = expired.or_else(|| self.take_delete(id, partitions).map(Expired::Delete));
        Some((expired.expect("every timer belongs to a delayed request"), trail))
    }

    /// Returns the time at which the next request times out.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.fetches.len() + self.produces.len() + self.deletes.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn park_until(&mut self, wait: Duration, cx: &Context<'_>) -> ParkedId {
        let id = ParkedId(self.next);
        self.next += 1;
        self.timers.set(id, cx.mono().plus(wait), cx.trail());
        id
    }
}

/// Removes a request from a list. Uses binary search, because thousands of consumers may be waiting on one partition.
fn unpark(list: &mut Vec<ParkedId>, id: ParkedId) {
    let (first, end) = (list.partition_point(|parked| *parked < id), list.partition_point(|parked| *parked <= id));
    list.drain(first..end);
}
