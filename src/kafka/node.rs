//! A server process, which runs a broker, a controller or both (`process.roles=broker,controller`).
//!
//! A node's roles follow from its process ID and the list of quorum voters: a broker that is listed
//! as a voter also runs a controller. Such a combined node routes each request according to the
//! type of connection on which it arrives. The controller receives quorum traffic and the requests
//! that brokers address to it. The broker receives all other requests. The two roles share one
//! disk, on which the controller has separate files. Both roles always stop or crash together. The
//! broker in a combined node does not fetch metadata, because the controller passes committed
//! metadata to it directly.
//!
//! Invariant: a node stores only its configuration, its state machines and its progress in passing
//! metadata to the broker.
//!
//! Source: Kafka's `KafkaRaftServer` and `SharedServer`.

use std::sync::Arc;

use crate::broker::{Broker, BrokerSetup};
use crate::controller::records::MetadataRecord;
use crate::controller::{Controller, ControllerSetup};
use crate::replica::Rules;
use tribunal_model::config::{BrokerConfig, TopicConfig, Variants};
use tribunal_model::context::{Command, Context, Disk, IdleSkip, Input, Machine, Message};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, Incarnation, Offset, ProcessId};
use tribunal_model::time::Instant;

/// The configuration of a server.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeSetup {
    /// The server's process ID, which is `ProcessId::Broker(_)` for a broker and
    /// `ProcessId::Controller(_)` for a controller.
    pub process: ProcessId,
    /// The initial voters of the quorum. A broker in this list also runs a controller, and a
    /// controller that is not in this list is an observer.
    pub controllers: Vec<ProcessId>,
    /// The server configuration.
    pub config: BrokerConfig,
    /// The default topic configuration.
    pub topic_defaults: TopicConfig,
    /// The variants, which are switches that select the behavior of older Kafka versions.
    pub variants: Variants,
}

/// One server process.
#[derive(Clone, Debug)]
pub struct Node {
    setup: Arc<NodeSetup>,
    roles: ServerRoles,
}

#[derive(Clone, Debug)]
enum ServerRoles {
    Broker(Box<Broker>),
    Controller(Box<Controller>),
    Combined(Box<CombinedServer>),
}

/// A broker and a controller in one process.
#[derive(Clone, Debug)]
struct CombinedServer {
    broker: Broker,
    controller: Controller,
    /// The offset (exclusive) up to which metadata has been passed to the broker.
    published_end: Offset,
    /// The quorum leader that was last reported to the broker.
    leader: Option<ProcessId>,
}

impl Node {
    /// Creates a server that has not started yet. The server loads its state from disk in its first
    /// simulation step.
    #[must_use]
    pub fn new(setup: Arc<NodeSetup>) -> Self {
        Self::with_rules(setup, Rules::default())
    }

    /// Like [`Node::new`], but replaces the default replication functions with `rules`.
    #[must_use]
    pub fn with_rules(setup: Arc<NodeSetup>, rules: Rules) -> Self {
        let is_voter = setup.controllers.contains(&setup.process);
        let roles = match setup.process {
            ProcessId::Broker(node_id) if is_voter => {
                ServerRoles::Combined(Box::new(CombinedServer {
                    broker: Broker::combined(broker_setup(&setup, node_id, rules)),
                    controller: Controller::new(Arc::new(setup.controller_setup())),
                    published_end: Offset::ZERO,
                    leader: None,
                }))
            }
            ProcessId::Broker(node_id) => {
                ServerRoles::Broker(Box::new(Broker::new(broker_setup(&setup, node_id, rules))))
            }
            ProcessId::Controller(_) => ServerRoles::Controller(Box::new(Controller::new(
                Arc::new(setup.controller_setup()),
            ))),
            ProcessId::World | ProcessId::Client(_) => {
                panic!("a server must be a broker or a controller")
            }
        };
        Self { setup, roles }
    }

    /// Sets the records that the metadata log of a new cluster starts with, such as the initial
    /// users and ACLs.
    #[must_use]
    pub fn formatted_with(mut self, records: &Arc<Vec<MetadataRecord>>) -> Self {
        match &mut self.roles {
            ServerRoles::Controller(controller) => {
                controller.bootstrap_records = Arc::clone(records);
            }
            ServerRoles::Combined(combined) => {
                combined.controller.bootstrap_records = Arc::clone(records);
            }
            ServerRoles::Broker(_) => {}
        }
        self
    }

    /// Returns the node's broker, if it runs one. Tests use this method to compare the state
    /// derived from the trace with the actual state.
    #[must_use]
    pub fn broker(&self) -> Option<&Broker> {
        match &self.roles {
            ServerRoles::Broker(broker) => Some(broker),
            ServerRoles::Combined(combined) => Some(&combined.broker),
            ServerRoles::Controller(_) => None,
        }
    }

    /// Returns the node's controller, if it runs one. Tests use this method to compare the state
    /// derived from the trace with the actual state.
    #[must_use]
    pub fn controller(&self) -> Option<&Controller> {
        match &self.roles {
            ServerRoles::Controller(controller) => Some(controller),
            ServerRoles::Combined(combined) => Some(&combined.controller),
            ServerRoles::Broker(_) => None,
        }
    }

    /// Returns the configuration that the server started with.
    #[must_use]
    pub fn setup(&self) -> &Arc<NodeSetup> {
        &self.setup
    }
}

fn broker_setup(setup: &NodeSetup, node_id: BrokerId, rules: Rules) -> BrokerSetup {
    BrokerSetup {
        me: node_id,
        controllers: setup.controllers.clone(),
        config: setup.config.clone(),
        topic_defaults: setup.topic_defaults.clone(),
        variants: setup.variants,
        rules,
    }
}

