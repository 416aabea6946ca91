//! Kafka's consumer. It reads partitions that it was assigned explicitly, or those that it is assigned as a member of a group, and
//! returns the records to its application, poll by poll. The application stands beside it: one that a scenario declares in
//! [`super::application`], a program of the user's in [`super::service`].
//!
//! | to understand | read |
//! |---|---|
//! | how answers and timers are dispatched | `answers` |
//! | positions and fetching | `reading`, then `position`, `lookup`, `fetcher` beside this folder |
//! | a poll | `poll` |
//! | committed offsets | `commits`, `committed` |
//! | finding the group's coordinator | `coordinator` |
//! | the membership, classic | `classic`, then `membership/classic` |
//! | the membership, KIP-848 | `consumer_protocol`, then `membership/consumer_protocol` |
//! | assigned and revoked partitions | `subscription`, `rebalance` |
//! | the application's other calls | `commands` |
//!
//! Each broker has at most one Fetch in flight, for all partitions read there whose buffer is empty.
//!
//! Invariant: the offsets that a partition's polls return are increasing, and none is skipped that the leader returned, until the
//! position is set anew or the partition is removed.
//!
//! Source: Kafka's `KafkaConsumer`, `ClassicKafkaConsumer`, `AsyncKafkaConsumer`; KIP-74, KIP-207, KIP-320, KIP-848, KIP-951.
//!
//! Kafka differs: after an error a partition waits for `retry.backoff.ms` before it is fetched again; there it is fetched again
//! at once.
//!
//! A leader may name a follower in the consumer's rack to fetch from (KIP-392). The consumer returns to the leader when the
//! follower answers with an error, is disconnected or lacks the offset, or after `metadata.max.age.ms`.
//!
//! Called by: its application. Not modelled: fetch sessions (KIP-227), interceptors.
//!
//! Tests: situations in `tests/machines/golden/client` (`consumer_*`, `group_*`); laws in
//! `tests/machines/properties/consumer.rs`.

mod answers;
mod classic;
mod commands;
pub(super) mod commits;
mod committed;
mod consumer_protocol;
mod coordinator;
mod notices;
pub(super) mod poll;
mod reading;
mod rebalance;
mod subscription;

use std::collections::VecDeque;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

pub use super::application::reader::Consumer;
use super::assignor::Assign;
use super::backoff::Backoff;
use super::connection::{ClientTimer, Connections};
use super::membership::{GroupRequest, JoinedGroup, ProtocolMember};
use super::metadata::{Metadata, MetadataSetup};
use super::position::AssignedPartition;
pub use super::setup::{ConsumerSetup, StartFrom};
use answers::ConsumerRequest;
use commits::{CommitId, Commits};
pub(super) use notices::{ConsumerNotice, Notices};
use subscription::SubscriptionState;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::{BrokerId, BrokerSet};
use tribunal_model::protocol::Response;
use tribunal_model::time::Timers;

#[derive(Clone, Debug)]
pub(super) struct KafkaConsumer {
    pub(super) setup: Arc<ConsumerSetup>,
    /// The assignors, for when it leads its group.
    assign: Assign,
    backoff: Backoff,
    metadata: Metadata,
    connections: Connections<ConsumerRequest>,
    pub(super) timers: Timers<ClientTimer>,
    /// The partitions it reads, by number. A partition that is taken again gets a new number, so that late answers about its
    /// former life are ignored.
    assigned: SortedMap<u32, AssignedPartition>,
    next_number: u32,
    fetching: BrokerSet,
    first_to_fetch: u32,
    /// The partitions with buffered records, in the order in which they are polled.
    ready: VecDeque<u32>,
    subscription: SubscriptionState,
    pub(super) group: Option<Box<JoinedGroup>>,
    commits: Commits,
    /// An answer to JoinGroup or SyncGroup that arrived while the application was busy.
    deferred_response: Option<(BrokerId, GroupRequest, Box<Response>)>,
    /// The application does something else than polling. To be kept up to date by it.
    pub(super) is_application_busy: bool,
    /// Commits are left to `enable.auto.commit`.
    pub(super) commits_by_itself: bool,
    /// The application needs the values of the records.
    pub(super) keeps_values: bool,
    /// The commits that have ended and that the application asked for, by number, with their errors.
    pub(super) answered_commits: Vec<(CommitId, Option<ErrorCode>)>,
    /// The process ends when the group has been left.
    ends_when_left: bool,
    /// What a service hears of its consumer; `None` for an application that a scenario declares.
    pub(super) notices: Option<Box<Notices>>,
}

impl KafkaConsumer {
    pub(super) fn new(setup: Arc<ConsumerSetup>, assign: Assign) -> Self {
        let config = &setup.config;
        let backoff = Backoff { initial: config.retry_backoff, max: config.retry_backoff_max };
        let mut metadata = Metadata::new(MetadataSetup {
            bootstrap: setup.bootstrap.clone(),
            topics: Vec::new(),
            max_age: config.metadata_max_age,
            backoff,
            may_create: config.allow_auto_create_topics,
            tracks_topic_ids: setup.variants.topic_ids == Switch::On,
            is_busy_without_topic: true,
        });
        let mut assigned = SortedMap::new();
        let mut next_number = 0;
        for (topic, index) in &setup.assign {
            assigned.insert(next_number, AssignedPartition::new(metadata.topic_index(topic), *index, setup.from));
            next_number += 1;
        }
        Self {
            assign,
            backoff,
            metadata,
            connections: Connections::new(config.request_timeout, backoff),
            timers: Timers::default(),
            assigned,
            next_number,
            fetching: BrokerSet::EMPTY,
            first_to_fetch: 0,
            ready: VecDeque::new(),
            subscription: SubscriptionState::AssignedPartition,
            commits: Commits::default(),
            group: JoinedGroup::of(config, &setup.name, backoff).map(Box::new),
            deferred_response: None,
            is_application_busy: false,
            commits_by_itself: true,
            keeps_values: false,
            answered_commits: Vec::new(),
            ends_when_left: false,
            notices: None,
            setup,
        }
    }

    /// The same consumer as one of several clients in a process, which has connections of its own.
    pub(super) fn into_client(self, number: u8) -> Self {
        let group = self.group.map(|group| Box::new(JoinedGroup { connections: group.connections.of_service(number), ..*group }));
        Self { connections: self.connections.of_service(number), group, ..self }
    }

    /// Sends what is due to the group's coordinator.
    pub(super) fn send_group(&mut self, cx: &mut Context<'_>) {
        if self.group.is_none() {
            return;
        }
        let is_needed = self.needs_membership() || self.commits.is_waiting() || self.needs_committed_offsets();
        if is_needed {
            self.find_coordinator(cx);
        }
        match self.group.as_ref().map(|group| &group.member) {
            Some(ProtocolMember::Classic(_)) => self.send_classic_heartbeat(cx),
            Some(ProtocolMember::Consumer(_)) => self.send_consumer_heartbeat(cx),
            None => {}
        }
        self.fetch_committed_offsets(cx);
        self.send_commits(cx);
    }

    /// Sends the look-ups, fetches and metadata requests that are due.
    pub(super) fn send_reads_and_metadata(&mut self, cx: &mut Context<'_>) {
        self.send_reads(cx);
        self.metadata.refresh_if_due(ConsumerRequest::Metadata, &mut self.connections, &mut self.timers, cx);
    }
}
