//! `group-state`: the state that a group coordinator exposes follows from the group's members and
//! assignment, and survives a change of the coordinator.
//!
//! The check derives the state from the events of the members and compares it with each
//! `GroupStateChanged` event. A coordinator that loads a group must have the latest epoch that a
//! consumer has received, unless the group or its log has been deleted or damaged. If it has
//! that epoch, it must also have the consumer. A classic rebalance must restart if the members change
//! after its join phase.
//!
//! The check is not exercised if no group changed its state.

use super::ObservedGroup;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{
    ClientFact, Fact, GroupFact, GroupId, GroupKind, GroupState, MemberId, OFFSETS_TOPIC,
};
use tribunal_model::sorted::SortedMap;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ExposedGroupState {
    /// The epoch of each group's latest assignment that has reached a consumer.
    received: SortedMap<GroupId, i32>,
    /// The epoch of the latest assignment that each member has received.
    members: SortedMap<(GroupId, MemberId), i32>,
    /// A member that has joined or left each classic group since the end of the join phase.
    changed_member: SortedMap<GroupId, MemberId>,
    has_lost_state: bool,
    finding: Finding,
}

/// Describes what contradicts the state that a group has entered in `epoch`.
fn contradiction(group: &ObservedGroup, epoch: i32) -> Option<String> {
    let members = &group.view.members;
    let lagging = || {
        members.iter().find(|it| {
            it.reconciled.as_ref().is_some_and(|(own, owned)| *own != epoch || **owned != it.target)
        })
    };
    match (group.state(), members.iter().next()) {
        (GroupState::Empty, Some(first)) => Some(format!("{} is a member", first.member)),
        (GroupState::Stable, None) => Some("it has no member".to_owned()),
        _ if group.kind() != GroupKind::Consumer || !group.are_targets_known => None,
        (GroupState::Stable | GroupState::Reconciling, _) if group.assignment_epoch != epoch => {
            Some(format!("its assignment is that of epoch {}", group.assignment_epoch))
        }
        (GroupState::Stable, _) => {
            Some(format!("{} has not reached its target assignment", lagging()?.member))
        }
        _ => None,
    }
}

impl ExposedGroupState {
    fn evaluate(
        &mut self,
        shared: Shared<'_>,
        id: &GroupId,
        fact: &GroupFact,
    ) -> Option<(&'static str, String)> {
        match fact {
            GroupFact::GroupStateChanged {
                kind: GroupKind::Classic | GroupKind::Consumer,
                state,
                epoch,
                ..
            } => {
                self.finding.count_case();
                self.changed_member.remove(id);
                // An empty group can be replaced by a new one, whose epochs start again.
                if *state == GroupState::Empty {
                    self.received.remove(id);
                }
                let reason = contradiction(shared.groups.group(id)?, *epoch)?;
                Some((
                    "wrong-state",
                    format!(
                        "group {id} became {} in epoch {epoch}, although {reason}",
                        state.text()
                    ),
                ))
            }
            GroupFact::MemberJoined { member, .. } => {
                self.change_member(shared, id, &member.member)
            }
            GroupFact::MemberLeft { member, .. } => self.change_member(shared, id, member),
            GroupFact::AssignmentDecided { assignment, .. } => {
                let member = self.changed_member.remove(id).filter(|_| {
                    shared.groups.group(id).is_some_and(|it| it.kind() == GroupKind::Classic)
                })?;
                Some((
                    "outdated-members",
                    format!(
                        "group {id} completed generation {}, although {member} had joined or left after the join phase",
                        assignment.epoch
                    ),
                ))
            }
            GroupFact::GroupLoaded { members, .. } => {
                self.changed_member.remove(id);
                let mut missing = None;
                self.members.retain(|(group, member), epoch| {
                    let is_missing =
                        group == id && members.members.iter().all(|(it, _)| it != member);
                    if is_missing && *epoch == members.epoch {
                        missing = Some(member.clone());
                    }
                    !is_missing
                });
                if let Some(member) = missing.filter(|_| !self.has_lost_state) {
                    return Some((
                        "forgotten-member",
                        format!(
                            "group {id} was loaded in epoch {} without {member}, which had received that epoch's assignment",
                            members.epoch
                        ),
                    ));
                }
                let epoch = self
                    .received
                    .remove(id)
                    .filter(|it| *it > members.epoch && !self.has_lost_state)?;
                Some((
                    "forgotten-epoch",
                    format!(
                        "group {id} was loaded in epoch {}, although a consumer had received epoch {epoch}",
                        members.epoch
                    ),
                ))
            }
            GroupFact::GroupProtocolChanged { .. } => {
                self.changed_member.remove(id);
                None
            }
            GroupFact::GroupDeleted { .. } => {
                self.received.remove(id);
                None
            }
            _ => None,
        }
    }

    /// Notes that a member has joined or left, which is never a violation by itself.
    fn change_member<T>(
        &mut self,
        shared: Shared<'_>,
        id: &GroupId,
        member: &MemberId,
    ) -> Option<T> {
        self.members.remove(&(id.clone(), member.clone()));
        if shared.groups.group(id)?.state() == GroupState::CompletingRebalance {
            self.changed_member.insert(id.clone(), member.clone());
        }
        None
    }

    fn receive(&mut self, shared: Shared<'_>, id: &GroupId, member: &MemberId, epoch: i32) {
        if shared
            .groups
            .group(id)
            .is_some_and(|it| it.assignment_epoch == epoch && it.has_member(member))
        {
            self.received.insert(id.clone(), epoch);
            self.members.insert((id.clone(), member.clone()), epoch);
        }
    }
}

impl Check for ExposedGroupState {
    const INFO: CheckText = CheckText {
        sentence: "A group's state matches its members and its assignment, also after a failover.",
        needs: "changes of a group's state",
        unexercised: "no group changed its state",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Group(_) | Fact::Client(ClientFact::PartitionsAssigned { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { group, epoch, .. }) => {
                if let Some(consumer) = shared.groups.consumer(process) {
                    self.receive(shared, group, &consumer.member, *epoch);
                }
            }
            Fact::Group(fact) => {
                // A former coordinator can still store the removal of a member.
                if let GroupFact::MemberLeft { group, member, .. } = fact {
                    self.members.remove(&(group.clone(), member.clone()));
                }
                if let Some(id) =
                    fact.group().filter(|id| shared.groups.is_coordinator(process, id))
                    && let Some((kind, detail)) = self.evaluate(shared, id, fact)
                {
                    self.finding
                        .report(ctx, ctx.detection(ViolationKind(kind), None, detail).in_group(id));
                }
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        // The durability checks report the loss itself.
        if let ObservedChange::CommittedLogTruncated { partition, lost: [_, ..], .. } = change {
            self.has_lost_state |= ctx.names.topic(partition.topic) == OFFSETS_TOPIC;
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
