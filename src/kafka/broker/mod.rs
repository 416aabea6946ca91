//! The Kafka broker, which stores partition replicas and serves clients and other brokers.
//!
//! At startup, a broker loads its logs from disk, registers with the controller and starts reading
//! the metadata log. The metadata assigns replicas to the broker and specifies which of them are
//! leaders. A broker does not lead any partition until it has registered and caught up with the
//! metadata. The broker then sends regular heartbeats. If the heartbeats stop, the controller
//! fences the broker and elects other leaders.
//!
//! As a leader, the broker appends the records from Produce requests and serves Fetch requests from
//! consumers and followers. The broker tracks each follower's progress, advances the high watermark
//! and proposes ISR changes to the controller. A request that cannot be completed yet, such as a
//! Produce request with `acks=all`, waits in the purgatory. As a follower, the broker runs one
//! fetcher for each leader and appends the fetched records to its own logs.
//!
//! The broker also hosts the group coordinator and the transaction coordinator, and forwards
//! administrative requests to the controller. Periodic tasks remove lagging followers from the ISR,
//! write checkpoints, and apply retention and compaction.
//!
//! Invariant: a broker acts only on its own metadata image, which may be stale. If the image names
//! this broker as a partition's leader, the broker serves the partition even after the controller
//! has elected another leader. Requests for other partitions are rejected.
//!
//! Source: Kafka's `BrokerServer`, `KafkaApis`, `ReplicaManager`.
//!
//! Not modeled: multiple listeners, fetch sessions (KIP-227), request queues and threads.
//!
//! * `core` holds the state that all components share.
//! * `security` authenticates and authorizes each request, and [`router`] then dispatches the
//!   request.
//! * `quotas` throttles the clients that exceed their produce or fetch quotas.
//! * [`produce`], [`fetch`], [`list_offsets`], [`offset_for_leader_epoch`], [`metadata`],
//!   `delete_records` and `describe_configs` each handle one API.
//! * [`forwarding`] forwards requests to the controller, and [`delayed_operations`] completes
//!   delayed requests.
//! * `coordination` handles FindCoordinator requests. [`groups`] and `transactions` host the two
//!   coordinators.
//! * `share` serves share groups and hosts the share coordinator.
//! * `verification` checks whether a batch may start a transaction, and `peers` sends those checks
//!   to other brokers.
//! * `auto_topics` creates topics automatically, and `producer_ids` assigns IDs to idempotent
//!   producers.
//! * [`lifecycle`] handles registration and heartbeats, and the `shutdown` module performs the
//!   final step of a clean shutdown.
//! * `metadata_source` receives and applies metadata. [`roles`] updates the local replicas, and
//!   `dynamic_config` updates the configuration.
//! * [`logs`] manages the log directories and their checkpoints.
//! * [`replicator`] fetches from leaders, and [`alter_partition`] sends ISR proposals to the
//!   controller.
//! * [`periodic_tasks`] schedules the periodic tasks, including `retention` and the log `cleaner`.
//!
//! Tests: golden scripts in `tests/machines/golden/replica-cluster`,
//! `tests/machines/golden/recovery_broker`, `tests/machines/cluster.rs`,
//! `tests/machines/broker_cleanup.rs`; property tests in
//! `tests/machines/properties/metadata_log.rs`, `tests/machines/properties/view.rs`.

pub mod alter_partition;
mod auto_topics;
mod cleaner;
mod coordination;
mod core;
pub mod delayed_operations;
mod delete_records;
mod describe_configs;
mod dynamic_config;
pub mod fetch;
pub mod forwarding;
pub mod groups;
pub mod lifecycle;
pub mod list_offsets;
pub mod logs;
mod marker_channels;
pub mod metadata;
mod metadata_source;
pub mod offset_for_leader_epoch;
mod partition_errors;
mod peers;
pub mod periodic_tasks;
pub mod produce;
mod producer_ids;
mod quotas;
pub mod replicator;
mod retention;
pub mod roles;
pub mod router;
mod security;
mod share;
mod shutdown;
mod transactions;
pub(crate) mod unused_files;
mod verification;
pub(crate) mod waits;

