//! ACL bindings, and the filters that operators use to list and delete them.
//!
//! Source: Kafka's `AclBinding`, `AclBindingFilter`, `ResourcePatternFilter`,
//! `AclEntry.supportedOperations`.

use std::fmt;

use crate::error::ErrorCode;

/// The ACL wildcard. As a literal resource name, the wildcard matches all resources of a type. In
/// the host field, the wildcard matches all hosts.
#[doc(hidden)]
pub const WILDCARD: &str = "*";
/// The name of the single resource of type [`ResourceKind::Cluster`].
#[doc(hidden)]
pub const CLUSTER_NAME: &str = "kafka-cluster";

macro_rules! numbered {
    (
        $(#[doc = $doc:literal])+ $name:ident {
            $($number:literal $variant:ident $word:literal),* $(,)?
        }
    ) => {
        $(#[doc = $doc])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name { $($variant),* }

        impl $name {
            pub const VALUES: &[Self] = &[$(Self::$variant),*];

            /// Returns Kafka's numeric code for this value.
            #[must_use]
            pub fn number(self) -> u8 {
                match self { $(Self::$variant => $number),* }
            }

            #[must_use]
            pub fn from_number(number: u8) -> Option<Self> {
                Self::VALUES.iter().copied().find(|value| value.number() == number)
            }

            /// Returns the name used in scenario files and events.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Self::$variant => $word),* }
            }

            #[must_use]
            pub fn from_word(word: &str) -> Option<Self> {
                Self::VALUES.iter().copied().find(|value| value.word() == word)
            }
        }
    };
}

numbered! {
    /// An operation that a client performs on a resource (Kafka's `AclOperation`).
    Operation {
        2 All "all",
        3 Read "read",
        4 Write "write",
        5 Create "create",
        6 Delete "delete",
        7 Alter "alter",
        8 Describe "describe",
        9 ClusterAction "cluster-action",
        10 DescribeConfigs "describe-configs",
        11 AlterConfigs "alter-configs",
        12 IdempotentWrite "idempotent-write",
        13 CreateTokens "create-tokens",
        14 DescribeTokens "describe-tokens",
        15 TwoPhaseCommit "two-phase-commit",
    }
}

numbered! {
    /// The type of resource that an ACL applies to (Kafka's `ResourceType`).
    ResourceKind {
        2 Topic "topic",
        3 Group "group",
        4 Cluster "cluster",
        5 TransactionalId "transactional-id",
        6 DelegationToken "delegation-token",
        7 User "user",
    }
}

impl ResourceKind {
    /// Returns the operations that are valid for this resource type.
    #[must_use]
    pub fn operations(self) -> &'static [Operation] {
        use Operation as Op;
        match self {
            Self::Topic => &[
                Op::Read,
                Op::Write,
                Op::Create,
                Op::Delete,
                Op::Alter,
                Op::Describe,
                Op::DescribeConfigs,
                Op::AlterConfigs,
            ],
            Self::Group => {
                &[Op::Read, Op::Delete, Op::Describe, Op::DescribeConfigs, Op::AlterConfigs]
            }
            Self::Cluster => &[
                Op::Create,
                Op::Alter,
                Op::Describe,
                Op::ClusterAction,
                Op::DescribeConfigs,
                Op::AlterConfigs,
                Op::IdempotentWrite,
            ],
            Self::TransactionalId => &[Op::Write, Op::Describe, Op::TwoPhaseCommit],
            Self::DelegationToken => &[Op::Describe],
            Self::User => &[Op::CreateTokens, Op::DescribeTokens],
        }
    }

    /// Returns the error that a client gets if it is not authorized to access a resource of this
    /// type.
    #[must_use]
    pub fn authorization_error(self) -> ErrorCode {
        match self {
            Self::Topic => ErrorCode::TopicAuthorizationFailed,
            Self::Group => ErrorCode::GroupAuthorizationFailed,
            Self::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            Self::Cluster | Self::DelegationToken | Self::User => {
                ErrorCode::ClusterAuthorizationFailed
            }
        }
    }

    /// Formats a resource of this type for display, such as `topic orders` or `the cluster`.
    #[must_use]
    pub fn describe(self, name: &str) -> String {
        if self == Self::Cluster {
            "the cluster".to_owned()
        } else {
            format!("{} {name}", self.word())
        }
    }
}

