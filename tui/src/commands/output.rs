//! Writes to standard output, which the reading process may close at any time.

use std::borrow::Cow;
use std::io::Write;

use tribunal::trace::keys::is_plain;

use super::ExitVerdict;
use super::problem::Problem;

/// Prints `text` as the entire output of a successful command.
pub(crate) fn print(text: &str) -> Result<ExitVerdict, Problem> {
    line(text)?;
    Ok(ExitVerdict::Met)
}

pub(crate) fn line(text: &str) -> Result<(), Problem> {
    let mut out = std::io::stdout().lock();
    out.write_all(shown(text.trim_end()).as_bytes())?;
    out.write_all(b"\n")?;
    out.flush()?;
    Ok(())
}

/// Escapes control characters, so that user-supplied text cannot control the terminal.
pub(crate) fn shown(text: &str) -> Cow<'_, str> {
    let is_harmless = |letter: char| is_plain(letter) || letter == '\n' || letter == '\t';
    if text.chars().all(is_harmless) {
        return Cow::Borrowed(text);
    }
    let escape = |letter: char| if is_harmless(letter) { letter.to_string() } else { letter.escape_default().to_string() };
    Cow::Owned(text.chars().map(escape).collect())
}

/// Escapes control characters and line breaks, so that a record key cannot imitate a line of the verdict.
pub(crate) fn in_line(text: &str) -> Cow<'_, str> {
    if text.chars().all(is_plain) {
        return Cow::Borrowed(text);
    }
    let escape = |letter: char| if is_plain(letter) { letter.to_string() } else { letter.escape_default().to_string() };
    Cow::Owned(text.chars().map(escape).collect())
}
