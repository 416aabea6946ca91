//! A client's cached view of the cluster, which lists the brokers and the leader and leader epoch
//! of each partition that the client uses.
//!
//! A client requests metadata at startup, after an error that indicates stale metadata, and when
//! the cache is older than `metadata.max.age.ms`. The request goes to the least loaded known
//! broker. If no known broker is available, the client falls back to the bootstrap brokers
//! (KIP-899).
//!
//! Invariant: the cached leader epoch of a partition never decreases while its topic ID stays the
//! same (KIP-320). A response from a lagging broker therefore cannot overwrite newer metadata.
//!
//! Source: Kafka's `Metadata` and `NetworkClient.DefaultMetadataUpdater`; KIP-320, KIP-516,
//! KIP-899, KIP-951.
//!
//! This module does not model the expiry of unused topics (`metadata.max.idle.ms`).

use super::backoff::{Backoff, RetryKind};
use super::connection::{ClientTimer, Connections};
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::{ClockJump, Context, IdleSkip};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ClientFact;
use tribunal_model::ids::{
    BrokerId, BrokerSet, LeaderEpoch, PartitionIndex, TopicId, TopicPartition,
};
use tribunal_model::protocol::{
    LeaderIdAndEpoch, MetadataPartition, MetadataRequest, MetadataResponse, MetadataTopic,
};
use tribunal_model::time::{Duration, Instant, Timers};

/// The configuration of a client's metadata cache.
#[derive(Clone, Debug)]
pub(super) struct MetadataSetup {
    /// The value of `bootstrap.servers`.
    pub(super) bootstrap: Vec<BrokerId>,
    pub(super) topics: Vec<String>,
    /// The value of `metadata.max.age.ms`.
    pub(super) max_age: Duration,
    /// The backoff between metadata requests.
    pub(super) backoff: Backoff,
    /// Whether a metadata request may cause the broker to create missing topics
    /// (`allow.auto.create.topics`).
    pub(super) allows_auto_create: bool,
    /// Whether the client uses topic IDs to detect that a topic was recreated (KIP-516). Without
    /// topic IDs, the client ignores the new topic's leader epochs until they exceed those of the
    /// deleted topic.
    pub(super) tracks_topic_ids: bool,
    /// Whether the client keeps sending other requests while it waits for a deleted topic to
    /// reappear.
    pub(super) is_busy_without_topic: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct CachedPartition {
    leader: Option<BrokerId>,
    epoch: Option<LeaderEpoch>,
}

/// A topic whose metadata the client requests. The topic ID is unknown until a response describes
/// the topic.
#[derive(Clone, Debug)]
struct CachedTopic {
    name: String,
    id: Option<TopicId>,
    partitions: Vec<CachedPartition>,
    /// Whether the last response reported that the topic does not exist.
    is_deleted: bool,
    /// The error returned if the topic name is invalid or the client is not authorized to describe
    /// the topic.
    fatal_error: Option<ErrorCode>,
}

#[derive(Clone, Debug)]
pub(super) struct Metadata {
    bootstrap: BrokerSet,
    brokers: BrokerSet,
    topics: Vec<CachedTopic>,
    max_age: Duration,
    backoff: Backoff,
    allows_auto_create: bool,
    tracks_topic_ids: bool,
    is_busy_without_topic: bool,
    needs_all_topics: bool,
    /// Whether the last request asked for all topics.
    requested_all_topics: bool,
    version: u32,
    needs_update: bool,
    is_in_flight: bool,
    /// The number of consecutive requests that failed or returned no new metadata. This count
    /// determines the backoff before the next request.
    equivalent_responses: u32,
    next_allowed: Instant,
    last_update: Option<Instant>,
}

impl Metadata {
    pub(super) fn new(setup: MetadataSetup) -> Self {
        let bootstrap = setup.bootstrap.into_iter().collect();
        Self {
            bootstrap,
            brokers: bootstrap,
            topics: setup.topics.into_iter().map(CachedTopic::unknown).collect(),
            max_age: setup.max_age,
            backoff: setup.backoff,
            allows_auto_create: setup.allows_auto_create,
            tracks_topic_ids: setup.tracks_topic_ids,
            is_busy_without_topic: setup.is_busy_without_topic,
            needs_all_topics: false,
            requested_all_topics: false,
            version: 0,
            needs_update: true,
            is_in_flight: false,
            equivalent_responses: 0,
            next_allowed: Instant::ZERO,
            last_update: None,
        }
    }

