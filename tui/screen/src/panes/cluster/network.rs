//! Draws the network as a table next to the servers, with one row per sender and one column per receiver. Each cell shows the
//! latency of the last message in milliseconds, plus symbols for messages in flight, delays, losses and failed links.

use ratatui_core::style::{Modifier, Style};
use tribunal::ids::ProcessId;
use tribunal::trace::View;
use tribunal::trace::view::LastMessage;

use super::super::canvas::{Pane, shortened, width};
use super::servers::{ListedServer, Section};
use crate::screen::{Model, theme};

/// Returns how many of the pane's columns the server list uses.
pub(super) fn server_list_width(columns: i32) -> i32 {
    match columns {
        ..70 => 40,
        70..120 => 50,
        120..150 => 84,
        _ => 96,
    }
}

/// The visible columns of the network table and their width.
pub(super) struct NetworkColumns {
    to: Vec<ProcessId>,
    pitch: i32,
    hidden: usize,
}

impl NetworkColumns {
    /// Chooses the columns to show. If the full table does not fit, the method first drops the clients, then narrows the columns,
    /// and finally keeps only the columns around the selected server.
    pub(super) fn choose(model: &Model, listed: &[ListedServer], available: i32) -> Self {
        let mut peers: Vec<ProcessId> = Vec::with_capacity(listed.len());
        for server in listed {
            if !peers.contains(&server.process) {
                peers.push(server.process);
            }
        }
        let servers: Vec<ProcessId> = peers.iter().copied().filter(|peer| !matches!(peer, ProcessId::Client(_))).collect();
        let fits = |peers: &[ProcessId], pitch: i32| i32::try_from(peers.len()).unwrap_or(i32::MAX / 8) * pitch < available;
        for (peers, pitch) in [(&peers, 5), (&servers, 5), (&servers, 4), (&servers, 3)] {
            if fits(peers, pitch) {
                return Self { to: peers.clone(), pitch, hidden: 0 };
            }
        }
        let visible_count = usize::try_from((available - 1) / 3).unwrap_or(0).max(1);
        let selected = super::selected(model, listed).filter(|server| server.section != Section::Clients);
        let selection = selected.and_then(|server| servers.iter().position(|peer| *peer == server.process)).unwrap_or(0);
        let first = super::first_visible(selection, servers.len(), visible_count);
        let to: Vec<ProcessId> = servers.iter().skip(first).take(visible_count).copied().collect();
        Self { hidden: servers.len().saturating_sub(to.len()), to, pitch: 3 }
    }

    fn is_narrow(&self) -> bool {
        self.pitch < 4
    }

    /// Draws the column headers.
    pub(super) fn heading(&self, model: &Model, pane: &mut Pane<'_>, left: i32) {
        let label = if self.is_narrow() { " to" } else { " ms to" };
        pane.put_left_of(left, 0, label, theme::dim());
        pane.put(left, 0, &" ".repeat(usize::try_from(self.pitch.max(0)).unwrap_or(0) * self.to.len()), theme::dim());
        for (x, peer) in (left..).step_by(usize::try_from(self.pitch).unwrap_or(1)).zip(&self.to) {
            let name = model.recording.names.process(*peer);
            // If a name does not fit, show only its numeric suffix.
            let number = name.trim_start_matches(|ch: char| !ch.is_ascii_digit());
            let is_long = width(&name) >= self.pitch && !number.is_empty();
            let name = shortened(if is_long { number } else { &name }, self.pitch - 1);
            pane.put_left_of(x + self.pitch, 0, &name, theme::strong());
        }
        if self.hidden > 0 {
            let label = format!(" +{} ", self.hidden);
            if width(&label) + left + self.pitch * i32::try_from(self.to.len()).unwrap_or(0) < pane.width() {
                pane.put_left_of(pane.width(), 0, &label, theme::faint());
            }
        }
    }

    /// Draws the row for one sender.
    pub(super) fn row(&self, model: &Model, pane: &mut Pane<'_>, y: i32, left: i32, from: ProcessId) {
        for (x, to) in (left..).step_by(usize::try_from(self.pitch).unwrap_or(1)).zip(&self.to) {
            let now = NetworkCell::new(&model.view, from, *to, self.is_narrow());
            let previous = NetworkCell::new(&model.before, from, *to, self.is_narrow());
            let style = if now.is_partitioned != previous.is_partitioned {
                now.style.bg(theme::HIGHLIGHT).add_modifier(Modifier::BOLD)
            } else {
                now.style
            };
            pane.put_left_of(x + self.pitch, y, &now.text, style);
        }
    }
}

struct NetworkCell {
    text: String,
    style: Style,
    is_partitioned: bool,
}

impl NetworkCell {
    fn new(view: &View, from: ProcessId, to: ProcessId, is_narrow: bool) -> Self {
        let plain = |text: &str, style: Style| Self { text: text.to_owned(), style, is_partitioned: false };
        if from == to {
            return plain(" ", theme::faint());
        }
        let is_dead = |process: ProcessId| view.process(process).is_none_or(tribunal::trace::view::ProcessView::is_dead);
        let link = view.link(from, to);
        // Check for a failed link first, because a link failure remains in effect even while one of the two processes is down.
        let waiting = link.map(|link| link.waiting).filter(|waiting| *waiting > 0);
        if link.is_some_and(|link| link.cuts > 0) {
            let waiting = waiting.map(|waiting| waiting.to_string()).unwrap_or_default();
            return Self { text: format!("╳{waiting}"), style: theme::fault(), is_partitioned: true };
        }
        if is_dead(from) || is_dead(to) {
            return plain("-", theme::faint());
        }
        let Some(link) = link else { return plain("·", theme::faint()) };
        // The link has been restored, but the lost messages have not been retransmitted yet.
        if let Some(waiting) = waiting {
            return plain(&format!("◷{waiting}"), theme::fault());
        }
        let (symbol, style) = match link.last {
            LastMessage::Lost => ("~", theme::fault()),
            LastMessage::Delayed if link.in_flight > 0 => ("◷", theme::client()),
            LastMessage::Fine | LastMessage::Delayed if link.in_flight > 0 => ("▸", theme::client()),
            LastMessage::Fine | LastMessage::Delayed => ("", theme::dim()),
        };
        match link.latency_us {
            Some(us) if !is_narrow => Self { text: format!("{symbol}{}", milliseconds(us)), style, is_partitioned: false },
            _ if symbol.is_empty() => plain("·", theme::dim()),
            _ => plain(symbol, style),
        }
    }
}

/// Formats a latency as milliseconds in three columns: `0.6`, `14`, `120` or `2s`.
fn milliseconds(us: u64) -> String {
    match us {
        0..9_950 => format!("{}.{}", us / 1_000, us / 100 % 10),
        9_950..999_500 => format!("{}", us / 1_000),
        _ => format!("{}s", us / 1_000_000),
    }
}

/// Returns whether a server is partitioned from all other servers of the same kind.
pub(super) fn is_isolated(view: &View, process: ProcessId) -> bool {
    let is_same_kind = |other: ProcessId| std::mem::discriminant(&other) == std::mem::discriminant(&process);
    let mut others = view
        .processes()
        .iter()
        .map(|process_view| process_view.process)
        .filter(|other| *other != process && is_same_kind(*other))
        .peekable();
    others.peek().is_some() && others.all(|other| view.is_link_down(process, other))
}
