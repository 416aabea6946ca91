//! Tracks a group member's assigned, revoked and lost partitions. The consumer reports each change
//! to the application's rebalance listener.
//!
//! Invariant: a poll never returns records from a partition that has been revoked or lost. If a
//! partition is assigned again, consumption restarts at the group's committed offset, regardless of
//! the previous position.
//!
//! Source: Kafka's `ConsumerCoordinator.invokePartitionsRevoked`, related methods and
//! `SubscriptionState`; KIP-429.

use std::sync::Arc;

use super::{ConsumerNotification, KafkaConsumer, StartFrom};
use crate::client::connection::ClientTimer;
use crate::client::position::{AssignedPartition, InitialPosition};
use tribunal_model::context::{Context, PartitionChange};
use tribunal_model::event::ClientFact;
use tribunal_model::ids::{PartitionIndex, TopicPartition};
use tribunal_model::protocol::NamedPartition;
use tribunal_model::sorted::StableSort;

/// The reason why partitions are removed from a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RemovalReason {
    /// The partitions were revoked in a rebalance, and no other member owns them yet.
    Revoked,
    /// The consumer lost its group membership, so another member may already own the partitions.
    Lost,
}

impl KafkaConsumer {
    /// Returns the assigned partitions, identified by topic name.
    pub(super) fn owned_names(&self) -> Vec<NamedPartition> {
        self.assigned.values().filter_map(|assigned| self.name_of(assigned)).collect()
    }

    /// Returns the assigned partitions in sorted order.
    pub(super) fn owned(&self) -> Vec<TopicPartition> {
        let mut owned: Vec<_> =
            self.assigned.values().filter_map(|assigned| assigned.partition).collect();
        owned.stable_sort();
        owned
    }

    /// Returns the local IDs of the assigned partitions that match the predicate `predicate`.
    pub(super) fn local_ids_where(
        &self,
        predicate: impl Fn(&AssignedPartition) -> bool,
    ) -> Vec<u32> {
        self.assigned
            .iter()
            .filter(|(_, assigned)| predicate(assigned))
            .map(|(local_id, _)| *local_id)
            .collect()
    }

    pub(super) fn name_of(&self, assigned: &AssignedPartition) -> Option<NamedPartition> {
        let topic = self.metadata.name(assigned.topic)?;
        Some(NamedPartition { topic: topic.to_owned(), partition: assigned.index })
    }

    /// Adds a partition to the assignment and returns its local ID.
    pub(super) fn add(
        &mut self,
        topic: &str,
        index: PartitionIndex,
        from: StartFrom,
        cx: &mut Context<'_>,
    ) -> u32 {
        let topic_index = self.metadata.topic_index(topic);
        let local_id = self.next_local_id;
        self.next_local_id = local_id.wrapping_add(1);
        let mut assigned = AssignedPartition::new(topic_index, index, from);
        if let Some(id) = self.metadata.topic(topic_index) {
            let initial = InitialPosition {
                has_group: self.group.is_some(),
                policy: self.setup.config.auto_offset_reset,
            };
            assigned.initialize(id, initial, cx);
            assigned.update_leader(
                self.metadata.leader(topic_index, index),
                self.validates_positions(),
            );
        }
        self.assigned.insert(local_id, assigned);
        local_id
    }

    /// Removes partitions from the assignment and returns them.
    pub(super) fn remove(&mut self, local_ids: &[u32]) -> Vec<TopicPartition> {
        let mut removed = Vec::new();
        for local_id in local_ids {
            self.timers.cancel(ClientTimer::Partition(*local_id));
            removed.extend(self.assigned.remove(local_id).and_then(|assigned| assigned.partition));
        }
        removed.stable_sort();
        removed
    }

    /// Adds the new partitions in `assignment`, leaving the partitions that are already assigned
    /// unchanged.
    pub(super) fn add_assigned(&mut self, assignment: &[NamedPartition], cx: &mut Context<'_>) {
        let owned = self.owned_names();
        let new = assignment
            .iter()
            .filter(|named_partition| !owned.contains(named_partition))
            .cloned()
            .collect();
        let mut added = Vec::new();
        for named_partition in
            assignment.iter().filter(|named_partition| !owned.contains(named_partition))
        {
            let local_id = self.add(
                &named_partition.topic,
                named_partition.partition,
                StartFrom::Configured,
                cx,
            );
            let Some(assigned) = self.assigned.get_mut(&local_id) else { continue };
            assigned.service.is_withheld = self
                .notifications
                .as_ref()
                .is_some_and(|notifications| notifications.withholds_partitions);
            added.extend(assigned.partition);
        }
        self.suspend_unsubscribed();
        self.notify(|| ConsumerNotification::Partitions(PartitionChange::Assigned, new));
        // The rebalance listener is called after every rebalance, even if no partitions were added
        // (KIP-429).
        self.report_assigned(added, cx);
    }

    pub(super) fn report_assigned(&self, added: Vec<TopicPartition>, cx: &mut Context<'_>) {
        let Some(group) = &self.group else { return };
        let (group, epoch) = (group.identity.group.clone(), group.member_epoch().epoch);
        cx.emit(ClientFact::PartitionsAssigned { group, epoch, partitions: Arc::new(added) });
    }

    /// Removes partitions from the assignment and reports them as revoked or lost.
    pub(super) fn release(
        &mut self,
        local_ids: &[u32],
        reason: RemovalReason,
        cx: &mut Context<'_>,
    ) {
        if reason == RemovalReason::Lost && !local_ids.is_empty() {
            let names = self.names_of(local_ids);
            self.notify(|| ConsumerNotification::Partitions(PartitionChange::Lost, names));
        }
        self.reset_listener();
        let removed = self.remove(local_ids);
        // Kafka differs: under the eager protocol, Kafka's consumer calls the listener even if the
        // set of partitions is empty.
        let Some(group) = self.group.as_ref().filter(|_| !removed.is_empty()) else { return };
        let (group, epoch, partitions) =
            (group.identity.group.clone(), group.member_epoch().epoch, Arc::new(removed));
        cx.emit(match reason {
            RemovalReason::Revoked => ClientFact::PartitionsRevoked { group, epoch, partitions },
            RemovalReason::Lost => ClientFact::PartitionsLost { group, epoch, partitions },
        });
    }

    pub(super) fn release_all(&mut self, reason: RemovalReason, cx: &mut Context<'_>) {
        let local_ids = self.local_ids_where(|_| true);
        self.release(&local_ids, reason, cx);
    }

    /// Stops polls from returning records for the given partitions, which will be revoked once the
    /// pending commit completes (Kafka's `markPendingRevocation`).
    pub(super) fn mark_pending_revocation(&mut self, partitions: &[u32]) {
        for (local_id, assigned) in &mut self.assigned {
            assigned.is_pending_revocation = partitions.contains(local_id);
        }
    }
}
