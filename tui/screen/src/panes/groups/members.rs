//! Draws one row per group member, with the consumer's own state and the coordinator's view of the
//! member.

use ratatui_core::style::Style;
use tribunal_core::event::{GroupState, counted};
use tribunal_core::ids::{ProcessId, TopicPartition};
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::view::{ConsumerView, MemberView, ProcessState};
use tribunal_core::trace::{Names, View};

use super::super::canvas::{Pane, width};
use super::super::changes::{ClusterSpan, row};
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
            Self::Stable | Self::NotStarted | Self::ShutDown | Self::NotMember | Self::External => {
                theme::dim()
            }
            Self::Joining | Self::Rejoining | Self::Syncing => theme::text(),
            Self::Revoking | Self::Waiting | Self::Behind => theme::leader(),
            Self::RemovedUnaware
            | Self::Orphaned
            | Self::Unreachable
            | Self::Paused
            | Self::Down
            | Self::DownNotRemoved => theme::fault(),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct MemberRow {
    symbol: (char, Style),
    name: String,
    epoch: (String, Style),
    current: String,
    target: String,
    state: StateLabel,
}

impl MemberRow {
    /// Returns whether the consumer's state is normal for a member of a stable group.
    pub(super) fn is_normal(&self) -> bool {
        use StateLabel::{Behind, Rejoining, Revoking, Syncing, Waiting};
        self.is_quiet() || matches!(self.state, Revoking | Waiting | Behind | Syncing | Rejoining)
    }

    fn is_quiet(&self) -> bool {
        use StateLabel::{External, NotMember, NotStarted, ShutDown, Stable};
        matches!(self.state, Stable | External | NotMember | NotStarted | ShutDown)
    }
}

