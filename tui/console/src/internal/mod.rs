//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

mod wrap;

pub use self::wrap::wrap_words;
#[cfg(not(target_family = "wasm"))]
pub use crate::guarantees::{RequireOption, guarantee_list};
#[cfg(not(target_family = "wasm"))]
pub use crate::replay::{
    compare, load, load_and_verify, record, reference, replay, saved_run, without_fingerprint,
};
#[cfg(not(target_family = "wasm"))]
pub use crate::run::incident_report::IncidentReport;
#[cfg(not(target_family = "wasm"))]
pub use crate::run::run_report::Report;
