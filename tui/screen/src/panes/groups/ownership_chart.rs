//! Draws the ownership chart of a group. Each row shows one partition's owners over time and its
//! offsets.

use ratatui_core::style::Style;
use tribunal_core::ids::{Offset, ProcessId};
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Instant;
use tribunal_core::trace::internal::{end_offset, group_lag};
use tribunal_core::trace::view::{OwnershipPeriod, OwnershipView};

use super::super::canvas::{Pane, short_name, short_time, width};
use super::{GroupContext, epoch_text, members};
use crate::screen::theme;

/// The minimum and maximum width of the partition names, in columns.
const NAME_WIDTH_RANGE: (i32, i32) = (16, 26);
/// The shortest time span that the chart can show, in microseconds.
const SPAN_MIN_US: u64 = 10_000;

/// Maps times to columns.
#[derive(Clone, Copy, Debug)]
struct TimeScale {
    from: u64,
    span: u64,
    /// The first column of the chart.
    left: i32,
    columns: i32,
}

impl TimeScale {
    /// Chooses the visible time span. Zoom level 0 shows the whole run, and each further level
    /// shows a quarter of the previous span. The cursor is placed three quarters of the way across
    /// the visible time span.
    fn choose(ctx: &GroupContext<'_>, left: i32, right: i32) -> Self {
        let end = ctx.model.recording.end().0.max(1);
        let span = (end >> (2 * ctx.model.span)).max(SPAN_MIN_US).min(end);
        let from = ctx.model.now().0.saturating_sub(span / 4 * 3).min(end - span);
        Self { from, span, left, columns: right - left }
    }

    /// Returns the time at which a column starts.
    fn time(&self, column: i32) -> Instant {
        let (column, columns) =
            (u128::from(column.unsigned_abs()), u128::from(self.columns.max(1).unsigned_abs()));
        let part = u128::from(self.span) * column / columns;
        Instant(self.from.saturating_add(u64::try_from(part).unwrap_or(u64::MAX)))
    }

    /// Returns the column for a time, or `None` if the time is before the first column.
    fn column(&self, at: Instant) -> Option<i32> {
        let part =
            u128::from(at.0.checked_sub(self.from)?) * u128::from(self.columns.unsigned_abs());
        let column = part / u128::from(self.span.max(1));
        Some(i32::try_from(column).unwrap_or(i32::MAX).min(self.columns - 1))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MetricColumn {
    Idle,
    Processed,
    Committed,
    Position,
    HighWatermark,
    Lag,
}

impl MetricColumn {
    fn for_width(columns: i32) -> &'static [Self] {
        match columns {
            ..72 => &[Self::Committed, Self::Lag],
            72..96 => &[Self::Committed, Self::Position, Self::Lag],
            96..120 => {
                &[Self::Idle, Self::Committed, Self::Position, Self::HighWatermark, Self::Lag]
            }
            _ => &[
                Self::Idle,
                Self::Committed,
                Self::Processed,
                Self::Position,
                Self::HighWatermark,
                Self::Lag,
            ],
        }
    }

    fn title(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Processed => "processed",
            Self::Committed => "committed",
            Self::Position => "position",
            Self::HighWatermark => "HW",
            Self::Lag => "lag",
        }
    }

    fn columns(self) -> i32 {
        (width(self.title()) + 2).max(7)
    }
}

