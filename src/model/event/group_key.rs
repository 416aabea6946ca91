//! The keys of records in `__consumer_offsets`.
//!
//! Invariant: [`GroupKey::decode`] is the inverse of [`GroupKey::encode`]. Decoding returns a
//! [`StorageError`] for any other input and never panics.
//!
//! Kafka differs: a key starts with Kafka's record type number, but the remaining bytes use our own
//! compact encoding.
//!
//! Source: Kafka's `GroupCoordinatorRecordHelpers`, KIP-848.

use super::canonical::{Field, record_fields, unknown};
use super::{GroupId, MemberId};
use crate::error::StorageError;
use crate::protocol::NamedPartition;

/// The internal topic in which group coordinators store their records.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// Returns whether a topic is internal to Kafka. Clients cannot delete records from an internal
/// topic, and pattern subscriptions do not match internal topics. Source: Kafka's
/// `Topic.isInternal`.
#[must_use]
pub fn is_internal(topic: &str) -> bool {
    topic == OFFSETS_TOPIC
        || topic == super::TRANSACTIONS_TOPIC
        || topic == super::SHARE_STATE_TOPIC
}

/// The key of a record that a group coordinator writes to `__consumer_offsets`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupKey {
    /// A group's committed offset for a partition (`OffsetCommit`).
    Offset(GroupId, NamedPartition),
    /// A classic group (`GroupMetadata`).
    Classic(GroupId),
    /// A group that uses the consumer protocol (`ConsumerGroupMetadata`).
    Group(GroupId),
    /// A member's subscription (`ConsumerGroupMemberMetadata`).
    Member(GroupId, MemberId),
    /// The epoch of the target assignment (`ConsumerGroupTargetAssignmentMetadata`).
    TargetEpoch(GroupId),
    /// A member's target assignment (`ConsumerGroupTargetAssignmentMember`).
    Target(GroupId, MemberId),
    /// A member's current assignment (`ConsumerGroupCurrentMemberAssignment`).
    Current(GroupId, MemberId),
    /// A member of a share group and its assignment (`ShareGroupMemberMetadata`).
    ShareMember(GroupId, MemberId),
    /// A share group (`ShareGroupMetadata`).
    ShareGroup(GroupId),
    /// The partitions for which a share group has state (`ShareGroupStatePartitionMetadata`).
    SharePartitions(GroupId),
}

impl GroupKey {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut key = Vec::new();
        self.kind().put(&mut key);
        match self {
            Self::Classic(group)
            | Self::Group(group)
            | Self::TargetEpoch(group)
            | Self::ShareGroup(group)
            | Self::SharePartitions(group) => group.put(&mut key),
            Self::Offset(group, partition) => {
                group.put(&mut key);
                partition.put(&mut key);
            }
            Self::Member(group, member)
            | Self::Target(group, member)
            | Self::Current(group, member)
            | Self::ShareMember(group, member) => {
                group.put(&mut key);
                member.put(&mut key);
            }
        }
        key
    }

    /// Decodes a key. Returns [`StorageError::Truncated`] or [`StorageError::Corrupt`] if the bytes
    /// are not a valid key.
    pub fn decode(mut key: &[u8]) -> Result<Self, StorageError> {
        let kind = u16::take(&mut key)?;
        let group = GroupId::take(&mut key)?;
        let decoded = match kind {
            1 => Self::Offset(group, NamedPartition::take(&mut key)?),
            2 => Self::Classic(group),
            3 => Self::Group(group),
            5 => Self::Member(group, Field::take(&mut key)?),
            6 => Self::TargetEpoch(group),
            7 => Self::Target(group, Field::take(&mut key)?),
            8 => Self::Current(group, Field::take(&mut key)?),
            10 => Self::ShareMember(group, Field::take(&mut key)?),
            11 => Self::ShareGroup(group),
            15 => Self::SharePartitions(group),
            kind => return Err(unknown("group record", kind)),
        };
        if key.is_empty() {
            Ok(decoded)
        } else {
            Err(StorageError::Corrupt {
                what: "group record",
                why: "unexpected bytes follow the last field".to_owned(),
            })
        }
    }

    /// Returns Kafka's record type number for this key.
    fn kind(&self) -> u16 {
        match self {
            Self::Offset(..) => 1,
            Self::Classic(_) => 2,
            Self::Group(_) => 3,
            Self::Member(..) => 5,
            Self::TargetEpoch(_) => 6,
            Self::Target(..) => 7,
            Self::Current(..) => 8,
            Self::ShareMember(..) => 10,
            Self::ShareGroup(_) => 11,
            Self::SharePartitions(_) => 15,
        }
    }

    #[must_use]
    pub fn group(&self) -> &GroupId {
        match self {
            Self::Offset(group, _)
            | Self::Classic(group)
            | Self::Group(group)
            | Self::Member(group, _)
            | Self::TargetEpoch(group)
            | Self::Target(group, _)
            | Self::Current(group, _)
            | Self::ShareMember(group, _)
            | Self::ShareGroup(group)
            | Self::SharePartitions(group) => group,
        }
    }
}

/// The key of the record that stores the topics of a pattern (`ConsumerGroupRegularExpression`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternKey {
    pub group: GroupId,
    pub pattern: String,
}

impl PatternKey {
    /// Kafka's record type number.
    const KIND: u16 = 16;

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut key = Vec::new();
        Self::KIND.put(&mut key);
        self.group.put(&mut key);
        self.pattern.put(&mut key);
        key
    }

    /// Decodes a key, or returns `None` if the bytes are not a key of this type.
    #[must_use]
    pub fn decode(mut key: &[u8]) -> Option<Self> {
        u16::take(&mut key).ok().filter(|kind| *kind == Self::KIND)?;
        let group = GroupId::take(&mut key).ok()?;
        let pattern = String::take(&mut key).ok()?;
        key.is_empty().then_some(Self { group, pattern })
    }
}

record_fields!(NamedPartition { topic, partition });
