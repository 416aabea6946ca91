//! The `settings` tables of `[[vary]]`, which vary many keys of a scenario at once.
//!
//! Such a table is a tree. All entries of a table apply, one element of a list is selected, and any
//! other value belongs to the nearest key. The selected values are written into the scenario's
//! tables, so `--set` overrides them and shrinking treats them like any other value.
//!
//! Invariant: a selection depends only on the seed, its list and the keys that lead to that list.
//! Adding, removing or overriding one setting therefore changes no other selection.
//!
//! Tests: `tests/runs/scenarios/variations.rs`.

use crate::change::{is_fixed, overwrite, parse_all};
use crate::file::{Alternatives, ScenarioFile};
use crate::model::types::Scenario;
use crate::problem::{At, Checked, Problem, key};
use crate::problem::{KeyPath, Step};
use crate::resolve::vary::splitmix64;
use crate::resolve::{Validation, limits, resolve};
use crate::text::locate::Lines;
use crate::text::read::Source;
use crate::text::{to_tree, write};
use std::collections::BTreeMap;
use tribunal_model::config::known::is_password;

/// The maximum number of alternatives in a scenario, which bounds the time to validate them.
const ALTERNATIVES_MAX: usize = 10_000;

/// The variations of one scenario.
pub(crate) struct Variations<'a> {
    /// The scenario's value without `[[vary]]`.
    base: ScenarioFile,
    lines: &'a Lines,
    entries: Vec<Variation<'a>>,
}

/// An entry of a `settings` table, for one of the prefixes in `for`.
#[derive(Clone)]
struct Variation<'a> {
    prefix: Option<&'a str>,
    key: &'a str,
    value: &'a Alternatives,
    path: KeyPath,
}

/// A setting that was selected, and the path of its value.
#[derive(Clone)]
struct Selected {
    setting: (String, String),
    path: KeyPath,
}

/// The rule that selects an element of each list.
#[derive(Clone, Copy)]
enum Selector {
    /// Selects by a hash of the seed and of the keys so far.
    Random(u64),
    /// Selects the alternative with this index, in the numbering of [`alternatives`].
    Index(usize),
}

/// A scenario with the values that one seed has selected.
pub(crate) struct Sample {
    pub scenario: Scenario,
    /// The scenario's value with the selections from the `settings` tables, if there are any.
    pub file: Option<ScenarioFile>,
    /// The user's settings and the other random settings, which override `file`.
    pub settings: Vec<(String, String)>,
    pub values: Vec<(String, String)>,
}

impl<'a> Variations<'a> {
    pub(crate) fn new(source: &'a Source) -> Checked<Self> {
        Self::of(&source.value, &source.lines)
    }

    pub(super) fn of(file: &'a ScenarioFile, lines: &'a Lines) -> Checked<Self> {
        let root = At::root(file);
        let mut entries = Vec::new();
        let mut total = 0;
        for entry in key!(root.vary).items() {
            let Some(settings) = key!(entry.settings?) else { continue };
            let prefixes = match &entry.value.r#for {
                Some(prefixes) => prefixes.iter().map(|prefix| Some(prefix.as_str())).collect(),
                None => vec![None],
            };
            for prefix in prefixes {
                for (key, value) in settings.entries() {
                    total += alternatives(&value);
                    if total > ALTERNATIVES_MAX {
                        return Err(value
                            .error(format!("[[vary]] has more than {ALTERNATIVES_MAX} values"))
                            .in_key());
                    }
                    entries.push(Variation {
                        prefix,
                        key,
                        value: value.value,
                        path: value.location.path(),
                    });
                }
            }
        }
        Ok(Self { base: ScenarioFile { vary: Vec::new(), ..file.clone() }, lines, entries })
    }

    /// Verifies that the scenario can have each alternative. One pass tries an alternative of every
    /// variation, and they are tried separately only if they conflict.
    pub(super) fn validate(&self) -> Checked<()> {
        let passes = self.entries.iter().map(|entry| alternatives(entry.value)).max();
        for index in 0..passes.unwrap_or(0) {
            let mut selections = Vec::new();
            for entry in self.entries.iter().filter(|entry| index < alternatives(entry.value)) {
                selections.push(entry.select(Selector::Index(index))?);
            }
            if self.resolve(&self.base, &selections, &[]).is_err() {
                for selection in selections {
                    self.resolve(&self.base, &[selection], &[])?;
                }
            }
        }
        Ok(())
    }

    /// Applies the selections of a seed. A selection is skipped if it conflicts with `settings` or
    /// with earlier selections. Returns `None` if no selection applies.
    pub(super) fn sample(&self, settings: &[(String, String)], seed: u64) -> Option<Sample> {
        let mut selections = Vec::new();
        for entry in &self.entries {
            let mut selection = entry.select(Selector::Random(seed)).ok()?;
            selection.retain(|selected| settings.iter().all(|(key, _)| *key != selected.setting.0));
            selections.push(selection);
        }
        let mut accepted: Option<(Scenario, ScenarioFile)> = None;
        let mut values = Vec::new();
        // Conflicts are rare, so bisection finds them in a few passes.
        let mut pending = vec![selections.as_slice()];
        while let Some(part) = pending.pop() {
            let file = accepted.as_ref().map_or(&self.base, |(_, file)| file);
            if let Ok(extended) = self.resolve(file, part, settings) {
                accepted = Some(extended);
                values.extend(part.iter().flatten().map(|selected| selected.setting.clone()));
            } else if part.len() > 1 {
                let (first, second) = part.split_at(part.len() / 2);
                pending.extend([second, first]);
            }
        }
        let (scenario, file) = accepted?;
        Some(Sample { scenario, file: Some(file), settings: settings.to_vec(), values })
    }

    fn resolve(
        &self,
        file: &ScenarioFile,
        selections: &[Vec<Selected>],
        settings: &[(String, String)],
    ) -> Checked<(Scenario, ScenarioFile)> {
        let selected = selections.concat();
        let blame = |problem: Problem| match problem
            .setting
            .and_then(|index| selected.get(usize::from(index)))
        {
            Some(selected) => Problem { path: selected.path.clone(), setting: None, ..problem },
            None => problem,
        };
        let pairs = Vec::from_iter(selected.iter().map(|selected| selected.setting.clone()));
        let mut file = file.clone();
        let changes = parse_all(&file, &pairs).map_err(blame)?;
        let applied = overwrite(&mut file, &changes).map_err(blame)?;
        let first = |mut problems: Vec<Problem>| blame(applied.blame(problems.swap_remove(0)));
        let scenario = resolve(&file, settings, self.lines, Validation::Run).map_err(first)?;
        // Values that are valid separately can exceed the limits together.
        limits::check(&scenario)?;
        Ok((scenario, file))
    }
}

