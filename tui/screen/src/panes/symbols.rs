//! The symbols of each view, which are listed on the second page of the help.

use crate::screen::model::ViewKind;

/// Returns the symbols of a view with their meanings, most frequent first.
#[must_use]
pub fn for_view(view_kind: ViewKind) -> Vec<(&'static str, &'static str)> {
    view_kind.symbols()
}

#[must_use]
pub fn title(view_kind: ViewKind) -> String {
    view_kind.symbols_title()
}

impl ViewKind {
    pub(super) fn symbols(self) -> Vec<(&'static str, &'static str)> {
        self.view().text().symbols.iter().chain(TIMELINE_SYMBOLS).copied().collect()
    }

    pub(super) fn symbols_title(self) -> String {
        format!("Symbols in the {} view", self.view().text().name)
    }
}

/// The symbols of the timeline, which appears below every view.
pub(crate) const TIMELINE_SYMBOLS: &[(&str, &str)] = &[
    ("● ◉ ○", "past step; cursor; later step"),
    ("✖ ★ ✗", "fault; election; failure"),
    ("▸", "your action in the playground"),
];
