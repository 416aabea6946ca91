//! Draws one replica's lane, which is a horizontal strip that shows the replica's records, log end
//! offset, high watermark and status.

use ratatui_core::style::{Modifier, Style};
use tribunal_core::event::PartitionFacts;
use tribunal_core::ids::{BrokerSet, LeaderEpoch, Offset, ProcessId};
use tribunal_core::trace::view::{
    ProcessState, RecordView, ReplicaView, Role, TransactionOutcome, TransactionRole,
};

use super::super::canvas::{Pane, width};
use super::super::targets::ClickTarget;
use super::{LogsContext, RIGHT_MARGIN};
use crate::screen::recording::broker_name;
use crate::screen::theme;

/// The column of a replica's status symbol, such as `★`.
const STATUS_COLUMN: i32 = 1;
/// The column at which a replica's name and its status text start.
const NAME_COLUMN: i32 = 3;
/// The highest epoch for which a label is drawn. An epoch label such as `e3` is two columns wide,
/// so it has room for only one digit.
const LABELLED_EPOCH_MAX: u32 = 9;

/// The state of a record, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RecordState {
    Committed,
    Uncommitted,
    /// A transaction marker.
    Marker {
        is_commit: bool,
    },
    Aborted,
    /// The record belongs to an open transaction.
    InOpenTransaction,
    Diverged,
    /// The record has been removed since the previous key event.
    Removed,
}

/// Draws a replica's log in 1, 2 or 3 rows. The third row shows only the last stable offset or the
/// log start offset.
pub(super) fn draw(
    ctx: &LogsContext<'_>,
    pane: &mut Pane<'_>,
    y: i32,
    rows: i32,
    replica: &ReplicaView,
) {
    name(ctx, pane, y, replica);
    if ctx.scale.pitch == 1 {
        narrow_cells(ctx, pane, y, replica);
    } else {
        cells(ctx, pane, y, replica);
    }
    draw_removed_records(ctx, pane, y, replica);
    draw_deleted_offsets(ctx, pane, y, replica);
    boundaries(ctx, pane, y, replica);
    draw_offsets(ctx, pane, y, rows, replica);
    if rows >= 2 {
        let label = state_text(ctx, replica);
        let style = if is_healthy(ctx, replica) { theme::dim() } else { theme::fault() };
        pane.put_within(
            NAME_COLUMN,
            y + 1,
            pane.width() - RIGHT_MARGIN - NAME_COLUMN,
            &label,
            style,
        );
        annotations(ctx, pane, y + 1, replica);
    }
}

fn is_leader(ctx: &LogsContext<'_>, replica: &ReplicaView) -> bool {
    ctx.partition.leader_id() == Some(replica.broker)
}

fn name(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let (status_symbol, style) = status_symbol(ctx, replica);
    pane.glyph(STATUS_COLUMN, y, status_symbol, style);
    let name = broker_name(&ctx.model.recording.names, replica.broker);
    let x = pane.put(
        NAME_COLUMN,
        y,
        &name,
        if is_leader(ctx, replica) { theme::leader() } else { theme::strong() },
    );
    let role = match replica.role {
        _ if replica.is_deleted => "deleted",
        Role::Offline => "offline",
        // This role comes from the committed metadata. The status text shows whether the replica
        // actually acts as the leader.
        _ if is_leader(ctx, replica) => "leader",
        _ if ctx.partition.committed.is_none() => "replica",
        _ if is_in_set(ctx, replica, |metadata| metadata.adding) => "joining",
        _ if is_in_set(ctx, replica, |metadata| metadata.removing) => "leaving",
        _ if replica.has_led => "ex-leader",
        Role::None | Role::Leader { .. } | Role::Follower { .. } => "follower",
    };
    pane.put_within(x + 1, y, ctx.left - x - 1, role, theme::dim());
}

/// Returns whether the replica belongs to a set of brokers in the committed metadata, such as the
/// ISR.
fn is_in_set(
    ctx: &LogsContext<'_>,
    replica: &ReplicaView,
    set: impl Fn(&PartitionFacts) -> BrokerSet,
) -> bool {
    let metadata = ctx.partition.committed.as_deref();
    metadata.is_some_and(|metadata| set(metadata).contains(replica.broker))
}

