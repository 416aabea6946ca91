//! Applies command-line additions to a scenario. Each addition is written into the scenario's text,
//! so that the text alone reproduces the run.

use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::fault::Fault;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::fault_tables::FAULT;
use crate::migration::rename_fault_keys;
use crate::model::types::Scenario;
use crate::parser::faults::fault;
use crate::parser::read::Reader;
use crate::parser::require::requirement_list;
use crate::parser::scope::NamesInScope;
use crate::value::{Document, Literal, parse_literal, seed_literal};
use tribunal_model::choice::Randomness;

impl Scenario {
    /// Returns a copy of the scenario with one more fault. `text` contains the keys of a
    /// `[[faults]]` table on one line, such as `at = "1.2s", crash = "leader(orders-0)"`.
    ///
    /// If the fault is invalid, returns an error with the location of the problem in `text`.
    pub fn with_fault(&self, text: &str) -> Result<Self, ScenarioError> {
        self.with_entries([("faults", fault_keys(text, &NamesInScope::from_scenario(self))?)])
    }

    /// Parses the keys of one fault without adding the fault to the scenario.
    #[doc(hidden)]
    pub fn read_fault(&self, keys: &Document) -> ParseResult<Fault> {
        // A saved regression can have the keys of an earlier release.
        let mut table = keys.root().clone();
        rename_fault_keys(&mut table);
        let mut keys =
            if table == *keys.root() { keys.clone() } else { Document::from_entries(table.iter()) };
        keys.write();
        let source = SourceText::new("fault", keys.text());
        fault(
            &ValidatedTable::open(source, keys.root(), 0..keys.text().len(), &FAULT)?,
            &NamesInScope::from_scenario(self),
        )
    }

    /// Returns a copy of the scenario with one more pinned choice, written in the syntax of
    /// `--choose`.
    ///
    /// If the choice is invalid, returns an error with the location of the problem in `text`.
    pub fn with_pin(&self, text: &str) -> Result<Self, ScenarioError> {
        self.with_entries([("choices", pin_keys(text, self)?)])
    }

    /// Returns a copy of the scenario with a different value for `randomness`.
    pub fn with_randomness(&self, randomness: Randomness) -> Result<Self, ScenarioError> {
        let mode = if randomness == Randomness::Seeded { "seeded" } else { "none" };
        Ok(Self { luck: randomness, ..self.with_top_level_key("randomness", mode.into())? })
    }

    /// Returns a copy of the scenario with a different seed.
    pub fn with_seed(&self, seed: u64) -> Result<Self, ScenarioError> {
        Ok(Self { seed, ..self.with_top_level_key("seed", seed_literal(seed))? })
    }

    /// Returns a copy of the scenario with its `--set` overrides written into its text, so that the
    /// text alone reproduces the run.
    ///
    /// Each override becomes a `[[vary]]` entry with a single value, because `[[vary]]` uses the
    /// same syntax as `--set`. Without `[[vary]]`, a Kafka configuration key would have to be
    /// written to a `config` table, but that table may not exist or may be shared.
    pub fn with_settings_in_text(&self) -> Result<Self, ScenarioError> {
        let string = |text: &String| Literal::from(text).canonical();
        let mut entries = Vec::new();
        for (index, (key, value)) in self.settings.iter().enumerate() {
            if self.settings.iter().skip(index + 1).all(|(later, _)| later != key) {
                entries.push((
                    "vary",
                    Document::from_entry("setting", string(key))
                        .with("values", vec![string(value)]),
                ));
            }
        }
        if entries.is_empty() { Ok(self.clone()) } else { self.extend(entries, &[]) }
    }

    /// Returns a copy of the scenario with a top-level key set to `value`.
    fn with_top_level_key(&self, key: &str, value: Literal) -> ParseResult<Self> {
        let mut document = Document::clone(&self.definition()?.document);
        match document.root().get(key) {
            Some(old) => document.replace(old.span.clone(), value),
            // Insert the key at the start of the file, because a key that follows a table header
            // belongs to that table.
            None => document = Document::from_entry(key, value).concat(document),
        }
        Ok(self.copy_edits_to(self.reader().read(&document.into())?))
    }

