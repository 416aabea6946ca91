//! Estimates the width of a text. The reader's font is unknown, so the estimate assumes DejaVu
//! Sans, the widest common system font.

use tribunal_console::internal::wrap_words;
use unicode_width::UnicodeWidthChar as _;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Font {
    pub size: i64,
    pub is_bold: bool,
}

/// The smallest font. No text is ever scaled below it.
pub(crate) const SMALL: Font = Font::regular(12);
pub(crate) const TEXT: Font = Font::regular(13);

/// Returns the width of a character, in hundredths of the font size.
fn advance(letter: char) -> i64 {
    match letter {
        'i' | 'j' | 'l' | 'I' | 'J' | '\'' => 30,
        ' ' | '.' | ',' | ':' | ';' | '/' | '’' | '·' => 33,
        'f' | 'r' | 't' | '-' | '(' | ')' | '!' => 41,
        'c' | 's' | 'z' | '_' | '"' | '?' => 54,
        'k' | 'v' | 'x' | 'y' => 59,
        'm' | 'W' | '%' | '@' => 99,
        'w' | 'M' | '=' | '#' | '+' | '<' | '>' | '&' | '×' => 85,
        'A'..='Z' => 73,
        _ if letter.is_ascii() => 64,
        _ => match letter.width() {
            Some(0) => 0,
            Some(2) => 125,
            _ => 95,
        },
    }
}

fn total_advance(text: &str) -> i64 {
    text.chars().map(advance).sum()
}

impl Font {
    pub const fn regular(size: i64) -> Self {
        Self { size, is_bold: false }
    }

    pub const fn bold(size: i64) -> Self {
        Self { size, is_bold: true }
    }

    pub fn width(self, text: &str) -> i64 {
        total_advance(text) * self.scale() / 10_000 + 1
    }

    /// Returns the width of a text whose advances add up to 10,000.
    fn scale(self) -> i64 {
        self.size * if self.is_bold { 115 } else { 100 }
    }

    /// Returns a text that fits in `room`. A longer text loses its middle, because names often
    /// differ only at their end.
    pub fn shorten(self, text: &str, room: i64) -> String {
        if self.width(text) <= room {
            return text.to_owned();
        }
        let letters: Vec<char> = text.chars().collect();
        let keep = |kept: usize| {
            let (head, tail) = (
                letters.iter().take(kept - kept / 3),
                letters.iter().skip(letters.len() - kept / 3),
            );
            head.chain(&['…']).chain(tail).collect::<String>()
        };
        (0..letters.len())
            .map(keep)
            .take_while(|shorter| self.width(shorter) <= room)
            .last()
            .unwrap_or_default()
    }

    /// Breaks a text into lines that fit in `room`.
    pub fn wrap(self, text: &str, room: i64) -> Vec<String> {
        // The words are measured before scaling, because rounded widths do not add up.
        let max_advance = usize::try_from((room * 10_000 - 1) / self.scale().max(1)).unwrap_or(0);
        let measure = |word: &str| usize::try_from(total_advance(word)).unwrap_or(usize::MAX);
        let words: Vec<_> = text.split_whitespace().collect();
        let lines = wrap_words(&words, &[max_advance], measure);
        lines.iter().map(|line| self.shorten(line, room)).collect()
    }
}
