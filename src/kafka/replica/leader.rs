//! The leader side of replication.
//!
//! The leader appends the batches that producers send. When a follower fetches from an offset, the
//! leader treats the fetch as an acknowledgment of every record below that offset. The leader then
//! advances the high watermark to the lowest log end offset among the in-sync replicas, which
//! commits the records below that offset.
//!
//! Invariant: the high watermark never exceeds the log end offset of any member of the *maximal*
//! ISR, which is the committed ISR plus any replicas that have been proposed for it (KIP-497). The
//! high watermark never decreases while the replica remains the leader.
//!
//! Source: KIP-497, KIP-903, KIP-966 (no progress below the minimum ISR size); Kafka's
//! `Partition.appendRecordsToLeader`, `updateFollowerFetchState`, `maybeIncrementLeaderHW` and
//! `Replica`.

use bytes::Bytes;

use super::isr::{Isr, Proposal};
use super::partition::{Partition, Role};
use super::{Membership, ReplicaSetup};
use crate::log::{EndOffsetFor, TransactionEnd, WhyDropped, end_offset_for, why_dropped};
use tribunal_model::config::IsrEligibility;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Acks, PartitionFacts, ReplicaFact};
use tribunal_model::ids::{BrokerEpoch, BrokerId, BrokerSet, Offset, Step};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{FetchPartition, ReplicaState};
use tribunal_model::time::{Duration, Instant, Timestamp};

/// The state of a leader.
#[derive(Clone, Debug)]
pub struct Leader {
    /// The start offset of the current leader epoch.
    pub(super) epoch_start: Offset,
    /// The progress of every other replica, in assignment order.
    pub(super) followers: Vec<FollowerProgress>,
    pub(super) isr: Isr,
    /// A proposed ISR that the leader has discarded. Its request still blocks further proposals
    /// (`DefaultAlterPartitionManager.submit`).
    pub(super) discarded: Option<BrokerSet>,
}

/// The leader's view of a follower's progress, based on the follower's fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerProgress {
    pub broker: BrokerId,
    /// The follower's log end offset as of its last fetch, or `None` if it has not fetched from
    /// this leader yet.
    pub end: Option<Offset>,
    /// The follower's log start offset as of its last fetch.
    pub(super) log_start: Offset,
    /// The broker epoch in the follower's last fetch (KIP-903).
    pub(super) broker_epoch: Option<BrokerEpoch>,
    /// Whether the follower's last fetch had no broker epoch, and the leader accepts that.
    matches_any_epoch: bool,
    pub(super) fetched_at: Option<Instant>,
    pub(super) leader_end_at_fetch: Offset,
    /// The last time at which the follower had all of the leader's records, or `None` if it has
    /// never caught up.
    pub(super) caught_up_at: Option<Instant>,
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the batch's first record.
    pub base: Offset,
    /// The offset of the batch's last record.
    pub last: Offset,
    /// The timestamp that the leader assigned, if the topic uses `LogAppendTime`.
    pub log_append_time: Option<Timestamp>,
    /// The event that reported the append.
    pub event: Step,
    /// The event that reported the new high watermark, if the append was committed immediately. An
    /// append is committed immediately if the leader is the only member of the maximal ISR.
    pub high_watermark: Option<Step>,
}

/// The result of handling a follower's fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The event that reported an advance of the high watermark, if any.
    pub high_watermark: Option<Step>,
    /// The ISR to propose to the controller, if the follower has caught up.
    pub proposal: Option<Proposal>,
    /// Whether the follower's log start offset has advanced.
    pub log_start_moved: bool,
}

/// The replication functions that users can replace with their own implementations.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// Computes the high watermark from the leader's log end offset, the followers' progress and
    /// the set of followers to wait for. The default is [`lowest_end`].
    pub high_watermark:
        fn(leader_end: Offset, followers: &[FollowerProgress], counting: BrokerSet) -> Offset,
    /// Looks up the end offset of a leader epoch in a log. The default is [`end_offset_for`].
    pub end_offset_for: EndOffsetFor,
    /// Decides which records the log cleaner removes. The default is [`why_dropped`].
    pub why_dropped: WhyDropped,
}

impl Default for Rules {
    fn default() -> Self {
        Self { high_watermark: lowest_end, end_offset_for, why_dropped }
    }
}

/// Returns the lowest log end offset among the leader and the followers in `counting`. A follower
/// that has not fetched yet counts as being at offset 0.
#[must_use]
pub fn lowest_end(
    leader_end: Offset,
    followers: &[FollowerProgress],
    counting: BrokerSet,
) -> Offset {
    let counted = followers.iter().filter(|follower| counting.contains(follower.broker));
    counted.fold(leader_end, |lowest, follower| lowest.min(follower.end.unwrap_or(Offset::ZERO)))
}

