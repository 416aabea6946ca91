//! Shrinks the failure that a search has found, and turns it into the error of a test.

use super::{Finding, SearchTotals};
use crate::event::{CrashKind, event_at};
use crate::scenario::internal::with_rules_of;
use crate::scenario::{FaultAction, Scenario};
use crate::time::{Duration, Instant};
use crate::trial::batch::Failure;
use crate::trial::options::CheckSource;
use crate::trial::shrink::{ending_at, shrink_workload, with_first_faults};
use crate::trial::simulation::checked_run::FinishedRun;
use crate::trial::simulation::settled;
use crate::trial::{Outcome, TestFailure, Trial};

impl Finding {
    /// Returns the example with as few faults and records as possible, or `None` if it does not
    /// violate the built-in `check`.
    #[must_use]
    pub fn shrink(&self, check: &str) -> Option<Scenario> {
        shrink_counterexample(&Scenario::read(&self.scenario, "counterexample.toml").ok()?, check)
    }
}

/// Like [`Finding::shrink`], for a counterexample that is already parsed and has its rules.
#[must_use]
pub fn shrink_counterexample(example: &Scenario, check: &str) -> Option<Scenario> {
    shrink(example, check, None).map(|(shrunk, _)| shrunk)
}

/// Every candidate runs until it has settled, because a property about the end of a run is
/// trivially false in a truncated run. Also returns the number of faults, which the restarts follow.
fn shrink(
    scenario: &Scenario,
    check: &str,
    source: Option<&dyn CheckSource>,
) -> Option<(Scenario, usize)> {
    // A smaller workload may violate a property for the sole reason that it is smaller, so compare
    // each candidate with a run without faults. If there are no faults, nothing can reveal that.
    let first_fault =
        |scenario: &Scenario| scenario.faults.iter().filter_map(|fault| fault.when.time()).min();
    let earliest =
        first_fault(scenario)?.min(Instant(scenario.failure_timeouts().broker_session.0 / 2));
    let fails = |run: &FinishedRun| run.violations().any(|failure| failure.check == check);
    // A fault can matter only because it makes the run last longer.
    if let Some(calm) =
        with_first_faults(scenario, 0).filter(|calm| fails(&settled::run(calm, true, source)))
    {
        return Some((calm, 0));
    }
    // Some failures need the whole duration, for example because they depend on retention.
    [false, true].into_iter().find_map(|keeps_duration| {
        let test = |candidate: &Scenario| {
            if first_fault(candidate) < Some(earliest)
                || unprovoked_replacements(candidate) > unprovoked_replacements(scenario)
            {
                return (false, 0);
            }
            let run = settled::run(candidate, keeps_duration, source);
            let control = fails(&run).then(|| {
                settled::run(
                    &Scenario { faults: Vec::new(), ..candidate.clone() },
                    keeps_duration,
                    source,
                )
            });
            let events = control.iter().chain([&run]).map(|run| run.outcome.summary.events).sum();
            (control.is_some_and(|control| !fails(&control)), events)
        };
        let shrunk = shrink_workload(scenario, &test)?;
        Some((
            settled::run(&shrunk, keeps_duration, source).schedule.add_to(&shrunk)?,
            shrunk.faults.len(),
        ))
    })
}

/// Counts the disks that are replaced without an earlier disk fault. If shrinking removed only that
/// fault, the counterexample would have a fault that its model lacks.
fn unprovoked_replacements(scenario: &Scenario) -> usize {
    let mut damaged = Vec::new();
    let unprovoked = scenario.faults.iter().filter(|fault| match &fault.action {
        FaultAction::Disk { targets, .. } => {
            damaged.push(targets);
            false
        }
        FaultAction::Crash { targets, kind: CrashKind::DiskReplaced } => {
            !damaged.contains(&targets)
        }
        _ => false,
    });
    unprovoked.count()
}