fn status_symbol(ctx: &LogsContext<'_>, replica: &ReplicaView) -> (char, Style) {
    let process = ProcessId::Broker(replica.broker);
    let process_view = ctx.model.view.process(process);
    match process_view.map(|process_view| process_view.state).unwrap_or_default() {
        ProcessState::Down(_) | ProcessState::Halted | ProcessState::Stopped => {
            ('✖', theme::fault())
        }
        ProcessState::Paused => ('‖', theme::fault()),
        _ if replica.role == Role::Offline || replica.is_deleted => ('✗', theme::fault()),
        _ if is_isolated(ctx, replica) => ('≠', theme::fault()),
        _ if process_view.is_some_and(|process_view| {
            process_view.clock_offset_us != 0 || process_view.clock_drift_ppm != 0
        }) =>
        {
            ('◷', theme::client())
        }
        _ if is_leader(ctx, replica) => ('★', theme::leader()),
        ProcessState::NotStarted | ProcessState::Up => (' ', theme::text()),
    }
}

fn is_healthy(ctx: &LogsContext<'_>, replica: &ReplicaView) -> bool {
    let process = ProcessId::Broker(replica.broker);
    let is_up = ctx.model.view.process(process).is_none_or(|process_view| {
        matches!(process_view.state, ProcessState::Up | ProcessState::NotStarted)
    });
    // A stale leader does not know about the new leader yet, so it may still acknowledge acks=1
    // records that it will later truncate.
    let is_stale_leader = replica.leads() && !is_leader(ctx, replica);
    let is_broken =
        replica.role == Role::Offline || replica.is_deleted || replica.trouble.is_some();
    is_up && !is_stale_leader && !is_broken && ctx.model.view.partitioned_peers(process).is_empty()
}

/// Returns whether the replica is partitioned from all other replicas.
fn is_isolated(ctx: &LogsContext<'_>, replica: &ReplicaView) -> bool {
    let peers = ctx.model.view.partitioned_peers(ProcessId::Broker(replica.broker));
    let mut others = ctx.partition.replicas.iter().filter(|other| other.broker != replica.broker);
    !peers.is_empty() && others.all(|other| peers.contains(&ProcessId::Broker(other.broker)))
}

/// Returns a replica's status text, such as `up · in ISR`, `isolated · out of ISR`,
/// `no link to b3 · in ISR` or `down`. The text also reports a role that differs from the metadata.
fn state_text(ctx: &LogsContext<'_>, replica: &ReplicaView) -> String {
    let process = ProcessId::Broker(replica.broker);
    let process_view = ctx.model.view.process(process);
    let mut label = match process_view.map(|process_view| process_view.state).unwrap_or_default() {
        ProcessState::NotStarted => return "not started".to_owned(),
        ProcessState::Down(_) => "down".to_owned(),
        ProcessState::Halted => "halted".to_owned(),
        ProcessState::Stopped => "shut down".to_owned(),
        ProcessState::Paused => "paused".to_owned(),
        ProcessState::Up if is_isolated(ctx, replica) => "isolated".to_owned(),
        ProcessState::Up => match ctx.model.view.partitioned_peers(process).as_slice() {
            [] => "up".to_owned(),
            peers => {
                let names = &ctx.model.recording.names;
                let peers: Vec<String> =
                    peers.iter().map(|peer| names.process(*peer).into_owned()).collect();
                format!("no link to {}", peers.join(" "))
            }
        },
    };
    if replica.is_deleted {
        return format!("{label} · log deleted");
    }
    if ctx.partition.committed.is_some() {
        label.push_str(match () {
            () if ctx.partition.is_in_sync(replica.broker) => " · in ISR",
            // An ELR member is outside the ISR but has every committed record, so it can be elected
            // leader (KIP-966).
            () if is_in_set(ctx, replica, |metadata| metadata.elr) => " · in ELR",
            () => " · out of ISR",
        });
    }
    if replica.is_uncleanable {
        label.push_str(" · cleaner failed");
    }
    if let Some(failure_cause) = &replica.trouble {
        label.push_str(&format!(" · {}", ctx.model.recording.names.message(failure_cause)));
    }
    match replica.role {
        Role::Leader { epoch } if !is_leader(ctx, replica) => {
            label.push_str(&format!(" · stale leader {epoch}"));
        }
        Role::None | Role::Follower { .. }
            if is_leader(ctx, replica) && ctx.model.view.is_up(replica.broker) =>
        {
            label.push_str(" · not leading yet");
        }
        Role::None | Role::Leader { .. } | Role::Follower { .. } | Role::Offline => {}
    }
    label
}

