//! Draws the positions and committed offsets of a partition's consumers, aligned with the lanes.
//!
//! ```text
//!    c1 of g1     ━━━━━━━━▲━━━━▶            lag   3
//!    g2 idle      ━━━━▲
//!    +2 more      ━━━━▶━━━━━▶               lag  ≤9
//! ```
//!
//! Invariant: every consumer is shown. Consumers that do not get their own row share the last row.

use tribunal_core::ids::Offset;
use tribunal_core::trace::Names;
use tribunal_core::trace::internal::{end_offset, group_lag};
use tribunal_core::trace::view::{PartitionConsumer, PartitionView, ProcessState, ReplicaView};

use super::super::canvas::{Pane, short_name, width};
use super::{LogsContext, RIGHT_MARGIN};
use crate::screen::theme;

/// A consumer with its group's committed offset, or a group that has no consumer on this partition.
pub struct ConsumerRow<'a> {
    consumer: Option<&'a PartitionConsumer>,
    group: Option<&'a str>,
    committed: Option<Offset>,
}

impl ConsumerRow<'_> {
    /// Returns the two parts of the row label, such as `c1` and `of g1`, `c1` and `reads`, or `g1`
    /// and `idle`.
    #[must_use]
    pub fn label_parts(&self, names: &Names) -> [String; 2] {
        match (self.consumer, self.group) {
            (Some(consumer), Some(group)) => {
                [names.process(consumer.consumer).into_owned(), format!("of {group}")]
            }
            (Some(consumer), None) => {
                [names.process(consumer.consumer).into_owned(), "reads".to_owned()]
            }
            (None, group) => [group.unwrap_or_default().to_owned(), "idle".to_owned()],
        }
    }

    fn position(&self) -> Option<Offset> {
        self.consumer.map(|consumer| consumer.position)
    }

    /// Returns the lag of the consumer's group. A consumer without a group commits nothing, so its
    /// lag is measured from its position, as the metric `records-lag` does.
    fn lag(&self, partition: &PartitionView) -> Option<u64> {
        match self.group {
            Some(group) => group_lag(partition, group),
            None => Some(end_offset(partition).0.saturating_sub(self.position()?.0)),
        }
    }
}

#[must_use]
pub fn all(partition: &PartitionView) -> Vec<ConsumerRow<'_>> {
    let committed_for = |consumer: &'_ PartitionConsumer| {
        consumer.group.as_ref().and_then(|group| partition.committed_by(group))
    };
    let consumers = partition.readers.iter().map(|consumer| ConsumerRow {
        consumer: Some(consumer),
        group: consumer.group.as_ref().map(|group| group.as_str()),
        committed: committed_for(consumer),
    });
    let is_read = |group: &str| {
        partition.readers.iter().any(|consumer| {
            consumer.group.as_ref().is_some_and(|consumer_group| consumer_group.as_str() == group)
        })
    };
    let idle = partition.commits.iter().filter(|commit| !is_read(&commit.group));
    let idle = idle.map(|commit| ConsumerRow {
        consumer: None,
        group: Some(&commit.group),
        committed: Some(commit.offset),
    });
    consumers.chain(idle).collect()
}

