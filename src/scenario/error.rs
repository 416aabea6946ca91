//! The error type of the scenario reader: what is wrong, where, and what to do about it.

use std::fmt;
use std::ops::Range;

/// A mistake in a scenario or in a command line option that changes one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The file, or `--set`, `--fault`, `--choose`.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
    /// The column in characters, from 1.
    pub column: u32,
    /// The wrong part of `source_text` in bytes; the end is excluded.
    pub span: (usize, usize),
    pub message: String,
    /// What to do about it.
    pub help: Option<String>,
    /// Empty when no text could be read.
    pub source_text: String,
}

impl ScenarioError {
    /// A mistake that has no place in a text.
    pub(super) fn without_text(file: &str, message: String) -> Self {
        Self { file: file.to_owned(), line: 1, column: 1, span: (0, 0), message, help: None, source_text: String::new() }
    }

    pub(super) fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.source_text.is_empty() {
            write!(f, "{}: {}", self.file, self.message)?;
        } else {
            write!(f, "{}:{}:{}: {}", self.file, self.line, self.column, self.message)?;
        }
        match &self.help {
            Some(help) => write!(f, " ({help})"),
            None => Ok(()),
        }
    }
}

impl std::error::Error for ScenarioError {}

pub(super) type Read<T> = Result<T, ScenarioError>;

/// A text that is being read.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceText<'a> {
    /// The name of the text in messages.
    pub file: &'a str,
    /// The part that the user wrote.
    pub text: &'a str,
    /// The number of bytes before `text` in what is parsed.
    pub shift: usize,
}

/// The lines of places that come in the order of the text. Each byte is looked at once, however many places there are.
#[derive(Debug, Default)]
pub(super) struct LineCounter {
    at: usize,
    line: u32,
}

impl LineCounter {
    pub(super) fn next(&mut self, source: SourceText<'_>, span: &Range<usize>) -> u32 {
        let (from, _) = source.range(span);
        let between = source.text.as_bytes().get(self.at..from);
        self.line = match between {
            Some(between) => {
                self.line.max(1) + u32::try_from(between.iter().filter(|byte| **byte == b'\n').count()).unwrap_or(u32::MAX)
            }
            None => source.line(span),
        };
        self.at = from;
        self.line
    }
}

impl<'a> SourceText<'a> {
    pub(super) fn new(file: &'a str, text: &'a str) -> Self {
        Self { file, text, shift: 0 }
    }

    /// `span` in the text, at the boundaries of characters.
    fn range(self, span: &Range<usize>) -> (usize, usize) {
        let inside = |at: usize| {
            let mut at = at.saturating_sub(self.shift).min(self.text.len());
            while !self.text.is_char_boundary(at) {
                at -= 1;
            }
            at
        };
        (inside(span.start), inside(span.end).max(inside(span.start)))
    }

    pub(super) fn slice(self, span: &Range<usize>) -> &'a str {
        let (from, to) = self.range(span);
        self.text.get(from..to).unwrap_or_default()
    }

    pub(super) fn line(self, span: &Range<usize>) -> u32 {
        let (from, _) = self.range(span);
        let lines = self.text.bytes().take(from).filter(|byte| *byte == b'\n').count();
        u32::try_from(lines).unwrap_or(u32::MAX).saturating_add(1)
    }

    pub(super) fn mistake(self, span: &Range<usize>, message: impl Into<String>) -> ScenarioError {
        let (from, to) = self.range(span);
        let before = self.text.get(..from).unwrap_or_default();
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count();
        ScenarioError {
            file: self.file.to_owned(),
            line: self.line(span),
            column: u32::try_from(column).unwrap_or(u32::MAX).saturating_add(1),
            span: (from, to),
            message: message.into(),
            help: None,
            source_text: self.text.to_owned(),
        }
    }
}
