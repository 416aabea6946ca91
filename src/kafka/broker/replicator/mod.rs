//! Replication from other leaders: one fetcher per leader, with its own connection and one request in flight.
//!
//! A fetcher requests all its partitions at once, each from its log end offset, and again as soon as it has the answer. A
//! partition with an error backs off for `replica.fetch.backoff.ms`; a fenced one waits until the metadata has a newer epoch. If
//! a log is wholly outside the leader's, its leader's log end offset is requested, then the log start offset. Partitions that got
//! records move to the end of the queue, so that full answers do not starve the last ones.
//!
//! Under the older rules of truncation a new follower requests the end offset of its last epoch before it fetches.
//!
//! * [`requests`]: the requests of a fetcher.
//! * [`answers`]: applying the answers to the replicas.
//! * [`throttle`]: the limit for replicas that a reassignment adds (KIP-73).
//!
//! Invariant: a request has the leader epoch that this broker knows, and its answer is applied only if the partition is still
//! followed in that epoch and its log still ends at the fetch offset (KAFKA-7786).
//!
//! Source: Kafka's `AbstractFetcherThread`, `ReplicaFetcherThread`, `AbstractFetcherManager`. Called by: [`super::Broker`].
//!
//! Not modelled: several fetchers per leader.
//!
//! Tests: situations in `tests/machines/golden/replica-cluster`, `tests/machines/cluster.rs`; what a follower does with an answer
//! in `tests/machines/golden/replica`. Its laws are the checks, under `scenarios/chaos/storm.toml`.

mod answers;
mod requests;
mod throttle;

use crate::replica::Partition;
use tribunal_model::context::Context;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, CorrelationId, LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Instant, Trail};

/// The fetchers of one broker, by leader.
#[derive(Clone, Debug, Default)]
pub struct Replicator {
    fetchers: Vec<Fetcher>,
    correlation: u32,
    throttle: throttle::Throttle,
}

#[derive(Clone, Debug)]
struct Fetcher {
    leader: BrokerId,
    /// Sorted by partition.
    followed: Vec<FollowedPartition>,
    /// The number of answers with records.
    served: u64,
    in_flight: Option<InFlightFetcherRequest>,
    /// When to send the next request, after a lost connection or while every partition backs off.
    next_request_at: Option<(Instant, Trail)>,
}

#[derive(Clone, Copy, Debug)]
struct FollowedPartition {
    partition: TopicPartition,
    epoch: LeaderEpoch,
    kind: RequestKind,
    backs_off_until: Option<Instant>,
    /// The last request returned an error.
    was_refused: bool,
    /// The number of the answer that last had records for it. The partition that waited longest is requested first.
    served_at: u64,
}

/// The next request of a follower, in the order of priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RequestKind {
    /// Under the older rules, before the first fetch: the end offset of its last epoch in the leader's log.
    EndOfEpoch,
    /// Its log is outside the leader's: the leader's log end offset.
    LeaderEnd,
    /// After that: the leader's log start offset.
    LeaderStart,
    /// Records.
    Batches,
}

#[derive(Clone, Debug)]
struct InFlightFetcherRequest {
    correlation: CorrelationId,
    kind: RequestKind,
    requested: Vec<PartitionRequest>,
    until: Instant,
    trail: Trail,
}

#[derive(Clone, Copy, Debug)]
struct PartitionRequest {
    partition: TopicPartition,
    epoch: LeaderEpoch,
    from: Offset,
    /// The epoch whose end offset is requested, if any.
    about: Option<LeaderEpoch>,
}

/// What follows an answer for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextAction {
    Request(RequestKind),
    BackOff,
    /// Its log was truncated to the point of divergence: it fetches from there.
    Truncated,
    /// It is fenced: it waits for newer metadata.
    Wait,
}

impl Replicator {
    /// Fetches a partition from the leader that its replica follows, or not at all without a leader.
    pub(super) fn follow(&mut self, partition: TopicPartition, replica: &Partition, cx: &mut Context<'_>) {
        let (Some(leader), Some(epoch)) = (replica.followed_leader(), replica.epoch()) else {
            self.forget(partition, cx);
            return;
        };
        // A change of the ISR or the replicas keeps the leader epoch: the request in flight stays valid.
        if self.is_followed(partition, leader, epoch) {
            return;
        }
        self.forget(partition, cx);
        let index = match self.fetchers.binary_search_by_key(&leader, |fetcher| fetcher.leader) {
            Ok(index) => index,
            Err(index) => {
                self.fetchers
                    .insert(index, Fetcher { leader, followed: Vec::new(), served: 0, in_flight: None, next_request_at: None });
                index
            }
        };
        let Some(fetcher) = self.fetchers.get_mut(index) else { return };
        let kind = if replica.epoch_to_ask_about().is_some() { RequestKind::EndOfEpoch } else { RequestKind::Batches };
        let entry =
            FollowedPartition { partition, epoch, kind, backs_off_until: None, was_refused: false, served_at: fetcher.served };
        match fetcher.index_of(partition) {
            Ok(_) => panic!("the fetcher was removed in this turn"),
            Err(index) => fetcher.followed.insert(index, entry),
        }
    }

