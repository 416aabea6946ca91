//! Applies group coordinator events.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use crate::check::group::convergence::dependencies;
use tribunal_model::event::{GroupFact, GroupId};
use tribunal_model::time::Instant;

impl SharedState {
    /// Returns whether every timeout that could follow the last disruption of a group has expired,
    /// regardless of other groups.
    fn is_settled(&self, group: &GroupId, now: Instant) -> bool {
        let dependencies = dependencies(self, group);
        let rebalance = dependencies
            .processes
            .iter()
            .filter_map(|process| self.tolerances.rebalance.get(process))
            .max();
        let Some(period) =
            rebalance.map(|rebalance| dependencies.deadline(self).length.plus(*rebalance))
        else {
            return false;
        };
        let since =
            self.disruptions.last(&dependencies).max(self.ownership.last_interruption(group));
        now.since(since) >= period
            && !dependencies.is_blocked(self)
            && self.disruptions.active_fault(&dependencies, now, period).is_none()
    }

    pub(super) fn apply_group(&mut self, checks: &mut Listeners<'_>, fact: &GroupFact) {
        let event = checks.event;
        if let GroupFact::CoordinatorLoaded { partition, epoch, .. } = fact {
            let count = self
                .ledger
                .data_partitions()
                .filter(|other| other.partition.topic == partition.topic)
                .count();
            self.quiet_period.change_coordinator(event.at);
            self.groups.load(
                event.process,
                partition.partition,
                *epoch,
                u32::try_from(count).unwrap_or(u32::MAX),
            );
        }
        let is_settled = matches!(
            fact,
            GroupFact::MemberLeft { group, .. } | GroupFact::AssignmentDecided { group, .. }
                if self.is_settled(group, event.at)
        );
        if let Some(group) = self.quiet_period.assignment_stability.evaluate(
            &self.groups,
            (event.at, fact),
            is_settled,
        ) {
            checks.notify(self, ObservedChange::AssignmentChanged { group });
        }
        self.groups.apply(event, fact);
        if let GroupFact::AssignmentDecided { group, assignment } = fact {
            self.idle_times.note_assignment(group, assignment);
        }
    }
}