#[doc(hidden)]
pub use lifecycle::REGISTRATION_TIMED_OUT;

use crate::controller::authorization::Authorizer;
use crate::controller::image::MetadataImage;
use crate::raft::{Observer, ObserverSetup};
use crate::replica::{Partitions, Purgatory, Rules};
use tribunal_model::config::{BrokerConfig, TopicConfig, Variants};
use tribunal_model::context::{Command, Context, IdleSkip, Input, JumpDetector, Machine, Message};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, CorrelationId, Offset, ProcessId};
use tribunal_model::protocol::Response;
use tribunal_model::time::Instant;

use self::core::BrokerCore;
use alter_partition::AlterPartitions;
use auto_topics::AutoTopics;
use cleaner::Cleaner;
use forwarding::Forwarding;
use groups::Groups;
use lifecycle::{Lifecycle, LifecycleAction};
use metadata_source::MetadataSource;
use periodic_tasks::PeriodicTasks;
use producer_ids::ProducerIdSource;
use quotas::Quotas;
use replicator::Replicator;
use roles::NewPartitions;
use share::ShareManager;
use transactions::Transactions;

#[derive(Clone, Debug)]
pub struct BrokerSetup {
    pub me: BrokerId,
    /// The voters of the metadata quorum.
    pub controllers: Vec<ProcessId>,
    pub config: BrokerConfig,
    pub topic_defaults: TopicConfig,
    /// The variants, which are switches that select the behavior of older Kafka versions.
    pub variants: Variants,
    /// The replication functions that users can replace with their own implementations.
    pub rules: Rules,
}

#[derive(Clone, Debug)]
pub struct Broker {
    core: BrokerCore,
    purgatory: Purgatory,
    lifecycle: Lifecycle,
    replicator: Replicator,
    alter_partitions: AlterPartitions,
    forwarding: Forwarding,
    periodic_tasks: PeriodicTasks,
    cleaner: Cleaner,
    groups: Groups,
    auto_topics: AutoTopics,
    producer_ids: ProducerIdSource,
    transactions: Transactions,
    new_partitions: NewPartitions,
    authorizer: Authorizer,
    quotas: Quotas,
    jumps: JumpDetector,
    shares: Option<Box<ShareManager>>,
    has_stopped: bool,
}

impl Broker {
    /// Creates a broker that has not started yet. The broker reads its disks in its first step.
    #[must_use]
    pub fn new(setup: BrokerSetup) -> Self {
        let observer = ObserverSetup {
            me: setup.me,
            voters: setup.controllers.clone(),
            config: setup.config.clone(),
        };
        Self::with_source(setup, MetadataSource::Fetched(Box::new(Observer::new(observer))))
    }

    /// Creates a broker that shares a process with a controller and receives its metadata through
    /// [`Broker::apply_local_metadata`].
    #[must_use]
    pub fn combined(setup: BrokerSetup) -> Self {
        Self::with_source(setup, MetadataSource::Local { end: Offset::ZERO, leader: None })
    }

    fn with_source(setup: BrokerSetup, metadata: MetadataSource) -> Self {
        Self {
            core: BrokerCore::new(setup, metadata),
            has_stopped: false,
            purgatory: Purgatory::default(),
            lifecycle: Lifecycle::default(),
            replicator: Replicator::default(),
            alter_partitions: AlterPartitions::default(),
            forwarding: Forwarding::default(),
            periodic_tasks: PeriodicTasks::default(),
            cleaner: Cleaner::default(),
            groups: Groups::default(),
            auto_topics: AutoTopics::default(),
            producer_ids: ProducerIdSource::default(),
            transactions: Transactions::default(),
            new_partitions: NewPartitions::default(),
            authorizer: Authorizer::default(),
            quotas: Quotas::default(),
            shares: None,
            jumps: JumpDetector::default(),
        }
    }

