//! The overview of a multi-region cluster. The diagram shows the processes in each region and the links between the regions.
//!
//! ```text
//!  ┌─ west ✖ down ─────┐ ┌─ east ────────────┐ ┌─ north ───────────┐
//!  │ b1 ✖ down         │ │ b3 ★ leads        │ │ k3 ★ active       │
//!  │ k1 ✖ down         │ │ b4 ○ in sync      │ │                   │
//!  └───────────────────┘ └───────────────────┘ └───────────────────┘
//!   west ─70ms─ east   west ─20ms─ north   east ╌╳╌ north
//! ```

use ratatui_core::style::Style;
use tribunal::ids::ProcessId;
use tribunal::scenario::Region;
use tribunal::trace::view::ProcessView;

use super::super::canvas::{Pane, short_time, width};
use super::super::targets::ClickTarget;
use super::overview::{frame, role, state};
use super::servers::ListedServer;
use super::{has_focus, selected};
use crate::screen::model::Focus;
use crate::screen::{Model, theme};

/// The minimum width of a box. A box needs this width to hold a name and a role.
const BOX_MIN: i32 = 18;
const BOX_MAX: i32 = 34;
/// The maximum number of rows that the view requests for a box.
const BOX_ROWS_MAX: usize = 8;

/// Returns the regions of the run. The slice is empty if the run has no regions or its scenario is unknown.
pub(super) fn from_model(model: &Model) -> &[Region] {
    model.recording.scenario.as_deref().map_or(&[], |scenario| &scenario.geography.regions)
}

/// Returns the number of rows needed for the boxes and the links below them.
pub(super) fn preferred_rows(regions: &[Region]) -> usize {
    3 + regions.iter().map(|region| region.machines.len()).max().unwrap_or(0).min(BOX_ROWS_MAX)
}

/// Draws the regions and returns the number of rows used.
pub(super) fn draw(model: &Model, listed: &[ListedServer], pane: &mut Pane<'_>) -> i32 {
    let regions = from_model(model);
    let count = i32::try_from(regions.len()).unwrap_or(i32::MAX).max(1);
    let columns = ((pane.width() - 2) / count - 1).min(BOX_MAX);
    let process_rows = regions.iter().map(|region| region.machines.len()).max().unwrap_or(0);
    let process_rows = i32::try_from(process_rows).unwrap_or(i32::MAX);
    // A short box would hide some processes, so use one row per region when the pane is small.
    let rows = if columns >= BOX_MIN && pane.height() - 3 >= process_rows.min(4) {
        let rows = process_rows.min(pane.height() - 3) + 2;
        for (index, region) in (0..).zip(regions) {
            region_box(model, listed, region, &mut pane.part(1 + index * (columns + 1), 0, columns, rows));
        }
        rows
    } else {
        let rows = count.min(pane.height() - 1).max(1);
        for (y, region) in (0..rows).zip(regions) {
            region_row(model, listed, region, &mut pane.part(0, y, pane.width(), 1));
        }
        rows
    };
    lines(model, regions, &mut pane.part(0, rows, pane.width(), 1));
    rows + 1
}

fn region_box(model: &Model, listed: &[ListedServer], region: &Region, pane: &mut Pane<'_>) {
    let servers = region.machines.iter().filter(|member| !matches!(member, ProcessId::Client(_)));
    let mut servers = servers.filter_map(|server| model.view.process(*server)).peekable();
    let is_down = servers.peek().is_some() && servers.all(ProcessView::is_dead);
    frame(pane, if is_down { theme::fault() } else { theme::dim() });
    let (columns, rows) = (pane.width(), pane.height() - 2);
    let x = pane.put_within(1, 0, columns - 2, &format!(" {} ", region.name), theme::strong());
    if is_down {
        pane.put_within(x, 0, columns - x - 1, "✖ down ", theme::fault());
    }
    let available = usize::try_from(rows).unwrap_or(0);
    let visible = if region.machines.len() > available { available.saturating_sub(1) } else { available };
    for (y, process) in (1..).zip(region.machines.iter().take(visible)) {
        draw_process(model, listed, *process, true, &mut pane.part(1, y, columns - 2, 1));
    }
    if region.machines.len() > visible {
        pane.put_within(2, rows, columns - 3, &format!("and {} more", region.machines.len() - visible), theme::dim());
    }
}