fn state(ctx: &LogsContext<'_>, replica: &ReplicaView, cell: &RecordView<'_>) -> RecordState {
    // Check divergence first, because after an unclean election a follower truncates even records
    // below its own high watermark.
    if ctx.partition.is_diverged(replica.broker, cell) {
        return RecordState::Diverged;
    }
    match ctx.transaction_role(replica, cell) {
        Some(TransactionRole::Marker { is_commit }) => RecordState::Marker { is_commit },
        Some(TransactionRole::Record(TransactionOutcome::Open)) => RecordState::InOpenTransaction,
        Some(TransactionRole::Record(TransactionOutcome::Aborted)) => RecordState::Aborted,
        Some(TransactionRole::Record(TransactionOutcome::Committed)) | None
            if cell.offset < replica.high_watermark =>
        {
            RecordState::Committed
        }
        Some(TransactionRole::Record(TransactionOutcome::Committed)) | None => {
            RecordState::Uncommitted
        }
    }
}

/// Returns whether the visible records include an open transaction, an aborted transaction and a
/// transaction marker, in that order.
pub(super) fn transactional_kinds(ctx: &LogsContext<'_>) -> (bool, bool, bool) {
    let scale = &ctx.scale;
    let (mut is_open, mut is_aborted, mut has_marker) = (false, false, false);
    for replica in &ctx.partition.replicas {
        for cell in replica.records(scale.from, scale.end) {
            match ctx.transaction_role(replica, &cell) {
                Some(TransactionRole::Record(TransactionOutcome::Open)) => is_open = true,
                Some(TransactionRole::Record(TransactionOutcome::Aborted)) => is_aborted = true,
                Some(TransactionRole::Marker { .. }) => has_marker = true,
                Some(TransactionRole::Record(TransactionOutcome::Committed)) | None => {}
            }
        }
    }
    (is_open, is_aborted, has_marker)
}

/// Returns whether any visible record has diverged and will be truncated.
pub(super) fn has_diverged(ctx: &LogsContext<'_>) -> bool {
    let (partition, scale) = (ctx.partition, &ctx.scale);
    partition.replicas.iter().any(|replica| {
        replica
            .records(scale.from, scale.end)
            .any(|cell| partition.is_diverged(replica.broker, &cell))
    })
}

fn style(state: RecordState, epoch: u32) -> Style {
    match state {
        RecordState::Committed => Style::new().fg(theme::BACKGROUND).bg(theme::epoch(epoch)),
        RecordState::Uncommitted | RecordState::InOpenTransaction => {
            Style::new().fg(theme::epoch(epoch)).bg(theme::BAR)
        }
        RecordState::Marker { .. } | RecordState::Aborted => theme::dim().bg(theme::BAR),
        RecordState::Diverged => {
            theme::fault().bg(theme::BAR).add_modifier(Modifier::BOLD | Modifier::CROSSED_OUT)
        }
        RecordState::Removed => theme::fault().add_modifier(Modifier::DIM | Modifier::CROSSED_OUT),
    }
}

fn cells(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let scale = &ctx.scale;
    let mut last_epoch = replica.epoch_before(scale.from);
    let mut last_style = None;
    for cell in replica.records(scale.from, scale.end) {
        let state = state(ctx, replica, &cell);
        let is_followed = ctx
            .followed
            .is_some_and(|record| (record.offset, record.digest) == (cell.offset, cell.digest));
        let style = if is_followed { theme::followed() } else { style(state, cell.epoch.0) };
        let x = ctx.left + scale.cell(cell.offset);
        pane.target(
            x,
            y,
            scale.pitch.max(1),
            1,
            ClickTarget::Record(ctx.partition.partition, cell.offset, cell.digest),
        );
        if scale.has_keys() {
            pane.put(x, y, &with_key(ctx, state, &cell), style);
        } else {
            if has_epoch_label(ctx, replica, &cell, last_epoch) {
                pane.put(x - 1, y, &format!("e{}", cell.epoch.0), style);
            } else {
                // Adjacent records in the same state share a continuous background.
                if last_style == Some(style) {
                    pane.glyph(x - 1, y, ' ', style);
                }
                pane.glyph(x, y, if cell.is_tombstone { '†' } else { glyph(state) }, style);
            }
        }
        (last_epoch, last_style) = (Some(cell.epoch), Some(style));
    }
}

