//! The guarantees that a scenario's `require` key or a test's `Property` asks for.
//!
//! A built-in check verifies what Kafka guarantees for a configuration, and has excuses. A required
//! guarantee is what an application relies on, so it must hold whatever the configuration allows. It
//! is evaluated on the history of the records when the recovery phase has ended.
//!
//! A guarantee that has a built-in check shares that check's detector, as `detected` lists.
//!
//! Invariant: a guarantee holds only if the run has the evidence that its function asks for. The
//! recovery phase waits for the evidence that time can supply.
//!
//! Tests: `tests/runs/properties/evidence.rs` and `ready_made.rs`.

mod consumers;
mod detected;
mod examination;
mod logs;
mod result;
mod retention;

pub use result::{GuaranteeResult, GuaranteeStatus};
pub use tribunal_model::expect::{
    EVIDENCE_WAIT_MAX, Guarantee, GuaranteeInfo, Parameter, RequiredGuarantee, Stress,
    describe_violation, period_text,
};

use self::examination::{Examination, Test};
use crate::check::Checks;
use tribunal_model::plan::EvidenceWait;

/// Adds a guarantee to a run that has not started. A test's name for a guarantee replaces the one
/// that the scenario uses for the same subject.
pub fn require(checks: &mut Checks, new: &RequiredGuarantee) {
    checks.enable_records();
    let required = &mut checks.records.get_or_insert_default().required;
    let unnamed = RequiredGuarantee { name: new.guarantee.name(), ..new.clone() };
    required.retain(|known| *known != unnamed);
    required.push(new.clone());
}

fn examiner(guarantee: Guarantee) -> fn(Test<'_>, &mut Examination) {
    match guarantee {
        Guarantee::AcknowledgedRecordsSurvive => logs::records_survive,
        Guarantee::StoredOnce => logs::stored_once,
        Guarantee::OrderPerKey => logs::order_per_key,
        Guarantee::AtLeastOnce => consumers::at_least_once,
        Guarantee::AtMostOnce => consumers::at_most_once,
        Guarantee::OutputExactlyOnce => consumers::exactly_once,
        Guarantee::CommitsNeverGoBack => consumers::commits_advance,
        Guarantee::LatestValueSurvives => retention::latest_value,
        Guarantee::NothingDeletedEarly => retention::nothing_early,
        Guarantee::Retained => retention::retained,
        Guarantee::NoAbortedRecords => consumers::no_aborted_records,
    }
}

fn examine(checks: &Checks) -> impl Iterator<Item = (Test<'_>, Examination)> {
    let all = checks.records.iter().flat_map(|history| &history.required);
    all.map(|required| {
        let test = Test { run: checks.state(), required };
        let mut found = Examination::default();
        test.run.take_is_vacuous();
        examiner(required.guarantee)(test, &mut found);
        (test, found)
    })
}

/// Evaluates the required guarantees as if the run ended now.
#[must_use]
pub fn guarantee_results(checks: &Checks) -> Vec<GuaranteeResult> {
    examine(checks).map(|(test, found)| GuaranteeResult::new(test, found)).collect()
}

/// Returns the earliest wait that would supply evidence for a guarantee that is not yet violated.
#[must_use]
pub fn evidence_wait(checks: &Checks) -> Option<EvidenceWait> {
    let mut required = checks.records.iter().flat_map(|history| &history.required);
    required.find(|it| it.guarantee.info().stress == Stress::Cleanup)?;
    let open = examine(checks).map(|(_, found)| found).filter(|found| found.breach.is_none());
    open.flat_map(|found| found.waits).min_by_key(|wait| wait.until)
}
