//! `tribunal replay` reruns a recorded session without its applications and compares the events with the recording.

use std::path::{Path, PathBuf};

use clap::Args;
use tribunal::Verdict;
use tribunal::live::Recorded;
use tribunal::live::replay::{self, SessionError, SessionFile};
use tribunal::trace::PROGRAM;
use tribunal::trace::line::line;
use tribunal_tui::files::{CommandPaths, OutputKind};

use super::problem::Problem;
use super::{ExitVerdict, output, source, verdict};

/// Replay a session of `serve` or `test` without its applications. The exit status is 0 if every event matches the recording.
#[derive(Args, Debug)]
pub(crate) struct ReplaySession {
    /// A session file written by `--session`.
    session: PathBuf,
    /// Save the trace of the replay to this file.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
}

impl ReplaySession {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::reading([&self.session]).writing("--trace", &self.trace, OutputKind::Recording)?;
        let (session, replay::Replay { trace, difference }) = run(&self.session)?;
        if let Some(file) = &self.trace {
            trace.write(file).map_err(|error| Problem::new(error.to_string()))?;
        }
        let (mut verdict, ..) = Verdict::of_trace(&source::scenario_of(&trace)?, &trace);
        if let Some(step) = difference {
            verdict.add_divergence(step, session.recorded_events());
        }
        let end = trace.events.last().map(|event| event.at).unwrap_or_default();
        let verdict =
            verdict.for_replay(format!("the replay produced the same {} events in {end} of simulated time", trace.events.len()));
        if let Some(event) = difference.and_then(|step| trace.event(step)) {
            output::line("The first event that differs from the recording:")?;
            output::line(&format!("  {}", line(event, &trace.names(), &trace.events).trim()))?;
        }
        if difference.is_none() {
            verdict::print_problems(&verdict)?;
        } else if session.written_by != PROGRAM {
            output::line(&format!("The session was recorded by Tribunal {}, but this is version {PROGRAM}.", session.written_by))?;
        }
        output::line(&format!("{}.", verdict.conclusion()))?;
        Ok((&verdict).into())
    }
}

/// Reads and replays a session file.
pub(crate) fn run(path: &Path) -> Result<(SessionFile, replay::Replay), Problem> {
    let failed = |error| {
        let message = format!("{}: {error}", path.display());
        match error {
            SessionError::OtherKind => Problem::with_help(message, "record a session by passing --session to `serve` or `test`"),
            _ => Problem::new(message),
        }
    };
    let session = SessionFile::read(path).map_err(failed)?;
    let replay = session.replay().map_err(failed)?;
    Ok((session, replay))
}

/// Returns a message that tells the user where the session was saved.
pub(crate) fn recorded(file: &Path, recorded: Recorded) -> String {
    let file = output::shown(&file.display().to_string()).into_owned();
    let part = match recorded {
        Recorded::Whole => String::new(),
        Recorded::Until(end) => format!(" (only up to {end}, because the full session is too long to replay)"),
    };
    format!("Saved the session to {file}{part}. Replay it with `tribunal replay`, or view it with `tribunal watch`.")
}
