//! Loads the scenario or trace that a command operates on, and applies the options that modify it.

use std::path::Path;

use crate::catalog::suggestion;
use crate::position::find_step;
use clap::{Args, ValueEnum};
use tribunal_core::choice::Randomness;
use tribunal_core::event::{ClientFact, Event, Fact, counted};
use tribunal_core::ids::Step;
use tribunal_core::internal::{scenario_for, trace_scenario};
use tribunal_core::live::RecordingExtent;
use tribunal_core::live::replay::{Replay, SessionError, SessionFile, is_session_file};
use tribunal_core::scenario::{self, Scenario, ScenarioKind, ScenarioText};
use tribunal_core::sim::inputs::WorldInput;
use tribunal_core::trace::internal::run_options::{CHOOSE, FAULT, RANDOMNESS, SEED, SET};
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb, parse_seed, parse_setting};
use tribunal_core::trace::record_history::RecordId;
use tribunal_core::trace::{Names, Trace, TraceError, record_history, revision};
use tribunal_core::trial::explore::Shard;
use tribunal_core::trial::{Outcome, Trial};

use crate::output;
use crate::problem::Problem;
use tribunal_files::starts_with;

/// A scenario and the command-line options that modify it.
#[derive(Args, Debug, Clone)]
pub struct ScenarioOptions {
    /// A scenario file, or the name of a built-in scenario such as 06-lost-ack.
    pub scenario: String,
    #[arg(long = SEED.name, value_name = SEED.value_name, help = SEED.help, value_parser = seed)]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub changes: Changes,
}

/// The command-line options that modify a scenario.
#[derive(Args, Debug, Clone, Default)]
pub struct Changes {
    #[arg(long = SET.name, value_name = SET.value_name, help = SET.help, value_parser = setting)]
    pub settings: Vec<(String, String)>,
    #[arg(long = FAULT.name, value_name = FAULT.value_name, help = FAULT.help, value_parser = fault)]
    pub faults: Vec<String>,
    #[arg(long = CHOOSE.name, value_name = CHOOSE.value_name, help = CHOOSE.help)]
    pub choices: Vec<String>,
    #[arg(
        long = RANDOMNESS.name,
        value_name = RANDOMNESS.value_name,
        help = RANDOMNESS.help,
        value_enum
    )]
    pub luck: Option<RandomnessArg>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum RandomnessArg {
    /// Derive random choices from the seed.
    Seeded,
    /// Always choose the harmless outcome of each random choice, such as delivering a message
    /// instead of dropping it.
    None,
}

impl RandomnessArg {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Seeded => "seeded",
            Self::None => "none",
        }
    }
}

impl From<RandomnessArg> for Randomness {
    fn from(mode: RandomnessArg) -> Self {
        match mode {
            RandomnessArg::Seeded => Self::Seeded,
            RandomnessArg::None => Self::None,
        }
    }
}

impl From<&ScenarioOptions> for RunReference {
    fn from(options: &ScenarioOptions) -> Self {
        Self { scenario: options.scenario.clone(), seed: options.seed, ..options.changes.to_run() }
    }
}

impl ScenarioOptions {
    /// Returns the command that reproduces the run with `seed` and `settings`.
    pub fn command(&self, seed: u64, settings: &[(String, String)]) -> String {
        Self { seed: Some(seed), ..self.clone() }.command_as_typed(settings)
    }

    /// Returns the command that repeats this run with `settings`. The command includes `--seed`
    /// only if the user passed that option.
    pub fn command_as_typed(&self, settings: &[(String, String)]) -> String {
        RunReference { settings: settings.to_vec(), ..self.into() }.command(Verb::Run).to_string()
    }

    /// Returns the command that opens this run in the terminal UI.
    pub fn watch_command(&self) -> String {
        RunReference::from(self).command(Verb::Watch).to_string()
    }

    pub fn read(&self) -> Result<Scenario, Problem> {
        self.changes.apply(find(&self.scenario)?)
    }
}