impl NodeSetup {
    /// Returns the controller's part of the configuration, which is the same on every server of a
    /// cluster except for the process ID.
    #[must_use]
    pub fn controller_setup(&self) -> ControllerSetup {
        ControllerSetup {
            me: self.process,
            voters: self.controllers.clone(),
            config: self.config.clone(),
            topic_defaults: self.topic_defaults.clone(),
            variants: self.variants,
        }
    }
}

impl Machine for Node {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        // Every disk is formatted at the first startup. On later startups, a disk is empty only if
        // it has been replaced (`KafkaRaftServer.initializeLogDirs`).
        let is_first_incarnation = cx.incarnation() <= Incarnation(1);
        let is_rejected = !self.setup.variants.formats_disks.is_on() && !is_first_incarnation;
        if is_rejected && matches!(input, Input::Started) && cx.folders().is_empty() {
            return cx.halt(
                "no `meta.properties` found, so the log directory must be formatted with \
                 kafka-storage.sh format"
                    .into(),
            );
        }
        match &mut self.roles {
            ServerRoles::Broker(broker) => broker.step(input, cx),
            ServerRoles::Controller(controller) => controller.step(input, cx),
            ServerRoles::Combined(combined) => combined.step(input, cx),
        }
    }

    fn next_heartbeat(&self) -> Option<Instant> {
        match &self.roles {
            ServerRoles::Broker(broker) => broker.next_heartbeat(),
            ServerRoles::Controller(_) => None,
            ServerRoles::Combined(combined) => combined.running_broker()?.next_heartbeat(),
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        match &self.roles {
            ServerRoles::Broker(broker) => broker.next_deadline(),
            ServerRoles::Controller(controller) => controller.next_deadline(),
            ServerRoles::Combined(combined) => combined.next_deadline(),
        }
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        match &mut self.roles {
            ServerRoles::Broker(broker) => broker.skip_idle(skip),
            ServerRoles::Controller(controller) => controller.skip_idle(skip),
            ServerRoles::Combined(combined) => {
                combined.broker.skip_idle(skip);
                combined.controller.skip_idle(skip);
            }
        }
    }
}

impl Machine for CombinedServer {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        if self.broker.has_stopped() {
            return self.step_without_broker(input, cx);
        }
        match input {
            Input::Started => {
                self.controller.step(Input::Started, cx);
                self.broker.step(Input::Started, cx);
            }
            Input::Message(message) if is_for_controller(&message) => {
                self.controller.step(Input::Message(message), cx);
            }
            Input::Message(message) => self.broker.step(Input::Message(message), cx),
            Input::Heartbeat(_) => self.broker.step(input, cx),
            Input::Deadline => {
                if is_due(self.controller.next_deadline(), cx) {
                    self.controller.step(Input::Deadline, cx);
                }
                if is_due(self.broker.next_deadline(), cx) {
                    self.broker.step(Input::Deadline, cx);
                }
            }
            // Shut down the broker first. A broker's controlled shutdown requires the active
            // controller, which may be running in the same process.
            Input::Command(command) => self.broker.step(Input::Command(command), cx),
        }
        if !self.broker.has_stopped() {
            self.publish_metadata(cx);
        }
        if self.broker.has_stopped() {
            self.controller.step(Input::Command(Command::ShutDown), cx);
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        let broker = self.running_broker().and_then(Broker::next_deadline);
        [broker, self.controller.next_deadline()].into_iter().flatten().min()
    }
}

impl CombinedServer {
    fn running_broker(&self) -> Option<&Broker> {
        (!self.broker.has_stopped()).then_some(&self.broker)
    }

    /// Handles an input while the controller waits for the next leader of the quorum.
    ///
    /// Kafka differs: the broker's connections close only when the process exits, so a request to
    /// the stopped broker fails then and not immediately.
    fn step_without_broker(&mut self, input: Input, cx: &mut Context<'_>) {
        match &input {
            Input::Message(message) if is_for_controller(message) => {
                self.controller.step(input, cx);
            }
            Input::Deadline => self.controller.step(input, cx),
            _ => {}
        }
    }

    /// Passes newly committed metadata and the current quorum leader to the broker.
    fn publish_metadata(&mut self, cx: &mut Context<'_>) {
        let (end, leader) = (self.controller.committed_end(), self.controller.quorum_leader());
        if end <= self.published_end && leader == self.leader {
            return;
        }
        let Some(drained) = self.controller.read_committed_metadata(self.published_end, cx) else {
            return;
        };
        (self.published_end, self.leader) = (self.published_end.max(end), leader);
        self.broker.apply_local_metadata(drained, self.published_end, leader, cx);
    }
}

/// Returns whether a combined node should route a message to its controller, which handles quorum
/// traffic and requests addressed to the controller.
fn is_for_controller(message: &Message) -> bool {
    match message {
        Message::Request { reply_to, .. } => match reply_to.purpose {
            Purpose::Quorum
            | Purpose::MetadataFetcher
            | Purpose::Heartbeat
            | Purpose::ToController => true,
            Purpose::Client
            | Purpose::Fetcher
            | Purpose::Coordinator
            | Purpose::Producer
            | Purpose::Transactions
            | Purpose::Markers
            | Purpose::ShareState
            | Purpose::Service(_)
            | Purpose::ServiceCoordinator(_) => false,
        },
        Message::Response { purpose, .. }
        | Message::Disconnected { purpose, .. }
        | Message::Unconnected { purpose, .. } => *purpose == Purpose::Quorum,
    }
}

fn is_due(deadline: Option<Instant>, cx: &Context<'_>) -> bool {
    deadline.is_some_and(|deadline| deadline <= cx.mono())
}
