//! Handles OffsetCommit, OffsetFetch and OffsetDelete requests. For a commit, the coordinator
//! checks that the sender is a current group member or a standalone consumer. The coordinator then
//! appends the offsets to `__consumer_offsets` and responds once the records are replicated.
//!
//! Invariant: an offset takes effect and becomes visible to OffsetFetch only after its record in
//! `__consumer_offsets` is committed.
//!
//! Source: Kafka's `OffsetMetadataManager`; KIP-211, KIP-447, KIP-496.

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::classic::{ClassicOutcome, ClassicTimer};
use super::offsets::{GroupOffsets, StoredOffset};
use super::records::GroupRecord;
use super::requests::TryHandler;
use super::runtime::PendingReply;
use super::shard::Group;
use super::transactional::is_pending;
use super::writes::OnCommit;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupId, MemberId};
use tribunal_model::ids::{Step, TopicPartition};
use tribunal_model::protocol::{
    FetchedOffset, NamedPartition, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
    OffsetDeleteResponse, OffsetFetchRequest, OffsetFetchResponse, OffsetToCommit,
};
use tribunal_model::time::Timestamp;

impl TryHandler<OffsetCommitRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &OffsetCommitRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let committed = self.try_commit_offsets(request, reply_to, ctx);
        if let Err(code) = committed {
            let (group, member) = (request.group.clone(), request.member.clone());
            ctx.emit(GroupFact::CommitRefused { group, member, epoch: request.epoch, code });
        }
        committed
    }
}

impl TryHandler<OffsetFetchRequest> for GroupCoordinator {
    fn try_handle(
        &mut self,
        request: &OffsetFetchRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard_id = self.shard_of(&request.group, ctx)?;
        let shard = self.shard_mut(shard_id);
        // The sender of an OffsetFetch request is validated only under the consumer protocol. A
        // member with a stale epoch could otherwise start consuming partitions that now have a new
        // owner (KIP-848).
        if let Some(Group::Consumer(group)) = shard.groups.get(&request.group) {
            group.check_fetch(request.member.as_ref())?;
        }
        let no_offsets = GroupOffsets::default();
        let is_visible = !shard.hidden.contains_key(&request.group);
        let offsets =
            shard.offsets.get(&request.group).filter(|_| is_visible).unwrap_or(&no_offsets);
        let mut partitions: Vec<FetchedOffset> = match &request.partitions {
            Some(partitions) => {
                partitions.iter().map(|partition| offsets.fetch(partition)).collect()
            }
            None => offsets.iter().map(|(partition, _)| offsets.fetch(partition)).collect(),
        };
        if request.require_stable
            && ctx.variants.txn_offset_fencing.is_on()
            && !shard.pending_offsets.is_empty()
        {
            // The previous owner's transaction may still commit a later offset, so a consumer that
            // started now could process the same records again.
            for fetched in &mut partitions {
                if is_pending(&shard.pending_offsets, &request.group, &fetched.partition) {
                    fetched.error = Some(ErrorCode::UnstableOffsetCommit);
                }
            }
        }
        ctx.reply(reply_to, OffsetFetchResponse { error: None, partitions }.into());
        Ok(())
    }
}

