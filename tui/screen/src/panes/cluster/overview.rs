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
use tribunal::trace::view::{Belief, PartitionView, ProcessState, ProcessView, Role};
use tribunal_console::text::wrapped;

use super::super::put::{Pane, distinct, width};
use super::super::targets::ClickTarget;
use super::servers::{ListedServer, Section};
use super::words::sentences;
use super::{has_focus, regions, selected};
use crate::screen::model::Focus;
use crate::screen::recording::RecordedPartition;
use crate::screen::{Model, theme};

/// The minimum width of a box. A box needs this width to hold a name and a role.
const BOX_MIN: i32 = 19;
const BOX_MAX: i32 = 34;
/// The width of a role with its symbol, such as `○ in sync `, in columns.
const ROLE: i32 = 11;
/// The maximum number of failed links that are drawn.
const CUTS: usize = 3;
/// The maximum number of rows reserved for the text summary below the diagram.
const WORDS: i32 = 4;

/// Returns the number of rows that the overview can fill.
pub(super) fn preferred_rows(model: &Model) -> usize {
    let brokers: Vec<BrokerId> = brokers(&model.view).collect();
    let most = brokers.iter().map(|broker| held(model, *broker).len()).max().unwrap_or(0);
    // Assume 80 columns. On a wide screen, the sentences need fewer rows than estimated here.
    let words: usize = sentences(model).iter().map(|sentence| wrapped(&sentence.text, 76).len()).sum();
    if let regions @ [_, ..] = regions::of(model) {
        return 1 + regions::preferred_rows(regions) + words;
    }
    4 + most.clamp(1, 8) + cuts(&model.view, &brokers).len() + 1 + words
}

pub(super) fn draw(model: &Model, all: &[ListedServer], pane: &mut Pane<'_>) {
    pane.heading(0, "Cluster", "Tab ↑↓ select · z epochs, images, latencies");
    let height = pane.height();
    let words = sentences(model);
    let columns = pane.width() - 4;
    let needed: i32 = words.iter().map(|sentence| i32::try_from(wrapped(&sentence.text, columns).len()).unwrap_or(1)).sum();
    let below = needed.min(WORDS).min((height / 3).max(1));
    let mut y = if regions::of(model).is_empty() {
        machines(model, all, below, pane)
    } else {
        1 + regions::draw(model, all, &mut pane.part(0, 1, pane.width(), height - 1 - below))
    };
    for sentence in &words {
        if y >= height {
            break;
        }
        let style = if sentence.is_problem { theme::fault() } else { theme::text() };
        y += pane.prose(2, y, height - y, &sentence.text, style);
    }
}

/// Draws the controllers, brokers and clients, leaving `below` rows for the text summary. Returns the row at which the summary
/// starts.
fn machines(model: &Model, all: &[ListedServer], below: i32, pane: &mut Pane<'_>) -> i32 {
    chips(model, all, Section::Quorum, pane, 1);
    let brokers: Vec<BrokerId> = brokers(&model.view).collect();
    let count = i32::try_from(brokers.len()).unwrap_or(i32::MAX).max(1);
    let most = ((pane.width() - 2) / count - 1).min(BOX_MAX);
    let room = pane.height() - 3 - below;
    let y = 2 + if most >= BOX_MIN && room >= 3 {
        let cuts = cuts(&model.view, &brokers);
        let lines = i32::try_from(cuts.len()).unwrap_or(0).min((room - 4).max(0));
        let held = brokers.iter().map(|broker| held(model, *broker).len()).max().unwrap_or(0);
        let rows = i32::try_from(held).unwrap_or(i32::MAX).clamp(1, room - lines - 2);
        for (index, broker) in (0..).zip(&brokers) {
            broker_box(model, all, *broker, &mut pane.part(1 + index * (most + 1), 2, most, rows + 2));
        }
        let centres: Vec<i32> = (0..count).map(|index| 1 + index * (most + 1) + most / 2).collect();
        for (y, (from, to)) in (rows + 4..rows + 4 + lines).zip(cuts) {
            if let (Some(from), Some(to)) = (centres.get(from), centres.get(to)) {
                cut(pane, y, *from, *to);
            }
        }
        rows + 2 + lines
    } else {
        list(model, all, &brokers, &mut pane.part(0, 2, pane.width(), room.max(1)))
    };
    chips(model, all, Section::Clients, pane, y);
    y + 1
}

fn brokers(view: &View) -> impl Iterator<Item = BrokerId> {
    let of = |known: &ProcessView| if let ProcessId::Broker(broker) = known.process { Some(broker) } else { None };
    view.processes().iter().filter_map(of)
}

