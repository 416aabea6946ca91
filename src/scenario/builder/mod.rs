//! Builders for defining scenarios in code.

pub(super) mod scenario_builder;
pub(super) mod table_builders;
