//! The share coordinator, which stores the delivery state of share partitions in
//! `__share_group_state` (KIP-932).
//!
//! Each share partition hashes to one partition of the internal topic, and the leader of that
//! partition is its share coordinator. The group coordinator initializes and deletes the state. The
//! leader of the topic partition reads the state when it starts to serve a share group, and then
//! writes each acknowledgment and each expired lock.
//!
//! Two epochs fence stale writers. A read raises the *leader epoch*, so a former partition leader
//! cannot write after its successor has read the state. An initialization raises the *state epoch*,
//! so no leader can write state from before a reset.
//!
//! Invariant: a response is sent only after the records that it depends on are committed.
//!
//! Source: Kafka's `ShareCoordinatorService` and `ShareCoordinatorShard`.
//!
//! Kafka differs: Kafka periodically writes snapshots and deletes the records before them. This
//! coordinator keeps all records, so the topic grows with the number of acknowledgments.
//!
//! Tests: simulated runs in `tests/runs/clients/share_groups.rs`; behavior recorded from Apache
//! Kafka in `tests/clients/share`.

mod state;

use std::sync::Arc;

use super::context::CoordinatorContext;
use super::runtime::{self, LoadStatus, PendingReply, Runtime, RuntimeTimer};
use crate::replica::Partition;
pub use state::coordinator_key;
use state::{ShareShard, ShareWrite, StateRecord};
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{SHARE_STATE_TOPIC, ShareFact, offsets_partition};
use tribunal_model::ids::{LeaderEpoch, TopicId, TopicPartition};
use tribunal_model::protocol::{
    DeleteShareGroupStateResponse, InitializeShareGroupStateResponse, ReadShareGroupStateResponse,
    ReadShareGroupStateSummaryResponse, Request, Response, SharePartitionKey, ShareState,
    WriteShareGroupStateResponse,
};
use tribunal_model::time::Instant;

/// The share coordinator of one broker.
#[derive(Clone, Debug, Default)]
pub struct ShareCoordinator {
    runtime: Runtime<ShareShard>,
}