impl Changes {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.settings.is_empty()
            && self.faults.is_empty()
            && self.choices.is_empty()
            && self.luck.is_none()
    }

    pub fn apply(&self, scenario: Scenario) -> Result<Scenario, Problem> {
        Ok(scenario_for(&self.to_run(), scenario)?)
    }

    /// Returns a run with these changes, but without a scenario.
    fn to_run(&self) -> RunReference {
        let Self { settings, faults, choices, luck } = self.clone();
        RunReference {
            settings,
            faults,
            choices,
            randomness: luck.map(Into::into),
            ..RunReference::default()
        }
    }

    /// Formats these changes as command-line arguments, using `settings` in place of the stored
    /// settings.
    pub fn as_arguments(&self, settings: &[(String, String)]) -> String {
        let run = RunReference { settings: settings.to_vec(), ..self.to_run() };
        CommandLine::default().options(run.options()).to_suffix()
    }
}

/// Reads a scenario file, or looks up a built-in scenario by name.
pub fn find(name: &str) -> Result<Scenario, Problem> {
    let file = find_file(name)?;
    Ok(Scenario::read(&file.text, &file.name)?)
}

/// Returns the text of a scenario file or a built-in scenario.
pub fn find_file(name: &str) -> Result<ScenarioText, Problem> {
    if is_trace(Path::new(name)) {
        if is_session_file(Path::new(name)) {
            let help = "use `tribunal replay` to rerun a session; `watch`, `explain` and `check` \
                        also accept sessions";
            return Err(Problem::with_help(
                format!("{name} is a recorded session, not a scenario"),
                help,
            ));
        }
        let help = "use `watch`, `explain` or `check` to read a trace; `run` and `explore` \
                    require a scenario";
        return Err(Problem::with_help(format!("{name} is a trace, not a scenario"), help));
    }
    if Path::new(name).exists() {
        return Ok(ScenarioText::load(Path::new(name))?);
    }
    if let Some((name, text)) = crate::catalog::builtin(name) {
        return Ok(ScenarioText { name: format!("{name}.toml"), text: text.to_owned() });
    }
    if name.contains('/') || name.ends_with(".toml") {
        return Ok(ScenarioText::load(Path::new(name))?);
    }
    Err(Problem::with_help(
        format!("there is no scenario or file named `{name}`"),
        suggestion(name),
    ))
}

pub fn kind_name(kind: ScenarioKind) -> &'static str {
    match kind {
        ScenarioKind::Story => "story",
        ScenarioKind::Rule => "rule",
        ScenarioKind::Config => "config",
        ScenarioKind::Boundary => "boundary",
        ScenarioKind::FalseAlarm => "false alarm",
        ScenarioKind::Measure => "measure",
        ScenarioKind::Chaos => "chaos",
    }
}

/// A run with its trace.
pub struct RecordedRun {
    pub trace: Trace,
    /// The scenario that produced the run.
    pub scenario: Scenario,
    /// The outcome, or `None` if the run was read from a trace file.
    pub outcome: Option<Outcome>,
}

/// Runs a scenario or reads a trace file. If the options change the seed or the scenario of a
/// trace, the scenario is rerun.
pub fn record(options: &ScenarioOptions) -> Result<RecordedRun, Problem> {
    crate::replay::record(&options.into())
}

/// Returns an error if a student's program was the broker in a trace, because such a run can only
/// be viewed.
pub fn reject_lab_trace(trace: &Trace) -> Result<(), Problem> {
    let Some((_, finding)) = crate::lab_trace::finding(trace) else { return Ok(()) };
    let message = format!(
        "the trace shows a failed lab program, so only `tribunal learn check` can run it again: \
         {finding}"
    );
    Err(Problem::with_help(
        output::shown(&message),
        "to view the run, use `tribunal watch` without options that change it",
    ))
}

/// Loads a run from a trace file.
pub fn open_trace(path: &Path) -> Result<RecordedRun, Problem> {
    let trace = read_trace(path)?;
    Ok(RecordedRun { scenario: scenario_from_trace(&trace)?, trace, outcome: None })
}

