//! The tables of security: `[[users]]` and `[[certificates]]`.

use crate::scenario::format::shape::{KeySpec, Shape, TableSpec, may, must};

/// A setting has them in one string, with semicolons.
const RIGHTS: Shape = Shape::Either(&[Shape::Text, Shape::List(&Shape::Text)]);

/// The key of all tables of clients.
pub(in crate::scenario) const CLIENT_USER: KeySpec = may("user", Shape::Text, "Who it is: one of [[users]]. Default: ANONYMOUS.");

pub(in crate::scenario) const USER: TableSpec = TableSpec {
    title: "[[users]]",
    doc: "A user and its rights. With any user the cluster has an authorizer.",
    keys: &[
        must("name", Shape::Text, "Its name; `*` for rights of everybody."),
        may(
            "acls",
            RIGHTS,
            "What ACLs allow it: \"write topic orders\", \"read,describe group pack*\", \"create cluster\", \
             \"write transactional-id t1 from 10.0.0.7\".",
        )
        .formerly("may"),
        may("deny-acls", RIGHTS, "What ACLs deny it, in the same form. They win over all that allow.").formerly("may-not"),
        may("super", Shape::Truth, "Whether it may do everything (`super.users`). Default: false."),
    ],
};

pub(in crate::scenario) const CERTIFICATE: TableSpec = TableSpec {
    title: "[[certificates]]",
    doc: "When certificates are valid. Each end of a new connection judges that of the other by its own clock.",
    keys: &[
        must("of", Shape::Text, "A server, `brokers`, `controllers`, `servers`, or a user, who then logs in with it."),
        may("from", Shape::Shift, "Its beginning, as a time since the start of the run. Default: \"-365d\"."),
        may("until", Shape::Shift, "Its end, likewise. Default: \"365d\"."),
    ],
};
