//! Derives a scenario from another one. Settings stay beside the scenario's text, because they select
//! an alternative. Every other change is written into the text, which keeps its comments.

use std::sync::Arc;

use super::Change;
use crate::error::{ScenarioError, SourceText};
use crate::fault::Fault;
use crate::file::{ChoiceEntry, FaultEntry, ScenarioFile, Seed, Word};
use crate::model::types::{Expectation, Scenario, ScenarioKind};
use crate::problem::At;
use crate::resolve::faults::fault;
use crate::resolve::require::requirement_list;
use crate::resolve::scope::NamesInScope;
use crate::text::locate;
use tribunal_model::choice::Randomness;

impl Scenario {
    /// Returns a copy of the scenario with additional settings in the syntax of `--set KEY=VALUE`.
    /// A key is a `[variants]` key, a server key, `topic.NAME.KEY`, `producer.ID.KEY` or
    /// `consumer.ID.KEY`. The new settings override any existing settings.
    ///
    /// Returns an error that points into `KEY=VALUE` if a setting is invalid.
    pub fn with_settings(&self, settings: &[(String, String)]) -> Result<Self, ScenarioError> {
        let merged = [&self.settings, settings].concat();
        Ok(self.copy_edits_to(self.definition()?.source.scenario(&merged, self.origin.context)?))
    }

    /// Returns a copy of the scenario with changes, as `--set` and `--fault` make them.
    pub fn with_changes(&self, changes: &[Change]) -> Result<Self, ScenarioError> {
        let settings = Vec::from_iter(changes.iter().filter_map(Change::setting));
        let faults = changes.iter().filter_map(|change| match change {
            Change::AddFault(fault) => Some((**fault).clone()),
            _ => None,
        });
        let changed =
            if settings.is_empty() { self.clone() } else { self.with_settings(&settings)? };
        changed.with_faults(faults)
    }

    /// Returns a copy of the scenario with one more fault. `text` contains the keys of a
    /// `[[faults]]` table on one line, such as `at = "1.2s", crash = "leader(orders-0)"`.
    ///
    /// If the fault is invalid, returns an error with the location of the problem in `text`.
    pub fn with_fault(&self, text: &str) -> Result<Self, ScenarioError> {
        self.with_faults([fault_option(text, &NamesInScope::from_scenario(self))?])
    }

    /// Returns a copy of the scenario with more entries in `[[faults]]`.
    pub fn with_faults(
        &self,
        faults: impl IntoIterator<Item = FaultEntry>,
    ) -> Result<Self, ScenarioError> {
        self.edited(|file| file.faults.extend(faults))
    }

    /// Resolves the keys of one fault without adding the fault to the scenario.
    #[doc(hidden)]
    pub fn read_fault(&self, entry: &FaultEntry) -> Result<Fault, ScenarioError> {
        fault(At::root(entry), 1, &NamesInScope::from_scenario(self))
            .map_err(|problem| locate::in_keys(SourceText::new("fault", &entry.to_toml()), problem))
    }

    /// Returns a copy of the scenario with one more pinned choice, written in the syntax of
    /// `--choose`.
    ///
    /// If the choice is invalid, returns an error with the location of the problem in `text`.
    pub fn with_pin(&self, text: &str) -> Result<Self, ScenarioError> {
        let pin = self.pin_text(&self.pin(text)?);
        self.edited(|file| file.choices.push(ChoiceEntry { pin }))
    }

    /// Returns a copy of the scenario with a different value for `randomness`.
    pub fn with_randomness(&self, randomness: Randomness) -> Result<Self, ScenarioError> {
        Ok(Self {
            luck: randomness,
            ..self.edited(|file| file.randomness = Some(Word(randomness)))?
        })
    }

    /// Returns a copy of the scenario with a different seed.
    pub fn with_seed(&self, seed: u64) -> Result<Self, ScenarioError> {
        Ok(Self { seed, ..self.edited(|file| file.seed = Some(Seed(seed)))? })
    }

    /// Returns a copy of the scenario whose keys `edit` has changed. The rest of the text keeps its
    /// layout and its comments, and the settings still apply.
    pub fn edited(&self, edit: impl FnOnce(&mut ScenarioFile)) -> Result<Self, ScenarioError> {
        let mut value = self.value()?;
        edit(&mut value);
        self.with_value(&value, &self.settings)
    }

