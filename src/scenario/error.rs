//! The error type of the scenario parser, which reports what is wrong, where it is and how to fix
//! it.

use std::fmt;
use std::ops::Range;

/// An error in a scenario or in a command-line option that modifies a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioError {
    /// The file name, or the option (`--set`, `--fault` or `--choose`) that contains the error. For
    /// a scenario that was built in code or from commands, this field quotes the offending key and
    /// its value.
    pub file: String,
    /// The one-based line number.
    pub line: u32,
    /// The one-based column number, counted in characters.
    pub column: u32,
    /// The byte range of the error in `source_text`. The end is exclusive.
    pub span: (usize, usize),
    pub message: String,
    /// A suggestion for fixing the error.
    pub help: Option<String>,
    /// The text that contains the error, or an empty string if no text could be read.
    pub source_text: String,
}

impl ScenarioError {
    /// Creates an error that has no source location.
    pub(super) fn without_text(file: &str, message: String) -> Self {
        Self {
            file: file.to_owned(),
            line: 1,
            column: 1,
            span: (0, 0),
            message,
            help: None,
            source_text: String::new(),
        }
    }

    pub(super) fn source_line(&self) -> Option<&str> {
        self.source_text.lines().nth(usize::try_from(self.line.checked_sub(1)?).ok()?)
    }

    /// Replaces a location in text that the user has never seen with the start of the offending
    /// line.
    pub(super) fn in_generated_text(self) -> Self {
        const QUOTED_MAX: usize = 100;
        let Some(line) = self.source_line().map(|line| line.trim().to_owned()) else { return self };
        let quote = line
            .char_indices()
            .nth(QUOTED_MAX)
            .and_then(|(end, _)| line.get(..end))
            .map(|start| format!("{start}…"));
        Self {
            help: self.help,
            ..Self::without_text(quote.as_deref().unwrap_or(&line), self.message)
        }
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

/// The source text that is being parsed.
#[derive(Clone, Copy, Debug)]
pub(super) struct SourceText<'a> {
    /// The file or option name that identifies the source text in error messages.
    pub file: &'a str,
    /// The text that the user wrote.
    pub text: &'a str,
    /// The number of bytes that precede `text` in the parser's input.
    pub prefix_length: usize,
}

impl<'a> SourceText<'a> {
    pub(super) fn new(file: &'a str, text: &'a str) -> Self {
        Self { file, text, prefix_length: 0 }
    }

    /// Converts `span` to a range in `text` that starts and ends at character boundaries.
    fn range(self, span: &Range<usize>) -> (usize, usize) {
        let clamp = |position: usize| {
            let mut position = position.saturating_sub(self.prefix_length).min(self.text.len());
            while !self.text.is_char_boundary(position) {
                position -= 1;
            }
            position
        };
        (clamp(span.start), clamp(span.end).max(clamp(span.start)))
    }

    pub(super) fn line(self, span: &Range<usize>) -> u32 {
        let (from, _) = self.range(span);
        let lines = self.text.bytes().take(from).filter(|byte| *byte == b'\n').count();
        u32::try_from(lines).unwrap_or(u32::MAX).saturating_add(1)
    }

    pub(super) fn error(self, span: &Range<usize>, message: impl Into<String>) -> ScenarioError {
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
