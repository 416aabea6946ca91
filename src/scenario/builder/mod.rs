//! Builders for defining scenarios in code.

pub(super) mod client_builders;
mod draft;
pub(super) mod fault_builder;
pub(super) mod scenario_builder;
pub mod target;
pub(super) mod topic_builder;
