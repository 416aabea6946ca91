//! Handles the group coordinator's timers. The coordinator removes members whose session or
//! rebalance timeout expires, fails writes that take too long to commit, and periodically deletes
//! expired offsets. The offsets of deleted topics are removed with the same tombstones as expired
//! offsets.
//!
//! Source: Kafka's `GroupCoordinatorService` and `OffsetMetadataManager`; KIP-211 (offset expiry).

use std::collections::VecDeque;
use tribunal_model::config::{BrokerConfig, OffsetExpiry};
use tribunal_model::context::{ClockJump, IdleSkip};
use tribunal_model::internal::Timer;
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::Instant;

use super::GroupCoordinator;
use super::context::CoordinatorContext;
use super::group::classic::{ClassicOutcome, ClassicTimer};
use super::group::consumer::TimerUpdate;
use super::offsets::{ExpirationBase, GroupOffsets};
use super::records::GroupRecord;
use super::shard::Group;
use super::writes::{CoordinatorTimer, OnCommit};
use tribunal_model::event::{GroupFact, GroupId, MemberId};
use tribunal_model::ids::TopicPartition;
use tribunal_model::time::Duration;

impl GroupCoordinator {
    /// Handles all expired timers.
    pub fn handle_deadline(&mut self, ctx: &mut CoordinatorContext<'_, '_>) {
        while let Some((timer, causal_context)) = self.runtime.timers.pop_due(ctx.mono()) {
            ctx.resume(causal_context);
            match timer {
                CoordinatorTimer::Load(partition) => {
                    if let Some((topic, _)) = ctx.offsets_topic {
                        self.load(TopicPartition::new(topic, partition), ctx);
                    }
                }
                CoordinatorTimer::Classic(group, timer) => {
                    self.handle_classic_timer(&group, &timer, ctx);
                }
                CoordinatorTimer::Session(..)
                | CoordinatorTimer::Rebalance(..)
                | CoordinatorTimer::Join(..)
                | CoordinatorTimer::Sync(..) => self.handle_consumer_timer(&timer, ctx),
                CoordinatorTimer::ShareSession(group, member) => {
                    self.expire_share_session(&group, &member, ctx);
                }
                CoordinatorTimer::OffsetExpiry => self.expire_offsets(ctx),
                CoordinatorTimer::Commit(number) => {
                    if let Some(write) = self.runtime.writes.remove(&number) {
                        self.time_out_write(number, write, ctx);
                    }
                }
            }
        }
    }

    fn handle_classic_timer(
        &mut self,
        id: &GroupId,
        timer: &ClassicTimer,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Ok(shard_id) = self.shard_of(id, ctx) else { return };
        let Some(Group::Classic(group)) = self.shard_mut(shard_id).groups.get_mut(id) else {
            return;
        };
        let mut out = ClassicOutcome::default();
        match timer {
            ClassicTimer::Session(member) => {
                group.on_session_timeout(member, ctx.classic_rules(), &mut out);
            }
            ClassicTimer::PendingMember(member) => {
                group.on_pending_member_timeout(member, ctx.classic_rules(), &mut out);
            }
            ClassicTimer::Join => group.on_join_timeout(ctx.classic_rules(), &mut out),
            ClassicTimer::Sync => group.on_sync_timeout(ctx.classic_rules(), &mut out),
        }
        self.apply_classic_outcome(shard_id, id, out, ctx);
    }

    fn handle_consumer_timer(
        &mut self,
        timer: &CoordinatorTimer,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let (CoordinatorTimer::Session(id, member)
        | CoordinatorTimer::Rebalance(id, member)
        | CoordinatorTimer::Join(id, member)
        | CoordinatorTimer::Sync(id, member)) = timer
        else {
            return;
        };
        // Ignore the timer if this broker no longer coordinates the group, because the new
        // coordinator starts its own timers.
        let Ok(shard_id) = self.shard_of(id, ctx) else { return };
        let Some(Group::Consumer(group)) = self.shard_mut(shard_id).groups.get(id) else { return };
        let environment = ctx.environment(id);
        let decision = match timer {
            CoordinatorTimer::Session(..) => group.on_session_timeout(member, environment),
            CoordinatorTimer::Rebalance(..) => group.on_rebalance_timeout(member, environment),
            CoordinatorTimer::Join(..) | CoordinatorTimer::Sync(..) => {
                group.on_classic_timeout(member, environment)
            }
            CoordinatorTimer::Load(_)
            | CoordinatorTimer::Classic(..)
            | CoordinatorTimer::ShareSession(..)
            | CoordinatorTimer::OffsetExpiry
            | CoordinatorTimer::Commit(_) => None,
        };
        let Some(decision) = decision else { return };
        // If the records that remove the member cannot be appended, retry later. Otherwise the
        // member's partitions would never be reassigned.
        if self.apply_decision(shard_id, id, decision, ctx).is_err() {
            let retry_at = ctx.mono().plus(ctx.config.group_consumer_heartbeat_interval);
            self.runtime.timers.set(timer.clone(), retry_at, ctx.causal_context());
        }
    }

