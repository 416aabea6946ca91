//! Converts an image to and from the records of a metadata snapshot.
//!
//! A snapshot contains enough records to rebuild the image from scratch. A server loads a snapshot
//! when older log records have been deleted or were never fetched. See KIP-630 and Kafka's
//! `MetadataImage.write`.
//!
//! Invariant: `from_snapshot(image.end(), image.to_records())` reproduces the original image.

use std::sync::Arc;

use bytes::Bytes;

use super::{Change, MetadataImage};
use crate::controller::records::{
    BrokerRegistered, ConfigRecord, FeatureLevelRecord, MetadataRecord, NewPartition,
    NewTopicRecord, OfflineReplicasRecord, ProducerIdsRecord,
};
use tribunal_model::error::StorageError;
use tribunal_model::ids::{
    BrokerEpoch, BrokerId, Offset, PartitionIndex, ProducerId, TopicId, TopicPartition,
};
use tribunal_model::protocol::{ConfigResource, CredentialChange};

impl MetadataImage {
    /// Builds an image from a snapshot that replaces all records below `end`. Returns an error if a
    /// record cannot be decoded.
    pub fn from_snapshot(end: Offset, records: &[Bytes]) -> Result<Self, StorageError> {
        let mut image = Self::default();
        for bytes in records {
            // Bypass the offset checks in `apply`, because snapshot records have no log offsets.
            image.apply_record(&MetadataRecord::decode(bytes)?);
        }
        image.end = end;
        Ok(image)
    }

