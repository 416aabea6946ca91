//! Lesson guides. This module finds the points at which a scenario's guide pauses a run, and
//! computes the answers to the guide's questions from the run's events.
//!
//! ```
//! use tribunal::Scenario;
//! use tribunal::guide::Guide;
//!
//! let scenario = Scenario::embedded("06-lost-ack").expect("the lesson is built in")?;
//! let outcome = tribunal::run(&scenario, 7);
//! let guide = Guide::from_run(&scenario, outcome.events(), &outcome.checks);
//! for question in guide.questions() {
//!     println!("{} {:?}", question.text, question.choices);
//!     assert!(question.grade(&question.answer.right).is_some_and(|reply| reply.is_right));
//!     // Print the answer and the steps that determine it.
//!     println!("{} {:?}", question.answer.statement, question.answer.because);
//! }
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! [`choices`] builds the multiple-choice options, [`gauge`] tracks the value that a question asks
//! about, and `text` formats the text.
//!
//! Invariant: only the run determines an answer. A scenario file can explain possible answers, but
//! it cannot select one.

mod choices;
mod gauge;
mod steps;
mod text;

use crate::check::CheckResult;
use crate::event::{Event, Names};
use crate::ids::Step;
use crate::scenario::{QuestionOptions, Scenario, format_time};
use crate::sorted::{SortedSet, StableSort};
use crate::time::{Duration, Instant};
use gauge::Gauge;

/// A scenario's guide, evaluated against one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Guide {
    /// The points at which the guide pauses the run, in step order.
    pub moments: Vec<GuideStep>,
    /// One warning for each guide entry or question that does not apply to this run.
    pub notes: Vec<String>,
}

/// A point in the run at which the guide shows some text and may ask a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GuideStep {
    /// The last event that the learner has seen when the guide pauses.
    pub step: Step,
    pub text: String,
    pub question: Option<Question>,
}

/// A question that asks the learner to predict what happens later in the run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The question, including the time that it refers to, such as
    /// `Which broker leads orders-0 at 3s?`
    pub text: String,
    /// The multiple-choice options, which include the correct answer.
    pub choices: Vec<String>,
    /// Whether the learner may answer with any number, not only the numbers in `choices`.
    pub takes_numbers: bool,
    /// The last step that can affect the answer.
    pub until: Step,
    pub answer: Answer,
    /// Settings, in `--set` form, that lead to a different answer. The list is often empty.
    pub settings_to_try: Vec<(String, String)>,
}

/// The correct answer to a question, with an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The correct option from the question's choices.
    pub right: String,
    /// The answer and its explanation, in full sentences.
    pub statement: String,
    /// A sentence that introduces the steps in `because`, or explains why there are none. It may be
    /// empty if there are none.
    pub reason: String,
    /// The most recent steps that changed the value that the question asks about. If the value did
    /// not change after the question was asked, the list holds the step that set the value or a
    /// step that explains why it stayed the same.
    pub because: Vec<Step>,
}

/// A learner's answer to a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub chosen: String,
    pub is_right: bool,
}

