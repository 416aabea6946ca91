//! The records of the metadata log. Each is one change that the controller decided.
//!
//! Invariant: [`MetadataRecord::decode`] returns exactly what [`MetadataRecord::encode`] was given, rejects everything else with
//! a [`StorageError`], and never panics.
//!
//! A metadata record is the value of a record in a record batch of `__cluster_metadata-0`. The quorum's own LeaderChange is a
//! control record, which this module never sees (see [`crate::raft`]).
//!
//! Kafka differs: it encodes records as generated flexible messages; here they have a compact format with a tag per kind and a
//! version. The configuration of a new topic is part of its topic record, and offline replicas are listed one by one, where Kafka
//! lists directories.
//!
//! Called by: [`super::Controller`] (both ways), the brokers (decode). Source: KIP-631.
//!
//! Tests: encoding and decoding in `tests/machines/units/controller_records.rs`.

use std::sync::Arc;

use bytes::Bytes;

use tribunal_model::error::StorageError;
use tribunal_model::event::PartitionFacts;
use tribunal_model::event::canonical::{Field, record_fields, unknown};
use tribunal_model::ids::{BrokerEpoch, BrokerId, BrokerSet, Incarnation, ProducerId, TopicId, TopicPartition};
use tribunal_model::protocol::{ConfigResource, CredentialChange};
use tribunal_model::security::Acl;

/// The version of the records' format.
const VERSION: u8 = 1;

/// One change of the cluster's metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetadataRecord {
    /// A broker registered, and is fenced (in a snapshot: its present state).
    RegisterBroker(BrokerRegistered),
    /// A registered broker was fenced, unfenced, or began its controlled shutdown.
    BrokerRegistrationChange(RegistrationChange),
    /// A topic was created; its partitions follow.
    Topic(NewTopicRecord),
    /// A partition was created.
    Partition(NewPartition),
    /// The leader, ISR, eligible replicas or assignment of a partition changed.
    PartitionChange(PartitionChange),
    /// A topic was deleted with all its partitions.
    RemoveTopic(TopicRemoved),
    /// A configuration value changed.
    Config(ConfigRecord),
    /// The level of a feature changed.
    FeatureLevel(FeatureLevelRecord),
    /// A block of producer ids was allocated.
    ProducerIds(ProducerIdsRecord),
    /// These replicas of a broker are in a failed log directory.
    OfflineReplicas(OfflineReplicasRecord),
    /// Topic ids below this one have been used. Only in snapshots: in the log it follows from the topic records.
    TopicIdsGiven(TopicId),
    /// An ACL was created (`true`) or deleted.
    Acl(Arc<Acl>, bool),
    /// A password was set or deleted.
    Credential(CredentialChange),
    /// Nothing changed. Written regularly, so that a quorum that cannot commit any more notices it (KIP-835).
    NoOp,
}

/// A broker's registration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistered {
    pub broker: BrokerId,
    /// The incarnation that registered.
    pub incarnation: Incarnation,
    /// The broker epoch: the offset of this record.
    pub epoch: BrokerEpoch,
    /// Its `broker.rack`.
    pub rack: Option<Arc<String>>,
    /// The shutdown before was unclean (KIP-966). Only this record has it, not the image.
    pub unclean: bool,
    /// It is fenced, like every new registration.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
}

/// The new state of a registered broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegistrationChange {
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    pub fenced: bool,
    /// It is in controlled shutdown, and is not elected as a leader.
    pub in_controlled_shutdown: bool,
}

/// A new topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopicRecord {
    pub name: String,
    pub id: TopicId,
    /// Its own configuration, as Kafka's keys and values.
    pub config: Vec<(String, String)>,
}

/// A new partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewPartition {
    pub partition: TopicPartition,
    /// Its initial state.
    pub facts: Arc<PartitionFacts>,
}

/// A change of a partition. The partition epoch rises by one, and so does the leader epoch if the leader is set. Fields that are
/// `None` do not change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionChange {
    pub partition: TopicPartition,
    /// The new leader.
    pub leader: NewLeader,
    /// The new ISR; empty only if eligible leader replicas are on (KIP-966).
    pub isr: Option<BrokerSet>,
    /// The eligible leader replicas (KIP-966).
    pub elr: Option<BrokerSet>,
    /// The last known leader, while there is none.
    pub last_known_elr: Option<BrokerSet>,
    /// The replicas, the preferred leader first.
    pub replicas: Option<Vec<BrokerId>>,
    /// The replicas that a reassignment adds.
    pub adding: Option<BrokerSet>,
    /// The replicas that a reassignment removes.
    pub removing: Option<BrokerSet>,
}

