//! Exports a rendered buffer as plain text, ANSI text or SVG. These formats are used by
//! `--snapshot`, the book and bug reports.
//!
//! Invariant: the same buffer always produces the same bytes.

#[cfg(not(target_family = "wasm"))]
mod animation;
mod ansi;
#[cfg(not(target_family = "wasm"))]
mod asciicast;
mod svg;
mod text;

#[cfg(not(target_family = "wasm"))]
pub use animation::{TimedFrame, animated_svg};
pub use ansi::ansi;
#[cfg(not(target_family = "wasm"))]
pub use asciicast::{display_time, record_asciicast};
pub use svg::svg;
pub use text::text;

use ratatui_core::buffer::{Buffer, Cell};

/// The output format of a frame.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Plain text.
    #[default]
    Text,
    /// Text with ANSI color codes.
    Ansi,
    /// An SVG image.
    Svg,
}

impl Format {
    #[must_use]
    pub fn print(self, buffer: &Buffer) -> String {
        match self {
            Self::Text => text(buffer),
            Self::Ansi => ansi(buffer),
            Self::Svg => svg(buffer),
        }
    }
}

fn rows(buffer: &Buffer) -> impl Iterator<Item = &[Cell]> {
    buffer.content.chunks(usize::from(buffer.area.width).max(1))
}

/// Returns the cells of a row that are visible, each with its width. A wide character covers the
/// cell after it.
#[doc(hidden)]
pub fn visible_cells(row: &[Cell]) -> impl Iterator<Item = (&Cell, u32)> {
    let mut is_covered = false;
    row.iter().filter_map(move |cell| {
        if std::mem::take(&mut is_covered) {
            return None;
        }
        is_covered = cell.symbol().starts_with(tribunal_console::text::is_wide);
        Some((cell, 1 + u32::from(is_covered)))
    })
}

#[cfg(test)]
mod tests {
    use ratatui_core::layout::Rect;
    use ratatui_core::style::{Color, Style};

    use super::*;

    fn sample() -> Buffer {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 8, 2));
        buffer.set_string(0, 0, "a<b", Style::new().fg(Color::Rgb(1, 2, 3)));
        buffer.set_string(2, 1, "─█", Style::new().bg(Color::Rgb(9, 9, 9)));
        buffer
    }

    #[test]
    fn text_trims_trailing_spaces() {
        assert_eq!(text(&sample()), "a<b\n  ─█\n");
        assert_eq!(text(&Buffer::empty(Rect::ZERO)), "");
    }

    #[test]
    fn ansi_sets_and_resets_colors() {
        assert!(
            ansi(&sample()).starts_with("\u{1b}[0;38;2;1;2;3ma<b\u{1b}[0m"),
            "{:?}",
            ansi(&sample())
        );
    }

    /// Returns the text of an SVG image, one line per row, as a search tool or screen reader would
    /// see it.
    fn svg_text(image: &str) -> Vec<String> {
        let rows = image.lines().filter(|line| line.starts_with("<text"));
        let text = |row: &str| {
            row.split('<')
                .filter_map(|part| part.split_once('>'))
                .map(|(_, text)| text)
                .collect::<String>()
        };
        rows.map(text).collect()
    }

    #[test]
    fn svg_preserves_spaces_between_words() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 50, 2));
        buffer.set_string(1, 0, "two words", Style::new());
        buffer.set_string(11, 0, "coloured", Style::new().fg(Color::Red));
        buffer.set_string(19, 0, "!", Style::new());
        buffer.set_string(30, 0, "far │ apart", Style::new());
        buffer.set_string(0, 1, "──  ──", Style::new());
        assert_eq!(svg_text(&svg(&buffer)), ["two words coloured! far apart"]);
    }

    #[test]
    fn svg_escapes_text_and_draws_lines_as_shapes() {
        let image = svg(&sample());
        assert!(image.contains("&lt;"), "{image}");
        assert!(!image.contains('─'), "rules must be drawn as shapes to avoid gaps between cells");
        assert!(image.ends_with("</svg>\n"));
    }
}
