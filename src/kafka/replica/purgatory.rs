//! The purgatory, which holds delayed requests until they can be completed or time out.
//!
//! A Produce request with `acks=all` waits for the high watermark, and a Fetch request waits for
//! records. A DeleteRecords request waits for the followers to advance their log start offsets.
//!
//! An append completes the follower fetches for its partition. An advance of the high watermark
//! completes Produce requests and consumer fetches. Follower fetches are not completed when the
//! high watermark advances. A follower therefore learns the new high watermark only when records
//! arrive or its fetch times out (KAFKA-9952). A role change completes all kinds of delayed
//! requests.
//!
//! The purgatory stores the requests, and each partition stores lists of their IDs ([`Watchers`]).
//! The requests and the lists are always updated together. Follower fetches are not in those lists,
//! because a broker has only a few of them and each can cover thousands of partitions.
//!
//! Invariant: a delayed request gets exactly one response. Unless the request is a follower fetch,
//! it appears in the `Watchers` lists of every partition that it depends on.
//!
//! Source: Kafka's `DelayedProduce`, `DelayedFetch`, `DelayedDeleteRecords`.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::partitions::Partitions;
use tribunal_model::context::{Context, IdleSkip, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ConnectionNumber;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::{
    FetchRequest, NamedPartition, ProduceResponse, ProducedPartition, Response,
    WriteTxnMarkersResponse,
};
use tribunal_model::time::{CausalContext, Duration, Instant, Timers};

/// The ID of a delayed request on a broker. IDs are assigned in arrival order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DelayedId(u64);

/// The delayed requests that are waiting on one partition.
#[derive(Clone, Debug, Default)]
pub struct Watchers {
    /// The consumer fetches that are waiting for the high watermark to advance.
    pub consumers: Vec<DelayedId>,
    /// The Produce requests that are waiting for the high watermark to reach an offset.
    pub produces: Vec<DelayedId>,
    /// The DeleteRecords requests that are waiting for the low watermark to reach an offset.
    pub deletes: Vec<DelayedId>,
}

/// A Fetch request that is waiting because fewer than `fetch.min.bytes` bytes were available.
#[derive(Clone, Debug)]
pub struct DelayedFetch {
    pub reply_to: ReplyTo,
    pub request: FetchRequest,
}

/// A Produce (`acks=all`) or WriteTxnMarkers request that is waiting for its appended records to be
/// committed.
#[derive(Clone, Debug)]
pub struct DelayedProduce {
    pub reply_to: ReplyTo,
    /// Whether the request is a WriteTxnMarkers request.
    pub is_markers: bool,
    /// The partially built response. The entry for a pending partition holds the result to return
    /// if the records are committed.
    pub answer: Vec<ProducedPartition>,
    pub open: Vec<PendingProduce>,
}

impl DelayedProduce {
    /// Builds the Produce or WriteTxnMarkers response, depending on the request type.
    #[must_use]
    pub fn into_response(self) -> Response {
        if self.is_markers {
            let partitions =
                self.answer.iter().map(|produced| (produced.partition, produced.result.err()));
            return WriteTxnMarkersResponse { partitions: partitions.collect() }.into();
        }
        ProduceResponse { partitions: self.answer }.into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingProduce {
    /// The index of the partition's entry in the response.
    pub place: usize,
    pub partition: TopicPartition,
    /// The offset of the batch's last record.
    pub last: Offset,
}

/// A DeleteRecords request that the leader has applied but some followers have not.
#[derive(Clone, Debug)]
pub struct DelayedDelete {
    pub reply_to: ReplyTo,
    /// The partially built response.
    pub answer: Vec<(NamedPartition, Result<Offset, ErrorCode>)>,
    pub open: Vec<PendingDelete>,
    /// The partitions whose `Watchers` lists contain this request.
    pub waited: Vec<TopicPartition>,
}

/// A partition in which some replica has not yet deleted the requested records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingDelete {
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
    fetches: SortedMap<DelayedId, Arc<DelayedFetch>>,
    /// The follower fetches among `fetches`, in arrival order.
    followers: Vec<DelayedId>,
    /// Completed fetches, whose memory later fetches reuse.
    spare_fetches: Vec<Arc<DelayedFetch>>,
    produces: SortedMap<DelayedId, Arc<DelayedProduce>>,
    deletes: SortedMap<DelayedId, Arc<DelayedDelete>>,
    timers: Timers<DelayedId>,
}

/// A request that has timed out.
#[derive(Clone, Debug)]
pub enum Expired {
    /// A Fetch request, which is completed with the available records.
    Fetch(DelayedFetch),
    /// A Produce request, whose pending partitions fail with REQUEST_TIMED_OUT.
    Produce(DelayedProduce),
    /// A DeleteRecords request, whose pending partitions fail with REQUEST_TIMED_OUT.
    Delete(DelayedDelete),
}

impl Purgatory {
    /// Returns the uncommitted writes of the delayed Produce requests on a connection.
    pub(crate) fn pending_produces(
        &self,
        connection: ConnectionNumber,
    ) -> impl Iterator<Item = &PendingProduce> {
        let own = self.produces.values().filter(move |it| it.reply_to.connection == connection);
        own.flat_map(|produce| &produce.open)
    }

    /// Returns the Fetch request of a connection that is waiting for more data.
    pub(crate) fn pending_fetch(&self, connection: ConnectionNumber) -> Option<&FetchRequest> {
        self.fetches.values().find(|it| it.reply_to.connection == connection).map(|it| &it.request)
    }

    /// Delays a Fetch request for at most its `max_wait`.
    pub fn delay_fetch(
        &mut self,
        fetch: DelayedFetch,
        partitions: &mut Partitions,
        cx: &Context<'_>,
    ) {
        let id = self.start_timer(fetch.request.max_wait, cx);
        // List follower and consumer fetches separately, because only consumer fetches complete
        // when the high watermark advances (KAFKA-9952).
        if fetch.request.replica.is_some() {
            self.followers.push(id);
        } else {
            for item in &fetch.request.partitions {
                if let Some(replica) = partitions.get_mut(item.partition) {
                    replica.waiting.consumers.push(id);
                }
            }
        }
        let fetch = match self.spare_fetches.pop() {
            Some(mut spare) => {
                *Arc::make_mut(&mut spare) = fetch;
                spare
            }
            None => Arc::new(fetch),
        };
        self.fetches.insert(id, fetch);
    }

    /// Delays a Produce request for at most `timeout`.
    pub fn delay_produce(
        &mut self,
        produce: DelayedProduce,
        timeout: Duration,
        partitions: &mut Partitions,
        cx: &Context<'_>,
    ) {
        assert!(!produce.open.is_empty(), "a complete Produce request must not be delayed");
        let id = self.start_timer(timeout, cx);
        for pending in &produce.open {
            let replica =
                partitions.get_mut(pending.partition).expect("the replica was just appended to");
            assert!(replica.is_leader(), "only a leader waits for replication");
            assert!(pending.last >= replica.high_watermark(), "committed records must not wait");
            replica.waiting.produces.push(id);
        }
        self.produces.insert(id, Arc::new(produce));
    }

    /// Delays a DeleteRecords request for at most `timeout`.
    pub fn delay_delete(
        &mut self,
        delete: DelayedDelete,
        timeout: Duration,
        partitions: &mut Partitions,
        cx: &Context<'_>,
    ) {
        let id = self.start_timer(timeout, cx);
        for partition in &delete.waited {
            if let Some(replica) = partitions.get_mut(*partition) {
                replica.waiting.deletes.push(id);
            }
        }
        self.deletes.insert(id, Arc::new(delete));
    }

    pub fn delete_mut(&mut self, id: DelayedId) -> Option<&mut DelayedDelete> {
        self.deletes.get_mut(&id).map(Arc::make_mut)
    }

    /// Removes and returns a delayed DeleteRecords request.
    pub fn take_delete(
        &mut self,
        id: DelayedId,
        partitions: &mut Partitions,
    ) -> Option<DelayedDelete> {
        let delete = Arc::unwrap_or_clone(self.deletes.remove(&id)?);
        self.timers.cancel(id);
        for pending in &delete.waited {
            if let Some(replica) = partitions.get_mut(*pending) {
                replica.waiting.deletes.retain(|delayed| *delayed != id);
            }
        }
        Some(delete)
    }

    #[must_use]
    pub fn fetch(&self, id: DelayedId) -> Option<&Arc<DelayedFetch>> {
        self.fetches.get(&id)
    }

    /// Returns all delayed follower fetches, whichever partitions they cover.
    #[must_use]
    pub fn follower_fetches(&self) -> &[DelayedId] {
        &self.followers
    }

    pub fn produce_mut(&mut self, id: DelayedId) -> Option<&mut DelayedProduce> {
        self.produces.get_mut(&id).map(Arc::make_mut)
    }

    /// Removes and returns a delayed Fetch request.
    pub fn take_fetch(
        &mut self,
        id: DelayedId,
        partitions: &mut Partitions,
    ) -> Option<DelayedFetch> {
        let mut stored = self.fetches.remove(&id)?;
        let items = std::mem::take(&mut Arc::make_mut(&mut stored).request.partitions);
        let mut fetch = DelayedFetch::clone(&stored);
        fetch.request.partitions = items;
        self.spare_fetches.push(stored);
        self.timers.cancel(id);
        if fetch.request.replica.is_some() {
            remove_watcher(&mut self.followers, id);
        } else {
            for item in &fetch.request.partitions {
                if let Some(replica) = partitions.get_mut(item.partition) {
                    remove_watcher(&mut replica.waiting.consumers, id);
                }
            }
        }
        Some(fetch)
    }

    /// Removes and returns a delayed Produce request.
    pub fn take_produce(
        &mut self,
        id: DelayedId,
        partitions: &mut Partitions,
    ) -> Option<DelayedProduce> {
        let produce = Arc::unwrap_or_clone(self.produces.remove(&id)?);
        self.timers.cancel(id);
        for entry in &produce.answer {
            if let Some(replica) = partitions.get_mut(entry.partition) {
                replica.waiting.produces.retain(|delayed| *delayed != id);
            }
        }
        Some(produce)
    }

    /// Removes the next request that has timed out and returns it together with its cause (a
    /// `CausalContext`).
    pub fn pop_expired(
        &mut self,
        now: Instant,
        partitions: &mut Partitions,
    ) -> Option<(Expired, CausalContext)> {
        let (id, causal_context) = self.timers.pop_due(now)?;
        let fetch = self.take_fetch(id, partitions).map(Expired::Fetch);
        let expired = fetch.or_else(|| self.take_produce(id, partitions).map(Expired::Produce));
        let expired = expired.or_else(|| self.take_delete(id, partitions).map(Expired::Delete));
        Some((expired.expect("every timer belongs to a delayed request"), causal_context))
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

    fn start_timer(&mut self, wait: Duration, cx: &Context<'_>) -> DelayedId {
        let id = DelayedId(self.next);
        self.next += 1;
        self.timers.set(id, cx.mono().plus(wait), cx.causal_context());
        id
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        self.timers.update_all(|id, at, _| {
            let Some(DelayedFetch { request, .. }) = self.fetches.get(id).map(Arc::as_ref) else {
                return skip.require(false);
            };
            // A follower learns the high watermark of a repeated commit from its next response.
            skip.require(
                request.replica.is_none()
                    || at.since(skip.last.commit) > request.max_wait.plus(request.max_wait),
            );
            skip.postpone_fetch(at, request.max_wait);
        });
    }
}

/// Removes a request from a list. Uses binary search, because thousands of consumers may be waiting
/// on one partition.
fn remove_watcher(list: &mut Vec<DelayedId>, id: DelayedId) {
    let (first, end) = (
        list.partition_point(|delayed| *delayed < id),
        list.partition_point(|delayed| *delayed <= id),
    );
    list.drain(first..end);
}
