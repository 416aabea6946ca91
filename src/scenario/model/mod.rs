//! The data types of a parsed scenario, and the logic that determines when its faults fire and
//! which guarantees the checks enforce.

mod client_plan;
pub(super) mod cluster;
pub(super) mod data_loss;
pub(super) mod expectation;
pub(super) mod fault_model;
pub(super) mod faults;
pub(super) mod geography;
pub(super) mod guarantees;
pub(super) mod guide_model;
pub(super) mod lesson_model;
mod process_settings;
mod processing;
mod recovery;
pub(super) mod releases;
pub(super) mod response_fault_model;
pub(super) mod security_model;
pub(super) mod strategy;
pub(crate) mod tolerances;
pub(super) mod trigger_match;
pub(super) mod types;
pub(super) mod unsafe_settings;
