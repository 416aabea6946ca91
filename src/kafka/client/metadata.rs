//! A client's metadata: the brokers, and for each partition of its topics the leader with its epoch.
//!
//! It is requested at the start, after an error that means it is stale, and when it is older than `metadata.max.age.ms`; from the
//! least loaded known broker. If no known broker is available, the client starts again with the bootstrap brokers (KIP-899).
//!
//! Invariant: as long as a topic id is the same, the known leader epoch of a partition never decreases (KIP-320): an answer from
//! a broker that lags behind changes nothing.
//!
//! Source: Kafka's `Metadata` and `NetworkClient.DefaultMetadataUpdater`; KIP-320, KIP-516, KIP-899, KIP-951.
//!
//! Called by: producer, consumer and admin, after every input.
//!
//! Not modelled: removal of unused topics (`metadata.max.idle.ms`).

use super::backoff::{Backoff, Reason};
use super::connection::{ClientTimer, Connections};
use tribunal_model::choice::{ChoiceKind, Odds, Subject};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ClientFact;
use tribunal_model::ids::{BrokerId, BrokerSet, LeaderEpoch, PartitionIndex, TopicId, TopicPartition};
use tribunal_model::protocol::{LeaderIdAndEpoch, MetadataPartition, MetadataRequest, MetadataResponse, MetadataTopic};
use tribunal_model::time::{Duration, Instant, Timers};

