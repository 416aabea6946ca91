//! Draws one row per partition, with the committed state and the local state of each replica.

use ratatui_core::style::Style;
use tribunal::ids::{BrokerId, BrokerSet};
use tribunal::trace::view::{PartitionView, ReplicaView, Role, RoleStatus};
use tribunal::trace::{Names, View};

use super::super::canvas::{Pane, short_name, width};
use super::{ClusterSpan, first_visible, has_focus, row};
use crate::screen::model::Focus;
use crate::screen::recording::{RecordedPartition, broker_name};
use crate::screen::{Model, theme};

/// The column positions within a partition row.
#[derive(Clone, Copy, Debug)]
struct PartitionColumns {
    leader: i32,
    isr: i32,
    extra: i32,
    divider: i32,
    end: i32,
    is_wide: bool,
}

impl PartitionColumns {
    fn for_width(columns: i32) -> Self {
        match columns {
            ..70 => Self { leader: 13, isr: 22, extra: 31, divider: 32, end: columns, is_wide: false },
            70..120 => Self { leader: 16, isr: 25, extra: 35, divider: 44, end: columns, is_wide: false },
            _ => Self { leader: 22, isr: 32, extra: 46, divider: 72, end: columns, is_wide: true },
        }
    }
}

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let grid = PartitionColumns::for_width(pane.width());
    let count = model.recording.partitions.len();
    let rows = usize::try_from(pane.height() - 1).unwrap_or(0);
    let first = first_visible(model.partition(), count, rows);
    let hidden = count.saturating_sub(rows);
    let title = match (hidden, rows) {
        (0, _) => "Partitions".to_owned(),
        (_, 1) => format!("Partition {} of {count}", first + 1),
        _ => format!("Partitions {}–{} of {count}", first + 1, first + rows),
    };
    pane.heading(0, &title, "");
    let x = 4 + width(&title);
    if grid.divider - x > 20 {
        pane.put(x, 0, " committed ", theme::dim());
    }
    pane.glyph(grid.divider, 0, '┬', theme::faint());
    pane.put(grid.divider + 1, 0, " replicas ", theme::dim());
    if count == 0 {
        pane.put(3, 1, "This run has no partitions.", theme::dim());
    }
    for (y, (index, recorded)) in (1..).zip(model.recording.partitions.iter().enumerate().skip(first).take(rows)) {
        let (now, before) = (spans(model, &model.view, recorded, grid), spans(model, &model.before, recorded, grid));
        pane.glyph(grid.divider, y, '│', theme::faint());
        row(pane, y, &now, &before);
        if index == model.partition() {
            let style = if has_focus(model, Focus::Partitions) { theme::leader() } else { theme::dim() };
            pane.glyph(0, y, '▶', style);
        }
    }
}

fn spans(model: &Model, view: &View, recorded: &RecordedPartition, grid: PartitionColumns) -> Vec<ClusterSpan> {
    let names = &model.recording.names;
    let partition_view = recorded.id.and_then(|id| view.partition(id));
    let Some(partition) = partition_view.filter(|partition_view| partition_view.committed.is_some()) else {
        return vec![
            ClusterSpan::new(2, grid.leader - 3, short_name(&recorded.name, grid.leader - 3), theme::dim()),
            ClusterSpan::new(grid.leader, grid.divider - grid.leader - 1, "not created yet", theme::faint()),
        ];
    };
    let name = if partition.is_deleted { theme::faint() } else { theme::strong() };
    let mut out = vec![ClusterSpan::new(2, grid.leader - 3, short_name(&recorded.name, grid.leader - 3), name)];
    push_committed_state(names, partition, grid, &mut out);
    push_replica_states(names, partition, grid, &mut out);
    out
}

fn push_committed_state(names: &Names, partition: &PartitionView, grid: PartitionColumns, out: &mut Vec<ClusterSpan>) {
    let Some(committed) = &partition.committed else { return };
    if partition.is_deleted {
        out.push(ClusterSpan::new(grid.leader, grid.divider - grid.leader - 1, "deleted", theme::dim()));
        return;
    }
    let (leader, style) = match committed.leader {
        Some(leader) => (format!("★ {} {}", broker_name(names, leader), committed.epoch), theme::leader()),
        None => (format!("none {}", committed.epoch), theme::fault()),
    };
    out.push(ClusterSpan::new(grid.leader, grid.isr - grid.leader - 1, leader, style));
    let is_short = committed.isr.len() < committed.replicas.len();
    // If the ISR is smaller than `min.insync.replicas`, the leader rejects acks=all requests with NOT_ENOUGH_REPLICAS.
    let is_under_min = partition.min_insync.is_some_and(|min| committed.isr.len() < usize::try_from(min).unwrap_or(usize::MAX));
    let style = match (is_under_min, is_short) {
        (true, _) => theme::fault(),
        (false, true) => theme::client(),
        (false, false) => theme::text(),
    };
    out.push(ClusterSpan::new(grid.isr, grid.extra.min(grid.divider - 1) - grid.isr - 1, committed.isr.to_string(), style));
    let mut extra = Vec::new();
    if !committed.adding.is_empty() || !committed.removing.is_empty() {
        extra.push(format!("{}{}", prefixed('+', committed.adding), prefixed('−', committed.removing)));
    }
    if !committed.elr.is_empty() {
        extra.push(format!("ELR{}", committed.elr));
    }
    if is_under_min {
        extra.push("< min".to_owned());
    }
    if grid.is_wide {
        let replicas: Vec<String> = committed.replicas.iter().map(|broker| broker.0.to_string()).collect();
        extra.insert(0, format!("of {}", replicas.join(",")));
        extra.push(committed.partition_epoch.to_string());
    }
    out.push(ClusterSpan::new(grid.extra, grid.divider - grid.extra - 1, extra.join(" "), theme::dim()));
}

