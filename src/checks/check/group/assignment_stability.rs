//! Verifies, as part of the `converges` check, that a stable group receives no new assignment until
//! the next disruption. A group that keeps rebalancing has not converged, even if it is stable
//! between rebalances.
//!
//! A new assignment is justified if the coordinator removed a member that no longer corresponds to
//! a live consumer. The coordinator removes such a member when the application stops polling, or
//! when the session of a terminated consumer finally expires. The session of a static member often
//! expires long after its process has terminated. Removing a live consumer that then rejoins does
//! not justify a new assignment.
//!
//! After a topic is created or deleted, each group may receive one more assignment at any later
//! time. Members with a pattern subscription notice the change only when they refresh their
//! metadata after `metadata.max.age.ms`. Each such refresh justifies a rebalance, even if the topic
//! is older than the group.

use std::ops::Range;

use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

use super::ObservedGroups;
use tribunal_model::event::{GroupFact, GroupId};

/// Tracks whether assignments must stay unchanged, and which groups may still receive a new
/// assignment.
#[derive(Clone, Debug, Default)]
pub(in super::super) struct AssignmentStability {
    is_enforced: bool,
    exempt: SortedSet<GroupId>,
    /// Whether a topic was created or deleted while groups existed.
    have_topics_changed: bool,
    /// The groups that have used their one extra assignment since the last topic change.
    reassigned: SortedSet<GroupId>,
    /// The time until which each group may react to a change of racks, and the number of assignments
    /// that it has left for that.
    rack_changes: SortedMap<GroupId, (Instant, u32)>,
    /// Like `rack_changes`, for the topics that members with a pattern subscription have found.
    discoveries: SortedMap<GroupId, (Instant, u32)>,
    /// The number of topics in the latest metadata of each client.
    pub(in super::super) known_topics: SortedMap<ProcessId, u32>,
}

impl AssignmentStability {
    /// Requires assignments to stay unchanged from now on. Call this method once all groups are
    /// stable.
    pub(in super::super) fn begin(&mut self) {
        self.is_enforced = true;
        self.exempt.clear();
    }

    pub(in super::super) fn is_enforced(&self) -> bool {
        self.is_enforced
    }

    /// Notes that a topic was created or deleted.
    pub(in super::super) fn change_topics(&mut self) {
        self.have_topics_changed = true;
        self.reassigned.clear();
    }

    /// Allows a rack-aware group to rebalance until its leader has refreshed its metadata (KIP-881).
    /// A cooperative rebalance has two assignments.
    pub(in super::super) fn change_racks(&mut self, group: &GroupId, until: Instant) {
        self.rack_changes.insert(group.clone(), (until, 2));
    }

    /// Allows a group to receive more `assignments` during `period`.
    pub(in super::super) fn discover_topics(
        &mut self,
        group: &GroupId,
        period: Range<Instant>,
        assignments: u32,
    ) {
        let (until, left) = self.discoveries.entry(group.clone()).or_default();
        *left = if *until < period.start { assignments } else { *left + assignments };
        *until = period.end;
    }

    /// Allows assignments to change again after a disruption or an admin operation.
    pub(in super::super) fn end(&mut self) {
        self.is_enforced = false;
    }

    /// Returns the group ID if the event `fact` gives the group a new assignment for no valid
    /// reason. Call this method before the event is applied. `is_settled` is true if this group
    /// must be stable even while other parts of the cluster are disrupted.
    pub(in super::super) fn evaluate<'a>(
        &mut self,
        groups: &ObservedGroups,
        (now, fact): (Instant, &'a GroupFact),
        is_settled: bool,
    ) -> Option<&'a GroupId> {
        if let GroupFact::AssignmentDecided { group, .. } = fact
            && let Some((until, left @ 1..)) = self.discoveries.get_mut(group)
            && now <= *until
        {
            *left -= 1;
            return None;
        }
        if !(self.is_enforced || is_settled) {
            return None;
        }
        match fact {
            GroupFact::MemberLeft { group, member, .. } if !groups.is_live(group, member) => {
                self.exempt.insert(group.clone());
                None
            }
            GroupFact::AssignmentDecided { group, .. } => {
                if let Some((until, left @ 1..)) = self.rack_changes.get_mut(group)
                    && now <= *until
                {
                    *left -= 1;
                    return None;
                }
                let is_exempt = self.exempt.remove(group)
                    || (self.have_topics_changed && self.reassigned.insert(group.clone()));
                (!is_exempt).then_some(group)
            }
            _ => None,
        }
    }
}
