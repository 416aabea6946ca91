//! The state that all components of a broker share: the configuration, the metadata image and the
//! local replicas.
//!
//! Each component of a [`Broker`](super::Broker), such as `Lifecycle`, `Forwarding` or `Cleaner`,
//! owns its state. A component's methods take the shared `BrokerCore` as an argument. If an action
//! needs access to the whole broker, the method returns that action for the caller to perform.

use std::sync::Arc;

use super::BrokerSetup;
use super::logs::Logs;
use super::metadata_source::MetadataSource;
use crate::controller::image::MetadataImage;
use crate::replica::{Membership, Partitions, ReplicaSetup};

#[derive(Clone, Debug)]
pub(super) struct BrokerCore {
    /// The static configuration that the broker started with.
    pub(super) file: Arc<BrokerSetup>,
    /// The effective configuration, which is the static configuration with the dynamic overrides
    /// applied.
    pub(super) setup: Arc<BrokerSetup>,
    pub(super) replica_setup: Arc<ReplicaSetup>,
    pub(super) metadata: MetadataSource,
    pub(super) image: Arc<MetadataImage>,
    /// The registered brokers.
    pub(super) members: Membership,
    pub(super) logs: Logs,
    pub(super) partitions: Partitions,
}

impl BrokerCore {
    pub(super) fn new(setup: BrokerSetup, metadata: MetadataSource) -> Self {
        let setup = Arc::new(setup);
        Self {
            file: Arc::clone(&setup),
            replica_setup: Arc::new(setup.replica_setup()),
            setup,
            metadata,
            image: Arc::default(),
            members: Membership::default(),
            logs: Logs::default(),
            partitions: Partitions::default(),
        }
    }
}
