//! Applies a change to a partition's state and checks the result.
//!
//! Invariant: the leader is in the ISR. The ISR and the ELR are disjoint subsets of the assigned replicas. Epochs never decrease.

use crate::controller::records::{NewLeader, PartitionChange};
use tribunal_model::event::PartitionFacts;

impl PartitionChange {
    /// Returns the partition state after this change. The partition epoch is always incremented, and the leader epoch is
    /// incremented if the change sets or removes the leader.
    #[must_use]
    pub fn applied_to(&self, facts: &PartitionFacts) -> PartitionFacts {
        let (leader, epoch) = match self.leader {
            NewLeader::Same => (facts.leader, facts.epoch),
            // Removing the leader also increments the epoch, which fences the old leader if it is still running
            // (`PartitionRegistration.merge`).
            NewLeader::NoLeader => (None, facts.epoch.next()),
            NewLeader::Broker(leader) => (Some(leader), facts.epoch.next()),
        };
        PartitionFacts {
            leader,
            epoch,
            partition_epoch: facts.partition_epoch.next(),
            isr: self.isr.unwrap_or(facts.isr),
            replicas: self.replicas.clone().unwrap_or_else(|| facts.replicas.clone()),
            elr: self.elr.unwrap_or(facts.elr),
            last_known_elr: self.last_known_elr.unwrap_or(facts.last_known_elr),
            adding: self.adding.unwrap_or(facts.adding),
            removing: self.removing.unwrap_or(facts.removing),
        }
    }
}

/// Panics if the partition state violates an invariant.
pub(super) fn assert_sound(facts: &PartitionFacts) {
    let replicas = facts.replica_set();
    assert!(replicas.covers(facts.isr), "the ISR must be a subset of the replicas");
    assert!(replicas.covers(facts.elr), "the ELR must be a subset of the replicas");
    assert!(facts.isr.iter().all(|broker| !facts.elr.contains(broker)), "the ISR and the ELR must not overlap");
    assert!(facts.leader.is_none_or(|leader| facts.isr.contains(leader)), "the leader must be in the ISR");
    assert!(replicas.covers(facts.adding), "the replicas being added must be in the assignment");
    assert!(replicas.covers(facts.removing), "the replicas being removed must be in the assignment");
}
