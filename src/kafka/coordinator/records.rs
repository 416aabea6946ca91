//! The records of `__consumer_offsets`, which have the same types as in Kafka. The topic is
//! compacted, so the latest record for a key holds the current state. A record without a value (a
//! tombstone) deletes that state.
//!
//! Invariant: [`GroupRecord::decode`] is the inverse of [`GroupRecord::encode`]. Decoding returns a
//! [`StorageError`] for any other input and never panics.
//!
//! Kafka differs: Kafka's coordinator encodes records as generated protocol messages and embeds
//! subscriptions as opaque bytes. The simulator uses a custom compact format for both records and
//! subscriptions (see [`GroupKey`] for keys and `protocol/group` for subscriptions).
//!
//! Source: Kafka's `GroupCoordinatorRecordHelpers`; KIP-848.

use std::sync::Arc;

use bytes::Bytes;

use super::group::classic::GroupMetadataValue;
use super::group::consumer::{
    ClassicMemberMetadata, ConsumerRecord, CurrentAssignment, GroupEpoch, MemberMetadata,
    MemberState,
};
use super::group::share::ShareGroupRecord;
use super::offsets::StoredOffset;
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::{Field, record_fields, tagged_enum};
use tribunal_model::event::{GroupId, GroupKey};
use tribunal_model::protocol::NamedPartition;

/// A record in `__consumer_offsets`. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupRecord {
    /// A committed offset (`OffsetCommit`).
    Offset(GroupId, NamedPartition, Option<StoredOffset>),
    /// A classic group and its members (`GroupMetadata`).
    Classic(GroupId, Option<Arc<GroupMetadataValue>>),
    /// A record that stores part of the state of a consumer-protocol group.
    Consumer(GroupId, ConsumerRecord),
    /// A record that stores part of the state of a share group.
    Share(GroupId, ShareGroupRecord),
}

impl GroupRecord {
    #[must_use]
    pub fn group(&self) -> &GroupId {
        match self {
            Self::Offset(group, ..)
            | Self::Classic(group, _)
            | Self::Consumer(group, _)
            | Self::Share(group, _) => group,
        }
    }

    #[must_use]
    pub fn key(&self) -> GroupKey {
        match self {
            Self::Offset(group, partition, _) => GroupKey::Offset(group.clone(), partition.clone()),
            Self::Classic(group, _) => GroupKey::Classic(group.clone()),
            Self::Share(group, ShareGroupRecord::Group(_)) => GroupKey::ShareGroup(group.clone()),
            Self::Share(group, ShareGroupRecord::Member(member, _)) => {
                GroupKey::ShareMember(group.clone(), member.clone())
            }
            Self::Share(group, ShareGroupRecord::Partitions(_)) => {
                GroupKey::SharePartitions(group.clone())
            }
            Self::Consumer(group, record) => {
                let group = group.clone();
                match record {
                    ConsumerRecord::Group(_) => GroupKey::Group(group),
                    ConsumerRecord::Member(member, _) => GroupKey::Member(group, member.clone()),
                    ConsumerRecord::TargetEpoch(_) => GroupKey::TargetEpoch(group),
                    ConsumerRecord::Target(member, _) => GroupKey::Target(group, member.clone()),
                    ConsumerRecord::Current(member, _) => GroupKey::Current(group, member.clone()),
                }
            }
        }
    }

    /// Encodes the record as key bytes and value bytes.
    #[must_use]
    pub fn encode(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        let value = match self {
            Self::Offset(_, _, value) => encode_value(value.as_ref()),
            Self::Classic(_, value) => encode_value(value.as_ref()),
            Self::Consumer(_, ConsumerRecord::Group(value)) => encode_value(value.as_ref()),
            Self::Consumer(_, ConsumerRecord::TargetEpoch(value)) => encode_value(value.as_ref()),
            Self::Consumer(_, ConsumerRecord::Member(_, value)) => encode_value(value.as_ref()),
            Self::Consumer(_, ConsumerRecord::Target(_, value)) => encode_value(value.as_ref()),
            Self::Consumer(_, ConsumerRecord::Current(_, value)) => encode_value(value.as_ref()),
            Self::Share(_, ShareGroupRecord::Group(value)) => encode_value(value.as_ref()),
            Self::Share(_, ShareGroupRecord::Member(_, value)) => encode_value(value.as_ref()),
            Self::Share(_, ShareGroupRecord::Partitions(value)) => encode_value(value.as_ref()),
        };
        (self.key().encode(), value)
    }

