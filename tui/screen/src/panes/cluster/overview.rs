//! The overview of the cluster. A diagram and a few sentences show the active controller, the leaders, the in-sync replicas and any
//! network partitions.
//!
//! ```text
//!  controllers  ★ k1   k2   k3
//!  ┌─ b1 ───────────────┐ ┌─ b2 ───────────────┐ ┌─ b3 ✖ down ────────┐
//!  │ ★ leads   orders-0 │ │ ○ in sync orders-0 │ │ ▵ lagging orders-0 │
//!  └──────────┬─────────┘ └──────────┬─────────┘ └────────────────────┘
//!             ╰──────────╳───────────╯
//!  b1 cannot reach b2.
//! ```

use ratatui_core::style::Style;
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::trace::View;
use tribunal::trace::view::{PartitionView, ProcessState, ProcessView, Role, RoleStatus};
use tribunal_console::text::wrapped;

use super::super::canvas::{Pane, shorten_distinct, width};
use super::super::targets::ClickTarget;
use super::servers::{ListedServer, Section};
use super::summary::sentences;
use super::{has_focus, regions, selected};
use crate::screen::model::Focus;
use crate::screen::recording::RecordedPartition;
use crate::screen::{Model, theme};

/// The minimum width of a box. A box needs this width to hold a name and a role.
const BOX_MIN: i32 = 19;
const BOX_MAX: i32 = 34;
/// The width of a role with its symbol, such as `○ in sync `, in columns.
const ROLE_WIDTH: i32 = 11;
/// The maximum number of failed links that are drawn.
const FAILED_LINKS_MAX: usize = 3;
/// The maximum number of rows reserved for the text summary below the diagram.
const SUMMARY_ROWS_MAX: i32 = 4;

/// Returns the number of rows that the overview can fill.
pub(super) fn preferred_rows(model: &Model) -> usize {
    let brokers: Vec<BrokerId> = brokers(&model.view).collect();
    let max_replicas = brokers.iter().map(|broker| hosted_replicas(model, *broker).len()).max().unwrap_or(0);
    // Assume 80 columns. On a wide screen, the sentences need fewer rows than estimated here.
    let summary: usize = sentences(model).iter().map(|sentence| wrapped(&sentence.text, 76).len()).sum();
    if let regions @ [_, ..] = regions::from_model(model) {
        return 1 + regions::preferred_rows(regions) + summary;
    }
    4 + max_replicas.clamp(1, 8) + failed_links(&model.view, &brokers).len() + 1 + summary
}

pub(super) fn draw(model: &Model, all: &[ListedServer], pane: &mut Pane<'_>) {
    pane.heading(0, "Cluster", "Tab ↑↓ select · z epochs, images, latencies");
    let height = pane.height();
    let summary = sentences(model);
    let columns = pane.width() - 4;
    let needed: i32 = summary.iter().map(|sentence| i32::try_from(wrapped(&sentence.text, columns).len()).unwrap_or(1)).sum();
    let below = needed.min(SUMMARY_ROWS_MAX).min((height / 3).max(1));
    let mut y = if regions::from_model(model).is_empty() {
        draw_processes(model, all, below, pane)
    } else {
        1 + regions::draw(model, all, &mut pane.part(0, 1, pane.width(), height - 1 - below))
    };
    for sentence in &summary {
        if y >= height {
            break;
        }
        let style = if sentence.is_problem { theme::fault() } else { theme::text() };
        y += pane.put_wrapped(2, y, height - y, &sentence.text, style);
    }
}

/// Draws the controllers, brokers and clients, leaving `below` rows for the text summary. Returns the row at which the summary
/// starts.
fn draw_processes(model: &Model, all: &[ListedServer], below: i32, pane: &mut Pane<'_>) -> i32 {
    draw_process_row(model, all, Section::Quorum, pane, 1);
    let brokers: Vec<BrokerId> = brokers(&model.view).collect();
    let count = i32::try_from(brokers.len()).unwrap_or(i32::MAX).max(1);
    let max_width = ((pane.width() - 2) / count - 1).min(BOX_MAX);
    let available = pane.height() - 3 - below;
    let y = 2 + if max_width >= BOX_MIN && available >= 3 {
        let failed_links = failed_links(&model.view, &brokers);
        let lines = i32::try_from(failed_links.len()).unwrap_or(0).min((available - 4).max(0));
        let hosted_replicas = brokers.iter().map(|broker| hosted_replicas(model, *broker).len()).max().unwrap_or(0);
        let rows = i32::try_from(hosted_replicas).unwrap_or(i32::MAX).clamp(1, available - lines - 2);
        for (index, broker) in (0..).zip(&brokers) {
            broker_box(model, all, *broker, &mut pane.part(1 + index * (max_width + 1), 2, max_width, rows + 2));
        }
        let centers: Vec<i32> = (0..count).map(|index| 1 + index * (max_width + 1) + max_width / 2).collect();
        for (y, (from, to)) in (rows + 4..rows + 4 + lines).zip(failed_links) {
            if let (Some(from), Some(to)) = (centers.get(from), centers.get(to)) {
                draw_failed_link(pane, y, *from, *to);
            }
        }
        rows + 2 + lines
    } else {
        list(model, all, &brokers, &mut pane.part(0, 2, pane.width(), available.max(1)))
    };
    draw_process_row(model, all, Section::Clients, pane, y);
    y + 1
}

