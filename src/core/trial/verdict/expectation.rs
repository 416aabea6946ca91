//! Applies a scenario's expectation to one run.

use super::{Allowance, FailureKind, RunEvidence, Verdict};
use crate::check::{CheckId, CheckResult, Counts};
use crate::scenario::internal::{
    demands_predictions, followed_check, has_added_faults, nearest_expectation, with_expectation,
};
use crate::scenario::{Comparison, CountSpec, Expectation, Scenario, ScenarioError};
use crate::trial::is_violated;
use tribunal_checks::internal::{Debtor, Explanation, StuckWork};

/// The checks that report skipped records. A scenario that expects one of these checks to be
/// violated also expects the skip.
const SKIP_CHECKS: [&str; 3] =
    [CheckId::ProcessedAtLeastOnce.name(), CheckId::NoPollSkip.name(), CheckId::Healthy.name()];

/// The counters of consumed records. A scenario that sets an upper limit for one of them states how
/// many records are skipped.
const CONSUMED_COUNTS: [&str; 2] = ["processed", "reads"];

/// Returns the expectation by which a run is evaluated, including the allowances that it implies.
///
/// If an option has changed the run, only the predictions that came true remain. An unrelated
/// setting therefore leaves the verdict as it was, and a fix has to meet only the requirements.
pub(in crate::trial) fn for_run(
    scenario: &Scenario,
    checks: &[CheckResult],
    counts: &Counts,
) -> Expectation {
    let written = nearest_expectation(scenario);
    let mut expectation = Expectation { allow: allowances(written), ..written.clone() };
    if demands_predictions(scenario) {
        return expectation;
    }
    let is_prevented =
        |name: &mut String| !checks.iter().any(|check| check.name == name && is_violated(check));
    expectation.may_violate.extend(expectation.violated.extract_if(.., is_prevented));
    // The counts describe one result together.
    if !expectation.counts.iter().all(|count| count.is_met(counts)) {
        expectation.counts.clear();
    }
    expectation
}

/// Returns the `[expect]` table for a file that includes the scenario's options. A run of that file
/// has no options, so the table must not demand a prediction that was written for another run.
pub(in crate::trial) fn for_file(scenario: &Scenario) -> Expectation {
    let mut expectation = nearest_expectation(scenario).clone();
    let has_predictions = !expectation.violated.is_empty() || !expectation.counts.is_empty();
    if has_predictions && !demands_predictions(scenario) {
        expectation.allow = allowances(&expectation);
        expectation.allow.sort_unstable();
        expectation.allow.dedup();
        expectation.may_violate.append(&mut expectation.violated);
        expectation.counts.clear();
    }
    expectation
}

/// Returns a scenario whose text alone has the runs and the requirements of `scenario`.
pub fn self_contained(scenario: &Scenario) -> Result<Scenario, ScenarioError> {
    let expectation = for_file(scenario);
    let saved = scenario.with_settings_in_text()?;
    if saved.expect == expectation { Ok(saved) } else { with_expectation(&saved, &expectation) }
}

impl Verdict {
    /// Decides which failures fail the run. `applied` is the result of [`for_run`].
    pub(super) fn bind_failures(&mut self, scenario: &Scenario, applied: &Expectation) {
        self.followed_check = followed_check(scenario);
        // A search fails for any failure, so the replay of its finding does too.
        let is_replay = self.failures.iter().any(|it| Some(it.check) == self.followed_check);
        // A fix can also prevent the events that a trigger or a required check depends on. The run
        // then lacks evidence, but contradicts nothing.
        let written = nearest_expectation(scenario);
        let prevents_prediction =
            applied.violated != written.violated || applied.counts != written.counts;
        for failure in &mut self.failures {
            let lacks_evidence = prevents_prediction
                && matches!(failure.kind, FailureKind::NothingTested | FailureKind::FaultNotFired);
            let is_harm = failure.is_violated_check
                || matches!(failure.kind, FailureKind::SkippedRecords | FailureKind::NoLeader);
            failure.is_binding = is_replay || (!lacks_evidence && is_binding(scenario, is_harm));
        }
        if !prevents_prediction && self.recovery.is_tested() {
            self.advice = self.missing_test_advice();
        }
        self.non_fatal_reason = if prevents_prediction {
            format!("the options prevent what {} predicts", self.subject)
        } else {
            format!("{} has no [expect] table", self.subject)
        };
    }
}

