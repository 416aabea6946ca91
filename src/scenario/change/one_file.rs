//! Writes a run as one file, which needs no option to give the same events and the same verdict.

use super::{Change, apply, parse_all};
use crate::embedded::{EXERCISES, FIGURES, MUSEUM, builtin_scenarios};
use crate::error::ScenarioError;
use crate::file::{LessonTable, Scalar, ScenarioFile, Seed, VaryEntry};
use crate::listing::Listing;
use crate::model::expectation::for_file;
use crate::model::types::Scenario;
use crate::origin::context::has_added_faults;
use crate::problem::Problem;
use crate::resolve::assemble::DEFAULT_SEED;
use crate::text::locate;
use crate::text::read::Source;

impl ScenarioFile {
    /// Applies changes to the keys. Returns an error if a change names no table, or if its value is
    /// invalid on its own.
    pub fn change(&mut self, changes: &[Change]) -> Result<(), ScenarioError> {
        let settings = Vec::from_iter(changes.iter().map(|it| it.setting().unwrap_or_default()));
        apply(self, changes).map(drop).map_err(|problem| setting_error(&settings, problem))
    }

    /// Like [`ScenarioFile::change`], for settings in the syntax of `--set`.
    pub fn set(&mut self, settings: &[(String, String)]) -> Result<(), ScenarioError> {
        self.change(&parse_all(self, settings).map_err(|problem| setting_error(settings, problem))?)
    }

    /// Returns the keys that determine the events of a run.
    fn run_keys(&self) -> Self {
        Self {
            name: String::new(),
            edition: None,
            revision: None,
            kind: None,
            story: None,
            fixed_by: None,
            sources: Vec::new(),
            seed: self.seed.filter(|seed| seed.0 != DEFAULT_SEED),
            require: Vec::new(),
            allow: Vec::new(),
            audit: None,
            expect: None,
            rules: Vec::new(),
            lesson: None,
            guide: Vec::new(),
            ..self.clone()
        }
    }

    /// Removes the texts that describe what happens in the run.
    fn remove_captions(&mut self) {
        self.guide.clear();
        if let Some(LessonTable { title, figure, draws, measure, follow_record, .. }) =
            self.lesson.take()
        {
            self.lesson = Some(LessonTable {
                title,
                figure,
                draws,
                measure,
                follow_record,
                ..LessonTable::default()
            });
        }
    }
}

fn setting_error(settings: &[(String, String)], problem: Problem) -> ScenarioError {
    match problem.setting.and_then(|index| settings.get(usize::from(index))) {
        Some(setting) => locate::in_setting(setting, problem),
        None => ScenarioError {
            help: problem.help,
            ..ScenarioError::without_text("--set", problem.message)
        },
    }
}

impl Scenario {
    /// Returns the scenario's keys with its settings applied. An entry of `[[vary]]` for one of those
    /// settings is removed.
    pub fn value_with_settings(&self) -> Result<ScenarioFile, ScenarioError> {
        let mut value = self.value()?;
        value.set(&self.settings)?;
        value.vary.retain(|entry| {
            self.settings.iter().all(|(key, _)| Some(key) != entry.setting.as_ref())
        });
        // A `settings` table could select another value for the same key, unless an entry fixes it.
        if value.vary.iter().any(|entry| entry.settings.is_some()) {
            for (key, fixed) in self.settings.iter().filter(|(key, _)| !key.starts_with("fault.")) {
                let (setting, values) = (Some(key.clone()), Some(vec![Scalar::new(fixed)]));
                value.vary.retain(|entry| entry.setting != setting);
                value.vary.push(VaryEntry { setting, values, settings: None, r#for: None });
            }
        }
        Ok(value)
    }

    /// Returns the keys of the run with `seed`, in which the settings and the values that `[[vary]]`
    /// selects have been written into their tables.
    pub fn value_for_seed(&self, seed: u64) -> Result<ScenarioFile, ScenarioError> {
        let (file, settings) = match self.sample(seed) {
            Some(sample) => (sample.file, sample.settings),
            None => (None, self.settings.clone()),
        };
        let mut value = file.map_or_else(|| self.value(), Ok)?;
        value.set(&settings)?;
        value.vary.clear();
        if value.seed.is_some() || seed != DEFAULT_SEED {
            value.seed = Some(Seed(seed));
        }
        Ok(value)
    }

    /// Returns a scenario whose [`text`](Scenario::text) alone gives the run with `seed`, with the
    /// same verdict. The text keeps its comments. If the run is no longer the one that the author
    /// described, the alternatives, the guide and the captions are removed.
    pub fn as_one_file(&self, seed: u64) -> Result<Self, ScenarioError> {
        let original = self.value()?;
        let mut value =
            if self.settings.is_empty() { original.clone() } else { self.value_for_seed(seed)? };
        if seed != original.seed.map_or(DEFAULT_SEED, |seed| seed.0) {
            value.seed = Some(Seed(seed));
            value.remove_captions();
        }
        if !self.settings.is_empty() || has_added_faults(self) {
            value.set_expectation(&for_file(self));
            value.rules.clear();
            value.remove_captions();
        }
        let mut written = self.with_value(&value, &[])?;
        written.seed = seed;
        written.origin.context.has_added_faults = false;
        Ok(written)
    }
}

/// Returns whether a file has the captions of a built-in lesson, but describes another run.
pub(crate) fn is_edited_lesson(source: &Source) -> bool {
    let Some(lesson) =
        source.value.lesson.as_ref().filter(|it| !it.captions.is_empty() || it.ending.is_some())
    else {
        return false;
    };
    let others = MUSEUM.iter().chain(FIGURES).chain(EXERCISES).copied();
    let builtin = Vec::from_iter(builtin_scenarios().chain(others));
    // The lesson of an earlier release can differ from today's, although nobody has edited it.
    if source.is_migrated || builtin.iter().any(|(_, text)| *text == source.text) {
        return false;
    }
    let title =
        Vec::from_iter(lesson.title.iter().flat_map(|title| title.split_whitespace())).join(" ");
    let related = builtin.iter().filter(|(name, text)| {
        name.ends_with(&source.value.name)
            || (!title.is_empty() && Listing::read(text).title == title)
    });
    let has_captions = |original: &ScenarioFile| {
        original
            .lesson
            .as_ref()
            .is_some_and(|it| (&it.captions, &it.ending) == (&lesson.captions, &lesson.ending))
    };
    let mut originals = related.filter_map(|(name, text)| ScenarioFile::parse(text, name).ok());
    originals
        .find(has_captions)
        .is_some_and(|original| original.run_keys() != source.value.run_keys())
}
