//! Validates offset commits and offset fetches for a consumer-protocol group (KIP-848).
//!
//! Invariant: a commit must carry the member's current epoch, with one exception. An earlier epoch
//! is accepted if the member has owned every committed partition continuously since that epoch
//! (KIP-1251). As a result, a member that has unknowingly lost a partition cannot overwrite the new
//! owner's commits. A commit with an earlier epoch is still accepted if the member has only gained
//! partitions since that epoch, or if a later heartbeat arrived before the commit and advanced the
//! epoch.

use super::state::ConsumerGroup;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::MemberId;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::MemberEpoch;

impl ConsumerGroup {
    /// Checks whether offsets may be committed with the given member ID and epoch. A client that is
    /// not a member sends a negative epoch and may commit only while the group is empty.
    ///
    /// Returns UNKNOWN_MEMBER_ID for an unknown member. Returns STALE_MEMBER_EPOCH for an invalid
    /// epoch, or ILLEGAL_GENERATION if the member uses the classic protocol.
    pub fn check_commit(
        &self,
        member: &MemberId,
        epoch: i32,
        mut partitions: impl Iterator<Item = TopicPartition>,
    ) -> Result<(), ErrorCode> {
        // A negative epoch indicates an operator or a consumer with manually assigned partitions. A
        // client outside the group must not overwrite the committed offsets of active members.
        if epoch < 0 && self.members.is_empty() {
            return Ok(());
        }
        let checked = self.check_member_epoch(member, epoch);
        let Some(member) = self.members.get(member).filter(|member| epoch < member.current.epoch)
        else {
            return checked;
        };
        let was_assigned =
            |partition| member.current.held_since(partition).is_some_and(|since| since <= epoch);
        if partitions.all(was_assigned) { Ok(()) } else { checked }
    }

    /// Checks whether the sender may fetch offsets. A request without a member ID is always
    /// allowed, and other requests can fail with the same errors as a commit.
    pub fn check_fetch(&self, member: Option<&MemberEpoch>) -> Result<(), ErrorCode> {
        match member {
            None => Ok(()),
            Some(MemberEpoch { member, epoch }) if member.is_empty() && *epoch < 0 => Ok(()),
            Some(MemberEpoch { member, epoch }) => self.check_member_epoch(member, *epoch),
        }
    }

    fn check_member_epoch(&self, member: &MemberId, epoch: i32) -> Result<(), ErrorCode> {
        let member = self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?;
        // The epoch must match exactly. A lower epoch may date from before a partition was revoked,
        // and the coordinator has never issued a higher epoch.
        if member.current.epoch == epoch {
            Ok(())
        } else if member.is_classic() {
            Err(ErrorCode::IllegalGeneration)
        } else {
            Err(ErrorCode::StaleMemberEpoch)
        }
    }
}
