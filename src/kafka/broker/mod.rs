//! A broker: serves clients and followers, replicates from other leaders, and acts on the metadata log as far as it has read it.
//!
//! * `core`: what all parts share.
//! * [`router`]: the dispatch of requests. One file per API: [`produce`], [`fetch`], [`list_offsets`],
//!   [`offset_for_leader_epoch`], [`metadata`], `delete_records`, `describe_configs`; [`forwarding`] passes requests on to the
//!   controller.
//! * `security`: passwords and rights, before the dispatch.
//! * `coordination`: FindCoordinator. [`groups`], `transactions`: the coordinators of groups and of transactions.
//! * `verification`: whether a batch may begin a transaction. `peers`: the requests to other brokers about transactions.
//! * `auto_topics`: topics that are created on demand. `producer_ids`: the identities of idempotent producers.
//! * [`release`]: completing requests that wait.
//! * `shutdown`: the end of a clean shutdown.
//! * [`lifecycle`]: registration and heartbeats. A broker leads no partition before it is registered and has caught up with the
//!   metadata.
//! * `dynamic`: dynamic configuration.
//! * `source`: where the metadata comes from, and how it is applied.
//! * [`roles`]: what changes of the metadata mean for the replicas here.
//! * [`logs`]: loading, creating and failing the logs on the disks; the checkpoints.
//! * [`replicator`]: one fetcher per leader.
//! * [`alter_partition`]: sending ISR proposals to the controller.
//! * `retention`, `cleaner`: deletion and compaction of logs.
//! * [`upkeep`]: periodic tasks: the ISR check, the high-watermark checkpoint.
//!
//! Invariant: it acts on its own image of the metadata, which may lag: it rejects requests for partitions that it does not lead
//! there, and serves those that it still leads there.
//!
//! Source: Kafka's `BrokerServer`, `KafkaApis`, `ReplicaManager`. Called by: `node`.
//!
//! Not modelled: several listeners, quotas, fetch sessions (KIP-227), request queues and threads.
//!
//! Tests: situations in `tests/machines/golden/replica-cluster`, `tests/machines/golden/recovery_broker`,
//! `tests/machines/cluster.rs`, `tests/machines/broker_keeping.rs`; laws in `tests/machines/properties/metadata_log.rs`,
//! `tests/machines/properties/view.rs`.

pub mod alter_partition;
mod auto_topics;
mod cleaner;
mod coordination;
mod core;
mod delete_records;
mod describe_configs;
mod dynamic;
pub mod fetch;
pub mod forwarding;
pub mod groups;
pub mod lifecycle;
pub mod list_offsets;
pub mod logs;
mod marker_channels;
pub mod metadata;
pub mod offset_for_leader_epoch;
mod peers;
pub mod produce;
mod producer_ids;
mod refusal;
pub mod release;
pub mod replicator;
mod retention;
pub mod roles;
pub mod router;
mod security;
mod shutdown;
mod source;
mod transactions;
pub mod upkeep;
mod verification;

use crate::controller::guard::Guard;
use crate::controller::image::MetadataImage;
use crate::raft::{Observer, ObserverSetup};
use crate::replica::{Partitions, Purgatory, Rules};
use tribunal_model::config::{BrokerConfig, TopicConfig, Variants};
use tribunal_model::context::{Command, Context, Input, Machine, Message};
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
use lifecycle::{Lifecycle, LifecycleStep};
use producer_ids::ProducerIdSource;
use replicator::Replicator;
use roles::NewPartitions;
use source::MetadataSource;
use transactions::Transactions;
use upkeep::Upkeep;

#[derive(Clone, Debug)]
pub struct BrokerSetup {
    pub me: BrokerId,
    /// The voters of the metadata quorum.
    pub controllers: Vec<ProcessId>,
    pub config: BrokerConfig,
    pub topic_defaults: TopicConfig,
    /// Which historical versions of Kafka's rules apply.
    pub variants: Variants,
    /// The replication rules that an experiment can replace.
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
    upkeep: Upkeep,
    cleaner: Cleaner,
    groups: Groups,
    auto_topics: AutoTopics,
    producer_ids: ProducerIdSource,
    transactions: Transactions,
    new_partitions: NewPartitions,
    guard: Guard,
}

impl Broker {
    /// A broker before its first turn, in which it reads its disks.
    #[must_use]
    pub fn new(setup: BrokerSetup) -> Self {
        let observer = ObserverSetup { me: setup.me, voters: setup.controllers.clone(), config: setup.config.clone() };
        Self::with_source(setup, MetadataSource::Fetched(Box::new(Observer::new(observer))))
    }

    /// A broker in the same process as a controller, which passes the metadata to it ([`Broker::take_metadata`]).
    #[must_use]
    pub fn combined(setup: BrokerSetup) -> Self {
        Self::with_source(setup, MetadataSource::HandedIn { end: Offset::ZERO, leader: None })
    }

