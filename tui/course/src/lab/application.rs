//! Evaluates a goal of an application lab by running `tribunal test` on the student's program.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use tribunal::record::digest;
use tribunal::trace::Trace;
use tribunal_console::files;
use tribunal_console::problem::Problem;

use super::launcher::{Launcher, finish};
use crate::learn::exercise::{Goal, GoalOptions};
use crate::learn::grade::{GoalFailure, GradedEvents};
use crate::learn::project::Project;
use crate::learn::{Exercise, RunSpec};

/// The time limit for all seeds of one goal.
const TIME_MAX: Duration = Duration::from_secs(900);
/// The placeholder in a goal's arguments for the directory of the input files.
const FILES: &str = "$files";
/// The placeholder in the input files for a word that depends on the program's source, so that a program cannot contain its output.
const TOKEN: &str = "$token";

pub(super) fn evaluate(
    exercise: &Exercise,
    launcher: &Launcher,
    goal: &Goal,
    options: &GoalOptions,
) -> Result<Option<GoalFailure>, Problem> {
    let parent = launcher.directory.parent().unwrap_or(&launcher.directory);
    let (inputs, trace) = (parent.join(".tribunal-lab"), parent.join(format!("{}.trace", exercise.id)));
    write_inputs(exercise, launcher, &inputs)?;
    let previous_trace = fs::metadata(&trace).and_then(|file| file.modified()).ok();
    // With a single seed, the test would print the application's whole output.
    let count = goal.seeds.max(2);
    for first in [0].iter().chain(&exercise.private_seeds) {
        let mut command = Command::new(std::env::current_exe()?);
        command.current_dir(&launcher.directory).arg("test").arg("--until-failure").arg("--record").arg(&trace);
        command.args(tribunal_serve::lockstep::unavailability().is_none().then_some("--simulated-time"));
        command.args(options.arguments.iter().map(|argument| argument.replace(FILES, "../.tribunal-lab")));
        command.args(["--seeds", &format!("{first}..{}", first.saturating_add(count))]);
        // Only the first seeds are certain to try every outage.
        command.args(["--allow", "unused"].iter().filter(|_| *first > 0));
        command.arg("--").args(&launcher.run).args(exercise.lab.iter().flat_map(|lab| &lab.program));
        let found = match finish(&mut command, TIME_MAX)? {
            (Some(status), _) if status.success() => continue,
            (Some(_), report) => {
                format!("`tribunal test` reports the following. Its commands work in {}.\n{report}", exercise.file())
            }
            (None, _) => "The test of your program took more than 15 minutes or printed more than 16 MB.".to_owned(),
        };
        let is_new = fs::metadata(&trace).and_then(|file| file.modified()).ok() != previous_trace;
        let run = Trace::read(&trace).ok().filter(|_| is_new).map(|trace| recorded_run(exercise, trace, None));
        return Ok(Some(GoalFailure { run, found, why: goal.why.clone(), ..GoalFailure::default() }));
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
        files::replace(&directory.join(name), &text.replace(TOKEN, &token))?;
    }
    Ok(())
}

/// Returns a run that the student can open once the report has saved its trace.
pub(super) fn recorded_run(exercise: &Exercise, trace: Trace, at: Option<tribunal::ids::Step>) -> RunSpec {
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
