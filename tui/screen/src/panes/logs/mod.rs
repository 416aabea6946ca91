//! The Logs view, which aligns the logs of all replicas of a partition by offset so that
//! differences stand out.
//!
//! ```text
//!  offset          0   1   2   3   4
//!  epoch         ├─ e0 ──────────────┤
//!  acked           ✓   ✓   ✓   ✓   ✓
//!  ★ b1 leader    [a] [b] [c]║(d) (E)┤          LEO 5
//!    up                      ┃                  HW 3
//! ```
//!
//! Each lane shows the log and the high watermark of one replica. The vertical line through all
//! lanes is the leader's high watermark.
//!
//! Invariant: high watermarks, log end offsets and consumer positions are boundaries between
//! records, so they are drawn between cells.

use std::collections::BTreeMap;

pub mod consumers;
mod replica_row;
mod rows;
mod scale;

use bytes::Bytes;
use tribunal_core::event::keys::readable;
use tribunal_core::ids::{BrokerId, Digest, Offset};
use tribunal_core::trace::KeyEncoding;
use tribunal_core::trace::record_history::RecordId;
use tribunal_core::trace::view::{
    LogTransactions, PartitionView, RecordView, ReplicaView, TransactionRole,
};

use super::canvas::{Pane, width};
use super::targets::ClickTarget;
use super::view::{ScreenView, ViewText};
use crate::screen::recording::{RecordedPartition, broker_name};
use crate::screen::{Model, theme};
use rows::AtRiskRecord;
use scale::{Scale, ScaleInput};

/// The minimum width of the row labels to the left of the logs, in columns.
const LEFT_MARGIN: i32 = 16;
/// The width of the `LEO` and `HW` values on the right, in columns.
const RIGHT_MARGIN: i32 = 15;
/// The maximum number of consumer rows.
const CONSUMER_ROWS_MAX: usize = 6;
/// The maximum width of a record value, in columns.
const VALUE_WIDTH_MAX: usize = 10;
/// The number of expired offsets shown before the log start offset.
const EXPIRED_OFFSETS_SHOWN: u64 = 2;

pub(super) struct LogsView;

impl ScreenView for LogsView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Logs",
            option: "logs",
            about: "The logs of all replicas of a partition, aligned by offset",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn open(&self, model: &mut Model) {
        model.open_picture(super::ViewKind::Record);
    }
}

const SYMBOLS: &[(&str, &str)] = &[
    ("[k] ▪", "committed on this replica"),
    ("(k) ▫", "not committed yet"),
    ("<k> <", "in an open transaction"),
    ("{k} {", "in an aborted transaction"),
    ("=C= =A=", "commit marker; abort marker"),
    ("╎", "last stable offset (LSO)"),
    ("/k/ x", "diverged, will be truncated"),
    ("·k· ·", "truncated at this step"),
    ("·", "removed by compaction"),
    ("[k† †", "tombstone (deletes its key)"),
    ("e1", "first record of an epoch"),
    ("┃", "the leader's high watermark"),
    ("║ ▴", "the replica's high watermark"),
    ("┤ ╣ ◂", "log end (LEO); ╣ if HW = LEO"),
    ("├ └", "log start; annotation"),
    ("╌", "expired, or unknown epoch"),
    ("¦", "compacted up to here"),
    ("✓ · ✗", "acked and kept; deleted; lost"),
    ("‹9 9›", "number of offsets off screen"),
    ("✗9 ▼9", "violation; followed record"),
    ("━▶ ‖ ▲", "position; paused; committed"),
    ("+2 ≤9", "more consumers; maximum lag"),
    ("lag", "HW minus committed offset"),
    ("★ ≠ ◷", "leader; isolated; clock skew"),
    ("✖ ‖ ✗", "down; paused; log unavailable"),
    ("at risk", "could be lost in an election"),
    ("doomed", "missing from the leader's log"),
];

struct LogsContext<'a> {
    model: &'a Model,
    partition: &'a PartitionView,
    /// The partition's state at the previous key event, which is used to show removed records.
    before: Option<&'a PartitionView>,
    scale: Scale,
    /// The width of the row labels to the left of the logs, in columns.
    left: i32,
    risks: Vec<AtRiskRecord>,
    /// The offsets that violated checks refer to.
    violation_offsets: Vec<Offset>,
    /// The followed record, if it belongs to this partition.
    followed: Option<RecordId>,
    keys: KeyFormat<'a>,
    transactions: BTreeMap<BrokerId, LogTransactions>,
}

