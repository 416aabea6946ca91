//! The checks of rights. They keep the ACLs of each broker by themselves, from what the controller has committed and how far that broker
//! has read, and do not believe what a broker says about a request.

pub(super) mod no_read_without_right;
pub(super) mod refused_write_not_stored;

use std::ops::Bound;
use std::sync::Arc;

use tribunal_model::event::{ConnectionNumber, ControllerFact, Event, Fact, NetworkFact, RaftFact};
use tribunal_model::ids::{Offset, ProcessId, Step};
use tribunal_model::security::{Access, Acl, Acls, Identity, Operation, ResourceKind, Rights};
use tribunal_model::sorted::SortedMap;

/// The most requests that are kept. What comes of one does so long before there are as many newer ones.
const REQUESTS_MAX: usize = 20_000;

/// A client as a broker knew it when a request arrived.
#[derive(Clone, Debug)]
struct Arrival {
    client: Arc<Identity>,
    access: Access,
    acls: Arc<Acls>,
}

/// The rights with which requests have arrived.
#[derive(Clone, Debug, Default)]
struct RequestRights {
    /// By the end of their records in the metadata log.
    changes: SortedMap<Offset, (Arc<Acl>, bool)>,
    brokers: SortedMap<ProcessId, (Offset, Arc<Acls>)>,
    clients: SortedMap<ConnectionNumber, (Arc<Identity>, Access)>,
    /// By the step of their sending. A request may arrive twice.
    requests: SortedMap<Step, Vec<Arrival>>,
    /// Whether the run has any security. Most have none, and their messages must cost nothing.
    is_on: bool,
}

impl RequestRights {
    fn observes(fact: &Fact) -> bool {
        use NetworkFact::{ClientAuthenticated, ConnectionClosed, LoginRefused, MessageDelivered};
        matches!(
            fact,
            Fact::Controller(ControllerFact::AclChanged { .. })
                | Fact::Raft(RaftFact::MetadataApplied { .. })
                | Fact::Network(
                    ClientAuthenticated { .. } | LoginRefused { .. } | MessageDelivered { .. } | ConnectionClosed { .. }
                )
        )
    }

    /// Whether there is something to do for an event.
    #[inline(always)]
    fn is_awake(&mut self, fact: &Fact) -> bool {
        use NetworkFact::{ClientAuthenticated, LoginRefused};
        self.is_on |= matches!(
            fact,
            Fact::Controller(ControllerFact::AclChanged { .. }) | Fact::Network(ClientAuthenticated { .. } | LoginRefused { .. })
        );
        self.is_on
    }

    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Controller(ControllerFact::AclChanged { acl, is_created, end }) => {
                self.changes.insert(*end, (Arc::clone(acl), *is_created));
            }
            Fact::Raft(RaftFact::MetadataApplied { end }) => self.apply(event.process, *end),
            Fact::Network(NetworkFact::ClientAuthenticated { connection, identity, access, .. }) => {
                let known = self.clients.insert(*connection, (Arc::clone(identity), *access));
                // The login has come with a request.
                if known.is_none() {
                    self.arrive(event.trail.origin, event.process, *connection);
                }
            }
            Fact::Network(NetworkFact::LoginRefused { identity, .. }) => {
                let nobody = Arrival { client: Arc::clone(identity), access: Access::ByAcls, acls: Arc::default() };
                self.requests.entry(event.trail.origin).or_default().push(nobody);
            }
            Fact::Network(NetworkFact::MessageDelivered { sent, connection, .. })
                if matches!(event.process, ProcessId::Broker(_)) =>
            {
                self.arrive(*sent, event.process, *connection);
            }
            Fact::Network(NetworkFact::ConnectionClosed { connection, .. }) => drop(self.clients.remove(connection)),
            _ => {}
        }
    }

    fn apply(&mut self, broker: ProcessId, end: Offset) {
        let (applied, acls) = self.brokers.entry(broker).or_default();
        // It was restarted, and reads the log anew.
        if end < *applied {
            (*applied, *acls) = Default::default();
        }
        for (_, (acl, is_created)) in self.changes.range((Bound::Excluded(*applied), Bound::Included(end))) {
            let acls = Arc::make_mut(acls);
            if *is_created {
                acls.insert(Acl::clone(acl));
            } else {
                acls.remove(acl.as_ref());
            }
        }
        *applied = end;
    }

    fn arrive(&mut self, request: Step, broker: ProcessId, connection: ConnectionNumber) {
        let Some((client, access)) = self.clients.get(&connection).cloned() else { return };
        let acls = self.brokers.get(&broker).map(|(_, acls)| Arc::clone(acls)).unwrap_or_default();
        self.requests.entry(request).or_default().push(Arrival { client, access, acls });
        if self.requests.len() > REQUESTS_MAX {
            self.requests.pop_first();
        }
    }

    /// `None`: no ACL is asked about that request. Errors: its client, which had no such right.
    fn judge(&self, request: Step, operation: Operation, topic: &str) -> Option<Result<(), &Identity>> {
        let arrivals = self.requests.get(&request)?;
        let first = arrivals.first().filter(|first| first.access != Access::Unchecked)?;
        let may = |one: &Arrival| {
            Rights { client: &one.client, access: one.access, acls: &one.acls }.may(operation, ResourceKind::Topic, topic)
        };
        Some(if arrivals.iter().any(may) { Ok(()) } else { Err(&first.client) })
    }
}
