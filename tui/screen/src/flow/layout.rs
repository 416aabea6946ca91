//! The stage as a frame of characters, with its symbols and the parts that the user can click.

use tribunal_core::ids::ProcessId;

use super::diagram::{Diagram, ObjectId};
use super::stage::{self, Grid, Piece, WireLook};
use super::{FlowFrame, FlowOptions, Target};

/// The symbols of the stage, which the help lists.
pub(crate) const SYMBOLS: &[(&str, &str)] = &[
    ("✗", "acknowledged but lost"),
    ("≠", "differs from the leader"),
    ("+", "duplicate"),
    ("2×", "consumed twice"),
    ("!", "skipped"),
    ("†", "archived"),
    ("●", "held"),
    ("○", "released"),
    ("?", "open transaction"),
    ("×", "aborted"),
    ("∅", "tombstone"),
    ("·", "compacted"),
    ("-", "deleted"),
    ("╎", "last stable offset"),
    ("◆", "commit"),
    ("◇", "abort"),
    ("▒", "lag"),
    ("┃", "high watermark"),
    ("▲", "committed offset"),
    ("▼", "position or event"),
    ("✖", "not running"),
    ("╳", "no connection"),
    ("★", "leader"),
    ("#", "partition"),
    ("✓", "consumed"),
    ("△", "position"),
    ("■", "record"),
    ("□", "uncommitted record"),
    ("▆", "records"),
    ("…", "more offsets"),
    ("█░", "a timer that is running out"),
    ("─▶ ━▶ ╌▶", "idle; in use; not working"),
    ("╭─ ╭╌ ┏━", "running; stopped; selected"),
    ("▁▂▃▄▅▆▇", "a graph over time"),
];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Area {
    pub x: i32,
    pub y: i32,
    pub width: i32,
    pub height: i32,
}

impl Area {
    #[must_use]
    pub fn right(self) -> i32 {
        self.x + self.width
    }

    #[must_use]
    pub fn bottom(self) -> i32 {
        self.y + self.height
    }

    /// Returns the space for text within a box.
    pub(super) fn inner(self) -> Self {
        Self { x: self.x + 2, y: self.y + 1, width: self.width - 4, height: self.height - 2 }
    }
}

/// A frame with the area of each object that the user can select.
pub(crate) struct Layout {
    pub frame: FlowFrame,
    pub objects: Vec<(ObjectId, Area)>,
}

pub(crate) fn lay_out(diagram: &Diagram, options: &FlowOptions) -> Layout {
    let grid = Grid { columns: options.columns, rows: options.rows, reserved: 0, record_rows: 1 };
    let stage = stage::lay_out(diagram, grid);
    let links = stage.pieces.iter().filter_map(|piece| match piece {
        Piece::Wire { look: WireLook::Broken | WireLook::Unused, .. } => None,
        Piece::Wire { path, ends, .. } => Some(Target::Link { ends: (*ends)?, path: path.clone() }),
        _ => None,
    });
    let mut targets = Vec::from_iter(links);
    let is_live = diagram.figure.as_ref().is_some_and(|it| it.is_live);
    for &(id, Area { x, y, width, .. }) in &stage.objects {
        let at = (x, y);
        match id {
            ObjectId::Partition(partition) => {
                targets.push(Target::Partition { partition, at, width });
            }
            ObjectId::Group(_) => {}
            ObjectId::Process(process) => {
                let is_running = !matches!(process, ProcessId::Client(_))
                    && diagram.servers.iter().any(|it| it.process == Some(process) && !it.is_down);
                targets.extend(is_live.then_some(Target::Process { process, at, width }));
                targets.extend(is_running.then_some(Target::Server { process, at, width }));
            }
        }
    }
    let mut layout = stage::to_cells(stage, options.rows, false);
    layout.frame.targets.extend(targets);
    layout
}

impl Diagram {
    /// Lays the diagram out in cells.
    #[must_use]
    pub fn frame(&self, options: &FlowOptions) -> FlowFrame {
        lay_out(self, options).frame
    }
}
