//! Asserts that a replica's high watermark and role agree with its log and its assignment.
//!
//! The assertions concern one replica. Historical rules and lost disks can make replicas disagree
//! with each other, and the checks report those failures.

use super::partition::{Partition, Role};
use tribunal_model::ids::BrokerSet;

impl Partition {
    /// Verifies in constant time that the high watermark is within the log.
    pub(super) fn assert_offsets(&self) {
        // A disk failure can interrupt an operation halfway.
        if self.is_offline() || self.log.is_fenced() {
            return;
        }
        assert!(
            self.log.start_offset() <= self.high_watermark,
            "the log start offset must not exceed the high watermark"
        );
        assert!(
            self.high_watermark <= self.log.end_offset(),
            "the high watermark must not exceed the log end offset"
        );
    }

    /// Verifies the leader's state after an election or a change of the ISR or the assignment.
    pub(super) fn assert_leader(&self) {
        let Role::Leader(leader) = &self.role else { panic!("the replica must be the leader") };
        self.assert_offsets();
        let end = self.log.end_offset();
        assert!(self.log.latest_epoch() == self.epoch, "a leader's log must end with its epoch");
        assert!(leader.epoch_start <= end, "a leader's log must not shrink");
        assert!(leader.isr.committed.contains(self.setup.me), "the leader must be in the ISR");
        assert!(leader.isr.proposed.is_none(), "a new partition state must end an ISR proposal");
        let assigned: BrokerSet = self.replicas.iter().copied().collect();
        let tracked: BrokerSet = leader.followers.iter().map(|follower| follower.broker).collect();
        assert!(
            tracked == assigned.without(self.setup.me),
            "a leader must track exactly the other assigned replicas"
        );
        assert!(
            leader.followers.iter().all(|follower| follower.end <= Some(end)),
            "a follower's recorded progress must not exceed the leader's log end offset"
        );
    }
}
