//! Handles the admin requests for groups: DescribeGroups, ConsumerGroupDescribe,
//! ShareGroupDescribe, ListGroups and DeleteGroups. The describe and list requests read the
//! coordinator's in-memory state. DeleteGroups writes tombstones for an empty group and its
//! offsets.

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::classic::{ClassicGroup, ClassicMember};
use super::records::GroupRecord;
use super::requests::TryHandler;
use super::runtime::PendingReply;
use super::shard::Group;
use super::writes::OnCommit;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupId, GroupKind, GroupState};
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::protocol::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DeleteGroupsRequest,
    DeleteGroupsResponse, DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup,
    DescribedMember, ListGroupsRequest, ListGroupsResponse, Rejectable as _,
    ShareGroupDescribeRequest, ShareGroupDescribeResponse,
};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Timestamp;

impl TryHandler<DescribeGroupsRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &DescribeGroupsRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let groups = request
            .groups
            .iter()
            .map(|id| (id.clone(), self.describe(id, GroupKind::Classic, ctx)))
            .collect();
        ctx.reply(reply_to, DescribeGroupsResponse { groups }.into());
        Ok(())
    }
}

impl TryHandler<ConsumerGroupDescribeRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &ConsumerGroupDescribeRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let groups = request
            .groups
            .iter()
            .map(|id| (id.clone(), self.describe(id, GroupKind::Consumer, ctx)))
            .collect();
        ctx.reply(reply_to, ConsumerGroupDescribeResponse { groups }.into());
        Ok(())
    }
}

impl TryHandler<ShareGroupDescribeRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &ShareGroupDescribeRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let groups = request
            .groups
            .iter()
            .map(|id| (id.clone(), self.describe(id, GroupKind::Share, ctx)))
            .collect();
        ctx.reply(reply_to, ShareGroupDescribeResponse { groups }.into());
        Ok(())
    }
}

impl TryHandler<ListGroupsRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        _: &ListGroupsRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        // Return an error while any `__consumer_offsets` partition is loading, because the client
        // would assume that the unlisted groups had been deleted.
        let is_loading = self.runtime.shards.values().any(|shard| shard.loading.is_some());
        let mut groups: Vec<_> = self
            .runtime
            .shards
            .values()
            .filter(|_| !is_loading)
            .flat_map(|shard| shard.list_groups())
            .collect();
        groups.stable_sort();
        let error = is_loading.then_some(ErrorCode::CoordinatorLoadInProgress);
        ctx.reply(reply_to, ListGroupsResponse { error, groups }.into());
        Ok(())
    }
}

impl TryHandler<DeleteGroupsRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &DeleteGroupsRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        self.delete_groups(request, &[], reply_to, ctx);
        Ok(())
    }
}

impl GroupCoordinator {
    /// Deletes the groups and responds once the tombstones are committed in all affected
    /// partitions.
    ///
    /// The state of a share group is deleted first, after which this method is called again.
    /// `failed` lists the share groups whose state could not be deleted.
    pub(super) fn delete_groups(
        &mut self,
        request: &DeleteGroupsRequest,
        failed: &[(GroupId, Option<ErrorCode>)],
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let failure = |id: &GroupId| {
            failed.iter().find(|(other, _)| other == id).and_then(|(_, error)| *error)
        };
        for id in request.groups.iter().filter(|id| failure(id).is_none()) {
            let Ok(shard_id) = self.shard_of(id, ctx) else { continue };
            let Ok(group) = self.share_group(shard_id, id, false) else { continue };
            if group.members.is_empty() && !group.partitions.is_empty() {
                let response = DeleteGroupsResponse { groups: failed.to_vec() }.into();
                let reply = PendingReply { reply_to, response, request: request.clone().into() };
                if let Err(code) =
                    self.delete_share_state(shard_id, (id, group), |_| true, reply, ctx)
                {
                    ctx.reply(reply_to, request.refused(code));
                }
                return;
            }
        }
        let (mut groups, mut writes) = (Vec::new(), Vec::new());
        for id in &request.groups {
            let deleted = failure(id).map_or_else(|| self.delete_group(id, ctx), Err);
            writes.extend(deleted.ok());
            groups.push((id.clone(), deleted.err()));
        }
        let response = DeleteGroupsResponse { groups }.into();
        match writes.pop() {
            Some((shard_id, end)) => {
                let reply = PendingReply { reply_to, response, request: request.clone().into() };
                self.delay_until_committed(
                    shard_id,
                    end,
                    OnCommit::Reply { reply, other_writes: writes },
                    ctx,
                );
            }
            None => ctx.reply(reply_to, response),
        }
    }

