//! The `[audit]` table, in which `tribunal import` keeps the facts that only an audit needs. The
//! table has no effect on a run.

use crate::format::shape::{Shape, TableSpec, optional, required};
use crate::format::tables::NAME;

const LOCATION: &str = "The file and the line.";

pub(crate) const AUDIT: TableSpec = TableSpec {
    title: "[audit]",
    doc: "The facts about the imported files that `tribunal audit` needs.",
    keys: &[
        optional(
            "ephemeral-storage",
            Shape::List(&NAME),
            "The servers that lose their data when they are replaced.",
        ),
        optional(
            "not-understood",
            Shape::Tables(&GAP),
            "The parts of the files that make an audit incomplete.",
        ),
        optional(
            "cannot-work",
            Shape::Tables(&DEFECT),
            "The reasons why the configuration cannot work.",
        ),
    ],
};

pub(crate) const GAP: TableSpec = TableSpec {
    title: "[[audit.not-understood]]",
    doc: "A part of the files that could affect an audit and was not applied.",
    keys: &[
        required("item", Shape::Text, "The name that `--accept` takes."),
        required("location", Shape::Text, LOCATION),
        required("reason", Shape::Text, "The reason why the item matters."),
    ],
};

pub(crate) const DEFECT: TableSpec = TableSpec {
    title: "[[audit.cannot-work]]",
    doc: "A reason why the cluster or a client cannot work.",
    keys: &[
        required("location", Shape::Text, LOCATION),
        required("description", Shape::Text, "The problem and its fix."),
    ],
};