impl LogsContext<'_> {
    /// Returns the transactional status of a record in a replica's log.
    fn transaction_role(
        &self,
        replica: &ReplicaView,
        cell: &RecordView<'_>,
    ) -> Option<TransactionRole> {
        self.transactions.get(&replica.broker)?.role(cell)
    }

    /// Returns a replica's last stable offset if that offset is below the replica's high watermark.
    fn last_stable_offset(&self, replica: &ReplicaView) -> Option<Offset> {
        let high_watermark = replica.high_watermark;
        let stable = self.transactions.get(&replica.broker)?.last_stable_offset(high_watermark);
        (stable < high_watermark).then_some(stable)
    }
}

/// The format of the record keys shown in cells.
#[derive(Clone, Copy)]
struct KeyFormat<'a> {
    kind: KeyEncoding,
    /// The prefix that all record keys share. The cells omit this prefix.
    prefix: &'a str,
    /// The values of all records that producers sent.
    values: &'a BTreeMap<Digest, Bytes>,
}

impl KeyFormat<'_> {
    /// Formats a record key in at most `max_width` characters.
    fn text(self, key: &[u8], max_width: usize) -> String {
        self.kind.format_key(key.strip_prefix(self.prefix.as_bytes()).unwrap_or(key), max_width)
    }

    /// Formats a record as `key=value`, shortening each part to a readable length. Returns `None`
    /// if the record has no value or was not sent by a producer in this run.
    fn with_value(self, cell: &RecordView<'_>) -> Option<String> {
        let value = readable(self.values.get(&cell.digest)?, VALUE_WIDTH_MAX);
        Some(cell.key.map_or_else(
            || value.clone(),
            |key| format!("{}={value}", self.text(key, self.kind.max_width())),
        ))
    }
}

/// The rows that are drawn for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RowLayout {
    rows_per_replica: i32,
    consumers: usize,
    risks: usize,
    has_epochs: bool,
    has_acked: bool,
    has_legend: bool,
}

impl RowLayout {
    fn rows(self, replica_count: usize) -> i32 {
        let replica_count = i32::try_from(replica_count)
            .unwrap_or(i32::MAX / 4)
            .saturating_mul(self.rows_per_replica);
        let others =
            2 + i32::from(self.has_epochs) + i32::from(self.has_acked) + i32::from(self.has_legend);
        replica_count
            .saturating_add(others)
            .saturating_add(i32::try_from(self.consumers + self.risks).unwrap_or(0))
    }

    /// Chooses as many rows as fit in `height`, dropping the least important rows first.
    fn choose(height: i32, replica_count: usize, consumers: usize, risks: usize) -> Self {
        let full = Self {
            rows_per_replica: 3,
            consumers: consumers.min(CONSUMER_ROWS_MAX),
            risks: risks.min(3),
            has_epochs: true,
            has_acked: true,
            has_legend: true,
        };
        let steps: [fn(Self) -> Self; 11] = [
            |row_layout| Self { rows_per_replica: 2, ..row_layout },
            |row_layout| Self { risks: row_layout.risks.min(1), ..row_layout },
            |row_layout| Self { consumers: row_layout.consumers.min(3), ..row_layout },
            |row_layout| Self { consumers: row_layout.consumers.min(2), ..row_layout },
            |row_layout| Self { has_legend: false, ..row_layout },
            |row_layout| Self { consumers: row_layout.consumers.min(1), ..row_layout },
            |row_layout| Self { rows_per_replica: 1, has_legend: true, ..row_layout },
            |row_layout| Self { has_legend: false, ..row_layout },
            |row_layout| Self { has_epochs: false, ..row_layout },
            |row_layout| Self { consumers: 0, ..row_layout },
            |row_layout| Self { risks: 0, has_acked: false, ..row_layout },
        ];
        let mut row_layout = full;
        for step in steps {
            if row_layout.rows(replica_count) <= height {
                break;
            }
            row_layout = step(row_layout);
        }
        row_layout
    }
}

/// Returns the number of rows that the view can fill, given that `max_rows` rows are available. The
/// count covers the selected partition and any other partitions that fit.
#[must_use]
pub fn preferred_rows(model: &Model, max_rows: i32) -> i32 {
    if let Some((recorded, other, before)) = compared_partitions(model) {
        return preferred_rows_of(model, recorded) + preferred_rows_of(other, before);
    }
    let mut rows = 0;
    for recorded in from_selected(model) {
        let height = preferred_rows_of(model, recorded);
        if rows > 0 && rows + height > max_rows * 3 / 5 {
            break;
        }
        rows += height;
    }
    rows.max(8)
}

