//! Reads the shell's input from a pipe or from a terminal, where a paste may contain several lines.

use std::collections::VecDeque;
use std::io::{BufRead as _, IsTerminal as _, Read as _, StdinLock};

use tribunal_console::problem::Problem;

use crate::prompt::PromptSession;

use crate::edit::{EditResult, LineEditor};

/// The maximum length of a line, in bytes. The limit equals the maximum size of a scenario file,
/// because a session could not be saved if it produced a larger record.
pub const LINE_MAX: u64 = 16 << 20;
/// The maximum number of bytes to skip in an overlong line. Beyond this limit, the input is treated
/// as binary data, such as a disk image.
const SKIP_MAX: u64 = 1 << 30;

pub enum ShellInput {
    Terminal {
        editor: Box<LineEditor>,
        /// The remaining lines of a paste.
        pasted: VecDeque<String>,
    },
    Pipe(PipedLines),
}

/// A reader for lines from a pipe or a file.
pub struct PipedLines {
    pipe: StdinLock<'static>,
    has_started: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextLine {
    /// A line of input, without its line ending.
    Line(String),
    /// The line contains invalid UTF-8 at this zero-based byte offset.
    NotText(usize),
    /// The line was skipped because it was longer than [`LINE_MAX`].
    TooLong,
    /// The user pressed Ctrl-C.
    Cancelled,
    End,
}

impl ShellInput {
    pub fn open() -> Result<Self, Problem> {
        if !std::io::stdin().is_terminal() || !std::io::stdout().is_terminal() {
            return Ok(Self::Pipe(PipedLines::open()));
        }
        let editor = LineEditor::open().map_err(|error| Problem::new(error.to_string()))?;
        Ok(Self::Terminal { editor: Box::new(editor), pasted: VecDeque::new() })
    }

    pub fn is_terminal(&self) -> bool {
        matches!(self, Self::Terminal { .. })
    }

    /// Returns whether the next line has yet to be typed or pasted by the user.
    pub fn waits_for_user(&self) -> bool {
        matches!(self, Self::Terminal { pasted, .. } if pasted.is_empty())
    }

    /// Reads the next line. Returns an error if the input cannot be read or is not text.
    pub fn read(&mut self, session: &PromptSession) -> Result<NextLine, Problem> {
        match self {
            Self::Pipe(lines) => lines.read(),
            Self::Terminal { editor, pasted } => {
                if pasted.is_empty() {
                    let edited = editor.read(&session.prompt(), session.completer());
                    match edited.map_err(|error| Problem::new(error.to_string()))? {
                        EditResult::Line(line) => {
                            pasted.extend(line.split('\n').map(str::to_owned));
                        }
                        EditResult::Cancelled => return Ok(NextLine::Cancelled),
                        EditResult::End => return Ok(NextLine::End),
                    }
                }
                Ok(pasted.pop_front().map_or(NextLine::End, NextLine::Line))
            }
        }
    }
}

impl PipedLines {
    pub fn open() -> Self {
        Self { pipe: std::io::stdin().lock(), has_started: false }
    }

    /// Reads the next line. Returns an error if the input cannot be read or is not text.
    pub fn read(&mut self) -> Result<NextLine, Problem> {
        let Self { pipe, has_started } = self;
        let mut bytes = Vec::new();
        pipe.take(LINE_MAX + 1).read_until(b'\n', &mut bytes)?;
        if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > LINE_MAX {
            skip_line(pipe)?;
            return Ok(NextLine::TooLong);
        }
        let is_first = !std::mem::replace(has_started, true);
        if is_first && (bytes.starts_with(&[0xff, 0xfe]) || bytes.starts_with(&[0xfe, 0xff])) {
            return Err(Problem::with_help(
                "the input is encoded as UTF-16",
                "save the input as UTF-8, with or without a byte order mark",
            ));
        }
        Ok(decode(bytes, is_first))
    }
}

impl NextLine {
    /// Returns the error message for a line that is not valid UTF-8 or is too long.
    pub fn error_message(&self) -> String {
        match self {
            Self::NotText(byte) => format!("this line is not UTF-8 text: byte {byte} is invalid"),
            _ => format!("this line is longer than {} MiB", LINE_MAX >> 20),
        }
    }
}

/// Skips the rest of a line.
fn skip_line(pipe: &mut StdinLock<'_>) -> Result<(), Problem> {
    let mut skipped = 0;
    while skipped < SKIP_MAX {
        let mut part = Vec::new();
        let count = pipe.take(1 << 16).read_until(b'\n', &mut part)?;
        if count == 0 || part.ends_with(b"\n") {
            return Ok(());
        }
        skipped += u64::try_from(count).unwrap_or(u64::MAX);
    }
    Err(Problem::new("the input does not appear to be text: a line is longer than 1 GiB"))
}

/// Decodes a line as UTF-8. The Unix or Windows line ending is removed, as is a byte order mark on
/// the first line.
fn decode(bytes: Vec<u8>, is_first: bool) -> NextLine {
    if bytes.is_empty() {
        return NextLine::End;
    }
    let line = match String::from_utf8(bytes) {
        Ok(line) => line,
        Err(error) => return NextLine::NotText(error.utf8_error().valid_up_to()),
    };
    let line = line.strip_suffix('\n').unwrap_or(&line);
    let line = line.strip_suffix('\r').unwrap_or(line);
    NextLine::Line(
        if is_first { line.strip_prefix('\u{feff}').unwrap_or(line) } else { line }.to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strips_line_endings_and_bom() {
        let line = |text: &str| NextLine::Line(text.to_owned());
        assert_eq!(decode("\u{feff}status\r\n".into(), true), line("status"));
        assert_eq!(
            decode("\u{feff}a".into(), false),
            line("\u{feff}a"),
            "a byte order mark is kept after the first line"
        );
        assert_eq!(decode("a\r\r\n".into(), false), line("a\r"));
        assert_eq!(decode(vec![b'a', 0xff, b'\n'], false), NextLine::NotText(1));
        assert_eq!(decode(Vec::new(), false), NextLine::End);
    }
}
