//! The keyboard shortcuts that are available in the current state. A terminal shows these shortcuts in the footer, and the web page
//! shows them as buttons.

use super::keys::{self, BINDINGS, Binding, KeyContext};
use super::{Model, ViewKind};

/// A keyboard shortcut, or a pair of opposite shortcuts, with a label.
#[derive(Clone, Debug)]
pub struct Offer {
    /// The key bindings. In a pair such as `←→`, the key that moves backward comes first.
    pub bindings: Vec<&'static Binding>,
    /// The keys as the footer displays them, such as `←→`.
    pub keys: &'static str,
    pub word: &'static str,
    /// The priority of this footer entry. If the footer is too narrow, the entries with the largest `rank` are dropped first.
    rank: u8,
}

/// An entry in the main footer. The fields are the binding names, the displayed keys, the label, the rank and the condition for
/// offering the entry.
type OfferRow = (&'static [&'static str], &'static str, &'static str, u8, fn(&Model) -> bool);

const SCREEN: [OfferRow; 19] = [
    (&["← h", "→ l"], "←→", "step", 0, |_| true),
    (&["Space"], "Space", "play", 3, |model| model.shows == ViewKind::Flow),
    (&["}"], "}", "next problem", 1, |model| model.trouble_ahead().is_some()),
    (&["u"], "u", "undo", 1, |model| model.fork.is_some()),
    (&["[", "]"], "[ ]", "other matches", 1, |model| model.searched.is_some()),
    (&["<", ">"], "< >", "other records", 1, |model| model.followed.is_some()),
    (&["Esc"], "Esc", "stop following", 1, |model| model.followed.is_some()),
    (&["Esc"], "Esc", "exit guide", 1, |model| model.followed.is_none() && model.guide.index.is_some()),
    (&["n"], "n", "guide", 5, |model| !model.recording.guide.moments.is_empty() && model.fork.is_none()),
    (&["f"], "f", "what if", 3, |model| model.recording.scenario.is_some()),
    (&["Enter"], "Enter", "replicas", 4, |model| model.shows == ViewKind::Flow),
    (&["w"], "w", "why", 4, |_| true),
    (&["/"], "/", "find", 6, |_| true),
    (&["r"], "r", "record", 7, |model| model.followed.is_none()),
    (&["Space"], "Space", "play", 8, |model| model.shows != ViewKind::Flow),
    (&[":"], ":", "go to", 9, |_| true),
    (&["v"], "v", "view", 10, |_| true),
    (&["?"], "?", "help", 2, |_| true),
    (&["q"], "q", "quit", 11, |_| true),
];

/// Returns the binding with the given name in a context.
fn binding(context: KeyContext, name: &str) -> Option<&'static Binding> {
    BINDINGS.iter().find(|binding| binding.context == context && binding.name == name)
}

/// Returns all keyboard shortcuts that are currently available.
#[must_use]
pub fn offers(model: &Model) -> Vec<Offer> {
    let context = keys::context(&model.overlay);
    if context != KeyContext::Screen {
        return keys::footer(context);
    }
    let rows = SCREEN.iter().filter(|(.., is_offered)| is_offered(model));
    let offer = |(names, keys, word, rank, _): &OfferRow| {
        let bindings = names.iter().filter_map(|name| binding(context, name)).collect();
        Offer { bindings, keys, word, rank: *rank }
    };
    rows.map(offer).collect()
}

impl Offer {
    /// Creates a footer entry for an overlay. All of an overlay's entries have the same rank, so a narrow footer drops them
    /// starting from the end.
    pub(super) fn of_window(bindings: Vec<&'static Binding>, keys: &'static str, word: &'static str) -> Self {
        Self { bindings, keys, word, rank: 0 }
    }

    /// Returns the width of this entry in the footer, including the trailing spaces.
    fn columns(&self) -> usize {
        self.keys.chars().count() + 1 + self.word.chars().count() + 2
    }
}

/// Drops the least important entries until the rest fit in a footer that is `columns` wide.
#[must_use]
pub fn fitting(mut offers: Vec<Offer>, columns: usize) -> Vec<Offer> {
    while offers.iter().map(Offer::columns).sum::<usize>() > columns + 2
        && let Some(least) = offers.iter().enumerate().max_by_key(|(index, offer)| (offer.rank, *index)).map(|(index, _)| index)
    {
        offers.remove(least);
    }
    offers
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::screen::{ScreenMessage, update};

    #[test]
    fn every_row_names_a_key_of_the_table() {
        for (names, ..) in SCREEN {
            for name in names {
                assert!(binding(KeyContext::Screen, name).is_some(), "{name}");
            }
        }
    }

    #[test]
    fn the_footer_offers_what_the_situation_allows_and_fits() {
        let mut model = crate::screen::walk_tests::lost_ack();
        let words = |model: &Model| fitting(offers(model), 78).iter().map(|offer| offer.word).collect::<Vec<_>>();
        assert!(words(&model).contains(&"next problem") && !words(&model).contains(&"undo"), "{:?}", words(&model));
        update(&mut model, ScreenMessage::TryFault);
        update(&mut model, ScreenMessage::Accept);
        assert!(words(&model).contains(&"undo") && words(&model).contains(&"help"), "{:?}", words(&model));
        update(&mut model, ScreenMessage::Undo);
        update(&mut model, ScreenMessage::End);
        assert!(!words(&model).contains(&"next problem"), "{:?}", words(&model));
        update(&mut model, ScreenMessage::MomentForward);
        assert!(words(&model).contains(&"exit guide"), "{:?}", words(&model));
        for columns in 0..120 {
            let shown = fitting(offers(&model), columns);
            assert!(shown.iter().map(Offer::columns).sum::<usize>() <= columns + 2);
        }
    }
}
