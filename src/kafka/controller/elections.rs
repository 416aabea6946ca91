//! Leader election, and the rules that every change of a partition follows.
//!
//! Rules: the leader is elected from the ISR, among the active brokers, in the order of the assignment, so the preferred leader
//! comes first; a present leader stays if it may. If the ISR is empty, an eligible replica leads (KIP-966), and without eligible
//! replicas the last known leader; either is then the whole ISR. Only if all of these fail and the topic allows it, any active
//! replica leads, and is the whole ISR (an unclean election). A change of the leader raises the leader epoch; every change raises
//! the partition epoch. If eligible leader replicas are off, the last member of an ISR is never removed. A reassignment that a
//! change completes is completed in the same record.
//!
//! Called by: everything that changes a partition: [`super::departures`], [`super::partitions`], [`super::reassignment`],
//! [`super::rebalance`]. Source: Kafka's `PartitionChangeBuilder`; KIP-497, KIP-966.
//!
//! Not modelled: leader recovery state (KIP-704).

use super::basis::Basis;
use super::elr::{self, ElrRule};
use super::image::MetadataImage;
use super::records::{NewLeader, PartitionChange};
use tribunal_model::config::{IsrShrinkEpoch, ReassignmentEnd, TopicConfig, Variants};
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, BrokerSet, TopicId, TopicPartition};

/// The wanted state of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct WantedState {
    pub(super) isr: BrokerSet,
    /// The replicas, the preferred leader first.
    pub(super) replicas: Vec<BrokerId>,
    /// The replicas that a reassignment adds.
    pub(super) adding: BrokerSet,
    /// The replicas that a reassignment removes.
    pub(super) removing: BrokerSet,
}

/// The kind of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ElectionKind {
    /// The present leader stays if it may.
    Any,
    /// The preferred leader is elected if it may lead.
    Preferred,
    /// A replica outside the ISR may be elected if there is no other.
    Unclean,
}

/// The brokers that may lead, and the rules for electing them.
pub(super) struct Electorate<'a> {
    image: &'a MetadataImage,
    topic_defaults: TopicConfig,
    has_elr: bool,
    variants: Variants,
    acceptable: BrokerSet,
    unclean_shutdown: Option<BrokerId>,
    /// The rules of the last topic: partitions come in the order of topics.
    latest: Option<(TopicId, TopicRule)>,
}

/// The configuration of a topic that concerns elections.
#[derive(Clone, Copy, Debug)]
struct TopicRule {
    unclean: bool,
    min_isr: u32,
}

impl WantedState {
    /// The partition without a change.
    pub(super) fn same(facts: &PartitionFacts) -> Self {
        Self { isr: facts.isr, replicas: facts.replicas.clone(), adding: facts.adding, removing: facts.removing }
    }

    /// Completes a reassignment whose new replicas are all in sync: removes the old ones. If fewer replicas remain than there
    /// were, all that remain have to be in sync; otherwise a partition with several copies could be left with one (KAFKA-15665,
    /// KAFKA-19975).
    fn complete_move(&mut self, rule: ReassignmentEnd) {
        let is_moving = !self.adding.is_empty() || !self.removing.is_empty();
        let staying = |broker: &BrokerId| !self.removing.contains(*broker);
        let isr: BrokerSet = self.isr.iter().filter(staying).collect();
        let replicas: Vec<BrokerId> = self.replicas.iter().copied().filter(staying).collect();
        let shrinks = self.adding.len() < self.removing.len();
        let must_cover = match rule {
            ReassignmentEnd::AllInSync if shrinks => replicas.iter().copied().collect(),
            ReassignmentEnd::AllInSync | ReassignmentEnd::AddedInSync => self.adding,
        };
        let is_complete = !replicas.is_empty() && !isr.is_empty() && isr.covers(must_cover);
        if is_moving && is_complete {
            *self = Self { isr, replicas, adding: BrokerSet::EMPTY, removing: BrokerSet::EMPTY };
        }
    }
}

impl<'a> Electorate<'a> {
    /// The active brokers.
    pub(super) fn new(basis: &Basis<'a>) -> Self {
        Self {
            image: basis.image,
            topic_defaults: basis.topic_defaults(),
            has_elr: basis.variants().elr.is_on(),
            variants: basis.variants(),
            acceptable: basis.image.active(),
            unclean_shutdown: None,
            latest: None,
        }
    }

    pub(super) fn without(self, broker: BrokerId) -> Self {
        Self { acceptable: self.acceptable.without(broker), ..self }
    }

    pub(super) fn with(self, broker: BrokerId) -> Self {
        Self { acceptable: self.acceptable.with(broker), ..self }
    }

    /// Excludes a broker, also from the eligible replicas (KIP-966).
    pub(super) fn after_unclean_shutdown(self, broker: BrokerId) -> Self {
        Self { unclean_shutdown: Some(broker), ..self.without(broker) }
    }

    /// The kind of election after a change of brokers: unclean if the topic allows it.
    pub(super) fn usual_election(&mut self, topic: TopicId) -> ElectionKind {
        let is_unclean = self.variants.unclean_election.is_on() && self.rule(topic).unclean;
        if is_unclean { ElectionKind::Unclean } else { ElectionKind::Any }
    }

