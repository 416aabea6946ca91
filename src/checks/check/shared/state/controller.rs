//! Applies controller events.

use std::sync::Arc;

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::{ControllerFact, PartitionFacts, is_internal};
use tribunal_model::ids::{BrokerId, BrokerSet, TopicId, TopicPartition};

/// The name of the unclean leader election setting. Enabling this setting at any point in a run allows acknowledged records to be
/// lost.
const UNCLEAN_ELECTION_KEY: &str = "unclean.leader.election.enable";

impl SharedState {
    pub(super) fn apply_controller(&mut self, checks: &mut Listeners<'_>, fact: &ControllerFact) {
        self.liveness.metadata_changed_at = checks.event.at;
        match fact {
            ControllerFact::TopicCreated { topic } => {
                self.names.observe(checks.event);
                self.retention_state.create(topic);
                self.on_topic_change(topic.id);
                if self.names.topics().any(|(id, name)| id != topic.id && name == topic.name) {
                    self.recreated_topics.entry(topic.id).or_insert(checks.event.at);
                }
            }
            ControllerFact::BrokerRegistered { broker, incarnation, epoch, .. }
                if self.liveness.register(*broker, *incarnation, *epoch) =>
            {
                self.ledger.note_registration(*broker);
            }
            ControllerFact::PartitionChanged { partition, now: metadata } => self.change_partition(checks, *partition, metadata),
            ControllerFact::TopicDeleted { topic } => {
                self.on_topic_change(*topic);
                for partition in self.ledger.delete_topic(*topic) {
                    checks.notify(self, ObservedChange::PartitionDeleted { partition });
                }
            }
            ControllerFact::ConfigChanged { change } => {
                let allows_any_leader = change.key == UNCLEAN_ELECTION_KEY && change.value.as_deref() == Some("true");
                // The flag stays set for the rest of the run, because disabling the setting does not restore lost records.
                self.guarantees.unclean_leader_election |= allows_any_leader;
                self.liveness.has_min_isr_changed |= change.key == "min.insync.replicas";
                if !self.liveness.is_stale_controller(checks.event.process) {
                    self.shares.settings.change(change, self.liveness.metadata_end);
                }
                for topic in self.retention_state.change(change, self.liveness.metadata_end) {
                    checks.notify(self, ObservedChange::TopicConfigured { topic });
                }
            }
            ControllerFact::UncleanShutdownFound { broker, .. } => {
                self.unclean_shutdowns = self.unclean_shutdowns.with(*broker);
            }
            _ => {}
        }
    }

    /// Allows groups to receive new assignments after a topic change, unless the topic is internal.
    fn on_topic_change(&mut self, topic: TopicId) {
        if !is_internal(&self.names.topic(topic)) && self.groups.all().next().is_some() {
            self.quiet_period.change_topics();
        }
    }

    fn change_partition(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition, metadata: &Arc<PartitionFacts>) {
        let ledger = self.ledger.partition_mut(partition);
        if !ledger.is_newer(metadata) {
            return; // A new or restarted controller re-emits changes that may not have been reported.
        }
        let before = ledger.facts.clone();
        let was_electable = !ledger.electable().is_empty();
        ledger.update_metadata(Arc::clone(metadata));
        // A reassignment can also remove the last electable replica, but it changes the replica list.
        let is_cleared = was_electable && before.as_ref().is_some_and(|before| before.replicas == metadata.replicas);
        ledger.has_cleared_candidates = ledger.electable().is_empty() && (ledger.has_cleared_candidates || is_cleared);
        // If every eligible replica shut down uncleanly, store that fact before notifying the checks, so that they do not report
        // the resulting data loss as a violation.
        if before.as_ref().is_some_and(|before| is_loss_allowed(before, metadata, self.unclean_shutdowns)) {
            ledger.allow_loss();
        }
        checks.notify(self, ObservedChange::PartitionChanged { partition, before: before.as_deref() });
        self.compare_isr(checks, partition);
    }
}

/// Returns whether all previously eligible replicas shut down uncleanly. The partition then either has no leader or elects the last
/// known leader, regardless of what its log contains (KIP-966).
fn is_loss_allowed(before: &PartitionFacts, metadata: &PartitionFacts, unclean_shutdowns: BrokerSet) -> bool {
    let candidates = before.isr.union(before.elr);
    let is_still_eligible = |broker: BrokerId| candidates.contains(broker) && metadata.isr.union(metadata.elr).contains(broker);
    let is_last_known = metadata.leader.is_none_or(|leader| before.last_known_elr.contains(leader));
    unclean_shutdowns.is_superset(candidates) && !metadata.replicas.iter().any(|broker| is_still_eligible(*broker)) && is_last_known
}
