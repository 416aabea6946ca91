//! Partition leader election, and the rules that apply to every partition change.
//!
//! The controller keeps the current leader if that broker can still lead. Otherwise, the controller
//! elects the first active ISR member in the replica assignment. The assignment lists the preferred
//! leader first. If the ISR is empty, the controller elects an eligible leader replica (KIP-966),
//! or the last known leader if there are no eligible replicas. As a last resort, the controller
//! elects any active replica if the topic allows unclean elections. A leader elected from outside
//! the ISR becomes the only member of the new ISR.
//!
//! Every partition change increments the partition epoch, and a leader change also increments the
//! leader epoch. If eligible leader replicas are disabled, the last member of an ISR is never
//! removed. If a partition change allows a reassignment to finish, the metadata record for that
//! change also completes the reassignment.
//!
//! See KIP-497, KIP-966 and Kafka's `PartitionChangeBuilder`.
//!
//! The simulator does not model the leader recovery state (KIP-704).

use super::context::DecisionContext;
use super::elr::{self, ElrInputs};
use super::image::MetadataImage;
use super::records::{NewLeader, PartitionChange};
use tribunal_model::config::{IsrShrinkEpoch, ReassignmentEnd, TopicConfig, Variants};
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, BrokerSet, PartitionIndex, TopicId, TopicPartition};
use tribunal_model::internal::{Repair, Repairs};

/// The target state of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TargetState {
    pub(super) isr: BrokerSet,
    /// The assigned replicas, starting with the preferred leader.
    pub(super) replicas: Vec<BrokerId>,
    /// The replicas being added by a reassignment.
    pub(super) adding: BrokerSet,
    /// The replicas being removed by a reassignment.
    pub(super) removing: BrokerSet,
}

/// The type of a partition leader election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ElectionKind {
    /// Keeps the current leader if possible.
    Any,
    /// Elects the preferred leader if possible.
    Preferred,
    /// Allows a replica outside the ISR to be elected if no other candidate exists.
    Unclean,
}

/// The brokers that can be elected as leaders, together with the election rules.
pub(super) struct LeaderElector<'a> {
    image: &'a MetadataImage,
    topic_defaults: TopicConfig,
    has_elr: bool,
    repairs: Repairs,
    variants: Variants,
    acceptable: BrokerSet,
    unclean_shutdown: Option<BrokerId>,
    /// The cached election settings of the most recently used topic. The cache needs only one
    /// entry, because partitions are processed in topic order.
    cached: Option<(TopicId, TopicSettings)>,
}

/// The topic settings that affect elections.
#[derive(Clone, Copy, Debug)]
struct TopicSettings {
    unclean: bool,
    min_isr: u32,
}

impl TargetState {
    /// Returns a target state that matches the partition's current state.
    pub(super) fn from_current(partition_state: &PartitionFacts) -> Self {
        Self {
            isr: partition_state.isr,
            replicas: partition_state.replicas.clone(),
            adding: partition_state.adding,
            removing: partition_state.removing,
        }
    }

    /// Completes a reassignment by removing the old replicas once all new replicas are in sync. If
    /// the reassignment reduces the replication factor, all remaining replicas must be in sync.
    /// Otherwise, a replicated partition could be left with only one in-sync replica (KAFKA-15665,
    /// KAFKA-19975).
    fn complete_reassignment(&mut self, rule: ReassignmentEnd) {
        let is_reassigning = !self.adding.is_empty() || !self.removing.is_empty();
        let is_retained = |broker: &BrokerId| !self.removing.contains(*broker);
        let isr: BrokerSet = self.isr.iter().filter(is_retained).collect();
        let replicas: Vec<BrokerId> = self.replicas.iter().copied().filter(is_retained).collect();
        let shrinks = self.adding.len() < self.removing.len();
        let must_cover = match rule {
            ReassignmentEnd::AllInSync if shrinks => replicas.iter().copied().collect(),
            ReassignmentEnd::AllInSync | ReassignmentEnd::AddedInSync => self.adding,
        };
        let is_complete = !replicas.is_empty() && !isr.is_empty() && isr.is_superset(must_cover);
        if is_reassigning && is_complete {
            *self = Self { isr, replicas, adding: BrokerSet::EMPTY, removing: BrokerSet::EMPTY };
        }
    }
}

