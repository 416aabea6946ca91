//! Converts a frame to rows of styled text. The web page draws each piece of a row as one HTML
//! element.

use ratatui_core::buffer::{Buffer, Cell};
use ratatui_core::style::Modifier;
use serde::Serialize;
use tribunal_screen::screen::theme;

/// A span of text in one style.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RowSpan {
    pub text: String,
    /// The CSS classes of the piece, such as `f-leader b-bar strong`.
    pub class: String,
}

#[must_use]
pub fn rows(buffer: &Buffer) -> Vec<Vec<RowSpan>> {
    buffer.content.chunks(usize::from(buffer.area.width).max(1)).map(row).collect()
}

fn row(cells: &[Cell]) -> Vec<RowSpan> {
    let mut spans: Vec<RowSpan> = Vec::new();
    let mut is_open = false;
    for (cell, columns) in tribunal_screen::export::visible_cells(cells) {
        let class = class(cell);
        // The browser takes these symbols from a fallback font, where they may be wider than one
        // column. Each symbol therefore gets its own fixed-width element.
        let is_symbol = !cell
            .symbol()
            .chars()
            .all(|ch| matches!(ch, ' '..='~' | '\u{a0}'..='\u{24f}' | '\u{2500}'..='\u{259f}'));
        match spans.last_mut().filter(|span| is_open && !is_symbol && span.class == class) {
            Some(span) => span.text.push_str(cell.symbol()),
            None => {
                let kind = if columns > 1 { "sign wide" } else { "sign" };
                let class = if is_symbol { format!("{class} {kind}") } else { class };
                spans.push(RowSpan { text: cell.symbol().to_owned(), class });
            }
        }
        is_open = !is_symbol;
    }
    spans
}

fn class(cell: &Cell) -> String {
    // A cell that an overlay has cleared has no colors, so it uses the page's default colors.
    let mut class = format!("f-{}", theme::role(cell.fg).unwrap_or("text"));
    if let Some(background) = theme::role(cell.bg).filter(|background| *background != "ink") {
        class += &format!(" b-{background}");
    }
    for (modifier, name) in [
        (Modifier::BOLD, "strong"),
        (Modifier::UNDERLINED, "underlined"),
        (Modifier::CROSSED_OUT, "crossed"),
    ] {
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
    fn new_span_starts_at_style_change_and_around_special_symbol() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 9, 1));
        buffer.set_string(0, 0, "ab", theme::leader());
        buffer.set_string(2, 0, "─→c", theme::text().bg(theme::BAR));
        buffer.set_string(5, 0, "d", Style::new());
        let spans = rows(&buffer).remove(0);
        let spans: Vec<_> =
            spans.iter().map(|span| (span.text.as_str(), span.class.as_str())).collect();
        assert_eq!(
            spans,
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
