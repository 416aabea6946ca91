//! The Rust exercises, in which a student implements either one of Kafka's functions or a property that every run must satisfy.
//!
//! In a **function** exercise, the grader first compares the student's function with the built-in function on small inputs. The
//! student's function then replaces the built-in function in a simulated cluster, where the checks evaluate its effect. In a
//! **property** exercise, the grader evaluates the student's property against the event histories of several runs. The property
//! must accept runs of a correct cluster and detect the violation in each run that reproduces an old Kafka bug.
//!
//! | file | content |
//! |---|---|
//! | `source` | generates the starter, the solution and the types from the library's source |
//! | `words` | finds forbidden keywords in an answer |
//! | `compiler` | compiles the student's file into a program |
//! | `process` | runs that program and enforces its limits |
//! | `plugged` | connects the student's function to the cluster |
//! | `history` | converts a run's events into a property's input |
//!
//! Invariant: a student's code always runs in a separate process, so the grader survives any failure in that code.

mod compiler;
mod history;
mod plugged;
mod process;
mod source;
mod words;

use tribunal::check::{self, Status};
use tribunal::ids::{Offset, Step};
use tribunal::scenario::ScenarioError;
use tribunal::trial::{Outcome, Trial};

use super::answer::{StudentAnswer, StudentText};
use super::exercise::{Exercise, Goal, RustTask};
use super::grade::{Judged, Miss, Report, RunSpec, found, judge, moment, recorded, run_of, scenario};
use super::steps;
use compiler::Program;
use history::histories;
use process::{AnswerProcess, ProcessFailure};
use source::Function;

pub use compiler::is_available;

/// The maximum number of lines to show from an answer's printed output.
const PRINTED_MAX: usize = 8;

impl RustTask {
    /// Returns the built-in function, or `None` if the task is a property.
    fn own(&self) -> Option<Function> {
        self.source.as_ref().map(|file| Function::of_library(file, &self.function))
    }

    /// Generates the exercise's starter file and solution from the library's source.
    pub(super) fn complete(&self, exercise: &mut Exercise) {
        if let Some(own) = self.own() {
            exercise.starter = own.starter();
            exercise.solution = own.solution();
        }
    }