/// Draws the heading, the epochs and up to `rows` partitions, including the selected partition.
pub(super) fn draw(ctx: &GroupContext<'_>, is_first: bool, rows: usize, pane: &mut Pane<'_>) {
    let metrics = MetricColumn::for_width(pane.width());
    let right = pane.width() - 1 - metrics.iter().map(|number| number.columns()).sum::<i32>();
    let window = TimeScale::choose(ctx, left(ctx), right);
    let count = ctx.last.owned.len();
    let selection = if is_first { ctx.model.row.min(count.saturating_sub(1)) } else { 0 };
    let first = selection.saturating_sub(rows / 2).min(count.saturating_sub(rows));
    let part = if count > rows {
        format!(" ({}-{} of {count})", first + 1, first + rows)
    } else {
        String::new()
    };
    heading(ctx, &window, &part, metrics, pane);
    if window.columns < 4 {
        return;
    }
    epochs(ctx, &window, pane);
    if count == 0 {
        pane.put(3, 2, "no partitions were ever assigned", theme::dim());
    }
    for (y, (index, owned)) in (2..).zip(ctx.last.owned.iter().enumerate().skip(first).take(rows)) {
        if is_first && index == selection {
            pane.glyph(0, y, '▶', theme::leader());
        }
        let name = ctx.model.recording.names.partition(owned.partition);
        pane.put(3, y, &short_name(&name, window.left - 4), theme::strong());
        if let Some(process) = members::external_owner(ctx, owned.partition) {
            // An external client's earlier assignments are unknown, because the client appears only
            // in the coordinator's events.
            let from = ctx.group.epochs.last().map_or(ctx.model.now(), |(at, _)| *at);
            let periods = vec![OwnershipPeriod { process, from, end: None }];
            cells(
                ctx,
                &window,
                y,
                from,
                &OwnershipView { partition: owned.partition, holdings: periods },
                pane,
            );
        } else if let Some(now) = ctx.group.owned(owned.partition) {
            // Start at the first assignment. Before the first assignment, the partition has no
            // owner, but no consumer is waiting for it yet.
            let begin = ctx.group.epochs.first().map_or(ctx.model.now(), |(at, _)| *at);
            cells(ctx, &window, y, begin, now, pane);
        } else {
            future(ctx, &window, y, pane);
        }
        progress(ctx, metrics, y, owned, pane);
    }
}

/// Returns the first column after the partition names.
fn left(ctx: &GroupContext<'_>) -> i32 {
    let names = ctx
        .last
        .owned
        .iter()
        .map(|owned| width(&ctx.model.recording.names.partition(owned.partition)));
    (names.max().unwrap_or(0) + 4).clamp(NAME_WIDTH_RANGE.0, NAME_WIDTH_RANGE.1)
}

fn heading(
    ctx: &GroupContext<'_>,
    window: &TimeScale,
    part: &str,
    metrics: &[MetricColumn],
    pane: &mut Pane<'_>,
) {
    let title = if ctx.model.span == 0 {
        "Ownership".to_owned()
    } else {
        format!("Ownership over {}", short_time(window.span))
    };
    pane.heading(0, &format!("{title}{part}"), "");
    let mut end = pane.width() - 1;
    for number in metrics.iter().rev() {
        pane.put_left_of(end + 1, 0, &format!(" {} ", number.title()), theme::dim());
        end -= number.columns();
    }
}

/// Draws the start of each epoch and the cursor.
fn epochs(ctx: &GroupContext<'_>, window: &TimeScale, pane: &mut Pane<'_>) {
    pane.put(3, 1, epoch_text(ctx.group.kind), theme::dim());
    let now = window.column(ctx.model.now());
    let mut free = 0;
    for (at, epoch) in ctx.group.epochs.iter() {
        let Some(x) = window.column(*at).filter(|x| *x >= free) else { continue };
        let label = epoch.to_string();
        let end = x + width(&label);
        if end <= window.columns && now.is_none_or(|now| now < x || now >= end) {
            pane.put(window.left + x, 1, &label, theme::text());
            free = end + 1;
        }
    }
    if let Some(x) = now {
        pane.glyph(window.left + x, 1, '▼', theme::strong());
    }
}

/// The ownership of a partition during the time interval of one column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ownership {
    None,
    One(ProcessId),
    Several,
}

/// Draws the owners of a partition, starting at `begin`.
fn cells(
    ctx: &GroupContext<'_>,
    window: &TimeScale,
    y: i32,
    begin: Instant,
    owned: &OwnershipView,
    pane: &mut Pane<'_>,
) {
    future(ctx, window, y, pane);
    let now = window.column(ctx.model.now()).unwrap_or(-1);
    let mut last = None;
    for x in 0..=now.min(window.columns - 1) {
        let (from, end) =
            (window.time(x), window.time(x + 1).max(Instant(window.time(x).0.saturating_add(1))));
        // The cursor's column must not show anything that happens after the cursor.
        let end = end.min(Instant(ctx.model.now().0.saturating_add(1)));
        if end <= begin {
            pane.glyph(window.left + x, y, ' ', theme::text());
            continue;
        }
        let ownership = ownership(owned, from.max(begin), end);
        let (glyph, style) = glyph_and_style(ctx, ownership, last == Some(ownership));
        pane.glyph(window.left + x, y, glyph, style);
        last = Some(ownership);
    }
}

