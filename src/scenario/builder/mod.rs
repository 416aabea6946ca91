//! Builders for defining scenarios in code.

pub(super) mod client_builders;
pub(super) mod fault_builder;
pub(super) mod scenario_builder;
pub(super) mod table_builders;
pub mod target;
