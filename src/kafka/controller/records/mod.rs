//! The records of the metadata log and their binary encoding.
//!
//! The controller expresses each decision as one or more metadata records, and each record
//! describes a single change (KIP-631). An encoded metadata record is stored as the value of an
//! ordinary Kafka record in `__cluster_metadata-0`. Brokers and controllers decode the records and
//! apply them in order to build their metadata images. The quorum's control records, such as
//! LeaderChange, never reach this module (see [`crate::raft`]).
//!
//! Invariant: [`MetadataRecord::decode`] is the exact inverse of [`MetadataRecord::encode`].
//! Decoding bytes that are not a valid record returns a [`StorageError`] and never panics.
//!
//! Kafka differs: Kafka encodes metadata records as generated messages with flexible versions,
//! whereas the simulator uses a compact format with a version and a type tag. The simulator also
//! stores a new topic's configuration in the topic record, and lists individual offline replicas
//! instead of failed log directories.
//!
//! Tests: encoding and decoding in `tests/machines/units/controller_records.rs`.

use std::sync::Arc;

use bytes::Bytes;

use tribunal_model::error::StorageError;
use tribunal_model::event::PartitionFacts;
use tribunal_model::event::canonical::{Field, record_fields, tagged_union, unknown};
use tribunal_model::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, ProducerId, TopicId, TopicPartition,
};
use tribunal_model::protocol::{ConfigResource, CredentialChange};
use tribunal_model::security::Acl;

/// The version of the record format.
const VERSION: u8 = 1;

/// A single change to the cluster's metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetadataRecord {
    /// A broker registered and is initially fenced. In a snapshot, this record holds the broker's
    /// current state.
    RegisterBroker(BrokerRegistered),
    /// A registered broker was fenced, was unfenced or entered controlled shutdown.
    BrokerRegistrationChange(RegistrationChange),
    /// A topic was created. Separate records create its partitions.
    Topic(NewTopicRecord),
    /// A partition was created.
    Partition(NewPartition),
    /// A partition's leader, ISR, eligible leader replicas or assignment changed.
    PartitionChange(PartitionChange),
    /// A topic and all of its partitions were deleted.
    RemoveTopic(TopicRemoved),
    /// A configuration value changed.
    Config(ConfigRecord),
    /// The level of a feature changed.
    FeatureLevel(FeatureLevelRecord),
    /// A block of producer IDs was allocated to a broker.
    ProducerIds(ProducerIdsRecord),
    /// A broker reported that some of its replicas are in a failed log directory.
    OfflineReplicas(OfflineReplicasRecord),
    /// All topic IDs below this ID have been used. This record appears only in snapshots. In the
    /// metadata log, the topic records show which IDs have been used.
    TopicIdsGiven(TopicId),
    /// An ACL was created (`true`) or deleted (`false`).
    Acl(Arc<Acl>, bool),
    /// A password was set or deleted.
    Credential(CredentialChange),
    /// A record with no effect. The controller writes no-op records periodically to detect when the
    /// quorum can no longer commit (KIP-835).
    NoOp,
}

/// A broker's registration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistered {
    pub broker: BrokerId,
    /// The incarnation of the broker process that registered.
    pub incarnation: Incarnation,
    /// The broker epoch, which equals the offset of this record.
    pub epoch: BrokerEpoch,
    /// The broker's `broker.rack` setting.
    pub rack: Option<Arc<String>>,
    /// Whether the broker's previous shutdown was unclean (KIP-966). This flag is not stored in the
    /// metadata image.
    pub unclean: bool,
    /// Whether the broker is fenced. A newly registered broker is always fenced.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
}

/// The new state of a registered broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegistrationChange {
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    pub fenced: bool,
    /// Whether the broker is in controlled shutdown, during which it cannot be elected as a leader.
    pub in_controlled_shutdown: bool,
}

/// The record that creates a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopicRecord {
    pub name: String,
    pub id: TopicId,
    /// The topic's configuration overrides, as Kafka key-value pairs.
    pub config: Vec<(String, String)>,
}

/// The record that creates a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewPartition {
    pub partition: TopicPartition,
    /// The partition's initial state.
    pub facts: Arc<PartitionFacts>,
}