/// Returns whether a record in compact mode is drawn as an epoch label such as `e3`. `last_epoch`
/// is the epoch of the preceding record.
fn has_epoch_label(
    ctx: &LogsContext<'_>,
    replica: &ReplicaView,
    cell: &RecordView<'_>,
    last_epoch: Option<LeaderEpoch>,
) -> bool {
    // After compaction, the first remaining record may not be the first record of its epoch. That
    // record still gets an epoch label unless its epoch is 0.
    let is_first = last_epoch.is_some() || cell.offset == replica.start || cell.epoch.0 > 0;
    // The label uses the column before the record, which is also where the high watermark and log
    // start symbols are drawn.
    let has_room = cell.offset != replica.high_watermark
        && (cell.offset != replica.start || replica.start == ctx.scale.from);
    last_epoch != Some(cell.epoch) && is_first && has_room && cell.epoch.0 <= LABELLED_EPOCH_MAX
}

/// Formats a record with its key as `[k]`, `(k)`, `<k>`, `{k}`, `/k/` or `·k·`, depending on its
/// state. A tombstone is `[k†`, and transaction markers are `=C=` and `=A=`.
fn with_key(ctx: &LogsContext<'_>, state: RecordState, cell: &RecordView<'_>) -> String {
    let columns = ctx.scale.key_columns();
    if let RecordState::Marker { is_commit } = state {
        let (line, ch) = (
            "=".repeat(usize::try_from(columns + 1).unwrap_or(1)),
            if is_commit { 'C' } else { 'A' },
        );
        let (before, after) = line.split_at(line.len().div_ceil(2));
        return format!("{before}{ch}{after}");
    }
    let max_width = usize::try_from(columns).unwrap_or(1);
    let entry = if ctx.scale.has_values { ctx.keys.with_value(cell) } else { None };
    let key = entry.unwrap_or_else(|| {
        cell.key.map_or_else(|| "·".to_owned(), |key| ctx.keys.text(key, max_width))
    });
    let free = columns - width(&key);
    let blanks = |count: i32| " ".repeat(usize::try_from(count).unwrap_or(0));
    let (open, close) = match state {
        RecordState::Committed => ('[', ']'),
        RecordState::Uncommitted => ('(', ')'),
        RecordState::InOpenTransaction => ('<', '>'),
        RecordState::Aborted => ('{', '}'),
        RecordState::Diverged => ('/', '/'),
        RecordState::Removed | RecordState::Marker { .. } => ('·', '·'),
    };
    let close = if cell.is_tombstone { '†' } else { close };
    format!("{open}{}{key}{}{close}", blanks(free / 2), blanks(free - free / 2))
}

/// Draws the records that have been removed since the previous key event, if their cells are blank.
fn draw_removed_records(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let scale = &ctx.scale;
    let Some(before) = ctx.before.and_then(|before| before.replica(replica.broker)) else { return };
    let style = style(RecordState::Removed, 0);
    if scale.per_column > 1 {
        return;
    }
    for cell in
        before.records(scale.from, scale.end).filter(|cell| replica.record(cell.offset).is_none())
    {
        let x = ctx.left + scale.cell(cell.offset);
        if scale.has_keys() {
            pane.put(x, y, &with_key(ctx, RecordState::Removed, &cell), style);
        } else {
            pane.glyph_if_blank(x, y, glyph(RecordState::Removed), style);
        }
    }
}

