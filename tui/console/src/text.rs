//! Wraps text, and estimates how long it takes to read.

use crate::internal::wrap_words;

/// A caption is shown for at least `BASE_READING_MS` milliseconds plus `READING_MS_PER_CHAR`
/// milliseconds per character.
const BASE_READING_MS: i64 = 500;
const READING_MS_PER_CHAR: i64 = 50;

/// Wraps text into lines of at most `max_width` columns, breaking at spaces where possible.
#[must_use]
pub fn wrapped(text: &str, max_width: i32) -> Vec<String> {
    let max_width = usize::try_from(max_width).unwrap_or(0).max(1);
    let mut words = Vec::new();
    for mut word in text.split_whitespace() {
        while let Some((end, _)) = word.char_indices().nth(max_width) {
            let (full_line, rest) = word.split_at(end);
            words.push(full_line);
            word = rest;
        }
        words.push(word);
    }
    wrap_words(&words, &[max_width], |word| word.chars().count())
}

/// Returns the minimum time for which a caption is shown, in milliseconds.
pub fn reading_time(caption: &str) -> i64 {
    BASE_READING_MS + READING_MS_PER_CHAR * i64::try_from(caption.chars().count()).unwrap_or(0)
}