/// A change to a partition. Applying the change increments the partition epoch, and also increments
/// the leader epoch if the change sets or removes the leader. Fields that are `None` are left
/// unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionChange {
    pub partition: TopicPartition,
    /// The new leader.
    pub leader: NewLeader,
    /// The new ISR, which can be empty only if eligible leader replicas are enabled (KIP-966).
    pub isr: Option<BrokerSet>,
    /// The eligible leader replicas (KIP-966).
    pub elr: Option<BrokerSet>,
    /// The last known leader, which is recorded only while the partition has no leader.
    pub last_known_elr: Option<BrokerSet>,
    /// The assigned replicas, starting with the preferred leader.
    pub replicas: Option<Vec<BrokerId>>,
    /// The replicas being added by a reassignment.
    pub adding: Option<BrokerSet>,
    /// The replicas being removed by a reassignment.
    pub removing: Option<BrokerSet>,
}

/// A partition's leader after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewLeader {
    /// The leader and the leader epoch are unchanged.
    Same,
    /// The partition has no leader.
    NoLeader,
    /// The given broker becomes the leader. A new leader epoch starts even if that broker was
    /// already the leader.
    Broker(BrokerId),
}

/// The record that deletes a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicRemoved {
    pub topic: TopicId,
}

/// The record that sets or removes one configuration value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigRecord {
    /// The topic, broker, group or cluster that the value applies to.
    pub resource: ConfigResource,
    /// The Kafka configuration key.
    pub key: String,
    /// The new value. `None` removes the value, so that the setting falls back to the configuration
    /// source with the next-highest precedence.
    pub value: Option<String>,
}

/// The record that sets a feature level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureLevelRecord {
    pub name: String,
    /// The feature level, which is an index into the values of the corresponding behavior variant.
    /// Level 0 selects the oldest behavior.
    pub level: u16,
}

/// The record that allocates a block of producer IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdsRecord {
    /// The broker that received the block.
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    /// The first producer ID of the next block.
    pub next: ProducerId,
}

impl ProducerIdsRecord {
    /// The number of producer IDs in a block. Kafka also hard-codes this size.
    pub const BLOCK: u32 = 1_000;
}

/// The replicas that a broker cannot serve because their disk has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OfflineReplicasRecord {
    pub broker: BrokerId,
    /// The broker epoch. The broker's next registration clears its offline replicas.
    pub epoch: BrokerEpoch,
    /// A sorted list of all the broker's offline replicas, including replicas that were reported
    /// earlier.
    pub partitions: Vec<TopicPartition>,
}

record_fields!(BrokerRegistered {
    broker,
    incarnation,
    epoch,
    rack,
    unclean,
    fenced,
    in_controlled_shutdown
});
record_fields!(RegistrationChange { broker, epoch, fenced, in_controlled_shutdown });
record_fields!(NewTopicRecord { name, id, config });
record_fields!(NewPartition { partition, facts });
record_fields!(PartitionChange {
    partition,
    leader,
    isr,
    elr,
    last_known_elr,
    replicas,
    adding,
    removing
});
record_fields!(TopicRemoved { topic });
record_fields!(ConfigRecord { resource, key, value });
record_fields!(FeatureLevelRecord { name, level });
record_fields!(ProducerIdsRecord { broker, epoch, next });
record_fields!(OfflineReplicasRecord { broker, epoch, partitions });

impl PartitionChange {
    /// Creates a change that modifies no fields, for use as a starting point.
    #[must_use]
    pub fn empty(partition: TopicPartition) -> Self {
        let (leader, isr, elr, last_known_elr) = (NewLeader::Same, None, None, None);
        Self {
            partition,
            leader,
            isr,
            elr,
            last_known_elr,
            replicas: None,
            adding: None,
            removing: None,
        }
    }
}

tagged_union!(NewLeader, "new leader", { 0 Same, 1 NoLeader, 2 Broker(broker) });

