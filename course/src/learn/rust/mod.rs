//! The Rust exercises, in which a student implements either one of Kafka's functions or a property
//! that every run must satisfy.
//!
//! In a **function** exercise, the grader first compares the student's function with the built-in
//! function on small inputs. The student's function then replaces the built-in function in a
//! simulated cluster, where the checks evaluate its effect. In a **property** exercise, the grader
//! evaluates the student's property against the event histories of several runs. The property must
//! accept runs of a correct cluster and detect the violation in each run that reproduces an old
//! Kafka bug.
//!
//! | file | content |
//! |---|---|
//! | `source` | generates the starter, the solution and the types from the library's source |
//! | `cargo_project` | writes a Cargo project for the student's editor |
//! | `forbidden_keywords` | finds forbidden keywords in an answer |
//! | `compiler` | compiles the student's file into a program |
//! | `process` | runs that program and enforces its limits |
//! | `student_functions` | connects the student's function to the cluster |
//! | `history` | converts a run's events into a property's input |
//!
//! Invariant: a student's code always runs in a separate process, so the grader survives any
//! failure in that code.

mod cargo_project;
mod compiler;
mod forbidden_keywords;
mod history;
mod process;
mod source;
mod student_functions;

use tribunal_core::check::{self, Status};
use tribunal_core::ids::{Offset, Step};
use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::ScenarioError;
use tribunal_core::trial::Outcome;

use super::answer::{AnswerSource, StudentAnswer};
use super::exercise::{Exercise, Goal, RustTask};
use super::grade::{
    GoalFailure, GoalResult, Report, RunSpec, evaluate_goal, first_violation, graded_step,
    prepare_failing_run, run_spec, scenario,
};
use super::steps;
use compiler::Program;
use history::histories;
use process::{AnswerProcess, ProcessFailure};
use source::Function;

pub(super) use cargo_project::add_to_project;
pub use compiler::is_available;

/// The maximum number of lines to show from an answer's printed output.
const PRINTED_MAX: usize = 8;

impl RustTask {
    /// Returns whether the grader can run the function.
    pub(super) fn is_supported(&self) -> bool {
        match &self.source {
            Some(file) => source::EXERCISES.contains(&(file.as_str(), self.function.as_str())),
            None => history::PROPERTIES.contains(&self.function.as_str()),
        }
    }

    /// Returns the built-in function, or `None` if the task is a property.
    fn built_in(&self) -> Option<Function> {
        self.source.as_ref().map(|file| Function::from_library(file, &self.function))
    }

    /// Generates the exercise's starter file and solution from the library's source.
    pub(super) fn fill_starter_and_solution(&self, exercise: &mut Exercise) {
        if let Some(built_in) = self.built_in() {
            exercise.starter = built_in.starter();
            exercise.solution = built_in.solution();
        }
    }

    /// Returns the function's signature.
    fn signature(&self, exercise: &Exercise) -> String {
        let from_starter = || {
            exercise
                .starter
                .lines()
                .find(|line| line.starts_with("pub fn"))
                .unwrap_or_default()
                .to_owned()
        };
        self.built_in().map_or_else(from_starter, |built_in| built_in.signature().to_owned())
    }
}

/// Grades a Rust answer.
///
/// Returns an error if the answer does not compile.
pub(super) fn grade(
    exercise: &Exercise,
    task: &RustTask,
    answer: &StudentAnswer,
    first_seed: u64,
) -> Result<Report, ScenarioError> {
    let source = AnswerSource { file: &answer.file, text: &answer.code };
    let program = Program::compile(exercise, task, source)?;
    let cannot_run =
        |error| source.error(&(0..0), format!("cannot start the compiled answer: {error}"), "");
    let process = AnswerProcess::start(program).map_err(cannot_run)?;
    if task.source.is_some() {
        grade_function(exercise, task, answer, first_seed, process)
    } else {
        grade_property(exercise, task, answer, first_seed, process)
    }
}