fn region_row(model: &Model, listed: &[ListedServer], region: &Region, pane: &mut Pane<'_>) {
    let mut x = pane.put_within(2, 0, 12, &region.name, theme::strong()).max(9) + 1;
    for (index, process) in region.machines.iter().enumerate() {
        let rest = format!(" and {} more", region.machines.len() - index);
        if x + width(&model.recording.names.process(*process)) + 4 + width(&rest) > pane.width() {
            pane.put_within(x, 0, pane.width() - x, &rest, theme::dim());
            return;
        }
        x += draw_process(model, listed, *process, false, &mut pane.part(x, 0, pane.width() - x, 1)) + 1;
    }
}

/// Draws a process name and the symbol for its role, plus the role's label if `has_room` is set. Returns the width in columns.
fn draw_process(model: &Model, listed: &[ListedServer], process: ProcessId, has_room: bool, pane: &mut Pane<'_>) -> i32 {
    let is_selected = has_focus(model, Focus::Servers) && selected(model, listed).is_some_and(|server| server.process == process);
    pane.glyph(0, 0, if is_selected { '▶' } else { ' ' }, theme::leader());
    let mut end = pane.put_within(1, 0, pane.width() - 4, &model.recording.names.process(process), theme::text());
    if let Some((symbol, label, style)) = process_status(model, process) {
        let text = if has_room { format!(" {symbol} {label}") } else { format!(" {symbol}") };
        end = pane.put_within(end, 0, pane.width() - end, &text, style);
    }
    if let Some(index) = listed.iter().rposition(|server| server.process == process) {
        pane.target(0, 0, end, 1, ClickTarget::Server(index));
    }
    end
}

/// Returns the most important status of a process. If the process is not running, its state takes priority. For a running process,
/// its role for the selected partition takes priority over quorum leadership.
fn process_status(model: &Model, process: ProcessId) -> Option<(char, &'static str, Style)> {
    if let Some((symbol, label)) = state(model.view.process(process)?) {
        return Some((symbol, label, if symbol == '·' { theme::faint() } else { theme::fault() }));
    }
    let partition_role = || {
        let ProcessId::Broker(broker) = process else { return None };
        role(model.view.partition(model.selected_partition()?.id?)?, broker).map(|(_, symbol, label, style)| (symbol, label, style))
    };
    let is_active_controller = model.view.quorum_leader().is_some_and(|(leader, _)| leader == process);
    partition_role().or(is_active_controller.then(|| ('★', "active", theme::leader())))
}

/// Draws the round-trip time between each pair of regions, or a marker if the link is down. Failed links come first.
fn lines(model: &Model, regions: &[Region], pane: &mut Pane<'_>) {
    let is_partitioned = |source: &Region, other: &Region| {
        let is_partitioned =
            |from: &ProcessId, to: &ProcessId| model.view.is_link_down(*from, *to) || model.view.is_link_down(*to, *from);
        // Test the link between the regions' servers if possible, because an external client may have connected after the link
        // failed.
        let endpoints = |region: &Region| -> Vec<ProcessId> {
            let servers = region.machines.iter().filter(|member| !matches!(member, ProcessId::Client(_))).count();
            region.machines.iter().copied().take(servers.max(1)).collect()
        };
        let (source, other) = (endpoints(source), endpoints(other));
        !source.is_empty() && !other.is_empty() && source.iter().all(|from| other.iter().all(|to| is_partitioned(from, to)))
    };
    let pairs =
        regions.iter().enumerate().flat_map(|(index, source)| regions.iter().skip(index + 1).map(move |other| (source, other)));
    let mut pairs: Vec<_> = pairs.map(|(source, other)| (source, other, is_partitioned(source, other))).collect();
    pairs.sort_by_key(|(_, _, is_partitioned)| !is_partitioned);
    let mut x = 2;
    for (source, other, is_partitioned) in pairs {
        let distance = source.distances.get(&other.name).map_or(0, |distance| distance.0);
        let (line, style) = if is_partitioned {
            ("╌╳╌".to_owned(), theme::fault())
        } else {
            (format!("─{}─", short_time(distance)), theme::dim())
        };
        let text = format!("{} {line} {}", source.name, other.name);
        if x + width(&text) >= pane.width() {
            pane.put(x, 0, "…", theme::dim());
            return;
        }
        x = pane.put(x, 0, &text, style) + 3;
    }
}