fn brokers(view: &View) -> impl Iterator<Item = BrokerId> {
    let broker_id =
        |process_view: &ProcessView| if let ProcessId::Broker(broker) = process_view.process { Some(broker) } else { None };
    view.processes().iter().filter_map(broker_id)
}

/// Returns the symbol and label for the state of a process, or `None` if the process is running normally.
pub(super) fn state(process_view: &ProcessView) -> Option<(char, &'static str)> {
    match process_view.state {
        ProcessState::Up => None,
        ProcessState::NotStarted => Some(('·', "not started")),
        ProcessState::Paused => Some(('‖', "paused")),
        ProcessState::Down(_) | ProcessState::Halted => Some(('✖', "down")),
        ProcessState::Stopped => Some(('✖', "shut down")),
    }
}

/// Draws the controllers or the clients in one row and marks the selected process.
fn draw_process_row(model: &Model, all: &[ListedServer], section: Section, pane: &mut Pane<'_>, y: i32) {
    let title = if section == Section::Quorum { "controllers" } else { "clients" };
    let mut x = pane.put(2, y, title, theme::dim()) + 2;
    let leader = model.view.quorum_leader().map(|(leader, _)| leader);
    let selection = selected(model, all).filter(|_| has_focus(model, Focus::Servers));
    let visible = || all.iter().enumerate().filter(|(_, server)| server.section == section);
    for (ordinal, (index, server)) in visible().enumerate() {
        let Some(process_view) = model.view.process(server.process) else { continue };
        let name = model.recording.names.process(server.process);
        let state = state(process_view).map_or_else(String::new, |(symbol, label)| format!(" {symbol} {label}"));
        let is_partitioned = model.view.partitioned_peers(server.process).iter().any(|peer| !matches!(peer, ProcessId::Client(_)));
        let marker = if section == Section::Quorum && leader == Some(server.process) { "★ " } else { "" };
        let text = format!("{marker}{name}{state}{}", if is_partitioned && state.is_empty() { " ≠" } else { "" });
        let left = visible().count() - ordinal;
        // Every entry except the last leaves room for the "and N more" label.
        let others = if left > 1 { 3 + width(&format!("and {left} more")) } else { 0 };
        if x + width(&text) + others + 2 > pane.width() {
            pane.put_within(x, y, pane.width() - x - 1, &format!("and {left} more"), theme::dim());
            return;
        }
        let style = match (process_view.state, marker.is_empty()) {
            (ProcessState::Up, false) => theme::leader(),
            (ProcessState::Up, true) if is_partitioned => theme::fault(),
            (ProcessState::Up, true) => theme::text(),
            (ProcessState::NotStarted, _) => theme::faint(),
            _ => theme::fault(),
        };
        if selection == Some(*server) {
            pane.put(x - 1, y, "▶", theme::leader());
        }
        pane.target(x - 1, y, width(&text) + 2, 1, ClickTarget::Server(index));
        x = pane.put(x, y, &text, style) + 3;
    }
}

/// Returns a broker's role for a partition as a sort rank, a symbol, a label and a style.
pub(super) fn role(partition: &PartitionView, broker: BrokerId) -> Option<(u8, char, &'static str, Style)> {
    let replica = partition.replica(broker).filter(|replica| !replica.is_deleted)?;
    if partition.is_deleted {
        return None;
    }
    let is_leader = partition.leader_id() == Some(broker);
    Some(match partition.role_status(replica) {
        _ if replica.role == Role::Offline => (1, '✗', "offline", theme::fault()),
        // A stale leader accepts writes that will be lost.
        RoleStatus::StillLeads { .. } if !is_leader => (1, '≠', "stale", theme::fault()),
        _ if is_leader => (0, '★', "leads", theme::leader()),
        _ if partition.is_in_sync(broker) => (2, '○', "in sync", theme::text()),
        _ => (3, '▵', "lagging", theme::fault()),
    })
}

