//! Summarizes the state of a group in one sentence. Problems take priority over the normal group
//! state.

use ratatui_core::style::Style;
use tribunal_core::event::GroupState;

use super::members::MemberRow;
use super::{GroupContext, is_dead};
use crate::screen::theme;

pub(super) fn sentence(ctx: &GroupContext<'_>, rows: &[MemberRow]) -> (String, Style) {
    let problem = coordinator_problem(ctx).or_else(|| ownership_conflict(ctx));
    if let Some(label) = problem {
        return (label, theme::fault());
    }
    let (label, is_stable) = match ctx.group.state {
        Some(GroupState::PreparingRebalance) => {
            ("The group is rebalancing, and all members must rejoin.", false)
        }
        Some(GroupState::CompletingRebalance) => {
            ("All members have joined. The group leader is computing the assignment.", false)
        }
        Some(GroupState::Assigning) => {
            ("The group has changed. The coordinator is computing a new assignment.", false)
        }
        Some(GroupState::Reconciling) => {
            ("Members are revoking old partitions before they take over new ones.", false)
        }
        // The group state is the coordinator's view. The coordinator cannot know the state of a
        // consumer that it cannot reach.
        Some(GroupState::Stable) if rows.iter().any(|row| !row.is_normal()) => {
            ("The coordinator reports Stable, but a consumer's state differs.", false)
        }
        Some(GroupState::Stable) => ("Every member owns its assigned partitions.", true),
        Some(GroupState::Empty) => {
            ("The group has no members. Its committed offsets are retained.", true)
        }
        Some(GroupState::Dead) => ("The group and its committed offsets have been deleted.", true),
        None => ("The group has no state yet.", true),
    };
    (label.to_owned(), if is_stable { theme::dim() } else { theme::leader() })
}

fn coordinator_problem(ctx: &GroupContext<'_>) -> Option<String> {
    let names = &ctx.model.recording.names;
    let Some(process) = ctx.group.coordinator else {
        return ctx.group.kind.map(|_| {
            "No coordinator: the group's __consumer_offsets partition has no leader.".to_owned()
        });
    };
    let name = names.process(process);
    if is_dead(&ctx.model.view, process) {
        return Some(format!(
            "{name} is down. The group has no coordinator until another broker takes over."
        ));
    }
    ctx.group
        .is_loading
        .then(|| format!("{name} is loading the group from __consumer_offsets. Members must wait."))
}

/// Describes the first partition that several consumers claim to own. The coordinator assigns each
/// partition to only one member.
fn ownership_conflict(ctx: &GroupContext<'_>) -> Option<String> {
    let names = &ctx.model.recording.names;
    let owned = ctx.group.owned.iter().find(|owned| owned.owners().count() > 1)?;
    let owners: Vec<String> =
        owned.owners().map(|owner| names.process(owner).into_owned()).collect();
    Some(format!(
        "{} both claim {}, so records may be processed twice.",
        owners.join(" and "),
        names.partition(owned.partition)
    ))
}
