//! Applies command-line additions to a scenario. Each addition is written into the scenario's text, so that the text alone
//! reproduces the run.

use toml::de::DeValue;
use toml::{Spanned, Table};

use crate::error::{Read, ScenarioError, SourceText};
use crate::format::document::{KeyItem, syntax};
use crate::format::fault_tables::FAULT;
use crate::parts::model::Scenario;
use crate::reader::faults::fault;
use crate::reader::read::read_document;
use crate::reader::scope::NamesInScope;
use crate::value::{Document, Literal};
use tribunal_model::choice::Luck;

impl Scenario {
    /// Returns a copy of the scenario with one more fault. `text` contains the keys of a `[[faults]]` table on one line, such as
    /// `at = "1.2s", crash = "leader(orders-0)"`.
    ///
    /// If the fault is invalid, returns an error with the location of the problem in `text`.
    pub fn with_fault(&self, text: &str) -> Result<Self, ScenarioError> {
        let inline = format!("{{{text}}}");
        let source = SourceText { file: "--fault", text, shift: 1 };
        let value = DeValue::parse(&inline).map_err(|error| syntax(source, &error))?;
        let item = KeyItem { source, key: "fault", value: value.get_ref(), span: value.span(), is_member: false };
        fault(&item.table(&FAULT)?, &NamesInScope::of(self))?;
        // Copy the values verbatim. Reformatting a value could change the scenario text, and therefore the trace hash.
        let written = |item: &KeyItem<'_>| Literal::written(&inline, &Spanned::new(item.span.clone(), item.value.clone()));
        let fault =
            item.entries()?.iter().fold(Document::default(), |fault, entry| fault.with(entry.item.key, written(&entry.item)));
        self.with_entries([("faults", fault)])
    }

    /// Returns a copy of the scenario with one more pinned choice, written in the syntax of `--choose`.
    ///
    /// If the choice is invalid, returns an error with the location of the problem in `text`.
    pub fn with_pin(&self, text: &str) -> Result<Self, ScenarioError> {
        let pin = self.pin(text)?;
        self.with_entries([("choices", Document::of("pin", self.pin_text(&pin)))])
    }

    /// Returns a copy of the scenario with a different value for `randomness`.
    pub fn with_randomness(&self, luck: Luck) -> Result<Self, ScenarioError> {
        let mode = if luck == Luck::Seeded { "seeded" } else { "none" };
        Ok(Self { luck, ..self.with_general("randomness", Some("luck"), mode.into())? })
    }

    /// The former name of [`Scenario::with_randomness`].
    #[doc(hidden)]
    pub fn with_luck(&self, luck: Luck) -> Result<Self, ScenarioError> {
        self.with_randomness(luck)
    }

    /// Returns a copy of the scenario with a different seed.
    pub fn with_seed(&self, seed: u64) -> Result<Self, ScenarioError> {
        Ok(Self { seed, ..self.with_general("seed", None, Literal::number(format_args!("{seed:#x}")))? })
    }

    /// Returns a copy of the scenario with its `--set` overrides written into its text, so that the text alone reproduces the run.
    ///
    /// Each override becomes a `[[vary]]` entry with a single value, because `[[vary]]` uses the same syntax as `--set`. Without
    /// `[[vary]]`, a Kafka configuration key would have to be written to a `config` table, but that table may not exist or may be
    /// shared.
    pub fn with_settings_in_text(&self) -> Result<Self, ScenarioError> {
        let string = |text: &String| Literal { text: toml::Value::from(text.as_str()).to_string(), ..text.into() };
        let mut entries = Vec::new();
        for (index, (key, value)) in self.settings.iter().enumerate() {
            if self.settings.iter().skip(index + 1).all(|(later, _)| later != key) {
                entries.push(("vary", Document::of("setting", string(key)).with("values", vec![string(value)])));
            }
        }
        if entries.is_empty() { Ok(self.clone()) } else { self.extended(entries, &[]) }
    }

    /// Returns a copy of the scenario with a top-level key set to `value`. The file may use the key's `former` name.
    fn with_general(&self, key: &str, former: Option<&str>, value: Literal) -> Read<Self> {
        let mut document = Document::parse(&self.text, &self.file)?;
        match document.root.get(key).or_else(|| document.root.get(former?)) {
            Some(old) => document.replace(old.span(), &value),
            // Insert the key at the start of the file, because a key that follows a table header belongs to that table.
            None => document = Document::of(key, value).and(document),
        }
        Ok(self.with_edits_on(read_document(&document, &self.file, &self.settings)?))
    }

    /// Returns a copy of the scenario with more entries in lists such as `[[faults]]`.
    #[doc(hidden)]
    pub fn with_entries<'l>(&self, entries: impl IntoIterator<Item = (&'l str, Document)>) -> Read<Self> {
        self.extended(entries, &self.settings)
    }

    fn extended<'l>(&self, entries: impl IntoIterator<Item = (&'l str, Document)>, settings: &[(String, String)]) -> Read<Self> {
        let mut document = Document::parse(&self.text, &self.file)?;
        let written = document.text.len();
        for (list, entry) in entries {
            if let Some(inline) = document.inline_list(list) {
                let wrong = SourceText::new(&self.file, &self.text).mistake(&inline.span(), format!("`{list}` is an inline list"));
                return Err(wrong.help(format!("to add an entry, rewrite the inline list as [[{list}]] tables")));
            }
            document.push(list, entry);
        }
        Ok(self.with_edits_on(read_extended(&document, written, &self.file, settings)?))
    }

    /// Returns the scenario's keys as a table. A seed that exceeds the range of `toml`'s integers is replaced.
    #[doc(hidden)]
    pub fn table(&self) -> Option<Table> {
        self.text.parse().ok().or_else(|| self.with_seed(1).ok()?.text.parse().ok())
    }
}

/// Reads a document of which the user wrote only the first `written` bytes.
pub(crate) fn read_extended(document: &Document, written: usize, file: &str, settings: &[(String, String)]) -> Read<Scenario> {
    let is_added = |error: &ScenarioError| error.file == file && error.span.0 >= written;
    read_document(document, file, settings).map_err(|error| if is_added(&error) { error.in_generated_text() } else { error })
}