impl TryHandler<OffsetDeleteRequest> for GroupCoordinator {
    /// Deletes committed offsets on behalf of an operator (KIP-496). While the group is active,
    /// offsets can be deleted only for topics that no member subscribes to. Deleting an offset that
    /// does not exist is not an error.
    ///
    /// The request fails with GROUP_ID_NOT_FOUND if the group does not exist. An individual
    /// partition can fail with GROUP_SUBSCRIBED_TO_TOPIC or UNKNOWN_TOPIC_OR_PARTITION.
    fn try_handle(
        &mut self,
        request: &OffsetDeleteRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard_id = self.shard_of(&request.group, ctx)?;
        let shard = self.shard_mut(shard_id);
        // Source: `GroupMetadataManager.classicGroupJoinToClassicGroup`.
        if shard.hidden.contains_key(&request.group)
            || !shard.groups.contains_key(&request.group)
                && !shard.offsets.contains_key(&request.group)
        {
            return Err(ErrorCode::GroupIdNotFound);
        }
        let group = shard.groups.get(&request.group);
        let with_offset = shard.partitions_with_offset(&request.group);
        super::errors::validate_offset_deletion(group)?;
        let is_subscribed = |topic: &str| group.is_some_and(|group| group.is_subscribed_to(topic));
        let (mut deleted, mut results) = (Vec::new(), Vec::new());
        for named in &request.partitions {
            let error = match ctx.topics.topic(&named.topic) {
                Some((_, partitions)) if named.partition.0 < partitions => {
                    // Deleting the offset of a subscribed topic would make a member fall back to
                    // `auto.offset.reset` after the next rebalance.
                    is_subscribed(&named.topic).then_some(ErrorCode::GroupSubscribedToTopic)
                }
                Some(_) | None => Some(ErrorCode::UnknownTopicOrPartition),
            };
            if error.is_none() && with_offset.contains(&named) {
                deleted.push(named.clone());
            }
            results.push((named.clone(), error));
        }
        let response = OffsetDeleteResponse { error: None, partitions: results }.into();
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        let records: Vec<GroupRecord> = deleted
            .iter()
            .map(|partition| GroupRecord::Offset(request.group.clone(), partition.clone(), None))
            .collect();
        if records.is_empty() {
            self.reply_when_committed(shard_id, reply, ctx);
            return Ok(());
        }
        let facts =
            deleted.iter().filter_map(|named| ctx.topics.partition(&named.topic, named.partition));
        let facts = facts
            .map(|partition| GroupFact::OffsetDeleted { group: request.group.clone(), partition })
            .collect();
        let end = self.append(shard_id, &records, ctx)?;
        self.delay_until_committed(
            shard_id,
            end,
            OnCommit::Offsets { records, facts, reply: Some(reply) },
            ctx,
        );
        Ok(())
    }
}

impl GroupCoordinator {
    fn try_commit_offsets(
        &mut self,
        request: &OffsetCommitRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let unknown = ErrorCode::UnknownTopicOrPartition;
        let is_unknown = |item| check_offset_to_commit(item, ctx) == Err(unknown);
        // Such a request never reaches Kafka's coordinator, so it is no heartbeat either
        // (`KafkaApis.handleOffsetCommitRequest`).
        if request.partitions.iter().all(is_unknown) {
            let results = request.partitions.iter().map(|it| (it.partition.clone(), Some(unknown)));
            ctx.reply(reply_to, OffsetCommitResponse { partitions: results.collect() }.into());
            return Ok(());
        }
        let shard_id = self.shard_of(&request.group, ctx)?;
        self.check_committer(shard_id, request, true, ctx)?;
        let (mut records, mut facts, mut results) = (Vec::new(), Vec::new(), Vec::new());
        for item in &request.partitions {
            // Each partition is validated separately, so a rejected partition does not prevent the
            // other offsets from being committed.
            let checked = check_offset_to_commit(item, ctx);
            if let Ok(partition) = checked {
                let record = commit_record(&request.group, item, ctx.wall());
                facts.push(commit_fact(
                    &record,
                    partition,
                    (request.member.clone(), request.epoch, ctx.latest()),
                ));
                records.push(record);
            }
            results.push((item.partition.clone(), checked.err()));
        }
        let response = OffsetCommitResponse { partitions: results }.into();
        if records.is_empty() {
            ctx.reply(reply_to, response);
            return Ok(());
        }
        let end = self.append(shard_id, &records, ctx)?;
        // Respond only after the records are replicated. Otherwise a new coordinator could return
        // an older offset than the one that was acknowledged.
        let reply = Some(PendingReply { reply_to, response, request: request.clone().into() });
        self.delay_until_committed(shard_id, end, OnCommit::Offsets { records, facts, reply }, ctx);
        Ok(())
    }

