//! The Logs view, which aligns the logs of all replicas of a partition by offset so that differences stand out.
//!
//! ```text
//!  offset          0   1   2   3   4
//!  epoch         ├─ e0 ──────────────┤
//!  acked           ✓   ✓   ✓   ✓   ✓
//!  ★ b1 leader    [a] [b] [c]║(d) (E)┤          LEO 5
//!    up                      ┃                  HW 3
//! ```
//!
//! Each lane shows the log and the high watermark of one replica. The vertical line through all lanes is the leader's high
//! watermark.
//!
//! Invariant: high watermarks, log end offsets and consumer positions are boundaries between records, so they are drawn between
//! cells.

mod lane;
pub mod readers;
mod rows;
mod scale;

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal::event::keys::readable;
use tribunal::ids::{BrokerId, Digest, Offset};
use tribunal::trace::Keys;
use tribunal::trace::life::RecordId;
use tribunal::trace::view::{Cell, LogTransactions, PartitionView, ReplicaView, TransactionRole};

use super::put::{Pane, width};
use super::targets::ClickTarget;
use super::view::{ScreenView, ViewText};
use crate::screen::recording::{RecordedPartition, broker_name};
use crate::screen::{Model, theme};
use rows::Risk;
use scale::{Scale, ScaleInput};

/// The minimum width of the row labels to the left of the logs, in columns.
const LEFT: i32 = 16;
/// The width of the `LEO` and `HW` values on the right, in columns.
const RIGHT: i32 = 15;
/// The maximum number of consumer rows.
const READERS: usize = 6;
/// The maximum width of a record value, in columns.
const VALUE: usize = 10;
/// The number of expired offsets shown before the log start offset.
const EXPIRED: u64 = 2;

pub(super) struct LogsView;

impl ScreenView for LogsView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Logs",
            option: "logs",
            about: "The logs of all replicas of a partition, aligned by offset",
            key: "Logs: each replica's records",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn preferred_rows(&self, model: &Model, most: i32) -> i32 {
        preferred_rows(model, most)
    }

    fn minimum_rows(&self, model: &Model) -> i32 {
        minimum_rows(model)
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
    ("lag", "committed records not yet read"),
    ("★ ≠ ◷", "leader; isolated; clock skew"),
    ("✖ ‖ ✗", "down; paused; log unavailable"),
    ("at risk", "could be lost in an election"),
    ("doomed", "missing from the leader's log"),
];

struct LaneContext<'a> {
    model: &'a Model,
    partition: &'a PartitionView,
    /// The partition's state at the previous key event, which is used to show removed records.
    before: Option<&'a PartitionView>,
    scale: Scale,
    /// The width of the row labels to the left of the logs, in columns.
    left: i32,
    risks: Vec<Risk>,
    /// The offsets that violated checks refer to.
    verdicts: Vec<Offset>,
    /// The followed record, if it belongs to this partition.
    followed: Option<RecordId>,
    keys: KeyFormat<'a>,
    transactions: BTreeMap<BrokerId, LogTransactions>,
}

impl LaneContext<'_> {
    /// Returns the transactional status of a record in a replica's log.
    fn transaction_role(&self, replica: &ReplicaView, cell: &Cell<'_>) -> Option<TransactionRole> {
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
    kind: Keys,
    /// The prefix that all record keys share. The cells omit this prefix.
    prefix: &'a str,
    /// The values of all records that producers sent.
    values: &'a BTreeMap<Digest, Bytes>,
}

impl KeyFormat<'_> {
    /// Formats a record key in at most `most` characters.
    fn text(self, key: &[u8], most: usize) -> String {
        self.kind.words(key.strip_prefix(self.prefix.as_bytes()).unwrap_or(key), most)
    }

    /// Formats a record as `key=value`, shortening each part to a readable length. Returns `None` if the record has no value or was
    /// not sent by a producer in this run.
    fn with_value(self, cell: &Cell<'_>) -> Option<String> {
        let value = readable(self.values.get(&cell.digest)?, VALUE);
        Some(cell.key.map_or_else(|| value.clone(), |key| format!("{}={value}", self.text(key, self.kind.longest()))))
    }
}

/// The rows that are drawn for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RowPlan {
    lane_rows: i32,
    readers: usize,
    risks: usize,
    has_epochs: bool,
    has_acked: bool,
    has_legend: bool,
}

