//! A leader: appends records, takes a follower's fetch as its acknowledgement, and advances the high watermark.
//!
//! Invariant: the high watermark never exceeds the log end offset of any member of the *maximal* ISR, which is the committed ISR
//! and the replicas proposed for it (KIP-497); and it never decreases while the leader leads.
//!
//! Source: KIP-497, KIP-903, KIP-966 (no progress under min ISR); Kafka's `Partition.appendRecordsToLeader`,
//! `updateFollowerFetchState`, `maybeIncrementLeaderHW` and `Replica`.
//!
//! Called by: `broker/produce`, `broker/fetch`.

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
use tribunal_model::protocol::{FetchPartition, ReplicaState};
use tribunal_model::time::{Duration, Instant, Timestamp};

/// The state of a leader.
#[derive(Clone, Debug)]
pub struct Leader {
    /// The offset at which its leader epoch starts.
    pub(super) epoch_start: Offset,
    /// Every other replica, in the order of the assignment.
    pub(super) followers: Vec<FollowerProgress>,
    pub(super) isr: Isr,
}

/// The progress of a follower, known from its fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerProgress {
    pub broker: BrokerId,
    /// Its log end offset at its last fetch; `None` before its first fetch from this leader.
    pub end: Option<Offset>,
    /// Its log start offset at its last fetch.
    pub(super) log_start: Offset,
    /// The broker epoch of its last fetch (KIP-903).
    pub(super) broker_epoch: Option<BrokerEpoch>,
    pub(super) fetched_at: Option<Instant>,
    pub(super) leader_end_at_fetch: Offset,
    /// The last time at which it had everything that the leader had; `None` if never.
    pub(super) caught_up_at: Option<Instant>,
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the batch's first record.
    pub base: Offset,
    /// The offset of its last record.
    pub last: Offset,
    /// The timestamp that the leader assigned, with LogAppendTime.
    pub log_append_time: Option<Timestamp>,
    /// The event of the append.
    pub event: Step,
    /// The event of the high watermark, if it advanced at once because the leader is the only member of the maximal ISR.
    pub high_watermark: Option<Step>,
}

/// The result of a follower's fetch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The event that raised the high watermark.
    pub high_watermark: Option<Step>,
    /// The ISR to propose to the controller, if the follower has caught up.
    pub proposal: Option<Proposal>,
    /// The follower's log start offset has advanced.
    pub log_start_moved: bool,
}

/// The rules of replicas that an experiment can replace.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The high watermark, given the leader's log end offset, its followers and the brokers that count (not the leader itself).
    /// The default is [`lowest_end`].
    pub high_watermark: fn(leader_end: Offset, followers: &[FollowerProgress], counting: BrokerSet) -> Offset,
    /// The end offset of an epoch in a log. The default is [`end_offset_for`].
    pub end_offset_for: EndOffsetFor,
    /// What the cleaner drops. The default is [`why_dropped`].
    pub why_dropped: WhyDropped,
}

impl Default for Rules {
    fn default() -> Self {
        Self { high_watermark: lowest_end, end_offset_for, why_dropped }
    }
}

/// The lowest log end offset of the leader and the followers that count; 0 for a follower that has not fetched yet.
#[must_use]
pub fn lowest_end(leader_end: Offset, followers: &[FollowerProgress], counting: BrokerSet) -> Offset {
    let counted = followers.iter().filter(|follower| counting.contains(follower.broker));
    counted.fold(leader_end, |lowest, follower| lowest.min(follower.end.unwrap_or(Offset::ZERO)))
}

impl Partition {
    // Tests: `tests/machines/golden/replica/high_watermark_needs_the_next_fetch.script`,
    // `tests/machines/golden/replica/maximal_isr_holds_the_high_watermark_back.script`.
    // ANCHOR: advance-high-watermark
    /// Advances the high watermark to the offset up to which the whole maximal ISR has the log. Returns the event if it moved.
    ///
    /// It also waits for a caught-up replica that may join the ISR: otherwise that replica could chase the high watermark for
    /// ever. It does not advance while the committed ISR is smaller than `min.insync.replicas` (KAFKA-15583): eligible leader
    /// replicas (KIP-966) rely on having all committed records.
    pub fn advance_high_watermark(&mut self, members: &Membership, cx: &mut Context<'_>) -> Option<Step> {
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
        let counting = leader.counting(end, cx.mono(), &self.setup, members);
        let new = (self.setup.rules.high_watermark)(end, &leader.followers, counting);
        assert!(new <= end, "the high watermark never exceeds the leader's log end");
        // The followers of a new leader may not have fetched yet. The high watermark waits for them; it never decreases.
        if new <= old {
            return None;
        }
        self.high_watermark = new;
        let epoch = self.epoch.expect("a leader has an epoch");
        let advanced = cx.emit(ReplicaFact::HighWatermarkAdvanced { partition: self.partition(), old, new, epoch });
        self.tell_stable_offset(cx);
        Some(advanced)
    }
    // ANCHOR_END: advance-high-watermark

