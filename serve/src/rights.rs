//! Authorization for responses that the handlers produce without consulting the broker. These responses cover APIs that the
//! simulated broker does not implement, topics that do not exist, and validate-only requests.

use tribunal::error::ErrorCode;
use tribunal::security::{CLUSTER_NAME, Operation, ResourceKind, Rights};
use tribunal_wire::Uuid;

use crate::cluster::BrokerCluster;

/// The value of the authorized operations field when the client did not request it.
const NOT_ASKED: i32 = i32::MIN;

impl BrokerCluster<'_> {
    /// Checks a permission, and returns the authorization error for the resource type if the client lacks it.
    pub fn need(&self, operation: Operation, kind: ResourceKind, name: &str) -> Result<(), ErrorCode> {
        let may = self.client.is_none_or(|client| Rights::new(client, self.config, self.image.acls()).may(operation, kind, name));
        if may { Ok(()) } else { Err(kind.refusal()) }
    }

    /// Checks a permission for a topic that a request identifies by its name or, in newer versions, by its ID.
    pub fn need_on_topic(&self, operation: Operation, name: &str, id: Uuid) -> Result<(), ErrorCode> {
        let name = if id == Uuid::default() { name.to_owned() } else { self.name(self.topic(name, id)?) };
        self.need(operation, ResourceKind::Topic, &name)
    }

    pub fn need_on_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.need(operation, ResourceKind::Cluster, CLUSTER_NAME)
    }

    /// Returns the client's authorized operations as a bit field indexed by operation code (KIP-430). A client without Describe
    /// permission on the cluster sees no cluster operations.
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
