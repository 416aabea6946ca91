//! Users, their rights, and certificates as values. No password is among them, see [`crate::security`].

use crate::ids::ProcessId;
use crate::security::{ANONYMOUS, Acl, WILDCARD};

/// Who the clients of a scenario are, and how long certificates are valid.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Security {
    /// In file order.
    pub users: Vec<UserSpec>,
    /// The clients that have a `user`; all others are `ANONYMOUS`.
    pub clients: Vec<(ProcessId, String)>,
    /// One for each holder. A server that is not listed has one that is valid for the whole run, whatever clocks show.
    pub certificates: Vec<(Holder, Validity)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserSpec {
    pub name: String,
    /// It is among the `super.users`.
    pub is_super: bool,
    /// The ACLs that the cluster begins with.
    pub acls: Vec<Acl>,
}

impl UserSpec {
    /// Whether anybody logs in by this name. The two others exist in ACLs only.
    #[must_use]
    pub fn can_log_in(&self) -> bool {
        self.name != WILDCARD && self.name != ANONYMOUS
    }
}

/// Whose certificate it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// It shows it to its clients, and to other servers when it connects to them.
    Server(ProcessId),
    /// Its clients show it instead of a password.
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

/// When a certificate is valid, in µs since the start of the run; both bounds are inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub from_us: i64,
    pub until_us: i64,
}

impl Validity {
    /// A year, the default in both directions.
    pub const USUAL_US: i64 = 365 * 86_400 * 1_000_000;
}

/// A fault of rights, passwords or certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecurityFault {
    /// The operator deletes these ACLs, and creates them again when the fault ends.
    Revoke(Vec<Acl>),
    /// The operator gives this user another password. Its clients get it when the fault ends.
    ChangePassword(String),
    /// New certificates, which are valid from now on for a year.
    RenewCertificates(Vec<Holder>),
}