impl ShareCoordinator {
    /// Returns the time at which [`ShareCoordinator::handle_deadline`] must be called next.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.runtime.timers.next_deadline()
    }

    /// Starts loading a partition of `__share_group_state` after this broker has become its leader.
    pub fn become_leader(
        &mut self,
        partition: TopicPartition,
        epoch: LeaderEpoch,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        if !self.runtime.coordinates(partition, epoch) {
            self.resign(partition, ctx);
            self.runtime.begin_load(partition, epoch, ShareShard::default(), ctx);
        }
    }

    /// Unloads a partition of `__share_group_state` after its leader or leader epoch has changed.
    pub fn resign(&mut self, partition: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        let Some((_, abandoned)) = self.runtime.unload(partition) else { return };
        for reply in abandoned.into_iter().filter_map(|write| write.on_commit.reply) {
            ctx.reply(reply.reply_to, reply.request.refused(ErrorCode::NotCoordinator));
        }
        ctx.emit(ShareFact::ShareCoordinatorUnloaded { partition });
    }

    pub fn handle_deadline(&mut self, ctx: &mut CoordinatorContext<'_, '_>) {
        while let Some((timer, causal_context)) = self.runtime.timers.pop_due(ctx.mono()) {
            ctx.resume(causal_context);
            match timer {
                RuntimeTimer::Load(index) => {
                    if let Some(topic) = ctx.image.topic_by_name(SHARE_STATE_TOPIC) {
                        self.load(TopicPartition::new(topic.id, index), ctx);
                    }
                }
                // The records stay in the log, so the write still takes effect if they are
                // committed later.
                RuntimeTimer::Commit(number) => {
                    if let Some(reply) = self
                        .runtime
                        .writes
                        .get_mut(&number)
                        .and_then(|write| write.on_commit.reply.take())
                    {
                        ctx.reply(
                            reply.reply_to,
                            reply.request.refused(ErrorCode::CoordinatorNotAvailable),
                        );
                    }
                }
            }
        }
    }

    fn load(&mut self, partition: TopicPartition, ctx: &mut CoordinatorContext<'_, '_>) {
        match self.runtime.load(partition, ctx) {
            LoadStatus::InProgress => {}
            LoadStatus::Unreadable => self.resign(partition, ctx),
            LoadStatus::Complete => {
                let Some(shard) = self.runtime.shards.get(&partition.partition) else { return };
                let share_partitions = u32::try_from(shard.states.len()).unwrap_or(u32::MAX);
                ctx.emit(ShareFact::ShareCoordinatorLoaded {
                    partition,
                    epoch: shard.epoch,
                    share_partitions,
                });
            }
        }
    }

    /// Completes the committed writes. The broker must call this method whenever the high watermark
    /// of a `__share_group_state` partition advances.
    pub fn complete_committed_writes(
        &mut self,
        partition: TopicPartition,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let Some(high_watermark) = ctx.partitions.get(partition).map(Partition::high_watermark)
        else {
            return;
        };
        for number in self.runtime.committed_writes(partition, high_watermark) {
            let Some(ShareWrite { fact, reply }) =
                self.runtime.take_committed(number, ctx).map(|write| write.on_commit)
            else {
                continue;
            };
            if let Some(fact) = fact {
                ctx.emit(fact);
            }
            if let Some(reply) = reply {
                ctx.reply(reply.reply_to, reply.response);
            }
        }
        if self.runtime.is_load_committed(partition, high_watermark) {
            self.load(partition, ctx);
        }
    }

    /// Handles a request from a group coordinator or a partition leader.
    pub fn handle(
        &mut self,
        request: &Request,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        if let Err(code) = self.try_handle(request, reply_to, ctx) {
            ctx.reply(reply_to, request.refused(code));
        }
    }

    fn try_handle(
        &mut self,
        request: &Request,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let key =
            key_of(request).expect("the router passes only requests for the share coordinator");
        let (topic, partitions) =
            ctx.topics.topic(SHARE_STATE_TOPIC).ok_or(ErrorCode::NotCoordinator)?;
        let shard_id =
            TopicPartition::new(topic, offsets_partition(&coordinator_key(key), partitions));
        self.runtime.ensure_active(shard_id.partition)?;
        if ctx.image.partition(key.partition).is_none()
            && !matches!(request, Request::DeleteShareGroupState(_))
        {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        let state =
            self.runtime.shards.get(&shard_id.partition).and_then(|shard| shard.states.get(key));
        let (record, response) = decide(request, state)?;
        if let (Some(old), Some(StateRecord::Snapshot(new) | StateRecord::Update(new))) =
            (state, &record)
        {
            assert!(
                new.leader_epoch >= old.leader_epoch,
                "a former leader must not write share state"
            );
            assert!(new.state_epoch >= old.state_epoch, "a state epoch must not decrease");
        }
        self.write(
            shard_id,
            key,
            record,
            Some(PendingReply { reply_to, response, request: request.clone() }),
            ctx,
        )
    }

    /// Appends and applies a record, if there is one, and sends the reply once the whole log is
    /// committed.
    fn write(
        &mut self,
        shard_id: TopicPartition,
        key: &SharePartitionKey,
        record: Option<StateRecord>,
        reply: Option<PendingReply>,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        let shard =
            self.runtime.shards.get_mut(&shard_id.partition).ok_or(ErrorCode::NotCoordinator)?;
        if let Some(record) = &record {
            runtime::append(shard_id, [record.encode(key)], ctx)?;
            let stored_start = shard.states.get(key).and_then(|state| state.start);
            shard.apply(key, record);
            if let (StateRecord::Update(ShareState { start: Some(to), .. }), Some(from)) =
                (record, stored_start)
                && *to < from
            {
                ctx.emit(ShareFact::ShareStartOffsetMovedBack {
                    group: key.group.clone(),
                    partition: key.partition,
                    from,
                    to: *to,
                });
            }
        }
        let end = ctx.partitions.get(shard_id).ok_or(ErrorCode::NotCoordinator)?.log().end_offset();
        let fact = record.and_then(|record| record_fact(key, record));
        self.runtime.delay_until_committed(
            shard_id,
            end,
            ShareWrite { fact, reply },
            ctx.config.share_write_timeout,
            ctx,
        );
        self.complete_committed_writes(shard_id, ctx);
        Ok(())
    }

    /// Deletes the state of all share partitions of a deleted topic.
    pub fn delete_topic(&mut self, topic: TopicId, ctx: &mut CoordinatorContext<'_, '_>) {
        let Some((state_topic, _)) = ctx.topics.topic(SHARE_STATE_TOPIC) else { return };
        let keys = self
            .runtime
            .active_shards()
            .flat_map(|(index, shard)| shard.states.keys().map(move |key| (index, key.clone())));
        for (index, key) in keys.filter(|(_, key)| key.partition.topic == topic).collect::<Vec<_>>()
        {
            // State that remains after a failed write is harmless, because topic IDs are never
            // reused.
            let _ = self.write(
                TopicPartition::new(state_topic, index),
                &key,
                Some(StateRecord::Tombstone),
                None,
                ctx,
            );
        }
    }
}

/// Returns the share partition of a request for the share coordinator, or `None` for any other
/// request.
#[must_use]
pub fn key_of(request: &Request) -> Option<&SharePartitionKey> {
    match request {
        Request::InitializeShareGroupState(request) => Some(&request.key),
        Request::ReadShareGroupState(request) => Some(&request.key),
        Request::WriteShareGroupState(request) => Some(&request.key),
        Request::DeleteShareGroupState(request) => Some(&request.key),
        Request::ReadShareGroupStateSummary(request) => Some(&request.key),
        _ => None,
    }
}

