//! Builders for defining scenarios in code.

pub(super) mod builder;
pub(super) mod builder_parts;