type HostedReplica<'a> = (&'a RecordedPartition, (u8, char, &'static str, Style));

/// Returns the partitions that a broker hosts, starting with the partitions that it leads.
fn hosted_replicas(model: &Model, broker: BrokerId) -> Vec<HostedReplica<'_>> {
    let role_for = |recorded: &'_ RecordedPartition| -> Option<(u8, char, &'static str, Style)> {
        let partition = model.view.partition(recorded.id?)?;
        role(partition, broker)
    };
    // The overview hides the partitions of internal topics, except for a selected partition.
    let is_match =
        |recorded: &&RecordedPartition| !recorded.name.starts_with("__") || model.selected_partition() == Some(*recorded);
    let all = model.recording.partitions.iter().filter(is_match);
    let mut hosted_replicas: Vec<HostedReplica<'_>> = all.filter_map(|recorded| Some((recorded, role_for(recorded)?))).collect();
    // The sort is stable, so internal topics stay last among partitions with the same role.
    hosted_replicas.sort_by_key(|(_, (order, ..))| *order);
    hosted_replicas
}

fn broker_box(model: &Model, all: &[ListedServer], broker: BrokerId, pane: &mut Pane<'_>) {
    let process = ProcessId::Broker(broker);
    let Some(process_view) = model.view.process(process) else { return };
    let (columns, rows) = (pane.width(), pane.height());
    let is_partitioned = !model.view.partitioned_peers(process).is_empty();
    let style = match process_view.state {
        ProcessState::Up if !is_partitioned => theme::dim(),
        ProcessState::NotStarted => theme::faint(),
        _ => theme::fault(),
    };
    frame(pane, style);
    let state = state(process_view).map_or_else(String::new, |(symbol, label)| format!("{symbol} {label} "));
    if let Some(index) = all.iter().position(|server| server.section == Section::Brokers && server.process == process) {
        pane.target(0, 0, columns, rows, ClickTarget::Server(index));
    }
    let is_selected = has_focus(model, Focus::Servers) && selected(model, all).is_some_and(|server| server.process == process);
    let marker = if is_selected { "▶" } else { " " };
    let is_active_controller = model.view.quorum_leader().is_some_and(|(leader, _)| leader == process);
    let x = pane.put(1, 0, marker, theme::leader());
    let x = pane.put_within(x, 0, columns - 3, &model.recording.names.process(process), theme::strong());
    let x = pane.put(x, 0, if is_active_controller { " ★ " } else { " " }, theme::leader());
    pane.put_within(x, 0, columns - x - 1, &state, theme::fault());
    partitions(model, broker, &mut pane.part(1, 1, columns - 2, rows - 2));
}

/// Draws a border around a pane.
pub(super) fn frame(pane: &mut Pane<'_>, style: Style) {
    let (columns, rows) = (pane.width(), pane.height());
    for x in 1..columns - 1 {
        pane.glyph(x, 0, '─', style);
        pane.glyph(x, rows - 1, '─', style);
    }
    for y in 1..rows - 1 {
        pane.glyph(0, y, '│', style);
        pane.glyph(columns - 1, y, '│', style);
    }
    for (x, y, corner) in [(0, 0, '┌'), (columns - 1, 0, '┐'), (0, rows - 1, '└'), (columns - 1, rows - 1, '┘')] {
        pane.glyph(x, y, corner, style);
    }
}

