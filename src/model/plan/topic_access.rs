//! Which topics each client may describe, according to the ACLs that the controller has committed.

use std::sync::Arc;

use crate::ids::ProcessId;
use crate::security::{Access, Acl, Acls, Identity, Operation, Permissions, ResourceKind};
use crate::sorted::SortedMap;

#[derive(Clone, Debug, Default)]
pub struct TopicAccess {
    acls: Acls,
    clients: SortedMap<ProcessId, (Arc<Identity>, Access)>,
}

impl TopicAccess {
    pub fn change_acl(&mut self, acl: &Acl, is_created: bool) {
        if is_created {
            self.acls.insert(acl.clone());
        } else {
            self.acls.remove(acl);
        }
    }

    pub fn authenticate(&mut self, client: ProcessId, identity: &Arc<Identity>, access: Access) {
        self.clients.insert(client, (Arc::clone(identity), access));
    }

    /// Returns `true` also for a client that has never authenticated.
    pub fn may_describe(&self, client: ProcessId, topic: &str) -> bool {
        self.clients.get(&client).is_none_or(|(client, access)| {
            let permissions = Permissions { client, access: *access, acls: &self.acls };
            permissions.is_authorized(Operation::Describe, ResourceKind::Topic, topic)
        })
    }
}
