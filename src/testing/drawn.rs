//! A scenario that a strategy has drawn.

use std::fmt;
use std::ops::Deref;

use toml::{Table, Value};

use crate::scenario::{Scenario, ScenarioError};

/// A scenario that a strategy has drawn. It is used as a [`Scenario`], and `{:?}` prints it as the text of a file, since proptest shows its
/// smallest case that way.
#[derive(Clone, PartialEq)]
pub struct DrawnScenario(Scenario);

impl DrawnScenario {
    pub(super) fn new(scenario: Scenario) -> Self {
        Self(scenario)
    }

    /// The scenario with more tables at the end of its text, such as `[[faults]]`.
    pub(super) fn with_tables(scenario: &Scenario, tables: &str) -> Result<Self, ScenarioError> {
        if tables.is_empty() {
            return Ok(Self(scenario.clone()));
        }
        let text = format!("{}\n\n{}\n", scenario.text.trim_end(), tables.trim_end());
        // TOML refuses `[[faults]]` after `faults = [ … ]`. Then the whole text is written anew, without its comments.
        let text = if text.parse::<Table>().is_ok() { text } else { merged(&scenario.text, tables).unwrap_or(text) };
        let mut read = Scenario::read(&text, &scenario.file)?;
        if !scenario.settings.is_empty() {
            read = read.with_settings(&scenario.settings)?;
        }
        // No text has them.
        read.functions = scenario.functions;
        Ok(Self(read))
    }
}

fn merged(text: &str, tables: &str) -> Option<String> {
    let mut all: Table = text.parse().ok()?;
    for (key, value) in tables.parse::<Table>().ok()? {
        match (all.get_mut(&key), value) {
            (Some(Value::Array(there)), Value::Array(more)) => there.extend(more),
            (_, value) => drop(all.insert(key, value)),
        }
    }
    Some(all.to_string())
}

impl Deref for DrawnScenario {
    type Target = Scenario;

    fn deref(&self) -> &Scenario {
        &self.0
    }
}

impl From<DrawnScenario> for Scenario {
    fn from(drawn: DrawnScenario) -> Self {
        drawn.0
    }
}

impl fmt::Debug for DrawnScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n{}\n", self.0.text.trim_end())
    }
}
