//! Formats a metadata record as its `Debug` output without type names, so a new record type needs
//! no code here.

use tribunal_core::ids::BrokerSet;

/// Removes the names of single-value wrapper types from `Debug` output.
pub(super) fn strip_type_names(debug: &str) -> String {
    let mut rest = debug;
    let mut text = String::new();
    while let Some(first) = rest.chars().next() {
        if first == '"' {
            let (quoted, after) = split_quoted(rest);
            text += quoted;
            rest = after;
        } else if first.is_alphabetic() {
            let end =
                rest.find(|ch: char| !ch.is_alphanumeric() && ch != '_').unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            let (replaced, after) = replace_word(word, after);
            text += &replaced;
            rest = after;
        } else {
            text.push(first);
            rest = rest.get(first.len_utf8()..).unwrap_or_default();
        }
    }
    text
}

/// Removes a wrapper type, or the name of a struct inside an enum variant. Returns the text that
/// replaces `word`, and the input that is still to be processed.
fn replace_word<'a>(word: &str, after: &'a str) -> (String, &'a str) {
    let Some(inner) = after.strip_prefix('(') else { return (word.to_owned(), after) };
    let end = closing_paren(inner);
    let (inside, rest) = inner.split_at(end);
    let rest = rest.strip_prefix(')').unwrap_or(rest);
    if word == "BrokerSet"
        && let Ok(bits) = inside.parse()
    {
        return (BrokerSet(bits).to_string(), rest);
    }
    if word == "Some" || inside.chars().all(|ch| ch.is_ascii_digit()) {
        return (strip_type_names(inside), rest);
    }
    let is_struct = inside
        .find(" { ")
        .filter(|at| inside.get(..*at).is_some_and(|name| name.chars().all(char::is_alphanumeric)));
    match is_struct {
        Some(at) => {
            (format!("{word}{}", strip_type_names(inside.get(at..).unwrap_or_default())), rest)
        }
        None => (format!("{word} {}", strip_type_names(inside)), rest),
    }
}

/// Returns the position of the matching closing parenthesis, given that `text` starts just after an
/// opening parenthesis.
fn closing_paren(text: &str) -> usize {
    let mut depth = 1_u32;
    let mut is_quoted = false;
    let mut is_escaped = false;
    for (at, ch) in text.char_indices() {
        match ch {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            '(' if !is_quoted => depth += 1,
            ')' if !is_quoted => {
                depth -= 1;
                if depth == 0 {
                    return at;
                }
            }
            _ => {}
        }
    }
    text.len()
}

/// Splits `text` after its leading quoted string.
fn split_quoted(text: &str) -> (&str, &str) {
    let mut is_escaped = false;
    for (at, ch) in text.char_indices().skip(1) {
        match ch {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => return text.split_at(at + 1),
            _ => {}
        }
    }
    (text, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strips_type_names() {
        let debug = "PartitionChange(PartitionChange { partition: TopicPartition { topic: \
                     TopicId(1), partition: PartitionIndex(0) }, leader: Broker(BrokerId(2)), \
                     isr: Some(BrokerSet(12)) })";
        let plain = "PartitionChange { partition: TopicPartition { topic: 1, partition: 0 }, \
                     leader: Broker 2, isr: {2,3} }";
        assert_eq!(strip_type_names(debug), plain);
    }

    #[test]
    fn quoted_strings_are_unchanged() {
        assert_eq!(
            strip_type_names("Topic(NewTopic { name: \"a (b) \\\" Some(1)\" })"),
            "Topic { name: \"a (b) \\\" Some(1)\" }"
        );
    }
}
