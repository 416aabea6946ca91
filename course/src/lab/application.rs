//! Evaluates a goal of an application lab by running `tribunal test` on the student's program.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use tribunal_console::files;
use tribunal_console::problem::Problem;
use tribunal_core::record::digest;
use tribunal_core::trace::Trace;

use super::finding;
use super::launcher::{Launcher, finish};
use crate::learn::exercise::{Goal, GoalOptions};
use crate::learn::grade::{GoalFailure, GradedEvents};
use crate::learn::project::Project;
use crate::learn::{Exercise, RunSpec};

/// The time limit for all seeds of one goal.
const TIME_MAX: Duration = Duration::from_secs(900);
/// The exit status of a test without a verdict.
const NO_VERDICT: i32 = 3;
/// The placeholder in a goal's arguments for the directory of the input files.
const FILES: &str = "$files";
/// The placeholder in the input files for a word that depends on the program's source, so that a
/// program cannot contain its output.
const TOKEN: &str = "$token";
const UNTESTED: &str = "This goal could not be tested. Its fault waits for a request such as an \
                        offset commit, so your program must send that request while records are \
                        still arriving.";

/// Evaluates a goal. The input files are written to `inputs`, which is absolute or relative to the
/// project.
pub(super) fn evaluate(
    exercise: &Exercise,
    launcher: &Launcher,
    (goal, options): (&Goal, &GoalOptions),
    inputs: &Path,
) -> Result<Option<GoalFailure>, Problem> {
    let trace = launcher
        .directory
        .parent()
        .unwrap_or(&launcher.directory)
        .join(format!("{}.trace", exercise.id));
    write_inputs(exercise, launcher, &launcher.directory.join(inputs))?;
    let previous_trace = fs::metadata(&trace).and_then(|file| file.modified()).ok();
    for first in [0].iter().chain(&exercise.private_seeds) {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .current_dir(&launcher.directory)
            .arg("test")
            .arg("--until-failure")
            .arg("--trace")
            .arg(&trace);
        command.args(
            tribunal_serve::lockstep::unavailability().is_none().then_some("--simulated-time"),
        );
        command.args(
            options
                .arguments
                .iter()
                .map(|argument| argument.replace(FILES, &inputs.to_string_lossy())),
        );
        command.args(["--seeds", &format!("{first}..{}", first.saturating_add(goal.seeds.max(2)))]);
        // Only the first seeds are certain to try every outage.
        command.args(["--allow", "unused"].iter().filter(|_| *first > 0));
        command
            .args(["--show-values", "--"])
            .args(&launcher.run)
            .args(exercise.lab.iter().flat_map(|lab| &lab.program));
        let (status, report) = finish(&mut command, TIME_MAX)?;
        let is_untested = status.is_some_and(|status| status.code() == Some(NO_VERDICT));
        if status.is_some_and(|status| status.success()) || (is_untested && *first > 0) {
            continue;
        }
        if status.is_none() {
            let found =
                "The test of your program took more than 15 minutes or printed more than 16 MB.";
            return Ok(Some(GoalFailure { found: found.to_owned(), ..GoalFailure::default() }));
        }
        let is_new = fs::metadata(&trace).and_then(|file| file.modified()).ok() != previous_trace;
        let recorded = Trace::read(&trace).ok().filter(|_| is_new);
        let mut failure = finding::explain(recorded.as_ref(), &report);
        let at = failure.steps.last().map(|step| step.step);
        failure.run = recorded.map(|trace| recorded_run(exercise, trace, at));
        files::write(
            &trace.with_extension("report.txt"),
            files::Kind::Generated("report"),
            &report,
        )?;
        let hint = if is_untested { UNTESTED } else { &goal.why };
        failure.why = format!("{hint}\nThe full test report is in {}.report.txt.", exercise.id);
        return Ok(Some(failure));
    }
    Ok(None)
}

/// Writes the pack's files in `inputs/DIRECTORY` to `directory`.
fn write_inputs(exercise: &Exercise, launcher: &Launcher, directory: &Path) -> Result<(), Problem> {
    let source = Project::read(&launcher.directory)?.text();
    let token = format!("{:06x}", digest(None, Some(source.as_bytes())).0 >> 40);
    fs::create_dir_all(directory)?;
    let prefix = format!("inputs/{}/", exercise.file());
    for (name, text) in exercise.pack.files_in(&prefix).filter(|(name, _)| !name.contains('/')) {
        files::update(&directory.join(name), &text.replace(TOKEN, &token))?;
    }
    Ok(())
}

/// Returns a run that the student can open once the report has saved its trace.
pub(super) fn recorded_run(
    exercise: &Exercise,
    trace: Trace,
    at: Option<tribunal_core::ids::Step>,
) -> RunSpec {
    RunSpec {
        story: format!("{}.trace", exercise.id),
        seed: 0,
        is_lucky: false,
        settings: Vec::new(),
        faults: Vec::new(),
        at,
        scenario: None,
        recorded: Some(GradedEvents(Arc::new(trace))),
    }
}
