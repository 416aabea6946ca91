//! The Cluster view. The view opens with an [`overview`] that requires no knowledge of Kafka's internals. Pressing `z` shows the
//! internals.
//!
//! The upper half of the detailed view lists the servers with their quorum and metadata state, next to a network table with one row
//! per sender and one column per receiver. The lower half shows the committed state of each partition and the local state of each
//! replica.
//!
//! ```text
//!  Quorum  k2 leads e2 ────────────────────  network in ms, from ↓ to → ─
//!  ≠ k1  leads e1 ≠       end 14  voted k1 e1       ╳   ╳  0.6   ╳
//!  ★ k2  leads e2         end 18  voted k2 e2   ╳   ·  0.5   ╳  0.4
//!  Partitions  committed ────────────┬ replicas ─────────────────────────
//!  ▶ orders-0   ★ b2 e1  {2,3}       │ b1≠★e0  b2 ★e1  b3 ○e1
//! ```
//!
//! Invariant: `≠` marks every state that differs from the committed metadata. Changes since the previous key event are highlighted.

mod dashboard;
mod detail;
mod network;
mod overview;
mod partitions;
mod regions;
mod servers;
mod summary;

use ratatui_core::style::{Modifier, Style};
use tribunal::ids::ProcessId;
use tribunal::trace::View;

use super::canvas::{Pane, width};
use super::view::{ScreenView, ViewText, move_clamped, select_partition};
use crate::screen::model::Focus;
use crate::screen::{Model, theme};
use servers::{ListedServer, Section};

/// The maximum number of partition rows that the view asks the layout to reserve. The view shows more partitions if there is room.
const PARTITION_ROWS_MAX: usize = 12;

pub(super) struct ClusterView;

impl ScreenView for ClusterView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Cluster",
            option: "cluster",
            about: "The state of the servers, the network and the partitions, and each server's view of that state",
            key: "Cluster: servers, metadata",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn preferred_rows(&self, model: &Model, _max_rows: i32) -> i32 {
        preferred_rows(model)
    }

    fn selected_server(&self, model: &Model) -> Option<ProcessId> {
        selected_server(model)
    }

    fn zoom(&self, model: &mut Model) {
        model.with_internals = !model.with_internals;
        let label =
            if model.with_internals { "showing epochs, metadata images and latencies" } else { "showing leaders and connectivity" };
        model.notice = Some(label.to_owned());
    }

    fn next_pane(&self, model: &mut Model, _by: isize) {
        model.focus = match model.focus {
            Focus::Partitions => Focus::Servers,
            Focus::Servers => Focus::Partitions,
        };
    }

    fn select(&self, model: &mut Model, by: isize) {
        match model.focus {
            Focus::Partitions => select_partition(model, by),
            Focus::Servers => model.server = move_clamped(model.server, by, server_count(&model.view)),
        }
    }
}

const SYMBOLS: &[(&str, &str)] = &[
    ("╰╌╳╌╯", "the link between these brokers is down"),
    ("★", "leader of the quorum or of the partition"),
    ("○ ▵", "follower in the ISR; follower out of the ISR"),
    ("≠", "differs from the committed metadata, or is isolated"),
    ("✓", "the server has all committed metadata"),
    ("╳ ▸", "link is down; message in flight"),
    ("✖ ‖ ✗", "process is down; process is paused; disk has failed"),
    ("◷", "clock is skewed, or a message is delayed"),
    ("~ ·", "the last message was lost; no message has been sent yet"),
    ("▶ ↑ ↓", "selected row; more rows above; more rows below"),
];

/// A styled piece of text in a row.
#[derive(Clone, Debug)]
pub(super) struct ClusterSpan {
    x: i32,
    max_width: i32,
    text: String,
    style: Style,
}

impl ClusterSpan {
    pub(super) fn new(x: i32, max_width: i32, text: impl Into<String>, style: Style) -> Self {
        Self { x, max_width, text: text.into(), style }
    }
}

/// Draws the pieces of a row and highlights the pieces that changed since the previous key event.
pub(super) fn row(pane: &mut Pane<'_>, y: i32, now: &[ClusterSpan], before: &[ClusterSpan]) {
    for (index, span) in now.iter().enumerate() {
        let is_new = before.get(index).is_none_or(|earlier| earlier.text != span.text) && !span.text.trim().is_empty();
        let style = if is_new { span.style.bg(theme::HIGHLIGHT).add_modifier(Modifier::BOLD) } else { span.style };
        pane.put_within(span.x, y, span.max_width, &span.text, style);
    }
}

