//! The replica fetchers, which copy records from partition leaders to this broker's followers.
//!
//! The broker runs one fetcher per leader. Each fetcher has a dedicated connection and at most one
//! request in flight. A Fetch request covers all of the fetcher's partitions and starts at each
//! follower's log end offset. The fetcher sends the next request as soon as the response arrives.
//! Partitions that received records move to the end of the queue, so that the response size limit
//! cannot starve the other partitions.
//!
//! After an error, a partition backs off for `replica.fetch.backoff.ms`. If the follower's leader
//! epoch was fenced, the partition instead waits until the metadata provides a newer epoch. If the
//! fetch offset is outside the leader's log, the fetcher requests the leader's log end offset and
//! then its log start offset to decide where to continue. With the older truncation protocols, a
//! new follower requests the end offset of its last epoch before it starts fetching.
//!
//! Invariant: every request carries the latest leader epoch known to this broker. A response is
//! applied only if the replica is still a follower in that epoch and its log still ends at the
//! fetch offset (KAFKA-7786).
//!
//! Source: Kafka's `AbstractFetcherThread`, `ReplicaFetcherThread`, `AbstractFetcherManager`.
//!
//! Not modeled: multiple fetchers per leader.
//!
//! * [`requests`] builds and sends a fetcher's requests.
//! * [`responses`] applies the responses to the replicas.
//! * [`throttle`] limits the fetch rate of replicas that a reassignment adds (KIP-73).
//!
//! Tests: golden scripts in `tests/machines/golden/replica-cluster`, `tests/machines/cluster.rs`; a
//! follower's response handling in `tests/machines/golden/replica`. The simulator's checks verify
//! the invariants during runs of `scenarios/chaos/storm.toml`.

mod requests;
mod responses;
mod throttle;

use crate::replica::{LeaderOffsets, Partition};
use tribunal_model::context::{ClockJump, Context, IdleSkip};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{
    BrokerId, CorrelationId, LeaderEpoch, Offset, ProcessId, TopicPartition,
};
use tribunal_model::protocol::FetchedPartition;
use tribunal_model::time::{CausalContext, Instant};

/// A broker's replica fetchers, one per leader.
#[derive(Clone, Debug, Default)]
pub struct Replicator {
    fetchers: Vec<Fetcher>,
    correlation: u32,
    throttle: throttle::Throttle,
}

#[derive(Clone, Debug)]
struct Fetcher {
    leader: BrokerId,
    /// The partitions to fetch, in sorted order.
    followed: Vec<FollowedPartition>,
    /// The number of Fetch responses that this fetcher has processed.
    response_count: u64,
    in_flight: Option<InFlightFetcherRequest>,
    /// The list of the last completed request, whose memory the next request reuses.
    spare_requested: Vec<PartitionRequest>,
    /// The time of the next request, if the connection was lost or every partition is backing off.
    next_request_at: Option<(Instant, CausalContext)>,
}

#[derive(Clone, Copy, Debug)]
struct FollowedPartition {
    partition: TopicPartition,
    epoch: LeaderEpoch,
    kind: RequestKind,
    backoff_until: Option<Instant>,
    /// Whether the last request for the partition failed.
    was_rejected: bool,
    /// The leader's offsets in a response that caused a truncation. The follower has ignored them,
    /// but the fetch session has cached them and omits the partition until it changes (KIP-227).
    ignored_offsets: Option<LeaderOffsets>,
    /// The sequence number of the last response that contained records for this partition. The
    /// partition that has waited longest is requested first.
    last_served: u64,
}

/// The kind of request that a follower needs next. The variants are listed from highest to lowest
/// priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RequestKind {
    /// Request the end offset of the follower's last epoch. The older truncation protocols send
    /// this request before the first fetch.
    EndOfEpoch,
    /// Request the leader's log end offset, because the fetch offset was out of range.
    LeaderEnd,
    /// Request the leader's log start offset, because the log end offset did not explain the
    /// out-of-range error.
    LeaderStart,
    /// Fetch records.
    Fetch,
}

#[derive(Clone, Debug)]
struct InFlightFetcherRequest {
    correlation: CorrelationId,
    kind: RequestKind,
    requested: Vec<PartitionRequest>,
    deadline: Instant,
    causal_context: CausalContext,
}