impl<'a> LeaderElector<'a> {
    /// Creates an `LeaderElector` in which every active broker is a candidate for leader.
    pub(super) fn new(context: &DecisionContext<'a>) -> Self {
        Self {
            image: context.image,
            topic_defaults: context.election_defaults(),
            has_elr: context.variants().elr.is_on(),
            repairs: context.repairs,
            variants: context.variants(),
            acceptable: context.image.active(),
            unclean_shutdown: None,
            cached: None,
        }
    }

    pub(super) fn without(self, broker: BrokerId) -> Self {
        Self { acceptable: self.acceptable.without(broker), ..self }
    }

    pub(super) fn with(self, broker: BrokerId) -> Self {
        Self { acceptable: self.acceptable.with(broker), ..self }
    }

    /// Excludes a broker from the candidates and from the eligible leader replicas (KIP-966).
    pub(super) fn after_unclean_shutdown(self, broker: BrokerId) -> Self {
        Self { unclean_shutdown: Some(broker), ..self.without(broker) }
    }

    /// Returns the election type to use after a broker state change. The election may be unclean if
    /// the topic allows it.
    pub(super) fn default_election(&mut self, topic: TopicId) -> ElectionKind {
        let is_unclean =
            self.variants.unclean_election.is_on() && self.topic_settings(topic).unclean;
        if is_unclean { ElectionKind::Unclean } else { ElectionKind::Any }
    }

    /// Builds the record that moves a partition to the target state, electing a leader if possible.
    /// Returns `None` if nothing would change.
    pub(super) fn partition_change(
        &mut self,
        partition: TopicPartition,
        partition_state: &PartitionFacts,
        mut target: TargetState,
        election: ElectionKind,
    ) -> Option<PartitionChange> {
        // Complete any reassignment first, because only the remaining replicas can be elected.
        // A replica that is being both added and removed never counts as in sync.
        let is_blocked = target.adding.iter().any(|broker| target.removing.contains(broker));
        if !is_blocked || self.repairs.contains(Repair::CompleteOverlappingReassignment) {
            target.complete_reassignment(self.variants.reassignment_end);
        }
        let replicas: BrokerSet = target.replicas.iter().copied().collect();
        let min_isr = self.topic_settings(partition.topic).min_isr;
        let first = TopicPartition::new(partition.topic, PartitionIndex(0));
        let first = self.image.partition(first).map(|first| first.replicas.len());
        let rule = ElrInputs {
            is_enabled: self.has_elr,
            repairs: self.repairs,
            min_isr,
            replication_factor: first,
            unclean_shutdown: self.unclean_shutdown,
        };
        let mut elr = elr::compute_elr(partition_state, target.isr, replicas, rule);
        // Run the election even for an ISR-only change, because the leader itself may have left the
        // ISR.
        let (leader, is_unclean) = self.elect(partition, partition_state, &target, elr, election);
        // If eligible leader replicas are disabled, the last ISR member stays in the ISR even if
        // its broker is down. No other replica is known to have all committed records.
        let mut isr = Some(target.isr)
            .filter(|isr| !isr.is_empty() || self.has_elr)
            .unwrap_or(partition_state.isr);
        if let Some(elected) = leader.filter(|elected| Some(*elected) != partition_state.leader) {
            // The new leader was not in the ISR, so its log is now the only authoritative log.
            if is_unclean || elr.contains(elected) {
                isr = BrokerSet::EMPTY.with(elected);
            }
            elr = if is_unclean { BrokerSet::EMPTY } else { elr.without(elected) };
        }
        // Increment the leader epoch so that removed replicas cannot keep fetching with the old
        // epoch. Before KAFKA-15021, shrinking the ISR also incremented the epoch.
        let bumps_epoch = !replicas.is_superset(partition_state.replica_set())
            || self.variants.isr_shrink_epoch == IsrShrinkEpoch::Raised
                && !isr.is_superset(partition_state.isr);
        let leader = match leader {
            unchanged if unchanged == partition_state.leader && !bumps_epoch => NewLeader::Same,
            Some(broker) => NewLeader::Broker(broker),
            None => NewLeader::NoLeader,
        };
        let last_known_elr = elr::last_known(partition_state, leader, rule);
        let change = PartitionChange {
            partition,
            leader,
            isr: if_changed(isr, partition_state.isr),
            elr: if_changed(elr, partition_state.elr),
            last_known_elr: if_changed(last_known_elr, partition_state.last_known_elr),
            replicas: Some(target.replicas)
                .filter(|replicas| *replicas != partition_state.replicas),
            adding: if_changed(target.adding, partition_state.adding),
            removing: if_changed(target.removing, partition_state.removing),
        };
        if change == PartitionChange::empty(partition) {
            return None;
        }
        self.assert_change(partition_state, &change, target.isr, election);
        Some(change)
    }

