//! Lesson guides. This module finds the points at which a scenario's guide pauses a run, and computes the answers to the guide's
//! questions from the run's events.
//!
//! ```
//! use tribunal::guide::Guide;
//! use tribunal::Scenario;
//!
//! let scenario = Scenario::embedded("06-lost-ack").expect("the lesson is built in")?;
//! let outcome = tribunal::run(&scenario, 7);
//! let guide = Guide::of(&scenario, outcome.events(), &outcome.checks);
//! for question in guide.questions() {
//!     println!("{} {:?}", question.text, question.choices);
//!     assert!(question.judge(&question.answer.right).is_some_and(|reply| reply.is_right));
//!     // Print the answer and the steps that determine it.
//!     println!("{} {:?}", question.answer.statement, question.answer.because);
//! }
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! [`choices`] builds the multiple-choice options, [`gauge`] tracks the value that a question asks about, and `text` formats the
//! text.
//!
//! Invariant: scenario files contain no answers. The same run always produces the same questions and answers.

mod choices;
mod gauge;
mod steps;
mod text;

use crate::check::CheckResult;
use crate::event::{Event, Names};
use crate::ids::Step;
use crate::scenario::{Scenario, format_time};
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
    /// The question, including the time that it refers to, such as `Which broker leads orders-0 at 3s?`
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
    /// The answer stated as a full sentence.
    pub statement: String,
    /// A sentence that introduces the steps in `because`, or explains why there are none.
    pub reason: String,
    /// The most recent steps that changed the value that the question asks about. If the value did not change after the question
    /// was asked, the list holds the step that set the value or a step that explains why it stayed the same.
    pub because: Vec<Step>,
}

/// A learner's answer to a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub chosen: String,
    pub is_right: bool,
}

impl Guide {
    /// Finds the points at which the scenario's guide pauses a run, and computes the answers to the guide's questions. `checks`
    /// holds the check results of the same run.
    #[must_use]
    pub fn from_run(scenario: &Scenario, events: &[Event], checks: &[CheckResult]) -> Self {
        if scenario.guide.is_empty() || events.is_empty() {
            return Self::default();
        }
        let names = Names::from_events(events);
        let mut notes = Vec::new();
        let mut found = Vec::new();
        for (spec, step) in scenario.guide.iter().zip(steps::trigger_steps(&scenario.guide, events)) {
            match step {
                Some(step) => found.push((step, spec)),
                None => {
                    notes.push(format!("line {}: this guide stop waits for an event that does not occur in this run", spec.line));
                }
            }
        }
        // The sort is stable, so guide entries at the same step keep their order from the scenario file.
        found.sort_by_key(|(step, _)| *step);
        let mut gauges = Vec::new();
        for (index, (asked_at, spec)) in found.iter().enumerate() {
            let Some(question) = &spec.question else { continue };
            let until = question.by.map_or(events.len(), |deadline| events.partition_point(|event| event.at <= deadline));
            let until = events.get(until.saturating_sub(1)).map_or(Step(0), |event| event.step);
            if until <= *asked_at {
                let deadline = question.by.map_or_else(String::new, |deadline| format!(" ({})", seconds(deadline)));
                notes.push(format!(
                    "line {}: in this run, the guide stop is reached after the time given in its question{deadline}",
                    spec.line
                ));
                continue;
            }
            gauges.push((index, Gauge::new(question, *asked_at, until)));
        }
        gauge::replay(gauges.iter_mut().map(|(_, gauge)| gauge).collect(), events, checks);
        let mut guide_steps: Vec<GuideStep> =
            found.iter().map(|(step, spec)| GuideStep { step: *step, text: spec.text.clone(), question: None }).collect();
        let next = scenario.lesson().next;
        if let Some(last) = guide_steps.last_mut().filter(|_| !next.is_empty()) {
            last.text = format!("{} {next}", last.text);
        }
        for (index, gauge) in gauges {
            if let Some(guide_step) = guide_steps.get_mut(index) {
                guide_step.question = Some(gauge.question(scenario, events, &names, checks));
            }
        }
        Self { moments: guide_steps, notes }
    }

    pub fn questions(&self) -> impl Iterator<Item = &Question> {
        self.moments.iter().filter_map(|guide_step| guide_step.question.as_ref())
    }
}

impl Question {
    /// Parses and grades a learner's reply. A valid reply is an option's letter, an option's text, or any number if the question
    /// accepts numbers. Returns `None` for any other reply.
    #[must_use]
    pub fn grade(&self, reply: &str) -> Option<Reply> {
        let reply = reply.trim().trim_end_matches([')', '.']).to_lowercase();
        let mut choices = self.choices.iter();
        // Match the option text before the letter, because a group member could be named `b`.
        let chosen = choices.find(|choice| choice.to_lowercase() == reply).or_else(|| {
            let index = letters().position(|letter| reply == letter.to_string())?;
            self.choices.get(index)
        });
        let number = || reply.parse::<u64>().ok().filter(|_| self.takes_numbers).map(|number| number.to_string());
        let chosen = chosen.cloned().or_else(number)?;
        Some(Reply { is_right: chosen == self.answer.right, chosen })
    }

    /// Returns the options paired with their letters.
    pub fn lettered_choices(&self) -> impl Iterator<Item = (char, &str)> {
        letters().zip(self.choices.iter().map(String::as_str))
    }
}

/// Returns the step of each entry in [`Scenario::guide`], or `None` for a stop that waits for an event that does not occur.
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

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::GuideStep as Moment;
