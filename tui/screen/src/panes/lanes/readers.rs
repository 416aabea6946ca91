//! Draws the positions and committed offsets of a partition's consumers, aligned with the lanes.
//!
//! ```text
//!    c1 of g1     ━━━━━━━━▲━━━━▶            lag   3
//!    g2 idle      ━━━━▲
//!    +2 more      ━━━━▶━━━━━▶               lag  ≤9
//! ```
//!
//! Invariant: every consumer is shown. Consumers that do not get their own row share the last row.

use tribunal::ids::Offset;
use tribunal::trace::Names;
use tribunal::trace::view::{PartitionView, ProcessState, Reader, ReplicaView};

use super::super::put::{Pane, short_name, width};
use super::{LaneContext, RIGHT};
use crate::screen::theme;

/// A consumer with its group's committed offset, or a group that has no consumer on this partition.
pub struct ReaderMark<'a> {
    reader: Option<&'a Reader>,
    group: Option<&'a str>,
    committed: Option<Offset>,
}

impl ReaderMark<'_> {
    /// Returns the two parts of the row label, such as `c1` and `of g1`, `c1` and `reads`, or `g1` and `idle`.
    #[must_use]
    pub fn words(&self, names: &Names) -> [String; 2] {
        match (self.reader, self.group) {
            (Some(reader), Some(group)) => [names.process(reader.consumer).into_owned(), format!("of {group}")],
            (Some(reader), None) => [names.process(reader.consumer).into_owned(), "reads".to_owned()],
            (None, group) => [group.unwrap_or_default().to_owned(), "idle".to_owned()],
        }
    }

    fn position(&self) -> Option<Offset> {
        self.reader.map(|reader| reader.position)
    }

    /// Returns the number of records between the consumer's position and the high watermark. For a group without a consumer, the
    /// lag is measured from the committed offset.
    fn lag(&self, partition: &PartitionView) -> Option<u64> {
        let high_watermark = partition.leader()?.high_watermark;
        // Measure lag from the position, as the consumer metric `records-lag` does.
        self.position().or(self.committed).map(|at| high_watermark.since(at))
    }
}

#[must_use]
pub fn all(partition: &PartitionView) -> Vec<ReaderMark<'_>> {
    let of_reader = |reader: &'_ Reader| reader.group.as_ref().and_then(|group| partition.committed_by(group));
    let readers = partition.readers.iter().map(|reader| ReaderMark {
        reader: Some(reader),
        group: reader.group.as_ref().map(|group| group.as_str()),
        committed: of_reader(reader),
    });
    let is_read = |group: &str| partition.readers.iter().any(|reader| reader.group.as_ref().is_some_and(|of| of.as_str() == group));
    let idle = partition.commits.iter().filter(|commit| !is_read(&commit.group));
    let idle = idle.map(|commit| ReaderMark { reader: None, group: Some(&commit.group), committed: Some(commit.offset) });
    readers.chain(idle).collect()
}

