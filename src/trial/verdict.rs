//! The result of a run in words: the explanation of a violated check, and the sentence with which a run ends.
//!
//! Invariant: that sentence names a loss of acknowledged records first, whatever the scenario expects.

use super::{Outcome, is_violated, remedy};
use crate::check::loss::{Verdict, command};
use crate::check::{Account, CheckResult, claim};
use crate::event::RunFacts;
use crate::scenario::{Scenario, embedded, run_text};
use crate::trace::Trace;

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

    /// Whether the run meets its expectations, in one sentence. Only an outcome with an account knows how many records are lost.
    #[must_use]
    pub fn conclusion(&self, scenario: &Scenario) -> String {
        let under = scenario.rule().map(|rule| format!(" under the rule `{}`", rule.name)).unwrap_or_default();
        let name = format!("{}{under}", scenario.name);
        let violated = self.checks.iter().filter(|check| is_violated(check));
        let mut found: Vec<String> =
            violated.map(|check| if check.decides { check.name.to_owned() } else { format!("{}, advisory", check.name) }).collect();
        let has_violation = !found.is_empty();
        found.extend(self.miscounts.iter().cloned());
        let lost = self.account.as_ref().and_then(lost_records);
        let shown = match &lost {
            _ if !found.is_empty() => format!("violated: {}", found.join("; ")),
            // No check is violated, because the settings or the faults of this run void the guarantee.
            Some(lost) => format!("{lost}, which no guarantee covers"),
            None => "nothing is violated".to_owned(),
        };
        match (self.met, lost) {
            (Some(false), _) => format!("NOT MET: {name} does not meet its expectations ({shown})"),
            // That somebody expects a loss does not make it good.
            (Some(true), Some(lost)) => {
                let is_expected = scenario.expectation().is_some_and(|expectation| !expectation.violated.is_empty());
                let whose = if is_expected { format!("as {name} expects") } else { "which no guarantee covers".to_owned() };
                if has_violation { format!("{lost}, {whose} ({shown})") } else { format!("{lost}, {whose}") }
            }
            (Some(true), None) => format!("met: {name} meets its expectations ({shown})"),
            (None, Some(lost)) if !found.is_empty() => {
                format!("unjudged: {lost}, and the scenario has no expectations for these settings ({shown})")
            }
            (None, _) => format!("unjudged: the scenario has no expectations for these settings ({shown})"),
        }
    }
}

/// `2 acknowledged records are lost`; `None` if none is.
#[must_use]
pub fn lost_records(account: &Account) -> Option<String> {
    match account.lost_records() {
        0 => None,
        1 => Some("1 acknowledged record is lost".to_owned()),
        many => Some(format!("{many} acknowledged records are lost")),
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