/// The configuration of a client's metadata.
#[derive(Clone, Debug)]
pub(super) struct MetadataSetup {
    /// `bootstrap.servers`.
    pub(super) bootstrap: Vec<BrokerId>,
    pub(super) topics: Vec<String>,
    /// `metadata.max.age.ms`.
    pub(super) max_age: Duration,
    /// The back-off between two requests.
    pub(super) backoff: Backoff,
    /// Whether the broker may create the topics (`allow.auto.create.topics`).
    pub(super) may_create: bool,
    /// Whether the client distinguishes a topic from a later one of the same name (KIP-516). If not, it ignores the leader epochs
    /// of the new topic until they exceed those of the old one.
    pub(super) tracks_topic_ids: bool,
    /// Whether the client has other requests under way while it waits for a topic that was deleted.
    pub(super) is_busy_without_topic: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct KnownPartition {
    leader: Option<BrokerId>,
    epoch: Option<LeaderEpoch>,
}

/// A requested topic; without an id until the first answer about it.
#[derive(Clone, Debug)]
struct KnownTopic {
    name: String,
    id: Option<TopicId>,
    partitions: Vec<KnownPartition>,
    /// The last answer said that the topic does not exist.
    is_deleted: bool,
    /// A broker said that the name is not valid, or that this client may not know about the topic.
    refusal: Option<ErrorCode>,
}

#[derive(Clone, Debug)]
pub(super) struct Metadata {
    bootstrap: BrokerSet,
    brokers: BrokerSet,
    topics: Vec<KnownTopic>,
    max_age: Duration,
    backoff: Backoff,
    may_create: bool,
    tracks_topic_ids: bool,
    is_busy_without_topic: bool,
    needs_all_topics: bool,
    version: u32,
    needs_update: bool,
    is_in_flight: bool,
    /// Consecutive answers without news, and failures: the next request backs off accordingly.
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
            topics: setup.topics.into_iter().map(KnownTopic::unknown).collect(),
            max_age: setup.max_age,
            backoff: setup.backoff,
            may_create: setup.may_create,
            tracks_topic_ids: setup.tracks_topic_ids,
            is_busy_without_topic: setup.is_busy_without_topic,
            needs_all_topics: false,
            version: 0,
            needs_update: true,
            is_in_flight: false,
            equivalent_responses: 0,
            next_allowed: Instant::ZERO,
            last_update: None,
        }
    }

    /// The index of a topic, which is added if it is not requested yet.
    pub(super) fn topic_index(&mut self, name: &str) -> usize {
        if let Some(index) = self.topics.iter().position(|topic| topic.name == name) {
            return index;
        }
        self.topics.push(KnownTopic::unknown(name.to_owned()));
        self.needs_update = true;
        // Kafka differs: there the request for a new topic does not wait for the back-off (`Metadata.requestUpdateForNewTopics`).
        self.equivalent_responses = 0;
        self.topics.len() - 1
    }

    pub(super) fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// Whether to request all topics or only the added ones.
    pub(super) fn set_all_topics(&mut self, needs_all_topics: bool) {
        self.needs_update |= needs_all_topics && !self.needs_all_topics;
        self.needs_all_topics = needs_all_topics;
    }

    /// The number of answers so far.
    pub(super) fn version(&self) -> u32 {
        self.version
    }

    /// Whether a request is due or in flight.
    pub(super) fn is_waiting(&self) -> bool {
        self.needs_update || self.is_in_flight
    }

    /// The existing topics with their numbers of partitions.
    pub(super) fn existing(&self) -> impl Iterator<Item = (&str, usize)> {
        let existing = self.topics.iter().filter(|topic| topic.id.is_some() && !topic.is_deleted);
        existing.map(|topic| (topic.name.as_str(), topic.partitions.len()))
    }

    /// The topics that do not exist, by the last answer.
    pub(super) fn missing(&self) -> impl Iterator<Item = &str> {
        self.topics.iter().filter(|topic| topic.is_deleted).map(|topic| topic.name.as_str())
    }

    pub(super) fn name(&self, index: usize) -> Option<&str> {
        self.topics.get(index).map(|topic| topic.name.as_str())
    }

    /// The name of the topic with this id, if known.
    pub(super) fn name_of(&self, id: TopicId) -> Option<&str> {
        self.topics.iter().find(|topic| topic.id == Some(id)).map(|topic| topic.name.as_str())
    }

    /// The id of the topic with this name, if known.
    pub(super) fn id_of(&self, name: &str) -> Option<TopicId> {
        self.topics.iter().find(|topic| topic.name == name)?.id
    }

    /// Whether the last answer listed this broker.
    pub(super) fn has_broker(&self, broker: BrokerId) -> bool {
        self.brokers.contains(broker)
    }

    /// The metadata is, or may be, stale.
    pub(super) fn request_update(&mut self) {
        self.needs_update = true;
    }

    /// Sends a request if one is due, and otherwise sets the timer for the next one.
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
        let too_old = self.last_update.map_or(Instant::ZERO, |last_update| last_update.plus(self.max_age));
        // Even an urgent request waits for the back-off, so that a partition without a leader does not cause one request after
        // the other.
        let due_at = if self.needs_update { self.next_allowed } else { too_old.max(self.next_allowed) };
        if now < due_at {
            if timers.due(&ClientTimer::Metadata) != Some(due_at) {
                timers.set(ClientTimer::Metadata, due_at, cx.trail());
            }
            return;
        }
        timers.cancel(ClientTimer::Metadata);
        let broker = self.least_loaded_broker(connections, cx);
        // A request for all topics names none, so that the broker does not create a deleted topic again.
        let named = self.topics.iter().filter(|_| !self.needs_all_topics);
        let topics = named.map(|topic| topic.name.clone()).collect();
        self.is_in_flight = true;
        let request = MetadataRequest { topics, all: self.needs_all_topics, may_create: self.may_create && !self.needs_all_topics };
        connections.send(broker, request.into(), tag, timers, cx);
    }

    /// The least loaded broker, for requests that any broker can answer; chosen at random among equals. If none is available, the
    /// client starts again with the bootstrap brokers (KIP-899).
    pub(super) fn least_loaded_broker<W>(&mut self, connections: &Connections<W>, cx: &mut Context<'_>) -> BrokerId {
        let mut candidates = connections.least_loaded(self.brokers);
        if candidates.is_empty() {
            self.rebootstrap();
            candidates = connections.least_loaded(self.bootstrap);
        }
        // Kafka differs: there the request waits until the back-off of a broker is over; here it is sent in spite of it.
        if candidates.is_empty() {
            candidates = self.bootstrap.iter().collect();
        }
        let index = cx.choose(ChoiceKind::Bootstrap, Subject::of(cx.process()), Odds::one_of(candidates.len()));
        let chosen = usize::try_from(index).ok().and_then(|index| candidates.get(index));
        *chosen.expect("a client has at least one bootstrap broker, and a choice is within its odds")
    }

    /// Forgets brokers and leaders. The leader epochs are kept, so that older answers are still ignored.
    ///
    /// Kafka differs: the numbers of partitions are kept, too, so that a producer goes on to partition and queue its records.
    fn rebootstrap(&mut self) {
        self.brokers = self.bootstrap;
        self.needs_update = true;
        for partition in self.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.leader = None;
        }
    }

    /// The request was lost.
    pub(super) fn lost(&mut self, cx: &mut Context<'_>) {
        self.is_in_flight = false;
        self.needs_update = true;
        self.equivalent_responses = self.equivalent_responses.saturating_add(1);
        self.schedule_next_update(cx);
    }

    /// Applies an answer.
    pub(super) fn apply(&mut self, from: BrokerId, response: &MetadataResponse, cx: &mut Context<'_>) {
        self.is_in_flight = false;
        if response.brokers.is_empty() {
            // A broker that has just started knows no brokers yet: its answer would make the client forget the cluster.
            self.needs_update = true;
            self.equivalent_responses = self.equivalent_responses.saturating_add(1);
            self.schedule_next_update(cx);
            return;
        }
        self.brokers = response.brokers;
        self.needs_update = false;
        self.last_update = Some(cx.mono());
        self.version = self.version.wrapping_add(1);
        let is_listed = |name: &str| response.topics.iter().any(|received| received.name == name && received.error.is_none());
        // An answer about all topics leaves out those that are deleted.
        if self.needs_all_topics {
            self.topics.iter_mut().for_each(|topic| topic.is_deleted = !is_listed(&topic.name));
        }
        let mut is_new = false;
        let mut known = 0;
        for received in &response.topics {
            let index = self.topics.iter().position(|topic| topic.name == received.name);
            if index.is_none() && self.needs_all_topics {
                self.topics.push(KnownTopic::unknown(received.name.clone()));
            }
            let Some(topic) = self.topics.iter_mut().find(|topic| topic.name == received.name) else { continue };
            is_new |= topic.apply(received, self.tracks_topic_ids);
            known += u32::from(received.error.is_none());
            // An error may pass soon (a topic that is being created, a partition without a leader). An invalid name never will.
            let is_partial = received.error.is_some() || received.partitions.iter().any(|partition| partition.error.is_some());
            self.needs_update |= is_partial && topic.refusal != Some(ErrorCode::InvalidTopicException);
        }
        // Topics may have been added while the request was in flight.
        let is_in_response = |name: &str| response.topics.iter().any(|received| received.name == name);
        let is_unanswered = |topic: &KnownTopic| topic.id.is_none() && !is_in_response(&topic.name);
        self.needs_update |= !self.needs_all_topics && self.topics.iter().any(is_unanswered);
        self.equivalent_responses = if is_new { 0 } else { self.equivalent_responses.saturating_add(1) };
        self.schedule_next_update(cx);
        cx.emit(ClientFact::MetadataRefreshed { from, topics: known });
    }

    fn schedule_next_update(&mut self, cx: &mut Context<'_>) {
        let failures = self.equivalent_responses.max(1);
        // Kafka draws the jitter again whenever the client looks whether a request is due. A consumer looks at every answer, and it goes
        // on to commit while its topic is gone: the shortest wait wins. A producer looks when its wait is over.
        // Kafka differs: there it is so in every wait. It decides something only here: who finds first a topic that is made again.
        let is_topic_gone = self.topics.iter().any(|topic| topic.id.is_some() && topic.is_deleted);
        let wait = if self.is_busy_without_topic && is_topic_gone {
            self.backoff.shortest_after(failures)
        } else {
            self.backoff.after(failures, Reason::Metadata, cx)
        };
        self.next_allowed = cx.mono().plus(wait);
    }

    /// Applies the leader that an error response named (KIP-951). Returns whether it was new.
    pub(super) fn advance_leader(&mut self, partition: TopicPartition, received: LeaderIdAndEpoch) -> bool {
        let Some(topic) = self.topics.iter_mut().find(|topic| topic.id == Some(partition.topic)) else { return false };
        let Some(known) = usize::try_from(partition.partition.0).ok().and_then(|index| topic.partitions.get_mut(index)) else {
            return false;
        };
        // An error may come from a broker that was the leader before the known one.
        let is_new = known.epoch.is_none_or(|epoch| received.epoch > epoch);
        if is_new {
            *known = KnownPartition { leader: Some(received.leader), epoch: Some(received.epoch) };
        }
        is_new
    }

    /// A record or a committed offset has this leader epoch: if it is newer than the known one, the metadata is stale. The known leader is
    /// one of the past then. It may not know the offset, and the consumer would begin anew.
    pub(super) fn note_epoch(&mut self, partition: TopicPartition, epoch: LeaderEpoch) {
        let topic = self.topics.iter_mut().find(|topic| topic.id == Some(partition.topic));
        let index = usize::try_from(partition.partition.0).ok();
        let known = topic.zip(index).and_then(|(topic, index)| topic.partitions.get_mut(index));
        if known.as_ref().is_none_or(|known| known.epoch.is_none_or(|known| known < epoch)) {
            self.needs_update = true;
            if let Some(known) = known {
                *known = KnownPartition { leader: None, epoch: Some(epoch) };
            }
        }
    }

    /// Whether any request was answered.
    pub(super) fn is_known(&self) -> bool {
        self.last_update.is_some()
    }

    /// The id of a topic by its index; `None` before it is known.
    pub(super) fn topic(&self, index: usize) -> Option<TopicId> {
        self.topics.get(index)?.id
    }

    /// The error of the last answer about a topic, if waiting does not help.
    pub(super) fn refusal(&self, index: usize) -> Option<ErrorCode> {
        self.topics.get(index)?.refusal
    }

    /// Whether the last answer said that the topic does not exist.
    pub(super) fn is_deleted(&self, index: usize) -> bool {
        self.topics.get(index).is_some_and(|topic| topic.is_deleted)
    }

    /// The number of partitions; 0 before it is known.
    pub(super) fn partition_count(&self, index: usize) -> usize {
        self.topics.get(index).map_or(0, |topic| topic.partitions.len())
    }

    /// The leader of a partition with its epoch, if known.
    pub(super) fn leader(&self, index: usize, partition: PartitionIndex) -> Option<LeaderIdAndEpoch> {
        let known = self.topics.get(index)?.partition(partition)?;
        Some(LeaderIdAndEpoch { leader: known.leader?, epoch: known.epoch? })
    }
}