/// Draws the offsets that have no record because they were compacted or lie before the log start
/// offset.
fn draw_deleted_offsets(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let scale = &ctx.scale;
    if scale.per_column > 1 {
        return;
    }
    for offset in replica.compacted(scale.from, scale.end) {
        pane.glyph_if_blank(ctx.left + scale.center(offset), y, '·', theme::dim());
    }
    for x in ctx.left..ctx.left + scale.boundary(replica.start.clamp(scale.from, scale.end)) {
        pane.glyph_if_blank(x, y, '╌', theme::faint());
    }
    if let Some(cleaned) = replica.cleaned.filter(|cleaned| {
        scale.pitch > 1 && *cleaned > replica.start && scale.shows_boundary(*cleaned)
    }) {
        pane.glyph_if_blank(ctx.left + scale.boundary(cleaned), y, '¦', theme::dim());
    }
}

/// Draws each record in a single column. If several records share a column, the column shows their
/// worst state.
fn narrow_cells(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let scale = &ctx.scale;
    let mut worst: Option<(i32, RecordState, u32)> = None;
    for cell in replica.records(scale.from, scale.end.min(replica.end)) {
        let x = scale.cell(cell.offset);
        let state = state(ctx, replica, &cell);
        let displayed = match worst {
            Some((column, before, epoch)) if column == x && before >= state => (x, before, epoch),
            _ => (x, state, cell.epoch.0),
        };
        let symbol =
            if cell.is_tombstone && scale.per_column == 1 { '†' } else { glyph(displayed.1) };
        pane.glyph(ctx.left + x, y, symbol, style(displayed.1, displayed.2));
        worst = Some(displayed);
    }
}

fn glyph(state: RecordState) -> char {
    match state {
        RecordState::Committed => '▪',
        RecordState::Uncommitted => '▫',
        RecordState::InOpenTransaction => '<',
        RecordState::Aborted => '{',
        RecordState::Marker { .. } => '=',
        RecordState::Diverged => 'x',
        RecordState::Removed => '·',
    }
}

/// Draws the log end offset as a boundary between cells. If record keys are shown, the replica's
/// high watermark is drawn too.
fn boundaries(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let scale = &ctx.scale;
    let lead = if is_leader(ctx, replica) { theme::leader() } else { theme::text() };
    let is_fully_committed = replica.high_watermark == replica.end;
    if replica.start > scale.from
        && replica.start < replica.end
        && scale.pitch > 1
        && scale.shows_boundary(replica.start)
    {
        pane.glyph(ctx.left + scale.boundary(replica.start), y, '├', theme::text());
    }
    if scale.shows_boundary(replica.end) {
        let x = ctx.left + scale.boundary(replica.end);
        if scale.has_keys() {
            let (glyph, style) =
                if is_fully_committed { ('╣', lead) } else { ('┤', theme::text()) };
            pane.glyph(x, y, glyph, style);
        } else {
            pane.glyph(x + i32::from(scale.pitch > 1), y, '◂', theme::text());
        }
    }
    if scale.has_keys() && !is_fully_committed && scale.shows_boundary(replica.high_watermark) {
        pane.glyph(ctx.left + scale.boundary(replica.high_watermark), y, '║', lead);
    }
    if let Some(stable) = ctx
        .last_stable_offset(replica)
        .filter(|stable| scale.pitch > 1 && scale.shows_boundary(*stable))
    {
        pane.glyph(ctx.left + scale.boundary(stable), y, '╎', lead);
    }
}

/// Returns the column at which the `LEO` and `HW` labels start, two spaces after the records.
fn offsets_column(pane: &Pane<'_>) -> i32 {
    pane.width() - RIGHT_MARGIN + 2
}

/// Draws the log end offset and the high watermark at the right edge. If there is a third row, it
/// shows the last stable offset or the log start offset.
fn draw_offsets(
    ctx: &LogsContext<'_>,
    pane: &mut Pane<'_>,
    y: i32,
    rows: i32,
    replica: &ReplicaView,
) {
    let x = offsets_column(pane);
    if rows >= 2 {
        pane.put(x, y, "LEO", theme::dim());
        pane.put_left_of(pane.width() - 1, y, &replica.end.to_string(), theme::strong());
        pane.put(x, y + 1, "HW", theme::dim());
        pane.put_left_of(
            pane.width() - 1,
            y + 1,
            &replica.high_watermark.to_string(),
            theme::text(),
        );
        if let Some(stable) = ctx.last_stable_offset(replica).filter(|_| rows >= 3) {
            pane.put(x, y + 2, "LSO", theme::dim());
            pane.put_left_of(pane.width() - 1, y + 2, &stable.to_string(), theme::text());
        } else if rows >= 3 && replica.start > Offset::ZERO {
            pane.put(x, y + 2, "start", theme::dim());
            pane.put_left_of(pane.width() - 1, y + 2, &replica.start.to_string(), theme::text());
        }
    } else {
        let label = format!("{} · {}", replica.end, replica.high_watermark);
        pane.put_left_of(pane.width() - 1, y, &label, theme::strong());
    }
}

