//! Runs a scenario and reads what the run shows of a [`Goal`].

use std::sync::Arc;

use super::Goal;
use crate::check::{CustomCheckSet, Harm, KnownKafkaBug, Status};
use crate::event::{ClientFact, Event, Fact, event_at};
use crate::scenario::Scenario;
use crate::sim::host::{RunOptions, RunSummary, Session};
use crate::time::Instant;
use crate::trace::excerpt::{Excerpt, Selection};
use crate::trace::{Recorder, Trace};
use crate::trial::Outcome;
use crate::trial::checks_for;
use crate::trial::diagnosis::{Diagnosis, Incident, Remedy};
use crate::trial::evaluation::{EndedRun, seal};
use crate::trial::replay::failure_named;
use crate::trial::verdict::{FailureKey, Finding};

/// The parts of a failure that do not depend on the size of its run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Signature {
    pub harm: Harm,
    /// The kind of failure, or `None` if the run expects or allows the harm.
    pub failure: Option<FailureKey>,
    pub known_bug: Option<KnownKafkaBug>,
}

/// What one run shows.
#[derive(Clone, Debug, Default)]
pub(super) struct Observation {
    /// How the run meets the goal, if it does.
    pub signature: Option<Signature>,
    /// Whether the run lacks the goal's failure, and not merely the evidence for its check.
    pub is_repaired: bool,
    pub is_passed: bool,
    /// The checks and rules that the run fails.
    pub failures: Vec<&'static str>,
    /// The number of events in the scripted part.
    pub events: u64,
    /// The number of all simulated events.
    pub cost: u64,
    pub random_faults: usize,
    /// The indexes of the scripted faults that never fired, matched no process or had no effect.
    pub unused_faults: Vec<usize>,
    /// The indexes of the pinned choices that the run never reached.
    pub unused_pins: Vec<usize>,
    /// The diagnosis, which is empty unless it was requested and the run meets the goal.
    pub explanation: Arc<Explanation>,
}

#[derive(Debug, Default)]
pub(super) struct Explanation {
    /// A sentence that describes what happened.
    pub description: String,
    /// The name of the rule that caused the harm, if it is known.
    pub cause: Option<&'static str>,
    /// The causes of the run's other incidents, if a test's own property has no known cause. Such a
    /// property often gets one of them as soon as the unrelated damage is gone.
    pub other_causes: Vec<&'static str>,
    /// The changes that may prevent the harm, starting with the most promising one.
    pub remedies: Vec<Remedy>,
    /// The times of the events that explain the harm, in order.
    pub times: Vec<Instant>,
    /// Whether some of those events belong to the recovery phase.
    pub needs_recovery: bool,
    /// The events at which an application sent a record.
    pub sends: Vec<Event>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    Verdict,
    Diagnosis,
}

/// A function that runs a scenario with the scenario's own seed.
pub(super) type Observe<'a> = dyn Fn(&Scenario, Depth) -> Observation + Sync + 'a;

/// A function that runs a scenario with its own seed and with a test's properties and services, and
/// keeps the events.
pub type Replay<'a> = dyn Fn(&Scenario) -> Outcome + Sync + 'a;

impl Observation {
    /// Runs a scenario as `tribunal run` does, or else with `replay`.
    pub fn new(
        goal: &Goal,
        scenario: &Scenario,
        depth: Depth,
        replay: Option<&Replay<'_>>,
    ) -> Self {
        let (outcome, recovery_events) = match replay {
            Some(replay) => (replay(scenario), 0),
            None => simulate(scenario, depth),
        };
        let Outcome { summary, verdict, .. } = &outcome;
        let signature = goal.signature(&outcome);
        let explanation = match &signature {
            Some(signature) if depth == Depth::Diagnosis => {
                Explanation::new(goal, signature.harm, scenario, &outcome)
            }
            _ => Explanation::default(),
        };
        let traced = outcome.all_events().last().map_or(0, |last| u64::from(last.step.0));
        let fails_check =
            verdict.failures().into_iter().any(|failure| Some(failure.check) == goal.check());
        Self {
            is_repaired: signature.is_none() && !fails_check,
            is_passed: verdict.is_passed(),
            signature,
            failures: verdict.failures().into_iter().map(|failure| failure.check).collect(),
            cost: traced.max(summary.events + recovery_events),
            explanation: Arc::new(explanation),
            ..Self::from_summary(scenario, summary)
        }
    }

    pub fn from_summary(scenario: &Scenario, summary: &RunSummary) -> Self {
        let scripted = summary.faults.iter().filter(|fault| !fault.is_random);
        let unused_faults = scripted
            .enumerate()
            .filter(|(_, fault)| fault.effect.is_empty() || fault.effect.was_missed);
        let unused_pins =
            scenario.pins.iter().enumerate().filter(|(_, pin)| summary.unmet_pins.contains(pin));
        Self {
            events: summary.events,
            random_faults: summary.faults.iter().filter(|fault| fault.is_random).count(),
            unused_faults: unused_faults.map(|(index, _)| index).collect(),
            unused_pins: unused_pins.map(|(index, _)| index).collect(),
            ..Self::default()
        }
    }
}