/// Draws one row per consumer. If there are too many consumers, the remaining consumers share the last row.
pub(super) fn draw(ctx: &LaneContext<'_>, pane: &mut Pane<'_>, y: i32, rows: usize, readings: &[ReaderMark<'_>]) {
    let own = if readings.len() > rows { rows.saturating_sub(1) } else { readings.len() };
    let (first, rest) = readings.split_at_checked(own).unwrap_or((readings, &[]));
    let mut y = y;
    for reading in first {
        one(ctx, pane, y, reading);
        y += 1;
    }
    if rows > 0 && !rest.is_empty() {
        shared(ctx, pane, y, rest);
    }
}

fn one(ctx: &LaneContext<'_>, pane: &mut Pane<'_>, y: i32, reading: &ReaderMark<'_>) {
    let [name, rest] = reading.words(&ctx.model.recording.names);
    let style = if reading.reader.is_some() { theme::client() } else { theme::text() };
    let x = pane.put(3, y, &short_name(&name, ctx.left - 4), style);
    pane.put_within(x + 1, y, ctx.left - x - 2, &rest, theme::dim());
    line(ctx, pane, y, std::slice::from_ref(reading));
    lag(pane, y, &reading.lag(ctx.partition).map_or_else(|| "?".to_owned(), |lag| lag.to_string()));
}

/// Draws a row shared by several consumers, with their names (if they fit), all their markers and the maximum lag.
fn shared(ctx: &LaneContext<'_>, pane: &mut Pane<'_>, y: i32, rest: &[ReaderMark<'_>]) {
    let names: Vec<String> = rest.iter().map(|reading| reading.words(&ctx.model.recording.names)[0].clone()).collect();
    let named = format!("+{} {}", rest.len(), names.join(" "));
    let room = ctx.left - 4;
    let fitting = [named, format!("+{} consumers", rest.len())].into_iter().find(|words| width(words) <= room);
    let words = fitting.unwrap_or_else(|| format!("+{} more", rest.len()));
    pane.put_within(3, y, room, &words, theme::client());
    line(ctx, pane, y, rest);
    let worst = rest.iter().filter_map(|reading| reading.lag(ctx.partition)).max();
    lag(pane, y, &worst.map_or_else(|| "?".to_owned(), |worst| format!("≤{worst}")));
}

fn lag(pane: &mut Pane<'_>, y: i32, lag: &str) {
    pane.put(pane.width() - RIGHT + 2, y, "lag", theme::dim());
    pane.put_left_of(pane.width() - 1, y, lag, theme::text());
}

fn mark(ctx: &LaneContext<'_>, reader: &Reader) -> char {
    let state = ctx.model.view.process(reader.consumer).map(|known| known.state).unwrap_or_default();
    match state {
        ProcessState::Down(_) | ProcessState::Halted | ProcessState::Stopped => '✖',
        ProcessState::Paused => '‖',
        ProcessState::NotStarted | ProcessState::Up if reader.is_paused => '‖',
        ProcessState::NotStarted | ProcessState::Up => '▶',
    }
}

/// Draws a line up to the farthest position, with `▶` for an active consumer, `‖` for a paused consumer and `▲` for a committed
/// offset.
fn line(ctx: &LaneContext<'_>, pane: &mut Pane<'_>, y: i32, readings: &[ReaderMark<'_>]) {
    let (scale, left) = (&ctx.scale, ctx.left);
    let reached = |reading: &ReaderMark<'_>| reading.position().max(reading.committed);
    let Some(far) = readings.iter().filter_map(reached).max() else { return };
    let reads = readings.iter().any(|reading| reading.reader.is_some());
    let style = if reads { theme::client() } else { theme::dim() };
    if far < scale.from {
        pane.put(left, y, &format!("‹ at {far}"), style);
        return;
    }
    for x in left..left + scale.boundary(far) {
        pane.glyph(x, y, '━', style);
    }
    if far > scale.end {
        pane.glyph(left + scale.boundary(scale.end), y, '›', style);
    }
    for reader in readings.iter().filter_map(|reading| reading.reader).filter(|reader| scale.shows_boundary(reader.position)) {
        pane.glyph(left + scale.boundary(reader.position), y, mark(ctx, reader), style);
    }
    // If a committed offset equals a consumer's position, the committed offset's marker is drawn on top.
    for committed in readings.iter().filter_map(|reading| reading.committed).filter(|committed| scale.shows_boundary(*committed)) {
        pane.glyph(left + scale.boundary(committed), y, '▲', theme::strong());
    }
}

/// Returns the legend entries for the visible markers.
pub(super) fn legend(ctx: &LaneContext<'_>) -> Vec<(&'static str, ratatui_core::style::Style, &'static str)> {
    let (partition, scale) = (ctx.partition, &ctx.scale);
    let mut entries = Vec::new();
    let has = |of: &dyn Fn(&ReplicaView) -> bool| partition.replicas.iter().any(of);
    if has(&|replica| replica.compacted(scale.from, scale.end).next().is_some()) {
        entries.push(("·", theme::dim(), "compacted"));
    }
    if has(&|replica| replica.cleaned.is_some_and(|cleaned| scale.shows_boundary(cleaned))) {
        entries.push(("¦", theme::dim(), "cleaned to here"));
    }
    if has(&|replica| replica.cells(scale.from, scale.end).any(|cell| cell.is_tombstone)) {
        entries.push(("†", theme::text(), "tombstone"));
    }
    if has(&|replica| replica.start > Offset::ZERO) {
        entries.push(("╌", theme::dim(), "expired"));
    }
    for (sign, glyph, words) in [('▶', "▶", "position"), ('‖', "‖", "paused")] {
        if partition.readers.iter().any(|reader| mark(ctx, reader) == sign) {
            entries.push((glyph, theme::client(), words));
        }
    }
    if !partition.commits.is_empty() {
        entries.push(("▲", theme::strong(), "committed offset"));
    }
    debug_assert!(entries.iter().all(|(glyph, _, _)| width(glyph) == 1));
    entries
}
