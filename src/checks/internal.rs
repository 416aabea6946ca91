//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

pub use crate::check::call_results::table::{Call, CallInfo};
pub use crate::check::custom::requiring;
pub use crate::check::final_read::{FinalImpact, final_impact};
pub use crate::check::impact::seconds;
pub use crate::check::obligations::table::{
    Direction, Obligation, ObligationInfo, SETTINGS_WITHOUT_OBLIGATION,
};
pub use crate::check::records::evidence::{describe_records, note_if_superficial};
pub use crate::check::records::required::{
    EVIDENCE_WAIT_MAX, Guarantee, GuaranteeInfo, GuaranteeResult, GuaranteeStatus, Parameter,
    RequiredGuarantee, Stress, describe_violation, evidence_wait, guarantee_results, period_text,
    require,
};
pub use crate::check::recovery::{
    Debtor, Explanation, RecoveryState, RunResults, StuckWork, recovery_state, scripted_results,
};
pub use tribunal_trace::history::MIN_WAIT;

pub use crate::check::loss::safeguards::{Safeguard, safeguards};

/// Passes a note to the checks that need it.
pub fn observe_note(checks: &mut crate::check::Checks, note: &tribunal_model::internal::Note) {
    checks.observe_note(note);
}
