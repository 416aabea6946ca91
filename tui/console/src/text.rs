//! Wraps text, and estimates how long it takes to read.

/// A caption is shown for at least `PAUSE` milliseconds plus `LETTER` milliseconds per character.
const PAUSE: i64 = 500;
const LETTER: i64 = 50;

/// Wraps text into lines of at most `most` columns, breaking at spaces where possible.
#[must_use]
pub fn wrapped(text: &str, most: i32) -> Vec<String> {
    let most = usize::try_from(most).unwrap_or(0).max(1);
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split_whitespace() {
        let taken = line.chars().count();
        let space = usize::from(taken > 0);
        if taken > 0 && taken + space + word.chars().count() > most {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        for glyph in word.chars() {
            if line.chars().count() >= most {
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
    PAUSE + LETTER * i64::try_from(caption.chars().count()).unwrap_or(0)
}
