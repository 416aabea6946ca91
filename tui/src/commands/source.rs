//! The scenario or trace that a command works on, and the options that change it.

use std::path::Path;

use clap::{Args, ValueEnum};
use tribunal::choice::Luck;
use tribunal::event::Event;
use tribunal::ids::Step;
use tribunal::live::replay::is_session_file;
use tribunal::scenario::{self, Scenario, ScenarioFile, ScenarioKind};
use tribunal::trace::life::{self, RecordId};
use tribunal::trace::{Names, PROGRAM, Trace, TraceError};
use tribunal::trial::{Outcome, Trial};
use tribunal_tui::files::quoted;
use tribunal_tui::screen::position::find_step;
use tribunal_tui::stories::suggestion;

use super::problem::Problem;
use super::replay;

/// A scenario and what to change about it.
#[derive(Args, Debug, Clone)]
pub(crate) struct ScenarioOptions {
    /// A file, or the name of an embedded scenario such as 06-lost-ack.
    pub(crate) scenario: String,
    /// The seed, as 0x2a17 or 10775; default: that of the scenario.
    #[arg(long, value_parser = seed)]
    pub(crate) seed: Option<u64>,
    #[command(flatten)]
    pub(crate) changes: Changes,
}

/// What to change about a scenario.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct Changes {
    /// Change a setting: `producer.p1.acks=all`, `topic.orders.min.insync.replicas=2`, `truncation=high-watermark`.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    pub(crate) settings: Vec<(String, String)>,
    /// Add a fault, written as in `[[faults]]`: `at = "1.2s", crash = "leader(orders-0)"`.
    #[arg(long = "fault", value_name = "FAULT")]
    pub(crate) faults: Vec<String>,
    /// Pin a choice: `loss b2->b3 fetch-response #17 = drop`.
    #[arg(long = "choose", value_name = "CHOICE")]
    pub(crate) choices: Vec<String>,
    /// How random choices are made: from the seed, or not at all (each has its harmless result).
    #[arg(long = "randomness", alias = "luck", value_enum, value_name = "MODE")]
    pub(crate) luck: Option<Fortune>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Fortune {
    /// From the seed.
    Seeded,
    /// No random choices.
    None,
}

impl Fortune {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Seeded => "seeded",
            Self::None => "none",
        }
    }
}

impl From<Fortune> for Luck {
    fn from(fortune: Fortune) -> Self {
        match fortune {
            Fortune::Seeded => Self::Seeded,
            Fortune::None => Self::None,
        }
    }
}

impl ScenarioOptions {
    /// The command that reproduces a run with these settings.
    pub(crate) fn command(&self, seed: u64, settings: &[(String, String)]) -> String {
        format!("tribunal run {} --seed {seed:#x}{}", quoted(&self.scenario), self.changes.as_arguments(settings))
    }

    /// Returns the command that repeats this run with `settings`. The command names the seed only if the user did.
    pub(crate) fn command_as_typed(&self, settings: &[(String, String)]) -> String {
        match self.seed {
            Some(seed) => self.command(seed, settings),
            None => format!("tribunal run {}{}", quoted(&self.scenario), self.changes.as_arguments(settings)),
        }
    }

    /// The command that shows the same run on the screen.
    pub(crate) fn watch_command(&self) -> String {
        let seed = self.seed.map_or_else(String::new, |seed| format!(" --seed {seed:#x}"));
        format!("tribunal watch {}{seed}{}", quoted(&self.scenario), self.changes.as_arguments(&self.changes.settings))
    }

    pub(crate) fn read(&self) -> Result<Scenario, Problem> {
        self.changes.apply(find(&self.scenario)?)
    }
}

impl Changes {
    fn is_empty(&self) -> bool {
        self.settings.is_empty() && self.faults.is_empty() && self.choices.is_empty() && self.luck.is_none()
    }

    pub(crate) fn apply(&self, mut scenario: Scenario) -> Result<Scenario, Problem> {
        if !self.settings.is_empty() {
            scenario = scenario.with_settings(&self.settings)?;
        }
        for fault in &self.faults {
            scenario = scenario.with_fault(fault)?;
        }
        for choice in &self.choices {
            scenario = scenario.with_pin(choice)?;
        }
        if let Some(fortune) = self.luck {
            scenario = scenario.with_randomness(fortune.into())?;
        }
        Ok(scenario)
    }

