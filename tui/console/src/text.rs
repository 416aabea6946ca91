//! Wraps text, and estimates how long it takes to read.

use crate::internal::wrap_words;

/// A caption is shown for at least `BASE_READING_MS` milliseconds plus `READING_MS_PER_CHAR`
/// milliseconds per character.
const BASE_READING_MS: i64 = 500;
const READING_MS_PER_CHAR: i64 = 50;

/// Returns whether a character takes two columns. A screen gives any other character one column.
#[doc(hidden)]
#[must_use]
pub fn is_wide(glyph: char) -> bool {
    glyph >= '\u{1100}' && unicode_width::UnicodeWidthChar::width(glyph) == Some(2)
}

/// Returns the number of columns that a text takes on a screen.
#[doc(hidden)]
#[must_use]
pub fn columns(text: &str) -> usize {
    if text.is_ascii() {
        text.len()
    } else {
        text.chars().map(|it| 1 + usize::from(is_wide(it))).sum()
    }
}

/// Returns the longest start of a text that fits in a number of columns.
#[doc(hidden)]
#[must_use]
pub fn fitting(text: &str, max_width: usize) -> &str {
    let mut used = 0;
    let overflow = text.char_indices().find(|(_, glyph)| {
        used += 1 + usize::from(is_wide(*glyph));
        used > max_width
    });
    overflow.map_or(text, |(end, _)| text.split_at(end).0)
}

/// Wraps text into lines of at most `max_width` columns, breaking at spaces where possible. A number
/// stays with its unit of time.
#[must_use]
pub fn wrapped(text: &str, max_width: i32) -> Vec<String> {
    let max_width = usize::try_from(max_width).unwrap_or(0).max(1);
    let mut words = Vec::new();
    for mut word in words_with_units(text, max_width) {
        while fitting(word, max_width).len() < word.len() {
            // A line has at least one character, even if that is too wide.
            let first = word.chars().next().map_or(0, char::len_utf8);
            let (full_line, rest) = word.split_at(fitting(word, max_width).len().max(first));
            words.push(full_line);
            word = rest;
        }
        words.extend(Some(word).filter(|it| !it.is_empty()));
    }
    wrap_words(&words, &[max_width], columns)
}

/// Splits a text at its whitespace, except within a time such as `2.5 s` that fits in a line.
fn words_with_units(text: &str, max_width: usize) -> Vec<&str> {
    let (mut words, mut rest) = (Vec::new(), text.trim_start());
    let word_length = |text: &str| text.find(char::is_whitespace).unwrap_or(text.len());
    while !rest.is_empty() {
        let mut length = word_length(rest);
        let (word, after) = rest.split_at(length);
        if let Some(next) = after.strip_prefix(' ')
            && word.ends_with(|it: char| it.is_ascii_digit())
        {
            let (unit, _) = next.split_at(word_length(next));
            let is_unit =
                matches!(unit.trim_end_matches(['.', ',', ')']), "s" | "ms" | "min" | "h");
            if is_unit && length + 1 + unit.len() <= max_width {
                length += 1 + unit.len();
            }
        }
        let (word, after) = rest.split_at(length);
        words.push(word);
        rest = after.trim_start();
    }
    words
}

/// Returns the minimum time for which a caption is shown, in milliseconds.
pub fn reading_time(caption: &str) -> i64 {
    BASE_READING_MS + READING_MS_PER_CHAR * i64::try_from(caption.chars().count()).unwrap_or(0)
}
