//! The in-sync replicas (ISR). The leader proposes a change, the controller decides; until its answer is known, the leader
//! reckons with both states.
//!
//! ```text
//!   committed {1,2}  ── propose {1,2,3} ──►  in flight: maximal {1,2,3}  ── accepted ──►  committed {1,2,3}
//!   committed {1,2}  ── propose {1}     ──►  in flight: maximal {1,2}    ── refused  ──►  committed {1,2}
//! ```
//!
//! A proposal without a definite answer stays in flight, and so does its maximal ISR: without it the high watermark could advance
//! over records that an electable replica lacks. Only an error which means "the state is as you know it, and nothing was changed"
//! withdraws the proposal; otherwise newer metadata ends it.
//!
//! Invariant: at most one proposal is in flight; maximal = committed ∪ proposed.
//!
//! Source: KIP-497, KIP-841, KIP-903, KAFKA-7128; Kafka's `PartitionState`, `maybeExpandIsr`, `maybeShrinkIsr`,
//! `handleAlterPartitionError`. Called by: [`Partition::record_fetch`], `broker/alter_partition`.

use super::Membership;
use super::leader::Leader;
use super::partition::{Partition, Role};
use tribunal_model::config::{HwIsr, IsrEligibility, IsrJoinRule};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ReplicaFact;
use tribunal_model::ids::{BrokerEpoch, BrokerId, BrokerSet, LeaderEpoch, PartitionEpoch, Step, TopicPartition};
use tribunal_model::protocol::{AlterPartitionItem, AlteredState, IsrMember};
use tribunal_model::time::Instant;

/// A leader's view of the ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Isr {
    /// The ISR that the controller committed, as far as this leader knows.
    pub committed: BrokerSet,
    /// The proposed ISR, while its outcome is unknown.
    pub proposed: Option<BrokerSet>,
}

impl Isr {
    /// An ISR without a proposal.
    #[must_use]
    pub fn committed(committed: BrokerSet) -> Self {
        Self { committed, proposed: None }
    }

    /// All replicas that are in the ISR or may be by now: the high watermark waits for them.
    #[must_use]
    pub fn maximal(&self) -> BrokerSet {
        self.proposed.map_or(self.committed, |proposed| self.committed.union(proposed))
    }

    /// The replicas that the high watermark waits for, by this rule.
    pub(super) fn counted(&self, rule: HwIsr) -> BrokerSet {
        match rule {
            HwIsr::Committed => self.committed,
            HwIsr::Maximal => self.maximal(),
        }
    }
}

/// A proposed ISR, to be sent with AlterPartition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch on which it is based.
    pub partition_epoch: PartitionEpoch,
    pub isr: BrokerSet,
    /// The members with the broker epochs under which they fetched.
    pub members: Vec<IsrMember>,
    /// The event that reports it.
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

/// The result of the controller's answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Answered {
    /// The event of the high watermark, if it advanced.
    pub high_watermark: Option<Step>,
    /// The proposal has to be sent again.
    pub retry: bool,
}

impl Partition {
    /// Proposes to add a follower to the ISR if it has caught up and may join.
    ///
    /// It has to have reached the high watermark *and* the start of the leader epoch: the high watermark of a new leader lags,
    /// and a follower that has only reached that could lack committed records (KAFKA-7128). The old rule (`isr-join-rule =
    /// high-watermark`) requires only the first.
    ///
    /// Tests: `tests/machines/golden/replica/joining_the_isr_needs_the_epoch_start.script`.
    pub(super) fn propose_expansion(&mut self, broker: BrokerId, members: &Membership, cx: &mut Context<'_>) -> Option<Proposal> {
        let Role::Leader(leader) = &self.role else { return None };
        // One proposal at a time: a second one would name the partition epoch that the first is about to replace (KIP-497).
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

    /// Proposes to remove the followers that have not been caught up for `replica.lag.time.max.ms`.
    ///
    /// Tests: `tests/machines/golden/replica/an_isr_shrink_lets_the_high_watermark_advance.script`.
    pub fn propose_shrink(&mut self, members: &Membership, cx: &mut Context<'_>) -> Option<Proposal> {
        let Role::Leader(leader) = &self.role else { return None };
        if leader.isr.proposed.is_some() {
            return None;
        }
        // By time, not by the number of missing records: under a burst of appends every follower is many records behind, and the
        // ISR would shrink and expand all the time (KIP-16).
        let proposed_isr = self.caught_up_members(leader, cx.mono());
        if proposed_isr == leader.isr.committed {
            return None;
        }
        self.propose(proposed_isr, members, cx)
    }

    /// Handles the controller's answer to a proposal. An answer to another one than that in flight is outdated, and ignored.
    pub fn handle_proposal_answer(
        &mut self,
        proposal: &Proposal,
        answer: Result<AlteredState, ErrorCode>,
        members: &Membership,
        cx: &mut Context<'_>,
    ) -> Answered {
        if !self.is_in_flight(proposal) {
            return Answered::default();
        }
        match answer {
            Ok(state) => self.adopt_altered(state, members, cx),
            Err(code) => self.handle_refusal(code, cx),
        }
    }

    /// Whether this proposal is in flight.
    #[must_use]
    pub fn is_in_flight(&self, proposal: &Proposal) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.isr.proposed == Some(proposal.isr)
            && self.epoch == Some(proposal.leader_epoch)
            && self.partition_epoch == proposal.partition_epoch
    }

