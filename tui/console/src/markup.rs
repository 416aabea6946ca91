//! Escapes text for SVG and HTML.

use tribunal_core::trace::keys::is_printable;

/// Escapes the content of an element. A character that XML cannot represent, or that reverses the
/// direction of the following text, is replaced with U+FFFD, so the number of characters on the
/// screen does not change.
pub fn content(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for ch in text.chars() {
        match ch {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '\u{fffe}' | '\u{ffff}' => escaped.push(char::REPLACEMENT_CHARACTER),
            _ if is_printable(ch) || ch == '\n' || ch == '\t' => escaped.push(ch),
            _ => escaped.push(char::REPLACEMENT_CHARACTER),
        }
    }
    escaped
}

/// Like [`content`], but also escapes double quotes, so the result can be used as the value of an
/// attribute.
pub fn attribute(text: &str) -> String {
    content(text).replace('"', "&quot;")
}
