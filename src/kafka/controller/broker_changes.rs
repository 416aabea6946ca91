//! Updates partitions when a broker is fenced, is unfenced, restarts after an unclean shutdown or
//! loses a disk.
//!
//! When a broker becomes unavailable, the controller removes it from each affected ISR and elects
//! new leaders for the partitions that it led. When the broker is unfenced, the controller tries to
//! elect it as the leader of partitions that have no leader.
//!
//! Invariant: after these changes, an unavailable replica is neither a leader nor an ISR member.
//! The only exception is the last member of an ISR, which stays in the ISR if eligible leader
//! replicas are disabled.
//!
//! See KIP-841, KIP-858 and KIP-966, and Kafka's `ReplicationControlManager` (`handleBrokerFenced`,
//! `handleBrokerUnfenced`, `handleBrokerInControlledShutdown`, `handleUncleanBrokerShutdown` and
//! `handleDirectoriesOffline`).

use super::context::DecisionContext;
use super::elections::{LeaderElector, TargetState};
use super::records::MetadataRecord;
use tribunal_model::ids::{BrokerId, TopicPartition};
use tribunal_model::internal::Repair;

/// Removes `broker` from every ISR and elects new leaders for the partitions that it leads.
pub(super) fn decide_fenced_partitions(
    context: &DecisionContext<'_>,
    broker: BrokerId,
) -> Vec<MetadataRecord> {
    let is_affected = |partition: &TopicPartition| {
        context.repairs.contains(Repair::PruneElr)
            || context.image.partition(*partition).is_some_and(|state| state.isr.contains(broker))
    };
    let partitions = context.image.partitions_with_member(broker).filter(is_affected);
    decide(context, LeaderElector::new(context).without(broker), partitions, Some(broker))
}

/// Removes `broker` from every ISR and ELR after an unclean shutdown, because the broker may have
/// lost unflushed records (KIP-966).
pub(super) fn decide_unclean_shutdown(
    context: &DecisionContext<'_>,
    broker: BrokerId,
) -> Vec<MetadataRecord> {
    // Kafka also visits the partitions whose cleared ELR had the broker. Such a visit can elect an
    // out-of-sync replica just before this broker returns, and a second one repeats the record.
    let is_indexed = !context.repairs.contains(Repair::ForgetClearedElr);
    let former = context.image.partitions_with_cleared_elr(broker).filter(|_| is_indexed);
    let partitions = context.image.partitions_with_member(broker).chain(former);
    decide(
        context,
        LeaderElector::new(context).after_unclean_shutdown(broker),
        partitions,
        Some(broker),
    )
}

/// Tries to elect the newly unfenced `broker` as the leader of partitions that have no leader.
pub(super) fn decide_unfenced_partitions(
    context: &DecisionContext<'_>,
    broker: BrokerId,
) -> Vec<MetadataRecord> {
    // Unfencing does not add the broker to any ISR. Each partition leader asks to add the broker to
    // the ISR once the broker has caught up (KIP-497).
    decide(context, LeaderElector::new(context).with(broker), context.image.leaderless(), None)
}

/// Removes `broker` as leader and ISR member of the partitions in `offline`, because the broker's
/// replicas of those partitions are on a failed disk.
pub(super) fn decide_offline_partitions(
    context: &DecisionContext<'_>,
    broker: BrokerId,
    offline: &[TopicPartition],
) -> Vec<MetadataRecord> {
    decide(
        context,
        LeaderElector::new(context).without(broker),
        offline.iter().copied(),
        Some(broker),
    )
}

fn decide(
    context: &DecisionContext<'_>,
    mut elector: LeaderElector<'_>,
    partitions: impl Iterator<Item = TopicPartition>,
    removed_broker: Option<BrokerId>,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for partition in partitions {
        let Some(partition_state) = context.image.partition(partition) else { continue };
        let isr = removed_broker
            .map_or(partition_state.isr, |broker| partition_state.isr.without(broker));
        // The topic's `unclean.leader.election.enable` setting determines whether an out-of-sync
        // replica can be elected as a last resort.
        let election = elector.default_election(partition.topic);
        let change = elector.partition_change(
            partition,
            partition_state,
            TargetState { isr, ..TargetState::from_current(partition_state) },
            election,
        );
        records.extend(change.map(MetadataRecord::PartitionChange));
    }
    records
}