    /// Returns the index of a topic, adding the topic to the requested set if necessary.
    pub(super) fn topic_index(&mut self, name: &str) -> usize {
        if let Some(index) = self.topics.iter().position(|topic| topic.name == name) {
            return index;
        }
        self.topics.push(CachedTopic::unknown(name.to_owned()));
        self.needs_update = true;
        // Kafka differs: Kafka's client requests metadata for a new topic without waiting for the
        // backoff (`Metadata.requestUpdateForNewTopics`).
        self.equivalent_responses = 0;
        self.topics.len() - 1
    }

    pub(super) fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// Sets whether to request metadata for all topics or only for the topics that were added
    /// explicitly.
    pub(super) fn set_all_topics(&mut self, needs_all_topics: bool) {
        self.needs_update |= needs_all_topics && !self.needs_all_topics;
        self.needs_all_topics = needs_all_topics;
    }

    /// Returns the metadata version, which is the number of responses applied so far.
    pub(super) fn version(&self) -> u32 {
        self.version
    }

    pub(super) fn is_in_flight(&self) -> bool {
        self.is_in_flight
    }

    /// Returns whether a metadata request is due or in flight.
    pub(super) fn is_waiting(&self) -> bool {
        self.needs_update || self.is_in_flight
    }

    /// Returns the name and partition count of each existing topic.
    pub(super) fn existing_topics(&self) -> impl Iterator<Item = (&str, usize)> {
        let existing = self.topics.iter().filter(|topic| topic.id.is_some() && !topic.is_deleted);
        existing.map(|topic| (topic.name.as_str(), topic.partitions.len()))
    }

    /// Returns the topics that the last response reported as nonexistent.
    pub(super) fn missing_topics(&self) -> impl Iterator<Item = &str> {
        self.topics.iter().filter(|topic| topic.is_deleted).map(|topic| topic.name.as_str())
    }

    pub(super) fn name(&self, index: usize) -> Option<&str> {
        self.topics.get(index).map(|topic| topic.name.as_str())
    }

    /// Returns the name of the topic with the given ID, if known.
    pub(super) fn name_of(&self, id: TopicId) -> Option<&str> {
        self.topics.iter().find(|topic| topic.id == Some(id)).map(|topic| topic.name.as_str())
    }

    /// Returns the ID of the topic with the given name, if known.
    pub(super) fn id_of(&self, name: &str) -> Option<TopicId> {
        self.topics.iter().find(|topic| topic.name == name)?.id
    }

    /// Returns whether the last Metadata response listed the given broker.
    pub(super) fn has_broker(&self, broker: BrokerId) -> bool {
        self.brokers.contains(broker)
    }

    /// Marks the metadata as possibly stale, which triggers a refresh.
    pub(super) fn request_update(&mut self) {
        self.needs_update = true;
    }

    /// Sends a metadata request if a refresh is due, or sets the timer for the next refresh.
    pub(super) fn refresh_if_due<W>(
        &mut self,
        tag: W,
        connections: &mut Connections<W>,
        timers: &mut Timers<ClientTimer>,
        cx: &mut Context<'_>,
    ) {
        if self.is_in_flight {
            return;
        }
        let now = cx.mono();
        let expires_at =
            self.last_update.map_or(Instant::ZERO, |last_update| last_update.plus(self.max_age));
        // Even an urgent refresh waits for the backoff, so that a leaderless partition does not
        // cause a flood of requests.
        let due_at =
            if self.needs_update { self.next_allowed } else { expires_at.max(self.next_allowed) };
        if now < due_at {
            if timers.due(&ClientTimer::Metadata) != Some(due_at) {
                timers.set(ClientTimer::Metadata, due_at, cx.causal_context());
            }
            return;
        }
        timers.cancel(ClientTimer::Metadata);
        let broker = self.least_loaded_broker(connections, cx);
        // A request for all topics lists no topic names, so that the broker does not recreate a
        // deleted topic.
        let requested = self.topics.iter().filter(|_| !self.needs_all_topics);
        let topics = requested.map(|topic| topic.name.clone()).collect();
        (self.is_in_flight, self.requested_all_topics) = (true, self.needs_all_topics);
        let request = MetadataRequest {
            topics,
            all: self.needs_all_topics,
            may_create: self.allows_auto_create && !self.needs_all_topics,
        };
        connections.send(broker, request.into(), tag, timers, cx);
    }

