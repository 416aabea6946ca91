//! Formats the key, the headers and the value of a record for reading.

use tribunal_core::event::keys::is_printable;
use tribunal_core::ids::Digest;
use tribunal_core::internal::{Note, NoteContent, RecordHeaders};

/// The number of bytes of a key, a header or a value that are shown.
const BYTES_MAX: usize = 64 << 10;
/// The depth up to which JSON is indented.
const DEPTH_MAX: usize = 16;

/// Returns the latest headers that were sent with a record, and their note.
pub(crate) fn find_headers<'n>(
    notes: impl DoubleEndedIterator<Item = &'n Note>,
    digest: Digest,
) -> Option<(&'n Note, &'n RecordHeaders)> {
    notes.rev().find_map(|note| match &note.content {
        NoteContent::Headers(headers) if headers.digest == digest => Some((note, &**headers)),
        _ => None,
    })
}

/// Returns text as it is, and any other byte as an escape such as `\x00`.
pub(crate) fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.get(..BYTES_MAX).unwrap_or(bytes).utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\\' => text.push_str("\\\\"),
                _ if is_printable(character) => text.push(character),
                _ => text.push_str(&character.to_string().as_bytes().escape_ascii().to_string()),
            }
        }
        text.push_str(&chunk.invalid().escape_ascii().to_string());
    }
    if bytes.len() > BYTES_MAX {
        text.push_str(&format!("… ({} more bytes)", bytes.len() - BYTES_MAX));
    }
    text
}

/// Returns the lines of a value: indented if the value is a JSON object or array, and otherwise one
/// escaped line.
pub(crate) fn value_lines(bytes: &[u8]) -> Vec<String> {
    let text = str::from_utf8(bytes).ok().filter(|_| bytes.len() <= BYTES_MAX);
    let is_json = |text: &&str| {
        text.trim_start().starts_with(['{', '['])
            && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok()
    };
    text.filter(is_json).map_or_else(|| vec![escaped(bytes)], indented)
}

/// Indents valid JSON. A round trip through a parser would sort the keys, drop repeated ones and
/// round the numbers, so that the screen would not show what the application has sent.
fn indented(json: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    let (mut depth, mut is_in_string, mut is_escaped) = (0_usize, false, false);
    let mut next_line = |line: &mut String, depth: usize| {
        lines.push(std::mem::replace(line, "  ".repeat(depth.min(DEPTH_MAX))));
    };
    let mut previous = ' ';
    for character in json.chars() {
        if is_in_string {
            is_in_string = is_escaped || character != '"';
            is_escaped = !is_escaped && character == '\\';
            match is_printable(character) {
                true => line.push(character),
                false => line.push_str(&format!("\\u{:04x}", u32::from(character))),
            }
            continue;
        }
        if character.is_whitespace() {
            continue;
        }
        let (has_opened, closes) = (matches!(previous, '{' | '['), matches!(character, '}' | ']'));
        depth -= usize::from(closes);
        // An empty object or array stays on one line.
        if has_opened != closes || previous == ',' {
            next_line(&mut line, depth);
        }
        depth += usize::from(matches!(character, '{' | '['));
        line.push(character);
        line.extend((character == ':').then_some(' '));
        (is_in_string, previous) = (character == '"', character);
    }
    next_line(&mut line, 0);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_its_order_and_its_numbers() {
        let lines = value_lines(br#"{"z":1.50, "a":[{},"x,\"}"],"z":null}"#);
        let expected = [
            "{",
            r#"  "z": 1.50,"#,
            r#"  "a": ["#,
            "    {},",
            r#"    "x,\"}""#,
            "  ],",
            r#"  "z": null"#,
            "}",
        ];
        assert_eq!(lines, expected);
    }

    #[test]
    fn other_bytes_are_escaped() {
        assert_eq!(
            value_lines(b"\0\x01caf\xc3\xa9\xff\x1b[2J\\\n"),
            [r"\x00\x01café\xff\x1b[2J\\\n"]
        );
        assert_eq!(value_lines(b"{\"cut\": "), ["{\"cut\": "]);
        assert_eq!(value_lines("[\"\u{202e}\"]".as_bytes()), ["[", r#"  "\u202e""#, "]"]);
    }
}
