//! Click targets. The panes register their targets while they draw, because only a pane knows where
//! its rows and records are.

use std::cell::RefCell;

use ratatui_core::layout::{Position, Rect};
use tribunal_core::ids::{Digest, Offset, Step, TopicPartition};

use crate::screen::ScreenMessage;

#[derive(Clone, Debug, PartialEq)]
pub enum ClickTarget {
    /// Moves the cursor to a step.
    Step(Step),
    /// Moves the cursor to a row in the comparison of two runs.
    Row(usize),
    /// Follows a record.
    Record(TopicPartition, Offset, Digest),
    /// Selects a partition by index, or opens its logs if the partition is already selected.
    Partition(usize),
    /// Selects a server by its index in the Cluster view.
    Server(usize),
    /// Activates an entry of the open menu.
    Entry(usize),
    /// Performs the action of a keyboard shortcut.
    Key(ScreenMessage),
    /// Ignores the click, because an overlay covers this area.
    Covered,
}

/// The click targets of a frame. If targets overlap, the target that was added last is on top.
#[derive(Debug, Default)]
pub struct Targets(RefCell<Vec<(Rect, ClickTarget)>>);

impl Targets {
    pub(super) fn add(&self, area: Rect, target: ClickTarget) {
        self.0.borrow_mut().push((area, target));
    }

    #[must_use]
    pub fn at(&self, position: Position) -> Option<ClickTarget> {
        self.0
            .borrow()
            .iter()
            .rev()
            .find(|(area, _)| area.contains(position))
            .map(|(_, target)| target.clone())
    }
}