/// Returns whether a violated check, or another failure, contradicts what a scenario expects.
#[doc(hidden)]
pub fn is_binding(scenario: &Scenario, is_check: bool) -> bool {
    is_check || *nearest_expectation(scenario) != Expectation::default()
}

/// Returns the problems that an expectation allows, either by name or because it expects their
/// consequences.
pub(in crate::trial) fn allowances(expectation: &Expectation) -> Vec<Allowance> {
    let allowed_violations = expectation.allowed_violations();
    let expects_skip = SKIP_CHECKS.iter().any(|check| allowed_violations.contains(*check))
        || expectation.counts.iter().any(limits_consumption);
    let implied = [
        expects_skip.then_some(Allowance::Skipped),
        allowed_violations.contains(CheckId::Converges.name()).then_some(Allowance::Leaderless),
    ];
    expectation.allow.iter().copied().chain(implied.into_iter().flatten()).collect()
}

fn limits_consumption(count: &CountSpec) -> bool {
    CONSUMED_COUNTS.contains(&count.count.as_str())
        && matches!(count.comparison, Comparison::Less | Comparison::AtMost | Comparison::Equal)
}

/// Returns whether a scenario allows or predicts that some work is never done. `applied` is the
/// result of [`for_run`].
pub(super) fn tolerates_stall(
    evidence: &RunEvidence<'_>,
    applied: &Expectation,
    work: &StuckWork,
) -> bool {
    let RunEvidence { scenario, counts, recovery, .. } = *evidence;
    let written = nearest_expectation(scenario);
    let allows = |kind| written.allow.contains(&kind) || scenario.expect.allow.contains(&kind);
    let predicts_unread = |count: &CountSpec| {
        let mut all_consumed = *counts;
        all_consumed.processed = counts.acked;
        all_consumed.reads = counts.acked;
        limits_consumption(count) && !count.is_met(&all_consumed)
    };
    // Each of these says what the clients achieve despite a permanent fault.
    let is_predicted =
        !applied.violated.is_empty() || !applied.counts.is_empty() || allows(Allowance::Unread);
    let allowed = written.allowed_violations();
    [CheckId::RecoveryCompletes, CheckId::Converges].iter().any(|it| allowed.contains(it.name()))
        || (allows(Allowance::Leaderless) && !recovery.has_all_leaders)
        || (work.explanation == Explanation::PermanentFault
            && is_predicted
            && !has_added_faults(scenario))
        || match work.debtor {
            // The clients' work shows whether the cluster can do without a blocked server.
            Debtor::Cluster => {
                allows(Allowance::Open) || work.explanation == Explanation::PermanentFault
            }
            Debtor::Producer => allows(Allowance::Idle),
            Debtor::Consumer => {
                allows(Allowance::Unread) || written.counts.iter().any(predicts_unread)
            }
        }
}

/// Returns the name and a description of each counter in `counts` that does not meet the
/// expectation.
pub(in crate::trial) fn unmet_counts<'a>(
    scenario: &'a Scenario,
    counts: &'a Counts,
) -> impl Iterator<Item = (&'a str, String)> {
    let expected = scenario.expectation().filter(|_| demands_predictions(scenario));
    let unmet =
        expected.into_iter().flat_map(|it| &it.counts).filter(|count| !count.is_met(counts));
    unmet.map(|count| {
        (
            count.count.as_str(),
            format!("{} is {}, expected {}", count.count, count.actual(counts), count.expected()),
        )
    })
}
