//! Draws the process list, with one row for each quorum member, broker and client.

use ratatui_core::style::Style;
use tribunal::event::{QuorumRole, counted};
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::trace::view::{Belief, ProcessState, ProcessView, Role, Standing};
use tribunal::trace::{Names, View};

use super::super::put::{Pane, short_name, shortened};
use super::{ClusterPiece, first_shown, has_focus, is_peer, network, row};
use crate::screen::model::Focus;
use crate::screen::{Model, theme};

/// The minimum width at which rows show votes and unabbreviated labels.
const ROOMY: i32 = 46;
/// The minimum width at which rows show remarks.
const SPACIOUS: i32 = 60;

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
    let of = |section: Section| move |known: &ProcessView| ListedServer { section, process: known.process };
    let mut all: Vec<ListedServer> = view.quorum().map(of(Section::Quorum)).collect();
    let others = || view.processes().iter().filter(|known| is_peer(known.process));
    all.extend(others().filter(|known| matches!(known.process, ProcessId::Broker(_))).map(of(Section::Brokers)));
    all.extend(others().filter(|known| matches!(known.process, ProcessId::Client(_))).map(of(Section::Clients)));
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
    let left = network::left(pane.width());
    let columns = network::NetworkColumns::choose(model, all, pane.width() - left);
    let rows = usize::try_from(pane.height()).unwrap_or(0);
    let chosen = lines.iter().position(|line| line.index == Some(model.server)).unwrap_or(0);
    let first = if lines.len() > rows { first_shown(chosen, lines.len(), rows) } else { 0 };
    let before = PartitionCounts::of(&model.before);
    let now = PartitionCounts::of(&model.view);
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
        let pieces = |view: &View, counts: &PartitionCounts| pieces(&model.recording.names, view, counts, *server, left);
        row(pane, y, &pieces(&model.view, &now), &pieces(&model.before, &before));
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
    let (title, words) = match section {
        Section::Quorum => ("Quorum", quorum_words(&model.view, names)),
        Section::Brokers => ("Brokers", format!("metadata HW {}", model.view.metadata_end())),
        Section::Clients => ("Clients", String::new()),
    };
    pane.heading(y, title, "");
    let x = 2 + i32::try_from(title.len()).unwrap_or(0);
    if !words.is_empty() {
        let room = network::left(pane.width()) - x - 9;
        pane.put(x + 1, y, &format!(" {} ", shortened(&words, room)), theme::dim());
    }
    let fault_words = fault_words(model);
    if section == Section::Brokers && !fault_words.is_empty() {
        let x = network::left(pane.width()) - 5;
        let room = pane.width() - x - 3;
        pane.put(x, y, &format!(" {} ", shortened(&fault_words, room)), theme::fault());
    }
}