/// An ACL, which allows or denies one operation on the matching resources. Each ACL applies to a
/// principal and a host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    pub kind: ResourceKind,
    pub name: String,
    /// Whether the ACL applies to all resources whose names start with `name` (KIP-290).
    pub is_prefixed: bool,
    /// The principal that the ACL applies to. `User:*` matches all users.
    pub principal: String,
    pub host: String,
    pub operation: Operation,
    /// Whether the ACL allows the operation (`true`) or denies it (`false`).
    pub allows: bool,
}

impl Acl {
    /// Returns whether the ACL applies to the given resource.
    #[must_use]
    pub fn matches_resource(&self, kind: ResourceKind, name: &str) -> bool {
        self.kind == kind
            && if self.is_prefixed {
                name.starts_with(&self.name)
            } else {
                self.name == name || self.name == WILDCARD
            }
    }

    /// Returns whether the ACL applies to the given client.
    #[must_use]
    pub fn matches_client(&self, client: &super::Identity) -> bool {
        (self.principal == client.principal || self.principal == "User:*")
            && (self.host == client.host || self.host == WILDCARD)
    }

    /// Returns whether the ACL applies to the given operation. Allowing an operation can imply
    /// other operations, but denying one never does. For example, denying Read does not deny
    /// Describe.
    #[must_use]
    pub fn matches_operation(&self, operation: Operation) -> bool {
        use Operation as Op;
        let is_implied = matches!(
            (self.operation, operation),
            (Op::Read | Op::Write | Op::Delete | Op::Alter, Op::Describe)
                | (Op::AlterConfigs, Op::DescribeConfigs)
        );
        self.operation == operation || self.operation == Op::All || (self.allows && is_implied)
    }
}

/// Formats the ACL as a phrase, such as `allow User:shop to write topic orders` or
/// `deny User:* to read group pack* from 10.0.0.7`.
impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.allows { "allow" } else { "deny" };
        let operation = if self.operation == Operation::All {
            "do everything with"
        } else {
            self.operation.word()
        };
        let star = if self.is_prefixed { WILDCARD } else { "" };
        write!(
            f,
            "{verb} {} to {operation} {}{star}",
            self.principal,
            self.kind.describe(&self.name)
        )?;
        if self.host == WILDCARD { Ok(()) } else { write!(f, " from {}", self.host) }
    }
}

/// The rule that a filter uses to match resource names (Kafka's `PatternType`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub enum NameMatch {
    /// Matches both literal and prefixed ACLs that have exactly the given name.
    #[default]
    Any,
    /// Matches all ACLs that apply to the resource with the given name.
    Covering,
    Literal,
    Prefixed,
}

/// A filter that selects ACLs. A field that is `None` matches any value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct AclFilter {
    pub kind: Option<ResourceKind>,
    pub name: Option<String>,
    pub name_match: NameMatch,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub operation: Option<Operation>,
    pub allows: Option<bool>,
}

impl AclFilter {
    /// Creates a filter that matches only the given ACL.
    #[must_use]
    pub fn from_acl(acl: Acl) -> Self {
        Self {
            kind: Some(acl.kind),
            name: Some(acl.name),
            name_match: if acl.is_prefixed { NameMatch::Prefixed } else { NameMatch::Literal },
            principal: Some(acl.principal),
            host: Some(acl.host),
            operation: Some(acl.operation),
            allows: Some(acl.allows),
        }
    }

    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        fn matches_field<T: PartialEq>(expected: Option<&T>, found: &T) -> bool {
            expected.is_none_or(|expected| expected == found)
        }
        let has_name = match self.name_match {
            NameMatch::Covering => {
                self.name.as_ref().is_none_or(|name| acl.matches_resource(acl.kind, name))
            }
            NameMatch::Literal if acl.is_prefixed => false,
            NameMatch::Prefixed if !acl.is_prefixed => false,
            NameMatch::Any | NameMatch::Literal | NameMatch::Prefixed => {
                matches_field(self.name.as_ref(), &acl.name)
            }
        };
        has_name
            && matches_field(self.kind.as_ref(), &acl.kind)
            && matches_field(self.principal.as_ref(), &acl.principal)
            && matches_field(self.host.as_ref(), &acl.host)
            && matches_field(self.operation.as_ref(), &acl.operation)
            && matches_field(self.allows.as_ref(), &acl.allows)
    }
}