    /// Returns the least loaded broker for a request that any broker can handle, breaking ties
    /// randomly. If no known broker is available, the client falls back to the bootstrap brokers
    /// (KIP-899).
    pub(super) fn least_loaded_broker<W>(
        &mut self,
        connections: &Connections<W>,
        cx: &mut Context<'_>,
    ) -> BrokerId {
        let mut candidates = connections.least_loaded(self.brokers);
        if candidates.is_empty() {
            self.rebootstrap();
            candidates = connections.least_loaded(self.bootstrap);
        }
        // Kafka differs: Kafka's client waits for a broker's reconnect backoff to expire. If all
        // brokers are backing off, the simulated client sends the request anyway.
        if candidates.is_empty() {
            candidates = self.bootstrap.iter().collect();
        }
        let index = cx.choose(
            ChoiceKind::Bootstrap,
            Subject::for_process(cx.process()),
            Distribution::one_of(candidates.len()),
        );
        let chosen = usize::try_from(index).ok().and_then(|index| candidates.get(index));
        *chosen.expect("there is at least one bootstrap broker, and the random index is in range")
    }

    /// Clears the known brokers and leaders. Leader epochs are kept, so that stale responses are
    /// still ignored.
    ///
    /// Kafka differs: the simulator also keeps the partition counts, so that a producer can
    /// continue to partition and queue records.
    fn rebootstrap(&mut self) {
        self.brokers = self.bootstrap;
        self.needs_update = true;
        for partition in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.leader = None;
        }
    }

    /// Schedules a retry after a metadata request was lost.
    pub(super) fn handle_lost_request(&mut self, cx: &mut Context<'_>) {
        self.is_in_flight = false;
        self.needs_update = true;
        self.equivalent_responses = self.equivalent_responses.saturating_add(1);
        self.schedule_next_update(cx);
    }

    /// Applies a Metadata response to the cache.
    pub(super) fn apply(
        &mut self,
        from: BrokerId,
        response: &MetadataResponse,
        cx: &mut Context<'_>,
    ) {
        self.is_in_flight = false;
        if self.needs_all_topics && !self.requested_all_topics {
            // The consumer subscribed to a pattern while this request was in flight, so the
            // response may omit matching topics.
            self.needs_update = true;
            return;
        }
        if response.brokers.is_empty() {
            // Ignore an empty broker list, which a newly started broker can return, because
            // applying it would make the client forget the cluster.
            self.needs_update = true;
            self.equivalent_responses = self.equivalent_responses.saturating_add(1);
            self.schedule_next_update(cx);
            return;
        }
        self.brokers = response.brokers;
        self.needs_update = false;
        self.last_update = Some(cx.mono());
        self.version = self.version.wrapping_add(1);
        let is_listed = |name: &str| {
            response.topics.iter().any(|received| received.name == name && received.error.is_none())
        };
        // If the client requested metadata for all topics, any topic missing from the response has
        // been deleted.
        if self.needs_all_topics {
            self.topics.iter_mut().for_each(|topic| topic.is_deleted = !is_listed(&topic.name));
        }
        let mut is_new = false;
        let mut known_count = 0;
        for received in &response.topics {
            let index = self.topics.iter().position(|topic| topic.name == received.name);
            if index.is_none() && self.needs_all_topics {
                self.topics.push(CachedTopic::unknown(received.name.clone()));
            }
            let Some(topic) = self.topics.iter_mut().find(|topic| topic.name == received.name)
            else {
                continue;
            };
            is_new |= topic.apply(received, self.tracks_topic_ids);
            known_count += u32::from(received.error.is_none());
            // Refresh the metadata again after a transient error, for example if a topic is still
            // being created or a partition has no leader. An invalid topic name is a permanent
            // error.
            let is_partial = received.error.is_some()
                || received.partitions.iter().any(|partition| partition.error.is_some());
            self.needs_update |=
                is_partial && topic.fatal_error != Some(ErrorCode::InvalidTopicException);
        }
        // The client may have started using more topics while the Metadata request was in flight.
        let is_in_response =
            |name: &str| response.topics.iter().any(|received| received.name == name);
        let is_unresolved =
            |topic: &CachedTopic| topic.id.is_none() && !is_in_response(&topic.name);
        self.needs_update |= !self.needs_all_topics && self.topics.iter().any(is_unresolved);
        self.equivalent_responses =
            if is_new { 0 } else { self.equivalent_responses.saturating_add(1) };
        self.schedule_next_update(cx);
        cx.emit(ClientFact::MetadataRefreshed { from, topics: known_count });
    }

