//! The group coordinator's write path. The coordinator appends the records for each change as one
//! batch to the group's partition of `__consumer_offsets`, with `acks=all`. Once the batch is
//! committed, the coordinator applies any offsets, emits the related events and sends the
//! responses. The [`Runtime`](super::runtime::Runtime) loads the partitions and tracks the pending
//! writes.
//!
//! When the broker loses leadership of a partition, the coordinator unloads its groups and fails
//! the pending requests with NOT_COORDINATOR. The new leader rebuilds the groups from the log.
//!
//! Invariant: a client never observes uncommitted state.

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::classic::ClassicTimer;
use super::pattern_record::PatternRecord;
use super::records::GroupRecord;
use super::requests::reject_waiting_members;
use super::runtime::{self, LoadStatus, PendingReply, RuntimeTimer};
use super::shard::{CoordinatorShard, Group};
use super::share_tasks::ShareTask;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupId, MemberId};
use tribunal_model::ids::{LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicPartition};
use tribunal_model::protocol::{JoinGroupResponse, Response};
use tribunal_model::record::BatchBuilder;
use tribunal_model::time::Instant;

/// The action to perform when a write is committed.
#[derive(Clone, Debug)]
pub(super) enum OnCommit {
    /// Sends the reply once the writes to the other listed partitions are also committed.
    Reply { reply: PendingReply, other_writes: Vec<(TopicPartition, Offset)> },
    /// Applies a classic group's new assignment or completes the replacement of a static member,
    /// and then sends the listed responses.
    Assignment { group: GroupId, generation: i32, replies: Vec<(ReplyTo, Response)> },
    /// Applies the offsets and tombstones, emits the events, and responds to the request if there
    /// is one.
    Offsets { records: Vec<GroupRecord>, facts: Vec<GroupFact>, reply: Option<PendingReply> },
    /// Applies or discards a transaction's pending offsets.
    Transaction { producer: ProducerId, is_commit: bool },
    /// Passes a task to the broker.
    ShareTask(Box<ShareTask>),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CoordinatorTimer {
    /// Fires when the next chunk of this partition's log should be loaded.
    Load(PartitionIndex),
    /// A timer for a classic group.
    Classic(GroupId, ClassicTimer),
    /// The session timeout of a member in a consumer-protocol group.
    Session(GroupId, MemberId),
    /// The deadline for a consumer-protocol member to revoke its partitions.
    Rebalance(GroupId, MemberId),
    /// The deadline for a classic member of a consumer-protocol group to send JoinGroup.
    Join(GroupId, MemberId),
    /// The deadline for a classic member of a consumer-protocol group to send SyncGroup.
    Sync(GroupId, MemberId),
    /// The session timeout of a member in a share group.
    ShareSession(GroupId, MemberId),
    /// Fires when the coordinator should check for expired offsets.
    OffsetExpiry,
    /// Fires when the write with this ID has not been committed in time.
    Commit(u64),
}

impl From<RuntimeTimer> for CoordinatorTimer {
    fn from(timer: RuntimeTimer) -> Self {
        match timer {
            RuntimeTimer::Load(partition) => Self::Load(partition),
            RuntimeTimer::Commit(write_id) => Self::Commit(write_id),
        }
    }
}

/// An uncommitted write made by the group coordinator.
pub(super) type DelayedWrite = runtime::DelayedWrite<OnCommit>;

impl GroupCoordinator {
    /// Returns the time at which [`GroupCoordinator::handle_deadline`] must be called next.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.runtime.timers.next_deadline()
    }

    /// Returns the partition of `__consumer_offsets` that stores a group (Kafka's `partitionFor`).
    #[must_use]
    pub fn partition_for(group: &str, partitions: u32) -> PartitionIndex {
        tribunal_model::event::offsets_partition(group, partitions)
    }

    /// Starts loading the groups in a partition of `__consumer_offsets` after this broker has
    /// become its leader.
    pub fn become_leader(
        &mut self,
        partition: TopicPartition,
        epoch: LeaderEpoch,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        // If the leader epoch is unchanged, the groups are already loaded or loading.
        if self.runtime.coordinates(partition, epoch) {
            return;
        }
        // Reload even if this broker was the leader in an earlier epoch, because another leader may
        // have written to the log in between.
        self.resign(partition, ctx);
        let shard = CoordinatorShard { repairs: ctx.repairs(), ..Default::default() };
        if !self.runtime.begin_load(partition, epoch, shard, ctx) {
            return;
        }
        ctx.emit(GroupFact::CoordinatorLoading { partition, epoch });
        let interval = ctx.config.offsets_retention_check_interval;
        if self.runtime.timers.due(&CoordinatorTimer::OffsetExpiry).is_none() {
            self.runtime.timers.set(
                CoordinatorTimer::OffsetExpiry,
                ctx.mono().plus(interval),
                ctx.causal_context(),
            );
        }
    }

