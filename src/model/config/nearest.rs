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
    let left: Vec<char> = left.to_lowercase().chars().take(MAX_LEN).collect();
    let right: Vec<char> = right.to_lowercase().chars().take(MAX_LEN).collect();
    let mut before: Vec<usize> = Vec::new();
    let mut previous_row: Vec<usize> = (0..=right.len()).collect();
    let mut previous = None;
    for (row, character) in left.iter().enumerate() {
        let mut line = vec![row + 1];
        let mut other_before = None;
        for (column, other) in right.iter().enumerate() {
            let at = |line: &[usize], index: usize| line.get(index).copied().unwrap_or(MAX_LEN);
            let replaced = at(&previous_row, column) + usize::from(character != other);
            let mut best =
                replaced.min(at(&previous_row, column + 1) + 1).min(at(&line, column) + 1);
            if previous == Some(other) && other_before == Some(character) && column > 0 {
                best = best.min(at(&before, column - 1) + 1);
            }
            line.push(best);
            other_before = Some(other);
        }
        before = std::mem::replace(&mut previous_row, line);
        previous = Some(character);
    }
    previous_row.last().copied().unwrap_or(0)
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
