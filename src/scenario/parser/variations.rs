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

use crate::changes::paths::write_setting;
use crate::error::{ParseResult, SourceText};
use crate::format::document::ValidatedTable;
use crate::format::limits;
use crate::format::tables::SCENARIO;
use crate::model::types::Scenario;
use crate::parser::read::{Reader, Validation, read_root};
use crate::parser::vary::splitmix64;
use crate::value::{Key, Literal, Table, Value};

/// The maximum number of alternatives in a scenario, which bounds the time to validate them.
const ALTERNATIVES_MAX: usize = 10_000;

/// The variations of one scenario.
pub(crate) struct Variations<'a> {
    source: SourceText<'a>,
    root: &'a Table,
    entries: Vec<Variation<'a>>,
}

/// An entry of a `settings` table, for one of the prefixes in `for`.
#[derive(Clone, Copy)]
struct Variation<'a> {
    prefix: Option<&'a str>,
    key: &'a Key,
    value: &'a Literal,
}

/// The full names and the values of the settings that were selected for one [`Variation`].
type Selection<'a> = Vec<(Key, &'a Literal)>;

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
    /// The scenario's keys, which contain the values from the `settings` tables.
    pub keys: Table,
    pub values: Vec<(String, String)>,
}

impl<'a> Variations<'a> {
    /// Collects the variations from `[[vary]]` tables whose keys have been validated.
    pub(crate) fn new(source: SourceText<'a>, root: &'a Table) -> ParseResult<Self> {
        let mut entries = Vec::new();
        let mut total = 0;
        for table in root.get("vary").and_then(|list| list.value.as_array()).unwrap_or_default() {
            let Some(Value::Table(settings)) = table.value.get("settings").map(|it| &it.value)
            else {
                continue;
            };
            let prefixes = match table.value.get("for").and_then(|list| list.value.as_array()) {
                Some(prefixes) => prefixes.iter().map(Literal::as_str).collect(),
                None => vec![None],
            };
            for prefix in prefixes {
                for (key, value) in settings.iter() {
                    total += alternatives(value);
                    if total > ALTERNATIVES_MAX {
                        let message = format!("[[vary]] has more than {ALTERNATIVES_MAX} values");
                        return Err(source.error(&key.span, message));
                    }
                    entries.push(Variation { prefix, key, value });
                }
            }
        }
        Ok(Self { source, root, entries })
    }

    /// Verifies that the scenario can have each alternative. One pass of the parser tries an
    /// alternative of every variation, and they are tried separately only if they conflict.
    pub(crate) fn validate(&self, reader: Reader<'_>) -> ParseResult<()> {
        let reader = Reader { settings: &[], ..reader };
        let passes = self.entries.iter().map(|entry| alternatives(entry.value)).max();
        for index in 0..passes.unwrap_or(0) {
            let mut selections = Vec::new();
            for entry in self.entries.iter().filter(|entry| index < alternatives(entry.value)) {
                selections.push(entry.select(self.source, Selector::Index(index))?);
            }
            if self.read(reader, self.root, &selections).is_err() {
                for selection in selections {
                    self.read(reader, self.root, &[selection])?;
                }
            }
        }
        Ok(())
    }

    /// Applies the selections of a seed. A selection is skipped if it conflicts with the reader's
    /// settings or with earlier selections. Returns `None` if no selection applies.
    pub(crate) fn sample(&self, reader: Reader<'_>, seed: u64) -> Option<Sample> {
        let mut selections = Vec::new();
        for entry in &self.entries {
            let mut selection = entry.select(self.source, Selector::Random(seed)).ok()?;
            selection.retain(|(key, _)| reader.settings.iter().all(|(set, _)| **set != *key.name));
            selections.push(selection);
        }
        let mut accepted: Option<(Scenario, Table)> = None;
        let mut values = Vec::new();
        // Conflicts are rare, so bisection finds them in a few passes of the parser.
        let mut pending = vec![selections.as_slice()];
        while let Some(part) = pending.pop() {
            let keys = accepted.as_ref().map_or(self.root, |(_, keys)| keys);
            if let Ok(extended) = self.read(reader, keys, part) {
                accepted = Some(extended);
                for (key, value) in part.iter().flatten() {
                    let text = value.as_str().unwrap_or_else(|| self.source.slice(&value.span));
                    values.push((key.name.to_string(), text.to_owned()));
                }
            } else if part.len() > 1 {
                let (first, second) = part.split_at(part.len() / 2);
                pending.extend([second, first]);
            }
        }
        accepted.map(|(scenario, keys)| Sample { scenario, keys, values })
    }

    fn read(
        &self,
        reader: Reader<'_>,
        keys: &Table,
        selections: &[Selection<'_>],
    ) -> ParseResult<(Scenario, Table)> {
        let mut keys = keys.clone();
        keys.entries_mut().retain(|(key, _)| &*key.name != "vary");
        for (setting, value) in selections.iter().flatten() {
            write_setting(self.source, &mut keys, setting, value)?;
        }
        let reader = Reader { validation: Validation::Run, ..reader };
        let scenario = read_root(reader, self.source.text, &keys)?;
        // Values that are valid separately can exceed the limits together.
        limits::check(&ValidatedTable::open(self.source, &keys, 0..0, &SCENARIO)?, &scenario)?;
        Ok((scenario, keys))
    }
}

impl<'a> Variation<'a> {
    fn select(self, source: SourceText<'_>, selector: Selector) -> ParseResult<Selection<'a>> {
        let mut selector = selector.below(self.prefix.unwrap_or_default()).below(&self.key.name);
        let mut value = self.value;
        if let Value::Array(elements) = &value.value {
            value = selector.select(elements).ok_or_else(|| {
                source.error(&value.span, format!("`{}` must not be empty", self.key.name))
            })?;
        } else if value.is_table() {
            let error = source.error(&self.key.span, "expected a value or a list of alternatives");
            return Err(error.help("quote a name that contains dots, as in \"linger.ms\""));
        }
        let Value::Table(table) = &value.value else {
            let mut setting = self.key.clone();
            if let Some(prefix) = self.prefix {
                setting.name = [prefix, &self.key.name].join(".").into();
            }
            return Ok(vec![(setting, value)]);
        };
        let mut selection = Vec::new();
        for (key, value) in table.iter() {
            selection.extend(Self { key, value, ..self }.select(source, selector)?);
        }
        Ok(selection)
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
    fn select<'a>(&mut self, elements: &'a [Literal]) -> Option<&'a Literal> {
        match self {
            Self::Random(hash) => {
                elements.get(usize::try_from(hash.checked_rem(elements.len() as u64)?).ok()?)
            }
            Self::Index(index) => {
                for element in elements {
                    match index.checked_sub(element_alternatives(element)) {
                        Some(remaining) => *index = remaining,
                        None => return Some(element),
                    }
                }
                elements.first()
            }
        }
    }
}

/// Returns the number of selections that together contain every value below a key.
fn alternatives(value: &Literal) -> usize {
    let elements = value.value.as_array().unwrap_or_default();
    elements.iter().map(element_alternatives).sum::<usize>().max(1)
}

fn element_alternatives(element: &Literal) -> usize {
    element.value.as_table().and_then(|table| table.values().map(alternatives).max()).unwrap_or(1)
}
