//! Adds the tested remedy of the diagnosis to the explanation of a violated check.

use super::diagnosis::report::{Report, Row};
use super::diagnosis::{Diagnosis, Experiments};
use crate::check::CheckResult;
use crate::check::Harm;
use crate::check::loss::Explanation;
use crate::scenario::Scenario;

/// Reruns the scenario with each remedy that the diagnosis suggests for a violated check.
///
/// Returns the explanation with the best remedy, or without a fix if none worked.
#[must_use]
pub fn confirm(
    explanation: Explanation,
    violated: &CheckResult,
    scenario: &Scenario,
    seed: u64,
) -> Explanation {
    let diagnosis = Diagnosis::from_seed(scenario, seed);
    // The configuration can allow a loss, which then belongs to no check.
    let mut losses = diagnosis.incidents.iter().filter(|it| it.kind == Harm::Lost);
    let loss = losses.find(|loss| explanation.producer() == Some(&loss.subject));
    let Some(mut incident) = loss.or(diagnosis.for_check(violated.name)).cloned() else {
        return explanation;
    };
    Experiments::new(scenario, &diagnosis, Experiments::DEFAULT_BUDGET).test(&mut incident);
    let Report { cause, remedy, .. } = Report::new(&incident);
    let explanation =
        explanation.with_rows(cause.iter().chain(&remedy).map(ToString::to_string).collect());
    match &incident.fix {
        Some(fix) => explanation.with_remedy(
            &fix.clauses(false),
            fix.to_string(),
            fix.settings.clone(),
            fix.seeds > 0,
        ),
        None => explanation.with_advice(remedy.last().map(Row::line)),
    }
}
