//! The main loop of `tribunal serve`, which alternates between clients, control requests and shell
//! commands.

use tribunal_console::problem::Problem;
use tribunal_console::source::{self, RecordedRun};
use tribunal_console::{output, shutdown};
use tribunal_serve::WakeHandle;

use super::console::Console;
use super::control::Control;
use super::lines::{ConsoleLine, ConsoleLines};
use super::{print_notes, print_rejections};
use crate::prompt::NextAction;

/// Shows a run for the shell's `watch` command. The program supplies this function, because the
/// terminal UI is a separate crate.
pub type Viewer = fn(RecordedRun) -> Result<(), Problem>;

/// Serves clients until the program is asked to exit. Returns an error if the cluster cannot
/// continue or if standard output is closed.
pub(super) fn run(
    session: &mut dyn Console,
    caller: &WakeHandle,
    control: Option<&Control>,
    lines: &mut ConsoleLines,
    viewer: Viewer,
) -> Result<(), Problem> {
    while !shutdown::is_requested() && session.ending().is_none() {
        session.serve()?;
        caller.clear_wakeup();
        print_notes(caller, "");
        print_rejections(caller);
        if control.is_some_and(|control| !control.execute_pending(session)) {
            return Ok(());
        }
        while let Some(line) = lines.next_line() {
            if shutdown::is_requested() || !execute_line(line, session, lines, viewer)? {
                return Ok(());
            }
        }
    }
    session.ending().map_or(Ok(()), |reason| Err(Problem::new(reason)))
}

/// Executes a line of shell input. Returns `false` if the program should exit.
fn execute_line(
    line: ConsoleLine,
    session: &mut dyn Console,
    lines: &mut ConsoleLines,
    viewer: Viewer,
) -> Result<bool, Problem> {
    let reply = match line {
        ConsoleLine::Text(line) => session.execute(&line),
        ConsoleLine::Refused(reason) => session.reject_line(&reason),
        // Keep serving at the end of a script, because clients may still be running.
        ConsoleLine::End if !lines.is_terminal() => return Ok(true),
        ConsoleLine::End => return Ok(false),
    };
    if !reply.text.is_empty() {
        output::line(&reply.text)?;
    }
    match reply.next {
        NextAction::Continue => {}
        NextAction::Watch(_) => {
            // An error such as a full disk must not stop the cluster.
            if let Err(problem) = watch(session, lines, viewer) {
                problem.print();
                lines.show_prompt(session);
            }
            return Ok(true);
        }
        NextAction::Quit => return Ok(false),
    }
    lines.show_prompt(session);
    Ok(true)
}

/// Opens the terminal UI to show the events that the session has recorded so far. The UI runs on a
/// separate thread so that clients are still served. The next prompt appears when the UI is closed.
#[allow(
    clippy::disallowed_methods,
    reason = "the cluster must keep running while the terminal UI waits for keyboard input"
)]
fn watch(session: &mut dyn Console, lines: &ConsoleLines, viewer: Viewer) -> Result<(), Problem> {
    let directory = tempfile::tempdir()?;
    tribunal_console::files::create_private_directory(directory.path())?;
    let file = directory.path().join("session.trace");
    let saved = session.save_trace(&file);
    let recorded = saved.map_err(Problem::new).and_then(|_| source::open_trace(&file));
    let (recorded, prompt) = (recorded?, lines.next_prompt(session));
    std::thread::spawn(move || {
        if let Err(problem) = viewer(recorded) {
            problem.print();
        }
        prompt();
    });
    Ok(())
}
