//! Updates partitions when a broker is fenced, is unfenced, restarts after an unclean shutdown or loses a disk.
//!
//! When a broker becomes unavailable, the controller removes it from each affected ISR and elects new leaders for the partitions
//! that it led. When the broker is unfenced, the controller tries to elect it as the leader of partitions that have no leader.
//!
//! Invariant: after these changes, an unavailable replica is neither a leader nor an ISR member. The only exception is the last
//! member of an ISR, which stays in the ISR if eligible leader replicas are disabled.
//!
//! See KIP-841, KIP-858 and KIP-966, and Kafka's `ReplicationControlManager` (`handleBrokerFenced`, `handleBrokerUnfenced`,
//! `handleBrokerInControlledShutdown`, `handleUncleanBrokerShutdown` and `handleDirectoriesOffline`).

use super::basis::Basis;
use super::elections::{Electorate, WantedState};
use super::records::MetadataRecord;
use tribunal_model::ids::{BrokerId, TopicPartition};

/// Removes `broker` from every ISR and elects new leaders for the partitions that it leads.
pub(super) fn decide_fenced_partitions(basis: &Basis<'_>, broker: BrokerId) -> Vec<MetadataRecord> {
    let partitions = basis.image.partitions_with_member(broker);
    decide(basis, Electorate::new(basis).without(broker), partitions, Some(broker))
}

/// Removes `broker` from every ISR and ELR after an unclean shutdown, because the broker may have lost unflushed records (KIP-966).
pub(super) fn decide_unclean_shutdown(basis: &Basis<'_>, broker: BrokerId) -> Vec<MetadataRecord> {
    let partitions = basis.image.partitions_with_member(broker);
    decide(basis, Electorate::new(basis).after_unclean_shutdown(broker), partitions, Some(broker))
}

/// Tries to elect the newly unfenced `broker` as the leader of partitions that have no leader.
pub(super) fn decide_unfenced_partitions(basis: &Basis<'_>, broker: BrokerId) -> Vec<MetadataRecord> {
    // Unfencing does not add the broker to any ISR. Each partition leader asks to add the broker to the ISR once the broker has
    // caught up (KIP-497).
    decide(basis, Electorate::new(basis).with(broker), basis.image.leaderless(), None)
}

/// Removes `broker` as leader and ISR member of the partitions in `lost`, because the broker's replicas of those partitions are on
/// a failed disk.
pub(super) fn decide_offline_partitions(basis: &Basis<'_>, broker: BrokerId, lost: &[TopicPartition]) -> Vec<MetadataRecord> {
    decide(basis, Electorate::new(basis).without(broker), lost.iter().copied(), Some(broker))
}

fn decide(
    basis: &Basis<'_>,
    mut electorate: Electorate<'_>,
    partitions: impl Iterator<Item = TopicPartition>,
    gone: Option<BrokerId>,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for partition in partitions {
        let Some(facts) = basis.image.partition(partition) else { continue };
        let isr = gone.map_or(facts.isr, |broker| facts.isr.without(broker));
        // The topic's `unclean.leader.election.enable` setting determines whether an out-of-sync replica can be elected as a last
        // resort.
        let election = electorate.usual_election(partition.topic);
        let change = electorate.change(partition, facts, WantedState { isr, ..WantedState::same(facts) }, election);
        records.extend(change.map(MetadataRecord::PartitionChange));
    }
    records
}
