//! The trait that defines the behavior of a view. Each view implements the trait in its own file,
//! and [`panes`](super) lists all views.

use super::ViewKind;
use super::canvas::Pane;
use crate::screen::Model;

/// The name and help text of a view.
#[derive(Debug)]
pub(crate) struct ViewText {
    /// The name in the help.
    pub name: &'static str,
    /// The value that selects the view with `--view`.
    pub option: &'static str,
    /// The description for `--help`, without a final period.
    pub about: &'static str,

    /// The view's symbols with their meanings, most frequent first. A test checks that no glyph is
    /// missing.
    pub symbols: &'static [(&'static str, &'static str)],
}

/// A view of the terminal UI. Each view defines its own text, size and response to key presses.
pub(crate) trait ScreenView {
    fn text(&self) -> &'static ViewText;

    fn draw(&self, model: &Model, pane: &mut Pane<'_>);

    /// Called after the user selects the view with its number key.
    fn enter(&self, _model: &mut Model) {}

    /// Handles `z`, which changes the level of detail.
    fn zoom(&self, model: &mut Model) {
        (model.zoom, model.hand) = (model.zoom.next(), None);
        model.notice = Some(format!("zoom: {}", model.zoom.name()));
    }

    /// Handles `Tab` (`delta` is 1) and `⇧Tab` (`delta` is -1), which move to another pane,
    /// partition or group.
    fn next_pane(&self, model: &mut Model, delta: isize) {
        let count = model.recording.partitions.len();
        if count > 1 {
            (model.chosen, model.hand) =
                (Some(move_wrapping(model.partition(), delta, count)), None);
        }
    }

    /// Handles `↓` (`delta` is 1) and `↑` (`delta` is -1), which select another row.
    fn select(&self, model: &mut Model, delta: isize) {
        select_partition(model, delta);
    }

    /// Handles `.` (`delta` is positive) and `,`.
    fn scroll(&self, model: &mut Model, delta: i64) {
        crate::screen::update::scroll_log(model, delta);
    }

    /// Handles `Enter`, which opens the selection.
    fn open(&self, model: &mut Model) {
        model.open_picture(ViewKind::Logs);
    }
}

pub(super) fn select_partition(model: &mut Model, delta: isize) {
    (model.chosen, model.hand) =
        (Some(move_clamped(model.partition(), delta, model.recording.partitions.len())), None);
}

/// Moves an index within a list, stopping at either end.
pub(super) fn move_clamped(index: usize, delta: isize, count: usize) -> usize {
    index.saturating_add_signed(delta).min(count.saturating_sub(1))
}

/// Moves an index within a list, wrapping around at either end.
pub(super) fn move_wrapping(index: usize, delta: isize, count: usize) -> usize {
    (index + count).saturating_add_signed(delta) % count.max(1)
}

impl ViewKind {
    /// Returns the view's name on the command line.
    #[must_use]
    pub fn option(self) -> &'static str {
        self.view().text().option
    }

    /// Returns a description of the view, without a final period.
    #[must_use]
    pub fn about(self) -> &'static str {
        self.view().text().about
    }

    #[must_use]
    pub fn next(self) -> Self {
        match self {
            Self::Flow | Self::Cluster | Self::Story => Self::Logs,
            Self::Logs | Self::Record => Self::Messages,
            Self::Messages => Self::Groups,
            Self::Groups | Self::Futures => Self::Flow,
        }
    }

    /// The views of the keys `1` to `4`.
    pub const TABS: [Self; 4] = [Self::Flow, Self::Logs, Self::Messages, Self::Groups];

    /// Returns whether the view follows the steps and captions of the Flow view.
    #[must_use]
    pub fn is_flow(self) -> bool {
        matches!(self, Self::Flow | Self::Cluster | Self::Story | Self::Futures)
    }
}
