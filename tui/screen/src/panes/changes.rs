//! Draws a row of a table, and highlights the cells that have changed.

use ratatui_core::style::{Modifier, Style};

use super::canvas::Pane;
use crate::screen::theme;

/// A styled piece of text in a row.
#[derive(Clone, Debug)]
pub(super) struct ClusterSpan {
    x: i32,
    max_width: i32,
    text: String,
    style: Style,
}

impl ClusterSpan {
    pub(super) fn new(x: i32, max_width: i32, text: impl Into<String>, style: Style) -> Self {
        Self { x, max_width, text: text.into(), style }
    }
}

/// Draws the pieces of a row and highlights the pieces that changed since the previous key event.
pub(super) fn row(pane: &mut Pane<'_>, y: i32, now: &[ClusterSpan], before: &[ClusterSpan]) {
    for (index, span) in now.iter().enumerate() {
        let is_new = before.get(index).is_none_or(|earlier| earlier.text != span.text)
            && !span.text.trim().is_empty();
        let style = if is_new {
            span.style.bg(theme::HIGHLIGHT).add_modifier(Modifier::BOLD)
        } else {
            span.style
        };
        pane.put_within(span.x, y, span.max_width, &span.text, style);
    }
}
