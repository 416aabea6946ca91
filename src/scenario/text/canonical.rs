//! The canonical text of a scenario, as stored in a trace. Comments, blank lines, the byte order
//! mark, Windows line endings, the guide and `[lesson]` are removed. As a result, files that differ
//! only in these respects have the same fingerprint.

use tribunal_files::{decode, with_line_feeds};

/// Gives text from any source, such as `include_str!`, the form of a file that has been read.
pub(crate) fn normalized(text: &str) -> String {
    let decoded = decode(text.as_bytes()).expect("a string is valid UTF-8");
    with_line_feeds(&decoded).into_owned()
}

/// Returns the part of a scenario's text that affects its runs.
#[doc(hidden)]
pub fn run_text(text: &str) -> String {
    let text = without_comments(text);
    if text.contains("guide") || text.contains("lesson") { without_guide(&text) } else { text }
}

/// Removes `[lesson]` and the `[[guide]]` tables from scenario text. The text must contain no
/// comments.
fn without_guide(text: &str) -> String {
    let (mut output, mut rest) = (String::with_capacity(text.len()), text);
    // Track which table the following keys belong to. Before the first header, keys belong to the
    // root table.
    let (mut is_root, mut is_in_guide) = (true, false);
    while !rest.is_empty() {
        let (statement, after) = rest.split_at(statement_end(rest));
        rest = after;
        let is_header = statement.trim_start().starts_with('[');
        let is_named_guide = matches!(first_key(statement), "guide" | "lesson");
        if is_header {
            (is_root, is_in_guide) = (false, is_named_guide);
        }
        // `guide = [ … ]` is the inline form of the same list.
        let is_guide = is_in_guide || (is_root && is_named_guide);
        if !is_guide {
            output.push_str(statement);
        }
    }
    output
}

/// Returns the end of the first table header or key-value pair in `text`, including its line
/// ending.
fn statement_end(text: &str) -> usize {
    let (mut position, mut depth) = (0, 0_usize);
    while let Some(ch) = text.get(position..).and_then(|rest| rest.chars().next()) {
        match ch {
            '"' | '\'' => {
                position += string_literal(text.get(position..).unwrap_or_default(), ch).len();
                continue;
            }
            '[' | '{' => depth += 1,
            ']' | '}' => depth = depth.saturating_sub(1),
            '\n' if depth == 0 => return position + 1,
            _ => {}
        }
        position += ch.len_utf8();
        position += plain_length(text, position);
    }
    text.len()
}

/// Returns the number of bytes from `start` to the next character that can begin or end a string, a
/// comment, a list, a table or a line. Skipping those bytes is much faster than decoding them.
fn plain_length(text: &str, start: usize) -> usize {
    let bytes = text.as_bytes().get(start..).unwrap_or_default();
    let mut rest = bytes;
    while let [byte, after @ ..] = rest
        && !matches!(byte, b'"' | b'\'' | b'\\' | b'#' | b'[' | b']' | b'{' | b'}' | b'\n')
    {
        rest = after;
    }
    bytes.len() - rest.len()
}

/// Returns the first component of a statement's key. For example, the result is `guide` for
/// `[[guide]]`, `[guide.try]` and `"guide" = []`.
fn first_key(statement: &str) -> &str {
    let key = statement.trim_start().trim_start_matches('[').trim_start();
    match key.chars().next() {
        Some(quote @ ('"' | '\'')) => string_literal(key, quote).trim_matches(quote),
        _ => key.split(['.', ']', '=', ' ', '\t', '\n']).next().unwrap_or_default(),
    }
}

/// Normalizes the text and removes comments, blank lines and trailing whitespace outside of
/// strings.
fn without_comments(text: &str) -> String {
    let text = normalized(text);
    let mut output = String::with_capacity(text.len());
    let mut rest: &str = &text;
    while let Some(ch) = rest.chars().next() {
        let part = match ch {
            '"' | '\'' => string_literal(rest, ch),
            // This `#` must start a comment, because the previous match arm consumes entire string
            // literals.
            '#' => {
                rest = rest.find('\n').and_then(|end| rest.get(end..)).unwrap_or_default();
                continue;
            }
            '\n' => {
                output.truncate(output.trim_end_matches([' ', '\t', '\n']).len());
                "\n"
            }
            _ => rest.get(..ch.len_utf8() + plain_length(rest, ch.len_utf8())).unwrap_or_default(),
        };
        if !(part == "\n" && output.is_empty()) {
            output.push_str(part);
        }
        rest = rest.get(part.len()..).unwrap_or_default();
    }
    output.truncate(output.trim_end().len());
    output.push('\n');
    output
}