impl Variation<'_> {
    fn select(&self, selector: Selector) -> Checked<Vec<Selected>> {
        let mut selector = selector.below(self.prefix.unwrap_or_default()).below(self.key);
        let error = |message: String| Problem { path: self.path.clone(), ..Problem::new(message) };
        let mut path = self.path.clone();
        let value = match self.value {
            Alternatives::Value(_) => self.value,
            Alternatives::OneOf(elements) => {
                let selected = selector.select(elements);
                let (index, element) =
                    selected.ok_or_else(|| error(format!("`{}` must not be empty", self.key)))?;
                path.push(Step::Index(index));
                element
            }
            Alternatives::AllOf(_) => {
                let error = error("expected a value or a list of alternatives".to_owned()).in_key();
                return Err(error.help("quote a name that contains dots, as in \"linger.ms\""));
            }
        };
        let Alternatives::AllOf(table) = value else {
            let name = Vec::from_iter(self.prefix.into_iter().chain([self.key])).join(".");
            // Commands read these keys before they know the seed.
            if is_password(&name) || name == "chaos.tail" || is_fixed(&name) {
                return Err(error(format!("`{name}` must be the same for every seed")).in_key());
            }
            return Ok(vec![Selected { setting: (name, text(value)), path }]);
        };
        let mut selection = Vec::new();
        for (key, value) in table {
            let path = [path.as_slice(), &[key.as_str().into()]].concat();
            selection.extend(Variation { prefix: self.prefix, key, value, path }.select(selector)?);
        }
        Ok(selection)
    }
}

/// Returns a value in the syntax of `--set`.
fn text(value: &Alternatives) -> String {
    match value {
        Alternatives::Value(value) => value.to_string(),
        _ => to_tree(&BTreeMap::from([("", value)])).get("").map(write::inline).unwrap_or_default(),
    }
}

impl Selector {
    /// Returns the selector for the value of the key `name`.
    fn below(self, name: &str) -> Self {
        let Self::Random(mut hash) = self else { return self };
        for byte in name.bytes() {
            hash = splitmix64(&mut hash) ^ u64::from(byte);
        }
        Self::Random(splitmix64(&mut hash))
    }

    /// Selects an element, and becomes the selector for the lists inside that element.
    fn select<'a>(&mut self, elements: &'a [Alternatives]) -> Option<(usize, &'a Alternatives)> {
        match self {
            Self::Random(hash) => elements
                .iter()
                .enumerate()
                .nth(usize::try_from(hash.checked_rem(elements.len() as u64)?).ok()?),
            Self::Index(index) => {
                for (position, element) in elements.iter().enumerate() {
                    match index.checked_sub(element_alternatives(element)) {
                        Some(remaining) => *index = remaining,
                        None => return Some((position, element)),
                    }
                }
                elements.iter().enumerate().next()
            }
        }
    }
}

/// Returns the number of selections that together contain every value below a key.
fn alternatives(value: &Alternatives) -> usize {
    let Alternatives::OneOf(elements) = value else { return 1 };
    elements.iter().map(element_alternatives).sum::<usize>().max(1)
}

fn element_alternatives(element: &Alternatives) -> usize {
    let Alternatives::AllOf(table) = element else { return 1 };
    table.values().map(alternatives).max().unwrap_or(1)
}
