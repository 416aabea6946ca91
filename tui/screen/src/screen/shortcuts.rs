//! The keyboard shortcuts that are available in the current state. A terminal shows these shortcuts
//! in the footer, and the web page shows them as buttons.

use super::Model;
use super::keys::{self, BINDINGS, Binding, KeyContext};
use crate::panes::ViewKind;

/// A keyboard shortcut, or a pair of opposite shortcuts, with a label.
#[derive(Clone, Debug)]
pub struct Shortcut {
    /// The key bindings. In a pair such as `←→`, the key that moves backward comes first.
    pub bindings: Vec<&'static Binding>,
    /// The keys as the footer displays them, such as `←→`.
    pub keys: &'static str,
    pub word: &'static str,
    /// The priority of this footer entry. If the footer is too narrow, the entries with the largest
    /// `rank` are dropped first.
    rank: u8,
}

/// An entry in the main footer. The fields are the binding names, the displayed keys, the label,
/// the rank and the condition for offering the entry.
type ShortcutRow = (&'static [&'static str], &'static str, &'static str, u8, fn(&Model) -> bool);

/// The highest rank in a terminal's footer. The other entries are buttons of the web page.
const FOOTER_RANK_MAX: u8 = 6;

const SCREEN: &[ShortcutRow] = &[
    (&["↑ k", "↓ j"], "↑↓", "select", 1, is_table),
    (&["↑ k", "↓ j"], "↑↓", "other records", 1, |model| {
        model.picture() == ViewKind::Record
    }),
    (&["Enter"], "Enter", "open", 1, |model| {
        matches!(model.picture(), ViewKind::Cluster | ViewKind::Groups)
    }),
    (&["Enter"], "Enter", "open a record", 1, |model| model.picture() == ViewKind::Logs),
    (&["← h", "→ l"], "←→", "step", 0, |_| true),
    (&["x"], "x", "try the fix", 0, |model| {
        model.is_at_ending() && !model.is_paired() && model.fix().is_some()
    }),
    (&["E"], "E", "exercise", 0, |model| model.is_at_ending() && model.is_lesson()),
    (&["C"], "C", "next lesson", 0, |model| model.is_at_ending() && model.is_lesson()),
    (&["m"], "m", "small version", 0, |model| model.small.is_some() && !model.is_shrunk()),
    (&["m"], "m", "full run", 3, Model::is_shrunk),
    (&["}"], "}", "next problem", 1, |model| {
        !model.shows.is_flow() && model.next_problem().is_some()
    }),
    (&["u"], "u", "undo", 1, |model| model.fork.is_some()),
    (&["[", "]"], "[ ]", "other matches", 1, |model| model.searched.is_some()),
    (&[",", "."], ", .", "other records", 1, |model| model.followed.is_some()),
    (&["Tab"], "Tab", "table", 3, |model| model.picture() == ViewKind::Flow),
    (&["Tab"], "Tab", "stage", 5, is_table),
    (&["/"], "/", "filter", 6, is_table),
    (&["z"], "z", "sort", 6, is_table),
    (&["f"], "f", "what if", 5, Model::is_repeatable),
    (&["w"], "w", "why", 4, |_| true),
    (&["/"], "/", "find", 7, |model| !is_table(model)),
    (&["r"], "r", "record", 7, |model| model.followed.is_none()),
    (&["Space"], "Space", "play", 8, |_| true),
    (&[":"], ":", "go to", 9, |_| true),
    (&["v"], "v", "view", 10, |_| true),
    (&["?"], "?", "help", 0, |_| true),
    (&["Esc"], "Esc", "back", 2, can_go_back),
    (&["q"], "q", "quit", 2, |model| !can_go_back(model)),
];

fn is_table(model: &Model) -> bool {
    model.picture() == ViewKind::Cluster
}

fn can_go_back(model: &Model) -> bool {
    model.has_home
        || !model.picture().is_base()
        || !model.table.filter.is_empty()
        || model.shows_causes
        || model.followed.is_some()
        || model.with_internals
        || model.selection != crate::flow::diagram::Selection::default()
}

/// Returns the binding with the given name in a context.
fn binding(context: KeyContext, name: &str) -> Option<&'static Binding> {
    BINDINGS.iter().find(|binding| binding.context == context && binding.name == name)
}

/// Returns all keyboard shortcuts that are currently available.
#[must_use]
pub fn shortcuts(model: &Model) -> Vec<Shortcut> {
    let context = keys::context(&model.overlay);
    if context != KeyContext::Screen {
        return keys::footer(context);
    }
    let rows = SCREEN.iter().filter(|(.., is_available)| is_available(model));
    let shortcut = |(names, keys, label, rank, _): &ShortcutRow| {
        let bindings = names.iter().filter_map(|name| binding(context, name)).collect();
        Shortcut { bindings, keys, word: label, rank: *rank }
    };
    rows.map(shortcut).collect()
}

impl Shortcut {
    /// Creates a footer entry for an overlay. All of an overlay's entries have the same rank, so a
    /// narrow footer drops them starting from the end.
    pub(super) fn for_overlay(
        bindings: Vec<&'static Binding>,
        keys: &'static str,
        label: &'static str,
    ) -> Self {
        Self { bindings, keys, word: label, rank: 0 }
    }

    /// Returns the width of this entry in the footer, including the trailing spaces.
    fn columns(&self) -> usize {
        self.keys.chars().count() + 1 + self.word.chars().count() + 2
    }
}

/// Drops the least important entries until the rest fit in a footer that is `columns` wide.
#[must_use]
pub fn fit_to_width(mut shortcuts: Vec<Shortcut>, columns: usize) -> Vec<Shortcut> {
    shortcuts.retain(|shortcut| shortcut.rank <= FOOTER_RANK_MAX);
    while shortcuts.iter().map(Shortcut::columns).sum::<usize>() > columns + 2
        && let Some(least_important) = shortcuts
            .iter()
            .enumerate()
            .max_by_key(|(index, shortcut)| (shortcut.rank, *index))
            .map(|(index, _)| index)
    {
        shortcuts.remove(least_important);
    }
    shortcuts
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::screen::{ScreenMessage, update};

    #[test]
    fn every_shortcut_has_binding() {
        for (names, ..) in SCREEN {
            for name in *names {
                assert!(binding(KeyContext::Screen, name).is_some(), "{name}");
            }
        }
    }

    #[test]
    fn footer_lists_available_shortcuts_and_fits() {
        let mut model = crate::screen::navigation_tests::lost_ack();
        let labels = |model: &Model| {
            fit_to_width(shortcuts(model), 78)
                .iter()
                .map(|shortcut| shortcut.word)
                .collect::<Vec<_>>()
        };
        assert!(
            labels(&model).contains(&"next problem") && !labels(&model).contains(&"undo"),
            "{:?}",
            labels(&model)
        );
        update(&mut model, ScreenMessage::TryFault);
        update(&mut model, ScreenMessage::Accept);
        assert!(
            labels(&model).contains(&"undo") && labels(&model).contains(&"help"),
            "{:?}",
            labels(&model)
        );
        update(&mut model, ScreenMessage::Undo);
        update(&mut model, ScreenMessage::End);
        assert!(!labels(&model).contains(&"next problem"), "{:?}", labels(&model));

        for columns in 0..120 {
            let visible = fit_to_width(shortcuts(&model), columns);
            assert!(visible.iter().map(Shortcut::columns).sum::<usize>() <= columns + 2);
        }
    }
}
