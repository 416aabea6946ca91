//! Draws the process list, with one row for each quorum member, broker and client.

use ratatui_core::style::Style;
use tribunal::event::{FaultIndex, QuorumRole, counted};
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::scenario::FaultAction;
use tribunal::scenario::fault_kinds::FaultKind;
use tribunal::trace::view::{FencingState, ProcessState, ProcessView, Role, RoleStatus};
use tribunal::trace::{Names, View};

use super::super::canvas::{Pane, short_name, shortened};
use super::{ClusterSpan, first_visible, has_focus, is_peer, network, row};
use crate::screen::model::Focus;
use crate::screen::{Model, theme};

/// The minimum width at which rows show votes and unabbreviated labels.
const WIDTH_FOR_VOTES: i32 = 46;
/// The minimum width at which rows show remarks.
const WIDTH_FOR_NOTES: i32 = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Section {
    Quorum,
    Brokers,
    Clients,
}

/// A process in one section of the list. A server in combined mode appears in two sections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ListedServer {
    pub section: Section,
    pub process: ProcessId,
}

/// A row of the list, which holds either the index of a server or a section heading (`None`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ServerRow {
    pub section: Section,
    pub index: Option<usize>,
}

/// Returns all processes in display order.
pub(super) fn all(view: &View) -> Vec<ListedServer> {
    let in_section = |section: Section| move |process_view: &ProcessView| ListedServer { section, process: process_view.process };
    let mut all: Vec<ListedServer> = view.quorum().map(in_section(Section::Quorum)).collect();
    let others = || view.processes().iter().filter(|process_view| is_peer(process_view.process));
    all.extend(
        others().filter(|process_view| matches!(process_view.process, ProcessId::Broker(_))).map(in_section(Section::Brokers)),
    );
    all.extend(
        others().filter(|process_view| matches!(process_view.process, ProcessId::Client(_))).map(in_section(Section::Clients)),
    );
    all
}

/// Returns the rows of the list, including a heading before each section.
pub(super) fn lines(all: &[ListedServer]) -> Vec<ServerRow> {
    let mut lines: Vec<ServerRow> = Vec::with_capacity(all.len() + 3);
    for (index, server) in all.iter().enumerate() {
        if lines.last().is_none_or(|line| line.section != server.section) {
            lines.push(ServerRow { section: server.section, index: None });
        }
        lines.push(ServerRow { section: server.section, index: Some(index) });
    }
    lines
}

pub(super) fn draw(model: &Model, all: &[ListedServer], lines: &[ServerRow], pane: &mut Pane<'_>) {
    let left = network::server_list_width(pane.width());
    let columns = network::NetworkColumns::choose(model, all, pane.width() - left);
    let rows = usize::try_from(pane.height()).unwrap_or(0);
    let selection = lines.iter().position(|line| line.index == Some(model.server)).unwrap_or(0);
    let first = if lines.len() > rows { first_visible(selection, lines.len(), rows) } else { 0 };
    let before = PartitionCounts::from_view(&model.before);
    let now = PartitionCounts::from_view(&model.view);
    for (y, line) in (0..).zip(lines.iter().skip(first).take(rows)) {
        let Some(server) = line.index.and_then(|index| all.get(index)) else {
            heading(model, line.section, pane, y);
            if y == 0 {
                columns.heading(model, pane, left);
            }
            continue;
        };
        if y == 0 {
            // If the section heading has scrolled out of view, the first row shows the column names.
            columns.heading(model, pane, left);
        }
        let spans = |view: &View, counts: &PartitionCounts| spans(&model.recording.names, view, counts, *server, left);
        row(pane, y, &spans(&model.view, &now), &spans(&model.before, &before));
        columns.row(model, pane, y, left, server.process);
        if line.index == Some(model.server) && has_focus(model, Focus::Servers) {
            pane.glyph(0, y, '▶', theme::leader());
        }
    }
    if first > 0 {
        pane.glyph(0, 0, '↑', theme::dim());
    }
    if lines.len() > first + rows {
        pane.glyph(0, pane.height() - 1, '↓', theme::dim());
    }
}

