//! The value that identifies a run and its finding. Every printed command and every link to a run is
//! rendered from this value.

use thiserror::Error;

use super::{CommandLine, run_options};
use crate::fingerprint::{Fingerprint, InvalidFingerprint};
use tribunal_model::choice::Randomness;
use tribunal_model::config::known;
use tribunal_model::event::RunFacts;

/// A command that operates on a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Run,
    Watch,
    Explain,
    Shrink,
    /// Searches the seeds of the run's scenario.
    Explore,
}

impl Verb {
    fn name(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::Watch => "watch",
            Self::Explain => "explain",
            Self::Shrink => "shrink",
            Self::Explore => "explore",
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunReference {
    /// The name of a built-in scenario, or the path of a scenario or a trace.
    pub scenario: String,
    /// The seed, or `None` for the seed of the scenario.
    pub seed: Option<u64>,
    pub requirements: Vec<String>,
    /// The names of the harms that `--allow` accepts.
    pub allowed: Vec<String>,
    pub settings: Vec<(String, String)>,
    /// The added faults as the user wrote them, because their spelling is part of the trace hash.
    pub faults: Vec<String>,
    pub choices: Vec<String>,
    pub randomness: Option<Randomness>,
    /// The simulator revision, the events and the finding of the run.
    pub fingerprint: Option<Fingerprint>,
}

impl RunReference {
    #[must_use]
    pub fn new(scenario: &str) -> Self {
        Self { scenario: scenario.to_owned(), ..Self::default() }
    }

    /// Returns the reference to a recorded run of a built-in scenario.
    #[must_use]
    pub fn from_facts(run: &RunFacts) -> Self {
        let choices = run.pins.iter().map(ToString::to_string).collect();
        Self { choices, ..Self::new(&run.scenario) }
            .with_seed(run.seed)
            .with_settings(&run.settings)
    }

    /// Reads the options that a results file stores. Invalid and unrelated options are ignored.
    #[must_use]
    pub fn from_arguments(scenario: &str, arguments: &[String]) -> Self {
        let mut run = Self::new(scenario);
        for (name, value) in arguments.iter().zip(arguments.iter().skip(1)) {
            if let Some(name) = name.strip_prefix("--") {
                _ = run.add_option(name, value);
            }
        }
        run
    }

    /// Reads a command that a program has passed to the public API. Returns `None` unless the
    /// command is `tribunal VERB SCENARIO …`.
    #[must_use]
    pub fn from_command(command: &CommandLine, verb: Verb) -> Option<Self> {
        let [program, name, scenario, options @ ..] = command.arguments() else { return None };
        (program == "tribunal" && name == verb.name())
            .then(|| Self::from_arguments(scenario, options))
    }

    /// Applies an option of a command or a link. An option that does not select a run is ignored.
    pub fn add_option(&mut self, name: &str, value: &str) -> Result<(), InvalidOption> {
        run_options::named(name).map_or(Ok(()), |option| (option.read)(self, value))
    }

    /// Returns the names and values of the options, which are the same in a command and in a link.
    #[must_use]
    pub fn options(&self) -> Vec<(&'static str, String)> {
        let mut options = Vec::new();
        for option in &run_options::ALL {
            options.extend((option.write)(self).into_iter().map(|value| (option.name, value)));
        }
        options
    }

    #[must_use]
    pub fn command(&self, verb: Verb) -> CommandLine {
        self.command_for("tribunal", verb)
    }

    /// Like [`RunReference::command`], for a program that is not on the path.
    #[must_use]
    pub fn command_for(&self, program: &str, verb: Verb) -> CommandLine {
        let options = match verb {
            Verb::Explore => Self { seed: None, ..self.without_fingerprint() }.options(),
            _ => self.options(),
        };
        let command = CommandLine::default().argument(program).argument(verb.name());
        command.argument(&self.scenario).options(options)
    }

    /// Returns the check or rule whose finding the commands follow.
    #[must_use]
    pub fn finding(&self) -> Option<&str> {
        self.fingerprint.as_ref()?.check.as_deref()
    }

    #[must_use]
    pub fn with_fingerprint(&self, fingerprint: Fingerprint) -> Self {
        Self { fingerprint: Some(fingerprint), ..self.clone() }
    }

    /// Removes the fingerprint, as every method does that selects another run.
    #[must_use]
    pub fn without_fingerprint(&self) -> Self {
        Self { fingerprint: None, ..self.clone() }
    }

    #[must_use]
    pub fn with_seed(&self, seed: u64) -> Self {
        Self { seed: Some(seed), ..self.without_fingerprint() }
    }

    /// Adds settings, each of which replaces the earlier values of its key.
    #[must_use]
    pub fn with_settings(&self, settings: &[(String, String)]) -> Self {
        let mut run = self.without_fingerprint();
        for setting in settings {
            run.settings.retain(|(key, _)| *key != setting.0);
            run.settings.push(setting.clone());
        }
        run
    }

    #[must_use]
    pub fn with_fault(&self, fault: &str) -> Self {
        let mut run = self.without_fingerprint();
        run.faults.push(fault.to_owned());
        run
    }

    #[must_use]
    pub fn with_choice(&self, choice: &str) -> Self {
        let mut run = self.without_fingerprint();
        run.choices.push(choice.to_owned());
        run
    }

    #[must_use]
    pub fn with_randomness(&self, randomness: Randomness) -> Self {
        Self { randomness: Some(randomness), ..self.without_fingerprint() }
    }

    /// Returns the run that a viewer shows for comparison, which has no added settings, faults or
    /// choices. A reference to a finding has none, because it asks for that finding's walkthrough.
    #[must_use]
    pub fn baseline(&self) -> Option<Self> {
        let baseline = Self {
            seed: self.seed,
            requirements: self.requirements.clone(),
            allowed: self.allowed.clone(),
            randomness: self.randomness,
            ..Self::new(&self.scenario)
        };
        (self.finding().is_none() && baseline != self.without_fingerprint()).then_some(baseline)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum InvalidOption {
    #[error("invalid seed `{0}`: expected a number such as 10775 or 0x2a17")]
    Seed(String),
    #[error("invalid setting `{0}`: expected KEY=VALUE")]
    Setting(String),
    #[error(transparent)]
    Fingerprint(#[from] InvalidFingerprint),
}

/// Parses a hexadecimal or decimal seed.
pub fn parse_seed(text: &str) -> Result<u64, InvalidOption> {
    let parsed = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16),
        None => text.parse(),
    };
    parsed.map_err(|_| InvalidOption::Seed(text.to_owned()))
}

/// Parses the argument of `--set`.
pub fn parse_setting(text: &str) -> Result<(String, String), InvalidOption> {
    let (key, value) =
        text.split_once('=').ok_or_else(|| InvalidOption::Setting(text.to_owned()))?;
    // Settings are repeated in reports and in results files.
    let value = if known::is_password(key.trim()) { known::HIDDEN } else { value.trim() };
    Ok((key.trim().to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn awkward_run() -> RunReference {
        RunReference::new("tribunal watch's $file.toml")
            .with_seed(7)
            .with_settings(&[("acks".to_owned(), "1".to_owned())])
            .with_fault("at = \"2s\", crash = \"coordinator(a --set acks=0)\"")
            .with_choice("loss b2->b3 fetch-response #17 = drop")
            .with_randomness(Randomness::None)
            .with_fingerprint("3f9a-5-7c01be-epoch-cache".parse().expect("the text is valid"))
    }

    #[test]
    fn printed_command_identifies_the_same_run() {
        let run = awkward_run();
        let printed = CommandLine::decode(&run.command(Verb::Shrink).to_string());
        assert_eq!(RunReference::from_command(&printed, Verb::Shrink), Some(run));
    }

    #[test]
    fn new_setting_replaces_only_its_key_and_the_fingerprint() {
        let settings = vec![("acks".to_owned(), "all".to_owned())];
        assert_eq!(
            awkward_run().with_settings(&settings),
            RunReference { settings, fingerprint: None, ..awkward_run() }
        );
    }
}