impl MetadataRecord {
    /// Encodes this metadata record as the value of a log record.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = vec![VERSION];
        match self {
            Self::RegisterBroker(record) => put_tagged(1, record, &mut out),
            Self::BrokerRegistrationChange(record) => put_tagged(2, record, &mut out),
            Self::Topic(record) => put_tagged(3, record, &mut out),
            Self::Partition(record) => put_tagged(4, record, &mut out),
            Self::PartitionChange(record) => put_tagged(5, record, &mut out),
            Self::RemoveTopic(record) => put_tagged(6, record, &mut out),
            Self::Config(record) => put_tagged(7, record, &mut out),
            Self::FeatureLevel(record) => put_tagged(8, record, &mut out),
            Self::ProducerIds(record) => put_tagged(9, record, &mut out),
            Self::OfflineReplicas(record) => put_tagged(10, record, &mut out),
            Self::TopicIdsGiven(next) => put_tagged(11, next, &mut out),
            Self::NoOp => out.push(12),
            Self::Acl(acl, is_created) => put_tagged(13, &(Arc::clone(acl), *is_created), &mut out),
            Self::Credential(change) => put_tagged(14, change, &mut out),
        }
        Bytes::from(out)
    }

    /// Decodes a metadata record. Returns [`StorageError::Truncated`] if the input ends early.
    /// Returns [`StorageError::Corrupt`] if the input has an unknown version or tag, an
    /// out-of-range broker ID or trailing bytes.
    pub fn decode(bytes: &Bytes) -> Result<Self, StorageError> {
        let mut input: &[u8] = bytes;
        let version = u8::take(&mut input)?;
        if version != VERSION {
            return Err(unknown("metadata record version", version));
        }
        let record = match u8::take(&mut input)? {
            1 => Self::RegisterBroker(Field::take(&mut input)?),
            2 => Self::BrokerRegistrationChange(Field::take(&mut input)?),
            3 => Self::Topic(Field::take(&mut input)?),
            4 => Self::Partition(Field::take(&mut input)?),
            5 => Self::PartitionChange(Field::take(&mut input)?),
            6 => Self::RemoveTopic(Field::take(&mut input)?),
            7 => Self::Config(Field::take(&mut input)?),
            8 => Self::FeatureLevel(Field::take(&mut input)?),
            9 => Self::ProducerIds(Field::take(&mut input)?),
            10 => Self::OfflineReplicas(Field::take(&mut input)?),
            11 => Self::TopicIdsGiven(Field::take(&mut input)?),
            12 => Self::NoOp,
            13 => Self::Acl(Field::take(&mut input)?, Field::take(&mut input)?),
            14 => Self::Credential(Field::take(&mut input)?),
            tag => return Err(unknown("metadata record", tag)),
        };
        if !input.is_empty() {
            return Err(StorageError::Corrupt {
                what: "metadata record",
                why: format!("{} unexpected bytes follow the last field", input.len()),
            });
        }
        let invalid_broker = record.brokers().find(|broker| broker.0 > BrokerId::MAX);
        match invalid_broker {
            Some(broker) => Err(StorageError::Corrupt {
                what: "metadata record",
                why: format!("{broker} is not a valid broker ID"),
            }),
            None => Ok(record),
        }
    }

    /// Returns the broker IDs that need a range check. Broker sets such as the ISR are skipped,
    /// because they can hold only valid IDs.
    fn brokers(&self) -> impl Iterator<Item = BrokerId> {
        let (single_broker, replicas): (Option<BrokerId>, &[BrokerId]) = match self {
            Self::RegisterBroker(record) => (Some(record.broker), &[]),
            Self::BrokerRegistrationChange(record) => (Some(record.broker), &[]),
            Self::Topic(_)
            | Self::RemoveTopic(_)
            | Self::FeatureLevel(_)
            | Self::TopicIdsGiven(_)
            | Self::NoOp => (None, &[]),
            Self::Partition(record) => (record.facts.leader, &record.facts.replicas),
            Self::PartitionChange(record) => {
                (record.leader.broker(), record.replicas.as_deref().unwrap_or_default())
            }
            Self::Config(ConfigRecord { resource: ConfigResource::Broker(broker), .. }) => {
                // The resource can also be a controller's node.
                (Some(*broker).filter(|node| node.0 <= BrokerId::CONTROLLERS), &[])
            }
            Self::Config(_) | Self::Acl(..) | Self::Credential(_) => (None, &[]),
            Self::ProducerIds(record) => (Some(record.broker), &[]),
            Self::OfflineReplicas(record) => (Some(record.broker), &[]),
        };
        single_broker.into_iter().chain(replicas.iter().copied())
    }
}

impl NewLeader {
    fn broker(self) -> Option<BrokerId> {
        match self {
            Self::Same | Self::NoLeader => None,
            Self::Broker(broker) => Some(broker),
        }
    }
}

fn put_tagged(tag: u8, record: &impl Field, out: &mut Vec<u8>) {
    out.push(tag);
    record.put(out);
}