    /// The record that brings a partition to the wanted state, with a leader if possible; `None` if nothing changes.
    pub(super) fn change(
        &mut self,
        partition: TopicPartition,
        facts: &PartitionFacts,
        mut target: WantedState,
        election: ElectionKind,
    ) -> Option<PartitionChange> {
        // First, because only the replicas that remain may be elected.
        target.complete_move(self.variants.reassignment_end);
        let replicas: BrokerSet = target.replicas.iter().copied().collect();
        let min_isr = self.rule(partition.topic).min_isr;
        let rule = ElrRule { is_on: self.has_elr, min_isr, unclean_shutdown: self.unclean_shutdown };
        let mut elr = elr::eligible(facts, target.isr, replicas, rule);
        // Also if only the ISR changes: the leader itself may have left it.
        let (leader, is_unclean) = self.elect(partition, facts, &target, elr, election);
        // Without eligible leader replicas the last member stays in the ISR, alive or not: no other replica has all committed records.
        let mut isr = Some(target.isr).filter(|isr| !isr.is_empty() || self.has_elr).unwrap_or(facts.isr);
        if let Some(elected) = leader.filter(|elected| Some(*elected) != facts.leader) {
            // The leader was not in the ISR, so only its own log counts from now on.
            if is_unclean || elr.contains(elected) {
                isr = BrokerSet::EMPTY.with(elected);
            }
            elr = if is_unclean { BrokerSet::EMPTY } else { elr.without(elected) };
        }
        // Removed replicas must not go on fetching under the old epoch. Before KAFKA-15021 the same was done for members that
        // left the ISR.
        let raises_epoch = !replicas.covers(facts.replica_set())
            || self.variants.isr_shrink_epoch == IsrShrinkEpoch::Raised && !isr.covers(facts.isr);
        let leader = match leader {
            same if same == facts.leader && !raises_epoch => NewLeader::Same,
            Some(broker) => NewLeader::Broker(broker),
            None => NewLeader::NoLeader,
        };
        let last_known_elr = elr::last_known(facts, leader, isr, replicas, self.has_elr);
        let change = PartitionChange {
            partition,
            leader,
            isr: changed(isr, facts.isr),
            elr: changed(elr, facts.elr),
            last_known_elr: changed(last_known_elr, facts.last_known_elr),
            replicas: Some(target.replicas).filter(|replicas| *replicas != facts.replicas),
            adding: changed(target.adding, facts.adding),
            removing: changed(target.removing, facts.removing),
        };
        (change != PartitionChange::nothing(partition)).then_some(change)
    }

    // Tests: `tests/machines/golden/controller/an_eligible_leader_replica_is_elected.script`,
    // `tests/machines/golden/controller/unclean_election.script`.
    // ANCHOR: elect
    fn elect(
        &self,
        partition: TopicPartition,
        facts: &PartitionFacts,
        target: &WantedState,
        elr: BrokerSet,
        election: ElectionKind,
    ) -> (Option<BrokerId>, bool) {
        let is_acceptable = |broker: &BrokerId| self.acceptable.contains(*broker) && !self.image.is_offline(*broker, partition);
        // An eligible replica has all committed records, but maybe not those above the high watermark, which a member of the ISR
        // may have. So it leads only without an ISR (KIP-966).
        let is_eligible = |broker: &BrokerId| target.isr.contains(*broker) || target.isr.is_empty() && elr.contains(*broker);
        let may_lead = |broker: &BrokerId| is_eligible(broker) && is_acceptable(broker);
        let replicas = || target.replicas.iter().copied();

        let preferred = replicas().next().filter(may_lead).filter(|_| election == ElectionKind::Preferred);
        // A leader that may stay does: every change of the leader interrupts clients.
        let clean = preferred.or_else(|| facts.leader.filter(may_lead)).or_else(|| replicas().find(may_lead));
        if clean.is_some() {
            return (clean, false);
        }
        // The last known leader most likely has all committed records, but nothing proves it: still an unclean election
        // (KIP-966).
        let is_fallback_known = |broker: &BrokerId| self.has_elr && target.replicas.contains(broker) && is_acceptable(broker);
        let last_known = elr::fallback(facts, target.isr, elr).filter(is_fallback_known);
        let outside = || replicas().filter(|_| election == ElectionKind::Unclean).find(is_acceptable);
        let unclean = last_known.or_else(outside);
        (unclean, unclean.is_some())
    }
    // ANCHOR_END: elect

    fn rule(&mut self, id: TopicId) -> TopicRule {
        if let Some((_, rule)) = self.latest.filter(|(latest, _)| *latest == id) {
            return rule;
        }
        let topic = self.image.topic(id);
        let config = topic.map_or_else(|| self.topic_defaults.clone(), |topic| topic.effective_config(&self.topic_defaults));
        let rule = TopicRule { unclean: config.unclean_leader_election, min_isr: config.min_insync_replicas };
        self.latest = Some((id, rule));
        rule
    }
}

fn changed(now: BrokerSet, before: BrokerSet) -> Option<BrokerSet> {
    (now != before).then_some(now)
}