    /// Returns a copy of the scenario with more entries in lists such as `[[faults]]`.
    #[doc(hidden)]
    pub fn with_entries<'l>(
        &self,
        entries: impl IntoIterator<Item = (&'l str, Document)>,
    ) -> ParseResult<Self> {
        self.extend(entries, &self.settings)
    }

    fn extend<'l>(
        &self,
        entries: impl IntoIterator<Item = (&'l str, Document)>,
        settings: &[(String, String)],
    ) -> ParseResult<Self> {
        let mut document = Document::clone(&self.definition()?.document);
        let original_length = document.text().len();
        for (list, entry) in entries {
            document.push(list, entry);
        }
        let reader = Reader { settings, ..self.reader() };
        Ok(self.copy_edits_to(read_extended(document, original_length, reader)?))
    }
}

/// Applies `--set`, `--fault`, `--choose` and `--randomness`. The result is the same as if each
/// option were applied separately, but all faults and choices are resolved in one pass.
pub fn with_options(
    scenario: &Scenario,
    settings: &[(String, String)],
    faults: &[String],
    choices: &[String],
    randomness: Option<Randomness>,
) -> Result<Scenario, ScenarioError> {
    let mut scenario =
        if settings.is_empty() { scenario.clone() } else { scenario.with_settings(settings)? };
    if !faults.is_empty() || !choices.is_empty() {
        let scope = NamesInScope::from_scenario(&scenario);
        let mut entries = Vec::new();
        for fault in faults {
            entries.push(("faults", fault_keys(fault, &scope)?));
        }
        for choice in choices {
            entries.push(("choices", pin_keys(choice, &scenario)?));
        }
        scenario = scenario.with_entries(entries)?;
    }
    match randomness {
        Some(randomness) => scenario.with_randomness(randomness),
        None => Ok(scenario),
    }
}

/// Applies `--require`.
pub fn with_requirements(scenario: &Scenario, texts: &[String]) -> Result<Scenario, ScenarioError> {
    let mut all = scenario.required.clone();
    for text in texts {
        let source = SourceText::new("--require", text);
        let mut literal = Literal::from(text.as_str());
        literal.span = 0..text.len();
        for required in requirement_list(&KeyItem::new(source, "require", &literal))? {
            if !all.contains(&required) {
                all.push(required);
            }
        }
    }
    if all == scenario.required {
        return Ok(scenario.clone());
    }
    let texts = Vec::from_iter(all.iter().map(ToString::to_string));
    scenario.with_top_level_key("require", texts.into())
}

/// Returns a scenario that also allows the harms that `--allow` names.
pub fn with_allowed(scenario: &Scenario, names: &[String]) -> Result<Scenario, ScenarioError> {
    let own = scenario.allowed.iter().filter_map(|harm| harm.allow_name());
    let mut all = Vec::from_iter(own.map(str::to_owned));
    for name in names {
        if !all.contains(name) {
            all.push(name.clone());
        }
    }
    if all.len() == scenario.allowed.len() {
        return Ok(scenario.clone());
    }
    scenario.with_top_level_key("allow", all.into())
}

/// Validates the argument of `--fault`, and returns its table.
fn fault_keys(text: &str, scope: &NamesInScope) -> ParseResult<Document> {
    let inline = format!("{{{text}}}");
    let source = SourceText { file: "--fault", text, prefix_length: 1 };
    let literal = parse_literal(&inline, source)?;
    fault(&KeyItem::new(source, "fault", &literal).table(&FAULT)?, scope)?;
    // The values keep their spelling, because the scenario's text is part of the trace hash.
    Ok(Document::from_entries(literal.value.as_table().expect("a valid fault is a table").iter()))
}

/// Validates the argument of `--choose`, and returns its table.
fn pin_keys(text: &str, scenario: &Scenario) -> ParseResult<Document> {
    Ok(Document::from_entry("pin", scenario.pin_text(&scenario.pin(text)?)))
}

/// Reads a document of which the user wrote only the first `original_length` bytes.
pub(crate) fn read_extended(
    document: Document,
    original_length: usize,
    reader: Reader<'_>,
) -> ParseResult<Scenario> {
    let is_added =
        |error: &ScenarioError| error.file == reader.file && error.span.0 >= original_length;
    reader
        .read(&document.into())
        .map_err(|error| if is_added(&error) { error.in_generated_text() } else { error })
}