    /// Applies the timer updates from a `Decision` for a consumer-protocol group.
    pub(super) fn update_timers(
        &mut self,
        id: &GroupId,
        updates: Vec<TimerUpdate>,
        ctx: &CoordinatorContext<'_, '_>,
    ) {
        for update in updates {
            match update {
                TimerUpdate::Session(member, after) => {
                    self.set_timer(CoordinatorTimer::Session(id.clone(), member), Some(after), ctx);
                }
                TimerUpdate::Rebalance(member, after) => {
                    self.set_timer(
                        CoordinatorTimer::Rebalance(id.clone(), member),
                        Some(after),
                        ctx,
                    );
                }
                TimerUpdate::CancelRebalance(member) => {
                    self.set_timer(CoordinatorTimer::Rebalance(id.clone(), member), None, ctx);
                }
                TimerUpdate::Join(member, after) => {
                    let timer = CoordinatorTimer::Join(id.clone(), member);
                    // Every heartbeat tries to start the join timer, so leave a running timer
                    // unchanged instead of extending it.
                    if self.runtime.timers.due(&timer).is_none() {
                        self.set_timer(timer, Some(after), ctx);
                    }
                }
                TimerUpdate::CancelJoin(member) => {
                    self.set_timer(CoordinatorTimer::Join(id.clone(), member), None, ctx);
                }
                TimerUpdate::Sync(member, after) => {
                    self.set_timer(CoordinatorTimer::Sync(id.clone(), member), Some(after), ctx);
                }
                TimerUpdate::CancelSync(member) => {
                    self.set_timer(CoordinatorTimer::Sync(id.clone(), member), None, ctx);
                }
                TimerUpdate::CancelAll(member) => self.cancel_member_timers(id, &member),
            }
        }
    }

    /// Applies a classic group's timer updates, where a duration of `None` cancels the timer.
    pub(super) fn update_classic_timers(
        &mut self,
        id: &GroupId,
        updates: Vec<(ClassicTimer, Option<Duration>)>,
        ctx: &CoordinatorContext<'_, '_>,
    ) {
        for (timer, after) in updates {
            self.set_timer(CoordinatorTimer::Classic(id.clone(), timer), after, ctx);
        }
    }

    fn set_timer(
        &mut self,
        timer: CoordinatorTimer,
        after: Option<Duration>,
        ctx: &CoordinatorContext<'_, '_>,
    ) {
        if let CoordinatorTimer::Session(_, member)
        | CoordinatorTimer::Classic(_, ClassicTimer::Session(member)) = &timer
        {
            ctx.note_timer(|| Timer::MemberSession(member.clone()), after);
        }
        match after {
            Some(after) => {
                self.runtime.timers.set(timer, ctx.mono().plus(after), ctx.causal_context());
            }
            None => self.runtime.timers.cancel(timer),
        }
    }

    fn cancel_member_timers(&mut self, id: &GroupId, member: &MemberId) {
        for timer in [
            CoordinatorTimer::Session,
            CoordinatorTimer::Rebalance,
            CoordinatorTimer::Join,
            CoordinatorTimer::Sync,
        ] {
            self.runtime.timers.cancel(timer(id.clone(), member.clone()));
        }
    }

    /// Cancels all timers of a group that has been deleted, migrated to the other protocol or
    /// unloaded.
    pub(super) fn cancel_timers(&mut self, id: &GroupId, group: &Group) {
        match group {
            Group::Consumer(group) => {
                group.members().keys().for_each(|member| self.cancel_member_timers(id, member));
            }
            Group::Share(group) => {
                for member in group.members.keys() {
                    self.runtime
                        .timers
                        .cancel(CoordinatorTimer::ShareSession(id.clone(), member.clone()));
                }
            }
            Group::Classic(group) => {
                for member in group.members().keys() {
                    self.runtime.timers.cancel(CoordinatorTimer::Classic(
                        id.clone(),
                        ClassicTimer::Session(member.clone()),
                    ));
                }
                for member in group.pending_members() {
                    self.runtime.timers.cancel(CoordinatorTimer::Classic(
                        id.clone(),
                        ClassicTimer::PendingMember(member.clone()),
                    ));
                }
                for timer in [ClassicTimer::Join, ClassicTimer::Sync] {
                    self.runtime.timers.cancel(CoordinatorTimer::Classic(id.clone(), timer));
                }
            }
        }
    }

