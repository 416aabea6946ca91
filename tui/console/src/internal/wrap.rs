//! Adapts `textwrap` to text that is measured in characters, terminal columns or font units.

use textwrap::core::Fragment;
use textwrap::wrap_algorithms::wrap_first_fit;

#[derive(Debug)]
struct Word<'a> {
    text: &'a str,
    width: usize,
    space_width: usize,
}

impl Fragment for Word<'_> {
    fn width(&self) -> f64 {
        self.width as f64
    }

    fn whitespace_width(&self) -> f64 {
        self.space_width as f64
    }

    fn penalty_width(&self) -> f64 {
        0.0
    }
}

/// Joins words with spaces into lines. A word that exceeds the width gets a separate line.
///
/// `widths` has the maximum width of each line in the unit of `measure`. Its last element applies
/// to all remaining lines.
#[must_use]
pub fn wrap_words(words: &[&str], widths: &[usize], measure: fn(&str) -> usize) -> Vec<String> {
    if words.is_empty() {
        return Vec::new();
    }
    let space_width = measure(" ");
    let words: Vec<_> =
        words.iter().map(|text| Word { text, width: measure(text), space_width }).collect();
    let widths: Vec<_> = widths.iter().map(|width| *width as f64).collect();
    let mut lines = Vec::new();
    for line in wrap_first_fit(&words, &widths) {
        let texts: Vec<_> = line.iter().map(|word| word.text).collect();
        lines.push(texts.join(" "));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fills_each_line_up_to_its_width() {
        let words = ["a", "b", "c", "d", "e", "f", "too-long", "g"];
        assert_eq!(wrap_words(&words, &[5, 3], str::len), ["a b c", "d e", "f", "too-long", "g"]);
        assert_eq!(wrap_words(&words, &[0], str::len), words);
        assert!(wrap_words(&[], &[5], str::len).is_empty());
    }
}