impl Trial<'_> {
    /// Returns the error for a finding. `runs` says which runs failed.
    #[track_caller]
    pub(super) fn refutation(
        &self,
        finding: (&String, &Finding),
        runs: String,
        passes: &dyn Fn(&Scenario) -> bool,
    ) -> TestFailure {
        self.refutation_with_rules(finding, runs, self.scenario, passes)
    }

    /// Like [`Trial::refutation`], for a run that followed the rules of `original`.
    #[track_caller]
    pub(super) fn refutation_with_rules(
        &self,
        (check, finding): (&String, &Finding),
        runs: String,
        original: &Scenario,
        passes: &dyn Fn(&Scenario) -> bool,
    ) -> TestFailure {
        let source = self.check_source();
        let Ok(scenario) = Scenario::read(&finding.scenario, "counterexample.toml") else {
            return self.untested(format!(
                "{check} was violated in a run that a scenario file cannot express: {}",
                finding.detail
            ));
        };
        let scenario =
            Scenario { functions: self.scenario.functions, ..with_rules_of(scenario, original) };
        let shrunk = self.search.shrinks.then(|| shrink(&scenario, check, source)).flatten();
        let custom = self.new_checks().names();
        let mut names = custom.into_iter().chain(crate::trial::replay::failure_names());
        let failure = Failure::new(
            scenario.seed,
            names.find(|name| name == check).unwrap_or("search"),
            &finding.detail,
        );
        // The experiments restart the brokers by themselves, so a restart is no part of the trigger.
        let causes =
            shrunk.as_ref().and_then(|(shrunk, faults)| with_first_faults(shrunk, *faults));
        let (is_shrunk, scenario) =
            (shrunk.is_some(), shrunk.map_or(scenario, |(shrunk, _)| shrunk));
        let report = report_failure(failure, runs, (scenario.clone(), is_shrunk), source);
        if !self.search.shrinks {
            return report;
        }
        report.with_experiments(
            &causes.unwrap_or(scenario),
            &|scenario, seed, _| match self.services {
                Some(_) => settled::replay(scenario, seed, source),
                None => settled::replay(&settled::extended(scenario, seed).0, seed, source),
            },
            &|remedy| remedy.apply(self.scenario).is_some_and(|changed| passes(&changed)),
        )
    }

    /// Like [`Trial::untested`], with a run that did not settle if there was one.
    #[track_caller]
    pub(super) fn unfinished(&self, reason: String, totals: &SearchTotals) -> TestFailure {
        let example = totals
            .unsettled_example
            .as_ref()
            .and_then(|text| Scenario::read(text, "unsettled.toml").ok());
        let Some(scenario) = example else { return self.untested(reason) };
        let scenario = with_rules_of(scenario, self.scenario);
        let trial = Trial::new(&scenario).at_end("search", |_| Err(&reason));
        let failure = Failure::new(scenario.seed, "search", &reason);
        report_failure(
            failure,
            "No run violated a property".to_owned(),
            (scenario.clone(), false),
            trial.check_source(),
        )
    }

    /// Returns the error for a test that cannot pass although it has found no violation.
    pub(super) fn untested(&self, reason: String) -> TestFailure {
        TestFailure::new(
            Failure::new(self.scenario.seed, "search", reason),
            None,
            self.scenario.clone(),
        )
    }
}

#[track_caller]
pub(in crate::trial) fn report_failure(
    failure: Failure,
    runs: String,
    (scenario, is_shrunk): (Scenario, bool),
    source: Option<&dyn CheckSource>,
) -> TestFailure {
    crate::trial::whole_test::TestScope::fail();
    let run = |scenario: &Scenario| settled::replay(scenario, scenario.seed, source);
    let shorter = is_shrunk.then(|| until_violation(&scenario, failure.check, &run)).flatten();
    let runs =
        if shorter.is_some() { runs + ", and its replay stops at the violation" } else { runs };
    TestFailure::new(failure, Some(runs), shorter.unwrap_or(scenario))
        .showing_scenario(is_shrunk)
        .with_replay(&run)
}

/// Ends a scenario shortly after the event that violates a check, if there is such an event.
fn until_violation(
    scenario: &Scenario,
    check: &str,
    run: &dyn Fn(&Scenario) -> Outcome,
) -> Option<Scenario> {
    let step = |outcome: &Outcome| {
        outcome.verdict.failures.iter().find(|it| it.check == check && it.is_violated_check())?.step
    };
    let whole = run(scenario);
    let violation = event_at(whole.all_events(), step(&whole)?)?;
    let end = Duration((violation.at.0 + 100_000).next_multiple_of(100_000));
    ending_at(scenario, end)
        .filter(|shorter| end < scenario.duration && step(&run(shorter)) == Some(violation.step))
}
