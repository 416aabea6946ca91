//! Authorization for responses that the handlers produce without consulting the broker. These
//! responses cover APIs that the simulated broker does not implement, topics that do not exist, and
//! validate-only requests.

use tribunal_core::error::ErrorCode;
use tribunal_core::security::{CLUSTER_NAME, Operation, Permissions, ResourceKind};
use tribunal_wire::Uuid;

use crate::cluster::ClusterView;

/// The value of the authorized operations field when the client did not request it.
const OPERATIONS_OMITTED: i32 = i32::MIN;

impl ClusterView<'_> {
    /// Checks a permission, and returns the authorization error for the resource type if the client
    /// lacks it.
    pub fn authorize(
        &self,
        operation: Operation,
        kind: ResourceKind,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let is_allowed = self.client.is_none_or(|client| {
            Permissions::new(client, self.config, self.image.acls())
                .is_authorized(operation, kind, name)
        });
        if is_allowed { Ok(()) } else { Err(kind.authorization_error()) }
    }

    /// Checks a permission for a topic that a request identifies by its name or, in newer versions,
    /// by its ID.
    pub fn authorize_topic(
        &self,
        operation: Operation,
        name: &str,
        id: Uuid,
    ) -> Result<(), ErrorCode> {
        let name =
            if id == Uuid::default() { name.to_owned() } else { self.name(self.topic(name, id)?) };
        self.authorize(operation, ResourceKind::Topic, &name)
    }

    pub fn authorize_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.authorize(operation, ResourceKind::Cluster, CLUSTER_NAME)
    }

    /// Returns the client's authorized operations as a bit field indexed by operation code
    /// (KIP-430). A client without Describe permission on the cluster sees no cluster operations.
    pub fn authorized_operations(&self, is_requested: bool, kind: ResourceKind, name: &str) -> i32 {
        if !is_requested {
            return OPERATIONS_OMITTED;
        }
        if kind == ResourceKind::Cluster && self.authorize_cluster(Operation::Describe).is_err() {
            return 0;
        }
        let allowed = kind
            .operations()
            .iter()
            .filter(|operation| self.authorize(**operation, kind, name).is_ok());
        allowed.fold(0, |bits, operation| bits | 1 << operation.number())
    }
}