    /// Decodes a record from its key and value. Returns [`StorageError::Truncated`] or
    /// [`StorageError::Corrupt`] if the bytes are invalid.
    pub fn decode(key: &[u8], value: Option<&Bytes>) -> Result<Self, StorageError> {
        Ok(match GroupKey::decode(key)? {
            GroupKey::Offset(group, partition) => {
                Self::Offset(group, partition, decode_value(value)?)
            }
            GroupKey::Classic(group) => Self::Classic(group, decode_value(value)?),
            GroupKey::Group(group) => {
                Self::Consumer(group, ConsumerRecord::Group(decode_value(value)?))
            }
            GroupKey::Member(group, member) => {
                Self::Consumer(group, ConsumerRecord::Member(member, decode_value(value)?))
            }
            GroupKey::TargetEpoch(group) => {
                Self::Consumer(group, ConsumerRecord::TargetEpoch(decode_value(value)?))
            }
            GroupKey::Target(group, member) => {
                Self::Consumer(group, ConsumerRecord::Target(member, decode_value(value)?))
            }
            GroupKey::Current(group, member) => {
                Self::Consumer(group, ConsumerRecord::Current(member, decode_value(value)?))
            }
            GroupKey::ShareGroup(group) => {
                Self::Share(group, ShareGroupRecord::Group(decode_value(value)?))
            }
            GroupKey::ShareMember(group, member) => {
                Self::Share(group, ShareGroupRecord::Member(member, decode_value(value)?))
            }
            GroupKey::SharePartitions(group) => {
                Self::Share(group, ShareGroupRecord::Partitions(decode_value(value)?))
            }
        })
    }

    /// Formats the record's value as text with field names. Returns `None` for a tombstone.
    #[must_use]
    pub fn format_value(&self) -> Option<String> {
        match self {
            Self::Offset(_, _, value) => value.as_ref().map(|value| format!("{value:?}")),
            Self::Classic(_, value) => value.as_ref().map(|value| format!("{value:?}")),
            Self::Consumer(_, ConsumerRecord::Group(value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
            Self::Consumer(_, ConsumerRecord::TargetEpoch(value)) => {
                value.map(|epoch| format!("epoch: {epoch}"))
            }
            Self::Consumer(_, ConsumerRecord::Member(_, value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
            Self::Consumer(_, ConsumerRecord::Target(_, value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
            Self::Consumer(_, ConsumerRecord::Current(_, value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
            Self::Share(_, ShareGroupRecord::Group(value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
            Self::Share(_, ShareGroupRecord::Member(_, value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
            Self::Share(_, ShareGroupRecord::Partitions(value)) => {
                value.as_ref().map(|value| format!("{value:?}"))
            }
        }
    }
}

pub(super) fn encode_value<T: Field>(value: Option<&T>) -> Option<Vec<u8>> {
    value.map(|value| {
        let mut out = Vec::new();
        value.put(&mut out);
        out
    })
}

pub(super) fn decode_value<T: Field>(value: Option<&Bytes>) -> Result<Option<T>, StorageError> {
    let Some(mut bytes) = value.map(|value| &**value) else { return Ok(None) };
    let decode_value = T::take(&mut bytes)?;
    if bytes.is_empty() {
        Ok(Some(decode_value))
    } else {
        Err(StorageError::Corrupt {
            what: "group record",
            why: "unexpected bytes follow the last field".to_owned(),
        })
    }
}

record_fields!(StoredOffset { offset, leader_epoch, metadata, committed_at });
record_fields!(GroupEpoch { epoch, metadata_hash });
record_fields!(MemberMetadata {
    instance,
    rack,
    client,
    rebalance_timeout,
    topics,
    pattern,
    assignor,
    classic
});
record_fields!(ClassicMemberMetadata { session_timeout, protocols });
record_fields!(CurrentAssignment { epoch, previous_epoch, state, assigned, revoking, since });
tagged_enum!(MemberState { 0 Stable, 1 Unrevoked, 2 Unreleased });