fn prefixed(symbol: char, brokers: BrokerSet) -> String {
    brokers.iter().map(|broker| format!("{symbol}{}", broker.0)).collect()
}

/// Appends a label for each replica. The labels use words if there is enough room, and symbols otherwise.
fn push_replica_states(names: &Names, partition: &PartitionView, grid: PartitionColumns, out: &mut Vec<ClusterSpan>) {
    let left = grid.divider + 2;
    // A deleted replica stays visible until it is removed from the assignment in the metadata.
    let is_assigned = |broker: BrokerId| partition.committed.as_ref().is_some_and(|metadata| metadata.replicas.contains(&broker));
    let replicas: Vec<&ReplicaView> =
        partition.replicas.iter().filter(|replica| !replica.is_deleted || is_assigned(replica.broker)).collect();
    let labels = |is_verbose: bool| -> Vec<(String, Style)> {
        replicas.iter().map(|replica| replica_label(names, partition, replica, is_verbose)).collect()
    };
    let long = labels(true);
    let widest = long.iter().map(|(text, _)| width(text)).max().unwrap_or(0) + 2;
    let count = i32::try_from(long.len()).unwrap_or(1);
    let (labels, pitch) = if grid.is_wide && left + widest * count - 2 <= grid.end {
        (long, widest)
    } else {
        let short = labels(false);
        let widest = short.iter().map(|(text, _)| width(text)).max().unwrap_or(0);
        (short, (widest + 1).max(8))
    };
    for (index, (text, style)) in (0..).zip(labels) {
        let x = left + index * pitch;
        if x + width(&text) > grid.end {
            out.push(ClusterSpan::new(grid.end - 1, 1, "…", theme::dim()));
            return;
        }
        out.push(ClusterSpan::new(x, pitch, text, style));
    }
}

/// Formats a replica in short form (`b2 ★e1`, `b1≠★e0`, `b3 ○e1`) or in words (`b2 leads e1 {2,3}`).
fn replica_label(names: &Names, partition: &PartitionView, replica: &ReplicaView, is_verbose: bool) -> (String, Style) {
    let name = broker_name(names, replica.broker);
    let local_state = partition.role_status(replica);
    let symbol = if local_state.is_conflicting() { '≠' } else { ' ' };
    let glyph = if partition.is_in_sync(replica.broker) { '○' } else { '▵' };
    let text = match (local_state, replica.role) {
        (RoleStatus::Dead, _) => format!("{name} ✖"),
        (_, _) if replica.is_deleted => format!("{name} gone"),
        (_, Role::Offline) if is_verbose => format!("{name}≠offline"),
        (_, Role::Offline) => format!("{name}≠off"),
        (_, Role::None) if is_verbose => format!("{name}{symbol}idle"),
        (_, Role::None) => format!("{name}{symbol}·"),
        (_, Role::Leader { epoch }) if is_verbose => {
            let isr = replica.isr.map_or_else(String::new, |(isr, maximal)| {
                if isr == maximal { format!(" {isr}") } else { format!(" {isr}→{maximal}") }
            });
            format!("{name}{symbol}leads {epoch}{isr}")
        }
        (_, Role::Leader { epoch }) => format!("{name}{symbol}★{epoch}"),
        (_, Role::Follower { epoch, leader }) if is_verbose => {
            let state = leader.map_or_else(|| "no leader".to_owned(), |leader| format!("follows {}", broker_name(names, leader)));
            format!("{name}{symbol}{glyph} {state} {epoch}")
        }
        (_, Role::Follower { epoch, .. }) => format!("{name}{symbol}{glyph}{epoch}"),
    };
    let style = match local_state {
        RoleStatus::Dead | RoleStatus::Idle => theme::dim(),
        _ if local_state.is_conflicting() => theme::fault(),
        _ if replica.leads() => theme::leader(),
        _ => theme::text(),
    };
    (text, style)
}