/// Returns the string literal at the start of `text`, including its single, double or triple
/// quotes. Returns all of `text` if the string is unterminated.
fn string_literal(text: &str, quote: char) -> &str {
    let triple_quote = [quote; 3].iter().collect::<String>();
    let delimiter = if text.starts_with(&triple_quote) { triple_quote } else { quote.to_string() };
    let mut position = delimiter.len();
    while let Some(rest) = text.get(position..).filter(|rest| !rest.is_empty()) {
        if rest.starts_with(&delimiter) {
            let end = position + delimiter.len();
            // The content of a triple-quoted string may end with one or two quote characters.
            let extra_quotes = text
                .get(end..)
                .unwrap_or_default()
                .chars()
                .take_while(|ch| delimiter.len() == 3 && *ch == quote)
                .count();
            return text.get(..end + extra_quotes.min(2)).unwrap_or(text);
        }
        // A backslash is not an escape character in a literal string ('…').
        let is_escape = quote == '"' && rest.starts_with('\\');
        position +=
            rest.chars().take(if is_escape { 2 } else { 1 }).map(char::len_utf8).sum::<usize>();
        position += plain_length(text, position);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_comments_line_endings_and_bom() {
        let plain = "name = \"a # b\" \nx = 'c # d'\n[cluster]\nbrokers = 1\n";
        let commented = "\u{feff}# head\r\n\r\nname = \"a # b\" # why\r\nx = 'c # d'\r\n  \r\n\
                         [cluster]# \"one\r\nbrokers = 1\r\n# end";
        assert_eq!(without_comments(plain), without_comments(commented));
        assert_eq!(
            without_comments(plain),
            "name = \"a # b\"\nx = 'c # d'\n[cluster]\nbrokers = 1\n"
        );
    }

    #[test]
    fn canonical_scenario_text_excludes_guide_and_lesson_tables() {
        let plain = "name = \"a\"\n[cluster]\nbrokers = 1\n[[faults]]\nat = \"1s\"\n\
                     cut = [\n  \"b1\",\n  [\"b2\"]]\n";
        let (head, tail) =
            plain.split_at(plain.find("[[faults]]").expect("the scenario has a fault"));
        for guide in [
            "[[guide]]\nat = \"1s\"\ntext = \"[[faults]]\"\n",
            "[[guide]] # one\nat = \"1s\"\ntext = \"\"\"\n[expect]\n\"\"\"\ntry = { a = [\n[1],\n\
             ] }\n\n[[ \"guide\" ]]\nat = \"2s\"\n",
            "[[guide]]\nat = \"1s\"\n[guide.try]\nacks = \"all\"\n",
            "[lesson]\ntitle = \"One\"\nlayers = [\n\"keys\"]\n",
        ] {
            assert_eq!(run_text(&format!("{head}{guide}{tail}")), plain, "{guide}");
            assert_eq!(run_text(&format!("{head}{tail}{guide}")), plain, "{guide}");
        }
        let inline = format!("guide = [\n  {{ at = \"1s\", text = \"]\" }},\n]\n{plain}");
        assert_eq!(run_text(&inline), plain);
        let other = "[cluster]\nguide = 1\n[guided]\nx = 1\n";
        assert_eq!(run_text(other), other, "only the `guide` array counts as a guide");
    }

    #[test]
    fn preserves_quoted_text() {
        let text = "a = \"\"\"\n# no comment\n\n \"quoted\" \\\"\"\"\"\"\nb = \"\\\" # x\"\n\
                    c = '''\n#\n'''\nd = \"\"\n";
        assert_eq!(without_comments(text), text);
        assert_eq!(without_comments("a = \"never # closed"), "a = \"never # closed\n");
    }
}