/// The leader after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewLeader {
    /// The same as before, in the same epoch.
    Same,
    /// There is no leader.
    NoLeader,
    /// This broker, in a new epoch, even if it is the old leader.
    Broker(BrokerId),
}

/// A deleted topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicRemoved {
    pub topic: TopicId,
}

/// A value of a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigRecord {
    /// The topic or broker, or the whole cluster.
    pub resource: ConfigResource,
    /// Kafka's key.
    pub key: String,
    /// Its value; `None` removes it, so that the next layer counts.
    pub value: Option<String>,
}

/// A feature's level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureLevelRecord {
    pub name: String,
    /// The index of its value, 0 being the oldest rule.
    pub level: u16,
}

/// An allocated block of producer ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdsRecord {
    /// The broker that got it.
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    /// The first id of the next block.
    pub next: ProducerId,
}

impl ProducerIdsRecord {
    /// The size of a block. A constant in Kafka, too.
    pub const BLOCK: u32 = 1_000;
}

/// The replicas that a broker cannot serve, because their disk failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OfflineReplicasRecord {
    pub broker: BrokerId,
    /// The broker epoch; the next registration clears them.
    pub epoch: BrokerEpoch,
    /// All offline replicas, those reported earlier included, in order.
    pub partitions: Vec<TopicPartition>,
}

record_fields!(BrokerRegistered { broker, incarnation, epoch, rack, unclean, fenced, in_controlled_shutdown });
record_fields!(RegistrationChange { broker, epoch, fenced, in_controlled_shutdown });
record_fields!(NewTopicRecord { name, id, config });
record_fields!(NewPartition { partition, facts });
record_fields!(PartitionChange { partition, leader, isr, elr, last_known_elr, replicas, adding, removing });
record_fields!(TopicRemoved { topic });
record_fields!(ConfigRecord { resource, key, value });
record_fields!(FeatureLevelRecord { name, level });
record_fields!(ProducerIdsRecord { broker, epoch, next });
record_fields!(OfflineReplicasRecord { broker, epoch, partitions });

impl PartitionChange {
    /// An empty change, to be filled in.
    #[must_use]
    pub fn nothing(partition: TopicPartition) -> Self {
        let (leader, isr, elr, last_known_elr) = (NewLeader::Same, None, None, None);
        Self { partition, leader, isr, elr, last_known_elr, replicas: None, adding: None, removing: None }
    }
}

impl Field for NewLeader {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Same => out.push(0),
            Self::NoLeader => out.push(1),
            Self::Broker(broker) => {
                out.push(2);
                broker.put(out);
            }
        }
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        match u8::take(input)? {
            0 => Ok(Self::Same),
            1 => Ok(Self::NoLeader),
            2 => BrokerId::take(input).map(Self::Broker),
            tag => Err(unknown("new leader", tag)),
        }
    }
}

impl MetadataRecord {
    /// The record as the value of a record in the log.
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

    /// Reads a record back. Errors: [`StorageError::Truncated`] when the bytes end early, [`StorageError::Corrupt`] when they are of
    /// another version, say nothing known, name a broker that cannot be, or go on after the record.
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
            return Err(StorageError::Corrupt { what: "metadata record", why: format!("{} bytes after its end", input.len()) });
        }
        let impossible = record.brokers().find(|broker| broker.0 > BrokerSet::MAX);
        match impossible {
            Some(broker) => Err(StorageError::Corrupt { what: "metadata record", why: format!("no broker can be {broker}") }),
            None => Ok(record),
        }
    }

    /// Every broker named singly (an ISR is a set, which holds only what can be).
    fn brokers(&self) -> impl Iterator<Item = BrokerId> {
        let (one, replicas): (Option<BrokerId>, &[BrokerId]) = match self {
            Self::RegisterBroker(record) => (Some(record.broker), &[]),
            Self::BrokerRegistrationChange(record) => (Some(record.broker), &[]),
            Self::Topic(_) | Self::RemoveTopic(_) | Self::FeatureLevel(_) | Self::TopicIdsGiven(_) | Self::NoOp => (None, &[]),
            Self::Partition(record) => (record.facts.leader, &record.facts.replicas),
            Self::PartitionChange(record) => (record.leader.broker(), record.replicas.as_deref().unwrap_or_default()),
            Self::Config(ConfigRecord { resource: ConfigResource::Broker(broker), .. }) => (Some(*broker), &[]),
            Self::Config(_) | Self::Acl(..) | Self::Credential(_) => (None, &[]),
            Self::ProducerIds(record) => (Some(record.broker), &[]),
            Self::OfflineReplicas(record) => (Some(record.broker), &[]),
        };
        one.into_iter().chain(replicas.iter().copied())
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