fn grade_function(
    exercise: &Exercise,
    task: &RustTask,
    answer: &StudentAnswer,
    first_seed: u64,
    mut process: AnswerProcess,
) -> Result<Report, ScenarioError> {
    let passed = |text: String| GoalResult { text, miss: None, reached_by: None };
    let mut no_delegation =
        passed(format!("Your `{}` does not call the built-in function.", task.function));
    let mut matches_built_in =
        passed("Your function matches the built-in function on small inputs.".to_owned());
    // If the function cannot return a result, skip the cluster runs and fail all remaining goals
    // for the same reason.
    let skip_remaining =
        |no_delegation: GoalResult, matches_built_in: GoalResult, goal_failure: &GoalFailure| {
            let rest = exercise.goals.iter().map(|goal| passed(goal.text.clone()));
            let skipped = std::iter::once(matches_built_in)
                .chain(rest)
                .map(|goal| GoalResult { miss: Some(goal_failure.clone()), ..goal });
            Ok(Report {
                goals: std::iter::once(no_delegation).chain(skipped).collect(),
                ..Report::default()
            })
        };
    let reply = match process.call(&format!("compare {first_seed}")) {
        Ok(reply) => reply,
        Err(failure) => {
            return skip_remaining(no_delegation, matches_built_in, &GoalFailure::from(&failure));
        }
    };
    let field = |index: usize| reply.fields.get(index).map_or("", String::as_str);
    match reply.status.as_str() {
        "kafka" => {
            let goal_failure = GoalFailure {
                found: format!("Your function still calls the built-in `{}`.", task.function),
                why: "The starter code calls the built-in function as a placeholder. Replace the \
                      call with your code."
                    .to_owned(),
                ..GoalFailure::default()
            };
            no_delegation.miss = Some(goal_failure.clone());
            return skip_remaining(no_delegation, matches_built_in, &goal_failure);
        }
        "wrong" => {
            matches_built_in.miss = Some(GoalFailure {
                found: format!("{}.\nYour result: {}\nExpected: {}", field(0), field(1), field(2)),
                why: task.rule.clone(),
                notes: output_notes(&reply.output),
                ..GoalFailure::default()
            });
        }
        _ => {
            matches_built_in.text = format!(
                "Your function matches the built-in function on {} small inputs.",
                field(0)
            );
        }
    }
    let functions = student_functions::functions(&task.function);
    let run = || {
        exercise
            .goals
            .iter()
            .map(|goal| evaluate_goal(exercise, goal, answer, first_seed, Some(functions)))
            .collect()
    };
    let (goal_result, failure): (Result<Vec<GoalResult>, ScenarioError>, _) =
        student_functions::with_process(process, run);
    let mut goal_result = goal_result?;
    if let (Some(failure), Some(goal)) = (failure, goal_result.first_mut()) {
        goal.miss = Some(GoalFailure::from(&failure));
    }
    Ok(Report {
        goals: [no_delegation, matches_built_in].into_iter().chain(goal_result).collect(),
        ..Report::default()
    })
}

impl From<&ProcessFailure> for GoalFailure {
    fn from(failure: &ProcessFailure) -> Self {
        Self {
            found: failure.found.clone(),
            why: failure.explanation.to_owned(),
            notes: output_notes(&failure.output),
            ..Self::default()
        }
    }
}

/// Formats an answer's printed output as notes.
fn output_notes(text: &str) -> Vec<String> {
    let lines = text.lines().take(PRINTED_MAX).map(|line| format!("your code printed: {line}"));
    let more = text.lines().count().saturating_sub(PRINTED_MAX);
    lines.chain((more > 0).then(|| format!("and {more} more lines"))).collect()
}

