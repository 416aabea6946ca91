//! Splits a line into words like a POSIX shell. Whitespace separates words unless it is quoted or
//! escaped with a backslash.

use super::error::CommandError;

/// Splits a line into words and drops any trailing comment. Returns an error if a quote is not
/// closed.
pub(super) fn split(line: &str) -> Result<Vec<String>, CommandError> {
    let line = line.trim_end_matches('\r');
    // A backslash at the end of a line is a continuation that nothing follows.
    let words = shlex::split(line).or_else(|| shlex::split(line.strip_suffix('\\')?));
    words.ok_or_else(|| {
        let quote = if shlex::split(&format!("{line} '")).is_some() { '\'' } else { '"' };
        CommandError::invalid(format!("missing closing quote ({quote})"))
    })
}

/// Splits a line into words as the shell does. Returns `None` if a quote is not closed.
#[must_use]
pub fn split_words(line: &str) -> Option<Vec<String>> {
    split(line).ok()
}

/// Removes a trailing here-document operator (`<<EOF`, `<<-EOF` or `<< 'EOF'`) from a line. Returns
/// the rest of the line and the delimiter.
pub(super) fn here_document(line: &str) -> (&str, Option<String>) {
    // `<<<` is a different operator, and `<<` inside quotes is not an operator at all.
    let operator = line
        .rsplit_once("<<")
        .filter(|(before, _)| !before.ends_with('<') && split(before).is_ok());
    let Some((before, word)) = operator else { return (line, None) };
    let word = word.strip_prefix('-').unwrap_or(word).trim();
    let word = ['\'', '"']
        .iter()
        .find_map(|quote| word.strip_prefix(*quote)?.strip_suffix(*quote))
        .unwrap_or(word);
    let is_delimiter = !word.is_empty() && word.chars().all(|ch| ch.is_alphanumeric() || ch == '_');
    if is_delimiter { (before, Some(word.to_owned())) } else { (line, None) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        split(line).unwrap_or_default()
    }

    #[test]
    fn parses_trailing_here_document_operator() {
        let delimiter = |line| here_document(line).1;
        assert_eq!(here_document("produce t <<EOF"), ("produce t ", Some("EOF".to_owned())));
        assert_eq!(delimiter("x <<-'END'"), Some("END".to_owned()));
        assert_eq!(delimiter("x << END"), Some("END".to_owned()));
        for none in ["x", "x <<< word", "x 'a <<EOF'", "x a << b c", "x <<"] {
            assert_eq!(here_document(none), (none, None));
        }
    }

    #[test]
    fn quotes_keep_words_together() {
        assert_eq!(
            words("produce payments --key Alice \"Made a payment of $200 to Bob\"").len(),
            5
        );
        assert_eq!(words(r#"a'b c'd "" "x\"y" z\ w # no more"#), ["ab cd", "", "x\"y", "z w"]);
        assert_eq!(words("it#is one"), ["it#is", "one"]);
        assert_eq!(words("a b \\\r"), ["a", "b"]);
        for (line, quote) in [("a \"it's", '"'), ("a 'b\"", '\'')] {
            assert_eq!(
                split(line).expect_err("the line has an unclosed quote").to_string(),
                format!("ERROR INVALID_REQUEST: missing closing quote ({quote})")
            );
        }
        assert!(words("   ").is_empty());
    }
}