    /// Returns the metadata that this broker has applied so far.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        &self.core.image
    }

    /// Returns the broker's effective configuration.
    #[must_use]
    pub fn config(&self) -> &BrokerConfig {
        &self.core.setup.config
    }

    #[must_use]
    pub fn partitions(&self) -> &Partitions {
        &self.core.partitions
    }

    fn handle_message(&mut self, message: Message, cx: &mut Context<'_>) {
        match message {
            // A Kafka broker refuses connections until it has been unfenced for the first time.
            Message::Request { reply_to, .. } if !self.lifecycle.is_port_open() => {
                cx.disconnect(reply_to);
            }
            Message::Request { reply_to, request, .. } if cx.peer().is_some() => {
                self.authorize_and_route(reply_to, request, cx);
            }
            Message::Request { from: _, reply_to, request } => self.route(reply_to, request, cx),
            Message::Response { from, purpose, correlation, response } => {
                self.handle_response(from, purpose, correlation, response, cx);
            }
            Message::Disconnected { from, purpose } | Message::Unconnected { from, purpose } => {
                self.handle_disconnect(from, purpose, cx);
            }
        }
    }

    fn handle_response(
        &mut self,
        from: ProcessId,
        purpose: Purpose,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        match purpose {
            Purpose::Fetcher => self.handle_replication_response(from, correlation, response, cx),
            Purpose::MetadataFetcher => {
                if let Some(observer) = self.core.metadata.observer() {
                    observer.handle_response(from, correlation, response, cx);
                }
                self.apply_fetched_metadata(cx);
            }
            Purpose::Heartbeat => {
                let step = self.lifecycle.handle_response(&self.core, correlation, &response, cx);
                self.apply_lifecycle_action(step, cx);
            }
            Purpose::ToController => self.handle_controller_response(correlation, response, cx),
            Purpose::Transactions => self.handle_peer_response(correlation, &response, cx),
            Purpose::Markers => self.handle_markers_response(from, &response, cx),
            Purpose::ShareState => self.handle_share_state_response(correlation, response, cx),
            Purpose::Client
            | Purpose::Quorum
            | Purpose::Coordinator
            | Purpose::Producer
            | Purpose::Service(_)
            | Purpose::ServiceCoordinator(_) => {
                panic!("a broker never opens a connection for this purpose")
            }
        }
    }

    fn handle_disconnect(&mut self, from: ProcessId, purpose: Purpose, cx: &mut Context<'_>) {
        match purpose {
            Purpose::Fetcher => self.handle_fetcher_disconnect(from, cx),
            Purpose::MetadataFetcher => {
                if let Some(observer) = self.core.metadata.observer() {
                    observer.handle_disconnect(from, cx);
                }
            }
            Purpose::Heartbeat => self.lifecycle.handle_disconnect(&self.core, cx),
            Purpose::ToController => self.handle_controller_disconnect(cx),
            Purpose::Transactions => self.handle_peer_disconnect(from, cx),
            Purpose::Markers => self.handle_markers_disconnect(from, cx),
            Purpose::ShareState => self.handle_share_state_disconnect(from, cx),
            Purpose::Client
            | Purpose::Quorum
            | Purpose::Coordinator
            | Purpose::Producer
            | Purpose::Service(_)
            | Purpose::ServiceCoordinator(_) => {
                panic!("a broker never opens a connection for this purpose")
            }
        }
    }

    fn handle_heartbeat_deadline(&mut self, cx: &mut Context<'_>) {
        let step = self.lifecycle.handle_deadline(&self.core, cx);
        self.apply_lifecycle_action(step, cx);
    }

    /// Performs the broker-wide action that a lifecycle transition requires.
    fn apply_lifecycle_action(&mut self, step: LifecycleAction, cx: &mut Context<'_>) {
        match step {
            LifecycleAction::None => {}
            LifecycleAction::ApplyRoles => {
                self.apply_all_roles(cx);
                self.lifecycle.send(&self.core, cx);
            }
            LifecycleAction::ShutDown => self.finish_shutdown(cx),
        }
    }

    /// Runs every timer that is due.
    fn handle_deadline(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        if self.core.metadata.next_deadline().is_some_and(|at| at <= now) {
            if let Some(observer) = self.core.metadata.observer() {
                observer.handle_deadline(cx);
            }
            self.apply_fetched_metadata(cx);
        }
        self.create_waiting_logs(cx);
        // New metadata has already been applied, so the remaining timers see each replica's current
        // leader or follower role.
        self.complete_expired(cx);
        self.handle_heartbeat_deadline(cx);
        self.handle_replication_deadline(cx);
        self.handle_alter_partition_deadline(cx);
        self.forwarding.handle_deadline(&self.core, cx);
        self.run_periodic_tasks(cx);
        self.handle_group_deadline(cx);
        self.handle_transaction_deadline(cx);
        self.handle_share_deadline(cx);
    }
}

