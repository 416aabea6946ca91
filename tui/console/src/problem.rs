//! The exit status of a command, and the errors caused by invalid input, which make the program
//! exit with status 2.

use std::fmt::Display;
use std::io::Write as _;
use std::ops::Range;
use std::path::Path;

use annotate_snippets::{AnnotationKind, Group, Level, Renderer, Snippet};
use tribunal_core::scenario::{Scenario, ScenarioError};
use tribunal_core::trace::keys::is_printable;
use tribunal_core::{Verdict, VerdictStatus};
use tribunal_serve::SetupError;

use crate::files::PathError;
use crate::output::shown;
use crate::text::wrapped;

/// The width at which the messages around a source snippet are wrapped.
const COLUMNS: i32 = 96;

/// The exit status of a command that had valid input. A worse result is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExitVerdict {
    /// Exit status 0.
    Met,
    /// Exit status 3.
    Undecided,
    /// Exit status 1.
    NotMet,
}

impl From<VerdictStatus> for ExitVerdict {
    fn from(status: VerdictStatus) -> Self {
        match status {
            VerdictStatus::Passed => Self::Met,
            VerdictStatus::NoVerdict => Self::Undecided,
            _ => Self::NotMet,
        }
    }
}

impl From<&Verdict> for ExitVerdict {
    fn from(verdict: &Verdict) -> Self {
        verdict.status().into()
    }
}

#[derive(Debug)]
pub enum Problem {
    /// An error at a specific location in a scenario, a setting or a fault.
    Scenario {
        message: String,
        file: String,
        text: String,
        at: Range<usize>,
        help: Option<String>,
    },
    Other {
        message: String,
        help: Option<String>,
    },
    /// All errors of one scenario file.
    Several(Vec<Self>),
    /// The process that reads the output has closed the pipe, as in `tribunal run … | head`. No
    /// message is printed. A command that only prints text exits with status 0, and any other
    /// command exits with status 141.
    ClosedPipe,
}

impl Problem {
    pub fn new(message: impl Into<String>) -> Self {
        Self::Other { message: message.into(), help: None }
    }

    pub fn with_help(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Other { message: message.into(), help: Some(help.into()) }
    }

    pub fn cannot_read(path: &Path, error: impl Display) -> Self {
        Self::new(format!("cannot read {}: {error}", path.display()))
    }

    pub fn cannot_write(path: &Path, error: impl Display) -> Self {
        Self::new(format!("cannot write {}: {error}", path.display()))
    }

    /// Prints the error to standard error, in color if the terminal supports it.
    pub fn print(&self) {
        let _ = writeln!(anstream::stderr(), "{}", self.report());
    }

    /// Returns what [`Problem::print`] prints, without color.
    pub fn plain_text(&self) -> String {
        anstream::adapter::strip_str(&self.report()).to_string()
    }

    fn report(&self) -> String {
        let (message, help) = match self {
            Self::Scenario { message, help, .. } | Self::Other { message, help } => {
                (message.as_str(), help)
            }
            Self::Several(problems) => {
                return problems.iter().map(Self::report).collect::<Vec<_>>().join("\n\n");
            }
            Self::ClosedPipe => ("standard output was closed", &None),
        };
        let mut report = Group::with_title(Level::ERROR.primary_title(wrap_lines(message)));
        if let Self::Scenario { file, text, at, .. } = self {
            let annotation = AnnotationKind::Primary.span(at.clone()).label("here");
            report = report.element(Snippet::source(text).path(file).annotation(annotation));
        }
        if let Some(help) = help {
            report = report.element(Level::HELP.message(wrap_lines(help)));
        }
        Renderer::styled().render(&[report])
    }
}

impl From<ScenarioError> for Problem {
    fn from(error: ScenarioError) -> Self {
        let all = Scenario::errors(&error.source_text, &error.file);
        // If the error is in an option such as `--set`, its text is not a scenario, and so the list
        // starts with another error.
        let is_in_file = all.len() > 1 && all.first() == Some(&error);
        if is_in_file {
            Self::Several(all.into_iter().map(Self::with_location).collect())
        } else {
            Self::with_location(error)
        }
    }
}

impl Problem {
    fn with_location(error: ScenarioError) -> Self {
        let location = format!("{}:{}:{}", error.file, error.line, error.column);
        if error.source_text.is_empty() {
            return Self::Other {
                message: format!("{}: {}", error.file, error.message),
                help: error.help,
            };
        }
        let (start, end) = error.span;
        // Replace each byte of a control character with `?`, because the span is measured in bytes.
        let sanitize = |ch: char| {
            let is_harmless = is_printable(ch) || ch == '\n' || ch == '\t';
            match ch {
                // A carriage return is part of a Windows line ending.
                '\r' => " ".to_owned(),
                _ if is_harmless => ch.to_string(),
                _ => "?".repeat(ch.len_utf8()),
            }
        };
        let text: String = error.source_text.chars().map(sanitize).collect();
        Self::Scenario {
            message: shown(&format!("{location}: {}", error.message)).into_owned(),
            file: shown(&error.file).into_owned(),
            // If the file ends unexpectedly, the span lies beyond its last byte.
            at: start.min(text.len())..end.clamp(start, text.len().max(start)).min(text.len()),
            text,
            help: error.help.map(|help| shown(&help).into_owned()),
        }
    }
}

impl From<PathError> for Problem {
    fn from(error: PathError) -> Self {
        match &error {
            PathError::Conflict { option, .. } => {
                Self::with_help(error.to_string(), format!("choose a different path for {option}"))
            }
            PathError::Unwritable { .. } => Self::new(error.to_string()),
        }
    }
}

impl From<SetupError> for Problem {
    fn from(error: SetupError) -> Self {
        match error {
            SetupError::Scenario(error) => error.into(),
            SetupError::Other { message, help } => Self::Other { message, help },
            other => Self::new(other.to_string()),
        }
    }
}

impl From<std::io::Error> for Problem {
    fn from(error: std::io::Error) -> Self {
        if error.kind() == std::io::ErrorKind::BrokenPipe {
            Self::ClosedPipe
        } else {
            Self::new(error.to_string())
        }
    }
}

/// Wraps `text` at spaces and preserves its existing line breaks.
fn wrap_lines(text: &str) -> String {
    shown(text).lines().flat_map(|line| wrapped(line, COLUMNS)).collect::<Vec<_>>().join("\n")
}
