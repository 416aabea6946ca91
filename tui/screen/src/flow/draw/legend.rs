//! Draws the legend, which explains only the symbols that the frame contains.

use super::Painter;
use crate::flow::frame::{Fill, Marker, RecordState, Shape, Tone};
use crate::flow::layout::Layout;
use crate::flow::phrases::width;

/// The maximum number of entries.
const ENTRIES_MAX: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Symbol {
    Marker(Marker),
    Record(RecordState),
    Bar(Fill),
    /// A key in parentheses.
    Parentheses,
    Read,
    Processed,
    /// The number of times that a record was consumed. The flag says whether the number is followed by a sign.
    Repeated(bool),
    Skipped,
    /// A record that a member of a share group holds.
    Acquired,
    Released,
    Accepted,
    Archived,
    StartOffset,
    ActiveController,
    Fenced,
}

/// The symbols with their meanings. If the legend is too short for all of them, the first ones are kept.
const MEANINGS: &[(Symbol, &str)] = &[
    (Symbol::Record(RecordState::Lost), "acknowledged but lost"),
    (Symbol::Marker(Marker::FailedLink), "link down"),
    (Symbol::Repeated(true), "consumed twice"),
    (Symbol::Repeated(false), "consumed twice"),
    (Symbol::Skipped, "skipped"),
    (Symbol::Acquired, "held"),
    (Symbol::Released, "available again"),
    (Symbol::Archived, "archived"),
    (Symbol::Accepted, "accepted"),
    (Symbol::StartOffset, "start offset"),
    (Symbol::Record(RecordState::Duplicate), "duplicate"),
    (Symbol::Record(RecordState::Aborted), "aborted"),
    (Symbol::Record(RecordState::Open), "in an open transaction"),
    (Symbol::Record(RecordState::Removed), "compacted away"),
    (Symbol::Record(RecordState::Tombstone), "tombstone"),
    (Symbol::Record(RecordState::CommitMarker), "commit"),
    (Symbol::Record(RecordState::AbortMarker), "abort"),
    (Symbol::Marker(Marker::StableOffset), "last stable offset"),
    (Symbol::Marker(Marker::Segment), "segment"),
    (Symbol::Bar(Fill::Backlog), "lag"),
    (Symbol::Marker(Marker::Committed), "committed offset"),
    (Symbol::Marker(Marker::HighWatermark), "high watermark"),
    (Symbol::Parentheses, "not yet readable"),
    (Symbol::Record(RecordState::Pending), "not yet readable"),
    (Symbol::Bar(Fill::Pending), "not yet readable"),
    (Symbol::Fenced, "cannot lead"),
    (Symbol::Processed, "processed"),
    (Symbol::Read, "read"),
    (Symbol::ActiveController, "active"),
    (Symbol::Marker(Marker::Position), "position"),
    (Symbol::Bar(Fill::Stored), "records"),
];

impl Symbol {
    /// Returns a sample of the symbol, and the number of columns that it occupies.
    fn sample(self) -> (Shape, i32) {
        let text = |text: &str, tone| (Shape::Text { text: text.to_owned(), tone }, width(text));
        match self {
            Self::Marker(marker) => (Shape::Marker(marker), 1),
            Self::Record(state) => {
                text(&state.glyph().to_string(), if state == RecordState::Lost { Tone::Bad } else { Tone::Plain })
            }
            Self::Bar(fill) => (Shape::Bar { width: 2, fill }, 2),
            Self::Parentheses => text("( )", Tone::Plain),
            Self::Acquired => text("●", Tone::Client),
            Self::Released => text("○", Tone::Plain),
            Self::Archived => text("✗", Tone::Bad),
            Self::StartOffset => (Shape::Marker(Marker::Position), 1),
            Self::Read | Self::Processed | Self::Accepted => text("✓", Tone::Good),
            Self::Repeated(has_symbol) => text(if has_symbol { "2×" } else { "2" }, Tone::Bad),
            Self::Skipped => text("!", Tone::Bad),
            Self::Fenced => text("fenced:", Tone::Bad),
            Self::ActiveController => text("*", Tone::Leader),
        }
    }
}

impl Painter<'_> {
    pub(super) fn legend(&mut self, layout: &Layout) {
        // One check mark serves both kinds of consumers.
        if self.symbols.contains(&Symbol::Processed) {
            self.symbols.remove(&Symbol::Read);
            self.symbols.remove(&Symbol::Accepted);
        }
        let entries: Vec<(Symbol, &str)> = MEANINGS.iter().copied().filter(|(symbol, _)| self.symbols.contains(symbol)).collect();
        let (mut x, mut row) = (1, 0);
        for (symbol, meaning) in entries.into_iter().take(ENTRIES_MAX) {
            let (sample, columns) = symbol.sample();
            if x + columns + 1 + width(meaning) >= layout.columns {
                if row + 1 == layout.legend.1 {
                    continue;
                }
                (x, row) = (1, row + 1);
            }
            self.add_shape((x, layout.legend.0 + row), sample);
            x = self.text((x + columns + 1, layout.legend.0 + row), meaning, Tone::Dim) + 2;
        }
    }
}
