//! Applies group coordinator events.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::GroupFact;

impl SharedState {
    pub(super) fn apply_group(&mut self, checks: &mut Listeners<'_>, fact: &GroupFact) {
        let event = checks.event;
        if let GroupFact::CoordinatorLoaded { partition, epoch, .. } = fact {
            let count = self.ledger.data_partitions().filter(|other| other.partition.topic == partition.topic).count();
            self.quiet_period.change_coordinator(event.at);
            self.groups.load(event.process, partition.partition, *epoch, u32::try_from(count).unwrap_or(u32::MAX));
        }
        if let Some(group) = self.quiet_period.unexpected_assignment(&self.groups, fact) {
            checks.notify(self, ObservedChange::AssignmentChanged { group });
        }
        self.groups.apply(event, fact);
        if let GroupFact::AssignmentDecided { group, assignment } = fact {
            self.idle_times.note_assignment(group, assignment);
        }
    }
}
