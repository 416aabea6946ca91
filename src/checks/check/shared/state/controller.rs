//! Applies controller events.

use std::sync::Arc;

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::{ControllerFact, PartitionFacts, is_internal};
use tribunal_model::ids::{TopicId, TopicPartition};

impl SharedState {
    pub(super) fn apply_controller(&mut self, checks: &mut Listeners<'_>, fact: &ControllerFact) {
        self.liveness.metadata_changed_at = checks.event.at;
        match fact {
            ControllerFact::TopicCreated { topic } => {
                self.names.observe(checks.event);
                self.retention_state.create(topic);
                self.on_topic_change(topic.id);
                if self.names.topics().any(|(id, name)| id != topic.id && name == topic.name) {
                    self.recreated_topics
                        .entry(topic.id)
                        .or_insert((checks.event.at, checks.event.step));
                }
            }
            ControllerFact::BrokerRegistered { broker, incarnation, epoch, .. }
                if self.liveness.register(*broker, *incarnation, *epoch) =>
            {
                self.ledger.note_registration(*broker);
            }
            ControllerFact::PartitionChanged { partition, now: metadata } => {
                self.change_partition(checks, *partition, metadata);
            }
            ControllerFact::TopicDeleted { topic } => {
                self.on_topic_change(*topic);
                for partition in self.ledger.delete_topic(*topic) {
                    self.ledger
                        .partition_mut(partition)
                        .deleted_at
                        .get_or_insert(checks.event.step);
                    checks.notify(self, ObservedChange::PartitionDeleted { partition });
                }
            }
            ControllerFact::ConfigChanged { change } => {
                if !self.liveness.is_stale_controller(checks.event.process) {
                    self.shares.settings.change(change, self.liveness.metadata_end);
                }
                for topic in self.retention_state.change(change, self.liveness.metadata_end) {
                    checks.notify(self, ObservedChange::TopicConfigured { topic });
                }
            }
            ControllerFact::BrokerFenced { .. }
            | ControllerFact::BrokerUnfenced { .. }
            | ControllerFact::ReassignmentCompleted { .. } => {
                for (process, age) in &self.tolerances.rack_refresh {
                    let Some(consumer) = self.groups.consumer(*process) else { continue };
                    let until = checks.event.at.plus(*age).plus(self.guarantees.heal_time);
                    self.quiet_period.assignment_stability.change_racks(&consumer.group, until);
                }
            }
            ControllerFact::PartitionsAdded { topic, .. } => self.on_topic_change(*topic),
            _ => {}
        }
    }

    /// Allows groups to receive new assignments after a topic change, unless the topic is internal.
    fn on_topic_change(&mut self, topic: TopicId) {
        if !is_internal(&self.names.topic(topic)) && self.groups.all().next().is_some() {
            self.quiet_period.assignment_stability.change_topics();
        }
    }

    fn change_partition(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        metadata: &Arc<PartitionFacts>,
    ) {
        let ledger = self.ledger.partition_mut(partition);
        if !ledger.is_newer(metadata) {
            // A new or restarted controller re-emits changes that may not have been reported.
            return;
        }
        let before = ledger.facts.clone();
        if before.is_none() {
            ledger.created_at = checks.event.at;
        }
        ledger.update_metadata(Arc::clone(metadata));
        checks.notify(
            self,
            ObservedChange::PartitionChanged { partition, before: before.as_deref() },
        );
        self.compare_isr(checks, partition);
    }
}
