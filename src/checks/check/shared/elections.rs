//! Tracks the leader elections of a partition in order to recognize a deposed leader. A deposed leader has been replaced but still
//! accepts writes, because it has not received the new metadata.

use tribunal_model::ids::{BrokerId, LeaderEpoch, ProcessId, Step};
use tribunal_model::time::Instant;

/// A committed election of a partition leader.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Election {
    pub(in crate::check) leader: BrokerId,
    pub(in crate::check) epoch: LeaderEpoch,
    pub(in crate::check) step: Step,
    pub(in crate::check) at: Instant,
}

/// The elections of one partition, in epoch order.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Elections(Vec<Election>);

impl Elections {
    pub(in crate::check) fn add(&mut self, election: Election) {
        // A new controller may report an election again.
        if self.0.last().is_none_or(|last| last.epoch < election.epoch) {
            self.0.push(election);
        }
    }

    /// Returns the election that replaced `leader`, which led the partition in `epoch`. Returns `None` if no other broker has been
    /// elected since that epoch.
    pub(in crate::check) fn successor_of(&self, leader: ProcessId, epoch: LeaderEpoch) -> Option<Election> {
        let later = self.0.iter().skip(self.0.partition_point(|election| election.epoch <= epoch));
        later.copied().find(|election| ProcessId::Broker(election.leader) != leader)
    }
}