impl RowPlan {
    fn rows(self, lanes: usize) -> i32 {
        let lanes = i32::try_from(lanes).unwrap_or(i32::MAX / 4).saturating_mul(self.lane_rows);
        let others = 2 + i32::from(self.has_epochs) + i32::from(self.has_acked) + i32::from(self.has_legend);
        lanes.saturating_add(others).saturating_add(i32::try_from(self.readers + self.risks).unwrap_or(0))
    }

    /// Chooses as many rows as fit in `height`, dropping the least important rows first.
    fn choose(height: i32, lanes: usize, readers: usize, risks: usize) -> Self {
        let full = Self {
            lane_rows: 3,
            readers: readers.min(READERS),
            risks: risks.min(3),
            has_epochs: true,
            has_acked: true,
            has_legend: true,
        };
        let steps: [fn(Self) -> Self; 11] = [
            |plan| Self { lane_rows: 2, ..plan },
            |plan| Self { risks: plan.risks.min(1), ..plan },
            |plan| Self { readers: plan.readers.min(3), ..plan },
            |plan| Self { readers: plan.readers.min(2), ..plan },
            |plan| Self { has_legend: false, ..plan },
            |plan| Self { readers: plan.readers.min(1), ..plan },
            |plan| Self { lane_rows: 1, has_legend: true, ..plan },
            |plan| Self { has_legend: false, ..plan },
            |plan| Self { has_epochs: false, ..plan },
            |plan| Self { readers: 0, ..plan },
            |plan| Self { risks: 0, has_acked: false, ..plan },
        ];
        let mut plan = full;
        for step in steps {
            if plan.rows(lanes) <= height {
                break;
            }
            plan = step(plan);
        }
        plan
    }
}

/// Returns the number of rows that the view can fill, given that `most` rows are available. The count covers the selected partition
/// and any other partitions that fit.
#[must_use]
pub fn preferred_rows(model: &Model, most: i32) -> i32 {
    if let Some((shown, other, before)) = both(model) {
        return preferred_rows_of(model, shown) + preferred_rows_of(other, before);
    }
    let mut rows = 0;
    for shown in in_turn(model) {
        let height = preferred_rows_of(model, shown);
        if rows > 0 && rows + height > most * 3 / 5 {
            break;
        }
        rows += height;
    }
    rows.max(8)
}

/// Returns the number of rows that one partition can fill.
fn preferred_rows_of(model: &Model, shown: &RecordedPartition) -> i32 {
    let partition = model.partition_view(shown);
    // Always reserve rows for records at risk so that the layout stays fixed between steps.
    let plan = RowPlan::choose(i32::MAX, 0, readers::all(&partition).len().max(shown.readers.rows), 2);
    let before = shown.id.and_then(|id| model.before.partition(id));
    RowPlan { risks: 2, ..plan }.rows(lanes(&partition, before).count())
}

/// Returns the number of rows that the selected partition needs for its replicas' logs and status text, its consumers and the
/// legend.
#[must_use]
pub fn minimum_rows(model: &Model) -> i32 {
    let Some(shown) = model.shown() else { return 0 };
    let full = RowPlan::choose(i32::MAX, 0, shown.readers.rows.min(3), 0);
    let of_one = RowPlan { lane_rows: 2, ..full }.rows(shown.replicas.len());
    if model.other.is_some() { 2 * of_one } else { of_one }
}

/// Returns the selected partition in both the modified run and the original run, if two runs are being compared.
fn both(model: &Model) -> Option<(&RecordedPartition, &Model, &RecordedPartition)> {
    let (shown, other) = (model.shown()?, model.other.as_deref()?);
    let before = other.recording.partitions.iter().find(|partition| partition.name == shown.name)?;
    Some((shown, other, before))
}

/// Draws the selected partition in both runs at the current time, with the original run on top.
fn draw_both(model: &Model, pane: &mut Pane<'_>) -> bool {
    let (Some((shown, other, before)), Some(fork)) = (both(model), &model.fork) else { return false };
    let (width, height) = (pane.width(), pane.height());
    let upper = preferred_rows_of(other, before).min(height / 2).max(height - preferred_rows_of(model, shown));
    let [above, below] = &fork.names;
    // The original run is not clickable, because its records and steps do not belong to the current run.
    draw_partition(other, before, Some(above), &mut pane.part(0, 0, width, upper).with_targets(None));
    draw_partition(model, shown, Some(below), &mut pane.part(0, upper, width, height - upper));
    true
}

