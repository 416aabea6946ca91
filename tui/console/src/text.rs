//! Wraps text, and estimates how long it takes to read.

/// A caption is shown for at least `BASE_READING_MS` milliseconds plus `READING_MS_PER_CHAR`
/// milliseconds per character.
const BASE_READING_MS: i64 = 500;
const READING_MS_PER_CHAR: i64 = 50;

/// Wraps text into lines of at most `max_width` columns, breaking at spaces where possible.
#[must_use]
pub fn wrapped(text: &str, max_width: i32) -> Vec<String> {
    let max_width = usize::try_from(max_width).unwrap_or(0).max(1);
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_whitespace() {
        let used = line.chars().count();
        let space = usize::from(used > 0);
        if used > 0 && used + space + word.chars().count() > max_width {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        for glyph in word.chars() {
            if line.chars().count() >= max_width {
                lines.push(std::mem::take(&mut line));
            }
            line.push(glyph);
        }
    }
    if !line.is_empty() {
        lines.push(line);
    }
    lines
}

/// Returns the minimum time for which a caption is shown, in milliseconds.
pub fn reading_time(caption: &str) -> i64 {
    BASE_READING_MS + READING_MS_PER_CHAR * i64::try_from(caption.chars().count()).unwrap_or(0)
}
