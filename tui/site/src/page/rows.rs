//! Converts a frame to rows of styled text. The web page draws each piece of a row as one HTML element.

use ratatui_core::buffer::{Buffer, Cell};
use ratatui_core::style::Modifier;
use serde::Serialize;
use tribunal_screen::screen::theme;

/// A span of text in one style.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RowPiece {
    pub text: String,
    /// The CSS classes of the piece, such as `f-leader b-bar strong`.
    pub class: String,
}

#[must_use]
pub fn rows(buffer: &Buffer) -> Vec<Vec<RowPiece>> {
    buffer.content.chunks(usize::from(buffer.area.width).max(1)).map(row).collect()
}

fn row(cells: &[Cell]) -> Vec<RowPiece> {
    let mut pieces: Vec<RowPiece> = Vec::new();
    let mut is_open = false;
    for cell in cells {
        let class = class(cell);
        // The browser takes these symbols from a fallback font, where they may be wider than one column. Each symbol therefore gets
        // its own fixed-width element.
        let is_sign = !cell.symbol().chars().all(|sign| matches!(sign, ' '..='~' | '\u{a0}'..='\u{24f}' | '\u{2500}'..='\u{259f}'));
        match pieces.last_mut().filter(|piece| is_open && !is_sign && piece.class == class) {
            Some(piece) => piece.text.push_str(cell.symbol()),
            None => {
                let class = if is_sign { format!("{class} sign") } else { class };
                pieces.push(RowPiece { text: cell.symbol().to_owned(), class });
            }
        }
        is_open = !is_sign;
    }
    pieces
}

fn class(cell: &Cell) -> String {
    // A cell that an overlay has cleared has no colors, so it uses the page's default colors.
    let mut class = format!("f-{}", theme::role(cell.fg).unwrap_or("text"));
    if let Some(ground) = theme::role(cell.bg).filter(|ground| *ground != "ink") {
        class += &format!(" b-{ground}");
    }
    for (modifier, name) in [(Modifier::BOLD, "strong"), (Modifier::UNDERLINED, "underlined"), (Modifier::CROSSED_OUT, "crossed")] {
        if cell.modifier.contains(modifier) {
            class += &format!(" {name}");
        }
    }
    class
}

#[cfg(test)]
mod tests {
    use ratatui_core::layout::Rect;
    use ratatui_core::style::Style;

    use super::*;

    #[test]
    fn a_piece_has_one_style_and_a_rare_sign_is_a_piece() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 9, 1));
        buffer.set_string(0, 0, "ab", theme::leader());
        buffer.set_string(2, 0, "─→c", theme::text().bg(theme::BAR));
        buffer.set_string(5, 0, "d", Style::new());
        let pieces = rows(&buffer).remove(0);
        let pieces: Vec<_> = pieces.iter().map(|piece| (piece.text.as_str(), piece.class.as_str())).collect();
        assert_eq!(
            pieces,
            [
                ("ab", "f-leader strong"),
                ("─", "f-text b-bar"),
                ("→", "f-text b-bar sign"),
                ("c", "f-text b-bar"),
                ("d   ", "f-text"),
            ]
        );
    }
}
