//! The keys and settings that a scenario was resolved from. Every change starts from these values,
//! so a scenario's text is parsed only once.

use std::sync::{Arc, OnceLock};

use super::context::RunContext;
use crate::error::ParseResult;
use crate::model::types::Scenario;
use crate::parser::read::{Reader, Validation, check_size};
use crate::value::Document;

#[derive(Debug)]
pub(crate) struct Definition {
    pub document: Arc<Document>,
    file: String,
    settings: Vec<(String, String)>,
    context: RunContext,
    scenario: OnceLock<Option<Box<Scenario>>>,
}

impl Definition {
    /// Combines a document with the file name, the settings and the context of its scenario.
    pub(crate) fn new(document: Arc<Document>, scenario: &Scenario) -> Arc<Self> {
        Arc::new(Self {
            document,
            file: scenario.file.clone(),
            settings: scenario.settings.clone(),
            context: scenario.origin.context,
            scenario: OnceLock::new(),
        })
    }

    /// Returns the scenario without any edits of its fields, or `None` if it is invalid.
    pub(crate) fn scenario(&self) -> Option<&Scenario> {
        let Self { document, file, settings, context, scenario } = self;
        let reader = Reader {
            settings,
            context: *context,
            validation: Validation::Run,
            ..Reader::new(file)
        };
        scenario.get_or_init(|| reader.read(document).ok().map(Box::new)).as_deref()
    }
}

impl Scenario {
    /// Returns the definition that `text`, `file` and `settings` describe. The text is parsed only
    /// if a program has edited it.
    pub(crate) fn definition(&self) -> ParseResult<Arc<Definition>> {
        let stored = self.origin.definition.as_ref();
        let document = match stored.filter(|stored| stored.document.text() == self.text) {
            Some(stored) if stored.file == self.file && stored.settings == self.settings => {
                return Ok(Arc::clone(stored));
            }
            Some(stored) => Arc::clone(&stored.document),
            None => {
                check_size(&self.text, &self.file)?;
                Arc::new(Document::parse(&self.text, &self.file)?)
            }
        };
        Ok(Definition::new(document, self))
    }

    /// Returns the reader for a changed version of this scenario's document.
    pub(crate) fn reader(&self) -> Reader<'_> {
        Reader { settings: &self.settings, context: self.origin.context, ..Reader::new(&self.file) }
    }
}
