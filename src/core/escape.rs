//! Escapes user-supplied text for terminals and shells.

use std::borrow::Cow;

use crate::event::keys::is_printable;

/// Escapes control characters, so that user-supplied text cannot control the terminal. Escaping
/// keeps a JSON document valid.
pub fn shown(text: &str) -> Cow<'_, str> {
    let is_harmless = |letter: char| is_printable(letter) || letter == '\n' || letter == '\t';
    if text.chars().all(is_harmless) {
        return Cow::Borrowed(text);
    }
    let escape = |letter: char| match letter {
        _ if is_harmless(letter) => letter.to_string(),
        '\0'..' ' => letter.escape_default().to_string(),
        // A JSON string may contain the remaining characters unescaped, so they need an escape
        // sequence that JSON accepts.
        _ => format!("\\u{:04x}", u32::from(letter)),
    };
    Cow::Owned(text.chars().map(escape).collect())
}

/// Quotes an argument for a shell. Only text that contains a NUL character cannot be quoted, and
/// command-line arguments never contain NUL.
#[must_use]
pub fn quoted(argument: &str) -> Cow<'_, str> {
    // `KEY=VALUE` needs no quoting unless it is the first word of a command.
    let is_plain = |sign: char| sign.is_ascii_alphanumeric() || "-_./=:,@%+".contains(sign);
    if !argument.is_empty() && argument.chars().all(is_plain) {
        return Cow::Borrowed(argument);
    }
    shlex::try_quote(argument).unwrap_or(Cow::Borrowed(argument))
}