#[derive(Clone, Copy, Debug)]
struct PartitionRequest {
    partition: TopicPartition,
    epoch: LeaderEpoch,
    fetch_offset: Offset,
    /// The epoch whose end offset is requested, if any.
    queried_epoch: Option<LeaderEpoch>,
    /// Whether the fetcher has no error or backoff to clear for this partition when the request
    /// succeeds.
    is_healthy: bool,
    last_served: u64,
}

/// The next action for a partition after a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextAction {
    Request(RequestKind),
    BackOff,
    /// The log has just been truncated to the divergence point, so resume fetching from that
    /// offset. Contains the leader's offsets if its fetch session will not repeat them.
    Truncated(Option<LeaderOffsets>),
    /// Stop fetching until newer metadata arrives, for example because the follower's epoch was
    /// fenced.
    Wait,
}

impl Replicator {
    /// Verifies after a role change that the broker fetches a partition only from its leader.
    pub(super) fn assert_matches_role(&self, replica: &Partition) {
        for fetcher in &self.fetchers {
            assert!(
                fetcher.index_of(replica.partition()).is_ok()
                    == (replica.followed_leader() == Some(fetcher.leader)),
                "a replica must fetch from its leader and from no other broker"
            );
        }
    }

    /// Starts fetching a partition from its leader, or stops fetching the partition if it has no
    /// leader.
    pub(super) fn follow(
        &mut self,
        partition: TopicPartition,
        replica: &Partition,
        cx: &mut Context<'_>,
    ) {
        let (Some(leader), Some(epoch)) = (replica.followed_leader(), replica.epoch()) else {
            self.remove_partition(partition, cx);
            return;
        };
        // A change to the ISR or the replica list does not change the leader epoch, so the
        // in-flight request stays valid.
        if self.is_followed(partition, leader, epoch) {
            return;
        }
        self.remove_partition(partition, cx);
        let index = match self.fetchers.binary_search_by_key(&leader, |fetcher| fetcher.leader) {
            Ok(index) => index,
            Err(index) => {
                self.fetchers.insert(
                    index,
                    Fetcher {
                        leader,
                        followed: Vec::new(),
                        response_count: 0,
                        in_flight: None,
                        spare_requested: Vec::new(),
                        next_request_at: None,
                    },
                );
                index
            }
        };
        let Some(fetcher) = self.fetchers.get_mut(index) else { return };
        let kind = if replica.epoch_to_query().is_some() {
            RequestKind::EndOfEpoch
        } else {
            RequestKind::Fetch
        };
        let entry = FollowedPartition {
            partition,
            epoch,
            kind,
            backoff_until: None,
            was_rejected: false,
            ignored_offsets: None,
            last_served: fetcher.response_count,
        };
        match fetcher.index_of(partition) {
            Ok(_) => panic!("the partition was just removed from its fetcher"),
            Err(index) => fetcher.followed.insert(index, entry),
        }
    }

    /// Stops fetching a partition. If a fetcher has no partitions left, it is removed and its
    /// connection is closed.
    pub(super) fn remove_partition(&mut self, partition: TopicPartition, cx: &mut Context<'_>) {
        self.fetchers.retain_mut(|fetcher| {
            let Ok(index) = fetcher.index_of(partition) else { return true };
            fetcher.followed.remove(index);
            if fetcher.followed.is_empty() {
                cx.close(ProcessId::Broker(fetcher.leader), Purpose::Fetcher);
            }
            !fetcher.followed.is_empty()
        });
    }

    /// Returns the time of the next request or timeout.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let deadline = |fetcher: &Fetcher| match &fetcher.in_flight {
            Some(request) => Some(request.deadline),
            None => fetcher.next_request_at.map(|(at, _)| at),
        };
        self.fetchers.iter().filter_map(deadline).min()
    }

    fn is_followed(&self, partition: TopicPartition, leader: BrokerId, epoch: LeaderEpoch) -> bool {
        let fetcher = self.fetchers.iter().find(|fetcher| fetcher.leader == leader);
        fetcher.is_some_and(|fetcher| {
            let followed =
                fetcher.index_of(partition).ok().and_then(|index| fetcher.followed.get(index));
            followed.is_some_and(|followed| followed.epoch == epoch)
        })
    }

    fn fetcher_for(&mut self, leader: ProcessId) -> Option<&mut Fetcher> {
        self.fetchers.iter_mut().find(|fetcher| ProcessId::Broker(fetcher.leader) == leader)
    }

    pub(crate) fn apply_jump(&mut self, jump: ClockJump) {
        let followed = self.fetchers.iter_mut().flat_map(|fetcher| &mut fetcher.followed);
        followed
            .filter_map(|partition| partition.backoff_until.as_mut())
            .for_each(|at| jump.apply(at));
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        for fetcher in &mut self.fetchers {
            skip.require(
                fetcher.followed.iter().all(|partition| {
                    partition.backoff_until.is_none_or(|at| at < skip.last.traffic)
                }),
            );
            if let Some(request) = &mut fetcher.in_flight {
                skip.postpone_session(&mut request.deadline, request.causal_context);
            }
        }
    }
}

