//! The timeouts and planned faults of a scenario, which its events do not show.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{ClientPlan, DamageBounds, ProcessSettings, RecoveryPlan};
use crate::ids::ProcessId;
use crate::time::Duration;

/// The settings that extend a run's [`Guarantees`](super::Guarantees). With the default value,
/// every deadline is `heal-time`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tolerances {
    #[doc(hidden)]
    pub plan: RecoveryPlan,
    #[doc(hidden)]
    pub clients: ClientPlan,
    /// The time that each process may need to recover from a fault.
    pub recovery: BTreeMap<ProcessId, Deadline>,
    /// The time that the metadata quorum may need to elect a leader, and that brokers may need to
    /// find that leader.
    pub election: Option<Deadline>,
    /// The `max.poll.interval.ms` of each consumer, which limits a rebalance and the wait for a
    /// JoinGroup response.
    pub rebalance: BTreeMap<ProcessId, Duration>,
    /// The `metadata.max.age.ms` of each consumer, which limits the time until the consumer finds a
    /// new partition.
    pub metadata_age: BTreeMap<ProcessId, Duration>,
    /// The `metadata.max.age.ms` of each consumer that assigns partitions by rack (KIP-881).
    pub rack_refresh: BTreeMap<ProcessId, Duration>,
    #[doc(hidden)]
    pub bounds: DamageBounds,
    /// Whether a scripted fault destroys synced data on a broker. Random faults stay within what
    /// Kafka tolerates.
    pub has_scripted_disk_loss: bool,
    /// The settings from which the obligations of the processes follow, if they are known.
    #[doc(hidden)]
    pub settings: Option<Arc<ProcessSettings>>,
    /// Whether a jump of the wall clock moves deadlines, which it does not in some stored traces.
    pub has_wall_clock_timers: bool,
}

impl Tolerances {
    /// Returns the longest time that a recovery may take in addition to `heal-time`.
    #[doc(hidden)]
    pub fn longest(&self) -> Duration {
        let deadlines =
            self.recovery.values().chain(&self.election).map(|deadline| deadline.length);
        deadlines
            .chain(self.rebalance.values().chain(self.metadata_age.values()).copied())
            .max()
            .unwrap_or_default()
    }
}

/// The time that a recovery may take, and the setting that contributes most to that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deadline {
    pub length: Duration,
    pub setting: &'static str,
}

impl Deadline {
    /// Returns the deadline for a recovery in which the given timeouts expire one after another.
    #[must_use]
    pub fn sum(timeouts: &[(&'static str, Duration)]) -> Self {
        let length = timeouts.iter().fold(Duration::ZERO, |sum, (_, timeout)| sum.plus(*timeout));
        let longest = timeouts.iter().max_by_key(|(_, timeout)| *timeout);
        Self { length, setting: longest.map_or("heal-time", |(setting, _)| setting) }
    }
}
