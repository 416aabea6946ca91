//! The tables of places: `[[regions]]` and `[line]`.

use crate::scenario::format::shape::{Shape, TableSpec, may, must};
use crate::scenario::format::tables::NAME;

pub(in crate::scenario) const REGION: TableSpec = TableSpec {
    title: "[[regions]]",
    doc: "Machines that are near to each other. The name of the region is their rack, and a target of faults.",
    keys: &[
        must("name", NAME, "The name: west."),
        must("machines", Shape::List(&Shape::Text), "Its servers and clients: [\"b1\", \"k1\", \"shop\"]."),
        may(
            "distance",
            Shape::Times,
            "The round trip to other regions, as ping measures it: { east = \"70ms\" }. One of two regions names it.",
        ),
    ],
};

pub(in crate::scenario) const LINE: TableSpec = TableSpec {
    title: "[line]",
    doc: "The line to the other cluster of `tribunal serve west.toml east.toml`. The names of both are targets of faults.",
    keys: &[
        must("to", NAME, "The name of the other cluster."),
        may("distance", Shape::Time, "The round trip. Default: what the other cluster's file says, else 0s."),
        may("from", NAME, "The name of this cluster; saved sessions have it. Default: that of the scenario."),
    ],
};
