//! Shrinks and expands the set of in-sync replicas (ISR).
//!
//! The leader proposes adding followers that have caught up and removing followers that have fallen
//! behind. Only the controller can commit the change. Until the leader knows the outcome, either
//! the old or the new ISR may be in effect. The leader therefore computes the high watermark over
//! the maximal ISR, which is the union of the old and new ISRs.
//!
//! ```text
//!   committed {1,2}  ── propose {1,2,3} ──►  in flight: maximal {1,2,3}  ── accepted ──►  committed {1,2,3}
//!   committed {1,2}  ── propose {1}     ──►  in flight: maximal {1,2}    ── rejected ──►  committed {1,2}
//! ```
//!
//! A proposal and its maximal ISR stay in effect until the outcome is certain. Otherwise, the high
//! watermark could advance past records that an electable replica does not have. The leader
//! withdraws a proposal only if the error code guarantees that the controller's partition state is
//! unchanged. After any other error, the proposal stays pending until a retry succeeds or newer
//! metadata arrives.
//!
//! Invariant: at most one proposal is in flight, and the maximal ISR is the union of the committed
//! ISR and the proposed ISR.
//!
//! Source: KIP-497, KIP-841, KIP-903, KAFKA-7128; Kafka's `PartitionState`, `maybeExpandIsr`,
//! `maybeShrinkIsr`, `handleAlterPartitionError`.

use super::Membership;
use super::leader::Leader;
use super::partition::{Partition, Role};
use tribunal_model::config::{HwIsr, IsrEligibility, IsrJoinRule};
use tribunal_model::context::{ClockJump, Context, IdleSkip};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ReplicaFact;
use tribunal_model::ids::{
    BrokerEpoch, BrokerId, BrokerSet, LeaderEpoch, PartitionEpoch, Step, TopicPartition,
};
use tribunal_model::protocol::{AlterPartitionItem, AlteredState, IsrMember};
use tribunal_model::time::Instant;

/// A leader's view of the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Isr {
    /// The latest ISR that the controller has committed, as far as this leader knows.
    pub committed: BrokerSet,
    /// The proposed ISR, if the outcome of a proposal is still unknown.
    pub proposed: Option<BrokerSet>,
}

impl Isr {
    /// Creates an ISR with no pending proposal.
    #[must_use]
    pub fn committed(committed: BrokerSet) -> Self {
        Self { committed, proposed: None }
    }

    /// Returns the maximal ISR, which contains every replica that is in the ISR or that the
    /// controller may already have added.
    #[must_use]
    pub fn maximal(&self) -> BrokerSet {
        self.proposed.map_or(self.committed, |proposed| self.committed.union(proposed))
    }

    /// Returns the replicas that must have a record before the high watermark can pass it,
    /// according to `rule`.
    pub(super) fn required_replicas(&self, rule: HwIsr) -> BrokerSet {
        match rule {
            HwIsr::Committed => self.committed,
            HwIsr::Maximal => self.maximal(),
        }
    }
}

/// A proposed ISR change to send in an AlterPartition request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the proposal is based on.
    pub partition_epoch: PartitionEpoch,
    pub isr: BrokerSet,
    /// The proposed ISR members, each with the broker epoch from its latest fetch.
    pub members: Vec<IsrMember>,
    /// The event that reported the proposal.
    pub event: Step,
}

impl Proposal {
    #[must_use]
    pub fn item(&self) -> AlterPartitionItem {
        AlterPartitionItem {
            partition: self.partition,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            new_isr: self.members.clone(),
        }
    }
}

/// The result of handling the controller's response to a proposal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProposalOutcome {
    /// The event that reported an advance of the high watermark, if any.
    pub high_watermark: Option<Step>,
    /// Whether the proposal must be resent.
    pub retry: bool,
}