/// Describes the active faults that a server's state does not show, such as `cut k1+b1 | k2+k3`, `loss …` or `disk …`.
fn fault_words(model: &Model) -> String {
    let names = &model.recording.names;
    // In a trace, the text of each fault starts with the fault type, such as `cut` or `loss`.
    let faults = model.view.faults().iter().map(|fault| names.fault_in_short(*fault));
    let mut shown = faults.filter(|fault| ["cut", "loss", "delay", "duplicate", "disk"].iter().any(|kind| fault.starts_with(kind)));
    let Some(first) = shown.next() else { return String::new() };
    match shown.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// Summarizes the quorum, for example `k2 leads e2 · voters k1 k2 k3`.
fn quorum_words(view: &View, names: &Names) -> String {
    let mut words = match view.quorum_leader() {
        Some((leader, epoch)) if view.process(leader).is_some_and(ProcessView::is_dead) => {
            format!("leader {} ({epoch}) is down", names.process(leader))
        }
        Some((leader, epoch)) => format!("{} leads {epoch}", names.process(leader)),
        None => "no leader".to_owned(),
    };
    if let Some(set) = view.voters() {
        let voters: Vec<String> = set.voters.iter().map(|voter| names.process(voter.voter).into_owned()).collect();
        words.push_str(&format!(" · {} {}", if voters.len() == 1 { "voter" } else { "voters" }, voters.join(" ")));
    }
    words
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
    pub is_wrong: bool,
}

impl PartitionCounts {
    pub(super) fn of(view: &View) -> Self {
        let mut counts = Self(Vec::new());
        for partition in view.partitions().filter(|partition| !partition.is_deleted) {
            if let Some(leader) = partition.leader_id() {
                counts.count_mut(leader).leads += 1;
            }
            for replica in &partition.replicas {
                let belief = partition.belief(replica);
                let count = counts.count_mut(replica.broker);
                count.leads_locally += u32::from(replica.leads());
                count.offline += u32::from(replica.role == Role::Offline);
                count.is_wrong |= matches!(belief, Belief::StillLeads { .. } | Belief::NotYetLeader);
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

fn pieces(names: &Names, view: &View, counts: &PartitionCounts, server: ListedServer, left: i32) -> Vec<ClusterPiece> {
    let Some(known) = view.process(server.process) else { return Vec::new() };
    let (mark, mark_style) = mark(view, counts, known);
    let name = if known.is_dead() { theme::dim() } else { theme::strong() };
    let columns = if server.section == Section::Clients { 14 } else { 5 };
    let mut all = vec![
        ClusterPiece::new(1, 1, mark.to_string(), mark_style),
        ClusterPiece::new(3, columns, short_name(&names.process(server.process), columns), name),
    ];
    match server.section {
        Section::Quorum => quorum_pieces(names, view, known, left, &mut all),
        Section::Brokers => broker_pieces(names, view, counts, known, left, &mut all),
        Section::Clients => all.push(ClusterPiece::new(18, left - 19, state_words(known.state), state_style(known.state))),
    }
    all
}

fn mark(view: &View, counts: &PartitionCounts, known: &ProcessView) -> (char, Style) {
    let is_leader = view.quorum_leader().is_some_and(|(leader, _)| leader == known.process);
    match known.state {
        ProcessState::Down(_) | ProcessState::Halted => ('✖', theme::fault()),
        ProcessState::Stopped => ('✖', theme::dim()),
        ProcessState::Paused => ('‖', theme::fault()),
        ProcessState::NotStarted => (' ', theme::dim()),
        ProcessState::Up if network::is_cut_off(view, known.process) => ('≠', theme::fault()),
        ProcessState::Up if has_offline(counts, known.process) => ('✗', theme::fault()),
        ProcessState::Up if is_leader => ('★', theme::leader()),
        ProcessState::Up if known.clock_offset_us != 0 || known.clock_drift_ppm != 0 => ('◷', theme::client()),
        ProcessState::Up => (' ', theme::text()),
    }
}

fn has_offline(counts: &PartitionCounts, process: ProcessId) -> bool {
    matches!(process, ProcessId::Broker(broker) if counts.get(broker).offline > 0)
}

pub(super) fn state_words(state: ProcessState) -> &'static str {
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
pub(super) fn has_wrong_leader(view: &View, known: &ProcessView) -> bool {
    if !known.is_up() {
        return false;
    }
    match (known.quorum.leader, view.quorum_leader()) {
        (Some(believed), Some((leader, _))) => believed != leader,
        // The leader has resigned. Servers that still follow the old leader are just waiting for the next election.
        (Some(believed), None) => believed == known.process,
        (None, _) => false,
    }
}

/// Returns a server's role in the quorum, such as `leads e2`, `follows k2 e2` or `candidate e3`.
pub(super) fn role_words(names: &Names, view: &View, known: &ProcessView) -> String {
    let quorum = &known.quorum;
    let (epoch, observer) = (quorum.epoch, view.voters().is_some() && !view.is_voter(known.process));
    let words = match quorum.role {
        None => state_words(known.state).to_owned(),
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
    if has_wrong_leader(view, known) { format!("{words} ≠") } else { words }
}

fn quorum_pieces(names: &Names, view: &View, known: &ProcessView, left: i32, all: &mut Vec<ClusterPiece>) {
    let is_wrong = has_wrong_leader(view, known);
    let style = match known.quorum.role {
        _ if is_wrong => theme::fault(),
        Some(QuorumRole::Leader) => theme::leader(),
        Some(QuorumRole::Candidate | QuorumRole::Prospective | QuorumRole::Resigned | QuorumRole::Unattached) => theme::client(),
        Some(QuorumRole::Follower) => theme::text(),
        None => state_style(known.state),
    };
    all.push(ClusterPiece::new(9, 16, role_words(names, view, known), style));
    let (_, end) = known.metadata_log;
    let lag = view.metadata_end().since(end);
    let behind = if lag > 0 && end.0 > 0 { format!("end {end} −{lag}") } else { format!("end {end}") };
    all.push(ClusterPiece::new(26, 11, behind, theme::dim()));
    let vote = known.quorum.vote.map(|(epoch, vote)| format!("vote {} {epoch}", names.process(vote.voter)));
    if left >= ROOMY {
        all.push(ClusterPiece::new(37, 11, vote.unwrap_or_default(), theme::dim()));
    }
    let mut remarks = Vec::new();
    if known.quorum.active.is_some() {
        remarks.push("active controller".to_owned());
    }
    if let Some(snapshot) = known.quorum.snapshot {
        remarks.push(format!("snapshot {snapshot}"));
    }
    common_remarks(known, &mut remarks);
    if left >= SPACIOUS {
        all.push(ClusterPiece::new(49, left - 50, remarks.join(" · "), theme::dim()));
    }
}

fn broker_pieces(
    names: &Names,
    view: &View,
    counts: &PartitionCounts,
    known: &ProcessView,
    left: i32,
    all: &mut Vec<ClusterPiece>,
) {
    let ProcessId::Broker(broker) = known.process else { return };
    let (words, style) = standing(known);
    let (wide, at) = if left >= ROOMY { (20, 29) } else { (15, 25) };
    all.push(ClusterPiece::new(9, wide, words, style));
    let (image, style) = match known.applied {
        _ if known.is_dead() => (String::new(), theme::dim()),
        None => ("no image".to_owned(), theme::dim()),
        Some(end) => match view.metadata_end().since(end) {
            0 => ("image ✓".to_owned(), theme::dim()),
            lag => (format!("image −{lag}"), theme::leader()),
        },
    };
    all.push(ClusterPiece::new(at, 9, image, style));
    let count = counts.get(broker);
    let verb = if left >= ROOMY { "leads " } else { "★" };
    let (leads, style) = if count.is_wrong {
        (format!("{verb}{}≠{}", count.leads, count.leads_locally), theme::fault())
    } else {
        (format!("{verb}{}", count.leads), if count.leads > 0 { theme::text() } else { theme::dim() })
    };
    all.push(ClusterPiece::new(at + 9, left - at - 10, leads, style));
    if left < SPACIOUS {
        return;
    }
    let mut remarks = Vec::new();
    if has_wrong_leader(view, known) {
        let leader = known.quorum.leader.map(|leader| names.process(leader).into_owned()).unwrap_or_default();
        remarks.push(format!("follows {leader} ≠"));
    }
    if count.offline > 0 {
        remarks.push(format!("{} offline", count.offline));
    }
    common_remarks(known, &mut remarks);
    if let Some(registration) = &known.registration {
        if let Some(rack) = &registration.rack {
            remarks.push(format!("rack {rack}"));
        }
        remarks.push(format!("epoch {}", registration.epoch));
    }
    let style = if has_wrong_leader(view, known) || count.offline > 0 { theme::fault() } else { theme::dim() };
    all.push(ClusterPiece::new(49, left - 50, remarks.join(" · "), style));
}

/// Appends remarks about a server's disk, clock and incarnation.
pub(super) fn common_remarks(known: &ProcessView, remarks: &mut Vec<String>) {
    if known.disk.faults > 0 {
        remarks.push(counted(known.disk.faults, "disk fault"));
    }
    if known.clock_offset_us != 0 || known.clock_drift_ppm != 0 {
        let sign = if known.clock_offset_us < 0 { '−' } else { '+' };
        remarks.push(format!("◷ {sign}{}", tribunal::time::Duration(known.clock_offset_us.unsigned_abs())));
    }
    if known.incarnation.0 > 1 {
        remarks.push(format!("incarnation {}", known.incarnation));
    }
}

/// Returns a label that combines a broker's process state with its registration state in the metadata.
pub(super) fn standing(known: &ProcessView) -> (String, Style) {
    let counts = known.registration.as_ref().map(|registration| registration.standing);
    let is_old = known.registration.as_ref().is_some_and(|registration| registration.incarnation != known.incarnation);
    let state = state_words(known.state);
    match (known.state, counts) {
        (ProcessState::NotStarted, _) => (state.to_owned(), theme::dim()),
        (ProcessState::Up, None) => ("up, unregistered".to_owned(), theme::client()),
        // The registration belongs to the broker's previous incarnation.
        (ProcessState::Up, Some(_)) if is_old => ("up, unregistered ≠".to_owned(), theme::fault()),
        (ProcessState::Up, Some(Standing::Alive)) if known.is_leaving => ("shutdown requested".to_owned(), theme::client()),
        (ProcessState::Up, Some(Standing::Alive)) => ("alive".to_owned(), theme::text()),
        (ProcessState::Up, Some(Standing::Fenced)) => ("up, fenced".to_owned(), theme::client()),
        (ProcessState::Up, Some(Standing::ShuttingDown)) => ("shutting down".to_owned(), theme::client()),
        (ProcessState::Paused, Some(Standing::Alive | Standing::ShuttingDown)) => (state.to_owned(), theme::fault()),
        (ProcessState::Paused, _) => (format!("{state}, fenced"), theme::fault()),
        // The controller fences a dead broker only when its session has expired (`broker.session.timeout.ms`).
        (_, Some(Standing::Alive)) => (format!("{state}, not fenced ≠"), theme::fault()),
        (ProcessState::Stopped, _) => (state.to_owned(), theme::dim()),
        (_, Some(Standing::Fenced | Standing::ShuttingDown)) => (format!("{state}, fenced"), theme::fault()),
        (_, None) => (state.to_owned(), theme::fault()),
    }
}