    /// The arguments for these changes, with other settings.
    pub(crate) fn as_arguments(&self, settings: &[(String, String)]) -> String {
        let mut text = String::new();
        for (key, value) in settings {
            text += &format!(" --set {}", quoted(&format!("{key}={value}")));
        }
        for fault in &self.faults {
            text += &format!(" --fault {}", quoted(fault));
        }
        for choice in &self.choices {
            text += &format!(" --choose {}", quoted(choice));
        }
        if let Some(fortune) = self.luck {
            text += &format!(" --randomness {}", fortune.word());
        }
        text
    }
}

/// Finds an embedded scenario by name, or reads a file.
pub(crate) fn find(name: &str) -> Result<Scenario, Problem> {
    let file = find_file(name)?;
    Ok(Scenario::read(&file.text, &file.name)?)
}

/// The text of such a scenario.
pub(crate) fn find_file(name: &str) -> Result<ScenarioFile, Problem> {
    if is_trace(Path::new(name)) {
        if is_session_file(Path::new(name)) {
            let help = "`tribunal replay` runs it again; watch, explain and check read it too";
            return Err(Problem::with_help(format!("{name} is a session with applications, not a scenario"), help));
        }
        let help = "watch, explain and check read traces; run and explore make them from scenarios";
        return Err(Problem::with_help(format!("{name} is a trace, not a scenario"), help));
    }
    if Path::new(name).exists() {
        return Ok(ScenarioFile::load(Path::new(name))?);
    }
    if let Some((name, text)) = scenario::embedded(name) {
        return Ok(ScenarioFile { name: format!("{name}.toml"), text: text.to_owned() });
    }
    if name.contains('/') || name.ends_with(".toml") {
        return Ok(ScenarioFile::load(Path::new(name))?);
    }
    Err(Problem::with_help(format!("there is no scenario or file `{name}`"), suggestion(name)))
}

pub(crate) fn kind_word(kind: ScenarioKind) -> &'static str {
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
pub(crate) struct RecordedRun {
    pub(crate) trace: Trace,
    /// The scenario that it is a run of.
    pub(crate) scenario: Scenario,
    /// `None`: the run was read from a trace file.
    pub(crate) outcome: Option<Outcome>,
}

/// Runs a scenario, or reads a trace file. With changes, the scenario of the trace runs again.
pub(crate) fn record(options: &ScenarioOptions) -> Result<RecordedRun, Problem> {
    let path = Path::new(&options.scenario);
    if is_trace(path) {
        let RecordedRun { trace, scenario, outcome } = open_trace(path)?;
        if options.seed.is_some() || !options.changes.is_empty() {
            let seed = options.seed.or_else(|| trace.run().map(|run| run.seed)).unwrap_or(scenario.seed);
            return Ok(record_scenario(options.changes.apply(scenario)?, seed));
        }
        return Ok(RecordedRun { trace, scenario, outcome });
    }
    let scenario = options.read()?;
    let seed = options.seed.unwrap_or(scenario.seed);
    Ok(record_scenario(scenario, seed))
}

/// The run of a trace file.
pub(crate) fn open_trace(path: &Path) -> Result<RecordedRun, Problem> {
    let trace = read_trace(path)?;
    Ok(RecordedRun { scenario: scenario_of(&trace)?, trace, outcome: None })
}

/// The scenario of a name, a file or a trace, and the seed of a trace.
pub(crate) fn find_with_seed(name: &str) -> Result<(Scenario, Option<u64>), Problem> {
    let path = Path::new(name);
    if is_trace(path) {
        let trace = read_trace(path)?;
        return Ok((scenario_of(&trace)?, trace.run().map(|run| run.seed)));
    }
    Ok((find(name)?, None))
}

