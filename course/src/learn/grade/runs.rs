//! The run that decided a goal, for a page that draws it.
//!
//! Invariant: a replay uses the grader's own scenario and seed, so it cannot differ from the run
//! that was graded.

use tribunal_core::check::Status;
use tribunal_core::guide::Guide;
use tribunal_core::ids::Step;
use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::{Scenario, ScenarioError};
use tribunal_core::trial::Outcome;

use super::{Gauge, Report, RunSpec, gauge, marker};
use crate::learn::exercise::{Goal, built_in_scenario};
use crate::learn::{Exercise, StudentAnswer, condition};

/// What the grader has observed for one goal.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    pub gauge: Option<Gauge>,
    /// The run that has missed the goal, or else the run that came closest to missing it. Some
    /// goals need no run.
    pub run: Option<GradedRun>,
}

#[derive(Clone, Debug)]
pub struct GradedRun {
    pub scenario: Scenario,
    /// The hash of the events that the grader has seen.
    pub hash: u64,
    pub(super) spec: RunSpec,
    pub(super) goal: Goal,
}

/// A graded run with its events.
#[derive(Debug)]
pub struct Replay {
    pub outcome: Outcome,
    /// The step at which the goal was met or missed.
    pub step: Step,
    /// The numbers that the goal limits or asks for.
    pub readings: Vec<Gauge>,
}

impl GradedRun {
    /// Returns the options that reproduce the run, with its deciding step if that is known without
    /// a replay.
    #[must_use]
    pub fn spec(&self) -> RunSpec {
        let mut spec = self.spec.clone();
        spec.at.take_if(|_| !self.goal.values.is_empty());
        if !self.goal.adds.is_empty() {
            let built_in = built_in_scenario(&spec.story).ok().map(|(_, text)| text);
            let base = spec.scenario.as_deref().or(built_in);
            spec.scenario = base.map(|text| format!("{text}\n{}\n", self.goal.adds));
        }
        spec
    }

    #[must_use]
    pub fn replay(&self) -> Replay {
        let trial = scripted_trial(&self.scenario).keep_trace(true).with_client_summary();
        let outcome = trial.run(self.spec.seed);
        let last = outcome.events().last().map_or(Step(0), |event| event.step);
        // A limit is met only when the run has ended without exceeding it.
        let step = self.deciding_step(&outcome).unwrap_or(last);
        Replay { readings: gauge::measure(&self.goal, &self.scenario, &outcome), outcome, step }
    }

    fn deciding_step(&self, outcome: &Outcome) -> Option<Step> {
        let required = self.goal.violated.iter().filter_map(|name| outcome.check(name));
        let violations = required.filter(|check| check.status == Status::Violated);
        let mut met = violations.filter_map(|check| check.step).max();
        let guide = Guide::from_run(&self.scenario, outcome.events(), &outcome.checks);
        for (index, value) in self.goal.values.iter().enumerate() {
            let stop = guide.moments.iter().find(|stop| stop.text.starts_with(&marker(index)));
            let Some(question) = stop.and_then(|stop| stop.question.as_ref()) else { continue };
            let answer = &question.answer;
            let change = answer.because.last().copied().unwrap_or(question.until);
            if !condition::is_met(&value.is, &answer.right) {
                // Unless the value is too high, it could have become right until the deadline.
                let is_exceeded = condition::is_exceeded(&value.is, &answer.right);
                return Some(if is_exceeded { change } else { question.until });
            }
            met = met.max(Some(change));
        }
        self.spec.at.or(met)
    }
}

/// Grades an answer with the seeds of the exercise's salt, and returns the evidence for each goal
/// that was evaluated.
pub fn grade_with_evidence(
    exercise: &Exercise,
    answer: &StudentAnswer,
) -> Result<(Report, Vec<Evidence>), ScenarioError> {
    let (seed, mut evidence) = (super::first_seed(exercise.salt.as_deref()), Vec::new());
    let report = super::collect(exercise, answer, seed, Some(&mut evidence))?;
    Ok((report, evidence))
}

/// Returns the run that illustrates a task: that of its first goal, without the goal's faults and
/// without an answer. `shop` is the student's scenario in a shop exercise.
pub fn opening_run(exercise: &Exercise, shop: Option<String>) -> Result<GradedRun, ScenarioError> {
    let mut goal = Goal::without_conditions();
    if let Some(first) = exercise.goals.first().filter(|_| shop.is_none()) {
        (goal.story, goal.set) = (first.story.clone(), first.set.clone());
    }
    // The picture must agree with the controls, which start with these settings.
    let starter = StudentAnswer::read(exercise, &exercise.scenario()?, "", &exercise.starter);
    let settings = starter.ok().filter(|_| shop.is_none()).map(|starter| starter.settings);
    let settings = settings.unwrap_or_default();
    let answer = StudentAnswer { scenario: shop, settings, ..StudentAnswer::default() };
    let spec = super::run_spec(exercise, &goal, &answer);
    let scenario = super::scenario(exercise, &goal, &spec)?;
    Ok(GradedRun { spec: RunSpec { seed: scenario.seed, ..spec }, scenario, hash: 0, goal })
}

/// Returns the exercise's `[figure]` table, which says how its runs are drawn.
#[must_use]
pub fn figure_table(exercise: &Exercise) -> &toml::Table {
    &exercise.figure
}