    /// Returns the function's signature.
    fn signature(&self, exercise: &Exercise) -> String {
        let of_starter = || exercise.starter.lines().find(|line| line.starts_with("pub fn")).unwrap_or_default().to_owned();
        self.own().map_or_else(of_starter, |own| own.signature().to_owned())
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
    let source = StudentText { file: &answer.file, text: &answer.code };
    let program = Program::compile(exercise, task, source)?;
    let cannot_run = |error| source.mistake(&(0..0), format!("cannot start the compiled answer: {error}"), "");
    let process = AnswerProcess::start(program).map_err(cannot_run)?;
    if task.source.is_some() {
        of_function(exercise, task, answer, first_seed, process)
    } else {
        of_property(exercise, task, answer, first_seed, process)
    }
}

fn of_function(
    exercise: &Exercise,
    task: &RustTask,
    answer: &StudentAnswer,
    first_seed: u64,
    mut process: AnswerProcess,
) -> Result<Report, ScenarioError> {
    let reached = |text: String| Judged { text, miss: None, reached_by: None };
    let mut own = reached(format!("Your `{}` does not call the built-in function.", task.function));
    let mut same = reached("Your function matches the built-in function on small inputs.".to_owned());
    // If the function cannot return a result, skip the cluster runs and fail all remaining goals for the same reason.
    let not_tried = |own: Judged, same: Judged, miss: &Miss| {
        let rest = exercise.goals.iter().map(|goal| reached(goal.text.clone()));
        let missed = std::iter::once(same).chain(rest).map(|goal| Judged { miss: Some(miss.clone()), ..goal });
        Ok(Report { goals: std::iter::once(own).chain(missed).collect(), ..Report::default() })
    };
    let reply = match process.ask(&format!("compare {first_seed}")) {
        Ok(reply) => reply,
        Err(failure) => return not_tried(own, same, &Miss::from(&failure)),
    };
    let field = |index: usize| reply.fields.get(index).map_or("", String::as_str);
    match reply.word.as_str() {
        "kafka" => {
            let miss = Miss {
                found: format!("Your function still calls the built-in `{}`.", task.function),
                why: "The starter code calls the built-in function as a placeholder. Replace the call with your code.".to_owned(),
                ..Miss::default()
            };
            own.miss = Some(miss.clone());
            return not_tried(own, same, &miss);
        }
        "wrong" => {
            same.miss = Some(Miss {
                found: format!("{}.\nYour result: {}\nExpected: {}", field(0), field(1), field(2)),
                why: task.rule.clone(),
                notes: printed(&reply.printed),
                ..Miss::default()
            });
        }
        _ => same.text = format!("Your function matches the built-in function on {} small inputs.", field(0)),
    }
    let functions = plugged::functions(&task.function);
    let run = || exercise.goals.iter().map(|goal| judge(exercise, goal, answer, first_seed, Some(functions))).collect();
    let (judged, failure): (Result<Vec<Judged>, ScenarioError>, _) = plugged::with(process, run);
    let mut judged = judged?;
    if let (Some(failure), Some(goal)) = (failure, judged.first_mut()) {
        goal.miss = Some(Miss::from(&failure));
    }
    Ok(Report { goals: [own, same].into_iter().chain(judged).collect(), ..Report::default() })
}

impl From<&ProcessFailure> for Miss {
    fn from(failure: &ProcessFailure) -> Self {
        Self { found: failure.found.clone(), why: failure.why.to_owned(), notes: printed(&failure.printed), ..Self::default() }
    }
}

/// Formats an answer's printed output as notes.
fn printed(text: &str) -> Vec<String> {
    let lines = text.lines().take(PRINTED_MAX).map(|line| format!("your code printed: {line}"));
    let more = text.lines().count().saturating_sub(PRINTED_MAX);
    lines.chain((more > 0).then(|| format!("and {more} more lines"))).collect()
}

fn of_property(
    exercise: &Exercise,
    task: &RustTask,
    answer: &StudentAnswer,
    first_seed: u64,
    mut process: AnswerProcess,
) -> Result<Report, ScenarioError> {
    let mut goals = Vec::new();
    for goal in &exercise.goals {
        let mut run = run_of(exercise, goal, answer);
        let scenario = scenario(goal, &run)?;
        let seeds = if goal.seeds == 0 { scenario.seed..scenario.seed + 1 } else { first_seed..first_seed + goal.seeds };
        let (mut miss, mut is_judged) = (None, false);
        for seed in seeds {
            let outcome = Trial::of(&scenario).with_client_summary().run(seed);
            // Skip this seed, because its run does not show the behavior that the goal tests.
            if found(goal, &scenario, &outcome).is_some() {
                continue;
            }
            is_judged = true;
            run.seed = seed;
            miss = ask_property(exercise, task, goal, &outcome, &run, &mut process);
            if miss.is_some() {
                break;
            }
        }
        assert!(is_judged || goal.violated.is_empty(), "{}: no run violates the check for the goal `{}`", exercise.id, goal.text);
        goals.push(Judged { text: goal.text.clone(), miss, reached_by: None });
    }
    Ok(Report { goals, ..Report::default() })
}

/// Compares the result of the student's property with the result of the built-in check for one run.
fn ask_property(
    exercise: &Exercise,
    task: &RustTask,
    goal: &Goal,
    outcome: &Outcome,
    run: &RunSpec,
    process: &mut AnswerProcess,
) -> Option<Miss> {
    let trace = outcome.trace.as_ref()?;
    let (mut broken, mut notes) = (None, Vec::new());
    for history in histories(&task.function, trace) {
        let mut ask = |length| {
            let reply = process.ask(&format!("ask {}", history.question(length)))?;
            notes = printed(&reply.printed);
            Ok(reply.fields.first().and_then(|offset| offset.parse().ok()).map(Offset))
        };
        match first_broken(history.len(), &mut ask) {
            Err(failure) => return Some(Miss::from(&failure)),
            Ok(None) => {}
            Ok(Some((length, offset))) => {
                broken = Some((history, length, offset));
                break;
            }
        }
    }
    let violated = goal.violated.iter().find_map(|name| outcome.check(name)).filter(|check| check.status == Status::Violated);
    let (found, steps): (String, Vec<Step>) = match (violated, broken) {
        (Some(check), None) => (
            format!("Your property reported no violation in this run, but the built-in check failed: {}.", check.detail),
            steps::of_violation(trace, check),
        ),
        (None, Some((history, length, offset))) => {
            let found = format!(
                "Your property reported a violation at offset {} of {}, but this run has no violation.",
                offset.0, history.of
            );
            (found, history.steps_to(length, offset))
        }
        (Some(_), Some(_)) | (None, None) => return None,
    };
    let name = goal.violated.first().or(goal.holds.first());
    let run = RunSpec { at: steps.last().copied(), ..run.clone() };
    Some(Miss {
        run: Some(recorded(exercise, run, !goal.adds.is_empty(), outcome)),
        rule: name.and_then(|name| check::claim(name)).copied(),
        found,
        steps: steps.iter().filter_map(|step| moment(trace, *step)).collect(),
        why: goal.why.clone(),
        notes,
    })
}

/// Finds the shortest prefix of the history that violates the property. Returns the prefix's length and the offset that the
/// property reports, or `None` if the property accepts the whole history.
fn first_broken(
    count: usize,
    ask: &mut impl FnMut(usize) -> Result<Option<Offset>, ProcessFailure>,
) -> Result<Option<(usize, Offset)>, ProcessFailure> {
    let Some(mut offset) = ask(count)? else { return Ok(None) };
    let (mut holds, mut breaks) = (0, count);
    while breaks > holds + 1 {
        let middle = holds.midpoint(breaks);
        match ask(middle)? {
            Some(earlier) => (breaks, offset) = (middle, earlier),
            None => holds = middle,
        }
    }
    Ok(Some((breaks, offset)))
}