    /// Stops fetching a partition. A fetcher without partitions is removed, and its connection closed.
    pub(super) fn forget(&mut self, partition: TopicPartition, cx: &mut Context<'_>) {
        self.fetchers.retain_mut(|fetcher| {
            let Ok(index) = fetcher.index_of(partition) else { return true };
            fetcher.followed.remove(index);
            if fetcher.followed.is_empty() {
                cx.close(ProcessId::Broker(fetcher.leader), Purpose::Fetcher);
            }
            !fetcher.followed.is_empty()
        });
    }

    /// When to send the next request, or to time out.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let deadline = |fetcher: &Fetcher| match &fetcher.in_flight {
            Some(request) => Some(request.until),
            None => fetcher.next_request_at.map(|(at, _)| at),
        };
        self.fetchers.iter().filter_map(deadline).min()
    }

    fn is_followed(&self, partition: TopicPartition, leader: BrokerId, epoch: LeaderEpoch) -> bool {
        let fetcher = self.fetchers.iter().find(|fetcher| fetcher.leader == leader);
        fetcher.is_some_and(|fetcher| {
            let known = fetcher.index_of(partition).ok().and_then(|index| fetcher.followed.get(index));
            known.is_some_and(|known| known.epoch == epoch)
        })
    }

    fn of(&mut self, leader: ProcessId) -> Option<&mut Fetcher> {
        self.fetchers.iter_mut().find(|fetcher| ProcessId::Broker(fetcher.leader) == leader)
    }
}

impl Fetcher {
    fn index_of(&self, partition: TopicPartition) -> Result<usize, usize> {
        self.followed.binary_search_by_key(&partition, |known| known.partition)
    }

    /// The partitions that do not back off.
    fn ready(&self, now: Instant) -> impl Iterator<Item = &FollowedPartition> {
        self.followed.iter().filter(move |known| known.backs_off_until.is_none_or(|until| until <= now))
    }

    /// These partitions got records.
    fn note_served(&mut self, partitions: impl Iterator<Item = TopicPartition>) {
        self.served += 1;
        for partition in partitions {
            if let Some(known) = self.index_of(partition).ok().and_then(|index| self.followed.get_mut(index)) {
                known.served_at = self.served;
            }
        }
    }

    fn set_next_action(&mut self, partition: TopicPartition, next_action: NextAction, backs_off_until: Instant) {
        let Ok(index) = self.index_of(partition) else { return };
        match next_action {
            NextAction::Wait => {
                self.followed.remove(index);
            }
            NextAction::Request(kind) => {
                if let Some(known) = self.followed.get_mut(index) {
                    (known.kind, known.backs_off_until) = (kind, None);
                    known.was_refused &= kind != RequestKind::Batches;
                }
            }
            // Kafka creates the state of a truncated partition anew with the delay of the old one, which starts again: a
            // partition that had an error and then has to truncate backs off twice
            // (`updateFetchOffsetAndMaybeMarkTruncationComplete`).
            NextAction::Truncated => {
                if let Some(known) = self.followed.get_mut(index) {
                    (known.kind, known.backs_off_until) = (RequestKind::Batches, known.was_refused.then_some(backs_off_until));
                }
            }
            NextAction::BackOff => {
                if let Some(known) = self.followed.get_mut(index) {
                    (known.backs_off_until, known.was_refused) = (Some(backs_off_until), true);
                }
            }
        }
    }

    fn hold_back(&mut self, partition: TopicPartition, until: Instant) {
        if let Some(known) = self.index_of(partition).ok().and_then(|index| self.followed.get_mut(index)) {
            known.backs_off_until = Some(until);
        }
    }

    /// Whether the answer to this request is still valid for the partition.
    fn is_current(&self, requested: &PartitionRequest) -> bool {
        let known = self.index_of(requested.partition).ok().and_then(|index| self.followed.get(index));
        known.is_some_and(|known| known.epoch == requested.epoch)
    }
}
