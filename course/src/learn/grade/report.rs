//! The result of grading an answer, and the runs that the student can watch.

use std::path::Path;
use std::sync::Arc;

use tribunal_core::check::CheckInfo;
use tribunal_core::choice::Randomness;
use tribunal_core::ids::Step;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trace::{Trace, TraceError};

/// The result of grading an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The result of each goal, in the order that the exercise defines.
    pub goals: Vec<GoalResult>,
    /// Whether the answer passed an earlier release's version of the exercise instead of the
    /// current version.
    pub is_of_earlier: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GoalResult {
    pub text: String,
    /// The failure, or `None` if the goal passed.
    pub miss: Option<GoalFailure>,
    /// The run that met the goal, if the exercise asks the student to provoke a particular outcome.
    /// The student can then watch that run.
    pub reached_by: Option<RunSpec>,
}

/// The reason why a goal failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GoalFailure {
    /// The failing run, or `None` if the failure was detected without a run.
    pub run: Option<RunSpec>,
    /// The check that the goal refers to.
    pub rule: Option<CheckInfo>,
    /// A description of the failure, such as the message of a violated check.
    pub found: String,
    /// The few steps that explain the failure.
    pub steps: Vec<GradedStep>,
    /// A fixed hint, which may not apply to this run.
    pub why: String,
    /// The sentences with which the run's diagnosis explains the cause.
    pub notes: Vec<String>,
}

impl GoalFailure {
    /// Returns the diagnosed cause, or an empty string if the cause is unknown.
    #[must_use]
    pub fn cause(&self) -> String {
        self.notes.join(" ")
    }
}

/// A step, formatted for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GradedStep {
    pub step: Step,
    /// The simulated time, such as `1.204s`.
    pub time: String,
    pub text: String,
}

/// The parameters of a run that the terminal UI can open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunSpec {
    pub story: String,
    pub seed: u64,
    /// Whether to enable seeded randomness, even though the scenario itself makes no random
    /// choices.
    pub is_lucky: bool,
    pub settings: Vec<(String, String)>,
    pub faults: Vec<String>,
    /// The step at which to open the run.
    pub at: Option<Step>,
    /// The complete scenario text, if the scenario is the student's `shop.toml` instead of a
    /// built-in scenario.
    pub scenario: Option<String>,
    /// The recorded events of a run that depends on the student's code or shop file. If events were
    /// recorded, the `story` field holds the name of the trace file.
    pub recorded: Option<GradedEvents>,
}

/// The events of a run. Equality compares pointers, not contents.
#[derive(Clone, Debug)]
pub struct GradedEvents(pub Arc<Trace>);

impl PartialEq for GradedEvents {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for GradedEvents {}

/// The description of a goal that the grader has skipped.
const NOT_RUN: &str = "The goal was not evaluated, because an earlier goal failed.";

impl GoalResult {
    pub(crate) fn not_run(text: &str) -> Self {
        let failure = GoalFailure { found: NOT_RUN.to_owned(), ..GoalFailure::default() };
        Self { text: text.to_owned(), miss: Some(failure), reached_by: None }
    }

    /// Returns whether the grader skipped the goal because an earlier goal failed. Such a goal
    /// counts as failed.
    #[must_use]
    pub fn is_skipped(&self) -> bool {
        self.miss.as_ref().is_some_and(|failure| failure.found == NOT_RUN)
    }
}

impl Report {
    #[must_use]
    pub fn is_passed(&self) -> bool {
        self.goals.iter().all(|goal| goal.miss.is_none())
    }

    /// Returns the most useful run to watch: the first failing run or, if the answer passed, a run
    /// that met its goal.
    #[must_use]
    pub fn run(&self) -> Option<&RunSpec> {
        if self.is_passed() {
            return self.goals.iter().find_map(|goal| goal.reached_by.as_ref());
        }
        // Comparing the student's function with the built-in function produces no run to watch. If
        // that comparison fails, use the next failed goal, whose run shows how the bug affects a
        // cluster.
        self.failures().find_map(|(_, failure)| failure.run.as_ref())
    }

    /// Returns the first failed goal.
    #[must_use]
    pub fn first_failure(&self) -> Option<(&GoalResult, &GoalFailure)> {
        self.failures().next()
    }

    /// Returns the failed goals.
    pub fn failures(&self) -> impl Iterator<Item = (&GoalResult, &GoalFailure)> {
        self.goals.iter().filter_map(|goal| Some((goal, goal.miss.as_ref()?)))
    }

    /// Writes a trace file to `directory` for each failing run that cannot be reproduced with a
    /// command.
    pub fn save_traces(&mut self, directory: &Path) -> Result<(), TraceError> {
        let runs = self.goals.iter_mut().filter_map(|goal| goal.miss.as_mut()?.run.as_mut());
        for (index, run) in runs.enumerate() {
            let Some(GradedEvents(trace)) = &run.recorded else { continue };
            let name =
                if index == 0 { run.story.clone() } else { format!("{index}-{}", run.story) };
            let file = directory.join(name);
            trace.write(&file)?;
            run.story = file.display().to_string();
        }
        Ok(())
    }
}

impl RunSpec {
    /// Returns the command that opens the run.
    #[must_use]
    pub fn command(&self) -> String {
        RunReference::from(self)
            .command(Verb::Watch)
            .optional("at", self.at.map(|at| at.0))
            .to_string()
    }
}

impl From<&RunSpec> for RunReference {
    fn from(run: &RunSpec) -> Self {
        Self {
            // A recorded trace already contains its seed.
            seed: run.recorded.is_none().then_some(run.seed),
            settings: run.settings.clone(),
            faults: run.faults.clone(),
            randomness: run.is_lucky.then_some(Randomness::Seeded),
            ..Self::new(&run.story)
        }
    }
}
