//! Removes members from a consumer-protocol group when they leave, time out or are removed by an
//! operator (KIP-848, KIP-345). A static member that leaves with epoch -2 keeps its partitions
//! until its session expires. If only classic members remain, the group is downgraded to a classic
//! group (see `migration`).
//!
//! Invariant: the batch that removes a member also bumps the group epoch, so the next heartbeat
//! from any member triggers a new target assignment.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::member::{CurrentAssignment, LEAVE_GROUP_STATIC_MEMBER_EPOCH, MemberState};
use super::record::{ConsumerRecord, Decision, GroupEpoch, TimerUpdate};
use super::state::ConsumerGroup;
use super::subscribed_topics::{SubscribedTopics, compute_metadata_hash, members_without};
use super::{Environment, facts, migration};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, LeaveReason, MemberId};
use tribunal_model::protocol::ConsumerGroupHeartbeatRequest;

impl ConsumerGroup {
    /// Handles a heartbeat with epoch -1 or -2, which a member sends to leave the group. Returns
    /// UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID if the sender is not a current member.
    pub(super) fn leave(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        environment: Environment<'_>,
    ) -> Result<Decision<()>, ErrorCode> {
        let id = match &request.instance {
            None => &request.member,
            Some(instance) => {
                self.static_members.get(instance).ok_or(ErrorCode::UnknownMemberId)?
            }
        };
        // A replaced process must not remove the member that has taken over its instance ID.
        if *id != request.member {
            return Err(ErrorCode::FencedInstanceId);
        }
        if request.epoch == LEAVE_GROUP_STATIC_MEMBER_EPOCH {
            return self.leave_temporarily(id);
        }
        if !self.members.contains_key(id) {
            return Err(ErrorCode::UnknownMemberId);
        }
        Ok(self.remove_members(&SortedSet::from([id.clone()]), LeaveReason::Left, environment))
    }

    fn leave_temporarily(&self, id: &MemberId) -> Result<Decision<()>, ErrorCode> {
        let member = self.members.get(id).ok_or(ErrorCode::UnknownMemberId)?;
        let mut current = CurrentAssignment {
            epoch: LEAVE_GROUP_STATIC_MEMBER_EPOCH,
            previous_epoch: member.current.epoch,
            // The member's process has stopped, so no revocations remain pending.
            revoking: Vec::new(),
            ..(*member.current).clone()
        }
        .with_assignment_epochs(&member.current);
        // The successor joins with the epoch 0, and may commit these partitions at once
        // (`ConsumerGroupMember.resetAssignedPartitionsEpochsToZero`).
        current.since.iter_mut().for_each(|(_, epoch)| *epoch = 0);
        let mut decision = Decision::from_response(());
        decision.facts.extend(facts::member_reconciled(self, id, &current));
        decision.records.push(ConsumerRecord::Current(id.clone(), Some(Arc::new(current))));
        decision.timers.push(TimerUpdate::CancelRebalance(id.clone()));
        Ok(decision)
    }

    /// Returns the timers to start after the group has been loaded from the log. Each timer
    /// restarts with its full duration.
    #[must_use]
    pub fn timers_after_load(&self, environment: Environment<'_>) -> Vec<TimerUpdate> {
        let mut updates = Vec::new();
        for (id, member) in &self.members {
            let timeout = member.metadata.rebalance_timeout;
            // A classic member also gets the group's session timeout
            // (`GroupMetadataManager.onLoaded`).
            updates.push(TimerUpdate::Session(id.clone(), environment.timings.session_timeout));
            // A classic member's join timer starts only when a heartbeat response asks the member
            // to rejoin.
            if member.current.state == MemberState::Unrevoked && !member.is_classic() {
                updates.push(TimerUpdate::Rebalance(id.clone(), timeout));
            }
        }
        updates
    }

    /// Removes a member whose session has expired. Returns `None` if the member has already left.
    #[must_use]
    pub fn on_session_timeout(
        &self,
        member: &MemberId,
        environment: Environment<'_>,
    ) -> Option<Decision<()>> {
        self.members.get(member)?;
        Some(self.remove_members(
            &SortedSet::from([member.clone()]),
            LeaveReason::SessionExpired,
            environment,
        ))
    }

    /// Removes a member that did not revoke its partitions within the rebalance timeout. Returns
    /// `None` if the member has revoked them or has already left.
    #[must_use]
    pub fn on_rebalance_timeout(
        &self,
        member: &MemberId,
        environment: Environment<'_>,
    ) -> Option<Decision<()>> {
        self.members.get(member).filter(|member| member.current.state == MemberState::Unrevoked)?;
        Some(self.remove_members(
            &SortedSet::from([member.clone()]),
            LeaveReason::RebalanceTimedOut,
            environment,
        ))
    }

    /// Removes a classic member that did not send JoinGroup or SyncGroup in time. Returns `None` if
    /// the member has already left.
    #[must_use]
    pub fn on_classic_timeout(
        &self,
        member: &MemberId,
        environment: Environment<'_>,
    ) -> Option<Decision<()>> {
        self.members.get(member).filter(|member| member.is_classic())?;
        Some(self.remove_members(
            &SortedSet::from([member.clone()]),
            LeaveReason::RebalanceTimedOut,
            environment,
        ))
    }

    /// Removes the given members and bumps the group epoch.
    #[must_use]
    pub fn remove_members(
        &self,
        removed: &SortedSet<MemberId>,
        reason: LeaveReason,
        environment: Environment<'_>,
    ) -> Decision<()> {
        let mut decision = Decision::from_response(());
        for member in removed {
            // Write the member tombstone last, because Kafka rejects that tombstone during log
            // replay if the member still has an assignment.
            decision.records.push(ConsumerRecord::Current(member.clone(), None));
            decision.records.push(ConsumerRecord::Target(member.clone(), None));
            decision.records.push(ConsumerRecord::Member(member.clone(), None));
            decision.timers.push(TimerUpdate::CancelAll(member.clone()));
            decision.facts.push(GroupFact::MemberLeft {
                group: self.id.clone(),
                member: member.clone(),
                why: reason,
            });
        }
        if removed.is_empty() {
            return decision;
        }
        migration::maybe_downgrade(
            self,
            &mut decision,
            migration::DowngradeCause::MemberLeft,
            environment,
        );
        // Do not bump the epoch on a downgrade, because the group epoch becomes the classic group's
        // generation. If the generation did not match the members' epoch, their heartbeats would
        // fail with ILLEGAL_GENERATION instead of REBALANCE_IN_PROGRESS.
        if decision.downgrade.is_some() {
            return decision;
        }
        let subscribed = SubscribedTopics::new(self, environment.topics);
        let members = members_without(self, removed);
        let metadata_hash =
            compute_metadata_hash(&subscribed.partitions(members.values().copied()));
        let epoch = GroupEpoch { epoch: self.epoch.epoch + 1, metadata_hash };
        decision.records.push(ConsumerRecord::Group(Some(epoch)));
        decision
    }
}
