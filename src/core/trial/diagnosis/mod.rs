//! Explains what went wrong in a run, and tests the explanation by running the scenario again.
//!
//! `symptoms` lists the incidents that the client summary shows. `records` and `waits` find the Kafka rule behind each incident in the
//! events. `experiments` removes faults to find the trigger, and applies the settings that the rule suggests.
//!
//! Invariant: a mechanism is reported only together with the events that show it. Otherwise, the cause is unknown.
//!
//! Tests: `tests/runs/diagnosis.rs`.

mod experiments;
mod group_waits;
mod partition_waits;
mod records;
mod run;
mod symptoms;
mod waits;

use super::verdict::Verdict;
use crate::ids::Step;
use crate::scenario::Scenario;
use crate::trace::Trace;
pub use experiments::Experiments;

/// The incidents of a run, with the most severe one first.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Diagnosis {
    pub incidents: Vec<Incident>,
}

impl Diagnosis {
    /// Finds the incidents in a complete trace of `scenario`. Use [`Experiments`] to find their triggers and to confirm their fixes.
    #[must_use]
    pub fn from_trace(scenario: &Scenario, trace: &Trace) -> Self {
        let (verdict, checks, summary) = Verdict::from_trace(scenario, trace);
        let scenario = &scenario.for_seed(trace.run().map_or(scenario.seed, |run| run.seed));
        let run = run::Run { scenario, events: &trace.events, verdict: &verdict, checks: &checks, summary: &summary };
        Self { incidents: symptoms::incidents(&run) }
    }
}

/// The kinds of incident, from the most severe to the least severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum IncidentKind {
    Lost,
    Skipped,
    Duplicated,
    Reordered,
    Reprocessed,
    FailedSends,
    StalledWrites,
    StalledReads,
    NoLeader,
    Lag,
    TimestampsGoBack,
}

impl IncidentKind {
    /// Returns whether an incident's size is a time in microseconds instead of a number of records.
    fn is_measured_in_time(self) -> bool {
        self >= Self::StalledWrites
    }
}

/// A problem that a client experienced.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Incident {
    pub kind: IncidentKind,
    /// The name of the affected client, group, topic or partition.
    pub subject: String,
    /// A sentence that describes what happened.
    pub symptom: String,
    /// The Kafka rule that led to the symptom, or `None` if the cause is unknown.
    pub mechanism: Option<Mechanism>,
    pub trigger: Trigger,
    pub fix: Option<Remedy>,
    size: u64,
}

/// The Kafka rule that turned a fault or a configuration into an incident.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Mechanism {
    /// The name of the rule, such as `broker-session`.
    pub rule: &'static str,
    pub explanation: String,
    /// The events that show the rule at work, in order.
    pub steps: Vec<Step>,
    candidates: Vec<Remedy>,
}

impl Mechanism {
    fn new(rule: &'static str, explanation: impl Into<String>, steps: impl IntoIterator<Item = Step>) -> Self {
        let steps: std::collections::BTreeSet<Step> = steps.into_iter().collect();
        Self { rule, explanation: explanation.into(), steps: steps.into_iter().collect(), candidates: Vec::new() }
    }

    fn with_fix(mut self, settings: impl IntoIterator<Item = String>, cost: &'static str) -> Self {
        let settings: Vec<String> = settings.into_iter().collect();
        self.candidates.extend((!settings.is_empty()).then_some(Remedy { settings, cost, seeds: 0, only_shortens: false }));
        self
    }
}

/// The faults that cause an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trigger {
    /// The run could not be repeated within the budget.
    NotConfirmed,
    /// The incident occurs with just these faults, and not if any one of them is removed. The list is empty if no fault is needed.
    Minimal(Vec<String>),
    /// The incident occurs with just these faults, but the budget ended before each of them was shown to be necessary.
    Sufficient(Vec<String>),
}

/// A change of settings that may prevent an incident.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Remedy {
    /// The settings, in the form that `--set` takes.
    pub settings: Vec<String>,
    /// A sentence that describes the disadvantage of the change.
    pub cost: &'static str,
    /// The number of seeds that have the incident and with which the change was tried. The change worked with all of them.
    pub seeds: usize,
    /// Whether a wait remains, which is at most half as long.
    pub only_shortens: bool,
}

impl Remedy {
    /// Returns whether the change worked with several seeds.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.seeds >= experiments::CONFIRMING_SEEDS
    }
}
