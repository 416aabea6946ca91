//! The fields and texts of events about authentication, ACLs and certificates. Names in these texts
//! are escaped, because they come from clients.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use super::canonical::record_fields;
use super::keys::readable;
use super::text::named_display;
use crate::protocol::ApiKey;
use crate::security::{Acl, Identity, Operation, ResourceKind};
use crate::time::Duration;

/// An operation that a client attempted without the required permission.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DenialFacts {
    pub identity: Arc<Identity>,
    pub api: ApiKey,
    pub operation: Operation,
    pub kind: ResourceKind,
    pub name: String,
    /// The ACL that denies the operation, or `None` if the operation was denied because no ACL
    /// allows it.
    pub denied_by: Option<Acl>,
}

record_fields!(DenialFacts { identity, api, operation, kind, name, denied_by });

/// The maximum displayed length of a name, which exceeds the length of any valid topic name.
const NAME_MAX: usize = 300;

pub(super) fn display_name(text: &str) -> String {
    readable(text.as_bytes(), NAME_MAX)
}

/// Formats the denial, as in `User:shop may not write topic orders (no ACL allows it)`.
impl fmt::Display for DenialFacts {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (principal, resource) =
            (display_name(&self.identity.principal), display_name(&self.kind.describe(&self.name)));
        write!(f, "{principal} may not {} {resource} ", self.operation.word())?;
        match &self.denied_by {
            Some(acl) => write!(f, "(denied by the ACL \"{}\")", display_name(&acl.to_string())),
            None => f.write_str("(no ACL allows it)"),
        }
    }
}

named_display! {
    DenialFacts: |value, _| value,
    Acl: |value, _| display_name(&value.to_string()),
    Identity: |value, _| display_name(&value.principal),
}

/// Describes why a certificate or token is invalid. `skew_ms` is the time since it expired or, if
/// negative, the time until it becomes valid.
pub(super) fn invalid_reason(skew_ms: i64) -> String {
    let span = Duration::from_millis(skew_ms.unsigned_abs());
    if skew_ms < 0 {
        format!("will not be valid for another {span}")
    } else {
        format!("expired {span} ago")
    }
}
