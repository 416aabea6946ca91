//! Prints lines with color and word wrap on a terminal, or as plain text if the output is a pipe or
//! a file.

use std::io::{IsTerminal as _, Write as _};

use crossterm::terminal;
use tribunal_core::event::Symbol;

use crate::internal::wrap_words;
use crate::output;
use crate::problem::Problem;

/// Text is never wrapped to fewer columns than this.
const WIDTH_MIN: usize = 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Color {
    Plain,
    Faint,
    Good,
    Warning,
    Bad,
}

impl Color {
    pub fn for_mark(mark: Symbol) -> Self {
        match mark {
            Symbol::Crash | Symbol::Lost | Symbol::Refused => Self::Bad,
            Symbol::Fault | Symbol::Cut | Symbol::Clock => Self::Warning,
            Symbol::Elected | Symbol::Back => Self::Good,
            _ => Self::Plain,
        }
    }

    fn ansi_code(self) -> Option<&'static str> {
        match self {
            Self::Plain => None,
            Self::Faint => Some("\x1b[2m"),
            Self::Good => Some("\x1b[32m"),
            Self::Warning => Some("\x1b[33m"),
            Self::Bad => Some("\x1b[31m"),
        }
    }
}

pub struct Printer {
    /// The width of the terminal in columns, or `None` if standard output is not a terminal.
    pub(super) width: Option<usize>,
}

impl Printer {
    pub fn stdout() -> Self {
        let size = terminal::size().ok().filter(|_| std::io::stdout().is_terminal());
        Self { width: size.map(|(width, _)| usize::from(width).max(WIDTH_MIN)) }
    }

    /// Prints each line of `text`.
    pub fn text(&self, color: Color, text: &str) -> Result<(), Problem> {
        text.lines().try_for_each(|line| write(color, &wrap(&output::shown(line), self.width, 2)))
    }

    /// Prints `text` after `prefix`. Wrapped lines are aligned with the start of `text`.
    pub fn row(&self, color: Color, prefix: &str, text: &str) -> Result<(), Problem> {
        let prefix = output::escape_line(prefix);
        write(
            color,
            &wrap(
                &format!("{prefix}{}", output::escape_line(text)),
                self.width,
                prefix.chars().count(),
            ),
        )
    }

    /// Prints a command without wrapping it, so that the user can copy it as one line.
    pub fn command(prefix: &str, command: &str) -> Result<(), Problem> {
        output::line(&format!("{prefix}{}", output::escape_line(command)))
    }
}

fn write(color: Color, rows: &[String]) -> Result<(), Problem> {
    // `anstream` removes the colors if the output is not a terminal or if NO_COLOR is set.
    let mut out = anstream::stdout().lock();
    output::check_write(rows.iter().try_for_each(|row| match color.ansi_code() {
        Some(code) => writeln!(out, "{code}{row}\x1b[0m"),
        None => writeln!(out, "{row}"),
    }))
}

/// Breaks a line between words. A word that is longer than the width is left for the terminal to
/// break.
pub(super) fn wrap(line: &str, width: Option<usize>, indent: usize) -> Vec<String> {
    let Some(width) = width else { return vec![line.trim_end().to_owned()] };
    let indent = indent.min(width / 2);
    // Only the first space after a word separates it. Further spaces align columns, so they stay.
    let mut previous = ' ';
    let ends_word = |ch| std::mem::replace(&mut previous, ch) != ' ' && ch == ' ';
    let words: Vec<_> = line.trim_end().split(ends_word).collect();
    let mut rows = wrap_words(&words, &[width, width - indent], |word| word.chars().count());
    for row in rows.iter_mut().skip(1) {
        *row = " ".repeat(indent) + row.trim_start();
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_long_lines_only_on_terminal() {
        let line = "  Cause  With acks=1, the leader responds before any follower has the record.";
        assert_eq!(
            wrap(line, Some(50), 9),
            [
                "  Cause  With acks=1, the leader responds before",
                "         any follower has the record."
            ]
        );
        assert_eq!(wrap(line, None, 9), [line]);
    }
}