/// Returns the number of rows that one partition can fill.
fn preferred_rows_of(model: &Model, recorded: &RecordedPartition) -> i32 {
    let partition = model.partition_view(recorded);
    // Always reserve rows for records at risk so that the layout stays fixed between steps.
    let row_layout = RowLayout::choose(
        i32::MAX,
        0,
        consumers::all(&partition).len().max(recorded.readers.rows),
        2,
    );
    let before = recorded.id.and_then(|id| model.before.partition(id));
    RowLayout { risks: 2, ..row_layout }.rows(visible_replicas(&partition, before).count())
}

/// Returns the number of rows that the selected partition needs for its replicas' logs and status
/// text, its consumers and the legend.
#[must_use]
pub fn minimum_rows(model: &Model) -> i32 {
    let Some(recorded) = model.selected_partition() else { return 0 };
    let full = RowLayout::choose(i32::MAX, 0, recorded.readers.rows.min(3), 0);
    let rows_per_run = RowLayout { rows_per_replica: 2, ..full }.rows(recorded.replicas.len());
    if model.other.is_some() { 2 * rows_per_run } else { rows_per_run }
}

/// Returns the selected partition in both the modified run and the original run, if two runs are
/// being compared.
fn compared_partitions(model: &Model) -> Option<(&RecordedPartition, &Model, &RecordedPartition)> {
    let (recorded, other) = (model.selected_partition()?, model.other.as_deref()?);
    let before =
        other.recording.partitions.iter().find(|partition| partition.name == recorded.name)?;
    Some((recorded, other, before))
}

/// Draws the selected partition in both runs at the current time, with the original run on top.
fn draw_comparison(model: &Model, pane: &mut Pane<'_>) -> bool {
    let (Some((recorded, other, before)), Some(fork)) = (compared_partitions(model), &model.fork)
    else {
        return false;
    };
    let (width, height) = (pane.width(), pane.height());
    let upper = preferred_rows_of(other, before)
        .min(height / 2)
        .max(height - preferred_rows_of(model, recorded));
    let [above, below] = &fork.names;
    // The original run is not clickable, because its records and steps do not belong to the current
    // run.
    draw_partition(
        other,
        before,
        Some(above),
        &mut pane.part(0, 0, width, upper).with_targets(None),
    );
    draw_partition(model, recorded, Some(below), &mut pane.part(0, upper, width, height - upper));
    true
}

/// Returns the replicas whose logs are drawn. A deleted replica is still drawn at the step that
/// deletes it, but not afterward.
fn visible_replicas<'a>(
    partition: &'a PartitionView,
    before: Option<&'a PartitionView>,
) -> impl Iterator<Item = &'a ReplicaView> {
    let existed_before = move |broker| {
        before.and_then(|before| before.replica(broker)).is_some_and(|replica| !replica.is_deleted)
    };
    partition
        .replicas
        .iter()
        .filter(move |replica| !replica.is_deleted || existed_before(replica.broker))
}

/// Returns the selected partition and the partitions after it.
fn from_selected(model: &Model) -> impl Iterator<Item = &RecordedPartition> {
    model.recording.partitions.iter().skip(model.partition())
}

/// Draws the selected partition and as many of the following partitions as fit. When two runs are
/// being compared, the view draws the selected partition in both runs instead.
pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    if draw_comparison(model, pane) {
        return;
    }
    let mut y = 0;
    for recorded in from_selected(model) {
        let left = pane.height() - y;
        let preferred = preferred_rows_of(model, recorded);
        let is_first = y == 0;
        if left < 8 || (!is_first && preferred > left) {
            break;
        }
        let height = preferred.min(left);
        let mut part = pane.part(0, y, pane.width(), height);
        draw_partition(model, recorded, None, &mut part);
        y += height;
    }
    if model.recording.partitions.is_empty() {
        pane.heading(0, "Logs", "");
        pane.put(2, 2, "This run has no partitions.", theme::dim());
    }
}

