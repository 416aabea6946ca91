//! The result of a run in words: the explanation of a violated check, and the sentence with which a run ends.
//!
//! Invariant: that sentence names a loss of acknowledged records first, whatever the scenario expects.

use super::{Outcome, failures, is_violated, remedy};
use crate::check::loss::{Verdict, command};
use crate::check::{Account, CheckResult, claim};
use crate::event::RunFacts;
use crate::scenario::{Scenario, embedded, run_text};
use crate::trace::Trace;
use crate::trace::narration::listed;

impl Outcome {
    /// The explanation of a violated check from the events: for a lost record which broker acknowledged it, where its copies were,
    /// and what removed them. A setting that it names has been tried: the same seed was run again with it, and kept the record. It ends
    /// with the command that repeats the run. For a scenario from code, write its `text` to the file in that command.
    #[must_use]
    pub fn verdict(&self, check: &CheckResult) -> Verdict {
        let again = self.trace.as_ref().and_then(Trace::run).map(|run| {
            // An embedded scenario runs by its name, any other by its file. The texts are compared, since a file may have the same
            // name.
            let is_embedded = embedded(&run.scenario).is_some_and(|(_, text)| run_text(text) == run.text);
            let ending = if is_embedded { "" } else { ".toml" };
            command(&RunFacts { scenario: format!("{}{ending}", run.scenario), ..(**run).clone() })
        });
        self.verdict_with_command(check, again.as_deref())
    }

    /// The same for a caller that knows the command which repeats the run.
    #[must_use]
    pub fn verdict_with_command(&self, check: &CheckResult, again: Option<&str>) -> Verdict {
        let verdict = Verdict::of(self.events(), check, again);
        // A run with other settings would not have a check of the user's, and so would seem to pass it.
        let can_be_tried = is_violated(check) && claim(check.name).is_some();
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
                reasons.extend(self.miscounts.iter().map(|miscount| format!("in {name}, {miscount}")));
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

/// A run without expectations ends with status 0 whatever it violates. So a broken promise is a warning, which `--json` has and on which
/// `--strict` fails.
pub(super) fn unjudged_warning(met: Option<bool>, checks: &[CheckResult]) -> Option<String> {
    let broken: Vec<&str> = checks.iter().filter(|check| check.decides && is_violated(check)).map(|check| check.name).collect();
    let is_unnoticed = met.is_none() && !broken.is_empty();
    is_unnoticed
        .then(|| format!("a promise is broken ({}); without expectations that fails only a --strict run", broken.join(", ")))
}