    /// Checks whether the sender may commit offsets for the group.
    ///
    /// Returns UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, STALE_MEMBER_EPOCH, FENCED_INSTANCE_ID or
    /// REBALANCE_IN_PROGRESS if the group rejects the sender. Returns GROUP_ID_NOT_FOUND if the
    /// sender claims to be a member of a group that does not exist.
    pub(super) fn check_committer(
        &mut self,
        shard_id: TopicPartition,
        request: &OffsetCommitRequest,
        is_heartbeat: bool,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let (rules, topics) = (ctx.classic_rules(), ctx.topics);
        match self.shard_mut(shard_id).groups.get(&request.group) {
            // A consumer with manually assigned partitions has no generation, so it can store
            // offsets even if the group does not exist.
            None if request.epoch < 0 => Ok(()),
            None => Err(ErrorCode::GroupIdNotFound),
            Some(Group::Classic(group)) => {
                group.check_commit(
                    &request.member,
                    request.instance.as_ref(),
                    request.epoch,
                    rules,
                )?;
                // A commit counts as a heartbeat, except while the member is waiting for a
                // JoinGroup or SyncGroup response. While the member waits, the rebalance's timeouts
                // apply instead of the session timeout.
                if let Some(member) = group.members().get(&request.member).filter(|member| {
                    is_heartbeat && member.awaiting_join.is_none() && member.awaiting_sync.is_none()
                }) {
                    let session = (
                        ClassicTimer::Session(request.member.clone()),
                        Some(member.session_timeout),
                    );
                    let out = ClassicOutcome { timers: vec![session], ..ClassicOutcome::default() };
                    self.apply_classic_outcome(shard_id, &request.group, out, ctx);
                }
                Ok(())
            }
            // The member epoch acts as a fencing token, so that a member that has lost a partition
            // cannot overwrite the new owner's offset (KIP-848).
            Some(Group::Consumer(group)) if rules.variants.commit_fencing.is_on() => {
                let named = request.partitions.iter().map(|item| &item.partition);
                let partitions =
                    named.filter_map(|named| topics.partition(&named.topic, named.partition));
                group.check_commit(&request.member, request.epoch, partitions)
            }
            Some(Group::Consumer(_)) => Ok(()),
            Some(Group::Share(_)) => Err(ErrorCode::GroupIdNotFound),
        }
    }
}

/// Builds the record for an offset commit. As in Kafka, committing `NO_OFFSET` removes the current
/// offset, so that consumers find no committed offset.
pub(super) fn commit_record(
    group: &GroupId,
    item: &OffsetToCommit,
    committed_at: Timestamp,
) -> GroupRecord {
    let stored = (item.offset != OffsetToCommit::NO_OFFSET).then(|| StoredOffset {
        offset: item.offset,
        leader_epoch: item.leader_epoch,
        metadata: item.metadata.clone(),
        committed_at,
    });
    GroupRecord::Offset(group.clone(), item.partition.clone(), stored)
}

/// Builds the event for an offset commit record or its tombstone. The argument `committer` holds
/// the committing member, the member's epoch and the simulation step of the request.
pub(super) fn commit_fact(
    record: &GroupRecord,
    partition: TopicPartition,
    committer: (MemberId, i32, Step),
) -> GroupFact {
    let (group, (member, epoch, decided_at)) = (record.group().clone(), committer);
    match record {
        GroupRecord::Offset(_, _, Some(stored)) => GroupFact::OffsetCommitted {
            group,
            partition,
            offset: stored.offset,
            member,
            epoch,
            decided: decided_at,
        },
        _ => GroupFact::OffsetDeleted { group, partition },
    }
}

/// Validates one partition of a commit. Returns UNKNOWN_TOPIC_OR_PARTITION or
/// OFFSET_METADATA_TOO_LARGE if the offset cannot be committed.
pub(super) fn check_offset_to_commit(
    item: &OffsetToCommit,
    ctx: &CoordinatorContext<'_, '_>,
) -> Result<TopicPartition, ErrorCode> {
    let NamedPartition { topic, partition } = &item.partition;
    let exists = ctx.topics.topic(topic).is_some_and(|(_, partitions)| partition.0 < partitions);
    let resolved = ctx.topics.partition(topic, *partition).filter(|_| exists);
    let resolved = resolved.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let length = u32::try_from(item.metadata.len()).unwrap_or(u32::MAX);
    if length > ctx.config.offset_metadata_max_bytes {
        Err(ErrorCode::OffsetMetadataTooLarge)
    } else {
        Ok(resolved)
    }
}