/// Draws labels below the records for the log start offset and for records removed since the
/// previous key event.
fn draw_removal_labels(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let Some(before) = ctx.before.and_then(|before| before.replica(replica.broker)) else { return };
    let mut text_at = |offset: Offset, label: &str, style: Style| {
        let x = ctx.left + ctx.scale.cell(offset);
        if ctx.scale.is_visible(offset) && pane.is_blank(x, x + width(label), y) {
            pane.put(x, y, label, style);
        }
    };
    if before.end > replica.end && !replica.is_deleted {
        text_at(replica.end, "└ truncated", theme::fault());
    }
    if before.cleaned < replica.cleaned {
        let first = before
            .records(ctx.scale.from, ctx.scale.end)
            .find(|cell| replica.record(cell.offset).is_none());
        first.into_iter().for_each(|cell| text_at(cell.offset, "└ compacted", theme::text()));
    }
    if replica.start > Offset::ZERO {
        let style = if before.start < replica.start { theme::text() } else { theme::dim() };
        text_at(replica.start, &format!("└ log start {}", replica.start), style);
    }
}

/// Draws labels below the records for the replica's high watermark and for the offset where its log
/// diverges from the leader's log.
fn annotations(ctx: &LogsContext<'_>, pane: &mut Pane<'_>, y: i32, replica: &ReplicaView) {
    let (scale, high_watermark) = (&ctx.scale, replica.high_watermark);
    draw_removal_labels(ctx, pane, y, replica);
    let diverged = replica.records(scale.from.max(high_watermark.min(scale.end)), scale.end);
    let first = diverged.into_iter().find(|cell| ctx.partition.is_diverged(replica.broker, cell));
    if let Some(cell) = first {
        let (x, label) = (ctx.left + scale.cell(cell.offset), "└ diverged");
        if pane.is_blank(x, x + width(label) + 1, y) {
            pane.put(x, y, label, theme::fault());
        }
    }
    if !scale.shows_boundary(high_watermark) || high_watermark == Offset::ZERO {
        return;
    }
    let x = ctx.left + scale.boundary(high_watermark);
    if is_leader(ctx, replica) {
        let (before, after) = ("committed ", " uncommitted");
        if replica.end == high_watermark {
            return;
        }
        if scale.pitch > 1 && pane.is_blank(x - width(before) - 1, x, y) {
            pane.put_left_of(x, y, before, theme::dim());
        }
        let end = ctx.left + scale.boundary(replica.end);
        // The label must start below a record and end before the `LEO` and `HW` values.
        if end - x >= 2
            && x + 1 + width(after) < offsets_column(pane)
            && pane.is_blank(x + 1, x + 1 + width(after), y)
        {
            pane.put(x + 1, y, after, theme::dim());
        }
        return;
    }
    // Put the label for a follower's own high watermark to the left of the symbol, or to the right
    // if it does not fit there. If the label fits on neither side, draw only the symbol.
    let label = format!("own HW {high_watermark} ");
    if pane.is_blank(x - width(&label) - 1, x + 1, y) {
        pane.put_left_of(x, y, &label, theme::dim());
        pane.glyph(x, y, '▴', theme::text());
    } else if pane.is_blank(x, x + width(&label) + 1, y) {
        pane.glyph(x, y, '▴', theme::text());
        pane.put(x + 1, y, &format!(" {}", label.trim_end()), theme::dim());
    } else if !pane.is_between_text(x, y) {
        pane.glyph_if_blank(x, y, '▴', theme::text());
    }
}
