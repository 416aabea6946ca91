//! Loads the share partitions that this broker leads, changes their windows, and writes the changes
//! to the share coordinator.
//!
//! Invariant: every change to a window is reported as an event, and is followed by an update of the
//! partition's lock timer.
//!
//! Source: Kafka's `SharePartitionManager` and `SharePartition`.

use std::sync::Arc;

use super::super::core::BrokerCore;
use super::ShareManager;
use super::persister::{JobOwner, Persister};
use super::window::{Lock, StateChange, Window};
use tribunal_model::config::AutoOffsetReset;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{MemberId, SettleReason, ShareFact};
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::protocol::{
    AcknowledgmentBatch, OffsetSpec, ReadShareGroupStateRequest, Response, SharePartitionKey,
    ShareState, StateBatch, WriteShareGroupStateRequest,
};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Instant, Timers};

/// A share partition whose state has been loaded.
#[derive(Clone, Debug)]
pub(super) struct SharePartition {
    pub(super) window: Window,
    /// The leader epoch in which the state was loaded.
    leader_epoch: LeaderEpoch,
    state_epoch: i32,
}

#[derive(Clone, Debug, Default)]
pub(super) struct SharePartitions {
    pub(super) loaded: SortedMap<SharePartitionKey, SharePartition>,
    /// The ID and the leader epoch of each load that is in progress.
    loading: SortedMap<SharePartitionKey, (u64, LeaderEpoch)>,
    /// The earliest lock expiry of each share partition.
    locks: Timers<SharePartitionKey>,
    /// The latest ID of a load or a write.
    last_id: u64,
}

impl SharePartitions {
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.locks.next_deadline()
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Starts loading a share partition, unless it is already loading.
    pub(super) fn load(
        &mut self,
        key: &SharePartitionKey,
        leader_epoch: LeaderEpoch,
        persister: &mut Persister,
    ) {
        if !self.loading.contains_key(key) {
            let id = self.next_id();
            self.loading.insert(key.clone(), (id, leader_epoch));
            persister.start(
                vec![ReadShareGroupStateRequest { key: key.clone(), leader_epoch }.into()],
                JobOwner::Load(key.clone(), id),
            );
        }
    }

    pub(super) fn unload(
        &mut self,
        is_selected: impl Fn(&SharePartitionKey) -> bool,
        cx: &mut Context<'_>,
    ) {
        self.loading.retain(|key, _| !is_selected(key));
        for key in self.loaded.keys().filter(|key| is_selected(key)).cloned().collect::<Vec<_>>() {
            self.loaded.remove(&key);
            cx.emit(ShareFact::SharePartitionUnloaded {
                group: key.group.clone(),
                partition: key.partition,
            });
            self.locks.cancel(key);
        }
    }

    /// Sets the lock timer of a share partition after its window has changed.
    pub(super) fn update_timer(&mut self, key: &SharePartitionKey, cx: &Context<'_>) {
        if let Some(partition) = self.loaded.get(key) {
            partition.window.assert_invariants();
        }
        match self.loaded.get(key).and_then(|partition| partition.window.next_expiry()) {
            Some(at) if self.locks.due(key) == Some(at) => {}
            Some(at) => self.locks.set(key.clone(), at, cx.causal_context()),
            None => self.locks.cancel(key.clone()),
        }
    }
}

impl SharePartition {
    /// Advances the start offset past the records at the front of the window that are acknowledged
    /// or archived.
    pub(super) fn advance_start(&mut self, key: &SharePartitionKey, cx: &mut Context<'_>) {
        self.move_start(key, self.window.first_non_terminal(), false, cx);
    }

    pub(super) fn move_start(
        &mut self,
        key: &SharePartitionKey,
        offset: Offset,
        is_log_start: bool,
        cx: &mut Context<'_>,
    ) {
        if offset > self.window.start {
            assert!(
                is_log_start || offset <= self.window.first_non_terminal(),
                "the start offset must not pass an unfinished record that is still in the log"
            );
            self.window.advance_to(offset);
            cx.emit(ShareFact::ShareStartOffsetAdvanced {
                group: key.group.clone(),
                partition: key.partition,
                offset,
                is_log_start,
            });
        }
    }

    /// Returns the request that stores changes. The request carries the start offset from before
    /// the changes, so the stored start offset lags by one write.
    fn begin_write(
        &self,
        key: &SharePartitionKey,
        changes: Vec<StateChange>,
        delivery_limit: u16,
        cx: &mut Context<'_>,
    ) -> WriteShareGroupStateRequest {
        let update = ShareState {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start: Some(self.window.start),
            delivery_complete: self.window.delivery_complete(),
            batches: changes.iter().map(|change| change.batch).collect(),
        };
        emit_settling(key, changes, delivery_limit, cx);
        WriteShareGroupStateRequest { key: key.clone(), update }
    }
}

