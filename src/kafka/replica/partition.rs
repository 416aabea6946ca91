//! A partition replica, which consists of a log, a high watermark and a role.
//!
//! A replica that has just been created or loaded from disk is idle until the metadata makes it a
//! leader or a follower. Every change of leader comes with a new leader epoch, and the replica
//! ignores metadata that is older than its current state.
//!
//! ```text
//!            become_leader                 become_follower
//!   Idle ───────────────────► Leader ◄──────────────────────► Follower
//!    ▲  └──────── become_follower ─────────────────────────────▲ │
//!    └───────────── resign (no longer assigned here) ────────────┘
//!   any ── become_offline (disk failure) ──► Offline, until the process restarts
//! ```
//!
//! Invariant: log start offset ≤ high watermark ≤ log end offset. The leader epoch and the
//! partition epoch never decrease.
//!
//! Source: Kafka's `Partition` (`makeLeader`, `makeFollower`).

use std::sync::Arc;

use super::follower::Follower;
use super::isr::Isr;
use super::leader::Leader;
use super::purgatory::Watchers;
use super::{Membership, ReplicaSetup};
use crate::log::PartitionLog;
use tribunal_model::config::{TopicConfig, Truncation};
use tribunal_model::context::Context;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{PartitionFacts, ReplicaFact, TruncationReason};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, PartitionEpoch, Step, TopicPartition};
use tribunal_model::internal::Repair;

/// One broker's replica of a partition.
#[derive(Clone, Debug)]
pub struct Partition {
    pub(super) setup: Arc<ReplicaSetup>,
    pub(super) log: PartitionLog,
    pub(super) high_watermark: Offset,
    /// The last stable offset that was most recently reported in a
    /// [`ReplicaFact::StableOffsetHeld`] event.
    pub(super) reported_lso: Option<Offset>,
    pub(super) epoch: Option<LeaderEpoch>,
    pub(super) partition_epoch: PartitionEpoch,
    pub(super) replicas: Vec<BrokerId>,
    pub(super) role: Role,
    /// The delayed requests that are waiting on this partition.
    pub waiting: Watchers,
}

/// The role of a replica.
#[derive(Clone, Debug)]
pub enum Role {
    /// The metadata has not assigned a role to the replica.
    Idle,
    /// The replica accepts appends and serves fetches.
    Leader(Leader),
    /// The replica fetches records from the leader.
    Follower(Follower),
    /// The replica's disk has failed.
    Offline,
}

/// The effects of a role change on delayed requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RoleChange {
    /// The event that reported the replica's new role or epoch, if any. Delayed fetches must be
    /// rechecked whenever the role or the epoch changes.
    pub announced: Option<Step>,
    /// Whether the replica has lost the leadership, in which case delayed Produce requests can no
    /// longer succeed.
    pub stopped_leading: bool,
    /// The event that reported an advance of the high watermark, if the role change caused one.
    pub high_watermark: Option<Step>,
}

impl Partition {
    /// Creates an idle replica for `log`. The high watermark is clamped to the log's offset range.
    #[must_use]
    pub fn new(setup: Arc<ReplicaSetup>, log: PartitionLog, high_watermark: Offset) -> Self {
        // The high watermark checkpoint is written independently of the log, so after a crash it
        // may lie outside the log (`UnifiedLog.updateHighWatermark`).
        let high_watermark = high_watermark.clamp(log.start_offset(), log.end_offset());
        Self {
            setup,
            log,
            high_watermark,
            epoch: None,
            partition_epoch: PartitionEpoch::default(),
            replicas: Vec::new(),
            role: Role::Idle,
            reported_lso: None,
            waiting: Watchers::default(),
        }
    }

