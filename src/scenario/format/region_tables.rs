//! The tables that define locations: `[[regions]]` and `[line]`.

use crate::format::shape::{Shape, TableSpec, optional, required};
use crate::format::tables::NAME;

pub(crate) const REGION: TableSpec = TableSpec {
    title: "[[regions]]",
    doc: "A group of servers and clients that are located close together. The region's name \
          serves as their rack name and can be used as a fault target.",
    keys: &[
        required("name", NAME, "The region's name, such as west."),
        required(
            "machines",
            Shape::List(&Shape::Text),
            "The servers and clients in the region, such as [\"b1\", \"k1\", \"shop\"].",
        ),
        optional(
            "distance",
            Shape::Times,
            "The round-trip (ping) time to each other region, such as { east = \"70ms\" }. For \
             each pair of regions, only one region needs to specify the time.",
        ),
    ],
};

pub(crate) const CLUSTER_LINK: TableSpec = TableSpec {
    title: "[line]",
    doc: "The network link to the other cluster when two clusters run together, as in `tribunal \
          serve west.toml east.toml`. Faults can use both cluster names as targets.",
    keys: &[
        required("to", NAME, "The name of the other cluster."),
        optional(
            "distance",
            Shape::Time,
            "The round-trip time between the clusters. Default: the value in the other cluster's \
             file, or 0s if unset.",
        ),
        optional(
            "from",
            NAME,
            "The name of this cluster. Saved sessions always include this key. Default: the \
             scenario's name.",
        ),
    ],
};
