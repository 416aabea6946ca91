//! Diagnoses external applications and services, whose code and settings are unknown.
//!
//! The rules for simulated clients read the scenario, and they expect one send event for each
//! record. An external client has no settings in the scenario and one send event for each attempt.
//! This module therefore replaces the incidents that concern an application's records. It keeps the
//! incidents of the cluster.
//!
//! `traffic` collects the requests, `writes` and `reads` explain them, and `outputs` relates an
//! output topic to its input topic. `differences` explains a comparison with a baseline.
//!
//! Tests: `tests/runs/diagnosis/applications.rs`.

mod differences;
mod outputs;
mod reads;
mod traffic;
mod writes;

use super::run::Run;
use super::statement::{Statement, tally};
use super::{Diagnosis, Incident, Mechanism};
use crate::check::Harm;
use crate::check::{CheckResult, ClientSummary};
use crate::event::{Event, counted};
use crate::scenario::Scenario;
use crate::sorted::StableSort;
use crate::trace::Trace;
use crate::trial::diagnosis::rules::CauseRule;
use crate::trial::verdict::Verdict;
use traffic::Traffic;

/// The number of records that are examined for one problem. The records are spread evenly over all
/// affected records.
const EXAMINED_MAX: usize = 200;
/// The number of incidents that the report of a test shows.
const REPORTED_MAX: usize = 3;

impl Diagnosis {
    /// Like [`Diagnosis::from_trace`], but also explains the requirements that a test of
    /// applications did not meet, and omits the problems that the test allows.
    #[must_use]
    pub fn from_test(scenario: &Scenario, trace: &Trace, test: &Verdict) -> Self {
        let (mut verdict, checks, summary) = Verdict::from_events(scenario, trace);
        verdict.expected_records.clone_from(&test.expected_records);
        verdict.recovery.impact.clone_from(test.impact());
        Self::from_evaluation(scenario, trace, (&verdict, &checks, &summary))
    }

    /// Like [`Diagnosis::from_trace`], but reuses the result of [`Verdict::from_trace`].
    #[doc(hidden)]
    #[must_use]
    pub fn from_evaluation(
        scenario: &Scenario,
        trace: &Trace,
        results: (&Verdict, &[CheckResult], &ClientSummary),
    ) -> Self {
        let seed = trace.run().map_or(scenario.seed, |run| run.seed);
        Self::from_run(&Run::new(&scenario.for_seed(seed), trace, results), seed)
    }

    /// Returns the most severe incidents as paragraphs for the report of a test. Each paragraph
    /// starts and ends with a line break.
    #[doc(hidden)]
    #[must_use]
    pub fn paragraphs(&self) -> String {
        let omitted = self.incidents.len().saturating_sub(REPORTED_MAX) + self.omitted;
        let omitted =
            (omitted > 0).then(|| format!("\n… {}\n", counted(omitted, "less severe incident")));
        self.incidents
            .iter()
            .take(REPORTED_MAX)
            .map(|incident| format!("\n{incident}\n"))
            .chain(omitted)
            .collect()
    }
}

impl Incident {
    /// Replaces a guess about commits, for a run without faults whose output does not match its test.
    #[doc(hidden)]
    pub fn blame_expectation(&mut self, advice: &str) {
        let text = "No fault was injected, so this is the application's normal output.";
        if self.mechanism.is_none() || self.has_rule(CauseRule::CommitWithoutOutput) {
            let rule =
                self.mechanism.as_ref().map_or(CauseRule::NormalOutput, |mechanism| mechanism.id);
            self.mechanism =
                Some(Mechanism::new(rule, text, []).with_steps(self.steps()).with_advice(advice));
        }
    }
}

/// Adapts the incidents to the applications of a run. Returns whether the run has any.
pub(super) fn revise(run: &Run<'_>, incidents: &mut Vec<Incident>) -> bool {
    let Some(traffic) = Traffic::collect(run) else { return false };
    incidents.retain(|incident| !is_replaced(&traffic, incident));

    let (mut found, mut explained) = outputs::incidents(&traffic, incidents);
    let differences = differences::incidents(&traffic, incidents, &mut explained);
    found.extend(writes::incidents(&traffic, &explained));
    found.extend(reads::incidents(&traffic, &explained));
    for kind in [Harm::Reprocessed, Harm::Open] {
        if found.iter().any(|specific| specific.kind == kind) {
            incidents.retain(|general| general.kind != kind);
        }
    }
    // An application's lag lasts until its commit, so most errors also cause a lag.
    incidents.retain(|incident| {
        found.is_empty() || incident.kind != Harm::Lag || incident.mechanism.is_some()
    });
    incidents.splice(0..0, found);
    let allowed = run.verdict.expected_records.iter().flat_map(|expected| &expected.allowed);
    incidents.retain(|incident| {
        allowed
            .clone()
            .all(|allowed| incident.kind != *allowed || incident.kind == Harm::Leaderless)
    });
    incidents.stable_sort_by_key(|incident| {
        (incident.is_minor, !incident.kind.concerns_records(), incident.kind)
    });
    // An acknowledged record that was lost explains the missing output.
    let lost = incidents.iter().take_while(|incident| incident.kind == Harm::Lost).count();
    incidents.splice(lost..lost, differences);
    for incident in incidents.iter_mut().filter(|incident| incident.entry.is_none()) {
        super::symptoms::attach_entry(run, incident);
    }
    true
}

fn is_replaced(traffic: &Traffic<'_>, incident: &Incident) -> bool {
    let is_application = traffic.is_application(&incident.subject)
        || traffic.groups.contains_key(incident.subject.as_str());
    match incident.kind {
        Harm::Duplicated | Harm::Reordered => true,
        Harm::FailedSends | Harm::Skipped => is_application,
        _ => false,
    }
}

/// Creates the incident of one record, which `event` shows.
fn incident(
    kind: Harm,
    subject: &str,
    event: &Event,
    symptom: Statement,
    mechanism: Option<Mechanism>,
) -> Incident {
    Incident {
        evidence: vec![event.step],
        ..Incident::new(kind, subject, (event.at, 1), symptom, mechanism)
    }
}

/// Explains each item, and merges the incidents that have the same subject and rule. `noun` names
/// an item.
fn explain_each<T>(
    items: &[T],
    noun: &str,
    explain: impl FnMut(&T) -> Option<Incident>,
) -> Vec<Incident> {
    let mut examined: Vec<Incident> = items
        .iter()
        .step_by(items.len().div_ceil(EXAMINED_MAX).max(1))
        .filter_map(explain)
        .collect();
    examined.stable_sort_by_key(|incident| incident.at);
    let rule = |incident: &Incident| {
        (incident.kind, incident.mechanism.as_ref().map(|mechanism| mechanism.id))
    };
    let mut groups: Vec<(Incident, Vec<Statement>)> = Vec::new();
    for incident in examined {
        match groups
            .iter_mut()
            .find(|(first, _)| first.subject == incident.subject && rule(first) == rule(&incident))
        {
            Some((_, others)) => others.push(incident.statement),
            None => groups.push((incident, Vec::new())),
        }
    }
    let bound = if items.len() > EXAMINED_MAX { "at least " } else { "" };
    let mut merged = Vec::new();
    for (mut incident, others) in groups {
        incident.size += others.len() as u64;
        if !others.is_empty() {
            let others = tally(others).of(&format!("other {noun}"));
            incident.additions.push(statement!(
                "The same happened to {bound}{others}.",
                bound,
                others
            ));
        }
        merged.push(incident);
    }
    merged.stable_sort_by_key(|incident| std::cmp::Reverse(incident.size));
    merged
}
