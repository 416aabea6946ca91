//! The Kafka consumer, which fetches records from its assigned partitions and returns them to the
//! application through polls.
//!
//! Partitions are assigned either manually by the application or by a consumer group. The consumer
//! first determines each partition's starting position from a `seek` call, the group's committed
//! offset or `auto.offset.reset`. The consumer then fetches records from that position into a
//! buffer, and each poll drains the buffer and advances the position. The consumer keeps at most
//! one Fetch request in flight per broker. The request covers each partition on that broker whose
//! buffer is empty.
//!
//! A leader can redirect the consumer to a follower in the consumer's rack (KIP-392). The consumer
//! returns to the leader after `metadata.max.age.ms`, or earlier if the follower returns an error,
//! disconnects or does not have the requested offset.
//!
//! The application is separate from the consumer. [`super::application`] implements the
//! applications that scenarios declare, and [`super::service`] exposes the consumer to user
//! programs.
//!
//! Invariant: polls return a partition's records in increasing offset order, without skipping any
//! fetched record. This guarantee holds until the position is reset or the partition is unassigned.
//!
//! Source: Kafka's `KafkaConsumer`, `ClassicKafkaConsumer` and `AsyncKafkaConsumer`; KIP-74,
//! KIP-207, KIP-320, KIP-848, KIP-951.
//!
//! Kafka differs: Kafka's consumer fetches a partition again immediately after an error, whereas
//! the simulated consumer waits for `retry.backoff.ms`.
//!
//! This module does not model fetch sessions (KIP-227) or interceptors.
//!
//! | Topic | File |
//! |---|---|
//! | Dispatching responses and timers | `dispatch` |
//! | Positions and fetching | `fetch`, then `position`, `lookup` and `fetcher` in the parent directory |
//! | Polling | `poll` |
//! | Committed offsets | `commits`, `offset_fetch` |
//! | Coordinator discovery | `coordinator` |
//! | The classic group protocol | `classic`, then `membership/classic` |
//! | The consumer group protocol (KIP-848) | `consumer_protocol`, then `membership/consumer_protocol` |
//! | Assigning and revoking partitions | `subscription`, `rebalance` |
//! | Other consumer calls | `commands` |
//! | The parts that only services use | `notifications`, `queues`, `service_assignment` |
//!
//! Tests: golden scripts in `tests/machines/golden/client` (`consumer_*`, `group_*`); property
//! tests in `tests/machines/properties/consumer.rs`.

mod classic;
mod commands;
pub(super) mod commits;
mod consumer_protocol;
mod coordinator;
mod dispatch;
mod fetch;
mod notifications;
mod offset_fetch;
pub(super) mod poll;
mod queues;
mod rebalance;
mod service_assignment;
mod subscription;
mod waits;

use std::collections::VecDeque;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

