//! Suggestions for misspelled words.

/// Returns the word with the smallest edit distance to `input`, or `None` if no word is close
/// enough. An edit inserts, deletes or replaces a character, or swaps two adjacent characters.
#[must_use]
#[doc(hidden)]
pub fn nearest<'a>(input: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let limit = input.chars().count() / 3 + 1;
    let close_matches = candidates
        .into_iter()
        .map(|candidate| (distance(input, candidate), candidate))
        .min_by_key(|(edits, _)| *edits);
    close_matches.filter(|(edits, _)| *edits <= limit).map(|(_, candidate)| candidate)
}

/// Returns the case-insensitive optimal string alignment distance. Only the first 96 characters are
/// compared.
fn distance(left: &str, right: &str) -> usize {
    const MAX_LEN: usize = 96;
    let normalize = |word: &str| word.to_lowercase().chars().take(MAX_LEN).collect::<String>();
    strsim::osa_distance(&normalize(left), &normalize(right))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_close_matches() {
        let candidates = ["acks", "linger.ms", "batch.size", "retries"];
        assert_eq!(nearest("ack", candidates), Some("acks"));
        assert_eq!(nearest("linger_ms", candidates), Some("linger.ms"));
        assert_eq!(nearest("bacth.size", candidates), Some("batch.size"));
        assert_eq!(nearest("RETRIES", candidates), Some("retries"));
        assert_eq!(nearest("completely.else", candidates), None);
        assert_eq!(nearest("", candidates), None);
        assert_eq!(distance("ab", "ba"), 1);
        assert_eq!(distance("abc", ""), 3);
    }
}