    fn schedule_next_update(&mut self, cx: &mut Context<'_>) {
        let failures = self.equivalent_responses.max(1);
        // Kafka recomputes the jitter each time a client checks whether a refresh is due. A
        // producer checks for a due refresh only when its backoff expires, whereas a consumer
        // checks after every response. A consumer keeps receiving commit responses after its topic
        // has been deleted. The consumer therefore recomputes the jitter so often that it
        // effectively waits only for the minimum backoff.
        //
        // Kafka differs: Kafka recomputes the jitter for every metadata backoff. The simulator
        // models the resulting shorter backoff only after a topic is deleted, because the backoff
        // then determines which client discovers the recreated topic first.
        let is_topic_deleted =
            self.topics.iter().any(|topic| topic.id.is_some() && topic.is_deleted);
        let delay = if self.is_busy_without_topic && is_topic_deleted {
            self.backoff.min_delay_after(failures)
        } else {
            self.backoff.delay_after(failures, RetryKind::Metadata, cx)
        };
        self.next_allowed = cx.mono().plus(delay);
    }

    /// Applies the leader hint from an error response (KIP-951). Returns whether the hint was newer
    /// than the cached leader.
    pub(super) fn advance_leader(
        &mut self,
        partition: TopicPartition,
        received: LeaderIdAndEpoch,
    ) -> bool {
        let Some(topic) = self.topics.iter_mut().find(|topic| topic.id == Some(partition.topic))
        else {
            return false;
        };
        let Some(cached) = usize::try_from(partition.partition.0)
            .ok()
            .and_then(|index| topic.partitions.get_mut(index))
        else {
            return false;
        };
        // The hint may come from a former leader with stale metadata, so accept only a higher
        // epoch.
        let is_new = cached.epoch.is_none_or(|epoch| received.epoch > epoch);
        if is_new {
            *cached =
                CachedPartition { leader: Some(received.leader), epoch: Some(received.epoch) };
        }
        is_new
    }

    /// Handles a leader epoch that the client has seen in the log or in a committed offset. If that
    /// epoch is newer than the cached epoch, the cached leader is cleared and the metadata is
    /// refreshed. Without the refresh, the consumer might fetch from a former leader that does not
    /// have the offset, and then reset its position.
    pub(super) fn update_last_seen_epoch(&mut self, partition: TopicPartition, epoch: LeaderEpoch) {
        let topic = self.topics.iter_mut().find(|topic| topic.id == Some(partition.topic));
        let index = usize::try_from(partition.partition.0).ok();
        let cached = topic.zip(index).and_then(|(topic, index)| topic.partitions.get_mut(index));
        if cached.as_ref().is_none_or(|cached| cached.epoch.is_none_or(|cached| cached < epoch)) {
            self.needs_update = true;
            if let Some(cached) = cached {
                *cached = CachedPartition { leader: None, epoch: Some(epoch) };
            }
        }
    }

    /// Returns whether the client has received any metadata yet.
    pub(super) fn has_metadata(&self) -> bool {
        self.last_update.is_some()
    }

    /// Returns the ID of the topic at the given index, or `None` if the ID is not known yet.
    pub(super) fn topic(&self, index: usize) -> Option<TopicId> {
        self.topics.get(index)?.id
    }

    /// Returns the topic's error from the last response if the error is not transient.
    pub(super) fn topic_error(&self, index: usize) -> Option<ErrorCode> {
        self.topics.get(index)?.fatal_error
    }

    /// Returns whether the last response reported that the topic does not exist.
    pub(super) fn is_deleted(&self, index: usize) -> bool {
        self.topics.get(index).is_some_and(|topic| topic.is_deleted)
    }

