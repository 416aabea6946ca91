//! Converts the findings of the checks into their results.

use super::excuse::missing_guarantee;
use super::finding::Finding;
use super::list::Shared;
use super::{CheckId, CheckResult, ExcuseReason, Status, Subject, Violation};

/// Everything that the checks found in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckReport {
    /// One result for each check, in the order of [`CLAIMS`](super::CLAIMS). A result describes
    /// only the check's main violation.
    pub results: Vec<CheckResult>,
    /// Every distinct violation, whether or not it is excused, ordered by check and then by time.
    pub violations: Vec<Violation>,
    pub open_questions: Vec<OpenQuestion>,
}

/// A part of the cluster that was stalled at the end of the run, but whose deadline had not passed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenQuestion {
    /// A clause that describes the stall.
    pub detail: String,
    /// A clause that names the timeout that extends the deadline beyond `heal-time`. The value is
    /// `None` if the deadline had not passed since the last disruption.
    pub timeout: Option<String>,
    /// The name of the check that could not decide.
    pub check: &'static str,
    pub subject: Subject,
}

impl CheckReport {
    pub(super) fn add(&mut self, check: CheckId, mut finding: Finding, state: Shared<'_>) {
        if !state.accepts_offset_resets {
            finding.withdraw(ExcuseReason::OffsetReset);
        }
        let mut result = result(check, &finding, state);
        result.detail.extend(finding.remark.iter().map(|remark| format!("; {remark}")));
        self.results.push(result);
        self.violations.extend(finding.violations().cloned());
        let has_failed = finding.has_failed();
        self.open_questions.extend(finding.open_questions.into_iter().filter(|_| !has_failed));
    }
}

/// Returns a check's result. If the scenario's expectation names the check, an excused violation
/// counts like any other violation.
fn result(check: CheckId, finding: &Finding, state: Shared<'_>) -> CheckResult {
    let info = super::list::info(check);
    let is_required = state.guarantees.named.contains(info.name);
    let result = |status, detail: &str| CheckResult {
        decides: is_required || !info.advisory,
        ..CheckResult::new(info.name, status, detail)
    };
    let main = finding
        .violations()
        .min_by_key(|violation| (violation.excuse.is_some(), violation.known_bug().is_none()));
    if let Some(violation) = main {
        let known = violation.known_bug();
        let result = match violation.excuse.as_ref().filter(|_| !is_required) {
            None => result(Status::Violated, &violation.detail),
            // These checks pass if the property held for the records that were not resent.
            Some(excuse) if known.is_none() && finding.retried_cases > 0 && finding.cases > 0 => {
                let detail = format!("{}; in this run, {}", excuse.reason, violation.detail);
                return CheckResult { kind: Some(violation.kind), ..result(Status::Ok, &detail) };
            }
            Some(excuse) => {
                let detail = format!("{}; in this run, {}", excuse.reason, violation.detail);
                CheckResult {
                    decides: known.is_some() && !info.advisory,
                    ..result(Status::NotPromised, &detail)
                }
            }
        };
        let Violation { kind, step, earlier_step, .. } = *violation;
        return CheckResult {
            kind: Some(kind),
            step,
            earlier_step,
            place: violation.subject.position(),
            known,
            ..result
        };
    }
    if let Some(reason) = missing_guarantee(check, finding, state).filter(|_| !is_required) {
        return CheckResult { decides: false, ..result(Status::NotPromised, reason) };
    }
    let is_stalled = finding.open_questions.iter().any(|it| !is_required || it.timeout.is_some());
    match &finding.risk {
        _ if is_stalled => result(Status::NotExercised, "the events end during a stall"),
        _ if finding.cases == 0 => result(Status::NotExercised, info.unexercised),
        Some((location, detail)) => {
            CheckResult { place: Some(*location), ..result(Status::AtRisk, detail) }
        }
        None => result(Status::Ok, &format!("{}: {}", info.needs, finding.cases)),
    }
}