impl KnownTopic {
    fn unknown(name: String) -> Self {
        Self { name, id: None, partitions: Vec::new(), is_deleted: false, refusal: None }
    }

    fn partition(&self, partition: PartitionIndex) -> Option<&KnownPartition> {
        self.partitions.get(usize::try_from(partition.0).ok()?)
    }

    /// Applies an answer about the topic. Returns whether anything was new.
    fn apply(&mut self, received: &MetadataTopic, tracks_topic_ids: bool) -> bool {
        self.is_deleted = received.error == Some(ErrorCode::UnknownTopicOrPartition);
        self.refusal =
            received.error.filter(|code| matches!(code, ErrorCode::InvalidTopicException | ErrorCode::TopicAuthorizationFailed));
        if self.is_deleted {
            // The epochs are kept: a broker that lags behind may still list the deleted topic.
            self.partitions.iter_mut().for_each(|partition| partition.leader = None);
        }
        if received.error.is_some() {
            return false;
        }
        let has_new_id = self.id != Some(received.id);
        if has_new_id {
            self.id = Some(received.id);
            if tracks_topic_ids {
                // A new topic of the same name: its leader epochs start again at 0 (KIP-516).
                self.partitions.clear();
            }
        }
        let mut is_new = has_new_id;
        // A topic never loses partitions, so a shorter answer comes from a broker that lags behind.
        if received.partitions.len() > self.partitions.len() {
            self.partitions.resize_with(received.partitions.len(), KnownPartition::default);
            is_new = true;
        }
        for received in &received.partitions {
            let index = usize::try_from(received.partition.0).ok();
            if let Some(known) = index.and_then(|index| self.partitions.get_mut(index)) {
                is_new |= known.advance(received);
            }
        }
        is_new
    }
}

impl KnownPartition {
    /// Applies an answer about the partition, unless it is older than what is known. Returns whether it was new.
    fn advance(&mut self, received: &MetadataPartition) -> bool {
        // The answering broker lags behind (KIP-320).
        if self.epoch.is_some_and(|known| received.leader_epoch < known) {
            return false;
        }
        // The epoch is kept without the leader, so that older answers are still recognised.
        let leader = if received.error == Some(ErrorCode::LeaderNotAvailable) { None } else { received.leader };
        let now = Self { leader, epoch: Some(received.leader_epoch) };
        let is_new = *self != now;
        *self = now;
        assert!(self.epoch.is_some(), "metadata of a partition has a leader epoch");
        is_new
    }
}
