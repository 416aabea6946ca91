//! `tribunal replay` reruns a recorded session without its applications and compares the events
//! with the recording.

use std::path::PathBuf;

use clap::Args;
use tribunal_console::files::{CommandPaths, OutputKind};
use tribunal_console::guarantees::AllowOption;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{output, source, verdict};
use tribunal_core::Verdict;
use tribunal_core::check::Harm;
use tribunal_core::live::replay;
use tribunal_core::trace::line::line;
use tribunal_core::trace::revision;

/// Replay a session of `serve` or `test` without its applications. The replay fails if an event
/// differs from the recording, and otherwise has the verdict of the session.
#[derive(Args, Debug)]
pub(crate) struct ReplaySession {
    /// A session file written by `--session`.
    session: PathBuf,
    /// Save the trace of the replay to this file.
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Exit with status 1 if there is any failure, doubt or warning.
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    allow: AllowOption,
}

impl ReplaySession {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::reading([&self.session]).writing(
            "--trace",
            &self.trace,
            OutputKind::Recording,
        )?;
        let (session, replay::Replay { trace, difference }) =
            source::replay_session(&self.session)?;
        if let Some(file) = &self.trace {
            trace.write(file).map_err(|error| Problem::new(error.to_string()))?;
        }
        let (_, recorded_by) = revision::split(&session.written_by);
        if difference.is_some() && recorded_by != Some(revision::REVISION) {
            output::note(&format!("note: {}", revision::describe_origin(recorded_by)));
        }
        let (mut verdict, ..) = Verdict::from_trace(&source::scenario_from_trace(&trace)?, &trace);
        verdict.allow(&self.allow.harms);
        // A session without records still tests that its replay is exact.
        if Verdict::from_stored(&trace).is_none() {
            verdict.dismiss(|failure| failure.harm == Harm::NothingTested);
        }
        if let Some(step) = difference {
            verdict.add_divergence(step, session.recorded_events());
        }
        let end = trace.events.last().map(|event| event.at).unwrap_or_default();
        let reproduced = format!(
            "the replay produced the same {} events in {end} of simulated time",
            trace.events.len()
        );
        let verdict = verdict::strict_if(self.strict, verdict);
        if let Some(event) = difference.and_then(|step| trace.event(step)) {
            output::line("The first event that differs from the recording:")?;
            output::line(&format!("  {}", line(event, &trace.names(), &trace.events).trim()))?;
        }
        if difference.is_none() {
            verdict::print_problems(&verdict)?;
        } else if session.written_by != revision::writer() {
            let (recorded, current) =
                (revision::describe(&session.written_by), revision::describe_current());
            output::line(&format!(
                "The session was recorded by Tribunal {}, but this is version {current}.",
                output::escape_line(&recorded)
            ))?;
        }
        let reproduced = if difference.is_none() { format!(" ({reproduced})") } else { ".".into() };
        output::line(&format!("{}{reproduced}", verdict.conclusion()))?;
        Ok((&verdict).into())
    }
}
