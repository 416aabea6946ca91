//! The fields and the texts of events about logins, rights and certificates. Clients choose their own names, so all are escaped.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use super::Names;
use super::canonical::record_fields;
use super::keys::readable;
use super::text::NamedDisplay;
use crate::protocol::ApiKey;
use crate::security::{Acl, Identity, Operation, ResourceKind};
use crate::time::Duration;

/// What a client wanted to do and may not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DenialFacts {
    pub identity: Arc<Identity>,
    pub api: ApiKey,
    pub operation: Operation,
    pub kind: ResourceKind,
    pub name: String,
    /// The ACL that denies it; `None`: none allows it.
    pub denied_by: Option<Acl>,
}

record_fields!(DenialFacts { identity, api, operation, kind, name, denied_by });

/// Longer than any name of a topic.
const SHOWN_MAX: usize = 300;

pub(super) fn shown(text: &str) -> String {
    readable(text.as_bytes(), SHOWN_MAX)
}

/// `User:shop may not write topic orders: no ACL allows it`.
impl fmt::Display for DenialFacts {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (who, what) = (shown(&self.identity.principal), shown(&self.kind.named(&self.name)));
        write!(f, "{who} may not {} {what}: ", self.operation.word())?;
        match &self.denied_by {
            Some(acl) => write!(f, "an ACL says \"{}\"", shown(&acl.to_string())),
            None => f.write_str("no ACL allows it"),
        }
    }
}

impl NamedDisplay for DenialFacts {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl NamedDisplay for Acl {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&shown(&self.to_string()))
    }
}

impl NamedDisplay for Identity {
    fn fmt(&self, _: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&shown(&self.principal))
    }
}

/// Why a certificate is not valid. `off_ms`: how long after its end it is, or if negative, how long before its beginning.
pub(super) fn invalidity(off_ms: i64) -> String {
    let span = Duration::from_millis(off_ms.unsigned_abs());
    if off_ms < 0 { format!("it is valid only in {span}") } else { format!("it expired {span} ago") }
}
