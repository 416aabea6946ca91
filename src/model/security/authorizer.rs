//! Decides whether a client is authorized to perform an operation.
//!
//! 1. A super user is always authorized.
//! 2. A matching deny ACL takes precedence over all allow ACLs, even more specific ones.
//! 3. Otherwise, any matching allow ACL authorizes the operation.
//! 4. If no ACL matches, the operation is denied, unless `allow.everyone.if.no.acl.found` is set
//!    and the resource has no ACLs for any principal.
//!
//! Source: KIP-801; Kafka's `StandardAuthorizerData`. `tests/machines/authorizer` compares this
//! module's decisions with Kafka's.

use super::{Acl, CLUSTER_NAME, Identity, Operation, ResourceKind, WILDCARD};
use crate::config::BrokerConfig;
use crate::sorted::SortedSet;

/// The ACLs of a cluster.
#[doc(hidden)]
pub type Acls = SortedSet<Acl>;

/// The authorization mode that a server's configuration assigns to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The client's requests are not checked against the ACLs, because the client is a super user
    /// or the server has no authorizer.
    Unchecked,
    ByAcls,
    /// The client's requests are checked against the ACLs, but the client may access any resource
    /// that has no ACLs.
    ByAclsIfAny,
}

impl Access {
    #[must_use]
    pub fn for_client(config: &BrokerConfig, client: &Identity) -> Self {
        // The separator is a semicolon, because distinguished names in certificates contain commas.
        let is_super = config.super_users.split(';').any(|user| user.trim() == client.principal);
        if is_super || !config.has_authorizer() {
            Self::Unchecked
        } else if config.allow_everyone {
            Self::ByAclsIfAny
        } else {
            Self::ByAcls
        }
    }
}

impl BrokerConfig {
    #[must_use]
    pub fn has_authorizer(&self) -> bool {
        !self.authorizer.is_empty()
    }
}

/// The permissions of one client.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Permissions<'a> {
    pub client: &'a Identity,
    pub access: Access,
    pub acls: &'a Acls,
}

impl<'a> Permissions<'a> {
    #[must_use]
    pub fn new(client: &'a Identity, config: &BrokerConfig, acls: &'a Acls) -> Self {
        Self { client, access: Access::for_client(config, client), acls }
    }

    #[must_use]
    pub fn is_authorized(&self, operation: Operation, kind: ResourceKind, name: &str) -> bool {
        if self.access == Access::Unchecked {
            return true;
        }
        let (mut has_acls, mut is_allowed) = (false, false);
        for acl in self.acls.iter().filter(|acl| acl.matches_resource(kind, name)) {
            has_acls = true;
            if acl.matches_client(self.client) && acl.matches_operation(operation) {
                if !acl.allows {
                    return false;
                }
                is_allowed = true;
            }
        }
        is_allowed || (!has_acls && self.access == Access::ByAclsIfAny)
    }

    #[must_use]
    pub fn is_authorized_on_cluster(&self, operation: Operation) -> bool {
        self.is_authorized(operation, ResourceKind::Cluster, CLUSTER_NAME)
    }

    /// Returns whether the client may perform the operation on at least one resource of the given
    /// type. Source: `Authorizer.authorizeByResourceType` (KIP-679).
    #[must_use]
    pub fn is_authorized_on_any(&self, operation: Operation, kind: ResourceKind) -> bool {
        // Kafka probes this exact resource name to detect super users and resources without ACLs.
        if self.is_authorized(operation, kind, "hardcode") {
            return true;
        }
        let applies = |acl: &&Acl| {
            acl.kind == kind
                && acl.matches_client(self.client)
                && [operation, Operation::All].contains(&acl.operation)
        };
        let (allow_acls, deny_acls): (Vec<&Acl>, Vec<&Acl>) =
            self.acls.iter().filter(applies).partition(|acl| acl.allows);
        let is_wildcard = |acl: &Acl| !acl.is_prefixed && acl.name == WILDCARD;
        let overrides = |deny: &Acl, allow: &Acl| match deny.is_prefixed {
            true => !is_wildcard(allow) && allow.name.starts_with(&deny.name),
            false => is_wildcard(deny) || (!allow.is_prefixed && allow.name == deny.name),
        };
        allow_acls.iter().any(|allow| !deny_acls.iter().any(|deny| overrides(deny, allow)))
    }

    /// Returns the ACL that explicitly denies the operation, if there is one.
    #[must_use]
    pub fn denied_by(
        &self,
        operation: Operation,
        kind: ResourceKind,
        name: &str,
    ) -> Option<&'a Acl> {
        self.acls.iter().find(|acl| {
            !acl.allows
                && acl.matches_resource(kind, name)
                && acl.matches_client(self.client)
                && acl.matches_operation(operation)
        })
    }
}