/// Draws a partition. `run_name` is the name of the run when two runs are being compared.
fn draw_partition(
    model: &Model,
    recorded: &RecordedPartition,
    run_name: Option<&str>,
    pane: &mut Pane<'_>,
) {
    let partition = &model.partition_view(recorded);
    let left =
        (recorded.readers.columns + 4).clamp(LEFT_MARGIN, if pane.width() < 100 { 22 } else { 30 });
    let columns = pane.width() - left - RIGHT_MARGIN;
    if columns < 6 {
        return heading(model, recorded, run_name, pane, false);
    }
    let before = recorded.id.and_then(|id| model.before.partition(id));
    let replicas: Vec<&ReplicaView> = visible_replicas(partition, before).collect();
    let keys = KeyFormat {
        kind: KeyEncoding::for_partition(&recorded.name),
        prefix: &recorded.key_prefix,
        values: &model.recording.values,
    };
    let is_selected = model.selected_partition() == Some(recorded);
    // The visible range also covers the records that were truncated at this step.
    let previous =
        |replica: &&ReplicaView| before.and_then(|before| before.replica(replica.broker));
    let transactions: BTreeMap<BrokerId, LogTransactions> = partition
        .replicas
        .iter()
        .map(|replica| (replica.broker, partition.transactions_of(replica)))
        .collect();
    // Transaction markers are drawn with fixed text instead of a key.
    let has_key = |replica: &ReplicaView, cell: &RecordView<'_>| {
        let role =
            transactions.get(&replica.broker).and_then(|transactions| transactions.role(cell));
        !matches!(role, Some(TransactionRole::Marker { .. }))
    };
    let input = ScaleInput {
        start: replicas
            .iter()
            .filter_map(previous)
            .map(|replica| replica.start)
            .fold(first_visible_offset(partition.start()), Offset::min),
        end: replicas
            .iter()
            .filter_map(previous)
            .map(|replica| replica.end)
            .fold(partition.end(), Offset::max),
        key_columns: key_columns(partition, columns, has_key, |cell| {
            Some(keys.text(cell.key?, keys.kind.max_width()))
        }),
        value_columns: key_columns(partition, columns, has_key, |cell| keys.with_value(cell)),
        columns,
        zoom: model.zoom,
        around: if is_selected {
            model.hand.map_or_else(|| model.anchor_offset(), |manual_scroll| manual_scroll.around)
        } else {
            None
        },
        scroll: model.hand.map_or(0, |manual_scroll| manual_scroll.by),
    };
    let (scale, risks, violation_offsets) =
        (Scale::choose(input), rows::risks(partition), violation_offsets(model, recorded));
    let followed = model
        .followed
        .as_ref()
        .map(|followed| followed.record)
        .filter(|record| Some(record.partition) == recorded.id);
    let ctx = LogsContext {
        model,
        partition,
        before,
        scale,
        left,
        risks,
        violation_offsets,
        followed,
        keys,
        transactions,
    };
    heading(model, recorded, run_name, pane, ctx.scale.has_keys());
    let consumer_rows = consumers::all(partition);
    let row_layout =
        RowLayout::choose(pane.height(), replicas.len(), consumer_rows.len(), ctx.risks.len());
    let mut y = 1;
    rows::ruler(&ctx, pane, y);
    y += 1;
    if row_layout.has_epochs {
        rows::epochs(&ctx, pane, y);
        y += 1;
    }
    if row_layout.has_acked {
        rows::acked(&ctx, pane, y);
        y += 1;
    }
    let bottom = pane.height() - i32::from(row_layout.has_legend);
    let top = y;
    for replica in replicas {
        if y >= bottom {
            break;
        }
        replica_row::draw(&ctx, pane, y, row_layout.rows_per_replica, replica);
        y += row_layout.rows_per_replica;
    }
    consumers::draw(&ctx, pane, y, row_layout.consumers, &consumer_rows);
    y += i32::try_from(row_layout.consumers).unwrap_or(0);
    draw_high_watermark(&ctx, pane, (top, y.min(bottom)), row_layout.rows_per_replica);
    for (index, risk) in ctx.risks.iter().take(row_layout.risks).enumerate() {
        // The description of the last at-risk record may wrap onto a second row if there is room.
        let available = if index + 1 == ctx.risks.len().min(row_layout.risks) {
            (bottom - y).clamp(1, 2)
        } else {
            1
        };
        y += rows::risk(&ctx, pane, (y, available), risk);
    }
    if row_layout.has_legend {
        rows::legend(&ctx, pane, pane.height() - 1);
    }
}

/// Returns the offset of an acknowledged record that is lost or, if none is lost, of the record
/// that is most at risk.
#[must_use]
pub fn at_risk(partition: &PartitionView) -> Option<Offset> {
    rows::risks(partition).first().map(AtRiskRecord::offset)
}

