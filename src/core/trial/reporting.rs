//! Runs a scenario for a report, which needs a fingerprint and only some of the events.

use super::evaluation::seal;
use super::options::CheckSource as _;
use super::verdict::guarantees::requires;
use super::{Outcome, Trial, is_violated};
use crate::check::loss::{Explanation, is_metadata_loss};
use crate::check::{CheckResult, check_info};
use crate::event::Event;
use crate::ids::Step;
use crate::scenario::{Scenario, run_text};
use crate::time::Instant;
use crate::trace::excerpt::{Excerpt, Selection, missing_steps};
use crate::trace::fingerprint::{RunDigest, ScenarioDigest};
use crate::trace::{Recorder, Trace};

#[must_use]
pub fn scenario_digest(scenario: &Scenario) -> ScenarioDigest {
    ScenarioDigest::new(&run_text(&scenario.text), &scenario.settings)
}

#[doc(hidden)]
impl Trial<'_> {
    /// Like [`Trial::run`], but also returns the digest for the run's fingerprint.
    #[must_use]
    pub fn run_with_digest(&self, seed: u64) -> (Outcome, RunDigest) {
        self.run_for_report(seed, None, &|_| {})
    }

    /// Like [`Trial::run_with_digest`], but the outcome's trace is an [`Excerpt`]. Such a trace is
    /// sufficient for a timeline and for [`Outcome::explain_with_command`], and must not be saved
    /// or checked.
    ///
    /// The scenario is simulated again only if the report needs a discarded event. For example, a
    /// check can detect a missed deadline at a heartbeat early in a long run.
    #[must_use]
    pub fn run_with_excerpt(&self, seed: u64, selection: Selection) -> (Outcome, RunDigest) {
        self.run_for_report(seed, Some(selection), &|_| {})
    }

    /// Keeps an excerpt if there is a `selection`, and passes the simulated time to `progress` at
    /// regular intervals.
    #[must_use]
    pub fn run_for_report(
        &self,
        seed: u64,
        selection: Option<Selection>,
        progress: &dyn Fn(Instant),
    ) -> (Outcome, RunDigest) {
        let observe = |digest: &mut RunDigest, event: &Event| {
            digest.observe(event);
            if event.step.0 & 0xfff == 0 {
                progress(event.at);
            }
        };
        let Some(mut selection) = selection else {
            let mut digest = RunDigest::default();
            return (
                self.run_observed(seed, self.new_checks(), |it| observe(&mut digest, it)),
                digest,
            );
        };
        loop {
            let (mut recorder, mut digest, mut excerpt) =
                (Recorder::new(false), RunDigest::default(), Excerpt::new(&selection));
            let outcome = self.run_and_evaluate(
                self.scenario,
                seed,
                self.new_checks(),
                true,
                &mut |event, source| {
                    recorder.observe(event, source);
                    observe(&mut digest, event);
                    excerpt.observe(event);
                },
            );
            let events = excerpt.into_events();
            if events.len() as u64 == recorder.count()
                || !select_missing(&mut selection, &events, &outcome.checks)
            {
                let (trace, scenario) = (
                    Trace {
                        events,
                        ..seal(recorder.into_trace(), self.scenario, &outcome.verdict)
                    },
                    Box::new(self.scenario.clone()),
                );
                return (
                    Outcome {
                        hash: trace.hash,
                        trace: Some(trace),
                        scenario: Some(scenario),
                        ..outcome
                    },
                    digest,
                );
            }
        }
    }
}

/// Adds the events that the report lacks to `selection`. Returns whether the selection has changed.
fn select_missing(selection: &mut Selection, events: &[Event], checks: &[CheckResult]) -> bool {
    let violated = || checks.iter().filter(|check| is_violated(check));
    let mut has_changed = !selection.has_metadata_log && violated().any(is_metadata_loss);
    selection.has_metadata_log |= has_changed;
    let violations: Vec<Step> = violated().filter_map(|check| check.step).collect();
    for step in missing_steps(events, &violations) {
        has_changed |= selection.steps.insert(step);
    }
    has_changed
}

#[doc(hidden)]
impl Outcome {
    /// Describes how the run failed a check or a rule, even if the scenario expects that failure.
    /// Returns `None` if it did not fail.
    #[must_use]
    pub fn failure_detail(&self, name: &str) -> Option<&str> {
        let failure = self
            .verdict
            .failures()
            .into_iter()
            .find(|failure| failure.check == name && !failure.depends_on_seed);
        let violation = self.check(name).filter(|check| is_violated(check));
        violation
            .map(|check| check.detail.as_str())
            .or(failure.map(|failure| failure.detail.as_str()))
    }

    /// Like [`Outcome::explain_with_command`] for a `tribunal` command, to which the explanation
    /// adds the run's fingerprint.
    #[must_use]
    pub fn explain_with_fingerprint(
        &self,
        check: &CheckResult,
        command: Option<&str>,
    ) -> Explanation {
        self.add_fingerprint(self.explain_with_command(check, command), check)
    }

    /// Returns the events that show a violation, and the command that replays it. The diagnosis has
    /// the cause and the fix.
    #[must_use]
    #[doc(hidden)]
    pub fn evidence(&self, check: &CheckResult, command: &str) -> Explanation {
        self.add_fingerprint(
            Explanation::from_events(self.all_events(), check, Some(command)).evidence_only(),
            check,
        )
    }

    fn add_fingerprint(&self, explanation: Explanation, check: &CheckResult) -> Explanation {
        let Some(scenario) = &self.scenario else { return explanation };
        // The program cannot evaluate a custom check.
        let is_known = check_info(check.name).is_some() || requires(scenario, check.name);
        let failed = (is_violated(check) && is_known).then_some(check.name);
        let digest = super::replay::run_digest(scenario, self);
        let fingerprint = super::replay::fingerprint(scenario, self.seed, digest);
        explanation.with_fingerprint(fingerprint.with_check(failed))
    }
}