impl Partition {
    // Tests: `tests/machines/golden/replica/high_watermark_needs_the_next_fetch.script`,
    // `tests/machines/golden/replica/maximal_isr_holds_the_high_watermark_back.script`.
    // ANCHOR: advance-high-watermark
    /// Advances the high watermark to the lowest log end offset in the maximal ISR. Returns the
    /// event if the high watermark advanced.
    ///
    /// The high watermark also waits for any caught-up replica that is eligible to join the ISR,
    /// because such a replica might otherwise never reach a moving target. The high watermark does
    /// not advance while the committed ISR is smaller than `min.insync.replicas` (KAFKA-15583).
    /// This rule guarantees that eligible leader replicas (KIP-966) have every committed record.
    pub fn advance_high_watermark(
        &mut self,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Option<Step> {
        let Role::Leader(leader) = &self.role else { return None };
        let variants = &self.setup.variants;
        let waits_for_min_isr = variants.min_isr_hw.is_on() || variants.elr.is_on();
        if waits_for_min_isr && leader.isr.committed.len() < self.effective_min_isr() {
            return None;
        }
        let (old, end) = (self.high_watermark, self.log.end_offset());
        if old == end {
            return None;
        }
        let required = leader.high_watermark_replicas(end, cx.mono(), &self.setup, members);
        let new = (self.setup.rules.high_watermark)(end, &leader.followers, required);
        assert!(new <= end, "the high watermark must not exceed the leader's log end offset");
        // The followers of a new leader may not have fetched yet. In that case, keep the current
        // high watermark instead of lowering it.
        if new <= old {
            return None;
        }
        self.high_watermark = new;
        let epoch = self.epoch.expect("a leader has an epoch");
        let advanced = cx.emit(ReplicaFact::HighWatermarkAdvanced {
            partition: self.partition(),
            old,
            new,
            epoch,
        });
        self.emit_stable_offset(cx);
        Some(advanced)
    }
    // ANCHOR_END: advance-high-watermark

    // Tests: `tests/machines/golden/replica/min_isr_is_checked_before_the_append.script`.
    // ANCHOR: append
    /// Appends a producer's batch.
    ///
    /// Returns NOT_LEADER_OR_FOLLOWER if this replica is not the leader. With `acks=all`, returns
    /// NOT_ENOUGH_REPLICAS without writing anything if the ISR is too small. Errors from the log
    /// are passed through.
    pub fn append(
        &mut self,
        batch: &Bytes,
        acks: Acks,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Result<Appended, ErrorCode> {
        let isr = self.leader_state(None)?.isr.committed;
        // Check before appending. A batch that was rejected after the append would stay in the log,
        // and the producer would still retry it.
        if acks == Acks::All && isr.len() < self.effective_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let epoch = self.epoch.expect("a leader has an epoch");
        let appended = self.log.append_as_leader(batch, epoch, cx);
        let appended = appended.map_err(|code| self.handle_log_error(code, cx))?;
        let event = cx.latest();
        // If the leader is the only replica or the only ISR member, commit the records now. The
        // leader cannot wait for a follower's fetch to trigger the commit, because that fetch may
        // never arrive.
        let high_watermark = self.advance_high_watermark(members, cx);
        Ok(Appended {
            event,
            base: appended.base,
            last: appended.last,
            log_append_time: appended.log_append_time,
            high_watermark,
        })
    }
    // ANCHOR_END: append

    /// Appends the marker that ends a producer's transaction.
    ///
    /// Returns NOT_LEADER_OR_FOLLOWER if this replica is not the leader, and NOT_ENOUGH_REPLICAS if
    /// the ISR is too small. Errors from [`PartitionLog::append_marker`](crate::log::PartitionLog)
    /// are passed through.
    pub fn append_marker(
        &mut self,
        end: TransactionEnd,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Result<Appended, ErrorCode> {
        let isr = self.leader_state(None)?.isr.committed;
        if isr.len() < self.effective_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let epoch = self.epoch.expect("a leader has an epoch");
        let appended = self.log.append_marker(end, epoch, cx);
        let appended = appended.map_err(|code| self.handle_log_error(code, cx))?;
        let event = cx.latest();
        let high_watermark = self.advance_high_watermark(members, cx);
        Ok(Appended {
            event,
            base: appended.base,
            last: appended.last,
            log_append_time: None,
            high_watermark,
        })
    }

    // ANCHOR: record-fetch
    /// Handles a follower's fetch, which acknowledges every record below its fetch offset. As a
    /// result, the high watermark may advance, and the leader may propose adding the follower to
    /// the ISR.
    ///
    /// With `isr-eligibility = broker-epoch`, returns NOT_LEADER_OR_FOLLOWER if the fetch has a
    /// stale broker epoch (KIP-903). Returns UNKNOWN_LEADER_EPOCH if the leader does not yet know
    /// that the broker is a replica.
    pub fn record_fetch(
        &mut self,
        from: ReplicaState,
        item: &FetchPartition,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Result<Progress, ErrorCode> {
        let (partition, leader_end, end) =
            (self.partition(), self.log.end_offset(), item.fetch_offset);
        assert!(
            end <= leader_end,
            "a fetch beyond the leader's log end offset must be rejected before it is recorded"
        );
        let Role::Leader(leader) = &mut self.role else {
            return Err(ErrorCode::NotLeaderOrFollower);
        };
        // The follower may have seen a newer assignment than this leader, and will retry until the
        // leader's metadata catches up.
        let follower = leader.follower_mut(from.broker).ok_or(ErrorCode::UnknownLeaderEpoch)?;
        let registered_epoch = members.unfenced_epoch(from.broker);
        let checks_epochs = self.setup.variants.isr_eligibility == IsrEligibility::BrokerEpoch;
        // A delayed fetch from before the follower restarted says nothing about the follower's
        // current log (KIP-903).
        if checks_epochs && from.epoch.is_some() && registered_epoch > from.epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let moved = follower.end != Some(end);
        // Source: `Partition.lowWatermarkIfLeader`.
        let is_first_report = follower.end.is_none();
        follower.record_fetch(end, leader_end, from.epoch, cx.mono());
        follower.matches_any_epoch =
            from.epoch.is_none() && !cx.is_repaired(Repair::RequireBrokerEpoch);
        let log_start_moved = is_first_report || item.log_start_offset > follower.log_start;
        follower.log_start = item.log_start_offset;
        if moved {
            cx.emit(ReplicaFact::FollowerProgressed { partition, follower: from.broker, end });
        }
        // Propose the ISR expansion first, as `Partition.updateFollowerFetchState` does, so that
        // the high watermark also waits for this follower.
        let proposal = self.propose_expansion(from.broker, members, cx);
        let high_watermark = if moved { self.advance_high_watermark(members, cx) } else { None };
        Ok(Progress { high_watermark, proposal, log_start_moved })
    }
    // ANCHOR_END: record-fetch

    /// Checks whether a delayed `acks=all` request can be completed. Returns the ISR once all
    /// records below the offset `required` are committed, and `None` until then.
    ///
    /// Returns NOT_ENOUGH_REPLICAS_AFTER_APPEND if the records are committed but the ISR has shrunk
    /// below `min.insync.replicas`. Returns NOT_LEADER_OR_FOLLOWER if this replica is no longer the
    /// leader.
    ///
    /// Tests: `tests/machines/golden/replica/min_isr_is_checked_again_before_the_response.script`.
    #[must_use]
    pub fn check_enough_replicas(&self, required: Offset) -> Option<Result<BrokerSet, ErrorCode>> {
        let Role::Leader(leader) = &self.role else {
            return Some(Err(ErrorCode::NotLeaderOrFollower));
        };
        if self.high_watermark < required {
            return None;
        }
        let counted = leader.isr.required_replicas(self.setup.variants.hw_isr);
        // Check the ISR size again, because the ISR may have shrunk while the request was waiting.
        // In that case, the records are committed on fewer replicas than the topic requires, and
        // the producer decides whether to retry.
        let is_enough = counted.len() >= self.effective_min_isr();
        Some(if is_enough { Ok(counted) } else { Err(ErrorCode::NotEnoughReplicasAfterAppend) })
    }
}

impl Leader {
    /// Creates the leader state for a new epoch. Followers in the ISR initially count as caught up.
    /// A broker that was already the leader keeps the progress of its followers.
    pub(super) fn new(
        local_id: BrokerId,
        state: &PartitionFacts,
        end: Offset,
        before: Option<&Self>,
        at: Instant,
    ) -> Self {
        let followers = state.replicas.iter().filter(|replica| **replica != local_id);
        let followers = followers.map(|broker| {
            // A follower outside the ISR must fetch before it counts as caught up. Otherwise the
            // high watermark would wait for a replica that may be dead
            // (`Replica.resetReplicaState`).
            let in_sync = state.isr.contains(*broker).then_some(at);
            match before.and_then(|leader| leader.follower(*broker)) {
                Some(existing) => FollowerProgress {
                    caught_up_at: in_sync,
                    fetched_at: in_sync,
                    leader_end_at_fetch: end,
                    ..*existing
                },
                None => {
                    FollowerProgress { caught_up_at: in_sync, ..FollowerProgress::unknown(*broker) }
                }
            }
        });
        Self {
            epoch_start: end,
            followers: followers.collect(),
            isr: Isr::committed(state.isr),
            discarded: None,
        }
    }

    #[must_use]
    pub fn follower(&self, broker: BrokerId) -> Option<&FollowerProgress> {
        self.followers.iter().find(|follower| follower.broker == broker)
    }

    /// Returns the leader's view of the ISR.
    #[must_use]
    pub fn isr(&self) -> &Isr {
        &self.isr
    }

    pub(super) fn follower_mut(&mut self, broker: BrokerId) -> Option<&mut FollowerProgress> {
        self.followers.iter_mut().find(|follower| follower.broker == broker)
    }

    /// Updates the list of followers after a reassignment, and keeps the progress of the followers
    /// that remain.
    pub(super) fn update_followers(&mut self, local_id: BrokerId, replicas: &[BrokerId]) {
        self.followers.retain(|follower| replicas.contains(&follower.broker));
        for broker in replicas {
            if *broker != local_id && self.follower(*broker).is_none() {
                self.followers.push(FollowerProgress::unknown(*broker));
            }
        }
    }

    /// Returns the replicas that determine the high watermark: the ISR members and any caught-up
    /// replicas that are eligible to join the ISR.
    fn high_watermark_replicas(
        &self,
        end: Offset,
        now: Instant,
        setup: &ReplicaSetup,
        members: &Membership,
    ) -> BrokerSet {
        let (lag_max, eligibility) = (setup.lag_time_max, setup.variants.isr_eligibility);
        let counted = self.isr.required_replicas(setup.variants.hw_isr);
        assert!(
            counted.is_superset(self.isr.committed),
            "the high watermark must wait for every member of the committed ISR"
        );
        let joining = self.followers.iter().filter(|follower| {
            let is_outside_isr = !counted.contains(follower.broker);
            is_outside_isr
                && follower.is_caught_up(end, now, lag_max)
                && follower.may_join(members, eligibility)
        });
        joining.map(|follower| follower.broker).fold(counted, BrokerSet::with)
    }
}

impl FollowerProgress {
    fn unknown(broker: BrokerId) -> Self {
        Self {
            broker,
            end: None,
            log_start: Offset::ZERO,
            broker_epoch: None,
            matches_any_epoch: false,
            fetched_at: None,
            leader_end_at_fetch: Offset::ZERO,
            caught_up_at: None,
        }
    }

    /// Records a fetch at offset `end`.
    ///
    /// The follower counts as caught up at the current time if it has reached the leader's log end
    /// offset. If the follower has only reached the leader's log end offset as of the previous
    /// fetch, the time of that fetch becomes its last caught-up time. This rule prevents a steady
    /// stream of appends from making a healthy follower appear to lag.
    pub(super) fn record_fetch(
        &mut self,
        end: Offset,
        leader_end: Offset,
        epoch: Option<BrokerEpoch>,
        now: Instant,
    ) {
        if end >= leader_end {
            self.caught_up_at = self.caught_up_at.max(Some(now));
        } else if self.fetched_at.is_some() && end >= self.leader_end_at_fetch {
            self.caught_up_at = self.caught_up_at.max(self.fetched_at);
        }
        self.end = Some(end);
        self.broker_epoch = epoch;
        self.fetched_at = Some(now);
        self.leader_end_at_fetch = self.leader_end_at_fetch.max(leader_end);
    }

    /// Returns whether the follower has all of the leader's records, or was caught up within the
    /// last `lag_max` (`replica.lag.time.max.ms`).
    pub(super) fn is_caught_up(&self, leader_end: Offset, now: Instant, lag_max: Duration) -> bool {
        self.end == Some(leader_end) || self.caught_up_at.is_some_and(|at| now.since(at) <= lag_max)
    }

    /// Returns whether the follower is eligible to join the ISR. The broker must be registered and
    /// unfenced (KIP-841), and must fetch with its current broker epoch (KIP-903). The
    /// `isr-eligibility` values that model older Kafka releases apply fewer checks.
    ///
    /// For compatibility with brokers that predate KIP-903, a fetch without a broker epoch matches
    /// every registration. A broker sends such fetches until it has registered.
    pub(super) fn may_join(&self, members: &Membership, eligibility: IsrEligibility) -> bool {
        match eligibility {
            IsrEligibility::Any => true,
            IsrEligibility::NotFenced => members.is_alive(self.broker),
            IsrEligibility::BrokerEpoch if self.matches_any_epoch => members.is_alive(self.broker),
            IsrEligibility::BrokerEpoch => {
                self.broker_epoch.is_some()
                    && members.unfenced_epoch(self.broker) == self.broker_epoch
            }
        }
    }
}