/// Returns the replicas whose logs are drawn. A deleted replica is still drawn at the step that deletes it, but not afterward.
fn lanes<'a>(partition: &'a PartitionView, before: Option<&'a PartitionView>) -> impl Iterator<Item = &'a ReplicaView> {
    let was_there = move |broker| before.and_then(|before| before.replica(broker)).is_some_and(|replica| !replica.is_deleted);
    partition.replicas.iter().filter(move |replica| !replica.is_deleted || was_there(replica.broker))
}

/// Returns the selected partition and the partitions after it.
fn in_turn(model: &Model) -> impl Iterator<Item = &RecordedPartition> {
    model.recording.partitions.iter().skip(model.partition())
}

/// Draws the selected partition and as many of the following partitions as fit. When two runs are being compared, the view draws
/// the selected partition in both runs instead.
pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    if draw_both(model, pane) {
        return;
    }
    let mut y = 0;
    for shown in in_turn(model) {
        let left = pane.height() - y;
        let preferred = preferred_rows_of(model, shown);
        let is_first = y == 0;
        if left < 8 || (!is_first && preferred > left) {
            break;
        }
        let height = preferred.min(left);
        let mut part = pane.part(0, y, pane.width(), height);
        draw_partition(model, shown, None, &mut part);
        y += height;
    }
    if model.recording.partitions.is_empty() {
        pane.heading(0, "Logs", "");
        pane.put(2, 2, "This run has no partitions.", theme::dim());
    }
}

/// Draws a partition. `future` is the name of the run when two runs are being compared.
fn draw_partition(model: &Model, shown: &RecordedPartition, future: Option<&str>, pane: &mut Pane<'_>) {
    let partition = &model.partition_view(shown);
    let left = (shown.readers.columns + 4).clamp(LEFT, if pane.width() < 100 { 22 } else { 30 });
    let columns = pane.width() - left - RIGHT;
    if columns < 6 {
        return heading(model, shown, future, pane, false);
    }
    let before = shown.id.and_then(|id| model.before.partition(id));
    let replicas: Vec<&ReplicaView> = lanes(partition, before).collect();
    let keys = KeyFormat { kind: Keys::of(&shown.name), prefix: &shown.key_prefix, values: &model.recording.values };
    let is_selected = model.shown() == Some(shown);
    // The visible range also covers the records that were truncated at this step.
    let was = |replica: &&ReplicaView| before.and_then(|before| before.replica(replica.broker));
    let transactions: BTreeMap<BrokerId, LogTransactions> =
        partition.replicas.iter().map(|replica| (replica.broker, partition.transactions_of(replica))).collect();
    // Transaction markers are drawn with fixed text instead of a key.
    let has_key = |replica: &ReplicaView, cell: &Cell<'_>| {
        let role = transactions.get(&replica.broker).and_then(|transactions| transactions.role(cell));
        !matches!(role, Some(TransactionRole::Marker { .. }))
    };
    let input = ScaleInput {
        start: replicas.iter().filter_map(was).map(|replica| replica.start).fold(expired(partition.start()), Offset::min),
        end: replicas.iter().filter_map(was).map(|replica| replica.end).fold(partition.end(), Offset::max),
        key_columns: key_columns(partition, columns, has_key, |cell| Some(keys.text(cell.key?, keys.kind.longest()))),
        value_columns: key_columns(partition, columns, has_key, |cell| keys.with_value(cell)),
        columns,
        zoom: model.zoom,
        around: if is_selected { model.hand.map_or_else(|| model.around(), |hand| hand.around) } else { None },
        scroll: model.hand.map_or(0, |hand| hand.by),
    };
    let (scale, risks, verdicts) = (Scale::choose(input), rows::risks(partition), verdicts(model, shown));
    let followed = model.followed.as_ref().map(|followed| followed.record).filter(|record| Some(record.partition) == shown.id);
    let ctx = LaneContext { model, partition, before, scale, left, risks, verdicts, followed, keys, transactions };
    heading(model, shown, future, pane, ctx.scale.has_keys());
    let readings = readers::all(partition);
    let plan = RowPlan::choose(pane.height(), replicas.len(), readings.len(), ctx.risks.len());
    let mut y = 1;
    rows::ruler(&ctx, pane, y);
    y += 1;
    if plan.has_epochs {
        rows::epochs(&ctx, pane, y);
        y += 1;
    }
    if plan.has_acked {
        rows::acked(&ctx, pane, y);
        y += 1;
    }
    let bottom = pane.height() - i32::from(plan.has_legend);
    let top = y;
    for replica in replicas {
        if y >= bottom {
            break;
        }
        lane::draw(&ctx, pane, y, plan.lane_rows, replica);
        y += plan.lane_rows;
    }
    readers::draw(&ctx, pane, y, plan.readers, &readings);
    y += i32::try_from(plan.readers).unwrap_or(0);
    wall(&ctx, pane, (top, y.min(bottom)), plan.lane_rows);
    for (index, risk) in ctx.risks.iter().take(plan.risks).enumerate() {
        // The description of the last at-risk record may wrap onto a second row if there is room.
        let room = if index + 1 == ctx.risks.len().min(plan.risks) { (bottom - y).clamp(1, 2) } else { 1 };
        y += rows::risk(&ctx, pane, (y, room), risk);
    }
    if plan.has_legend {
        rows::legend(&ctx, pane, pane.height() - 1);
    }
}

