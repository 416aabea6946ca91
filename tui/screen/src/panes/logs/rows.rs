//! Draws the rows above and below the replicas' logs: offsets, epochs, acknowledgments, records at
//! risk and the legend.

use ratatui_core::style::Style;
use tribunal_core::ids::{BrokerId, LeaderEpoch, Offset};
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::history::Acknowledgment;
use tribunal_core::trace::view::{AckedRecord, PartitionView, ReplicaView};

use super::super::canvas::{Pane, width};
use super::scale::Scale;
use super::{LogsContext, RIGHT_MARGIN};
use crate::screen::recording::broker_name;
use crate::screen::theme;

/// The number of recent offsets that are searched for acknowledged records at risk.
const RISK_OFFSETS: u64 = 4_096;

/// Draws the offset ruler. `✗` marks an offset at which a check was violated, and `▼` marks the
/// offset of the followed record.
pub(super) fn ruler(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32) {
    let (scale, left) = (&ctx.scale, ctx.left);
    pane.put(3, y, "offset", theme::dim());
    let hidden = scale.from.since(ctx.partition.start());
    if hidden > 0 {
        pane.put_left_of(left - 1, y, &format!("‹{hidden}"), theme::faint());
    }
    let later = ctx.partition.end().since(scale.end);
    if later > 0 {
        pane.put(pane.width() - RIGHT_MARGIN + 2, y, &format!("{later}›"), theme::faint());
    }
    // The column ranges that are already occupied by numbers.
    let mut used: Vec<(i32, i32)> = Vec::new();
    let mut put = |x: i32, text: &str, style: Style| {
        let end = x + width(text);
        let is_free = used.iter().all(|(from, to)| end < *from || x > *to);
        if is_free && left + end <= pane.width() - RIGHT_MARGIN + 1 - i32::from(later > 0) {
            pane.put(left + x, y, text, style);
            used.push((x, end));
        }
    };
    if let Some(record) = ctx.followed.filter(|record| scale.is_visible(record.offset)) {
        let number = record.offset.to_string();
        put(
            (scale.center(record.offset) - 1 - (width(&number) - 1) / 2).max(0),
            &format!("▼{number}"),
            theme::leader(),
        );
    }
    for offset in ctx.violation_offsets.iter().filter(|offset| scale.is_visible(**offset)) {
        let number = offset.to_string();
        put(
            (scale.center(*offset) - 1 - (width(&number) - 1) / 2).max(0),
            &format!("✗{number}"),
            theme::fault(),
        );
    }
    let longest = width(&scale.end.to_string()) + 1;
    // Use the smallest round interval at which the offset labels do not touch.
    let steps = [
        1_u64, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 50_000, 100_000,
        1_000_000,
    ];
    let available = |step: u64| {
        let columns = step / scale.per_column.max(1) * u64::try_from(scale.pitch).unwrap_or(1);
        columns >= u64::try_from(longest.max(4)).unwrap_or(4)
    };
    let step = steps.into_iter().find(|step| available(*step)).unwrap_or(10_000_000);
    let mut offset = scale.from.0.div_ceil(step).saturating_mul(step);
    // The first offset label may be shifted right so that it stays within the log area.
    while offset < scale.end.0 {
        let text = offset.to_string();
        put((scale.center(Offset(offset)) - (width(&text) - 1) / 2).max(0), &text, theme::dim());
        offset = offset.saturating_add(step);
    }
}

/// A range of consecutive offsets with the same epoch. The epoch is `None` if compaction removed
/// the records that would identify it.
struct EpochRange {
    epoch: Option<u32>,
    from: Offset,
    end: Offset,
}

/// Returns the epoch ranges of the visible offsets. The epoch of a gap left by compaction is known
/// if the records on both sides share an epoch, or if the next record has epoch 0.
fn epoch_ranges(scale: &Scale, replica: &ReplicaView) -> Vec<EpochRange> {
    let (from, end) = (scale.from.max(replica.start), scale.end.min(replica.end));
    let mut epoch_ranges: Vec<EpochRange> = Vec::new();
    let mut add = |epoch: Option<u32>, from: Offset, end: Offset| match epoch_ranges.last_mut() {
        _ if from >= end => {}
        Some(run) if run.epoch == epoch => run.end = end,
        _ => epoch_ranges.push(EpochRange { epoch, from, end }),
    };
    let mut before = replica.epoch_before(from);
    let mut at = from;
    for cell in replica.records(from, end) {
        let is_known = before == Some(cell.epoch) || cell.epoch == LeaderEpoch::ZERO;
        add(is_known.then_some(cell.epoch.0), at, cell.offset);
        add(Some(cell.epoch.0), cell.offset, cell.offset.next());
        (before, at) = (Some(cell.epoch), cell.offset.next());
    }
    // If the last visible offsets were compacted, the first record after the visible range
    // determines their epoch.
    let after = replica.records(end, replica.end).next().map(|cell| cell.epoch);
    let is_known = after.is_some() && (after == before || after == Some(LeaderEpoch::ZERO));
    add(after.filter(|_| is_known).map(|epoch| epoch.0), at, end);
    epoch_ranges
}