    /// Verifies a change before the controller writes it. `target_isr` is the requested ISR.
    fn assert_change(
        &self,
        before: &PartitionFacts,
        change: &PartitionChange,
        target_isr: BrokerSet,
        election: ElectionKind,
    ) {
        let after = change.applied_to(before);
        let complete = before.isr.union(before.elr);
        if let Some(leader) = after.leader {
            assert!(self.acceptable.contains(leader), "a leader must be an active broker");
            assert!(
                !self.image.is_offline(leader, change.partition),
                "a leader must not be on a failed disk"
            );
            assert!(
                election == ElectionKind::Unclean
                    || complete.union(target_isr).union(before.last_known_elr).contains(leader),
                "only an unclean election may choose an out-of-sync replica"
            );
            assert!(
                target_isr.contains(leader)
                    || after.isr.len() == 1
                    || before.leader == after.leader,
                "a leader from outside the ISR must become its only member"
            );
            assert!(
                after.last_known_elr.is_empty(),
                "an election must clear the last known leader"
            );
        }
        assert!(
            after.epoch > before.epoch || after.replica_set().is_superset(before.replica_set()),
            "removing a replica must increment the leader epoch"
        );
        assert!(complete.is_superset(after.elr), "a replica can enter the ELR only from the ISR");
        assert!(
            self.unclean_shutdown.is_none_or(|broker| !after.elr.contains(broker)),
            "a replica must leave the ELR after an unclean shutdown"
        );
        assert!(
            self.has_elr || before.isr.is_empty() || !after.isr.is_empty(),
            "without an ELR, the last member must stay in the ISR"
        );
    }

    // Tests: `tests/machines/golden/controller/an_eligible_leader_replica_is_elected.script`,
    // `tests/machines/golden/controller/unclean_election.script`.
    // ANCHOR: elect
    fn elect(
        &self,
        partition: TopicPartition,
        partition_state: &PartitionFacts,
        target: &TargetState,
        elr: BrokerSet,
        election: ElectionKind,
    ) -> (Option<BrokerId>, bool) {
        let is_acceptable = |broker: &BrokerId| {
            self.acceptable.contains(*broker) && !self.image.is_offline(*broker, partition)
        };
        // An eligible leader replica has all committed records, but an ISR member may also have
        // records above the high watermark. An eligible replica is therefore elected only if the
        // ISR is empty (KIP-966).
        let is_eligible = |broker: &BrokerId| {
            target.isr.contains(*broker) || target.isr.is_empty() && elr.contains(*broker)
        };
        let may_lead = |broker: &BrokerId| is_eligible(broker) && is_acceptable(broker);
        let replicas = || target.replicas.iter().copied();

        let preferred =
            replicas().next().filter(may_lead).filter(|_| election == ElectionKind::Preferred);
        // Keep the current leader when possible, because every leader change interrupts clients.
        let clean = preferred
            .or_else(|| partition_state.leader.filter(may_lead))
            .or_else(|| replicas().find(may_lead));
        if clean.is_some() {
            return (clean, false);
        }
        // The last known leader is likely, but not certain, to have all committed records, so this
        // election still counts as unclean (KIP-966).
        let is_fallback_known = |broker: &BrokerId| {
            self.has_elr && target.replicas.contains(broker) && is_acceptable(broker)
        };
        let last_known = elr::fallback(partition_state, target.isr, elr).filter(is_fallback_known);
        let out_of_sync =
            || replicas().filter(|_| election == ElectionKind::Unclean).find(is_acceptable);
        let unclean = last_known.or_else(out_of_sync);
        (unclean, unclean.is_some())
    }
    // ANCHOR_END: elect

    fn topic_settings(&mut self, id: TopicId) -> TopicSettings {
        if let Some((_, rule)) = self.cached.filter(|(cached, _)| *cached == id) {
            return rule;
        }
        let topic = self.image.topic(id);
        let config = topic.map_or_else(
            || self.topic_defaults.clone(),
            |topic| topic.effective_config(&self.topic_defaults),
        );
        let rule = TopicSettings {
            unclean: config.unclean_leader_election,
            min_isr: config.min_insync_replicas,
        };
        self.cached = Some((id, rule));
        rule
    }
}

fn if_changed(after: BrokerSet, before: BrokerSet) -> Option<BrokerSet> {
    (after != before).then_some(after)
}