    /// Returns the records that rebuild this image from scratch.
    #[must_use]
    pub fn to_records(&self) -> Vec<MetadataRecord> {
        let mut records = Vec::new();
        for (name, level) in self.features() {
            records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord {
                name: name.to_owned(),
                level,
            }));
        }
        for (broker, state) in self.brokers() {
            records.push(MetadataRecord::RegisterBroker(BrokerRegistered {
                broker,
                incarnation: state.incarnation,
                epoch: state.epoch,
                rack: state.rack.clone(),
                unclean: false,
                fenced: state.fenced,
                in_controlled_shutdown: state.in_controlled_shutdown,
            }));
            if !state.offline.is_empty() {
                let partitions = state.offline.iter().copied().collect();
                let record = OfflineReplicasRecord { broker, epoch: state.epoch, partitions };
                records.push(MetadataRecord::OfflineReplicas(record));
            }
        }
        for topic in self.topics() {
            let (name, config) = (topic.name.clone(), topic.config.clone());
            records.push(MetadataRecord::Topic(NewTopicRecord { name, id: topic.id, config }));
            for (index, partition_state) in self.partitions_of(topic.id) {
                let (partition, partition_state) =
                    (TopicPartition::new(topic.id, index), Arc::clone(partition_state));
                records.push(MetadataRecord::Partition(NewPartition {
                    partition,
                    facts: partition_state,
                }));
            }
        }
        for (resource, keys) in &self.configs {
            for (key, value) in keys {
                let (resource, key, value) = (resource.clone(), key.clone(), Some(value.clone()));
                records.push(MetadataRecord::Config(ConfigRecord { resource, key, value }));
            }
        }
        records
            .extend(self.acls.iter().map(|acl| MetadataRecord::Acl(Arc::new(acl.clone()), true)));
        for (user, mechanism, credential) in self.credentials() {
            records.push(MetadataRecord::Credential(CredentialChange {
                user: user.to_owned(),
                mechanism,
                credential: Some(credential),
            }));
        }
        if self.next_producer_id > ProducerId(0) {
            let (broker, epoch, next) = (BrokerId(0), BrokerEpoch(0), self.next_producer_id);
            records.push(MetadataRecord::ProducerIds(ProducerIdsRecord { broker, epoch, next }));
        }
        // No other record preserves the IDs of deleted topics, and those IDs must never be reused
        // (KIP-516).
        if self.next_topic_id > TopicId::METADATA {
            records.push(MetadataRecord::TopicIdsGiven(self.next_topic_id));
        }
        records
    }

    /// Returns the changes from the `old` image to this image, in an order in which the controller
    /// could have written them to the metadata log. A server needs these changes when it loads a
    /// snapshot instead of replaying the intervening records.
    #[must_use]
    pub fn changes_since(&self, old: &Self) -> Vec<Change> {
        let mut changes = Vec::new();
        self.feature_changes(old, &mut changes);
        self.broker_changes(old, &mut changes);
        // Report deletions first, because a new topic may reuse the name of a deleted topic.
        for topic in old.topics().filter(|topic| self.topic(topic.id).is_none()) {
            changes.push(Change::TopicDeleted { topic: topic.id, partitions: topic.partitions });
        }
        for topic in self.topics() {
            let before = old.topic(topic.id);
            match before {
                None => changes.push(Change::TopicCreated(topic.id)),
                Some(before) if before.config != topic.config => {
                    changes.push(Change::ConfigChanged(ConfigResource::Topic(topic.name.clone())));
                }
                Some(_) => {}
            }
            self.partition_changes(topic.id, old, &mut changes);
        }
        if self.next_producer_id != old.next_producer_id {
            changes.push(Change::ProducerIdsAllocated {
                broker: BrokerId(0),
                next: self.next_producer_id,
            });
        }
        changes
    }

    fn feature_changes(&self, old: &Self, changes: &mut Vec<Change>) {
        for (name, level) in &self.features {
            if old.features.get(name) != Some(level) {
                changes.push(Change::FeatureChanged(name.clone()));
            }
        }
        let removed = old.configs.keys().filter(|resource| !self.configs.contains_key(*resource));
        for resource in self.configs.keys().chain(removed) {
            if self.configs.get(resource) != old.configs.get(resource) {
                changes.push(Change::ConfigChanged(resource.clone()));
            }
        }
    }

    fn broker_changes(&self, old: &Self, changes: &mut Vec<Change>) {
        for (broker, current) in self.brokers() {
            // A different broker epoch means a new incarnation, so the old state does not apply.
            let before = old.broker(broker).filter(|before| before.epoch == current.epoch);
            if before.is_none() {
                changes.push(Change::BrokerRegistered(broker));
            }
            let old_state = before
                .map_or((true, false), |before| (before.fenced, before.in_controlled_shutdown));
            match (old_state, (current.fenced, current.in_controlled_shutdown)) {
                (old_state, new_state) if old_state == new_state => {}
                ((false, _), (true, _)) => changes.push(Change::BrokerFenced(broker)),
                ((true, _), (false, false)) | ((true, true), (false, true)) => {
                    changes.push(Change::BrokerUnfenced(broker));
                }
                (_, (_, true)) => changes.push(Change::BrokerShuttingDown(broker)),
                (_, (_, false)) => changes.push(Change::BrokerUnfenced(broker)),
            }
            if before
                .map_or(!current.offline.is_empty(), |before| before.offline != current.offline)
            {
                changes.push(Change::ReplicasOffline(broker));
            }
        }
    }

    fn partition_changes(&self, topic: TopicId, old: &Self, changes: &mut Vec<Change>) {
        let before: &[_] =
            old.partitions.get(&topic).map_or(&[], |partitions| partitions.as_slice());
        let current: &[_] =
            self.partitions.get(&topic).map_or(&[], |partitions| partitions.as_slice());
        for (number, partition_state) in current.iter().enumerate() {
            let index = u32::try_from(number).expect("a partition index fits in a u32");
            let partition = TopicPartition::new(topic, PartitionIndex(index));
            match before.get(number) {
                None => {
                    changes.push(Change::PartitionCreated(partition, Arc::clone(partition_state)));
                }
                Some(before) if before == partition_state => {}
                Some(before) => {
                    let (before, current) = (Arc::clone(before), Arc::clone(partition_state));
                    changes.push(Change::PartitionChanged { partition, before, now: current });
                }
            }
        }
    }
}