/// Returns the offset of an acknowledged record that is lost or, if none is lost, of the record that is most at risk.
#[must_use]
pub fn at_risk(partition: &PartitionView) -> Option<Offset> {
    rows::risks(partition).first().map(Risk::offset)
}

/// Returns the offsets in a partition at which a check was violated, up to the cursor.
fn verdicts(model: &Model, shown: &RecordedPartition) -> Vec<Offset> {
    let by_now = model.recording.broken().filter(|(step, _)| *step <= model.cursor());
    let places = by_now.filter_map(|(_, finding)| finding.place);
    places.filter(|(partition, _)| Some(*partition) == shown.id).map(|(_, offset)| offset).collect()
}

/// Returns the first offset to draw. A few expired offsets are included to show that the log once started earlier.
fn expired(start: Offset) -> Offset {
    Offset(start.0.saturating_sub(EXPIRED))
}

fn heading(model: &Model, shown: &RecordedPartition, future: Option<&str>, pane: &mut Pane<'_>, has_keys: bool) {
    let (names, partition) = (&model.recording.names, model.partition_view(shown));
    let count = model.recording.partitions.len();
    let index = model.recording.partitions.iter().position(|known| known == shown).unwrap_or(0);
    let nth = index + 1;
    pane.target(0, 0, pane.width(), 1, ClickTarget::Partition(index));
    let mut title = future.map_or_else(String::new, |future| format!("{future} · ")) + &shown.name;
    if count > 1 {
        title.push_str(&format!(" ({nth} of {count})"));
    }
    if has_keys && !shown.key_prefix.is_empty() {
        title.push_str(&format!(" · keys {}…", shown.key_prefix));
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
    let room = pane.width() - width(&title) - 8;
    let right = [format!("{all}{min}"), all, isr.clone()].into_iter().find(|words| width(words) <= room).unwrap_or(isr);
    pane.heading_styled(0, &title, &right, theme::strong());
}

/// Draws the leader's high watermark as a vertical line through the logs of all replicas. The line uses only blank cells and skips
/// the gaps between words in a status text.
fn wall(ctx: &LaneContext<'_>, pane: &mut Pane<'_>, (top, bottom): (i32, i32), lane_rows: i32) {
    let Some(leader) = ctx.partition.leader() else { return };
    if !ctx.scale.shows_boundary(leader.high_watermark) || ctx.scale.pitch == 1 {
        return;
    }
    let x = ctx.left + ctx.scale.boundary(leader.high_watermark);
    for y in top..bottom {
        let has_words = lane_rows > 1 && (y - top) % lane_rows == 1;
        if has_words && !pane.is_blank(x - 1, x, y) && !pane.is_blank(x + 1, x + 2, y) {
            continue;
        }
        pane.glyph_if_blank(x, y, '┃', ratatui_core::style::Style::new().fg(theme::LEADER));
    }
}

/// Returns the width of the longest record text that can be visible, in columns. All cells use this width.
fn key_columns(
    partition: &PartitionView,
    columns: i32,
    has_key: impl Fn(&ReplicaView, &Cell<'_>) -> bool,
    text: impl Fn(&Cell<'_>) -> Option<String>,
) -> i32 {
    let seen = u64::try_from(columns).unwrap_or(0) / 4;
    let from = Offset(partition.end().0.saturating_sub(seen));
    let cells = partition
        .replicas
        .iter()
        .flat_map(|replica| replica.cells(from, partition.end()).filter(|cell| has_key(replica, cell)).collect::<Vec<_>>());
    cells.filter_map(|cell| text(&cell)).map(|text| width(&text)).max().unwrap_or(1)
}
