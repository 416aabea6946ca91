//! Measures the number that a goal limits, in the runs that the grader performs anyway, and keeps
//! the run from which that number comes.

use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use tribunal_core::guide::Guide;
use tribunal_core::scenario::Scenario;
use tribunal_core::trial::Outcome;

use super::runs::{Evidence, GradedRun};
use super::{RunSpec, marker};
use crate::learn::exercise::{Exercise, Goal};
use crate::learn::shop::Orders;
use crate::learn::{StudentAnswer, condition};

/// A measured number and its limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Gauge {
    /// What is measured, such as `records read by c1`.
    pub subject: String,
    /// The number in the reported run if the goal failed, and otherwise the worst number of all runs.
    pub value: u64,
    /// The comparison with the limit, such as `at most`.
    pub relation: &'static str,
    pub limit: u64,
    /// Either `ms` or an empty string.
    pub unit: &'static str,
    #[serde(skip)]
    is_met: bool,
}

impl Gauge {
    fn new(subject: &str, value: u64, condition: &str, unit: &'static str) -> Option<Self> {
        let (limit, relation, _) = condition::parse(condition);
        let is_met = condition::is_met(condition, &value.to_string());
        Some(Self {
            subject: subject.to_owned(),
            value,
            relation,
            limit: limit.parse().ok()?,
            unit,
            is_met,
        })
    }

    fn margin(&self) -> (u64, u64) {
        (self.value.abs_diff(self.limit), self.value)
    }
}

/// Collects the evidence for one goal. The default meter collects nothing.
#[derive(Default)]
pub(super) struct Meter {
    is_enabled: bool,
    has_gauge: bool,
    evidence: Mutex<Evidence>,
}

impl Meter {
    pub fn new(exercise: &Exercise, goal: &Goal, answer: &StudentAnswer) -> Self {
        // A gauge must not reveal the number that a goal asks the student to predict.
        let mut predicted = exercise.goals.iter().filter_map(|other| other.says.as_ref());
        let has_gauge = goal.says.is_none()
            && !predicted.any(|query| goal.values.iter().any(|it| it.ask == *query));
        let faults =
            |max| Gauge::new("faults", answer.faults.len() as u64, &format!("<= {max}"), "");
        let evidence = Evidence { gauge: goal.faults_at_most.and_then(faults), run: None };
        Self { is_enabled: true, has_gauge, evidence: Mutex::new(evidence) }
    }

    fn evidence(&self) -> MutexGuard<'_, Evidence> {
        self.evidence.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn finish(self) -> Evidence {
        self.evidence.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    fn gauges(&self, goal: &Goal, scenario: &Scenario, outcome: &Outcome) -> Vec<Gauge> {
        if self.has_gauge { measure(goal, scenario, outcome) } else { Vec::new() }
    }

    /// Keeps the run whose number is closest to its limit, or else the first run.
    pub fn observe(&self, goal: &Goal, scenario: &Scenario, spec: &RunSpec, outcome: &Outcome) {
        if !self.is_enabled {
            return;
        }
        let gauge = self.gauges(goal, scenario, outcome).into_iter().next();
        let margin = |gauge: &Option<Gauge>| gauge.as_ref().map_or((u64::MAX, 0), Gauge::margin);
        let mut kept = self.evidence();
        let is_better = kept.run.as_ref().is_none_or(|old| {
            // The seeds of a range run in parallel, so their order must not decide a tie.
            let is_earlier =
                goal.seeds > 0 && old.spec.faults == spec.faults && outcome.seed < old.spec.seed;
            (margin(&gauge), !is_earlier) < (margin(&kept.gauge), true)
        });
        if is_better {
            *kept = Evidence { gauge, run: Some(graded_run(goal, scenario, spec, outcome)) };
        }
    }

    /// Keeps the reported run, and the number with which it fails if the failure has a number.
    pub fn observe_failure(
        &self,
        goal: &Goal,
        scenario: &Scenario,
        spec: &RunSpec,
        outcome: &Outcome,
    ) {
        *self.evidence() = Evidence {
            gauge: self.gauges(goal, scenario, outcome).into_iter().find(|it| !it.is_met),
            run: self.is_enabled.then(|| graded_run(goal, scenario, spec, outcome)),
        };
    }
}

fn graded_run(goal: &Goal, scenario: &Scenario, spec: &RunSpec, outcome: &Outcome) -> GradedRun {
    let spec = RunSpec { seed: outcome.seed, ..spec.clone() };
    GradedRun { scenario: scenario.clone(), hash: outcome.hash, spec, goal: goal.clone() }
}

pub(super) fn measure(goal: &Goal, scenario: &Scenario, outcome: &Outcome) -> Vec<Gauge> {
    let mut gauges = Vec::new();
    let mut add = |subject: &str, value: Option<u64>, condition: &str, unit| {
        gauges.extend(value.and_then(|value| Gauge::new(subject, value, condition, unit)));
    };
    if !goal.values.is_empty() {
        let guide = Guide::from_run(scenario, outcome.events(), &outcome.checks);
        for (index, value) in goal.values.iter().enumerate() {
            let step = guide.moments.iter().find(|it| it.text.starts_with(&marker(index)));
            add(
                &value.ask,
                step.and_then(|it| it.question.as_ref()?.answer.right.parse().ok()),
                &value.is,
                "",
            );
        }
    }
    if let Some(trace) = outcome.trace.as_ref().filter(|_| !goal.orders.is_empty()) {
        for (name, failed, _) in Orders::from_trace(trace).failures() {
            if let Some(condition) = goal.orders.get(name) {
                add(&format!("orders {name}"), Some(failed.count), condition, "");
            }
        }
    }
    for (name, condition) in &goal.counts {
        add(&name.replace('-', " "), outcome.counts.by_name(name), condition, "");
    }
    for (counter, condition) in &goal.tallies {
        add(
            counter.label(),
            outcome.trace.as_ref().map(|it| counter.steps(goal, it).len() as u64),
            condition,
            "",
        );
    }
    if let Some(clients) = &outcome.account {
        let writes = clients.producers.iter().map(|it| it.without_writes.length.as_millis()).max();
        let reads = clients.readers.iter().map(|it| it.without_reads.length.as_millis()).max();
        for (wait, limit) in [(writes, goal.writes_wait_ms), (reads, goal.reads_wait_ms)] {
            if let Some(limit) = limit {
                add("longest wait", wait, &format!("<= {limit}"), "ms");
            }
        }
    }
    gauges
}
