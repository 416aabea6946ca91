//! Maps the offsets of a log to columns. As logs get longer, cells shrink from keys to squares to a bar.

use tribunal::ids::Offset;
use tribunal::scenario::Layer;
use tribunal::trace::view::ReplicaView;

use super::Flow;
use super::focus::{CellSize, Focus};
use super::participants::{PartitionRow, columns};

/// The number of characters in a time of day.
const TIMESTAMP_WIDTH: i32 = 8;
/// The number of characters in the word `commit`.
const MARKER_WIDTH: i32 = 6;
/// The minimum width of a cell in a live run.
const LIVE_CELL_WIDTH: i32 = 5;
/// The number of columns for a run of removed records that is collapsed into one slot.
const COLLAPSED_WIDTH: i32 = 1;
/// The maximum number of offsets that are examined to fill a window, which bounds the time for a long run of removed records.
const EXAMINED_MAX: usize = 2_048;

/// The way in which the records of all partitions are drawn. Every cell is preceded by one column for a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cells {
    /// Cells that show the key, and cells for transaction markers.
    Keys { width: i32, marker: i32 },
    /// Cells that show a square or the first character of the key.
    Squares { width: i32 },
    /// One bar per log, on which the full width stands for `end` offsets.
    Bar { end: u64 },
}

/// The extra row below the cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detail {
    None,
    Values,
    Timestamps,
    SegmentAges,
}

impl Detail {
    pub fn choose(flow: &Flow, focus: &Focus, partition_rows: &[&PartitionRow]) -> Self {
        match () {
            () if focus.has(Layer::Time) && partition_rows.iter().any(|partition_row| partition_row.has_deletions) => {
                Self::SegmentAges
            }
            () if focus.has(Layer::Time) && flow.is_low_traffic => Self::Timestamps,
            () if focus.has(Layer::Keys) || (focus.has(Layer::Transactions) && flow.is_low_traffic) => Self::Values,
            () => Self::None,
        }
    }
}

impl Cells {
    /// Chooses the largest cells at which every log fits in `available` columns at its greatest length.
    pub fn choose(partition_rows: &[&PartitionRow], detail: Detail, (size, has_losses): (CellSize, bool), available: i32) -> Self {
        let max = |measure: fn(&PartitionRow) -> i32| {
            partition_rows.iter().map(|partition_row| measure(partition_row)).max().unwrap_or(1)
        };
        let end = partition_rows.iter().map(|partition_row| partition_row.end).max().unwrap_or(0).max(1);
        let detail_width = match detail {
            Detail::Values => max(|partition_row| partition_row.value_width),
            Detail::Timestamps => TIMESTAMP_WIDTH,
            Detail::None | Detail::SegmentAges => 1,
        };
        let (key, digits) = (max(|partition_row| partition_row.key_width), columns(end.to_string().len()));
        // Lost and transactional records need a sign next to the key, so that their state does not depend on color.
        let glyph_width = i32::from(has_losses || partition_rows.iter().any(|partition_row| partition_row.has_transactions));
        let keys = |padding: i32, marker: i32| Self::Keys { width: (key + padding).max(detail_width).max(digits), marker };
        let fits = |cells: &Self| {
            partition_rows.iter().all(|partition_row| cells.length(partition_row) <= u64::try_from(available).unwrap_or(0))
        };
        let mut preferred =
            [keys(4, MARKER_WIDTH), keys(2, MARKER_WIDTH), keys(1, MARKER_WIDTH), keys(1, 1), keys(glyph_width, 1)].into_iter();
        let mut squares = [3, 2, 1].into_iter().map(|width| Self::Squares { width });
        match size {
            CellSize::Keys => preferred.find(fits).unwrap_or(keys(2, 1)),
            CellSize::Squares => squares.find(fits).unwrap_or(Self::Squares { width: 1 }),
            CellSize::Bar => Self::Bar { end },
            // Values and timestamps need wide cells, so a long log shows only its end.
            CellSize::Fitting if matches!(detail, Detail::Values | Detail::Timestamps) => {
                preferred.find(fits).unwrap_or(keys(glyph_width, 1))
            }
            CellSize::Fitting => preferred.chain(squares).find(fits).unwrap_or(Self::Bar { end }),
        }
    }

    /// Returns cells that show the keys and keep their width while the logs grow. A long log shows only its end.
    pub fn for_live_run(partition_rows: &[&PartitionRow]) -> Self {
        let needed = partition_rows
            .iter()
            .map(|partition_row| (partition_row.key_width + 2).max(columns(partition_row.end.to_string().len())));
        Self::Keys { width: needed.max().unwrap_or(0).max(LIVE_CELL_WIDTH), marker: MARKER_WIDTH }
    }

