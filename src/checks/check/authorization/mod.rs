//! The authorization checks.
//!
//! These checks do not trust a broker's own authorization decisions. The checks reconstruct each
//! broker's ACLs from the controller's committed changes and the broker's applied metadata offset.

pub(super) mod no_unauthorized_read;
pub(super) mod rejected_write_not_stored;

use std::ops::Bound;
use std::sync::Arc;

use tribunal_model::event::{ConnectionNumber, ControllerFact, Event, Fact, NetworkFact, RaftFact};
use tribunal_model::ids::{Offset, ProcessId, Step};
use tribunal_model::security::{Access, Acl, Acls, Identity, Operation, Permissions, ResourceKind};
use tribunal_model::sorted::SortedMap;

/// The maximum number of tracked requests. The limit is high enough that every request is processed
/// long before its entry is evicted.
const REQUESTS_MAX: usize = 20_000;

/// A client's identity and the broker's ACLs at the time that a request arrived.
#[derive(Clone, Debug)]
struct AclsAtArrival {
    client: Arc<Identity>,
    access: Access,
    acls: Arc<Acls>,
}

/// The permissions that applied to each request when it arrived.
#[derive(Clone, Debug, Default)]
struct RequestPermissions {
    /// The ACL changes, keyed by the end offset of their records in the metadata log.
    changes: SortedMap<Offset, (Arc<Acl>, bool)>,
    brokers: SortedMap<ProcessId, (Offset, Arc<Acls>)>,
    clients: SortedMap<ConnectionNumber, (Arc<Identity>, Access)>,
    /// The deliveries of each request, keyed by the step at which the request was sent. The network
    /// may deliver a request twice.
    requests: SortedMap<Step, Vec<AclsAtArrival>>,
    /// Whether the run uses authentication or ACLs. Most runs use neither feature, and tracking
    /// must not slow those runs down.
    is_enabled: bool,
}

impl RequestPermissions {
    fn observes(fact: &Fact) -> bool {
        use NetworkFact::{
            ClientAuthenticated, ConnectionClosed, LoginRefused, MessageDelivered, TokenRefused,
        };
        matches!(
            fact,
            Fact::Controller(ControllerFact::AclChanged { .. })
                | Fact::Raft(RaftFact::MetadataApplied { .. })
                | Fact::Network(
                    ClientAuthenticated { .. }
                        | LoginRefused { .. }
                        | TokenRefused { .. }
                        | MessageDelivered { .. }
                        | ConnectionClosed { .. }
                )
        )
    }

    /// Returns whether the run has used authentication or ACLs so far, including in this event.
    #[inline(always)]
    fn update_enabled(&mut self, fact: &Fact) -> bool {
        use NetworkFact::{ClientAuthenticated, LoginRefused, TokenRefused};
        self.is_enabled |= matches!(
            fact,
            Fact::Controller(ControllerFact::AclChanged { .. })
                | Fact::Network(
                    ClientAuthenticated { .. } | LoginRefused { .. } | TokenRefused { .. }
                )
        );
        self.is_enabled
    }

    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Controller(ControllerFact::AclChanged { acl, is_created, end }) => {
                self.changes.insert(*end, (Arc::clone(acl), *is_created));
            }
            Fact::Raft(RaftFact::MetadataApplied { end }) => self.apply(event.process, *end),
            Fact::Network(NetworkFact::ClientAuthenticated {
                connection,
                identity,
                access,
                ..
            }) => {
                let previous = self.clients.insert(*connection, (Arc::clone(identity), *access));
                // The client's credentials arrived together with a request, so start tracking that
                // request.
                if previous.is_none() {
                    self.on_request(event.trail.origin, event.process, *connection);
                }
            }
            Fact::Network(
                NetworkFact::LoginRefused { identity, .. }
                | NetworkFact::TokenRefused { identity, .. },
            ) => {
                let unauthenticated = AclsAtArrival {
                    client: Arc::clone(identity),
                    access: Access::ByAcls,
                    acls: Arc::default(),
                };
                self.requests.entry(event.trail.origin).or_default().push(unauthenticated);
            }
            Fact::Network(NetworkFact::MessageDelivered { sent, connection, .. })
                if matches!(event.process, ProcessId::Broker(_)) =>
            {
                self.on_request(*sent, event.process, *connection);
            }
            Fact::Network(NetworkFact::ConnectionClosed { connection, .. }) => {
                self.clients.remove(connection);
            }
            _ => {}
        }
    }

    fn apply(&mut self, broker: ProcessId, end: Offset) {
        let (applied, acls) = self.brokers.entry(broker).or_default();
        // The broker has restarted and is replaying the metadata log.
        if end < *applied {
            (*applied, *acls) = Default::default();
        }
        for (_, (acl, is_created)) in
            self.changes.range((Bound::Excluded(*applied), Bound::Included(end)))
        {
            let acls = Arc::make_mut(acls);
            if *is_created {
                acls.insert(Acl::clone(acl));
            } else {
                acls.remove(acl.as_ref());
            }
        }
        *applied = end;
    }

    fn on_request(&mut self, request: Step, broker: ProcessId, connection: ConnectionNumber) {
        let Some((client, access)) = self.clients.get(&connection).cloned() else { return };
        let acls = self.brokers.get(&broker).map(|(_, acls)| Arc::clone(acls)).unwrap_or_default();
        self.requests.entry(request).or_default().push(AclsAtArrival { client, access, acls });
        if self.requests.len() > REQUESTS_MAX {
            self.requests.pop_first();
        }
    }

    /// Evaluates whether the request's client was authorized. Returns `None` if the request is not
    /// subject to ACLs. Returns an error with the client's identity if the client lacked the
    /// permission.
    fn evaluate(
        &self,
        request: Step,
        operation: Operation,
        topic: &str,
    ) -> Option<Result<(), &Identity>> {
        let arrivals = self.requests.get(&request)?;
        let first = arrivals.first().filter(|first| first.access != Access::Unchecked)?;
        let is_authorized = |arrival: &AclsAtArrival| {
            Permissions { client: &arrival.client, access: arrival.access, acls: &arrival.acls }
                .is_authorized(operation, ResourceKind::Topic, topic)
        };
        Some(if arrivals.iter().any(is_authorized) { Ok(()) } else { Err(&first.client) })
    }
}