    /// Starts the timers of a partition's groups after loading. Each timer restarts with its full
    /// duration, because the log does not record the time that elapsed on the previous coordinator.
    pub(super) fn start_timers(
        &mut self,
        shard_id: TopicPartition,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let (mut classic, mut consumer, mut share) = (Vec::new(), Vec::new(), Vec::new());
        let assignment_times = std::mem::take(&mut self.shard_mut(shard_id).assignment_times);
        for (id, group) in self.shard_mut(shard_id).groups.iter_mut() {
            match group {
                Group::Classic(group) => classic.push((id.clone(), group.timers_after_load())),
                Group::Consumer(group) => {
                    if let Some(assigned) = assignment_times.get(id) {
                        // The previous coordinator's clock may have been ahead of this one.
                        let shift = assigned.0.saturating_sub(ctx.wall().0).saturating_mul(1_000);
                        group.assigned_at = ctx.mono().0.checked_add_signed(shift).map(Instant);
                    }
                    group.date_resolution(None, ctx.mono(), ctx.wall());
                    consumer.push((id.clone(), group.timers_after_load(ctx.environment(id))));
                }
                Group::Share(group) => {
                    group.postpone_initializations(ctx.mono());
                    share.extend(group.members.keys().map(|member| (id.clone(), member.clone())));
                }
            }
        }
        for (id, member) in share {
            self.restart_share_session(&id, &member, ctx);
        }
        for (id, updates) in classic {
            self.update_classic_timers(&id, updates, ctx);
        }
        for (id, updates) in consumer {
            self.update_timers(&id, updates, ctx);
        }
    }

    /// Deletes the offsets that are older than `offsets.retention.minutes`, and the groups that
    /// have no members or offsets left.
    fn expire_offsets(&mut self, ctx: &mut CoordinatorContext<'_, '_>) {
        let next = ctx.mono().plus(ctx.config.offsets_retention_check_interval);
        self.runtime.timers.set(CoordinatorTimer::OffsetExpiry, next, ctx.causal_context());
        for shard_id in self.loaded_shards(ctx) {
            self.expire_offsets_in(shard_id, ctx);
        }
    }

    fn loaded_shards(&self, ctx: &CoordinatorContext<'_, '_>) -> Vec<TopicPartition> {
        let Some((topic, _)) = ctx.offsets_topic else { return Vec::new() };
        self.runtime
            .active_shards()
            .map(|(partition, _)| TopicPartition::new(topic, partition))
            .collect()
    }

    fn expire_offsets_in(
        &mut self,
        shard_id: TopicPartition,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let retention = Duration::from_secs(u64::from(ctx.config.offsets_retention_minutes) * 60);
        let (rule, now) = (ctx.variants.offset_expiry, ctx.wall());
        let no_offsets = GroupOffsets::default();
        let shard = self.shard_mut(shard_id);
        let mut tombstones = Vec::new();
        let ids: SortedSet<&GroupId> = shard.groups.keys().chain(shard.offsets.keys()).collect();
        for id in ids {
            let (group, offsets) =
                (shard.groups.get(id), shard.offsets.get(id).unwrap_or(&no_offsets));
            let is_subscribed =
                |topic: &str| group.is_some_and(|group| group.is_subscribed_to(topic));
            let base = group.map_or(ExpirationBase::SinceCommit, Group::expiration_base);
            let mut expired = offsets.expired(rule, is_subscribed, base, now, retention);
            let pending = shard.pending_partitions(id);
            expired.retain(|(partition, _)| !pending.contains(&partition));
            let is_group_expired = pending.is_empty()
                && expired.len() == offsets.len()
                && group.is_none_or(Group::is_abandoned);
            for (named, offset) in expired {
                let partition = ctx.topics.partition(&named.topic, named.partition);
                let fact = partition.map(|partition| GroupFact::OffsetExpired {
                    group: id.clone(),
                    partition,
                    offset,
                });
                tombstones.push((GroupRecord::Offset(id.clone(), named, None), fact));
            }
            // An empty group is deleted along with its last offset, or immediately if it has no
            // offsets.
            if is_group_expired {
                tombstones
                    .extend(Group::tombstones(id, group).into_iter().map(|record| (record, None)));
                if let Some((_, fact)) = tombstones.last_mut() {
                    *fact = Some(GroupFact::GroupDeleted { group: id.clone() });
                }
            }
        }
        self.write_tombstones(shard_id, tombstones, ctx);
    }

