//! The keys and settings that a scenario was resolved from. Every change starts from these values,
//! so a scenario's text is parsed only once.

use std::sync::{Arc, OnceLock};

use super::context::RunContext;
use crate::error::ScenarioError;
use crate::model::types::Scenario;
use crate::resolve::Validation;
use crate::text::read::Source;

#[derive(Debug)]
pub(crate) struct Definition {
    pub source: Arc<Source>,
    settings: Vec<(String, String)>,
    context: RunContext,
    scenario: OnceLock<Option<Box<Scenario>>>,
}

impl Definition {
    /// Combines a source with the settings and the context of its scenario.
    pub(crate) fn new(source: Arc<Source>, scenario: &Scenario) -> Arc<Self> {
        let (settings, context) = (scenario.settings.clone(), scenario.origin.context);
        Arc::new(Self { source, settings, context, scenario: OnceLock::new() })
    }

    /// Returns the scenario without any edits of its fields, or `None` if it is invalid.
    pub(crate) fn scenario(&self) -> Option<&Scenario> {
        let resolve = || self.source.resolve(&self.settings, self.context, Validation::Run);
        self.scenario.get_or_init(|| resolve().ok().map(Box::new)).as_deref()
    }
}

impl Scenario {
    /// Returns the definition that `text`, `file` and `settings` describe. The text is parsed only
    /// if a program has edited it.
    pub(crate) fn definition(&self) -> Result<Arc<Definition>, ScenarioError> {
        let source = match self.origin.definition.as_ref().filter(|it| it.source.text == self.text)
        {
            Some(stored) if stored.source.name != self.file => {
                Arc::new(Source { name: self.file.clone(), ..Source::clone(&stored.source) })
            }
            Some(stored) if stored.settings == self.settings => return Ok(Arc::clone(stored)),
            Some(stored) => Arc::clone(&stored.source),
            None => Arc::new(Source::valid(&self.text, &self.file)?),
        };
        Ok(Definition::new(source, self))
    }
}
