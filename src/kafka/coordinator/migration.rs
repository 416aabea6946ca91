//! Converts a group between the classic protocol and the consumer protocol (KIP-848), using
//! [`ClassicHandover`] as the intermediate form.

use std::sync::Arc;

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::classic::{
    ClassicGroup, ClassicMember, ClassicOutcome, GroupMetadataMember, GroupMetadataValue,
};
use super::group::consumer::{ClassicHandover, HandoverMember};
use super::shard::Group;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupId, GroupKind, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::Repair;
use tribunal_model::protocol::NamedPartition;

impl GroupCoordinator {
    /// Returns the error for a KIP-848 member that cannot join a classic group. Kafka checks whether
    /// the member fits only after it has begun the upgrade.
    pub(super) fn reject_upgrade(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        code: ErrorCode,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> ErrorCode {
        // Source: `GroupMetadataManager.convertToConsumerGroup`.
        if code != ErrorCode::GroupMaxSizeReached {
            return code;
        }
        let Some(Group::Classic(group)) = self.shard_mut(shard_id).groups.get_mut(id) else {
            return code;
        };
        let failure =
            if ctx.is_repaired(Repair::UpgradeWhileForming) { None } else { group.fail_upgrade() };
        let code = if failure.is_some() { ErrorCode::UnknownServerError } else { code };
        let out = failure.unwrap_or_else(|| group.reject_pending_requests());
        self.apply_classic_outcome(shard_id, id, out, ctx);
        code
    }

    /// Installs the classic group that replaces a downgraded consumer-protocol group.
    pub(super) fn install_classic_group(
        &mut self,
        shard_id: TopicPartition,
        id: &GroupId,
        group: ClassicGroup,
        needs_rebalance: bool,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let (state, epoch) = (group.state(), group.generation());
        ctx.emit(GroupFact::GroupStateChanged {
            group: id.clone(),
            kind: GroupKind::Classic,
            state,
            epoch,
        });
        let timers = group.timers_after_load();
        self.shard_mut(shard_id).groups.insert(id.clone(), Group::Classic(Box::new(group)));
        let mut out = ClassicOutcome { timers, ..ClassicOutcome::default() };
        if let Some(Group::Classic(group)) =
            self.shard_mut(shard_id).groups.get_mut(id).filter(|_| needs_rebalance)
        {
            group.rebalance(ctx.classic_rules(), &mut out);
        }
        self.apply_classic_outcome(shard_id, id, out, ctx);
    }
}

/// Takes a snapshot of a classic group for an upgrade to the consumer protocol.
pub(super) fn snapshot_classic_group(
    group: &ClassicGroup,
    ctx: &CoordinatorContext<'_, '_>,
) -> ClassicHandover {
    let partition = |named: &NamedPartition| ctx.topics.partition(&named.topic, named.partition);
    let member = |(id, member): (&MemberId, &ClassicMember)| HandoverMember {
        member: id.clone(),
        instance: member.instance.clone(),
        client: Arc::clone(&member.client),
        session_timeout: member.session_timeout,
        rebalance_timeout: member.rebalance_timeout,
        protocols: member.protocols.clone(),
        assignment: member.assignment.iter().filter_map(partition).collect(),
    };
    ClassicHandover {
        generation: group.generation(),
        protocol: group.protocol().unwrap_or_default().to_owned(),
        members: group.members().iter().map(member).collect(),
        rebalances: false,
    }
}

/// Builds the classic group that results from downgrading a consumer-protocol group.
pub(super) fn classic_group_from(
    id: &GroupId,
    handover: &ClassicHandover,
    ctx: &CoordinatorContext<'_, '_>,
) -> ClassicGroup {
    let member = |from: &HandoverMember| GroupMetadataMember {
        member: from.member.clone(),
        instance: from.instance.clone(),
        client: Arc::clone(&from.client),
        session_timeout: from.session_timeout,
        rebalance_timeout: from.rebalance_timeout,
        protocols: from.protocols.clone(),
        assignment: from
            .assignment
            .iter()
            .filter_map(|partition| ctx.topics.named(*partition))
            .collect(),
    };
    let value = GroupMetadataValue {
        generation: handover.generation,
        protocol: Some(handover.protocol.clone()),
        // Any member can be the group leader, because the leader has nothing to do until the next
        // rebalance.
        leader: handover.members.first().map(|member| member.member.clone()),
        changed_at: ctx.wall(),
        members: handover.members.iter().map(member).collect(),
    };
    let mut group = ClassicGroup::from_value(id.clone(), &value);
    group.repairs = ctx.repairs();
    group
}
