//! Describes the result of a run, with an explanation for each violated check and a one-line conclusion.
//!
//! Invariant: if acknowledged records were lost, the conclusion reports the loss first, even if the scenario expects it.

use super::{Outcome, failures, is_violated, remedy};
use crate::check::loss::{Verdict, command};
use crate::check::{Account, CheckResult, claim};
use crate::event::RunFacts;
use crate::scenario::{Scenario, embedded, run_text};
use crate::trace::Trace;
use crate::trace::narration::listed;

impl Outcome {
    /// Builds an explanation of a violated check from the run's events.
    ///
    /// For a lost record, the explanation shows which broker acknowledged the record, which replicas had it and what removed it.
    /// Any suggested setting has been verified by rerunning the same seed with that setting.
    ///
    /// The explanation ends with a command that reproduces the run. If the scenario was built in code, first write its `text` to
    /// the file named in that command.
    #[must_use]
    pub fn verdict(&self, check: &CheckResult) -> Verdict {
        let again = self.trace.as_ref().and_then(Trace::run).map(|run| {
            // A built-in scenario is run by name, and any other scenario by file name. Compare the texts, because a file may have
            // the same name as a built-in scenario.
            let is_embedded = embedded(&run.scenario).is_some_and(|(_, text)| run_text(text) == run.text);
            let ending = if is_embedded { "" } else { ".toml" };
            command(&RunFacts { scenario: format!("{}{ending}", run.scenario), ..(**run).clone() })
        });
        self.verdict_with_command(check, again.as_deref())
    }

    /// Like [`Outcome::verdict`], but takes the command that reproduces the run as an argument.
    #[must_use]
    pub fn verdict_with_command(&self, check: &CheckResult, again: Option<&str>) -> Verdict {
        let verdict = Verdict::of(self.events(), check, again);
        // Fixes cannot be verified for a custom check. Rerunning the scenario would not evaluate the custom check, so every fix
        // would appear to work.
        let can_be_tried = (is_violated(check) || verdict.lost_record().is_some()) && claim(check.name).is_some();
        match self.scenario.as_deref().filter(|_| can_be_tried) {
            Some(scenario) => remedy::confirm(verdict, check, scenario, self.seed),
            None => verdict,
        }
    }

    /// Returns the result of the run in one line, which starts with `PASSED`, `FAILED` or `NO VERDICT`. The line counts lost records
    /// only if the outcome has a client summary.
    #[must_use]
    pub fn conclusion(&self, scenario: &Scenario) -> String {
        let alternative = scenario.rule().map(|rule| format!(" (alternative `{}`)", rule.name)).unwrap_or_default();
        let name = format!("{}{alternative}", scenario.name);
        let violated: Vec<&str> = self.checks.iter().filter(|check| is_violated(check)).map(|check| check.name).collect();
        let lost = self.account.as_ref().and_then(lost_records);
        let expected = scenario.expectation().map(|expectation| expectation.violated.as_slice()).unwrap_or_default();
        match (self.met, lost) {
            (Some(false), lost) => {
                let unexpected: Vec<&str> = failures(scenario, &self.checks).map(|check| check.name).collect();
                let absent: Vec<&String> = expected.iter().filter(|name| !violated.contains(&name.as_str())).collect();
                let mut reasons: Vec<String> = lost.into_iter().collect();
                if !unexpected.is_empty() {
                    reasons.push(format!("{name} violated {}", check_names(&unexpected)));
                }
                if !absent.is_empty() {
                    reasons.push(format!("{name} expects a violation of {}, which did not occur", check_names(&absent)));
                }
                reasons.extend(self.miscounts.iter().map(|miscount| format!("in {name}, the count of {miscount}")));
                format!("FAILED: {}.", reasons.join("; "))
            }
            (Some(true), Some(lost)) if expected.is_empty() => {
                format!("PASSED: {lost}, but no guarantee covers this loss in {name}.")
            }
            (Some(true), Some(lost)) => format!("PASSED: {lost}, as {name} expects."),
            (Some(true), None) if violated.is_empty() => format!("PASSED: {name} violated no check."),
            (Some(true), None) => {
                let verb = if violated.iter().all(|name| expected.iter().any(|it| it == name)) { "expects" } else { "allows" };
                format!("PASSED: {name} {verb} the violation of {}.", check_names(&violated))
            }
            (None, lost) => {
                let found = lost.unwrap_or_else(|| match violated.as_slice() {
                    [] => "no check was violated".to_owned(),
                    names => format!("the run violated {}", check_names(names)),
                });
                format!("NO VERDICT: {found}, and {name} has no expectation for these settings.")
            }
        }
    }
}

/// Returns a phrase such as `the check converges` or `the checks converges and healthy`.
fn check_names<T: AsRef<str>>(names: &[T]) -> String {
    format!("the {} {}", if names.len() == 1 { "check" } else { "checks" }, listed(names))
}

/// Returns a clause such as `2 acknowledged records were lost`, or `None` if no record was lost.
#[must_use]
pub fn lost_records(account: &Account) -> Option<String> {
    match account.lost_records() {
        0 => None,
        1 => Some("1 acknowledged record was lost".to_owned()),
        many => Some(format!("{many} acknowledged records were lost")),
    }
}

/// Returns a warning if a scenario without an expectation violates a guarantee. Such a run exits with status 0 regardless of
/// violations. The warning appears in `--json` output and makes `--strict` fail.
pub(super) fn unjudged_warning(met: Option<bool>, checks: &[CheckResult]) -> Option<String> {
    let broken: Vec<&str> = checks.iter().filter(|check| check.decides && is_violated(check)).map(|check| check.name).collect();
    let is_unnoticed = met.is_none() && !broken.is_empty();
    is_unnoticed.then(|| {
        format!(
            "the run violated {}, but the scenario declares no expected result, so this counts as a failure only with --strict",
            check_names(&broken)
        )
    })
}