/// Returns the earlier of two optional deadlines.
#[inline]
fn earlier(first: Option<Instant>, second: Option<Instant>) -> Option<Instant> {
    match (first, second) {
        (Some(first), Some(second)) => Some(first.min(second)),
        _ => first.or(second),
    }
}

impl Machine for Broker {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        if let Some(jump) = self.jumps.detect(cx) {
            self.core.partitions.iter_mut().for_each(|replica| replica.apply_jump(jump));
            self.replicator.apply_jump(jump);
            self.groups.coordinator.apply_jump(jump);
        }
        match input {
            Input::Started => self.start(cx),
            Input::Message(message) => self.handle_message(message, cx),
            Input::Deadline => self.handle_deadline(cx),
            Input::Heartbeat(None) => self.handle_heartbeat_deadline(cx),
            Input::Heartbeat(Some(message)) => self.handle_message(message, cx),
            Input::Command(Command::ShutDown) => {
                let step = self.lifecycle.begin_shutdown(&self.core, cx);
                self.apply_lifecycle_action(step, cx);
            }
            Input::Command(Command::RemoveMember(group, member)) => {
                self.with_group_coordinator(cx, |coordinator, ctx| {
                    coordinator.remove_member(&group, &member, ctx);
                });
            }
            Input::Command(Command::ConnectionClosed(connection)) => {
                self.handle_closed_connection(connection, cx);
            }
            Input::Command(_) => panic!("scenarios send this command only to clients"),
        }
        self.update_disk_state(cx);
        self.authorizer.filter_responses(cx);
        self.quotas.charge_responses(cx);
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        if let Some(observer) = self.core.metadata.observer() {
            observer.skip_idle(skip);
        }
        if !skip.is_probe {
            self.core.partitions.iter_mut().for_each(|replica| replica.skip_idle(skip));
        }
        self.purgatory.skip_idle(skip);
        self.lifecycle.skip_idle(skip);
        self.replicator.skip_idle(skip);
        let BrokerSetup { config, variants, .. } = &*self.core.setup;
        self.periodic_tasks.skip_idle(config, skip);
        self.groups.coordinator.skip_idle(config, variants.offset_expiry, skip);
        self.transactions.coordinator.skip_idle(config, skip);
        if let Some(shares) = &mut self.shares {
            shares.skip_idle(skip);
        }
        let requests = [
            self.alter_partitions.next_deadline(),
            self.forwarding.next_deadline(),
            self.transactions.markers.next_deadline(),
            self.transactions.peers.next_deadline(),
        ];
        skip.require(requests.iter().all(Option::is_none));
    }

    /// Returns the next heartbeat deadline. In Kafka, heartbeats use a dedicated thread and
    /// connection and do not touch the disk. A broker with a stalled disk therefore stays
    /// registered and keeps leading partitions that it cannot serve.
    fn next_heartbeat(&self) -> Option<Instant> {
        self.lifecycle.next_heartbeat()
    }

    fn next_deadline(&self) -> Option<Instant> {
        let deadlines = [
            self.core.metadata.next_deadline(),
            self.purgatory.next_deadline(),
            self.lifecycle.next_deadline(),
            self.replicator.next_deadline(),
            self.alter_partitions.next_deadline(),
            self.forwarding.next_deadline(),
            self.periodic_tasks.next_deadline(),
            self.groups.next_deadline(),
            self.transactions.next_deadline(),
            self.new_partitions.next_deadline(),
            self.shares.as_ref().and_then(|shares| shares.next_deadline()),
        ];
        // This method runs after every call to `step`, so it avoids branches by comparing plain
        // integers instead of `Option` values.
        let never = Instant(u64::MAX);
        Some(deadlines.into_iter().fold(never, |first, at| first.min(at.unwrap_or(never))))
            .filter(|first| *first != never)
    }
}
