//! Draws one row per group member, with the consumer's own state and the coordinator's view of the member.

use ratatui_core::style::Style;
use tribunal::event::{GroupState, counted};
use tribunal::ids::{ProcessId, TopicPartition};
use tribunal::trace::view::{ConsumerView, MemberView, ProcessState};
use tribunal::trace::{Names, View};

use super::super::cluster::{ClusterPiece, row};
use super::super::put::{Pane, width};
use super::{GroupContext, is_dead};
use crate::screen::theme;

/// The value in a member's state column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StateLabel {
    Stable,
    Joining,
    Rejoining,
    Syncing,
    Revoking,
    Waiting,
    Behind,
    NotStarted,
    ShutDown,
    NotMember,
    /// An external client, whose events are not in the trace.
    External,
    /// The coordinator has removed the member, but the consumer has not found out yet.
    RemovedUnaware,
    /// The coordinator still lists the member, but no consumer corresponds to it.
    Orphaned,
    Unreachable,
    Paused,
    Down,
    DownNotRemoved,
}

impl StateLabel {
    fn label(self) -> &'static str {
        match self {
            Self::Stable => "stable",
            Self::Joining => "joining",
            Self::Rejoining => "rejoining",
            Self::Syncing => "syncing",
            Self::Revoking => "revoking",
            Self::Waiting => "waiting",
            Self::Behind => "behind",
            Self::NotStarted => "not started",
            Self::ShutDown => "shut down",
            Self::NotMember => "not a member",
            Self::External => "external",
            Self::RemovedUnaware => "not a member ≠",
            Self::Orphaned => "no consumer ≠",
            Self::Unreachable => "unreachable",
            Self::Paused => "‖ paused",
            Self::Down => "✖ down",
            Self::DownNotRemoved => "✖ down, not removed",
        }
    }

    fn style(self) -> Style {
        match self {
            Self::Stable | Self::NotStarted | Self::ShutDown | Self::NotMember | Self::External => theme::dim(),
            Self::Joining | Self::Rejoining | Self::Syncing => theme::text(),
            Self::Revoking | Self::Waiting | Self::Behind => theme::leader(),
            Self::RemovedUnaware | Self::Orphaned | Self::Unreachable | Self::Paused | Self::Down | Self::DownNotRemoved => {
                theme::fault()
            }
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct MemberRow {
    sign: (char, Style),
    name: String,
    epoch: (String, Style),
    current: String,
    target: String,
    state: StateLabel,
}

impl MemberRow {
    /// Returns whether the consumer's state is normal for a member of a stable group.
    pub(super) fn is_as_planned(&self) -> bool {
        use StateLabel::{Behind, Rejoining, Revoking, Syncing, Waiting};
        self.is_quiet() || matches!(self.state, Revoking | Waiting | Behind | Syncing | Rejoining)
    }

    fn is_quiet(&self) -> bool {
        use StateLabel::{External, NotMember, NotStarted, ShutDown, Stable};
        matches!(self.state, Stable | External | NotMember | NotStarted | ShutDown)
    }
}

/// Returns the member rows. Simulated consumers are listed first, sorted by the letters that label them. Group members without a
/// simulated consumer are listed last.
pub(super) fn rows(ctx: &GroupContext<'_>, view: &View) -> Vec<MemberRow> {
    let names = &ctx.model.recording.names;
    let mut left: Vec<&MemberView> = ctx.group.members.iter().collect();
    let mut take = |fits: &dyn Fn(&MemberView) -> bool| {
        let index = left.iter().position(|member| fits(member))?;
        Some(left.remove(index))
    };
    let known: Vec<Option<&MemberView>> =
        ctx.group.consumers.iter().map(|consumer| take(&|member| consumer.member.as_ref() == Some(&member.member))).collect();
    let mut all = Vec::new();
    for (consumer, member) in ctx.group.consumers.iter().zip(known) {
        let name = names.process(consumer.process);
        // If the consumer has not received its member ID yet, match it by client ID.
        let member = member.or_else(|| {
            let is_none = consumer.member.is_none();
            take(&|member| is_none && client_of(member) == name)
        });
        all.push(consumer_row(ctx, view, consumer, member));
    }
    all.extend(left.into_iter().map(|member| member_row(ctx, member)));
    all
}

/// Returns a member's client ID if it is known, or the prefix of the member ID otherwise.
fn client_of(member: &MemberView) -> &str {
    let id = member.member.as_str();
    member.client.as_ref().map_or_else(|| id.rsplit_once('-').map_or(id, |(client, _)| client), |client| client.as_str())
}

/// Returns the process whose name matches the member's client ID.
pub(super) fn process_of(ctx: &GroupContext<'_>, member: &MemberView) -> Option<ProcessId> {
    ctx.model.recording.names.processes().find(|(_, name)| *name == client_of(member)).map(|(process, _)| process)
}

/// Returns whether a member is an external client, which appears only in the coordinator's events. A simulated consumer appears in
/// the trace as soon as it subscribes.
pub(super) fn is_outside(ctx: &GroupContext<'_>, member: &MemberView) -> bool {
    process_of(ctx, member).is_none_or(|process| ctx.group.consumer(process).is_none())
}

/// Returns the external client that a partition is assigned to.
pub(super) fn outside_owner(ctx: &GroupContext<'_>, partition: TopicPartition) -> Option<ProcessId> {
    process_of(ctx, ctx.group.target_of(partition).filter(|member| is_outside(ctx, member))?)
}

fn consumer_row(ctx: &GroupContext<'_>, view: &View, consumer: &ConsumerView, member: Option<&MemberView>) -> MemberRow {
    let names = &ctx.model.recording.names;
    let id = member.map(|member| &member.member).or(consumer.member.as_ref());
    let is_behind = consumer.member.is_some() && member.is_some() && consumer.epoch != ctx.group.epoch;
    let epoch = match (&consumer.member, is_behind) {
        (None, _) => ("—".to_owned(), theme::dim()),
        (Some(_), false) => (consumer.epoch.to_string(), theme::text()),
        (Some(_), true) => (format!("{}≠{}", consumer.epoch, ctx.group.epoch), theme::fault()),
    };
    MemberRow {
        sign: ctx.sign(consumer.process),
        name: id.map_or_else(|| names.process(consumer.process).into_owned(), |id| shown_id(id, member)),
        epoch,
        current: partitions_words(&consumer.owns, names),
        target: member.map_or_else(|| "—".to_owned(), |member| partitions_words(&member.target, names)),
        state: state(ctx, view, consumer, member),
    }
}

/// Returns the row for a member without a consumer, which is either an orphaned member or an external client.
fn member_row(ctx: &GroupContext<'_>, member: &MemberView) -> MemberRow {
    let names = &ctx.model.recording.names;
    let process = process_of(ctx, member);
    if is_outside(ctx, member) {
        let assigned = partitions_words(&member.target, names);
        return MemberRow {
            sign: process.map_or((' ', theme::text()), |process| ctx.sign(process)),
            name: shown_id(&member.member, Some(member)),
            epoch: (ctx.group.epoch.to_string(), theme::text()),
            current: assigned.clone(),
            target: assigned,
            state: StateLabel::External,
        };
    }
    MemberRow {
        sign: process.map_or((' ', theme::text()), |process| ctx.sign(process)),
        name: shown_id(&member.member, Some(member)),
        epoch: ("—".to_owned(), theme::dim()),
        current: "—".to_owned(),
        target: partitions_words(&member.target, names),
        state: StateLabel::Orphaned,
    }
}

fn shown_id(id: &str, member: Option<&MemberView>) -> String {
    let instance = member.and_then(|member| member.instance.as_ref());
    // Put the static instance ID first, because the end of the text may be truncated.
    instance.map_or_else(|| id.to_owned(), |instance| format!("{instance}: {id}"))
}

/// Returns the state of a member. If the member is affected by a fault, the fault is reported instead of its rebalance state.
fn state(ctx: &GroupContext<'_>, view: &View, consumer: &ConsumerView, member: Option<&MemberView>) -> StateLabel {
    let process = view.process(consumer.process).map(|known| known.state).unwrap_or_default();
    match process {
        ProcessState::Stopped => return StateLabel::ShutDown,
        _ if is_dead(view, consumer.process) && member.is_some() => return StateLabel::DownNotRemoved,
        _ if is_dead(view, consumer.process) => return StateLabel::Down,
        ProcessState::Paused => return StateLabel::Paused,
        ProcessState::NotStarted => return StateLabel::NotStarted,
        ProcessState::Up | ProcessState::Down(_) | ProcessState::Halted => {}
    }
    if ctx.group.coordinator.is_some_and(|coordinator| is_cut(view, consumer.process, coordinator)) {
        return StateLabel::Unreachable;
    }
    let Some(member) = member else {
        // The coordinator has removed the member. The consumer learns of its removal from its next heartbeat response.
        return if consumer.is_in() { StateLabel::RemovedUnaware } else { StateLabel::NotMember };
    };
    let has_to_revoke = consumer.owns.iter().any(|owned| !member.target.contains(owned));
    let is_waiting = member.target.iter().any(|target| !consumer.owns.contains(target));
    match ctx.group.state {
        _ if consumer.member.is_none() => StateLabel::Joining,
        Some(GroupState::PreparingRebalance) => StateLabel::Rejoining,
        Some(GroupState::CompletingRebalance) => StateLabel::Syncing,
        // Check revocation first, because a member receives new partitions only after it has revoked the old ones (KIP-848).
        _ if has_to_revoke => StateLabel::Revoking,
        _ if is_waiting => StateLabel::Waiting,
        _ if consumer.epoch != ctx.group.epoch => StateLabel::Behind,
        _ => StateLabel::Stable,
    }
}

fn is_cut(view: &View, one: ProcessId, other: ProcessId) -> bool {
    view.is_cut(one, other) || view.is_cut(other, one)
}

/// Formats a list of partitions as `orders-0,2 payments-1`, or as `—` if the list is empty.
pub(super) fn partitions_words(partitions: &[TopicPartition], names: &Names) -> String {
    let mut words = String::new();
    let mut topic = None;
    for partition in partitions {
        if topic == Some(partition.topic) {
            words.push_str(&format!(",{}", partition.partition));
        } else {
            let space = if words.is_empty() { "" } else { " " };
            words.push_str(&format!("{space}{}", names.partition(*partition)));
        }
        topic = Some(partition.topic);
    }
    if words.is_empty() { "—".to_owned() } else { words }
}

/// The column positions within a member row.
struct MemberColumns {
    epoch: i32,
    current: i32,
    target: i32,
    state: i32,
}

impl MemberColumns {
    fn of(columns: i32) -> Self {
        let name = match columns {
            ..72 => 15,
            72..100 => 17,
            _ => 24,
        };
        let (epoch, state) = (name + 4, columns - if columns < 72 { 14 } else { 20 });
        let current = epoch + 8;
        Self { epoch, current, target: current + (state - current) / 2, state }
    }
}

/// Draws the column headers and up to `rows` rows. If there are more members than rows, the last row counts the remaining members
/// by state. Changes since the previous key event are highlighted.
pub(super) fn draw(now: &[MemberRow], before: &[MemberRow], rows: usize, pane: &mut Pane<'_>) {
    let grid = MemberColumns::of(pane.width());
    let (current, target) = if pane.width() < 90 { ("current", "target") } else { ("current assignment", "target assignment") };
    let header = [(3, "member"), (grid.epoch + 1, "epoch"), (grid.current, current), (grid.target, target), (grid.state, "state")];
    for (x, words) in header {
        pane.put(x, 0, words, theme::dim());
    }
    let own = if now.len() > rows { rows.saturating_sub(1) } else { now.len() };
    for (index, (y, shown)) in (1..).zip(now).take(own).enumerate() {
        let earlier = before.get(index).map(|earlier| pieces(earlier, &grid, pane.width())).unwrap_or_default();
        row(pane, y, &pieces(shown, &grid, pane.width()), &earlier);
    }
    if let Some(rest) = now.get(own..).filter(|rest| !rest.is_empty() && rows > 0) {
        let y = i32::try_from(own).unwrap_or(0) + 1;
        pane.put_within(3, y, pane.width() - 4, &others(rest), theme::text());
    }
}

/// Summarizes the members that do not fit in the table, for example `+9 members: 3 joining, 6 stable`.
fn others(rest: &[MemberRow]) -> String {
    let mut counts: Vec<(&MemberRow, usize)> = Vec::new();
    for shown in rest {
        match counts.iter_mut().find(|(known, _)| known.state == shown.state) {
            Some((_, count)) => *count += 1,
            None => counts.push((shown, 1)),
        }
    }
    counts.sort_by_key(|(shown, count)| (shown.is_quiet(), std::cmp::Reverse(*count)));
    let states: Vec<String> = counts.iter().map(|(shown, count)| format!("{count} {}", shown.state.label())).collect();
    format!("+{}: {}", counted(rest.len(), "member"), states.join(", "))
}

fn pieces(shown: &MemberRow, grid: &MemberColumns, columns: i32) -> Vec<ClusterPiece> {
    let is_moving = shown.current != shown.target;
    let (current, target) = (grid.target - grid.current - 1, grid.state - grid.target - 1);
    let quiet = |is_loud: bool| if is_loud { theme::text() } else { theme::dim() };
    vec![
        ClusterPiece::new(1, 1, shown.sign.0, shown.sign.1),
        ClusterPiece::new(3, grid.epoch - 4, shown.name.as_str(), theme::strong()),
        ClusterPiece::new(grid.epoch, 7, format!("{:>6}", shown.epoch.0), shown.epoch.1),
        ClusterPiece::new(grid.current, current, ending(&shown.current, current), theme::text()),
        ClusterPiece::new(grid.target, target, ending(&shown.target, target), quiet(is_moving)),
        ClusterPiece::new(grid.state, columns - grid.state, shown.state.label(), shown.state.style()),
    ]
}

/// Truncates long text at the start, because a list such as `account-events-0,1` ends with its partition numbers.
fn ending(text: &str, most: i32) -> String {
    let over = usize::try_from(width(text) - most).unwrap_or(0);
    if over == 0 { text.to_owned() } else { format!("…{}", text.chars().skip(over + 1).collect::<String>()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_keeps_its_end() {
        assert_eq!(ending("orders-0,1", 10), "orders-0,1");
        assert_eq!(ending("account-events-0,1", 10), "…vents-0,1");
        assert_eq!(ending("x", 0), "…");
    }

    #[test]
    fn members_without_a_row_are_counted_by_state() {
        let row = |state| MemberRow {
            sign: ('A', theme::text()),
            name: "c1".to_owned(),
            epoch: ("1".to_owned(), theme::text()),
            current: "—".to_owned(),
            target: "—".to_owned(),
            state,
        };
        let rest = [StateLabel::Stable, StateLabel::Stable, StateLabel::Joining, StateLabel::Down, StateLabel::Joining].map(row);
        assert_eq!(others(&rest), "+5 members: 2 joining, 1 ✖ down, 2 stable");
    }
}