fn by_member_and_reason(
    changes: impl IntoIterator<Item = StateChange>,
) -> SortedMap<(MemberId, SettleReason), Vec<StateBatch>> {
    let mut grouped: SortedMap<_, Vec<StateBatch>> = SortedMap::new();
    for StateChange { member, reason, batch } in changes {
        grouped.entry((member, reason)).or_default().push(batch);
    }
    grouped
}

/// Emits one event for each combination of member and reason.
pub(super) fn emit_settled(
    key: &SharePartitionKey,
    settled: Vec<StateChange>,
    cx: &mut Context<'_>,
) {
    for ((member, reason), batches) in by_member_and_reason(settled) {
        let (group, partition) = (key.group.clone(), key.partition);
        cx.emit(ShareFact::RecordsSettled {
            group,
            partition,
            member,
            why: reason,
            batches: Arc::new(batches),
        });
    }
}

/// Emits the events for the changes in a write that is about to be sent.
fn emit_settling(
    key: &SharePartitionKey,
    changes: impl IntoIterator<Item = StateChange>,
    delivery_limit: u16,
    cx: &mut Context<'_>,
) {
    for ((member, reason), batches) in by_member_and_reason(changes) {
        let (group, partition) = (key.group.clone(), key.partition);
        cx.emit(ShareFact::SettlingStarted {
            group,
            partition,
            member,
            why: reason,
            delivery_limit,
            batches: Arc::new(batches),
        });
    }
}

impl ShareManager {
    pub(super) fn finish_load(
        &mut self,
        key: &SharePartitionKey,
        id: u64,
        mut responses: Vec<Response>,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        // The broker may have lost the leadership, and may even have started another load, since it
        // sent the request.
        let Some((_, leader_epoch)) =
            self.partitions.loading.get(key).copied().filter(|(current, _)| *current == id)
        else {
            return;
        };
        self.partitions.loading.remove(key);
        let Some(Response::ReadShareGroupState(response)) = responses.pop() else {
            unreachable!("a load sends one read request")
        };
        let loaded = response.result.map_err(client_error).and_then(|state| {
            let start = state.start.map_or_else(|| reset_offset(key, core, cx), Ok)?;
            Ok((start, *state))
        });
        let (start, ShareState { state_epoch, batches, .. }) = match loaded {
            Ok(loaded) => loaded,
            Err(code) => {
                return self.calls.values_mut().for_each(|call| call.fail_fetch(key, code, core));
            }
        };
        let mut partition =
            SharePartition { window: Window::load(start, &batches), leader_epoch, state_epoch };
        let (group, batches) = (key.group.clone(), Arc::new(batches));
        cx.emit(ShareFact::SharePartitionLoaded {
            group,
            partition: key.partition,
            epoch: leader_epoch,
            start,
            batches,
        });
        partition.advance_start(key, cx);
        partition.window.assert_invariants();
        self.partitions.loaded.insert(key.clone(), partition);
    }

    /// Applies a member's acknowledgments. Returns whether the client request `call` must wait for
    /// a write.
    pub(super) fn acknowledge(
        &mut self,
        key: &SharePartitionKey,
        (call, member): (u64, &MemberId),
        batches: &[AcknowledgmentBatch],
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) -> Result<bool, ErrorCode> {
        let (write, config) = (self.partitions.next_id(), core.share_config(&key.group));
        // Kafka returns this error even if the partition exists, for example on a new leader that
        // has not served a fetch yet.
        let partition =
            self.partitions.loaded.get_mut(key).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let lock =
            Lock { member: member.clone(), expires_at: cx.mono().plus(config.lock_duration) };
        let mut window = partition.window.clone();
        let renewed = window.acknowledge(&lock, batches, write, &config)?;
        partition.window = window;
        for (first, last) in renewed {
            let (group, member, lock) = (key.group.clone(), member.clone(), config.lock_duration);
            cx.emit(ShareFact::LocksRenewed {
                group,
                partition: key.partition,
                member,
                first,
                last,
                lock,
            });
        }
        Ok(self.write_pending(key, (write, Some(call)), member, core, cx))
    }

    pub(super) fn release_all(
        &mut self,
        key: &SharePartitionKey,
        member: &MemberId,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        let write = self.partitions.next_id();
        if let Some(partition) = self.partitions.loaded.get_mut(key) {
            partition.window.release_all(member, write, &core.share_config(&key.group));
            self.write_pending(key, (write, None), member, core, cx);
        }
    }