    // Tests: `tests/machines/golden/replica/min_isr_is_checked_before_the_append.script`.
    // ANCHOR: append
    /// Appends a producer's batch.
    ///
    /// Errors: NOT_LEADER_OR_FOLLOWER; NOT_ENOUGH_REPLICAS with acks=all, before anything is written; the errors of the log.
    pub fn append(&mut self, batch: &Bytes, acks: Acks, members: &Membership, cx: &mut Context<'_>) -> Result<Appended, ErrorCode> {
        let isr = self.leading(None)?.isr.committed;
        // Before the append: the producer retries, and a batch that was appended and then refused would stay in the log.
        if acks == Acks::All && isr.len() < self.effective_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let epoch = self.epoch.expect("a leader has an epoch");
        let appended = self.log.append_as_leader(batch, epoch, cx);
        let appended = appended.map_err(|code| self.refuse(code, cx))?;
        let event = cx.latest();
        // With a single replica, or an ISR of the leader alone, the append is committed at once: no fetch will follow that could
        // report it.
        let high_watermark = self.advance_high_watermark(members, cx);
        Ok(Appended { event, base: appended.base, last: appended.last, log_append_time: appended.log_append_time, high_watermark })
    }
    // ANCHOR_END: append

    /// Appends the marker that ends a producer's transaction.
    ///
    /// Errors: NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS; those of [`PartitionLog::append_marker`](crate::log::PartitionLog).
    pub fn append_marker(
        &mut self,
        end: TransactionEnd,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Result<Appended, ErrorCode> {
        let isr = self.leading(None)?.isr.committed;
        if isr.len() < self.effective_min_isr() {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let epoch = self.epoch.expect("a leader has an epoch");
        let appended = self.log.append_marker(end, epoch, cx);
        let appended = appended.map_err(|code| self.refuse(code, cx))?;
        let event = cx.latest();
        let high_watermark = self.advance_high_watermark(members, cx);
        Ok(Appended { event, base: appended.base, last: appended.last, log_append_time: None, high_watermark })
    }

    // ANCHOR: record-fetch
    /// Records a follower's fetch, which acknowledges everything below its fetch offset. The high watermark may advance, and the
    /// follower may join the ISR.
    ///
    /// Errors: NOT_LEADER_OR_FOLLOWER for an older registration than the known one (KIP-903, with `isr-eligibility =
    /// broker-epoch`); UNKNOWN_LEADER_EPOCH for a broker that is not known as a replica yet.
    pub fn record_fetch(
        &mut self,
        from: ReplicaState,
        item: &FetchPartition,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Result<Progress, ErrorCode> {
        let (partition, leader_end, end) = (self.partition(), self.log.end_offset(), item.fetch_offset);
        assert!(end <= leader_end, "a fetch beyond the leader's end is refused before it counts");
        let Role::Leader(leader) = &mut self.role else { return Err(ErrorCode::NotLeaderOrFollower) };
        // The follower may know a newer assignment than this leader. It retries until the leader knows it too.
        let follower = leader.follower_mut(from.broker).ok_or(ErrorCode::UnknownLeaderEpoch)?;
        let known = members.unfenced_epoch(from.broker);
        let checks_epochs = self.setup.variants.isr_eligibility == IsrEligibility::BrokerEpoch;
        // A delayed fetch from before the follower's restart says nothing about its present log (KIP-903).
        if checks_epochs && from.epoch.is_some() && known > from.epoch {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let moved = follower.end != Some(end);
        follower.note_fetch(end, leader_end, from.epoch, cx.mono());
        let log_start_moved = item.log_start_offset > follower.log_start;
        follower.log_start = item.log_start_offset;
        if moved {
            cx.emit(ReplicaFact::FollowerProgressed { partition, follower: from.broker, end });
        }
        // In this order, as in `Partition.updateFollowerFetchState`: once it is proposed, the high watermark waits for this
        // follower too.
        let proposal = self.propose_expansion(from.broker, members, cx);
        let high_watermark = if moved { self.advance_high_watermark(members, cx) } else { None };
        Ok(Progress { high_watermark, proposal, log_start_moved })
    }
    // ANCHOR_END: record-fetch

    /// Whether the records below `required` are committed, for a waiting request with acks=all: `None` while they are not.
    ///
    /// Errors: NOT_ENOUGH_REPLICAS_AFTER_APPEND if they are, but the ISR has shrunk below `min.insync.replicas`;
    /// NOT_LEADER_OR_FOLLOWER.
    ///
    /// Tests: `tests/machines/golden/replica/min_isr_is_checked_again_before_the_response.script`.
    #[must_use]
    pub fn commitment(&self, required: Offset) -> Option<Result<BrokerSet, ErrorCode>> {
        let Role::Leader(leader) = &self.role else { return Some(Err(ErrorCode::NotLeaderOrFollower)) };
        if self.high_watermark < required {
            return None;
        }
        let counted = leader.isr.counted(self.setup.variants.hw_isr);
        // Checked again, because the ISR may have shrunk while the request waited. The records are committed, but on fewer replicas
        // than the topic requires; the producer decides whether to retry.
        let is_enough = counted.len() >= self.effective_min_isr();
        Some(if is_enough { Ok(counted) } else { Err(ErrorCode::NotEnoughReplicasAfterAppend) })
    }
}

impl Leader {
    /// A leader at the start of its epoch. Followers in the ISR count as caught up at first; a leader that also led the epoch
    /// before keeps what it knows of them.
    ///
    /// Kafka differs: a broker that learns late of several epochs, and leads the first and the last, keeps what it knew even if
    /// another broker led in between (`Replica.resetReplicaState`). Then a follower that has truncated its log for that one is
    /// credited with records that it no longer has.
    pub(super) fn new(me: BrokerId, now: &PartitionFacts, end: Offset, before: Option<&Self>, at: Instant) -> Self {
        let followers = now.replicas.iter().filter(|replica| **replica != me);
        let followers = followers.map(|broker| {
            // A follower outside the ISR must fetch before it counts as caught up. Otherwise the high watermark would wait for a
            // replica that may be dead (`Replica.resetReplicaState`).
            let in_sync = now.isr.contains(*broker).then_some(at);
            match before.and_then(|leader| leader.follower(*broker)) {
                Some(known) => FollowerProgress { caught_up_at: in_sync, fetched_at: in_sync, leader_end_at_fetch: end, ..*known },
                None => FollowerProgress { caught_up_at: in_sync, ..FollowerProgress::unknown(*broker) },
            }
        });
        Self { epoch_start: end, followers: followers.collect(), isr: Isr::committed(now.isr) }
    }

    #[must_use]
    pub fn follower(&self, broker: BrokerId) -> Option<&FollowerProgress> {
        self.followers.iter().find(|follower| follower.broker == broker)
    }

    /// Who is in sync.
    #[must_use]
    pub fn isr(&self) -> &Isr {
        &self.isr
    }

    fn follower_mut(&mut self, broker: BrokerId) -> Option<&mut FollowerProgress> {
        self.followers.iter_mut().find(|follower| follower.broker == broker)
    }

    /// Updates the followers after a reassignment: keeps what is known of the remaining ones.
    pub(super) fn follow_replicas(&mut self, me: BrokerId, replicas: &[BrokerId]) {
        self.followers.retain(|follower| replicas.contains(&follower.broker));
        for broker in replicas {
            if *broker != me && self.follower(*broker).is_none() {
                self.followers.push(FollowerProgress::unknown(*broker));
            }
        }
    }

    /// The ISR that counts, and the replicas that have caught up and may join it.
    fn counting(&self, end: Offset, now: Instant, setup: &ReplicaSetup, members: &Membership) -> BrokerSet {
        let (lag_max, eligibility) = (setup.lag_time_max, setup.variants.isr_eligibility);
        let counted = self.isr.counted(setup.variants.hw_isr);
        let joining = self.followers.iter().filter(|follower| {
            let is_outside = !counted.contains(follower.broker);
            is_outside && follower.is_caught_up(end, now, lag_max) && follower.may_join(members, eligibility)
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
            fetched_at: None,
            leader_end_at_fetch: Offset::ZERO,
            caught_up_at: None,
        }
    }

    /// Records a fetch at `end`. The follower has caught up now if it reached the leader's log end offset. If it now reaches the
    /// end that the leader had at its last fetch, it had caught up at that time: so constant appends do not make a follower look
    /// as if it lagged.
    fn note_fetch(&mut self, end: Offset, leader_end: Offset, epoch: Option<BrokerEpoch>, now: Instant) {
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

    /// Whether it has everything that the leader has, or had so at most `lag_max` ago (`replica.lag.time.max.ms`).
    pub(super) fn is_caught_up(&self, leader_end: Offset, now: Instant, lag_max: Duration) -> bool {
        self.end == Some(leader_end) || self.caught_up_at.is_some_and(|at| now.since(at) <= lag_max)
    }

    /// Whether it may join the ISR: it is registered, not fenced (KIP-841), and fetches under its present registration (KIP-903).
    /// The older rules require less.
    ///
    /// Kafka differs: a fetch without a broker epoch, from a version before KIP-903, also qualifies there. Here every broker
    /// sends its epoch as soon as it has one, and a fetch from before that does not qualify.
    pub(super) fn may_join(&self, members: &Membership, eligibility: IsrEligibility) -> bool {
        match eligibility {
            IsrEligibility::Any => true,
            IsrEligibility::NotFenced => members.is_alive(self.broker),
            IsrEligibility::BrokerEpoch => self.broker_epoch.is_some() && members.unfenced_epoch(self.broker) == self.broker_epoch,
        }
    }
}
