//! Who a client is, and what it may do: principals, ACLs, and the rules of Kafka's `StandardAuthorizer`.
//!
//! Invariant: no password, and nothing that is derived from one, is part of the model. A [`Secret`] is the number of a password; a host
//! with real clients keeps what the numbers stand for. So traces and sessions have none.

mod acl;
mod authorizer;

pub use acl::{Acl, AclFilter, CLUSTER_NAME, NameMatch, Operation, ResourceKind, WILDCARD};
pub use authorizer::{Access, Acls, Rights};

use std::sync::Arc;

/// The client of a connection, as ACLs name it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    /// Such as `User:alice`.
    pub principal: String,
    /// The address that it connects from. A simulated client has its name for an address.
    pub host: String,
}

/// The user of a client that does not say who it is.
pub const ANONYMOUS: &str = "ANONYMOUS";

/// The principal of a user, in the form of ACLs.
#[must_use]
pub fn principal_of(user: &str) -> String {
    format!("User:{user}")
}

impl Identity {
    #[must_use]
    pub fn of_user(user: &str, host: &str) -> Self {
        Self { principal: principal_of(user), host: host.to_owned() }
    }

    /// The principal without its type.
    #[must_use]
    pub fn user(&self) -> &str {
        self.principal.split_once(':').map_or(&self.principal, |(_, user)| user)
    }
}

/// Stands for a password: two are the same password if they have the same number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Secret(pub u32);

impl Secret {
    /// A password that no user has.
    pub const WRONG: Self = Self(0);
    /// The password that a user of a scenario begins with.
    pub const FIRST: Self = Self(1);
    /// Those from here on are set by clients outside.
    pub const FIRST_OUTSIDE: Self = Self(1 << 20);
}

/// The hash function of a stored password (KIP-84).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScramMechanism {
    Sha256,
    Sha512,
}

impl ScramMechanism {
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];
}

/// What the cluster keeps of a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Credential {
    pub secret: Secret,
    pub iterations: u32,
}

impl Credential {
    /// With the fewest iterations that Kafka accepts, which is its default as well.
    #[must_use]
    pub fn of(secret: Secret) -> Self {
        Self { secret, iterations: 4_096 }
    }
}

/// How a client shows who it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Login {
    Anonymous,
    /// The handshake of TLS has judged it already.
    Certificate,
    Password(ScramMechanism, Secret),
}

/// The client whose request a server handles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    pub identity: Arc<Identity>,
    /// With the first request of a connection, and with the first one after its session has ended (KIP-368).
    pub login: Option<Login>,
}