    fn propose(&mut self, isr: BrokerSet, members: &Membership, cx: &mut Context<'_>) -> Option<Proposal> {
        let (partition, partition_epoch, me) = (self.partition(), self.partition_epoch, self.setup.me);
        let leader_epoch = self.epoch?;
        let Role::Leader(leader) = &mut self.role else { return None };
        assert!(isr.contains(me), "a leader never proposes an ISR without itself");
        assert!(leader.isr.proposed.is_none(), "one proposal is in flight");
        // Before KIP-903 a proposal had no broker epochs, so the controller could not find that one is stale.
        let names_epochs = self.setup.variants.isr_eligibility == IsrEligibility::BrokerEpoch;
        let epoch_of = |broker| if names_epochs { leader.fetched_epoch(broker, me, members) } else { None };
        let member_of = |broker| IsrMember { broker, broker_epoch: epoch_of(broker) };
        let proposed_members = isr.iter().map(member_of).collect();
        // From here on both outcomes are possible, and the high watermark has to be safe for either (`Partition.prepareIsrExpand`,
        // `prepareIsrShrink`).
        leader.isr.proposed = Some(isr);
        let event = cx.emit(ReplicaFact::IsrProposed { partition, isr, maximal: leader.isr.maximal(), partition_epoch });
        Some(Proposal { partition, leader_epoch, partition_epoch, isr, members: proposed_members, event })
    }

    fn adopt_altered(&mut self, state: AlteredState, members: &Membership, cx: &mut Context<'_>) -> Answered {
        // The metadata log may have brought a newer state before this answer arrived.
        if self.epoch != Some(state.leader_epoch) || state.partition_epoch < self.partition_epoch {
            return Answered::default();
        }
        let Role::Leader(leader) = &mut self.role else { return Answered::default() };
        leader.isr = Isr::committed(state.isr);
        self.partition_epoch = state.partition_epoch;
        self.emit_isr_adopted(cx);
        // The ISR may have shrunk, and the high watermark may have waited only for the removed replica.
        Answered { high_watermark: self.advance_high_watermark(members, cx), retry: false }
    }

    fn handle_refusal(&mut self, code: ErrorCode, cx: &mut Context<'_>) -> Answered {
        let Role::Leader(leader) = &mut self.role else { return Answered::default() };
        // Only this error says for certain that the controller changed nothing.
        let is_unchanged = code == ErrorCode::IneligibleReplica;
        // With these, the metadata log will bring the new state. Until then the proposed ISR counts for the high watermark.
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
        // After any other error, such as a time-out or a change of the controller, the outcome is unknown. The same proposal is
        // sent again: if it was applied, the controller refuses it by its partition epoch, and the metadata log brings the result.
        Answered { high_watermark: None, retry: !is_unchanged && !is_outdated }
    }

    /// Whether a member of the ISR has not been caught up for `replica.lag.time.max.ms`.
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

    /// The committed ISR without the members that have not been caught up for `replica.lag.time.max.ms`.
    fn caught_up_members(&self, leader: &Leader, now: Instant) -> BrokerSet {
        let (end, lag_max) = (self.log.end_offset(), self.setup.lag_time_max);
        let lagging = leader.followers.iter().filter(|follower| !follower.is_caught_up(end, now, lag_max));
        lagging.map(|follower| follower.broker).fold(leader.isr.committed, BrokerSet::without)
    }
}

impl Leader {
    /// The broker epoch of a member in a proposal: the leader's own, or the one under which a follower fetched.
    fn fetched_epoch(&self, broker: BrokerId, me: BrokerId, members: &Membership) -> Option<BrokerEpoch> {
        if broker == me { members.registered_epoch(me) } else { self.follower(broker)?.broker_epoch }
    }
}
