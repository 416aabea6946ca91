//! Builds the recording of a scenario's run, including the results of its checks.

use std::sync::Arc;

use tribunal_console::lab_trace;
use tribunal_core::check::loss::Suggestion;
use tribunal_core::check::{CheckResult, Impact, Status, check_info};
use tribunal_core::event::Event;
use tribunal_core::guide::Guide;
use tribunal_core::ids::Step;
use tribunal_core::{Outcome, Verdict};

use tribunal_core::scenario::Scenario;
use tribunal_core::trace::Trace;

use super::recording::{CheckFinding, ExpectedPartition, Recording};
use super::result::{Evaluation, Fixes, RunResult};

impl Recording {
    /// Creates the recording of a run. Pass `None` as `evaluation` for a trace loaded from a file,
    /// and the checks will be evaluated from its events.
    #[must_use]
    pub fn from_run(trace: Trace, scenario: Scenario, evaluation: Option<Evaluation>) -> Self {
        if let Some((step, detail)) = lab_trace::finding(&trace) {
            let (name, detail) = (scenario.name.clone(), detail.to_owned());
            let finding = CheckFinding {
                name,
                status: Some(Status::Violated),
                step: Some(step),
                place: None,
                detail,
            };
            let recording = Self::new(trace, &[], vec![finding]);
            let result = RunResult::from_impact(&recording, &Impact::default());
            return Self { result, ..recording };
        }
        let (verdict, checks, _) = Verdict::from_trace(&scenario, &trace);
        let checks = evaluation.map_or(checks, |evaluation| evaluation.checks);
        Self::from_results(trace, scenario, checks, verdict.impact())
    }

    /// Like [`Recording::from_run`], for a run that has just ended. The outcome needs no trace.
    #[must_use]
    pub fn from_outcome(trace: Trace, scenario: Scenario, outcome: Outcome) -> Self {
        Self::from_results(trace, scenario, outcome.checks, outcome.verdict.impact())
    }

    fn from_results(
        trace: Trace,
        scenario: Scenario,
        checks: Vec<CheckResult>,
        impact: &Impact,
    ) -> Self {
        let guide = Guide::from_run(&scenario, &trace.events, &checks);

        let violated = checks.iter().filter(|it| it.status == Status::Violated);
        let violated = Vec::from_iter(violated.map(|it| it.name));
        let findings = checks.into_iter().map(|check| CheckFinding {
            name: check.name.to_owned(),
            status: Some(check.status),
            // A missing record violates a guarantee only at the end of the run.
            step: check.step.or(trace
                .last()
                .filter(|_| check_info(check.name).is_none() && check.status == Status::Violated)),
            place: check.place.map(|position| (position.partition, position.offset)),
            detail: check.detail,
        });
        // The trace of a Rust test stores the violations of its properties.
        let stored = Verdict::from_stored(&trace).unwrap_or_default();
        let stored = stored.failures().into_iter().cloned();
        let properties = stored.filter(|it| {
            check_info(it.check).is_none() && !violated.contains(&it.check) && it.is_violation()
        });
        let properties = properties.map(|failure| CheckFinding {
            name: failure.check.to_owned(),
            status: Some(Status::Violated),
            step: failure.step.or(trace.last()),
            place: None,
            detail: failure.detail,
        });
        let findings = properties.chain(findings).collect();
        let mut recording = Self::new(trace, &expected_partitions(&scenario), findings);
        recording.dashboard.read_committed = scenario.guarantees().read_committed;
        recording.result = RunResult::from_impact(&recording, impact);
        let about = scenario.story.clone();
        let recording = Self { about, scenario: Some(Arc::new(scenario)), guide, ..recording };
        Self { remedies: fixes(&recording).unwrap_or_default(), ..recording }
    }

    /// Returns the recording truncated at `step`, with no information about later events. The
    /// timeline, however, still spans the whole run.
    #[must_use]
    pub fn until(&self, step: Step) -> Self {
        let until = self.events().partition_point(|event: &Event| event.step <= step);
        let trace = Trace {
            events: self.events().get(..until).unwrap_or_default().to_vec(),
            source_of: self.trace.source_of.get(..until).unwrap_or_default().to_vec(),
            ..self.trace.clone()
        };
        let findings = self.findings.iter().map(|finding| match finding.step {
            Some(found) if finding.is_violation() && found <= step => finding.clone(),
            // Hide the result of any check that has not been violated by this step, because that
            // result depends on the whole run.
            _ => CheckFinding {
                name: finding.name.clone(),
                status: None,
                step: None,
                place: None,
                detail: String::new(),
            },
        });
        let expected = self.scenario.as_deref().map(expected_partitions).unwrap_or_default();
        let mut truncated = Self::new(trace, &expected, findings.collect());
        // The cursor must be able to stop at the last step, even if that step is not a key event.
        if truncated.beats.last() != Some(&step) {
            truncated.beats.push(step);
        }
        Self {
            about: self.about.clone(),
            command: self.command.clone(),
            scenario: self.scenario.clone(),
            guide: self.guide.clone(),
            end: self.end,
            ..truncated.with_source(self.source())
        }
    }
}

/// Returns the remedies of the diagnosis, starting with the chosen one, if the run violates a check.
fn fixes(recording: &Recording) -> Option<Fixes> {
    recording.violated_checks().next()?;
    let incident = recording.incident()?;
    let mut all: Vec<Suggestion> = Vec::new();
    for remedy in incident.fix.iter().chain(&incident.remedies(recording.scenario.as_deref()?)) {
        if all.iter().all(|known| known.settings != remedy.settings) {
            all.push(Suggestion::new(remedy.settings.clone(), "suggested by the diagnosis"));
        }
    }
    Some(Fixes { all, at: None })
}

/// Returns the scenario's partitions, which the view shows even before they are created.
fn expected_partitions(scenario: &Scenario) -> Vec<ExpectedPartition> {
    let mut all = Vec::new();
    for topic in &scenario.topics {
        let count = if topic.assignment.is_empty() {
            topic.partitions as usize
        } else {
            topic.assignment.len()
        };
        for partition in 0..count {
            let assigned = || {
                scenario.cluster.broker_ids().take(usize::from(topic.replication_factor)).collect()
            };
            let replicas = topic.assignment.get(partition).cloned().unwrap_or_else(assigned);
            all.push(ExpectedPartition { name: format!("{}-{partition}", topic.name), replicas });
        }
    }
    all
}