    fn width_at(self, partition_row: &PartitionRow, offset: Offset) -> i32 {
        match self {
            Self::Keys { marker, .. } if partition_row.markers.contains(&offset) => marker,
            Self::Keys { width, .. } | Self::Squares { width } => width,
            Self::Bar { .. } => 0,
        }
    }

    /// Returns the number of columns that a whole log needs, including the marker at its end.
    pub fn length(self, partition_row: &PartitionRow) -> u64 {
        let slots = |count: u64, width: i32| count.saturating_mul(u64::try_from(width + 1).unwrap_or(1));
        let markers = partition_row.markers.len() as u64;
        match self {
            Self::Keys { width, marker } => {
                slots(partition_row.end.saturating_sub(markers), width).saturating_add(slots(markers, marker) + 1)
            }
            Self::Squares { width } => slots(partition_row.end, width).saturating_add(1),
            Self::Bar { .. } => u64::MAX,
        }
    }
}

/// The columns of one record, or of a run of removed records that starts at `offset`.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordColumns {
    pub offset: Offset,
    /// The first column of the cell. The column before it is for a marker.
    pub x: i32,
    pub width: i32,
}

/// The columns of one partition's offsets at one step.
#[derive(Clone, Debug)]
pub(super) struct Scale {
    cells: Cells,
    x: i32,
    available: i32,
    pub slots: Vec<RecordColumns>,
    /// The offset after the last slot.
    end: Offset,
}

impl Scale {
    /// Lays out the offsets below `end`. If they do not all fit, the scale shows as many as it can before `last_shown`.
    pub fn new(
        cells: Cells,
        (x, available): (i32, i32),
        partition_row: &PartitionRow,
        logs: &[&ReplicaView],
        (end, last_shown): (Offset, Offset),
    ) -> Self {
        let mut scale = Self { cells, x, available, slots: Vec::new(), end };
        if matches!(cells, Cells::Bar { .. }) {
            return scale;
        }
        let is_windowed = cells.length(partition_row) > u64::try_from(available).unwrap_or(0);
        let is_removed = |offset: Offset| is_windowed && logs.iter().all(|log| offset < log.end && log.record(offset).is_none());
        let capacity = u64::try_from(available / (cells.width_at(partition_row, Offset(u64::MAX)) + 1)).unwrap_or(0);
        scale.end = if is_windowed { last_shown.max(Offset(capacity.saturating_sub(1))).min(end) } else { end };
        let (mut used, mut was_removed) = (1, false);
        for offset in (0..scale.end.0).rev().map(Offset).take(EXAMINED_MAX) {
            let is_gone = is_removed(offset);
            match scale.slots.last_mut() {
                Some(run) if is_gone && was_removed => run.offset = offset,
                _ => {
                    let width = if is_gone { COLLAPSED_WIDTH } else { cells.width_at(partition_row, offset) };
                    used += width + 1;
                    if used > available {
                        break;
                    }
                    scale.slots.push(RecordColumns { offset, x: 0, width });
                }
            }
            was_removed = is_gone;
        }
        scale.slots.reverse();
        let mut next = x + 1;
        for slot in &mut scale.slots {
            (slot.x, next) = (next, next + slot.width + 1);
        }
        scale
    }

    /// Returns whether there are offsets before the first slot.
    pub fn is_cut_off(&self) -> bool {
        self.slots.first().is_some_and(|slot| slot.offset > Offset::ZERO)
    }

    /// Returns the column for a marker in front of an offset, or `None` if the offset is outside the window.
    pub fn column(&self, offset: Offset) -> Option<i32> {
        if let Cells::Bar { end } = self.cells {
            // Two columns stay free for the high watermark and for the records above it.
            let available = u128::try_from(self.available - 3).unwrap_or(0);
            return Some(
                self.x + i32::try_from((u128::from(offset.0.min(end)) * available).div_ceil(u128::from(end))).unwrap_or(0),
            );
        }
        if offset >= self.end {
            return (offset == self.end).then(|| self.slots.last().map_or(self.x, |last| last.x + last.width));
        }
        Some(self.slots.get(self.slots.partition_point(|slot| slot.offset <= offset).checked_sub(1)?)?.x - 1)
    }

    /// Like [`Scale::column`], but returns the nearest edge of the window for an offset outside it.
    pub fn nearest(&self, offset: Offset) -> i32 {
        self.column(offset.min(self.end)).unwrap_or(self.x)
    }
}