/// The number of rows allotted to each section of the view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ClusterRows {
    servers: i32,
    partitions: i32,
    detail: i32,
}

impl ClusterRows {
    /// Divides `height` rows among the sections. `lines` is the number of rows in the process list, and `server_rows` is the number of
    /// those rows that precede the client section. `detail` is the number of rows that the detail section requests.
    fn choose(height: i32, lines: i32, server_rows: i32, partitions: i32, detail: i32) -> Self {
        let min = 1 + partitions.clamp(1, if height < 12 { 1 } else { (height / 3).max(3) });
        let mut servers = server_rows.min(height - min).max(3);
        let mut rows = partitions.max(1).min((height - servers - 1).max(0));
        let mut free = (height - servers - 1 - rows).max(0);
        let detail = if free > 1 { detail.min(free - 1) } else { 0 };
        free -= if detail > 0 { detail + 1 } else { 0 };
        let extra = (lines - servers).clamp(0, free);
        servers += extra;
        rows += (partitions - rows).clamp(0, free - extra);
        Self { servers, partitions: rows, detail }
    }
}

/// Returns the number of rows that the view can fill.
#[must_use]
pub fn preferred_rows(model: &Model) -> i32 {
    if !model.with_internals {
        return i32::try_from(overview::preferred_rows(model)).unwrap_or(i32::MAX);
    }
    let servers = servers::lines(&servers::all(&model.view)).len();
    let partitions = model.recording.partitions.len().clamp(1, PARTITION_ROWS_MAX);
    let detail = 1 + detail::preferred_rows(model);
    i32::try_from(servers + 1 + partitions + detail + 2).unwrap_or(i32::MAX)
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    let listed = servers::all(&model.view);
    if !model.with_internals {
        return overview::draw(model, &listed, pane);
    }
    let lines = servers::lines(&listed);
    let server_rows = lines.iter().filter(|line| line.section != Section::Clients).count();
    let count = |len: usize| i32::try_from(len).unwrap_or(i32::MAX / 4);
    let partitions = count(model.recording.partitions.len());
    let detail = count(detail::preferred_rows(model));
    let metrics = dashboard::rows(pane.height());
    let row_layout = ClusterRows::choose(pane.height() - metrics, count(lines.len()), count(server_rows), partitions, detail);
    let (columns, rows) = (pane.width(), pane.height() - metrics);
    servers::draw(model, &listed, &lines, &mut pane.part(0, 0, columns, row_layout.servers));
    partitions::draw(model, &mut pane.part(0, row_layout.servers, columns, row_layout.partitions + 1));
    let y = row_layout.servers + 1 + row_layout.partitions;
    if row_layout.detail > 0 {
        detail::draw(model, &listed, &mut pane.part(0, y, columns, row_layout.detail + 1));
    }
    if y < rows && row_layout.detail == 0 {
        legend(&mut pane.part(0, y, columns, 1));
    }
    dashboard::draw(model, &mut pane.part(0, rows, columns, metrics));
}

fn legend(pane: &mut Pane<'_>) {
    let mut x = 3;
    for (glyph, style, label) in [
        ("★", theme::leader(), "leader"),
        ("○", theme::text(), "follower in the ISR"),
        ("▵", theme::text(), "out of the ISR"),
        ("≠", theme::fault(), "not as committed"),
        ("╳", theme::fault(), "no link"),
        ("▸", theme::client(), "in flight"),
    ] {
        if x + 2 + width(label) >= pane.width() {
            break;
        }
        pane.put(x, 0, glyph, style);
        x = pane.put(x + 2, 0, label, theme::dim()) + 2;
    }
}

/// Returns the selected server if the server list has the focus.
#[must_use]
pub fn selected_server(model: &Model) -> Option<ProcessId> {
    let listed = servers::all(&model.view);
    selected(model, &listed).filter(|_| has_focus(model, Focus::Servers)).map(|server| server.process)
}

fn selected(model: &Model, listed: &[ListedServer]) -> Option<ListedServer> {
    listed.get(model.server.min(listed.len().saturating_sub(1))).copied()
}

#[must_use]
pub fn server_count(view: &View) -> usize {
    servers::all(view).len()
}

fn has_focus(model: &Model, focus: Focus) -> bool {
    model.focus == focus
}

/// Returns the index of the first row to draw so that the selected row is visible.
fn first_visible(selected: usize, count: usize, rows: usize) -> usize {
    let last = count.saturating_sub(rows);
    selected.saturating_sub(rows / 2).min(last)
}

/// Returns whether a process is reachable over the network.
fn is_peer(process: ProcessId) -> bool {
    process != ProcessId::World
}

#[cfg(test)]
mod tests;