    /// Unloads the groups in a partition of `__consumer_offsets` after its leader or leader epoch
    /// has changed.
    pub fn resign(&mut self, partition: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        let Some((shard, abandoned)) = self.runtime.unload(partition) else { return };
        // Reject the requests that are waiting for these writes, so that the clients retry on the
        // new coordinator.
        for write in abandoned {
            self.fail_write(write, ErrorCode::NotCoordinator, ctx);
        }
        for (id, group) in &shard.groups {
            self.cancel_timers(id, group);
        }
        for group in shard.groups.into_values() {
            reject_waiting_members(group, ErrorCode::NotCoordinator, ctx);
        }
        ctx.emit(GroupFact::CoordinatorUnloaded { partition });
    }

    /// Returns the partition of `__consumer_offsets` that stores a group, provided that this broker
    /// serves it.
    ///
    /// Fails with NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS if this broker cannot serve the
    /// partition.
    pub(super) fn shard_of(
        &self,
        group: &GroupId,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> Result<TopicPartition, ErrorCode> {
        let (topic, partitions) = ctx.offsets_topic.ok_or(ErrorCode::NotCoordinator)?;
        let partition = Self::partition_for(group, partitions);
        self.runtime.ensure_active(partition).map(|()| TopicPartition::new(topic, partition))
    }

    /// Returns whether this broker has loaded the partition and serves its groups.
    #[must_use]
    pub fn is_loaded(&self, shard_id: TopicPartition) -> bool {
        self.runtime.ensure_active(shard_id.partition).is_ok()
    }

    /// Returns the state of a `__consumer_offsets` partition that [`GroupCoordinator::shard_of`]
    /// found earlier in the same simulation step.
    pub(super) fn shard_mut(&mut self, shard_id: TopicPartition) -> &mut CoordinatorShard {
        self.runtime
            .shards
            .get_mut(&shard_id.partition)
            .expect("shard_of found this shard earlier in the same step")
    }

    /// Appends records as one atomic batch and returns the offset after the batch.
    ///
    /// If the append fails, nothing is written, and the error is NOT_COORDINATOR,
    /// COORDINATOR_NOT_AVAILABLE or UNKNOWN_SERVER_ERROR.
    pub(super) fn append(
        &mut self,
        shard_id: TopicPartition,
        records: &[GroupRecord],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<Offset, ErrorCode> {
        self.append_with_patterns(shard_id, records, &[], ctx)
    }

    /// Like [`GroupCoordinator::append`], for a batch that ends with the topics of patterns.
    pub(super) fn append_with_patterns(
        &mut self,
        shard_id: TopicPartition,
        records: &[GroupRecord],
        patterns: &[PatternRecord],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<Offset, ErrorCode> {
        let mut tombstones = Vec::new();
        for record in records {
            let CoordinatorShard { hidden, unwritten, .. } = self.shard_mut(shard_id);
            match record {
                // Source: `OffsetMetadataManager.commitOffset`.
                GroupRecord::Offset(id, _, Some(_)) => {
                    unwritten.extend(hidden.remove(id).map(|records| (id.clone(), records)));
                }
                GroupRecord::Classic(id, _) | GroupRecord::Consumer(id, _) => {
                    tombstones.extend(unwritten.remove(id).unwrap_or_default());
                    tombstones.extend(hidden.remove(id).unwrap_or_default());
                }
                GroupRecord::Offset(_, _, None) | GroupRecord::Share(..) => {}
            }
        }
        let encoded = tombstones.iter().chain(records).map(GroupRecord::encode);
        runtime::append(shard_id, encoded.chain(patterns.iter().map(PatternRecord::encode)), ctx)
    }

    /// Returns how many of the records fit in one batch of at most `max.message.bytes`. The result
    /// is at least 1 so that the caller makes progress. A single oversized record is rejected when
    /// it is appended.
    pub(super) fn count_that_fits<'r>(
        &self,
        shard_id: TopicPartition,
        records: impl Iterator<Item = &'r GroupRecord>,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> usize {
        let limit = ctx
            .partitions
            .get(shard_id)
            .map_or(u32::MAX, |replica| replica.log().config().max_message_bytes);
        let now = ctx.wall();
        let mut batch = BatchBuilder::new(now);
        let fits = records.take_while(|record| {
            let (key, value) = record.encode();
            batch.append(now, Some(&key), value.as_deref(), &[]);
            u32::try_from(batch.estimated_size()).is_ok_and(|size| size <= limit)
        });
        fits.count().max(1)
    }

    /// Performs `on_commit` once all records below `end` are committed. If the partition has a
    /// single replica, the records are committed immediately.
    pub(super) fn delay_until_committed(
        &mut self,
        shard_id: TopicPartition,
        end: Offset,
        on_commit: OnCommit,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        self.runtime.delay_until_committed(
            shard_id,
            end,
            on_commit,
            ctx.config.offsets_commit_timeout,
            ctx,
        );
        self.complete_committed_writes(shard_id, ctx);
    }

    /// Completes the writes that have been committed. The broker must call this method whenever the
    /// high watermark of a `__consumer_offsets` partition advances.
    pub fn complete_committed_writes(
        &mut self,
        shard_id: TopicPartition,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(high_watermark) =
            ctx.partitions.get(shard_id).map(crate::replica::Partition::high_watermark)
        else {
            return;
        };
        for write_id in self.runtime.committed_writes(shard_id, high_watermark) {
            // Completing one write may also complete later writes in this list.
            if let Some(write) = self.runtime.take_committed(write_id, ctx) {
                self.complete_write(write, ctx);
            }
        }
        if self.runtime.is_load_committed(shard_id, high_watermark) {
            self.load(shard_id, ctx);
        }
    }

    /// Sends a response once the entire current log is committed, because the response may depend
    /// on writes from other requests. If the log is already committed, the response is sent
    /// immediately.
    pub(super) fn reply_when_committed(
        &mut self,
        shard_id: TopicPartition,
        reply: PendingReply,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let pending = ctx
            .partitions
            .get(shard_id)
            .filter(|replica| replica.high_watermark() < replica.log().end_offset());
        match pending.map(|replica| replica.log().end_offset()) {
            Some(end) => self.delay_until_committed(
                shard_id,
                end,
                OnCommit::Reply { reply, other_writes: Vec::new() },
                ctx,
            ),
            None => ctx.reply(reply.reply_to, reply.response),
        }
    }

    /// Fails a request with COORDINATOR_NOT_AVAILABLE because its write was not committed within
    /// `offsets.commit.timeout.ms`.
    pub(super) fn time_out_write(
        &mut self,
        write_id: u64,
        mut write: DelayedWrite,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let code = ErrorCode::CoordinatorNotAvailable;
        if let OnCommit::Offsets { reply, .. } = &mut write.on_commit {
            if let Some(reply) = reply.take() {
                ctx.resume(write.causal_context);
                ctx.reply(reply.reply_to, reply.request.refused(code));
            }
            // The records remain in the log, so the offsets still take effect if the records are
            // committed later.
            self.runtime.writes.insert(write_id, write);
        } else if matches!(write.on_commit, OnCommit::Transaction { .. }) {
            // The marker remains in the log, and the transaction's offsets stay pending until the
            // marker is committed.
            self.runtime.writes.insert(write_id, write);
        } else {
            self.fail_write(write, code, ctx);
        }
    }

    fn complete_write(&mut self, write: DelayedWrite, ctx: &mut CoordinatorContext<'_, '_>) {
        match write.on_commit {
            // If the writes span several partitions, wait for each write to commit before
            // responding.
            OnCommit::Reply { reply, mut other_writes } => match other_writes.pop() {
                Some((shard_id, end)) => self.delay_until_committed(
                    shard_id,
                    end,
                    OnCommit::Reply { reply, other_writes },
                    ctx,
                ),
                None => ctx.reply(reply.reply_to, reply.response),
            },
            OnCommit::Assignment { group, generation, replies } => {
                self.replacement_written(write.partition, &group, &replies, true, ctx);
                for (reply_to, response) in replies {
                    ctx.reply(reply_to, response);
                }
                self.assignment_written(write.partition, &group, generation, Ok(()), ctx);
            }
            OnCommit::Offsets { records, facts, reply } => {
                // Apply the offsets before responding, so that a client's next OffsetFetch sees its
                // own commit.
                for record in &records {
                    let shard = self.shard_mut(write.partition);
                    shard.override_pending(record, write.end);
                    shard.apply_offset(record);
                    shard.remove_if_without_offsets(record);
                }
                for fact in facts {
                    ctx.emit(fact);
                }
                if let Some(reply) = reply {
                    ctx.reply(reply.reply_to, reply.response);
                }
            }
            OnCommit::Transaction { producer, is_commit } => {
                self.complete_pending_offsets(write.partition, producer, is_commit, ctx);
            }
            OnCommit::ShareTask(task) => self.queue_share_task(*task, ctx),
        }
    }

    /// Rejects the requests that depend on a write, because the write has failed or the next leader
    /// may truncate it.
    pub(super) fn fail_write(
        &mut self,
        write: DelayedWrite,
        code: ErrorCode,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        ctx.resume(write.causal_context);
        match write.on_commit {
            OnCommit::Reply { reply, .. } => ctx.reply(reply.reply_to, reply.request.refused(code)),
            OnCommit::Assignment { group, generation, replies } => {
                self.replacement_written(write.partition, &group, &replies, false, ctx);
                for (reply_to, response) in replies {
                    ctx.reply(reply_to, to_join_error(response, code));
                }
                self.assignment_written(write.partition, &group, generation, Err(code), ctx);
            }
            OnCommit::Offsets { reply, .. } => {
                if let Some(reply) = reply {
                    ctx.reply(reply.reply_to, reply.request.refused(code));
                }
            }
            // The next coordinator replays the marker if it is still in the log.
            OnCommit::Transaction { .. } => {}
            // A later heartbeat repeats an initialization after
            // `group.share.initialize.retry.interval.ms`.
            OnCommit::ShareTask(task) => {
                if let Some(reply) = task.reply {
                    ctx.reply(reply.reply_to, reply.request.refused(code));
                }
            }
        }
    }

    /// Loads the next chunk of a partition's log, and starts serving its groups once the whole log
    /// is replayed and committed. If the log is unreadable, the broker returns NOT_COORDINATOR for
    /// those groups, like a Kafka coordinator in the FAILED state.
    pub(super) fn load(&mut self, shard_id: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        match self.runtime.load(shard_id, ctx) {
            LoadStatus::InProgress => return,
            LoadStatus::Unreadable => return self.resign(shard_id, ctx),
            LoadStatus::Complete => {}
        }
        let Some(shard) = self.runtime.shards.get(&shard_id.partition) else { return };
        let groups = u32::try_from(shard.groups.len()).unwrap_or(u32::MAX);
        let offsets: usize = shard.offsets.values().map(super::offsets::GroupOffsets::len).sum();
        let (epoch, offsets) = (shard.epoch, u32::try_from(offsets).unwrap_or(u32::MAX));
        ctx.emit(GroupFact::CoordinatorLoaded { partition: shard_id, epoch, groups, offsets });
        self.emit_loaded_groups(shard_id, ctx);
        self.start_timers(shard_id, ctx);
        for id in
            self.runtime.shards.get(&shard_id.partition).iter().flat_map(|it| it.groups.keys())
        {
            self.assert_invariants(shard_id, id, ctx.mono());
        }
    }

    fn emit_loaded_groups(&self, shard_id: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        let Some(shard) = self.runtime.shards.get(&shard_id.partition) else { return };
        // The event describes exclusive ownership of partitions, which share groups do not have.
        for (id, group) in
            shard.groups.iter().filter(|(_, group)| !matches!(group, Group::Share(_)))
        {
            let (kind, state, _) = group.status();
            let members = std::sync::Arc::new(group.assignment(ctx.topics));
            ctx.emit(GroupFact::GroupLoaded { group: id.clone(), kind, state, members });
        }
    }

    /// Generates an ID for a new member. The ID includes the broker and its incarnation, so that it
    /// is unique across coordinators and restarts.
    pub(super) fn generate_member_id(&mut self, client: &str, cx: &Context<'_>) -> MemberId {
        self.next_member += 1;
        std::sync::Arc::new(format!(
            "{client}-{}.{}.{}",
            cx.process(),
            cx.incarnation().0,
            self.next_member
        ))
    }
}

/// Converts a JoinGroup response into an error response, and returns any other response unchanged.
fn to_join_error(response: Response, code: ErrorCode) -> Response {
    if let Response::JoinGroup(join) = response {
        return JoinGroupResponse {
            error: Some(code),
            generation: -1,
            members: Vec::new(),
            ..join
        }
        .into();
    }
    response
}
