//! The data types for users, permissions and certificates. These types never contain passwords (see
//! [`tribunal_model::security`]).

use tribunal_model::ids::ProcessId;
use tribunal_model::security::{ANONYMOUS, Acl, WILDCARD};
use tribunal_model::time::Duration;

/// The users of a scenario, the identities of its clients and the validity periods of its
/// certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Security {
    /// The users, in file order.
    pub users: Vec<UserSpec>,
    /// The user that each client authenticates as. Clients that do not set `user` are `ANONYMOUS`.
    pub clients: Vec<(ProcessId, String)>,
    /// The validity period of each server's or user's certificate. If a server is not listed, its
    /// certificate is valid for the entire run, regardless of clock skew.
    pub certificates: Vec<(Holder, Validity)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserSpec {
    pub name: String,
    /// Whether the user is listed in `super.users`.
    pub is_super: bool,
    /// The user's ACLs at the start of the run.
    pub acls: Vec<Acl>,
}

impl UserSpec {
    /// Returns whether a client can authenticate as this user. The wildcard and `ANONYMOUS` exist
    /// only in ACLs.
    #[must_use]
    pub fn can_authenticate(&self) -> bool {
        self.name != WILDCARD && self.name != ANONYMOUS
    }
}

/// The settings of a user who authenticates with OAuth bearer tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct TokenSpec {
    pub user: String,
    pub lifetime: Duration,
    /// Whether the user's clients request a new token before the current token expires.
    pub is_refreshed: bool,
}

/// The holder of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// The certificate belongs to a server, which presents it to clients and to other servers.
    Server(ProcessId),
    /// The certificate belongs to a user, and the user's clients present it instead of a password.
    User(String),
}

impl std::fmt::Display for Holder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Server(server) => server.fmt(f),
            Self::User(user) => f.write_str(user),
        }
    }
}

/// The validity period of a certificate, in microseconds since the start of the run. Both bounds
/// are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub from_us: i64,
    pub until_us: i64,
}

impl Validity {
    /// One year, in microseconds. By default, a certificate becomes valid one year before the run
    /// starts and expires one year after the run starts.
    pub const DEFAULT_US: i64 = 365 * 86_400 * 1_000_000;
}