pub use super::application::consumer_process::Consumer;
use super::assignor::{Assign, ReplicaRacks};
use super::backoff::Backoff;
use super::connection::{ClientTimer, Connections};
use super::membership::{GroupRequest, JoinedGroup, ProtocolMember};
use super::metadata::{Metadata, MetadataSetup};
use super::position::AssignedPartition;
pub use super::setup::{ConsumerSetup, StartFrom};
use commits::{CommitId, Commits};
use dispatch::ConsumerRequest;
pub(super) use notifications::{ConsumerNotification, Notifications};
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
    /// The assignor function that the consumer runs when it is the group leader.
    assign: Assign,
    replica_racks: ReplicaRacks,
    backoff: Backoff,
    metadata: Metadata,
    connections: Connections<ConsumerRequest>,
    pub(super) timers: Timers<ClientTimer>,
    /// The assigned partitions, keyed by local ID. A partition gets a new ID each time it is
    /// assigned, so that late responses from an earlier assignment are ignored.
    assigned: SortedMap<u32, AssignedPartition>,
    next_local_id: u32,
    fetching: BrokerSet,
    first_to_fetch: u32,
    /// The list of the last completed fetch, whose memory the next fetch reuses.
    spare_requested: Vec<super::fetcher::RequestedPartition>,
    /// The partitions that have buffered records, in the order in which polls drain them.
    ready: VecDeque<u32>,
    subscription: SubscriptionState,
    pub(super) group: Option<Box<JoinedGroup>>,
    commits: Commits,
    /// A JoinGroup or SyncGroup response that arrived while the application was busy.
    deferred_response: Option<(BrokerId, GroupRequest, Box<Response>)>,
    /// Whether the application is busy with work other than polling. The application is responsible
    /// for updating `is_application_busy`.
    pub(super) is_application_busy: bool,
    /// Whether the application needs record values.
    pub(super) keeps_values: bool,
    /// The application's completed synchronous commits, each with its error, if any.
    pub(super) completed_commits: Vec<(CommitId, Option<ErrorCode>)>,
    /// Whether the process exits once the consumer has left the group.
    exits_after_leave: bool,
    /// The notifications for the user program that owns this consumer, or `None` if the consumer is
    /// declared in a scenario.
    pub(super) notifications: Option<Box<Notifications>>,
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
            allows_auto_create: config.allow_auto_create_topics,
            tracks_topic_ids: setup.variants.topic_ids == Switch::On,
            is_busy_without_topic: true,
        });
        let mut assigned = SortedMap::new();
        let mut next_local_id = 0;
        for (topic, index) in &setup.assign {
            assigned.insert(
                next_local_id,
                AssignedPartition::new(metadata.topic_index(topic), *index, setup.from),
            );
            next_local_id += 1;
        }
        Self {
            assign,
            replica_racks: ReplicaRacks::default(),
            backoff,
            metadata,
            connections: Connections::new(config.request_timeout, backoff),
            timers: Timers::default(),
            assigned,
            next_local_id,
            fetching: BrokerSet::EMPTY,
            first_to_fetch: 0,
            spare_requested: Vec::new(),
            ready: VecDeque::new(),
            subscription: SubscriptionState::Manual,
            commits: Commits::default(),
            group: JoinedGroup::from_config(config, &setup.name, backoff).map(Box::new),
            deferred_response: None,
            is_application_busy: false,
            keeps_values: false,
            completed_commits: Vec::new(),
            exits_after_leave: false,
            notifications: None,
            setup,
        }
    }

    /// Gives the consumer separate connections, so that it can share a process with other clients.
    pub(super) fn into_client(self, client_index: u8) -> Self {
        let group = self.group.map(|group| {
            Box::new(JoinedGroup {
                connections: group.connections.for_service(client_index),
                ..*group
            })
        });
        Self { connections: self.connections.for_service(client_index), group, ..self }
    }

    /// Sends any pending requests to the group coordinator.
    pub(super) fn send_group_requests(&mut self, cx: &mut Context<'_>) {
        if self.group.is_none() {
            return;
        }
        let is_needed =
            self.needs_membership() || self.commits.is_waiting() || self.needs_committed_offsets();
        if is_needed {
            self.find_coordinator(cx);
        }
        match self.group.as_ref().map(|group| &group.member) {
            Some(ProtocolMember::Classic(_)) => self.send_classic_heartbeat(cx),
            Some(ProtocolMember::Consumer(_)) => {
                // The heartbeat releases a revoked partition to its next owner, so a commit for
                // that partition must arrive first.
                // Kafka differs: `RequestManagers` sends every commit first, but the order matters
                // only in this case.
                if self.has_commit_for_revoked_partition() {
                    self.send_commits(cx);
                }
                self.send_consumer_heartbeat(cx);
            }
            None => {}
        }
        self.fetch_committed_offsets(cx);
        self.send_commits(cx);
    }

    /// Sends the offset lookups, fetches and metadata requests that are due.
    pub(super) fn send_fetches_and_metadata(&mut self, cx: &mut Context<'_>) {
        self.send_fetches(cx);
        self.metadata.refresh_if_due(
            ConsumerRequest::Metadata,
            &mut self.connections,
            &mut self.timers,
            cx,
        );
    }
}
