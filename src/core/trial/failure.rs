//! The report of a failed test, and the files that replay the failure.

use std::fmt;
use std::panic::Location;

use super::batch::Failure;
use super::diagnosis::report::Report;
use super::diagnosis::{Diagnosis, Experiments, Rerun};
use super::shrink::with_failed_property;
use super::{Outcome, test_output};
use crate::check::{Harm, KnownKafkaBug, check_info};
use crate::escape::shown;
use crate::scenario::Scenario;

/// The scenario of a failed test, which the next run of the test replaces.
const EXAMPLE: tribunal_files::Kind = tribunal_files::Kind::Generated("example");

/// A failed test, together with the scenario that reproduces the failure.
///
/// `Display` and `Debug` print the same report: the check, what went wrong, its cause and
/// its fix, the scenario if it was shrunk, and a command that replays the run. Any test function
/// can return this type as its error.
pub struct TestFailure(Box<Details>);

struct Details {
    failure: Failure,
    /// A sentence without a period that says which runs failed, or `None` if nothing was tested.
    runs: Option<String>,
    scenario: Scenario,
    /// The words that introduce the scenario's text, if the report includes that text.
    introduction: Option<&'static str>,
    command: Option<String>,
    diagnosis: Diagnosis,
    known_bug: Option<KnownKafkaBug>,
}

impl TestFailure {
    /// Returns the first failure that was found.
    #[must_use]
    pub fn failure(&self) -> &Failure {
        &self.0.failure
    }

    /// Returns a scenario that reproduces the failure and includes the seed.
    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.0.scenario
    }

    /// Returns the incidents of the failing run. A search that shrinks has also tested the failure's
    /// incident by rerunning the property.
    #[must_use]
    pub fn diagnosis(&self) -> &Diagnosis {
        &self.0.diagnosis
    }

    /// Returns a command that replays the run step by step. Returns `None` if nothing was tested,
    /// if a service got stuck, or if the file could not be written.
    #[must_use]
    pub fn command(&self) -> Option<&str> {
        self.0.command.as_deref()
    }
}

#[doc(hidden)]
impl TestFailure {
    /// Creates a report without a replay command. `runs` says which runs failed, and is `None` if
    /// nothing was tested.
    pub fn new(failure: Failure, runs: Option<String>, scenario: Scenario) -> Self {
        Self(Box::new(Details {
            failure,
            runs,
            scenario,
            introduction: None,
            command: None,
            diagnosis: Diagnosis::default(),
            known_bug: None,
        }))
    }

    /// Includes the scenario's text in the report.
    pub fn showing_scenario(mut self, is_shrunk: bool) -> Self {
        self.0.introduction =
            Some(if is_shrunk { "This shrunk scenario" } else { "This scenario" });
        self
    }

    /// Saves the scenario and the trace of its run, and adds the command that opens the trace at
    /// the failure. `run` must apply the test's custom checks and services.
    #[track_caller]
    pub fn with_replay(mut self, run: &dyn Fn(&Scenario) -> Outcome) -> Self {
        let Details { failure, scenario, command, diagnosis, known_bug, .. } = &mut *self.0;
        let mut outcome = run(scenario);
        let reason = outcome
            .verdict
            .failures()
            .into_iter()
            .find(|reason| reason.check == failure.check)
            .cloned();
        match &reason {
            Some(reason) => failure.detail.clone_from(&reason.detail),
            None => {
                failure.detail += " (the failure did not occur again in a replay, so the test may \
                                   not be deterministic)";
            }
        }
        if check_info(failure.check).is_none()
            && outcome.check(failure.check).is_some()
            && let Some(marked) =
                with_failed_property(scenario, failure, outcome.verdict.guarantee(failure.check))
        {
            *scenario = marked;
            outcome = run(scenario);
        }
        if let Some(trace) = &mut outcome.trace {
            crate::internal::annotate(trace, scenario);
        }
        *diagnosis = Diagnosis::from_outcome(scenario, &outcome);
        *known_bug = KnownKafkaBug::ALL
            .iter()
            .copied()
            .find(|bug| outcome.verdict.is_caused_by(failure.check, &[*bug]));
        // No command can evaluate a closure, so the trace carries the result of a property.
        let is_property = outcome.verdict.evidence_for(failure.check).is_some();
        if let Some(trace) = outcome.trace.as_mut().filter(|_| is_property) {
            outcome
                .verdict
                .dismiss(|other| other.check != failure.check && other.is_error_in_test());
            trace.sources.push(outcome.verdict.to_stored());
        }
        let step = reason.and_then(|reason| reason.step).or(outcome
            .all_events()
            .last()
            .filter(|_| !is_property)
            .map(|event| event.step));
        if let Some((file, trace)) =
            test_output::file(Location::caller(), failure.check, "trace").zip(outcome.trace)
            && tribunal_files::write(&file.with_extension("toml"), EXAMPLE, &scenario.text).is_ok()
            && trace.write(&file).is_ok()
        {
            *command = Some(test_output::watch_command(&file, step));
        }
        self
    }
}

impl TestFailure {
    /// Confirms the trigger and the fix in the complete scenario, whose faults all end.
    pub(super) fn with_experiments(
        mut self,
        scenario: &Scenario,
        rerun: &Rerun<'_>,
        search: &super::diagnosis::SearchAgain<'_>,
    ) -> Self {
        let Details { failure, diagnosis, .. } = &mut *self.0;
        Experiments::test_failure(scenario, diagnosis, failure.check, rerun, search);
        self
    }
}

impl fmt::Display for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Details { failure, runs, scenario, introduction, command, diagnosis, known_bug } =
            &*self.0;
        write!(f, "{}: {}", failure.check, shown(&failure.detail))?;
        let Some(count) = runs else { return Ok(()) };
        let command = command.as_ref().map(|command| format!("\n  {command}")).unwrap_or_default();
        let own = diagnosis.for_check(failure.check);
        let mut incident = match own {
            // The symptom of a violation would only repeat the failure.
            Some(own) if own.kind == Harm::Inconsistent => {
                let report = Report { detail: Vec::new(), ..Report::new(own) };
                report.rows().fold("\n".to_owned(), |all, row| format!("{all}{row}\n"))
            }
            Some(own) => format!("\n\n{own}\n"),
            None => String::new(),
        };
        if own.is_none_or(|it| it.mechanism.is_none() && !it.has_hypothesis())
            && let Some(worst) =
                diagnosis.incidents.iter().find(|it| it.check != Some(failure.check))
        {
            incident = format!("{}\n\nMost severe incident: {worst}\n", incident.trim_end());
        }
        if let Some(bug) = known_bug {
            let name = bug.scenario_name().trim_start_matches("found/");
            incident +=
                &format!("\nTo accept this known Kafka bug, call `accept_known_bug({name:?})`.\n");
        }
        if let Some(harm) = Harm::from_allow_name(failure.check) {
            incident +=
                &format!("\nIf this is intended, call `allow(Harm::{harm:?})` on the scenario.\n");
        }
        // The replay command must not end the message, to which proptest appends a period.
        if let Some(introduction) = introduction {
            let text = scenario.text.trim_end();
            write!(
                f,
                "{incident}\n{count}. {introduction} reproduces the failure:\n\n{text}\n\n\
                 To replay the run:{command}\n"
            )?;
        } else {
            write!(f, "{command}{incident}\n{count}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl std::error::Error for TestFailure {}
