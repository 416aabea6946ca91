//! The rights of a call's client, for what translations answer without the broker: requests that the model does not have, topics that
//! do not exist, and requests that are only to be validated.

use tribunal::error::ErrorCode;
use tribunal::security::{CLUSTER_NAME, Operation, ResourceKind, Rights};

use crate::cluster::BrokerCluster;

/// In an answer without the operations that a client may do.
const NOT_ASKED: i32 = i32::MIN;

impl BrokerCluster<'_> {
    /// Errors: the one for a missing right on such a resource.
    pub fn need(&self, operation: Operation, kind: ResourceKind, name: &str) -> Result<(), ErrorCode> {
        let may = self.client.is_none_or(|client| Rights::new(client, self.config, self.image.acls()).may(operation, kind, name));
        if may { Ok(()) } else { Err(kind.refusal()) }
    }

    pub fn need_on_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.need(operation, ResourceKind::Cluster, CLUSTER_NAME)
    }

    /// The operations that the client may do, as bits by their numbers (KIP-430). To one that may not describe the cluster none of its
    /// operations is told.
    pub fn operations(&self, is_asked: bool, kind: ResourceKind, name: &str) -> i32 {
        if !is_asked {
            return NOT_ASKED;
        }
        if kind == ResourceKind::Cluster && self.need_on_cluster(Operation::Describe).is_err() {
            return 0;
        }
        let allowed = kind.operations().iter().filter(|operation| self.need(**operation, kind, name).is_ok());
        allowed.fold(0, |bits, operation| bits | 1 << operation.number())
    }
}
