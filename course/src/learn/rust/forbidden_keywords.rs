//! Scans an answer for forbidden keywords and macros before it is compiled.

use std::ops::Range;

use super::compiler::NO_STD;

/// The keywords and macro names that could escape the allowed subset of Rust, each with an
/// explanation.
const FORBIDDEN: &[(&str, &str)] = &[
    ("unsafe", "an answer must use only safe Rust"),
    ("extern", NO_STD),
    // A module declaration can load another file.
    ("mod", "an answer must be a single file"),
    ("include", "an answer must be a single file"),
    ("include_str", "an answer must be a single file"),
    ("include_bytes", "an answer must be a single file"),
    ("env", NO_STD),
    ("option_env", NO_STD),
    ("asm", "an answer must use only safe Rust"),
    ("global_asm", "an answer must use only safe Rust"),
];

/// Returns the span, the error message and the explanation for the first forbidden word in `text`.
pub(super) fn find_forbidden(text: &str) -> Option<(Range<usize>, String, &'static str)> {
    let mut found = None;
    for_each_token(text, &mut |range, token| {
        let reason = FORBIDDEN.iter().find(|(known, _)| *known == token).map(|(_, reason)| *reason);
        if let (None, Some(reason)) = (&found, reason) {
            found = Some((range, format!("an answer cannot use `{token}`"), reason));
        }
    });
    found
}

/// Calls `visit` for every word outside comments and string literals.
fn for_each_token(text: &str, visit: &mut impl FnMut(Range<usize>, &str)) {
    let is_word = |ch: char| ch.is_alphanumeric() || ch == '_';
    let mut at = 0;
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let first = rest.chars().next().unwrap_or_default();
        let length = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            block_comment_len(rest)
        } else if first == '"' {
            quoted_literal_len(rest, '"')
        } else if let Some(length) = raw_string_len(rest) {
            length
        } else if first == '\'' {
            // This is either a character literal, such as '"', or a lifetime.
            let mut chars = rest.chars().skip(1);
            let (next, after) = (chars.next(), chars.next());
            if next == Some('\\') || after == Some('\'') {
                quoted_literal_len(rest, '\'')
            } else {
                1
            }
        } else if is_word(first) {
            let length = rest.find(|ch| !is_word(ch)).unwrap_or(rest.len());
            visit(at..at + length, rest.get(..length).unwrap_or_default());
            length
        } else {
            first.len_utf8()
        };
        at += length.max(1);
    }
}

/// Returns the length of a block comment, including any nested comments.
fn block_comment_len(text: &str) -> usize {
    let (mut depth, mut at) = (0_u32, 0);
    while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
        let (change, length) = if rest.starts_with("/*") {
            (1, 2)
        } else if rest.starts_with("*/") {
            (-1, 2)
        } else {
            (0, rest.chars().next().map_or(1, char::len_utf8))
        };
        depth = depth.saturating_add_signed(change);
        at += length;
        if depth == 0 {
            return at;
        }
    }
    text.len()
}

/// Returns the length of a quoted literal, in which `\` escapes the next character.
fn quoted_literal_len(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    for (at, ch) in text.char_indices().skip(1) {
        match ch {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            _ if ch == quote => return at + quote.len_utf8(),
            _ => {}
        }
    }
    text.len()
}

/// Returns the length of a raw string literal such as `r#"…"#`, or `None` if `text` does not start
/// with one.
fn raw_string_len(text: &str) -> Option<usize> {
    let start = ["r", "br", "cr"].iter().find_map(|prefix| text.strip_prefix(prefix))?;
    let hashes = start.chars().take_while(|ch| *ch == '#').count();
    let inner = start.get(hashes..)?.strip_prefix('"')?;
    let end = format!("\"{}", "#".repeat(hashes));
    let before = text.len() - inner.len();
    Some(inner.find(&end).map_or(text.len(), |at| before + at + end.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_keywords_in_comments_and_strings() {
        let allowed = r##"//! unsafe
            /* extern /* mod */ env */ let a = "unsafe \" extern"; let b = r#"mod " env"#; let c = '"'; let d = '\''; fn e<'a>() {}
            let unsafe_looking = modern; "##;
        assert_eq!(find_forbidden(allowed), None);
        for (text, token) in [
            ("let a = 1; unsafe {}", "unsafe"),
            ("'\"'; extern crate std;", "extern"),
            ("\"\" mod x;", "mod"),
        ] {
            let (range, message, _) = find_forbidden(text).expect(text);
            assert!(text.get(range) == Some(token) && message.contains(token), "{text}: {message}");
        }
        assert!(
            find_forbidden("r\"\"; r#unsafe; env!(\"HOME\")")
                .is_some_and(|(_, message, _)| message.contains("`unsafe`"))
        );
    }
}