    /// Returns the topic's partition count, or 0 if the count is not known yet.
    pub(super) fn partition_count(&self, index: usize) -> usize {
        self.topics.get(index).map_or(0, |topic| topic.partitions.len())
    }

    /// Returns the leader and leader epoch of a partition, if known.
    pub(super) fn leader(
        &self,
        index: usize,
        partition: PartitionIndex,
    ) -> Option<LeaderIdAndEpoch> {
        let cached = self.topics.get(index)?.partition(partition)?;
        Some(LeaderIdAndEpoch { leader: cached.leader?, epoch: cached.epoch? })
    }

    /// Moves the time of the last refresh. After a backward jump, the client cannot refresh its
    /// metadata until the clock has caught up.
    pub(crate) fn apply_jump(&mut self, jump: ClockJump) {
        let Some(last_update) = &mut self.last_update else { return };
        jump.apply(last_update);
        jump.apply(&mut self.next_allowed);
        self.needs_update |= u64::try_from(jump.by_us()).is_ok_and(|by| by >= self.max_age.0);
    }

    pub(super) fn skip_idle(&mut self, timers: &mut Timers<ClientTimer>, skip: &mut IdleSkip) {
        let Some(last_update) = self.last_update.as_mut().filter(|_| !self.needs_update) else {
            return;
        };
        timers.update_all(|timer, at, _| {
            if *timer == ClientTimer::Metadata {
                let before = *at;
                skip.repeating(at, before.since(*last_update), skip.last.settled);
                *last_update = last_update.plus(at.since(before));
            }
        });
    }
}

impl CachedTopic {
    fn unknown(name: String) -> Self {
        Self { name, id: None, partitions: Vec::new(), is_deleted: false, fatal_error: None }
    }

    fn partition(&self, partition: PartitionIndex) -> Option<&CachedPartition> {
        self.partitions.get(usize::try_from(partition.0).ok()?)
    }

    /// Applies the topic's entry in a Metadata response. Returns whether anything changed.
    fn apply(&mut self, received: &MetadataTopic, tracks_topic_ids: bool) -> bool {
        self.is_deleted = received.error == Some(ErrorCode::UnknownTopicOrPartition);
        self.fatal_error = received.error.filter(|code| {
            matches!(code, ErrorCode::InvalidTopicException | ErrorCode::TopicAuthorizationFailed)
        });
        if self.is_deleted {
            // Keep the leader epochs, because a lagging broker may still list the deleted topic.
            self.partitions.iter_mut().for_each(|partition| partition.leader = None);
        }
        if received.error.is_some() {
            return false;
        }
        let has_new_id = self.id != Some(received.id);
        if has_new_id {
            self.id = Some(received.id);
            if tracks_topic_ids {
                // The topic was recreated, so its leader epochs restart at 0 (KIP-516).
                self.partitions.clear();
            }
        }
        let mut is_new = has_new_id;
        // A topic's partition count never decreases, so a response with fewer partitions comes from
        // a lagging broker.
        if received.partitions.len() > self.partitions.len() {
            self.partitions.resize_with(received.partitions.len(), CachedPartition::default);
            is_new = true;
        }
        for received in &received.partitions {
            let index = usize::try_from(received.partition.0).ok();
            if let Some(cached) = index.and_then(|index| self.partitions.get_mut(index)) {
                is_new |= cached.advance(received);
            }
        }
        is_new
    }
}

impl CachedPartition {
    /// Applies the partition's entry in a Metadata response, unless the entry is older than the
    /// cached metadata. Returns whether anything changed.
    fn advance(&mut self, received: &MetadataPartition) -> bool {
        // An older leader epoch means that the responding broker has stale metadata (KIP-320).
        if self.epoch.is_some_and(|cached| received.leader_epoch < cached) {
            return false;
        }
        // Keep the epoch even if there is no leader, so that stale responses can still be detected.
        let leader = if received.error == Some(ErrorCode::LeaderNotAvailable) {
            None
        } else {
            received.leader
        };
        let now = Self { leader, epoch: Some(received.leader_epoch) };
        let is_new = *self != now;
        *self = now;
        assert!(self.epoch.is_some(), "partition metadata includes a leader epoch");
        is_new
    }
}
