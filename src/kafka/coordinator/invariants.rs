//! Asserts that a group's timers and pending requests agree with its members.
//!
//! No event contains this state, and the next rebalance usually repairs it before a client is
//! harmed. The coordinator therefore verifies it whenever a group changes its state (see the
//! `assertions-hold` check).

use super::GroupCoordinator;
use super::group::classic::{ClassicGroup, ClassicTimer};
use super::group::consumer::{ConsumerGroup, MemberState};
use super::shard::Group;
use super::writes::CoordinatorTimer;
use tribunal_model::event::{GroupId, GroupState};
use tribunal_model::ids::TopicPartition;
use tribunal_model::time::Instant;

/// The average number of members that are verified for each epoch of a larger group.
const MEMBERS_PER_EPOCH: usize = 100;

impl GroupCoordinator {
    pub(super) fn assert_invariants(&self, shard_id: TopicPartition, id: &GroupId, now: Instant) {
        match self.runtime.shards.get(&shard_id.partition).and_then(|it| it.groups.get(id)) {
            Some(Group::Classic(group)) => self.assert_classic_group(group, now),
            Some(Group::Consumer(group)) => self.assert_consumer_group(group),
            Some(Group::Share(_)) | None => {}
        }
    }

    /// Returns whether a new epoch without a new state is verified. Each member that joins bumps the
    /// epoch, so verifying every epoch of a large group would take quadratic time.
    pub(super) fn is_epoch_verified(
        &self,
        shard_id: TopicPartition,
        id: &GroupId,
        epoch: i32,
    ) -> bool {
        let group = self.runtime.shards.get(&shard_id.partition).and_then(|it| it.groups.get(id));
        let Some(Group::Consumer(group)) = group else { return true };
        (epoch.unsigned_abs() as usize)
            .is_multiple_of(1 + group.members().len() / MEMBERS_PER_EPOCH)
    }

    fn assert_classic_group(&self, group: &ClassicGroup, now: Instant) {
        let due =
            |timer| self.runtime.timers.due(&CoordinatorTimer::Classic(group.id.clone(), timer));
        assert!(
            group.state() != GroupState::PreparingRebalance || due(ClassicTimer::Join).is_some(),
            "the join phase of a rebalance must have a deadline"
        );
        for id in group.pending_members() {
            let expiry = due(ClassicTimer::PendingMember(id.clone()));
            assert!(expiry.is_some(), "a pending member must have a deadline");
        }
        for (id, member) in group.members() {
            match (member.awaiting_join, member.awaiting_sync, group.state()) {
                (Some(_), None, GroupState::PreparingRebalance)
                | (None, Some(_), GroupState::CompletingRebalance) => {}
                (None, None, _) => assert!(
                    due(ClassicTimer::Session(id.clone())).map_or(group.has_failed_upgrade, |at| {
                        at <= now.plus(member.idle_timeout())
                    }),
                    "the session of a member must end within its session timeout"
                ),
                _ => panic!("a request must get its response when its phase of the rebalance ends"),
            }
        }
    }

    fn assert_consumer_group(&self, group: &ConsumerGroup) {
        let is_running = |timer| self.runtime.timers.due(&timer).is_some();
        for (id, member) in group.members() {
            assert!(
                is_running(CoordinatorTimer::Session(group.id.clone(), id.clone())),
                "a member must have a session timeout"
            );
            assert!(
                member.current.state != MemberState::Unrevoked
                    || member.is_classic()
                    || member.has_left_temporarily()
                    || is_running(CoordinatorTimer::Rebalance(group.id.clone(), id.clone())),
                "a revocation must have a deadline"
            );
        }
    }
}
