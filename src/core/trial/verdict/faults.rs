//! Finds the scripted faults that tested nothing.

use super::key::FAULTS;
use super::{Finding, Verdict};
use crate::check::ClientSummary;
use crate::check::Harm;
use crate::check::client_summary::Activity;
use crate::config::nearest;
use crate::event::FaultIndex;
use crate::ids::ProcessId;
use crate::scenario::internal::{Effect, Fault, Selector};
use crate::scenario::{Role, When};

/// Pairs the scripted faults with their indexes.
pub(super) fn indexed(faults: &[Fault]) -> impl Iterator<Item = (FaultIndex, &Fault)> {
    (0..).map(FaultIndex).zip(faults)
}

impl Verdict {
    /// Notes if every scripted fault fired after the last record. Such a run tests durability, but
    /// not the clients' error handling.
    pub(super) fn add_late_faults(&mut self, faults: &[Fault], client_summary: &ClientSummary) {
        let activity = &client_summary.activity;
        if !faults.is_empty()
            && !activity.active.is_empty()
            && indexed(faults).all(|(index, _)| activity.after_records.contains(&index))
        {
            self.not_tested.push(
                "writing and reading under faults, because every fault fired after the last record \
                 had been written"
                    .to_owned(),
            );
        }
    }
}

/// Returns a failure for a fault that tested nothing. The clause `reason` has the fault as its
/// subject.
pub(super) fn unused_fault_failure(fault: &str, kind: Harm, reason: &str) -> Finding {
    Finding::new(FAULTS, kind, format!("the fault `{fault}` {reason}")).about(fault)
}

/// Returns a failure if a fault never fired, matched no process or names a group that no client
/// used.
pub(super) fn failure(
    index: FaultIndex,
    fault: &Fault,
    name: &str,
    activity: &Activity,
) -> Option<Finding> {
    let fail = |kind, reason: &str| Some(unused_fault_failure(name, kind, reason));
    if let Some(reason) = unknown_group(fault, activity) {
        return fail(Harm::UnknownGroup, &reason);
    }
    if let Some(step) = activity.missed.get(&index) {
        let is_bounded = matches!(fault.when, When::Bounded(_));
        let reason = if is_bounded {
            "matched no process that it could hit within the limits of random faults"
        } else {
            "matched no process"
        };
        return fail(Harm::FaultMissed, reason).map(|failure| failure.at(Some(*step)));
    }
    if !activity.fired.contains(&index) {
        return fail(Harm::FaultNotFired, "never fired");
    }
    if matches!(fault.action.effect, Effect::Response { .. })
        && !activity.affected_messages.contains(&index)
    {
        return fail(Harm::FaultNotFired, "matched no request");
    }
    let is_absent = |target: &Selector| {
        matches!(
            target,
            Selector::Process(client @ ProcessId::Client(_)) if !activity.connected.contains(client)
        )
    };
    let (from, to) = fault.action.sides()?;
    let has_absent_side = [from, to].iter().any(|side| side.iter().all(is_absent));
    fail(Harm::FaultMissed, "names a client that never connected").filter(|_| has_absent_side)
}

/// Describes a consumer group that a fault names but that no client used. Such a group still has a
/// coordinator, so the fault would hit an arbitrary broker.
fn unknown_group(fault: &Fault, activity: &Activity) -> Option<String> {
    let target_groups = fault.action.selectors().filter_map(|target| match target {
        Selector::Role(Role::Coordinator(group) | Role::Owner(group, ..))
        | Selector::ExternalMembers(group) => Some(group),
        _ => None,
    });
    let response_group = if let Effect::Response { response } = &fault.action.effect {
        response.group.as_ref()
    } else {
        None
    };
    let group =
        target_groups.chain(response_group).find(|group| !activity.groups.contains(*group))?;
    let hint = nearest(group, activity.groups.iter().map(String::as_str))
        .map(|suggestion| format!(" (did you mean `{suggestion}`?)"));
    Some(format!("names the group `{group}`, which no client used{}", hint.unwrap_or_default()))
}