/// Draws a broker's partitions with their roles, one per row.
fn partitions(model: &Model, broker: BrokerId, pane: &mut Pane<'_>) {
    let hosted_replicas = hosted_replicas(model, broker);
    let rows = usize::try_from(pane.height()).unwrap_or(0);
    let (mut visible, mut more) = (hosted_replicas.as_slice(), 0);
    if hosted_replicas.len() > rows {
        visible = hosted_replicas.get(..rows.saturating_sub(1)).unwrap_or(&[]);
        more = hosted_replicas.len() - visible.len();
    }
    let names: Vec<&str> = visible.iter().map(|(partition, _)| partition.name.as_str()).collect();
    let short = shorten_distinct(&names, pane.width() - ROLE_WIDTH - 1);
    for ((y, (partition, (_, symbol, label, style))), name) in (0..).zip(visible).zip(short) {
        let is_selected = has_focus(model, Focus::Partitions) && model.selected_partition() == Some(*partition);
        pane.glyph(0, y, if is_selected { '▶' } else { ' ' }, theme::leader());
        if let Some(index) = model.recording.partitions.iter().position(|candidate| candidate == *partition) {
            pane.target(0, y, pane.width(), 1, ClickTarget::Partition(index));
        }
        pane.glyph(1, y, *symbol, *style);
        pane.put(3, y, label, *style);
        pane.put(ROLE_WIDTH + 1, y, &name, if is_selected { theme::leader() } else { theme::text() });
    }
    if more > 0 {
        pane.put_within(1, pane.height() - 1, pane.width() - 1, &format!("and {more} more"), theme::dim());
    }
}

/// Returns the failed links between brokers as pairs of indexes, with adjacent brokers first.
fn failed_links(view: &View, brokers: &[BrokerId]) -> Vec<(usize, usize)> {
    let is_partitioned = |broker: BrokerId, other: BrokerId| {
        let (broker, other) = (ProcessId::Broker(broker), ProcessId::Broker(other));
        view.is_link_down(broker, other) || view.is_link_down(other, broker)
    };
    let mut failed_links = Vec::new();
    for (from, broker) in brokers.iter().enumerate() {
        for (to, other) in brokers.iter().enumerate().skip(from + 1) {
            if is_partitioned(*broker, *other) {
                failed_links.push((from, to));
            }
        }
    }
    failed_links.sort_by_key(|(from, to)| (to - from, *from));
    failed_links.truncate(FAILED_LINKS_MAX);
    failed_links
}

/// Draws a failed link as a dashed line between two boxes.
fn draw_failed_link(pane: &mut Pane<'_>, y: i32, from: i32, to: i32) {
    for x in from + 1..to {
        pane.glyph(x, y, '╌', theme::fault());
    }
    pane.glyph(from, y, '╰', theme::fault());
    pane.glyph(to, y, '╯', theme::fault());
    pane.glyph(i32::midpoint(from, to), y, '╳', theme::fault());
}

/// Draws one row per broker, for clusters that are too large for boxes. Returns the number of rows drawn.
fn list(model: &Model, all: &[ListedServer], brokers: &[BrokerId], pane: &mut Pane<'_>) -> i32 {
    let selection = selected(model, all).filter(|_| has_focus(model, Focus::Servers));
    let index = selection.and_then(|server| brokers.iter().position(|broker| ProcessId::Broker(*broker) == server.process));
    let rows = usize::try_from(pane.height()).unwrap_or(1);
    let first = super::first_visible(index.unwrap_or(0), brokers.len(), rows);
    let names: Vec<String> =
        brokers.iter().map(|broker| model.recording.names.process(ProcessId::Broker(*broker)).into_owned()).collect();
    let names = shorten_distinct(&names.iter().map(String::as_str).collect::<Vec<_>>(), 12);
    for (y, (broker, name)) in (0..).zip(brokers.iter().zip(names).skip(first).take(rows)) {
        let process = ProcessId::Broker(*broker);
        let Some(process_view) = model.view.process(process) else { continue };
        let mut counts = [0_usize; 4];
        for (_, (order, ..)) in hosted_replicas(model, *broker) {
            counts.get_mut(usize::from(order)).into_iter().for_each(|count| *count += 1);
        }
        let [leads, stale, in_sync, behind] = counts;
        let parts = [(leads, "leads"), (in_sync, "in sync"), (behind, "lagging"), (stale, "stale/offline")];
        let summary: Vec<String> =
            parts.iter().filter(|(count, _)| *count > 0).map(|(count, label)| format!("{label} {count}")).collect();
        let (symbol, state) = state(process_view).unwrap_or((' ', "up"));
        let style = if process_view.state == ProcessState::Up { theme::text() } else { theme::fault() };
        pane.glyph(0, y, if selection.is_some_and(|server| server.process == process) { '▶' } else { ' ' }, theme::leader());
        pane.glyph(2, y, symbol, style);
        pane.put(4, y, &name, theme::strong());
        pane.put(17, y, state, style);
        pane.put_within(
            30,
            y,
            pane.width() - 31,
            &summary.join(" · "),
            if behind + stale > 0 { theme::fault() } else { theme::text() },
        );
    }
    i32::try_from(brokers.len().min(rows)).unwrap_or(1)
}