    /// Makes this replica the leader, or updates the ISR if it is already the leader in this epoch.
    ///
    /// A new leader persists its epoch before the first append (KAFKA-7415), and does not know the
    /// followers' offsets until they fetch. Metadata that is older than the replica's current state
    /// is ignored.
    pub fn become_leader(
        &mut self,
        state: &PartitionFacts,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> RoleChange {
        // An AlterPartition response also updates the partition epoch, and that response may arrive
        // before the metadata record (`Partition.makeLeader`).
        if self.is_offline() || state.partition_epoch < self.partition_epoch {
            return RoleChange::default();
        }
        if self.epoch == Some(state.epoch) {
            return self.update_leader_state(state, members, cx);
        }
        assert!(
            self.epoch.is_none_or(|epoch| state.epoch > epoch),
            "a partition's leader epoch must not decrease"
        );
        if let Err(fault) = self.log.start_epoch(state.epoch, cx) {
            return self.become_offline(&fault, cx);
        }
        self.log.assert_producer_state();
        // If epochs were skipped, other brokers may have led in between, and the followers may have
        // truncated their logs to match those leaders. Kafka still keeps the followers' progress.
        let led_before = !cx.is_repaired(Repair::ResetFollowerProgress)
            || self.epoch.is_some_and(|before| before.next() == state.epoch);
        let before = match &self.role {
            Role::Leader(leader) => Some(leader).filter(|_| led_before),
            Role::Idle | Role::Follower(_) | Role::Offline => None,
        };
        let leader = Leader::new(self.setup.me, state, self.log.end_offset(), before, cx.mono());
        self.apply_state(state);
        self.role = Role::Leader(leader);
        self.assert_leader();
        let role_changed = cx.emit(ReplicaFact::BecameLeader {
            partition: self.partition(),
            epoch: state.epoch,
            end: self.log.end_offset(),
            high_watermark: self.high_watermark,
            isr: state.isr,
        });
        // If the leader is the only ISR member, it cannot rely on a follower fetch to advance the
        // high watermark.
        let high_watermark = self.advance_high_watermark(members, cx);
        RoleChange { announced: Some(role_changed), stopped_leading: false, high_watermark }
    }

    // ANCHOR: become-follower
    /// Makes this replica a follower of `now.leader`. If the partition has no leader, the replica
    /// waits until one is elected.
    ///
    /// With the old protocol (`truncation = high-watermark`), a follower of a new leader first
    /// truncates its log to its own high watermark.
    pub fn become_follower(&mut self, state: &PartitionFacts, cx: &mut Context<'_>) -> RoleChange {
        if self.is_offline() || state.partition_epoch < self.partition_epoch {
            return RoleChange::default();
        }
        let (stopped_leading, last_leader) = match &self.role {
            Role::Follower(follower) => (false, follower.last_leader),
            Role::Leader(_) => (true, None),
            Role::Idle | Role::Offline => (false, None),
        };
        let is_new_epoch = self.epoch != Some(state.epoch);
        assert!(
            is_new_epoch || !stopped_leading,
            "a leader can become a follower only in a new epoch"
        );
        // Always apply the new partition state, because a reassignment may have changed the
        // replicas. Fetching restarts only when the leader epoch changes, regardless of whether the
        // leader is a different broker (`Partition.makeFollower`).
        self.apply_state(state);
        if !is_new_epoch {
            return RoleChange::default();
        }
        self.log.assert_producer_state();
        self.role = Role::Follower(Follower {
            leader: state.leader,
            last_leader: state.leader.or(last_leader),
        });
        let role_changed = cx.emit(ReplicaFact::BecameFollower {
            partition: self.partition(),
            epoch: state.epoch,
            leader: state.leader,
            end: self.log.end_offset(),
            high_watermark: self.high_watermark,
        });
        // Before KIP-101, a follower truncated its log only when it started following a different
        // broker (`ReplicaManager.makeFollowers`).
        let has_new_leader = state.leader.is_some() && state.leader != last_leader;
        if has_new_leader && self.setup.variants.truncation == Truncation::HighWatermark {
            self.truncate(self.high_watermark, TruncationReason::HighWatermark, cx);
        }
        RoleChange { announced: Some(role_changed), stopped_leading, high_watermark: None }
    }
    // ANCHOR_END: become-follower

    /// Makes the replica idle, because the partition has moved to other brokers or its topic has
    /// been deleted.
    ///
    /// The log is deleted along with the replica. If the partition is later assigned to this broker
    /// again, the new replica starts with an empty log.
    pub fn resign(&mut self, state: Option<&PartitionFacts>, cx: &mut Context<'_>) {
        let epoch = state
            .map(|state| state.epoch)
            .or(self.epoch)
            .filter(|_| !matches!(self.role, Role::Idle));
        self.role = Role::Idle;
        if let Some(epoch) = epoch {
            cx.emit(ReplicaFact::ReplicaResigned { partition: self.partition(), epoch });
        }
    }

    /// Deletes the replica's log from disk.
    pub fn delete_log(self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        assert!(matches!(self.role, Role::Idle), "a replica must resign before its log is deleted");
        self.log.delete(cx)
    }

    /// Takes the replica offline after a disk failure. The broker then takes the other replicas in
    /// the same log directory offline and completes their delayed requests.
    pub fn become_offline(&mut self, fault: &StorageError, cx: &mut Context<'_>) -> RoleChange {
        if self.is_offline() {
            return RoleChange::default();
        }
        let stopped_leading = self.is_leader();
        self.role = Role::Offline;
        let reason = Arc::new(fault.to_string());
        let role_changed =
            cx.emit(ReplicaFact::ReplicaOffline { partition: self.partition(), why: reason });
        RoleChange { announced: Some(role_changed), stopped_leading, high_watermark: None }
    }

    #[must_use]
    pub fn partition(&self) -> TopicPartition {
        self.log.partition()
    }

    #[must_use]
    pub fn log(&self) -> &PartitionLog {
        &self.log
    }

    /// Returns this replica's high watermark. All records below the high watermark are committed.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Returns the leader epoch, or `None` if the replica has not had a role yet.
    #[must_use]
    pub fn epoch(&self) -> Option<LeaderEpoch> {
        self.epoch
    }

    /// Returns the latest partition epoch that this replica knows.
    #[must_use]
    pub fn partition_epoch(&self) -> PartitionEpoch {
        self.partition_epoch
    }

    #[must_use]
    pub fn role(&self) -> &Role {
        &self.role
    }

    #[must_use]
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Returns the leader that this replica is following, if any.
    #[must_use]
    pub fn followed_leader(&self) -> Option<BrokerId> {
        match &self.role {
            Role::Follower(follower) => follower.leader,
            Role::Idle | Role::Leader(_) | Role::Offline => None,
        }
    }

    /// Applies a change to the broker configuration, such as new variants or a new
    /// `replica.lag.time.max.ms`.
    pub fn set_setup(&mut self, setup: Arc<ReplicaSetup>) {
        assert_eq!(setup.me, self.setup.me, "a replica cannot move to another broker");
        self.setup = setup;
    }

    /// Applies the topic's configuration.
    pub fn set_config(&mut self, config: TopicConfig) {
        self.log.set_config(config);
    }

    /// Returns the effective `min.insync.replicas`, which has been capped at the replication factor
    /// since KAFKA-15583. Previously, a value above the replication factor caused every `acks=all`
    /// request to be rejected.
    #[must_use]
    pub fn effective_min_isr(&self) -> usize {
        let configured =
            usize::try_from(self.log.config().min_insync_replicas).unwrap_or(usize::MAX);
        if self.setup.variants.min_isr_hw.is_on() {
            configured.min(self.replicas.len())
        } else {
            configured
        }
    }

    /// Flushes the whole log to disk. If the disk fails, the replica goes offline.
    pub fn flush(&mut self, cx: &mut Context<'_>) {
        if self.is_offline() {
            return;
        }
        if let Err(fault) = self.log.flush(cx) {
            self.become_offline(&fault, cx);
        }
    }

    /// Flushes the closed segments. If the disk fails, the replica goes offline.
    pub fn flush_closed(&mut self, cx: &mut Context<'_>) {
        if let Err(fault) = self.log.flush_closed(cx) {
            self.become_offline(&fault, cx);
        }
    }

    #[must_use]
    pub fn is_offline(&self) -> bool {
        matches!(self.role, Role::Offline)
    }

    /// Truncates the log to `to`. If necessary, the high watermark is lowered first, so that it
    /// never exceeds the log end offset. If `to` is below the log start offset, resets the log to
    /// start at `to`.
    pub(super) fn truncate(&mut self, to: Offset, reason: TruncationReason, cx: &mut Context<'_>) {
        assert!(!self.is_leader(), "a leader must not truncate its log");
        let end = if to < self.log.start_offset() { to } else { self.log.end_after_truncation(to) };
        self.set_follower_high_watermark(self.high_watermark.min(to).min(end), cx);
        let is_below_start = to < self.log.start_offset();
        let truncated = if is_below_start {
            self.log.restart_at(to, cx)
        } else {
            self.log.truncate_to(to, reason, cx)
        };
        if let Err(fault) = truncated {
            self.become_offline(&fault, cx);
        }
        self.assert_offsets();
    }

    /// Returns the log's error code unchanged, and takes the replica offline if the code indicates
    /// a disk failure.
    pub(super) fn handle_log_error(&mut self, code: ErrorCode, cx: &mut Context<'_>) -> ErrorCode {
        if code == ErrorCode::KafkaStorageError {
            let reason = self
                .log
                .fenced_by()
                .cloned()
                .unwrap_or_else(|| StorageError::Io(self.partition().to_string()));
            self.become_offline(&reason, cx);
        }
        code
    }

    fn apply_state(&mut self, state: &PartitionFacts) {
        assert!(
            state.partition_epoch >= self.partition_epoch,
            "a partition epoch must not decrease"
        );
        self.epoch = Some(state.epoch);
        self.partition_epoch = state.partition_epoch;
        self.replicas.clone_from(&state.replicas);
    }

    /// Applies metadata that changes the ISR or the replicas without changing the leader epoch.
    fn update_leader_state(
        &mut self,
        state: &PartitionFacts,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> RoleChange {
        // The AlterPartition response for this change can arrive first. Kafka applies the record
        // anyway, which discards a newer proposal that the controller can still accept.
        let is_known = state.partition_epoch == self.partition_epoch;
        let proposed = self.leader_state(None).ok().and_then(|leader| leader.isr.proposed);
        if is_known && (proposed.is_none() || cx.is_repaired(Repair::KeepIsrProposal)) {
            // This metadata can have fenced a follower for which the high watermark was waiting.
            let high_watermark = self.advance_high_watermark(members, cx);
            return RoleChange { high_watermark, ..RoleChange::default() };
        }
        self.apply_state(state);
        let Role::Leader(leader) = &mut self.role else {
            panic!("the leader cannot change within a leader epoch");
        };
        leader.update_followers(self.setup.me, &state.replicas);
        leader.discarded = proposed.filter(|_| is_known);
        // A newer partition epoch resolves any in-flight proposal. Either the new state includes
        // the proposal, or the controller will reject the proposal as stale (KIP-497).
        leader.isr = Isr::committed(state.isr);
        self.assert_leader();
        self.emit_isr_adopted(cx);
        RoleChange {
            high_watermark: self.advance_high_watermark(members, cx),
            ..RoleChange::default()
        }
    }
}
