//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

pub use crate::replay::{compare, load, load_and_verify, record, reference, replay, saved_run};
pub use crate::run::incident_report::IncidentReport;
pub use crate::run::run_report::Report;