    fn with_source(setup: BrokerSetup, metadata: MetadataSource) -> Self {
        Self {
            core: BrokerCore::new(setup, metadata),
            purgatory: Purgatory::default(),
            lifecycle: Lifecycle::default(),
            replicator: Replicator::default(),
            alter_partitions: AlterPartitions::default(),
            forwarding: Forwarding::default(),
            upkeep: Upkeep::default(),
            cleaner: Cleaner::default(),
            groups: Groups::default(),
            auto_topics: AutoTopics::default(),
            producer_ids: ProducerIdSource::default(),
            transactions: Transactions::default(),
            new_partitions: NewPartitions::default(),
            guard: Guard::default(),
        }
    }

    /// The metadata as far as this broker has applied it.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        &self.core.image
    }

    /// Its effective configuration.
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
            // Kafka's broker opens its port when it is unfenced for the first time; before, connections are refused.
            Message::Request { reply_to, .. } if !self.lifecycle.is_port_open() => cx.disconnect(reply_to),
            Message::Request { reply_to, request, .. } if cx.peer().is_some() => self.route_guarded(reply_to, request, cx),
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
                self.follow_metadata(cx);
            }
            Purpose::Heartbeat => {
                let step = self.lifecycle.handle_response(&self.core, correlation, &response, cx);
                self.live_on(step, cx);
            }
            Purpose::ToController => self.handle_controller_response(correlation, response, cx),
            Purpose::Transactions => self.handle_peer_response(correlation, &response, cx),
            Purpose::Markers => self.handle_markers_response(from, &response, cx),
            Purpose::Client
            | Purpose::Quorum
            | Purpose::Coordinator
            | Purpose::Producer
            | Purpose::Service(_)
            | Purpose::ServiceCoordinator(_) => {
                panic!("a broker has no connection of this kind")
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
            Purpose::Client
            | Purpose::Quorum
            | Purpose::Coordinator
            | Purpose::Producer
            | Purpose::Service(_)
            | Purpose::ServiceCoordinator(_) => {
                panic!("a broker has no connection of this kind")
            }
        }
    }

    fn handle_heartbeat_deadline(&mut self, cx: &mut Context<'_>) {
        let step = self.lifecycle.handle_deadline(&self.core, cx);
        self.live_on(step, cx);
    }

    /// Does what the broker's life requires of all its parts.
    fn live_on(&mut self, step: LifecycleStep, cx: &mut Context<'_>) {
        match step {
            LifecycleStep::None => {}
            LifecycleStep::TakeRoles => {
                self.take_all_roles(cx);
                self.lifecycle.send(&self.core, cx);
            }
            LifecycleStep::ShutDown => self.finish_shutdown(cx),
        }
    }

    /// Handles all timers. Those that are not due do nothing.
    fn handle_deadline(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        if self.core.metadata.next_deadline().is_some_and(|at| at <= now) {
            if let Some(observer) = self.core.metadata.observer() {
                observer.handle_deadline(cx);
            }
            self.follow_metadata(cx);
        }
        self.create_waiting_logs(cx);
        // New metadata comes first: the other timers act on the newest roles.
        self.release_expired(cx);
        self.handle_heartbeat_deadline(cx);
        self.handle_replication_deadline(cx);
        self.handle_alter_partition_deadline(cx);
        self.forwarding.handle_deadline(&self.core, cx);
        self.handle_upkeep_deadline(cx);
        self.handle_group_deadline(cx);
        self.handle_transaction_deadline(cx);
    }
}

impl Machine for Broker {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Started => self.start(cx),
            Input::Message(message) => self.handle_message(message, cx),
            Input::Deadline => self.handle_deadline(cx),
            Input::Heartbeat(None) => self.handle_heartbeat_deadline(cx),
            Input::Heartbeat(Some(message)) => self.handle_message(message, cx),
            Input::Command(Command::ShutDown) => {
                let step = self.lifecycle.begin_shutdown(&self.core, cx);
                self.live_on(step, cx);
            }
            Input::Command(_) => panic!("the scenario gives such commands to clients only"),
        }
        self.settle_disks(cx);
        self.guard.amend_replies(cx);
    }

    /// In Kafka heartbeats have their own thread and connection, which need no disk: a broker whose disk hangs stays registered,
    /// and keeps leading partitions that it cannot serve.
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
            self.upkeep.next_deadline(),
            self.groups.next_deadline(),
            self.transactions.next_deadline(),
            self.new_partitions.next_deadline(),
        ];
        // After every turn. Plain numbers are compared without a branch.
        let never = Instant(u64::MAX);
        Some(deadlines.into_iter().fold(never, |first, at| first.min(at.unwrap_or(never)))).filter(|first| *first != never)
    }
}