/// Loads a scenario by name, from a file or from a trace. If the scenario comes from a trace, also
/// returns the trace's seed.
pub fn find_with_seed(name: &str) -> Result<(Scenario, Option<u64>), Problem> {
    let path = Path::new(name);
    if is_trace(path) {
        let trace = read_trace(path)?;
        reject_lab_trace(&trace)?;
        return Ok((scenario_from_trace(&trace)?.for_new_runs(), trace.run().map(|run| run.seed)));
    }
    Ok((find(name)?, None))
}

/// Runs a scenario and keeps its trace.
pub fn record_scenario(scenario: Scenario, seed: u64) -> RecordedRun {
    let mut outcome = Trial::new(&scenario).with_client_summary().run(seed);
    let trace = outcome.trace.take().expect("the trial keeps its trace by default");
    RecordedRun { trace, scenario, outcome: Some(outcome) }
}

/// The point from which the trace of a session is no longer the recorded one.
#[non_exhaustive]
pub struct Divergence {
    pub step: Step,
    pub session: SessionFile,
}

impl Divergence {
    /// Describes which parts of the trace are recorded and which are simulated again.
    pub fn description(&self) -> String {
        let (mut requests, mut records) = (0_u64, 0_u64);
        for input in self.session.inputs() {
            requests += u64::from(matches!(input, WorldInput::Send { .. }));
            records += u64::from(matches!(
                input,
                WorldInput::Tell { fact: Fact::Client(ClientFact::SendInvoked { .. }), .. }
            ));
        }
        format!(
            "This session stores no events, and its replay differs from step {} onward. The \
             replay includes the {} and {} that the clients sent, with the recorded result of \
             each send. After that step, the times and the cluster's events come from this \
             version (`tribunal replay` shows the first difference).",
            self.step.0,
            counted(requests, "request"),
            counted(records, "record")
        )
    }
}

/// Reads a trace file or a session file.
pub fn read_trace(path: &Path) -> Result<Trace, Problem> {
    let (trace, divergence) = read_recording(path)?;
    if let Some(divergence) = divergence {
        output::note(&format!("{}: {}", path.display(), divergence.description()));
    }
    Ok(trace)
}

/// Like [`read_trace`], but returns a divergence instead of printing it. Only a session without
/// stored events can diverge.
pub fn read_recording(path: &Path) -> Result<(Trace, Option<Divergence>), Problem> {
    if is_session_file(path) {
        let failed = |error| session_problem(path, &error);
        let session = SessionFile::read(path).map_err(failed)?;
        if let Some(trace) = session.stored_trace().map_err(failed)? {
            return Ok((trace, None));
        }
        let Replay { trace, difference } = session.replay().map_err(failed)?;
        return Ok((trace, difference.map(|step| Divergence { step, session })));
    }
    let trace = built_in(path).map_or_else(
        || Trace::read(path),
        |bytes| Trace::from_file_bytes(bytes, &path.to_string_lossy()),
    );
    let trace = trace.map_err(|error| Problem::new(error.to_string()))?;
    tribunal_core::internal::verify_attachments(&trace).map_err(|why| {
        Problem::new(TraceError::Damaged { path: path.display().to_string(), why }.to_string())
    })?;
    Ok((trace, None))
}

/// Returns whether `path` is a trace file or a session file.
pub(crate) fn is_trace(path: &Path) -> bool {
    if built_in(path).is_some() {
        return path.starts_with("book/src/traces");
    }
    is_session_file(path) || starts_with(path, tribunal_core::trace::file::MAGIC)
}

/// Returns the embedded copy of a file, given its path in the repository. This lets the book's
/// commands work outside the repository. A file on disk takes precedence.
pub fn built_in(path: &Path) -> Option<&'static [u8]> {
    scenario::BOOK_FILES
        .iter()
        .find(|(name, _)| Path::new(name) == path && !path.exists())
        .map(|(_, bytes)| *bytes)
}

/// Returns the scenario stored in the first event of a trace.
pub fn scenario_from_trace(trace: &Trace) -> Result<Scenario, Problem> {
    let run =
        trace.run().ok_or_else(|| Problem::new("the trace does not begin with RunStarted"))?;
    let scenario = trace_scenario(trace, run)?;
    if scenario.is_changed_run() {
        output::note(&format!(
            "note: the trace has its recorded events, but its scenario now gives another run, so no \
             fix is tested on it. {}",
            revision::describe_origin(trace.revision())
        ));
    }
    Ok(scenario)
}

