//! Builds the recording of a scenario's run, including the results of its checks.

use std::sync::Arc;

use tribunal_console::lab_trace;
use tribunal_core::check::loss::{Explanation, Suggestion};
use tribunal_core::check::{CheckResult, Status};
use tribunal_core::event::Event;
use tribunal_core::guide::Guide;
use tribunal_core::ids::Step;
use tribunal_core::scenario::Expectation;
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
            return Self { result: RunResult::new(&recording, None, 0), ..recording };
        }
        let Evaluation { checks, account: client_summary, stored_again } = evaluation
            .unwrap_or_else(|| {
                let seed = trace.run().map_or(scenario.seed, |run| run.seed);
                let mut checks = scenario.for_seed(seed).checks();
                checks.enable_client_summary();
                trace.events.iter().for_each(|event| checks.observe(event));
                checks.into()
            });
        let guide = Guide::from_run(&scenario, &trace.events, &checks);
        let fixes = fixes(&scenario, &trace, &checks);
        let findings = checks.into_iter().map(|check| CheckFinding {
            name: check.name.to_owned(),
            status: Some(check.status),
            step: check.step,
            place: check.place.map(|position| (position.partition, position.offset)),
            detail: check.detail,
        });
        let mut recording = Self::new(trace, &expected_partitions(&scenario), findings.collect());
        recording.dashboard.read_committed = scenario.guarantees().read_committed;
        recording.result = RunResult::new(&recording, client_summary.as_ref(), stored_again);
        Self {
            about: scenario.story.clone(),
            scenario: Some(Arc::new(scenario)),
            guide,
            remedies: fixes,
            ..recording
        }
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
            ..truncated
        }
    }
}

/// Finds the first violation that a setting can fix, and returns the settings that would have
/// prevented it. The list starts with the scenario's `[[rules]]` alternatives that pass. The other
/// suggestions are derived from the cause of the loss and have not been tested.
fn fixes(scenario: &Scenario, trace: &Trace, checks: &[CheckResult]) -> Fixes {
    let violated = || checks.iter().filter(|check| check.status == Status::Violated);
    if violated().next().is_none() {
        return Fixes::default();
    }
    let mut derived = violated().map(|check| {
        (check.step, Explanation::from_events(&trace.events, check, None).suggestions().to_vec())
    });
    let (at, mut derived) =
        derived.find(|(_, suggestions)| !suggestions.is_empty()).unwrap_or_default();
    let mut all: Vec<Suggestion> = Vec::new();
    // An alternative that expects the same result as the scenario, or allows further violations,
    // does not fix anything.
    let is_fix = |expect: &Expectation| {
        let allows_more = expect
            .may_violate
            .iter()
            .any(|check| !scenario.expect.allowed_violations().contains(check.as_str()));
        expect.violated.is_empty() && *expect != scenario.expect && !allows_more
    };
    for alternative in scenario.rules.iter().filter(|alternative| is_fix(&alternative.expect)) {
        let settings: Vec<String> =
            alternative.set.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let existing = derived
            .iter()
            .position(|suggestion| suggestion.settings == settings)
            .map(|index| derived.remove(index));
        all.push(
            existing
                .unwrap_or_else(|| Suggestion::new(settings, "an alternative in this scenario")),
        );
    }
    let at = at.filter(|_| all.is_empty());
    all.extend(derived);
    Fixes { all, at }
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