pub(super) fn epochs(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32) {
    let (scale, partition) = (&ctx.scale, ctx.partition);
    pane.put(3, y, "epoch", theme::dim());
    let longest = partition.replicas.iter().max_by_key(|replica| replica.end);
    let Some(replica) =
        partition.live_leader().or(longest).filter(|replica| replica.end > replica.start)
    else {
        return;
    };
    let is_narrow = scale.pitch == 1;
    for (index, run) in epoch_ranges(scale, replica).iter().enumerate() {
        let (left, right) = (
            ctx.left + scale.boundary(run.from),
            ctx.left + scale.boundary(run.end) - i32::from(is_narrow),
        );
        let style =
            run.epoch.map_or_else(theme::faint, |epoch| Style::new().fg(theme::epoch(epoch)));
        for x in left..=right {
            pane.glyph(x, y, if run.epoch.is_some() { '─' } else { '╌' }, style);
        }
        pane.glyph(left, y, if index == 0 || is_narrow { '├' } else { '┼' }, style);
        pane.glyph(right, y, '┤', style);
        let Some(epoch) = run.epoch else { continue };
        let available = right - left - 1;
        let label = format!(" e{epoch} ");
        if available > width(&label) {
            pane.put(left + 2, y, &label, style);
        } else if available >= width(label.trim()) {
            pane.put(left + 1 + (available - width(label.trim())) / 2, y, label.trim(), style);
        }
    }
}

pub(super) fn acked(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32) {
    let (scale, partition) = (&ctx.scale, ctx.partition);
    pane.put(3, y, "acked", theme::dim());
    let mut put = |offset: Offset, is_retained: bool| {
        let (glyph, style) = match is_retained {
            // Retention and compaction are allowed to delete acknowledged records.
            true if is_expired(partition, offset) => ('·', theme::dim()),
            true => ('✓', theme::text().fg(theme::GOOD)),
            false => ('✗', theme::fault()),
        };
        pane.glyph(ctx.left + scale.center(offset), y, glyph, style);
    };
    let mut lost: Vec<Offset> = missing_on_leader(ctx).map(|ack| ack.offset).collect();
    for (offset, acked) in partition.acked.range(scale.from, scale.end) {
        put(offset, true);
        // The index dates a loss from the election that reveals it, but the last replica with the
        // record may be gone before that.
        if partition.live_leader().is_none() && !partition.is_accounted_for(offset, acked.digest) {
            lost.push(offset);
        }
    }
    // Several offsets can share a column, so the losses are drawn last.
    for offset in lost.into_iter().filter(|offset| scale.is_visible(*offset)) {
        put(offset, false);
    }
}

fn missing_on_leader<'a>(ctx: &LogsContext<'a>) -> impl Iterator<Item = &'a Acknowledgment> {
    ctx.model.recording.record_history().logs.lost_at(ctx.partition.partition, ctx.model.cursor())
}

/// Returns whether retention or compaction deleted a record from the leader's log.
fn is_expired(partition: &PartitionView, offset: Offset) -> bool {
    match partition.live_leader() {
        Some(leader) => offset < leader.end && leader.record(offset).is_none(),
        None => partition.is_cleaned_up(offset),
    }
}

/// An acknowledged record that is lost or at risk of being lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AtRiskRecord {
    offset: Offset,
    acked: AckedRecord,
    is_lost: bool,
    holders: Vec<BrokerId>,
}

impl AtRiskRecord {
    pub(super) fn offset(&self) -> Offset {
        self.offset
    }
}

/// Returns the acknowledged records that are lost or at risk, worst first. A record is lost if no
/// replica has it. A record is at risk if an ISR member lacks it, because an election could then
/// lose it.
pub(super) fn risks(partition: &PartitionView) -> Vec<AtRiskRecord> {
    let start = partition.leader().map_or_else(|| partition.start(), |leader| leader.start);
    let last = partition.acked.last().map_or(Offset::ZERO, |(offset, _)| offset);
    let from = Offset(last.0.saturating_sub(RISK_OFFSETS)).max(start);
    let later = partition.acked.range(from, last.next());
    let all = partition.overwritten.iter().map(|(offset, acked)| (*offset, acked)).chain(later);
    let in_sync = partition.isr();
    let mut risks: Vec<AtRiskRecord> = all
        .map(|(offset, acked)| {
            let holders: Vec<BrokerId> = partition
                .replicas_with_record(offset, acked.digest)
                .map(|replica| replica.broker)
                .collect();
            AtRiskRecord { offset, acked: acked.clone(), is_lost: holders.is_empty(), holders }
        })
        // A record that every ISR member has will survive an election.
        .filter(|risk| !partition.is_deleted && !partition.is_cleaned_up(risk.offset))
        .filter(|risk| {
            risk.is_lost
                || !in_sync.iter().all(|member| risk.holders.contains(&member))
                || in_sync.is_empty()
        })
        .collect();
    risks.stable_sort_by_key(|risk| (!risk.is_lost, risk.holders.len(), risk.offset));
    risks
}

