//! Eligible leader replicas (ELR), which are replicas outside the ISR that still have all committed
//! records (KIP-966).
//!
//! The high watermark does not advance while the ISR is smaller than `min.insync.replicas`. A
//! replica that leaves the ISR during that period still has every committed record, so the
//! controller can safely elect it later.
//!
//! The ELR is empty while the ISR has at least `min.insync.replicas` members. When the ISR is
//! smaller than `min.insync.replicas`, a replica that leaves the ISR joins the ELR. The replica
//! stays eligible until it rejoins the ISR, the ISR reaches the minimum size again, or its broker
//! restarts after an unclean shutdown. With ELR enabled, the ISR can become empty. The controller
//! then records the last known leader, which it elects if no eligible replica remains.
//!
//! See Kafka's `PartitionChangeBuilder` (`maybePopulateTargetElr` and
//! `maybeUpdateLastKnownLeader`).
//!
//! As in Kafka, a replica that a reassignment removes can stay in the ELR. The simulator does not
//! model `unclean.recovery.strategy` (the second part of KIP-966).

use super::image::MetadataImage;
use super::records::{MetadataRecord, NewLeader, PartitionChange};
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, BrokerSet, TopicPartition};
use tribunal_model::internal::{Repair, Repairs};
use tribunal_model::protocol::ConfigResource;
use tribunal_model::sorted::SortedSet;

/// The inputs for computing a partition's ELR.
#[derive(Clone, Copy, Debug)]
pub(super) struct ElrInputs {
    /// Whether the ELR feature is enabled.
    pub(super) is_enabled: bool,
    pub(super) repairs: Repairs,
    /// The topic's `min.insync.replicas` setting.
    pub(super) min_isr: u32,
    /// The number of replicas of the topic's first partition, which Kafka takes for the replication
    /// factor of every partition (`ReplicationControlManager.getTopicEffectiveMinIsr`).
    pub(super) replication_factor: Option<usize>,
    /// The broker that is restarting after an unclean shutdown, if any.
    pub(super) unclean_shutdown: Option<BrokerId>,
}

/// Computes a partition's ELR for the new `isr` and `replicas`.
pub(super) fn compute_elr(
    partition_state: &PartitionFacts,
    isr: BrokerSet,
    replicas: BrokerSet,
    inputs: ElrInputs,
) -> BrokerSet {
    let keeps_removed = !inputs.repairs.contains(Repair::PruneElr);
    // Cap `min.insync.replicas` at the replication factor, as the high watermark calculation does
    // (KAFKA-15583). Kafka counts the replicas before the change.
    let factor = if keeps_removed { partition_state.replicas.len() } else { replicas.len() };
    let factor = inputs.replication_factor.unwrap_or(factor);
    let min_isr = usize::try_from(inputs.min_isr).unwrap_or(usize::MAX).min(factor);
    if !inputs.is_enabled || isr.len() >= min_isr {
        return BrokerSet::EMPTY;
    }
    // After an unclean shutdown, a replica may have lost committed records that it had not flushed.
    let is_retained = |broker: &BrokerId| {
        !isr.contains(*broker)
            && (keeps_removed || replicas.contains(*broker))
            && inputs.unclean_shutdown != Some(*broker)
    };
    partition_state.elr.union(partition_state.isr).iter().filter(is_retained).collect()
}

/// Computes a partition's last known leader for the new `leader`.
pub(super) fn last_known(
    partition_state: &PartitionFacts,
    leader: NewLeader,
    inputs: ElrInputs,
) -> BrokerSet {
    let has_leader = match leader {
        NewLeader::Broker(_) => true,
        NewLeader::Same => partition_state.leader.is_some(),
        NewLeader::NoLeader => false,
    };
    if !inputs.is_enabled || has_leader {
        return BrokerSet::EMPTY;
    }
    // When the partition becomes leaderless, keep its former leader as the last known leader until
    // a new leader is elected, even if a reassignment removes it.
    partition_state
        .leader
        .map_or(partition_state.last_known_elr, |leader| BrokerSet::EMPTY.with(leader))
}

/// Returns the last known leader if both the ISR and the ELR are empty.
pub(super) fn fallback(
    partition_state: &PartitionFacts,
    isr: BrokerSet,
    elr: BrokerSet,
) -> Option<BrokerId> {
    let is_last_resort =
        isr.is_empty() && elr.is_empty() && partition_state.last_known_elr.len() == 1;
    partition_state.last_known_elr.iter().next().filter(|_| is_last_resort)
}

/// Builds the records that clear every ELR when the feature is disabled. Returns `None` if any ISR
/// is empty, because an empty ISR is not allowed without the feature.
pub(super) fn decide_clearing(image: &MetadataImage) -> Option<Vec<MetadataRecord>> {
    let is_any_empty = image
        .leaderless()
        .filter_map(|partition| image.partition(partition))
        .any(|partition_state| partition_state.isr.is_empty());
    if is_any_empty {
        return None;
    }
    Some(image.partitions_with_elr().map(clear_elr_record).collect())
}

/// Clears the ELR and last known leader of every partition that is affected by a change to
/// `min.insync.replicas`. A cluster-wide change affects all topics.
///
/// Once its ELR is cleared, a partition with an empty ISR has no replica that can be elected. Even
/// after its replicas return, the partition has no leader until an operator requests an unclean
/// election.
///
/// See Kafka's `ConfigurationControlManager.createClearElrRecordsAsNeeded`.
pub(super) fn clear(image: &MetadataImage, changed: &[ConfigResource]) -> Vec<MetadataRecord> {
    let is_affected = |partition: &TopicPartition| {
        let name = image.topic(partition.topic).map(|topic| &topic.name);
        changed.iter().any(|resource| match resource {
            ConfigResource::Topic(topic) => name == Some(topic),
            ConfigResource::Broker(_)
            | ConfigResource::Cluster
            | ConfigResource::Group(_)
            | ConfigResource::Quota(_) => true,
        })
    };
    let has_last_known = |partition: &TopicPartition| {
        image
            .partition(*partition)
            .is_some_and(|partition_state| !partition_state.last_known_elr.is_empty())
    };
    let partitions: SortedSet<TopicPartition> = image
        .partitions_with_elr()
        .chain(image.leaderless().filter(has_last_known))
        .filter(is_affected)
        .collect();
    partitions.iter().copied().map(clear_elr_record).collect()
}

fn clear_elr_record(partition: TopicPartition) -> MetadataRecord {
    MetadataRecord::PartitionChange(PartitionChange::clearing_elr(partition))
}