/// The same run without the settings, faults and choices of the command line. `None`: there are none.
pub(crate) fn without_additions(options: &ScenarioOptions) -> Option<ScenarioOptions> {
    let Changes { settings, faults, choices, .. } = &options.changes;
    if settings.is_empty() && faults.is_empty() && choices.is_empty() {
        return None;
    }
    let luck = options.changes.luck;
    Some(ScenarioOptions { changes: Changes { luck, ..Changes::default() }, ..options.clone() })
}

/// Runs a scenario and keeps its trace.
pub(crate) fn record_scenario(scenario: Scenario, seed: u64) -> RecordedRun {
    let mut outcome = Trial::of(&scenario).with_client_summary().run(seed);
    let trace = outcome.trace.take().expect("`keep_trace` is set");
    RecordedRun { trace, scenario, outcome: Some(outcome) }
}

/// Reads a trace file, or runs the session of a session file.
pub(crate) fn read_trace(path: &Path) -> Result<Trace, Problem> {
    if is_session_file(path) {
        let (_, replay) = replay::run(path)?;
        if let Some(step) = replay.difference {
            eprintln!(
                "{}: from step {} on this is not what happened, but what this program makes of the same requests (`tribunal replay` shows \
                 the first difference)",
                path.display(),
                step.0
            );
        }
        return Ok(replay.trace);
    }
    let trace = built_in(path).map_or_else(|| Trace::read(path), |bytes| Trace::from_file_bytes(bytes, &path.to_string_lossy()));
    let trace = trace.map_err(|error| Problem::new(error.to_string()))?;
    if trace.written_by != PROGRAM {
        eprintln!(
            "{}: written by version {}, this is {PROGRAM}: its scenario may give another run now",
            path.display(),
            trace.written_by
        );
    }
    Ok(trace)
}

/// Whether there is a trace or a session at this path.
fn is_trace(path: &Path) -> bool {
    if built_in(path).is_some() {
        return path.starts_with("book/src/traces");
    }
    path.is_file() && (is_session_file(path) || !matches!(Trace::read(path), Err(TraceError::NotATrace { .. })))
}

/// A file that the book names by its path in the repository, so that its commands work elsewhere, too. A file on the disk comes first.
pub(crate) fn built_in(path: &Path) -> Option<&'static [u8]> {
    tribunal::book::FILES.iter().find(|(name, _)| Path::new(name) == path && !path.exists()).map(|(_, bytes)| *bytes)
}

/// The scenario of a trace, which is in its first event.
pub(crate) fn scenario_of(trace: &Trace) -> Result<Scenario, Problem> {
    let run = trace.run().ok_or_else(|| Problem::new("the trace does not begin with RunStarted"))?;
    Ok(Scenario::of_run(run)?)
}

/// Reads a seed, in hexadecimal or decimal.
pub(crate) fn seed(text: &str) -> Result<u64, String> {
    let parsed = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16),
        None => text.parse(),
    };
    parsed.map_err(|_| format!("`{text}` is not a seed: write a number such as 10775 or 0x2a17"))
}

/// Reads `A..B`, which excludes B.
pub(crate) fn seeds(text: &str) -> Result<std::ops::Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or_else(|| format!("`{text}` is not a range of seeds: write A..B, B excluded"))?;
    let range = seed(from)?..seed(to)?;
    if range.is_empty() { Err(format!("`{text}` is empty: B is excluded and must be larger than A")) } else { Ok(range) }
}

fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or_else(|| format!("`{text}` is not a setting: write KEY=VALUE"))?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

/// The records that the option `--follow` names.
pub(crate) fn records(trace: &Trace, names: &Names, text: &str) -> Result<Vec<RecordId>, Problem> {
    life::find(&trace.events, names, text).map_err(|error| Problem::new(format!("`--follow {text}`: {error}")))
}

/// A step by number (`412`, `#412`), or by time (`1.284s`): the last beat that is shown with that time or an earlier one.
pub(crate) fn step_of(trace: &Trace, text: &str) -> Result<Step, Problem> {
    find_step(trace, text, Event::is_beat).map_err(Problem::new)
}

/// The same, but for a time the last step of any kind: a disk also changes between two beats.
pub(crate) fn exact_step_of(trace: &Trace, text: &str) -> Result<Step, Problem> {
    find_step(trace, text, |_| true).map_err(Problem::new)
}
