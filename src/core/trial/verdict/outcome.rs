//! Explains the result of a run, with an explanation for each violated check and a one-line
//! conclusion.

use crate::check::loss::Explanation;
use crate::check::{CheckResult, check_info};
use crate::scenario::{Scenario, embedded, run_text};
use crate::trace::Trace;
use crate::trace::internal::{RunReference, Verb};
use crate::trial::{Outcome, fixes, is_violated};

impl Outcome {
    /// Builds an explanation of a violated check from the run's events.
    ///
    /// For a lost record, the explanation shows which broker acknowledged the record, which
    /// replicas had it and what removed it. Any suggested setting has been verified by rerunning
    /// the same seed with that setting.
    ///
    /// The explanation ends with a command that reproduces the run. If the scenario was built in
    /// code, first write its `text` to the file named in that command.
    #[must_use]
    pub fn explain(&self, check: &CheckResult) -> Explanation {
        let rerun_command = self.trace.as_ref().and_then(Trace::run).map(|run| {
            // A built-in scenario is run by name, and any other scenario by file name. Compare the
            // texts, because a file may have the same name as a built-in scenario.
            let is_embedded =
                embedded(&run.scenario).is_some_and(|(_, text)| run_text(text) == run.text);
            let extension = if is_embedded { "" } else { ".toml" };
            let scenario = format!("{}{extension}", run.scenario);
            RunReference { scenario, ..RunReference::from_facts(run) }
                .command(Verb::Run)
                .to_string()
        });
        self.explain_with_fingerprint(check, rerun_command.as_deref())
    }

    /// Like [`Outcome::explain`], but takes the command that reproduces the run as an argument.
    #[must_use]
    pub fn explain_with_command(
        &self,
        check: &CheckResult,
        rerun_command: Option<&str>,
    ) -> Explanation {
        let explanation = Explanation::from_events(self.all_events(), check, rerun_command);
        // Fixes cannot be verified for a custom check. Rerunning the scenario would not evaluate
        // the custom check, so every fix would appear to work.
        let can_verify_fixes = (is_violated(check) || explanation.lost_record().is_some())
            && check_info(check.name).is_some();
        match self.scenario.as_deref().filter(|_| can_verify_fixes) {
            Some(scenario) => fixes::confirm(explanation, check, scenario, self.seed),
            None => explanation,
        }
    }

    /// Returns the result of the run as a sentence. See
    /// [`Verdict::conclusion`](super::Verdict::conclusion).
    #[must_use]
    pub fn conclusion(&self, _scenario: &Scenario) -> String {
        format!("{}.", self.verdict.conclusion())
    }
}