impl Guide {
    /// Finds the points at which the scenario's guide pauses a run, and computes the answers to the
    /// guide's questions. `checks` holds the check results of the same run.
    #[must_use]
    pub fn from_run(scenario: &Scenario, events: &[Event], checks: &[CheckResult]) -> Self {
        if scenario.guide.is_empty() || events.is_empty() {
            return Self::default();
        }
        let names = Names::from_events(events);
        let mut notes = Vec::new();
        let mut found = Vec::new();
        for (spec, step) in scenario.guide.iter().zip(steps::trigger_steps(&scenario.guide, events))
        {
            match step {
                Some(step) => found.push((step, spec)),
                None => {
                    notes.push(format!(
                        "line {}: this guide stop waits for an event that does not occur in this \
                         run",
                        spec.line
                    ));
                }
            }
        }
        // The sort is stable, so guide entries at the same step keep their order from the scenario
        // file.
        found.stable_sort_by_key(|(step, _)| *step);
        let lesson = scenario.lesson();
        let mut gauges = Vec::new();
        for (index, (asked_at, spec)) in found.iter().enumerate() {
            let Some(question) = &spec.question else { continue };
            let until = question.by.map_or(events.len(), |deadline| {
                events.partition_point(|event| event.at <= deadline)
            });
            let until = events.get(until.saturating_sub(1)).map_or(Step(0), |event| event.step);
            if until <= *asked_at {
                let deadline = question
                    .by
                    .map_or_else(String::new, |deadline| format!(" ({})", seconds(deadline)));
                notes.push(format!(
                    "line {}: in this run, the guide stop is reached after the time given in its \
                     question{deadline}",
                    spec.line
                ));
                continue;
            }
            let options = lesson.questions.get(&spec.line);
            gauges.push((index, options, Gauge::new(question, *asked_at, options, until)));
        }
        gauge::replay(gauges.iter_mut().map(|(.., gauge)| gauge).collect(), events, checks);
        let mut guide_steps: Vec<GuideStep> = found
            .iter()
            .map(|(step, spec)| GuideStep { step: *step, text: spec.text.clone(), question: None })
            .collect();
        let next = &lesson.next;
        if let Some(last) = guide_steps.last_mut().filter(|_| !next.is_empty()) {
            last.text = format!("{} {next}", last.text);
        }
        let uses_feedback = is_covered_by_feedback(scenario);
        for (index, options, gauge) in gauges {
            if let Some(guide_step) = guide_steps.get_mut(index) {
                let mut question = gauge.question(scenario, events, &names, checks);
                if let Some(options) = options.filter(|_| uses_feedback) {
                    question.answer.apply_feedback(options);
                }
                guide_step.question = Some(question);
            }
        }
        Self { moments: guide_steps, notes }
    }

    pub fn questions(&self) -> impl Iterator<Item = &Question> {
        self.moments.iter().filter_map(|guide_step| guide_step.question.as_ref())
    }
}

/// Returns whether the author's feedback applies to a run. With settings that the guide does not
/// suggest, or with faults added to a built-in lesson, the same answer may have a different cause.
fn is_covered_by_feedback(scenario: &Scenario) -> bool {
    let settings: SortedSet<_> = scenario.settings.iter().collect();
    let mut questions = scenario.guide.iter().filter_map(|stop| stop.question.as_ref());
    let is_suggested = settings.is_empty()
        || questions.any(|question| settings == question.settings_to_try.iter().collect());
    let original = Scenario::embedded(&scenario.name)
        .and_then(Result::ok)
        .filter(|original| original.story == scenario.story);
    is_suggested && original.is_none_or(|original| original.faults.len() == scenario.faults.len())
}

impl Answer {
    /// Replaces the generated explanation if the author wrote one for this answer.
    fn apply_feedback(&mut self, options: &QuestionOptions) {
        let Some(feedback) = options.feedback.get(&self.right) else { return };
        self.statement.clone_from(feedback);
        let introduction = match self.because.len() {
            0 => "",
            1 => "See this step:",
            _ => "See these steps:",
        };
        introduction.clone_into(&mut self.reason);
    }
}

impl Question {
    /// Parses and grades a learner's reply. A valid reply is an option's letter, an option's text,
    /// or any number if the question accepts numbers. Returns `None` for any other reply.
    #[must_use]
    pub fn grade(&self, reply: &str) -> Option<Reply> {
        let reply = reply.trim().trim_end_matches([')', '.']).to_lowercase();
        let mut choices = self.choices.iter();
        // Match the option text before the letter, because a group member could be named `b`.
        let chosen = choices.find(|choice| choice.to_lowercase() == reply).or_else(|| {
            let index = letters().position(|letter| reply == letter.to_string())?;
            self.choices.get(index)
        });
        let number = || {
            reply
                .parse::<u64>()
                .ok()
                .filter(|_| self.takes_numbers)
                .map(|number| number.to_string())
        };
        let chosen = chosen.cloned().or_else(number)?;
        Some(Reply { is_right: chosen == self.answer.right, chosen })
    }

    /// Returns the options paired with their letters.
    pub fn lettered_choices(&self) -> impl Iterator<Item = (char, &str)> {
        letters().zip(self.choices.iter().map(String::as_str))
    }
}

/// Returns the step of each entry in [`Scenario::guide`], or `None` for a stop that waits for an
/// event that does not occur.
#[must_use]
pub fn stop_steps(scenario: &Scenario, events: &[Event]) -> Vec<Option<Step>> {
    steps::trigger_steps(&scenario.guide, events)
}

fn letters() -> impl Iterator<Item = char> {
    'a'..='z'
}

/// Formats a simulation time in scenario syntax, such as `1.284s`.
fn seconds(at: Instant) -> String {
    format_time(Duration(at.0))
}
