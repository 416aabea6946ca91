//! The symbols of each view, which are listed on the second page of the help.

use crate::screen::model::ViewKind;

/// Returns the symbols of a view with their meanings, most frequent first.
#[must_use]
pub fn of(shows: ViewKind) -> Vec<(&'static str, &'static str)> {
    shows.view().text().symbols.iter().chain(TIME).copied().collect()
}

#[must_use]
pub fn title(shows: ViewKind) -> String {
    format!("Symbols in the {} view", shows.view().text().name)
}

/// The symbols of the timeline, which appears below every view.
pub(crate) const TIME: &[(&str, &str)] = &[
    ("━█╌", "past; cursor; future"),
    ("✗", "violated check (press })"),
    ("✖ ↺", "crash; recovery"),
    ("★ ≠ ⇤", "election; fault; truncation"),
    ("◷ ◆", "clock change; rebalance"),
    ("▽", "retention or compaction"),
];