fn glyph_and_style(ctx: &GroupContext<'_>, ownership: Ownership, is_same: bool) -> (char, Style) {
    match ownership {
        Ownership::None => ('·', theme::dim()),
        Ownership::Several => ('#', theme::fault()),
        Ownership::One(process) => {
            let (ch, style) = ctx.symbol(process);
            if is_same {
                ('━', style)
            } else {
                (ch, style.add_modifier(ratatui_core::style::Modifier::BOLD))
            }
        }
    }
}

/// Returns the worst ownership state in a time interval. From worst to best, the states are
/// overlapping owners, no owner and one owner. If ownership changes without a gap, the last owner
/// is returned.
fn ownership(owned: &OwnershipView, from: Instant, end: Instant) -> Ownership {
    let mut periods: Vec<&OwnershipPeriod> =
        owned.holdings.iter().filter(|period| period.overlaps(from, end)).collect();
    let Some(last) = periods.last().copied() else { return Ownership::None };
    periods.stable_sort_by_key(|period| period.from);
    let end_of = |period: &OwnershipPeriod| period.end.unwrap_or(end).min(end);
    let has_overlap = periods.iter().enumerate().any(|(index, earlier)| {
        periods.iter().skip(index + 1).any(|other| {
            other.process != earlier.process
                && other.from < end_of(earlier)
                && earlier.from < end_of(other)
        })
    });
    let mut covered = from;
    let mut has_gap = false;
    for period in &periods {
        has_gap |= period.from > covered;
        covered = covered.max(end_of(period));
    }
    match () {
        () if has_overlap => Ownership::Several,
        () if has_gap || covered < end => Ownership::None,
        () => Ownership::One(last.process),
    }
}

fn future(ctx: &GroupContext<'_>, window: &TimeScale, y: i32, pane: &mut Pane<'_>) {
    let now = window.column(ctx.model.now()).unwrap_or(-1);
    for x in now.saturating_add(1).max(0)..window.columns {
        pane.glyph(window.left + x, y, '╌', theme::faint());
    }
}

fn progress(
    ctx: &GroupContext<'_>,
    metrics: &[MetricColumn],
    y: i32,
    owned: &OwnershipView,
    pane: &mut Pane<'_>,
) {
    let now = ctx.group.owned(owned.partition);
    let partition = ctx.model.view.partition(owned.partition);
    let committed = partition.and_then(|partition| partition.committed_by(&ctx.group.group));
    let consumer = partition.zip(now).and_then(|(partition, now)| {
        now.owners().filter_map(|owner| partition.consumer_view(owner)).last()
    });
    let high_watermark = partition.map(end_offset);
    let number =
        |offset: Option<Offset>| offset.map_or_else(|| "-".to_owned(), |offset| offset.to_string());
    let mut end = pane.width() - 1;
    for column in metrics.iter().rev() {
        let (label, style) = match column {
            MetricColumn::Idle => {
                let idle = now.map_or(0, |now| now.idle_us(ctx.model.now()));
                (if idle == 0 { "-".to_owned() } else { short_time(idle) }, theme::text())
            }
            MetricColumn::Processed => {
                (number(consumer.and_then(|consumer| consumer.processed)), theme::text())
            }
            MetricColumn::Committed => (number(committed), theme::strong()),
            MetricColumn::Position => {
                (number(consumer.map(|consumer| consumer.position)), theme::client())
            }
            MetricColumn::HighWatermark => (number(high_watermark), theme::leader()),
            MetricColumn::Lag => {
                let lag = partition.and_then(|partition| group_lag(partition, &ctx.group.group));
                let style = if lag == Some(0) { theme::dim() } else { theme::strong() };
                (lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string()), style)
            }
        };
        pane.put_left_of(end, y, &label, style);
        end -= column.columns();
    }
}
