//! Additions of the command line to a scenario. They are written into its text, so that the text alone repeats the run.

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
    /// The scenario with another fault at its end. `text` has the keys of a `[[faults]]` table on one line:
    /// `at = "1.2s", crash = "leader(orders-0)"`. Errors: a mistake that points into `text`.
    pub fn with_fault(&self, text: &str) -> Result<Self, ScenarioError> {
        let inline = format!("{{{text}}}");
        let source = SourceText { file: "--fault", text, shift: 1 };
        let value = DeValue::parse(&inline).map_err(|error| syntax(source, &error))?;
        let item = KeyItem { source, key: "fault", value: value.get_ref(), span: value.span(), is_member: false };
        fault(&item.table(&FAULT)?, &NamesInScope::of(self))?;
        let mut block = String::from("[[faults]]\n");
        for entry in item.entries()? {
            // Copied from the text: written anew, a value could have another form and the run another hash.
            let written = inline.get(entry.item.span.clone()).unwrap_or_default();
            writeln!(block, "{} = {written}", entry.item.key).expect("a String takes every text");
        }
        self.with_block("faults", &block)
    }

    /// The scenario with another pinned choice in the form of `--choose`. Errors: a mistake that points into `text`.
    pub fn with_pin(&self, text: &str) -> Result<Self, ScenarioError> {
        let pin = self.pin(text)?;
        self.with_block("choices", &format!("[[choices]]\npin = \"{}\"\n", self.pin_text(&pin)))
    }

    /// The scenario with another value of `luck`.
    pub fn with_randomness(&self, luck: Luck) -> Result<Self, ScenarioError> {
        self.with_general("randomness", if luck == Luck::Seeded { "\"seeded\"" } else { "\"none\"" })
    }

    /// The former name of [`Scenario::with_randomness`].
    #[doc(hidden)]
    pub fn with_luck(&self, luck: Luck) -> Result<Self, ScenarioError> {
        self.with_randomness(luck)
    }

    /// The scenario with another seed.
    pub fn with_seed(&self, seed: u64) -> Result<Self, ScenarioError> {
        self.with_general("seed", &format!("{seed:#x}"))
    }

    /// The scenario with its settings in its text, so that the text alone repeats the run. A key of Kafka has its place in a `config`
    /// table, which may not be there or be shared. A setting of `[[vary]]` has the form of an option, and with one value it is always that.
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

    /// The scenario with another value of a general setting, as TOML.
    fn with_general(&self, key: &str, value: &str) -> Result<Self, ScenarioError> {
        let source = SourceText::new(&self.file, &self.text);
        let document = parse(source)?;
        let root = ReadTable::open(source, document.get_ref(), document.span(), &SCENARIO)?;
        let mut text = self.text.clone();
        match root.get(key) {
            Some(item) => text.replace_range(item.span, value),
            // At the start, since after the header of a table the key would belong to that table.
            None => text.insert_str(0, &format!("{key} = {value}\n")),
        }
        read_with(&text, &self.file, &self.settings)
    }

    fn with_block(&self, list: &str, block: &str) -> Result<Self, ScenarioError> {
        let line = if self.text.ends_with('\n') { "" } else { "\n" };
        let text = format!("{}{line}\n{block}", self.text);
        // The text was valid TOML before, so a syntax error means that the block follows `faults = [ … ]`, which TOML rejects.
        let help = || format!("to add an entry, write the list as [[{list}]] tables");
        parse(SourceText::new(&self.file, &text)).map_err(|error| error.help(help()))?;
        read_with(&text, &self.file, &self.settings)
    }
}
