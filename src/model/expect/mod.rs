//! The names with which a scenario states what it expects: harms, checks, guarantees and counters.
//!
//! The parser validates these names, and the checks report their results under them.

mod check_id;
mod counting;
mod counts;
mod harm;
mod required;

pub use check_id::CheckId;
pub use counts::Counts;
pub use harm::Harm;
pub use required::{
    EVIDENCE_WAIT_MAX, Guarantee, GuaranteeInfo, Parameter, RequiredGuarantee, Stress,
    describe_violation, period_text,
};