/// Returns the symbol and label for the state of a process, or `None` if the process is running normally.
pub(super) fn state(known: &ProcessView) -> Option<(char, &'static str)> {
    match known.state {
        ProcessState::Up => None,
        ProcessState::NotStarted => Some(('·', "not started")),
        ProcessState::Paused => Some(('‖', "paused")),
        ProcessState::Down(_) | ProcessState::Halted => Some(('✖', "down")),
        ProcessState::Stopped => Some(('✖', "shut down")),
    }
}

/// Draws the controllers or the clients in one row and marks the selected process.
fn chips(model: &Model, all: &[ListedServer], section: Section, pane: &mut Pane<'_>, y: i32) {
    let title = if section == Section::Quorum { "controllers" } else { "clients" };
    let mut x = pane.put(2, y, title, theme::dim()) + 2;
    let leader = model.view.quorum_leader().map(|(leader, _)| leader);
    let chosen = selected(model, all).filter(|_| has_focus(model, Focus::Servers));
    let shown = || all.iter().enumerate().filter(|(_, server)| server.section == section);
    for (nth, (index, server)) in shown().enumerate() {
        let Some(known) = model.view.process(server.process) else { continue };
        let name = model.recording.names.process(server.process);
        let state = state(known).map_or_else(String::new, |(sign, word)| format!(" {sign} {word}"));
        let is_cut = model.view.cut_from(server.process).iter().any(|peer| !matches!(peer, ProcessId::Client(_)));
        let mark = if section == Section::Quorum && leader == Some(server.process) { "★ " } else { "" };
        let text = format!("{mark}{name}{state}{}", if is_cut && state.is_empty() { " ≠" } else { "" });
        let left = shown().count() - nth;
        // Every entry except the last leaves room for the "and N more" label.
        let others = if left > 1 { 3 + width(&format!("and {left} more")) } else { 0 };
        if x + width(&text) + others + 2 > pane.width() {
            pane.put_within(x, y, pane.width() - x - 1, &format!("and {left} more"), theme::dim());
            return;
        }
        let style = match (known.state, mark.is_empty()) {
            (ProcessState::Up, false) => theme::leader(),
            (ProcessState::Up, true) if is_cut => theme::fault(),
            (ProcessState::Up, true) => theme::text(),
            (ProcessState::NotStarted, _) => theme::faint(),
            _ => theme::fault(),
        };
        if chosen == Some(*server) {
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
    Some(match partition.belief(replica) {
        _ if replica.role == Role::Offline => (1, '✗', "offline", theme::fault()),
        // A stale leader accepts writes that will be lost.
        Belief::StillLeads { .. } if !is_leader => (1, '≠', "stale", theme::fault()),
        _ if is_leader => (0, '★', "leads", theme::leader()),
        _ if partition.is_in_sync(broker) => (2, '○', "in sync", theme::text()),
        _ => (3, '▵', "lagging", theme::fault()),
    })
}

type Held<'a> = (&'a RecordedPartition, (u8, char, &'static str, Style));

/// Returns the partitions that a broker hosts, starting with the partitions that it leads.
fn held(model: &Model, broker: BrokerId) -> Vec<Held<'_>> {
    let of = |shown: &'_ RecordedPartition| -> Option<(u8, char, &'static str, Style)> {
        let partition = model.view.partition(shown.id?)?;
        role(partition, broker)
    };
    // The overview hides the partitions of internal topics, except for a selected partition.
    let is_meant = |shown: &&RecordedPartition| !shown.name.starts_with("__") || model.shown() == Some(*shown);
    let all = model.recording.partitions.iter().filter(is_meant);
    let mut held: Vec<Held<'_>> = all.filter_map(|shown| Some((shown, of(shown)?))).collect();
    // The sort is stable, so internal topics stay last among partitions with the same role.
    held.sort_by_key(|(_, (order, ..))| *order);
    held
}

fn broker_box(model: &Model, all: &[ListedServer], broker: BrokerId, pane: &mut Pane<'_>) {
    let process = ProcessId::Broker(broker);
    let Some(known) = model.view.process(process) else { return };
    let (columns, rows) = (pane.width(), pane.height());
    let is_cut = !model.view.cut_from(process).is_empty();
    let style = match known.state {
        ProcessState::Up if !is_cut => theme::dim(),
        ProcessState::NotStarted => theme::faint(),
        _ => theme::fault(),
    };
    frame(pane, style);
    let state = state(known).map_or_else(String::new, |(sign, word)| format!("{sign} {word} "));
    if let Some(index) = all.iter().position(|server| server.section == Section::Brokers && server.process == process) {
        pane.target(0, 0, columns, rows, ClickTarget::Server(index));
    }
    let is_chosen = has_focus(model, Focus::Servers) && selected(model, all).is_some_and(|server| server.process == process);
    let mark = if is_chosen { "▶" } else { " " };
    let controls = model.view.quorum_leader().is_some_and(|(leader, _)| leader == process);
    let x = pane.put(1, 0, mark, theme::leader());
    let x = pane.put_within(x, 0, columns - 3, &model.recording.names.process(process), theme::strong());
    let x = pane.put(x, 0, if controls { " ★ " } else { " " }, theme::leader());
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
    let held = held(model, broker);
    let rows = usize::try_from(pane.height()).unwrap_or(0);
    let (mut shown, mut more) = (held.as_slice(), 0);
    if held.len() > rows {
        shown = held.get(..rows.saturating_sub(1)).unwrap_or(&[]);
        more = held.len() - shown.len();
    }
    let names: Vec<&str> = shown.iter().map(|(partition, _)| partition.name.as_str()).collect();
    let short = distinct(&names, pane.width() - ROLE - 1);
    for ((y, (partition, (_, sign, word, style))), name) in (0..).zip(shown).zip(short) {
        let is_chosen = has_focus(model, Focus::Partitions) && model.shown() == Some(*partition);
        pane.glyph(0, y, if is_chosen { '▶' } else { ' ' }, theme::leader());
        if let Some(index) = model.recording.partitions.iter().position(|known| known == *partition) {
            pane.target(0, y, pane.width(), 1, ClickTarget::Partition(index));
        }
        pane.glyph(1, y, *sign, *style);
        pane.put(3, y, word, *style);
        pane.put(ROLE + 1, y, &name, if is_chosen { theme::leader() } else { theme::text() });
    }
    if more > 0 {
        pane.put_within(1, pane.height() - 1, pane.width() - 1, &format!("and {more} more"), theme::dim());
    }
}

/// Returns the failed links between brokers as pairs of indexes, with adjacent brokers first.
fn cuts(view: &View, brokers: &[BrokerId]) -> Vec<(usize, usize)> {
    let is_cut = |one: BrokerId, other: BrokerId| {
        let (one, other) = (ProcessId::Broker(one), ProcessId::Broker(other));
        view.is_cut(one, other) || view.is_cut(other, one)
    };
    let mut cuts = Vec::new();
    for (from, one) in brokers.iter().enumerate() {
        for (to, other) in brokers.iter().enumerate().skip(from + 1) {
            if is_cut(*one, *other) {
                cuts.push((from, to));
            }
        }
    }
    cuts.sort_by_key(|(from, to)| (to - from, *from));
    cuts.truncate(CUTS);
    cuts
}

/// Draws a failed link as a dashed line between two boxes.
fn cut(pane: &mut Pane<'_>, y: i32, from: i32, to: i32) {
    for x in from + 1..to {
        pane.glyph(x, y, '╌', theme::fault());
    }
    pane.glyph(from, y, '╰', theme::fault());
    pane.glyph(to, y, '╯', theme::fault());
    pane.glyph(i32::midpoint(from, to), y, '╳', theme::fault());
}

/// Draws one row per broker, for clusters that are too large for boxes. Returns the number of rows drawn.
fn list(model: &Model, all: &[ListedServer], brokers: &[BrokerId], pane: &mut Pane<'_>) -> i32 {
    let chosen = selected(model, all).filter(|_| has_focus(model, Focus::Servers));
    let index = chosen.and_then(|server| brokers.iter().position(|broker| ProcessId::Broker(*broker) == server.process));
    let rows = usize::try_from(pane.height()).unwrap_or(1);
    let first = super::first_shown(index.unwrap_or(0), brokers.len(), rows);
    let names: Vec<String> =
        brokers.iter().map(|broker| model.recording.names.process(ProcessId::Broker(*broker)).into_owned()).collect();
    let names = distinct(&names.iter().map(String::as_str).collect::<Vec<_>>(), 12);
    for (y, (broker, name)) in (0..).zip(brokers.iter().zip(names).skip(first).take(rows)) {
        let process = ProcessId::Broker(*broker);
        let Some(known) = model.view.process(process) else { continue };
        let mut counts = [0_usize; 4];
        for (_, (order, ..)) in held(model, *broker) {
            counts.get_mut(usize::from(order)).into_iter().for_each(|count| *count += 1);
        }
        let [leads, wrong, in_sync, behind] = counts;
        let parts = [(leads, "leads"), (in_sync, "in sync"), (behind, "lagging"), (wrong, "stale/offline")];
        let words: Vec<String> =
            parts.iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{word} {count}")).collect();
        let (sign, state) = state(known).unwrap_or((' ', "up"));
        let style = if known.state == ProcessState::Up { theme::text() } else { theme::fault() };
        pane.glyph(0, y, if chosen.is_some_and(|server| server.process == process) { '▶' } else { ' ' }, theme::leader());
        pane.glyph(2, y, sign, style);
        pane.put(4, y, &name, theme::strong());
        pane.put(17, y, state, style);
        pane.put_within(
            30,
            y,
            pane.width() - 31,
            &words.join(" · "),
            if behind + wrong > 0 { theme::fault() } else { theme::text() },
        );
    }
    i32::try_from(brokers.len().min(rows)).unwrap_or(1)
}
