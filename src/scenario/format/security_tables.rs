//! The tables that configure security: `[[users]]` and `[[certificates]]`.

use crate::format::shape::{KeySpec, Shape, TableSpec, optional, required};

/// The value type for a list of ACLs. In a `--set` option, the ACLs are written as one
/// semicolon-separated string.
const ACLS: Shape = Shape::Either(&[Shape::Text, Shape::List(&Shape::Text)]);

/// The `user` key, which every kind of client table has.
pub(crate) const CLIENT_USER: KeySpec = optional(
    "user",
    Shape::Text,
    "The client's user name, which must be defined in [[users]]. Default: ANONYMOUS.",
);

pub(crate) const USER: TableSpec = TableSpec {
    title: "[[users]]",
    doc: "A user and the user's permissions. Defining any user enables the cluster's authorizer.",
    keys: &[
        required(
            "name",
            Shape::Text,
            "The user's name, or `*` for permissions that apply to all users.",
        ),
        optional(
            "acls",
            ACLS,
            "The operations that the user is allowed to perform, such as \"write topic orders\", \
             \"read,describe group pack*\", \"create cluster\" or \"write transactional-id t1 \
             from 10.0.0.7\".",
        ),
        optional(
            "deny-acls",
            ACLS,
            "The operations that the user is denied, in the same syntax as `acls`. A deny ACL \
             takes precedence over any allow ACL.",
        ),
        optional(
            "super",
            Shape::Bool,
            "Whether the user is a super user (`super.users`), who may perform any operation. \
             Default: false.",
        ),
        optional(
            "token-lifetime",
            Shape::Time,
            "The lifetime of the user's OAuth bearer tokens, which is at least one second. A user \
             with this key authenticates with SASL/OAUTHBEARER instead of a password.",
        ),
        optional(
            "token-refresh",
            Shape::Bool,
            "Whether the user's clients get a new token after 80% of `token-lifetime`. Default: \
             true.",
        ),
    ],
};

pub(crate) const CERTIFICATE: TableSpec = TableSpec {
    title: "[[certificates]]",
    doc: "The validity period of a certificate. When a connection is established, each side \
          checks the peer's certificate against its own clock.",
    keys: &[
        required(
            "of",
            Shape::Text,
            "The certificate's holder: a server, `brokers`, `controllers`, `servers` or a user. A \
             user who has a certificate authenticates with that certificate.",
        ),
        optional(
            "from",
            Shape::SignedTime,
            "The start of the validity period, relative to the start of the run. Default: \
             \"-365d\".",
        ),
        optional(
            "until",
            Shape::SignedTime,
            "The end of the validity period, relative to the start of the run. Default: \"365d\".",
        ),
    ],
};