    pub(super) fn with_value(
        &self,
        value: &ScenarioFile,
        settings: &[(String, String)],
    ) -> Result<Self, ScenarioError> {
        let source = &self.definition()?.source;
        if *value == source.value && settings == self.settings {
            return Ok(self.clone());
        }
        let changed = Arc::new(source.with_value(value)?).scenario(settings, self.origin.context);
        // The user has never seen the lines that were added or changed.
        let is_generated = |error: &ScenarioError| {
            error.file == self.file
                && error.source_line().is_some_and(|line| !source.text.lines().any(|it| it == line))
        };
        let quote = |error: ScenarioError| {
            if is_generated(&error) { error.in_generated_text() } else { error }
        };
        Ok(self.copy_edits_to(changed.map_err(quote)?))
    }

    /// Returns the keys of the scenario's text, without its settings. Returns an error if a program
    /// has replaced the text with an invalid one.
    pub fn value(&self) -> Result<ScenarioFile, ScenarioError> {
        Ok(self.definition()?.source.value.clone())
    }

    /// Resolves a value that a program has derived from this scenario's. The result has no settings
    /// and no comments, and inherits what a command has attached to this scenario.
    #[doc(hidden)]
    pub fn derive(&self, value: &ScenarioFile, file_name: &str) -> Result<Self, ScenarioError> {
        let derived = Self::from_value(value, file_name)?;
        let source = Arc::clone(&derived.definition()?.source);
        Ok(source.attach(derived, self.origin.context))
    }
}

/// Applies `--set`, `--fault`, `--choose` and `--randomness`. The result is the same as if each
/// option were applied separately, but the scenario's text is changed only once.
pub fn with_options(
    scenario: &Scenario,
    settings: &[(String, String)],
    faults: &[String],
    choices: &[String],
    randomness: Option<Randomness>,
) -> Result<Scenario, ScenarioError> {
    let scenario =
        if settings.is_empty() { scenario.clone() } else { scenario.with_settings(settings)? };
    if faults.is_empty() && choices.is_empty() && randomness.is_none() {
        return Ok(scenario);
    }
    let scope = NamesInScope::from_scenario(&scenario);
    let mut value = scenario.value()?;
    for text in faults {
        value.faults.push(fault_option(text, &scope)?);
    }
    for text in choices {
        value.choices.push(ChoiceEntry { pin: scenario.pin_text(&scenario.pin(text)?) });
    }
    value.randomness = randomness.map(Word).or(value.randomness);
    let changed = scenario.with_value(&value, &scenario.settings)?;
    Ok(Scenario { luck: randomness.unwrap_or(changed.luck), ..changed })
}

/// Applies `--require`.
pub fn with_requirements(scenario: &Scenario, texts: &[String]) -> Result<Scenario, ScenarioError> {
    let mut added = Vec::new();
    for text in texts {
        let list = requirement_list(&At::root(text)).map_err(|problem| ScenarioError {
            help: problem.help,
            ..SourceText::new("--require", text).error(&(0..text.len()), problem.message)
        })?;
        for required in list {
            if !scenario.required.contains(&required) && !added.contains(&required) {
                added.push(required);
            }
        }
    }
    scenario.edited(|file| file.require.extend(added.iter().map(ToString::to_string)))
}

/// Returns a scenario that also allows the harms that `--allow` names.
pub fn with_allowed(scenario: &Scenario, names: &[String]) -> Result<Scenario, ScenarioError> {
    let mut allowed = scenario.value()?.allow;
    for name in names {
        let unknown = || ScenarioError::without_text("--allow", format!("unknown harm `{name}`"));
        let harm = Word::parse(name).ok_or_else(unknown)?;
        if !allowed.contains(&harm) {
            allowed.push(harm);
        }
    }
    scenario.edited(|file| file.allow = allowed)
}

/// Returns a copy of a scenario with another `[expect]` table, for saving.
pub fn with_expectation(
    scenario: &Scenario,
    expectation: &Expectation,
) -> Result<Scenario, ScenarioError> {
    scenario.edited(|file| file.set_expectation(expectation))
}

impl ScenarioFile {
    /// Replaces the `[expect]` table, or removes it if the expectation is not stated.
    pub fn set_expectation(&mut self, expectation: &Expectation) {
        self.expect = expectation.into();
        // A scenario of kind `measure` requires counts.
        self.kind.take_if(|kind| kind.0 == ScenarioKind::Measure && expectation.counts.is_empty());
    }
}

/// Validates the argument of `--fault`.
fn fault_option(text: &str, scope: &NamesInScope) -> Result<FaultEntry, ScenarioError> {
    let entry = FaultEntry::parse(text, "--fault")?;
    fault(At::root(&entry), 1, scope)
        .map_err(|problem| locate::in_keys(SourceText::new("--fault", text), problem))?;
    Ok(entry)
}