/// Runs a scenario without computing its hash. Also returns the number of events in the recovery
/// phase, which can be most of a small run's cost.
fn simulate(scenario: &Scenario, depth: Depth) -> (Outcome, u64) {
    let seed = scenario.seed;
    let sampled = &*scenario.for_seed(seed);
    let mut checks = checks_for(sampled);
    checks.enable_client_summary();
    let selection = Selection::default();
    let mut excerpt = (depth == Depth::Diagnosis).then(|| Excerpt::new(&selection));
    let mut session = Session::new(scenario, &RunOptions::from_seed(seed));
    let summary = session.run_to_end(&mut |event, _| {
        checks.observe(event);
        if let Some(excerpt) = &mut excerpt {
            excerpt.observe(event);
        }
    });
    let session = Some(session);
    let run =
        EndedRun { scenario: sampled, seed, summary, checks, custom_results: Vec::new(), session };
    let Some(mut excerpt) = excerpt else {
        return run.conclude_with(CustomCheckSet::default(), None);
    };
    let (mut outcome, recovery_events) =
        run.conclude_with(CustomCheckSet::default(), Some(&mut |event, _| excerpt.observe(event)));
    let empty = seal(Recorder::new(false).into_trace(), scenario, &outcome.verdict);
    outcome.trace = Some(Trace { events: excerpt.into_events(), ..empty });
    (outcome, recovery_events)
}

pub(super) fn is_send(event: &Event) -> bool {
    matches!(event.fact, Fact::Client(ClientFact::SendInvoked { .. }))
}

impl Explanation {
    fn new(goal: &Goal, harm: Harm, scenario: &Scenario, outcome: &Outcome) -> Self {
        let diagnosis = Diagnosis::from_outcome(scenario, outcome);
        let incident = goal.incident(harm, &diagnosis);
        let events = outcome.all_events();
        let failure = outcome
            .verdict
            .failures()
            .into_iter()
            .find(|failure| Some(failure.check) == goal.check());
        let mut steps = incident.map(Incident::steps).unwrap_or_default();
        steps.extend(failure.and_then(|failure| failure.step));
        steps.sort_unstable();
        let detail = goal.check().and_then(|check| outcome.failure_detail(check));
        let description = detail.or(incident.map(|incident| incident.symptom.as_str()));
        let sampled = scenario.for_seed(scenario.seed);
        let times =
            Vec::from_iter(steps.iter().filter_map(|step| Some(event_at(events, *step)?.at)));
        let needs_recovery = events.len() > outcome.events().len()
            && times.last().is_none_or(|last| last.0 >= sampled.duration.0);
        let cause_of = |incident: &Incident| Some(incident.mechanism.as_ref()?.rule);
        let cause = incident.and_then(cause_of);
        let is_custom = goal.check().is_some_and(|check| failure_named(check).is_none());
        let others = diagnosis.incidents.iter().filter(|_| is_custom && cause.is_none());
        Self {
            description: description.unwrap_or_default().to_owned(),
            cause,
            other_causes: others.filter_map(cause_of).collect(),
            remedies: incident
                .map(|incident| incident.possible_fixes(&sampled))
                .unwrap_or_default(),
            times,
            needs_recovery,
            sends: events.iter().filter(|event| is_send(event)).cloned().collect(),
        }
    }
}

impl Goal {
    fn signature(&self, outcome: &Outcome) -> Option<Signature> {
        let findings = outcome.verdict.findings();
        let mut failures = outcome.verdict.failures().into_iter();
        // A run that has not tested the check does not violate it.
        let failure = failures
            .find(|failure| Some(failure.check) == self.check() && !failure.is_error_in_test());
        let signature = |harm| Signature {
            harm,
            failure: failure.map(Finding::key),
            known_bug: self.check().and_then(|check| outcome.check(check)?.known),
        };
        let first_damage = |harms: &[Harm]| {
            let occurs = |harm: &Harm| findings.iter().any(|finding| is_damage(finding, *harm));
            harms.iter().copied().find(occurs).map(signature)
        };
        match self {
            Self::Lost => first_damage(&[Harm::Lost, Harm::Dropped, Harm::Skipped]),
            Self::Twice => first_damage(&[Harm::Duplicated, Harm::Reprocessed]),
            Self::Waited(length) => {
                let impact = outcome.verdict.impact();
                let longest = impact.total(Harm::Wait).max(impact.total(Harm::Lag));
                (longest > 0 && longest >= length.0).then(|| signature(Harm::Stalled))
            }
            Self::Violated(name) => {
                let is_violated =
                    outcome.check(name).is_some_and(|check| check.status == Status::Violated);
                let finding = findings.iter().find(|finding| finding.checks.contains(&&**name));
                let harm = finding.map_or(Harm::from_check(name), |finding| finding.harm);
                (is_violated || failure.is_some()).then(|| signature(harm))
            }
        }
    }

    fn incident<'d>(&self, harm: Harm, diagnosis: &'d Diagnosis) -> Option<&'d Incident> {
        match self {
            Self::Violated(name) => diagnosis.for_check(name),
            Self::Lost | Self::Twice => {
                let mut findings = diagnosis.findings.iter();
                diagnosis.for_finding(findings.position(|finding| is_damage(finding, harm))?)
            }
            Self::Waited(_) => {
                let waits = diagnosis.incidents.iter().filter(|incident| {
                    matches!(incident.kind, Harm::StalledWrites | Harm::StalledReads)
                });
                waits.max_by_key(|incident| incident.size())
            }
        }
    }
}

fn is_damage(finding: &Finding, harm: Harm) -> bool {
    finding.harm == harm && finding.records > 0
}
