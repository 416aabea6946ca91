//! Reads the shell's input from a pipe or from a terminal, where a paste may contain several lines.

use std::collections::VecDeque;
use std::io::{self, BufRead, Cursor, IsTerminal as _, Read as _};

use tribunal_console::problem::Problem;
use tribunal_files::{decode, read_text, with_line_feeds};

use crate::prompt::PromptSession;

use crate::edit::{EditResult, LineEditor};
use std::path::Path;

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
    /// The input, which is opened by the first read.
    input: Option<Box<dyn BufRead>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextLine {
    /// A line of input, without its line ending.
    Line(String),
    /// The line is not valid UTF-8.
    NotText,
    /// The line was skipped because it was longer than [`LINE_MAX`].
    TooLong,
    /// The user pressed Ctrl-C.
    Cancelled,
    End,
}

impl ShellInput {
    pub fn open() -> Result<Self, Problem> {
        if !io::stdin().is_terminal() || !io::stdout().is_terminal() {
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
        Self { input: None }
    }

    /// Reads the next line. Returns an error if the input cannot be read or is not text.
    pub fn read(&mut self) -> Result<NextLine, Problem> {
        let pipe = match &mut self.input {
            Some(input) => input,
            None => self.input.insert(open_input()?),
        };
        let mut bytes = Vec::new();
        pipe.take(LINE_MAX + 1).read_until(b'\n', &mut bytes)?;
        if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > LINE_MAX {
            skip_line(pipe)?;
            return Ok(NextLine::TooLong);
        }
        // No command starts with this byte, and reporting every later line would hide the cause.
        if bytes.first() == Some(&0) {
            return Err(Problem::with_help(
                "the input is binary or UTF-16",
                "pipe the input as UTF-8, or redirect it from a file",
            ));
        }
        Ok(to_line(&bytes))
    }
}

impl NextLine {
    /// Returns the error message for a line that is not valid UTF-8 or is too long.
    pub fn error_message(&self) -> String {
        match self {
            Self::NotText => "this line is not UTF-8 text".to_owned(),
            _ => format!("this line is longer than {} MiB", LINE_MAX >> 20),
        }
    }
}

/// Skips the rest of a line.
fn skip_line(pipe: &mut dyn BufRead) -> Result<(), Problem> {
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

/// Reads a redirected file like any other file. The lines of a pipe are decoded one by one, because
/// its writer may wait for each reply.
fn open_input() -> Result<Box<dyn BufRead>, Problem> {
    if !Path::new("/dev/stdin").is_file() {
        return Ok(Box::new(io::stdin().lock()));
    }
    let text = read_text(io::stdin(), SKIP_MAX)
        .map_err(|error| Problem::new(format!("cannot read the standard input: {error}")))?;
    Ok(Box::new(Cursor::new(with_line_feeds(&text).into_owned())))
}

fn to_line(bytes: &[u8]) -> NextLine {
    match decode(bytes) {
        _ if bytes.is_empty() => NextLine::End,
        Ok(text) => NextLine::Line(text.lines().next().unwrap_or_default().to_owned()),
        Err(_) => NextLine::NotText,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strips_line_endings_and_bom() {
        let line = |text: &str| NextLine::Line(text.to_owned());
        assert_eq!(to_line("\u{feff}status\r\n".as_bytes()), line("status"));
        assert_eq!(to_line(b"a\r\r\n"), line("a\r"));
        assert_eq!(to_line(b"a\xff\n"), NextLine::NotText);
        assert_eq!(to_line(b""), NextLine::End);
    }
}
