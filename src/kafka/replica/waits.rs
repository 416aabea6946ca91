//! Reports what holds back a leader's high watermark.

use tribunal_model::ids::{BrokerId, Offset};
use tribunal_model::internal::WaitReason;

use super::partition::{Partition, Role};

impl Partition {
    /// Returns a reason if this replica is a leader with too few in-sync replicas.
    pub(crate) fn min_isr_wait(&self) -> Option<WaitReason> {
        let Role::Leader(leader) = &self.role else { return None };
        let (in_sync, needed) = (leader.isr.committed.len(), self.effective_min_isr());
        let partition = self.partition();
        (in_sync < needed).then_some(WaitReason::MinIsr { partition, in_sync, needed })
    }

    /// Returns the slowest follower that must fetch an offset before the leader commits it.
    pub(crate) fn follower_without(&self, offset: Offset) -> Option<BrokerId> {
        let Role::Leader(leader) = &self.role else { return None };
        let required = leader.isr.required_replicas(self.setup.variants.hw_isr);
        let followers = leader.followers.iter().filter(|it| required.contains(it.broker));
        let slowest = followers.min_by_key(|follower| follower.end)?;
        (slowest.end <= Some(offset)).then_some(slowest.broker)
    }
}