/// Parses a hexadecimal or decimal seed.
pub fn seed(text: &str) -> Result<u64, String> {
    parse_seed(text).map_err(|error| error.to_string())
}

/// Parses a range of seeds written as `A..B`, which excludes `B`.
pub fn seeds(text: &str) -> Result<std::ops::Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or_else(|| {
        format!("invalid seed range `{text}`: expected A..B, where B is excluded")
    })?;
    let range = seed(from)?..seed(to)?;
    if range.is_empty() {
        Err(format!(
            "the range `{text}` is empty: in A..B, B is excluded and must be greater than A"
        ))
    } else {
        Ok(range)
    }
}

/// Parses a shard written as `I/N`, where `I` is zero-based.
pub fn shard(text: &str) -> Result<Shard, String> {
    let invalid =
        || format!("invalid shard `{text}`: expected I/N, where I is between 0 and N - 1");
    let (index, shard_count) = text.split_once('/').ok_or_else(invalid)?;
    let (index, shard_count) =
        (index.parse().map_err(|_| invalid())?, shard_count.parse().map_err(|_| invalid())?);
    if index < shard_count { Ok(Shard { index, of: shard_count }) } else { Err(invalid()) }
}

/// Parses the argument of `--set`.
pub fn setting(text: &str) -> Result<(String, String), String> {
    parse_setting(text).map_err(|error| error.to_string())
}

/// Hides the passwords in the argument of `--fault`, which is repeated in reports and in results
/// files.
fn fault(text: &str) -> Result<String, std::convert::Infallible> {
    let hidden = scenario::without_passwords(format!("fault = {{{text}}}"));
    let keys = hidden.trim_end().strip_prefix("fault = {").and_then(|keys| keys.strip_suffix('}'));
    Ok(keys.unwrap_or(&hidden).trim().to_owned())
}

/// Returns the records that match the argument of `--follow`.
pub fn records(trace: &Trace, names: &Names, text: &str) -> Result<Vec<RecordId>, Problem> {
    record_history::find(&trace.events, names, text)
        .map_err(|error| Problem::new(format!("`--follow {text}`: {error}")))
}

/// Resolves a step number (`412` or `#412`) or a time (`1.284s`). A time resolves to the last key
/// event whose displayed timestamp is no later than that time.
pub fn resolve_step(trace: &Trace, text: &str) -> Result<Step, Problem> {
    find_step(trace, text, Event::is_key_event).map_err(Problem::new)
}

/// Like [`resolve_step`], but a time selects the last event of any kind, because a disk's contents
/// can also change between key events.
pub fn resolve_exact_step(trace: &Trace, text: &str) -> Result<Step, Problem> {
    find_step(trace, text, |_| true).map_err(Problem::new)
}

/// Reads and replays a session file.
pub fn replay_session(path: &Path) -> Result<(SessionFile, Replay), Problem> {
    let failed = |error| session_problem(path, &error);
    let session = SessionFile::read(path).map_err(failed)?;
    let replay = session.replay().map_err(failed)?;
    Ok((session, replay))
}

fn session_problem(path: &Path, error: &SessionError) -> Problem {
    let message = format!("{}: {error}", path.display());
    match error {
        SessionError::OtherKind => Problem::with_help(
            message,
            "record a session by passing --session to `serve` or `test`",
        ),
        _ => Problem::new(message),
    }
}

/// Returns the message that reports where the session was saved.
pub fn saved_session(file: &Path, recorded: RecordingExtent) -> String {
    let file = output::shown(&file.display().to_string()).into_owned();
    let part = match recorded {
        RecordingExtent::Whole => String::new(),
        RecordingExtent::Until(end) => {
            format!(" (only up to {end}, because the full session is too long to replay)")
        }
    };
    format!(
        "Saved the session to {file}{part}. Replay it with `tribunal replay`, or view it with \
         `tribunal watch`."
    )
}
