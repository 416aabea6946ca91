//! The processes and the racks of a cluster.

use crate::model::types::{Cluster, ServerSpec};
use crate::resolve::consumers::CONSUMER_PROTOCOL;
use tribunal_model::config::Release;
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::time::Instant;

/// The start time of a spare broker, which only a fault can start.
pub(crate) const NEVER: Instant = Instant(u64::MAX);

impl Cluster {
    /// Returns the lowest broker ID.
    #[must_use]
    pub fn first_broker(&self) -> BrokerId {
        self.broker_ids().next().unwrap_or(BrokerId(1))
    }

    /// Returns the IDs of all brokers in ascending order. Spare brokers are included and come last.
    pub fn broker_ids(&self) -> impl Iterator<Item = BrokerId> + use<> {
        // Unless the IDs are 1, 2 and so on, every broker has an entry in `servers`. `Cluster` has
        // no field for the IDs, because a new field would break code that constructs a `Cluster`.
        let listed = self.servers.iter().filter_map(|spec| {
            if let ProcessId::Broker(id) = spec.process { Some(id) } else { None }
        });
        let mut ids: Vec<BrokerId> = listed.collect();
        ids.sort_unstable();
        if ids.len() != usize::from(self.brokers) {
            let first = if ids.first() == Some(&BrokerId(0)) { 0 } else { 1 };
            ids = (first..).take(usize::from(self.brokers)).map(BrokerId).collect();
        }
        ids.into_iter()
    }

    /// Returns the IDs of the brokers that are not spare brokers, in ascending order.
    pub fn initial_broker_ids(&self) -> impl Iterator<Item = BrokerId> + use<> {
        self.broker_ids().take(usize::from(self.initial_brokers()))
    }

    /// Returns the number of brokers that are not spare brokers. Clients use these brokers as their
    /// bootstrap servers.
    #[must_use]
    pub fn initial_brokers(&self) -> u16 {
        self.brokers.saturating_sub(
            self.servers.iter().map(|server| u16::from(server.start == NEVER)).sum(),
        )
    }

    /// Returns the voters of the metadata quorum at the start of the run.
    #[must_use]
    pub fn voters(&self) -> Vec<ProcessId> {
        if self.is_combined {
            self.broker_ids().take(usize::from(self.voters)).map(ProcessId::Broker).collect()
        } else {
            (1..=self.voters).map(ProcessId::Controller).collect()
        }
    }

    /// Returns the servers that have the controller role, listing voters before standbys.
    #[must_use]
    pub fn controllers(&self) -> Vec<ProcessId> {
        let first = if self.is_combined { 1 } else { self.voters + 1 };
        let standbys = (first..first + self.standbys).map(ProcessId::Controller);
        self.voters().into_iter().chain(standbys).collect()
    }

    /// Returns the brokers, followed by the dedicated controllers.
    pub fn servers(&self) -> impl Iterator<Item = ProcessId> {
        let brokers = self.broker_ids().map(ProcessId::Broker);
        brokers.chain(
            self.controllers()
                .into_iter()
                .filter(|process| matches!(process, ProcessId::Controller(_))),
        )
    }

    #[must_use]
    pub fn rack_of(&self, server: ProcessId) -> Option<&str> {
        let (racks, index) = match server {
            ProcessId::Broker(broker) => {
                (&self.racks, self.broker_ids().position(|other| other == broker)?)
            }
            ProcessId::Controller(number) => {
                (&self.controller_racks, usize::from(number.checked_sub(1)?))
            }
            ProcessId::World | ProcessId::Client(_) => return None,
        };
        racks.get(index).map(String::as_str)
    }

    /// Returns the names of all racks, sorted and without duplicates.
    #[must_use]
    pub fn all_racks(&self) -> Vec<String> {
        let mut racks: Vec<String> =
            self.racks.iter().chain(&self.controller_racks).cloned().collect();
        racks.sort();
        racks.dedup();
        racks
    }

    /// Returns whether the cluster's Kafka release supports `group.protocol=consumer` (KIP-848).
    #[doc(hidden)]
    pub fn has_consumer_protocol(&self) -> bool {
        self.release
            .zip(Release::from_name(CONSUMER_PROTOCOL))
            .is_none_or(|(release, first)| release >= first)
    }

    /// Returns a server's entry in [`Cluster::servers`], if it has one.
    #[must_use]
    pub fn spec_of(&self, server: ProcessId) -> Option<&ServerSpec> {
        self.servers.iter().find(|spec| spec.process == server)
    }
}