    /// Describes a group that uses the given protocol. Returns GROUP_ID_NOT_FOUND if the group does
    /// not exist. As in Kafka, GROUP_ID_NOT_FOUND is also returned if the group uses a different
    /// protocol. Errors from `shard_of` are propagated.
    fn describe(
        &mut self,
        id: &GroupId,
        kind: GroupKind,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> Result<DescribedGroup, ErrorCode> {
        if kind != GroupKind::Classic {
            super::errors::require_id(id)?;
        }
        let shard_id = self.shard_of(id, ctx)?;
        let shard = self.shard_mut(shard_id);

        let Some(group) = shard.groups.get(id) else {
            // A group that only stores offsets is described as an empty classic group.
            let is_simple = shard.is_simple(id) && kind == GroupKind::Classic;
            let group = is_simple
                .then(|| describe_classic(&ClassicGroup::new(id.clone(), Timestamp::NONE)));
            return group.ok_or(ErrorCode::GroupIdNotFound);
        };
        if group.status().0 != kind {
            return Err(ErrorCode::GroupIdNotFound);
        }
        Ok(match group {
            Group::Classic(group) => describe_classic(group),
            Group::Consumer(group) => group.describe(ctx.environment(id)),
            Group::Share(group) => group.describe(ctx.topics),
        })
    }

    /// Writes tombstones for a group and its offsets. Returns the `__consumer_offsets` partition
    /// and the offset after the last tombstone.
    ///
    /// Fails with NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, or an error from `shard_of` or `append`.
    fn delete_group(
        &mut self,
        id: &GroupId,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(TopicPartition, Offset), ErrorCode> {
        let shard_id = self.shard_of(id, ctx)?;
        let shard = self.shard_mut(shard_id);
        if shard.groups.get(id).is_some_and(|group| !group.is_empty()) {
            return Err(ErrorCode::NonEmptyGroup);
        }
        let mut records: Vec<GroupRecord> = shard
            .partitions_with_offset(id)
            .into_iter()
            .map(|partition| GroupRecord::Offset(id.clone(), partition.clone(), None))
            .collect();
        match shard.groups.get(id) {
            None if !shard.is_simple(id) => return Err(ErrorCode::GroupIdNotFound),
            group => records.extend(Group::tombstones(id, group)),
        }
        let end = self.append(shard_id, &records, ctx)?;
        // Remove the group before the tombstones are committed, so that a new member cannot join a
        // group that is being deleted.
        if let Some(group) = self.shard_mut(shard_id).groups.remove(id) {
            self.cancel_timers(id, &group);
        }
        let facts = vec![GroupFact::GroupDeleted { group: id.clone() }];
        self.delay_until_committed(
            shard_id,
            end,
            OnCommit::Offsets { records, facts, reply: None },
            ctx,
        );
        Ok((shard_id, end))
    }
}

/// Describes a classic group. The assignor, topics and assignments are included only while the
/// group is stable, because a rebalance may change them.
fn describe_classic(group: &ClassicGroup) -> DescribedGroup {
    let is_stable = group.state() == GroupState::Stable;
    let protocol = group.protocol().filter(|_| is_stable).unwrap_or_default();
    let assignment =
        |member: &ClassicMember| if is_stable { member.assignment.clone() } else { Vec::new() };
    let members = group.members().iter().map(|(id, member)| DescribedMember {
        member: id.clone(),
        instance: member.instance.clone(),
        client: member.client.clone(),
        epoch: group.generation(),
        topics: member.subscription(protocol).topics,
        subscription: is_stable.then(|| member.subscription(protocol)),
        assignment: assignment(member),
        target: assignment(member),
    });
    DescribedGroup {
        kind: GroupKind::Classic,
        state: group.state(),
        epoch: group.generation(),
        assignor: protocol.to_owned(),
        members: members.collect(),
    }
}