/// Returns the record to write for a request, if any, and the response. `state` is the current
/// state of the share partition.
fn decide(
    request: &Request,
    state: Option<&ShareState>,
) -> Result<(Option<StateRecord>, Response), ErrorCode> {
    let fenced = |leader_epoch: LeaderEpoch| match state {
        None => Err(ErrorCode::InvalidRequest),
        Some(state) if state.leader_epoch > leader_epoch => Err(ErrorCode::FencedLeaderEpoch),
        Some(state) => Ok(state),
    };
    let check_state_epoch = |epoch: i32| {
        if state.is_some_and(|state| state.state_epoch > epoch) {
            Err(ErrorCode::FencedStateEpoch)
        } else {
            Ok(())
        }
    };
    Ok(match request {
        Request::InitializeShareGroupState(request) => {
            // As in Kafka, a late request replaces the state (see
            // `scenarios/found/late-share-initialization.toml`).
            check_state_epoch(request.state_epoch)?;
            let leader_epoch = state.map(|state| state.leader_epoch).unwrap_or_default();
            let state = ShareState {
                state_epoch: request.state_epoch,
                leader_epoch,
                start: request.start,
                ..ShareState::default()
            };
            (
                Some(StateRecord::Snapshot(state)),
                InitializeShareGroupStateResponse { error: None }.into(),
            )
        }
        Request::ReadShareGroupState(request) => {
            let state = fenced(request.leader_epoch)?;
            let update =
                ShareState { leader_epoch: request.leader_epoch, batches: Vec::new(), ..*state };
            let record =
                (state.leader_epoch < request.leader_epoch).then_some(StateRecord::Update(update));
            (record, ReadShareGroupStateResponse { result: Ok(Box::new(state.clone())) }.into())
        }
        Request::WriteShareGroupState(request) => {
            fenced(request.update.leader_epoch)?;
            check_state_epoch(request.update.state_epoch)?;
            (
                Some(StateRecord::Update(request.update.clone())),
                WriteShareGroupStateResponse { error: None }.into(),
            )
        }
        Request::DeleteShareGroupState(_) => (
            state.map(|_| StateRecord::Tombstone),
            DeleteShareGroupStateResponse { error: None }.into(),
        ),
        Request::ReadShareGroupStateSummary(_) => {
            let summary =
                state.map(|state| ShareState { batches: Vec::new(), ..*state }).unwrap_or_default();
            (None, ReadShareGroupStateSummaryResponse { result: Ok(Box::new(summary)) }.into())
        }
        other => unreachable!("the share coordinator does not handle API {}", other.api() as u8),
    })
}

fn record_fact(key: &SharePartitionKey, record: StateRecord) -> Option<ShareFact> {
    let (group, partition) = (key.group.clone(), key.partition);
    match record {
        StateRecord::Snapshot(state) => {
            Some(ShareFact::ShareStateInitialized { group, partition, start: state.start })
        }
        // An update without batches only raises the leader epoch.
        StateRecord::Update(ShareState { batches, .. }) if batches.is_empty() => None,
        StateRecord::Update(ShareState { start, batches, .. }) => {
            Some(ShareFact::ShareStateStored {
                group,
                partition,
                start: start?,
                batches: Arc::new(batches),
            })
        }
        StateRecord::Tombstone => Some(ShareFact::ShareStateDeleted { group, partition }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::ids::PartitionIndex;
    use tribunal_model::protocol::{ReadShareGroupStateRequest, WriteShareGroupStateRequest};

    #[test]
    fn fences_stale_leader_or_state_epoch() {
        let key = SharePartitionKey {
            group: Arc::default(),
            partition: TopicPartition::new(TopicId(1), PartitionIndex(0)),
        };
        let state = |epoch, state_epoch| ShareState {
            leader_epoch: LeaderEpoch(epoch),
            state_epoch,
            ..ShareState::default()
        };
        let error_of = |request: Request| decide(&request, Some(&state(2, 2))).err();
        let write =
            |update| error_of(WriteShareGroupStateRequest { key: key.clone(), update }.into());
        let read = |epoch| {
            error_of(
                ReadShareGroupStateRequest { key: key.clone(), leader_epoch: LeaderEpoch(epoch) }
                    .into(),
            )
        };
        assert_eq!([write(state(2, 2)), write(state(3, 3)), read(2), read(3)], [None; 4]);
        assert_eq!([write(state(1, 2)), read(1)], [Some(ErrorCode::FencedLeaderEpoch); 2]);
        assert_eq!(write(state(2, 1)), Some(ErrorCode::FencedStateEpoch));
    }
}