/// Draws one row per consumer. If there are too many consumers, the remaining consumers share the
/// last row.
pub(super) fn draw(
    ctx: &LogsContext<'_>,
    pane: &mut Pane<'_>,
    y: i32,
    rows: usize,
    consumer_rows: &[ConsumerRow<'_>],
) {
    let individual_rows =
        if consumer_rows.len() > rows { rows.saturating_sub(1) } else { consumer_rows.len() };
    let (first, rest) =
        consumer_rows.split_at_checked(individual_rows).unwrap_or((consumer_rows, &[]));
    let mut y = y;
    for consumer_row in first {
        draw_single(ctx, pane, y, consumer_row);
        y += 1;
    }
    if rows > 0 && !rest.is_empty() {
        draw_shared(ctx, pane, y, rest);
    }
}

fn draw_single(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, consumer_row: &ConsumerRow<'_>) {
    let [name, rest] = consumer_row.label_parts(&ctx.model.recording.names);
    let style = if consumer_row.consumer.is_some() { theme::client() } else { theme::text() };
    let x = pane.put(3, y, &short_name(&name, ctx.left - 4), style);
    pane.put_within(x + 1, y, ctx.left - x - 2, &rest, theme::dim());
    line(ctx, pane, y, std::slice::from_ref(consumer_row));
    lag(
        pane,
        y,
        &consumer_row.lag(ctx.partition).map_or_else(|| "-".to_owned(), |lag| lag.to_string()),
    );
}

/// Draws a row shared by several consumers, with their names (if they fit), all their markers and
/// the maximum lag.
fn draw_shared(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, rest: &[ConsumerRow<'_>]) {
    let names: Vec<String> = rest
        .iter()
        .map(|consumer_row| consumer_row.label_parts(&ctx.model.recording.names)[0].clone())
        .collect();
    let with_names = format!("+{} {}", rest.len(), names.join(" "));
    let available = ctx.left - 4;
    let fitting = [with_names, format!("+{} consumers", rest.len())]
        .into_iter()
        .find(|label| width(label) <= available);
    let label = fitting.unwrap_or_else(|| format!("+{} more", rest.len()));
    pane.put_within(3, y, available, &label, theme::client());
    line(ctx, pane, y, rest);
    let worst = rest.iter().filter_map(|consumer_row| consumer_row.lag(ctx.partition)).max();
    lag(pane, y, &worst.map_or_else(|| "-".to_owned(), |worst| format!("≤{worst}")));
}

fn lag(pane: &mut Pane<'_>, y: i32, lag: &str) {
    pane.put(pane.width() - RIGHT_MARGIN + 2, y, "lag", theme::dim());
    pane.put_left_of(pane.width() - 1, y, lag, theme::text());
}

fn marker(ctx: &LogsContext<'_>, consumer: &PartitionConsumer) -> char {
    let state = ctx
        .model
        .view
        .process(consumer.consumer)
        .map(|process_view| process_view.state)
        .unwrap_or_default();
    match state {
        ProcessState::Down(_) | ProcessState::Halted | ProcessState::Stopped => '✖',
        ProcessState::Paused => '‖',
        ProcessState::NotStarted | ProcessState::Up if consumer.is_paused => '‖',
        ProcessState::NotStarted | ProcessState::Up => '▶',
    }
}

/// Draws a line up to the farthest position, with `▶` for an active consumer, `‖` for a paused
/// consumer and `▲` for a committed offset.
fn line(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, consumer_rows: &[ConsumerRow<'_>]) {
    let (scale, left) = (&ctx.scale, ctx.left);
    let reached =
        |consumer_row: &ConsumerRow<'_>| consumer_row.position().max(consumer_row.committed);
    let Some(farthest) = consumer_rows.iter().filter_map(reached).max() else { return };
    let reads = consumer_rows.iter().any(|consumer_row| consumer_row.consumer.is_some());
    let style = if reads { theme::client() } else { theme::dim() };
    if farthest < scale.from {
        pane.put(left, y, &format!("‹ at {farthest}"), style);
        return;
    }
    for x in left..left + scale.boundary(farthest) {
        pane.glyph(x, y, '━', style);
    }
    if farthest > scale.end {
        pane.glyph(left + scale.boundary(scale.end), y, '›', style);
    }
    for consumer in consumer_rows
        .iter()
        .filter_map(|consumer_row| consumer_row.consumer)
        .filter(|consumer| scale.shows_boundary(consumer.position))
    {
        pane.glyph(left + scale.boundary(consumer.position), y, marker(ctx, consumer), style);
    }
    // If a committed offset equals a consumer's position, the committed offset's marker is drawn on
    // top.
    for committed in consumer_rows
        .iter()
        .filter_map(|consumer_row| consumer_row.committed)
        .filter(|committed| scale.shows_boundary(*committed))
    {
        pane.glyph(left + scale.boundary(committed), y, '▲', theme::strong());
    }
}

/// Returns the legend entries for the visible markers.
pub(super) fn legend(
    ctx: &LogsContext<'_>,
) -> Vec<(&'static str, ratatui_core::style::Style, &'static str)> {
    let (partition, scale) = (ctx.partition, &ctx.scale);
    let mut entries = Vec::new();
    let has = |predicate: &dyn Fn(&ReplicaView) -> bool| partition.replicas.iter().any(predicate);
    if has(&|replica| replica.compacted(scale.from, scale.end).next().is_some()) {
        entries.push(("·", theme::dim(), "compacted"));
    }
    if has(&|replica| replica.cleaned.is_some_and(|cleaned| scale.shows_boundary(cleaned))) {
        entries.push(("¦", theme::dim(), "cleaned to here"));
    }
    if has(&|replica| replica.records(scale.from, scale.end).any(|cell| cell.is_tombstone)) {
        entries.push(("†", theme::text(), "tombstone"));
    }
    if has(&|replica| replica.start > Offset::ZERO) {
        entries.push(("╌", theme::dim(), "expired"));
    }
    for (symbol, glyph, label) in [('▶', "▶", "position"), ('‖', "‖", "paused")] {
        if partition.readers.iter().any(|consumer| marker(ctx, consumer) == symbol) {
            entries.push((glyph, theme::client(), label));
        }
    }
    if !partition.commits.is_empty() {
        entries.push(("▲", theme::strong(), "committed offset"));
    }
    assert!(entries.iter().all(|(glyph, _, _)| width(glyph) == 1));
    entries
}
