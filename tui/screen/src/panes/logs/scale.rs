//! The horizontal scale that all replicas of a partition share in the Logs view. The scale
//! determines the visible offsets and their columns.
//!
//! A boundary, such as a high watermark, log end offset or consumer position, is the offset of the
//! *next* record. The boundary is drawn in the column before that offset's cell.
//!
//! Invariant: an offset has the same column in the log of every replica.

use tribunal_core::ids::Offset;

use crate::screen::model::Zoom;

/// Maps offsets to columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scale {
    /// The first visible offset.
    pub from: Offset,
    /// The end of the visible offset range (exclusive).
    pub end: Offset,
    /// The number of columns per record, including the preceding boundary column. If `pitch` is 1,
    /// there is no room to draw boundaries between records.
    pub pitch: i32,
    /// The number of records that share a column. Records share a column only if `pitch` is 1.
    pub per_column: u64,
    /// Whether the cells are wide enough to show record values next to the record keys.
    pub has_values: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct ScaleInput {
    /// The first offset that can be shown.
    pub start: Offset,
    /// The log end offset of the longest log.
    pub end: Offset,
    /// The width of the longest record key, in columns.
    pub key_columns: i32,
    /// The width of the longest record key together with its value, in columns.
    pub value_columns: i32,
    /// The width of the area in which the logs are drawn, in columns.
    pub columns: i32,
    pub zoom: Zoom,
    /// An offset that must be visible, or `None` to show the end of the log.
    pub around: Option<Offset>,
    /// The distance that the user has scrolled from `around`, in offsets.
    pub scroll: i64,
}

/// Returns the width of a record drawn with its key, including the boundary column and two
/// brackets.
fn keyed_cell_width(key_columns: i32) -> i32 {
    key_columns.max(1) + 3
}

impl Scale {
    #[must_use]
    pub fn choose(input: ScaleInput) -> Self {
        let span = input.end.since(input.start);
        let keys = keyed_cell_width(input.key_columns);
        let fits = |pitch: i32| span < records(input.columns, pitch) || input.end == input.start;
        let values = keyed_cell_width(input.value_columns);
        let has_values = input.zoom == Zoom::Fitting && values > keys && fits(values);
        let (pitch, per_column) = match input.zoom {
            Zoom::Fitting if has_values => (values, 1),
            Zoom::Fitting if fits(keys) => (keys, 1),
            Zoom::Fitting | Zoom::Compact => (2, 1),
            Zoom::Keys => (keys, 1),
            Zoom::Dense => (1, 1),
            Zoom::Whole => (1, span.saturating_add(1).div_ceil(records(input.columns, 1).max(1))),
        };
        let visible_count = records(input.columns, pitch).max(1).saturating_mul(per_column);
        let from = if span < visible_count {
            input.start
        } else {
            // The visible range ends two offsets after the log end offset.
            let follows = Offset(input.end.0.saturating_add(2).saturating_sub(visible_count));
            // Position the requested offset one third of the way into the visible range.
            let from = input
                .around
                .map_or(follows, |offset| Offset(offset.0.saturating_sub(visible_count / 3)));
            Offset(from.0.saturating_add_signed(input.scroll)).min(follows).max(input.start)
        };
        Self {
            from,
            end: Offset(from.0.saturating_add(visible_count)),
            pitch,
            per_column,
            has_values,
        }
    }

    /// Returns whether an offset is visible.
    #[must_use]
    pub fn is_visible(&self, offset: Offset) -> bool {
        offset >= self.from && offset < self.end
    }

    /// Returns whether the boundary before an offset is visible. The boundary after the last
    /// visible offset also counts as visible.
    #[must_use]
    pub fn shows_boundary(&self, offset: Offset) -> bool {
        offset >= self.from && offset <= self.end
    }

    /// Returns the column of the boundary before an offset, relative to the left edge of the log
    /// area. An offset outside the visible range maps to the nearest edge.
    #[must_use]
    pub fn boundary(&self, offset: Offset) -> i32 {
        let offset = offset.clamp(self.from, self.end);
        let columns = offset.since(self.from) / self.per_column.max(1);
        i32::try_from(columns).unwrap_or(i32::MAX).saturating_mul(self.pitch)
    }

    /// Returns the first column of an offset's cell.
    #[must_use]
    pub fn cell(&self, offset: Offset) -> i32 {
        self.boundary(offset) + i32::from(self.pitch > 1)
    }

    /// Returns the center column of an offset's cell.
    #[must_use]
    pub fn center(&self, offset: Offset) -> i32 {
        self.cell(offset) + (self.pitch - 2).max(0) / 2
    }

    #[must_use]
    pub fn has_keys(&self) -> bool {
        self.pitch > 2
    }

    /// Returns the width available for a record key, in columns.
    #[must_use]
    pub fn key_columns(&self) -> i32 {
        self.pitch - 3
    }
}

/// Returns the number of records that fit, leaving room for the boundary after the last record.
fn records(columns: i32, pitch: i32) -> u64 {
    u64::try_from((columns - 1) / pitch.max(1)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(end: u64, columns: i32, zoom: Zoom) -> ScaleInput {
        ScaleInput {
            start: Offset(0),
            end: Offset(end),
            key_columns: 1,
            value_columns: 1,
            columns,
            zoom,
            around: None,
            scroll: 0,
        }
    }

    #[test]
    fn cells_are_wide_enough_for_record_keys_if_all_records_fit() {
        assert_eq!(Scale::choose(input(11, 51, Zoom::Fitting)).pitch, 4);
        assert_eq!(Scale::choose(input(12, 51, Zoom::Fitting)).pitch, 2);
        assert_eq!(Scale::choose(input(0, 3, Zoom::Fitting)).pitch, 4);
    }

    #[test]
    fn window_follows_log_end() {
        let scale = Scale::choose(input(1_000, 51, Zoom::Compact));
        assert!(scale.is_visible(Offset(999)));
        assert!(scale.shows_boundary(Offset(1_000)));
        assert!(scale.boundary(Offset(1_000)) < 51);
        let back = Scale::choose(ScaleInput { scroll: -2_000, ..input(1_000, 51, Zoom::Compact) });
        assert_eq!(back.from, Offset(0));
    }

    #[test]
    fn window_centers_on_offset() {
        let around =
            |offset| ScaleInput { around: Some(Offset(offset)), ..input(1_000, 51, Zoom::Compact) };
        for offset in [0, 1, 7, 500, 998, 999] {
            assert!(Scale::choose(around(offset)).is_visible(Offset(offset)), "{offset}");
        }
        let moved = Scale::choose(ScaleInput { scroll: 100, ..around(500) });
        assert_eq!(moved.from.since(Scale::choose(around(500)).from), 100);
        assert!(
            Scale::choose(ScaleInput { scroll: 5_000, ..around(500) }).is_visible(Offset(999)),
            "scrolling stops at the end of the log"
        );
    }

    #[test]
    fn fully_zoomed_out_scale_fits_log_of_any_length() {
        for end in [0, 1, 49, 50, 51, 52, 100, 10_000, u64::MAX / 2] {
            let scale = Scale::choose(input(end, 51, Zoom::Whole));
            assert_eq!(scale.from, Offset(0), "{end}");
            assert!(scale.shows_boundary(Offset(end)), "{end}");
            assert!(scale.boundary(Offset(end)) < 51, "{end}");
        }
    }
}