/// Draws an at-risk record, starting at row `y` and using at most `rows` rows. Returns the number
/// of rows used.
pub(super) fn risk(
    ctx: &LogsContext<'_>,
    pane: &mut Pane<'_>,
    (y, rows): (i32, i32),
    risk: &AtRiskRecord,
) -> i32 {
    let names = &ctx.model.recording.names;
    let key = risk
        .acked
        .key
        .as_ref()
        .map_or_else(String::new, |key| format!(" ({})", ctx.keys.kind.format_key(key, 12)));
    let producer = names.process(risk.acked.producer);
    let record = format!("offset {}{key}, acked to {producer} at {}", risk.offset, risk.acked.step);
    let location = match risk.holders.as_slice() {
        [] => "no replica has it".to_owned(),
        holders => {
            let list: Vec<String> =
                holders.iter().map(|broker| broker_name(names, *broker)).collect();
            let only = if holders.len() == 1 { " only" } else { "" };
            let all_down = holders.iter().all(|broker| !ctx.model.view.is_up(*broker));
            let down = match (all_down, holders.len()) {
                (false, _) => "",
                (true, 1) => ", which is down",
                (true, _) => ", which are down",
            };
            format!("on {}{only}{down}", list.join(", "))
        }
    };
    let is_doomed = missing_on_leader(ctx)
        .any(|ack| (ack.offset, ack.digest) == (risk.offset, risk.acked.digest));
    let label = match (risk.is_lost, is_doomed) {
        (true, _) => "lost",
        (false, true) => "doomed",
        (false, false) => "at risk",
    };
    pane.put(3, y, label, theme::fault());
    let style = if risk.is_lost { theme::fault() } else { theme::text() };
    pane.put_wrapped(ctx.left + 1, y, rows, &format!("{record}: {location}"), style).max(1)
}

pub(super) fn legend(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32) {
    let epoch = theme::EPOCHS.first().copied().unwrap_or(theme::TEXT);
    let (filled, open) =
        (Style::new().fg(theme::BACKGROUND).bg(epoch), Style::new().fg(epoch).bg(theme::BAR));
    let keys = ctx.scale.has_keys();
    let mut entries: Vec<(&str, Style, &str)> = if keys {
        vec![("[k]", filled, "committed"), ("(k)", open, "uncommitted")]
    } else {
        vec![("▪", filled, "committed"), ("▫", open, "uncommitted")]
    };
    if super::replica_row::has_diverged(ctx) {
        entries.push((if keys { "/k/" } else { "x" }, theme::fault(), "diverged"));
    }
    let (is_open, is_aborted, has_marker) = super::replica_row::transactional_kinds(ctx);
    let transactional = [
        (is_open, if keys { "<k>" } else { "<" }, open, "open transaction"),
        (is_aborted, if keys { "{k}" } else { "{" }, theme::dim(), "aborted"),
        (has_marker, if keys { "=C= =A=" } else { "=" }, theme::dim(), "markers"),
        (is_open && ctx.scale.pitch > 1, "╎", theme::text(), "last stable offset"),
    ];
    let visible = transactional.into_iter().filter(|(is_present, ..)| *is_present);
    entries.extend(visible.map(|(_, glyph, style, label)| (glyph, style, label)));
    let high_watermark_style = Style::new().fg(theme::LEADER);
    if ctx.scale.pitch > 1 {
        entries.push(("┃", high_watermark_style, "leader's HW"));
    }
    if keys {
        entries.extend([("║", theme::text(), "replica's HW"), ("┤", theme::text(), "log end")]);
    } else {
        entries.extend([("▴", theme::text(), "replica's HW"), ("◂", theme::text(), "log end")]);
    }
    // List the rare symbols first in the legend.
    let mut entries = [super::consumers::legend(ctx), entries].concat();
    entries.dedup();
    let mut x = 3;
    for (glyph, style, label) in entries {
        if x + width(glyph) + 1 + width(label) >= pane.width() {
            continue;
        }
        x = pane.put(x, y, glyph, style);
        x = pane.put(x + 1, y, label, theme::dim()) + 2;
    }
}