fn grade_property(
    exercise: &Exercise,
    task: &RustTask,
    answer: &StudentAnswer,
    first_seed: u64,
    mut process: AnswerProcess,
) -> Result<Report, ScenarioError> {
    let mut goals = Vec::new();
    for goal in &exercise.goals {
        let mut run = run_spec(exercise, goal, answer);
        let scenario = scenario(exercise, goal, &run)?;
        let seeds = if goal.seeds == 0 {
            scenario.seed..scenario.seed + 1
        } else {
            first_seed..first_seed + goal.seeds
        };
        let (mut goal_failure, mut is_evaluated) = (None, false);
        for seed in seeds.chain(exercise.private_seeds.iter().copied().filter(|_| goal.seeds > 0)) {
            let outcome = scripted_trial(&scenario).with_client_summary().run(seed);
            // Skip this seed, because its run does not show the behavior that the goal tests.
            if first_violation(goal, &scenario, &outcome).is_some() {
                continue;
            }
            is_evaluated = true;
            run.seed = seed;
            goal_failure = compare_property(exercise, task, goal, &outcome, &run, &mut process);
            if goal_failure.is_some() {
                break;
            }
        }
        if !is_evaluated {
            let message = format!("no run shows what the goal `{}` tests", goal.text);
            return Err(AnswerSource { file: exercise.id, text: "" }.error(
                &(0..0),
                message,
                "the exercise needs other seeds",
            ));
        }
        goals.push(GoalResult { text: goal.text.clone(), miss: goal_failure, reached_by: None });
    }
    Ok(Report { goals, ..Report::default() })
}

/// Compares the result of the student's property with the result of the built-in check for one run.
fn compare_property(
    exercise: &Exercise,
    task: &RustTask,
    goal: &Goal,
    outcome: &Outcome,
    run: &RunSpec,
    process: &mut AnswerProcess,
) -> Option<GoalFailure> {
    let trace = outcome.trace.as_ref()?;
    let (mut violation, mut notes) = (None, Vec::new());
    for history in histories(&task.function, trace) {
        let mut evaluate = |length| {
            let reply = process.call(&format!("ask {}", history.encode_request(length)))?;
            notes = output_notes(&reply.output);
            Ok(reply.fields.first().and_then(|offset| offset.parse().ok()).map(Offset))
        };
        match shortest_violating_prefix(history.len(), &mut evaluate) {
            Err(failure) => return Some(GoalFailure::from(&failure)),
            Ok(None) => {}
            Ok(Some((length, offset))) => {
                violation = Some((history, length, offset));
                break;
            }
        }
    }
    let violated = goal
        .violated
        .iter()
        .find_map(|name| outcome.check(name))
        .filter(|check| check.status == Status::Violated);
    let (found, steps): (String, Vec<Step>) = match (violated, violation) {
        (Some(check), None) => (
            format!(
                "Your property reported no violation in this run, but the built-in check failed: \
                 {}.",
                check.detail
            ),
            steps::for_violation(trace, check),
        ),
        (None, Some((history, length, offset))) => {
            let found = format!(
                "Your property reported a violation at offset {} of {}, but this run has no \
                 violation.",
                offset.0, history.partition_name
            );
            (found, history.steps_to(length, offset))
        }
        (Some(_), Some(_)) | (None, None) => return None,
    };
    let name = goal.violated.first().or(goal.holds.first());
    let run = RunSpec { at: steps.last().copied(), ..run.clone() };
    Some(GoalFailure {
        run: Some(prepare_failing_run(exercise, run, !goal.adds.is_empty(), outcome)),
        rule: name.and_then(|name| check::check_info(name)).copied(),
        found,
        steps: steps.iter().filter_map(|step| graded_step(trace, *step)).collect(),
        why: goal.why.clone(),
        notes,
    })
}

/// Finds the shortest prefix of the history that violates the property. Returns the prefix's length
/// and the offset that the property reports, or `None` if the property accepts the whole history.
fn shortest_violating_prefix(
    count: usize,
    evaluate: &mut impl FnMut(usize) -> Result<Option<Offset>, ProcessFailure>,
) -> Result<Option<(usize, Offset)>, ProcessFailure> {
    let Some(mut offset) = evaluate(count)? else { return Ok(None) };
    let (mut passing_len, mut failing_len) = (0, count);
    while failing_len > passing_len + 1 {
        let middle = passing_len.midpoint(failing_len);
        match evaluate(middle)? {
            Some(earlier) => (failing_len, offset) = (middle, earlier),
            None => passing_len = middle,
        }
    }
    Ok(Some((failing_len, offset)))
}