/// Returns the member rows. Simulated consumers are listed first, sorted by the letters that label
/// them. Group members without a simulated consumer are listed last.
pub(super) fn rows(ctx: &GroupContext<'_>, view: &View) -> Vec<MemberRow> {
    let names = &ctx.model.recording.names;
    let mut left: Vec<&MemberView> = ctx.group.members.iter().collect();
    let mut take = |predicate: &dyn Fn(&MemberView) -> bool| {
        let index = left.iter().position(|member| predicate(member))?;
        Some(left.remove(index))
    };
    let consumer_members: Vec<Option<&MemberView>> = ctx
        .group
        .consumers
        .iter()
        .map(|consumer| take(&|member| consumer.member.as_ref() == Some(&member.member)))
        .collect();
    let mut all = Vec::new();
    for (consumer, member) in ctx.group.consumers.iter().zip(consumer_members) {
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
    member.client.as_ref().map_or_else(
        || id.rsplit_once('-').map_or(id, |(client, _)| client),
        |client| client.as_str(),
    )
}

/// Returns the process whose name matches the member's client ID.
pub(super) fn process_of(ctx: &GroupContext<'_>, member: &MemberView) -> Option<ProcessId> {
    ctx.model
        .recording
        .names
        .processes()
        .find(|(_, name)| *name == client_of(member))
        .map(|(process, _)| process)
}

/// Returns whether a member is an external client, which appears only in the coordinator's events.
/// A simulated consumer appears in the trace as soon as it subscribes.
pub(super) fn is_external(ctx: &GroupContext<'_>, member: &MemberView) -> bool {
    process_of(ctx, member).is_none_or(|process| ctx.group.consumer(process).is_none())
}

/// Returns the external client that a partition is assigned to.
pub(super) fn external_owner(
    ctx: &GroupContext<'_>,
    partition: TopicPartition,
) -> Option<ProcessId> {
    process_of(ctx, ctx.group.target_of(partition).filter(|member| is_external(ctx, member))?)
}

fn consumer_row(
    ctx: &GroupContext<'_>,
    view: &View,
    consumer: &ConsumerView,
    member: Option<&MemberView>,
) -> MemberRow {
    let names = &ctx.model.recording.names;
    let id = member.map(|member| &member.member).or(consumer.member.as_ref());
    let is_behind =
        consumer.member.is_some() && member.is_some() && consumer.epoch != ctx.group.epoch;
    let epoch = match (&consumer.member, is_behind) {
        (None, _) => ("—".to_owned(), theme::dim()),
        (Some(_), false) => (consumer.epoch.to_string(), theme::text()),
        (Some(_), true) => (format!("{}≠{}", consumer.epoch, ctx.group.epoch), theme::fault()),
    };
    MemberRow {
        symbol: ctx.symbol(consumer.process),
        name: id.map_or_else(
            || names.process(consumer.process).into_owned(),
            |id| display_id(id, member),
        ),
        epoch,
        current: partitions_text(&consumer.owns, names),
        target: member
            .map_or_else(|| "—".to_owned(), |member| partitions_text(&member.target, names)),
        state: state(ctx, view, consumer, member),
    }
}

/// Returns the row for a member without a consumer, which is either an orphaned member or an
/// external client.
fn member_row(ctx: &GroupContext<'_>, member: &MemberView) -> MemberRow {
    let names = &ctx.model.recording.names;
    let process = process_of(ctx, member);
    if is_external(ctx, member) {
        let assigned = partitions_text(&member.target, names);
        return MemberRow {
            symbol: process.map_or((' ', theme::text()), |process| ctx.symbol(process)),
            name: display_id(&member.member, Some(member)),
            epoch: (ctx.group.epoch.to_string(), theme::text()),
            current: assigned.clone(),
            target: assigned,
            state: StateLabel::External,
        };
    }
    MemberRow {
        symbol: process.map_or((' ', theme::text()), |process| ctx.symbol(process)),
        name: display_id(&member.member, Some(member)),
        epoch: ("—".to_owned(), theme::dim()),
        current: "—".to_owned(),
        target: partitions_text(&member.target, names),
        state: StateLabel::Orphaned,
    }
}

fn display_id(id: &str, member: Option<&MemberView>) -> String {
    let instance = member.and_then(|member| member.instance.as_ref());
    // Put the static instance ID first, because the end of the text may be truncated.
    instance.map_or_else(|| id.to_owned(), |instance| format!("{instance}: {id}"))
}

/// Returns the state of a member. If the member is affected by a fault, the fault is reported
/// instead of its rebalance state.
fn state(
    ctx: &GroupContext<'_>,
    view: &View,
    consumer: &ConsumerView,
    member: Option<&MemberView>,
) -> StateLabel {
    let process =
        view.process(consumer.process).map(|process_view| process_view.state).unwrap_or_default();
    match process {
        ProcessState::Stopped => return StateLabel::ShutDown,
        _ if is_dead(view, consumer.process) && member.is_some() => {
            return StateLabel::DownNotRemoved;
        }
        _ if is_dead(view, consumer.process) => return StateLabel::Down,
        ProcessState::Paused => return StateLabel::Paused,
        ProcessState::NotStarted => return StateLabel::NotStarted,
        ProcessState::Up | ProcessState::Down(_) | ProcessState::Halted => {}
    }
    if ctx
        .group
        .coordinator
        .is_some_and(|coordinator| is_partitioned(view, consumer.process, coordinator))
    {
        return StateLabel::Unreachable;
    }
    let Some(member) = member else {
        // The coordinator has removed the member. The consumer learns of its removal from its next
        // heartbeat response.
        return if consumer.is_active() {
            StateLabel::RemovedUnaware
        } else {
            StateLabel::NotMember
        };
    };
    let has_to_revoke = consumer.owns.iter().any(|owned| !member.target.contains(owned));
    let is_waiting = member.target.iter().any(|target| !consumer.owns.contains(target));
    match ctx.group.state {
        _ if consumer.member.is_none() => StateLabel::Joining,
        Some(GroupState::PreparingRebalance) => StateLabel::Rejoining,
        Some(GroupState::CompletingRebalance) => StateLabel::Syncing,
        // Check revocation first, because a member receives new partitions only after it has
        // revoked the old ones (KIP-848).
        _ if has_to_revoke => StateLabel::Revoking,
        _ if is_waiting => StateLabel::Waiting,
        _ if consumer.epoch != ctx.group.epoch => StateLabel::Behind,
        _ => StateLabel::Stable,
    }
}

fn is_partitioned(view: &View, process: ProcessId, other: ProcessId) -> bool {
    view.is_link_down(process, other) || view.is_link_down(other, process)
}

/// Formats a list of partitions as `orders-0,2 payments-1`, or as `—` if the list is empty.
pub(super) fn partitions_text(partitions: &[TopicPartition], names: &Names) -> String {
    let mut label = String::new();
    let mut topic = None;
    for partition in partitions {
        if topic == Some(partition.topic) {
            label.push_str(&format!(",{}", partition.partition));
        } else {
            let space = if label.is_empty() { "" } else { " " };
            label.push_str(&format!("{space}{}", names.partition(*partition)));
        }
        topic = Some(partition.topic);
    }
    if label.is_empty() { "—".to_owned() } else { label }
}

/// The column positions within a member row.
struct MemberColumns {
    epoch: i32,
    current: i32,
    target: i32,
    state: i32,
}

impl MemberColumns {
    fn for_width(columns: i32) -> Self {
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

/// Draws the column headers and up to `rows` rows. If there are more members than rows, the last
/// row counts the remaining members by state. Changes since the previous key event are highlighted.
pub(super) fn draw(now: &[MemberRow], before: &[MemberRow], rows: usize, pane: &mut Pane<'_>) {
    let grid = MemberColumns::for_width(pane.width());
    let (current, target) = if pane.width() < 90 {
        ("current", "target")
    } else {
        ("current assignment", "target assignment")
    };
    let header = [
        (3, "member"),
        (grid.epoch + 1, "epoch"),
        (grid.current, current),
        (grid.target, target),
        (grid.state, "state"),
    ];
    for (x, label) in header {
        pane.put(x, 0, label, theme::dim());
    }
    let individual_rows = if now.len() > rows { rows.saturating_sub(1) } else { now.len() };
    for (index, (y, member_row)) in (1..).zip(now).take(individual_rows).enumerate() {
        let earlier = before
            .get(index)
            .map(|earlier| spans(earlier, &grid, pane.width()))
            .unwrap_or_default();
        row(pane, y, &spans(member_row, &grid, pane.width()), &earlier);
    }
    if let Some(rest) = now.get(individual_rows..).filter(|rest| !rest.is_empty() && rows > 0) {
        let y = i32::try_from(individual_rows).unwrap_or(0) + 1;
        pane.put_within(3, y, pane.width() - 4, &summarize_hidden(rest), theme::text());
    }
}

/// Summarizes the members that do not fit in the table, for example
/// `+9 members: 3 joining, 6 stable`.
fn summarize_hidden(rest: &[MemberRow]) -> String {
    let mut counts: Vec<(&MemberRow, usize)> = Vec::new();
    for member_row in rest {
        match counts.iter_mut().find(|(existing, _)| existing.state == member_row.state) {
            Some((_, count)) => *count += 1,
            None => counts.push((member_row, 1)),
        }
    }
    counts.stable_sort_by_key(|(member_row, count)| {
        (member_row.is_quiet(), std::cmp::Reverse(*count))
    });
    let states: Vec<String> = counts
        .iter()
        .map(|(member_row, count)| format!("{count} {}", member_row.state.label()))
        .collect();
    format!("+{}: {}", counted(rest.len(), "member"), states.join(", "))
}

fn spans(member_row: &MemberRow, grid: &MemberColumns, columns: i32) -> Vec<ClusterSpan> {
    let is_moving = member_row.current != member_row.target;
    let (current, target) = (grid.target - grid.current - 1, grid.state - grid.target - 1);
    let muted = |is_emphasized: bool| if is_emphasized { theme::text() } else { theme::dim() };
    vec![
        ClusterSpan::new(1, 1, member_row.symbol.0, member_row.symbol.1),
        ClusterSpan::new(3, grid.epoch - 4, member_row.name.as_str(), theme::strong()),
        ClusterSpan::new(grid.epoch, 7, format!("{:>6}", member_row.epoch.0), member_row.epoch.1),
        ClusterSpan::new(
            grid.current,
            current,
            truncate_start(&member_row.current, current),
            theme::text(),
        ),
        ClusterSpan::new(
            grid.target,
            target,
            truncate_start(&member_row.target, target),
            muted(is_moving),
        ),
        ClusterSpan::new(
            grid.state,
            columns - grid.state,
            member_row.state.label(),
            member_row.state.style(),
        ),
    ]
}

/// Truncates long text at the start, because a list such as `account-events-0,1` ends with its
/// partition numbers.
fn truncate_start(text: &str, max_width: i32) -> String {
    let excess = usize::try_from(width(text) - max_width).unwrap_or(0);
    if excess == 0 {
        text.to_owned()
    } else {
        format!("…{}", text.chars().skip(excess + 1).collect::<String>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncates_long_text_at_start() {
        assert_eq!(truncate_start("orders-0,1", 10), "orders-0,1");
        assert_eq!(truncate_start("account-events-0,1", 10), "…vents-0,1");
        assert_eq!(truncate_start("x", 0), "…");
    }

    #[test]
    fn counts_hidden_members_by_state() {
        let row = |state| MemberRow {
            symbol: ('A', theme::text()),
            name: "c1".to_owned(),
            epoch: ("1".to_owned(), theme::text()),
            current: "—".to_owned(),
            target: "—".to_owned(),
            state,
        };
        let rest = [
            StateLabel::Stable,
            StateLabel::Stable,
            StateLabel::Joining,
            StateLabel::Down,
            StateLabel::Joining,
        ]
        .map(row);
        assert_eq!(summarize_hidden(&rest), "+5 members: 2 joining, 1 ✖ down, 2 stable");
    }
}