    /// Writes offset and group tombstones, splitting them into batches that fit within
    /// `max.message.bytes`. Each tombstone can be paired with a trace event, which is emitted when
    /// the tombstone is committed. If a write fails, the next expiry check retries the remaining
    /// tombstones.
    ///
    /// Source: Kafka's `cleanupGroupMetadata`, which is also not atomic.
    fn write_tombstones(
        &mut self,
        shard_id: TopicPartition,
        tombstones: Vec<(GroupRecord, Option<GroupFact>)>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let mut tombstones = VecDeque::from(tombstones);
        while !tombstones.is_empty() {
            let count =
                self.count_that_fits(shard_id, tombstones.iter().map(|(record, _)| record), ctx);
            let (records, facts): (Vec<_>, Vec<_>) = tombstones.drain(..count).unzip();
            let Ok(end) = self.append(shard_id, &records, ctx) else { return };
            let facts: Vec<GroupFact> = facts.into_iter().flatten().collect();
            // Remove the group before its tombstone is committed, so that a member that joins in
            // the meantime creates a new group.
            for fact in &facts {
                if let GroupFact::GroupDeleted { group: id } = fact
                    && let Some(group) = self.shard_mut(shard_id).groups.remove(id)
                {
                    self.cancel_timers(id, &group);
                }
            }
            self.delay_until_committed(
                shard_id,
                end,
                OnCommit::Offsets { records, facts, reply: None },
                ctx,
            );
        }
    }

    /// Deletes the committed offsets of a deleted topic, so that consumers of a recreated topic do
    /// not resume from the old offsets.
    pub fn delete_topic_offsets(
        &mut self,
        topic: &str,
        partitions: &[TopicPartition],
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        for shard_id in self.loaded_shards(ctx) {
            let mut tombstones = Vec::new();
            let shard = self.shard_mut(shard_id);
            let ids: SortedSet<&GroupId> =
                shard.groups.keys().chain(shard.offsets.keys()).collect();
            for id in ids {
                // Match by name, because offsets are keyed by topic name.
                for named in
                    shard.partitions_with_offset(id).into_iter().filter(|it| it.topic == topic)
                {
                    let deleted =
                        partitions.iter().find(|partition| partition.partition == named.partition);
                    let fact = deleted.map(|partition| GroupFact::OffsetDeleted {
                        group: id.clone(),
                        partition: *partition,
                    });
                    tombstones.push((GroupRecord::Offset(id.clone(), named.clone(), None), fact));
                }
            }
            self.write_tombstones(shard_id, tombstones, ctx);
        }
    }

    /// Moves the start of each assignment interval, which is the only timer of a group that uses
    /// the wall clock.
    pub(crate) fn apply_jump(&mut self, jump: ClockJump) {
        let groups = self.runtime.shards.values_mut().flat_map(|shard| shard.groups.values_mut());
        let times = groups.filter_map(|group| match group {
            Group::Classic(_) => None,
            Group::Consumer(group) => group.assigned_at.as_mut(),
            Group::Share(group) => group.assigned_at.as_mut(),
        });
        times.for_each(|at| jump.apply(at));
    }

    pub(crate) fn skip_idle(
        &mut self,
        config: &BrokerConfig,
        rule: OffsetExpiry,
        skip: &mut IdleSkip,
    ) {
        self.runtime.timers.update_all(|timer, at, renewal| match timer {
            CoordinatorTimer::Classic(_, ClassicTimer::Session(_))
            | CoordinatorTimer::Session(..)
            | CoordinatorTimer::ShareSession(..) => skip.postpone_session(at, renewal),
            CoordinatorTimer::OffsetExpiry => {
                skip.periodic(at, config.offsets_retention_check_interval);
            }
            _ => skip.require(false),
        });
        for shard in self.runtime.shards.values_mut().map(|shard| &mut **shard) {
            for (id, offsets) in shard.offsets.iter_mut() {
                // An offset that was committed after the last traffic is being auto-committed, so
                // the skipped commits renew it.
                for (partition, offset) in offsets
                    .stored
                    .iter_mut()
                    .filter(|(_, it)| it.committed_at > skip.last.traffic_wall)
                {
                    offset.committed_at = offset.committed_at.plus(skip.end.since(skip.start));
                    let is_classic = matches!(
                        shard.groups.get(id),
                        Some(group @ Group::Classic(_)) if group.is_subscribed_to(&partition.topic)
                    );
                    if !is_classic || rule == OffsetExpiry::PerCommit {
                        // The next coordinator would read the commit time from the log, so limit
                        // its error to 1% of the retention.
                        skip.max_length = Duration::from_millis(
                            u64::from(config.offsets_retention_minutes) * 600,
                        )
                        .max(config.offsets_retention_check_interval);
                    }
                }
            }
        }
        // The first heartbeat after this time can find other topics, so it must be simulated.
        for group in self.runtime.shards.values().flat_map(|shard| shard.groups.values()) {
            if let Group::Consumer(group) = group
                && let Some(at) = group.next_pattern_refresh(config)
            {
                skip.require(skip.start < at);
                skip.max_length = skip.max_length.min(at.since(skip.start));
            }
        }
    }
}
