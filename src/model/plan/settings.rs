//! The settings of a scenario's processes.

use std::collections::BTreeMap;

use crate::config::{AutoOffsetReset, BrokerConfig, ConsumerConfig, ProducerConfig};
use crate::event::GroupId;
use crate::ids::ProcessId;
use crate::sorted::SortedMap;
use crate::time::Duration;

/// The static configuration of a scenario's processes, which its events do not show.
#[derive(Clone, Debug, PartialEq)]
pub struct ProcessSettings {
    /// The configuration of every server that is not in `servers`.
    pub cluster: BrokerConfig,
    pub servers: SortedMap<ProcessId, BrokerConfig>,
    pub producers: SortedMap<ProcessId, ProducerConfig>,
    /// The consumers, except those of share groups.
    pub consumers: SortedMap<ProcessId, ConsumerSettings>,
    /// The longest time that a disk without faults takes for one operation.
    pub disk_latency: Duration,
    /// Whether a server starts with another release than the cluster.
    pub has_mixed_releases: bool,
    /// Whether the controller notices an expired session only at a periodic check.
    pub checks_sessions_periodically: bool,
    /// Whether `flush.messages` applies to transaction markers in the run's revision.
    pub flushes_markers: bool,
    /// Whether a transactional offset commit renews the session of a member, as in some old traces.
    pub transactions_renew_sessions: bool,
    /// The time between two checks for expired producers on each server that has a timer for them.
    /// Other servers check along with retention.
    pub producer_check_intervals: SortedMap<ProcessId, Duration>,
}

impl Eq for ProcessSettings {}

impl ProcessSettings {
    pub fn server(&self, server: ProcessId) -> &BrokerConfig {
        self.servers.get(&server).unwrap_or(&self.cluster)
    }
}

/// The configuration of a consumer and the behavior of its application.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerSettings {
    pub config: ConsumerConfig,
    pub group: Option<GroupId>,
    pub uses_auto_commit: bool,
    /// Whether the application finishes every record before it polls again.
    pub is_synchronous: bool,
    /// The time that the application spends after the last record of a poll.
    pub per_poll: Duration,
}

/// The settings that limit the damage in a run. Services and external clients have no entries,
/// because a scenario does not contain their settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DamageBounds {
    /// The `retries` of each producer.
    pub retries: BTreeMap<ProcessId, u32>,
    /// The `max.in.flight.requests.per.connection` of each producer that waits for responses.
    pub max_in_flight: BTreeMap<ProcessId, u32>,
    /// The `auto.offset.reset` of each consumer.
    pub reset_policies: BTreeMap<ProcessId, AutoOffsetReset>,
}