impl Partition {
    /// Proposes adding a follower to the ISR if the follower has caught up and is eligible.
    ///
    /// The follower must have reached both the high watermark *and* the start offset of the current
    /// leader epoch. A new leader's high watermark can lag, so a follower that has only reached the
    /// high watermark could be missing committed records (KAFKA-7128). The old rule
    /// (`isr-join-rule = high-watermark`) checks only the high watermark.
    ///
    /// Tests: `tests/machines/golden/replica/joining_the_isr_needs_the_epoch_start.script`.
    pub(super) fn propose_expansion(
        &mut self,
        broker: BrokerId,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Option<Proposal> {
        let Role::Leader(leader) = &self.role else { return None };
        // Allow only one proposal at a time. The first proposal is about to increment the partition
        // epoch, so a second proposal would be stale (KIP-497).
        if leader.isr.proposed.is_some() || leader.isr.committed.contains(broker) {
            return None;
        }
        let follower = leader.follower(broker)?;
        let end = follower.end?;
        let required_end = match self.setup.variants.isr_join_rule {
            IsrJoinRule::HighWatermark => self.high_watermark,
            IsrJoinRule::EpochStart => self.high_watermark.max(leader.epoch_start),
        };
        if end < required_end || !follower.may_join(members, self.setup.variants.isr_eligibility) {
            return None;
        }
        let proposed_isr = leader.isr.committed.with(broker);
        self.propose(proposed_isr, members, cx)
    }

    /// Proposes removing the followers that have not caught up within `replica.lag.time.max.ms`.
    ///
    /// Tests: `tests/machines/golden/replica/an_isr_shrink_lets_the_high_watermark_advance.script`.
    pub fn propose_shrink(
        &mut self,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Option<Proposal> {
        let Role::Leader(leader) = &self.role else { return None };
        if leader.isr.proposed.is_some() {
            return None;
        }
        // Measure lag in time rather than in records. A burst of appends leaves every follower many
        // records behind, so a record limit would make the ISR shrink and expand constantly
        // (KIP-16).
        let proposed_isr = self.caught_up_members(leader, cx.mono());
        if proposed_isr == leader.isr.committed {
            return None;
        }
        self.propose(proposed_isr, members, cx)
    }

    /// Handles the controller's response to a proposal. Ignores the response if the proposal is no
    /// longer in flight.
    pub fn handle_proposal_response(
        &mut self,
        proposal: &Proposal,
        response: Result<AlteredState, ErrorCode>,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> ProposalOutcome {
        if !self.is_in_flight(proposal) {
            return ProposalOutcome::default();
        }
        if let Role::Leader(leader) = &mut self.role
            && leader.discarded.take().is_some()
        {
            return ProposalOutcome::default();
        }
        match response {
            Ok(state) => self.apply_isr_update(state, members, cx),
            Err(code) => self.handle_rejection(code, cx),
        }
    }

    /// Returns whether the leader is still waiting for the outcome of `proposal`.
    #[must_use]
    pub fn is_in_flight(&self, proposal: &Proposal) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.isr.proposed.or(leader.discarded) == Some(proposal.isr)
            && self.epoch == Some(proposal.leader_epoch)
            && self.partition_epoch == proposal.partition_epoch
    }

    fn propose(
        &mut self,
        isr: BrokerSet,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Option<Proposal> {
        let (partition, partition_epoch, local_id) =
            (self.partition(), self.partition_epoch, self.setup.me);
        let leader_epoch = self.epoch?;
        let Role::Leader(leader) = &mut self.role else { return None };
        if leader.discarded.is_some() {
            return None;
        }
        assert!(isr.contains(local_id), "a proposed ISR must include the leader");
        assert!(leader.isr.proposed.is_none(), "only one ISR proposal may be in flight");
        let committed = leader.isr.committed;
        assert!(isr != committed, "a proposal must change the ISR");
        assert!(
            committed.is_superset(isr) || isr.is_superset(committed),
            "a proposal must either shrink or expand the ISR"
        );
        for follower in &leader.followers {
            match (committed.contains(follower.broker), isr.contains(follower.broker)) {
                (false, true) => assert!(
                    follower.end >= Some(self.high_watermark),
                    "a replica must reach the high watermark before it joins the ISR"
                ),
                (true, false) => assert!(
                    follower.end != Some(self.log.end_offset()),
                    "a replica that has the whole log must stay in the ISR"
                ),
                (true, true) | (false, false) => {}
            }
        }
        // Before KIP-903, proposals carried no broker epochs, so the controller could not detect a
        // member with a stale epoch.
        let includes_epochs = self.setup.variants.isr_eligibility == IsrEligibility::BrokerEpoch;
        let epoch_of = |broker| {
            if includes_epochs { leader.fetched_epoch(broker, local_id, members) } else { None }
        };
        let member_of = |broker| IsrMember { broker, broker_epoch: epoch_of(broker) };
        let proposed_members = isr.iter().map(member_of).collect();
        // While the proposal is in flight, the high watermark must be safe whether the controller
        // accepts or rejects it (`Partition.prepareIsrExpand`, `prepareIsrShrink`).
        leader.isr.proposed = Some(isr);
        let event = cx.emit(ReplicaFact::IsrProposed {
            partition,
            isr,
            maximal: leader.isr.maximal(),
            partition_epoch,
        });
        Some(Proposal {
            partition,
            leader_epoch,
            partition_epoch,
            isr,
            members: proposed_members,
            event,
        })
    }

    fn apply_isr_update(
        &mut self,
        state: AlteredState,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> ProposalOutcome {
        // The metadata log may have delivered a newer state before this response arrived.
        if self.epoch != Some(state.leader_epoch) || state.partition_epoch < self.partition_epoch {
            return ProposalOutcome::default();
        }
        let Role::Leader(leader) = &mut self.role else { return ProposalOutcome::default() };
        leader.isr = Isr::committed(state.isr);
        self.partition_epoch = state.partition_epoch;
        self.assert_leader();
        self.emit_isr_adopted(cx);
        // If the ISR shrank, the removed replica may have been the only one holding back the high
        // watermark.
        ProposalOutcome { high_watermark: self.advance_high_watermark(members, cx), retry: false }
    }

    fn handle_rejection(&mut self, code: ErrorCode, cx: &mut Context<'_>) -> ProposalOutcome {
        let Role::Leader(leader) = &mut self.role else { return ProposalOutcome::default() };
        // Only INELIGIBLE_REPLICA shows that the controller's state is unchanged. As in Kafka, the
        // leader does not consider that an earlier attempt can still arrive (see
        // `scenarios/found/late-isr-change.toml`).
        let is_unchanged = code == ErrorCode::IneligibleReplica;
        // After the errors listed below, the leader learns the partition's new state from the
        // metadata log. Until the new state arrives, the leader keeps including the proposed ISR
        // members when it computes the high watermark.
        let is_outdated = matches!(
            code,
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::InvalidUpdateVersion
                | ErrorCode::InvalidRequest
                | ErrorCode::NewLeaderElected
        );
        if is_unchanged {
            leader.isr.proposed = None;
        }
        cx.emit(ReplicaFact::IsrProposalRefused { partition: self.partition(), code });
        if is_unchanged {
            self.emit_isr_adopted(cx);
        }
        // Any other error, such as a timeout or a controller failover, leaves the outcome unknown.
        // Resend the same proposal. If the first attempt succeeded, the controller rejects the
        // retry because its partition epoch is stale. The leader then learns the outcome of the
        // proposal from the metadata log.
        ProposalOutcome { high_watermark: None, retry: !is_unchanged && !is_outdated }
    }

    /// Returns whether any ISR member has failed to catch up within `replica.lag.time.max.ms`.
    #[must_use]
    pub fn has_lagging_member(&self, now: Instant) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.isr.proposed.is_none() && self.caught_up_members(leader, now) != leader.isr.committed
    }

    pub(super) fn emit_isr_adopted(&self, cx: &mut Context<'_>) {
        let (Role::Leader(leader), Some(epoch)) = (&self.role, self.epoch) else { return };
        cx.emit(ReplicaFact::IsrAdopted {
            partition: self.partition(),
            isr: leader.isr.committed,
            maximal: leader.isr.maximal(),
            partition_epoch: self.partition_epoch,
            epoch,
        });
    }

    /// Returns the members of the committed ISR that have caught up within
    /// `replica.lag.time.max.ms`.
    fn caught_up_members(&self, leader: &Leader, now: Instant) -> BrokerSet {
        let (end, lag_max) = (self.log.end_offset(), self.setup.lag_time_max);
        let lagging =
            leader.followers.iter().filter(|follower| !follower.is_caught_up(end, now, lag_max));
        lagging.map(|follower| follower.broker).fold(leader.isr.committed, BrokerSet::without)
    }

    /// Moves the followers' fetch times, because a leader measures their lag with its wall clock
    /// (`ReplicaState.isCaughtUp`).
    pub(crate) fn apply_jump(&mut self, jump: ClockJump) {
        let Role::Leader(leader) = &mut self.role else { return };
        for time in leader
            .followers
            .iter_mut()
            .flat_map(|follower| [&mut follower.fetched_at, &mut follower.caught_up_at])
        {
            if let Some(at) = time {
                jump.apply(at);
            }
            // A time before the start of the process cannot be represented.
            time.take_if(|at| {
                *at == Instant::ZERO && jump.by_us().unsigned_abs() > self.setup.lag_time_max.0
            });
        }
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        let Role::Leader(leader) = &mut self.role else { return };
        let times = leader
            .followers
            .iter_mut()
            .flat_map(|follower| [&mut follower.fetched_at, &mut follower.caught_up_at]);
        times.flatten().filter(|at| **at >= skip.last.settled).for_each(|at| skip.postpone(at));
    }
}

impl Leader {
    /// Returns the broker epoch to include in a proposal. The leader's own entry uses the broker
    /// epoch from its registration. For a follower, the leader uses the broker epoch from that
    /// follower's latest fetch.
    fn fetched_epoch(
        &self,
        broker: BrokerId,
        local_id: BrokerId,
        members: &Membership,
    ) -> Option<BrokerEpoch> {
        if broker == local_id {
            members.registered_epoch(local_id)
        } else {
            self.follower(broker)?.broker_epoch
        }
    }
}
