//! Applies command-line additions to a scenario. Each addition is written into the scenario's text, so that the text alone
//! reproduces the run.

use std::fmt::Write as _;

use toml::de::DeValue;

use crate::choice::Luck;
use crate::scenario::error::{ScenarioError, SourceText};
use crate::scenario::format::document::{KeyItem, ReadTable, parse, syntax};
use crate::scenario::format::fault_tables::FAULT;
use crate::scenario::format::tables::SCENARIO;
use crate::scenario::parts::model::Scenario;
use crate::scenario::reader::faults::fault;
use crate::scenario::reader::read::read_with;
use crate::scenario::reader::scope::NamesInScope;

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
        let mut block = String::from("[[faults]]\n");
        for entry in item.entries()? {
            // Copy the TOML value verbatim. Reformatting the value could change the scenario text, and therefore the trace hash.
            let written = inline.get(entry.item.span.clone()).unwrap_or_default();
            writeln!(block, "{} = {written}", entry.item.key).expect("writing to a String cannot fail");
        }
        self.with_block("faults", &block)
    }

    /// Returns a copy of the scenario with one more pinned choice, written in the syntax of `--choose`.
    ///
    /// If the choice is invalid, returns an error with the location of the problem in `text`.
    pub fn with_pin(&self, text: &str) -> Result<Self, ScenarioError> {
        let pin = self.pin(text)?;
        self.with_block("choices", &format!("[[choices]]\npin = \"{}\"\n", self.pin_text(&pin)))
    }

    /// Returns a copy of the scenario with a different value for `randomness`.
    pub fn with_randomness(&self, luck: Luck) -> Result<Self, ScenarioError> {
        self.with_general("randomness", if luck == Luck::Seeded { "\"seeded\"" } else { "\"none\"" })
    }

    /// The former name of [`Scenario::with_randomness`].
    #[doc(hidden)]
    pub fn with_luck(&self, luck: Luck) -> Result<Self, ScenarioError> {
        self.with_randomness(luck)
    }

    /// Returns a copy of the scenario with a different seed.
    pub fn with_seed(&self, seed: u64) -> Result<Self, ScenarioError> {
        self.with_general("seed", &format!("{seed:#x}"))
    }

    /// Returns a copy of the scenario with its `--set` overrides written into its text, so that the text alone reproduces the run.
    ///
    /// Each override becomes a `[[vary]]` entry with a single value, because `[[vary]]` uses the same syntax as `--set`. Without
    /// `[[vary]]`, a Kafka configuration key would have to be written to a `config` table, but that table may not exist or may be
    /// shared.
    pub fn with_settings_in_text(&self) -> Result<Self, ScenarioError> {
        let mut scenario = Self { settings: Vec::new(), ..self.clone() };
        for (index, (key, value)) in self.settings.iter().enumerate() {
            let is_overridden = self.settings.iter().skip(index + 1).any(|(later, _)| later == key);
            if !is_overridden {
                let [key, value] = [key, value].map(|text| toml::Value::String(text.clone()));
                scenario = scenario.with_block("vary", &format!("[[vary]]\nsetting = {key}\nvalues = [{value}]\n"))?;
            }
        }
        Ok(scenario)
    }

    /// Returns a copy of the scenario with a top-level key set to `value`, which is written in TOML.
    fn with_general(&self, key: &str, value: &str) -> Result<Self, ScenarioError> {
        let source = SourceText::new(&self.file, &self.text);
        let document = parse(source)?;
        let root = ReadTable::open(source, document.get_ref(), document.span(), &SCENARIO)?;
        let mut text = self.text.clone();
        match root.get(key) {
            Some(item) => text.replace_range(item.span, value),
            // Insert the key at the start of the file, because a key that follows a table header belongs to that table.
            None => text.insert_str(0, &format!("{key} = {value}\n")),
        }
        read_with(&text, &self.file, &self.settings)
    }

    fn with_block(&self, list: &str, block: &str) -> Result<Self, ScenarioError> {
        let line = if self.text.ends_with('\n') { "" } else { "\n" };
        let text = format!("{}{line}\n{block}", self.text);
        // The text was valid TOML before the entry was appended. If the text now has a syntax error, the file must already define
        // the list inline, such as `faults = [ … ]`. TOML does not allow appending entries to an inline list.
        let help = || format!("to add an entry, rewrite the inline list as [[{list}]] tables");
        parse(SourceText::new(&self.file, &text)).map_err(|error| error.help(help()))?;
        read_with(&text, &self.file, &self.settings)
    }
}