fn heading(model: &Model, section: Section, pane: &mut Pane<'_>, y: i32) {
    let names = &model.recording.names;
    let (title, label) = match section {
        Section::Quorum => ("Quorum", quorum_text(&model.view, names)),
        Section::Brokers => ("Brokers", format!("metadata HW {}", model.view.metadata_end())),
        Section::Clients => ("Clients", String::new()),
    };
    pane.heading(y, title, "");
    let x = 2 + i32::try_from(title.len()).unwrap_or(0);
    if !label.is_empty() {
        let available = network::server_list_width(pane.width()) - x - 9;
        pane.put(x + 1, y, &format!(" {} ", shortened(&label, available)), theme::dim());
    }
    let fault_text = fault_text(model);
    if section == Section::Brokers && !fault_text.is_empty() {
        let x = network::server_list_width(pane.width()) - 5;
        let available = pane.width() - x - 3;
        pane.put(x, y, &format!(" {} ", shortened(&fault_text, available)), theme::fault());
    }
}

/// Describes the active faults that a server's state does not show, such as `cut k1+b1 | k2+k3`, `lose 5% …` or `disk …`.
fn fault_text(model: &Model) -> String {
    let names = &model.recording.names;
    let faults = model.view.faults().iter().filter(|fault| affects_link_or_disk(model, **fault));
    let mut visible = faults.map(|fault| names.fault_summary(*fault));
    let Some(first) = visible.next() else { return String::new() };
    match visible.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Returns whether a fault has a lasting effect on a network link or a disk.
fn affects_link_or_disk(model: &Model, fault: FaultIndex) -> bool {
    let scripted = model.recording.scenario.as_ref().and_then(|scenario| scenario.faults.get(usize::from(fault.0)));
    let Some(scripted) = scripted else {
        // A trace stores only the text of a fault. The text of a random fault starts with its kind, such as `cut-one-way`.
        let summary = model.recording.names.fault_summary(fault);
        let kind = summary.split([' ', '-']).next().and_then(FaultKind::from_key);
        return kind.is_some_and(|kind| kind.is_link() || kind.key == "disk");
    };
    match scripted.action {
        FaultAction::Cut { .. }
        | FaultAction::Flap { .. }
        | FaultAction::Loss { .. }
        | FaultAction::Delay { .. }
        | FaultAction::Jitter { .. }
        | FaultAction::Duplicate { .. }
        | FaultAction::Disk { .. }
        | FaultAction::DiskCapacity { .. } => true,
        // Without an idle timeout, the fault is instantaneous, and no event would ever remove it from the heading.
        FaultAction::ForgetConnections { idle, .. } => idle.is_some(),
        _ => false,
    }
}

/// Summarizes the quorum, for example `k2 leads e2 · voters k1 k2 k3`.
fn quorum_text(view: &View, names: &Names) -> String {
    let mut label = match view.quorum_leader() {
        Some((leader, epoch)) if view.process(leader).is_some_and(ProcessView::is_dead) => {
            format!("leader {} ({epoch}) is down", names.process(leader))
        }
        Some((leader, epoch)) => format!("{} leads {epoch}", names.process(leader)),
        None => "no leader".to_owned(),
    };
    if let Some(set) = view.voters() {
        let voters: Vec<String> = set.voters.iter().map(|voter| names.process(voter.voter).into_owned()).collect();
        label.push_str(&format!(" · {} {}", if voters.len() == 1 { "voter" } else { "voters" }, voters.join(" ")));
    }
    label
}

/// Partition counts, indexed by broker ID.
pub(super) struct PartitionCounts(Vec<Count>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Count {
    /// The number of partitions that the broker leads according to the committed metadata.
    pub leads: u32,
    /// The number of partitions that the broker leads according to its local state.
    pub leads_locally: u32,
    pub offline: u32,
    pub is_stale: bool,
}

impl PartitionCounts {
    pub(super) fn from_view(view: &View) -> Self {
        let mut counts = Self(Vec::new());
        for partition in view.partitions().filter(|partition| !partition.is_deleted) {
            if let Some(leader) = partition.leader_id() {
                counts.count_mut(leader).leads += 1;
            }
            for replica in &partition.replicas {
                let local_state = partition.role_status(replica);
                let count = counts.count_mut(replica.broker);
                count.leads_locally += u32::from(replica.leads());
                count.offline += u32::from(replica.role == Role::Offline);
                count.is_stale |= matches!(local_state, RoleStatus::StillLeads { .. } | RoleStatus::NotYetLeader);
            }
        }
        counts
    }

    pub(super) fn get(&self, broker: BrokerId) -> Count {
        self.0.get(usize::from(broker.0)).copied().unwrap_or_default()
    }

    fn count_mut(&mut self, broker: BrokerId) -> &mut Count {
        let index = usize::from(broker.0);
        if self.0.len() <= index {
            self.0.resize(index + 1, Count::default());
        }
        self.0.get_mut(index).expect("`resize` added the entry")
    }
}

fn spans(names: &Names, view: &View, counts: &PartitionCounts, server: ListedServer, left: i32) -> Vec<ClusterSpan> {
    let Some(process_view) = view.process(server.process) else { return Vec::new() };
    let (marker, mark_style) = marker(view, counts, process_view);
    let name = if process_view.is_dead() { theme::dim() } else { theme::strong() };
    let columns = if server.section == Section::Clients { 14 } else { 5 };
    let mut all = vec![
        ClusterSpan::new(1, 1, marker.to_string(), mark_style),
        ClusterSpan::new(3, columns, short_name(&names.process(server.process), columns), name),
    ];
    match server.section {
        Section::Quorum => quorum_spans(names, view, process_view, left, &mut all),
        Section::Brokers => broker_spans(names, view, counts, process_view, left, &mut all),
        Section::Clients => {
            all.push(ClusterSpan::new(18, left - 19, state_text(process_view.state), state_style(process_view.state)));
        }
    }
    all
}

fn marker(view: &View, counts: &PartitionCounts, process_view: &ProcessView) -> (char, Style) {
    let is_leader = view.quorum_leader().is_some_and(|(leader, _)| leader == process_view.process);
    match process_view.state {
        ProcessState::Down(_) | ProcessState::Halted => ('✖', theme::fault()),
        ProcessState::Stopped => ('✖', theme::dim()),
        ProcessState::Paused => ('‖', theme::fault()),
        ProcessState::NotStarted => (' ', theme::dim()),
        ProcessState::Up if network::is_isolated(view, process_view.process) => ('≠', theme::fault()),
        ProcessState::Up if has_offline(counts, process_view.process) => ('✗', theme::fault()),
        ProcessState::Up if is_leader => ('★', theme::leader()),
        ProcessState::Up if process_view.clock_offset_us != 0 || process_view.clock_drift_ppm != 0 => ('◷', theme::client()),
        ProcessState::Up => (' ', theme::text()),
    }
}

fn has_offline(counts: &PartitionCounts, process: ProcessId) -> bool {
    matches!(process, ProcessId::Broker(broker) if counts.get(broker).offline > 0)
}

pub(super) fn state_text(state: ProcessState) -> &'static str {
    match state {
        ProcessState::NotStarted => "not started",
        ProcessState::Up => "up",
        ProcessState::Paused => "paused",
        ProcessState::Down(_) => "down",
        ProcessState::Halted => "halted",
        ProcessState::Stopped => "shut down",
    }
}

fn state_style(state: ProcessState) -> Style {
    match state {
        ProcessState::Up => theme::text(),
        ProcessState::NotStarted | ProcessState::Stopped => theme::dim(),
        ProcessState::Paused | ProcessState::Down(_) | ProcessState::Halted => theme::fault(),
    }
}

/// Returns whether a server wrongly considers itself the quorum leader or still follows a former leader.
pub(super) fn has_stale_leader(view: &View, process_view: &ProcessView) -> bool {
    if !process_view.is_up() {
        return false;
    }
    match (process_view.quorum.leader, view.quorum_leader()) {
        (Some(local_leader), Some((leader, _))) => local_leader != leader,
        // The leader has resigned. Servers that still follow the old leader are just waiting for the next election.
        (Some(local_leader), None) => local_leader == process_view.process,
        (None, _) => false,
    }
}

/// Returns a server's role in the quorum, such as `leads e2`, `follows k2 e2` or `candidate e3`.
pub(super) fn role_text(names: &Names, view: &View, process_view: &ProcessView) -> String {
    let quorum = &process_view.quorum;
    let (epoch, observer) = (quorum.epoch, view.voters().is_some() && !view.is_voter(process_view.process));
    let label = match quorum.role {
        None => state_text(process_view.state).to_owned(),
        Some(QuorumRole::Leader) => format!("leads {epoch}"),
        Some(QuorumRole::Follower) => {
            let leader = quorum.leader.map_or_else(|| "?".to_owned(), |leader| names.process(leader).into_owned());
            let verb = if observer { "observes" } else { "follows" };
            format!("{verb} {leader} {epoch}")
        }
        Some(QuorumRole::Candidate) => format!("candidate {epoch}"),
        Some(QuorumRole::Prospective) => format!("prospective {epoch}"),
        Some(QuorumRole::Unattached) => format!("no leader {epoch}"),
        Some(QuorumRole::Resigned) => format!("resigned {epoch}"),
    };
    if has_stale_leader(view, process_view) { format!("{label} ≠") } else { label }
}

fn quorum_spans(names: &Names, view: &View, process_view: &ProcessView, left: i32, out: &mut Vec<ClusterSpan>) {
    let is_stale = has_stale_leader(view, process_view);
    let style = match process_view.quorum.role {
        _ if is_stale => theme::fault(),
        Some(QuorumRole::Leader) => theme::leader(),
        Some(QuorumRole::Candidate | QuorumRole::Prospective | QuorumRole::Resigned | QuorumRole::Unattached) => theme::client(),
        Some(QuorumRole::Follower) => theme::text(),
        None => state_style(process_view.state),
    };
    out.push(ClusterSpan::new(9, 16, role_text(names, view, process_view), style));
    let (_, end) = process_view.metadata_log;
    let lag = view.metadata_end().since(end);
    let behind = if lag > 0 && end.0 > 0 { format!("end {end} −{lag}") } else { format!("end {end}") };
    out.push(ClusterSpan::new(26, 11, behind, theme::dim()));
    let vote = process_view.quorum.vote.map(|(epoch, vote)| format!("vote {} {epoch}", names.process(vote.voter)));
    if left >= WIDTH_FOR_VOTES {
        out.push(ClusterSpan::new(37, 11, vote.unwrap_or_default(), theme::dim()));
    }
    let mut notes = Vec::new();
    if process_view.quorum.active.is_some() {
        notes.push("active controller".to_owned());
    }
    if let Some(snapshot) = process_view.quorum.snapshot {
        notes.push(format!("snapshot {snapshot}"));
    }
    common_notes(process_view, &mut notes);
    if left >= WIDTH_FOR_NOTES {
        out.push(ClusterSpan::new(49, left - 50, notes.join(" · "), theme::dim()));
    }
}

fn broker_spans(
    names: &Names,
    view: &View,
    counts: &PartitionCounts,
    process_view: &ProcessView,
    left: i32,
    out: &mut Vec<ClusterSpan>,
) {
    let ProcessId::Broker(broker) = process_view.process else { return };
    let (label, style) = broker_status(process_view);
    let (wide, at) = if left >= WIDTH_FOR_VOTES { (20, 29) } else { (15, 25) };
    out.push(ClusterSpan::new(9, wide, label, style));
    let (image, style) = match process_view.applied {
        _ if process_view.is_dead() => (String::new(), theme::dim()),
        None => ("no image".to_owned(), theme::dim()),
        Some(end) => match view.metadata_end().since(end) {
            0 => ("image ✓".to_owned(), theme::dim()),
            lag => (format!("image −{lag}"), theme::leader()),
        },
    };
    out.push(ClusterSpan::new(at, 9, image, style));
    let count = counts.get(broker);
    let verb = if left >= WIDTH_FOR_VOTES { "leads " } else { "★" };
    let (leads, style) = if count.is_stale {
        (format!("{verb}{}≠{}", count.leads, count.leads_locally), theme::fault())
    } else {
        (format!("{verb}{}", count.leads), if count.leads > 0 { theme::text() } else { theme::dim() })
    };
    out.push(ClusterSpan::new(at + 9, left - at - 10, leads, style));
    if left < WIDTH_FOR_NOTES {
        return;
    }
    let mut notes = Vec::new();
    if has_stale_leader(view, process_view) {
        let leader = process_view.quorum.leader.map(|leader| names.process(leader).into_owned()).unwrap_or_default();
        notes.push(format!("follows {leader} ≠"));
    }
    if count.offline > 0 {
        notes.push(format!("{} offline", count.offline));
    }
    common_notes(process_view, &mut notes);
    if let Some(registration) = &process_view.registration {
        if let Some(rack) = &registration.rack {
            notes.push(format!("rack {rack}"));
        }
        notes.push(format!("epoch {}", registration.epoch));
    }
    let style = if has_stale_leader(view, process_view) || count.offline > 0 { theme::fault() } else { theme::dim() };
    out.push(ClusterSpan::new(49, left - 50, notes.join(" · "), style));
}

/// Appends remarks about a server's disk, clock and incarnation.
pub(super) fn common_notes(process_view: &ProcessView, notes: &mut Vec<String>) {
    if process_view.disk.faults > 0 {
        notes.push(counted(process_view.disk.faults, "disk fault"));
    }
    if process_view.clock_offset_us != 0 || process_view.clock_drift_ppm != 0 {
        let symbol = if process_view.clock_offset_us < 0 { '−' } else { '+' };
        notes.push(format!("◷ {symbol}{}", tribunal::time::Duration(process_view.clock_offset_us.unsigned_abs())));
    }
    if process_view.incarnation.0 > 1 {
        notes.push(format!("incarnation {}", process_view.incarnation));
    }
}

/// Returns a label that combines a broker's process state with its registration state in the metadata.
pub(super) fn broker_status(process_view: &ProcessView) -> (String, Style) {
    let registration_state = process_view.registration.as_ref().map(|registration| registration.standing);
    let is_old =
        process_view.registration.as_ref().is_some_and(|registration| registration.incarnation != process_view.incarnation);
    let state = state_text(process_view.state);
    match (process_view.state, registration_state) {
        (ProcessState::NotStarted, _) => (state.to_owned(), theme::dim()),
        (ProcessState::Up, None) => ("up, unregistered".to_owned(), theme::client()),
        // The registration belongs to the broker's previous incarnation.
        (ProcessState::Up, Some(_)) if is_old => ("up, unregistered ≠".to_owned(), theme::fault()),
        (ProcessState::Up, Some(FencingState::Alive)) if process_view.is_leaving => {
            ("shutdown requested".to_owned(), theme::client())
        }
        (ProcessState::Up, Some(FencingState::Alive)) => ("alive".to_owned(), theme::text()),
        (ProcessState::Up, Some(FencingState::Fenced)) => ("up, fenced".to_owned(), theme::client()),
        (ProcessState::Up, Some(FencingState::ShuttingDown)) => ("shutting down".to_owned(), theme::client()),
        (ProcessState::Paused, Some(FencingState::Alive | FencingState::ShuttingDown)) => (state.to_owned(), theme::fault()),
        (ProcessState::Paused, _) => (format!("{state}, fenced"), theme::fault()),
        // The controller fences a dead broker only when its session has expired (`broker.session.timeout.ms`).
        (_, Some(FencingState::Alive)) => (format!("{state}, not fenced ≠"), theme::fault()),
        (ProcessState::Stopped, _) => (state.to_owned(), theme::dim()),
        (_, Some(FencingState::Fenced | FencingState::ShuttingDown)) => (format!("{state}, fenced"), theme::fault()),
        (_, None) => (state.to_owned(), theme::fault()),
    }
}