/// Returns the offsets in a partition at which a check was violated, up to the cursor.
fn violation_offsets(model: &Model, recorded: &RecordedPartition) -> Vec<Offset> {
    let violations = model.recording.violated_checks().filter(|(step, _)| *step <= model.cursor());
    let positions = violations.filter_map(|(_, finding)| finding.place);
    positions
        .filter(|(partition, _)| Some(*partition) == recorded.id)
        .map(|(_, offset)| offset)
        .collect()
}

/// Returns the first offset to draw. A few expired offsets are included to show that the log once
/// started earlier.
fn first_visible_offset(start: Offset) -> Offset {
    Offset(start.0.saturating_sub(EXPIRED_OFFSETS_SHOWN))
}

fn heading(
    model: &Model,
    recorded: &RecordedPartition,
    run_name: Option<&str>,
    pane: &mut Pane<'_>,
    has_keys: bool,
) {
    let (names, partition) = (&model.recording.names, model.partition_view(recorded));
    let count = model.recording.partitions.len();
    let index =
        model.recording.partitions.iter().position(|candidate| candidate == recorded).unwrap_or(0);
    let ordinal = index + 1;
    pane.target(0, 0, pane.width(), 1, ClickTarget::Partition(index));
    let mut title =
        run_name.map_or_else(String::new, |run_name| format!("{run_name} · ")) + &recorded.name;
    if count > 1 {
        title.push_str(&format!(" ({ordinal} of {count})"));
    }
    if has_keys && !recorded.key_prefix.is_empty() {
        title.push_str(&format!(" · keys {}…", recorded.key_prefix));
    }
    let Some(committed) = &partition.committed else {
        return pane.heading_styled(0, &title, "not created yet", theme::strong());
    };
    if partition.is_deleted {
        return pane.heading_styled(0, &title, "topic deleted", theme::fault());
    }
    let leader = committed.leader.map_or_else(
        || "no leader".to_owned(),
        |leader| {
            let down = if model.view.is_up(leader) { "" } else { " (down)" };
            format!("leader {}{down}", broker_name(names, leader))
        },
    );
    let all: Vec<String> = committed.replicas.iter().map(|broker| broker.0.to_string()).collect();
    let min = partition.min_insync.map_or_else(String::new, |min| format!(" · min {min}"));
    let mut isr = format!("{leader} · {} · ISR {}", committed.epoch, committed.isr);
    if !committed.elr.is_empty() {
        isr.push_str(&format!(" ELR {}", committed.elr));
    }
    let all = format!("{isr} of {{{}}}", all.join(","));
    let available = pane.width() - width(&title) - 8;
    let right = [format!("{all}{min}"), all, isr.clone()]
        .into_iter()
        .find(|label| width(label) <= available)
        .unwrap_or(isr);
    pane.heading_styled(0, &title, &right, theme::strong());
}

/// Draws the leader's high watermark as a vertical line through the logs of all replicas. The line
/// uses only blank cells and skips the gaps between words in a status text.
fn draw_high_watermark(
    ctx: &LogsContext<'_>,
    pane: &mut Pane<'_>,
    (top, bottom): (i32, i32),
    rows_per_replica: i32,
) {
    let Some(leader) = ctx.partition.leader() else { return };
    if !ctx.scale.shows_boundary(leader.high_watermark) || ctx.scale.pitch == 1 {
        return;
    }
    let x = ctx.left + ctx.scale.boundary(leader.high_watermark);
    for y in top..bottom {
        let has_text = rows_per_replica > 1 && (y - top) % rows_per_replica == 1;
        if has_text && !pane.is_blank(x - 1, x, y) && !pane.is_blank(x + 1, x + 2, y) {
            continue;
        }
        pane.glyph_if_blank(x, y, '┃', ratatui_core::style::Style::new().fg(theme::LEADER));
    }
}

/// Returns the width of the longest record text that can be visible, in columns. All cells use this
/// width.
fn key_columns(
    partition: &PartitionView,
    columns: i32,
    has_key: impl Fn(&ReplicaView, &RecordView<'_>) -> bool,
    text: impl Fn(&RecordView<'_>) -> Option<String>,
) -> i32 {
    let visible_count = u64::try_from(columns).unwrap_or(0) / 4;
    let from = Offset(partition.end().0.saturating_sub(visible_count));
    let cells = partition.replicas.iter().flat_map(|replica| {
        replica
            .records(from, partition.end())
            .filter(|cell| has_key(replica, cell))
            .collect::<Vec<_>>()
    });
    cells.filter_map(|cell| text(&cell)).map(|text| width(&text)).max().unwrap_or(1)
}
