//! `tribunal learn watch`: grades an answer each time it is saved, and opens the failing run on
//! request.

use std::io::IsTerminal as _;
use std::time::Duration;

use crate::learn::{Exercise, RunSpec};
use crossterm::event::{self, Event, KeyCode, KeyEventKind};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};

use crate::student::StudentCourse;

/// The interval at which the answer file is polled for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Grades the answer until the program is interrupted. `open` shows a run in the terminal UI.
pub fn watch(
    course: &mut StudentCourse,
    exercise: &Exercise,
    open: impl Fn(&RunSpec) -> Result<(), Problem>,
) -> Result<ExitVerdict, Problem> {
    if !std::io::stdin().is_terminal() || !std::io::stdout().is_terminal() {
        return course.check(exercise, false);
    }
    let file = course.start(exercise)?;
    course.print_task(exercise, &file)?;
    let (mut before, mut last_graded) = (None, None);
    let mut watchable_run: Option<RunSpec> = None;
    loop {
        let now = Some(course.answer(exercise));
        // An editor may save a file in several writes, so grade it only after two consecutive reads
        // return the same contents.
        if now == before && now != last_graded {
            output::line(
                "\n──────────────────────────────────────────────────────────────────────────────",
            )?;
            watchable_run = match now.clone() {
                Some(Ok(text)) => grade_once(course, exercise, &file, &text),
                Some(Err(error)) => Err(error.into()),
                None => Ok(None),
            }
            .or_else(|problem| match problem {
                Problem::ClosedPipe => Err(problem),
                problem => {
                    problem.print();
                    Ok(None)
                }
            })?;
            let prompt = if watchable_run.is_some() { "Press Enter to open the run. " } else { "" };
            output::line(&format!(
                "\n{prompt}Save {} to grade it again, or press Ctrl-C to quit.",
                file.display()
            ))?;
            last_graded.clone_from(&now);
        }
        before = now;
        if poll_enter()? {
            match &watchable_run {
                Some(run) => open(run)?,
                None => output::line("There is no run to open for this result.")?,
            }
        }
    }
}

/// Grades the text, prints the result, and returns the run that the student can open.
fn grade_once(
    course: &mut StudentCourse,
    exercise: &Exercise,
    file: &std::path::Path,
    text: &str,
) -> Result<Option<RunSpec>, Problem> {
    let report = course.grade_file(exercise, file, text)?;
    course.finish(exercise, &report)?;
    Ok(report.run().cloned())
}

/// Waits up to one polling interval and returns whether Enter was pressed.
fn poll_enter() -> Result<bool, Problem> {
    if !event::poll(POLL_INTERVAL)? {
        return Ok(false);
    }
    Ok(matches!(
        event::read()?,
        Event::Key(key) if key.kind == KeyEventKind::Press && key.code == KeyCode::Enter
    ))
}
