//! Authentication and authorization: principals, ACLs, and the rules of Kafka's
//! `StandardAuthorizer`.
//!
//! Invariant: the model never contains a password or any value derived from a password. A
//! [`Secret`] is just a numeric ID for a password. The server that accepts external clients maps
//! these IDs to real passwords. Traces and session files therefore contain no passwords.

mod acl;
mod authorizer;

pub use acl::{Acl, AclFilter, CLUSTER_NAME, NameMatch, Operation, ResourceKind, WILDCARD};
pub use authorizer::{Access, Acls, Permissions};

use std::sync::Arc;

use crate::time::Timestamp;

/// The principal and host of a connected client, used to match ACLs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    /// The client's principal, such as `User:alice`.
    pub principal: String,
    /// The address that the client connects from. A simulated client uses its name as its address.
    pub host: String,
}

/// The user name of an unauthenticated client.
#[doc(hidden)]
pub const ANONYMOUS: &str = "ANONYMOUS";

/// Returns the principal for a user name, in the format that ACLs use.
#[must_use]
#[doc(hidden)]
pub fn principal_of(user: &str) -> String {
    format!("User:{user}")
}

impl Identity {
    #[must_use]
    pub fn from_user(user: &str, host: &str) -> Self {
        Self { principal: principal_of(user), host: host.to_owned() }
    }

    /// Returns the principal's name without the type prefix.
    #[must_use]
    pub fn user(&self) -> &str {
        self.principal.split_once(':').map_or(&self.principal, |(_, user)| user)
    }
}

/// A number that identifies a password. Two secrets represent the same password if their numbers
/// are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct Secret(pub u32);

impl Secret {
    /// A password that no user has.
    pub const WRONG: Self = Self(0);
    /// The initial password of a user defined in a scenario.
    pub const FIRST: Self = Self(1);
    /// The first ID in the range that is reserved for the passwords that external clients set.
    pub const FIRST_EXTERNAL: Self = Self(1 << 20);
}

/// The SCRAM mechanism, which determines the hash function for a stored password (KIP-84).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScramMechanism {
    Sha256,
    Sha512,
}

impl ScramMechanism {
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];
}

/// The SCRAM credential that the cluster stores for a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Credential {
    pub secret: Secret,
    pub iterations: u32,
}

impl Credential {
    /// Creates a credential with 4,096 iterations, which is both Kafka's minimum and its default.
    #[must_use]
    pub fn new(secret: Secret) -> Self {
        Self { secret, iterations: 4_096 }
    }
}

/// The method that a client uses to authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Authentication {
    Anonymous,
    /// The client has already been authenticated by its certificate during the TLS handshake.
    Certificate,
    Password(ScramMechanism, Secret),
    /// The client presented an OAuth bearer token that is valid by the broker's clock.
    Token,
    /// The client presented a token that expired `off_ms` milliseconds ago by the broker's clock. A
    /// negative value means that the token was issued in the future, and `None` means that the
    /// token is invalid at any time.
    BadToken {
        off_ms: Option<i64>,
    },
}

impl Authentication {
    /// Checks a token's `iat` and `exp` claims against the time `now` on a broker's clock. Like
    /// Kafka's default validator, this function allows no clock skew.
    #[must_use]
    pub fn from_token(issued: Option<Timestamp>, expires: Timestamp, now: Timestamp) -> Self {
        let violated =
            if now >= expires { Some(expires) } else { issued.filter(|issued| *issued > now) };
        violated.map_or(Self::Token, |bound| Self::BadToken {
            off_ms: Some(now.0.saturating_sub(bound.0)),
        })
    }
}

/// The client whose request a server is handling.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Peer {
    pub identity: Arc<Identity>,
    /// The client's credentials, which accompany the first request on a connection and the first
    /// request after the session expires (KIP-368).
    pub login: Option<Authentication>,
}
