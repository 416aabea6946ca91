//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

mod wrap;

#[cfg(not(target_family = "wasm"))]
use tribunal_core::{Scenario, time::Instant, trace::Trace};

pub use self::wrap::wrap_words;
#[cfg(not(target_family = "wasm"))]
pub use crate::example::describe_size;
#[cfg(not(target_family = "wasm"))]
pub use crate::example::save_case;
#[cfg(not(target_family = "wasm"))]
pub use crate::guarantees::{RequireOption, guarantee_list};
pub use crate::remote::exchange::{answer_saves, receive_notes, save_session, send_note};
#[cfg(not(target_family = "wasm"))]
pub use crate::replay::{
    compare, load, load_and_verify, record, reference, replay, saved_run, without_fingerprint,
};
#[cfg(not(target_family = "wasm"))]
pub use crate::run::incident_report::IncidentReport;
#[cfg(not(target_family = "wasm"))]
pub use crate::run::run_report::Report;
#[cfg(not(target_family = "wasm"))]
pub use crate::search::{failures::Failures, layout::print_search, repairs::search_settings};

/// Exports the part of a run between two times for Perfetto, with the reasons of its waits.
#[must_use]
#[cfg(not(target_family = "wasm"))]
pub fn perfetto(scenario: &Scenario, trace: &Trace, from: Instant, to: Instant) -> String {
    crate::perfetto::with_waits(
        &trace.events,
        &trace.names(),
        &tribunal_core::internal::trace_waits(scenario, trace),
        from,
        to,
    )
}