    /// Stores the pending states of a write that `member` caused. Returns `false` if there are
    /// none.
    fn write_pending(
        &mut self,
        key: &SharePartitionKey,
        (write, call): (u64, Option<u64>),
        member: &MemberId,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) -> bool {
        self.partitions.update_timer(key, cx);
        let Some(partition) = self.partitions.loaded.get(key) else { return false };
        let pending = partition.window.pending(write);
        if pending.is_empty() {
            return false;
        }
        let changes = pending
            .iter()
            .map(|&(reason, batch)| StateChange { member: member.clone(), reason, batch })
            .collect();
        let request =
            partition.begin_write(key, changes, core.share_config(&key.group).delivery_limit, cx);
        self.persister
            .start(vec![request.into()], JobOwner::Write { key: key.clone(), write, call });
        true
    }

    pub(super) fn expire_locks(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        while let Some((key, causal_context)) = self.partitions.locks.pop_due(cx.mono()) {
            cx.resume(causal_context);
            let write = self.partitions.next_id();
            let Some(partition) = self.partitions.loaded.get_mut(&key) else { continue };
            let config = core.share_config(&key.group);
            let expired = partition.window.expire(cx.mono(), &config);
            assert!(
                partition.window.next_expiry().is_none_or(|at| at > cx.mono()),
                "every lock that is due must expire"
            );
            if !expired.is_empty() {
                let request =
                    partition.begin_write(&key, expired.clone(), config.delivery_limit, cx);
                self.persister.start(
                    vec![request.into()],
                    JobOwner::Write { key: key.clone(), write, call: None },
                );
                emit_settled(&key, expired, cx);
            }
            self.partitions.update_timer(&key, cx);
        }
    }

    pub(super) fn finish_write(
        &mut self,
        key: &SharePartitionKey,
        (write, call): (u64, Option<u64>),
        responses: &[Response],
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) {
        let error = responses.iter().find_map(|response| response.facts().error).map(client_error);
        if let Some(partition) = self.partitions.loaded.get_mut(key) {
            match error {
                None => emit_settled(key, partition.window.commit(write), cx),
                Some(code) => {
                    let batches: Vec<StateBatch> = partition
                        .window
                        .pending(write)
                        .into_iter()
                        .map(|(_, batch)| batch)
                        .collect();
                    partition.window.roll_back(write);
                    if !batches.is_empty() {
                        let (group, batches) = (key.group.clone(), Arc::new(batches));
                        cx.emit(ShareFact::SettlingFailed {
                            group,
                            partition: key.partition,
                            code,
                            batches,
                        });
                    }
                }
            }
            assert!(
                partition.window.pending(write).is_empty(),
                "a finished write must commit or roll back all of its records"
            );
            partition.advance_start(key, cx);
            self.partitions.update_timer(key, cx);
        }
        // A newer leader, a reset or a deletion has replaced the state that this broker holds
        // (`SharePartitionManager.fencedSharePartitionHandler`).
        if let Some(
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::GroupIdNotFound
            | ErrorCode::UnknownTopicOrPartition,
        ) = error
        {
            self.partitions.unload(|other| other == key, cx);
        }
        if let Some(call) = call.and_then(|call| self.calls.get_mut(&call)) {
            call.finish_write(key.partition, error, core, cx);
        }
    }
}

/// Applies `share.auto.offset.reset`. The result is not stored until the first write, so a group
/// that has not acknowledged a record applies the policy again after a failover.
fn reset_offset(
    key: &SharePartitionKey,
    core: &BrokerCore,
    cx: &mut Context<'_>,
) -> Result<Offset, ErrorCode> {
    let replica = core.partitions.get(key.partition).ok_or(ErrorCode::NotLeaderOrFollower)?;
    let spec = match core.share_config(&key.group).auto_offset_reset {
        AutoOffsetReset::Earliest => OffsetSpec::Earliest,
        AutoOffsetReset::Latest | AutoOffsetReset::None => OffsetSpec::Latest,
        AutoOffsetReset::ByDuration(age) => OffsetSpec::Timestamp(cx.wall().minus(age)),
    };
    replica.list_offset(None, spec, cx)?.offset.ok_or(ErrorCode::OffsetNotAvailable)
}

/// Translates an error from the share coordinator into the error that a member receives
/// (`SharePartition.fetchPersisterError`).
fn client_error(code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::NotCoordinator => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::GroupIdNotFound | ErrorCode::UnknownTopicOrPartition => code,
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => {
            ErrorCode::NotLeaderOrFollower
        }
        _ => ErrorCode::UnknownServerError,
    }
}