fn leader_offsets(fetched: &FetchedPartition) -> LeaderOffsets {
    LeaderOffsets { high_watermark: fetched.high_watermark, log_start: fetched.log_start_offset }
}

impl Fetcher {
    fn index_of(&self, partition: TopicPartition) -> Result<usize, usize> {
        self.followed.binary_search_by_key(&partition, |followed| followed.partition)
    }

    /// Returns the partitions that are not backing off.
    fn ready(&self, now: Instant) -> impl Iterator<Item = &FollowedPartition> {
        self.followed
            .iter()
            .filter(move |followed| followed.backoff_until.is_none_or(|deadline| deadline <= now))
    }

    /// Moves the partitions that received records to the end of the fetch order.
    fn move_to_end(&mut self, partitions: impl Iterator<Item = TopicPartition>) {
        self.response_count += 1;
        for partition in partitions {
            if let Some(followed) =
                self.index_of(partition).ok().and_then(|index| self.followed.get_mut(index))
            {
                followed.last_served = self.response_count;
            }
        }
    }

    fn set_next_action(
        &mut self,
        partition: TopicPartition,
        next_action: NextAction,
        backoff_until: Instant,
    ) {
        let Ok(index) = self.index_of(partition) else { return };
        match next_action {
            NextAction::Wait => {
                self.followed.remove(index);
            }
            NextAction::Request(kind) => {
                if let Some(followed) = self.followed.get_mut(index) {
                    (followed.kind, followed.backoff_until) = (kind, None);
                    followed.was_rejected &= kind != RequestKind::Fetch;
                }
            }
            // After a truncation, Kafka recreates the partition's fetch state with the previous
            // delay, so the backoff starts again. If a fetch error is followed by a truncation, the
            // follower therefore backs off twice
            // (`updateFetchOffsetAndMaybeMarkTruncationComplete`).
            NextAction::Truncated(ignored_offsets) => {
                // A partition that backs off leaves the session if other partitions are fetched.
                let is_alone = self.followed.len() == 1;
                if let Some(followed) = self.followed.get_mut(index) {
                    followed.ignored_offsets =
                        ignored_offsets.filter(|_| is_alone || !followed.was_rejected);
                    (followed.kind, followed.backoff_until) =
                        (RequestKind::Fetch, followed.was_rejected.then_some(backoff_until));
                }
            }
            NextAction::BackOff => {
                if let Some(followed) = self.followed.get_mut(index) {
                    (followed.backoff_until, followed.was_rejected) = (Some(backoff_until), true);
                }
            }
        }
    }

    /// Returns whether the leader's fetch session would have omitted this part of a response.
    fn is_omitted(&mut self, fetched: &FetchedPartition) -> bool {
        let index = self.index_of(fetched.partition).ok();
        let Some(followed) = index.and_then(|index| self.followed.get_mut(index)) else {
            return false;
        };
        let has_news = fetched.error.is_some()
            || fetched.diverging_epoch.is_some()
            || !fetched.batches.is_empty();
        followed.ignored_offsets.take_if(|it| has_news || *it != leader_offsets(fetched));
        followed.ignored_offsets.is_some()
    }

    fn delay_partition(&mut self, partition: TopicPartition, deadline: Instant) {
        if let Some(followed) =
            self.index_of(partition).ok().and_then(|index| self.followed.get_mut(index))
        {
            followed.backoff_until = Some(deadline);
        }
    }

    /// Returns whether the partition is still being fetched in the leader epoch of the request.
    fn is_current(&self, requested: &PartitionRequest) -> bool {
        let followed =
            self.index_of(requested.partition).ok().and_then(|index| self.followed.get(index));
        followed.is_some_and(|followed| followed.epoch == requested.epoch)
    }
}
