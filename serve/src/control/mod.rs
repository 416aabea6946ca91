//! The operations that a test performs on a served cluster: inspecting it, waiting for conditions,
//! injecting faults and asking for a verdict. [`Served`](crate::Served) offers them to Rust, and
//! the control port offers them as JSON.
//!
//! Invariant: inspecting the cluster sends no request to it. An inspection therefore responds
//! immediately, even while brokers are down, and it does not appear in the trace.
//!
//! * `state` reads brokers, partitions and records, and `groups` tracks the consumer groups.
//! * `condition` parses and evaluates the conditions that a test can wait for.
//! * `topics` creates topics, `faults` injects and ends faults, and `outage` defines the outages.
//! * `input` writes a test's input, and `instances` starts and stops its application.
//! * `verdict` evaluates what the clients have done, and `doubts` finds the tests that tested too
//!   little.
//! * `port` accepts the connections of the control port, and `api` executes its JSON requests.

#[doc(hidden)]
pub mod api;
mod condition;
mod doubts;
mod faults;
mod groups;
mod input;
mod instances;
mod outage;
#[doc(hidden)]
pub mod port;
mod state;
mod topics;
mod verdict;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_core::config::{BrokerConfig, nearest};
use tribunal_core::event::TransactionalId;
use tribunal_core::ids::ProcessId;
use tribunal_core::live::Live;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;

use crate::Endpoints;
use crate::application::Observations;
use crate::host::SharedState;
use outage::FiredOutage;

pub use condition::Condition;
pub use faults::InjectedFault;
pub(crate) use groups::Groups;
pub use groups::{AssignedPartition, GroupDescription, GroupMember, GroupOffset};
pub use input::InputRecord;
pub(crate) use instances::{DEFAULT_APPLICATION, instance_number};
pub use outage::Outage;
#[doc(hidden)]
pub use outage::{OutageReport, OutageSchedule, OutageSpec, ProtocolEvent};
pub use state::{BrokerDescription, Isolation, PartitionDescription, TopicRecord};
pub(crate) use topics::create_internal_topics;
pub use topics::{TopicOptions, create_topic};

/// The shared state that a [`Watched`](crate::application::MonitoredHost) host keeps up to date.
#[derive(Debug)]
pub struct ClusterMonitor {
    pub(crate) observations: Rc<RefCell<Observations>>,
    pub(crate) groups: Rc<RefCell<Groups>>,
    /// The transactions that have ended but whose markers are still being written.
    pub(crate) completing: Rc<RefCell<BTreeSet<TransactionalId>>>,
    pub(crate) shared: Rc<SharedState>,
    /// The time at which a record was last acknowledged, fetched or committed.
    pub(crate) last_progress: Rc<Cell<Instant>>,
    pub(crate) endpoints: Endpoints,
}

/// Controls a served cluster. Each method takes the cluster's session, and must be called on the
/// thread that runs it.
#[derive(Debug)]
pub struct ClusterControl {
    pub(crate) monitor: ClusterMonitor,
    /// The scenario that the user gave for the cluster.
    scenario: Option<Scenario>,
    /// The name under which applications receive the brokers' addresses, for messages.
    address_name: String,
    /// The descriptions of the injected faults as the user wrote them, by fault number.
    fault_texts: BTreeMap<usize, String>,
    /// The numbers of the faults that last until they are healed.
    active_faults: BTreeSet<usize>,
    /// The processes that each crash or shutdown has stopped and that no `restart` has started
    /// since, by fault number.
    stopped: BTreeMap<usize, Vec<ProcessId>>,
    /// The numbers of the crashes and shutdowns that a `restart` undid before any client connected.
    reverted_faults: Vec<usize>,
    fired_outages: Vec<FiredOutage>,
    /// The number of input records without a key so far.
    keyless_inputs: usize,
    /// The texts that the verdicts with `only_new` have reported, and the number of lost records at
    /// the last of them.
    reported: (BTreeSet<String>, u64),
    /// The warnings about the cluster's settings.
    warnings: Vec<String>,
}

impl ClusterControl {
    /// `scenario` defines the cluster. `address_name` is the name under which applications receive
    /// the brokers' addresses, such as `KAFKA_BOOTSTRAP_SERVERS`.
    #[must_use]
    pub fn new(monitor: ClusterMonitor, scenario: Option<Scenario>, address_name: &str) -> Self {
        Self {
            monitor,
            scenario,
            address_name: address_name.to_owned(),
            fault_texts: BTreeMap::new(),
            active_faults: BTreeSet::new(),
            stopped: BTreeMap::new(),
            reverted_faults: Vec::new(),
            fired_outages: Vec::new(),
            keyless_inputs: 0,
            reported: Default::default(),
            warnings: Vec::new(),
        }
    }

    /// Sets the warnings about the cluster's settings, which the test kits show.
    #[doc(hidden)]
    #[must_use]
    pub fn with_warnings(self, warnings: Vec<String>) -> Self {
        Self { warnings, ..self }
    }

    /// Returns the observed behavior of the applications. Do not keep it borrowed while the cluster
    /// runs.
    #[must_use]
    pub fn observations(&self) -> &RefCell<Observations> {
        &self.monitor.observations
    }

    /// Returns whether a transaction's markers are still being written. The coordinator responds to
    /// a commit before it writes them, so the producer's `commitTransaction` can return before the
    /// records are readable.
    fn has_pending_markers(&self) -> bool {
        !self.monitor.completing.borrow().is_empty()
    }
}

/// The reason why an operation on a served cluster failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct ControlError {
    pub kind: ControlErrorKind,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ControlErrorKind {
    InvalidRequest,
    UnsupportedApi,
    /// The fault is invalid, or its target matches no process.
    InvalidFault,
    /// The topic or the partition does not exist.
    UnknownTopic,
    UnknownGroup,
    /// No replica of a partition is running, or the cluster has stopped.
    Unavailable,
    /// A condition does not hold.
    Timeout,
    /// The cluster rejected the operation, or a file could not be written.
    Rejected,
}

impl ControlErrorKind {
    /// Returns an error of this kind.
    pub fn error(self, message: impl Into<String>) -> ControlError {
        ControlError { kind: self, message: message.into() }
    }
}

impl From<ControlError> for String {
    fn from(error: ControlError) -> Self {
        error.message
    }
}

/// Returns a suggestion for a misspelled name, with a leading space, or an empty string if no known
/// name is similar.
fn suggestion(name: &str, known: &[String]) -> String {
    nearest(name, known.iter().map(String::as_str))
        .map(|closest| format!(" (did you mean `{closest}`?)"))
        .unwrap_or_default()
}

/// Returns the running brokers' state machines.
fn running_brokers(live: &Live) -> impl Iterator<Item = &tribunal_core::broker::Broker> {
    live.servers().filter_map(|(server, _)| live.world().node(server)?.broker())
}

/// Returns the time that the controller takes to detect a failed broker.
fn session_timeout(live: &Live) -> tribunal_core::time::Duration {
    let configs = live.servers().filter_map(|(server, _)| {
        Some(live.world().node(server)?.setup().config.broker_session_timeout)
    });
    configs.max().unwrap_or_else(|| {
        BrokerConfig::of(tribunal_core::config::Profile::Kafka).broker_session_timeout
    })
}
