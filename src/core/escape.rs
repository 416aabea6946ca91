//! Escapes user-supplied text for terminals and shells.

use std::borrow::Cow;

use crate::event::keys::is_printable;
pub use crate::trace::internal::quoted;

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
